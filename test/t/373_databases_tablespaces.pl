# Each server creates its own tablespaces, and yet none stops a follower or is lost in a failover.

use strict;
use warnings;

use RaftDatabases;
use Test::More;

my $cluster = RaftDatabases->new(settings => { allow_in_place_tablespaces => 'on' });
my @all     = $cluster->names;

$cluster->start;
$cluster->lead('a');

# Executes each string in a session of its own on a server; dies after an error.
sub run { my $name = shift; $cluster->execute($name, $_) foreach @_; return; }

sub create
{
	my ($space, @names) = @_;

	$cluster->client($_)->run("CREATE TABLESPACE $space LOCATION ''") foreach @names;
	return;
}
sub as_ann { return $cluster->outcome(@_, user => 'ann', ordinary => 1); }

sub privileges
{
	return "SELECT concat_ws(' ', spcowner::regrole, spcacl, (SELECT string_agg(refobjid::regrole::text,
		',' ORDER BY refobjid::regrole::text) FROM pg_shdepend WHERE objid = t.oid AND dbid = 0))
		FROM pg_tablespace t WHERE spcname = '$_[0]'";
}

# Returns a query for the tablespace of a relation, and for how many rows of pg_shdepend say so.
sub place
{
	return "SELECT concat(coalesce(spcname, 'default'), ' ',
		(SELECT count(*) FROM pg_shdepend WHERE objid = c.oid AND deptype = 't'))
		FROM pg_class c LEFT JOIN pg_tablespace t ON t.oid = reltablespace WHERE relname = '$_[0]'";
}

run(a => 'CREATE ROLE ann LOGIN CREATEDB; CREATE ROLE bob; CREATE ROLE eve',
	'CREATE SCHEMA ann AUTHORIZATION ann');

# --- the first use ---

create(fast => qw(a b));
run(a => 'GRANT CREATE ON TABLESPACE fast TO ann WITH GRANT OPTION');
as_ann(a => 'GRANT CREATE ON TABLESPACE fast TO eve; CREATE TABLE item (id int PRIMARY KEY)');
is( as_ann(a => $_),
	'55000: tablespace "fast" does not exist on node "c"',
	"a tablespace that a member does not have is refused: $_")
  foreach 'CREATE TABLE t () TABLESPACE fast', 'ALTER TABLE item SET TABLESPACE fast',
  'SET default_tablespace = fast; CREATE TABLE t (id int) PARTITION BY LIST (id)',
  'CREATE INDEX CONCURRENTLY ON item (id) TABLESPACE fast', 'CREATE DATABASE big TABLESPACE fast';
is(as_ann(a => 'CREATE TEMP TABLE t () TABLESPACE fast'), 'ok', 'a temporary table needs no member');

# --- owners and privileges ---

my $granted = 'postgres {postgres=C/postgres,ann=C*/postgres,eve=C/ann} ann,eve';

$cluster->becomes([qw(a b)], privileges('fast'), $granted, 'privileges are replicated');
$cluster->in_database(postgres => sub { $cluster->catch_up });
create(fast => 'c');
is($cluster->value(c => privileges('fast')),
	$granted, 'a tablespace that is created later gets the privileges of the others');
like($cluster->outcome(b => 'GRANT CREATE ON TABLESPACE fast TO bob'),
	qr/^25006/, 'a follower refuses to grant on its own');
like($cluster->outcome(a => 'ALTER TABLESPACE fast OWNER TO bob', dbname => 'template1'),
	qr/^55000/, 'a database that is not replicated refuses to change an owner');

create(owned => qw(b c));
run(a => q{CREATE TABLESPACE owned OWNER bob LOCATION ''});
$cluster->becomes(\@all, privileges('owned'), 'bob bob', "the leader's OWNER clause holds for all");
run(a => 'REASSIGN OWNED BY bob TO eve; DROP ROLE bob');
$cluster->becomes(\@all, privileges('owned'), 'eve eve', 'REASSIGN OWNED is replicated');
$cluster->becomes(\@all, q{SELECT to_regrole('bob') IS NULL}, 't', 'a former owner can be dropped');
$cluster->in_database(postgres => sub { run(a => 'ALTER TABLESPACE owned OWNER TO ann') });
$cluster->becomes(\@all, privileges('owned'), 'ann ann', 'a new owner is replicated');
run(a => 'DROP OWNED BY eve; REVOKE CREATE ON TABLESPACE fast FROM ann CASCADE',
	'GRANT CREATE ON TABLESPACE fast TO PUBLIC');
$cluster->becomes(
	\@all, privileges('fast'),
	'postgres {postgres=C/postgres,=C/postgres}',
	'a privilege is revoked on all servers');

$cluster->lead('b');
is(as_ann(b => 'CREATE TABLE stored (id int) TABLESPACE fast'),
	'ok', 'the next leader knows who may use a tablespace');

# An index that keeps its file through ALTER TYPE gets a row of pg_shdepend, although it has storage.
$cluster->define(
	'CREATE TABLE coded (code varchar(5) UNIQUE USING INDEX TABLESPACE fast);
	ALTER TABLE coded ALTER code TYPE varchar(9)');
is($cluster->differences('b'), '', 'the nodes agree on what depends on a tablespace');

# --- a database's tablespace ---

is(as_ann(b => 'CREATE DATABASE big TABLESPACE owned'), 'ok', 'a database gets a tablespace');
$cluster->lead('a');

my $of_big = q{SELECT spcname FROM pg_database JOIN pg_tablespace t ON t.oid = dattablespace
	WHERE datname = 'big'};

$cluster->becomes(\@all, $of_big, 'owned', 'all servers put the database there');
$cluster->in_database(
	big => sub {
		$cluster->define('CREATE TABLE small (id int PRIMARY KEY) TABLESPACE pg_default');
		is($cluster->differences('a'), '', 'raft_verify() finds no difference in that database');
	});

# --- renaming and dropping ---

like(
	$cluster->outcome($_->[0], "ALTER TABLESPACE $_->[1] RENAME TO quick"),
	qr/^55000: tablespace "quick" does not exist on node "[^$_->[0]]"/,
	"$_->[0] cannot rename $_->[1], which is in use")
  foreach [ a => 'fast' ], [ c => 'fast' ], [ a => 'owned' ];
like(
	$cluster->outcome(a => 'DROP TABLESPACE fast'),
	qr/^2BP01: tablespace "fast" cannot be dropped/,
	'the leader refuses a drop as any server does');
create(idle => @all);
foreach my $sql ('ALTER TABLESPACE idle RENAME TO spare', 'DROP TABLESPACE spare')
{
	is(join(' ', map { $cluster->outcome($_, $sql) } @all), 'ok ok ok', "nobody uses it: $sql");
}
foreach my $names ([qw(fast quick)], [qw(quick fast)])
{
	$cluster->client($_)
	  ->run('SET raft_pg.local_writes = on', "ALTER TABLESPACE $names->[0] RENAME TO $names->[1]")
	  foreach @all;
	$cluster->define('ALTER TABLE ann.stored ADD COLUMN ' . $names->[1] . ' int');
	$cluster->becomes(\@all, place('stored'), "$names->[1] 0", 'a rename works as the hint says');
}

# --- a member that was absent ---

$cluster->node('c')->stop;
create(late => qw(a b));
run(a => 'GRANT CREATE ON TABLESPACE late TO ann');
is( as_ann(
		a => q{CREATE TABLE whole (id int PRIMARY KEY, t text) PARTITION BY LIST (id) TABLESPACE late;
		CREATE TABLE part PARTITION OF whole DEFAULT; INSERT INTO whole VALUES (1, 'one');
		CREATE TABLE moved (id int) PARTITION BY LIST (id) TABLESPACE late;
		ALTER TABLE stored SET TABLESPACE late}),
	'ok',
	'a member that is down prevents no use of a tablespace');
is(as_ann(a => 'ALTER TABLE moved SET TABLESPACE fast'), 'ok', 'nor a move out of it');
is(as_ann(a => 'CREATE DATABASE huge TABLESPACE late'),  'ok', 'nor a database in it');
$cluster->start_again('c');
is($cluster->settle, 'app big huge', 'a member without the tablespace gets that database');

# A test: the member has the rows, and keeps the relations of "late" in this tablespace.
sub c_uses
{
	my ($space, $name) = @_;
	my $n = $space eq 'default' ? 0 : 1;

	$cluster->catch_up;
	return is(
		join(', ',
			map { $cluster->value(c => $_) // 'nothing' } 'SELECT t FROM ann.whole WHERE id = 1',
			map { place($_) } qw(whole part stored moved)),
		"one, $space $n, $space 0, $space 0, fast 1",
		$name);
}

c_uses(default => 'a member that was absent uses its default tablespace');
is(as_ann(a => 'CREATE TABLE next PARTITION OF whole FOR VALUES IN (2)'),
	'ok', 'a member that has returned does not hold up further use');
run(c => 'SELECT raft_repair()');
c_uses(default => 'a snapshot uses the default tablespace, too');
create(late => 'c');
is( $cluster->outcome(c => 'DROP TABLESPACE late'),
	'55000: tablespace "late" is in use on node "a"',
	'a follower cannot drop an empty tablespace that the leader uses');
run(c => 'SELECT raft_repair()');
c_uses(late => 'a snapshot moves the relations once the tablespace exists');
is($cluster->differences('a'), '', 'the members are then equal');

$cluster->locally(c => 'ALTER TABLESPACE late OWNER TO eve');
$cluster->in_database(postgres => sub { run(c => 'SELECT raft_repair()') });
$cluster->becomes(
	\@all, privileges('late'),
	'postgres {postgres=C/postgres,ann=C/postgres} ann',
	'a snapshot brings owners and privileges');

$cluster->locally(c => 'ALTER TABLESPACE pg_global RENAME TO common');
run(c => 'SELECT raft_repair()');
is($cluster->value(c => place('pg_authid')), 'common 0', 'a shared catalog stays where it is');

# --- a leader that has used its default tablespace ---

$cluster->node('c')->stop;
create(lost => qw(a b));
run(a => map { "CREATE TABLE $_ (id int) PARTITION BY LIST (id) TABLESPACE lost" } qw(one two));
run(a => 'CREATE TABLE kept (id int) TABLESPACE lost; INSERT INTO kept VALUES (1)');
$cluster->start_again('c');
$cluster->settle;
$cluster->lead('c');
foreach my $change ('kept ADD v int', 'kept ALTER id TYPE bigint', 'two ADD v int')
{
	$cluster->define("ALTER TABLE $change");
	is( $cluster->value(a => place('kept')) . ', ' . $cluster->value(a => place('two')),
		'lost 0, lost 1',
		"a leader without the tablespace moves nothing on the others: $change");
}
$cluster->define('DROP TABLE one, kept; ALTER TABLE two SET TABLESPACE fast');
$cluster->becomes(\@all, place('two'), 'fast 1', 'a relation depends on only one tablespace');
is($cluster->outcome($_, 'DROP TABLESPACE lost'), 'ok', "no dependency is left behind on $_")
  foreach qw(a b);

# --- an emptied server ---

$cluster->empty('b');
$cluster->start_again('b');
is($cluster->settle, 'app big huge', 'a server without any tablespace joins');
$cluster->becomes('b', 'SELECT t FROM ann.whole', 'one', 'it has the rows');

done_testing();
