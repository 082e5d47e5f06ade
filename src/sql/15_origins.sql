-- The progress of subscriptions and other replication origins: see logical/subscriptions/origins.c.

CREATE TABLE raft.origins (
    name            text COLLATE "C" NOT NULL,
    is_subscription boolean NOT NULL,
    relid           oid NOT NULL,
    remote_lsn      pg_lsn NOT NULL,
    is_dropped      boolean NOT NULL,
    system_id       bigint NOT NULL,
    group_id        uuid NOT NULL,
    PRIMARY KEY (name, is_subscription, relid)
);
COMMENT ON TABLE raft.origins IS 'how far the group has applied the transactions of other servers';
COMMENT ON COLUMN raft.origins.name IS 'name of the subscription, or of a user''s origin';
COMMENT ON COLUMN raft.origins.is_subscription IS 'false for a user''s origin';
COMMENT ON COLUMN raft.origins.relid IS 'table that catches up after its first copy, or 0';
COMMENT ON COLUMN raft.origins.remote_lsn IS 'as in pg_replication_origin_status';
COMMENT ON COLUMN raft.origins.is_dropped IS 'true after pg_replication_origin_drop()';
COMMENT ON COLUMN raft.origins.system_id
    IS 'identifier of the server that created the row; ends the names of the slots of tables';
COMMENT ON COLUMN raft.origins.group_id
    IS 'id that the group had when the row was created, or the subscription last enabled';

CREATE FUNCTION raft.origin_create(text) RETURNS oid
    AS 'MODULE_PATHNAME', 'raft_sql_change_origin' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.origin_create IS 'replaces pg_replication_origin_create()';

CREATE FUNCTION raft.origin_advance(text, pg_lsn) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_change_origin' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.origin_advance IS 'replaces pg_replication_origin_advance()';

CREATE FUNCTION raft.origin_drop(text) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_change_origin' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.origin_drop IS 'replaces pg_replication_origin_drop()';
