/*-------------------------------------------------------------------------
 *
 * slow_link.c
 *	  slow_link socket server: passes connections on from one Unix socket to another, and delays
 *	  all bytes by DELAY_US microseconds.  Exits when its standard input ends.
 *
 * This is what netem would do, but that needs root and a module of the kernel.  Each direction of a
 * connection has a thread, which reads on while earlier bytes wait for their time.
 *
 *-------------------------------------------------------------------------
 */
#define _GNU_SOURCE

#include <err.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define PACKETS		64

typedef struct Direction
{
	int			from;
	int			to;
	unsigned	n_read;
	unsigned	n_sent;
	struct Packet
	{
		int64_t		due;
		ssize_t		size;		/* 0 or less = the end */
		char		bytes[65536];
	}			packets[PACKETS];
} Direction;

static int64_t
now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

/* Sends or reads one packet, or waits for that.  Returns false at the end. */
static bool
step(Direction *way)
{
	struct Packet *oldest = &way->packets[way->n_sent % PACKETS];
	struct Packet *next = &way->packets[way->n_read % PACKETS];
	unsigned	queued = way->n_read - way->n_sent;
	struct timespec rest = {0, (oldest->due - now_us()) * 1000};
	struct pollfd input = {way->from, POLLIN, 0};

	if (queued > 0 && rest.tv_nsec <= 0)
	{
		way->n_sent++;
		return oldest->size > 0 &&
			send(way->to, oldest->bytes, oldest->size, MSG_NOSIGNAL) == oldest->size;
	}
	if (queued > 0 && ppoll(&input, queued < PACKETS, &rest, NULL) <= 0)
		return true;
	next->size = read(way->from, next->bytes, sizeof(next->bytes));
	next->due = now_us() + DELAY_US;
	way->n_read++;
	return true;
}

static void *
relay(void *arg)
{
	Direction  *way = arg;

	while (step(way))
		;
	shutdown(way->to, SHUT_RDWR);
	close(way->from);
	close(way->to);
	free(way);
	return NULL;
}

static void
begin_relay(int from, int to)
{
	Direction  *way = calloc(1, sizeof(Direction));
	pthread_t	thread;

	if (way == NULL || (way->from = dup(from)) < 0 || (way->to = dup(to)) < 0 ||
		pthread_create(&thread, NULL, relay, way) != 0)
		err(1, "could not relay a connection");
	pthread_detach(thread);
}

static struct sockaddr_un
address_of(const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
	return address;
}

static void
accept_client(int listener, struct sockaddr_un address)
{
	int			client = accept(listener, NULL, NULL);
	int			server = socket(AF_UNIX, SOCK_STREAM, 0);

	if (client >= 0 && connect(server, (struct sockaddr *) &address, sizeof(address)) == 0)
	{
		begin_relay(client, server);
		begin_relay(server, client);
	}
	close(client);
	close(server);
}

int
main(int argc, char **argv)
{
	int			listener = socket(AF_UNIX, SOCK_STREAM, 0);
	struct pollfd files[] = {{STDIN_FILENO, POLLIN, 0}, {listener, POLLIN, 0}};
	struct sockaddr_un address;

	if (argc != 3)
		errx(2, "usage: slow_link socket server");
	prctl(PR_SET_TIMERSLACK, 1);
	address = address_of(argv[1]);
	if (bind(listener, (struct sockaddr *) &address, sizeof(address)) != 0 ||
		listen(listener, 16) != 0)
		err(1, "could not listen at %s", argv[1]);
	while (poll(files, 2, -1) > 0 && files[0].revents == 0)
		accept_client(listener, address_of(argv[2]));
	return 0;
}
