-- Prepared transactions (src/twophase).

CREATE TABLE raft.in_doubt (
    gid      text COLLATE "C" NOT NULL,
    part     integer NOT NULL,
    prepared timestamptz NOT NULL,
    owner    text NOT NULL,
    flags    integer NOT NULL,
    padding  integer NOT NULL,
    locks    bytea NOT NULL,
    changes  bytea NOT NULL,
    PRIMARY KEY (gid, part)
) WITH (vacuum_truncate = off, toast.vacuum_truncate = off);
ALTER TABLE raft.in_doubt ALTER locks SET STORAGE EXTERNAL, ALTER changes SET STORAGE EXTERNAL,
    ALTER changes SET STATISTICS 0;    -- pg_stats must not show users' data
COMMENT ON TABLE raft.in_doubt IS 'the prepared transactions of the group';
COMMENT ON COLUMN raft.in_doubt.gid IS 'the identifier given to PREPARE TRANSACTION';
COMMENT ON COLUMN raft.in_doubt.part IS 'a large transaction has several rows, numbered from 0';
COMMENT ON COLUMN raft.in_doubt.prepared IS 'when the leader appended it to the log';
COMMENT ON COLUMN raft.in_doubt.owner IS 'key of the role that prepared it';
COMMENT ON COLUMN raft.in_doubt.flags IS 'bits that describe it; 1 means that it has DDL';
COMMENT ON COLUMN raft.in_doubt.padding IS 'how many entries of padding its commit needs, in part 0';
COMMENT ON COLUMN raft.in_doubt.locks IS 'its heavyweight locks, in part 0';
COMMENT ON COLUMN raft.in_doubt.changes IS 'its changes, encoded as in an entry of the log';

CREATE FUNCTION raft.prepared_xact(OUT transaction xid, OUT gid text, OUT prepared timestamptz,
                                   OUT ownerid oid, OUT dbid oid) RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_prepared_xact' LANGUAGE c PARALLEL RESTRICTED ROWS 10;
COMMENT ON FUNCTION raft.prepared_xact()
    IS 'replaces pg_prepared_xact(), so that pg_prepared_xacts shows those of the group';
