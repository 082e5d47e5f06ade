# One database cannot keep the others from changing roles: not by a label, not by losing its majority,
# and not by being dropped.  The members' role keeps what it needs to copy a database.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres');
my $leader  = $cluster->start;
my $stop    = RaftInjection->new($cluster, $leader);
my $doubts  = q{SELECT count(*) FROM raft.cross_group_changes};
my @paused;

END { kill 'CONT', @paused; }

sub run { return $cluster->outcome($leader, @_); }

sub finding
{
	return $cluster->value($leader, "SELECT max(detail) FROM raft_check() WHERE problem = '$_[0]'");
}

# Holds a commit in the database at an injection point, and returns its session.
sub hold_commit
{
	my ($database, $point, $sql) = @_;
	my $session = $cluster->client($leader, dbname => $database);

	$session->value('SET raft_pg.wait_timeout = 0');
	$stop->set($point, 'wait');
	$session->send_query($sql);
	$stop->wait_reached($point) or die;
	return $session;
}

run('CREATE ROLE dev LOGIN; CREATE ROLE ann; CREATE ROLE staff; CREATE ROLE readers IN ROLE pg_read_all_data'
);
run('CREATE ROLE above ROLE staff; CREATE ROLE below IN ROLE dev');
run("CREATE DATABASE $_ OWNER dev") foreach qw(sick shop);
$cluster->settle;

# --- the members' role ---

my $through = 'GRANT readers TO raft; REVOKE pg_read_all_data FROM raft;';

like(run("BEGIN; $_"), qr/^55006.*copy a database/, "the members' role is protected from $_")
  foreach 'REVOKE pg_read_all_data FROM raft', 'ALTER ROLE raft NOBYPASSRLS',
  $cluster->node($leader)->pg_version >= 16
  ? 'GRANT pg_read_all_data TO raft WITH INHERIT false'
  : 'ALTER ROLE raft NOINHERIT',
  'ALTER ROLE raft SUPERUSER NOBYPASSRLS; ALTER ROLE raft NOSUPERUSER',
  "$through DROP ROLE readers", "$through REVOKE pg_read_all_data FROM readers";
is(run("BEGIN; $through ROLLBACK"),
	'ok', "the members' role may have its privileges through another role");
run('REVOKE ALL ON FUNCTION sin FROM PUBLIC; DROP OWNED BY raft');
is($cluster->value($leader, q{SELECT has_function_privilege('raft', 'sin(float8)', 'EXECUTE')}),
	't', "DROP OWNED leaves the members' role the built-in functions");
run('SET raft_pg.local_writes = on; ALTER ROLE raft NOBYPASSRLS');
like(finding('missing privileges'),
	qr/"raft"/, 'raft_check() reports what a local write has taken from the members');
run('ALTER ROLE raft BYPASSRLS');

like(run('ALTER ROLE CURRENT_USER NOSUPERUSER'),
	qr/^0A000/, 'the bootstrap superuser stays a superuser');

# --- labels ---

run('ALTER DATABASE template1 OWNER TO dev');
my $forgery = $cluster->value(
	$leader, q{SELECT format('SECURITY LABEL FOR raft_pg ON DATABASE template1 IS %L',
	'stopped 1/' || system_identifier || ' rank=-2') FROM pg_control_system()});
my $owner = $cluster->client($leader, user => 'dev');

like(run("BEGIN; $forgery", user => 'dev'),
	qr/^0A000/, 'an owner cannot label a database as a node');
$owner->query(
	qq{BEGIN; SET check_function_bodies = off; SELECT set_config('search_path', '', false); $forgery}
);
is($owner->value('SELECT count(*) FROM pg_shseclabel WHERE objoid = 1'),
	0, 'an owner who poses as a dump sets no label');
$owner->close;

# --- a change from an unreplicated database is interrupted ---

my $session = hold_commit('template1', 'prepared', 'ALTER DATABASE shop OWNER TO dev');
my $pid     = $stop->wait_reached('prepared');
$stop->set('applied', 'wait');
$stop->clear('prepared');
$stop->wait_reached('applied') or die;    # an earlier error could still withdraw the entry
$stop->set('awaiting', "error $pid");
is(RaftClient::ended_with($session->answer),
	'08007', 'an unknown outcome of ALTER DATABASE ends a session in an unreplicated database');
$stop->clear(qw(applied awaiting));

# --- a database loses its majority during a commit ---

$session = hold_commit('sick', 'prepared',
	q{ALTER ROLE dev CONNECTION LIMIT 7; GRANT staff TO dev; CREATE ROLE new; COMMENT ON DATABASE postgres IS 'x'}
);
@paused = grep {
	(eval { slurp_file("/proc/$_/cmdline") } // '') =~ /raft_pg node: sick/
  }
  map { RaftProcesses::children_of($cluster->node($_)->{_pid}) } $cluster->others($leader);
kill 'STOP', @paused;
$stop->clear('prepared');
is(run(q{SET lock_timeout = '1min'; ALTER ROLE ann LOGIN}),
	'ok', 'a COMMIT without a majority gives way to a change of another role')
  or die;
$session->answer;
$cluster->wait_for($leader, "$doubts WHERE is_abandoned");
like(
	finding('change in doubt'),
	qr/role "dev".*database "sick"/,
	'raft_check() shows a change that is in doubt');

foreach my $database (qw(postgres shop))
{
	is(run($_, dbname => $database), 'ok', "a change in doubt does not hold up $_ in $database")
	  or die
	  foreach 'ALTER ROLE ann CONNECTION LIMIT 3', 'GRANT CONNECT ON DATABASE shop TO dev',
	  'CREATE ROLE other IN ROLE staff', 'DROP ROLE other';
	like(
		run($_, dbname => $database),
		qr/^40001.*in doubt/,
		"$_ in $database conflicts with a change in doubt")
	  foreach 'ALTER ROLE dev NOLOGIN', 'GRANT dev TO staff', 'DROP ROLE staff', 'CREATE ROLE new',
	  'ALTER ROLE ann RENAME TO new', 'GRANT below TO above',
	  'ALTER DATABASE postgres CONNECTION LIMIT 50';
}
is(run('DROP DATABASE IF EXISTS missing'),
	'ok', 'a change in doubt does not hold up the drop of another database');
is(run('DROP DATABASE sick WITH (FORCE)'), 'ok', 'a database without a majority can be dropped');
is(run('ALTER ROLE dev CREATEDB'),
	'ok', "a role can be changed once its failed change's database is dropped");
kill 'CONT', splice @paused;
my $limits =
  q{SELECT string_agg(rolname || rolconnlimit, ' ' ORDER BY rolname) FROM pg_roles WHERE rolname IN ('ann', 'dev', 'new')};
$cluster->becomes([ $cluster->names ],
	$limits, 'ann3 dev-1',
	'all servers discard a failed change of a dropped database, and keep the others');

# --- the leader fails, too, after it has committed ---

run('CREATE ROLE boss LOGIN SUPERUSER');
$session = hold_commit('shop', 'decided',
	'ALTER ROLE dev CONNECTION LIMIT 8; GRANT staff TO boss; GRANT TEMP ON DATABASE postgres TO dev'
);
$cluster->outcome($_, 'SELECT raft_stop()', dbname => 'shop') foreach $cluster->others($leader);
$stop->kill_server('decided');
my @others = $cluster->others($leader);

$leader             = $cluster->wait_leader(@others);
$session            = $cluster->client($leader);
$session->{notices} = [];
is(run('ALTER ROLE ann CONNECTION LIMIT 4'),
	'ok', 'a new leader changes other roles while one is in doubt');
$session->value('DROP DATABASE shop WITH (FORCE)');
like("@{$session->{notices}}", qr/in doubt/,
	'a forced drop warns of a change that may have committed');
is($cluster->value($leader, $doubts),
	1, 'a change that may have committed is not discarded with its database');
is( run('SELECT raft.finish_cross_group_change(request_id, true) FROM raft.cross_group_changes',
		user => 'boss'),
	'ok',
	'a superuser whose own role is in doubt can decide the change');
$cluster->becomes(\@others, $limits, 'ann4 dev8',
	'a change in doubt takes effect beside those that have overtaken it');

done_testing();
