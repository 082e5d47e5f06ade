# A COMMIT and the servers that it depends on: a subscription applies each transaction of its
# publisher once, a synchronous standby is waited for, and the wait for a majority ends.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDisk;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	spares   => ['publisher'],
	settings => {
		'raft_pg.election_timeout'    => '1s',
		'wal_level'                   => 'logical',
		'wal_retrieve_retry_interval' => '200ms' });
my $disk   = RaftDisk->new($cluster);
my $leader = $disk->start;

my $node      = $cluster->node($leader);
my $points    = RaftInjection->new($cluster, $leader);
my $publisher = $cluster->node('publisher');

$cluster->on_leader(
	'CREATE ROLE shop LOGIN; CREATE TABLE payment (id int); GRANT ALL ON payment TO shop');

sub wait_for_value
{
	my ($name, $sql, $wanted) = @_;
	return $cluster->wait_until("$sql = $wanted on $name",
		sub { ($cluster->value($name, $sql) // '') eq $wanted });
}

sub lead_again
{
	return $cluster->wait_until(
		"$leader to lead",
		sub {
			my $now = $cluster->wait_leader;
			$cluster->value($now, "SELECT raft_transfer_leadership('$leader')") if $now ne $leader;
			return $now eq $leader;
		});
}

# --- subscriptions ---

# Publishes one more row, and returns all rows of the group once that one has arrived.
sub rows_up_to
{
	my ($id) = @_;

	$publisher->safe_psql('postgres', "INSERT INTO payment VALUES ($id)");
	wait_for_value($leader, 'SELECT max(id) FROM payment', $id);
	return $cluster->value($leader, q{SELECT string_agg(id::text, ' ' ORDER BY id) FROM payment});
}

# Kills the leader when the group has committed the subscription's next transaction, but this server
# has not.  Starts it again once another node leads.
sub crash_before_commit_record
{
	$points->kill_server('commit_is_next');
	$points->clear('commit_is_next');
	$cluster->wait_leader($cluster->others($leader));
	$cluster->start_again($leader);
	return;
}

$publisher->start;
$publisher->safe_psql('postgres',
	'CREATE TABLE payment AS SELECT 1 AS id; CREATE PUBLICATION payments FOR TABLE payment');
my $source = $publisher->connstr('postgres') =~ s/'/''/gr;

$points->set('commit_is_next', 'wait');
$node->safe_psql('postgres',
	"CREATE SUBSCRIPTION payments CONNECTION '$source' PUBLICATION payments WITH (disable_on_error)"
);
crash_before_commit_record();
lead_again();
is(rows_up_to(2), '1 2', 'the initial copy of a table is made once, across a crash');

wait_for_value($leader, 'SELECT srsubstate FROM pg_subscription_rel', 'r');
$points->set('commit_is_next', 'wait');
$publisher->safe_psql('postgres', 'INSERT INTO payment VALUES (3)');
my $offset = -s $node->logfile;
crash_before_commit_record();
$publisher->safe_psql('postgres', 'INSERT INTO payment VALUES (4)');
ok( $cluster->wait_until(
		'the worker to wait',
		sub {
			slurp_file($node->logfile, $offset) =~
			  /for subscription \d+" waits until this node leads/;
		}),
	'on a follower, the worker of a subscription waits');
lead_again();
is(rows_up_to(5), '1 2 3 4 5', 'a transaction of a subscription is applied once, across a crash');

# the worker ends before it knows the outcome, and the same leader goes on
my @followers = $cluster->others($leader);
$disk->stop($_) foreach @followers;
$publisher->safe_psql('postgres', 'INSERT INTO payment VALUES (6)');
my $worker = $cluster->wait_until(
	'the worker to commit',
	sub {
		$cluster->value($leader,
			q{SELECT pid FROM pg_stat_raft_sessions WHERE waiting_for = 'quorum'});
	});
kill 'TERM', $worker;
$cluster->wait_until('the worker to end', sub { !RaftCluster::alive($worker) });
$disk->go_on($_) foreach @followers;
like(rows_up_to(7), qr/ 5 6 7$/, 'and also if its worker ends during the commit');

$cluster->value($leader, 'SELECT raft_transfer_leadership()');
$cluster->catch_up;
$node->safe_psql('postgres', 'SELECT raft_repair()');
ok( wait_for_value($leader, 'SELECT subenabled FROM pg_subscription', 'f'),
	'a snapshot disables the subscriptions of its node, whose positions it may have passed');
$publisher->stop;
lead_again();

# --- synchronous standbys ---

$node->append_conf('pg_hba.conf',     'local replication all trust');
$node->append_conf('postgresql.conf', q{synchronous_standby_names = 'remote'});
$node->reload;
$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('remote');
$standby->init_from_backup($node, 'base', has_streaming => 1);

my $client =
  $cluster->client($leader, user => 'shop', options => '-c synchronous_commit=remote_apply');
$client->send_query('INSERT INTO payment VALUES (100)');
ok( $cluster->wait_until(
		'the COMMIT to wait or end',
		sub {
			$client->is_answered
			  || $cluster->value($leader,
				q{SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'});
		})
	  && !$client->is_answered,
	'COMMIT waits for a synchronous standby');
is( $cluster->value(
		$leader, 'INSERT INTO payment VALUES (101) RETURNING id',
		user    => 'shop',
		options => '-c synchronous_commit=local'),
	101,
	'it holds up no transaction that does not ask for the standby');
is( $cluster->value(
		$leader, q{SELECT count(*) FROM raft_check() WHERE object = 'synchronous_standby_names'}),
	2,
	'raft_check() names the members that would not wait');
$standby->start;
ok(!$client->answer->{error}, 'the COMMIT returns when the standby is there');
is($standby->safe_psql('postgres', 'SELECT count(*) FROM payment WHERE id = 100'),
	1, 'with remote_apply, the standby then shows the row');
$standby->stop;
$node->append_conf('postgresql.conf', q{synchronous_standby_names = ''});
$node->reload;

# --- the majority ---

# A leader ends its sessions when it steps down.  This one stays, since its followers answer.
$disk->stop($_) foreach @followers;
$client = $cluster->client($leader, user => 'shop', options => '-c raft_pg.wait_timeout=300ms');
my $error = $client->query('INSERT INTO payment VALUES (200)')->{error} // {};
like(
	"$error->{C} $error->{D}",
	qr/^08007 No majority has confirmed it within "raft_pg.wait_timeout"/,
	'a COMMIT that finds no majority ends with an unknown outcome');
$disk->go_on($_) foreach @followers;
$cluster->catch_up;
is($cluster->differences($leader), '', 'all nodes have the same rows');

# a terminated session would wait two election timeouts for its outcome, but none can come any more
$node->append_conf('postgresql.conf', q{raft_pg.election_timeout = '10min'});
$node->reload;
wait_for_value($leader, 'SHOW raft_pg.election_timeout', '10min');
$disk->stop($_) foreach @followers;
$client = $cluster->client($leader, user => 'shop', options => '-c raft_pg.wait_timeout=0');
$client->send_query('INSERT INTO payment VALUES (201)');
wait_for_value($leader, 'SELECT waiting_for FROM pg_stat_raft_sessions', 'quorum');
$node->stop('fast');
is($client->answer->{error}{C}, '08007', 'a shutdown does not wait for such a COMMIT');
$disk->go_on($_) foreach @followers;

done_testing();
