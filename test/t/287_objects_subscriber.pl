# The task page on logical decoding, as printed: a plain server subscribes to all tables, and keeps the
# group's rows through switchovers, crashes and a snapshot.  So does one whose slot stays on a node.

use strict;
use warnings;

use List::Util qw(uniq);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftManual;
use Test::More;

my $cluster = RaftCluster->new(
	spares   => ['plain'],
	settings => {
		'wal_level'                   => 'replica',    # the page changes it
		'raft_pg.election_timeout'    => '1s',
		'wal_retrieve_retry_interval' => '200ms' });
my %places = ('the subscriber' => 'plain', 'the consumer' => 'plain');
my $tables = q{SELECT concat_ws(' / ',
	(SELECT string_agg(t::text, ' ' ORDER BY id) FROM item t),
	(SELECT string_agg(t::text, ' ' ORDER BY id) FROM review t))};

sub perform { return RaftManual::perform($cluster, @_, %places); }

# Returns what pg_recvlogical has read.
sub consumed { return slurp_file($RaftManual::installed =~ s/installed$/changes.txt/r); }

# A test: after some more transactions, the subscriber has the rows of the group.
sub keeps_up
{
	my ($name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->on_leader($_)
	  foreach q{INSERT INTO item (word) VALUES ('new')},
	  q{INSERT INTO review (item) SELECT max(id) FROM item},
	  q{UPDATE review SET stars = stars + 1};
	return $cluster->becomes(['plain'], $tables, $cluster->value($cluster->wait_leader, $tables),
		$name);
}

RaftManual::start($cluster);
$cluster->node('plain')->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$cluster->node('plain')->start;
$cluster->define(
	q{CREATE TABLE review (id serial PRIMARY KEY, item int REFERENCES item, stars int DEFAULT 0)});

perform('Prepare for logical decoding', steps => [1]);
$cluster->becomes(
	['a'], q{SELECT count(*) FROM raft_check() WHERE problem = 'pending restart'},
	3,     'all servers have the new wal_level in their files');
perform('Prepare for logical decoding', steps => [3]);    # restarts the servers
$cluster->make_leader('a');
$cluster->on_leader('SELECT raft_barrier()');
perform('Prepare for logical decoding', steps => [2]);
$cluster->catch_up;
is( $cluster->value(
		$_, q{SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_publication_tables}),
	'item review',
	"FOR ALL TABLES has none of schema raft on $_") foreach qw(a b);

perform('Subscribe from another server');
keeps_up('a plain server subscribes to all tables');
$cluster->becomes(['plain'], q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel},
	't', 'a plain subscriber ends its first copy');

perform('Read the changes with pg_recvlogical', steps => [ 1, 2 ]);
$cluster->catch_up;
perform('Read the changes with pg_recvlogical', steps => [3]);
like(
	consumed(),
	qr/\A(BEGIN \d+\n)?message: .*order 17 was paid\n(COMMIT \d+\n)?\z/,
	'pg_recvlogical gets the message, and nothing else');

perform('Watch the slots');

my $last_before = $cluster->value('b', 'SELECT max(id) FROM item');
$cluster->make_leader('b');
keeps_up('the subscriber goes on after a switchover');
$cluster->on_leader('UPDATE review SET stars = stars + 1');
$cluster->crash('b');
$cluster->wait_leader(qw(a c));
$cluster->start_again('b');
keeps_up('the subscriber goes on after a crash of the leader');
$cluster->catch_up;
perform('Read the changes with pg_recvlogical', steps => [ 3, 4 ]);
is( join(' ', uniq consumed() =~ /item: INSERT: id\S+:(\d+)/g),
	$cluster->value(
		'c', "SELECT string_agg(id::text, ' ' ORDER BY id) FROM item WHERE id > $last_before"),
	'pg_recvlogical misses no row of several leaders');

$cluster->execute('plain', $_) foreach 'DROP SUBSCRIPTION mirror', 'TRUNCATE item, review';
$cluster->becomes(
	[qw(a b c)], 'SELECT count(*) FROM pg_replication_slots',
	0,           'DROP SUBSCRIPTION drops the slot on all nodes');
$cluster->make_leader('a');
$cluster->execute('plain',
		'CREATE SUBSCRIPTION mirror CONNECTION $$'
	  . $cluster->node('b')->connstr('postgres')
	  . '$$ PUBLICATION everything');
keeps_up('a slot that is made on a follower works there');
$cluster->becomes(
	['plain'], q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel},
	't',       "a subscriber ends its first copy from a node's own slot");

$cluster->catch_up;
$cluster->node('b')->safe_psql('postgres', 'SELECT raft_repair()');
$cluster->becomes(
	['b'], 'SELECT (index > 1)::int FROM raft.installed',
	1,     "the publisher's node installs a snapshot");
keeps_up('a snapshot replaces the rows of the subscriber, in spite of their foreign key');
$cluster->on_leader('TRUNCATE item CASCADE');
keeps_up('TRUNCATE reaches the subscriber, in spite of its foreign key');
my $errors =
  $cluster->node('plain')->pg_version >= '19devel' ? 'sync_table_error_count' : 'sync_error_count';
is($cluster->value('plain', "SELECT $errors FROM pg_stat_subscription_stats"),
	0, 'no copy has failed');

my $slots = q{SELECT count(*) FROM raft_check() WHERE problem ~ 'slot'};
$cluster->make_leader('b');
is($cluster->value('b', $slots), 0, 'raft_check() has nothing against a logical slot');
$cluster->node('a')
  ->safe_psql('postgres', q{SELECT pg_create_logical_replication_slot('mirror', 'pgoutput')});
is($cluster->value('b', $slots),
	2, 'raft_check() reports two nodes that have a logical slot of the same name');

done_testing();
