/*-------------------------------------------------------------------------
 *
 * text.h
 *	  The text of a statement, such that it means on other nodes what it has meant here.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_TEXT_H
#define RAFT_DDL_TEXT_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "util/utility.h"

/* These look at a statement that PostgreSQL has not executed yet. */

/* Was it parsed with another standard_conforming_strings than is set now, and does that matter? */
extern bool raft_ddl_has_other_strings(const RaftUtility *call);

/* Calls raft_ddl_encode() for its text. */
extern void raft_ddl_encode_text(StringInfo out, const RaftUtility *call);

/* Adds to a list: this text takes the place of those bytes of the query string. */
extern List *raft_ddl_replace(List *replacements, int begin, int end, const char *text);

/* Returns what the parser makes of its text now. */
extern Node *raft_ddl_analyze_again(const RaftUtility *call);

/* Returns CREATE MATERIALIZED VIEW, also from within EXPLAIN; NULL for any other statement. */
extern CreateTableAsStmt *raft_ddl_new_view(Node *statement);

/* The statement's part of the query string, as the client has written it. */
extern char *raft_ddl_own_text(const RaftUtility *call);

#endif							/* RAFT_DDL_TEXT_H */
