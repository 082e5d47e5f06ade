# A subscription that is behind commits several transactions as one, and nobody loses a transaction
# by that: not the publisher, and not a user who skips one that has failed.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use RaftPublisher;
use Test::More;

# PostgreSQL would start a worker again only after 5 s.
my $cluster = RaftDatabases->new(
	spares   => ['publisher'],
	settings => { wal_retrieve_retry_interval => '100ms' });
my $leader = $cluster->start;

# A Unix socket would hold only a few hundred messages for a worker that waits.
append_to_file($cluster->node('publisher')->data_dir . '/pg_hba.conf',
	"host all all 127.0.0.1/32 trust\n");
my $publisher  = RaftPublisher->new($cluster);
my $source     = $publisher->source =~ s/host=\S+/host=127.0.0.1/r;
my $is_15      = $cluster->node($leader)->pg_version < 16;
my $disabled   = 'SELECT NOT subenabled AND pid IS NULL FROM pg_subscription, pg_stat_subscription';
my $is_waiting = q{SELECT true FROM pg_stat_activity WHERE wait_event = 'advisory'};
my ($last, $offset) = (200, 0);

sub lead    { $cluster->execute($leader, $_) foreach @_; return; }
sub value   { return $cluster->value($leader, $_[0]); }
sub new_log { return slurp_file($cluster->node($leader)->logfile, $offset); }

sub await { return $cluster->wait_for($leader, @_); }

# Returns transactions of one row each (default: one), with this action.
sub rows
{
	my ($n, $action) = @_;

	$action = defined $action ? "\$\$$action\$\$" : 'NULL';
	return map { 'INSERT INTO item VALUES (' . ++$last . ", $action)" } 1 .. $n // 1;
}

sub commit
{
	return $publisher->run(join '', map { "BEGIN; $_; COMMIT;" } @_);
}

# Holds the worker in a transaction until the publisher has sent these further ones, and the
# function, if any, has returned.  That transaction writes nothing, and so begins no batch.
sub backlog
{
	my ($before, @transactions) = @_;
	my $holder = $cluster->client($leader);

	$offset = -s $cluster->node($leader)->logfile;
	$holder->query('SELECT pg_advisory_lock(1)');
	commit('INSERT INTO gate VALUES (1, $$SELECT pg_advisory_xact_lock(1)$$)');
	await($is_waiting);
	commit(@transactions);
	my $end = $publisher->run('SELECT pg_current_wal_lsn()');
	$cluster->wait_until(
		'the publisher to send',
		sub {
			$publisher->run(
				"SELECT count(*) = 0 FROM pg_stat_replication WHERE state <> 'startup' AND sent_lsn < '$end'"
			) eq 't';
		});
	$before->() if $before;
	$holder->query('SELECT pg_advisory_unlock(1)');
	return;
}

# A test: all nodes get the publisher's rows, and the last one is there.
sub arrives
{
	my ($name) = @_;
	my $sums = q{SELECT count(*) || ' ' || sum(id) FROM item WHERE id > 0};
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $cluster->becomes([ $cluster->names ], $sums, $publisher->run($sums), $name);
}

# Returns the number of the group's transactions that have written the last n rows.
sub commits_of { return value("SELECT count(DISTINCT xact) FROM item WHERE id > $last - $_[0]"); }

# Gets a new worker, which does not remember a failure, and lets it commit its first transaction.
sub start_afresh
{
	lead('ALTER SUBSCRIPTION news DISABLE');
	await($disabled);
	lead('ALTER SUBSCRIPTION news ENABLE');
	commit(rows(1));
	return await("SELECT true FROM item WHERE id = $last");
}

# A row's "action" is executed by a constraint.  For "gate" a trigger does that, and for "noted" a deferred one.
$publisher->run(
	'CREATE TABLE item AS SELECT generate_series(1, 200) AS id, NULL::text AS action;
	CREATE TABLE gate (LIKE item); CREATE TABLE noted (LIKE item); CREATE TABLE other (id int)');
lead(
	'CREATE ROLE shop LOGIN' . ($is_15 ? ' SUPERUSER' : ''),
	q{GRANT CREATE ON SCHEMA public TO shop; SET ROLE shop;
	CREATE FUNCTION perform(action text) RETURNS boolean STRICT LANGUAGE plpgsql
		AS $$BEGIN EXECUTE action; RETURN true; END$$;
	CREATE TABLE item (id int PRIMARY KEY, action text CHECK (perform(action)), xact xid8 DEFAULT pg_current_xact_id());
	CREATE TABLE later (LIKE item INCLUDING DEFAULTS INCLUDING CONSTRAINTS);
	CREATE TABLE gate (id int, action text); CREATE TABLE noted (LIKE gate); CREATE TABLE other (id int);
	CREATE FUNCTION act() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN EXECUTE new.action; RETURN NULL; END$$;
	CREATE TRIGGER act BEFORE INSERT ON gate FOR EACH ROW EXECUTE FUNCTION act();
	CREATE CONSTRAINT TRIGGER act AFTER INSERT ON noted INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION act();
	ALTER TABLE gate ENABLE ALWAYS TRIGGER act; ALTER TABLE noted ENABLE REPLICA TRIGGER act;
	INSERT INTO item VALUES (0)},
	"CREATE SUBSCRIPTION news $source WITH (disable_on_error, streaming = "
	  . ($is_15 ? 'on)' : 'parallel, password_required = off)'));
await(q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel});
lead('ALTER SUBSCRIPTION news OWNER TO shop');
start_afresh();

# --- what shares a commit ---

backlog(undef, rows(150));
arrives('a backlog arrives');
cmp_ok(commits_of(150), '<', 75, 'the transactions of a subscription share commits');

$publisher->run(q{SELECT pg_replication_origin_create('elsewhere')});
backlog(
	undef,    q{SELECT pg_replication_origin_session_setup('elsewhere')},
	rows(20), 'SELECT pg_replication_origin_session_reset()');
arrives('transactions that have an origin on the publisher arrive');

my $large = 'INSERT INTO other SELECT generate_series(1, 600)';
backlog(
	undef,   rows(5), $large, rows(5), "SAVEPOINT s; $large; ROLLBACK TO s; " . join('', rows(1)),
	rows(5), 'TRUNCATE gate; ' . join('', rows(1)),
	rows(5));
arrives('streamed transactions can come between batches');
is(value('SELECT count(*) FROM other'),
	600, 'the transactions of a second subscription are applied once, too');
is(value("SELECT count(DISTINCT xact) FROM item WHERE id IN ($last - 6, $last - 5)"),
	2, 'a batch ends before a TRUNCATE');

my $note =
  'INSERT INTO noted VALUES (0, $$INSERT INTO public.other SELECT -max(id) FROM public.item$$)';
backlog(undef, map { (rows(1), $note) } 1 .. 20);
commit(rows(1));
arrives('a backlog with triggers arrives');
is(value('SELECT count(DISTINCT id) FROM other WHERE id < 0'),
	20, 'a transaction with a trigger is the last of its batch');

# --- skipping ---

# Returns the LSN by which a subscriber knows the n-th transaction after that of the gate.
sub finish_lsn
{
	my ($n) = @_;

	return $publisher->run(
		qq{SELECT '0/0'::pg_lsn + ('x' || encode(substr(data, 2, 8), 'hex'))::bit(64)::bigint
		FROM pg_logical_slot_peek_binary_changes('spy', NULL, NULL, 'proto_version', '1', 'publication_names', 'everything')
		WHERE get_byte(data, 0) = ascii('B') OFFSET $n LIMIT 1});
}

$publisher->run(q{SELECT pg_create_logical_replication_slot('spy', 'pgoutput')});
backlog(sub { lead("ALTER SUBSCRIPTION news SKIP (lsn = '" . finish_lsn(3) . "')") }, rows(20));
$publisher->run(q{SELECT pg_drop_replication_slot('spy')});
arrives('as on one server, SKIP has no effect on any but the next transaction');

# --- errors ---

sub failed_batches { return scalar(() = new_log() =~ /have failed together/g); }

# Tests what follows when this transaction fails after 20 others.  During the pause between these, the
# publisher sends a keepalive.  A worker whose commits are all flushed would confirm its position.
sub fail_and_skip
{
	my ($what, $failing) = @_;

	start_afresh();
	backlog(
		sub { lead('CHECKPOINT') },
		rows(10), 'SELECT pg_sleep(0.1)',
		rows(10), $failing, rows(20));
	await($disabled);
	my ($lsn, @more) = new_log() =~ m{finished at (\w+/\w+)}g;

	is(scalar @more, 0, 'an error names no LSN within a batch');
	is(value("SELECT count(*) FROM item WHERE id > $last - 40"),
		20, 'an error disables a subscription only when all earlier transactions are committed');
	cmp_ok(failed_batches(), '<=', 1, 'the transactions of a failed batch are repeated one by one');
	$lsn // die 'no error names an LSN';
	lead(
		"SELECT pg_replication_origin_advance('pg_' || oid, pg_lsn '$lsn' + 1) FROM pg_subscription",
		'ALTER SUBSCRIPTION news ENABLE');
	return arrives("whoever advances the origin past $what loses nothing else");
}

# On a slow machine, a batch may happen to end just before the error.
foreach ([ 'a conflict', 'INSERT INTO item VALUES (0)' ],
	[ 'a deferred trigger', q{INSERT INTO noted VALUES (0, 'SELECT 1 / 0')} ])
{
	my @arguments = @$_;

	$cluster->eventually("$arguments[0] undoes a batch",
		sub { fail_and_skip(@arguments) && failed_batches() });
}

# This fails the second time in a transaction, as if the lock table were full.
my $once =
  q{SELECT 1 / (current_setting('my.mark', true) IS DISTINCT FROM 'x')::int, set_config('my.mark', 'x', true)};
start_afresh();
backlog(undef, rows(50, $once));
arrives('transactions that only fail together are applied one by one');
is(failed_batches(), 1, 'an undone batch takes one new worker');

start_afresh();
my $client = $cluster->client($leader);
$client->query('BEGIN; LOCK other');
backlog(undef, rows(20), 'INSERT INTO other VALUES (0)');
ok(await("SELECT true FROM item WHERE id = $last"),
	'a transaction that waits for a lock does not hold back earlier ones');
$client->query('COMMIT');
await('SELECT true FROM other WHERE id = 0');

start_afresh();
$client->query('BEGIN; LOCK other');
backlog(undef, rows(20),
	q{INSERT INTO noted VALUES (0, 'DO $$BEGIN INSERT INTO public.other VALUES (1000); EXCEPTION WHEN OTHERS THEN END$$')}
);
await("SELECT true FROM item WHERE id = $last");
$client->query('COMMIT');
commit(rows(1));
await("SELECT true FROM item WHERE id = $last");
is(value('SELECT count(*) FROM other WHERE id = 1000'),
	1, 'a trigger that catches all errors gets its lock');

# The publisher's error names the LSN of its change.
$publisher->run(
	'CREATE TABLE divisor (id int); CREATE PUBLICATION failing FOR TABLE divisor WHERE (1 / id > 0)'
);
lead('CREATE TABLE divisor (id int)', 'ALTER SUBSCRIPTION news OWNER TO CURRENT_USER');
$publisher->run('ALTER PUBLICATION failing ADD TABLE item, gate');
lead('ALTER SUBSCRIPTION news SET PUBLICATION failing WITH (copy_data = off)');
start_afresh();
backlog(undef, rows(1), 'INSERT INTO divisor VALUES (0)');
await($disabled);
is(value('SELECT max(id) FROM item'),
	$last, 'an error of the publisher comes after all earlier transactions are committed');
lead(
	'ALTER SUBSCRIPTION news SET PUBLICATION everything WITH (refresh = off)',
	'ALTER SUBSCRIPTION news ENABLE',
	'ALTER SUBSCRIPTION news REFRESH PUBLICATION WITH (copy_data = off)');

# --- feedback ---

# The publisher sends no keepalive within a backlog that it reads from its WAL.
lead('ALTER SUBSCRIPTION news DISABLE');
await($disabled);
commit(q{INSERT INTO gate VALUES (1, 'SELECT 1')});
my $first_end = $publisher->run('SELECT pg_current_wal_lsn()');
commit(map { "INSERT INTO gate VALUES (1, 'SELECT $_')" } 'pg_sleep(1.1)',
	'pg_advisory_xact_lock(4)');
$client->query('SELECT pg_advisory_lock(4)');
lead('ALTER SUBSCRIPTION news ENABLE');
$cluster->eventually(
	'the publisher hears from a worker that is applying a backlog singly',
	sub {
		$publisher->run("SELECT count(*) FROM pg_stat_replication WHERE write_lsn > '$first_end'");
	});
$client->query('SELECT pg_advisory_unlock(4)');

end_unless_extra();

# --- a table's first copy ---

# While the copy waits, the apply worker passes these transactions, and the table's must catch up.
$publisher->run(
	q{CREATE TABLE later AS SELECT 0 AS id, 'SELECT pg_advisory_xact_lock(2)' AS action});
$client->query('SELECT pg_advisory_lock(2)');
lead('ALTER SUBSCRIPTION news REFRESH PUBLICATION');
await($is_waiting);
commit(map { "INSERT INTO later VALUES ($_); " . join '', rows(1) } 1 .. 100);
arrives('other tables go on during a first copy');
$client->query('SELECT pg_advisory_unlock(2)');
commit(map { "INSERT INTO later VALUES ($_); " . join '', rows(1) } 101 .. 200);
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT concat_ws(' ', count(*), count(DISTINCT id), count(DISTINCT xact) FILTER (WHERE id <= 100) < 100) FROM later},
	'201 201 t',
	'a table catches up in batches, and gets each row once');
await(q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel});

# --- a crash ---

# The gate's transaction has committed when the first row waits.
start_afresh();
my $points = RaftInjection->new($cluster, $leader);
$client->query('SELECT pg_advisory_lock(3)');
backlog(undef, rows(1, 'SELECT pg_advisory_xact_lock(3)'), rows(50));
await("SELECT true FROM pg_locks WHERE locktype = 'advisory' AND objid = 3 AND NOT granted");
$points->set('commit_is_next', 'wait');
$client->query('SELECT pg_advisory_unlock(3)');
$points->kill_server('commit_is_next');
$points->clear('commit_is_next');
$cluster->wait_leader($cluster->others($leader));
$cluster->start_again($leader);
$cluster->settle;
$leader = $cluster->leader;
arrives('a batch is applied once after a crash in its commit');
is(value('SELECT subenabled FROM pg_subscription'), 't', 'the subscription is still enabled');

done_testing();
