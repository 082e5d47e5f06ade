/*-------------------------------------------------------------------------
 *
 * release_1_0.c
 *	  Translates the texts of a member that runs version 1.0 into the codes that later ones send.
 *
 * These texts are copies of what was released, so they do not follow our own messages.  No other
 * file may look for a cause in a text; test/lint/callers checks that.
 *
 *-------------------------------------------------------------------------
 */
#include "raft_pg.h"

#include "status/cluster.h"

int
raft_causes_of_1_0(const char *reason)
{
	char	   *own = pstrdup(reason != NULL ? reason : "");
	char	   *quotation = strstr(own, " refuses this node: ");
	int			causes = 0;

	/* After the node's own troubles, the reason quotes the peers that refuse it. */
	if (quotation != NULL)
		*quotation = '\0';
	if (strstr(own, "the server is cut off from the Raft group that replicates the roles") != NULL)
		causes |= RAFT_CAUSE_WITHOUT_ROLES;
	if (strstr(own, "the last snapshot failed: ") != NULL)
		causes |= RAFT_CAUSE_FAILED_SNAPSHOT | RAFT_CAUSE_QUOTES_ROWS;
	if (strstr(own, "the applier cannot continue: ") != NULL)
		causes |= RAFT_CAUSE_QUOTES_ROWS;
	return causes;
}

bool
raft_is_adoption_of_1_0(const char *kind, const char *value)
{
	const char *words = strcmp(kind, "incomplete group") == 0 ? "It is being adopted" :
		strcmp(kind, "incomplete database") == 0 ? "It is not adopted yet" : NULL;

	return words != NULL && value != NULL && strstr(value, words) == value;
}
