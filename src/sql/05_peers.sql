-- What this node knows about the other members, and the procedure that receives their messages.

CREATE TABLE raft.peers (
    node_id    integer NOT NULL PRIMARY KEY,
    log_id     bigint NOT NULL,
    first_seen timestamptz NOT NULL,
    incarnation  bigint NOT NULL,
    boot_count   bigint NOT NULL,
    start_seen   timestamptz NOT NULL,
    acknowledged bigint NOT NULL,
    term         bigint NOT NULL,
    major_version integer NOT NULL,
    upgraded_at  bigint NOT NULL
) WITH (fillfactor = 50, vacuum_truncate = off);
COMMENT ON TABLE raft.peers
    IS 'what this node knows about each other member; a member whose log has changed since the '
       'group was formed, or is older than what it acknowledged, is refused';
COMMENT ON COLUMN raft.peers.node_id IS 'number of the member in the group';
COMMENT ON COLUMN raft.peers.log_id IS 'random number assigned to its log when the log was created';
COMMENT ON COLUMN raft.peers.first_seen IS 'when this node first accepted a stream from it';
COMMENT ON COLUMN raft.peers.incarnation
    IS 'random number of its last start that this node has seen';
COMMENT ON COLUMN raft.peers.boot_count IS 'number of that start';
COMMENT ON COLUMN raft.peers.start_seen IS 'when this node first saw that start';
COMMENT ON COLUMN raft.peers.acknowledged
    IS 'last committed entry that it has acknowledged to this node; written with a delay of a few '
       'seconds';
COMMENT ON COLUMN raft.peers.term
    IS 'highest term in which it sent a message to this node; written with the same delay';
COMMENT ON COLUMN raft.peers.major_version IS 'major version of its PostgreSQL at that start';
COMMENT ON COLUMN raft.peers.upgraded_at
    IS 'if its OIDs were still those that pg_upgrade had assigned, the last entry that it had '
       'applied before pg_upgrade; otherwise 0';

CREATE TABLE raft.confirmations (
    incarnation  bigint NOT NULL,
    confirmed_at timestamptz NOT NULL,
    confirmed_by name NOT NULL
);
COMMENT ON TABLE raft.confirmations
    IS 'clones of the log that raft_confirm_identity() or raft_recover() has accepted';
COMMENT ON COLUMN raft.confirmations.incarnation
    IS 'last start before the call; the call applies only to the state that this start left behind';
COMMENT ON COLUMN raft.confirmations.confirmed_at IS 'when it was called';
COMMENT ON COLUMN raft.confirmations.confirmed_by IS 'role that called it';

CREATE PROCEDURE raft.stream(lowest_version integer, highest_version integer, group_id uuid,
                             sender text, recipient text)
    AS 'MODULE_PATHNAME', 'raft_stream' LANGUAGE c;
COMMENT ON PROCEDURE raft.stream
    IS 'receives the messages of another node; called only by the worker of that node';
