-- For psql -XAtq: prints the rows of this database's catalogs, with their OIDs, in any order.  All
-- members of one major version must print the same lines.  RaftCatalogs.pm compares them.
--
-- This is a second opinion on src/replication/catalog, so it calls nothing there, and has its own
-- list of what is local.  Roles and tablespaces appear by name.  Constants that contain a role or a
-- composite value are blanked in stored expressions: pg_dump and raft_verify() compare those.
--
-- With the variable "catalogs", a regular expression, it prints only those.  With "digests", it
-- prints one line for each catalog.  Nothing is blanked in a digest, so digests can differ although
-- the rows are the same.

\if :{?catalogs} \else \set catalogs . \endif

BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
SET LOCAL search_path = pg_catalog;
SET LOCAL jit = off;
SET LOCAL extra_float_digits = 1;
SET LOCAL quote_all_identifiers = off;

-- The objects that end with a session.  Each is its catalog << 32 | its OID.
WITH RECURSIVE objects (class, id) AS (
    SELECT tableoid, oid FROM pg_namespace WHERE nspname ~ '^pg_(toast_)?temp_'
    UNION SELECT classid, objid
        FROM (SELECT classid, objid, refclassid, refobjid FROM pg_depend
              -- a view goes with its query
              UNION ALL SELECT 'pg_class'::regclass, ev_class, tableoid, oid FROM pg_rewrite
                  WHERE ev_type = '1') d, objects
        WHERE refclassid = class AND refobjid = id)
SELECT ARRAY(SELECT class::int8 << 32 | id::int8 FROM objects) AS local_objects \gset

-- The types whose values can have other bytes on another server.
\if :{?digests} \set varying_types {} \else
WITH RECURSIVE containers (id, content) AS (
    SELECT oid, typelem FROM pg_type UNION ALL SELECT oid, typbasetype FROM pg_type
    UNION ALL SELECT rngtypid, rngsubtype FROM pg_range
    UNION ALL SELECT rngmultitypid, rngsubtype FROM pg_range),
types (id) AS (
    SELECT oid FROM pg_type WHERE typtype = 'c' OR typname IN ('record', 'regrole', 'aclitem')
    UNION SELECT c.id FROM containers c JOIN types t ON t.id = c.content)
SELECT ARRAY(TABLE types) AS varying_types \gset
\endif

WITH columns AS (
    SELECT c.oid AS catalog, relname, attname, attnum, atttypid, k.pktable,
           (SELECT relisshared FROM pg_class WHERE oid = k.pktable) AS is_mapped
        FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0
            LEFT JOIN pg_get_catalog_foreign_keys() k
                ON fktable = c.oid AND fkcols = ARRAY[attname::text] AND pkcols = '{oid}'
        WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND c.oid < 16384
            AND (NOT relisshared OR relname = 'pg_shdepend') AND relname ~ :'catalogs'
            AND relname !~ '^pg_(largeobject|statistic|statistic_ext_data)$'
            -- what describes this node's files, and hints that only VACUUM clears
            AND attname !~ ('^(relfilenode|relpages|reltuples|relall.*|relfrozenxid|relminmxid|'
                            'relhas(index|rules|triggers|subclass)|atthasmissing|attmissingval|'
                            'indcheckxmin|indisready|collversion|dbid)$')),
printed AS (
    SELECT relname, attnum, attname,
        NOT coalesce(is_mapped, false) AND atttypid = ANY (
            '{oid, regproc, int2, int4, bool, \"char\", name, text}'::regtype[]) AS is_hashable,
        CASE WHEN atttypid = 'pg_node_tree'::regtype AND NOT :{?digests} THEN format($$
                (SELECT md5(string_agg(
                    CASE WHEN substring(left(piece, 30) FROM '^:consttype (\d+)')::oid = ANY (%L)
                        THEN regexp_replace(piece, ':constvalue [^}]*', '') ELSE piece END, ''))
                 FROM string_to_table(%I, '{CONST ') piece)$$, :'varying_types', attname)
            -- a column's version is a position in this server's WAL
            WHEN attname = 'attoptions' THEN
                $$CASE WHEN attoptions IS NULL THEN '{}'
                ELSE ARRAY(SELECT o FROM unnest(attoptions) o WHERE o !~ '^pg_attver=') END$$
            -- a node replaces built-in functions by a support function where it needs that
            WHEN attname = 'prosupport' THEN $$CASE WHEN prosupport::oid = 0 THEN NULL
                WHEN oid >= 16384 OR proname !~
                '^(txid_|pg_current_|pg_xact_status|pg_logical_emit_|pg_get_publication_)'
                THEN prosupport::oid END$$
            WHEN attname = 'indisvalid' THEN
                'indisvalid OR indexrelid IN (SELECT index FROM raft.indexes WHERE is_unbuilt)'
            WHEN attname = 'refobjid' AND relname = 'pg_shdepend' THEN
                '(pg_identify_object(refclassid, refobjid, 0)).identity'
            WHEN pktable = 'pg_tablespace'::regclass THEN
                format('(SELECT spcname FROM pg_tablespace WHERE oid = %I)', attname)
            WHEN is_mapped THEN
                format('%I::regrole%s', attname, CASE WHEN atttypid <> 'oid'::regtype THEN '[]' END)
            WHEN atttypid = 'regproc'::regtype THEN format('%I::oid', attname)
            ELSE quote_ident(attname) END AS expression,
        -- a row is local if it is such an object, or refers to one
        CASE WHEN attname = 'oid' THEN catalog::text WHEN attname = 'objid' THEN 'classid'
            WHEN attname = 'objoid' THEN 'classoid'
            WHEN atttypid IN ('oid'::regtype, 'regproc'::regtype) THEN pktable::oid::text END
            || format('::int8 << 32 | %I::oid::int8', attname) AS object
    FROM columns)
SELECT format('SELECT %L || %s FROM (SELECT %s FROM %I WHERE %s %s) r',
              relname || ' ',
              -- without the second hash, two rows could exchange values unnoticed
              CASE WHEN :{?digests}
                  THEN 'coalesce(sum(hashint8extended(hash_record_extended(r, 0), 0)), 0)'
                  ELSE 'to_json(r)' END,
              string_agg(format(CASE WHEN :{?digests} AND NOT is_hashable
                                    THEN '(%s)::text COLLATE "C" AS %I' ELSE '%s AS %I' END,
                                expression, attname), ', ' ORDER BY attnum),
              relname,
              CASE :'local_objects'::text WHEN '{}' THEN 'true' ELSE
                  format('NOT ARRAY[%s]::int8[] && %L', string_agg(object, ', '), :'local_objects')
              END,
              CASE relname WHEN 'pg_shdepend' THEN
                  'AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())' END)
    FROM printed GROUP BY relname \gexec

-- A hint may be set without a reason, but must be set if there is one.  For VACUUM, an index that is
-- not ready is none.
SELECT DISTINCT format('pg_class %s is missing %s', oid, hint)
    FROM pg_class JOIN (SELECT indrelid, 'relhasindex' FROM pg_index WHERE indisready
                        UNION ALL SELECT ev_class, 'relhasrules' FROM pg_rewrite
                        UNION ALL SELECT tgrelid, 'relhastriggers' FROM pg_trigger
                        UNION ALL SELECT inhparent, 'relhassubclass' FROM pg_inherits) h (id, hint)
        ON id = oid
    WHERE NOT CASE hint WHEN 'relhasindex' THEN relhasindex WHEN 'relhasrules' THEN relhasrules
        WHEN 'relhastriggers' THEN relhastriggers ELSE relhassubclass END;
COMMIT;
