# Transactions that are too large for one entry of the log commit like others.  If one fails between
# its chunks, then it has had no effect, and they are released.  324_size_log.pl has the limits.
# The long form has larger transactions, and crashes the leader at more steps of a commit.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $long     = $ENV{RAFT_LONG};
my $hundreds = $long ? 30 : 5;
my $cluster  = RaftCluster->new(
	reuse_sessions => 1,
	settings       => {
		'raft_pg.max_command_size' => '64kB',
		'raft_pg.max_log_size'     => '16MB' });
my $leader = $cluster->start;
my %points = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my $serial = 0;

$cluster->on_leader(
	'CREATE TABLE item (id int, number int, text text, PRIMARY KEY (id, number)); CREATE TABLE filled (LIKE item INCLUDING ALL)'
);
$cluster->catch_up;

# 100 rows with 1000 bytes each, and a little more
sub rows
{
	my ($id, $hundreds) = @_;
	return "SELECT $id, n, repeat('x', 1000) FROM generate_series(1, ${hundreds}00) n";
}

# Waits until all nodes have applied the same; returns how many rows each of them has, once no
# chunks are open.
sub found
{
	my ($id) = @_;
	my $after = -++$serial;
	my %found;

	$cluster->wait_until(
		'a later transaction',
		sub {
			defined $cluster->value($cluster->wait_leader,
				"INSERT INTO item VALUES ($after, 0) RETURNING id");
		});
	foreach my $name ($cluster->names)
	{
		$cluster->wait_for($name, "SELECT 1 FROM item WHERE id = $after")
		  or return "$name is behind";
		$cluster->wait_until("no chunks on $name",
			sub { $cluster->value($name, 'SELECT oldest_chunk FROM raft.applied') eq '0' })
		  or return "chunks remain on $name";
		$found{ $cluster->value($name, "SELECT count(*) FROM item WHERE id = $id") } = 1;
	}
	return join ' or ', sort keys %found;
}

# Begins a transaction that stops at this point of its commit.
sub begin
{
	my ($point, %options) = @_;
	my $id = ++$serial;

	$leader = $cluster->wait_leader;
	my $client = $cluster->client($leader);
	my $pid    = $client->value('SELECT pg_backend_pid()');
	$points{$leader}->set($point, $options{action} // 'wait');
	$client->send_query("INSERT INTO item " . rows($id, 3));
	$points{$leader}->wait_reached($point) if !$options{action};
	return ($client, $id, $pid);
}

# --- they commit ---

foreach my $level ('READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE')
{
	my $client = $cluster->client($leader, timeout => 100);

	$client->value($_)
	  foreach "BEGIN ISOLATION LEVEL $level", 'SELECT count(*) FROM item',
	  'INSERT INTO item ' . rows(++$serial, $hundreds);
	is($client->query('COMMIT')->{error}{M},
		undef, "a $level transaction of ${hundreds}00 kB commits");
	is(found($serial), 100 * $hundreds, "every node has the rows of a large $level transaction");
}
my $client = $cluster->client($leader);
$client->query($_) foreach 'ALTER TABLE filled SET UNLOGGED', 'INSERT INTO filled ' . rows(1, 30);
is($client->query('ALTER TABLE filled SET LOGGED')->{error}{M},
	undef, 'a large table can become logged');
is($client->query(q{UPDATE filled SET text = text || 'y'})->{error}{M},
	undef, 'a large table can be changed as a whole');
found(0);
is($cluster->differences($leader), '', 'all tables are equal after large transactions');

# --- between the chunks ---

foreach my $how (qw(cancel terminate))
{
	my ($client, $id, $pid) = begin('chunk_placed');

	$cluster->value($leader, "SELECT pg_${how}_backend($pid)");
	$points{$leader}->clear('chunk_placed');
	is( $client->answer->{error}{C},
		$how eq 'cancel' ? '57014' : '57P01',
		"pg_${how}_backend() between the chunks causes an ordinary error");
	is(found($id), 0, "nothing remains after pg_${how}_backend() between the chunks");
}

($client, my $id) = begin('chunk_placed');
$cluster->value($leader, 'SELECT raft_stop()');
$points{$leader}->clear('chunk_placed');
like($client->answer->{error}{C},
	qr/^(?:40001|55000|57P03)$/, 'a transaction fails if Raft is stopped between its chunks');
$cluster->start_groups($leader);
is(found($id), 0, 'nothing remains of a large transaction that has failed');

($client, $id) = begin('chunk_placed');
$cluster->value($leader, q{SELECT raft_transfer_leadership()});
$cluster->wait_until('another leader', sub { $cluster->wait_leader ne $leader });
$points{$leader}->clear('chunk_placed');
like($client->answer->{error}{C},
	qr/^(?:40001|25006)$/, 'a transaction fails if the leader changes between its chunks');
is(found($id), 0, 'nothing remains of a large transaction whose leader changes between its chunks');

# --- crashes, and a session that cannot finish ---

foreach my $point (qw(chunk_placed placed commit_is_next),
	$long ? qw(chunks_sent commit_pending visible) : ())
{
	my ($client, $id) = begin($point);

	$cluster->crash($leader);
	$points{$leader}->clear($point);
	$cluster->start_again($leader);
	$cluster->start_groups($leader);
	$client->close;
	like(
		found($id),
		$point =~ /^chunk/ ? qr/^0$/ : qr/^(?:0|300)$/,
		"the leader crashes at \"$point\": all or nothing on all nodes");
}

($client, $id) = begin('commit_is_next', action => 'error');
is(RaftClient::ended_with($client->answer),
	'08007', 'the outcome is unknown if a session fails after its last chunk was committed');
$points{$leader}->clear('commit_is_next');
is(found($id), 300, 'the applier executes a large transaction whose session has failed');

$leader = $cluster->wait_leader;
is($cluster->differences($leader),
	'', 'all tables are equal after large transactions have met faults');

done_testing();
