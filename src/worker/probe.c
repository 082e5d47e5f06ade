/*-------------------------------------------------------------------------
 *
 * probe.c
 *	  Tests, in threads, whether this server accepts connections and can write to its disks.
 *
 * A system call on a hung disk cannot be interrupted, and a hung postmaster starts no background
 * worker.  So each run of a probe is a thread of the node worker, which only looks whether it has
 * ended (availability.c).  Of PostgreSQL, the threads call only functions that libpq shares with
 * the backend or that just return a variable, and read only variables that never change.
 *
 *-------------------------------------------------------------------------
 */
#include "worker/probe.h"

/* Avoid needing GSSAPI's headers: struct Port has the same layout without ENABLE_GSS. */
#undef ENABLE_GSS

#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_db_role_setting.h"
#include "common/file_perm.h"
#include "common/file_utils.h"
#include "common/ip.h"
#include "libpq/ifaddr.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "replication/ddl/libraries.h"
#include "server/group/shared.h"
#include "storage/fd.h"
#include "storage/lmgr.h"
#include "util/catalog_rows.h"
#include "util/disk_reserve.h"
#include "util/thread.h"
#include "utils/varlena.h"

/*
 * We consider a disk full if it has less free space than this, because RelationAddBlocks() extends a table by up
 * to 64 blocks at once.
 */
#define MIN_FREE_BYTES		(64 * BLCKSZ)

/* How long a new backend waits for its client's first bytes, to recognize the probe of logins. */
#define RECOGNIZE_MS		100

/* The probe of logins gives this name for its role and its database. */
#define PROBE_USER			"raft_pg probe"

/* The startup packet of that probe, after its length: protocol 3.0, and the name. */
static const char probe_startup[] = "\0\3\0\0user\0" PROBE_USER "\0";

/*
 * Writes a block to a new file in the probe's directory.  Returns 0 or an errno, which is ENOSPC if
 * the disk is nearly full, or so low on room for WAL that sessions could add no data.
 *
 * The file is unlinked at once, so nothing is left behind if the process is killed.  Until then
 * PG_TEMP_FILE_PREFIX hides it from pg_basebackup, pg_rewind and pg_checksums.  Only fsync() shows
 * that the device answers.  We skip it for other directories on the data directory's device, which
 * the probe of "." covers.
 */
static int
write_block(const RaftProbe *probe)
{
	char		path[MAXPGPATH];
	char		block[BLCKSZ];
	struct stat file;
	struct stat data_directory;
	struct statvfs disk;
	bool		ok;
	int			error;
	int			fd;

	snprintf(path, sizeof(path), "%s/%s.raft_pg.%u", probe->path, PG_TEMP_FILE_PREFIX, MyDatabaseId);
	if ((fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, pg_file_create_mode)) < 0)
		return errno;
	(void) unlink(path);

	memset(block, 0xFF, sizeof(block)); /* zeroes might be stored as a hole */
	errno = ENOSPC;				/* a short write() does not set errno, and means a full disk */
	ok = write(fd, block, sizeof(block)) == sizeof(block) &&
		fstat(fd, &file) == 0 && stat(".", &data_directory) == 0;
	if (ok && probe->sync && (file.st_dev != data_directory.st_dev || strcmp(probe->path, ".") == 0))
		ok = fsync(fd) == 0;
	error = ok ? 0 : errno;
	if (ok && fstatvfs(fd, &disk) == 0 && disk.f_blocks > 0 &&
		(uint64) disk.f_bavail * disk.f_frsize < MIN_FREE_BYTES)
		error = ENOSPC;
	if (ok && strcmp(probe->path, XLOGDIR) == 0 && raft_disk_is_low(RAFT_RESERVE_GROWTH))
		error = ENOSPC;
	close(fd);
	return error;
}

/*
 * Writes to the database's directory in a tablespace, if that directory has any file, and sets
 * probe->is_needed to whether it has.  Returns 0 or an errno.
 *
 * If the directory cannot be read, because the disk hangs, fails or is no longer mounted, is_needed
 * keeps its value.  So a failure of a tablespace that the database does not use never makes the
 * node unavailable.
 */
static int
probe_tablespace(RaftProbe *probe)
{
	DIR		   *directory = opendir(probe->path);
	int			error = directory == NULL ? errno : 0;
	struct dirent *entry = NULL;
	char		parent[MAXPGPATH];

	if (directory != NULL)
	{
		do
			errno = 0;
		while ((entry = readdir(directory)) != NULL && entry->d_name[0] == '.');
		error = entry == NULL ? errno : 0;
		closedir(directory);
	}
	else if (error == ENOENT)
	{
		/*
		 * A missing directory is no error if the tablespace's own directory exists:
		 * TablespaceCreateDbspace() creates the database's directory only with its first file.
		 */
		strlcpy(parent, probe->path, sizeof(parent));
		get_parent_directory(parent);
		error = access(parent, F_OK) == 0 ? 0 : errno;
	}
	if (error != 0)
		return error;
	probe->is_needed = entry != NULL;
	return probe->is_needed ? write_block(probe) : 0;
}

/* Returns a socket that is connected to the first address of this name that accepts it, or -1. */
static int
connect_to(int family, const char *host, const char *service)
{
	struct addrinfo hints = {.ai_family = family,.ai_socktype = SOCK_STREAM};
	struct addrinfo *addresses = NULL;
	int			fd = -1;

	if (pg_getaddrinfo_all(host, service, &hints, &addresses) != 0)
		return -1;
	for (struct addrinfo *address = addresses; address != NULL && fd < 0; address = address->ai_next)
	{
		fd = socket(address->ai_family, SOCK_STREAM, 0);
		if (fd >= 0 && connect(fd, address->ai_addr, address->ai_addrlen) != 0)
		{
			close(fd);
			fd = -1;
		}
	}
	pg_freeaddrinfo_all(family, addresses);
	return fd;
}

/*
 * Judges the messages that a backend has sent to the probe of logins.  Returns 0 if it has got as
 * far as the authentication, or has refused us for a reason that says nothing against this server.
 */
static int
judge_login(const char *reply, size_t size)
{
	static const char *const harmless[] = {"28000", "28P01", "53300", "57P01", "57P03"};

	if (size > 0 && reply[0] == 'R')
		return 0;

	/* report_fork_failure_to_client() sends a text where any other message has its length. */
	if (size > 1 && reply[1] != '\0')
		return EAGAIN;
	for (const char *field = reply + 5; field < reply + size; field += strlen(field) + 1)
	{
		for (size_t i = 0; field[0] == PG_DIAG_SQLSTATE && i < lengthof(harmless); i++)
		{
			if (strcmp(field + 1, harmless[i]) == 0)
				return 0;
		}
	}
	return ECONNABORTED;
}

/*
 * Begins a login without credentials, and waits until the other end is closed.  Returns 0, EAGAIN
 * if the postmaster could not fork, or ECONNABORTED if the new backend has failed.
 *
 * That backend attaches to shared memory and reads the catalogs, like any other, and then ends in
 * raft_probe_end_login().  We also return 0 if we cannot connect, which proves nothing: somebody
 * may have removed the socket file.
 */
static int
probe_postmaster(const RaftProbe *probe)
{
	int			fd = probe->path == NULL ? -1 : connect_to(AF_UNIX, NULL, probe->path);
	char		port[16];
	char		buffer[1024] = {0, 0, 0, sizeof(uint32) + sizeof(probe_startup)};
	size_t		size = 0;
	ssize_t		n;

	snprintf(port, sizeof(port), "%d", PostPortNumber);
	if (fd < 0 && (probe->host == NULL || (fd = connect_to(AF_UNSPEC, probe->host, port)) < 0))
		return 0;
	memcpy(buffer + sizeof(uint32), probe_startup, sizeof(probe_startup));
	(void) send(fd, buffer, buffer[3], 0);
	(void) shutdown(fd, SHUT_WR);
	while ((n = read(fd, buffer + size, sizeof(buffer) - 1 - size)) > 0)
		size += n;
	close(fd);
	buffer[size] = '\0';
	return judge_login(buffer, size);
}

/* The body of a probe's thread. */
static void *
run_probe(void *arg)
{
	RaftProbe  *probe = arg;

	switch (probe->kind)
	{
		case RAFT_PROBE_POSTMASTER:
			/* One login can fail because somebody has terminated all backends. */
			probe->error = probe_postmaster(probe) == 0 ? 0 : probe_postmaster(probe);
			break;
		case RAFT_PROBE_DIRECTORY:
			probe->error = write_block(probe);
			break;
		case RAFT_PROBE_TABLESPACE:
			probe->error = probe_tablespace(probe);
			break;
		case RAFT_PROBE_LISTING:
			probe->n_entries = scandir(probe->path, &probe->entries, NULL, NULL);
			break;
	}
	probe->running = false;
	return NULL;
}

void
raft_probe_find_postmaster(RaftProbe *probe)
{
	char		path[MAXPGPATH];
	List	   *directories = NIL;
	List	   *hosts = NIL;

	(void) SplitDirectoriesString(pstrdup(Unix_socket_directories), ',', &directories);
	(void) SplitGUCList(pstrdup(ListenAddresses), ',', &hosts);
	if (directories != NIL)
	{
		UNIXSOCK_PATH(path, PostPortNumber, (char *) linitial(directories));
		probe->path = pstrdup(path);
	}
	if (hosts != NIL)
		probe->host = strcmp(linitial(hosts), "*") == 0 ? "localhost" : linitial(hosts);
}

int
raft_probe_start(RaftProbe *probe)
{
	int			error;

	Assert(!probe->running);
	probe->sync = enableFsync;
	probe->running = true;
	if ((error = raft_thread_start(run_probe, probe)) != 0)
		probe->running = false;
	return error;
}

/* Returns true if this process has a client on this machine. */
static bool
has_local_client(void)
{
	const Port *port = MyProcPort;
	struct sockaddr_storage mask;

	return port != NULL && (port->raddr.addr.ss_family == AF_UNIX ||
							(pg_sockaddr_cidr_mask(&mask, NULL, port->raddr.addr.ss_family) == 0 &&
							 pg_range_sockaddr(&port->raddr.addr, &port->laddr.addr, &mask)));
}

/* Returns true if this process has read the startup packet of the probe of logins. */
static bool
serves_probe(void)
{
	return has_local_client() && MyProcPort->user_name != NULL &&
		strcmp(MyProcPort->user_name, PROBE_USER) == 0;
}

void
raft_probe_end_login(void)
{
	if (!serves_probe())
		return;

	/* Every login needs these catalogs next, and may have to wait for their locks. */
	(void) raft_find_database(PROBE_USER);
	LockRelationOid(DbRoleSettingRelationId, AccessShareLock);
	ereport(FATAL,
			(errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
			 errmsg("role name \"%s\" is reserved for raft_pg's test of logins", PROBE_USER)));
}

/*
 * Returns true if a file is a library for this major version.  We do not call its _PG_init(), which
 * may need a database.  It stays open, since the next one may need its symbols.
 */
static bool
is_loadable(const char *file)
{
	void	   *handle = file == NULL ? NULL : dlopen(file, RTLD_LAZY | RTLD_GLOBAL);
	PGModuleMagicFunction magic = handle == NULL ? NULL :
		(PGModuleMagicFunction) dlsym(handle, PG_MAGIC_FUNCTION_NAME_STRING);

	/* In all versions, a Pg_magic_struct begins with its size and the version. */
	return magic != NULL && ((const int *) magic())[1] == PG_VERSION_NUM / 100;
}

/*
 * Returns true if load_libraries() would fail for one of those that a setting lists.  They must be
 * in "directory", unless that is empty.
 */
static bool
names_missing_library(const char *setting, const char *directory)
{
	List	   *names;

	if (setting == NULL || !SplitDirectoriesString(pstrdup(setting), ',', &names))
		return false;			/* such a mistake stops no login */
	foreach_ptr(char, name, names)
	{
		const char *path = first_dir_separator(name) != NULL ? name :
			psprintf("%s%s", directory, name);

		if (strncmp(path, directory, strlen(directory)) != 0 ||
			!is_loadable(raft_library_file(path)))
			return true;
	}
	return false;
}

/*
 * BackendInitialize() logs "connection received" before it reads the startup packet, so we peek at
 * that.  A real client sends its own at once, so the check does not delay it.
 */
void
raft_probe_filter_log(ErrorData *edata)
{
	static const char message[] = "connection received: ";
	char		packet[sizeof(uint32) + sizeof(probe_startup)];

	/* Each probe ends with such an error, even if pg_hba.conf keeps it from the other hook. */
	if (serves_probe() && edata->elevel == FATAL)
		raft_shared->is_missing_library =
			names_missing_library(session_preload_libraries_string, "") ||
			names_missing_library(local_preload_libraries_string, "$libdir/plugins/");
	if (serves_probe())
		edata->output_to_server &= edata->elevel == PANIC;
	else if (edata->elevel == LOG && edata->message_id != NULL &&
			 strncmp(edata->message_id, message, strlen(message)) == 0 && has_local_client() &&
			 poll(&(struct pollfd) {MyProcPort->sock, POLLIN, 0}, 1, RECOGNIZE_MS) == 1 &&
			 recv(MyProcPort->sock, packet, sizeof(packet), MSG_PEEK) == sizeof(packet) &&
			 memcmp(packet + sizeof(uint32), probe_startup, sizeof(probe_startup)) == 0)
		edata->output_to_server = false;
}
