-- The tables that say which node this database is, and what it has applied.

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
    adoption   text NOT NULL
);
COMMENT ON TABLE raft.node IS 'identity of the node of this database; at most one row';
COMMENT ON COLUMN raft.node.node IS 'name of this node';
COMMENT ON COLUMN raft.node.node_id IS 'number of this node in the group';
COMMENT ON COLUMN raft.node.group_id IS 'identity of the group, the same on every node';
COMMENT ON COLUMN raft.node.bootstrap
    IS 'configuration from which this node has started: entry 1 of the log, the one in which it '
       'has joined, or that of raft_recover()';
COMMENT ON COLUMN raft.node.members
    IS 'members that this configuration names: name and connection string';
COMMENT ON COLUMN raft.node.created_at IS 'when the node was created';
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
COMMENT ON COLUMN raft.configuration.index IS 'index of its entry in the log';
COMMENT ON COLUMN raft.configuration.payload
    IS 'the members, as in that entry; raft.members shows the active configuration';

CREATE TABLE raft.defined (
    index bigint NOT NULL
);
COMMENT ON TABLE raft.defined
    IS 'last entry with DDL for replicated tables or schemas; at most one row';
COMMENT ON COLUMN raft.defined.index
    IS 'index of that entry in the log; a node of another major version can give a snapshot '
       'only if it has the same';

CREATE TABLE raft.indexes (
    index       regclass NOT NULL PRIMARY KEY,
    search_path text NOT NULL,
    memory      integer NOT NULL,
    settings    text,
    is_unbuilt  boolean NOT NULL,
    error       text
);
CREATE INDEX indexes_is_unbuilt ON raft.indexes (is_unbuilt);
ALTER TABLE raft.indexes ALTER search_path SET STORAGE PLAIN, ALTER settings SET STORAGE PLAIN,
    ALTER error SET STORAGE PLAIN;
-- Here and below, pg_stats must not show users' data (src/server/tables/grants.c).
ALTER TABLE raft.indexes ALTER settings SET STATISTICS 0, ALTER error SET STATISTICS 0;
COMMENT ON TABLE raft.indexes
    IS 'indexes that may depend on settings, or that this node still has to build';
COMMENT ON COLUMN raft.indexes.index IS 'the index on this node';
COMMENT ON COLUMN raft.indexes.search_path IS 'of the session that has created it';
COMMENT ON COLUMN raft.indexes.memory IS 'maintenance_work_mem of that session, in kB';
COMMENT ON COLUMN raft.indexes.settings IS 'other settings of that session that the index may need';
COMMENT ON COLUMN raft.indexes.is_unbuilt
    IS 'if it is invalid, it is so on this node alone, until it is built';
COMMENT ON COLUMN raft.indexes.error IS 'why the last attempt to build it has failed';

CREATE TABLE raft.maintenance (
    object oid NOT NULL,
    task   text NOT NULL,
    error  text
);
ALTER TABLE raft.maintenance ALTER error SET STATISTICS 0;
CREATE INDEX maintenance_object ON raft.maintenance (object);
COMMENT ON TABLE raft.maintenance IS 'what the maintenance worker of this node has yet to do';
COMMENT ON COLUMN raft.maintenance.object IS 'a table, an index or a collation; 0 for all tables';
COMMENT ON COLUMN raft.maintenance.task IS 'such as vacuum, analyze or reindex';
COMMENT ON COLUMN raft.maintenance.error IS 'why an index cannot be rebuilt, such as a duplicate';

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
    IS 'index of the configuration that is active at that index';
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
ALTER TABLE raft.failures ALTER message SET STATISTICS 0;
COMMENT ON TABLE raft.failures
    IS 'the newest 1000 commands whose result is an error; rows may be deleted at any time';
COMMENT ON COLUMN raft.failures.index IS 'index of the command in the log';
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
ALTER TABLE raft.requests ALTER message SET STATISTICS 0;
CREATE INDEX requests_kept_until ON raft.requests (kept_until);
COMMENT ON TABLE raft.requests
    IS 'results of commands and transactions that have a request id: another one with the same id '
       'has no effect';
COMMENT ON COLUMN raft.requests.request_id IS 'id that the application gave';
COMMENT ON COLUMN raft.requests.index IS 'index of the command or transaction in the log';
COMMENT ON COLUMN raft.requests.sqlstate IS 'error code; null if it has succeeded';
COMMENT ON COLUMN raft.requests.message IS 'primary message of that error, its first 4096 bytes';
COMMENT ON COLUMN raft.requests.kept_until
    IS 'the result is valid until raft.applied.clock reaches this value; the row may be deleted '
       'afterwards';

CREATE TABLE raft.cross_group_changes (
    request_id   uuid NOT NULL,
    coordinator  uuid NOT NULL,
    database     name NOT NULL,
    database_id  bigint NOT NULL,
    prepared     timestamptz NOT NULL,
    is_abandoned boolean NOT NULL,
    objects      text NOT NULL,
    records      bytea NOT NULL
);
COMMENT ON TABLE raft.cross_group_changes
    IS 'changes of roles or of this database that await the commit of a transaction in another '
       'group';
COMMENT ON COLUMN raft.cross_group_changes.request_id IS 'id of the transaction in raft.requests of that group';
COMMENT ON COLUMN raft.cross_group_changes.coordinator IS 'id of that group';
COMMENT ON COLUMN raft.cross_group_changes.database IS 'name of that group''s database';
COMMENT ON COLUMN raft.cross_group_changes.database_id IS 'id of that database in raft.databases, or 0';
COMMENT ON COLUMN raft.cross_group_changes.prepared IS 'when the transaction began to commit';
COMMENT ON COLUMN raft.cross_group_changes.is_abandoned
    IS 'true if its COMMIT has ended with an error; that group may still commit it';
COMMENT ON COLUMN raft.cross_group_changes.objects IS 'the changed objects, in words';
COMMENT ON COLUMN raft.cross_group_changes.records IS 'the new state of the changed objects';

CREATE FUNCTION raft.finish_cross_group_change(request_id uuid, commits boolean) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_finish_cross_group_change' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.finish_cross_group_change(uuid, boolean)
    IS 'commits or discards the changes in raft.cross_group_changes, if the group that decides that is gone';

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
COMMENT ON COLUMN raft.skips.index IS 'index of the command in the log';
COMMENT ON COLUMN raft.skips.decided_at
    IS 'index of the skip entry that raft_skip() has appended';
COMMENT ON COLUMN raft.skips.executed
    IS 'true if this node had executed the command before it learned of the skip entry, and '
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
    IS 'tables that commands may write, as named by raft_add_command_table()';
COMMENT ON COLUMN raft.tables.schema_name IS 'schema of the table';
COMMENT ON COLUMN raft.tables.table_name IS 'name of the table; its partitions belong to it';
COMMENT ON COLUMN raft.tables.added_at IS 'index in the log of the entry that named it';

-- REINDEX CONCURRENTLY may have replaced the index, and left it behind.
CREATE FUNCTION raft.is_valid(index oid) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    RETURN (SELECT indisvalid FROM pg_index WHERE indexrelid = is_valid.index) OR EXISTS (
        SELECT FROM raft.indexes i JOIN pg_class c ON c.oid = i.index
            WHERE c.oid = is_valid.index AND i.is_unbuilt AND c.relname !~ '_cc(new|old)\d*$');
COMMENT ON FUNCTION raft.is_valid(oid)
    IS 'true if the index is valid for the group, even if this node has not built it yet';
