# Recent minor releases give columns and composite values a version, which is a WAL position.  Each
# node has its own, so all of this works after a failover to a node with a shorter WAL.  A type can
# also change between the moment at which a writer encodes its rows and its place in the log.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCatalogs;
use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => { 'autovacuum' => 'off', 'fsync' => 'off', 'raft_pg.election_timeout' => '3s' });
my $stop = RaftInjection->new($cluster, 'a');

# The WAL of node a is a terabyte ahead.
system_or_bail('pg_resetwal', '-l', '000000010000010000000000', $cluster->node('a')->data_dir);
my $leader = $cluster->start;
my %client = map { $_ => $cluster->client($_) } $cluster->names;

# Executes statements, and returns the rows of the last one, or the first error.
sub sql
{
	my ($name, @statements) = @_;
	my $result;

	foreach my $statement (@statements)
	{
		$result = $client{$name}->query($statement);
		return "error: $result->{error}{M}" if $result->{error};
	}
	return join ' ', map { $_ // '' } map { @$_ } @{ $result->{rows} };
}

sub run
{
	my $answer = sql($leader, @_);

	die "$answer\n" if $answer =~ /^error/;
	return $answer;
}

sub lead_on
{
	my ($next) = @_;

	run("SELECT raft_transfer_leadership('$next')") if $next ne $leader;
	$leader = $next;
	$cluster->wait_until("$next to take writes",
		sub { run('SHOW transaction_read_only') eq 'off' });
	return;
}

# Both nodes must give this answer, now and at the end.
my @expectations;

sub both_say
{
	my ($what, $query, $expected) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	push @expectations, [ $what, $query ];
	$cluster->catch_up;
	like(sql($_, $query), ref $expected ? $expected : qr/^\Q$expected\E$/, "$what, on $_")
	  foreach $cluster->names;
	return;
}

lead_on('a');
my $has_versions = run(q{SELECT count(*) FROM pg_settings WHERE name = 'composite_type_mismatch'});
my $outdated     = qr/^error: row type of datum tuple was altered/;

# --- definitions by the node with the longer WAL ---

run('CREATE TYPE pair AS (x int, y text)',
	'CREATE TYPE pairs AS RANGE (subtype = pair)',
	'CREATE TYPE nest AS (p pair[], r pairs)',
	'CREATE TABLE item (id int PRIMARY KEY, a int, b int)',
	'INSERT INTO item VALUES (1, 2, 3)',
	q{ALTER TABLE item ADD p pair DEFAULT '(4,old)' CHECK (p <> '(0,bad)'::pair),
		ADD pp pair[] DEFAULT '{"(5,old)"}'},
	q{CREATE INDEX ON item (id) WHERE p = '(4,old)'::pair},
	q{CREATE VIEW constant AS SELECT ('("{""(1,a)""}","[""(1,a)"",)")'::nest)::text AS n,
		'{["(2,b)",)}'::pairs_multirange::text AS m},
	q{CREATE FUNCTION second(p pair = '(1,default)') RETURNS text RETURN p.y || ('(1,body)'::pair).y},
	q{CREATE DOMAIN preset AS pair DEFAULT '(6,domain)'},
	'CREATE TABLE sliced (p preset) PARTITION BY LIST (p)',
	q{CREATE TABLE sliced1 PARTITION OF sliced FOR VALUES IN ('(6,domain)')},
	'INSERT INTO sliced DEFAULT VALUES');
both_say(
	'a view has composite constants',
	'TABLE constant',
	'("{""(1,a)""}","[""(1,a)"",)") {["(2,b)",)}');
both_say('a function has composite constants', 'SELECT second()', 'defaultbody');
both_say(
	'the bound of a partition has a composite constant',
	q{SELECT (p).y FROM sliced WHERE p = '(6,domain)'::pair},
	'domain');
both_say(
	'a fast default has composite constants',
	'SELECT (p).y, pp[1].y FROM item WHERE id = 1',
	'old old');
both_say(
	'no node has a version from the WAL of another',
	q{SELECT count(*) FROM pg_attribute, pg_options_to_table(attoptions)
	  WHERE option_name = 'pg_attver' AND option_value::numeric > pg_current_wal_insert_lsn() - '0/0'},
	0);

# Only the rows of the columns with another type are sent, but the later ones get versions, too.
run('ALTER TABLE item ALTER a TYPE bigint', 'ALTER TABLE item ALTER b SET (n_distinct = 5)');
both_say(
	'versions do not decrease within a table',
	q{SELECT array_agg(option_value::numeric ORDER BY attnum) IS NOT DISTINCT FROM
		array_agg(option_value::numeric ORDER BY option_value::numeric)
	  FROM pg_attribute, pg_options_to_table(attoptions)
	  WHERE attrelid = 'item'::regclass AND option_name = 'pg_attver'},
	't');

# --- values that are outdated ---

SKIP:
{
	skip 'this server has no versions', 1 if !$has_versions;

	# A session on the follower keeps a value in a cursor, while its type changes.
	run('CREATE TYPE changing AS (n int, m int)');
	$cluster->catch_up;
	sql('b', q{DECLARE kept CURSOR WITH HOLD FOR SELECT '(1,2)'::changing});
	run('ALTER TYPE changing ALTER ATTRIBUTE n TYPE text');
	$cluster->catch_up;
	like(sql('b', 'FETCH kept'),
		$outdated,
		"a composite value in a follower's cursor becomes outdated when its type changes");

	run(q{DO $$
		DECLARE old changing[] := '{"(1,2)"}';
		BEGIN
			ALTER TYPE changing ALTER ATTRIBUTE m TYPE numeric;
			CREATE TABLE stale (id int, c changing[]);
			INSERT INTO stale VALUES (1, old), (2, old), (3, '{"(3,4)"}');
		END $$},
		'DELETE FROM stale WHERE id = 2');
	both_say('a stored value stays outdated', 'SELECT c FROM stale WHERE id = 1', $outdated);
	both_say(
		'the neighbors of an outdated value stay readable',
		'SELECT count(*), max(c[1].m) FILTER (WHERE id = 3) FROM stale',
		'2 4');
}

# The usual way to change a type that columns have.  Their rows of pg_attribute end as they began.
run('CREATE TYPE inner_one AS (n int); CREATE DOMAIN outer_one AS inner_one[]',
	'CREATE TABLE detour AS SELECT ARRAY[ROW(2000000000)::inner_one]::outer_one AS analyzed FROM generate_series(1, 9)',
	q{ALTER TABLE detour ADD added inner_one DEFAULT '(2000000000)'},
	'ALTER TABLE detour ALTER added DROP DEFAULT');
$cluster->catch_up;
sql('b', 'ANALYZE detour');
run('ALTER TABLE detour ALTER analyzed TYPE text, ALTER added TYPE text;
	ALTER TYPE inner_one ALTER ATTRIBUTE n TYPE text;
	ALTER TABLE detour ALTER analyzed TYPE outer_one USING analyzed::outer_one,
		ALTER added TYPE inner_one USING added::inner_one');
both_say('no statistics keep values of a type that has changed',
	q{SELECT count(*) FROM detour WHERE analyzed = '{(2000000000)}'::inner_one[]}, 9);
both_say('no fast default survives a type that has changed',
	q{SELECT count(*) FROM pg_attribute WHERE attrelid = 'detour'::regclass AND atthasmissing}, 0);

# A server without versions allows this, and then must not read the constant, even for a snapshot.
run('CREATE TYPE loose AS (n int, t text)',
	q{CREATE VIEW broken AS SELECT ('(2147483644,"some text of this length")'::loose).n IS NULL AS a,
		('(,"some text of this length")'::loose).n IS NULL AS b});
sql($leader, 'ALTER TYPE loose ALTER ATTRIBUTE n TYPE text, ALTER ATTRIBUTE t TYPE pair[]');

# --- DDL that overtakes a commit ---

my $writer = $cluster->client('a');

# Holds a writer that has encoded its changes, while another session does something.
sub overtake
{
	my ($write, $action) = @_;

	$stop->set('commit_pending', 'wait ' . $writer->value('SELECT pg_backend_pid()'));
	$writer->send_query($write);
	$stop->wait_reached('commit_pending');
	$action->();
	$stop->clear('commit_pending');
	my $error = $writer->answer->{error};
	die "$write: $error->{M}" if $error;
	return;
}

run('CREATE SCHEMA before',
	q{CREATE TYPE mood AS ENUM ('sad', 'ok')},
	'CREATE TYPE part AS (gone text[], m mood, n int)',
	'CREATE TABLE before.raced (id serial, p part)',
	q{INSERT INTO before.raced (p) VALUES ('({x},ok,1)')});
overtake(
	q{DELETE FROM before.raced; INSERT INTO before.raced (p) VALUES ('({y},sad,2)')},
	sub {
		run('SET lock_timeout = 30000',
			'ALTER SCHEMA before RENAME TO after; CREATE SCHEMA before; CREATE TABLE before.raced ()',
			q{ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'; ALTER TYPE mood RENAME TO humor},
			'ALTER TYPE part RENAME ATTRIBUTE n TO number',
			'ALTER TYPE part DROP ATTRIBUTE gone, ADD ATTRIBUTE late text');
	});
both_say(
	'a schema, a label and the fields of a type change without waiting for a writer',
	'SELECT id, p, (SELECT last_value >= 2 FROM after.raced_id_seq) FROM after.raced',
	'2 (blue,2,) t');

run('CREATE ROLE ann', 'CREATE TABLE owners (who regrole)');
my $renamer = $cluster->client('a');
overtake(
	q{INSERT INTO owners VALUES ('ann')},
	sub {
		$renamer->send_query('ALTER ROLE ann RENAME TO anne; CREATE ROLE ann');
		$cluster->wait_until('the renaming to wait',
			sub { run('SELECT count(*) FROM pg_locks WHERE NOT granted') });
	});
is($renamer->answer->{error}{M}, undef, 'a role is renamed while a writer commits its name');
both_say('a regrole value follows a rename that overtakes its commit', 'TABLE owners', 'anne');

# --- the node with the shorter WAL leads ---

run('CREATE TABLE fast AS SELECT 1 AS id',
	q{ALTER TABLE fast ADD p pair DEFAULT '(7,fast)'},
	'CREATE TABLE faster AS TABLE fast',
	q{ALTER TABLE faster ADD q pair DEFAULT '(8,faster)'},
	'VACUUM FULL fast');
$cluster->catch_up;
is(sql('b', 'VACUUM FULL faster'), '', 'each node rewrites a table with a fast default');
run('ALTER TABLE fast RENAME p TO renamed', 'ALTER TABLE faster RENAME q TO renamed');
lead_on('b');
is( sql('b',
		'ALTER TABLE item ADD c int, ALTER b TYPE text',
		'ALTER TABLE fast RENAME renamed TO p; ALTER TABLE faster RENAME renamed TO q',
		'CREATE OR REPLACE VIEW owned AS TABLE owners',
		'INSERT INTO item (id) VALUES (2)'),
	'',
	'the new leader adds and converts columns');
both_say(
	'a new leader evaluates composite defaults',
	'SELECT (p).y, pp[1].y FROM item WHERE id = 2',
	'old old');
like(
	sql('b', q{UPDATE item SET p = '(0,bad)'}),
	qr/violates check/,
	'constraints hold for a composite type that was altered');
both_say('fast defaults survive', 'SELECT (f.p).y, (q).y FROM fast f, faster', 'fast faster');
run('ALTER TYPE nest ADD ATTRIBUTE late int');
both_say('a constant does not have a new field', 'SELECT n FROM constant', qr/,\)$/);
is(RaftCatalogs::difference($cluster),          '', 'the catalogs are equal');
is(sql($_, 'SELECT repairs FROM pg_stat_raft'), 0,  "$_ has needed no repair")
  foreach $cluster->names;

# --- snapshots ---

my %before = map { $_->[1] => sql('b', $_->[1]) } @expectations;
foreach my $name (qw(a b))
{
	lead_on($cluster->others($name));
	unlike(sql($name, 'SELECT raft_repair()'), qr/^error/, "$name gets a snapshot");
	is(sql($name, $_->[1]), $before{ $_->[1] }, "afterwards on $name: $_->[0]")
	  foreach @expectations;
}
is($cluster->differences($leader),
	'', 'the nodes have the same rows and definitions after their snapshots');

done_testing();
