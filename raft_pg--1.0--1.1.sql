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

ALTER TABLE raft.applied
    ADD COLUMN xid_horizon bigint, ADD COLUMN xids_complete bigint, ADD COLUMN recent_xids bytea,
    ADD COLUMN roles_index bigint, ADD COLUMN xmin_valid_from bigint;
COMMENT ON COLUMN raft.applied.xid_horizon
    IS 'all transactions of the group below this id have ended, or are prepared';
COMMENT ON COLUMN raft.applied.xids_complete
    IS 'from this id on, unless it is 0, this node has recorded all commits';
COMMENT ON COLUMN raft.applied.recent_xids
    IS 'the first id and the bits of the newest bitmap, which is not in raft.committed_xids yet';
COMMENT ON COLUMN raft.applied.roles_index
    IS 'no later entry that is applied has changed the roles; 0 or null if that is unknown';
COMMENT ON COLUMN raft.applied.xmin_valid_from
    IS 'a comparison of xmin with a lower transaction id can miss rows on this node';
COMMENT ON COLUMN @extschema@.pg_stat_progress_raft_snapshot.phase
    IS 'connecting, using up transaction ids, waiting for the source, defining tables, copying rows, '
       'building indexes or installing; known to the receiving node only, like the figures that follow';
ALTER TABLE raft.peers ADD COLUMN architecture bigint;
COMMENT ON COLUMN raft.peers.architecture
    IS 'a hash of the name of its processor architecture; 0 or null if that is unknown';
ALTER TABLE raft.in_doubt ADD COLUMN xid bytea;
ALTER TABLE raft.in_doubt ALTER xid SET STORAGE MAIN;    -- it is read without a snapshot
COMMENT ON COLUMN raft.in_doubt.xid IS 'its transaction ids, in part 0';

CREATE TABLE raft.committed_xids (
    slot  integer NOT NULL PRIMARY KEY,
    first bigint NOT NULL,
    bits  bytea NOT NULL
) WITH (fillfactor = 90, vacuum_truncate = off, autovacuum_analyze_threshold = 1000000000);
COMMENT ON TABLE raft.committed_xids IS 'the group''s recent commits, for pg_xact_status()';
COMMENT ON COLUMN raft.committed_xids.slot IS 'position of the row in a ring';
COMMENT ON COLUMN raft.committed_xids.first IS 'the transaction id for which the first bit stands';
COMMENT ON COLUMN raft.committed_xids.bits IS 'a bit for each id, which is set if it has committed';
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.committed_xids
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_row_change BEFORE INSERT OR UPDATE OR DELETE ON raft.committed_xids
    FOR EACH ROW EXECUTE FUNCTION raft.refuse_change();
ALTER TABLE raft.committed_xids
    ENABLE ALWAYS TRIGGER refuse_change, ENABLE ALWAYS TRIGGER refuse_row_change;
SELECT raft.hide_own_tables();

DO $$ BEGIN
    EXECUTE pg_catalog.format('COMMENT ON COLUMN raft.log.kind IS %L', pg_catalog.replace(
        pg_catalog.col_description(attrelid, attnum), 'verify, ',
        'verify, xid (transaction ids), await_roles (of another database), '))
        FROM pg_catalog.pg_attribute WHERE attrelid = 'raft.log'::regclass AND attname = 'kind';
END $$;

CREATE FUNCTION raft.call_for_index(oid)
    RETURNS void AS 'MODULE_PATHNAME', 'raft_sql_call_for_index' LANGUAGE c;
COMMENT ON FUNCTION raft.call_for_index(oid)
    IS 'calls the function of an index for a table''s owner who may not execute it';

CREATE FUNCTION raft.server_lsn(pg_lsn)
    RETURNS pg_lsn AS 'MODULE_PATHNAME', 'raft_sql_server_lsn' LANGUAGE c STRICT STABLE PARALLEL SAFE;
COMMENT ON FUNCTION raft.server_lsn(pg_lsn)
    IS 'turns the current position into this server''s LSN, for pg_walfile_name()';

CREATE FUNCTION raft.copy_slot(source name, INOUT slot_name name, temporary boolean, plugin name,
                               OUT lsn pg_lsn)
    AS 'MODULE_PATHNAME', 'raft_sql_copy_slot' LANGUAGE c;
COMMENT ON FUNCTION raft.copy_slot IS 'replaces pg_copy_logical_replication_slot()';

-- Revokes what ALTER DEFAULT PRIVILEGES in this database has granted.
DO $$
DECLARE
    added regproc;
    holder regrole;
BEGIN
    FOR added, holder IN SELECT oid, grantee FROM pg_catalog.pg_proc, pg_catalog.aclexplode(proacl)
        WHERE oid IN ('raft.require_room'::regproc, 'raft.require_leader'::regproc,
                      'raft.call_for_index'::regproc, 'raft.server_lsn'::regproc,
                      'raft.copy_slot'::regproc)
            AND grantee NOT IN (0, proowner)
    LOOP
        EXECUTE pg_catalog.format('REVOKE ALL ON FUNCTION %s FROM %s', added, holder);
    END LOOP;
    FOR holder IN SELECT grantee FROM pg_catalog.pg_class, pg_catalog.aclexplode(relacl)
        WHERE oid = 'raft.committed_xids'::regclass AND grantee <> relowner
    LOOP
        EXECUTE pg_catalog.format('REVOKE ALL ON raft.committed_xids FROM %s',
                                  CASE holder WHEN 0 THEN 'PUBLIC' ELSE holder::text END);
    END LOOP;
END
$$;
GRANT EXECUTE ON FUNCTION raft.require_room(bytea) TO PUBLIC;    -- as lo_put()
GRANT EXECUTE ON FUNCTION raft.require_leader(anyelement, text) TO PUBLIC;    -- as pg_notify()
GRANT EXECUTE ON FUNCTION raft.call_for_index(oid) TO PUBLIC;    -- SQL cannot call it
GRANT EXECUTE ON FUNCTION raft.server_lsn(pg_lsn) TO PUBLIC;    -- as pg_walfile_name()
GRANT EXECUTE ON FUNCTION raft.copy_slot TO PUBLIC;    -- it checks privileges itself

-- pg_stats must not show what pg_read_all_data may not read (src/server/tables/grants.c).  The
-- other tables with secrets have only one row, of which ANALYZE keeps no value.
ALTER TABLE raft.peers ALTER log_id SET STATISTICS 0;
ALTER TABLE raft.settings ALTER value SET STATISTICS 0;
ALTER TABLE raft.cross_group_changes ALTER records SET STATISTICS 0;
