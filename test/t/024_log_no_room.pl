# A log that is completely full, or contains entries of the maximum number of terms: no node starts
# an election, since there would be no room for a new leader's first entry.  No worker exits, and
# the server log and the views report the condition until entries can be dropped.
#
# Needs a real file system: test/run does not put its servers into memory.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use RaftShorthand qw(log_of);
use Test::More;

my $cluster = RaftCluster->new(
	settings => { 'raft_pg.max_log_size' => '1MB', 'raft_pg.max_command_size' => '64kB' });
$cluster->start;

# Two logs must be full at the same entry.  That of the first member is a little longer than the
# others, which begin after a snapshot of it.
my ($away, $leader, $other) = qw(a b c);
$cluster->value($leader, "SELECT raft_transfer_leadership('$leader')");
$cluster->catch_up;
my $stop = { map { $_ => RaftInjection->new($cluster, $_) } $cluster->names };
my $client;

sub error_of { my ($name) = @_; return $cluster->state($name)->{reason} // ''; }

# Entries stay in the log until they are applied: keeps these nodes from that.
sub block_appliers
{
	$cluster->hold_appliers(@_);
	$cluster->client($leader)->query("SELECT raft_propose_async('waits'::text)");
	return;
}

# --- no term is left (this build has room for 16) ---

$cluster->hold_appliers;    # the first call needs all members
ok($cluster->kill9($away), 'a member goes away');
block_appliers($leader, $other);
my $elections = 0;
while (error_of($leader) !~ /entries of so many terms/ && $elections++ < 40)
{
	# do not kill the worker, because the launcher would restart it after growing delays
	$cluster->node($leader)->safe_psql('postgres', 'SELECT raft_stop()');
	$cluster->start_groups($leader);
	$leader = $cluster->wait_leader($leader, $other);
	($other) = $cluster->others($leader, $away);
}
like(
	error_of($leader),
	qr/entries of so many terms/,
	"after $elections elections no other can be won: the leader says so");
like(
	log_of($leader),
	qr/WARNING:  the Raft log contains entries of so many terms/,
	'the server log warns that the Raft log has entries of too many terms');
$cluster->release_appliers($leader, $other);
ok($cluster->propose($leader, 'as ever'),
	'a leader takes commands although its log has no room for a successor');
$cluster->start_again($away);
$cluster->eventually(
	'entries of many terms are dropped once they are applied',
	sub {
		!grep { error_of($_) ne '' } $cluster->names;
	});
like(
	log_of($leader),
	qr/LOG:  Raft log has room for another leader again/,
	'the server log says that there is room for another leader again');
ok($cluster->wait_same_state, 'all three nodes have the same rows');

# --- no byte is left ---

ok($cluster->kill9($away), 'a member goes away again');
$client = $cluster->client($leader);
block_appliers($leader, $other);

# It would take a thousand elections to fill the reserve.  Disable it, so that commands can fill the
# log.
$_->set('no_reserve', 'on') foreach values %$stop;
foreach my $size (40000, 1000, 0)
{
	my $result;
	do
	{
		$result =
		  $client->query("SELECT raft_propose_async(convert_to(repeat('x', $size), 'UTF8'))");
	} while (!$result->{error} && !$result->{lost});
	is($result->{error}{C}, '53400', "the log is full for commands of $size bytes");
}
foreach my $name ($leader, $other)
{
	$cluster->eventually(
		"raft_state() on $name says that no leader's first entry has room",
		sub { error_of($name) =~ /no room for the first entry of another leader/ });
	my $warnings = () = log_of($name) =~ /WARNING:  the Raft log has no room for the first entry/g;
	is($warnings, 1, "$name warns once in its server log that it has no room");
	like(
		log_of($name),
		qr/cannot become leader until entries are dropped\.  Node "$name" itself has not applied the entries/,
		'the warning about a shortage of room gives the reason');
}
is($cluster->state($leader)->{role},
	'leader', 'a leader keeps leading although its log has no room for a successor');

# When its node worker is restarted it is a follower without a leader, and must not start an
# election.
my $term = $cluster->state($leader)->{term};
my $pid  = $cluster->worker($leader, 'node');
kill 'TERM', $pid;
$cluster->eventually(
	'the worker of the leader is started again',
	sub {
		my $new        = $cluster->worker($leader, 'node');
		my $iterations = $cluster->value($leader, 'SELECT iterations FROM pg_stat_raft') // 0;
		return $new && $new != $pid && $iterations > 0;
	});
my %workers = map { $_ => $cluster->worker($_, 'node') } $leader, $other;

# This would succeed if there could be an election.
is( $cluster->client($leader)->query(
		"SELECT raft_propose('a group whose logs have no room elects no leader'::text, '5 s')")
	  ->{error}{C},
	'57P03',
	'a group whose logs have no room elects no leader');
foreach my $name ($leader, $other)
{
	is($cluster->state($name)->{term}, $term, "$name does not campaign while its log has no room");
	$cluster->eventually(
		"the node worker of $name survives the shortage of room",
		sub { ($cluster->worker($name, 'node') // 0) == $workers{$name} });
	unlike(
		log_of($name),
		qr/FATAL:  \d+ bytes do not fit/,
		"no worker of $name has ended for want of room");
	like(
		error_of($name),
		qr/no room for the first entry/,
		"the state of $name says that a new leader's first entry has no room");
}

$cluster->release_appliers($leader, $other);
ok($cluster->wait_leader($leader, $other),
	'a leader is elected again once entries are applied and dropped');

done_testing();
