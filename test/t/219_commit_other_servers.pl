# A COMMIT and the servers that it depends on: a synchronous standby is waited for, and the wait for
# a majority ends.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDisk;
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		'raft_pg.election_timeout'    => '1s',
		'wal_level'                   => 'logical',
		'wal_retrieve_retry_interval' => '200ms' });
my $disk   = RaftDisk->new($cluster);
my $leader = $disk->start;

my $node      = $cluster->node($leader);
my @followers = $cluster->others($leader);

$cluster->on_leader(
	'CREATE ROLE shop LOGIN; CREATE TABLE payment (id int); GRANT ALL ON payment TO shop');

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
	'an absent standby holds up no transaction that does not ask for it');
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
	"@$error{qw(V C D)}",
	qr/^FATAL 08007 No majority has confirmed it within "raft_pg.wait_timeout"/,
	'a COMMIT that finds no majority ends its session with an unknown outcome');
$disk->go_on($_) foreach @followers;
$cluster->catch_up;
is($cluster->differences($leader), '', 'all nodes have the same rows');

# a terminated session would wait two election timeouts for its outcome, but none can come any more
$node->append_conf('postgresql.conf', q{raft_pg.election_timeout = '10min'});
$node->reload;
$cluster->wait_for($leader, q{SELECT current_setting('raft_pg.election_timeout') = '10min'});
$disk->stop($_) foreach @followers;
$client = $cluster->client($leader, user => 'shop', options => '-c raft_pg.wait_timeout=0');
$client->send_query('INSERT INTO payment VALUES (201)');
$cluster->wait_for($leader, q{SELECT waiting_for = 'quorum' FROM pg_stat_raft_sessions});
$node->stop('fast');
is($client->answer->{error}{C}, '08007', 'a shutdown does not wait for such a COMMIT');
$disk->go_on($_) foreach @followers;

done_testing();
