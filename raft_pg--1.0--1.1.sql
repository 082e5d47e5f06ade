-- Updates raft_pg from SQL version 1.0 to 1.1.  CREATE EXTENSION runs it too, after the script of 1.0.
-- The rules for this file are in CONTRIBUTING.md, under "Write an update".

-- complain if the script is sourced in psql rather than by ALTER EXTENSION
\echo Use "ALTER EXTENSION raft_pg UPDATE" to load this file. \quit

CREATE FUNCTION raft.require_room(bytea)
    RETURNS bytea AS 'MODULE_PATHNAME', 'raft_sql_require_room' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.require_room(bytea)
    IS 'returns what is to be written to a large object, if the disk has room for it';

CREATE FUNCTION raft.require_leader(result anyelement, function text)
    RETURNS anyelement AS 'MODULE_PATHNAME', 'raft_sql_require_leader' LANGUAGE c STRICT STABLE;
COMMENT ON FUNCTION raft.require_leader(anyelement, text)
    IS 'returns the result of a function that a standby refuses, unless this node is a follower';

-- Revokes what ALTER DEFAULT PRIVILEGES in this database has granted.
DO $$
DECLARE
    added regproc;
    holder regrole;
BEGIN
    FOR added, holder IN SELECT oid, grantee FROM pg_catalog.pg_proc, pg_catalog.aclexplode(proacl)
        WHERE oid IN ('raft.require_room'::regproc, 'raft.require_leader'::regproc)
            AND grantee NOT IN (0, proowner)
    LOOP
        EXECUTE pg_catalog.format('REVOKE ALL ON FUNCTION %s FROM %s', added, holder);
    END LOOP;
END
$$;
GRANT EXECUTE ON FUNCTION raft.require_room(bytea) TO PUBLIC;    -- as lo_put()
GRANT EXECUTE ON FUNCTION raft.require_leader(anyelement, text) TO PUBLIC;    -- as pg_notify()

-- pg_stats must not show what pg_read_all_data may not read (src/server/tables/grants.c).  The
-- other tables with secrets have only one row, of which ANALYZE keeps no value.
ALTER TABLE raft.peers ALTER log_id SET STATISTICS 0;
ALTER TABLE raft.settings ALTER value SET STATISTICS 0;
ALTER TABLE raft.cross_group_changes ALTER records SET STATISTICS 0;
