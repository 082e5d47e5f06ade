/*-------------------------------------------------------------------------
 *
 * names.h
 *	  The names in a statement.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_DDL_NAMES_H
#define RAFT_DDL_NAMES_H

#include "raft_pg.h"

#include "nodes/pg_list.h"

typedef struct RaftName
{
	const char *qualifier;		/* what precedes it and a dot; NULL = nothing */
	const char *name;			/* NULL = it is the schema in "qualifier" itself */
} RaftName;

typedef struct RaftToken
{
	int			location;
	const char *word;			/* a keyword or punctuation; "" at the end, otherwise "?" */
} RaftToken;

/* All of them (RaftToken).  The scanner repeats its notices. */
extern List *raft_tokens_of(const char *text);

/*
 * Appends to *names all that this text might use as the name of an object, also in strings.  That
 * is more than it does use: columns and aliases look alike.  Returns false if it cannot tell.
 */
extern bool raft_names_in_text(const char *text, List **names);

/*
 * Appends to *names the objects that a statement creates, alters or drops by name; for an index, a
 * trigger and the like, also the table.  Returns false if it can affect statements that name none
 * of them, or depend on objects that it does not name.
 */
extern bool raft_names_of_targets(Node *statement, List **names);

/* Does a lock on its name, or on that of its table or schema, cover an object of this catalog? */
extern bool raft_names_cover_class(Oid class_id);

/*
 * Would that be so for all that goes with a DROP of this target, in one of these schemas (strings)?
 * This is only a forecast: it can err either way.
 */
extern bool raft_names_cover_drop(const RaftName *target, const List *schemas);

#endif							/* RAFT_DDL_NAMES_H */
