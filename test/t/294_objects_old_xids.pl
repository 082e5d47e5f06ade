# Followers keep up with the leader's transaction ids also if the last entry, or the oldest row, is
# billions of transactions old, and tell a member that is billions behind from one that is ahead.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftShorthand qw(run log_of everywhere);
use RaftXids      qw(skip_on next_xid);
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => { autovacuum_freeze_max_age => 2_000_000_000 });
my @servers = $cluster->names;
$cluster->start;
$cluster->lead('a');
run('a', 'CREATE DATABASE idle');
$cluster->settle;
run('a', 'CREATE TABLE outbox (id xid8 DEFAULT pg_current_xact_id())', $_)
  foreach qw(postgres idle);
$cluster->catch_up;

# Lets all counters jump.  Stopped nodes do not try to follow each other meanwhile.
sub skip_everywhere
{
	my ($n) = @_;

	run($_, 'SELECT raft_stop()') foreach @servers;
	skip_on($_, xids => $n) foreach @servers;
	run($_, 'SELECT raft_start()') foreach @servers;
	$cluster->lead('a');
	return;
}

sub freeze
{
	my (@names) = @_;

	foreach my $name (@names)
	{
		run($name, 'SET raft_pg.local_writes = on; VACUUM FREEZE', $_)
		  foreach qw(postgres idle template0 template1);
	}
	return;
}

# Writes a row with an id that the followers have to reach, and says whether all have.
sub follows_in
{
	my ($database) = @_;

	skip_on('a', xids => 2_000_000);
	run('a', 'TRUNCATE outbox; INSERT INTO outbox DEFAULT VALUES', $database);
	return $cluster->in_database($database => sub {
			everywhere('SELECT xmin::text::bigint >= id::xid::text::bigint FROM outbox');
		});
}

skip_everywhere(1_600_000_000);
is(follows_in('postgres'), 't', 'followers keep up until autovacuum_freeze_max_age is reached');

run($_, 'SET raft_pg.local_writes = on; ALTER DATABASE template0 ALLOW_CONNECTIONS true')
  foreach @servers;
freeze(@servers);
skip_everywhere(1_000_000_000);
$cluster->node('b')->restart;
$cluster->lead('b');
$cluster->lead('a');
is(follows_in('idle'), 't', 'they keep up in a database that was idle for 2^31 transactions');
unlike(log_of($_), qr/using up \d+|could not catch up/, "$_ does not take its old id for a new one")
  foreach @servers;

# --- a member returns so far behind that it seems to be ahead ---

my $stop = RaftInjection->new($cluster, 'c');

freeze(@servers);
skip_everywhere(1_800_000_000);    # to the beginning of the next epoch
follows_in($_) foreach qw(postgres idle);
$cluster->node('c')->stop;
foreach my $n (1, 2)
{
	freeze(qw(a b));
	skip_on($_, xids => 1_200_000_000) foreach qw(b a);
}
freeze('b');
run('a', 'INSERT INTO outbox DEFAULT VALUES', 'idle');
$stop->set('xids_step', 'wait');
$cluster->start_again('c');
$stop->wait_reached('xids_step');

# The members compare their counters once a second.
my $before = next_xid('b');
sleep 5;
cmp_ok(next_xid('b') - $before, '<', 40_000_000, 'no member runs after one that is behind');
$cluster->crash('c');

done_testing();
