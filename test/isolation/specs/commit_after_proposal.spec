# If a serializable statement has proposed a command and then fails to commit, the error must say
# that the command is in the log, not that the statement can be retried.

setup { CREATE EXTENSION raft_pg; }
setup { SELECT node FROM raft_start(); }
setup { DO $$ BEGIN PERFORM raft_barrier(); END $$; }
setup
{
    CREATE TABLE a (n bigint);
    CREATE TABLE b (n bigint);
    CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_advisory_xact_lock(4711); RETURN NULL; END';
    CREATE TRIGGER pass AFTER INSERT ON a EXECUTE FUNCTION pass();
}
setup { SELECT raft_propose('started') > 0 AS started; }
teardown
{
    DROP TABLE a, b;
    DROP FUNCTION pass;
    DROP EXTENSION raft_pg;
}

session proposer
setup   { SET default_transaction_isolation = serializable; }
step propose { INSERT INTO a SELECT count(*) + 0 * (SELECT raft_propose('in a serializable statement')) FROM b; }
step look  { SELECT (SELECT count(*) FROM a) AS rows, (SELECT count(*) FROM raft.log WHERE command = 'in a serializable statement') AS commands; }

session other
setup   { BEGIN ISOLATION LEVEL SERIALIZABLE; }
step read  { SELECT count(*) FROM a; }
step write  { INSERT INTO b VALUES (1); }
step commit  { COMMIT; }

session door
setup   { SELECT pg_advisory_lock(4711); }
step open  { SELECT pg_advisory_unlock(4711); }

permutation read write propose commit open look
