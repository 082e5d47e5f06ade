# With raft_pg.linearizable_reads, each statement of a client waits until the applier has done what is
# committed, and sees it itself, however it reads.

setup { CREATE EXTENSION raft_pg; }
setup { SELECT node FROM raft_start(); }
setup { DO $$ BEGIN PERFORM raft_barrier(); END $$; }
setup
{
    CREATE TABLE applied (index bigint PRIMARY KEY, command text);
    CREATE UNLOGGED TABLE proposed (index bigint);  -- or its COMMIT would wait for the applier
    CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql
        AS $$ INSERT INTO applied VALUES ($1, convert_from($2, 'UTF8')) $$;
    CREATE FUNCTION tell(commands text) RETURNS text LANGUAGE plpgsql
        AS $$ BEGIN RAISE NOTICE 'sees: %', commands; RETURN commands; END $$;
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
    DROP FUNCTION apply, tell, wait_until;
    DROP TABLE applied, proposed;
    DROP EXTENSION raft_pg;
}

session proposer
step propose          { INSERT INTO proposed SELECT index FROM raft_propose_async('new'); }

session reader
setup
{
    PREPARE prepared AS SELECT command FROM applied;
    SET raft_pg.linearizable_reads = on;
}
step select           { SELECT command FROM applied; }
step execute          { EXECUTE prepared; }
step copy             { COPY (SELECT tell(string_agg(command, ' ')) FROM applied) TO PROGRAM 'cat >/dev/null'; }
step create_table     { CREATE TEMP TABLE seen AS SELECT command FROM applied; }
step select_seen      { SELECT command FROM seen; DROP TABLE seen; }
step do               { DO $$ BEGIN PERFORM tell(string_agg(command, ' ')) FROM applied; END $$; }
step begin            { BEGIN; }
step declare          { DECLARE commands CURSOR FOR SELECT command FROM applied; }
step fetch            { FETCH ALL FROM commands; }
step rollback         { ROLLBACK; }
step begin_repeatable { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step set_timeout      { SET raft_pg.wait_timeout = '1 s'; }
step reset_timeout    { RESET raft_pg.wait_timeout; }
teardown
{
    RESET raft_pg.linearizable_reads;
    DEALLOCATE prepared;
}

session holder
step lock             { BEGIN; LOCK TABLE applied IN SHARE MODE; }
step commit           { SELECT wait_until('(SELECT index <= commit_index FROM proposed, raft_state())') AS committed; }
step unlock_for_reader
{
    SELECT wait_until($$EXISTS (SELECT FROM pg_stat_raft_sessions WHERE waiting_for = 'applier')$$) AS waits;
    SELECT count(*) AS applied FROM applied;
    COMMIT;
}
step unlock           { COMMIT; }

permutation lock propose commit select(*) unlock_for_reader
permutation lock propose commit execute(*) unlock_for_reader
permutation lock propose commit copy(*) unlock_for_reader
permutation lock propose commit create_table(*) unlock_for_reader select_seen
permutation lock propose commit do(*) unlock_for_reader
permutation lock propose commit begin declare(*) unlock_for_reader fetch rollback
permutation lock propose commit set_timeout select reset_timeout unlock select
permutation begin_repeatable select rollback
