/*-------------------------------------------------------------------------
 *
 * listener.c
 *	  The HTTP worker: its socket, its connections and its main loop.
 *
 * libmicrohttpd reads and writes all sockets without blocking.  It has no threads here: we wait for its
 * epoll descriptor along with our latch, and then call MHD_run(), which calls handle_request().  We catch no
 * errors in there.  An ERROR ends the process, so the library never continues after a longjmp.
 *
 * A connection carries one request.  If there are too many, we close the oldest instead of refusing the
 * newest, so clients that stay silent cannot lock out a health check.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <microhttpd.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/ip.h"
#include "http/internal.h"
#include "lib/ilist.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "server/group/workers.h"
#include "storage/ipc.h"
#include "storage/procsignal.h"

/* How many connections we keep, and after how many seconds of silence one is closed. */
#define MAX_CLIENTS			500
#define CLIENT_TIMEOUT_S	10

/* How many more connections the library may have: it accepts a few before it frees those that we close. */
#define SPARE_CLIENTS		50

/* How many requests may wait for a refresh.  We cannot close their connections meanwhile. */
#define MAX_WAITING			50

#define LISTEN_RETRY_MS		1000

/* One connection. */
typedef struct Client
{
	dlist_node	node;			/* in "clients" or in "waiting", unless is_closed */
	struct MHD_Connection *connection;
	bool		is_closed;		/* we have shut its socket down */
	bool		has_waited;		/* its request has been suspended */
} Client;

/* The connections that may be closed, the oldest first, and those whose requests are suspended. */
static dlist_head clients = DLIST_STATIC_INIT(clients);
static dlist_head waiting = DLIST_STATIC_INIT(waiting);
static int	n_clients = 0;		/* in both lists */
static int	n_waiting = 0;
static int	max_clients = MAX_CLIENTS;

/* --- the socket --- */

/* Returns a socket that listens at this address, or -1 with errno set. */
static int
listen_at(const struct addrinfo *address)
{
	int			fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int			save_errno;

	if (fd < 0)
		return -1;
	if (address->ai_family == AF_INET6)
		(void) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int) {0}, sizeof(int));
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int) {1}, sizeof(int)) == 0 &&
		bind(fd, address->ai_addr, address->ai_addrlen) == 0 && listen(fd, SOMAXCONN) == 0)
		return fd;
	save_errno = errno;
	close(fd);
	errno = save_errno;
	return -1;
}

/*
 * Returns a socket that listens at the first usable address of a host, or else -1, and sets *error.  For
 * "*", a socket of IPv6 takes both kinds of connections.
 */
static int
listen_on_host(const char *host, const char *port, const char **error)
{
	struct addrinfo hints = {.ai_family = AF_UNSPEC,.ai_socktype = SOCK_STREAM};
	struct addrinfo *addresses = NULL;
	int			fd = -1;
	int			result;

	if (strcmp(host, "*") == 0)
		return (fd = listen_on_host("::", port, error)) >= 0 ? fd : listen_on_host("0.0.0.0", port, error);
	if ((result = pg_getaddrinfo_all(host, port, &hints, &addresses)) != 0)
		*error = gai_strerror(result);
	for (struct addrinfo *address = addresses; address != NULL && fd < 0; address = address->ai_next)
	{
		if ((fd = listen_at(address)) < 0)
			*error = strerror(errno);
	}
	pg_freeaddrinfo_all(hints.ai_family, addresses);
	return fd;
}

/* Exits after SIGTERM, with a code that makes the postmaster restart us, and handles the other signals. */
static void
handle_signals(void)
{
	if (ShutdownRequestPending)
		proc_exit(1);
	raft_handle_interrupts();
}

/* Returns a socket that listens at raft_pg.http_listen.  Tries until the port is free and the address exists. */
static int
open_socket(void)
{
	RaftLogThrottle throttle = {0};
	const char *error = "";
	char	   *host;
	char	   *port;
	int			fd;

	(void) raft_http_split_address(raft_http_listen, &host, &port);
	while ((fd = listen_on_host(host, port, &error)) < 0)
	{
		if (raft_log_throttle_due(&throttle, error))
			ereport(WARNING,
					(errcode(ERRCODE_SYSTEM_ERROR),
					 errmsg("could not listen for HTTP on \"%s\": %s", raft_http_listen, error),
					 errdetail("The server runs without HTTP, and keeps trying."),
					 errhint("Stop the program that uses the port, or change \"raft_pg.http_listen\".")));
		raft_wait_latch(LISTEN_RETRY_MS, raft_wait_event("RaftHttpMain"));
		handle_signals();
	}
	ereport(LOG, (errmsg("raft_pg is listening for HTTP on \"%s\"", raft_http_listen)));
	return fd;
}

/* --- connections --- */

/* Stops counting a connection. */
static void
forget_client(Client *client)
{
	if (client->is_closed)
		return;
	client->is_closed = true;
	dlist_delete(&client->node);
	n_clients--;
}

/* MHD_NotifyConnectionCallback that keeps the list of clients, and makes room for a new one. */
static void
note_connection(void *unused, struct MHD_Connection *connection, void **context,
				enum MHD_ConnectionNotificationCode code)
{
	Client	   *client = *context;

	if (code == MHD_CONNECTION_NOTIFY_CLOSED)
	{
		forget_client(client);
		pfree(client);
		return;
	}
	if (n_clients >= max_clients && !dlist_is_empty(&clients))
	{
		Client	   *oldest = dlist_head_element(Client, node, &clients);

		/* The library will find the socket closed, and free the connection. */
		(void) shutdown(MHD_get_connection_info(oldest->connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
						SHUT_RDWR);
		forget_client(oldest);
	}
	*context = client = MemoryContextAllocZero(TopMemoryContext, sizeof(Client));
	client->connection = connection;
	dlist_push_tail(&clients, &client->node);
	n_clients++;
}

/*
 * MHD_AccessHandlerCallback that answers a request as soon as its headers are complete, so that we never
 * read a body.  The library calls it once more for a request that we have suspended and resumed.
 */
static enum MHD_Result
handle_request(void *unused, struct MHD_Connection *connection, const char *path, const char *method,
			   const char *version, const char *body, size_t *body_size, void **request)
{
	Client	   *client = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
	MemoryContext context;
	bool		is_answered;

	if (client->is_closed)
		return MHD_NO;
	context = raft_context_enter("raft_pg HTTP request");
	is_answered = raft_http_respond(connection, method, path, !client->has_waited && n_waiting < MAX_WAITING);
	raft_context_leave(context);
	if (!is_answered)
	{
		client->has_waited = true;
		dlist_delete(&client->node);
		dlist_push_tail(&waiting, &client->node);
		n_waiting++;
		MHD_suspend_connection(connection);
	}
	return MHD_YES;
}

/* Lets the next MHD_run() answer the requests that have waited for a refresh. */
static void
resume_waiting(void)
{
	for (; n_waiting > 0; n_waiting--)
	{
		Client	   *client = dlist_container(Client, node, dlist_pop_head_node(&waiting));

		dlist_push_tail(&clients, &client->node);
		MHD_resume_connection(client->connection);
	}
}

/* --- the main loop --- */

/* Starts the library on a listening socket.  Our clients may take half of the allowed file descriptors. */
static struct MHD_Daemon *
start_daemon(int fd)
{
	struct MHD_Daemon *daemon;
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) == 0)
		max_clients = (int) Min(files.rlim_cur / 2, MAX_CLIENTS);
	daemon = MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL, handle_request, NULL,
							  MHD_OPTION_LISTEN_SOCKET, fd,
							  MHD_OPTION_NOTIFY_CONNECTION, note_connection, NULL,
							  MHD_OPTION_CONNECTION_LIMIT, (unsigned int) (max_clients + SPARE_CLIENTS),
							  MHD_OPTION_CONNECTION_TIMEOUT, (unsigned int) CLIENT_TIMEOUT_S,
							  MHD_OPTION_STRICT_FOR_CLIENT, -1, /* a check needs no Host */
							  MHD_OPTION_END);
	if (daemon == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_SYSTEM_ERROR),
				 errmsg("could not start the HTTP server: %m")));
	return daemon;
}

/*
 * Waits for a client, a call worker or a signal, but not beyond "deadline", nor longer than the
 * library allows.
 */
static void
wait_for_work(struct MHD_Daemon *daemon, RaftTime deadline)
{
	MHD_UNSIGNED_LONG_LONG library_ms;
	long		timeout = raft_remaining_ms(deadline);

	if (MHD_get_timeout(daemon, &library_ms) == MHD_YES)
		timeout = (long) Min(library_ms, (MHD_UNSIGNED_LONG_LONG) timeout);
	if (timeout > 0)
		(void) WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_SOCKET_READABLE | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
								 MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, timeout,
								 raft_wait_event("RaftHttpMain"));
	ResetLatch(MyLatch);
}

void
raft_http_main(Datum arg)
{
	struct MHD_Daemon *daemon;

	/*
	 * Without a database we would ignore SIGUSR1, by which the postmaster says that a call worker
	 * has exited.
	 */
	pqsignal(SIGUSR1, procsignal_sigusr1_handler);
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	BackgroundWorkerUnblockSignals();

	daemon = start_daemon(open_socket());
	for (;;)
	{
		RaftTime	deadline;
		RaftTime	refresh_deadline;

		handle_signals();
		deadline = raft_http_watch_server();
		if (raft_http_finish_refreshes())
			resume_waiting();
		(void) MHD_run(daemon);
		refresh_deadline = raft_http_start_refreshes();
		wait_for_work(daemon, refresh_deadline != 0 ? Min(deadline, refresh_deadline) : deadline);
	}
}
