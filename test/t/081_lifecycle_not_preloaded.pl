# If the library is not preloaded there is no shared memory: functions fail with a clear error and a
# hint, without a crash.  A member that is started so looks like a standby, and takes no write.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDatabases;
use RaftDirectory;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['plain'], settings => { shared_preload_libraries => '' });
$cluster->start_servers;

my $client = $cluster->client('plain');
my $result = $client->query('CREATE EXTENSION raft_pg');
ok(!$result->{error}, 'the extension can be created, so that a dump can be restored');

foreach my $call (
	'SELECT raft_start()',
	q{SELECT raft_start('a', '{"a": "host=/tmp"}')},
	q{SELECT raft_propose('x'::text)},
	q{SELECT * FROM raft_propose_async('x'::text)},
	'SELECT raft_leave()',
	'SELECT * FROM raft_check()',
	'SELECT * FROM raft_state()',
	'SELECT raft_is_leader()')
{
	$result = $client->query($call);
	is($result->{error}{C}, '55000', "$call is refused without the preloaded library");
	like($result->{error}{H} // '',
		qr/shared_preload_libraries/, 'the hint names shared_preload_libraries');
}
ok($client->query('SELECT * FROM raft.log')->{rows},   'the table of the log exists');
ok(!$client->query('DROP EXTENSION raft_pg')->{error}, 'the extension can be dropped');
is($client->value('SELECT pg_is_in_recovery()'),
	'f', 'built-in functions work after a drop without the library preloaded');

# Conversely, preloading the library without creating the extension is harmless.
$cluster->node('plain')->append_conf('postgresql.conf', "shared_preload_libraries = 'raft_pg'");
$cluster->node('plain')->restart;
is($cluster->value('plain', 'SELECT 1'), 1, 'a server that only preloads the library works');

my $stored = q{SELECT count(*) FROM pg_db_role_setting WHERE setconfig::text ~ 'RAFT_PG'};

# --- a group of one ---

$cluster->execute('plain', "CREATE DATABASE $_") foreach qw(one two);
foreach my $dbname (qw(one two))
{
	$cluster->node('plain')->safe_psql($dbname, 'CREATE EXTENSION raft_pg; SELECT raft_start()');
}
$cluster->becomes('plain', $stored, 1, 'a node stores the fallback settings');
$cluster->node('plain')->safe_psql('two', 'DROP EXTENSION raft_pg');
is($cluster->value('plain', $stored), 1, 'the fallback settings stay while another node does');
$cluster->execute('plain', 'DROP DATABASE one');
is($cluster->value('plain', $stored), 0, 'the fallback settings go with the last node');
$cluster->node('plain')->stop;

# --- members that have preloaded the library ---

$cluster = RaftDatabases->new(
	reuse_sessions => 0,
	settings       => {
		max_prepared_transactions  => 2,
		wal_level                  => 'logical',
		local_preload_libraries    => 'auto_explain',
		session_preload_libraries  => 'auth_delay',
		'raft_pg.election_timeout' => '4s' });

my %libraries =
  map { $_ => RaftDirectory::install($cluster->node($_))->{libraries} } $cluster->names;

foreach my $directory (values %libraries)
{
	symlink("../$_.so", "$directory/plugins/$_.so")
	  or die "$_: $!"
	  foreach qw(auto_explain autoinc);
}

my $leader = $cluster->start;
my ($odd, $other) = $cluster->others($leader);
my $node = $cluster->node($odd);

# Returns which of the users' libraries a new session has loaded, going by their settings.
sub loaded
{
	my ($name, %options) = @_;

	return $cluster->value(
		$name, q{SELECT concat(string_agg(DISTINCT split_part(name, '.', 1), ' '))
		FROM pg_settings WHERE name ~ '^(auto_explain|auth_delay|plpgsql)\.'}, %options);
}

# Returns the server that libpq chooses if it is given the one without the library first.
sub found
{
	my ($attributes, $options) = @_;
	return $cluster->found_by_libpq([ $odd, $other, $leader ],
		"target_session_attrs=$attributes $options");
}

$cluster->define(
	q{CREATE ROLE dev LOGIN CREATEDB CREATEROLE; GRANT ALL ON SCHEMA public TO dev;
	GRANT pg_read_all_settings TO dev;
	CREATE ROLE own_session LOGIN IN ROLE dev; CREATE ROLE own_local LOGIN IN ROLE dev;
	ALTER ROLE own_session SET session_preload_libraries = plpgsql;
	SET ROLE dev; CREATE TABLE orders (id serial PRIMARY KEY); SELECT lo_create(4711);
	CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM orders});
$node->safe_psql('postgres', 'SET raft_pg.local_databases = on; CREATE DATABASE scratch');

is(loaded($_), 'auth_delay auto_explain', "$_ loads the libraries of its configuration file")
  foreach $leader, $odd;
is( $cluster->value(
		$leader, q{SELECT string_agg(source, ', ' ORDER BY name) FROM pg_settings
		WHERE name ~ '^(local_preload|session_preload|default_transaction_read)'}),
	'default, configuration file, configuration file',
	'a server that has preloaded the library ignores the fallback settings');
like($cluster->error($leader, 'SET raft_pg.fallback = on'), qr/^22023/, 'nobody can imitate them');

my $for_all = 'ALTER ROLE ALL SET default_transaction_read_only = on';
my $is_on   = q{SELECT reset_val FROM pg_settings WHERE name = 'default_transaction_read_only'};

$cluster->execute($leader, $for_all);
$cluster->becomes([ $cluster->names ], $is_on, 'on', "users' own settings for all roles hold");
$cluster->execute($leader, 'BEGIN READ WRITE; ALTER ROLE ALL RESET ALL; COMMIT');
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT concat(count(*), bool_or(setconfig::text ~ 'default_')) FROM pg_db_role_setting
		WHERE setrole = 0},
	'1f',
	'RESET ALL leaves each server its fallback settings');
unlike(
	(run_command([ 'pg_dumpall', '-d', $node->connstr ]))[0],
	qr/fallback=|fallback TO|_libraries\W+(TO )?'?raft_pg/i,
	'a dump does not have the fallback settings');

$cluster->define('ALTER ROLE own_local SET local_preload_libraries = autoinc');
$cluster->in_database(postgres => sub { $cluster->catch_up });
is(loaded($leader, user => 'own_session'), 'auto_explain plpgsql', "a role's libraries are loaded");

# --- a member without the library ---

my $launchers =
  q{SELECT count(*) FROM pg_stat_activity WHERE backend_type ^@ 'logical replication l'};
my $workers = q{SELECT concat(setting, pending_restart) FROM pg_settings
	WHERE name = 'max_logical_replication_workers'};

$cluster->define(
	q{CREATE SUBSCRIPTION feed CONNECTION 'dbname=none' PUBLICATION feed WITH (connect = false)});
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT setting FROM pg_file_settings WHERE name ~* '^max_logical_replication_workers'},
	0, 'each member that has a subscription allows no workers in its files');
$cluster->execute($other, 'SELECT pg_reload_conf()');
is($cluster->value($other, $workers), '4f', 'a subscription changes no setting of a member');
$cluster->execute($odd, 'ALTER SYSTEM SET max_logical_replication_workers = 3');
$node->restart;
is($cluster->value($odd, $workers), '3f', "a member has its users' number of subscription workers");
$cluster->becomes($odd, $launchers, 1, 'a member starts the launcher of subscriptions');

$node->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$node->restart;
is($cluster->value($odd, $workers), '0f', 'without the library, it can run no subscription');
$cluster->execute($odd, 'ALTER SYSTEM SET max_logical_replication_workers = 3');
$node->restart;
is($cluster->value($odd, $workers), '0f', 'ALTER SYSTEM does not change that');

my $superuser = getpwuid($<);

foreach my $user ($superuser, qw(dev own_session own_local))
{
	is(found($_, "user=$user"), $leader, "$user passes it by with $_")
	  foreach qw(read-write primary);
	is($cluster->value($odd, 'SELECT pg_is_in_recovery()', user => $user),
		't', "it is a standby to $user");
	like(
		$cluster->error($odd, "$_; CREATE TABLE stray ()", user => $user),
		qr/^25006 .*without raft_pg/,
		"it refuses DDL of $user after $_")
	  foreach 'SET transaction_read_only = off', 'BEGIN READ WRITE',
	  'SET default_transaction_read_only = off; COMMIT';
}
is(found('primary', 'dbname=template1'), $leader, 'tools pass its template1 by');
like($cluster->error($odd, $_), qr/^25006 .*without raft_pg/, "it refuses $_")
  foreach 'INSERT INTO orders VALUES (1)', q{SELECT nextval('orders_id_seq')},
  'ALTER TABLE orders DISABLE TRIGGER ALL', 'REFRESH MATERIALIZED VIEW totals',
  'REINDEX TABLE CONCURRENTLY orders',      'EXPLAIN ANALYZE CREATE TABLE stray AS SELECT 1',
  q{SELECT lo_put(4711, 0, 'x')},           'SELECT lo_unlink(4711)', 'NOTIFY news', 'LISTEN news',
  q{SELECT pg_notify('news', '')}, q{BEGIN; PREPARE TRANSACTION 'x'}, q{COMMIT PREPARED 'x'},
  'DO $$BEGIN COMMIT; SET TRANSACTION READ WRITE; CREATE TABLE stray (); END$$';
foreach my $dbname (qw(app template1 scratch))
{
	like($cluster->error($odd, $_, dbname => $dbname), qr/^25006/, "it refuses $_ in $dbname")
	  foreach 'CREATE ROLE stray', 'CREATE DATABASE stray', 'ALTER DATABASE app SET jit = off',
	  'ALTER ROLE ALL RESET ALL', 'DROP DATABASE postgres';
}
is($cluster->error($odd, 'CREATE TABLE note AS SELECT 1', dbname => 'scratch'),
	'', 'a local database stays writable');
is( $cluster->value($odd, 'SELECT count(*) FROM orders', user => 'dev')
	  . $cluster->error($odd, 'SELECT pg_last_xact_replay_timestamp(), pg_last_wal_replay_lsn()'),
	0,
	'it can be read and monitored');

# Calls each built-in function that raft_pg has replaced, with plain values for its arguments.
my $calls = $cluster->value(
	$odd, q{SELECT string_agg(format('SELECT %s(%s)', proname, array_to_string(ARRAY(
		SELECT format('%L::%s', CASE t::regtype::text WHEN 'boolean' THEN 't'
			WHEN 'pg_lsn' THEN '0/1' WHEN 'text[]' THEN '{}' ELSE '760' END, t::regtype)
		FROM unnest(proargtypes[:pronargs - 1 - (provariadic <> 0)::int]) t), ', ')), ';')
	FROM pg_proc WHERE prosupport::text ~ '^raft'});
my @calls = split /;/, $calls;

cmp_ok(scalar @calls, '>', 30, 'many built-in functions are still replaced');
is(join(' ', grep { $cluster->error($odd, $_) !~ /^($|(?!XX|08)[0-9A-Z]{5} )/ } @calls),
	'', 'each of them works, or fails with a clear error');
like($cluster->error($odd, q{SELECT pg_logical_emit_message(true, 'a', 'b')}),
	qr/^55000/, 'it refuses a logical message');
is(loaded($odd), 'auth_delay auto_explain', 'it loads the libraries of its configuration file');
is(loaded($odd, user => 'own_session'), 'auto_explain plpgsql', "it loads a role's libraries");
is(loaded($odd, user => 'own_local'),   'auth_delay', "a role's list still replaces the file's");
is($cluster->error($odd, 'SELECT 1', options => '-c local_preload_libraries=raft_pg'),
	'', 'a client may list the library itself');

# --- without the package ---

my @files = map { "$libraries{$odd}/$_" } qw(raft_pg.so plugins/raft_pg.so);
my @bare  = (options => '-c local_preload_libraries= -c session_preload_libraries=');

rename $_, "$_.gone" or die "$_: $!" foreach @files;
$node->restart;
like(
	$cluster->outcome($odd, 'SELECT 1', user => 'dev'),
	qr/could not access file .*raft_pg/,
	'without the package, a login is refused');
like($cluster->error($odd, 'CREATE ROLE stray', @bare),
	qr/^25006/, 'a session that loads no library is read-only');
is($cluster->error($odd, 'ALTER SYSTEM SET work_mem = 5000', @bare),
	'', 'without the package, a superuser can log in and change the configuration');
rename "$_.gone", $_ or die "$_: $!" foreach @files;

# --- the repair ---

is($cluster->error($odd, 'ALTER SYSTEM SET shared_preload_libraries = raft_pg'),
	'', 'a superuser can put the library back');
$node->restart;
$cluster->settle;
is($cluster->differences($leader), '', 'the member then equals the others');
$cluster->execute($leader, $_)
  foreach 'ALTER SUBSCRIPTION feed SET (slot_name = NONE)', 'DROP SUBSCRIPTION feed';

# The member's own setting makes the Raft snapshot replace the row that holds the fallback settings.
$cluster->in_database(
	postgres => sub {
		$cluster->locally($other, 'ALTER ROLE ALL SET jit = on');
		$cluster->execute($other, "SELECT raft_repair('$leader')");
	});
$cluster->becomes(
	$other, "$stored AND setconfig::text !~ 'jit'",
	1,      'a Raft snapshot leaves the fallback settings');
$cluster->settle;

# --- the end of a membership ---

$cluster->node($other)->safe_psql('postgres', 'SELECT raft_leave()');
is($cluster->value($other, $stored), 0, 'raft_leave() removes the fallback settings');

$node->append_conf('postgresql.auto.conf', q{shared_preload_libraries = ''});
$node->restart;
$node->safe_psql('app', 'DROP EXTENSION raft_pg');
is($cluster->error($odd, 'CREATE TABLE mine ()', user => 'dev'),
	'', 'without the library, DROP EXTENSION makes a database writable');
is($cluster->value($odd, $stored), 1, 'its other nodes stay protected');
$node->safe_psql('postgres', 'DROP EXTENSION raft_pg');
is($cluster->value($odd, $stored) . $cluster->error($odd, 'CREATE ROLE mine'),
	0, 'the last DROP EXTENSION leaves a plain server');
$node->restart;
is($cluster->value($odd, $workers), '3f', 'that server can run subscriptions again');

done_testing();
