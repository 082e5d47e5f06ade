# Extensions: only the leader executes their scripts, and the other nodes get the objects and rows.
# That includes what an extension defines later from C or in a hook.

use strict;
use warnings;

use File::Basename qw(dirname);
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDirectory;
use RaftDump;
use RaftExtra;
use RaftPreload;
use RaftShorthand qw(everywhere);
use Test::More;

my $cluster = RaftDatabases->new(
	database       => 'postgres',
	reuse_sessions => 0,
	settings       => {
		'raft_pg.election_timeout' => '2s',
		dynamic_library_path       => dirname(RaftPreload::compile_module('definer')) . ':$libdir' }
);

my %installed = map { $_ => RaftDirectory::install($cluster->node($_)) } $cluster->names;

sub put
{
	my ($names, %files) = @_;

	foreach my $directory (map { $installed{$_}{files} } @$names)
	{
		unlink map { "$directory/$_" } keys %files;
		append_to_file("$directory/$_", $files{$_}) foreach keys %files;
	}
	return;
}

# Only node a preloads this.
$cluster->node('a')
  ->append_conf('postgresql.conf', "shared_preload_libraries = 'raft_pg, pg_stat_statements'");
$cluster->start;
my @all = $cluster->names;
my $client;

# Makes this node the leader, on which run() executes statements.
sub lead
{
	my ($name) = @_;

	$cluster->on_leader("SELECT raft_transfer_leadership('$name')")
	  if $cluster->wait_leader ne $name;
	$cluster->wait_until("$name to lead",
		sub { $cluster->value($name, 'SHOW transaction_read_only') eq 'off' });
	$client = $cluster->client($name);
	return;
}

lead('a');

sub run
{
	my $error = $client->query($_[0])->{error};
	return $error ? join(' | ', map { $error->{$_} // () } qw(C M D H)) : '';
}

sub rows_of
{
	return everywhere(
		"SELECT count(*) || ' ' || md5(string_agg(t::text, '' ORDER BY t::text)) FROM $_[0] t");
}

sub extension
{
	return everywhere(
		qq{SELECT concat_ws(' ', extversion, extnamespace::regnamespace, extowner::regrole)
		   FROM pg_extension WHERE extname = '$_[0]'});
}

is( run(q{CREATE ROLE owner; CREATE ROLE admin SUPERUSER; CREATE SCHEMA "Odd one";
		  GRANT CREATE ON DATABASE postgres TO owner; GRANT ALL ON SCHEMA public TO owner}),
	'',
	'the roles and the schema of this script are created');

# --- contrib ---

is( run(q{SET ROLE owner; CREATE EXTENSION citext; CREATE TABLE mail (address citext PRIMARY KEY);
		  INSERT INTO mail VALUES ('A@b'); RESET ROLE}),
	'',
	'an ordinary role creates a trusted extension, and uses it in the same transaction');
like(
	extension('citext'),
	qr/^[\d.]+ public owner$/,
	'an ordinary role owns its trusted extension on all nodes');
is(everywhere("SELECT address FROM mail WHERE address = 'a\@B'"),
	'A@b', "all nodes have the rows that were written with a new extension's type");
like(run('SET ROLE owner; CREATE EXTENSION dblink'),
	qr/^42501/, 'an ordinary role cannot create an untrusted extension');

run(q{CREATE EXTENSION earthdistance SCHEMA "Odd one" CASCADE});
like(
	extension('cube'),
	qr/^[\d.]+ "Odd one" \w+$/,
	'CREATE EXTENSION CASCADE creates what is required on all nodes');
run(    q{CREATE EXTENSION pg_trgm VERSION '1.3'; ALTER EXTENSION pg_trgm UPDATE TO '1.5';}
	  . q{ALTER EXTENSION pg_trgm SET SCHEMA "Odd one"; ALTER EXTENSION pg_trgm ADD TABLE mail});
like(
	extension('pg_trgm'),
	qr/^1\.5 "Odd one" \w+$/,
	'ALTER EXTENSION UPDATE and SET SCHEMA reach all nodes');
my $is_member = "SELECT count(*) FROM pg_depend WHERE objid = 'mail'::regclass AND deptype = 'e'";
is(everywhere($is_member), 1, 'ALTER EXTENSION ADD reaches all nodes');
run('ALTER EXTENSION pg_trgm DROP TABLE mail');
is(everywhere($is_member), 0, 'ALTER EXTENSION DROP reaches all nodes');
run('CREATE EXTENSION dblink; DROP EXTENSION dblink, pg_trgm, cube CASCADE');
run(q{BEGIN; SAVEPOINT s; CREATE EXTENSION hstore; ROLLBACK TO s; CREATE EXTENSION ltree; COMMIT});
is( everywhere(q{SELECT string_agg(extname, ' ' ORDER BY extname) FROM pg_extension}),
	'citext ltree plpgsql raft_pg',
	'no node has an extension that was dropped or rolled back');

my $last = $cluster->state('a')->{last_index};
run('CREATE EXTENSION IF NOT EXISTS citext; ALTER EXTENSION citext UPDATE');
is($cluster->state('a')->{last_index}, $last, 'a statement that runs no script makes no entry');

# --- versions and rows ---

put(\@all,
	'base--1.sql'    => 'CREATE TABLE base (id int PRIMARY KEY); INSERT INTO base VALUES (1);',
	'base--2.sql'    => 'CREATE TABLE base_2 ();',
	'tiny--1--2.sql' => q{
		ALTER TABLE item ADD born timestamptz DEFAULT clock_timestamp();
		INSERT INTO public.outside VALUES (random());
		CREATE TEMP TABLE scratch AS SELECT 1;},
	'tiny--2--3.sql' => 'UPDATE item SET value = random();',
	'tiny--1.sql'    => q{
		CREATE TABLE item (id serial PRIMARY KEY, value float8 DEFAULT random(),
			filled int NOT NULL);
		CREATE TABLE late (id int PRIMARY KEY, item int REFERENCES item INITIALLY DEFERRED);
		CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql
			AS 'BEGIN NEW.filled = 1; RETURN NEW; END';
		CREATE TRIGGER fill BEFORE INSERT ON item FOR EACH ROW EXECUTE FUNCTION fill();
		INSERT INTO late VALUES (1, 1);
		INSERT INTO item SELECT FROM generate_series(1, 3);
		CREATE SEQUENCE counter;
		SELECT setval('counter', CASE WHEN pg_catalog.raft_is_leader() THEN 500 ELSE 5 END);});
put(['a'],
	'base.control' => "default_version = '1'",
	'tiny.control' => "default_version = '1'\nschema = own\nrequires = base");
put([ 'b', 'c' ],
	'base.control' => "default_version = '2'",
	'tiny.control' => "default_version = '3'\nschema = own\nrequires = base");

is( run(q{CREATE TABLE outside (value float8 PRIMARY KEY); INSERT INTO outside VALUES (2);
		  CREATE EXTENSION tiny CASCADE; INSERT INTO own.item DEFAULT VALUES}),
	'',
	'an extension with tables is created although its default version differs between the nodes');
like(extension('tiny'), qr/^1 own \w+$/, "all nodes have the leader's version of an extension");
like(
	extension('base'),
	qr/^1 public \w+$/,
	"all nodes have the leader's version of a required extension");
like(rows_of('own.item'), qr/^4 \w+$/, "all nodes have the rows of an extension's script once");
like(rows_of('own.late'), qr/^1 \w+$/,
	"all nodes have a script's rows under a deferred constraint");
is(everywhere('SELECT last_value >= 500 FROM own.counter'),
	't', 'all nodes have the position that a script has given a sequence');

is(run("INSERT INTO outside VALUES (3); ALTER EXTENSION tiny UPDATE TO '2'"),
	'', 'an extension is updated');
like(rows_of('own.item'), qr/^4 \w+$/, 'all nodes have the column that an update script computes');
like(rows_of('outside'), qr/^3 \w+$/,
	'all nodes have what an update script writes into another table');
run("ALTER EXTENSION tiny UPDATE TO '3'; DELETE FROM own.item WHERE id = 2");
like(rows_of('own.item'), qr/^3 \w+$/,
	"an update script's rows can be changed in the same transaction");

put(\@all,
	'blobs.control' => "default_version = '1'",
	'blobs--1.sql'  => q{
		CREATE TABLE blob AS SELECT lo_from_bytea(0, random()::text::bytea) AS id;
		SELECT lo_from_bytea(7002, 'numbered'), lo_unlink(lo_create(0)), lo_unlink(7001);
		SELECT lo_put(7000, 3, random()::text::bytea);});
is(run(q{SELECT lo_from_bytea(7000, 'old'), lo_create(7001); CREATE EXTENSION blobs}),
	'', 'a script creates, writes and removes large objects');
like(rows_of('pg_largeobject'), qr/^3 \w+$/,
	"all nodes have the pages of a script's large objects");
like(rows_of('(SELECT oid FROM pg_largeobject_metadata)'),
	qr/^3 \w+$/, 'no node has a large object that a script has removed');

# --- roles and event triggers ---

put(\@all,
	'roles.control' => "default_version = '1'",
	'roles--1.sql'  => q{
		CREATE ROLE scripted PASSWORD 'salted';
		GRANT CREATE ON SCHEMA public TO scripted;
		SET ROLE scripted;
		CREATE TABLE of_scripted ();
		RESET ROLE;
		CREATE TABLE seen (tag text, value float8 DEFAULT random());
		CREATE FUNCTION see() RETURNS event_trigger LANGUAGE plpgsql AS $$
			BEGIN
				INSERT INTO public.seen VALUES (tg_tag);
				IF tg_tag = 'CREATE EXTENSION' THEN COMMENT ON TABLE public.seen IS 'seen'; END IF;
			END $$;
		CREATE EVENT TRIGGER see ON ddl_command_end EXECUTE FUNCTION see();
		CREATE TABLE of_session ();
		SET ROLE scripted;});

is(run('SET SESSION AUTHORIZATION admin; CREATE EXTENSION roles; RESET SESSION AUTHORIZATION'),
	'', 'a script creates a role and an event trigger, and calls SET ROLE');
is( everywhere(
		q{SELECT string_agg(relowner::regrole::text, ' ' ORDER BY relname)
		  FROM pg_class WHERE relname LIKE 'of\_s%'}),
	'scripted admin',
	"a script's tables have the same owners on all nodes");
like(everywhere(q{SELECT md5(rolpassword) FROM pg_authid WHERE rolname = 'scripted'}),
	qr/^\w{32}$/, "a script's role has the same password on all nodes");
like(rows_of('seen'), qr/^1 \w+$/, "a script's own event trigger takes effect once");
put(\@all, 'plain.control' => "default_version = '1'", 'plain--1.sql' => 'CREATE TABLE plain ();');
is(run('CREATE EXTENSION plain'), '', 'an event trigger fires within a script, and after it');
like(rows_of('seen'), qr/^4 \w+$/,
	'an event trigger takes effect once for each statement of a script');
is(everywhere("SELECT obj_description('seen'::regclass)"),
	'seen', 'all nodes have the DDL of an event trigger for CREATE EXTENSION');
run('ALTER EVENT TRIGGER see DISABLE');
is(run('CREATE TABLE later (id int PRIMARY KEY); ALTER TABLE later OWNER TO SESSION_USER'),
	'', "DDL works after an extension's script has fired an event trigger");
like(everywhere("SELECT relowner::regrole FROM pg_class WHERE relname = 'later'"),
	qr/^(?!admin)\w+$/, "a script's SET ROLE does not outlast it");

# --- definitions that are made in C ---

put(\@all,
	'definer.control' => "default_version = '1'",
	'definer--1.sql'  => q{
		CREATE FUNCTION define_table(name) RETURNS void LANGUAGE c AS 'definer';
		CREATE FUNCTION swap_files(regclass, regclass) RETURNS void LANGUAGE c AS 'definer';
		CREATE FUNCTION invalidate(regclass) RETURNS void LANGUAGE c AS 'definer';
		CREATE FUNCTION was_invalidated(regclass) RETURNS boolean LANGUAGE c AS 'definer';});
is( run(q{CREATE EXTENSION definer; CREATE TABLE packed (id int PRIMARY KEY, note text);
		  ALTER TABLE packed ALTER note SET STORAGE EXTERNAL}),
	'',
	'an extension is created that writes the catalogs itself');

# Tests definitions in C and in a hook while this node leads.
sub check_definer
{
	my ($name) = @_;

	is(run("SELECT define_table('in_c_$name')"), '', "$name: a function creates a table");
	is(run("LOAD '+in_hook_$name'"),             '', "$name: a hook creates a table");
	foreach my $table ("in_c_$name", "in_hook_$name")
	{
		run("INSERT INTO $table VALUES (2), (4); DELETE FROM $table WHERE n = 4");
		is(everywhere("SELECT sum(n) FROM $table"), 3, "$table has its first and later rows");
	}

	# pg_repack fills the copy in earlier transactions, and pg_squeeze in the same one.
	foreach my $end ('COMMIT; BEGIN;', '')
	{
		is( run(qq{BEGIN; CREATE TABLE copy (LIKE packed INCLUDING ALL);
				   INSERT INTO copy SELECT n, repeat('$name$end', 5000) FROM generate_series(1, 9) n;
				   $end UPDATE copy SET id = 10 WHERE id = 9;
				   SELECT swap_files('packed', 'copy'), swap_files('packed_pkey', 'copy_pkey');
				   DELETE FROM packed WHERE id = 1; DROP TABLE copy; COMMIT}),
			'',
			"$name: a table takes the files of a copy that is " . ($end ? 'older' : 'new'));
		run('DELETE FROM packed WHERE id = 2');
		is( everywhere(
				qq{SET enable_seqscan = off;
				   SELECT sum(id) FROM packed WHERE id > 0 AND note = repeat('$name$end', 5000)}),
			43,
			'a table with swapped files has its rows, long values and index on all nodes');
	}

	my $reader = $cluster->client('c');
	my $told   = sub {
		$reader->query('SELECT raft_barrier()');
		return $reader->query("SELECT was_invalidated('mail')")->{rows}[0][0];
	};
	$told->();
	run("INSERT INTO in_c_$name VALUES (0)");
	is($told->(), 'f', "$name: a write invalidates nothing on a follower");
	run("INSERT INTO in_c_$name VALUES (0); SELECT invalidate('mail')");
	is($told->(), 't', 'an invalidation that an extension sends reaches a follower');
	$reader->close;
	return;
}
check_definer('a');

end_unless_extra();

is($cluster->value($_, 'SELECT repairs FROM pg_stat_raft'), 0, "$_ has needed no repair")
  foreach @all;

# The planner calls this function, and so locks a table, as the hook of pg_hint_plan does.
run(q{CREATE FUNCTION source() RETURNS text IMMUTABLE RETURN (SELECT min('a') FROM mail)});
$cluster->catch_up;
like($cluster->value('b', 'SELECT raft_repair(source())'),
	qr/^\d+$/, 'raft_repair() does not wait for what its own planning has locked');
lead('b');
check_definer('b');
lead('a');

# --- what a member does not have ---

put([ 'a', 'b' ], 'rare.control' => "default_version = '1'", 'rare--1.sql' => 'SELECT 1;');
like(
	run('CREATE EXTENSION rare'),
	qr/^55000 .*"rare" is not available .* Install version "1" of .* node "c"\.$/,
	'CREATE EXTENSION is refused if a member does not have the files');
put(['a'], 'tiny--3--4.sql' => 'SELECT 1;');
like(
	run("ALTER EXTENSION tiny UPDATE TO '4'"),
	qr/^55000 .*"[bc]" does not have the files of version "4"/,
	"an extension's update is refused if a member does not have its script");
unlink glob "$installed{b}{libraries}/hstore.*";
like(
	run('CREATE EXTENSION hstore'),
	qr/^55000 .*"b" does not have library "hstore"/,
	'CREATE EXTENSION is refused if a member does not have the library');
like(
	run('CREATE EXTENSION pg_stat_statements'),
	qr/^55000 .* Add "pg_stat_statements" to "shared_preload_libraries" on node "[bc]"/,
	'CREATE EXTENSION is refused if a member does not preload the library');

$cluster->node('c')->stop;
is(run('CREATE EXTENSION rare'), '', 'CREATE EXTENSION ignores a member that is down');
$cluster->node('c')->start;
like(
	extension('rare'),
	qr/^1 public \w+$/,
	'a member gets an extension although it does not have the script');
is( $cluster->value(
		'a', q{SELECT node FROM raft_check() WHERE problem = 'extension files' AND object ~ 'rare'}
	),
	'c',
	'raft_check() reports a member that does not have the files of an extension');

# --- raft_pg itself ---

like(run('DROP EXTENSION raft_pg'), qr/^55000/, 'a member cannot drop raft_pg');
put(\@all,
	'raft_pg--1.1--next.sql' =>
	  q{CREATE FUNCTION raft.next() RETURNS void AS 'MODULE_PATHNAME' LANGUAGE c;});
like(
	run('ALTER EXTENSION raft_pg UPDATE TO next'),
	qr/^55000 .* does not support version "next"/,
	'raft_pg is not updated by a server that has the new files, but runs the old library');

is($cluster->differences('a'), '', 'raft_verify() finds the nodes equal');
is($cluster->value($_, 'SELECT repairs FROM pg_stat_raft'), 0, "$_ has never repaired itself")
  foreach qw(a c);
is(RaftDump::difference($cluster, 'a', $_, 'public', 'own'), '', "$_ has the same dump")
  foreach qw(b c);

done_testing();
