-- The logical replication slots that belong to the group, and the functions that the planner calls
-- in place of PostgreSQL's functions for slots.

CREATE TABLE raft.failover_slots (
    name         name NOT NULL PRIMARY KEY,
    plugin       name NOT NULL,
    group_id     uuid NOT NULL,
    created      bigint NOT NULL,
    confirmed    pg_lsn NOT NULL,
    reached      bigint NOT NULL,
    is_temporary boolean NOT NULL,
    is_lost      boolean NOT NULL
);
COMMENT ON TABLE raft.failover_slots IS 'the logical replication slots that belong to the group';
COMMENT ON COLUMN raft.failover_slots.name IS 'name of the slot';
COMMENT ON COLUMN raft.failover_slots.plugin IS 'the consumer''s output plugin';
COMMENT ON COLUMN raft.failover_slots.group_id IS 'the group that created it; in any other, it is lost';
COMMENT ON COLUMN raft.failover_slots.created IS 'index of the entry that created it';
COMMENT ON COLUMN raft.failover_slots.confirmed IS 'the position that the consumer has confirmed';
COMMENT ON COLUMN raft.failover_slots.reached IS 'the consumer needs no entry up to this index';
COMMENT ON COLUMN raft.failover_slots.is_temporary IS 'true if it is temporary, or is being created';
COMMENT ON COLUMN raft.failover_slots.is_lost IS 'true if PostgreSQL has invalidated it on a leader';

CREATE FUNCTION raft.unserved_slots(OUT slot_name name, OUT is_lost boolean, OUT reason text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_unserved_slots' LANGUAGE c ROWS 1;
COMMENT ON FUNCTION raft.unserved_slots()
    IS 'the failover slots whose changes this node could not deliver as leader';

CREATE FUNCTION raft.slot_column(slot_name name, column_name text, value anyelement)
    RETURNS anyelement
    AS 'MODULE_PATHNAME', 'raft_sql_slot_column' LANGUAGE c STABLE STRICT PARALLEL SAFE;
COMMENT ON FUNCTION raft.slot_column IS 'what pg_replication_slots shows in place of a value';

CREATE FUNCTION raft.create_slot(INOUT slot_name name, plugin name, temporary boolean,
                                 twophase boolean, failover boolean, OUT lsn pg_lsn)
    AS 'MODULE_PATHNAME', 'raft_sql_create_slot' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.create_slot IS 'replaces pg_create_logical_replication_slot()';

CREATE FUNCTION raft.drop_slot(slot_name name) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_drop_slot' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.drop_slot IS 'replaces pg_drop_replication_slot()';

CREATE FUNCTION raft.advance_slot(INOUT slot_name name, upto_lsn pg_lsn, OUT end_lsn pg_lsn)
    AS 'MODULE_PATHNAME', 'raft_sql_advance_slot' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.advance_slot IS 'replaces pg_replication_slot_advance()';

CREATE FUNCTION raft.get_changes(name, pg_lsn, integer, VARIADIC text[])
    RETURNS TABLE (lsn pg_lsn, xid xid, data text)
    AS 'MODULE_PATHNAME', 'raft_sql_get_changes' LANGUAGE c COST 1000;
COMMENT ON FUNCTION raft.get_changes IS 'replaces pg_logical_slot_get_changes()';

CREATE FUNCTION raft.get_binary_changes(name, pg_lsn, integer, VARIADIC text[])
    RETURNS TABLE (lsn pg_lsn, xid xid, data bytea)
    AS 'MODULE_PATHNAME', 'raft_sql_get_changes' LANGUAGE c COST 1000;
COMMENT ON FUNCTION raft.get_binary_changes IS 'replaces pg_logical_slot_get_binary_changes()';

CREATE FUNCTION raft.peek_changes(name, pg_lsn, integer, VARIADIC text[])
    RETURNS TABLE (lsn pg_lsn, xid xid, data text)
    AS 'MODULE_PATHNAME', 'raft_sql_peek_changes' LANGUAGE c COST 1000;
COMMENT ON FUNCTION raft.peek_changes IS 'replaces pg_logical_slot_peek_changes()';

CREATE FUNCTION raft.peek_binary_changes(name, pg_lsn, integer, VARIADIC text[])
    RETURNS TABLE (lsn pg_lsn, xid xid, data bytea)
    AS 'MODULE_PATHNAME', 'raft_sql_peek_changes' LANGUAGE c COST 1000;
COMMENT ON FUNCTION raft.peek_binary_changes IS 'replaces pg_logical_slot_peek_binary_changes()';
