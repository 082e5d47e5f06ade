/*-------------------------------------------------------------------------
 *
 * values.h
 *	  How the values of a column travel between nodes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_WRITESET_VALUES_H
#define RAFT_WRITESET_VALUES_H

#include "raft_pg.h"

#include "catalog/pg_attribute.h"
#include "lib/stringinfo.h"

typedef enum RaftTransport
{
	RAFT_AS_TEXT = 't',			/* zero-terminated, in the sender's database encoding */
	RAFT_AS_BINARY = 'b'		/* as the type's send and receive functions define it */
} RaftTransport;

typedef struct RaftSender
{
	Oid			type;
	RaftTransport transport;
	bool		is_integer;		/* a Datum of "length" bytes */
	bool		is_stored;		/* the stored bytes are what is sent */
	bool		is_by_value;
	int			length;
	FmgrInfo	function;
} RaftSender;

typedef struct RaftReceiver
{
	RaftTransport transport;
	int			encoding;
	Oid			parameter;
	int32		modifier;
	FmgrInfo	function;
} RaftReceiver;

extern void raft_sender_init(RaftSender *sender, Form_pg_attribute column);

/* Appends the size and the bytes.  May allocate memory and not free it. */
extern void raft_value_send(RaftSender *sender, Datum value, StringInfo out);

/*
 * With a sender from the first function: do the two values have the same text?  Then their hashes
 * are equal, too.  A rough hash calls no function and reads no TOAST.  May allocate memory and not
 * free it.
 */
extern void raft_comparer_init(RaftSender *sender, Form_pg_attribute column);
extern bool raft_value_is_same(RaftSender *sender, Datum one, Datum other);
extern uint32 raft_value_hash(RaftSender *sender, Datum value, bool is_rough);

extern void raft_receiver_init(RaftReceiver *receiver, Form_pg_attribute column,
							   RaftTransport transport, int encoding);
extern Datum raft_value_receive(RaftReceiver *receiver, char *bytes, int size);

/* Fixes the settings on which text output depends.  Returns the nest level for AtEOXact_GUC(). */
extern int	raft_values_begin(void);

/* From now on, values that name an object contain its schema. */
extern void raft_values_qualify(void);

#endif							/* RAFT_WRITESET_VALUES_H */
