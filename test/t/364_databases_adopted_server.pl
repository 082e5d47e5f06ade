# A server with two databases is adopted, upgraded, and recovered from a lost majority, a base backup
# and a dump, as the manual says.  The servers replicate all their databases.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDirectory;
use RaftExtra;
use RaftManual;
use RaftDatabases;
use RaftShorthand qw(run);
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres', reuse_sessions => 0);
my @abc     = qw(a b c);

sub perform { return RaftManual::perform($cluster, @_); }
sub servers { return $cluster->wait_servers(@_); }
sub items   { return run($_[0], 'SELECT array_agg(id ORDER BY id) FROM item', 'second'); }

sub insert
{
	my ($name, $id) = @_;
	return $cluster->error(
		$name, "INSERT INTO item VALUES ($id)",
		dbname => 'second',
		user   => 'shop');
}

# Lets a function fill an empty server, and then restarts it with the settings of a member.
sub fill
{
	my ($name, $function) = @_;

	$cluster->configure([$name], databases => '', node => '');
	$cluster->start_again($name);
	$function->();
	$cluster->node($name)->stop;
	$cluster->configure([$name], databases => '*', node => $name);
	$cluster->start_again($name);
	return;
}

sub stays_out
{
	my ($name, $data) = @_;
	return $cluster->wait_until(
		"$name to stay out",
		sub { slurp_file($cluster->node($name)->logfile) =~ /does not start from settings.*$data/ }
	);
}

# --- adoption ---

$cluster->start_again('a');
fill('b', sub { run('b', q{CREATE ROLE shop PASSWORD 'own'}) });
fill(
	'c',
	sub {
		run('c', q{CREATE ROLE shop LOGIN PASSWORD 'kept';
		CREATE DATABASE second OWNER shop TEMPLATE template0 ENCODING LATIN1 LOCALE 'C';
		REVOKE CONNECT ON DATABASE postgres, second FROM PUBLIC});
		run('c', 'SET ROLE shop; CREATE TABLE item (id int PRIMARY KEY)', 'second');
	});
my $verifier = q{SELECT rolpassword FROM pg_authid WHERE rolname = 'shop'};
my %verifier = map { $_ => run($_, $verifier) } qw(b c);
ok(stays_out('c', 'database "second"'), 'a server with another database bootstraps no group unasked');
like(insert('c', 0),
	qr/^25006/, 'a server with another database takes no writes before raft_start()');
like(
	$cluster->error('c', 'CREATE EXTENSION raft_pg; SELECT raft_start()', dbname => 'second'),
	qr/^55000 the first Raft group/,
	'an adoption must begin in the main database');
foreach (
	[ 'a schema "raft"', 'CREATE SCHEMA raft', 'DROP SCHEMA raft', '42P06' ],
	[   'a partition key that differs between servers',
		'CREATE TABLE keyed (owner regrole) PARTITION BY HASH (owner)',
		'DROP TABLE keyed', '0A000' ])
{
	my ($what, $create, $drop, $code) = @$_;

	run('c', $create, 'second');
	like(
		$cluster->error(
			'c', 'CREATE EXTENSION IF NOT EXISTS raft_pg; SELECT raft_start()',
			dbname => 'postgres'),
		qr/^$code/,
		"raft_start() refuses a server whose other database has $what");
	run('c', $drop, 'second');
}
my $late = $cluster->client('c', dbname => 'second');
$late->run('BEGIN', 'CREATE SCHEMA raft');
perform('From one server to three', steps => [2], 'the existing server' => 'c');
$late->run('COMMIT');
$late->close;
is(insert('c', 1), '', "after one raft_start(), a server's other database takes writes at once");
$cluster->becomes(['a'], 'SELECT name FROM raft.databases',
	'second', 'the group knows a database that cannot be adopted yet, so its name is taken');
like(
	run('c', q{SELECT detail FROM raft_check() WHERE object = 'second' AND node = 'c'}),
	qr/not adopted yet/,
	'raft_check() reports a database that cannot be adopted');
my $early = $cluster->client('c', dbname => 'second', user => 'shop', ordinary => 1);
$early->run('BEGIN', 'UPDATE item SET id = id');
run('c', 'DROP SCHEMA raft', 'second');
$cluster->wait_for('c', 'SELECT raft_is_leader()', dbname => 'second');
is(RaftCluster::outcome_of($early, 'COMMIT'),
	'', "a transaction that has written before its database's node was started can commit");
ok(servers(qw(a c)), 'an empty server joins both databases');
ok( stays_out('b', 'role "shop"') && run('b', $verifier) eq $verifier{b},
	'a server with a role of its own does not join, and keeps the role');
run('b', 'DROP ROLE shop; SELECT pg_reload_conf()');
ok(servers(@abc), 'a server joins when its own role is dropped');
is( scalar(
		() =
		  (perform('From one server to three', steps => [3], 'the existing server' => 'c'))[0] =~
		  /\|voter\|/g),
	3,
	'the manual shows three voters');
is(items('b') . run('b', $verifier),
	"{1}$verifier{c}", 'a server that joins has the rows and passwords of the adopted one');
my $oids = 'SELECT array_agg(oid ORDER BY rolname) FROM pg_roles';
is(run('a', $oids), run('c', $oids), "a server that joins has the adopted one's OIDs of roles");

run($cluster->leader, 'CREATE ROLE maiden; ALTER ROLE maiden RENAME TO married');
servers(@abc);
$cluster->node('a')->backup('nightly');
my ($dump) = run_command([ 'pg_dumpall', '-d', $cluster->node('a')->connstr ]);

# --- pg_upgrade, here to the same version ---

my $node = $cluster->node('b');
RaftDirectory::upgrade($node);
$node->start;
is(insert($cluster->wait_leader(qw(a c)), 2),
	'', 'the other servers take writes while one is upgraded');

foreach my $dbname (qw(postgres second))
{
	$node->poll_query_until($dbname, q{SELECT state = 'failed' FROM raft_state()}) or die;
}
my @not_refused;
foreach my $statement (
	'CREATE ROLE stray',
	q{ALTER ROLE shop PASSWORD 'stray'},
	q{ALTER DATABASE second SET work_mem = '1MB'},
	'REVOKE TEMP ON DATABASE second FROM shop',
	'DROP ROLE married')
{
	foreach my $dbname (qw(postgres second template1))
	{
		my $error = $cluster->error('b', "BEGIN READ WRITE; $statement; COMMIT", dbname => $dbname);

		push @not_refused, "$statement in $dbname" if $error !~ /^(25006|55000)/;
	}
}
is(join("\n", @not_refused),
	'', 'until it is confirmed, an upgraded server changes no role and no database');
like(
	$cluster->error('b', q{ALTER SYSTEM SET shared_preload_libraries = ''}),
	qr/^22023 cannot remove raft_pg/,
	'an upgraded server does not let ALTER SYSTEM unload raft_pg');
is(run('b', q{SELECT count(*) FROM raft_check() WHERE problem = 'local database'}, $_),
	0, "raft_check() in $_ does not call the databases of an upgraded server local")
  foreach qw(postgres second);

end_unless_extra();

perform('Upgrade to another major version', 'that server' => 'b');
foreach my $dbname (qw(postgres second))
{
	$node->poll_query_until($dbname, q{SELECT label ~ '^aligned' FROM pg_seclabel}) or die;
}
ok(servers(@abc), 'the upgraded server is a member in both databases');
is(run('b', q{SELECT label FROM pg_shseclabel WHERE objoid = 'married'::regrole}),
	'maiden', 'a renamed role keeps its key through pg_upgrade');

# --- a lost majority ---

$cluster->empty(qw(a c));
$cluster->start_again('c');
perform('When a majority is lost', 'the survivor that is furthest ahead' => 'b');
ok(servers(qw(b c)), 'an emptied server joins the survivor in both databases');
is(items('c'), '{1,2}', "an emptied server gets the survivor's rows");

# --- a base backup ---

$cluster->empty(qw(b c));
RaftDirectory::replace($cluster->node('a'), $cluster->node('a')->backup_dir . '/nightly');
$cluster->start_again(qw(a b));
$cluster->wait_state('a', state => 'failed');
RaftAdvice::check($cluster, 'Restore', 2);
perform('Restore', 'that server' => 'a');
ok(servers(qw(a b)), 'an emptied server joins a restored backup in both databases');
is(items('b'), '{1}', 'an emptied server gets the rows of a restored backup');
is($cluster->error($cluster->wait_leader, $_), '', "the restored servers execute $_")
  foreach 'CREATE DATABASE third', 'DROP DATABASE second (FORCE)';

# --- a dump ---

$cluster->empty(qw(a b));
fill('c', sub { $cluster->node('c')->psql('postgres', $dump, on_error_stop => 0) });
$cluster->configure([qw(a c)], members => $cluster->list(qw(a c)));
$cluster->start_again('a');
perform('From one server to three', steps => [2], 'the existing server' => 'c');
ok(servers(qw(a c)), "a restored pg_dumpall of a member is adopted with both databases");
is(items('a'), '{1}', "a server that joins gets the dump's rows");

run('a', 'SELECT raft_stop(); SELECT raft_start()');    # makes its label the newest
$cluster->node('a')->append_conf('postgresql.conf', 'raft_pg.max_groups = 1');
$cluster->node('a')->restart;
ok($cluster->wait_leader(qw(a c)), 'the main group starts if there is no room for all groups');

done_testing();
