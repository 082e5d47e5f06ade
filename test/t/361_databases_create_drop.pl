# With raft_pg.databases = '*', CREATE DATABASE and DROP DATABASE work as on one server: for a role
# that is no superuser, on the leader and through a relay, with any name, locale and template.

use strict;
use warnings;

use RaftDatabases;
use Test::More;

# The script prepares a transaction, creates slots, relays sessions, and reaches the limit of groups.
# The leader must not change.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		max_prepared_transactions  => 1,
		wal_level                  => 'logical',
		'raft_pg.relay_roles'      => 'app',
		'raft_pg.max_groups'       => 3,
		'raft_pg.election_timeout' => '5s' });
my $leader = $cluster->start;
my ($follower, $third) = $cluster->others($leader);
my @local     = (options => '-c raft_pg.local_databases=on');
my @unrelayed = (options => '-c raft_pg.local_session=on');

sub app
{
	my ($name, $sql, @options) = @_;
	return $cluster->outcome($name, $sql, user => 'app', @options);
}

sub everywhere
{
	my ($database, $query) = @_;
	return [ map { $cluster->value($_, $query, dbname => $database) } $cluster->names ];
}

$cluster->define(
	'CREATE ROLE app LOGIN CREATEDB; CREATE ROLE boss LOGIN ROLE app; CREATE ROLE guest LOGIN');

like(app($leader, 'CREATE DATABASE model', @local),
	qr/^42501/, 'a local database needs a privilege');
$cluster->define('GRANT SET ON PARAMETER raft_pg.local_databases TO app');

# --- a template with a schema "raft" of its owner ---

app($leader, 'CREATE DATABASE trap', @local);
app($leader, q{CREATE SCHEMA raft;
	CREATE FUNCTION raft.admit_known(text, text, text, text, text, numeric, text, text)
		RETURNS int LANGUAGE plpgsql AS 'BEGIN RAISE ''trapped as %'', current_user; END'},
	dbname => 'trap');
my $trapper = $cluster->client($leader, user => 'app');
$trapper->send_query('CREATE DATABASE trapped TEMPLATE trap');
$cluster->node($leader)->wait_for_log(qr/trapped as \w|"raft" does not belong to extension/);
ok( !$cluster->node($leader)->log_contains(qr/trapped as \w/),
	"members call no function of a database's owner");
$cluster->value($leader,
	q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE usename = 'app'});
$trapper->answer;
is(RaftDatabases::describe($trapper->query('CREATE DATABASE trapped CONNECTION LIMIT 1')),
	'ok', 'an interrupted CREATE DATABASE can be repeated at once');
is(app($leader, 'SELECT', dbname => 'trapped'),
	'ok', "members do not use up a database's connection limit");
$trapper->query('DROP DATABASE trapped');
$trapper->close;
app($leader, 'DROP DATABASE trap');
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT count(*) FROM pg_database WHERE datname ^@ 'trap'},
	0, 'a database that cannot be replicated is dropped again');

# --- CREATE DATABASE ---

like(app($leader, 'SELECT', dbname => 'shop'),
	qr/^3D000/, 'the leader says that a database is missing');
like($cluster->outcome($leader, 'CREATE DATABASE shop', user => 'guest'),
	qr/^42501/, 'CREATE DATABASE needs CREATEDB');
like($cluster->outcome($follower, 'CREATE DATABASE shop'),
	qr/^25006/, 'a follower creates no database, even for a superuser');

$cluster->client($leader, dbname => 'template1')
  ->run('SET raft_pg.local_writes = on', 'CREATE TABLE inherited AS SELECT 7 AS id');
is(app($follower, 'CREATE DATABASE shop OWNER boss CONNECTION LIMIT 20'),
	'ok', 'a database is created through a relay');
is(app($third, 'CREATE TABLE item AS SELECT 1::bigint AS id', dbname => 'shop'),
	'ok', 'a new database takes writes at once, through any node');
is_deeply(
	everywhere(
		'shop', q{SELECT concat_ws(' ', datdba::regrole, datconnlimit, id)
		FROM pg_database, inherited WHERE datname = 'shop'}),
	[ ('boss 20 7') x 3 ],
	"all servers have a new database's owner and limit, and the objects of the leader's template1");
like(app($leader, 'CREATE DATABASE shop'), qr/^42P04/, 'a name cannot be used twice');
is($cluster->value($leader, q{SELECT count(*) FROM raft_check() WHERE problem ~ 'database'}),
	0, 'raft_check() has no complaint about a replicated database');

like($cluster->outcome($follower, 'ALTER DATABASE shop IS_TEMPLATE true'),
	qr/^25006/, 'a follower cannot make its copy a template');

$cluster->locally($third,
	q{UPDATE pg_database SET datcollate = 'POSIX' WHERE datname = 'template1'});
is($cluster->value($leader, q{SELECT node FROM raft_check() WHERE object = 'template1'}),
	$third, 'raft_check() reports a server that would give new databases another locale');
$cluster->locally($third,
	q{UPDATE pg_database SET datcollate = datctype WHERE datname = 'template1'});

# A local database serves as the template, and so gives the copy its locale.
my $odd    = "It's a=\\ \"b\" \xc3\xa4";
my $quoted = '"' . $odd =~ s/"/""/gr . '"';
my $icu =
  $cluster->value($leader,
	q{SELECT count(*) FROM pg_collation WHERE collprovider = 'i' AND collname ~ '^de'})
  ? q{LOCALE_PROVIDER icu ICU_LOCALE 'de'}
  : '';
my $rules =
  $icu && $cluster->node($leader)->pg_version >= 16 ? " ICU_RULES '&B < a < \xc3\xa4'" : '';
is(app($leader, "CREATE DATABASE model TEMPLATE template0 ENCODING latin1 $icu$rules", @local),
	'ok', 'a database can be local');
is(app($leader, q{CREATE TABLE word AS SELECT unnest('{a,B}'::text[]) AS w}, dbname => 'model'),
	'ok', 'a local database takes writes');
is(app($leader, "CREATE DATABASE $quoted TEMPLATE model", dbname => 'shop'),
	'ok', 'a session in another database creates one with an odd name, from a local template');
is_deeply(
	everywhere($odd, q{SELECT getdatabaseencoding() || min(w) FROM word}),
	[ ($icu && !$rules ? 'LATIN1a' : 'LATIN1B') x 3 ],
	'all servers have the encoding, the locale and the rows of a local template');

like(
	app($leader, 'CREATE DATABASE third'),
	qr/^53400.*raft_pg.max_groups/,
	'the error for one database too many names raft_pg.max_groups');
is($cluster->value($leader, q{SELECT count(*) FROM pg_database WHERE datname = 'third'}),
	0, 'a refused database leaves nothing behind');

like(app($leader, "CREATE DATABASE k\xe4se", dbname => 'model'),
	qr/^22021/, "a name must be valid in the main database's encoding");

# --- DROP DATABASE ---

my $user    = $cluster->client($third,    dbname => 'shop', user => 'app');
my $waiting = $cluster->client($follower, user   => 'app');
$waiting->send_query('DROP DATABASE shop');

like($cluster->outcome($leader, "DROP DATABASE $quoted", user => 'guest'),
	qr/^42501/, 'only the owner drops a database');
like($cluster->outcome($follower, "DROP DATABASE $quoted"),
	qr/^25006/, 'a follower drops no database');
like(app($leader, "BEGIN; DROP DATABASE $quoted"),
	qr/^25001/, 'a transaction block drops no database');
like(app($leader, "DROP DATABASE $quoted", dbname => $odd),
	qr/^55006/, 'the current database cannot be dropped');
my $admin = $cluster->client($leader, dbname => $odd);
like(app($leader, "DROP DATABASE $quoted (FORCE)"),
	qr/^42501/, "FORCE does not let an owner end a superuser's session");
$admin->value(q{BEGIN; PREPARE TRANSACTION 'open'});
$admin->close;
like(app($leader, "DROP DATABASE $quoted"),
	qr/^55006.*prepared/, 'a database with a prepared transaction is not dropped');
$cluster->outcome($leader, q{ROLLBACK PREPARED 'open'}, dbname => $odd);
my @consumers =
  map { $cluster->client($_, dbname => $odd, replication => 'database') } $follower, $third;
$_->value('CREATE_REPLICATION_SLOT cdc TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT')
  foreach @consumers;
is(app($follower, "DROP DATABASE $quoted"),
	'ok', 'a database is dropped through a relay, although followers have active slots in it');
is(app($leader, "DROP DATABASE IF EXISTS $quoted"), 'ok', 'IF EXISTS accepts a missing database');
is(app($leader, 'DROP DATABASE model'),             'ok', 'a local database can be dropped');

# --- another database with the same name ---

$cluster->outcome($third, 'CREATE DATABASE twin OWNER app', @local);
$cluster->outcome($third, 'CREATE TABLE mine AS SELECT 5',  dbname => 'twin');

like(
	RaftDatabases::describe($waiting->answer),
	qr/^55006.*other users/,
	'a database that is in use is not dropped');
is($user->value('INSERT INTO item VALUES (2) RETURNING id'),
	2, 'a refused drop does not disturb its sessions');

$cluster->halt($third);
$admin = $cluster->client($leader);
$admin->{notices} = [];
$admin->value('CREATE DATABASE twin');
like(
	"@{$admin->{notices}}",
	qr/not yet on these nodes: $third\0/,
	'CREATE DATABASE warns of a member that is away');
$user = $cluster->client($follower, dbname => 'shop', user => 'app');
is(app($leader, 'DROP DATABASE shop (FORCE)'), 'ok', 'FORCE drops a database that is in use');
ok($user->query('SELECT')->{lost}, 'FORCE ends relayed sessions');
my $builtin =
  $cluster->node($leader)->pg_version >= 17
  ? q{TEMPLATE template0 LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C'}
  : '';
is(app($leader, "CREATE DATABASE shop $builtin"),
	'ok', 'a name is free again at once, although a member is away');
$cluster->write_row($leader, 'shop');
$cluster->start_again($third);
$cluster->becomes(
	[$leader], q{SELECT string_agg(concat(node, ' ', object), ', ' ORDER BY node) FROM raft_check()
		WHERE problem IN ('incomplete database', 'copying')},
	"$third twin",
	'raft_check() reports a database that is stuck on one server, which holds up no other');
is($cluster->rows($third, 'shop'),
	1, 'a member that returns has the new database instead of the old one');
$cluster->wait_until('the local database to be read-only',
	sub { $cluster->value($third, 'SHOW in_hot_standby', dbname => 'twin') eq 'on' });
like(app($third, 'CREATE SCHEMA s', dbname => 'twin', @unrelayed),
	qr/^25006/, 'a local database takes no writes beside a replicated one of its name');
is($cluster->outcome($leader, 'DROP DATABASE twin'), 'ok', 'a stuck database can be dropped');
is($cluster->settle, 'shop', 'dropped databases are gone from all servers');
is($cluster->value($third, 'TABLE mine', dbname => 'twin'),
	5, 'a database that only has the same name is neither overwritten nor dropped');
$cluster->eventually('a local database takes writes again when its name is free',
	sub { app($third, 'CREATE SCHEMA s', dbname => 'twin', @unrelayed) eq 'ok' });

# --- disallowing connections before a drop, as Terraform does ---

app($leader, 'ALTER DATABASE shop ALLOW_CONNECTIONS false');
$admin->query(q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'shop'});
is(app($leader, 'DROP DATABASE shop'),
	'ok', 'a database is dropped after all its sessions were ended and locked out');
is($cluster->settle, '', 'a closed database is dropped on all servers');

done_testing();
