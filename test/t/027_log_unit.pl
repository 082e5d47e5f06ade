# src/server/log by itself, against a model in memory (test/unit/host).  The long form has more
# seeds.
#
# Not the README's set-up, because it needs only one server, and no group.

use strict;
use warnings;

use RaftModule;
use RaftInjection;
use Test::More;

my $module = RaftModule->new;

is($module->wrong('log', table => 1, seeds => 20, steps => 3000),
	'', 'the log does what its model does');
is($module->wrong('log_damage', table => 1, seeds => $ENV{RAFT_LONG} ? 20 : 10, steps => 300),
	'', 'a damaged log is read whole or with an error');
is($module->wrong('log_starts', table => 1, seeds => 10, steps => 5),
	'', 'a full history of starts drops the oldest, but keeps the last that a peer has seen');

done_testing();
