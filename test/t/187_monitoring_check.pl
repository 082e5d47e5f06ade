# In a replicated database raft_verify() names each object that differs, and nothing else.
# raft_check() says what a failover would lose or break.
#
# The long form compares the nodes after each harmless change, the short form after several.

use strict;
use warnings;

use FindBin;
use PostgreSQL::Test::Utils;
use RaftCatalogs;
use RaftCluster;
use RaftInjection;
use RaftShorthand qw(run);
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		'allow_in_place_tablespaces' => 'on',
		'raft_pg.election_timeout'   => '2s',
		'raft_pg.heartbeat_interval' => '400ms' });
my $leader = $cluster->start;
my ($odd, $copy) = $cluster->others($leader);

sub differing
{
	return run($leader,
		q{SELECT node || ' ' || object FROM raft_verify() WHERE equal IS NOT true ORDER BY 1});
}

# --- raft_verify() ---

run($leader, slurp_file("$FindBin::RealBin/lib/objects.sql"));
run($leader, q{CREATE EXTENSION tsm_system_rows;
	CREATE TABLE app.twin (id int UNIQUE REFERENCES app.twin (id));
	CREATE TABLE app.one (pair app.pair DEFAULT '(1,sad)', owners regrole[] DEFAULT '{reader}');
	CREATE TABLE app.two (pair app.pair DEFAULT '(2,sad)', owners regrole[] DEFAULT '{watcher}');
	ALTER TABLE item ADD fast app.pair DEFAULT '(2,glad)'});
$cluster->catch_up;
is(differing(), '', 'nodes that have applied the log are equal');
is( run($leader, q{SELECT string_agg(DISTINCT object, ', ') FROM raft_verify()
		WHERE object !~ '^(rows of|position of|role|database|large objects)'}),
	'catalogs',
	'the answer does not grow with the number of objects that are equal');

run($leader, q{BEGIN; SELECT nextval('free'), nextval('down'); ROLLBACK});
run($copy,   'SELECT raft_repair()');
is(differing(), '',
	'raft_check() finds no difference in a node that a snapshot has made, although sequences may be ahead'
);

my $session = $cluster->client($leader);
$session->query(
	q{CREATE TEMP TABLE mine (id serial PRIMARY KEY CHECK (id > 0)); INSERT INTO scratch VALUES (1);
	CREATE FUNCTION pg_temp.mine() RETURNS int RETURN 1; CREATE TYPE pg_temp.own AS ENUM ()});
run($leader, 'REINDEX TABLE CONCURRENTLY item; VACUUM FULL item; VACUUM ANALYZE');
$cluster->catch_up;
run($odd, 'VACUUM FULL pg_class, pg_proc, app.part_1');
is(differing(), '', 'what is local by nature makes no difference') if $ENV{RAFT_LONG};

my $port = $cluster->node($odd)->port;
run($leader,
	qq{CREATE FUNCTION fussy(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS 'BEGIN RETURN \$1 / (current_setting(''port'')::int - $port); END';
	CREATE INDEX fussy ON item (fussy(id))});
$cluster->becomes($odd, q{SELECT indisvalid FROM pg_index WHERE indexrelid = 'fussy'::regclass},
	'f', 'one node cannot build an index');
is(differing(), '', 'raft_check() does not take an unbuilt index for a difference')
  if $ENV{RAFT_LONG};
is(RaftCatalogs::difference($cluster, $ENV{RAFT_LONG} ? () : ($leader, $odd)),
	'', 'the comparison of catalogs in SQL finds no difference either');

run($leader,
	q{CREATE SEQUENCE again; SELECT setval('again', 100); DROP SEQUENCE again; CREATE SEQUENCE again;
	BEGIN; SELECT nextval('again'); ROLLBACK});
is(differing(), '',
	'raft_verify() takes neither local changes nor a recreated sequence for a difference');
run($leader, 'DROP FUNCTION fussy CASCADE');

run($leader, q{SELECT nextval('free'), nextval('down') FROM generate_series(1, 3)});
$cluster->catch_up;

# Pairs of a statement on one node, and the objects in which it makes that differ.
my @in_rows = (
	[ q{UPDATE item SET word = 'b'},                   'rows of public.item' ],
	[ 'DELETE FROM app.part_1',                        'rows of app.part_1' ],
	[ q{SELECT setval('free', 2)},                     'position of public.free' ],
	[ q{SELECT setval('down', -2)},                    'position of public.down' ],
	[ q{ALTER ROLE reader PASSWORD 'odd'},             'role reader' ],
	[ 'GRANT pg_signal_backend TO watcher',            'role watcher' ],
	[ q{ALTER DATABASE postgres SET work_mem = '5MB'}, 'database' ]);
my @in_catalogs = (
	[ 'REFRESH MATERIALIZED VIEW app.total',           'rows of app.total' ],
	[ q{SELECT lo_put(4711, 1, 'x')},                  'large objects 4000 to 4999' ],
	[ 'GRANT SELECT ON LARGE OBJECT 5711 TO PUBLIC',   'large objects 5000 to 5999' ],
	[ 'ALTER TABLE item ALTER id SET STATISTICS 5',    'table public.item' ],
	[ 'GRANT UPDATE (id) ON app.parted TO reader',     'table app.parted' ],
	[ 'ALTER SCHEMA app OWNER TO reader',              'schema app' ],
	[ 'DROP INDEX item_word',                          'index public.item_word' ],
	[ 'ALTER TABLE item DROP CONSTRAINT known',        'table constraint known on public.item' ],
	[ 'ALTER POLICY own ON item TO reader, watcher',   'policy own on public.item' ],
	[ 'ALTER TABLE item DISABLE TRIGGER touch',        'trigger touch on public.item' ],
	[ 'ALTER SEQUENCE item_id_seq INCREMENT 2',        'sequence public.item_id_seq' ],
	[ 'ALTER FUNCTION app.twice SECURITY DEFINER',     'function app.twice(integer)' ],
	[ q{ALTER TYPE app.mood ADD VALUE 'odd'},          'type app.mood' ],
	[ q{COMMENT ON VIEW app.both IS 'odd'},            'view app."both"' ],
	[ 'CREATE SCHEMA extra',                           'schema extra' ],
	[ 'ALTER PUBLICATION news SET (publish = insert)', 'publication news' ],
	[ q{ALTER SERVER far VERSION '2'},                 'server far' ],
	[ 'REVOKE ALL ON FUNCTION pi() FROM PUBLIC',       'function pg_catalog.pi()' ],
	[   'ALTER EXTENSION tsm_system_rows ADD SCHEMA information_schema',
		'schema information_schema' ],
	[   'ALTER DEFAULT PRIVILEGES FOR ROLE reader GRANT INSERT ON TABLES TO watcher',
		'default acl for role reader on tables' ],

	# the same definition with another OID
	[   'DROP CAST (app.mood AS int); CREATE CAST (app.mood AS int) WITH INOUT',
		'cast (app.mood AS integer)' ],

	# what raft_row_checksum() leaves out
	[   q{UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'app.twin_id_key'::regclass},
		'index app.twin_id_key' ],
	[   q{UPDATE pg_attrdef one SET adbin = two.adbin FROM pg_attrdef two WHERE one.adnum = two.adnum
			AND one.adrelid = 'app.one'::regclass AND two.adrelid = 'app.two'::regclass},
		'default value for app.one.pair',
		'default value for app.one.owners' ],

	# an object that has no name any more
	[   q{DELETE FROM pg_ts_config WHERE cfgname = 'words'},
		'text search configuration app.words',
		'object ' . run($leader, q{SELECT 'app.words'::regconfig::oid}) . ' of catalog 3602' ]);
$cluster->locally($odd, join ";\n", map { $_->[0] } @in_rows);
$cluster->secretly($odd, join ";\n", map { $_->[0] } @in_catalogs);
my %found = map { $_ => 1 } split /\n/, differing();
ok(delete $found{"$odd $_"}, "a difference in $_ is found")
  foreach 'catalogs', map { @$_[ 1 .. $#$_ ] } @in_rows, @in_catalogs;
is(join("\n", sort keys %found), '', 'raft_check() finds only the planted differences');
run($odd, 'SELECT raft_repair()');
is(differing(), '', 'a repair removes all planted differences');

my $stop = RaftInjection->new($cluster, $copy);
$stop->set('catalogs', 'wait');
$session->send_query('SELECT object, equal, error FROM raft_verify() WHERE equal IS NOT true');
ok($stop->wait_reached('catalogs'), 'a member is about to read its catalogs');
$cluster->node($odd)
  ->poll_query_until('postgres',
	q{SELECT count(*) = 0 FROM pg_stat_activity WHERE query ~ 'checksums[(]'})
  or die 'no other member has read them';
run($leader, 'ALTER FUNCTION app.twice RENAME TO double');
$cluster->catch_up;
$stop->clear('catalogs');
is_deeply($session->answer->{rows}, [], 'what DDL changes meanwhile is not taken for a difference');

# --- raft_check() ---

sub findings
{
	my ($name) = @_;
	return $cluster->value(
		$name,
		q{SELECT coalesce(string_agg(concat_ws(' ', node, problem, object), '; '), '')
			FROM raft_check() WHERE detail <> '' AND remedy <> ''}, user => 'watcher');
}

is(findings($_), "$leader unlogged rows public.scratch", "$_ knows of unlogged rows")
  foreach $leader, $odd;
run($leader, 'DELETE FROM scratch');
is(findings($_), '', "raft_check() on $_ finds nothing in a sound group") foreach $cluster->names;
is($cluster->value($leader, q{SET timezone = 'Asia/Tokyo'; SELECT count(*) FROM raft_check()}),
	0, "raft_check() does not report the caller's own settings");
is($cluster->client($leader, user => 'reader')->query('SELECT * FROM raft.facts()')->{error}{C},
	'42501', 'an ordinary role cannot call raft.facts()');

run($leader, q{SELECT pg_create_physical_replication_slot('standby')});
$cluster->locally($leader, q{CREATE TABLESPACE fast LOCATION ''});
$cluster->secretly(
	$odd, q{SET allow_system_table_mods = on;
	UPDATE pg_extension SET extname = 'gone' WHERE extname = 'plpgsql';
	SET check_function_bodies = off;
	CREATE FUNCTION lost() RETURNS trigger LANGUAGE c AS '$libdir/raft_pg', 'raft_capture';
	UPDATE pg_proc SET probin = '$libdir/lost' WHERE proname = 'lost'});
$cluster->node($odd)->append_conf('postgresql.conf', 'max_connections = 40');
$cluster->node($odd)->restart;
$cluster->catch_up;
$cluster->wait_until('all streams', sub { findings($copy) !~ /missing link/ });

# From version 18 on, PostgreSQL derives io_max_concurrency from max_connections.
is( findings($copy) =~ s/$odd setting io_max_concurrency; //r,
	join('; ',
		"$odd extension files gone",
		"$odd extension files lost",
		"$odd setting max_connections",
		(map { "$_ tablespace fast" } sort $odd, $copy),
		"$leader replication slot standby"),
	'what only some members have is reported');

SKIP:
{
	my $name =
	  run($odd, 'SELECT min(collname::text) FROM pg_collation WHERE collversion IS NOT NULL')
	  or skip 'no collation has a version', 1;
	$cluster->secretly(
		$odd, qq{CREATE COLLATION aged FROM "$name"; CREATE TABLE words (word text COLLATE aged);
		UPDATE pg_collation SET collversion = '0' WHERE collname = 'aged'});
	like(
		findings($leader),
		qr/$odd changed collation public.aged/,
		'raft_check() reports a changed collation');
}

my $reading = 'CREATE OR REPLACE FUNCTION raft.files_preload_library() RETURNS boolean RETURN';
$cluster->secretly($odd,
	"$reading pg_sleep_for(current_setting('raft_pg.connect_timeout')::interval) IS NULL");
like(
	findings($leader),
	qr/$odd missing preload/,
	'raft_check() waits for a member that is slow to read its files');
$cluster->secretly($odd, "$reading true");

$cluster->secretly($odd, 'DROP TABLE app.part_1 CASCADE');
run($leader, 'INSERT INTO app.parted VALUES (1, 1)');
$cluster->eventually(
	'raft_check() reports a member that is stuck',
	sub { (findings($leader) // '') =~ /$odd stuck/ });
$cluster->node($copy)->stop;
like(findings($leader), qr/$copy unreachable/, 'raft_check() reports a member that is away');
is( $cluster->value(
		$leader, q{SELECT string_agg(DISTINCT problem || ' ' || severity, ', ') FROM raft_check()
		WHERE problem IN ('stuck', 'unreachable', 'replication slot')}),
	'replication slot warning, stuck error, unreachable error',
	'only what keeps a member from working is an error');
$cluster->node($leader)->stop;
$cluster->eventually('raft_check() answers without a majority',
	sub { (findings($odd) // '') =~ /^no leader/ });

done_testing();
