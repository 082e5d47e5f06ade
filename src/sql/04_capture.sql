-- The functions that record writes to replicated tables, and replacements for built-in functions.

CREATE FUNCTION raft.capture() RETURNS trigger
    AS 'MODULE_PATHNAME', 'raft_capture' LANGUAGE c;
COMMENT ON FUNCTION raft.capture()
    IS 'function of the triggers on replicated tables, whose condition is always false';

CREATE FUNCTION raft.note_write(relation oid, old tid, new tid) RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_note_write' LANGUAGE c;
COMMENT ON FUNCTION raft.note_write(oid, tid, tid)
    IS 'condition of the triggers on replicated tables: notes which rows a transaction changes';

-- On a node that needs it, the planner calls these in place of the built-in functions.
CREATE FUNCTION raft.builtin_support(internal) RETURNS internal
    AS 'MODULE_PATHNAME', 'raft_sql_builtin_support' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.builtin_support(internal)
    IS 'planner support that replaces pg_current_xact_id(), pg_is_in_recovery() and the like';

CREATE FUNCTION raft.current_xact_id() RETURNS xid8
    AS 'MODULE_PATHNAME', 'raft_sql_current_xact_id' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.current_xact_id() IS 'replaces pg_current_xact_id()';

CREATE FUNCTION raft.current_xact_id_if_assigned() RETURNS xid8
    AS 'MODULE_PATHNAME', 'raft_sql_current_xact_id_if_assigned' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.current_xact_id_if_assigned()
    IS 'replaces pg_current_xact_id_if_assigned()';

CREATE FUNCTION raft.current_snapshot() RETURNS pg_snapshot
    AS 'MODULE_PATHNAME', 'raft_sql_current_snapshot' LANGUAGE c STABLE PARALLEL SAFE;
COMMENT ON FUNCTION raft.current_snapshot() IS 'replaces pg_current_snapshot()';

CREATE FUNCTION raft.xact_status(xid8) RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_xact_status' LANGUAGE c STRICT PARALLEL SAFE;
COMMENT ON FUNCTION raft.xact_status(xid8) IS 'replaces pg_xact_status()';

CREATE FUNCTION raft.emit_text(transactional boolean, prefix text, message text, flush boolean)
    RETURNS pg_lsn AS 'MODULE_PATHNAME', 'raft_sql_emit_message' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.emit_text(boolean, text, text, boolean)
    IS 'replaces pg_logical_emit_message(), so that all nodes get the message';

CREATE FUNCTION raft.emit_bytea(transactional boolean, prefix text, message bytea, flush boolean)
    RETURNS pg_lsn AS 'MODULE_PATHNAME', 'raft_sql_emit_message' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.emit_bytea(boolean, text, bytea, boolean)
    IS 'replaces pg_logical_emit_message(), so that all nodes get the message';

CREATE FUNCTION raft.published_tables(VARIADIC pubname text[], OUT pubid oid, OUT relid oid,
                                      OUT attrs int2vector, OUT qual pg_node_tree)
    RETURNS SETOF record AS 'MODULE_PATHNAME', 'raft_sql_published_tables' LANGUAGE c STABLE STRICT;
COMMENT ON FUNCTION raft.published_tables(text[])
    IS 'replaces pg_get_publication_tables(), and leaves out the tables of this schema';

CREATE FUNCTION raft.published_tables_15(pubname text, OUT relid oid, OUT attrs int2vector,
                                         OUT qual pg_node_tree)
    RETURNS SETOF record AS 'MODULE_PATHNAME', 'raft_sql_published_tables' LANGUAGE c STABLE STRICT;
COMMENT ON FUNCTION raft.published_tables_15(text)
    IS 'the same as raft.published_tables(), for PostgreSQL 15';
