# raft_history says on every server which one has led when, and why that has changed.  It survives
# restarts, snapshots and raft_recover(), keeps only the newest rows, and never stops a node.

use strict;
use warnings;

use RaftManual;    # first, so that the password file of RaftDatabases counts
use RaftDatabases;
use RaftDisk;
use RaftInjection;
use RaftShorthand qw(run error log_of everywhere);
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres');
my $disk    = RaftDisk->new($cluster);
my $leader  = $disk->start;

my $rows    = q{SELECT string_agg(h::text, E'\n') FROM raft_history h};
my $changes = q{SELECT string_agg(node || ': ' || reason, E'\n') FROM raft_history};

# Waits until these servers (default: all) have one leader, and returns its history from a term on.
sub history_after
{
	my ($term, @names) = @_;

	$cluster->settle(@names);
	$leader = $cluster->leader;
	return $cluster->value($leader, "$changes WHERE term > $term") // '';
}

sub term { return $cluster->state($leader)->{term}; }

run($leader, 'CREATE DATABASE app');
$cluster->define(
	q{CREATE ROLE alice LOGIN; GRANT EXECUTE ON FUNCTION raft_transfer_leadership TO alice;
	CREATE ROLE monitor LOGIN IN ROLE pg_monitor});
like(
	history_after(0),
	qr/^(\w): node "\1" has started and found no leader/,
	'the history begins with the first leader');

# --- switchovers ---

my $term = term();
my ($next, $third) = $cluster->others($leader);

is(error($third, "SELECT raft_transfer_leadership('$next')", user => 'alice'),
	'', 'a role asks a follower for a switchover');
is( history_after($term),
	qq{$next: role "alice" called raft_transfer_leadership()},
	'the history names the role that has asked for a switchover');
like(
	log_of($next),
	qr/became leader in term \d+: role "alice" called/,
	'the server log of the new leader has the reason of a switchover');

my $old = $leader;

$term = term();
$cluster->node($old)->stop('fast');
like(
	history_after($term, $cluster->others($old)),
	qr/^\w: leader "$old" is stopping/,
	'the history says that the old leader was stopping');
$cluster->start_again($old);

history_after(0);
($old, $term) = ($leader, term());
kill 'TERM', $cluster->node($old)->{_pid};    # a smart shutdown, which waits for our sessions
like(
	history_after($term, $cluster->others($old)),
	qr/^\w: the leader's server is shutting down/,
	'the history gives a smart shutdown as the reason of a switchover');
$cluster->node($old)->stop('fast', fail_ok => 1);
$cluster->start_again($old);

# --- a failover ---

history_after(0);
($old, $term) = ($leader, term());
my $before = run($old, 'SELECT clock_timestamp()');

$cluster->crash($old);
like(
	history_after($term, $cluster->others($old)),
	qr/^\w: leader "$old" was silent for \d+ ms/,
	'the history says for how long a killed leader was silent');
like(
	join('', map { log_of($_) } $cluster->others($old)),
	qr/became leader in term \d+: leader "$old" was silent/,
	'the server log has the reason of a failover');

my ($query) = RaftManual::section('Choose the archive') =~ /^```sql\n(.*?)^```/ms;

is(run($leader, $query =~ s/'2027[^']*'/'$before'/r),
	$old, "the manual's query says which server led at a given time");

# --- durability ---

$cluster->empty($old);
$cluster->start_again($old);
$cluster->wait_members($cluster->names);
history_after(0);
like($cluster->value($old, $changes),
	qr/alice.*stopping.*silent/s, 'a server that is replaced gets the whole history');
unlike(everywhere($rows), qr/ <> /, 'all servers have the same history');

my $history = $cluster->value($leader, $changes);
$cluster->crash($cluster->names);
$disk->go_on($_) foreach $cluster->names;
$disk->run(sub { $cluster->start_again($cluster->names) });
like(history_after(0), qr/^\Q$history\E\n./, 'the history survives a crash of all servers');
is($cluster->differences($leader), '', 'raft_verify() finds the servers equal');

my ($follower) = $cluster->others($leader);

is(error($follower, 'TABLE raft_history', user => 'monitor'), '',
	'pg_monitor may read the history');
like(error($follower, 'TABLE raft_history', user => 'alice'),
	qr/^42501/, 'other roles may not read the history');

# --- a full disk ---

# Switches over until the follower's table needs another page, for which its disk has no room.
$disk->fill($follower);
$cluster->eventually(
	'a server whose disk is full leaves a row out of its history',
	sub {
		my ($other) = grep { $_ ne $follower } $cluster->others($leader);

		$leader = $cluster->lead($other);
		return log_of($follower) =~ /could not add term \d+ to raft_history/;
	});
ok($cluster->catch_up, 'a server whose disk is full still applies the first entry of a term');
$disk->go_on($follower);

# --- the limit ---

my $count = 'SELECT count(*) FROM raft_history';
my $n     = $cluster->value($leader, $count);
my $first = $cluster->value($leader, 'SELECT min(term) FROM raft_history');

RaftInjection->new($cluster, $leader)->set(short_history => 'on');
$old    = $leader;
$leader = $cluster->lead($follower);
$cluster->catch_up;
is($cluster->value($old, $count), $n, 'a history that is full does not grow');
is( $cluster->value(
		$old, "SELECT min(term) > $first AND max(term) = ${\ term()} FROM raft_history"),
	't',
	'a history that is full loses its oldest row');

# --- raft_recover() ---

$cluster->halt($cluster->others($leader));
run($leader, 'SELECT raft_recover(accept_loss => true)');
$cluster->wait_for($leader, 'SELECT raft_barrier()');
like(
	$cluster->value($leader, $changes),
	qr/^\Q$history\E\n.*^$leader: raft_recover\(\) was called on node "$leader"\z/ms,
	'raft_recover() keeps the history, and is added to it');

done_testing();
