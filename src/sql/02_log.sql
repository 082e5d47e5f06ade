-- The table that holds the Raft log, with its access method.

CREATE FUNCTION raft.log_handler(internal) RETURNS table_am_handler
    AS 'MODULE_PATHNAME', 'raft_log_handler' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.log_handler(internal) IS 'handler of access method raft_log';

CREATE ACCESS METHOD raft_log TYPE TABLE HANDLER raft.log_handler;
COMMENT ON ACCESS METHOD raft_log IS 'pages of the Raft log, read-only in SQL';

CREATE TABLE raft.log (
    index       bigint NOT NULL,
    term        bigint NOT NULL,
    kind        text NOT NULL,
    node_id     integer NOT NULL,
    proposed_at timestamptz NOT NULL,
    command     bytea
) USING raft_log;
COMMENT ON TABLE raft.log IS 'entries of the Raft log of this node, committed or not';
COMMENT ON COLUMN raft.log.index IS 'number of the entry: the first is 1, and each has the next';
COMMENT ON COLUMN raft.log.term IS 'term of the leader that appended the entry to its log';
COMMENT ON COLUMN raft.log.kind
    IS 'no-op, configuration, command, request (a command with a request id), transaction (its '
       'write set), grouped-transaction (one that followers commit with the next entry), chunk '
       '(of a large write set), release (of chunks), abort (of a request), set-apply, skip, '
       'add-table, remove-table, verify, failover-slot (see raft.failover_slots), padding (before a transaction with many '
       'events for slots), message (for slots), '
       'prepare or finish (see raft.cross_group_changes); "unknown" and its '
       'number for what only a newer version executes';
COMMENT ON COLUMN raft.log.node_id
    IS 'node whose session proposed the entry; 0 for the leader itself';
COMMENT ON COLUMN raft.log.proposed_at IS 'when the leader appended the entry, by its own clock';
COMMENT ON COLUMN raft.log.command IS 'command as proposed';

CREATE FUNCTION raft.compact() RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_compact' LANGUAGE c;
COMMENT ON FUNCTION raft.compact()
    IS 'drops all entries of this node''s log that no member needs any more, and returns the '
       'index of the first one that is left';
