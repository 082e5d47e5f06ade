-- The functions that another member calls to fetch a snapshot of this node's state.

CREATE TABLE raft.deferred_unlinks (
    tablespace oid NOT NULL,
    file       oid NOT NULL
);
COMMENT ON TABLE raft.deferred_unlinks
    IS 'files that DDL has given up, but that a snapshot of this node or raft_verify() may read; '
       'and those of a snapshot that this node has not finished installing';
COMMENT ON COLUMN raft.deferred_unlinks.tablespace IS 'as pg_class.reltablespace was';
COMMENT ON COLUMN raft.deferred_unlinks.file IS 'as pg_class.relfilenode was';

-- Called by another member, which needs the privileges that raft.offer_snapshot() checks.
CREATE FUNCTION raft.offer_snapshot(lowest integer, highest integer, group_id uuid, reader text,
                                    least_index bigint, timeout integer) RETURNS integer
    AS 'MODULE_PATHNAME', 'raft_sql_offer_snapshot' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.offer_snapshot(integer, integer, uuid, text, bigint, integer)
    IS 'waits until another member can take a snapshot of this node, and returns the format';

CREATE FUNCTION raft.begin_snapshot(OUT index bigint, OUT term bigint, OUT clock bigint,
                                       OUT failures bigint, OUT apply_function text,
                                       OUT configuration_index bigint, OUT configuration bytea,
                                       OUT source_term bigint, OUT ahead bigint,
                                       OUT next_xid bigint, OUT next_oid oid,
                                       OUT oldest_chunk bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_begin_snapshot' LANGUAGE c;
COMMENT ON FUNCTION raft.begin_snapshot()
    IS 'makes the rest of the transaction see the database as it is now, whatever DDL follows; '
       'returns its index in the log, and what the group replicates outside of tables';

CREATE FUNCTION raft.log_base(group_id uuid, wanted bigint, OUT index bigint, OUT term bigint,
                                  OUT clock bigint, OUT configuration_index bigint,
                                  OUT configuration bytea, OUT source_term bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_log_base' LANGUAGE c;
COMMENT ON FUNCTION raft.log_base(uuid, bigint)
    IS 'an entry after which the log of another member can begin, and the configuration active '
       'there; 0 means the last entry that was dropped from the log of this node';

CREATE FUNCTION raft.snapshot_blocks(database oid) RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_snapshot_blocks' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.snapshot_blocks(oid)
    IS 'blocks accessed by the latest snapshot that a database of this server has received';

CREATE FUNCTION raft.snapshot_roles() RETURNS bytea
    AS 'MODULE_PATHNAME', 'raft_sql_snapshot_roles' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.snapshot_roles()
    IS 'roles of the group with their password verifiers, and the properties of the database, for '
       'a snapshot';

CREATE FUNCTION raft.large_object_roles(object oid) RETURNS bytea
    AS 'MODULE_PATHNAME', 'raft_sql_large_object_roles' LANGUAGE c STABLE STRICT;
COMMENT ON FUNCTION raft.large_object_roles(oid)
    IS 'owner and privileges of a large object, for a snapshot';

CREATE FUNCTION raft.role_digests(OUT kind text, OUT name text, OUT digest bytea)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_role_digests' LANGUAGE c STABLE;
COMMENT ON FUNCTION raft.role_digests()
    IS 'a digest of each role of the group, and one of the owner, privileges and settings of the '
       'database; the same on all nodes';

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

CREATE FUNCTION raft.snapshot_contents(with_catalogs boolean,
                                       OUT kind "char", OUT schema_name text, OUT table_name text,
                                       OUT relation oid, OUT bytes bigint, OUT last_value bigint,
                                       OUT is_called boolean)
    RETURNS SETOF record
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp ROWS 10
    AS $$
    WITH relations AS MATERIALIZED (
        SELECT c.oid, c.relkind, s.nspname, c.relname, c.reltoastrelid
            FROM pg_class c JOIN pg_namespace s ON s.oid = c.relnamespace
            WHERE c.oid >= 16384 AND CASE
                WHEN s.nspname = 'raft'
                    THEN c.relname IN ('defined', 'failures', 'requests', 'settings', 'skips',
                                       'tables', 'cross_group_changes', 'databases', 'origins',
                                       'failover_slots', 'in_doubt', 'leaders')
                        OR c.relname = 'indexes' AND with_catalogs
                WHEN c.relkind = 'S' THEN c.relpersistence <> 't'
                ELSE c.relkind IN ('r', 'm') AND c.relpersistence = 'p' AND c.relispopulated END)
    SELECT c.relkind, c.nspname, c.relname, c.oid,
           pg_relation_size(c.oid) +
               CASE WHEN c.reltoastrelid <> 0 THEN pg_relation_size(c.reltoastrelid) ELSE 0 END,
           v.last_value, v.is_called
        FROM relations c, raft.sequence_value(CASE WHEN c.relkind = 'S' THEN c.oid END) v
    $$;
COMMENT ON FUNCTION raft.snapshot_contents(boolean)
    IS 'relations whose rows or positions are in a snapshot';
