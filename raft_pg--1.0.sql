/* raft_pg--1.0.sql: functions and views in pg_catalog, internals in schema raft */

-- complain if the script is sourced in psql rather than by CREATE EXTENSION
\echo Use "CREATE EXTENSION raft_pg" to load this file. \quit

-- for the views in pg_catalog, until the end of this script
SET LOCAL allow_system_table_mods = on;

CREATE SCHEMA raft;
COMMENT ON SCHEMA raft IS 'raft_pg: log, state and internals of the Raft group of this database';

-- ---------------------------------------------------------------------------
-- The log
-- ---------------------------------------------------------------------------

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
COMMENT ON COLUMN raft.log.index IS 'position in the log, from 1';
COMMENT ON COLUMN raft.log.term IS 'term of the leader that appended the entry to its log';
COMMENT ON COLUMN raft.log.kind
    IS 'no-op, configuration, command, request (a command with a request id), transaction (its '
       'write set), grouped-transaction (one that followers commit with the next entry), chunk '
       '(of a large write set), release (of chunks), abort (of a request), set-apply, skip, '
       'add-table, remove-table or verify; "unknown" and its number for what only a newer version '
       'executes';
COMMENT ON COLUMN raft.log.node_id
    IS 'node whose session proposed the entry; 0 for the leader itself';
COMMENT ON COLUMN raft.log.proposed_at IS 'when the leader appended the entry, by its own clock';
COMMENT ON COLUMN raft.log.command IS 'command as proposed';

-- ---------------------------------------------------------------------------
-- This node, and what it has applied
-- ---------------------------------------------------------------------------

CREATE TABLE raft.node (
    node       text NOT NULL,
    node_id    integer NOT NULL,
    group_id   uuid NOT NULL,
    bootstrap  bytea NOT NULL,
    members    jsonb NOT NULL,
    created_at timestamptz NOT NULL,
    log_id     bigint,
    removed_at timestamptz,
    former_group uuid,
    witness    boolean NOT NULL,
    kept_index bigint,
    overwrite  boolean NOT NULL,
    commands_only boolean NOT NULL,
    adoption   text NOT NULL
);
COMMENT ON TABLE raft.node IS 'identity that raft_start() gave this database; at most one row';
COMMENT ON COLUMN raft.node.node IS 'name of this node';
COMMENT ON COLUMN raft.node.node_id IS 'number of this node in the group';
COMMENT ON COLUMN raft.node.group_id IS 'identity of the group, the same on every node';
COMMENT ON COLUMN raft.node.bootstrap
    IS 'configuration from which this node has started: entry 1 of the log, the one in which it '
       'has joined, or that of raft_recover()';
COMMENT ON COLUMN raft.node.members
    IS 'members that this configuration names: name and connection string';
COMMENT ON COLUMN raft.node.created_at IS 'when raft_start() was first called here';
COMMENT ON COLUMN raft.node.log_id
    IS 'number by which the group knows the log that is about to be created here; null once it '
       'exists';
COMMENT ON COLUMN raft.node.former_group
    IS 'group that this node has left by raft_recover(); null if it has left none';
COMMENT ON COLUMN raft.node.kept_index
    IS 'last entry that raft_recover() has kept after recovery to a target; null if it has kept '
       'the whole log';
COMMENT ON COLUMN raft.node.overwrite
    IS 'true if joining was allowed to replace the contents of this database';
COMMENT ON COLUMN raft.node.commands_only
    IS 'true if the group replicates only commands, and not the database';
COMMENT ON COLUMN raft.node.adoption
    IS '"preparing" while transactions of an existing database commit without the log, '
       '"finishing" until the last of them has ended, and "done" otherwise';
COMMENT ON COLUMN raft.node.witness IS 'true if this node stores the log and has no data';
COMMENT ON COLUMN raft.node.removed_at
    IS 'when this node learned that it is no longer a member; null while it is one';

-- One row, updated with every batch of commands, so it has no index, leaves room on the
-- page for HOT updates, and is vacuumed when old snapshots let dead versions pile up.
CREATE TABLE raft.applied (
    applied_index  bigint NOT NULL,
    failures       bigint NOT NULL,
    apply_function text,
    term           bigint NOT NULL,
    clock          bigint NOT NULL,
    ahead          bigint NOT NULL,
    next_xid       bigint NOT NULL,
    xid_epochs     bigint NOT NULL,
    oldest_chunk   bigint NOT NULL
) WITH (fillfactor = 10, vacuum_truncate = off,
        autovacuum_vacuum_threshold = 1000, autovacuum_vacuum_scale_factor = 0,
        autovacuum_analyze_threshold = 1000000000);
INSERT INTO raft.applied VALUES (0, 0, NULL, 0, 0, 0, 0, 0, 0);
COMMENT ON TABLE raft.applied
    IS 'how far this database has applied the log; updated in the same transaction as the effects '
       'of the commands';
COMMENT ON COLUMN raft.applied.applied_index
    IS 'every entry up to this index is applied; pg_stat_raft may be ahead when later entries had '
       'nothing to store, or were committed by sessions of this node';
COMMENT ON COLUMN raft.applied.failures
    IS 'number of commands up to that index whose result is an error';
COMMENT ON COLUMN raft.applied.apply_function
    IS 'function that receives each command, as set by raft_set_apply()';
COMMENT ON COLUMN raft.applied.term IS 'term of the entry at that index';
COMMENT ON COLUMN raft.applied.clock
    IS 'microseconds that the group had run before that entry, by monotonic clocks';
COMMENT ON COLUMN raft.applied.ahead
    IS 'bit n says that the entry at applied_index + 1 + n is applied, too: the leader commits the '
       'transactions of a commit group in any order';
COMMENT ON COLUMN raft.applied.next_xid
    IS 'a transaction id beyond all that other nodes have committed; as leader, this node '
       'continues after it';
COMMENT ON COLUMN raft.applied.oldest_chunk
    IS 'index of the first chunk of the oldest large transaction that may still commit, from '
       'which on the log is kept; 0 if there is none';
COMMENT ON COLUMN raft.applied.xid_epochs
    IS 'epochs that pg_current_xact_id() and the like add to this server''s ids in this database';

CREATE TABLE raft.configuration (
    index   bigint NOT NULL,
    payload bytea NOT NULL
);
COMMENT ON TABLE raft.configuration
    IS 'newest configuration of the group that this node has applied; at most one row';
COMMENT ON COLUMN raft.configuration.index IS 'position of its entry in the log';
COMMENT ON COLUMN raft.configuration.payload
    IS 'the members, as in that entry; raft.members shows the active configuration';

CREATE TABLE raft.defined (
    index bigint NOT NULL
);
COMMENT ON TABLE raft.defined
    IS 'last entry with DDL for replicated tables or schemas; at most one row';
COMMENT ON COLUMN raft.defined.index
    IS 'position of that entry in the log; a node of another major version can give a snapshot '
       'only if it has the same';

CREATE TABLE raft.indexes (
    index       regclass NOT NULL PRIMARY KEY,
    search_path text NOT NULL,
    memory      integer NOT NULL,
    settings    text,
    is_unbuilt  boolean NOT NULL,
    error       text
);
ALTER TABLE raft.indexes ALTER search_path SET STORAGE PLAIN, ALTER settings SET STORAGE PLAIN,
    ALTER error SET STORAGE PLAIN;
COMMENT ON TABLE raft.indexes
    IS 'indexes that may depend on settings, or that this node still has to build';
COMMENT ON COLUMN raft.indexes.index IS 'the index on this node';
COMMENT ON COLUMN raft.indexes.search_path IS 'of the session that has created it';
COMMENT ON COLUMN raft.indexes.memory IS 'maintenance_work_mem of that session, in kB';
COMMENT ON COLUMN raft.indexes.settings IS 'other settings of that session that the index may need';
COMMENT ON COLUMN raft.indexes.is_unbuilt
    IS 'if it is invalid, it is so on this node alone, until it is built';
COMMENT ON COLUMN raft.indexes.error IS 'why the last attempt to build it has failed';

CREATE TABLE raft.installed (
    index               bigint NOT NULL,
    term                bigint NOT NULL,
    clock               bigint NOT NULL,
    configuration_index bigint NOT NULL,
    configuration       bytea NOT NULL,
    source_term         bigint NOT NULL,
    source              text NOT NULL,
    installed_at        timestamptz NOT NULL
);
COMMENT ON TABLE raft.installed
    IS 'last snapshot of another node that was installed here; at most one row';
COMMENT ON COLUMN raft.installed.index
    IS 'the snapshot contains the effects of all entries up to this one, and of later ones if a '
       'large transaction was in progress; the log continues here';
COMMENT ON COLUMN raft.installed.term IS 'term of that entry';
COMMENT ON COLUMN raft.installed.clock
    IS 'microseconds that the group had run before that entry, by monotonic clocks';
COMMENT ON COLUMN raft.installed.configuration_index
    IS 'position of the configuration that is active at that index';
COMMENT ON COLUMN raft.installed.configuration IS 'the members, as in that entry';
COMMENT ON COLUMN raft.installed.source_term IS 'term of the source of the snapshot, at that time';
COMMENT ON COLUMN raft.installed.source IS 'name of that node';
COMMENT ON COLUMN raft.installed.installed_at IS 'when the snapshot was installed';

CREATE TABLE raft.failures (
    index     bigint NOT NULL PRIMARY KEY,
    number    bigint NOT NULL,
    term      bigint NOT NULL,
    sqlstate  text NOT NULL,
    message   text NOT NULL,
    failed_at timestamptz NOT NULL
);
COMMENT ON TABLE raft.failures
    IS 'the newest raft_pg.max_failures commands whose result is an error; rows may be deleted at '
       'any time';
COMMENT ON COLUMN raft.failures.index IS 'position of the command in the log';
COMMENT ON COLUMN raft.failures.number
    IS 'sequence number of the failure, counted from the beginning of the log';
COMMENT ON COLUMN raft.failures.term IS 'term of its entry';
COMMENT ON COLUMN raft.failures.sqlstate
    IS 'error code that the apply function raised; 57000 when the command was skipped';
COMMENT ON COLUMN raft.failures.message IS 'primary message of that error, its first 4096 bytes';
COMMENT ON COLUMN raft.failures.failed_at IS 'when this node applied it';

CREATE TABLE raft.requests (
    request_id uuid NOT NULL PRIMARY KEY,
    index      bigint NOT NULL,
    sqlstate   text,
    message    text,
    kept_until bigint NOT NULL
);
CREATE INDEX requests_kept_until ON raft.requests (kept_until);
COMMENT ON TABLE raft.requests
    IS 'results of commands and transactions that have a request id: another one with the same id '
       'has no effect';
COMMENT ON COLUMN raft.requests.request_id IS 'id that the application gave';
COMMENT ON COLUMN raft.requests.index IS 'position of the command or transaction in the log';
COMMENT ON COLUMN raft.requests.sqlstate IS 'error code; null if it has succeeded';
COMMENT ON COLUMN raft.requests.message IS 'primary message of that error, its first 4096 bytes';
COMMENT ON COLUMN raft.requests.kept_until
    IS 'the result is valid until raft.applied.clock reaches this value; the row may be deleted '
       'afterwards';

CREATE TABLE raft.roles (
    name name NOT NULL PRIMARY KEY
);
COMMENT ON TABLE raft.roles
    IS 'roles that belong to the group; any other belongs to this server alone, or is predefined';
COMMENT ON COLUMN raft.roles.name IS 'name of the role';

CREATE TABLE raft.skips (
    index      bigint NOT NULL PRIMARY KEY,
    decided_at bigint NOT NULL,
    executed   boolean NOT NULL,
    noted_at   timestamptz NOT NULL
);
COMMENT ON TABLE raft.skips
    IS 'commands and transactions that the group decided not to execute; they have no effects here';
COMMENT ON COLUMN raft.skips.index IS 'position of the command in the log';
COMMENT ON COLUMN raft.skips.decided_at
    IS 'position of the entry with the decision made by raft_skip()';
COMMENT ON COLUMN raft.skips.executed
    IS 'true if this node had executed the command before it learned of the decision, and '
       'raft_skip_undone() confirmed that its effects have been undone';
COMMENT ON COLUMN raft.skips.noted_at
    IS 'when this node skipped the command, or when that was confirmed';

CREATE TABLE raft.tables (
    schema_name text NOT NULL,
    table_name  text NOT NULL,
    added_at    bigint NOT NULL,
    PRIMARY KEY (schema_name, table_name)
);
COMMENT ON TABLE raft.tables
    IS 'tables that commands may write, as named by raft_add_table()';
COMMENT ON COLUMN raft.tables.schema_name IS 'schema of the table';
COMMENT ON COLUMN raft.tables.table_name IS 'name of the table; its partitions belong to it';
COMMENT ON COLUMN raft.tables.added_at IS 'position in the log of the entry that named it';

-- raft_pg writes these tables without SQL, and so without firing triggers: any change
-- that fires this one comes from a user.
CREATE FUNCTION raft.refuse_change() RETURNS trigger
    AS 'MODULE_PATHNAME', 'raft_refuse_change' LANGUAGE c;
COMMENT ON FUNCTION raft.refuse_change() IS 'trigger of tables that only raft_pg may write';

CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.node
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.applied
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.configuration
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.defined
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.indexes
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.installed
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE ON raft.failures
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.requests
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.roles
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.skips
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.tables
    EXECUTE FUNCTION raft.refuse_change();
ALTER TABLE raft.node ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.applied ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.failures ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.requests ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.roles ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.skips ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.tables ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.configuration ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.defined ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.indexes ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.installed ENABLE ALWAYS TRIGGER refuse_change;

-- REINDEX CONCURRENTLY may have replaced the index, and left it behind.
CREATE FUNCTION raft.is_valid(index oid) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    RETURN (SELECT indisvalid FROM pg_index WHERE indexrelid = is_valid.index) OR EXISTS (
        SELECT FROM raft.indexes i JOIN pg_class c ON c.oid = i.index
            WHERE c.oid = is_valid.index AND i.is_unbuilt AND c.relname !~ '_cc(new|old)\d*$');
COMMENT ON FUNCTION raft.is_valid(oid)
    IS 'true if the index is valid for the group, even if this node has not built it yet';

-- ---------------------------------------------------------------------------
-- Replicated tables
-- ---------------------------------------------------------------------------

CREATE FUNCTION raft.capture() RETURNS trigger
    AS 'MODULE_PATHNAME', 'raft_capture' LANGUAGE c;
COMMENT ON FUNCTION raft.capture()
    IS 'function of the triggers on replicated tables, whose condition is always false';

CREATE FUNCTION raft.note_write(relation oid, old tid, new tid) RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_note_write' LANGUAGE c;
COMMENT ON FUNCTION raft.note_write(oid, tid, tid)
    IS 'condition of the triggers on replicated tables: notes which rows a transaction changes';

-- On a node that needs it, the planner calls these in place of the built-in functions.
CREATE FUNCTION raft.xid_support(internal) RETURNS internal
    AS 'MODULE_PATHNAME', 'raft_sql_xid_support' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.xid_support(internal)
    IS 'planner support that replaces pg_current_xact_id() and the like, so that ids never go back';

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
    IS 'replaces pg_logical_emit_message(), so that all nodes get a transactional message';

CREATE FUNCTION raft.emit_bytea(transactional boolean, prefix text, message bytea, flush boolean)
    RETURNS pg_lsn AS 'MODULE_PATHNAME', 'raft_sql_emit_message' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.emit_bytea(boolean, text, bytea, boolean)
    IS 'replaces pg_logical_emit_message(), so that all nodes get a transactional message';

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

-- ---------------------------------------------------------------------------
-- Between nodes
-- ---------------------------------------------------------------------------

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

CREATE TABLE raft.resets (
    incarnation bigint NOT NULL,
    reset_at    timestamptz NOT NULL,
    reset_by    name NOT NULL
);
COMMENT ON TABLE raft.resets
    IS 'clones of the log that raft_reset_identity() or raft_recover() has accepted';
COMMENT ON COLUMN raft.resets.incarnation
    IS 'last start before the call; the call applies only to the state that this start left behind';
COMMENT ON COLUMN raft.resets.reset_at IS 'when it was called';
COMMENT ON COLUMN raft.resets.reset_by IS 'role that called it';

CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR TRUNCATE ON raft.peers
    EXECUTE FUNCTION raft.refuse_change();
-- a superuser may delete the row of a member, so that this node forgets it
CREATE TRIGGER refuse_delete BEFORE DELETE ON raft.peers
    EXECUTE FUNCTION raft.refuse_change('superuser');
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.resets
    EXECUTE FUNCTION raft.refuse_change();
ALTER TABLE raft.peers ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE raft.peers ENABLE ALWAYS TRIGGER refuse_delete;
ALTER TABLE raft.resets ENABLE ALWAYS TRIGGER refuse_change;

CREATE PROCEDURE raft.stream(lowest_version integer, highest_version integer, group_id uuid,
                             sender text, recipient text)
    AS 'MODULE_PATHNAME', 'raft_stream' LANGUAGE c;
COMMENT ON PROCEDURE raft.stream
    IS 'receives the messages of another node; called only by the worker of that node';

-- ---------------------------------------------------------------------------
-- Snapshots of a node's state
-- ---------------------------------------------------------------------------

CREATE TABLE raft.kept_files (
    tablespace oid NOT NULL,
    file       oid NOT NULL
);
COMMENT ON TABLE raft.kept_files
    IS 'files that DDL has given up, but that a snapshot of this node or raft_verify() may read';
COMMENT ON COLUMN raft.kept_files.tablespace IS 'as pg_class.reltablespace was';
COMMENT ON COLUMN raft.kept_files.file IS 'as pg_class.relfilenode was';
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.kept_files
    EXECUTE FUNCTION raft.refuse_change();
ALTER TABLE raft.kept_files ENABLE ALWAYS TRIGGER refuse_change;

-- Called by another member, which needs the privileges that raft.offer_snapshot() checks.
CREATE FUNCTION raft.offer_snapshot(lowest integer, highest integer, group_id uuid, reader text,
                                    least_index bigint, timeout integer) RETURNS integer
    AS 'MODULE_PATHNAME', 'raft_sql_offer_snapshot' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.offer_snapshot(integer, integer, uuid, text, bigint, integer)
    IS 'waits until another member can take a snapshot of this node, and returns the format';

CREATE FUNCTION raft.snapshot_position(OUT index bigint, OUT term bigint, OUT clock bigint,
                                       OUT failures bigint, OUT apply_function text,
                                       OUT configuration_index bigint, OUT configuration bytea,
                                       OUT source_term bigint, OUT ahead bigint,
                                       OUT next_xid bigint, OUT next_oid oid,
                                       OUT oldest_chunk bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_snapshot_position' LANGUAGE c;
COMMENT ON FUNCTION raft.snapshot_position()
    IS 'makes the rest of the transaction see the database as it is now, whatever DDL follows; '
       'returns its position in the log, and what the group replicates outside of tables';

CREATE FUNCTION raft.log_position(group_id uuid, wanted bigint, OUT index bigint, OUT term bigint,
                                  OUT clock bigint, OUT configuration_index bigint,
                                  OUT configuration bytea, OUT source_term bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_log_position' LANGUAGE c;
COMMENT ON FUNCTION raft.log_position(uuid, bigint)
    IS 'an entry after which the log of another member can begin, and the configuration active '
       'there; 0 means the last entry that was dropped from the log of this node';

CREATE FUNCTION raft.snapshot_roles() RETURNS bytea
    AS 'MODULE_PATHNAME', 'raft_sql_snapshot_roles' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.snapshot_roles()
    IS 'roles of the group with their password verifiers, and the properties of the database, for '
       'a snapshot';

CREATE FUNCTION raft.role_digests(OUT kind text, OUT name text, OUT digest bytea)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_role_digests' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.role_digests()
    IS 'a digest of each role of the group, and one of the owner, privileges and settings of the '
       'database; the same on all nodes';

CREATE FUNCTION @extschema@.raft_roles_database() RETURNS name
    AS 'MODULE_PATHNAME', 'raft_sql_roles_database' LANGUAGE c STABLE;
COMMENT ON FUNCTION @extschema@.raft_roles_database()
    IS 'database whose group governs the roles of this server; null if there is none';

CREATE FUNCTION raft.sequence_value(sequence regclass, OUT last_value bigint, OUT is_called boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_sequence_value' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.sequence_value(regclass)
    IS 'position of a sequence, as setval() sets it; refuses anything else that has this name';

CREATE FUNCTION raft.stored_rows(relation regclass) RETURNS SETOF bytea
    AS 'MODULE_PATHNAME', 'raft_sql_stored_rows' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.stored_rows(regclass)
    IS 'rows of a table or materialized view as they are stored, in batches for another member';

CREATE FUNCTION raft.catalog_rows() RETURNS SETOF bytea
    AS 'MODULE_PATHNAME', 'raft_sql_catalog_rows' LANGUAGE c;
COMMENT ON FUNCTION raft.catalog_rows()
    IS 'replicated rows of the system catalogs, in batches for another member';

-- Two tables with the same shape and rules take the same rows, unless a column is unportable.
CREATE FUNCTION raft.describe_table(relation regclass, OUT shape text, OUT rules text,
                                    OUT unportable name)
    LANGUAGE sql STABLE STRICT SET search_path = pg_catalog, pg_temp
    AS $$
    SELECT
        concat_ws(' ', CASE WHEN c.relpersistence <> 'p' THEN 'UNLOGGED' END,
            (SELECT format('AS %s INCREMENT %s MINVALUE %s MAXVALUE %s START %s CACHE %s %s',
                           seqtypid::regtype, seqincrement, seqmin, seqmax, seqstart, seqcache,
                           CASE WHEN seqcycle THEN 'CYCLE' ELSE 'NO CYCLE' END)
             FROM pg_sequence WHERE seqrelid = c.oid),
            (SELECT string_agg(concat_ws(' ',
                    quote_ident(a.attname), format_type(a.atttypid, a.atttypmod),
                    CASE WHEN a.attcollation <> t.typcollation
                        THEN 'COLLATE ' || a.attcollation::regcollation END,
                    CASE WHEN a.attnotnull THEN 'NOT NULL' END,
                    (SELECT 'NOT VALID' FROM pg_constraint o
                     WHERE o.conrelid = c.oid AND o.contype = 'n'
                         AND o.conkey = ARRAY[a.attnum] AND NOT o.convalidated),
                    CASE a.attidentity WHEN 'a' THEN 'IDENTITY ALWAYS' WHEN 'd' THEN 'IDENTITY' END,
                    CASE a.attgenerated WHEN '' THEN 'DEFAULT' WHEN 'v' THEN 'VIRTUAL'
                        ELSE 'GENERATED' END || ' (' || pg_get_expr(d.adbin, d.adrelid) || ')'),
                ', ' ORDER BY a.attnum)
             FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                 LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
             WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND c.relkind <> 'S'),
            'PARTITION BY ' || CASE WHEN c.relkind = 'p' THEN pg_get_partkeydef(c.oid) END,
            (SELECT 'PARTITION OF ' || i.inhparent::regclass || ' '
                    || pg_get_expr(c.relpartbound, c.oid)
             FROM pg_inherits i WHERE i.inhrelid = c.oid AND c.relispartition)),
        concat_ws('; ',
            (SELECT string_agg(pg_get_constraintdef(o.oid), '; '
                               ORDER BY pg_get_constraintdef(o.oid))
             FROM pg_constraint o
             WHERE o.conrelid = c.oid AND o.contype IN ('c', 'f', 'p', 'u', 'x')),
            (SELECT string_agg(
                regexp_replace(pg_get_indexdef(i.indexrelid), ' INDEX .* ON ', ' INDEX ON '), '; '
                ORDER BY
                regexp_replace(pg_get_indexdef(i.indexrelid), ' INDEX .* ON ', ' INDEX ON '))
             FROM pg_index i WHERE i.indrelid = c.oid AND i.indisunique AND i.indisvalid
                 AND NOT EXISTS (SELECT FROM pg_constraint o
                                 WHERE o.conindid = i.indexrelid AND o.conrelid = c.oid))),
        (WITH RECURSIVE parts(name, type) AS (
            SELECT attname, atttypid FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0
            UNION SELECT p.name, i.type FROM parts p JOIN pg_type t ON t.oid = p.type, LATERAL (
                VALUES (t.typbasetype), (t.typelem)
                UNION SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0
                UNION SELECT rngsubtype FROM pg_range
                    WHERE t.oid IN (rngtypid, rngmultitypid)) i(type))
         SELECT p.name FROM parts p JOIN pg_type t ON t.oid = p.type
            WHERE t.oid < 10000 AND t.typname ~ '^reg' AND t.typname <> 'regrole' LIMIT 1)
    FROM pg_class c WHERE c.oid = relation
    $$;
COMMENT ON FUNCTION raft.describe_table(regclass)
    IS 'definition of a table, as far as a snapshot of its rows depends on it';

CREATE FUNCTION raft.snapshot_contents(whole_database boolean, with_catalogs boolean,
                                       OUT kind "char", OUT schema_name text, OUT table_name text,
                                       OUT relation oid, OUT bytes bigint, OUT last_value bigint,
                                       OUT is_called boolean, OUT shape text, OUT rules text)
    RETURNS SETOF record
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp ROWS 10
    AS $$
    WITH named AS (
        SELECT t.schema_name, t.table_name,
               to_regclass(format('%I.%I', t.schema_name, t.table_name)) AS relation
            FROM (SELECT schema_name, table_name FROM raft.tables
                  UNION ALL
                  SELECT 'raft',
                  unnest('{defined,failures,requests,skips,tables}'::text[])
                  UNION ALL
                  SELECT 'raft', 'indexes' WHERE with_catalogs) t),
    everything AS (
        SELECT c.* FROM pg_class c JOIN pg_namespace s ON s.oid = c.relnamespace
            WHERE whole_database AND c.oid >= 16384
                AND c.relpersistence <> 't'
                AND s.nspname <> 'raft'),
    relations AS (
        SELECT relation FROM named WHERE relation IS NOT NULL
        UNION SELECT p.relid FROM named n, pg_partition_tree(n.relation) p
        UNION SELECT oid FROM everything
            WHERE relkind IN ('r', 'm') AND relpersistence = 'p' AND relispopulated),
    -- those that the tables own, or take their defaults from
    sequences AS (
        SELECT s.oid AS relation
            FROM relations r
                JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = r.relation
                    AND d.classid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
                JOIN pg_class s ON s.oid = d.objid AND s.relkind = 'S'
        UNION SELECT s.oid
            FROM relations r JOIN pg_attrdef a ON a.adrelid = r.relation
                JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = a.oid
                    AND d.refclassid = 'pg_class'::regclass
                JOIN pg_class s ON s.oid = d.refobjid AND s.relkind = 'S'
        UNION SELECT oid FROM everything WHERE relkind = 'S')
    SELECT c.relkind, s.nspname, c.relname, c.oid,
           pg_relation_size(c.oid) +
               CASE WHEN c.reltoastrelid <> 0 THEN pg_relation_size(c.reltoastrelid) ELSE 0 END,
           v.last_value, v.is_called, d.shape, d.rules
        FROM (SELECT relation FROM relations UNION SELECT relation FROM sequences) r
            JOIN pg_class c ON c.oid = r.relation JOIN pg_namespace s ON s.oid = c.relnamespace,
            raft.sequence_value(CASE WHEN c.relkind = 'S' THEN r.relation END) v,
            raft.describe_table(CASE WHEN NOT whole_database THEN r.relation END) d
    UNION ALL
    SELECT 'r', n.schema_name, n.table_name, NULL, 0, NULL, NULL, NULL, NULL
        FROM named n WHERE n.relation IS NULL AND NOT whole_database
    $$;
COMMENT ON FUNCTION raft.snapshot_contents(boolean, boolean)
    IS 'relations whose rows or positions are in a snapshot: those of commands, or all';

-- ---------------------------------------------------------------------------
-- Checksums of what is replicated
-- ---------------------------------------------------------------------------

CREATE FUNCTION raft.sorted(items text[]) RETURNS text
    LANGUAGE sql IMMUTABLE
    RETURN array_to_string(ARRAY(SELECT i FROM unnest(items) i ORDER BY i COLLATE "C"), ', ');
COMMENT ON FUNCTION raft.sorted(text[]) IS 'a list whose order does not matter';

CREATE FUNCTION raft.is_shared(object oid, schema oid) RETURNS boolean
    LANGUAGE sql STABLE
    RETURN object >= 16384 AND schema::regnamespace::text !~ '^(pg_temp_|pg_toast|raft$)';
COMMENT ON FUNCTION raft.is_shared(oid, oid)
    IS 'false for an object that is built in, temporary, or in schema raft';

-- Pages of zeros and missing pages read the same.  There can be millions of large objects.
CREATE FUNCTION raft.large_object_checksums(OUT object text, OUT definition text)
    RETURNS SETOF record
    LANGUAGE sql STABLE
    AS $$
    SELECT format('large objects %s to %s', g.first, g.first + 999), count(*) || ', checksum ' ||
           sum(hashtextextended(ROW(m.oid, m.lomowner::regrole, p.size, p.checksum,
               raft.sorted(coalesce(m.lomacl, acldefault('L', m.lomowner))::text[]),
               obj_description(m.oid, 'pg_largeobject'))::text, 0))
        FROM pg_largeobject_metadata m, LATERAL (SELECT m.oid::bigint / 1000 * 1000 AS first) g,
            LATERAL (SELECT coalesce(max(pageno * (current_setting('block_size')::bigint / 4) +
                                         length(data)), 0) AS size,
                            sum(hashtextextended(encode(rtrim(data, '\x00'), 'hex'), pageno))
                                FILTER (WHERE rtrim(data, '\x00') <> '') AS checksum
                     FROM pg_largeobject WHERE loid = m.oid) p
        GROUP BY g.first
    $$;
COMMENT ON FUNCTION raft.large_object_checksums()
    IS 'checksums of large objects, by ranges of their OIDs, for raft_verify()';

-- The text of a value depends on these settings.  The applier waits for this session's locks.
-- Checksums of catalogs have the server's major "version"; for "buckets", see catalog_checksums.c.
-- A sequence has "reached" a position, and the log may tell which one is "committed"; both grow in
-- the direction of the sequence.
CREATE FUNCTION raft.own_checksums(term bigint, timeout integer, buckets bigint,
                                   OUT index bigint, OUT object text, OUT table_name text,
                                   OUT row_count bigint, OUT checksum bigint, OUT version integer,
                                   OUT bucket integer, OUT reached bigint, OUT committed bigint)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_own_checksums' LANGUAGE c STRICT ROWS 10
    SET search_path = pg_catalog, pg_temp SET lock_timeout = '1s' SET jit = off
    SET max_parallel_workers_per_gather = 0 SET enable_indexonlyscan = off
    SET datestyle = 'ISO, YMD' SET intervalstyle = 'postgres' SET timezone = 'UTC'
    SET extra_float_digits = 1 SET bytea_output = 'hex' SET lc_monetary = 'C'
    SET quote_all_identifiers = off SET standard_conforming_strings = on;
COMMENT ON FUNCTION raft.own_checksums(bigint, integer, bigint)
    IS 'waits until the applier comes to the expected entry, and returns checksums of what is '
       'replicated as it is there';

CREATE FUNCTION raft.expect_checksums(group_id uuid, node text, number bigint) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_expect_checksums' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.expect_checksums(uuid, text, bigint)
    IS 'called by another member before it proposes the entry with this number, at which this '
       'session is going to compute checksums';

CREATE FUNCTION raft.checksums(timeout integer, buckets bigint,
                               OUT index bigint, OUT object text, OUT table_name text,
                               OUT row_count bigint, OUT checksum bigint, OUT version integer,
                               OUT bucket integer, OUT reached bigint, OUT committed bigint)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp ROWS 10
    AS 'SELECT c.* FROM raft.own_checksums(0, $1, $2) c WHERE raft.may_ask()';
COMMENT ON FUNCTION raft.checksums(integer, bigint)
    IS 'raft.own_checksums(), called by another member after raft.expect_checksums()';

CREATE FUNCTION raft.ask_checksums(timeout interval, buckets bigint,
                                   OUT place integer, OUT node text, OUT error text,
                                   OUT index bigint, OUT object text, OUT table_name text,
                                   OUT row_count bigint, OUT checksum bigint, OUT version integer,
                                   OUT bucket integer, OUT reached bigint, OUT committed bigint)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_ask_checksums' LANGUAGE c ROWS 1000;
COMMENT ON FUNCTION raft.ask_checksums(interval, bigint)
    IS 'checksums of all members, for raft_verify()';

-- What most nodes have counts as right; in a tie, what the leader has, whose place is 0.  The
-- checksum of a role or of a catalog row stays here, since it would help to guess a password.  If
-- buckets of the catalogs differ, a second round asks for their objects, and shows the odd ones.
CREATE FUNCTION @extschema@.raft_verify(timeout interval DEFAULT '10 min', OUT object text,
                                        OUT table_name text, OUT node text, OUT equal boolean,
                                        OUT row_count bigint, OUT checksum bigint, OUT index bigint,
                                        OUT error text)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off ROWS 10
    AS $$
    WITH first_round AS MATERIALIZED (SELECT * FROM raft.ask_checksums($1, 0)),
    differing AS MATERIALIZED (
        SELECT bit_or(1::bigint << bucket) AS buckets
            FROM (SELECT bucket FROM first_round WHERE bucket IS NOT NULL
                  GROUP BY bucket, version HAVING min(checksum) <> max(checksum)) b
            HAVING count(*) > 0),
    answers AS MATERIALIZED (
        SELECT 1 AS round, * FROM first_round WHERE bucket IS NULL
        UNION ALL SELECT 2, a.* FROM differing, raft.ask_checksums($1, buckets) a),
    nodes AS (
        SELECT round, node, place, index, max(version) AS version
            FROM answers WHERE error IS NULL GROUP BY round, node, place, index),
    objects AS (
        SELECT round, object, table_name, version, max(committed) AS committed,
               max(reached) FILTER (WHERE place = 0) AS on_leader
            FROM answers WHERE error IS NULL GROUP BY round, object, table_name, version),
    cells AS (
        SELECT o.round, o.object, o.table_name, o.version, n.node, n.place, n.index, a.row_count,
               a.checksum,
               a.reached < least(o.committed, o.on_leader) AND o.committed IS NOT NULL AS is_behind,
               count(*) OVER (PARTITION BY o.object, o.version, a.row_count, a.checksum) AS alike
            FROM objects o
                JOIN nodes n ON n.round = o.round AND (o.version IS NULL OR o.version = n.version)
                LEFT JOIN answers a ON a.node = n.node AND a.object = o.object),
    judged AS (
        SELECT c.*, first_value(checksum) OVER best AS usual,
               (row_count, checksum) IS NOT DISTINCT FROM
                   (first_value(row_count) OVER best, first_value(checksum) OVER best) AS is_usual
            FROM cells c WINDOW best AS (PARTITION BY object, version ORDER BY alike DESC, place))
    SELECT object, table_name, node, equal, row_count, checksum, index, error FROM (
        SELECT object, table_name, node, place, row_count, index,
               CASE WHEN table_name IS NOT NULL THEN checksum END AS checksum,
               is_usual AND checksum IS NOT NULL AND is_behind IS NOT true AS equal,
               CASE WHEN checksum IS NULL THEN 'it does not exist'
                   WHEN usual IS NULL THEN 'it does not exist on the other nodes'
                   WHEN is_behind THEN 'it would hand out committed values again' END AS error
            FROM judged
            WHERE NOT is_usual OR round = 1 AND
                (checksum IS NOT NULL OR alike = (SELECT count(*) FROM nodes WHERE round = 1))
        UNION ALL
        SELECT NULL, NULL, node, min(place), NULL, NULL, NULL, NULL, min(error)
            FROM answers WHERE error IS NOT NULL GROUP BY node) r
        ORDER BY table_name, object, place
    $$;
COMMENT ON FUNCTION @extschema@.raft_verify(interval)
    IS 'compares what is replicated on all members, at one position in the log; on any node';

-- ---------------------------------------------------------------------------
-- Start and stop
-- ---------------------------------------------------------------------------

CREATE FUNCTION @extschema@.raft_start(node text DEFAULT NULL, members json DEFAULT NULL,
                                       cluster_name text DEFAULT NULL,
                                       join_to text DEFAULT NULL, conninfo text DEFAULT NULL,
                                       role text DEFAULT NULL, overwrite boolean DEFAULT false,
                                       commands_only boolean DEFAULT false,
                                       OUT node text, OUT node_id integer, OUT group_id uuid)
    AS 'MODULE_PATHNAME', 'raft_sql_start' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_start(text, json, text, text, text, text, boolean, boolean)
    IS 'makes this database a node of a Raft group and starts it at commit; with join_to, of the '
       'group of a node that runs there';

CREATE FUNCTION @extschema@.raft_stop() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_stop' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_stop()
    IS 'stops the Raft workers of this database at commit; identity and log are kept; false if '
       'the group was not started';

CREATE FUNCTION @extschema@.raft_reset_identity() RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_reset_identity' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_reset_identity()
    IS 'confirms, for the next raft_start(), that this directory holds the newest state of the '
       'node and is the only one that will be used; for superusers';

-- ---------------------------------------------------------------------------
-- Members that come and go
-- ---------------------------------------------------------------------------

CREATE FUNCTION @extschema@.raft_add_node(node text, conninfo text, role text DEFAULT 'voter',
                                          timeout interval DEFAULT NULL,
                                          overwrite boolean DEFAULT false) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_add_node' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_add_node(text, text, text, interval, boolean)
    IS 'makes an empty database of another server a member, and waits until it has caught up; on '
       'any node, for superusers';

CREATE FUNCTION @extschema@.raft_alter_node(node text, conninfo text DEFAULT NULL,
                                            role text DEFAULT NULL, timeout interval DEFAULT NULL)
                                            RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_alter_node' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_alter_node(text, text, text, interval)
    IS 'gives a member another role or, for superusers, another address; on any node';

CREATE FUNCTION @extschema@.raft_remove_node(node text, timeout interval DEFAULT NULL) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_remove_node' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_remove_node(text, interval)
    IS 'removes a member, for good; on any node';

CREATE FUNCTION @extschema@.raft_transfer_leadership(node text DEFAULT NULL,
                                                     timeout interval DEFAULT NULL, OUT leader text,
                                                     OUT term bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_transfer_leadership' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_transfer_leadership(text, interval)
    IS 'makes another member the leader, by default the best one; on any node';

CREATE FUNCTION raft.transfer_for_member(node text, timeout interval, proof text, OUT leader text,
                                         OUT term bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_transfer_leadership' LANGUAGE c;
COMMENT ON FUNCTION raft.transfer_for_member(text, interval, text)
    IS 'called on the leader by raft_transfer_leadership() of another member';

CREATE FUNCTION @extschema@.raft_set_members(members json, timeout interval DEFAULT NULL,
                                             overwrite boolean DEFAULT false) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_set_members' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_set_members(json, interval, boolean)
    IS 'makes these nodes, and no others, the voting members, in one step; on any node, for '
       'superusers';

CREATE FUNCTION @extschema@.raft_recover(accept_loss boolean DEFAULT false,
                                         OUT kept text, OUT last_index bigint, OUT discarded bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_recover' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_recover(boolean)
    IS 'makes a restored backup, or a survivor of a lost majority, the only member of a new '
       'group; keeps what is visible after recovery to a target, otherwise the whole log; for '
       'superusers';

CREATE FUNCTION @extschema@.raft_leave() RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_leave' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_leave()
    IS 'takes this node out of its group and drops the extension, which leaves a plain database; '
       'for superusers';

CREATE FUNCTION raft.dismiss(proof text) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_dismiss' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.dismiss(text)
    IS 'removes the calling member from the group; called on the leader by raft_leave()';

CREATE FUNCTION raft.has_library(name text, preloaded boolean) RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_has_library' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.has_library(text, boolean)
    IS 'whether this server has a library, or preloads it; called by other members';

CREATE FUNCTION raft.founder(is_new boolean, OUT node text, OUT group_id uuid,
                             OUT commands_only boolean, OUT state text)
    AS 'MODULE_PATHNAME', 'raft_sql_founder' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.founder(boolean)
    IS 'whether this node has data, or the state with which its group begins; called by the other '
       'first members';

CREATE FUNCTION raft.join_group(node text, join_to text, conninfo text, role text,
                                overwrite boolean) RETURNS integer
    LANGUAGE sql SET search_path = pg_catalog, pg_temp
    RETURN (SELECT s.node_id FROM @extschema@.raft_start($1, join_to => $2, conninfo => $3,
                                                         role => $4, overwrite => $5) s);
COMMENT ON FUNCTION raft.join_group(text, text, text, text, boolean)
    IS 'raft_start(), called by raft_add_node() and raft_set_members() on the leader';

CREATE FUNCTION raft.admit(node text, role text, conninfo text, place text, environment text,
                           number bigint, join_to text, object text, clone_of uuid,
                           OUT leader text, OUT leader_conninfo text, OUT node_id integer,
                           OUT group_id uuid, OUT log_id bigint, OUT configuration bytea,
                           OUT commands_only boolean, OUT witness boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_admit' LANGUAGE c;
COMMENT ON FUNCTION raft.admit(text, text, text, text, text, bigint, text, text, uuid)
    IS 'adds a member to the group, or tells who leads it; called by raft_start() on the server '
       'that joins; EXECUTE on it decides who may join';

CREATE FUNCTION raft.admit_known(node text, role text, conninfo text, place text, environment text,
                                 number bigint, join_to text, object text, clone_of uuid,
                                 OUT leader text, OUT leader_conninfo text, OUT node_id integer,
                                 OUT group_id uuid, OUT log_id bigint, OUT configuration bytea,
                                 OUT commands_only boolean, OUT witness boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_admit_known' LANGUAGE c;
COMMENT ON FUNCTION raft.admit_known(text, text, text, text, text, bigint, text, text, uuid)
    IS 'the same for a node whose name and address the leader knows; called by a server that '
       'starts from settings';

CREATE FUNCTION raft.standing(member text, OUT state text, OUT node text, OUT group_id uuid,
                              OUT started bigint, OUT log_id bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_standing' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.standing(text)
    IS 'whether this database belongs to a group; called by a server that starts from settings';

-- ---------------------------------------------------------------------------
-- Proposing
-- ---------------------------------------------------------------------------

CREATE FUNCTION @extschema@.raft_propose(command bytea, timeout interval DEFAULT NULL,
                                         request_id uuid DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_propose' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose(bytea, interval, uuid)
    IS 'proposes a command, waits until it is applied here, and returns its index; if its request '
       'id was used before, the command is not executed, and the first result is returned';

CREATE FUNCTION @extschema@.raft_propose(command text, timeout interval DEFAULT NULL,
                                         request_id uuid DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_propose' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose(text, interval, uuid)
    IS 'the same for text, sent as its bytes in the encoding of this database';

CREATE FUNCTION @extschema@.raft_propose(command jsonb, timeout interval DEFAULT NULL,
                                         request_id uuid DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_propose_jsonb' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose(jsonb, interval, uuid)
    IS 'the same for jsonb, sent as the bytes of its text';

CREATE FUNCTION @extschema@.raft_propose_async(command bytea, request_id uuid DEFAULT NULL,
                                               OUT index bigint, OUT term bigint,
                                               OUT is_leader boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_propose_async' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose_async(bytea, uuid)
    IS 'proposes a command and returns its position in the log of the leader without waiting for '
       'the other nodes';

CREATE FUNCTION @extschema@.raft_propose_async(command text, request_id uuid DEFAULT NULL,
                                               OUT index bigint, OUT term bigint,
                                               OUT is_leader boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_propose_async' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose_async(text, uuid)
    IS 'the same for text, sent as its bytes in the encoding of this database';

CREATE FUNCTION @extschema@.raft_propose_async(command jsonb, request_id uuid DEFAULT NULL,
                                               OUT index bigint, OUT term bigint,
                                               OUT is_leader boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_propose_async_jsonb' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose_async(jsonb, uuid)
    IS 'the same for jsonb, sent as the bytes of its text';

CREATE FUNCTION @extschema@.raft_barrier(timeout interval DEFAULT NULL) RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_barrier' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_barrier(interval)
    IS 'waits until this node has applied everything that the group had committed before; returns '
       'the index up to which that is';

-- SECURITY DEFINER, so that callers need no privilege on the results of others.
CREATE FUNCTION @extschema@.raft_request_status(request_id uuid, OUT state text, OUT index bigint,
                                                OUT sqlstate text, OUT message text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    AS $$
    SELECT CASE WHEN r.request_id IS NULL THEN 'unknown'
                WHEN r.sqlstate IS NULL THEN 'committed' ELSE 'failed' END,
           coalesce(r.index, a.applied_index), r.sqlstate, r.message
        FROM raft.applied a LEFT JOIN raft.requests r
            ON r.request_id = $1 AND r.kept_until > a.clock
    $$;
COMMENT ON FUNCTION @extschema@.raft_request_status(uuid)
    IS 'result of the command or transaction with this id: committed or failed, and its index; '
       'unknown: it is not in the log up to that index';

CREATE FUNCTION @extschema@.raft_resolve_request(request_id uuid, timeout interval DEFAULT NULL)
    RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_resolve_request' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_resolve_request(uuid, interval)
    IS 'committed or aborted: what has become of the transaction with this raft_pg.request_id, '
       'for good; if it is not committed yet, it never will be';

CREATE FUNCTION @extschema@.raft_wait(index bigint, term bigint DEFAULT NULL,
                                      timeout interval DEFAULT NULL)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_wait' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_wait(bigint, bigint, interval)
    IS 'waits until the entry at index is applied here; false after the timeout; an error if the '
       'entry there has another term';

CREATE FUNCTION @extschema@.raft_set_apply(apply_function regprocedure,
                                           timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_set_apply' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_set_apply(regprocedure, interval)
    IS 'sets the function (bigint, bytea) that receives every command from here on, on every '
       'node; NULL for none';

CREATE FUNCTION @extschema@.raft_set_apply(apply_function text, timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_set_apply_by_name' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_set_apply(text, interval)
    IS 'the same by its name, with or without argument types';

CREATE FUNCTION @extschema@.raft_add_table(table_name regclass, timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_add_table' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_add_table(regclass, interval)
    IS 'makes a table part of the state of the group: from here on commands may write it, on '
       'every node';

CREATE FUNCTION @extschema@.raft_remove_table(table_name text, timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_remove_table' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_remove_table(text, interval)
    IS 'takes that back; the table itself stays as it is';

CREATE FUNCTION @extschema@.raft_repair(source text DEFAULT NULL) RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_repair' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_repair(text)
    IS 'replaces the replicated state of this node by a snapshot of another member, and returns '
       'its position in the log; for superusers';

CREATE FUNCTION @extschema@.raft_skip(index bigint, force boolean DEFAULT false,
                                      timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_skip' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_skip(bigint, boolean, interval)
    IS 'decides that no node executes the command or transaction at index, on which the appliers '
       'of this node and the leader are stuck; force is needed to give up a transaction, or if '
       'another member cannot be asked; for superusers';

CREATE FUNCTION @extschema@.raft_skip_undone(index bigint) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_skip_undone' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_skip_undone(bigint)
    IS 'confirms that the effects of a skipped command, which this node had executed, have been '
       'undone; for superusers';

-- ---------------------------------------------------------------------------
-- State
-- ---------------------------------------------------------------------------

CREATE FUNCTION @extschema@.raft_state(OUT node text, OUT role text, OUT term bigint,
                                       OUT leader text, OUT commit_index bigint,
                                       OUT applied_index bigint, OUT last_index bigint,
                                       OUT has_quorum boolean, OUT state text, OUT error text,
                                       OUT change text)
    AS 'MODULE_PATHNAME', 'raft_sql_state' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_state() IS 'role, term, leader and positions of this node';

CREATE FUNCTION @extschema@.raft_is_leader() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_is_leader' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_is_leader()
    IS 'true while this node leads its group and has heard from a majority within the election '
       'timeout';

CREATE FUNCTION @extschema@.raft_leader() RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_leader' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_leader()
    IS 'name of the leader; null if none was heard from within the election timeout';

CREATE FUNCTION raft.member_list(OUT node text, OUT node_id integer, OUT role text,
                                 OUT conninfo text, OUT is_self boolean, OUT is_leader boolean,
                                 OUT change text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_members' LANGUAGE c ROWS 5;
COMMENT ON FUNCTION raft.member_list() IS 'rows of raft.members';

CREATE VIEW raft.members AS
    SELECT node, node_id, role, conninfo, is_self, is_leader, change FROM raft.member_list();
COMMENT ON VIEW raft.members
    IS 'members of the active configuration, or of the first one while the group is stopped';
COMMENT ON COLUMN raft.members.node IS 'name of the member';
COMMENT ON COLUMN raft.members.node_id IS 'number of the member in the group';
COMMENT ON COLUMN raft.members.role IS 'voter, learner or witness';
COMMENT ON COLUMN raft.members.conninfo IS 'how other nodes connect to it';
COMMENT ON COLUMN raft.members.is_self IS 'true for this node';
COMMENT ON COLUMN raft.members.is_leader IS 'true for the leader, as far as this node knows';
COMMENT ON COLUMN raft.members.change
    IS 'joins, leaves or becomes a learner, until that is complete; otherwise null';

CREATE FUNCTION raft.stat(OUT node text, OUT node_id integer, OUT group_id uuid, OUT state text,
                          OUT role text, OUT role_since timestamptz, OUT term bigint, OUT vote text,
                          OUT leader text, OUT leader_contact timestamptz, OUT has_quorum boolean,
                          OUT first_index bigint, OUT last_index bigint, OUT last_term bigint,
                          OUT durable_index bigint, OUT commit_index bigint,
                          OUT applied_index bigint, OUT durable_applied_index bigint,
                          OUT replay_lag bigint, OUT replay_lag_time interval,
                          OUT floor_index bigint, OUT log_bytes bigint, OUT log_capacity bigint,
                          OUT log_held_by text, OUT log_held_from bigint,
                          OUT log_held_since timestamptz, OUT boot_count bigint,
                          OUT elections bigint, OUT leaderships bigint,
                          OUT messages_received bigint, OUT messages_refused bigint,
                          OUT bytes_received bigint, OUT proposals bigint,
                          OUT proposals_refused bigint, OUT flushes bigint,
                          OUT entries_appended bigint, OUT iterations bigint,
                          OUT session_commits bigint, OUT session_commit_bytes bigint,
                          OUT session_commit_waits bigint, OUT session_orphans bigint,
                          OUT apply_transactions bigint, OUT commands bigint, OUT failures bigint,
                          OUT apply_retries bigint, OUT repairs bigint, OUT apply_error text,
                          OUT apply_error_time timestamptz, OUT apply_error_index bigint,
                          OUT apply_blocked_on text, OUT apply_blocked_by integer[],
                          OUT apply_blocked_since timestamptz, OUT started_at timestamptz,
                          OUT stats_reset timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_stat' LANGUAGE c ROWS 1;
COMMENT ON FUNCTION raft.stat() IS 'the row of pg_stat_raft';

CREATE VIEW @extschema@.pg_stat_raft AS SELECT * FROM raft.stat();
COMMENT ON VIEW @extschema@.pg_stat_raft
    IS 'state and statistics of the Raft group of this database; no row while it is stopped';
COMMENT ON COLUMN @extschema@.pg_stat_raft.node IS 'name of this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.node_id IS 'number of this node in the group';
COMMENT ON COLUMN @extschema@.pg_stat_raft.group_id
    IS 'identity of the group, the same on every node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.state
    IS 'starting, running, stopping or failed; lagging or stuck if the applier does not keep up '
       'or cannot continue; unavailable if the server could not serve clients; stale if the node '
       'worker has stalled, so that the figures are old';
COMMENT ON COLUMN @extschema@.pg_stat_raft.role IS 'follower, pre-candidate, candidate or leader';
COMMENT ON COLUMN @extschema@.pg_stat_raft.role_since IS 'when this node took its role';
COMMENT ON COLUMN @extschema@.pg_stat_raft.term IS 'current term';
COMMENT ON COLUMN @extschema@.pg_stat_raft.vote IS 'node voted for in the current term';
COMMENT ON COLUMN @extschema@.pg_stat_raft.leader
    IS 'leader of the current term; null if none was heard from within the election timeout';
COMMENT ON COLUMN @extschema@.pg_stat_raft.leader_contact
    IS 'when the last message of the leader arrived';
COMMENT ON COLUMN @extschema@.pg_stat_raft.has_quorum
    IS 'on the leader, whether a majority was heard from within the election timeout; elsewhere, '
       'whether the leader was, and accepts this node''s stream';
COMMENT ON COLUMN @extschema@.pg_stat_raft.first_index IS 'oldest entry still in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.last_index IS 'newest entry in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.last_term IS 'term of that entry';
COMMENT ON COLUMN @extschema@.pg_stat_raft.durable_index
    IS 'newest entry that survives a crash here';
COMMENT ON COLUMN @extschema@.pg_stat_raft.commit_index IS 'newest entry known to be committed';
COMMENT ON COLUMN @extschema@.pg_stat_raft.applied_index
    IS 'newest entry whose effects can be read here';
COMMENT ON COLUMN @extschema@.pg_stat_raft.durable_applied_index
    IS 'newest entry whose effects survive a crash here';
COMMENT ON COLUMN @extschema@.pg_stat_raft.replay_lag
    IS 'number of entries that are known to be committed, but not applied here; null on a witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft.replay_lag_time IS 'age of the oldest of these';
COMMENT ON COLUMN @extschema@.pg_stat_raft.floor_index
    IS 'last entry that every member has in its log, except those that are away and need a snapshot';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_bytes IS 'bytes used by the entries in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_capacity
    IS 'bytes that the log can grow to: raft_pg.max_log_size, or its present size if the disk is full';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_held_by
    IS 'member that keeps the oldest entries from being dropped, as far as this node knows; null '
       'unless the log has more than 32 MB, or half of raft_pg.max_log_size';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_held_from
    IS 'first entry that this member lacks or, if it is this node, has not applied durably; null '
       'if it has confirmed nothing to this leader';
COMMENT ON COLUMN @extschema@.pg_stat_raft.log_held_since
    IS 'time since which it has confirmed nothing';
COMMENT ON COLUMN @extschema@.pg_stat_raft.boot_count IS 'number of times this node has started';
COMMENT ON COLUMN @extschema@.pg_stat_raft.elections IS 'elections started by this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.leaderships IS 'elections won by this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.messages_received IS 'messages from other nodes';
COMMENT ON COLUMN @extschema@.pg_stat_raft.messages_refused
    IS 'messages that could not be decoded or were not meant for this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft.bytes_received IS 'bytes of messages from other nodes';
COMMENT ON COLUMN @extschema@.pg_stat_raft.proposals
    IS 'commands proposed by sessions of this database';
COMMENT ON COLUMN @extschema@.pg_stat_raft.proposals_refused
    IS 'proposed commands that were not appended to the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.flushes IS 'flushes of the log to disk';
COMMENT ON COLUMN @extschema@.pg_stat_raft.entries_appended IS 'entries appended to the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.iterations
    IS 'iterations of the node worker''s main loop';
COMMENT ON COLUMN @extschema@.pg_stat_raft.session_commits
    IS 'replicated transactions that sessions of this node have committed';
COMMENT ON COLUMN @extschema@.pg_stat_raft.session_commit_bytes
    IS 'size of their write sets, as stored in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft.session_commit_waits
    IS 'those that had a majority, but had to wait until an earlier commit group was visible here';
COMMENT ON COLUMN @extschema@.pg_stat_raft.session_orphans
    IS 'replicated transactions that their sessions have given up during COMMIT, and that the '
       'applier has executed in their place';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_transactions IS 'transactions of the applier';
COMMENT ON COLUMN @extschema@.pg_stat_raft.commands IS 'commands applied';
COMMENT ON COLUMN @extschema@.pg_stat_raft.failures IS 'applied commands whose result is an error';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_retries
    IS 'transactions of the applier that failed with a transient error and were retried';
COMMENT ON COLUMN @extschema@.pg_stat_raft.repairs
    IS 'snapshots that this node has begun by itself because its applier was stuck; each one '
       'points to a fault';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_error
    IS 'error that keeps the applier from continuing; null if there is none';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_error_time IS 'when that error last occurred';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_error_index
    IS 'entry that the applier cannot apply; null if the error does not depend on an entry';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_blocked_on
    IS 'object whose lock the applier is waiting for; null if it is not waiting';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_blocked_by
    IS 'process IDs that block the applier; 0 for a prepared transaction';
COMMENT ON COLUMN @extschema@.pg_stat_raft.apply_blocked_since IS 'when that wait began';
COMMENT ON COLUMN @extschema@.pg_stat_raft.started_at
    IS 'when the node worker started, with its counters at zero';
COMMENT ON COLUMN @extschema@.pg_stat_raft.stats_reset
    IS 'time of the last raft_stat_reset(); null if there was none since raft_start()';

CREATE FUNCTION raft.stat_replication(OUT node text, OUT node_id integer, OUT role text,
                                      OUT link text, OUT progress text, OUT match_index bigint,
                                      OUT next_index bigint, OUT inflight integer,
                                      OUT flush_lag bigint, OUT flush_lag_time interval,
                                      OUT applied_index bigint, OUT replay_lag bigint,
                                      OUT replay_lag_time interval, OUT state text,
                                      OUT can_take_over boolean, OUT last_contact timestamptz,
                                      OUT problem text, OUT priority integer,
                                      OUT sent_messages bigint, OUT sent_bytes bigint,
                                      OUT dropped_messages bigint, OUT connects bigint,
                                      OUT last_connect timestamptz, OUT last_error text,
                                      OUT last_error_time timestamptz,
                                      OUT refused_since timestamptz, OUT next_attempt timestamptz,
                                      OUT protocol integer, OUT incoming boolean,
                                      OUT incoming_error text, OUT incoming_error_time timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_stat_replication' LANGUAGE c ROWS 4;
COMMENT ON FUNCTION raft.stat_replication() IS 'rows of pg_stat_raft_replication';

CREATE VIEW @extschema@.pg_stat_raft_replication AS SELECT * FROM raft.stat_replication();
COMMENT ON VIEW @extschema@.pg_stat_raft_replication
    IS 'this node''s connections to its peers and, on the leader, their progress; no row while it '
       'is stopped';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.node IS 'name of the peer';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.node_id IS 'number of the peer in the group';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.role IS 'voter, learner or witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.link
    IS 'outgoing stream: waiting, resolving, connecting, calling or streaming';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.progress
    IS 'on the leader, probe until the logs agree, then replicate; snapshot while the node lacks '
       'entries that are no longer in the log; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.match_index
    IS 'on the leader, newest entry known to be durable on the peer; null until the peer has '
       'confirmed one to this leader, and elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.next_index
    IS 'on the leader, next entry to send; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.inflight
    IS 'on the leader, appends sent but not yet answered; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.flush_lag
    IS 'on the leader, number of log entries that the peer has not confirmed; null until the peer '
       'has confirmed one to this leader, and elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.flush_lag_time
    IS 'on the leader, age of the oldest of these entries; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.applied_index
    IS 'on the leader, newest entry that the peer had applied at its last answer; null for a '
       'witness, and where match_index is';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.replay_lag
    IS 'on the leader, number of committed entries after that one';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.replay_lag_time
    IS 'on the leader, age of the oldest of these entries; null if it is no longer in the log';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.state
    IS 'on the leader, running, lagging, unavailable or stuck, as in the last answer of the peer';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.can_take_over
    IS 'on the leader, true if the peer may lead, answers, has the log, applies it in time and '
       'could serve clients; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.last_contact
    IS 'on the leader, time of the peer''s last answer in this term; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.problem
    IS 'on the leader, why the peer does not count towards a quorum in this term; null if it '
       'counts, and elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.priority
    IS 'on the leader, raft_pg.priority of the peer; null elsewhere';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.sent_messages
    IS 'messages handed to the connection';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.sent_bytes IS 'bytes of these messages';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.dropped_messages
    IS 'messages dropped because there was no stream or the socket was full';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.connects IS 'streams established';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.last_connect
    IS 'when the last stream was established';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.last_error
    IS 'why there is no outgoing stream; null if there is one';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.last_error_time
    IS 'when that error occurred';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.refused_since
    IS 'time since which the peer''s server, although reachable, has refused this node''s stream, '
       'for the reason in last_error';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.next_attempt
    IS 'when this node next tries to connect to the peer; null while it is connecting or a stream '
       'is open';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.protocol
    IS 'protocol version of the outgoing stream: the highest that both servers speak';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.incoming
    IS 'true if a stream from the peer is open';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.incoming_error
    IS 'why this node refuses the peer''s stream; null once it has accepted one';
COMMENT ON COLUMN @extschema@.pg_stat_raft_replication.incoming_error_time IS 'when it last did so';

CREATE FUNCTION raft.sessions(OUT pid integer, OUT waiting_for text, OUT index bigint,
                              OUT term bigint, OUT since timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_sessions' LANGUAGE c ROWS 10;
COMMENT ON FUNCTION raft.sessions() IS 'rows of pg_stat_raft_sessions';

CREATE VIEW @extschema@.pg_stat_raft_sessions AS SELECT * FROM raft.sessions();
COMMENT ON VIEW @extschema@.pg_stat_raft_sessions
    IS 'sessions of this database that are waiting in Raft functions, or to write replicated '
       'tables';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.pid IS 'process ID, as in pg_stat_activity';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.waiting_for
    IS 'leader: until a leader is known; queue: for room in the proposal queue; append: until '
       'its entry is in the log; members: until a configuration change is complete; '
       'read: until it is known which entry a read needs; quorum: until the '
       'entry is committed and on this node''s disk; applier: until it is applied here; commit '
       'order: at COMMIT, until all earlier entries are visible here; write fence: before a '
       'transaction begins to write, until this node, as leader, has applied what was committed '
       'before; index: until a unique or exclusion index of its table is built on this node';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.index
    IS 'position of the command in the log, of the transaction, or of the entry that raft_wait() '
       'waits for';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.term
    IS 'term in which the command got its position';
COMMENT ON COLUMN @extschema@.pg_stat_raft_sessions.since
    IS 'when the wait began; for a command, the whole wait from the queue to the applier';

CREATE FUNCTION raft.snapshots(OUT pid integer, OUT direction text, OUT node text, OUT phase text,
                               OUT index bigint, OUT tables_done integer, OUT tables_total integer,
                               OUT bytes_done bigint, OUT bytes_total bigint,
                               OUT started_at timestamptz, OUT elapsed interval,
                               OUT remaining interval, OUT failed_attempts bigint,
                               OUT last_error text, OUT last_error_time timestamptz)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_snapshots' LANGUAGE c ROWS 1;
COMMENT ON FUNCTION raft.snapshots() IS 'rows of pg_stat_progress_raft_snapshot';

CREATE VIEW @extschema@.pg_stat_progress_raft_snapshot AS SELECT * FROM raft.snapshots();
COMMENT ON VIEW @extschema@.pg_stat_progress_raft_snapshot
    IS 'snapshots that this node receives or sends; also the last attempt to receive one, if it '
       'has failed';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.pid
    IS 'process ID, as in pg_stat_activity; null if the attempt is over';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.direction IS 'receiving or sending';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.node IS 'name of the other node';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.phase
    IS 'connecting, waiting for the source, defining tables, copying rows, building indexes or '
       'installing; known to the receiving node only, like the figures that follow';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.index
    IS 'position of the snapshot in the log: it contains the effects of all entries up to there';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.tables_done
    IS 'tables whose rows are copied';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.tables_total
    IS 'tables to copy, each partition counted';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.bytes_done
    IS 'part of bytes_total that is copied';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.bytes_total
    IS 'size of the tables on the disk of the source';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.started_at IS 'when the attempt began';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.elapsed IS 'time since then';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.remaining
    IS 'estimated from the speed so far; null before rows are copied';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.failed_attempts
    IS 'attempts in a row that have failed';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.last_error
    IS 'why the last one has failed; null if it succeeded';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.last_error_time IS 'when it failed';

-- What a node reports about itself, to its own sessions and to other members that read
-- raft_cluster.  raft.report() runs as its owner, since the role of the other member's
-- connection has no other privilege; it checks that role by itself.
CREATE FUNCTION raft.may_ask() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_may_ask' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.may_ask()
    IS 'true if the role of the session may call raft.report(), otherwise an error';

CREATE FUNCTION raft.own_report(OUT node text, OUT version text, OUT role text, OUT term bigint,
                                OUT leader text, OUT has_quorum boolean, OUT durable_index bigint,
                                OUT commit_index bigint, OUT applied_index bigint, OUT state text,
                                OUT error text, OUT match_index bigint, OUT flush_lag bigint,
                                OUT flush_lag_time interval, OUT replay_lag bigint,
                                OUT replay_lag_time interval, OUT group_id uuid,
                                OUT last_term bigint, OUT apply_error_index bigint)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp ROWS 5
    BEGIN ATOMIC
    SELECT s.node, (SELECT extversion FROM pg_catalog.pg_extension WHERE extname = 'raft_pg')
               || ' (PostgreSQL ' || pg_catalog.current_setting('server_version') || ')',
           s.role, s.term, s.leader, s.has_quorum, greatest(w.durable_index, s.applied_index),
           s.commit_index, s.applied_index, s.state, s.error, NULL, NULL, NULL, w.replay_lag,
           w.replay_lag_time, w.group_id, w.last_term, w.apply_error_index
        FROM @extschema@.raft_state() s LEFT JOIN raft.stat() w ON true
    UNION ALL
    SELECT p.node, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL,
           CASE WHEN p.state = 'unavailable' AND p.last_contact > pg_catalog.clock_timestamp() -
                    pg_catalog.current_setting('raft_pg.election_timeout')::interval THEN p.state END,
           NULL, p.match_index, p.flush_lag, p.flush_lag_time, p.replay_lag, p.replay_lag_time,
           NULL, NULL, NULL
        FROM raft.stat_replication() p WHERE p.progress IS NOT NULL;
    END;
COMMENT ON FUNCTION raft.own_report()
    IS 'state of this node and, on the leader, what it knows about each peer; for raft_cluster on '
       'this node';

CREATE FUNCTION raft.report(OUT node text, OUT version text, OUT role text, OUT term bigint,
                            OUT leader text, OUT has_quorum boolean, OUT durable_index bigint,
                            OUT commit_index bigint, OUT applied_index bigint, OUT state text,
                            OUT error text, OUT match_index bigint, OUT flush_lag bigint,
                            OUT flush_lag_time interval, OUT replay_lag bigint,
                            OUT replay_lag_time interval, OUT group_id uuid, OUT last_term bigint,
                            OUT apply_error_index bigint)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp ROWS 5
    AS 'SELECT r.* FROM raft.own_report() r WHERE raft.may_ask()';
COMMENT ON FUNCTION raft.report()
    IS 'the same, called by raft_cluster on another node; checks the role of the session rather '
       'than the current role, so in a SECURITY DEFINER function use raft_cluster or '
       'raft.own_report()';

CREATE FUNCTION raft.cluster(OUT node text, OUT node_id integer, OUT member text, OUT role text,
                             OUT reachable boolean, OUT version text, OUT term bigint,
                             OUT leader text, OUT has_quorum boolean, OUT match_index bigint,
                             OUT commit_index bigint, OUT applied_index bigint,
                             OUT flush_lag bigint, OUT flush_lag_time interval,
                             OUT replay_lag bigint, OUT replay_lag_time interval, OUT state text,
                             OUT reason text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_cluster' LANGUAGE c ROWS 5;
COMMENT ON FUNCTION raft.cluster() IS 'rows of pg_stat_raft_cluster';

CREATE VIEW @extschema@.pg_stat_raft_cluster AS SELECT * FROM raft.cluster();
COMMENT ON VIEW @extschema@.pg_stat_raft_cluster
    IS 'all members, asked at the same time over a connection to each; takes at most '
       'raft_pg.connect_timeout';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.node IS 'name of the member';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.node_id IS 'number of the member in the group';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.member IS 'voter, learner or witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.role
    IS 'follower, pre-candidate, candidate or leader, as reported by the member';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.reachable
    IS 'true if this server could open a session there';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.version
    IS 'versions of raft_pg and PostgreSQL there';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.term IS 'current term of the member';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.leader IS 'leader that the member follows';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.has_quorum
    IS 'on the leader, whether it hears from a majority; elsewhere, whether it hears from the '
       'leader';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.match_index
    IS 'newest entry that the leader knows to be durable there; null if there is no leader or it '
       'does not know';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.commit_index
    IS 'newest entry that the member knows to be committed';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.applied_index
    IS 'newest entry whose effects can be read there; 0 on a witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.flush_lag
    IS 'number of entries in the leader''s log that the member has not confirmed';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.flush_lag_time IS 'age of the oldest of these';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.replay_lag
    IS 'number of committed entries that the member has not applied; null on a witness';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.replay_lag_time IS 'age of the oldest of these';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.state
    IS 'running, lagging, unavailable, stuck, stale, starting, stopping, stopped, failed or not '
       'started, as reported by the member; unreachable; unknown if its server answers but the '
       'query fails';
COMMENT ON COLUMN @extschema@.pg_stat_raft_cluster.reason
    IS 'why the member does not work properly, or could not be asked';

CREATE VIEW @extschema@.raft_cluster AS
    SELECT node, member, role, state, term, replay_lag_time FROM raft.cluster();
COMMENT ON VIEW @extschema@.raft_cluster
    IS 'the main columns of pg_stat_raft_cluster, which fit a terminal';
COMMENT ON COLUMN @extschema@.raft_cluster.node IS 'name of the member';
COMMENT ON COLUMN @extschema@.raft_cluster.member IS 'voter, learner or witness';
COMMENT ON COLUMN @extschema@.raft_cluster.role IS 'follower, pre-candidate, candidate or leader';
COMMENT ON COLUMN @extschema@.raft_cluster.state
    IS 'running if all is well; otherwise pg_stat_raft_cluster has the reason';
COMMENT ON COLUMN @extschema@.raft_cluster.term IS 'current term of the member';
COMMENT ON COLUMN @extschema@.raft_cluster.replay_lag_time
    IS 'age of the oldest committed entry that the member has not applied';

CREATE FUNCTION raft.history(OUT event_time timestamptz, OUT term bigint, OUT event text,
                             OUT node text, OUT reason text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_history' LANGUAGE c ROWS 100;
COMMENT ON FUNCTION raft.history() IS 'rows of pg_stat_raft_history';

CREATE VIEW @extschema@.pg_stat_raft_history AS SELECT * FROM raft.history();
COMMENT ON VIEW @extschema@.pg_stat_raft_history
    IS 'the last 100 elections, transfers and snapshots that this node has seen since its start';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.event_time IS 'when it happened';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.term IS 'term of this node afterwards';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.event
    IS 'election, new leader, step down, transfer, transfer failed, snapshot, snapshot installed '
       'or snapshot failed';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.node
    IS 'the candidate, leader, successor or source; null if a snapshot may come from any member';
COMMENT ON COLUMN @extschema@.pg_stat_raft_history.reason
    IS 'why; null for a snapshot that was installed, and if another node has become leader';

CREATE FUNCTION @extschema@.raft_stat_reset() RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_stat_reset' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_stat_reset()
    IS 'sets the counters of pg_stat_raft and pg_stat_raft_replication to zero';

-- ---------------------------------------------------------------------------
-- What a failover would lose or break
-- ---------------------------------------------------------------------------

CREATE FUNCTION raft.may_have_rows(relation regclass) RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_may_have_rows' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.may_have_rows(regclass) IS 'true if the table has a row, or is locked';

CREATE FUNCTION raft.is_node(database oid) RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_is_node' LANGUAGE c STABLE STRICT;
COMMENT ON FUNCTION raft.is_node(oid) IS 'true if the database is a node of a group, even a stopped one';

CREATE FUNCTION raft.is_local_setting(name text) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    RETURN lower(name) LIKE ANY (ARRAY[
        -- which server this is, and how it is reached
        'cluster_name', 'syslog_ident', 'event_source', 'bonjour_name', 'listen_addresses', 'port',
        'unix_socket_%', 'raft_pg.node', 'raft_pg.priority',
        -- where its files are
        'data_directory%', 'config_file', 'hba_file', 'ident_file', 'external_pid_file',
        'log_directory', 'log_filename', 'ssl_%_file', 'ssl_crl_dir', 'ssl_passphrase_command',
        'krb_server_keyfile', 'dynamic_library_path', 'extension_control_path', 'extension_destdir',
        -- its own WAL archive, and how it was restored
        'archive_command', 'archive_cleanup_command', 'restore_command', 'recovery_end_command',
        'recovery_target%', 'primary_conninfo', 'primary_slot_name', 'promote_trigger_file',
        -- what it reports about itself; the major version and the locale are compared separately
        'server_version%', 'lc_collate', 'lc_ctype', 'in_hot_standby', 'shared_memory_size%',
        'huge_pages_status', 'num_os_semaphores']);
COMMENT ON FUNCTION raft.is_local_setting(text)
    IS 'true if the setting is local by nature, so that raft_check() does not compare it';

-- raft_check() compares the checksum, and does not show it.
CREATE FUNCTION raft.conceal_secret(name text, value text) RETURNS text
    LANGUAGE sql STABLE
    RETURN CASE WHEN name ~* '\..*(pass|pwd|secret|key|token|credential)'
                    OR value ~* '(passw|pwd|secret|token)\w*\s*=|://[^/]*:[^/]*@'
                THEN '(hidden ' ||
                    left(encode(sha256(convert_to(value, getdatabaseencoding())), 'hex'), 8) || ')'
                ELSE value END;
COMMENT ON FUNCTION raft.conceal_secret(text, text)
    IS 'the value of a setting, or a checksum if its name or its value suggests a secret';

-- raft_check() compares the kinds "setting", "file setting", "authentication", "collation" and
-- "tablespace" between the members.  The other kinds are findings as they are.
CREATE FUNCTION raft.own_facts(OUT kind text, OUT name text, OUT value text)
    RETURNS SETOF record
    LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off
    AS $$
    WITH this AS (SELECT * FROM pg_database WHERE datname = current_database()),
    collations(name, recorded, actual) AS (
        SELECT 'default', datcollversion, pg_database_collation_actual_version(oid) FROM this
        UNION ALL
        SELECT c.oid::regcollation::text, c.collversion, pg_collation_actual_version(c.oid)
            FROM pg_collation c WHERE c.collprovider <> 'd' AND EXISTS (
                SELECT FROM pg_depend WHERE refclassid = c.tableoid AND refobjid = c.oid))
    -- What a client or role has set hides the server's value.  What raft_pg forces on the session
    -- of another member leaves it in reset_val.  This function hides search_path, and a follower
    -- has its own default_transaction_read_only.
    SELECT 'setting', s.name, CASE WHEN s.name !~ '_libraries$' THEN raft.conceal_secret(s.name, s.reset_val)
               ELSE raft.sorted(regexp_split_to_array(btrim(s.reset_val), '\s*,\s*')) END
        FROM pg_settings s
        WHERE (s.source IN ('default', 'environment variable', 'configuration file', 'command line',
                            'database', 'override')
               OR s.source = 'session' AND current_setting('application_name') ^@ 'raft_pg: ')
            AND s.name NOT IN ('search_path', 'default_transaction_read_only')
            AND NOT raft.is_local_setting(s.name)
    UNION ALL
    -- The files also have what is hidden, and what no library of this session has defined.
    (SELECT DISTINCT ON (lower(f.name)) 'file setting', coalesce(s.name, lower(f.name)),
            raft.conceal_secret(f.name, f.setting)
        FROM pg_file_settings f LEFT JOIN pg_settings s ON lower(s.name) = lower(f.name)
        WHERE NOT raft.is_local_setting(f.name) ORDER BY lower(f.name), f.seqno DESC)
    UNION ALL
    -- Secrets stay on their server.  So does the text of an error, which can quote one.
    SELECT 'authentication', 'pg_hba.conf', ARRAY(
        SELECT CASE WHEN type IS NULL THEN 'an invalid line' ELSE concat_ws(' ',
                   type, array_to_string(database, ','), array_to_string(user_name, ','), address,
                   netmask, auth_method,
                   (SELECT string_agg(regexp_replace(o, '^(\w*(passw|secret)\w*|\w+\.\w+)=.*',
                                                     '\1=(hidden)'), ' ') FROM unnest(options) o))
               END
            FROM pg_hba_file_rules() WITH ORDINALITY ORDER BY ordinality)::text
    UNION ALL
    SELECT 'authentication', 'pg_ident.conf', ARRAY(
        SELECT coalesce(map_name || ' ' || sys_name || ' ' || pg_username, 'an invalid line')
            FROM pg_ident_file_mappings() WITH ORDINALITY ORDER BY ordinality)::text
    UNION ALL
    -- Every server has the databases of initdb.  "postgres" counts if it has files of users' tables.
    SELECT 'local database', datname, '' FROM pg_database d
        WHERE NOT raft.is_node(oid) AND datname <> current_database()
            AND (oid >= 16384 OR NOT datistemplate AND EXISTS (
                SELECT FROM pg_ls_dir('base/' || d.oid, true, false) file
                    WHERE substring(file FROM '^\d+$')::oid >= 16384))
    UNION ALL
    SELECT 'setting', 'major version',
           (current_setting('server_version_num')::integer / 10000)::text
    UNION ALL
    SELECT 'setting', 'locale', lower(replace(datcollate || '/' || datctype, '-', '')) FROM this
    UNION ALL
    SELECT 'collation', name, actual FROM collations WHERE actual IS NOT NULL
    UNION ALL
    SELECT 'changed collation', name, recorded || ' to ' || actual FROM collations
        WHERE recorded <> actual
    UNION ALL
    SELECT 'unbuilt index', index::text, coalesce('Its build has failed: ' || error,
                                                  'It is being built.')
        FROM raft.indexes JOIN pg_index ON indexrelid = index
        WHERE NOT indisvalid AND raft.is_valid(index)
    UNION ALL
    SELECT 'tablespace', spcname, '' FROM pg_tablespace
    UNION ALL
    SELECT 'extension files', extname, extname || '.control' FROM pg_extension
        WHERE extname NOT IN (SELECT name FROM pg_available_extensions)
    UNION ALL
    SELECT 'extension files', l.name, l.probin
        FROM (SELECT min(coalesce(e.extname, p.proname)::text) AS name, p.probin
              FROM pg_proc p
                  LEFT JOIN pg_depend d
                      ON d.classid = p.tableoid AND d.objid = p.oid AND d.deptype = 'e'
                  LEFT JOIN pg_extension e ON e.oid = d.refobjid
              WHERE p.oid >= 16384 AND p.probin IS NOT NULL GROUP BY p.probin) l
        WHERE NOT raft.has_library(l.probin, false)
    UNION ALL
    SELECT CASE slot_type WHEN 'logical' THEN 'logical slot' ELSE 'replication slot' END,
           slot_name, slot_type FROM pg_replication_slots
        WHERE NOT temporary AND coalesce(database = current_database(), true)
    UNION ALL
    SELECT 'subscription', subname, '' FROM pg_subscription WHERE subdbid = (SELECT oid FROM this)
    UNION ALL
    SELECT 'local role', rolname, '' FROM pg_roles
        WHERE rolcanlogin AND NOT rolsuper AND NOT rolreplication
            AND raft_roles_database() = current_database() AND EXISTS (SELECT FROM raft.roles)
            AND rolname NOT IN (SELECT name FROM raft.roles)
    UNION ALL
    SELECT 'unlogged rows', oid::regclass::text, '' FROM pg_class
        WHERE CASE WHEN relpersistence = 'u' AND relkind = 'r' THEN raft.may_have_rows(oid) END
    $$;
COMMENT ON FUNCTION raft.own_facts() IS 'what raft_check() needs to know about this node';

CREATE FUNCTION raft.facts(OUT kind text, OUT name text, OUT value text)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    AS 'SELECT f.* FROM raft.own_facts() f WHERE raft.may_ask()';
COMMENT ON FUNCTION raft.facts() IS 'the same, called by raft_check() on another node';

CREATE FUNCTION raft.ask_facts(nodes text[], OUT node text, OUT kind text, OUT name text,
                               OUT value text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_ask_facts' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.ask_facts(text[]) IS 'raft.facts() of these other members';

CREATE FUNCTION @extschema@.raft_check(OUT node text, OUT problem text, OUT object text,
                                       OUT detail text, OUT remedy text)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off ROWS 10
    AS $$
    WITH members AS MATERIALIZED (
        SELECT c.*, c.node = (SELECT node FROM raft.node) AS is_self,
               coalesce(c.role = 'leader' AND c.has_quorum, false) AS leads,
               c.member <> 'witness' AND c.version IS NOT NULL AS has_facts
            FROM raft.cluster() c),
    facts AS MATERIALIZED (
        SELECT f.*, m.leads, m.node_id FROM members m JOIN (
            SELECT * FROM raft.ask_facts(ARRAY(SELECT node FROM members
                                               WHERE has_facts AND NOT is_self))
            UNION ALL
            SELECT s.node, o.* FROM members s, raft.own_facts() o WHERE s.has_facts AND s.is_self
        ) f USING (node)),
    -- applications are used to what the leader has
    usual AS (
        SELECT DISTINCT ON (kind, name) * FROM facts
            WHERE kind IN ('setting', 'collation', 'tablespace')
            ORDER BY kind, name, leads DESC, node_id),
    -- each member that has answered, and the one with which its files are compared
    pairs AS (
        SELECT DISTINCT node, first_value(node) OVER (ORDER BY leads DESC, node_id) AS model
            FROM facts WHERE kind <> 'error'),
    findings(node, problem, object, detail) AS (
        SELECT NULL, 'not started', NULL, 'This database is no node of a group.'
            WHERE NOT EXISTS (SELECT FROM members)
        UNION ALL
        SELECT NULL, 'no leader', NULL, 'No member that answers leads a majority.'
            FROM members HAVING NOT bool_or(leads)
        UNION ALL
        SELECT NULL, 'too few voters', NULL, 'No majority remains if the leader fails.'
            FROM members HAVING count(*) > 0 AND count(*) FILTER (WHERE member <> 'learner') < 3
        UNION ALL
        SELECT node, CASE WHEN state IN ('unreachable', 'unavailable', 'stuck') THEN state
                         WHEN state = 'lagging' THEN 'lag' ELSE 'not running' END, NULL,
               coalesce(reason, format('Its state is "%s".', state))
            FROM members WHERE state <> 'running'
        UNION ALL
        SELECT node, 'cut off', NULL, coalesce(reason, 'It does not hear from the leader.')
            FROM members
            WHERE state = 'running' AND NOT has_quorum AND EXISTS (SELECT FROM members WHERE leads)
        UNION ALL
        SELECT node, 'lag', NULL, format('It lacks %s entries, and has not applied %s.', flush_lag,
                                         coalesce(replay_lag, 0))
            FROM members
            WHERE state = 'running' AND has_quorum AND greatest(flush_lag_time, replay_lag_time) >
                greatest(current_setting('raft_pg.max_replay_lag')::interval, '1 s')
        UNION ALL
        SELECT node, 'unreachable', NULL, value FROM facts WHERE kind = 'error'
        UNION ALL
        SELECT f.node, f.kind, f.name,
               format('It has "%s", but node "%s" has "%s".', f.value, u.node, u.value)
            FROM facts f JOIN usual u USING (kind, name) WHERE f.value <> u.value
        UNION ALL
        SELECT p.node, 'setting', s.name,
               format('Its configuration files have %s, but those of node "%s" have %s.',
                      coalesce('"' || s.own || '"', 'no value'), p.model,
                      coalesce('"' || s.other || '"', 'no value'))
            FROM pairs p, LATERAL (
                SELECT name, min(value) FILTER (WHERE kind = 'file setting' AND node = p.node),
                       min(value) FILTER (WHERE kind = 'file setting' AND node = p.model)
                    FROM facts WHERE node IN (p.node, p.model) GROUP BY name
                    HAVING count(*) FILTER (WHERE kind = 'setting') < 2) s(name, own, other)
            WHERE s.own IS DISTINCT FROM s.other
        UNION ALL
        -- the first rule that matches a client decides, so the order counts
        SELECT f.node, f.kind, f.name,
               format('Its rule %s is %s, but that of node "%s" is %s.', r.place,
                      coalesce('"' || r.own || '"', 'missing'), m.node,
                      coalesce('"' || r.other || '"', 'missing'))
            FROM (SELECT * FROM facts WHERE kind = 'authentication') f JOIN pairs p USING (node)
                JOIN facts m ON (m.node, m.kind, m.name) = (p.model, f.kind, f.name),
                LATERAL (SELECT * FROM unnest(f.value::text[], m.value::text[])
                             WITH ORDINALITY r(own, other, place)
                             WHERE own IS DISTINCT FROM other ORDER BY place LIMIT 1) r
        UNION ALL
        SELECT n.node, u.kind, u.name, format('It lacks this tablespace of node "%s".', u.node)
            FROM usual u, pairs n
            WHERE u.kind = 'tablespace' AND NOT EXISTS (
                SELECT FROM facts f WHERE (f.node, f.kind, f.name) = (n.node, u.kind, u.name))
        UNION ALL
        SELECT f.node, f.kind, f.name, 'Another node has a slot of this name, with other LSNs.'
            FROM facts f WHERE f.kind = 'logical slot' AND EXISTS (
                SELECT FROM facts o WHERE (o.kind, o.name) = (f.kind, f.name) AND o.node <> f.node)
        UNION ALL
        SELECT f.node, f.kind, f.name, format(k.detail, f.value) FROM facts f JOIN (VALUES
                ('changed collation', false, 'Its version has changed from %s.'),
                ('extension files', false, 'File "%s" is missing.'),
                ('unbuilt index', false, '%s'),
                ('subscription', false, 'Only this node has it, and it works only on a leader.'),
                ('local database', false, 'This database of its server is not replicated.'),
                ('replication slot', true, 'This %s slot exists on the leader only.'),
                ('local role', true, 'This role can log in on the leader only.'),
                ('unlogged rows', true, 'Only the leader has the rows of this table.')
            ) k(kind, of_leader, detail) USING (kind) WHERE f.leads OR NOT k.of_leader)
    SELECT f.node, f.problem, f.object, regexp_replace(f.detail, '\(hidden \w{8}\)', '(hidden)', 'g'),
           r.remedy FROM findings f JOIN (VALUES
            (1, 'not started', 'Call raft_start().'),
            (2, 'no leader', 'Bring back a majority of the voters.'),
            (3, 'too few voters', 'Add members until three vote; one of them can be a witness.'),
            (4, 'unreachable', 'Start its server or mend the connection, or replace the node.'),
            (5, 'not running', 'Remove the cause, then call raft_start() there.'),
            (6, 'cut off', 'See pg_stat_raft_replication there and on the leader.'),
            (7, 'unavailable', 'Remove the cause on that server; the node recovers by itself.'),
            (8, 'stuck', 'Remove the cause, or call raft_repair() there.'),
            (9, 'lag', 'See apply_blocked_by in pg_stat_raft there, and its disk and network.'),
            (10, 'unbuilt index', 'Wait for it, or remove the cause of its failure.'),
            (11, 'extension files', 'Install the package that has the file on that server.'),
            (12, 'setting', 'Give all servers the same value.'),
            (13, 'collation', 'Install the same version of the collation library on all servers.'),
            (14, 'changed collation', 'Rebuild its indexes there, then refresh its version.'),
            (15, 'tablespace', 'Create the tablespace on that server.'),
            (16, 'replication slot', 'Drop it, or set up its consumer anew after a failover.'),
            (16, 'logical slot', 'Connect its consumer to one node, and drop the slot elsewhere.'),
            (17, 'subscription', 'Drop it, or create it on the new leader after a failover.'),
            (18, 'unlogged rows', 'Use ALTER TABLE ... SET LOGGED if the rows must survive.'),
            (19, 'local role', 'Alter it on the leader, which gives it to all nodes.'),
            (20, 'authentication', 'Give all servers the same rules, in the same order.'),
            (21, 'local database', 'Start a group in it if it must survive a failover.')
        ) r(place, problem, remedy) USING (problem) ORDER BY r.place, f.node, f.object
    $$;
COMMENT ON FUNCTION @extschema@.raft_check()
    IS 'what a failover would lose or break now, with a remedy for each finding; on any node';

CREATE FUNCTION @extschema@.raft_compact() RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_compact' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_compact()
    IS 'drops all entries of this node''s log that no member needs any more, and returns the '
       'index of the first one that is left';

-- ---------------------------------------------------------------------------
-- Logical decoding
-- ---------------------------------------------------------------------------

-- ReorderBufferProcessTXN() skips the rows of a table whose relrewrite is set, taking it for the
-- transient table of a rewrite.  It would keep the chunks of an unmarked TOAST table, and fail at
-- the next row of a table that has none.
CREATE FUNCTION raft.hide_own_tables() RETURNS void
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    UPDATE pg_class c SET relrewrite = t.oid FROM pg_class t
        WHERE t.relnamespace = 'raft'::regnamespace AND t.relkind = 'r'
          AND c.oid IN (t.oid, t.reltoastrelid)
$$;
COMMENT ON FUNCTION raft.hide_own_tables()
    IS 'keeps logical decoding from showing the rows of this schema; pg_upgrade undoes that';
SELECT raft.hide_own_tables();

-- ---------------------------------------------------------------------------
-- Privileges: PUBLIC may only call what members call; pg_monitor may read status
-- ---------------------------------------------------------------------------

-- Revokes everything that others than the owner have on the objects above: what PostgreSQL grants
-- to PUBLIC, and what ALTER DEFAULT PRIVILEGES in this database has granted to anybody.
DO $$
DECLARE
    statement text;
BEGIN
    FOR statement IN
        SELECT format('REVOKE ALL ON %s %s FROM %s', o.kind,
                      (pg_identify_object(d.classid, d.objid, 0)).identity,
                      concat_ws(', ', 'PUBLIC',
                                (SELECT string_agg(DISTINCT grantee::regrole::text, ', ')
                                 FROM aclexplode(o.acl) WHERE grantee NOT IN (0, o.owner))))
            FROM pg_extension e
                JOIN pg_depend d ON (d.refclassid, d.refobjid) = (e.tableoid, e.oid)
                JOIN (SELECT 'SCHEMA', tableoid, oid, nspowner, nspacl FROM pg_namespace
                      UNION ALL SELECT 'TABLE', tableoid, oid, relowner, relacl FROM pg_class
                      UNION ALL SELECT 'ROUTINE', tableoid, oid, proowner, proacl FROM pg_proc
                ) o(kind, classid, objid, owner, acl) USING (classid, objid)
            WHERE e.extname = 'raft_pg' AND d.deptype = 'e'
    LOOP
        EXECUTE statement;
    END LOOP;
END
$$;

-- these check their callers themselves, and REVOKE does not take them from PUBLIC
GRANT USAGE ON SCHEMA raft TO PUBLIC;
GRANT EXECUTE ON PROCEDURE raft.stream TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.note_write TO PUBLIC;    -- every writer calls it, but not by SQL
GRANT EXECUTE ON FUNCTION raft.current_xact_id, raft.current_xact_id_if_assigned,
                          raft.current_snapshot, raft.xact_status, raft.emit_text, raft.emit_bytea,
                          raft.published_tables, raft.published_tables_15
    TO PUBLIC;    -- as the originals
GRANT EXECUTE ON FUNCTION raft.dismiss(text), raft.has_library(text, boolean) TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.transfer_for_member(text, interval, text) TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.standing, raft.admit_known TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.report(), raft.facts(), raft.founder(boolean),
                          raft.offer_snapshot(integer, integer, uuid, text, bigint, integer),
                          raft.snapshot_position(), raft.log_position(uuid, bigint),
                          raft.snapshot_roles(),
                          raft.snapshot_contents(boolean, boolean), raft.describe_table(regclass),
                          raft.stored_rows(regclass), raft.is_valid(oid),
                          raft.sequence_value(regclass), raft.catalog_rows(),
                          raft.expect_checksums(uuid, text, bigint),
                          raft.checksums(integer, bigint)
    TO PUBLIC;

GRANT USAGE ON SCHEMA raft TO pg_monitor;
GRANT SELECT ON raft.members, raft.tables,
                @extschema@.pg_stat_raft, @extschema@.pg_stat_raft_replication,
                @extschema@.raft_cluster, @extschema@.pg_stat_raft_sessions,
                @extschema@.pg_stat_raft_cluster, @extschema@.pg_stat_raft_history,
                @extschema@.pg_stat_progress_raft_snapshot
    TO pg_monitor;
GRANT EXECUTE ON FUNCTION raft.member_list(), raft.stat(), raft.stat_replication(), raft.cluster(),
                          raft.own_report(), raft.sessions(), raft.snapshots(), raft.history(),
                          @extschema@.raft_state(), @extschema@.raft_is_leader(),
                          @extschema@.raft_roles_database(), @extschema@.raft_leader()
    TO pg_monitor;
GRANT EXECUTE ON FUNCTION @extschema@.raft_check() TO pg_monitor;
GRANT EXECUTE ON FUNCTION @extschema@.raft_verify(interval) TO pg_stat_scan_tables;

SET LOCAL allow_system_table_mods TO DEFAULT;
