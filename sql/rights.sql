-- privileges: next to none for PUBLIC, status for pg_monitor, the rest by GRANT
CREATE EXTENSION raft_pg;
SELECT node FROM raft_start();
SELECT raft_propose('by the superuser') > 0 AS proposed;

-- PUBLIC has no access to any routine or relation of the extension, except raft_is_leader() and
-- those that check privileges themselves; all have comments
SELECT p.oid::regprocedure FROM pg_depend d JOIN pg_proc p ON p.oid = d.objid
    WHERE d.classid = 'pg_proc'::regclass AND d.deptype = 'e'
    AND d.refobjid = (SELECT oid FROM pg_extension WHERE extname = 'raft_pg')
    AND (has_function_privilege('public', p.oid, 'EXECUTE') OR obj_description(p.oid, 'pg_proc') IS NULL)
    ORDER BY p.oid::regprocedure::text COLLATE "C";
SELECT c.oid::regclass FROM pg_depend d JOIN pg_class c ON c.oid = d.objid
    WHERE d.classid = 'pg_class'::regclass AND d.deptype = 'e'
    AND d.refobjid = (SELECT oid FROM pg_extension WHERE extname = 'raft_pg')
    AND (has_table_privilege('public', c.oid, 'SELECT, INSERT, UPDATE, DELETE')
         OR obj_description(c.oid, 'pg_class') IS NULL);
SELECT a.attrelid::regclass, a.attname FROM pg_depend d JOIN pg_attribute a ON a.attrelid = d.objid
    WHERE d.classid = 'pg_class'::regclass AND d.deptype = 'e' AND a.attnum > 0
    AND d.refobjid = (SELECT oid FROM pg_extension WHERE extname = 'raft_pg')
    AND col_description(a.attrelid, a.attnum) IS NULL;

CREATE ROLE regress_raft_nobody;
CREATE ROLE regress_raft_monitor IN ROLE pg_monitor;
CREATE ROLE regress_raft_app;
CREATE ROLE regress_raft_consumer REPLICATION;
GRANT EXECUTE ON FUNCTION raft_start, raft_stop(), raft_propose(text, interval, uuid),
    raft_set_apply(regprocedure, interval), raft_set_apply(text, interval),
    raft_skip(bigint, boolean, interval), raft_skip_undone(bigint) TO regress_raft_app;

SET ROLE regress_raft_nobody;
SELECT raft_start();
\echo :LAST_ERROR_SQLSTATE
SELECT raft_stop();
SELECT raft_propose('mine');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_propose_async('mine');
SELECT raft_wait(1);
SELECT raft_set_apply(NULL);
SELECT raft_skip(1);
SELECT raft_skip_undone(1);
SELECT raft_state();
SELECT raft_is_leader() AS every_role_may_ask;
SELECT raft_leader();
SELECT * FROM pg_stat_raft;
SELECT * FROM pg_stat_raft_replication;
SELECT * FROM raft.log;
SELECT * FROM raft.members;
SELECT * FROM raft_cluster;
SELECT * FROM raft.report();
SELECT * FROM pg_stat_raft_sessions;
SELECT * FROM pg_stat_raft_cluster;
SELECT * FROM pg_stat_raft_history;
SELECT raft_stat_reset();
CALL raft.stream(1, 1, gen_random_uuid(), 'a', 'b');
RESET ROLE;

-- REPLICATION does not make a member
SET ROLE regress_raft_consumer;
SELECT node, role, state FROM raft.report();
SELECT * FROM raft.stat();
SELECT * FROM raft_cluster;
RESET ROLE;

SET ROLE regress_raft_monitor;
SELECT node, role FROM raft_state();
SELECT raft_is_leader(), raft_leader();
SELECT node, role FROM pg_stat_raft;
SELECT count(*) FROM pg_stat_raft_replication;
SELECT node, is_leader FROM raft.members;
SELECT node, role, state FROM raft_cluster;
SELECT count(*) FROM pg_stat_raft_sessions;
SELECT count(*) FROM pg_stat_raft_cluster;
SELECT count(*) > 0 AS has_history FROM pg_stat_raft_history;
SELECT raft_stat_reset();
SELECT raft_propose('mine');
SELECT * FROM raft.log;
SELECT * FROM raft.node;
SELECT * FROM raft.failures;
RESET ROLE;

-- others can use raft_cluster through a SECURITY DEFINER function of the monitoring role
CREATE FUNCTION monitoring(OUT cluster text) LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    SELECT node || ' ' || state INTO cluster FROM raft_cluster;
END
$$;
ALTER FUNCTION monitoring() OWNER TO regress_raft_monitor;
SET ROLE regress_raft_nobody;
SELECT * FROM monitoring();
RESET ROLE;
DROP FUNCTION monitoring;

-- granted functions work without privileges on the tables
SET ROLE regress_raft_app;
SELECT raft_propose('by the application') > 0 AS proposed;
SELECT raft_propose('\x01'::bytea);
SELECT raft_set_apply('pg_catalog.set_bit(bytea, bigint, integer)');
SELECT raft_set_apply('pg_catalog.set_masklen(inet, integer)');
SELECT raft_skip(1);
SELECT raft_skip_undone(1);
RESET ROLE;
CREATE FUNCTION superuser_function(bigint, bytea) RETURNS void LANGUAGE sql AS '';
CREATE FUNCTION own_function(bigint, bytea) RETURNS void LANGUAGE sql AS '';
ALTER FUNCTION own_function(bigint, bytea) OWNER TO regress_raft_app;
SET ROLE regress_raft_app;
SELECT raft_set_apply('superuser_function(bigint, bytea)');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_set_apply('own_function(bigint, bytea)') > 0 AS set;
SELECT raft_stop();
SELECT node FROM raft_start();
SELECT raft_propose('started by the application') > 0 AS proposed;
RESET ROLE;

DROP EXTENSION raft_pg;
DROP FUNCTION superuser_function, own_function;
DROP ROLE regress_raft_nobody, regress_raft_monitor, regress_raft_app, regress_raft_consumer;

-- starting a group of one can be granted; members can only be given by superusers, since the server
-- connects to them with its own passwords
CREATE ROLE regress_raft_app;
CREATE EXTENSION raft_pg;
GRANT EXECUTE ON FUNCTION raft_start, raft_propose(text, interval, uuid) TO regress_raft_app;
SET ROLE regress_raft_app;
SELECT raft_start('a', '{"a": "port=1", "b": "port=2"}');
\echo :LAST_ERROR_SQLSTATE
SELECT node FROM raft_start('first');
SELECT raft_propose('by the application') > 0 AS proposed;
RESET ROLE;
DROP EXTENSION raft_pg;

-- others may stop and restart a group that a superuser has started
CREATE EXTENSION raft_pg;
GRANT EXECUTE ON FUNCTION raft_start, raft_stop() TO regress_raft_app;
SELECT node FROM raft_start('a', '{"a": "port=1", "b": "port=2"}');
SET ROLE regress_raft_app;
SELECT raft_stop();
SELECT node FROM raft_start();
SELECT node FROM raft_start('a', '{"a": "port=1", "b": "port=2"}');
RESET ROLE;
SELECT raft_stop();
SELECT raft_leave();
DROP ROLE regress_raft_app;
