# A subscription belongs to the group: it continues on each leader, and applies each transaction of
# its publisher once.  So does a program with a replication origin of its own.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftInjection;
use RaftPublisher;
use Test::More;

# PostgreSQL would start a worker again only after 5 s.
my $cluster = RaftDatabases->new(
	spares   => ['publisher'],
	settings => { wal_retrieve_retry_interval => '100ms' });
my $leader    = $cluster->start;
my $publisher = RaftPublisher->new($cluster);
my $source    = $publisher->source;
my @all       = $cluster->names;
my $is_15     = $cluster->node($leader)->pg_version < 16;

sub points   { return RaftInjection->new($cluster, $leader); }
sub follower { return ($cluster->others($leader))[0]; }
sub lead     { $cluster->execute($leader, $_) foreach @_; return; }

sub await { return $cluster->wait_for($leader, @_); }

sub switch_to { return $leader = $cluster->lead(@_); }

# Kills the leader at an injection point, and starts it again when another node leads.
sub crash_at
{
	my ($point) = @_;

	points()->kill_server($point) or die "nobody has reached $point";
	points()->clear($point);
	$cluster->wait_leader($cluster->others($leader));
	$cluster->start_again($leader);
	$cluster->settle;
	return $leader = $cluster->leader;
}

sub add_table
{
	my ($table) = @_;

	lead("CREATE TABLE $table (id int); ALTER TABLE $table OWNER TO shop");
	return $publisher->add_table($table);
}

my $all_ready = q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel};
my $no_worker = 'SELECT count(pid) = 0 FROM pg_stat_subscription';
my $traces    = q{SELECT concat_ws(' ', (SELECT count(*) FROM pg_subscription),
	(SELECT count(*) FROM pg_replication_origin WHERE roname ~ '^pg_'),
	(SELECT count(*) FROM pg_shdepend WHERE classid = 'pg_subscription'::regclass))};

# --- creating ---

lead('CREATE ROLE shop LOGIN' . ($is_15 ? ' SUPERUSER' : ''), 'CREATE ROLE guest LOGIN');
add_table('payment');
like(
	$cluster->error($leader, "CREATE SUBSCRIPTION news $source WITH (two_phase)"),
	qr/^0A000 .*"two_phase"/,
	'a subscription with two_phase is refused');
like($cluster->error(follower(), "CREATE SUBSCRIPTION news $source"),
	qr/^25006/, 'a follower creates no subscription');
unlike(slurp_file($cluster->node(follower())->logfile),
	qr/STATEMENT:.*sesame/, 'a refused CREATE SUBSCRIPTION does not log its password');
lead("CREATE SUBSCRIPTION news $source WITH (disable_on_error, streaming = "
	  . ($is_15 ? 'on)' : 'parallel, password_required = off)'));
await($all_ready);
lead('ALTER SUBSCRIPTION news OWNER TO shop', q{COMMENT ON SUBSCRIPTION news IS 'daily'});
$cluster->becomes(
	\@all,
	q{SELECT concat_ws(' ', subowner::regrole, refobjid::regrole, dbid, obj_description(oid, 'pg_subscription'))
	FROM pg_subscription s JOIN pg_shdepend ON (classid, objid) = (s.tableoid, oid)},
	'shop shop 0 daily', 'all nodes have the subscription, its owner and its comment');
like($cluster->error($leader, $_, user => 'guest'), qr/^42501/, "an ordinary role may not $_")
  foreach 'SELECT raft.catalog_rows()', 'TABLE raft.log',
  q{SELECT pg_replication_origin_create('x')};

# From version 19 on, PostgreSQL itself skips the subscriptions of other databases.
my $refusal = $cluster->node($leader)->pg_version->major < 19 ? '0A000 .*another database.*' : '';
like(
	$cluster->error($leader, 'REASSIGN OWNED BY shop TO CURRENT_USER', dbname => 'postgres')
	  . $cluster->value($leader, 'SELECT subowner::regrole FROM pg_subscription'),
	qr/^${refusal}shop$/s,
	"another database cannot change a subscription's owner on one server");
like(
	$cluster->error($leader, 'DROP SUBSCRIPTION news', options => '-c raft_pg.local_writes=on')
	  . $publisher->slots,
	qr/^0A000 .*news$/,
	'a DROP SUBSCRIPTION that could not commit leaves the slot alone');

# --- each transaction once ---

$publisher->arrives('payment', 'rows arrive on all nodes');
foreach my $point (qw(commit_pending commit_is_next))
{
	points()->set($point, 'wait');
	$publisher->insert('payment', 2000);
	points()->wait_reached($point);
	is( $publisher->run(
			'SELECT confirmed_flush_lsn < pg_current_wal_lsn() FROM pg_replication_slots'),
		't',
		"at $point, the publisher still keeps the transaction");
	crash_at($point);
	$publisher->arrives('payment',
		"a streamed transaction is applied once after a crash at $point");
}

points()->set('commit_is_next', 'error');
$publisher->insert('payment');
points()->wait_reached('commit_is_next');
points()->clear('commit_is_next');
$publisher->arrives('payment',
	'an unknown outcome neither repeats a transaction nor disables the subscription');

lead('ALTER SUBSCRIPTION news RENAME TO paper', 'ALTER SUBSCRIPTION paper SET (binary)');
my $replaced = follower();
$cluster->empty($replaced);
$cluster->start_again($replaced);
$cluster->in_database('postgres', sub { $cluster->wait_members(@all) });
$cluster->settle;
$publisher->arrives('payment', 'a renamed subscription continues');
switch_to($replaced);
$publisher->arrives('payment', 'a node that has the subscription from a snapshot continues it');

# --- a table's first copy ---

# This trigger holds a copy back while a session has the advisory lock.
lead(
	q{CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql
	AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN new; END'});

# Adds a table to the subscription, and returns the session for which its copy waits.
sub begin_copy
{
	my ($table) = @_;
	my $holder = $cluster->client($leader);

	add_table($table);
	$holder->query('SELECT pg_advisory_lock(1)');
	lead(
		"CREATE TRIGGER hold BEFORE INSERT ON $table FOR EACH ROW EXECUTE FUNCTION hold();
		ALTER TABLE $table ENABLE ALWAYS TRIGGER hold", 'ALTER SUBSCRIPTION paper REFRESH PUBLICATION');
	await(q{SELECT true FROM pg_stat_activity WHERE wait_event = 'advisory'});
	$publisher->insert($table);
	return $holder;
}

foreach my $point (qw(commit_pending commit_is_next table_caught_up table_synchronized))
{
	my $holder = begin_copy($point);

	points()->set($point, 'wait');
	$holder->query('SELECT pg_advisory_unlock(1)');
	crash_at($point);
	$publisher->arrives($point, "a table is copied once after a crash at $point");
	await($all_ready);
	is($publisher->slots, 'news', "no slot of that table remains after $point");
}

# A table has caught up, but only the applier will commit that, and is held back.
my $holder = begin_copy('orphan');
my $worker = $cluster->value($leader,
	'SELECT pid FROM pg_stat_subscription WHERE relid IS NULL AND received_lsn IS NOT NULL');
points()->set('table_caught_up', 'wait');
$holder->query('SELECT pg_advisory_unlock(1)');
points()->set('commit_is_next',      'fatal ' . points()->wait_reached('table_caught_up'));
points()->set('catalog_rows_stored', 'wait');
$publisher->insert('orphan');
points()->clear('table_caught_up');
$cluster->wait_until('the apply worker to end', sub { !RaftProcesses::alive($worker) });
points()->clear(qw(commit_is_next catalog_rows_stored));
$publisher->arrives('orphan', "no change is skipped while the state of its table is unknown");
await($all_ready);
$cluster->becomes(\@all, "$traces || ' ' || (SELECT count(*) FROM raft.origins)",
	'1 1 1 1', 'no origin of a table remains on any node');

# --- skipping a transaction ---

lead(
	q{CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE check_violation; END';
	CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON payment INITIALLY DEFERRED
		FOR EACH ROW WHEN (new.id IS NULL) EXECUTE FUNCTION refuse();
	ALTER TABLE payment ENABLE ALWAYS TRIGGER refuse});
my $progress = 'SELECT remote_lsn FROM raft.origins';
foreach my $way (qw(SKIP advance))
{
	my $before = $cluster->value($leader, $progress);
	my $offset = -s $cluster->node($leader)->logfile;

	$publisher->run('INSERT INTO payment VALUES (NULL)');
	$cluster->becomes(
		\@all,
		"SELECT remote_lsn FROM raft.origins, pg_subscription WHERE NOT subenabled AND ($no_worker)",
		$before,
		"before $way, a failed commit disables the subscription on all nodes, at its old position");
	my ($lsn) = slurp_file($cluster->node($leader)->logfile, $offset) =~ m{finished at (\w+/\w+)};
	lead(
		$way eq 'SKIP'
		? "ALTER SUBSCRIPTION paper SKIP (lsn = '$lsn')"
		: "SELECT pg_replication_origin_advance('pg_' || oid, pg_lsn '$lsn' + 1) FROM pg_subscription"
	);
	switch_to(follower());
	lead('ALTER SUBSCRIPTION paper ENABLE');
	$publisher->arrives('payment', "the next leader honors $way");
}
is($cluster->differences($leader), '', 'raft_verify() finds the nodes equal');

# --- a program's own origin ---

my $set_up = q{SELECT pg_replication_origin_session_setup('copier')};
my $copy = q{SELECT pg_replication_origin_xact_setup('0/20', now()); INSERT INTO copied VALUES (1)};
my $copied = q{SELECT pg_replication_origin_progress('copier', false)};
lead(q{CREATE TABLE copied (id int); SELECT pg_replication_origin_create('copier')});
like($cluster->error(follower(), q{SELECT pg_replication_origin_create('other')}),
	qr/^25006/, 'a follower creates no origin');
my $copier = $cluster->client($leader);
$copier->query($set_up);
points()->set('commit_is_next', 'error');
$copier->query($copy);
points()->clear('commit_is_next');
$copier->close;
ok(await("$copied = '0/20' FROM copied"), 'a commit with an unknown outcome advances the origin');
$copier = $cluster->client($leader);
$cluster->wait_until('the origin to be free', sub { !$copier->query($set_up)->{error} });
my ($first, $second) = ($leader, follower());
switch_to($second);
ok( await(
		q{SELECT remote_lsn = '0/20' FROM pg_replication_origin_status WHERE external_id = 'copier'}
	),
	'the next leader has the origin');
lead(q{SELECT pg_replication_origin_advance('copier', '0/30')});
switch_to($first);
like(
	RaftDatabases::describe($copier->query($copy)),
	qr/^40001: .*has advanced without this session/,
	'a session whose origin is outdated cannot commit');
ok(await("$copied = '0/30'"), 'the next session finds the progress of the group');
lead(q{SELECT pg_replication_origin_drop('copier')});
switch_to($second);
is($cluster->value($leader, q{SELECT pg_replication_origin_oid('copier') IS NULL}),
	't', 'a dropped origin does not return with a former leader');

# --- dropping ---

my $oid = $cluster->value($leader, 'SELECT oid FROM pg_subscription');
switch_to(follower())
  if $cluster->value($leader,
	'SELECT system_id = system_identifier FROM raft.origins, pg_control_system() WHERE is_subscription'
  ) eq 't';
$holder = begin_copy('unfinished');
my ($away, $other) = $cluster->others($leader);
like($cluster->error($leader, 'DROP DATABASE app (FORCE)', dbname => 'postgres'),
	qr/^55006/, 'a database with a subscription cannot be dropped');
$cluster->halt($away);
lead('DROP SUBSCRIPTION paper');
is($publisher->slots, '', 'DROP SUBSCRIPTION drops the slots, also that of a table');
my $nothing = qq{$traces WHERE NOT pg_stat_have_stats('subscription', 0, $oid)
	AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type ~ 'logical replication.*worker')};
$cluster->becomes(
	[ $leader, $other ],
	"$nothing AND NOT EXISTS (SELECT FROM raft.origins WHERE is_subscription)",
	'0 0 0', 'a dropped subscription leaves no row, origin, worker or statistics');
$cluster->in_database(
	'postgres',
	sub {
		lead('DROP DATABASE app (FORCE)');
		$cluster->start_again($away);
		is($cluster->settle, '',
			'a server that has missed DROP SUBSCRIPTION follows DROP DATABASE');
		$cluster->becomes([$away], $nothing, '0 0 0',
			'a server that has missed DROP SUBSCRIPTION keeps nothing of it');
	});

done_testing();
