# raft_barrier() waits until the applier has done what is committed, and the next statement sees it.  It
# can be canceled, gives up after its timeout, and is refused where the next statement would see nothing new.

setup { CREATE EXTENSION raft_pg; }
setup { SELECT node FROM raft_start(); }
setup { DO $$ BEGIN PERFORM raft_barrier(); END $$; }
setup
{
    CREATE TABLE applied (index bigint PRIMARY KEY, command text);
    CREATE UNLOGGED TABLE proposed (index bigint);  -- or its COMMIT would wait for the applier
    CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql
        AS $$ INSERT INTO applied VALUES ($1, convert_from($2, 'UTF8')) $$;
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
    DROP TABLE applied, proposed;
    DROP EXTENSION raft_pg;
}

session proposer
step propose          { INSERT INTO proposed SELECT index FROM raft_propose_async('new'); }

session reader
step begin            { BEGIN; }
step begin_repeatable { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step barrier          { SELECT raft_barrier() > 0 AS up_to_date; }
step barrier_briefly  { SELECT raft_barrier('1 s') > 0 AS up_to_date; }
step read             { SELECT command FROM applied; }
step rollback         { ROLLBACK; }

session holder
step lock             { BEGIN; LOCK TABLE applied IN SHARE MODE; }
step commit           { SELECT wait_until('(SELECT index <= commit_index FROM proposed, raft_state())') AS committed; }
step unlock           { COMMIT; }
step unlock_for_reader
{
    SELECT wait_until($$EXISTS (SELECT FROM pg_stat_raft_sessions WHERE waiting_for = 'applier')$$) AS waits;
    SELECT count(*) AS applied FROM applied;
    COMMIT;
}
step cancel
{
    SELECT wait_until($$EXISTS (SELECT FROM pg_stat_raft_sessions WHERE waiting_for = 'applier')$$) AS waits;
    SELECT pg_cancel_backend(pid) FROM pg_stat_raft_sessions WHERE waiting_for = 'applier';
}

permutation lock propose commit read barrier(*) unlock_for_reader read
permutation lock propose commit begin read barrier(*) unlock_for_reader read rollback
permutation lock propose commit barrier_briefly read unlock barrier read
permutation lock propose commit barrier(*) cancel read unlock barrier read
permutation lock propose commit begin_repeatable read barrier rollback unlock barrier read
