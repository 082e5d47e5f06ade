-- The functions that another member calls to fetch a snapshot of this node's state.

CREATE TABLE raft.deferred_unlinks (
    tablespace oid NOT NULL,
    file       oid NOT NULL
);
COMMENT ON TABLE raft.deferred_unlinks
    IS 'files that DDL has given up, but that a snapshot of this node or raft_verify() may read';
COMMENT ON COLUMN raft.deferred_unlinks.tablespace IS 'as pg_class.reltablespace was';
COMMENT ON COLUMN raft.deferred_unlinks.file IS 'as pg_class.relfilenode was';
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.deferred_unlinks
    EXECUTE FUNCTION raft.refuse_change();
ALTER TABLE raft.deferred_unlinks ENABLE ALWAYS TRIGGER refuse_change;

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
