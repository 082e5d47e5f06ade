# An allocation fails somewhere in the node worker, in the applier, or in a session that proposes:
# the process reports it, and the group continues by itself, without a loss.  "make check-long"
# tries many more allocations.

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use RaftInjection;
use Test::More;

# Which allocation fails, counted from the injection point.
my @few = (1, 2, 5, 17, 60, 150);
my %fail =
  $ENV{RAFT_LONG}
  ? (
	applier_iteration => [ 1 .. 400 ],
	committing        => [ 1 .. 20 ],
	queued            => [ 1 .. 40 ],
	iteration         => [ 1 .. 15 ],
	opening           => [ map { 4 * $_ } 1 .. 40 ])
  : (
	applier_iteration => [ @few, 400 ],
	queued            => [ 1,    4 ],
	iteration         => [ 1,    10 ],
	opening           => [ 5,    60 ]);

my $cluster = RaftCluster->new;
$cluster->start;
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my $load   = RaftLoad->start($cluster, clients => 3);

$load->wait_progress(20);

# The node worker comes back after a pause, which grows with each failure unless an administrator
# starts the group.
sub fails
{
	my ($name, $point, $which) = @_;

	$points{$name}->set($point, "memory:$which");
	if ($point eq 'opening')
	{
		# a worker that ends makes way for one that begins
		$points{$name}->set('iteration', 'fatal');
		$points{$name}->wait_reached('iteration');
		$points{$name}->clear('iteration');
		$cluster->start_groups($name);
	}

	# The clients may all be on another server, so this session must make enough allocations.
	my $session = $cluster->client($name);
	my $times   = $point eq 'queued' ? $which : 1;
	$session->send_query(qq{SELECT raft_propose('one more'::text) FROM generate_series(1, $times)})
	  if $session;
	my $reached = $points{$name}->wait_reached($point);
	$cluster->start_groups($name) if $point eq 'iteration' || $point eq 'opening';
	return $reached && $load->wait_progress(3);
}

foreach my $point (sort keys %fail)
{
	my $good = 0;
	foreach my $which (@{ $fail{$point} })
	{
		my $leader = $cluster->wait_leader;
		my ($follower) = $cluster->others($leader);
		$good++ if fails($which % 2 || $point eq 'queued' ? $leader : $follower, $point, $which);
	}
	is( $good,
		scalar @{ $fail{$point} },
		"behind \"$point\": each allocation fails once, and the group continues");
}

# Without a hand on it, the last time.
my $leader = $cluster->wait_leader;
$points{$leader}->set('iteration', 'memory:3');
$points{$leader}->wait_reached('iteration');
ok($cluster->wait_leader, 'a node worker comes back by itself');

my $history = $load->stop;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
RaftLoad::check($cluster, $history);
foreach my $name ($cluster->names)
{
	my $workers = join ' ',
	  sort map { title($_) =~ /raft_pg (disk watcher|\w+)/ ? $1 : () }
	  RaftProcesses::children_of($cluster->node($name)->{_pid});
	is($workers, 'applier disk watcher flusher launcher node',
		"$name has each of its workers once");
}

done_testing();

sub title
{
	my ($pid) = @_;
	open my $file, '<', "/proc/$pid/cmdline" or return '';
	return <$file> // '';
}
