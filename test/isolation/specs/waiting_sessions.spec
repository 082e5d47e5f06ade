# pg_stat_raft_sessions shows which sessions wait, each for what it waits for and at which entry.

setup { CREATE EXTENSION raft_pg; }
setup { SELECT node FROM raft_start(); }
setup { DO $$ BEGIN PERFORM raft_barrier(); END $$; }
setup
{
    CREATE TABLE applied (index bigint PRIMARY KEY, command text);
    CREATE UNLOGGED TABLE proposed (index bigint);  -- or its COMMIT would wait for the applier
    CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql
        AS $$ INSERT INTO applied VALUES ($1, convert_from($2, 'UTF8')) $$;
    CREATE VIEW waiting AS SELECT substring(application_name FROM '[^/]+$') AS session, waiting_for, w.index, w.term
        FROM pg_stat_raft_sessions w JOIN pg_stat_activity USING (pid);
    CREATE FUNCTION wait_until(condition text) RETURNS boolean LANGUAGE plpgsql AS $$
    DECLARE
        holds boolean;
    BEGIN
        FOR i IN 1..1000 LOOP
            EXECUTE 'SELECT ' || condition INTO holds;
            EXIT WHEN holds;
            PERFORM pg_sleep(0.01);
        END LOOP;
        RETURN holds;
    END
    $$;
}
setup { SELECT raft_add_command_table('applied') > 0 AS named; }
setup { SELECT raft_set_apply('apply(bigint, bytea)') > 0 AS set; }
teardown
{
    DROP FUNCTION apply, wait_until;
    DROP VIEW waiting;
    DROP TABLE applied, proposed;
    DROP EXTENSION raft_pg;
}

# The advisory lock holds all sessions until the last one is there.

session earlier
step propose_earlier  { INSERT INTO proposed SELECT index FROM raft_propose_async('earlier'); }

session proposer
step propose          { SELECT raft_propose('new') > 0 AS proposed FROM pg_advisory_xact_lock_shared(1); }

session reader
step read             { SELECT raft_barrier() > 0 AS up_to_date FROM pg_advisory_xact_lock_shared(1); }

session waiter
step wait             { SELECT raft_wait(1000000000) FROM pg_advisory_xact_lock_shared(1); }

session holder
step hold             { SELECT pg_advisory_lock(1); BEGIN; LOCK TABLE applied IN SHARE MODE; }
step let_go
{
    SELECT wait_until('(SELECT index <= commit_index FROM proposed, raft_state())') AS committed;
    SELECT pg_advisory_unlock(1);
    SELECT wait_until($$(SELECT string_agg(waiting_for, ' ' ORDER BY waiting_for) = 'applier applier quorum' FROM waiting)$$) AS all_wait;
    SELECT session, waiting_for, index = 1000000000 AS in_future, term IS NOT NULL AS in_log FROM waiting ORDER BY session;
    SELECT pg_cancel_backend(pid) FROM pg_stat_raft_sessions WHERE waiting_for = 'quorum';
    COMMIT;
}
step look             { SELECT count(*) AS waiting FROM waiting; }

permutation hold propose_earlier propose read wait let_go look
