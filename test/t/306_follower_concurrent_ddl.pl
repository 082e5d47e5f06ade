# Concurrent DDL waits and deadlocks only where it does on one server.  Each schedule runs on the
# leader and on a plain server, and must go the same way on both.  The follower gets the
# transactions in the order of their commits.  The long form tries all pairs of statements.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['plain'],
	settings => { 'raft_pg.election_timeout' => '5s', fsync => 'off', autovacuum => 'off' });
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

$cluster->node('plain')->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$cluster->node('plain')->start;

my %sessions = map {
	my $name = $_;
	$name => [ map { $cluster->client($name) } 0 .. 3 ]
} $leader, 'plain';
my $observer = $sessions{$leader}[0];
my $round    = 0;

# Each schedule has its own schemas, "early" and "late" in the statements, and its own role, "clerk".
sub localized { return $_[0] =~ s/\b(early|late|clerk)(?![a-z])/$1$round/gr; }

my $objects = q{CREATE SCHEMA early; CREATE SCHEMA late; CREATE ROLE clerk;
	GRANT ALL ON SCHEMA early, late TO clerk; SET search_path = late;
	CREATE TYPE mood AS ENUM ('sad'); CREATE DOMAIN feeling AS mood;
	CREATE FUNCTION twice(bigint) RETURNS bigint IMMUTABLE RETURN $1 * 2;
	CREATE TABLE item (n int); CREATE TABLE shelf (n int);
	CREATE INDEX item_n_idx ON shelf (n); CREATE TABLE item_n (m int)};

# Plays a schedule on one server.  A step is the number of a session, and its statements; session 0
# prepares.  The next step begins when each session has answered or waits for another.  Returns who
# waits after each step, and the SQLSTATE of each failure.
sub play
{
	my ($name, @steps) = @_;
	my $sessions = $sessions{$name};
	my @pids     = map { $_->value('SELECT pg_backend_pid()') } @$sessions;
	my (%busy, @story);

	$sessions->[0]->value(localized($objects));
	$_->value(localized('SET search_path = early, late')) foreach @$sessions;
	while (my ($number, $sql) = splice @steps, 0, 2)
	{
		my @errors;

		die "session $number is still waiting at: $sql" if $busy{$number}++;
		$sessions->[$number]->send_query(localized($sql));
		$cluster->wait_until(
			"the sessions after: $sql",
			sub {
				foreach (grep { $sessions->[$_]->is_answered } keys %busy)
				{
					push @errors, $sessions->[$_]->answer->{error}{C} // ();
					delete $busy{$_};
				}

				# A session that another busy one holds up may be about to go on.  So is a concurrent
				# index build that waits for the snapshot of this very query, or of a worker.
				my $busy = join ',', map { $pids[$_] } keys %busy;
				my $idle = join ',', map { $pids[$_] } grep { !$busy{$_} } 1 .. 3;
				return !%busy || !$busy{0} && $sessions->[0]->value(
					"SELECT bool_and(b && '{$busy}' OR b && '{$idle}') AND bool_or(b && '{$idle}')
						FROM unnest('{$busy}'::int[]) p, pg_blocking_pids(p) b") eq 't';
			}) or BAIL_OUT('a session hangs');
		push @story, (sort @errors), map { "$_ waits" } sort keys %busy;
	}
	return join ', ', @story;
}

# Returns the story of the plain server.
sub alike
{
	my ($what, @steps) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$round++;
	my $story = play('plain', @steps);
	is(play($leader, @steps),
		$story, "as on a plain server: $what (" . ($story || 'nobody waits') . ')');
	return $story;
}

# The second statement is executed and committed while the transaction of the first is open.
sub pair
{
	my ($one, $other, $before) = @_;

	return alike(
		"$other, beside $one" =~ s/\s+/ /gr,
		0 => $before // 'SELECT',
		1 => "BEGIN; $one",
		2 => $other,
		1 => 'COMMIT');
}

sub compare
{
	my ($what) = @_;

	$cluster->catch_up or BAIL_OUT($cluster->value($follower, 'SELECT reason FROM raft_state()'));
	is($cluster->differences($leader), '', $what);
	is($cluster->value($follower, 'SELECT apply_retries FROM pg_stat_raft'),
		0, "the follower's applier meets no error in concurrent DDL");
	return;
}

# --- pairs ---

is(pair('DROP TABLE item', 'DROP TABLE IF EXISTS item'),
	'2 waits', 'the check of concurrent DDL notices a wait');
is( pair(('CREATE TABLE IF NOT EXISTS t ()') x 2),
	'2 waits, 23505',
	'the check of concurrent DDL notices an error');

my @pairs = (
	[ 'CREATE VIEW v AS TABLE item',      'CREATE TABLE item (z text)' ],
	[ 'CREATE VIEW v AS SELECT twice(1)', q{CREATE FUNCTION twice(int) RETURNS text RETURN 'two'} ],
	[ 'CREATE VIEW v AS SELECT twice(1)', 'ALTER FUNCTION twice RENAME TO doubled' ],
	[ 'CREATE INDEX ON item (n)',         'DROP INDEX item_n_idx' ],
	[ 'DROP INDEX item_n_idx',            'CREATE INDEX ON item (n)' ],
	[ 'CREATE INDEX one ON item (n)',     'CREATE INDEX other ON item (n)' ],
	[ 'CREATE TABLE other ()',            'CREATE INDEX CONCURRENTLY ON item (n)' ],
	[ 'ALTER TABLE item ADD n_m int CHECK (n_m > 0)', 'ALTER TABLE item_n ADD CHECK (m > 0)' ],
	[ 'CREATE TABLE copy (LIKE shelf INCLUDING ALL)', q{COMMENT ON INDEX item_n_idx IS 'new'} ],
	[ 'GRANT ALL ON ALL TABLES IN SCHEMA early, late TO clerk', 'CREATE TABLE t ()' ],
	[   'ALTER DEFAULT PRIVILEGES IN SCHEMA early GRANT ALL ON TABLES TO clerk',
		'CREATE TABLE t ()' ],
	[ 'GRANT SELECT ON item TO clerk',                      'GRANT UPDATE ON item TO clerk' ],
	[ 'GRANT SELECT ON item TO clerk',                      'INSERT INTO item VALUES (1)' ],
	[ 'GRANT SELECT (n) ON item TO clerk',                  'GRANT UPDATE ON item TO clerk' ],
	[ 'SET LOCAL ROLE clerk; CREATE TABLE t (m late.mood)', 'REVOKE ALL ON TYPE mood FROM PUBLIC' ],
	[ 'SET LOCAL ROLE clerk; CREATE TABLE t ()', 'REVOKE ALL ON SCHEMA early FROM clerk' ],
	[   q{CREATE TABLE t (f feeling DEFAULT 'sad')},
		q{ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'} ],
	[ q{CREATE TABLE t AS SELECT 'sad'::mood}, q{ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'} ],
	[ 'INSERT INTO item VALUES (1)',           'ALTER SCHEMA late RENAME TO late_moved' ],
	[ 'ALTER TABLE item ADD x int',            'ALTER SCHEMA late RENAME TO late_moved' ],
	[ 'CREATE COLLATION c FROM "C"',           'CREATE CAST (mood AS int) WITH INOUT' ],
	[ 'CREATE TABLE t ()',                     'CREATE EXTENSION IF NOT EXISTS lo' ],

	# roles
	[ 'GRANT ALL ON item TO clerk',              'ALTER ROLE clerk RENAME TO clerk_former' ],
	[ 'ALTER ROLE clerk RENAME TO clerk_former', 'ALTER TABLE item OWNER TO clerk' ],
	[ 'CREATE TABLE t ()',   'ALTER ROLE clerk LOGIN; ALTER ROLE clerk SUPERUSER' ],
	[ 'CREATE TABLE t ()',   'CREATE ROLE clerk_a IN ROLE pg_monitor ROLE clerk' ],
	[ 'CREATE ROLE clerk_a', 'CREATE ROLE clerk_b; CREATE TABLE t ()' ],
	[ 'CREATE ROLE clerk_a', 'CREATE ROLE clerk_a' ],
	[ 'DROP OWNED BY clerk; CREATE ROLE clerk_a; DROP ROLE clerk', 'CREATE ROLE clerk_b' ],
	[ 'GRANT pg_monitor TO clerk',                                 'ALTER ROLE clerk CREATEDB' ],
	[ 'ALTER ROLE clerk CREATEDB',            'ALTER ROLE clerk SET jit = off' ],
	[ 'ALTER ROLE clerk SET jit = off',       'GRANT pg_monitor TO clerk' ],
	[ 'CREATE ROLE clerk_a IN ROLE clerk',    'ALTER ROLE clerk RENAME TO clerk_former' ],
	[ 'DROP OWNED BY clerk',                  'CREATE TABLE t (); ALTER TABLE t OWNER TO clerk' ],
	[ 'DROP OWNED BY clerk; DROP ROLE clerk', 'GRANT ALL ON item TO clerk' ],

	# PostgreSQL 15 leaves a membership in the dropped role behind
	[ 'CREATE ROLE clerk_a IN ROLE clerk', 'DROP OWNED BY clerk; DROP ROLE clerk' ]);

pair(@$_) foreach @pairs;

# The first statement does not name what the second changes.
pair(
	'CREATE INDEX ON item (f(n))',
	'ALTER FUNCTION twice RENAME TO doubled',
	q{CREATE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1'});
pair(
	'ALTER TABLE shelf ADD m int',
	'CREATE VIEW v AS SELECT * FROM f()',
	q{CREATE FUNCTION f() RETURNS shelf LANGUAGE sql AS 'SELECT NULL::shelf'});
pair(
	'DROP SCHEMA early CASCADE',
	'ALTER TABLE item ADD price int',
	q{CREATE FUNCTION item_stats(item) RETURNS int LANGUAGE sql AS 'SELECT 1'});
pair('CREATE TABLE t (f feeling)', 'DROP TYPE mood CASCADE');

# --- longer schedules ---

alike(
	'two sessions add a partition each, as the manual recommends',
	0 => 'CREATE TABLE event (tenant int) PARTITION BY LIST (tenant)',
	map({ ($_ => "BEGIN; CREATE TABLE event_$_ (LIKE event INCLUDING ALL)") } 1,        2),
	map({ ($_ => "ALTER TABLE event ATTACH PARTITION event_$_ FOR VALUES IN ($_)") } 1, 2),
	map({ ($_ => 'COMMIT') } 1,                                                         2));
alike(
	'a reader goes on with DDL while a migration waits for it',
	1 => 'BEGIN; TABLE item',
	2 => 'ALTER TABLE item ADD note text',
	1 => 'CREATE TABLE report AS TABLE item',
	1 => 'COMMIT');
alike(
	'the start of a procedure, beside a refresh and a grant',
	0 => 'CREATE MATERIALIZED VIEW nightly AS SELECT 1; CREATE ROLE clerk_a',
	1 => 'BEGIN; REFRESH MATERIALIZED VIEW nightly',
	2 => 'GRANT clerk TO clerk_a',
	3 => 'DROP TABLE IF EXISTS scratch; CREATE TEMP TABLE scratch (a int) ON COMMIT DROP',
	1 => 'COMMIT');
alike(
	'a table is written while the type of another of its columns is being altered',
	0 => 'CREATE TABLE box (id int, content item); INSERT INTO box VALUES (1, ROW(1))',
	1 => 'BEGIN; ALTER TABLE item ADD note text',
	2 => 'UPDATE box SET id = 2; INSERT INTO box VALUES (3)',
	1 => 'COMMIT',
	2 => q{UPDATE box SET content.note = 'new'});
my $long = 'sensor_measurements_2025';
alike(
	'indexes of tables with similar names, as in a parallel restore',
	map({ (0  => "CREATE TABLE ${long}_$_ (v int)") } 1 .. 3),
	map({ ($_ => "BEGIN; CREATE INDEX ON ${long}_$_ (v)") } 1 .. 3),
	map({ ($_ => "ALTER TABLE ${long}_$_ ADD PRIMARY KEY (v)") } 1 .. 3),
	map({ ($_ => 'COMMIT') } 3, 1, 2));
alike(
	'each of two sessions executes DDL, and then statements about roles',
	map({ ($_ => "BEGIN; CREATE TABLE t$_ ()") } 1,                              2),
	map({ ($_ => "CREATE ROLE clerk_$_; ALTER TABLE t$_ OWNER TO clerk_$_") } 1, 2),
	map({ ($_ => 'COMMIT') } 2,                                                  1));
like(
	alike(
		'tables are altered in opposite orders',
		1 => 'BEGIN; ALTER TABLE item ADD a int',
		2 => 'BEGIN; ALTER TABLE shelf ADD b int',
		1 => q{SET LOCAL deadlock_timeout = '1h'; ALTER TABLE shelf ADD a int},
		2 => q{SET LOCAL deadlock_timeout = '10ms'; ALTER TABLE item ADD b int},
		map({ ($_ => 'COMMIT') } 1, 2)),
	qr/40P01/,
	'the check of concurrent DDL notices a deadlock');
compare('the follower has the same catalogs');

my $roles = q{SELECT string_agg(concat_ws(' ', to_jsonb(r) - 'oid',
		ARRAY(SELECT g.rolname FROM pg_auth_members JOIN pg_roles g ON g.oid = roleid
			WHERE member = r.oid ORDER BY 1)),
		E'\n' ORDER BY rolname) FROM pg_roles r WHERE rolname ~ '^clerk'};
is($cluster->value($_, $roles), $cluster->value('plain', $roles), "$_ has the plain server's roles")
  foreach $cluster->names;

# --- transactions that a follower gets at once ---

my $reader = $cluster->client($follower);
$observer->value(q{RESET search_path; CREATE TABLE gate (); CREATE TYPE size AS ENUM ('small')});
$cluster->catch_up;
$reader->value('BEGIN; TABLE gate');
$observer->value('TRUNCATE gate');
$cluster->wait_for($follower, 'SELECT count(*) FROM pg_locks WHERE NOT granted');
$observer->value($_)
  foreach q{ALTER TYPE size ADD VALUE 'large'}, q{CREATE TABLE shirt (s size DEFAULT 'large')},
  'INSERT INTO shirt DEFAULT VALUES', 'ALTER TABLE shirt ADD n serial', 'UPDATE shirt SET n = 2',
  'DROP TABLE shirt', 'CREATE TABLE shirt (s size PRIMARY KEY)',
  q{INSERT INTO shirt VALUES ('large')};
$reader->value('COMMIT');
compare("each transaction of a follower's batch can use what the one before it has defined");

# --- the stack ---

my ($fits, $fails) = (100, 20_000);
my $nested = sub { 'CREATE VIEW deep AS SELECT 0' . ' + 1' x $_[0] };
while ($fails - $fits > 1)
{
	my $depth = int(($fits + $fails) / 2);

	($observer->query('BEGIN; ' . $nested->($depth))->{error} ? $fails : $fits) = $depth;
	$observer->value('ROLLBACK');
}
$observer->value($nested->($fits));
compare('a follower takes the deepest expression that the leader accepts');

if ($ENV{RAFT_LONG})
{
	my %seen;
	my @statements = grep { !$seen{$_}++ && !/CONCURRENTLY|EXTENSION/ } map { @$_ } @pairs;

	foreach my $one (@statements)
	{
		pair($one, $_) foreach @statements;
		compare('the follower has the same catalogs');
		$_->[0]->value(
			q{DO $$ DECLARE s name; BEGIN
				FOR s IN SELECT nspname FROM pg_namespace WHERE nspname ~ '^(early|late)' LOOP
					EXECUTE format('DROP SCHEMA %I CASCADE', s); END LOOP; END $$}) foreach values %sessions;
	}
}

done_testing();
