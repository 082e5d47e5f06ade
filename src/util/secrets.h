/*-------------------------------------------------------------------------
 *
 * secrets.h
 *	  Keeps from other roles what one server would show only to superusers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_SECRETS_H
#define RAFT_SECRETS_H

#include "raft_pg.h"

/* What other roles than superusers see in place of an error that may quote rows. */
#define RAFT_HIDDEN_ERROR	"an error that only superusers can see, since it may quote rows"

/*
 * Returns true if we may show our client the contents of configuration files, and whatever is
 * derived from the rows of any table.
 */
extern bool raft_shows_secrets(void);

/* Makes raft_shows_secrets() return false in a worker that serves such a client. */
extern void raft_hide_secrets(void);

/* Returns true if an error with this SQLSTATE may quote a value of a user's row. */
extern bool raft_error_may_quote_rows(int sqlstate);

/* Returns the message of another process's error, or RAFT_HIDDEN_ERROR, to show to our client. */
extern const char *raft_shown_error(int sqlstate, const char *message);

#endif							/* RAFT_SECRETS_H */
