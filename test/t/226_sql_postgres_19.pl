# REPACK (CONCURRENTLY), WAIT FOR LSN, retain_dead_tuples and logical decoding with
# wal_level = replica, which PostgreSQL 19 has added.

use strict;
use warnings;

use PostgreSQL::Test::Cluster;
use RaftDatabases;
use Test::More;

plan skip_all => 'these features need PostgreSQL 19'
  if PostgreSQL::Test::Cluster->new('version')->pg_version < '19devel';

my $cluster = RaftDatabases->new(
	spares   => ['plain'],
	settings => {
		wal_level                    => 'replica',
		track_commit_timestamp       => 'on',
		wal_retrieve_retry_interval  => '200ms',
		wal_receiver_status_interval => '1s',
		'raft_pg.max_log_size'       => '16MB',
		'raft_pg.max_apply_delay'    => -1 });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my @clerk      = (user => 'clerk');

$cluster->define(
	q{CREATE ROLE clerk LOGIN REPLICATION; GRANT ALL ON SCHEMA public TO clerk;
	SET ROLE clerk; CREATE TABLE item (id int PRIMARY KEY, gone text, body text);
	ALTER TABLE item ALTER body SET STORAGE EXTERNAL, ALTER gone SET STORAGE EXTERNAL});

sub write_as_clerk
{
	my $error = $cluster->error($leader, $_[0], @clerk);
	die "$_[0]: $error" if $error ne '';
	return;
}

# --- REPACK (CONCURRENTLY) ---

my $digest = q{SELECT sum(hashtext(id || body)) FROM item};

write_as_clerk(
	"INSERT INTO item SELECT n, repeat('x', 3000), repeat(md5(n::text), 100)
	FROM generate_series($_ * 400, $_ * 400 + 399) n") foreach 0 .. 7;
write_as_clerk('ALTER TABLE item DROP gone; DELETE FROM item WHERE id % 9 = 0');
is($cluster->error($leader, 'REPACK (CONCURRENTLY) item', @clerk),
	'', 'a table that is too large for the log can be repacked concurrently');
write_as_clerk(q{UPDATE item SET body = body || '.' WHERE id < 50; DELETE FROM item WHERE id = 51});
$cluster->catch_up;
$cluster->crash($follower);
$cluster->start_again($follower);
$cluster->settle;
$leader = $cluster->leader;
($follower) = $cluster->others($leader);
$cluster->becomes(
	[ $cluster->names ],
	$digest,
	$cluster->value($leader, $digest),
	'all nodes can read and change its long values, also after a crash');
like(
	($cluster->node($leader)->psql('app', 'REPACK (CONCURRENTLY) raft.requests'))[2],
	qr/WARNING: +skipping "requests"/,
	"raft_pg's own tables are not repacked concurrently");

# --- WAIT FOR LSN ---

foreach my $kind ('an LSN of the leader', 'a position')
{
	my $blocker = $cluster->client($follower);

	$blocker->run('SET raft_pg.local_writes = on', 'BEGIN', 'LOCK item');
	write_as_clerk(q{INSERT INTO item SELECT max(id) + 1, '' FROM item});
	my $lsn  = $cluster->value($leader, 'SELECT pg_current_wal_insert_lsn()', @clerk);
	my $wait = "WAIT FOR LSN '$lsn'";

	is($cluster->value($follower, "$wait WITH (TIMEOUT '50ms', NO_THROW)", @clerk),
		'timeout', "a follower that is behind has not reached $kind");
	like($cluster->error($follower, "$wait WITH (TIMEOUT 50)", @clerk),
		qr/^57014/, 'that can be an error');

	my $reader = $cluster->client($follower, @clerk);
	$reader->send_query($wait);
	$blocker->close;
	is($reader->answer->{rows}[0][0], 'success', "a follower waits for $kind");
	is($reader->value($digest),       $cluster->value($leader, $digest), 'it then has the row');
	is($cluster->value($leader, "$wait WITH (MODE 'primary_flush')", @clerk),
		'success', "the leader has flushed $kind");
	like(
		$cluster->error($follower, "$wait WITH (MODE 'primary_flush')", @clerk),
		qr/^55000 recovery is in progress/,
		'a follower is no primary');
	like($cluster->error($follower, "$wait WITH (MODE 'never')", @clerk),
		qr/^22023/, 'a wrong option is refused');
	$cluster->node($leader)
	  ->safe_psql('postgres', q{SELECT raft_alter_system('raft_pg.replication_roles', 'clerk')});
	$cluster->wait_for($_, q{SELECT current_setting('raft_pg.replication_roles') = 'clerk'})
	  foreach $cluster->names;
}

# --- wal_level = replica ---

$cluster->define('CREATE PUBLICATION everything FOR ALL TABLES');
is($cluster->value($leader, q{SELECT string_agg(tablename, ' ') FROM pg_publication_tables}),
	'item', "a publication has only the users' tables");
like(
	$cluster->client($_)->query(q{SELECT pg_create_logical_replication_slot('s', 'pgoutput')})
	  ->{error}{H},
	qr/raft_alter_system/,
	"a logical slot on $_ is refused with a hint") foreach $leader, $follower;

# --- retain_dead_tuples ---

$cluster->node($leader)->safe_psql('postgres', q{SELECT raft_alter_system('wal_level', 'logical')});
$cluster->wait_for($_, q{SELECT pending_restart FROM pg_settings WHERE name = 'wal_level'})
  foreach $cluster->names;
$cluster->node($_)->restart foreach $cluster->names;
$cluster->settle;
$leader = $cluster->leader;

my $plain = $cluster->node('plain');
my $held  = q{SELECT xmin::text::bigint FROM pg_replication_slots
	WHERE slot_name = 'pg_conflict_detection'};

# A test: a server comes to let go of the dead rows that it has now.
sub releases
{
	my ($node, $database, $property) = @_;
	my $xid = $node->safe_psql($database, 'SELECT pg_snapshot_xmax(pg_current_snapshot())');

	return ok(
		$cluster->wait_until(
			$property,
			sub {
				write_as_clerk(q{INSERT INTO item SELECT max(id) + 1, '' FROM item});
				return ($node->safe_psql($database, $held) || 0) > $xid;
			}),
		$property);
}

$plain->append_conf('postgresql.conf', "shared_preload_libraries = ''\nwal_level = logical");
$plain->start;
$plain->safe_psql(
	'postgres', qq{CREATE TABLE item (id int PRIMARY KEY, body text);
	CREATE TABLE back (id int PRIMARY KEY); CREATE PUBLICATION back FOR TABLE back;
	CREATE SUBSCRIPTION mirror CONNECTION '@{[ $cluster->node($leader)->connstr('app') =~ s/'//gr ]} user=clerk'
		PUBLICATION everything WITH (retain_dead_tuples, copy_data = off)});
releases($plain, 'postgres', 'a subscriber of the group releases its dead rows');
is($plain->safe_psql('postgres', 'SELECT apply_error_count FROM pg_stat_subscription_stats'),
	0, 'its worker has not failed');

$cluster->define('CREATE TABLE back (id int PRIMARY KEY)');
$cluster->execute(
	$leader, qq{CREATE SUBSCRIPTION back CONNECTION '@{[ $plain->connstr ]} dbname=postgres'
	PUBLICATION back WITH (retain_dead_tuples)});
$plain->safe_psql('postgres', 'INSERT INTO back VALUES (1)');
$cluster->becomes([ $cluster->names ], 'TABLE back', 1, 'a group can subscribe with that option');
releases($cluster->node($_), 'app', "$_ releases its dead rows") foreach $cluster->names;

done_testing();
