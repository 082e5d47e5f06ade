/*-------------------------------------------------------------------------
 *
 * setting.c
 *	  The setting raft_pg.http_listen, and the registration of the HTTP worker.
 *
 * This is the only file of the folder that is also compiled without libmicrohttpd.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "http/http.h"
#include "http/internal.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "utils/guc.h"

/* The background worker slots that we need: our own, and one for each of two call workers. */
#define HTTP_WORKERS	3

char	   *raft_http_listen = NULL;

bool
raft_http_split_address(const char *address, char **host, char **port)
{
	const char *colon = strrchr(address, ':');
	int			length = colon != NULL ? (int) (colon - address) : 0;
	bool		has_brackets = length > 2 && address[0] == '[' && address[length - 1] == ']';

	if (length == 0)
		return false;
	*host = has_brackets ? pnstrdup(address + 1, length - 2) : pnstrdup(address, length);
	*port = pstrdup(colon + 1);
	return strpbrk(*host, has_brackets ? "[]/, " : "[]/, :") == NULL &&
		strspn(*port, "0123456789") == strlen(*port) && strlen(*port) <= 5 &&
		atoi(*port) >= 1 && atoi(*port) <= PG_UINT16_MAX;
}

/*
 * Check hook of raft_pg.http_listen.  If postgresql.conf has a bad value when the server starts,
 * define_custom_variable() only warns and keeps the default, so the groups run all the same.
 */
static bool
check_http_listen(char **newval, void **extra, GucSource source)
{
	char	   *host;
	char	   *port;

	raft_trim_setting(*newval);
	if ((*newval)[0] == '\0')
		return true;
	if (!raft_http_split_address(*newval, &host, &port))
	{
		GUC_check_errdetail("The value must be one address and a port, such as \"10.0.0.1:8008\", \"[::1]:8008\" or \"*:8008\".");
		return false;
	}
#ifdef USE_MICROHTTPD
	return true;
#else
	GUC_check_errcode(ERRCODE_FEATURE_NOT_SUPPORTED);
	GUC_check_errmsg("\"raft_pg.http_listen\" is not supported by this build of raft_pg");
	GUC_check_errhint("Install the development files of libmicrohttpd, run \"make clean\", and build raft_pg again.");
	return false;
#endif
}

void
raft_http_define_setting(void)
{
	DefineCustomStringVariable("raft_pg.http_listen",
							   "Sets the address and port on which the server answers health checks over HTTP.",
							   "An empty string turns the HTTP server off.",
							   &raft_http_listen, "",
							   PGC_POSTMASTER, 0, check_http_listen, NULL, NULL);
}

/* The worker starts before recovery, so that a server that replays WAL for a long time passes /liveness. */
void
raft_http_register(void)
{
	BackgroundWorker worker = {
		.bgw_name = "raft_pg http",
		.bgw_type = "raft_pg http",
		.bgw_flags = BGWORKER_SHMEM_ACCESS,
		.bgw_start_time = BgWorkerStart_PostmasterStart,
		.bgw_restart_time = 1,
		.bgw_library_name = RAFT_EXTENSION,
		.bgw_function_name = "raft_http_main"
	};

	/*
	 * We add the slots even if we serve no HTTP.  Each server has its own value of the setting,
	 * and a base backup does not start with fewer slots than its source had.
	 */
	max_worker_processes += HTTP_WORKERS;
	if (raft_http_listen[0] != '\0')
		RegisterBackgroundWorker(&worker);
}
