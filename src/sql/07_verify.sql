-- raft_verify(), which compares checksums of everything that is replicated.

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
                            sum(hashtextextended(encode(rtrim(data, E'\\x00'), 'hex'), pageno))
                                FILTER (WHERE rtrim(data, E'\\x00') <> '') AS checksum
                     FROM pg_largeobject WHERE loid = m.oid) p
        GROUP BY g.first
    $$;
COMMENT ON FUNCTION raft.large_object_checksums()
    IS 'checksums of large objects, by ranges of their OIDs, for raft_verify()';

-- The text of a value depends on these settings.  The applier waits for this session's locks.
-- Checksums of catalogs have the server's major "version"; for "buckets", see catalog_checksums.c.
-- A sequence has "reached" a position, and the log may tell which one is "committed"; both grow in
-- the direction of the sequence.  With "buckets" = -1, the rows say whether each index is "intact".
CREATE FUNCTION raft.own_checksums(term bigint, timeout integer, buckets bigint,
                                   OUT index bigint, OUT object text, OUT table_name text,
                                   OUT row_count bigint, OUT checksum bigint, OUT version integer,
                                   OUT bucket integer, OUT reached bigint, OUT committed bigint,
                                   OUT intact boolean, OUT problem text)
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
                               OUT bucket integer, OUT reached bigint, OUT committed bigint,
                               OUT intact boolean, OUT problem text)
    RETURNS SETOF record
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp ROWS 10
    AS 'SELECT c.* FROM raft.own_checksums(0, $1, $2) c WHERE raft.may_ask()';
COMMENT ON FUNCTION raft.checksums(integer, bigint)
    IS 'raft.own_checksums(), called by another member after raft.expect_checksums()';

CREATE FUNCTION raft.ask_checksums(timeout interval, buckets bigint,
                                   OUT place integer, OUT node text, OUT error text,
                                   OUT index bigint, OUT object text, OUT table_name text,
                                   OUT row_count bigint, OUT checksum bigint, OUT version integer,
                                   OUT bucket integer, OUT reached bigint, OUT committed bigint,
                                   OUT intact boolean, OUT problem text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_ask_checksums' LANGUAGE c ROWS 1000;
COMMENT ON FUNCTION raft.ask_checksums(interval, bigint)
    IS 'checksums of all members, for raft_verify()';

-- What most nodes have counts as right; in a tie, what the leader has, whose place is 0.  The
-- checksum of a role or of a catalog row stays here, since it would help to guess a password.  If
-- buckets of the catalogs differ, a second round asks for their objects, and shows the odd ones.
CREATE FUNCTION raft.verify_database(timeout interval, indexes boolean, OUT object text,
                                     OUT table_name text, OUT node text, OUT equal boolean,
                                     OUT row_count bigint, OUT checksum bigint, OUT index bigint,
                                     OUT error text)
    RETURNS SETOF record
    LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off ROWS 10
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
    checks AS MATERIALIZED (SELECT * FROM raft.ask_checksums($1, -1) WHERE $2),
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
        SELECT object, NULL, node, place, NULL, index, NULL, intact,
               CASE WHEN intact IS NULL THEN 'not checked: ' ELSE '' END || problem
            FROM checks WHERE error IS NULL
        UNION ALL
        SELECT NULL, NULL, node, min(place), NULL, NULL, NULL, NULL, min(error)
            FROM (TABLE answers UNION ALL SELECT 3, * FROM checks) a
            WHERE error IS NOT NULL GROUP BY node) r
        ORDER BY table_name, object, place
    $$;
COMMENT ON FUNCTION raft.verify_database(interval, boolean)
    IS 'the rows of raft_verify() for the current database';

CREATE FUNCTION @extschema@.raft_verify(timeout interval DEFAULT '10 min',
                                        indexes boolean DEFAULT false, OUT database text,
                                        OUT object text, OUT table_name text, OUT node text,
                                        OUT equal boolean, OUT row_count bigint,
                                        OUT checksum bigint, OUT index bigint, OUT error text)
    RETURNS SETOF record
    AS 'MODULE_PATHNAME', 'raft_sql_verify' LANGUAGE c ROWS 10
    SECURITY DEFINER SET search_path = pg_catalog, pg_temp;
COMMENT ON FUNCTION @extschema@.raft_verify(interval, boolean)
    IS 'compares what is replicated on all members, and on request checks their indexes; on any '
       'node; in the main database, for all databases';
