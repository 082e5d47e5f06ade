-- changes of the members: what is refused, in a group of one; more in
-- test/t/101_membership_add_remove.pl and the next ones
CREATE EXTENSION raft_pg;

-- joining
SELECT raft_join(NULL, 'port=1');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_join('b', NULL);
SELECT raft_join('b', 'port=1', kind => NULL);
SELECT raft_join('b', 'port=1', kind => 'king');
SELECT raft_join('', 'port=1');
SELECT raft_join('b', 'port=1 password=secret');
\echo :LAST_ERROR_SQLSTATE
BEGIN;
SELECT raft_join('b', 'port=1');
ROLLBACK;
\echo :LAST_ERROR_SQLSTATE

-- a database with any object is refused before the group is asked
CREATE TABLE own ();
SELECT raft_join('b', 'port=1');
\echo :LAST_ERROR_SQLSTATE
DROP TABLE own;

-- a grant is not enough to join
CREATE ROLE regress_joiner;
GRANT EXECUTE ON FUNCTION raft_join TO regress_joiner;
SET ROLE regress_joiner;
SELECT raft_join('b', 'port=1');
RESET ROLE;
DROP OWNED BY regress_joiner;
DROP ROLE regress_joiner;

-- before the start
SELECT raft_remove_node('node1');
\echo :LAST_ERROR_SQLSTATE

SELECT node FROM raft_start();
SELECT raft_propose('a leader is there') > 0 AS proposed;

SELECT raft_remove_node('node1');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_remove_node('node2');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_remove_node(NULL);
SELECT raft_join('node2', 'port=1');
SELECT raft_transfer_leadership();
\echo :LAST_ERROR_SQLSTATE
SELECT raft_transfer_leadership('node2');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_alter_node('node1', kind => 'learner');
SELECT raft_alter_node('node1', kind => 'king');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_alter_node('node1', 'port');
SELECT raft_alter_node('node1', 'port=1 password=secret');
\echo :LAST_ERROR_SQLSTATE
BEGIN;
SELECT raft_remove_node('node1');
ROLLBACK;
\echo :LAST_ERROR_SQLSTATE

-- what changes nothing
SELECT leader, term > 0 AS has_term FROM raft_transfer_leadership('node1');
SELECT raft_alter_node('node1');
SELECT raft_alter_node('node1', kind => 'voter');
SELECT node FROM raft_join('node1', 'port=1');
SELECT node, node_id, kind, conninfo, is_leader, change FROM raft.members;
SELECT count(*) FROM raft.log WHERE kind = 'configuration';
SELECT change FROM raft_state();

DROP EXTENSION raft_pg;
