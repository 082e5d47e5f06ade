# No drop takes a node out of a group of several; raft_leave() does, and leaves a plain database.
# A dump can become a plain database, or a new group.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftInjection;
use RaftManual;
use RaftShorthand qw(run error);
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b c d e)],
	proxy    => 1,
	settings => { 'raft_pg.max_log_size' => '4MB' });
my $leader = RaftManual::start($cluster);
my ($stopped, $cut) = $cluster->others($leader);
my $refused = qr/^55000 cannot drop/;

sub is_plain
{
	my ($name, $who) = @_;

	is( run($name,
			q{SELECT (SELECT count(*) FROM pg_extension WHERE extname = 'raft_pg')
			+ (SELECT count(*) FROM pg_trigger WHERE tgname ~ 'raft')
			+ (SELECT count(*) FROM pg_shseclabel)}),
		0,
		"$who keeps nothing of raft_pg");
	is(error($name, q{INSERT INTO item (word) VALUES ('own')}, user => 'app'),
		'', 'a database that has left is writable');
	is(RaftManual::words($cluster, $name), 'x y z own', 'a database that has left keeps its rows');
	return;
}

# --- pg_restore --clean ---

$cluster->on_leader(
	'CREATE TABLE note (id int PRIMARY KEY REFERENCES item); CREATE POLICY p ON note USING (id > 0)'
);
$cluster->catch_up;
my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';
system_or_bail('pg_dump', '-Fc', '-f', $dump, $cluster->node($stopped)->connstr('postgres'));
foreach my $options ([ 'postgres', '--clean' ], [ 'template1', '--clean', '--create' ])
{
	my ($db, @options) = @$options;

	$cluster->on_leader('DELETE FROM item');
	$leader = $cluster->wait_leader;
	like(
		(   run_command(
				[ 'pg_restore', @options, '-d', $cluster->node($leader)->connstr($db), $dump ]))[1],
		$db eq 'postgres' ? qr/^$/ : qr/cannot drop .* node of a Raft group/,
		"pg_restore @options cannot take the leader out of its group");
	$cluster->catch_up;
	is(RaftManual::words($cluster, $stopped),
		'x y z', 'what pg_restore restores on the leader is replicated');
}

# --- other drops ---

$cluster->on_leader(
	'CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY RANGE (id);
	CREATE TABLE part PARTITION OF parted DEFAULT'
);
$cluster->catch_up;
run($stopped, 'SELECT raft_stop()');
foreach my $name ($leader, $cut, $stopped)
{
	like(error($name, $_), $refused, "member $name refuses $_")
	  foreach 'DROP EXTENSION raft_pg CASCADE', q{DO 'BEGIN DROP EXTENSION IF EXISTS raft_pg; END'},
	  'SET raft_pg.local_writes = on; DROP EXTENSION raft_pg';
	like(error($name, 'DROP DATABASE postgres (FORCE)', dbname => 'template1'),
		$refused, "$name: DROP DATABASE");
}
like(
	error(
		$cluster->wait_leader($cluster->others($stopped)),
		'DROP EXTENSION plpgsql, raft_pg CASCADE'),
	$refused,
	'DROP EXTENSION is refused in a member, also as part of replicated DDL');
like(error($stopped, q{SECURITY LABEL FOR raft_pg ON DATABASE postgres IS 'stopped alone'}),
	qr/^0A000/, 'the label cannot be forged');
run($stopped, 'CREATE DATABASE owned; SET raft_pg.local_writes = on; CREATE ROLE boss SUPERUSER');
run($stopped,
	q{SET ROLE boss; CREATE EXTENSION raft_pg;
	SELECT raft_start('a', '{"a": "port=1", "b": "port=2"}'), raft_stop()},
	'owned');
like(error($stopped, 'DROP OWNED BY boss CASCADE', dbname => 'owned'),
	$refused, 'DROP OWNED is refused, too');
run($stopped, 'SELECT raft_leave()', 'owned');

# --- leaving ---

like(RaftManual::as_member($cluster, $leader, q{SELECT raft.dismiss('guess')}),
	qr/^42501/, 'the role of the members alone removes nobody');
run($stopped, 'SELECT raft_start()');
$cluster->on_leader("SELECT raft_remove_node('$stopped')");
$cluster->wait_state($stopped, state => 'removed');
like(error($stopped, 'DROP EXTENSION raft_pg CASCADE'),
	$refused, 'a removed node cannot drop the extension');
$cluster->secretly($stopped, 'CREATE VIEW mine AS SELECT raft_leader()');
like(error($stopped, 'SELECT raft_leave()'), qr/^2BP01/, 'leaving drops no object of the user');
is(error($stopped, 'SET raft_pg.local_writes = on; DROP VIEW mine'),
	'', 'a removed node can drop an object with raft_pg.local_writes');
RaftManual::follow($cluster, $stopped, 'Leave the group');
is_plain($stopped, 'a removed node');

# from here on, nodes leave although event triggers would write
$cluster->on_leader(
	q{CREATE TABLE audit (tag text);
	CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER
		AS $$BEGIN IF TG_TAG = 'DROP EXTENSION' THEN INSERT INTO public.audit VALUES (TG_TAG); END IF; END$$;
	CREATE EVENT TRIGGER first ON ddl_command_start EXECUTE FUNCTION audit();
	CREATE EVENT TRIGGER last ON ddl_command_end EXECUTE FUNCTION audit()}, $cluster->others($stopped)
);
$cluster->wait_for($cut, 'SELECT count(*) FROM pg_event_trigger');

$cluster->set_names($cluster->others($stopped, $cut));
$cluster->proxy->cut([$cut], [ $cluster->names ]);
like(
	($cluster->node($cut)->psql('postgres', 'SELECT raft_leave()'))[2],
	qr/WARNING.*without notifying/,
	'a node that is cut off leaves with a warning');
is_plain($cut, 'a node that has left while it was cut off');
$cluster->on_leader("SELECT raft_remove_node('$cut')");

foreach my $role (qw(leader follower))
{
	$leader = $cluster->wait_leader;
	my ($name) = $role eq 'leader' ? $leader : $cluster->others($leader);

	$cluster->define('CREATE SCHEMA own; CREATE TABLE own.history (state pg_stat_raft[])');
	like(error($name, 'SELECT raft_leave()'), qr/^2BP01/, "a column keeps a $role from leaving");
	is(run($leader, "SELECT kind FROM raft.members WHERE node = '$name'"),
		'voter', 'a node that could not leave remains a member');
	like(
		($cluster->node($name)->psql('postgres', 'SELECT raft_leave(cascade => true)'))[2],
		qr/\A.*NOTICE: +drop cascades to column state.*\z/,
		"a $role leaves with cascade");
	is_plain($name, "a $role that has left");
	ok(RaftManual::wait_voters($cluster, $cluster->others($name)),
		'the group removes a node that leaves');
	ok($cluster->define('SELECT state FROM own.history; DROP SCHEMA own CASCADE'),
		'the other nodes keep what cascade has dropped');
}
ok($cluster->on_leader('DELETE FROM item'), 'the rest of a group of two continues');
run($leader, 'SELECT raft_stop()');
is(error($leader, 'DROP EXTENSION raft_pg CASCADE'),
	'', 'the last member of a group can drop the extension');

# --- a dump becomes a plain database, or a new group ---

$cluster->proxy->heal_all;
run($_, 'DROP DATABASE postgres (FORCE)', 'template1') foreach $leader, $cut;
system_or_bail('pg_restore', '--create', '-d', $cluster->node($_)->connstr('template1'), $dump)
  foreach $leader, $cut;
run($cut, 'SELECT raft_leave()');
is_plain($cut, 'a restored dump that leaves');
run($leader, "SELECT raft_start('$leader'); INSERT INTO item (word) VALUES ('new')");
RaftManual::follow($cluster, $leader, 'Allow new servers to join');
run($cut,
		"CREATE EXTENSION raft_pg; SELECT raft_join('$cut', '"
	  . $cluster->conninfo($leader)
	  . "', overwrite => true)");
ok( RaftManual::wait_voters($cluster, $leader, $cut),
	'a node joins a group that was started from a dump');
is(RaftManual::words($cluster, $cut),
	'x y z new', 'a node that joins a group from a dump gets the restored rows');

# --- a stream that notes its peer's progress does not deadlock with raft_leave() ---

# The leader must go on leading while the stream of its only peer is held.
run($leader, $_)
  foreach q{ALTER SYSTEM SET raft_pg.election_timeout = '100s'}, 'SELECT pg_reload_conf()';
my $injection = RaftInjection->new($cluster, $leader);
my $leaving   = $cluster->client($leader);
my $writer    = $cluster->client($leader);
$injection->set('peers_locked', 'wait');

# The stream may be held before it has passed on the acknowledgements of these.
$writer->send_query(q{BEGIN; INSERT INTO item (word) VALUES ('last'); COMMIT;} x 2);
ok($injection->wait_reached('peers_locked'), 'a stream locks raft.peers');
run($leader, 'ANALYZE raft.node');    # so the stream will read that table again
$leaving->value('SELECT raft_stop()');
$writer->answer;
$leaving->send_query('SELECT raft_leave()');
$cluster->becomes(
	$leader, 'SELECT count(*) FROM pg_locks WHERE NOT granted',
	1,       'raft_leave() waits for a stream that has locked raft.peers');
$injection->clear('peers_locked');
is($leaving->answer->{error}{M},
	undef, 'raft_leave() succeeds when the transaction that it waits for has ended');
unlike(slurp_file($cluster->node($leader)->logfile),
	qr/deadlock/, 'raft_leave() causes no deadlock');

done_testing();
