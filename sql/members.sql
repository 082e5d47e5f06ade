-- changes of the members: what is refused, in a group of one; more in
-- test/t/101_membership_add_remove.pl and the next ones
CREATE EXTENSION raft_pg;

-- joining
SELECT raft_start(join_to => 'port=1');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_start('b', '{"b": "port=1"}', join_to => 'port=1');
SELECT raft_start('b', cluster_name => 'accounts', join_to => 'port=1');
SELECT raft_start('b', conninfo => 'port=1');
SELECT raft_start('', join_to => 'port=1');
SELECT raft_start('b', join_to => 'port=1 password=secret');
\echo :LAST_ERROR_SQLSTATE
BEGIN;
SELECT raft_start('b', join_to => 'port=1');
ROLLBACK;
\echo :LAST_ERROR_SQLSTATE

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
SELECT raft_add_node('node2', 'port=1');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_set_members('{"node2": null}');
\echo :LAST_ERROR_SQLSTATE
SELECT raft_set_members('{}');
BEGIN;
SELECT raft_remove_node('node1');
ROLLBACK;
\echo :LAST_ERROR_SQLSTATE

-- what changes nothing
SELECT leader, term > 0 AS has_term FROM raft_transfer_leadership('node1');
SELECT raft_alter_node('node1');
SELECT raft_alter_node('node1', kind => 'voter');
SELECT raft_set_members('{"node1": null}');
SELECT node, node_id, kind, conninfo, is_leader, change FROM raft.members;
SELECT count(*) FROM raft.log WHERE kind = 'configuration';
SELECT change FROM raft_state();

DROP EXTENSION raft_pg;
