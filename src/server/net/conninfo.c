/*-------------------------------------------------------------------------
 *
 * conninfo.c
 *	  Connection strings of the members: checks them, converts them, and adds
 *	  the options that raft_pg needs when it connects.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include <arpa/inet.h>

#include "libpq/pqcomm.h"
#include "server/net/link.h"
#include "server/net/peer.h"

#include "commands/dbcommands.h"
#include "lib/stringinfo.h"
#include "libpq-fe.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "storage/fd.h"
#include "utils/lsyscache.h"
#include "utils/varlena.h"

/*
 * libpq options that raft_pg reserves for itself.  A member's connection string that sets one of
 * them is refused.
 */
static const char *const reserved_keywords[] = {
	"application_name", "client_encoding", "options", "replication"
};

/*
 * Values of PQconninfoOption.dispchar with which libpq marks secret options, such as passwords,
 * and debug options, which include keys and key log files.  We refuse both kinds in a member's
 * connection string, because that is stored in the log and shown to users.
 */
#define SECRET_DISPLAY		'*'
#define DEBUG_DISPLAY		'D'

/* Options that say where a member is, as opposed to how to get access to it. */
static const char *const location_keywords[] = {
	"host", "hostaddr", "port", "dbname", "service"
};

/*
 * The libpq "options" with which this node opens a session on another member, for a stream or a
 * query.  That member's server forces further settings (login.c).  Every supported version of
 * PostgreSQL must know their names.  The keepalives let the other server notice that this one has
 * vanished.  lock_timeout is set to raft_pg.connect_timeout.  Without it, sessions that we have
 * stopped waiting for would pile up behind a lock until the server has no connections left.
 */
#define SESSION_OPTIONS \
	"-c search_path= -c lock_timeout=%d -c client_min_messages=warning -c role=none" \
	" -c tcp_keepalives_idle=10 -c tcp_keepalives_interval=5 -c tcp_keepalives_count=3" \
	" -c " RAFT_DATABASE_ID_OPTION "=" INT64_FORMAT

/*
 * Default libpq options that detect a dead connection.  We set tcp_user_timeout because after a
 * network partition TCP can take minutes to retransmit; it is better to reconnect when a stream has
 * been stuck for a few seconds.
 */
static const char *const liveness_options[][2] = {
	{"keepalives_idle", "5"},
	{"keepalives_interval", "2"},
	{"keepalives_count", "3"},
	{"tcp_user_timeout", "5000"}
};

static bool
is_one_of(const char *keyword, const char *const *list, int n)
{
	for (int i = 0; i < n; i++)
	{
		if (strcmp(keyword, list[i]) == 0)
			return true;
	}
	return false;
}

static const char *
option_value(const PQconninfoOption *options, const char *keyword)
{
	for (const PQconninfoOption *option = options; option->keyword; option++)
	{
		if (strcmp(option->keyword, keyword) == 0)
			return option->val && option->val[0] ? option->val : NULL;
	}
	return NULL;
}

/* Returns true if this is a name that must be resolved to an address. */
static bool
is_host_name(const char *host)
{
	struct in6_addr address;

	if (host[0] == '\0' || host[0] == '/' || host[0] == '@')
		return false;			/* empty, or a Unix-domain socket's location */
	return inet_pton(AF_INET, host, &address) != 1 && inet_pton(AF_INET6, host, &address) != 1;
}

/*
 * Raises an error if the connection string lists several hosts.  libpq would try them in turn, and
 * would block the node worker while it looks up the second host's name.
 */
static void
check_single_host(const char *node, const PQconninfoOption *options)
{
	const char *host = option_value(options, "host");
	const char *hostaddr = option_value(options, "hostaddr");

	if ((host && strchr(host, ',')) || (hostaddr && strchr(hostaddr, ',')))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("connection string of Raft node \"%s\" specifies more than one host", node),
				 errdetail("A node is one server."),
				 errhint("If the server has several addresses, specify a host name that resolves to all of them.")));
}

/*
 * Raises an error if libpq flags this option as secret or as a debug option.  We go by the flags
 * rather than by names, because later versions of libpq may add options.
 */
static void
refuse_secret(const char *node, const PQconninfoOption *option)
{
	if (strchr(option->dispchar, SECRET_DISPLAY) == NULL &&
		strchr(option->dispchar, DEBUG_DISPLAY) == NULL)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 strstr(option->keyword, "password") != NULL ?
			 errmsg("connection string of Raft node \"%s\" contains a password", node) :
			 errmsg("connection string of Raft node \"%s\" must not set \"%s\"",
					node, option->keyword),
			 strchr(option->dispchar, SECRET_DISPLAY) != NULL ?
			 errdetail("Connection strings are stored in the log of every node and shown to its readers.") :
			 errdetail("It is meant for debugging: it could hold a key, or make every node write its keys to a file."),
			 errhint("Use a password file (passfile), a service file (service) or a client certificate (sslcert).")));
}

static void
check_options(const char *node, const PQconninfoOption *options)
{
	for (const PQconninfoOption *option = options; option->keyword; option++)
	{
		if (option->val == NULL)
			continue;
		if (is_one_of(option->keyword, reserved_keywords, lengthof(reserved_keywords)))
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("connection string of Raft node \"%s\" must not set \"%s\"",
							node, option->keyword),
					 errdetail("This option is reserved for raft_pg.")));
		refuse_secret(node, option);
	}
	check_single_host(node, options);
}

void
raft_check_conninfo(const char *node, const char *conninfo)
{
	PQconninfoOption *options;
	char	   *error = NULL;

	if (strlen(conninfo) > RAFT_MAX_CONNINFO)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("connection string of Raft node \"%s\" is too long", node),
				 errdetail("It has %zu bytes; at most %d are allowed.",
						   strlen(conninfo), RAFT_MAX_CONNINFO)));

	options = PQconninfoParse(conninfo, &error);
	if (options == NULL)
	{
		char	   *reason = pchomp(error ? error : "out of memory");

		PQfreemem(error);
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("invalid connection string of Raft node \"%s\"", node),
				 errdetail_internal("%s", reason)));
	}

	PG_TRY();
	{
		check_options(node, options);
	}
	PG_FINALLY();
	{
		PQconninfoFree(options);
	}
	PG_END_TRY();
}

static int
compare_keywords(const void *a, const void *b)
{
	return strcmp((*(PQconninfoOption *const *) a)->keyword,
				  (*(PQconninfoOption *const *) b)->keyword);
}

/*
 * Returns a palloc'd connection string with some of the options of "conninfo": those that say
 * where the member is (host, port and so on) if "location" is true, and all others if "access" is
 * true.  Sorts them by keyword, because every node must produce the same text, and the order in
 * which libpq returns them differs between versions.
 */
static char *
write_options(const char *conninfo, bool location, bool access)
{
	PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
	PQconninfoOption **sorted;
	StringInfoData text;
	int			n = 0;

	if (options == NULL)
		elog(ERROR, "connection string \"%s\" was not checked", conninfo);

	while (options[n].keyword != NULL)
		n++;
	sorted = palloc(n * sizeof(*sorted));
	for (int i = 0; i < n; i++)
		sorted[i] = &options[i];
	qsort(sorted, n, sizeof(*sorted), compare_keywords);

	initStringInfo(&text);
	for (int i = 0; i < n; i++)
	{
		bool		is_location =
			is_one_of(sorted[i]->keyword, location_keywords, lengthof(location_keywords));

		if (sorted[i]->val != NULL && (is_location ? location : access))
			raft_append_conninfo_option(&text, sorted[i]->keyword, sorted[i]->val);
	}
	PQconninfoFree(options);
	return text.data;
}

char *
raft_conninfo_normalize(const char *conninfo, bool location_only)
{
	return write_options(conninfo, true, !location_only);
}

char *
raft_conninfo_combine(const char *location, const char *access)
{
	return raft_conninfo_normalize(psprintf("%s %s", write_options(location, true, false),
											write_options(access, false, true)), false);
}

char *
raft_conninfo_for_database(const char *conninfo, const char *name)
{
	StringInfo text = makeStringInfo();

	appendStringInfoString(text, conninfo);
	if (conninfo[0] != '\0' && name != NULL)
		raft_append_conninfo_option(text, "dbname", name);	/* libpq uses the last one */
	return raft_conninfo_normalize(text->data, false);
}

char *
raft_split_listed_member(const char *item, char **name)
{
	const char *address;

	*name = pnstrdup(item, strcspn(item, "=:"));
	address = item[strlen(*name)] == '=' ? item + strlen(*name) + 1 : item;
	if (address[0] == '\0' || address[0] == ':' || strpbrk(address, "/?@=") != NULL)
		return NULL;
	return psprintf("postgresql://%s", address);
}

/* Returns the address that raft_pg.members has for this name, as a URI; NULL if it has no valid one. */
static char *
listed_address(const char *name)
{
	List	   *items;

	(void) SplitGUCList(pstrdup(raft_members_list), ',', &items);
	foreach_ptr(char, item, items)
	{
		char	   *its_name;
		char	   *uri = raft_split_listed_member(item, &its_name);

		if (uri != NULL && strcmp(its_name, name) == 0 && raft_conninfo_host(uri) != NULL)
			return uri;
	}
	return NULL;
}

const char *
raft_conninfo_as_listed(const char *name, const char *conninfo)
{
	char	   *uri = listed_address(name);
	char	   *host = raft_conninfo_host(conninfo);
	PQconninfoOption *options;
	const char *database;
	char	   *moved = NULL;

	if (uri == NULL || host == NULL || strcmp(host, raft_conninfo_host(uri)) == 0 ||
		(options = PQconninfoParse(conninfo, NULL)) == NULL)
		return conninfo;
	database = option_value(options, "dbname");
	if (database != NULL && (raft_replicates_server() || raft_database_is_listed(database)))
	{
		moved = raft_conninfo_combine(psprintf("port=5432 %s", raft_conninfo_normalize(uri, true)),
									  conninfo);
		moved = raft_conninfo_for_database(moved, database);
	}
	PQconninfoFree(options);
	return moved != NULL && strlen(moved) <= RAFT_MAX_CONNINFO ? moved : conninfo;
}

char *
raft_conninfo_missing_options(const char *conninfo, const char *wanted)
{
	StringInfo	keywords = makeStringInfo();
	PQconninfoOption *own = PQconninfoParse(conninfo, NULL);
	PQconninfoOption *options = PQconninfoParse(wanted, NULL);

	for (const PQconninfoOption *option = options; own != NULL && option != NULL && option->keyword; option++)
	{
		const char *value = option_value(own, option->keyword);

		if (option->val != NULL && strcmp(value != NULL ? value : "", option->val) != 0 &&
			!is_one_of(option->keyword, location_keywords, lengthof(location_keywords)))
			appendStringInfo(keywords, "%s%s", keywords->len > 0 ? ", " : "", option->keyword);
	}
	PQconninfoFree(own);
	PQconninfoFree(options);
	return keywords->len > 0 ? keywords->data : NULL;
}

char *
raft_conninfo_own_location(void)
{
	char	   *directories = pstrdup(Unix_socket_directories);
	List	   *list = NIL;
	StringInfoData text;
	bool		has_socket = SplitDirectoriesString(directories, ',', &list) && list != NIL;

	initStringInfo(&text);
	raft_append_conninfo_option(&text, "host", has_socket ? linitial(list) : "localhost");
	raft_append_conninfo_option(&text, "port", psprintf("%d", PostPortNumber));
	raft_append_conninfo_option(&text, "dbname", get_database_name(MyDatabaseId));
	return text.data;
}

/*
 * Returns a failed connection from which all effective options of a connection string can be read.
 *
 * Options may also be set by a service file, a password file or the environment, by rules that only
 * libpq knows. So we start a connection with an invalid sslmode. libpq rejects it before it does
 * anything else, but we can read all of its options.
 */
static PGconn *
complete_options(const char *conninfo)
{
	const char *keywords[] = {"dbname", "sslmode", NULL};
	const char *values[] = {conninfo, "none", NULL};

	return PQconnectStartParams(keywords, values, 1);
}

char *
raft_conninfo_password(const char *conninfo)
{
	PGconn	   *conn = complete_options(conninfo);
	char	   *password = conn != NULL && PQpass(conn)[0] != '\0' ? pstrdup(PQpass(conn)) : NULL;

	PQfinish(conn);
	return password;
}

bool
raft_conninfo_has_user(const char *conninfo, const char *name, bool *is_explicit)
{
	PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
	const char *user = options != NULL ? option_value(options, "user") : NULL;
	PGconn	   *conn = user == NULL ? complete_options(conninfo) : NULL;
	bool		is_same;

	*is_explicit = user != NULL;
	if (conn != NULL)
		user = PQuser(conn);

	/* ProcessStartupPacket() truncates a longer name. */
	is_same = user != NULL && strncmp(user, name, NAMEDATALEN - 1) == 0;
	PQconninfoFree(options);
	PQfinish(conn);
	return is_same;
}

void
raft_conninfo_host_name(const char *conninfo, char *name, Size size)
{
	PGconn	   *conn = complete_options(conninfo);
	PQconninfoOption *options = conn ? PQconninfo(conn) : NULL;
	const char *host = options ? option_value(options, "host") : NULL;

	Assert(conn == NULL || PQstatus(conn) == CONNECTION_BAD);

	/*
	 * Report the host if it needs a lookup.  A list of hosts, which a service file or the
	 * environment may supply, is reported like one name, so that its lookup fails.
	 */
	name[0] = '\0';
	if (host != NULL && option_value(options, "hostaddr") == NULL &&
		(is_host_name(host) || strchr(host, ',') != NULL))
		strlcpy(name, host, size);
	PQconninfoFree(options);
	PQfinish(conn);
}

/*
 * Starts a connection to a member with PQconnectStartParams(), adding raft_pg's options.
 *
 * If a keyword occurs twice, the last one wins. So the options before the connection string are
 * defaults, and those after it override it.
 */
const char *
raft_connect_start(PGconn **conn, const char *conninfo, const char *address, const char *self_name,
				   const char *peer_name, int64 database_id, const char *proof_option)
{
	const char *keywords[lengthof(liveness_options) + 7];
	const char *values[lengthof(keywords)];
	char		application_name[2 * RAFT_MAX_NODE_NAME + 32];
	char		options[MAX_STARTUP_PACKET_LENGTH];
	int			n = 0;

	/* Write the arrow in ASCII: the server replaces other characters in application_name. */
	snprintf(application_name, sizeof(application_name), RAFT_APPLICATION_NAME "%s -> %s",
			 self_name, peer_name);
	snprintf(options, sizeof(options), SESSION_OPTIONS "%s", raft_connect_timeout_ms, database_id,
			 proof_option);

#define PARAM(keyword, value)	(keywords[n] = (keyword), values[n] = (value), n++)
	for (int i = 0; i < (int) lengthof(liveness_options); i++)
		PARAM(liveness_options[i][0], liveness_options[i][1]);
	PARAM("target_session_attrs", "any");	/* overrides PGTARGETSESSIONATTRS */
	PARAM("dbname", conninfo);

	/*
	 * With "hostaddr" libpq does no lookup, but still uses "host" for certificates and password
	 * files.
	 */
	PARAM("hostaddr", address);
	PARAM("application_name", application_name);
	PARAM("options", options);
	PARAM("client_encoding", GetDatabaseEncodingName());
	PARAM(NULL, NULL);
#undef PARAM

	/* libpq's sockets count towards the server's limit on open files */
	if (!AcquireExternalFD())
		return "too many open files";
	if ((*conn = PQconnectStartParams(keywords, values, 1)) == NULL)
	{
		ReleaseExternalFD();
		return "out of memory";
	}
	return PQstatus(*conn) == CONNECTION_BAD ? PQerrorMessage(*conn) : NULL;
}

char *
raft_conninfo_host(const char *conninfo)
{
	PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
	const char *host;
	const char *port;
	char	   *result = NULL;

	if (options == NULL)
		return NULL;
	port = option_value(options, "port");
	if ((host = option_value(options, "host")) != NULL || (host = option_value(options, "hostaddr")) != NULL)
		result = port == NULL || strcmp(port, "5432") == 0 ? pstrdup(host) :
			psprintf(strchr(host, ':') != NULL ? "[%s]:%s" : "%s:%s", host, port);
	PQconninfoFree(options);
	return result;
}
