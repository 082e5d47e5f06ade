# What processes hand to each other in shared memory, each module by itself, against models in
# memory (test/unit/host).

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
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
is($module->value('SELECT hold(900000, 900000, 8)'), 50000, 'but never for long');
is($module->value('SELECT hold(2000, 2000, 1)'),     0,     'and not for a single client');
is($module->value('SELECT hold(200, 900000, 8)'),    0,     'one long flush is no slow disk');

done_testing();
