# What processes hand to each other in shared memory, each module by itself, against models in
# memory (test/unit/host).
#
# Not the README's set-up, because it needs only one server, and no group.

use strict;
use warnings;

use RaftModule;
use RaftInjection;
use Test::More;

my $module = RaftModule->new;

# the queue first, because the inbox is built on it
is($module->wrong('queue', seeds => 20, steps => 5000),
	'', 'the queue of proposals does what its model does');
is($module->wrong('inbox', seeds => 20, steps => 5000), '', 'the inbox does what its model does');
is($module->wrong('peers', seeds => 8,  steps => 4000),
	'', 'the peers are the members, whoever comes and goes');
is($module->wrong('proposals', seeds => 20, steps => 20000),
	'', 'whatever becomes of a command, its proposer is told the truth');
is($module->wrong('settle', table => 1, seeds => 10, steps => 2000),
	'', 'what is on disk is durable, and nothing else');

$module->value(
	q{CREATE FUNCTION hold(usual_us int, last_us int, sessions int) RETURNS bigint
	STRICT LANGUAGE c AS 'raft_pg', 'raft_test_pace'});
is($module->value('SELECT hold(2000, 2000, 8)'),
	1500, 'with a slow disk, a batch waits for clients for a part of a flush');
is($module->value('SELECT hold(900000, 900000, 8)'),
	50000, 'a batch never waits long for clients, however slow the disk is');
is($module->value('SELECT hold(2000, 2000, 1)'),  0, 'with one client, the leader does not delay a proposal to batch it');
is($module->value('SELECT hold(200, 900000, 8)'), 0, 'one long flush is no slow disk');

$module->value(
	q{CREATE FUNCTION is_autovacuum(int) RETURNS bool LANGUAGE c AS 'raft_pg', 'raft_test_is_autovacuum';
	CREATE TABLE crawling WITH (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1)
	  AS SELECT generate_series(1, 100000);
	ALTER SYSTEM SET autovacuum = on; ALTER SYSTEM SET autovacuum_naptime = 1; SELECT pg_reload_conf()}
);
ok( $module->{node}->poll_query_until(
		'postgres',
		q{SELECT bool_or(is_autovacuum(pid)) AND NOT is_autovacuum(pg_backend_pid())
		  FROM pg_stat_activity WHERE backend_type = 'autovacuum worker'}),
	"a process's flags tell an autovacuum worker from a session");

done_testing();
