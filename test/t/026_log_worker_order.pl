# Guarantees that the host's processes must give to the algorithm, with an order of events that is
# forced by injection points: waiting messages are handled before an expired deadline, entries are
# sent as they are in the log, and only committed entries are applied.
#
# Not the README's set-up, because it steps through the messages of a single group, which other
# groups would disturb.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use RaftShorthand qw(log_of set);
use Test::More;

my $cluster = RaftCluster->new(proxy => 1);
my $leader  = $cluster->start;
my ($held, $other) = $cluster->others($leader);
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;

# --- a deadline has passed, and the leader's messages wait ---

$cluster->wait_same_state;

my $followed = follows($held);
$points{$held}->set('iteration', 'wait');
$points{$held}->wait_reached('iteration');
my $sent = sent_to($held);

# heartbeats are sent every 80 ms, so this takes longer than the longest election timeout, 2 x 400
# ms
$cluster->wait_until('heartbeats', sub { sent_to($held) > $sent + 20 });
$points{$held}->clear('iteration');
$cluster->propose($leader, 'after the hold');
$cluster->wait_applied($cluster->state($leader)->{last_index}, $held);
is(follows($held), $followed, 'a node that was held follows its leader as before');

# --- a leader that is cut off ---

# It must remain the leader for a while, and append one entry more than the others have.  They must not
# elect another while it is held.
set('election_timeout', '100s', $held, $other, $leader);
pass_iteration($_, 'iteration') foreach $held, $other, $leader;
$cluster->wait_until('replication', sub { replicating($leader) == 2 });
$cluster->proxy->cut([$leader], [ $held, $other ]);
set('election_timeout', '400ms', $held, $other);
my $first = $cluster->value($leader, q{SELECT index FROM raft_propose_async('lost 1'::text)});
my $next  = $cluster->wait_leader($held, $other);
$cluster->wait_until('their commit', sub { commit_is_last($held) && commit_is_last($other) });
set('election_timeout', '100s', $held, $other);
my $last = $cluster->state($next)->{last_index};

for my $i ($first + 1 .. $last + 1)
{
	$cluster->value($leader, qq{SELECT index FROM raft_propose_async('lost $i'::text)});
}

# The node worker tells a session its index before it publishes its state.
$cluster->wait_until('its state', sub { ($cluster->state($leader)->{last_index} // 0) > $last });
is($cluster->state($leader)->{last_index},
	$last + 1, 'the leader that was cut off has one entry more than the others');

pass_iteration($leader, 'applier_iteration');
is( $cluster->value(
		$leader, q{SELECT count(*) FROM commands WHERE convert_from(command, 'UTF8') LIKE 'lost%'}),
	0,
	'what is not committed is not applied');

# --- it is back, and leads again ---

$cluster->proxy->heal_all;
$cluster->wait_until(
	'its tail to be cut off',
	sub {
		my $state = $cluster->state($leader);
		($state->{last_index} // 0) == $last && ($state->{leader} // '') eq $next;
	});
set('election_timeout', '400ms', $leader);

# The other follower must not remember its leader, or it would refuse its vote.  So its worker fails
# at every iteration until the leader is gone; its election timeout is still long.
my ($follower) = $cluster->others($leader, $next);
$points{$follower}->set('iteration', 'fatal');
$points{$follower}->wait_reached('iteration');
$cluster->node($next)->stop('fast');
$points{$follower}->clear('iteration');
is($cluster->wait_leader($leader, $follower),
	$leader, 'a leader that was cut off leads again after its tail was replaced');
$cluster->wait_until('its first entry',
	sub { broken($follower) || ($cluster->state($leader)->{commit_index} // 0) > $last });
is(broken($follower), 0, 'the first entry that it sends is the one of its log');
$cluster->node($next)->start;
ok($cluster->on_leader(q{SELECT raft_propose('the end'::text)}), 'the group continues');
ok($cluster->wait_same_state,                                    'all nodes hold the same');

done_testing();

# Waits until the node worker or the applier has completed an iteration that began after this call.
sub pass_iteration
{
	my ($name, $point) = @_;

	# the second stop is reached after the iteration that was held by the first one
	foreach my $begin (1 .. 2)
	{
		$points{$name}->set($point, 'wait');
		$cluster->value($name, 'SELECT pg_reload_conf()');
		$points{$name}->wait_reached($point);
		$points{$name}->clear($point);
	}
	return;
}

sub follows
{
	my ($name) = @_;
	return scalar(() = log_of($name) =~ /LOG:  Raft node "$name" follows node/gi);
}

sub sent_to
{
	my ($name) = @_;
	return $cluster->value($leader,
		"SELECT sent_messages FROM pg_stat_raft_replication WHERE node = '$name'") // 0;
}

sub replicating
{
	my ($name) = @_;
	return $cluster->value($name,
		q{SELECT count(*) FROM pg_stat_raft_replication WHERE progress = 'replicate'}) // 0;
}

# Number of malformed messages.  An append is malformed if the terms of its entries decrease.
sub broken
{
	my ($name) = @_;
	return scalar(() = log_of($name) =~ /invalid message on the stream/g);
}

sub commit_is_last
{
	my ($name) = @_;
	my $state = $cluster->state($name);
	return ($state->{commit_index} // -1) == ($state->{last_index} // -2);
}
