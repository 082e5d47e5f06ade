/*-------------------------------------------------------------------------
 *
 * roles.c
 *	  The roles in a snapshot, and the owner, privileges and settings of the database.
 *
 *-------------------------------------------------------------------------
 */
#include "replication/snapshot/roles.h"

#include "libpq/crypt.h"
#include "replication/roles/describe.h"
#include "replication/roles/members.h"
#include "replication/snapshot/remote.h"

/*
 * Can the members still connect here if their role gets the source's password?  Our own login there
 * tells: either it needed no password, or one that is valid here, too.
 */
static bool
has_same_password(void)
{
	const char *name = raft_own_member_role();
	Oid			role = name == NULL ? InvalidOid : get_role_oid(name, true);
	const char *user;
	const char *password = raft_remote_password(&user);
	const char *detail;

	if (!OidIsValid(role) || strcmp(user, name) != 0)
		return false;
	return password == NULL ||
		plain_crypt_verify(name, raft_record_value(raft_describe_role(role, NULL),
												   RAFT_RECORD_PASSWORD, ""),
						   password, &detail) == STATUS_OK;
}

List *
raft_snapshot_copy_roles(void)
{
	PGresult   *row = raft_remote_query("SELECT " RAFT_SCHEMA ".snapshot_roles()");
	size_t		size;
	unsigned char *bytes = PQunescapeBytea((unsigned char *) PQgetvalue(row, 0, 0), &size);
	List	   *records;

	if (bytes == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OUT_OF_MEMORY),
				 errmsg("out of memory")));
	records = raft_records_decode(memcpy(palloc(size), bytes, size), size);
	PQfreemem(bytes);
	PQclear(row);
	raft_roles_install(records, has_same_password());
	return records;
}
