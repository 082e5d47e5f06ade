-- Lets Citus follow the leaders of its groups, and finish what a failover has interrupted.
-- A superuser runs this file once in each group.  See doc/concepts/citus.md.

BEGIN;
SET LOCAL citus.enable_ddl_propagation = off;

CREATE SCHEMA raft_citus;       -- only for superusers: grant nothing on it
CREATE EXTENSION dblink SCHEMA raft_citus;
SET LOCAL search_path = pg_catalog, raft_citus, pg_temp;

-- All groups, including this one.  The coordinator has the id 0.
CREATE TABLE raft_citus.groups (
    groupid int PRIMARY KEY,    -- as in pg_dist_node
    hosts text NOT NULL,        -- of all members, separated by commas
    ports text NOT NULL DEFAULT '5432');

-- Returns a connection string for this database and user on a server, if that is a leader.
CREATE FUNCTION raft_citus.connection(host text, port text) RETURNS text
LANGUAGE sql SET search_path FROM CURRENT AS $$
    SELECT format('%s host=%L port=%L dbname=%L user=%L connect_timeout=2 target_session_attrs=read-write',
                  current_setting('citus.node_conninfo'), host, port, current_database(), current_user)
$$;

-- Returns the connection string of a group's leader.  From PostgreSQL 16 on, dblink ignores
-- connect_timeout, and would wait for a frozen member forever.  So another session of this server
-- tries them, with a statement_timeout.
CREATE FUNCTION raft_citus.find_leader(target int) RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT SET client_min_messages = warning AS $$
DECLARE
    link text := 'raft_citus_probe';
    member text;
    failures text := '';
BEGIN
    PERFORM dblink_disconnect(link) WHERE link = ANY (dblink_get_connections());
    PERFORM dblink_connect(link, connection(substring(conninfo FROM '\mhost *= *''?([^ '']+)'), current_setting('port'))
                                 || ' target_session_attrs=any options=--statement_timeout=2s')
    FROM raft.members WHERE is_self;
    FOR member IN
        SELECT connection(host, coalesce(port, ports))
        FROM groups, unnest(string_to_array(hosts, ','), string_to_array(ports, ',')) AS m (host, port)
        WHERE groupid = target
    LOOP
        PERFORM FROM dblink(link, format('SELECT raft_citus.dblink_connect(%L)', member), false) AS (ok text);
        IF FOUND THEN
            PERFORM dblink_disconnect(link);
            RETURN member;
        END IF;
        failures := failures || ' ' || dblink_error_message(link);
    END LOOP;
    RAISE connection_failure USING MESSAGE = format('found no leader of group %s:%s', target, failures);
END $$;

-- Executes a statement on the leader of a group, and returns its one value.  It does not wait in
-- dblink(), which would never return from a frozen server.
CREATE FUNCTION raft_citus.ask(target int, statement text, timeout interval = '5s') RETURNS text
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    link text := 'raft_citus_' || target;
    deadline timestamptz;
    answer text;
BEGIN
    IF (link = ANY (dblink_get_connections())) IS NOT TRUE THEN
        PERFORM dblink_connect(link, find_leader(target)
            || ' options=''-c default_transaction_isolation=read\\ committed -c lock_timeout=5s''');
    END IF;
    deadline := clock_timestamp() + timeout;
    IF dblink_send_query(link, statement) = 0 THEN
        RAISE connection_failure USING MESSAGE = format('lost the connection to group %s', target);
    END IF;
    WHILE dblink_is_busy(link) = 1 LOOP
        IF clock_timestamp() > deadline THEN
            RAISE connection_failure USING MESSAGE = format('group %s does not answer', target);
        END IF;
        PERFORM pg_sleep(0.01);
    END LOOP;
    SELECT value INTO STRICT answer FROM dblink_get_result(link) AS (value text);
    PERFORM FROM dblink_get_result(link) AS (value text);       -- the end of the results
    RETURN answer;
EXCEPTION WHEN OTHERS OR query_canceled THEN
    PERFORM dblink_disconnect(link) WHERE link = ANY (dblink_get_connections());
    RAISE;
END $$;

-- Fails unless a majority confirms that this node leads.  From then on, a transaction that had ended
-- here before the call, or that ran on an earlier leader, is either visible or will never commit.
CREATE FUNCTION raft_citus.confirm_leader() RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    led bigint := (SELECT term FROM raft_state() WHERE role = 'leader');
BEGIN
    PERFORM count(*) FROM pg_prepared_xacts;    -- waits for each COMMIT with an unknown outcome
    PERFORM raft_barrier();                     -- fails if the transaction keeps an old snapshot
    IF NOT EXISTS (SELECT FROM raft_state() WHERE role = 'leader' AND term = led) THEN
        RAISE read_only_sql_transaction USING MESSAGE = 'this node does not lead its group';
    END IF;
END $$;

-- Runs on the coordinator, and points pg_dist_node to the leader of a group.  A late call does no
-- harm, because the caller does not say who leads: we ask the group, one call at a time.
CREATE FUNCTION raft_citus.announce(changed int) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    leader text;
    host text;
    port int;
BEGIN
    PERFORM FROM groups WHERE groupid = changed FOR UPDATE;
    leader := ask(changed, 'SELECT conninfo FROM raft.members, raft_citus.confirm_leader() WHERE is_self');
    host := substring(leader FROM '\mhost *= *''?([^ '']+)');
    port := substring(leader FROM '\mport *= *''?(\d+)');
    PERFORM citus_update_node(nodeid, host, coalesce(port, nodeport), force => true, lock_cooldown => 500)
    FROM pg_dist_node
    WHERE groupid = changed AND noderole = 'primary' AND (nodename, nodeport) <> (host, coalesce(port, nodeport));

    -- Terminate the shard moves that use the old address.  They would wait for hours for a subscription
    -- whose slot is there.  Each has an advisory lock of Citus's class 10 on the id of its operation.
    IF FOUND THEN
        PERFORM pg_terminate_backend(pid) FROM pg_locks
        WHERE locktype = 'advisory' AND objsubid = 10 AND granted
            AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
            AND classid::bigint << 32 | objid::bigint IN (
                SELECT operation_id FROM pg_dist_cleanup WHERE node_group_id = changed);
    END IF;
END $$;

-- Lists what the group "origin" has prepared in the group "participant".  Citus names these
-- transactions citus_<origin>_<process id>_<transaction number>_<connection number>.
CREATE FUNCTION raft_citus.prepared(origin int, participant int) RETURNS SETOF text
LANGUAGE sql SET search_path FROM CURRENT AS $$
    SELECT unnest(ask(participant, format(
        'SELECT array_agg(gid) FROM pg_prepared_xacts WHERE database = current_database() AND gid ^@ %L',
        format('citus_%s_', origin)))::text[])
$$;

-- Runs in the group "origin", and decides what its sessions have left prepared in "participant".
-- This replaces recover_prepared_transactions().  The order of the statements is what makes it safe.
CREATE FUNCTION raft_citus.recover(origin int, participant int) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    gids text[];
BEGIN
    IF origin <> (SELECT groupid FROM pg_dist_local_group) THEN
        RAISE 'this is not group % of Citus', origin;
    END IF;
    PERFORM pg_advisory_xact_lock('groups'::regclass::int, participant);
    gids := ARRAY(SELECT prepared(origin, participant));

    -- Keep those whose transaction has ended here: its process has released its lock, or has begun
    -- another one.  Citus's list alone would not do, since an exiting process leaves it too early.
    gids := ARRAY(
        SELECT gid FROM unnest(gids) AS gid
        WHERE split_part(gid, '_', 3) NOT IN (
                SELECT pid::text FROM pg_locks WHERE relation = 'pg_dist_transaction'::regclass
                    AND mode = 'RowExclusiveLock' AND pid IS NOT NULL)
           OR EXISTS (SELECT FROM get_all_active_transactions()
                      WHERE process_id::text = split_part(gid, '_', 3)
                          AND transaction_number::text NOT IN ('0', split_part(gid, '_', 4))));

    -- Only after this does a missing row of pg_dist_transaction mean that a transaction has aborted.
    PERFORM confirm_leader();
    PERFORM ask(participant, format('%s PREPARED %L',
        CASE WHEN id IN (SELECT gid FROM pg_dist_transaction) THEN 'COMMIT' ELSE 'ROLLBACK' END, id))
    FROM prepared(origin, participant) AS id WHERE id = ANY (gids);

    -- Forget the decisions that have been carried out.  The statement's snapshot precedes the list.
    IF ask(participant, 'SELECT groupid FROM pg_dist_local_group')::int = participant THEN
        DELETE FROM pg_dist_transaction
        WHERE groupid = participant AND gid NOT IN (SELECT prepared(origin, participant));
    END IF;
END $$;

-- Drops what shard moves have left behind.  Citus would take a move whose COMMIT has an unknown
-- outcome for a failed one, and drop the new shard.  The lock keeps further moves from committing.
CREATE FUNCTION raft_citus.clean_up() RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF EXISTS (SELECT FROM pg_dist_cleanup) THEN
        LOCK pg_dist_cleanup IN EXCLUSIVE MODE NOWAIT;
        PERFORM confirm_leader();
        CALL citus_cleanup_orphaned_resources();
    END IF;
END $$;

-- Drops this server's slots of shard moves that the coordinator has cleaned up, and returns true if
-- it has others.  Citus looks for a slot only on the current leader, and then forgets it.  It records
-- a slot before it creates it, so we must list the slots before we read the records.
CREATE FUNCTION raft_citus.drop_slots() RETURNS boolean
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    slots name[] := ARRAY(SELECT slot_name FROM pg_replication_slots
        WHERE database = current_database() AND slot_name ~ '^citus_shard_(move|split)_slot_');
    recorded name[];
BEGIN
    IF slots = '{}' THEN
        RETURN false;
    END IF;
    PERFORM ask(0, 'SELECT raft_citus.confirm_leader()');
    recorded := ask(0, 'SELECT ARRAY(SELECT object_name FROM pg_dist_cleanup)');
    PERFORM pg_drop_replication_slot(slot_name) FROM pg_replication_slots
    WHERE slot_name = ANY (slots) AND slot_name <> ALL (recorded);
    RETURN slots && recorded;
END $$;

-- For raft_pg.on_leader_change, and for a periodic job.  Announces this group's leader, recovers the
-- transactions between this group and each other one, and cleans up.  Each step commits by itself,
-- and is tried even if others fail.  After the error at the end, raft_pg calls again.
-- A node that has ceased to lead, or has restarted, only drops its slots.
CREATE FUNCTION raft_citus.maintain(is_leader boolean = true, term bigint = NULL) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    me int := (SELECT groupid FROM pg_dist_local_group);
    step record;
    failures text;
BEGIN
    IF NOT is_leader THEN
        IF drop_slots() THEN
            RAISE object_in_use USING MESSAGE = 'the slot of a shard move awaits its cleanup';
        END IF;
        RETURN;
    END IF;
    FOR step IN
        SELECT 1 AS phase, 0 AS target, format('announce(%s)', me) AS call
        UNION SELECT 2, groupid, format('recover(%s, %s)', groupid, me) FROM groups
        UNION SELECT 2, me, format('recover(%s, %s)', me, groupid) FROM groups
        UNION SELECT 3, me, 'clean_up()'
        UNION SELECT 4, me, 'drop_slots()'
        ORDER BY 1, 2, 3
    LOOP
        BEGIN
            PERFORM ask(step.target, 'SELECT raft_citus.' || step.call, '20s');
        EXCEPTION WHEN OTHERS THEN
            failures := concat_ws('; ', failures, step.call || ': ' || SQLERRM);
        END;
    END LOOP;
    IF failures IS NOT NULL THEN
        RAISE 'could not complete the maintenance of Citus' USING DETAIL = failures;
    END IF;
END $$;

COMMIT;
