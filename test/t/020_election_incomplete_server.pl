# The leadership does not settle on a server whose reconciler hangs, nor on one that does not have a database.

use strict;
use warnings;

use RaftDatabases;
use RaftStalls;
use Test::More;

my $cluster = RaftDatabases->new(nodes => [qw(a b c d)]);
my $leader  = $cluster->start;
my $stalls  = RaftStalls->new($cluster);
my ($one)   = $cluster->others($leader);

$stalls->strike($one, 'postgres', 'raft_pg reconciler', 'stall');
$cluster->value($leader, "SELECT raft_transfer_leadership('$one')");
$cluster->eventually(
	'a leader whose reconciler hangs transfers the leadership',
	sub {
		grep {
			$cluster->value(
				$_, 'SELECT raft_is_leader() OR NULL',
				user   => 'shopper',
				dbname => 'postgres')
		} $cluster->names;
	}) or die;
$stalls->end;

$cluster->settle;
$leader = $cluster->leader;
($one) = $cluster->others($leader);
$cluster->outcome($one, 'CREATE DATABASE twin', options => '-c raft_pg.local_databases=on');
$cluster->configure([$one], priority => 200);
is($cluster->outcome($leader, 'CREATE DATABASE twin'),
	'ok', 'the preferred server cannot join a database');
$stalls->strike($leader, 'twin', 'raft_pg node', 'stop');
my $successor = $cluster->wait_until('a successor',
	sub { my $now = $stalls->await_writes; $now ne $leader && $now });
ok($successor && $successor ne $one, 'the groups go to a server that has all databases');
$stalls->end;

done_testing();
