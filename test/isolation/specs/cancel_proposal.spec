# A proposal that is canceled while it waits to be applied remains in the log: the session is told
# that the command is committed, and it is applied once.

setup { CREATE EXTENSION raft_pg; }
setup { SELECT node FROM raft_start(); }
setup { DO $$ BEGIN PERFORM raft_barrier(); END $$; }
setup
{
    CREATE TABLE applied (index bigint PRIMARY KEY, command text);
    CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql
        AS $$ INSERT INTO applied VALUES ($1, convert_from($2, 'UTF8')) $$;
    CREATE FUNCTION wait_for_commit(entry bytea) RETURNS boolean LANGUAGE plpgsql AS $$
    BEGIN
        FOR i IN 1..1000 LOOP
            IF EXISTS (SELECT FROM raft.log, raft_state() WHERE command = entry AND index <= commit_index) THEN
                RETURN true;
            END IF;
            PERFORM pg_sleep(0.01);
        END LOOP;
        RETURN false;
    END
    $$;
}
setup { SELECT raft_add_command_table('applied') > 0 AS named; }
setup { SELECT raft_set_apply('apply(bigint, bytea)') > 0 AS set; }
teardown
{
    DROP FUNCTION apply, wait_for_commit;
    DROP TABLE applied;
    DROP EXTENSION raft_pg;
}

session proposer
step propose          { SELECT raft_propose('canceled') > 0 AS proposed; }
step propose_briefly  { SELECT raft_propose('timed out', '500 ms') > 0 AS proposed; }
step set_timeout      { SET statement_timeout = '500 ms'; }
step propose_timeout  { SELECT raft_propose('statement timeout') > 0 AS proposed; }
step reset_timeout    { RESET statement_timeout; }
step propose_again    { SELECT raft_propose('again') > 0 AS proposed; }

session holder
step lock             { BEGIN; LOCK TABLE applied; }
step cancel
{
    SELECT wait_for_commit('canceled') AS placed;
    SELECT pg_cancel_backend(pid) FROM pg_stat_activity
        WHERE datname = current_database() AND pid <> pg_backend_pid() AND state = 'active'
            AND query LIKE '%raft_propose(''canceled'')%';
}
step unlock           { COMMIT; }
step wait_and_look
{
    SELECT raft_wait((SELECT last_index FROM raft_state()));
    SELECT command FROM applied ORDER BY index;
}

permutation lock propose(*) cancel unlock wait_and_look
permutation lock propose_briefly unlock wait_and_look
permutation lock set_timeout propose_timeout reset_timeout unlock propose_again wait_and_look
