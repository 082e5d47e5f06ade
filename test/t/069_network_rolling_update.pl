# Three servers and a witness begin with these sources; 072 begins with the last release instead.
# They get the library of the trial version (test/trial) one at a time under load, and one
# ALTER EXTENSION completes the update, which adds columns and tables.  No transaction that has begun fails, and the
# update costs no snapshot.  Until that statement a server can go back; afterwards the old library
# refuses to run.  Nodes join and are repaired on purpose, before and after the update, and at last two go through
# pg_upgrade.  A database is created before the update, and in the long form also after it.  That form also disturbs
# the COMMIT of the update.

use strict;
use warnings;

use File::Basename;
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDirectory;
use RaftExtra;
use RaftInjection ();    # only the trial version has injection points here
use RaftLoad;
use Test::More;

my $next_bin = $ENV{NEXT_BIN} or BAIL_OUT('NEXT_BIN is not set: run this with test/run');
my $cluster  = RaftDatabases->new(
	database => 'postgres',
	nodes    => [qw(a b c w)],
	settings => {
		max_prepared_transactions => 1,
		'raft_pg.max_log_size'    => '16MB',
		'raft_pg.relay_roles'     => 'relayed',
		map { ("raft_pg.$_" => '60s') } qw(connect_timeout drain_timeout wait_timeout) });
my @data        = qw(a b c);
my @shop        = (dbname => 'shop');
my $update      = 'ALTER EXTENSION raft_pg UPDATE';
my $sql_version = q{SELECT extversion FROM pg_extension WHERE extname = 'raft_pg'};
my $snapshot    = 'SELECT coalesce(max(index), 0) FROM raft.installed';
my $notes       = q{SELECT string_agg(note, ',' ORDER BY note) FROM raft.trial_notes};
my $not_hidden  = q{SELECT count(*) FROM pg_class
	WHERE relnamespace = 'raft'::regnamespace AND relkind = 'r' AND relrewrite = 0};

$cluster->start;
$cluster->configure([ $cluster->names ], election_timeout => '15s');
$cluster->make_leader('a');
$cluster->make_witness('w');
$cluster->set_names(@data);
my ($old, $new) = ($cluster->value('a', 'SELECT raft.library_version()'), '1.2trial');
my $unsupported = qr/library \Q$old\E does not support version "1.2"/;
my $protocol    = $cluster->value('a', 'SELECT max(protocol) FROM pg_stat_raft_replication');

# Starts or restarts a server with this library.
sub start_with
{
	my ($name, $library) = @_;
	my $node = $cluster->node($name);

	$node->stop('fast');
	$node->{_install_path} = $library eq $new ? dirname($next_bin) : undef;
	$node->start;
	return;
}

# Waits until the query's value on this node matches the pattern.
sub shows
{
	my ($name, $query, $pattern, @options) = @_;
	return $cluster->wait_until("$query on $name to match $pattern",
		sub { ($cluster->value($name, $query, @options) // '') =~ $pattern });
}

# Waits until all four members vote and run.
sub all_run
{
	return shows(
		'a', q{SELECT bool_and(state = 'running' AND change IS NULL) AND count(*) = 4
		FROM raft_cluster JOIN raft.members USING (node)}, qr/t/, @_);
}

# Returns a query's values on the nodes with data, once they have caught up.
sub everywhere
{
	my ($query, @options) = @_;

	shows($_, 'SELECT raft_barrier()', qr/\d/, @options) foreach @data;
	return join ' ', map { $cluster->value($_, $query, @options) // 'null' } @data;
}

# Returns the SQLSTATE, message and detail of a statement's error.
sub refusal
{
	my ($name, $sql) = @_;
	return join ' ', grep { defined } @{ $cluster->client($name)->query($sql)->{error} }{qw(C M D)};
}

# Clients that find the leader as libpq does, and record the end of each transaction whose BEGIN has
# succeeded.  Every other transaction has a request id, so that its COMMIT writes raft.requests.
package Application
{
	use parent -norequire, 'RaftLoad';

	sub client
	{
		my ($self, $me, $file, @names) = @_;
		my ($session, $parent) = (undef, getppid);

		for (my $n = 0; !-e $self->{stop} && getppid == $parent; $n++)
		{
			Time::HiRes::sleep($self->{pause});
			$session //= $cluster->client($names[ $n % @names ], user => 'app', ordinary => 1);
			if (  !$session
				|| $session->{parameters}{in_hot_standby} ne 'off'
				|| RaftDatabases::describe($session->query('BEGIN')) ne 'ok')
			{
				undef $session;
				next;
			}
			my ($failure) =
			  grep { !$_->{committed} }
			  map  { $session->query($_) }
			  $n % 2
			  ? "SELECT set_config('raft_pg.request_id', gen_random_uuid()::text, true)"
			  : (),
			  "INSERT INTO done VALUES ('$me-$n')", 'COMMIT';
			PostgreSQL::Test::Utils::append_to_file($file,
				($failure ? RaftDatabases::describe($failure) : 'ok') . "\n");
		}
		return;
	}
}

# --- an empty server with the new library joins, and goes back ---

all_run();
$cluster->set_apply;
$cluster->define(
	q{CREATE ROLE app LOGIN; CREATE ROLE relayed LOGIN; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO app;
	ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO app;
	CREATE TABLE done (name text PRIMARY KEY); GRANT ALL ON done TO app;
	SELECT raft_alter_system('work_mem', '5MB')});
$cluster->empty('c');
start_with('c', $new);
all_run();
is(everywhere($sql_version),
	'1.1 1.1 1.1', 'a server that joins gets the group\'s older SQL version');
is($cluster->outcome('b', q{SELECT raft_repair('c')}),
	'ok', 'the old library installs a snapshot from the new one');
is($cluster->differences('a'), '', 'both libraries compute the same checksums');
is($cluster->runs_on($cluster->client('c', user => 'relayed')),
	'a', 'the new library relays a session to the old one');

my $snapshots = everywhere($snapshot);
my $commands  = RaftLoad->start($cluster, clients => 1, writer => 0);
my $load      = Application->start($cluster, clients => 2);

# --- mixed libraries ---

start_with('b', $new);
all_run();
is( $cluster->value(
		'a', q{SELECT string_agg(split_part(version, ' ', 1), ' ' ORDER BY node)
		FROM pg_stat_raft_cluster}),
	"$old $new $new $old",
	'pg_stat_raft_cluster shows the library of each member');
$cluster->becomes(
	['b'],
	qq{SELECT string_agg(node || protocol - $protocol, ' ' ORDER BY node) FROM pg_stat_raft_replication},
	'a0 c1 w0',
	'two servers speak the highest protocol version that both know');
ok($load->wait_progress(5), 'a leader with the old library commits with new followers');
$cluster->make_leader('b');
ok($load->wait_progress(5), 'a leader with the new library commits on the old tables');
is($cluster->runs_on($cluster->client('a', user => 'relayed')),
	'b', 'the old library relays a session to the new one');
$cluster->define(q{SELECT raft_alter_system('temp_buffers', '5MB')});
is($cluster->outcome('b', 'CREATE DATABASE shop'), 'ok', 'mixed libraries create a database');
all_run(@shop);
is(everywhere($sql_version, @shop),
	'1.1 1.1 1.1', 'a database that mixed libraries create has the old SQL version');
my @disturbed = $ENV{RAFT_LONG} ? qw(blocked crashed) : ();
$cluster->outcome('b', "CREATE DATABASE $_") && all_run(dbname => $_) foreach @disturbed, 'late';

start_with('a', $new);
all_run();
like(
	refusal('b', $update),
	qr/^55000 .* all members have library $new Node "w" has library $old/,
	'the update is refused while a witness has the old library');
start_with('w', $new);
all_run();

my $session = $cluster->client('b');
my $pid     = $session->value('SELECT pg_backend_pid()');
my @read    = qw(raft.requests raft.members);
my %reader  = map { $_ => $cluster->client('b') } @read;

# Waits until the update waits for the reader of this relation.
sub waits_for
{
	my ($relation) = @_;
	my $blocks = "SELECT pg_backend_pid() = ANY (pg_blocking_pids($pid))";

	return $cluster->wait_until('the update to wait',
		sub { $reader{$relation}->value($blocks) eq 't' });
}

$reader{'raft.members'}->query('BEGIN; SELECT FROM raft.members');
$session->send_query($update);
waits_for('raft.members');
$cluster->node('c')->stop;
$reader{'raft.members'}->query('COMMIT');
like(RaftDatabases::describe($session->answer),
	qr/^55000/, 'the update is refused if a member has gone while it waited for a reader');
like(
	refusal('b', $update),
	qr/^55000 .* Node "c" cannot be asked/,
	'the update is refused while a member is away');
start_with('c', $old);
ok( all_run() && all_run(@shop) && $cluster->catch_up,
	'a server can go back after all have had the new library');
like(
	refusal('b', $update),
	qr/^55000 .* Node "c" has library $old/,
	'the update is refused after a member has gone back');
start_with('c', $new);
all_run();
$cluster->execute('b', q{BEGIN; PREPARE TRANSACTION 'open'});
like(refusal('b', $update), qr/^55006/, 'the update is refused while a transaction is prepared');
$cluster->execute('b', q{ROLLBACK PREPARED 'open'});
my ($script) = glob(
	(run_command([ "$next_bin/pg_config", '--sharedir' ]))[0] . '/extension/raft_pg--*--1.2.sql');
rename $script, "$script.whole" or die "$script: $!";
append_to_file($script, "-- forgets the new tables\n");
like(refusal('b', $update),
	qr/^42P01/, 'the leader refuses an update that does not have a table of its version');
rename "$script.whole", $script or die "$script: $!";
like(refusal('c', $update),          qr/^25006/, 'a follower refuses the update');
like(refusal('b', "BEGIN; $update"), qr/^25001/, 'the update is refused in a transaction block');
like(
	refusal(
		'b', q{CREATE FUNCTION pg_temp.trial() RETURNS bigint
		AS '$libdir/raft_pg', 'raft_sql_trial' LANGUAGE c; SELECT pg_temp.trial()}),
	qr/has not been updated/,
	'the new kind of entry cannot be proposed before the update');

# --- the update ---

my $stop      = RaftInjection->new($cluster, 'b');
my $later     = $cluster->client('b');
my $later_pid = $later->value('SELECT pg_backend_pid()');

$cluster->catch_up;
$reader{$_}->query("BEGIN; SELECT FROM $_") foreach @read;
$stop->set('update_encoded', 'wait');
$session->send_query($update);
foreach my $relation (@read)
{
	waits_for($relation);
	is( $cluster->outcome(
			'b', q{SELECT set_config('raft_pg.request_id', gen_random_uuid()::text, true);
			CREATE TEMP TABLE scratch ()}, options => '-c lock_timeout=20s'),
		'ok',
		'others commit while the update waits for a reader of a table or view');
	$reader{$relation}->query('COMMIT');
}
$stop->wait_reached('update_encoded');
ok($cluster->propose('a', 'earlier'), 'a command commits while the update has locked raft.applied');
my $waits = q{SELECT wait_event_type IN ('Lock', 'Extension') FROM pg_stat_activity WHERE pid =};
$stop->set('iteration', 'wait');
$stop->clear('update_encoded');
shows('b', "$waits $pid", qr/t/);
$later->send_query(
	q{BEGIN; SELECT set_config('raft_pg.request_id', gen_random_uuid()::text, true); COMMIT});
shows('b', "$waits $later_pid", qr/t/);

# A witness's question locks raft.settings, and then waits at a barrier, as this session does.
my $asking = $reader{ $read[0] };
$asking->query('BEGIN; SELECT FROM raft.settings');
$stop->clear('iteration');
$cluster->becomes(
	['b'],           "SELECT relation::regclass FROM pg_locks WHERE pid = $pid AND NOT granted",
	'raft.settings', 'the update takes its locks back once earlier entries are applied');
like(RaftDatabases::describe($asking->query('SELECT raft_barrier()')),
	qr/^40001/, 'a barrier fails if the COMMIT of ALTER EXTENSION needs a lock of its transaction');
$asking->query('ROLLBACK');
is(RaftDatabases::describe($session->answer),
	'ok', 'the update commits after a command that was proposed meanwhile');
is(RaftDatabases::describe($later->answer),
	'ok', 'the update does not deadlock with a later commit that has a request id');
is(everywhere($sql_version), '1.2 1.2 1.2', 'one statement updates all nodes with data');
is(everywhere('SELECT bool_and(trial) FROM raft.members'), 't t t', 'the update replaces a view');
is(everywhere('SELECT trial FROM raft.applied'), '0 0 0', 'a node\'s own row gets a new default');
my $index = $cluster->value('a', 'SELECT raft.trial()');
is( everywhere('SELECT trial FROM raft.applied'),
	"$index $index $index",
	'the new function proposes a new kind of entry, which fills a new column on each node');
is( everywhere('SELECT index FROM raft.trial_entries'),
	"$index $index $index",
	'each node writes a new table');
$cluster->define(q{SELECT raft.trial_note('first')});
is( everywhere($notes),
	'first first first',
	'a new replicated table has what the leader has written');
is(everywhere($not_hidden), '0 0 0', 'logical decoding skips the new tables on each node');
is(everywhere(q{SELECT has_table_privilege('app', 'raft.trial_notes', 'SELECT')}),
	'f f f', 'default privileges do not reach a new table');
is(everywhere(q{SELECT has_function_privilege('app', 'raft.trial()', 'EXECUTE')}),
	'f f f', 'default privileges do not reach a new function');
ok( shows('w', "SELECT commit_index >= $index FROM raft_state()", qr/t/),
	'a witness stores that entry, although it has the old SQL version');
$cluster->define(q{SELECT raft_alter_system('work_mem', '6MB')});
my $settings = q{SELECT string_agg(trial, ',' ORDER BY name) FROM raft.settings};
is( everywhere($settings),
	join(' ', ('default,written') x 3),
	'a new column of a replicated table has its default, or what the leader has written');

ok($load->wait_progress(5) && $commands->wait_progress(2), 'the updated group commits');
my @ends    = $load->finish;
my $history = $commands->stop;
is(join("\n", grep { $_ ne 'ok' } @ends), '', 'no transaction that has begun has failed');
is( everywhere('SELECT count(*) FROM done'),
	join(' ', (scalar @ends) x 3),
	'each node has all transactions');
RaftLoad::check($cluster, $history);
is(everywhere($snapshot), $snapshots, 'no node has needed a snapshot');

# --- a follower that is stuck before the update gets it by a snapshot ---

# Returns the OIDs in the TRUNCATE records of a server's WAL, as a list for SQL.  With wal_level = logical,
# a snapshot writes such a record, from which logical decoding learns that the old rows are gone.
sub truncated_in_wal
{
	my ($name) = @_;
	my @wal    = sort grep { m{/[0-9A-F]{24}$} } glob $cluster->node($name)->data_dir . '/pg_wal/*';
	my ($records) = run_command([ qw(pg_waldump -r Heap), @wal[ 0, -1 ] ]);

	return join ', ', map { /\d+/g } $records =~ /TRUNCATE.*relids(.*)/g;
}

$cluster->node('c')->append_conf('postgresql.conf', "wal_level = logical\nwal_keep_size = 1GB");
start_with('c', $new);
all_run(dbname => 'late');
$cluster->configure(['c'], repair_delay => -1);
$cluster->in_database(
	'late',
	sub {
		my @late = (dbname => 'late');

		$cluster->outcome('b', 'CREATE TABLE lost AS SELECT 1 AS n', @late);
		shows('c', 'SELECT n FROM lost', qr/1/, @late);
		$cluster->locally('c', 'DELETE FROM lost');
		$cluster->outcome('b', $_, @late)
		  foreach 'UPDATE lost SET n = 2', $update, q{SELECT raft.trial_note('late')};
		shows('c', 'SELECT apply_error FROM pg_stat_raft', qr/./, @late);
		is($cluster->value('c', $sql_version, @late),
			'1.1', 'a stuck follower keeps the old SQL version');
		$cluster->outcome('c', 'SELECT raft_repair()', @late);
		is(everywhere($notes, @late),  'late late late', 'a repair brings the tables of an update');
		is($cluster->differences('b'), '',               'no node differs after that repair');

		my $truncated = truncated_in_wal('c');
		is( $cluster->value(
				'c', "SELECT string_agg(relname, ' ') FROM pg_class WHERE oid IN ($truncated)",
				@late),
			'lost',
			'a snapshot reports the tables of users as truncated, but not a new one of raft_pg');
	});
$cluster->outcome('b', 'DROP DATABASE late WITH (FORCE)');

end_unless_extra();

# --- the COMMIT of an update meets a reader, or its server dies ---

if (@disturbed)
{
	my ($blocked, $crashed) = map { [ dbname => $_ ] } @disturbed;

	$cluster->settle;
	$cluster->configure(['b'], max_apply_delay => '5s');
	my $reader = $cluster->client('b', @$blocked);
	$session = $cluster->client('b', @$blocked, options => '-c raft_pg.wait_timeout=5s');
	$stop->set('commit_pending', 'wait');
	$session->send_query($update);
	$stop->wait_reached('commit_pending');
	$reader->query('BEGIN; SELECT FROM raft.applied');
	$stop->clear('commit_pending');
	is(RaftClient::ended_with($session->answer),
		'08007', 'the COMMIT of an update does not wait forever for a reader');
	is(everywhere($sql_version, @$blocked), '1.2 1.2 1.2', 'the applier completes that update');

	$session = $cluster->client('b', @$crashed);
	$stop->set('commit_is_next', 'wait');
	$session->send_query($update);
	$stop->kill_server('commit_is_next');
	$stop->clear('commit_is_next');
	$cluster->wait_leader(qw(a c));
	$cluster->start_again('b');
	is(everywhere($sql_version, @$crashed), '1.2 1.2 1.2', 'an update survives a failover');
	$cluster->make_leader('b');
}

# --- a server goes back too late: after one update, and during that of another database ---

all_run(@shop);
$cluster->settle;
$session = $cluster->client('b', @shop);
$stop->set('update_encoded', 'wait');
$session->send_query($update);
$stop->wait_reached('update_encoded');
$cluster->node('c')->stop;
$stop->clear('update_encoded');
start_with('c', $old);
is(RaftDatabases::describe($session->answer), 'ok', 'each database is updated by itself');
ok(shows('c', q{SELECT reason FROM raft_state() WHERE state = 'failed'}, $unsupported),
	'the old library does not start an updated node, and says why');
ok( shows('c', 'SELECT apply_error FROM pg_stat_raft', $unsupported, @shop),
	'the old library does not apply the update, and says why');
like(refusal('c', q{INSERT INTO done VALUES ('')}), $unsupported,
	'the old library takes no writes');
start_with('c', $new);
is(everywhere($sql_version, @shop), '1.2 1.2 1.2', 'with the new library, that server continues');
is(everywhere($snapshot),           $snapshots,    'going back too late has cost no snapshot');
is($cluster->differences('b'),      '',            'no node differs after the update');

# --- after the update ---

is($cluster->outcome('w', $update), 'ok', 'a witness updates its own SQL version');
$cluster->outcome('b', 'DROP DATABASE shop WITH (FORCE)');
$cluster->empty('c');
my $offset = -s $cluster->node('c')->logfile;
start_with('c', $old);
ok($cluster->node('c')->wait_for_log($unsupported, $offset),
	'an empty server with the old library refuses a snapshot of the new version');
start_with('c', $new);
all_run();
is( everywhere($settings),
	join(' ', ('default,written') x 3),
	'with the new library, a snapshot gives its old tables the new columns');
$cluster->define(q{SELECT raft.trial_note('second')});
is( everywhere($notes),
	join(' ', ('first,second') x 3),
	'a snapshot brings a new replicated table, with its rows');
$index = $cluster->value('b', 'SELECT raft.trial()');
is( everywhere(
		"SET LOCAL enable_seqscan = off; SELECT count(*) FROM raft.trial_entries WHERE index = $index"
	),
	'1 1 1',
	'a snapshot brings a new table that each node writes, with its index');
is(everywhere($not_hidden),    '0 0 0', 'logical decoding skips the new tables after a snapshot');
is($cluster->differences('b'), '',      'no node differs after a snapshot of the new version');

# --- pg_upgrade of an updated server ---

foreach my $name (qw(w c))
{
	{
		local $ENV{PATH} = "$next_bin:$ENV{PATH}";
		RaftDirectory::upgrade($cluster->node($name));
	}
	$offset = -s $cluster->node($name)->logfile;
	start_with($name, $new);
	$cluster->outcome($name, 'SELECT raft_confirm_identity()');
	$cluster->wait_for($name, q{SELECT state = 'running' FROM raft_state()});
	ok( !$cluster->node($name)->log_contains('drop these data', $offset),
		"the server log does not advise dropping the data of upgraded member $name");
}
$cluster->becomes(
	\@data,    q{SELECT split_part(label, ' ', 1) FROM pg_seclabel WHERE provider = 'raft_pg'},
	'aligned', 'the OIDs are aligned after pg_upgrade of an updated server');
$cluster->make_leader('c');
$cluster->define(q{SELECT raft.trial_note('third')});
is( everywhere($notes),
	join(' ', ('first,second,third') x 3),
	'a new table keeps its rows through pg_upgrade, and takes more');
is(everywhere($not_hidden),    '0 0 0', 'logical decoding skips the new tables after pg_upgrade');
is($cluster->differences('c'), '',      'no node differs after pg_upgrade of an updated server');

if ($ENV{RAFT_LONG})
{
	$cluster->outcome('c', 'CREATE DATABASE shop');
	is(everywhere($sql_version, @shop),
		'1.2 1.2 1.2', 'a new database now gets the new SQL version');
}

done_testing();
