# When a large table gets another key, followers do not scan it for each transaction.
use strict;
use warnings;

use RaftDatabases;
use RaftIndexes;
use Test::More;

# No wait may end by itself.  That for followers is limited by a multiple of max_replay_lag.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		'autovacuum'                     => 'off',
		'wal_level'                      => 'replica',
		'raft_pg.drain_timeout'          => '5min',
		'raft_pg.election_timeout'       => '5s',
		'raft_pg.max_replay_lag'         => '1min',
		'raft_pg.index_function_timeout' => 0 });
my $leader = $cluster->start;
my ($follower, $other) = $cluster->others($leader);

# With a page for each row, the table is so large that followers build its indexes in the background.
$cluster->define(
	q{CREATE ROLE keeper; GRANT ALL ON SCHEMA public TO keeper; SET LOCAL ROLE keeper;
	CREATE FUNCTION gate(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(i); RETURN i; END';
	CREATE TABLE slow AS SELECT 1 AS id;
	CREATE TABLE account (a int PRIMARY KEY, b int NOT NULL, c int NOT NULL, n int, filler text)
		WITH (fillfactor = 10);
	INSERT INTO account SELECT i, i, i, 0, repeat('f', 400) FROM generate_series(1, 4200) i});

my ($owner,  $writer) = map { $cluster->client($leader) } 1,   2;
my ($holder, $reader) = map { $cluster->client($follower) } 1, 2;
my $waiting = q{FROM pg_stat_raft_sessions WHERE waiting_for = 'index'};

sub is_valid
{
	my ($name, $index) = @_;

	return $cluster->value($name,
		"SELECT indisvalid FROM pg_index WHERE indexrelid = '$index'::regclass");
}

# Keeps the follower's maintenance worker busy until $holder commits, and then starts a statement.
# Returns true if that waits for the follower.
sub waits_for_follower
{
	my ($statement) = @_;

	$holder->value('BEGIN; SELECT pg_advisory_xact_lock(1)');
	$owner->value('SET ROLE keeper; CREATE UNIQUE INDEX ON slow (gate(id))');
	$cluster->catch_up;
	$owner->send_query($statement);
	$cluster->wait_until($statement,
		sub { $owner->is_answered || $cluster->value($leader, "SELECT count(*) $waiting") });
	return !$owner->is_answered;
}

# --- the new key is built beside the old one ---

ok(waits_for_follower('CREATE UNIQUE INDEX CONCURRENTLY account_b ON account (b)'),
	'CREATE UNIQUE INDEX waits while a follower does not have the index');
is($writer->query('BEGIN; LOCK account; UPDATE account SET n = 1 WHERE a = 1; COMMIT')->{error},
	undef, "a session that waits for the followers' indexes holds no lock");
$holder->value('COMMIT');
$owner->answer;
is(is_valid($_, 'account_b'), 't', "$_ has a unique index when its creation returns")
  foreach $follower, $other;

$owner->value(
	'ALTER TABLE account DROP CONSTRAINT account_pkey, ADD PRIMARY KEY USING INDEX account_b');

# --- the old key is gone before the follower has the new one ---

$owner->value('RESET ROLE; SET log_min_duration_statement = 0');    # logging checks for interrupts
waits_for_follower('ALTER TABLE account DROP CONSTRAINT account_b, ADD PRIMARY KEY (c)');
$cluster->value($leader, "SELECT pg_cancel_backend(pid) $waiting");
is($owner->answer->{error}, undef, "canceling the wait for the followers' indexes is no error");
$cluster->catch_up;
is(is_valid($follower, 'account_pkey'), 'f', 'the applier does not build a key before it needs it');

$reader->value('BEGIN; SELECT FROM account WHERE c = 1');
$writer->value($_)
  foreach 'UPDATE account SET c = -c WHERE c > 4000', 'INSERT INTO account VALUES (0, 0, 0)';
$cluster->catch_up;
is(is_valid($follower, 'account_pkey'),
	't', 'the applier builds an unbuilt key rather than scan a large table');
is($reader->query('COMMIT')->{error}, undef, "the applier's build of a key ends no reader");
$holder->value('COMMIT');
is(RaftIndexes::damage($cluster), '', 'a key that the applier has built has every row');

# --- a switchover ---

$owner->value('SET raft_pg.keep_session = off');    # or a switchover would ignore the session
waits_for_follower('CREATE UNIQUE INDEX ON account (a)');
is($writer->query("SELECT raft_transfer_leadership('$other', timeout => '1 min')")->{error},
	undef, 'a switchover does not wait for a session that waits for the index of a third node');
is($owner->answer->{error},
	undef, 'a switchover lets a session that waits for an index report its commit');
$holder->value('COMMIT');

done_testing();
