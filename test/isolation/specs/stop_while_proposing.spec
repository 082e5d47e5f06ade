# raft_stop() while a proposal is waiting: the proposer does not hang, is told that its command is
# committed, and the command is applied once after the next start.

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
    CREATE FUNCTION wait_for_waiter() RETURNS boolean LANGUAGE plpgsql AS $$
    BEGIN
        FOR i IN 1..1000 LOOP
            PERFORM pg_stat_clear_snapshot();
            IF EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database()
                       AND query LIKE '%raft_wait(1000000000)%' AND wait_event_type = 'Extension') THEN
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
    DROP FUNCTION apply, wait_for_commit, wait_for_waiter;
    DROP TABLE applied;
    DROP EXTENSION raft_pg;
}

session proposer
step propose          { SELECT raft_propose('proposed') > 0 AS proposed; }
step propose_more     { SELECT raft_propose('more') > 0 AS proposed; }

session waiter
step wait             { SELECT raft_wait(1000000000); }

session operator
step lock             { BEGIN; LOCK TABLE applied; }
step unlock           { COMMIT; }
step stop_waiter      { SELECT raft_stop() WHERE wait_for_waiter(); }
step stop             { SELECT raft_stop(); }
step start            { SELECT node FROM raft_start(); }
step begin            { BEGIN; }
step rollback         { ROLLBACK; }
step look             { SELECT command FROM applied ORDER BY index; }

session stopper
step stop_beside      { SELECT raft_stop() WHERE wait_for_commit('proposed'); }

permutation lock propose(*) stop_beside unlock start propose_more look
permutation wait(*) stop_waiter start propose_more
permutation begin stop propose rollback propose_more look
