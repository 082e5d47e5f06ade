/*-------------------------------------------------------------------------
 *
 * probe.h
 *	  Tests, in threads, whether this server accepts connections and can write to its disks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_PROBE_H
#define RAFT_PROBE_H

#include <dirent.h>
#include <stdatomic.h>

#include "raft_pg.h"
#include "server/group/shared.h"

typedef enum RaftProbeKind
{
	RAFT_PROBE_POSTMASTER,		/* begins a login */
	RAFT_PROBE_DIRECTORY,		/* writes a file in a directory */
	RAFT_PROBE_TABLESPACE,		/* writes a file in a tablespace, if the database uses it */
	RAFT_PROBE_LISTING			/* reads the names in a directory */
} RaftProbeKind;

/*
 * One test of this server, which is run again and again, each time in a new thread.  While
 * "running" is set, the thread uses the struct: do not free it, and read only the atomic fields.
 */
typedef struct RaftProbe
{
	RaftProbeKind kind;
	char	   *path;			/* the directory to test; for RAFT_PROBE_POSTMASTER, the Unix
								 * socket, or NULL */
	char	   *host;			/* for RAFT_PROBE_POSTMASTER: the TCP host to connect to, or NULL */
	bool		sync;			/* value of the setting "fsync" when the probe's thread began */
	struct dirent **entries;	/* for RAFT_PROBE_LISTING: the result of scandir(); the caller
								 * frees it */
	int			n_entries;		/* length of "entries", which is valid only if this is > 0 */

	atomic_bool running;
	atomic_bool is_needed;		/* false for a tablespace that the database does not use */
	atomic_int	error;			/* errno with which the probe's last finished thread failed; 0 = it
								 * succeeded; ECONNABORTED = a login has failed */

	/* the remaining fields are used only by the node worker, not by the probe's thread */
	int64		started;		/* RaftAvailability.checks when the probe's thread last began */
	bool		is_dropped;		/* for RAFT_PROBE_TABLESPACE: the tablespace is no longer in
								 * pg_tblspc */

	/* These fields are zero unless all node workers of the server share the runs of this probe. */
	RaftSharedProbe *shared;
	RaftTime	own_run;		/* start time of the last run that this process has started */
	RaftTime	seen_run;		/* start time of the last run, by any process, for whose result we
								 * have waited */
	int64		awaited_since;	/* RaftAvailability.checks when that wait began; 0 = we are not
								 * waiting */
} RaftProbe;

/* Sets the path and the host of a RAFT_PROBE_POSTMASTER from the settings, in the current memory context. */
extern void raft_probe_find_postmaster(RaftProbe *probe);

/*
 * Starts a thread that performs the probe's test once; the probe must not be running.  Returns 0,
 * or an errno if no thread could be started.
 */
extern int	raft_probe_start(RaftProbe *probe);

/* For ClientAuthentication_hook: raises FATAL if the client is the probe of logins. */
extern void raft_probe_end_login(void);

/*
 * For emit_log_hook: keeps the messages about that probe's connections out of the server log.  When
 * such a connection ends, sets RaftShared.is_missing_library.
 */
extern void raft_probe_filter_log(ErrorData *edata);

#endif							/* RAFT_PROBE_H */
