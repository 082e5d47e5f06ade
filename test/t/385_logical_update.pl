# In a group of the last release, a slot that is made on the leader stays there.  Its consumer keeps working
# through the update, and only slots that are made after ALTER EXTENSION follow the leader.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftConsumer;
use RaftSlots;
use Test::More;

plan skip_all => 'the update from the last release needs a clone with the whole history'
  if !$ENV{RELEASED_BIN};

my $cluster = RaftSlots->new(settings => { 'raft_pg.replication_roles' => 'listed' });
my @all     = $cluster->names;

# Returns the ids that a slot streams to a role, up to this one.
sub streamed
{
	my ($name, $slot, $last, @options) = @_;
	my $consumer = RaftConsumer->new($cluster, $name, @options);
	my $outcome  = $consumer->start($slot);
	my @ids;

	while ($outcome eq 'ok' && (my (undef, $body) = $consumer->receive))
	{
		push @ids, $body =~ /INSERT: id\[integer\]:(\d+)/;
		last if @ids && $ids[-1] == $last;
	}
	$consumer->stop if $outcome eq 'ok';
	$consumer->close;
	return "$outcome @ids";
}

sub sees_positions { return $cluster->value($_[0], q{SELECT pg_current_wal_lsn() > '40000/0'}); }

$cluster->node($_)->{_install_path} = dirname($ENV{RELEASED_BIN}) foreach @all;
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

$cluster->define('CREATE ROLE listed LOGIN REPLICATION');
$cluster->create_slot('released');
RaftConsumer->new($cluster, $leader, user => 'listed')
  ->run('CREATE_REPLICATION_SLOT shared LOGICAL test_decoding');
$cluster->insert(1);
foreach my $node (map { $cluster->node($_) } @all)
{
	$node->stop('fast');
	$node->{_install_path} = undef;
	$node->start;
	$cluster->settle;
}
$cluster->lead($leader);

$cluster->create_slot('in_sql');
RaftConsumer->new($cluster, $leader)->run('CREATE_REPLICATION_SLOT early LOGICAL test_decoding');
is( $cluster->value($leader, 'SELECT array_agg(name) FROM raft.failover_slots')
	  . sees_positions($leader),
	'{shared}f',
	'until the update, only replication roles have failover slots and positions');

$cluster->client($leader, dbname => $_)->run('ALTER EXTENSION raft_pg UPDATE')
  foreach qw(postgres app);
$cluster->create_slot('updated');
$cluster->insert(2);
is(sees_positions($leader), 't', 'after the update, a superuser sees positions');
$cluster->becomes(\@all,
	'SELECT count(*) FROM pg_ls_waldir() WHERE name = pg_walfile_name(pg_current_wal_lsn())',
	1, "after the update, pg_walfile_name() finds each server's current file");
is(streamed($leader, 'released', 2), 'ok 1 2',
	'a slot of the last release streams from the leader');

$cluster->lead($follower);
$cluster->insert(3);
is(streamed($leader, 'released', 3),
	'ok 1 2 3', 'a slot of the last release streams from a follower');
is(streamed($leader, 'shared', 3, user => 'listed'),
	'ok 1 2 3', 'a replication role is still relayed to its failover slot');
is(streamed($follower, 'updated', 3), 'ok 2 3', 'a slot from after the update follows the leader');
is($cluster->differences($follower),  '',       'no node differs after the update');

done_testing();
