# A persisting condition does not fill the server log: it is logged once when it begins, once when
# it ends, and in between at growing intervals.  The test counts lines per attempt, not per time.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDirectory;
use Test::More;

my $cluster = RaftCluster->new(settings => { 'log_min_messages' => 'warning' });
my $leader  = $cluster->start;
my ($stopped, $other) = $cluster->others($leader);
my %from;

# mark() remembers the current end of each server's log; lines() finds matching lines after it.
sub mark
{
	$from{$_} = -s $cluster->node($_)->logfile foreach $cluster->names;
	return;
}

sub lines
{
	my ($name, $pattern) = @_;
	return grep { /$pattern/ } split /\n/, slurp_file($cluster->node($name)->logfile, $from{$name});
}

sub few
{
	my ($name, $pattern, $most, $what) = @_;
	my @lines = lines($name, $pattern);

	cmp_ok(scalar @lines, '<=', $most, $what) or diag(join "\n", @lines);
	cmp_ok(scalar @lines, '>',  0,     "at least one line is logged: $what");
	return;
}

# Matches all lines of an error report.
my $of_error = qr/ (?:ERROR|FATAL|DETAIL|HINT|STATEMENT|CONTEXT|QUERY): /;

# Waits for failed attempts of one node to connect to another, which are distinguished by their
# times.
sub wait_failures
{
	my ($name, $peer, $n) = @_;
	my %times;

	return $cluster->wait_until(
		"$n failed attempts of $name to reach $peer",
		sub {
			my $time = $cluster->value(
				$name,
				"SELECT last_error_time FROM pg_stat_raft_replication
				WHERE node = '$peer' AND link <> 'streaming'"
			);
			$times{$time} = 1 if defined $time;
			return keys %times >= $n;
		});
}

# Requests a stream like a node worker, but with arguments that match no node.
sub ask_for_stream
{
	my ($name, %options) = @_;
	my $client    = $cluster->client($name, %options);
	my $arguments = $cluster->value(
		$name,
		q{SELECT string_agg('NULL', ', ')
		FROM generate_series(1, (SELECT pronargs FROM pg_proc WHERE oid = 'raft.stream'::regproc))}
	);
	my $refused = 0;

	foreach (1 .. 30)
	{
		$refused++ if $client->query("CALL raft.stream($arguments)")->{error};
	}
	$client->close;
	return $refused;
}

# --- a planned stop ---

mark();
$cluster->node($stopped)->safe_psql('postgres', 'SELECT raft_stop()');
ok(wait_failures($leader, $stopped, 6),
	'a member is stopped: the others try to reach it again and again');
is(ask_for_stream($stopped), 30, 'a stopped member refuses every stream');
few($stopped, $of_error, 20, 'a stopped member logs only a few lines about refused streams');
few($leader, qr/Raft node "$stopped"/, 3,
	'the leader logs only a few lines about a stopped member');
like(
	(lines($leader, qr/Raft node "$stopped"/))[-1] // '',
	qr/\(database "postgres"\)$/,
	"a worker's messages name its database");

mark();
$cluster->node($stopped)->safe_psql('postgres', 'SELECT raft_start()');
ok($cluster->wait_leader, 'the group has a leader after the stopped member is started again');
$cluster->eventually('the log says that the trouble is over',
	sub { lines($leader, qr/stream to Raft node "$stopped" is open/) });

# --- a role that does not have a privilege ---

$cluster->define(
	q{
	CREATE ROLE plain LOGIN;
	GRANT USAGE ON SCHEMA raft TO plain;
	GRANT EXECUTE ON PROCEDURE raft.stream TO plain});
mark();
is(ask_for_stream($other, user => 'plain'),
	30, 'a role that may not open streams is refused every time');
few($other, $of_error, 4, 'the repeated refusal of a role is logged only a few times');

# --- an applier that cannot proceed ---

mark();
$cluster->break_apply($other);
$cluster->propose($leader, 'with a broken function');
$cluster->eventually('an applier fails again and again',
	sub { ($cluster->value($other, 'SELECT apply_retries FROM pg_stat_raft') // 0) >= 6 });
few($other, $of_error, 6, 'the repeated failure of an applier is logged only a few times');
$cluster->fix_apply($other);
ok($cluster->wait_same_state,                 'an applier that has failed repeatedly continues');
ok(lines($other, qr/LOG: .*applier resumed/), 'the server log says that the applier has resumed');

# --- a member that is refused ---

mark();
RaftDirectory::change_encoding($cluster, $stopped);
ok(wait_failures($stopped, $leader, 6),
	'a member with another encoding tries to reach the others again and again');
few($leader, qr/ (?:ERROR|FATAL): /,
	4, 'the members log only a few errors about one with another encoding');
few($stopped, qr/Raft node "$leader"/, 4, 'a member with another encoding logs only a few errors');

done_testing();
