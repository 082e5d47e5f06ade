-- What applications are offered by settings, in a group of one.
CREATE EXTENSION raft_pg;
CREATE ROLE regress_app;    -- it never logs in: pg_hba.conf may admit only the user of the tests
CREATE TABLE own (word text);
GRANT ALL ON own TO regress_app;
GRANT CREATE ON SCHEMA public TO regress_app;

SELECT name, setting, unit, context FROM pg_settings
    WHERE name ~ '^raft_pg\.(lease|linear|on_leader|request)' ORDER BY name;

-- a function is told of the leadership
CREATE TABLE told (is_leader boolean, term bigint);
CREATE FUNCTION tell(boolean, bigint) RETURNS void LANGUAGE sql AS 'INSERT INTO public.told VALUES ($1, $2)';
SELECT current_database() AS name \gset
ALTER DATABASE :"name" SET raft_pg.on_leader_change = 'public.tell';
SELECT node FROM raft_start();
DO $$
BEGIN
    FOR i IN 1 .. 600 LOOP
        EXIT WHEN EXISTS (SELECT FROM told WHERE is_leader);
        PERFORM pg_sleep(0.1);
    END LOOP;
END $$;
SELECT is_leader, term = (SELECT term FROM raft_state()) AS this_term FROM told WHERE is_leader;
SET raft_pg.on_leader_change = 'public.tell';
\c -
SET SESSION AUTHORIZATION regress_app;
SET raft_pg.on_leader_change = 'public.tell';
ALTER ROLE regress_app SET raft_pg.on_leader_change = 'public.tell';
\c -

-- reads with a lease
SET raft_pg.lease_reads = on;
ALTER SYSTEM SET raft_pg.lease_reads = on;
SELECT pg_reload_conf();
\c -
SHOW raft_pg.lease_reads;
SELECT raft_barrier() = (SELECT last_index FROM raft_state()) AS all_of_it;
ALTER SYSTEM RESET raft_pg.lease_reads;
SELECT pg_reload_conf();

-- a node that does not lead is read-only for ordinary roles
\c -
SET SESSION AUTHORIZATION regress_app;
INSERT INTO own VALUES ('while it leads');
\c -
SELECT raft_stop();
\c -
SET SESSION AUTHORIZATION regress_app;
SHOW transaction_read_only;
\set VERBOSITY sqlstate
INSERT INTO own VALUES ('while it is stopped');
\set VERBOSITY default
\c -
SELECT word FROM own;

DROP EXTENSION raft_pg;
ALTER DATABASE :"name" RESET raft_pg.on_leader_change;
DROP TABLE own, told;
DROP FUNCTION tell(boolean, bigint);
REVOKE CREATE ON SCHEMA public FROM regress_app;
DROP ROLE regress_app;
