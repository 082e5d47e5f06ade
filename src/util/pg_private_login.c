/*-------------------------------------------------------------------------
 *
 * pg_private_login.c
 *	  Uses of PostgreSQL's private state in the login of a relayed session.  See pg_private.c.
 *
 * A follower authenticates the client, and connects to the leader as a member.  The leader's
 * backend then replaces the member's identity by the client's, and the follower only passes bytes
 * along.
 *
 *-------------------------------------------------------------------------
 */
#include "util/pg_private.h"

/*
 * Keep libpq-be.h from including GSSAPI's headers, which may not be installed.  The layout of
 * struct Port is the same without ENABLE_GSS.
 */
#undef ENABLE_GSS

#include "access/xact.h"
#include "common/ip.h"
#include "libpq/libpq.h"
#include "libpq/pqformat.h"
#include "libpq/pqsignal.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/postmaster.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "storage/procsignal.h"
#include "tcop/tcopprot.h"
#include "util/privileges.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/ps_status.h"
#include "utils/timeout.h"

/* Where set_authn_id() has stored the authenticated identity. */
#if PG_VERSION_NUM >= 160000
#define AUTHN_ID(port)	MyClientConnectionInfo.authn_id
#else
#define AUTHN_ID(port)	(port)->authn_id
#endif

#if PG_VERSION_NUM >= 190000
#define RAFT_LOG_MIN_MESSAGES	log_min_messages[MyBackendType]
#else
#define RAFT_LOG_MIN_MESSAGES	log_min_messages
#endif

/* The methods of an AllocSet, and a copy of them that has allocate_at_startup(). */
static const MemoryContextMethods *standard_methods;
static MemoryContextMethods startup_methods;

/* The buffer for the cancel request that ProcessStartupPacket() is reading, or NULL; and the request's size. */
static const CancelRequestPacket *packet;
static int	packet_size;

/*
 * Prepares for raft_unmatched_cancel_request(), when ProcessStartupPacket() is about to read a cancel request of
 * "size" bytes into "buffer".
 *
 * Since version 19, that function frees the buffer before the request is executed, so we could not see the key any
 * more.  There we read and execute the request ourselves, and exit.  Like BackendInitialize(), we first block the
 * signals whose handlers call _exit(), because SendCancelRequest() takes a spinlock.
 */
static void
watch_cancel_request(void *buffer, int size)
{
	/* The message must reach emit_log_hook even with log_min_messages = fatal. */
	if (!message_level_is_interesting(LOG))
		RAFT_LOG_MIN_MESSAGES = LOG;
	packet = buffer;
	packet_size = size;

#if PG_VERSION_NUM >= 190000
	if (pq_getbytes(buffer, size) == EOF || pg_ntoh32(packet->cancelRequestCode) != CANCEL_REQUEST_CODE)
		ereport(COMMERROR, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid cancel request packet")));
	else
	{
		sigprocmask(SIG_SETMASK, &BlockSig, NULL);
		SendCancelRequest((int) pg_ntoh32(packet->backendPID), packet->cancelAuthCode,
						  size - (int) offsetof(CancelRequestPacket, cancelAuthCode));
	}
	proc_exit(0);
#endif
}

/*
 * Allocates memory in the contexts that ProcessStartupPacket() uses, until the process has a
 * PGPROC.  PostgreSQL has no hook that early, and a relay needs two things from that function:
 *
 * - Its copy of the user name must have room for any other name; see raft_replace_login().
 * - We must know where it has put a cancel request; see raft_unmatched_cancel_request().  The
 *	 buffer, of one byte more than the packet, is all that it allocates while it reads a message.
 */
static void *
allocate_at_startup(MemoryContext context, Size size RAFT_ALLOC_FLAGS(int flags))
{
	bool		is_startup = MyProcPort != NULL && MyProc == NULL;
	Size		room = is_startup ? Max(size, NAMEDATALEN) : size;
	void	   *chunk = standard_methods->alloc(context, room RAFT_ALLOC_FLAGS(flags));

	if (MyProc != NULL)
		context->methods = standard_methods;

	/* The requests for TLS and GSSAPI begin with the same byte, but are shorter. */
	if (is_startup && packet == NULL && pq_is_reading_msg() && size > 12 &&
		pq_peekbyte() == CANCEL_REQUEST_CODE >> 24)
		watch_cancel_request(chunk, (int) size - 1);
	return chunk;
}

void
raft_watch_startup_packets(void)
{
	if (!IsPostmasterEnvironment || IsUnderPostmaster || standard_methods != NULL)
		return;
	standard_methods = TopMemoryContext->methods;
	startup_methods = *standard_methods;
	startup_methods.alloc = allocate_at_startup;
	TopMemoryContext->methods = PostmasterContext->methods = &startup_methods;
}

/*
 * Returns the contents of a cancel request for which PostgreSQL has found no process, if "edata" is its message
 * about that.  The messages are those of processCancelRequest(), or SendCancelRequest() since version 18.
 */
const char *
raft_unmatched_cancel_request(const ErrorData *edata, int *size)
{
	if (MyProc != NULL || packet == NULL || edata->message_id == NULL ||
		(strcmp(edata->message_id, "PID %d in cancel request did not match any process") != 0 &&
		 strcmp(edata->message_id, "wrong key in cancel request for process %d") != 0))
		return NULL;
	*size = packet_size - sizeof(ProtocolVersion);
	return (const char *) &packet->backendPID;
}

/*
 * Serializes the client's login for raft_replace_login(), as a series of null-terminated strings.
 * A field that is NULL is sent as an empty string.
 */
StringInfo
raft_describe_login(const Port *port, const char *verifier)
{
	StringInfo	login = makeStringInfo();
	char		host[NI_MAXHOST] = "";
	const char *fields[] = {port->user_name, verifier, hba_authname(port->hba->auth_method),
	AUTHN_ID(port), host, port->remote_port, port->application_name, port->cmdline_options};

	(void) pg_getnameinfo_all(&port->raddr.addr, port->raddr.salen, host, sizeof(host), NULL, 0,
							  NI_NUMERICHOST);
	host[strcspn(host, "%")] = '\0';	/* an IPv6 zone means nothing on another machine */
	for (size_t i = 0; i < lengthof(fields); i++)
		appendStringInfo(login, "%s%c", fields[i] != NULL ? fields[i] : "", '\0');
	foreach_ptr(char, option, port->guc_options)
		appendStringInfo(login, "%s%c", option, '\0');
	return login;
}

/*
 * Ends the login of a process that will only relay its client's session.
 *
 * This completes what PerformAuthentication() and InitPostgres() have begun: it stops the
 * authentication timer, fills in the entry in pg_stat_activity, and commits the transaction.  The
 * idle timeouts never start, because only PostgresMain() would start them.
 */
void
raft_become_relay(Oid user, const char *activity)
{
	disable_timeout(STATEMENT_TIMEOUT, false);
	ClientAuthInProgress = false;
	whereToSendOutput = DestNone;
	HOLD_CANCEL_INTERRUPTS();
	raft_show_as_user(user);
#if PG_VERSION_NUM >= 180000
	pgstat_bestart_security();
	pgstat_bestart_final();
#else
	pgstat_bestart();
#endif
	CommitTransactionCommand();
	MemoryContextSwitchTo(TopMemoryContext);
	pgstat_report_activity(STATE_UNDEFINED, activity);	/* do not look like an idle session */
	set_ps_display(activity);
}

/*
 * Puts this process's cancel key into a BackendKeyData message, as PostgresMain() does.  Since
 * PostgreSQL 18 its length depends on the client's protocol version.
 */
void
raft_own_key_data(StringInfo message)
{
	message->len = sizeof(int32);	/* keep the process id */
#if PG_VERSION_NUM >= 180000
	pq_sendbytes(message, MyCancelKey, MyCancelKeyLength);
#else
	pq_sendint32(message, MyCancelKey);
#endif
}

/*
 * Replaces what BackendInitialize() and ClientAuthentication() have stored about the relaying
 * follower's connection by its client's data in "login", a result of raft_describe_login().
 * Returns the verifier string from "login", which the caller must check.
 *
 * InitPostgres() has its own pointer to port->user_name, and logs that role in after the
 * authentication.  So we overwrite the name in place, and the follower's role never becomes a user
 * of this process.
 */
const char *
raft_replace_login(Port *port, StringInfo login)
{
#define NEXT()	pstrdup(pq_getmsgrawstring(login))
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);
	struct addrinfo hint = {.ai_flags = AI_NUMERICHOST,.ai_socktype = SOCK_STREAM};
	struct addrinfo *found;
	char	   *name = port->user_name;
	const char *verifier;
	const char *method pg_attribute_unused();

	if (port->gss != NULL)		/* the client would inherit the member's credentials */
		ereport(FATAL,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("this server cannot take relayed sessions, because the members connect with GSSAPI")));
	if ((port->user_name = repalloc(name, NAMEDATALEN)) != name)
		elog(FATAL, "no room for the user name of a relayed session");
	strlcpy(name, NEXT(), NAMEDATALEN);
	verifier = NEXT();
	method = NEXT();
	if (*(AUTHN_ID(port) = NEXT()) == '\0')
		AUTHN_ID(port) = NULL;
	port->remote_host = NEXT();
	port->remote_port = NEXT();
	port->application_name = NEXT();
	port->cmdline_options = NEXT();
	for (port->guc_options = NIL; login->cursor < login->len;)
		port->guc_options = lappend(port->guc_options, NEXT());

	port->raddr.addr.ss_family = AF_UNIX;	/* default, for a client on a Unix-domain socket */
	if (pg_getaddrinfo_all(port->remote_host, port->remote_port, &hint, &found) == 0)
		memcpy(&port->raddr.addr, found->ai_addr, port->raddr.salen = found->ai_addrlen);
	port->remote_hostname = port->peer_cn = port->peer_dn = NULL;
	port->peer_cert_valid = false;
#ifdef USE_OPENSSL
	port->peer = NULL;
#endif
#if PG_VERSION_NUM >= 160000
	for (UserAuth known = 0; known <= USER_AUTH_LAST; known++)
		if (strcmp(hba_authname(known), method) == 0)
			MyClientConnectionInfo.auth_method = known;
#endif
#if PG_VERSION_NUM >= 180000
	pgstat_bestart_initial();	/* its first call has stored the member's address */
	port->has_scram_keys = false;
	explicit_bzero(port->scram_ClientKey, sizeof(port->scram_ClientKey));
	explicit_bzero(port->scram_ServerKey, sizeof(port->scram_ServerKey));
#endif
	init_ps_display(psprintf("%s %s %s", port->user_name, port->database_name, port->remote_host));
	MemoryContextSwitchTo(context);
	return verifier;
}
