# After a shutdown of the leader, the groups go to a server that can lead them all at once, although
# another one has a higher priority, and is not yet known as unhealthy.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use Test::More;

my $cluster  = RaftDatabases->new(database => 'postgres');
my $appliers = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'};

$cluster->start;
my %main_applier = map { $_ => $cluster->value($_, $appliers) } $cluster->names;
$cluster->on_leader('CREATE DATABASE shop');
$cluster->settle;

# An interim leader waits for a number of heartbeat intervals.
$cluster->configure([ $cluster->names ], election_timeout => '10s', heartbeat_interval => '750ms');
$cluster->settle;
my $first = $cluster->leader;
my ($unready, $ready) = $cluster->others($first);
my $inject = RaftInjection->new($cluster, $unready);

# Shuts a server down, and returns the first other one that admits writers to postgres.
sub successor_of
{
	my ($name) = @_;

	$cluster->node($name)->stop;
	return $cluster->wait_until(
		'a successor',
		sub {
			(grep { ($cluster->value($_, 'SHOW in_hot_standby') // '') eq 'off' }
				  $cluster->others($name))[0];
		});
}

sub catch_up
{
	my ($name, @databases) = @_;

	$cluster->wait_for($name, 'SELECT raft_barrier()', dbname => $_) foreach @databases;
	return;
}

$cluster->configure([$unready], priority => 200);
catch_up($_, 'shop') foreach $unready, $ready;
$inject->set('committing',
	'wait ' . $cluster->value($unready, "$appliers AND pid <> $main_applier{$unready}"));
$cluster->write_row($first, 'shop');
$inject->wait_reached('committing');
is(successor_of($first), $ready, 'a server with a backlog in one database does not succeed') or die;
$cluster->eventually('the database with the backlog takes writes on the successor',
	sub { $cluster->write_row($ready, 'shop') });
$inject->clear('committing');

$cluster->start_again($first);
catch_up($first, qw(postgres shop));
$cluster->halt($unready);
$cluster->on_leader('CREATE DATABASE wiki', $first, $ready);
$inject->set('database_label_creating', 'error');
$cluster->start_again($unready);
catch_up($unready, qw(postgres shop));
catch_up($first,   'wiki');
is(successor_of($ready), $first, 'a server that does not have a database does not succeed');

done_testing();
