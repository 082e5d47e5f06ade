/*-------------------------------------------------------------------------
 *
 * login.c
 *	  Sessions of other members fire no event triggers for logins, which exist since PostgreSQL 17.
 *
 * Such a trigger may write a table.  If that is replicated, only the leader can, and no stream
 * would ever reach another node.  The group would lose its majority.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

/* See session/read_only.c. */
#undef ENABLE_GSS

#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "server/net/peer.h"
#include "utils/acl.h"
#include "utils/guc.h"

bool
raft_login_claims_member(const Port *port)
{
	return port->application_name != NULL &&
		strncmp(port->application_name, RAFT_APPLICATION_NAME, strlen(RAFT_APPLICATION_NAME)) == 0;
}

/* Only roles that can read the whole server anyway may avoid a trigger by posing as a member. */
bool
raft_login_is_member(const Port *port)
{
	Oid			role = get_role_oid(port->user_name, true);

	return raft_login_claims_member(port) &&
		OidIsValid(role) && (superuser_arg(role) || has_rolreplication(role));
}

void
raft_login_authenticated(const Port *port)
{
	if (GetConfigOption("event_triggers", true, false) != NULL && raft_login_is_member(port))
		SetConfigOption("event_triggers", "off", PGC_SUSET, PGC_S_OVERRIDE);
}
