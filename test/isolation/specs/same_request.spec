# Two sessions propose the same request at the same time, as after a lost connection: the command is
# executed once, and both get its index or its error.  While it is under way, nothing is known of it.

setup { CREATE EXTENSION raft_pg; }
setup { SELECT node FROM raft_start(); }
setup { DO $$ BEGIN PERFORM raft_barrier(); END $$; }
setup
{
    CREATE TABLE applied (index bigint PRIMARY KEY, command text CHECK (command <> 'forbidden'));
    CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql
        AS $$ INSERT INTO applied VALUES ($1, convert_from($2, 'UTF8')) $$;
    CREATE TABLE answers (index bigint);
    CREATE TABLE request AS SELECT gen_random_uuid() AS id;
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
    DROP TABLE applied, answers, request;
    DROP EXTENSION raft_pg;
}

# The advisory lock makes both sessions start at the same time.

session first
step first_proposes
{
    INSERT INTO answers SELECT raft_propose('allowed', request_id => id)
        FROM request, pg_advisory_xact_lock_shared(1);
}
step first_fails
{
    INSERT INTO answers SELECT raft_propose('forbidden', request_id => id)
        FROM request, pg_advisory_xact_lock_shared(1);
}

session second
step second_proposes
{
    INSERT INTO answers SELECT raft_propose('allowed', request_id => id)
        FROM request, pg_advisory_xact_lock_shared(1);
}
step second_fails
{
    INSERT INTO answers SELECT raft_propose('forbidden', request_id => id)
        FROM request, pg_advisory_xact_lock_shared(1);
}

session holder
step hold             { SELECT pg_advisory_lock(1); BEGIN; LOCK TABLE applied IN SHARE MODE; }
step let_go
{
    SELECT pg_advisory_unlock(1);
    SELECT wait_until($$(SELECT count(*) = 2 FROM pg_stat_raft_sessions WHERE waiting_for = 'applier')$$) AS both_wait;
    SELECT count(*) AS results, min(sqlstate) AS sqlstate FROM raft.requests;
    COMMIT;
}
step look
{
    SELECT count(*) AS answers, count(DISTINCT index) AS indexes FROM answers;
    SELECT command, index IN (SELECT index FROM answers) AS answered FROM applied;
    SELECT count(*) AS results, min(sqlstate) AS sqlstate FROM raft.requests;
}

permutation hold first_proposes second_proposes let_go look
permutation hold first_fails second_fails let_go look
