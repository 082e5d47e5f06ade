/*-------------------------------------------------------------------------
 *
 * commit_origins.c
 *	  Lets the applier commit a transaction with the replication origin that it had on the leader.
 *
 * With track_commit_timestamp, PostgreSQL stores the origin and the time of each commit.  From PostgreSQL
 * 18 on, a subscription's worker looks up the origin of each row that it changes, and reports a conflict if
 * that origin is not its own.  A follower may run that worker one day, so it needs the same data.
 *
 * A RAFT_SEGMENT_ORIGIN has the commit's LSN and time on the publisher (8 bytes each), a Kind (1 byte), and
 * a name that ends with a zero byte.  As in raft.origins, we use the name of the subscription if there is
 * one, since OIDs and the numbers of origins can differ between servers.
 *
 *-------------------------------------------------------------------------
 */
#include "logical/subscriptions/origins.h"

#include "access/commit_ts.h"
#include "access/xact.h"
#include "catalog/pg_subscription.h"
#include "libpq/pqformat.h"
#include "replication/origin.h"
#include "util/catch_errors.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/pg_lsn.h"
#include "utils/timestamp.h"

/* What the name in a RAFT_SEGMENT_ORIGIN stands for. */
typedef enum Kind
{
	KIND_USER = 'u',			/* an origin that a user has created */
	KIND_SUBSCRIPTION = 's',	/* the origin of the apply worker of this subscription */
	KIND_NONE = 'n'				/* no name: the origin of a table's initial copy ends with that
								 * copy */
} Kind;

/* The origin of the transaction that this applier is about to commit. */
static struct
{
	uint16		id;				/* 0 = none */
	TransactionId xid;
	TimestampTz time;
	bool		is_set_up;		/* have we made it the origin of our session? */
}			applying;

void
raft_origin_encode(StringInfo out)
{
	char	   *name = "";
	Oid			table;
	Oid			subscription;
	Kind		kind = replorigin_by_oid(raft_session_origin, true, &name) ? KIND_USER : KIND_NONE;
	int			begin = raft_segment_begin(out, RAFT_SEGMENT_ORIGIN);

	if (kind == KIND_USER && OidIsValid(subscription = raft_origin_subscription(name, &table)))
	{
		name = get_subscription_name(subscription, true);
		kind = name != NULL && !OidIsValid(table) ? KIND_SUBSCRIPTION : KIND_NONE;
	}
	pq_sendint64(out, raft_session_origin_lsn);
	pq_sendint64(out, raft_session_origin_time);
	pq_sendint8(out, kind);
	if (kind != KIND_NONE)
		appendStringInfoString(out, name);
	pq_sendint8(out, 0);
	raft_segment_end(out, begin);
}

/* Makes the origin with this name that of our session.  PostgreSQL 19 has the second argument. */
static void
set_up_origin(void *name)
{
	(void) DirectFunctionCall2(pg_replication_origin_session_setup, CStringGetTextDatum(name),
							   Int32GetDatum(0));
	applying.is_set_up = true;
}

/*
 * If this server does not have the user's origin yet, we bring all origins up to date.  That also drops the
 * origins that the leader has dropped, which would otherwise use up max_replication_slots.
 */
void
raft_origin_begin_apply(const RaftSegment *segment)
{
	StringInfoData in = {.data = unconstify(char *, segment->data),.len = (int) segment->size};
	XLogRecPtr	lsn = pq_getmsgint64(&in);
	TimestampTz time = pq_getmsgint64(&in);
	Kind		kind = pq_getmsgbyte(&in);
	char	   *name = pstrdup(pq_getmsgrawstring(&in));

	if (kind == KIND_SUBSCRIPTION)
		name = psprintf("pg_%u", get_subscription_oid(name, true));
	else if (kind != KIND_USER)
		return;
	else if (replorigin_by_name(name, true) == 0)
	{
		CommandCounterIncrement();
		raft_origins_restore();
	}
	applying.xid = GetTopTransactionId();
	applying.time = time != 0 ? time : GetCurrentTimestamp();
	if ((applying.id = replorigin_by_name(name, true)) != 0)
	{
		/* An error must not stop the applier, unless the error is a request to cancel. */
		ErrorData  *error = raft_call_in_subtransaction(set_up_origin, name);

		if (error != NULL && error->sqlerrcode == ERRCODE_QUERY_CANCELED)
			ReThrowError(error);
	}
	if (applying.is_set_up)
		(void) DirectFunctionCall2(pg_replication_origin_xact_setup, LSNGetDatum(lsn),
								   TimestampTzGetDatum(applying.time));
}

/*
 * Resets the applier's replication origin at the end of its transaction.  Only one session can use an
 * origin at a time.  So raft_origin_begin_apply() can fail to set up the origin: a subscription's worker
 * whose commit has become an orphan may still hold it, or the server may have no room to track it.  In that
 * case we overwrite the commit timestamp data that RecordTransactionCommit() has stored.  This is second
 * best, since a crash can undo it.
 */
void
raft_origin_end_apply(bool is_commit)
{
	uint16		id = applying.id;
	bool		is_set_up = applying.is_set_up;

	applying.id = 0;
	applying.is_set_up = false;
	if (is_set_up)
		(void) DirectFunctionCall1(pg_replication_origin_session_reset, (Datum) 0);
	else if (id != 0 && is_commit)
		TransactionTreeSetCommitTsData(applying.xid, 0, NULL, applying.time, id);
}
