# A leader transfers the leadership if its postmaster hangs or cannot fork, or if it assigns no transaction ids.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftPreload;
use Test::More;

my $library = RaftPreload::compile_module('wraparound');

# The limits that this library sets are not the true ones, so any VACUUM would lift them.
my $cluster = RaftCluster->new(settings =>
	  { 'raft_pg.election_timeout' => '2s', log_connections => 'on', autovacuum => 'off' });
my $first = $cluster->start;

sub postmaster { my ($name) = @_; return $cluster->node($name)->{_pid}; }

sub last_reason
{
	my ($name) = @_;
	return $cluster->value($name,
		q{SELECT reason FROM pg_stat_raft_history WHERE event = 'transfer' ORDER BY event_time DESC LIMIT 1}
	);
}

# Returns the one of these nodes that takes over.
sub successor
{
	my (@names) = @_;
	return $cluster->wait_until(
		"one of @names to lead",
		sub {
			(grep { ($cluster->value($_, 'SELECT raft_is_leader()') // '') eq 't' } @names)[0];
		});
}

$cluster->on_leader(
	qq{CREATE TABLE item AS SELECT 1 AS id;
	CREATE FUNCTION stop_xids() RETURNS void LANGUAGE c AS '$library';
	CREATE FUNCTION leave_multixacts(integer) RETURNS void LANGUAGE c AS '$library'});
$cluster->catch_up;

# --- the postmaster hangs ---

kill 'STOP', postmaster($first);
my $second = successor($cluster->others($first));
my $found  = $cluster->value($second // ($cluster->others($first))[0],
	qq{SELECT problem || ': ' || detail FROM raft_check() WHERE node = '$first'});
kill 'CONT', postmaster($first);
ok($second, 'a leader whose postmaster hangs transfers the leadership') or BAIL_OUT('no successor');
like(
	$found,
	qr/^unavailable: .*its server does not answer/,
	'raft_check() tells a hanging postmaster from a member that is down');
is( last_reason($first),
	qq{leader "$first" cannot serve clients: the postmaster does not answer},
	'pg_stat_raft_history gives a hanging postmaster as the reason of a transfer');

# --- it cannot fork ---

my ($third)     = $cluster->others($first, $second);
my @prlimit     = ('prlimit', '--pid', postmaster($second));
my ($processes) = run_command([ @prlimit, qw(--nproc --raw --noheadings --output SOFT) ]);

system_or_bail(@prlimit, '--nproc=1:');
my $next = successor($first, $third);
system_or_bail(@prlimit, "--nproc=$processes:");
is( last_reason($second),
	qq{leader "$second" cannot serve clients: the postmaster cannot fork new processes},
	'a leader that cannot fork transfers the leadership');

# --- wraparound ---

ok( $cluster->on_leader('INSERT INTO item VALUES (2)', $next),
	'clients write on the successor of a leader that cannot fork');
$cluster->value($next, 'SELECT stop_xids()');
is($cluster->client($next)->query('INSERT INTO item VALUES (3)')->{error}{C},
	'54000', 'a leader at the stop limit refuses writes');
my $last = successor($cluster->others($next));
like(
	last_reason($next),
	qr/assigns no transaction IDs/,
	'a leader that assigns no transaction ids transfers the leadership');
$cluster->node($next)->wait_for_log(qr/(could not note the progress|FATAL).*wraparound/);
ok( !$cluster->node($next)->log_contains(qr/FATAL.*wraparound/),
	'a server that assigns no transaction ids keeps its streams');

# The server's own refusal shows that the node has computed its private limit correctly.
my $client = $cluster->client($last);
my $lock =
  'BEGIN; SELECT FROM item WHERE id = 1 FOR SHARE; SAVEPOINT s; UPDATE item SET id = 1 WHERE id = 1';

$client->query('SELECT leave_multixacts(1)');
is($client->query($lock)->{error}, undef, 'the last multixact before the limit can be created');
$client->query('ROLLBACK');
is($client->query($lock)->{error}{C}, '54000', 'PostgreSQL refuses a multixact beyond the limit');
ok($cluster->wait_for($last, q{SELECT reason ~ 'assigns no MultiXactIds' FROM raft_state()}),
	'raft_state() reports a server that assigns no multixacts');

# --- the server log ---

my $log    = slurp_file($cluster->node($third)->logfile);
my %silent = map { $_ => 1 } $log =~ /\[(\d+)\].* connection received: /g;

ok(%silent, 'the connections of clients are logged');
delete @silent{ $log =~ /\[(\d+)\].*(?: connection authorized: |FATAL: )/g };
cmp_ok(keys %silent, '<', 3, 'the connections of the probes are not logged');

done_testing();
