# What guides and scripts do to one server works on a group, or is refused or reported: ending all
# sessions of a database, changing template1, replacing shared_preload_libraries, and so on.

use strict;
use warnings;

use RaftManual;    # first, so that the password file is that of RaftDatabases
use RaftDatabases;
use RaftShorthand qw(run error);
use Test::More;

# As on any server, the owner of a database could not end an autovacuum worker in it.  The long
# timeouts keep a busy machine from changing the leader, or causing findings.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		'archive_mode'             => 'on',
		'archive_command'          => 'true',
		'autovacuum'               => 'off',
		'raft_pg.connect_timeout'  => '20s',
		'raft_pg.election_timeout' => '4s' });

# Passes once the findings of raft_check() that satisfy an SQL condition match a pattern.
sub reports
{
	my ($name, $condition, $pattern, $property) = @_;
	my $query =
	  qq{SELECT concat(string_agg(concat_ws(' ', node, problem, object, detail, remedy), E'\\n'))
		FROM raft_check() WHERE $condition};
	my $found;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->wait_until($property,
		sub { ($found = $cluster->value($name, $query) // '?') =~ $pattern });
	return like($found, $pattern, $property);
}

# --- a server that waits for its group ---

$cluster->start_again('a');
reports(
	'a', 'true',
	qr/^waiting (?!.*raft_start).*node "b"/s,
	'a server that waits for its group says for whom, and does not advise raft_start()');
run('a', 'CREATE ROLE early');
reports(
	'a', 'true',
	qr/^waiting (?!.*raft_start).*role "early"/s,
	'a waiting server that has got a role says so, and does not advise raft_start()');
run('a', 'DROP ROLE early; SELECT pg_reload_conf()');
$cluster->start_again(qw(b c));
$cluster->wait_members($cluster->names);
my $leader = $cluster->wait_leader;
my ($odd, $third) = $cluster->others($leader);
$cluster->define(
	'CREATE ROLE dev LOGIN CREATEDB; CREATE ROLE monitor LOGIN IN ROLE pg_monitor;
	CREATE TABLE orders AS SELECT generate_series(1, 300) id; GRANT ALL ON orders TO dev');
reports($odd, 'true', qr/^$/, 'a new group has no findings');

# --- ending all sessions of a database ---

my $processes = q{SELECT string_agg(concat(backend_type, ' ', pid), ', ' ORDER BY backend_type, pid)
	FROM pg_stat_raft_processes JOIN (SELECT pid, query FROM pg_stat_activity) a USING (pid)
	WHERE datname = 'test' AND (backend_type ~ 'node|applier' OR query ^@ 'Raft stream')};
my $terminate = q{SELECT count(pg_terminate_backend(pid, 60000)) FROM pg_stat_activity
	WHERE datname = 'test'};

error($leader, 'CREATE DATABASE test', user => 'dev');
$cluster->settle;
my $before = $cluster->value($leader, $processes, user => 'monitor');
like(
	$before,
	qr/^(client backend \d+, ){2}raft_pg applier \d+, raft_pg node \d+$/,
	'monitoring finds the workers and streams of a database');
foreach my $who (['a superuser'], [ 'the owner', user => 'dev' ])
{
	my ($description, @user) = @$who;
	my $session = $cluster->client($leader, user => 'dev', dbname => 'test');

	is($cluster->value($leader, $terminate, @user),
		1, "$description who ends all sessions of a database ends only those of clients");
}
is($cluster->value($leader, $processes), $before, 'ending all sessions leaves the node running');
is(error($leader, 'DROP DATABASE test', user => 'dev'),
	'', 'the owner drops a database after ending its sessions');

# --- template1 ---

my @template = (dbname => 'template1');
my @local    = (@template, options => '-c raft_pg.local_writes=on');
is(error($leader, $_, @template), '', "template1 allows $_")
  foreach 'CREATE TEMP TABLE t (id serial PRIMARY KEY); CREATE INDEX ON t (id); DROP TABLE t',
  'COMMENT ON DATABASE template1 IS NULL', 'REINDEX TABLE pg_am', 'DROP OWNED BY monitor';
foreach (
	[ 'CREATE EXTENSION seg',                           'extension seg' ],
	[ 'GRANT CREATE ON SCHEMA public TO dev',           'schema public' ],
	[ 'CREATE TABLE note (id int PRIMARY KEY, t text)', 'public.note' ],
	[ 'ALTER TABLE note ADD n int',                     'table public.note' ])
{
	my ($sql, $object) = @$_;

	like(error($leader, $sql, @template), qr/^0A000 .*not replicated/, "template1 refuses $sql");
	is(error($odd, $sql, @local), '', "with local writes, template1 allows $sql");
	reports(
		$leader,
		q{problem = 'template'},
		qr/\A$odd template template1 .*$object.*\z/,
		"a template that differs by $sql is reported");
	error($_, $sql, @local) foreach $leader, $third;
}
reports($leader, 'true', qr/^$/, 'templates that were changed alike are not reported');
run($_, 'REVOKE CONNECT ON DATABASE template1 FROM PUBLIC') foreach $cluster->names;
reports($leader, 'true', qr/^$/, 'a template1 that is closed to PUBLIC is not reported');

# --- archiving and relaying ---

run($odd, q{ALTER SYSTEM SET archive_command = 'false'; SELECT pg_reload_conf()});
$cluster->wait_for($odd,
	q{SELECT failed_count FROM pg_stat_archiver, pg_create_restore_point('p'), pg_switch_wal()});
reports($leader, 'true', qr/\A$odd failing archiver .*\z/, 'a failing archiver is reported');
run($odd, 'ALTER SYSTEM RESET archive_command');

$cluster->configure([ $cluster->names ], relay_roles => '*');
$cluster->becomes(
	[ $cluster->names ],
	'SHOW raft_pg.relay_roles',
	'*', q{raft_pg.relay_roles can be '*'});
is($cluster->runs_on($cluster->client($odd, user => 'dev')),
	$leader, q{'*' relays an ordinary role});
is(join(' ', map { $cluster->runs_on($cluster->client($odd, @$_)) } [], [ user => 'monitor' ]),
	"$odd $odd", q{'*' leaves superusers and monitoring on their server});

# --- what keeps servers from joining a new database ---

# Passes if CREATE DATABASE times out with this cause.  A slow server may not have met it in time.
sub times_out_with
{
	my ($cause, $property) = @_;
	my $client = $cluster->client($leader, user => 'dev');
	my $said   = '';

	for (my $seconds = 2; $seconds < 60 && $said !~ $cause; $seconds *= 2)
	{
		$client->value("SET raft_pg.wait_timeout = '$seconds s'");
		my $error = $client->query('CREATE DATABASE late')->{error} or last;
		$said = "$error->{C} " . ($error->{D} // '');
		$cluster->settle;
	}
	return like($said, qr/^08007 .*$cause/s, $property);
}

my $rules = "host postgres,template1 raft 127.0.0.0/8 trust\nhost all raft 127.0.0.0/8 reject\n";
RaftManual::prepend_hba($cluster->node($leader), $rules);
$cluster->node($leader)->reload;
reports(
	$odd,
	q{problem = 'refused login'},
	qr/\A$leader .*pg_hba.conf does not admit.*\z/,
	'a pg_hba.conf that keeps members out of new databases is reported');
times_out_with(qr/pg_hba.conf rejects/,
	'CREATE DATABASE names pg_hba.conf as the cause of its timeout');
RaftManual::prepend_hba($cluster->node($leader), "host all raft 127.0.0.0/8 trust\n");
$cluster->node($leader)->reload;

# Restarts the followers, one at a time, with this raft_pg.max_groups.
sub limit_groups
{
	foreach my $name ($odd, $third)
	{
		$cluster->configure([$name], max_groups => $_[0]);
		$cluster->node($name)->restart;
		$cluster->catch_up;
	}
	return $cluster->make_leader($leader);
}

limit_groups(1);
reports(
	$leader,
	q{problem = 'no room'},
	qr/\A$odd .*max_groups.*\n$third .*\z/,
	'servers without room for a new database are reported');
times_out_with(qr/max_groups" is 1/,
	'CREATE DATABASE names raft_pg.max_groups as the cause of its timeout');
limit_groups(4);

# --- shared_preload_libraries ---

my $preload = q{problem = 'missing preload'};
like(
	error($odd, "ALTER SYSTEM SET shared_preload_libraries = $_"),
	qr/^22023 cannot remove raft_pg/,
	"ALTER SYSTEM refuses to preload $_"
) foreach q{'pg_stat_statements'}, q{''}, q{'raft_pg, pg_stat_statements'};
is(error($odd, "ALTER SYSTEM $_"), '', "ALTER SYSTEM $_ is accepted if raft_pg stays")
  foreach 'RESET ALL', q{SET shared_preload_libraries = '$libdir/raft_pg', 'plpgsql'};
$cluster->node($odd)->append_conf('postgresql.conf', q{shared_preload_libraries = 'plpgsql'});
reports($leader, $preload, qr/^$/,
	'a list without raft_pg is not reported while another overrides it');
like(error($odd, "ALTER SYSTEM RESET $_"),
	qr/^22023/, "RESET $_ is refused if postgresql.conf does not have raft_pg")
  foreach 'shared_preload_libraries', 'ALL';
truncate $cluster->node($odd)->data_dir . '/postgresql.auto.conf', 0;
reports(
	$leader, $preload,
	qr/\A$odd .*\z/,
	'files without raft_pg are reported before a reload or restart');

$cluster->node($odd)->restart;
like(
	error($odd, $_, user => 'dev'),
	qr/^25006 .*without raft_pg/,
	"a member without the library refuses $_")
  foreach 'INSERT INTO orders VALUES (0)', 'UPDATE orders SET id = 0', 'TRUNCATE orders',
  'SET raft_pg.local_writes = on; DELETE FROM orders';
is(error($odd, 'BEGIN; DROP EXTENSION raft_pg; DELETE FROM orders; ROLLBACK'),
	'', 'without the library, DROP EXTENSION makes a database writable');
reports(
	$leader,
	"node = '$odd'",
	qr/\A(?!.*raft_start).*shared_preload_libraries/s,
	'the others report a member without the library');
run($odd, q{ALTER SYSTEM SET shared_preload_libraries = 'raft_pg'});
$cluster->node($odd)->restart;
$cluster->catch_up;
is($cluster->differences($leader), '', 'a member that has its library again equals the others');

# --- a removed member, in a group that cannot follow because it has no leader ---

run($leader, 'CREATE DATABASE shop');
$cluster->settle;
run($_, 'SELECT raft_stop()', 'shop') foreach $odd, $third;
$cluster->wait_for($leader, q{SELECT (role <> 'leader')::int FROM raft_state()}, dbname => 'shop');
run($leader, "SELECT raft_remove_node('$odd')");
reports(
	$leader,
	q{problem = 'incomplete database'},
	qr/shop Its group has yet to remove .* $odd\./,
	'a removed member is reported while another group has it');

done_testing();
