# Concurrent sessions propose commands: each gets the index of its own command after it was applied,
# and each command is applied once.

setup { CREATE EXTENSION raft_pg; }
setup { SELECT node FROM raft_start(); }
setup { DO $$ BEGIN PERFORM raft_barrier(); END $$; }
setup
{
    CREATE TABLE applied (index bigint PRIMARY KEY, command text);
    CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql
        AS $$ INSERT INTO applied VALUES ($1, convert_from($2, 'UTF8')) $$;
    CREATE TABLE answers (command text, index bigint);
}
setup { SELECT raft_add_command_table('applied') > 0 AS named; }
setup { SELECT raft_set_apply('apply(bigint, bytea)') > 0 AS set; }
teardown
{
    DROP FUNCTION apply;
    DROP TABLE applied, answers;
    DROP EXTENSION raft_pg;
}

# The advisory lock makes both sessions start at the same time.

session first
step first_proposes
{
    DO $$
    DECLARE
        indexes bigint[] := ARRAY[]::bigint[];
    BEGIN
        PERFORM pg_advisory_lock_shared(1);
        FOR i IN 1..100 LOOP
            indexes := indexes || raft_propose('first ' || i);
        END LOOP;
        PERFORM pg_advisory_unlock_all();
        INSERT INTO answers SELECT 'first ' || i, n FROM unnest(indexes) WITH ORDINALITY AS u(n, i);
    END
    $$;
}

session second
step second_proposes
{
    DO $$
    DECLARE
        indexes bigint[] := ARRAY[]::bigint[];
    BEGIN
        PERFORM pg_advisory_lock_shared(1);
        FOR i IN 1..100 LOOP
            indexes := indexes || raft_propose('second ' || i);
        END LOOP;
        PERFORM pg_advisory_unlock_all();
        INSERT INTO answers SELECT 'second ' || i, n FROM unnest(indexes) WITH ORDINALITY AS u(n, i);
    END
    $$;
}

session holder
step hold             { SELECT pg_advisory_lock(1); }
step let_go           { SELECT pg_advisory_unlock(1); }
step look
{
    SELECT count(*) AS applied, count(DISTINCT command) AS commands FROM applied;
    SELECT count(*) AS logged FROM raft.log WHERE kind = 'command' AND index >= (SELECT min(index) FROM applied);
    SELECT count(*) AS answered FROM answers JOIN applied USING (index, command);
}

permutation hold first_proposes second_proposes(first_proposes) let_go look
