# DDL waits only for transactions that could change its meaning.  One session executes a statement,
# a second one executes and commits another, and then the first commits: the follower replays them
# in the opposite order, unless the second has waited.  The long form tries all pairs.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftDump;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => { 'raft_pg.election_timeout' => '5s', fsync => 'off', deadlock_timeout => '100ms' }
);
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);
my ($first, $second, $observer) = map { $cluster->client($leader) } 1 .. 3;
my $pid  = $second->value('SELECT pg_backend_pid()');
my $pair = 0;

# Each pair has its own schemas, "early" and "late" in the statements, and its own role, "clerk".
sub localized { return $_[0] =~ s/\b(early|late|clerk)(?![a-z])/$1$pair/gr; }

sub prepare_pair
{
	$pair++;
	$first->value(
		localized(
			q{CREATE SCHEMA early; CREATE SCHEMA late; CREATE ROLE clerk;
			GRANT ALL ON SCHEMA early, late TO clerk; SET search_path = late;
			CREATE TYPE mood AS ENUM ('sad'); CREATE DOMAIN feeling AS mood;
			CREATE FUNCTION twice(bigint) RETURNS bigint IMMUTABLE RETURN $1 * 2;
			CREATE TABLE item (n int); CREATE TABLE shelf (n int);
			CREATE INDEX item_n_idx ON shelf (n); CREATE TABLE item_n (m int)}));
	$_->value(localized('SET client_min_messages = error; SET search_path = early, late'))
	  foreach $first, $second;
	return;
}

# Returns whether the second has waited, and the SQLSTATE of each failure.
sub interleave
{
	my ($one, $other, $before) = @_;
	my $waits;

	prepare_pair();
	$second->value(localized($before)) if defined $before;
	$first->value(localized("BEGIN; $one"));
	$second->send_query(localized($other));
	$cluster->wait_until(
		'the second statement to end or to wait',
		sub {
			$second->is_answered
			  || ($waits = $observer->value("SELECT cardinality(pg_blocking_pids($pid))"));
		});
	my @results = ($first->query('COMMIT'), $second->answer);
	return join ' ', $waits ? 'waits' : 'passes', map { $_->{error}{C} // () } @results;
}

sub compare
{
	my ($what) = @_;

	$cluster->catch_up or BAIL_OUT($cluster->value($follower, 'SELECT error FROM raft_state()'));
	is(RaftDump::difference($cluster, $leader, $follower, 'early*', 'late*'), '', $what);
	is($cluster->value($follower, 'SELECT apply_retries FROM pg_stat_raft'),
		0, 'and its applier has met no error');
	return;
}

# --- unrelated statements ---

my $migration = q{CREATE TABLE orders (id serial PRIMARY KEY, total bigint CHECK (total > 0));
	CREATE INDEX ON orders (total); ALTER TABLE item_n ADD note text DEFAULT 'none';
	CREATE FUNCTION tax(bigint) RETURNS bigint RETURN $1 / 5; GRANT SELECT ON orders TO clerk};
my $unrelated = q{CREATE TABLE users (id serial PRIMARY KEY, total bigint CHECK (total > 0));
	CREATE TABLE late.orders (id int PRIMARY KEY); ALTER TABLE users ADD note text UNIQUE;
	CREATE VIEW rich AS SELECT twice(total) FROM users; COMMENT ON COLUMN users.id IS 'key';
	CREATE TYPE color AS ENUM ('red'); ALTER TYPE mood ADD VALUE 'glad'; CREATE SCHEMA extra;
	GRANT SELECT ON users TO clerk; ALTER TABLE users RENAME TO people; DROP TABLE people CASCADE;
	CREATE OR REPLACE FUNCTION twice(bigint) RETURNS bigint RETURN $1 + $1; DROP SCHEMA extra;
	CREATE AGGREGATE added(int) (sfunc = int4pl, stype = int); DROP AGGREGATE added(int);
	CREATE TABLE tag (n int NOT NULL); CREATE UNIQUE INDEX tag_n ON tag (n);
	ALTER TABLE tag ADD PRIMARY KEY USING INDEX tag_n; ALTER TABLE tag CLUSTER ON tag_n;
	CREATE ROLE visitor; ALTER ROLE clerk PASSWORD 'secret'};
is(interleave($migration =~ s/\borders\b/early.orders/gr, $unrelated),
	'passes', 'unrelated DDL does not wait for a transaction with DDL');
is(interleave('DROP TABLE IF EXISTS missing', 'CREATE TABLE missing ()'),
	'passes', 'nor for a statement without effect');
is(interleave('CREATE TABLE other ()', 'CREATE INDEX CONCURRENTLY ON item (n)'),
	'passes', 'nor does CREATE INDEX CONCURRENTLY');
is( interleave(
		'CREATE TABLE other ()',
		q{CREATE ROLE clerk_a; CREATE ROLE clerk_b; CREATE TABLE t (); GRANT clerk TO clerk_a;
		  ALTER ROLE clerk_a CREATEDB; DROP ROLE clerk_b}),
	'passes',
	'nor what concerns only the roles that its transaction has created');

# Both wait for the first session, so each would hold the lock of all DDL when it needs it alone.
sub collide
{
	my ($before, $statement) = @_;
	my @sessions = ($second, $cluster->client($leader));

	prepare_pair();
	$first->value(localized($before =~ s/#/$_/gr)) foreach 0, 1;
	$first->value('BEGIN; CREATE COLLATION blocker FROM "C"');
	$sessions[$_]->send_query(localized($statement =~ s/#/$_/gr)) foreach 0, 1;
	$cluster->wait_until('both to wait',
		sub { $observer->value('SELECT count(*) FROM pg_locks WHERE NOT granted') == 2 });
	$first->value('ROLLBACK');
	return join ' ', map { $_->answer->{error}{C} // () } @sessions;
}

is(collide('CREATE TYPE span# AS RANGE (subtype = int)', 'DROP TYPE early.span#'),
	'', 'two statements that drop a cast with its type do not deadlock');
is( collide(
		'CREATE SCHEMA early_#; CREATE COLLATION early_#.c FROM "C"', 'DROP SCHEMA early_# CASCADE'),
	'',
	'nor two that drop a collation with its schema');
is(collide('CREATE SCHEMA early_#', 'REVOKE ALL ON ALL FUNCTIONS IN SCHEMA early_# FROM PUBLIC'),
	'', 'nor two that revoke the privileges on all functions');

# --- related ones ---

is(interleave('DROP TABLE item', 'DROP TABLE IF EXISTS item'),
	'waits', 'a statement goes on if its table is dropped while it waits');
my @related = (
	[   'DDL waits for a table that hides another',
		'CREATE VIEW v AS TABLE item',
		'CREATE TABLE item (z text)' ],
	[   'DDL waits for a name in a string',
		q{CREATE VIEW v AS SELECT 'item'::regclass},
		'CREATE TABLE item ()' ],
	[   'DDL waits for a name with escapes',
		'CREATE VIEW v AS TABLE U&"\\0069tem"',
		'CREATE TABLE item ()' ],
	[   'DDL waits for a better function',
		'CREATE VIEW v AS SELECT twice(1)',
		q{CREATE FUNCTION twice(int) RETURNS text RETURN 'two'} ],
	[   'DDL waits for a renamed function',
		'CREATE VIEW v AS SELECT twice(1)',
		'ALTER FUNCTION twice RENAME TO doubled' ],
	[   'DDL waits for a name that is free again',
		'CREATE INDEX ON item (n)',
		'DROP INDEX item_n_idx' ],
	[ '... the other way around', 'DROP INDEX item_n_idx', 'CREATE INDEX ON item (n)' ],
	[   'DDL waits for one name for two constraints',
		'ALTER TABLE item ADD n_m int CHECK (n_m > 0)',
		'ALTER TABLE item_n ADD CHECK (m > 0)' ],
	[   'DDL waits for a copied comment',
		'CREATE TABLE copy (LIKE shelf INCLUDING ALL)',
		q{COMMENT ON INDEX item_n_idx IS 'new'} ],
	[   'DDL waits for a table that was missing',
		'DROP TABLE IF EXISTS item, other',
		'CREATE TABLE other ()' ],
	[   'DDL waits for all tables',
		'GRANT ALL ON ALL TABLES IN SCHEMA early, late TO clerk',
		'CREATE TABLE t ()' ],
	[   'DDL waits for a revoked privilege',
		'SET LOCAL ROLE clerk; CREATE TABLE t (m late.mood)',
		'REVOKE ALL ON TYPE mood FROM PUBLIC' ],
	[   '... on a schema',
		'SET LOCAL ROLE clerk; CREATE TABLE t ()',
		'REVOKE ALL ON SCHEMA early FROM clerk' ],
	[   'DDL waits for a renamed role',
		'GRANT ALL ON item TO clerk',
		'ALTER ROLE clerk RENAME TO "former clerk"' ],
	[   'DDL waits for a renamed label',
		q{CREATE TABLE t (f feeling DEFAULT 'sad')},
		q{ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'} ],
	[   'DDL waits for a renamed schema',
		'INSERT INTO item VALUES (1)',
		'ALTER SCHEMA late RENAME TO late_moved' ]);

is(interleave(@$_[ 1, 2 ]), 'waits', $_->[0]) foreach @related;

# The first statement does not name what the second changes.
my @indirect = (
	[   'DDL waits for the privileges on the type of a copied column',
		'CREATE TABLE t (m mood); GRANT SELECT ON t TO clerk',
		'SET LOCAL ROLE clerk; CREATE TABLE copy (LIKE t)',
		'REVOKE ALL ON TYPE mood FROM PUBLIC' ],
	[   '... and on the function of a copied trigger',
		q{CREATE TABLE t (n int) PARTITION BY LIST (n); ALTER TABLE t OWNER TO clerk;
		  CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';
		  CREATE TRIGGER audit BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()},
		'SET LOCAL ROLE clerk; CREATE TABLE part PARTITION OF t DEFAULT',
		'REVOKE ALL ON FUNCTION f FROM PUBLIC' ],
	[   'DDL waits for a function that an SQL function calls',
		q{CREATE FUNCTION f(int) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT late.twice($1)'},
		'CREATE INDEX ON item (f(n))',
		'ALTER FUNCTION twice RENAME TO doubled' ]);

is(interleave(@$_[ 2, 3, 1 ]), 'waits', $_->[0]) foreach @indirect;

is(interleave('CREATE TABLE t ()', $_), 'waits', "DDL holds up $_")
  foreach 'ALTER ROLE clerk LOGIN; ALTER ROLE clerk SUPERUSER',
  'CREATE ROLE clerk_a IN ROLE pg_monitor ROLE clerk',
  'CREATE ROLE clerk_a; ALTER GROUP clerk_a ADD USER clerk';
is( interleave(
		'CREATE TABLE copy (LIKE shelf INCLUDING ALL)',
		'ALTER TABLE shelf ADD UNIQUE USING INDEX shelf_n',
		'CREATE UNIQUE INDEX shelf_n ON shelf (n)'),
	'waits',
	'DDL waits for an index that becomes a constraint');
is( interleave(
		'ALTER TABLE shelf ADD m int',
		'CREATE VIEW v AS SELECT * FROM f()',
		q{CREATE FUNCTION f() RETURNS shelf LANGUAGE sql AS 'TABLE shelf'; SELECT * FROM f()}),
	'waits',
	'DDL waits for the columns of the row type that a function returns');

# Some releases of PostgreSQL lock the type themselves, and then find the new column.
like(
	interleave('CREATE TABLE t (f feeling)', 'DROP TYPE mood CASCADE'),
	qr/^waits( 40001)?$/,
	'a drop does not miss a new dependent');
is(interleave('CREATE TABLE IF NOT EXISTS t ()', 'CREATE TABLE IF NOT EXISTS t ()'),
	'waits', 'two sessions can create the same table if it does not exist');
compare('the follower has the same definitions');

# --- transactions that a follower gets at once ---

my $reader = $cluster->client($follower);
$observer->value(q{CREATE TABLE gate (); CREATE TYPE size AS ENUM ('small')});
$cluster->catch_up;
$reader->value('BEGIN; TABLE gate');
$observer->value('TRUNCATE gate');
$cluster->wait_until('the applier to wait',
	sub { $cluster->value($follower, 'SELECT count(*) FROM pg_locks WHERE NOT granted') });
$observer->value($_)
  foreach q{ALTER TYPE size ADD VALUE 'large'}, q{CREATE TABLE shirt (s size DEFAULT 'large')};
$reader->value('COMMIT');
compare('DDL can use a label that the transaction before it has added');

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
compare('a follower has the stack for the deepest expression that the leader accepts');

if ($ENV{RAFT_LONG})
{
	my %seen;
	my @statements = grep { !$seen{$_}++ } map { @$_[ 1, 2 ] } @related;

	foreach my $one (@statements)
	{
		my @failed = grep { interleave($one, $_) =~ /40P01/ } @statements;

		is("@failed", '', "no deadlock with $one");
		compare('the follower has the same definitions');
		$observer->value(
			q{DO $$ DECLARE s name; BEGIN SET client_min_messages = error;
				FOR s IN SELECT nspname FROM pg_namespace WHERE nspname ~ '^(early|late)' LOOP
					EXECUTE format('DROP SCHEMA %I CASCADE', s); END LOOP; END $$});
	}
}

done_testing();
