-- The end of the script.  PUBLIC may call only raft_is_leader() and what members call, and
-- pg_monitor may read the status.  All grants are here, because they must follow the REVOKE that
-- covers every object.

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

GRANT EXECUTE ON FUNCTION @extschema@.raft_is_leader() TO PUBLIC;    -- as pg_is_in_recovery()

-- these check their callers themselves, and REVOKE does not take them from PUBLIC
GRANT USAGE ON SCHEMA raft TO PUBLIC;
GRANT EXECUTE ON PROCEDURE raft.stream TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.note_write TO PUBLIC;    -- every writer calls it, but not by SQL
GRANT EXECUTE ON FUNCTION raft.current_xact_id, raft.current_xact_id_if_assigned,
                          raft.current_snapshot, raft.xact_status, raft.emit_text, raft.emit_bytea,
                          raft.published_tables, raft.published_tables_15, raft.is_in_recovery,
                          raft.is_wal_replay_paused, raft.get_wal_replay_pause_state,
                          raft.last_xact_replay_timestamp, raft.current_wal_lsn,
                          raft.current_wal_insert_lsn, raft.current_wal_flush_lsn,
                          raft.last_wal_receive_lsn, raft.last_wal_replay_lsn,
                          raft.stat_get_wal_senders, raft.standby_name, raft.slot_column,
                          raft.create_slot, raft.drop_slot, raft.advance_slot, raft.get_changes,
                          raft.get_binary_changes, raft.peek_changes, raft.peek_binary_changes,
                          raft.prepared_xact
    TO PUBLIC;    -- as the originals
GRANT EXECUTE ON FUNCTION raft.origin_create, raft.origin_advance, raft.origin_drop TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.dismiss(text), raft.has_library(text, boolean) TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.transfer_for_member(text, interval, text, text) TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.node_status, raft.database_id, raft.admit_known, raft.witness_settings,
                          raft.keeps_database, raft.awaits_drop
    TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.report(boolean), raft.facts(boolean), raft.initial_member(boolean),
                          raft.offer_snapshot(integer, integer, uuid, text, bigint, integer),
                          raft.begin_snapshot(), raft.log_base(uuid, bigint),
                          raft.snapshot_roles(), raft.large_object_roles(oid),
                          raft.snapshot_contents(boolean),
                          raft.stored_rows(regclass), raft.is_valid(oid),
                          raft.sequence_value(regclass), raft.catalog_rows(),
                          raft.expect_checksums(uuid, text, bigint),
                          raft.checksums(integer, bigint)
    TO PUBLIC;
GRANT EXECUTE ON FUNCTION raft.library_version() TO PUBLIC;    -- no secret, like version()

GRANT USAGE ON SCHEMA raft TO pg_monitor;
GRANT SELECT ON raft.members, raft.tables, raft.failover_slots,
                @extschema@.pg_stat_raft, @extschema@.pg_stat_raft_replication,
                @extschema@.raft_cluster, @extschema@.pg_stat_raft_sessions,
                @extschema@.pg_stat_raft_cluster, @extschema@.pg_stat_raft_history,
                @extschema@.pg_stat_progress_raft_snapshot, @extschema@.pg_stat_raft_processes
    TO pg_monitor;
GRANT EXECUTE ON FUNCTION raft.member_list(), raft.stat(), raft.stat_replication(), raft.cluster(),
                          raft.cluster_nodes(), raft.sessions(), raft.snapshots(), raft.history(),
                          @extschema@.raft_state(), @extschema@.raft_is_leader(),
                          @extschema@.raft_leader(), raft.processes(), raft.database_of(integer)
    TO pg_monitor;
GRANT SELECT ON @extschema@.raft_history TO pg_monitor;
GRANT EXECUTE ON FUNCTION raft.leader_list() TO pg_monitor;
GRANT EXECUTE ON FUNCTION @extschema@.raft_check() TO pg_monitor;
GRANT EXECUTE ON FUNCTION @extschema@.raft_verify(interval, boolean) TO pg_stat_scan_tables;

SET LOCAL allow_system_table_mods TO DEFAULT;
