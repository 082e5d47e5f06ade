-- For psql -At: prints the rows of this database's catalogs that initdb has not made, with names in
-- place of OIDs.  Two nodes must print the same lines.  Expressions are left to pg_dump.

SET search_path = pg_catalog;
SET jit = off;

WITH catalogs AS (
    SELECT oid, relname FROM pg_class
        WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND oid < 16384
            AND (NOT relisshared OR relname = 'pg_shdepend')
            AND relname !~ '^pg_(largeobject|statistic$|statistic_ext_data|subscription)'),
columns AS (
    SELECT relname, attname, attnum, atttypid,
        -- the catalog in which the column's OIDs are
        coalesce((SELECT min(pktable::oid)::text FROM pg_get_catalog_foreign_keys()
                  WHERE fktable = c.oid AND fkcols = ARRAY[attname::text] AND pkcols = '{oid}'),
                 CASE attname WHEN 'objid' THEN 'classid' WHEN 'refobjid' THEN 'refclassid'
                     WHEN 'objoid' THEN 'classoid' END) AS class
    FROM catalogs c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0
    -- how rows are stored, and hints that only VACUUM clears
    WHERE attname !~ ('^(dbid|relfilenode|relpages|reltuples|relall.*|relfrozenxid|relminmxid|'
                      'reltoastrelid|relhas.*|att.*missing.*|indcheckxmin|inhseqno)$')),
queries AS (
    SELECT relname,
        string_agg(quote_literal(attname || '=') || ' || ' || CASE
            WHEN atttypid = 'pg_node_tree'::regtype THEN format('(%I IS NOT NULL)', attname)
            -- without the column's version, which is a position in this server's WAL
            WHEN attname = 'attoptions'
                THEN $$ARRAY(SELECT o FROM unnest(attoptions) o WHERE o !~ '^pg_attver=')::text$$
            WHEN class IS NULL OR atttypid = 'regproc'::regtype THEN format('%I::text', attname)
            WHEN atttypid = 'oid'::regtype
                THEN format('(pg_identify_object(%s, %I, 0)).identity', class, attname)
            ELSE format('ARRAY(SELECT (pg_identify_object(%s, o, 0)).identity'
                        ' FROM unnest(%I) o)::text', class, attname) END,
            ', ' ORDER BY attnum) FILTER (WHERE attname <> 'oid') AS fields,
        string_agg(quote_ident(attname), ', ') FILTER (WHERE atttypid = 'oid'::regtype) AS oids
    FROM columns GROUP BY relname)
SELECT format($$
    SELECT DISTINCT regexp_replace(line,
            '(ConstraintTrigger(_[ac])?|raft_capture\w*?)_\d+', '\1', 'g')
        FROM (SELECT concat_ws(' ', %1$L, %2$s) FROM %1$I
              WHERE greatest(%3$s) >= 16384 %4$s) l(line)
        WHERE line !~ 'pg_toast|pg_temp|pg_largeobject|=pg_catalog.pg_subscription'
            -- ATTACH PARTITION alone records these, and the trigger goes with its constraint anyway
            AND line !~ 'objid="RI_.* deptype=[PS]$' ORDER BY 1$$,
    relname, fields, oids,
    CASE relname WHEN 'pg_namespace' THEN 'OR true' WHEN 'pg_attribute' THEN 'AND NOT attisdropped'
        WHEN 'pg_description' THEN $$OR classoid = 'pg_namespace'::regclass$$
        WHEN 'pg_init_privs' THEN $$OR classoid = 'pg_namespace'::regclass$$
        WHEN 'pg_shdepend' THEN
            'AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())' END)
    FROM queries ORDER BY relname \gexec

-- the order of parents, and that in which the triggers of foreign keys fire
SELECT 'parents', inhrelid::regclass::text, array_agg(inhparent::regclass ORDER BY inhseqno)
    FROM pg_inherits GROUP BY 2 ORDER BY 2;
SELECT 'foreign keys', tgrelid::regclass::text, array_agg(conname ORDER BY tgname)
    FROM pg_trigger JOIN pg_constraint k ON k.oid = tgconstraint
    WHERE contype = 'f' AND conparentid = 0 GROUP BY 2 ORDER BY 2;
