/*-------------------------------------------------------------------------
 *
 * linearize.h
 *	  Checks whether what clients saw is possible if operations happen one after
 *	  another.
 *
 * A history is legal if each acknowledged operation can be assigned a moment between its call and
 * its return at which it happened at once, and the results are those of the resulting order.  An
 * operation with an unknown result may have happened at any time after its call, or never.  A
 * failed one never happened.
 *
 * Keys are independent of each other (linearizability is local), so each is checked separately.  A
 * key is a register (read, write, compare-and-set; initially 0) or a list (append, read; initially
 * empty).  The values that are written or appended must differ from each other and from 0.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_TEST_SIM_LINEARIZE_H
#define RAFT_TEST_SIM_LINEARIZE_H

#include "sim.h"

typedef enum OpKind
{
	OP_READ,
	OP_WRITE,
	OP_CAS,
	OP_LIST_READ,
	OP_LIST_APPEND
} OpKind;

typedef enum OpStatus
{
	OP_UNKNOWN,					/* not answered, or not yet */
	OP_OK,
	OP_FAILED					/* it has certainly not happened, and never will */
} OpStatus;

/* A list, newest element first.  Cells never change, so lists can share their tails. */
typedef struct ListCell
{
	uint64_t	value;
	size_t		length;			/* including this one */
	const struct ListCell *older;
} ListCell;

typedef struct Operation
{
	OpKind		kind;
	OpStatus	status;
	uint32_t	client;
	uint32_t	key;
	uint64_t	argument;		/* WRITE, CAS, APPEND: the value */
	uint64_t	expected;		/* CAS: the value to be replaced */
	uint64_t	result;			/* READ, CAS: the value found */
	const ListCell *list;		/* LIST_READ: the list found, NULL = empty */
	uint64_t	invoked;		/* positions in the order of all calls and returns */
	uint64_t	returned;		/* used if the operation succeeded */
} Operation;

typedef enum LinearizeVerdict
{
	LINEARIZE_LEGAL,
	LINEARIZE_ILLEGAL,
	LINEARIZE_UNDECIDED			/* too many orders to try; counts as a failure */
} LinearizeVerdict;

typedef struct LinearizeResult
{
	LinearizeVerdict verdict;
	uint32_t	key;			/* first key whose history is not legal */
	uint64_t	steps;			/* number of orders tried for all keys */
	char		what[200];
} LinearizeResult;

extern const ListCell *list_append(const ListCell *list, uint64_t value);
extern const char *op_kind_name(OpKind kind);
extern LinearizeResult linearize(const Operation *operations, size_t n);

#endif							/* RAFT_TEST_SIM_LINEARIZE_H */
