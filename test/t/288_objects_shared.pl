# A transaction in one replicated database can change roles and other databases, which other groups
# replicate.  It is atomic across a crash, and all servers end up equal in whichever order they apply
# the logs of their groups.

use strict;
use warnings;

use List::Util qw(sum);
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	spares   => ['plain'],
	settings => {
		'raft_pg.relay_roles'        => 'admin',
		'raft_pg.heartbeat_interval' => '50ms' });
my @databases = qw(postgres app);
my ($leader, $follower);

# Returns the first value of a result, or its error.
sub text_of
{
	my ($result) = @_;
	return $result->{error} ? "$result->{error}{C} $result->{error}{M}" : $result->{rows}[0][0]
	  // '';
}

sub ask
{
	my ($name, $database, $sql, %options) = @_;
	my $session = $cluster->client($name, dbname => $database, %options) // return 'no session';
	my $text    = text_of($session->query($sql));

	$session->close;
	return $text;
}

# Executes statements that return nothing, on the leader.
sub execute
{
	my $error = ask($leader, @_);
	die "$_[1]: $error" if $error ne '';
	return;
}

sub await
{
	my ($name, $database, $query) = @_;
	return $cluster->wait_until("$query on $name", sub { ask($name, $database, $query) eq 't' });
}

sub catch_up { return await(@_, 'SELECT raft_barrier() > 0'); }

# Waits until one of these servers leads all groups.
sub find_leader
{
	my @names = @_;

	$cluster->settle(@names);
	$leader = $cluster->leader;
	($follower) = grep { $_ ne $leader } @names;
	return;
}

my $state = q{SELECT string_agg(line, E'\n' ORDER BY line) FROM (
	SELECT (to_jsonb(r) - 'oid')::text || coalesce(shobj_description(oid, 'pg_authid'), '')
		FROM pg_authid r WHERE rolname !~ '^(pg_|raft$)'
	UNION ALL SELECT concat_ws(' ', roleid::regrole, member::regrole) || repeat('*', admin_option::int)
		FROM pg_auth_members
	UNION ALL SELECT concat_ws(' ', parname, unnest(paracl)) FROM pg_parameter_acl
	UNION ALL SELECT concat_ws(' ', classid::regclass, refobjid::regrole, deptype) FROM pg_shdepend
		WHERE dbid = 0
	UNION ALL SELECT concat_ws(' ', datname, setrole::regrole, setconfig)
		FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase
	UNION ALL SELECT concat_ws(' ', datname, datdba::regrole, datconnlimit, datacl,
		shobj_description(oid, 'pg_database')) FROM pg_database
	UNION ALL SELECT concat_ws(' ', lomowner::regrole, lomacl) FROM pg_largeobject_metadata
	UNION ALL SELECT table_to_xml(to_regclass('page'), true, true, '')::text
	UNION ALL SELECT concat_ws(' ', relname, relowner::regrole, relacl) FROM pg_class
		WHERE relnamespace = 'public'::regnamespace AND relkind = 'r') s(line)};

# A test: all servers come to have the leader's roles, databases and tables, which match the pattern.
sub all_show
{
	my ($pattern, $property) = @_;
	my @states;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->wait_until(
		$property,
		sub {
			@states =
			  map { ask($_, 'app', "SELECT WHERE raft_barrier() = 0; $state") } $cluster->names;
			return !grep { $_ ne $states[0] || !/$pattern/ } @states;
		}) or diag(join "\n\n", @states);
	return ok(!grep({ $_ ne $states[0] || !/$pattern/ } @states), $property);
}

sub without { return qr/\A(?!.*$_[0]).*rolname/s; }

$cluster->start;
find_leader($cluster->names);
my %stop = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;

# --- an installation guide, and migrations ---

# The options with which a program logs in as this role on the follower.
sub relayed { return ('-p', $cluster->node($follower)->port, '-U', $_[0]); }

execute('postgres', 'CREATE ROLE admin LOGIN CREATEROLE CREATEDB');
command_ok([ 'createuser', relayed('admin'), 'wiki' ], 'createuser works through a relay');
command_ok([ 'createdb',   relayed('admin'), 'app' ],  'createdb works through a relay');
find_leader($cluster->names);
is(ask($follower, 'postgres', $_, user => 'admin'), '', "$_ works in postgres, through a relay")
  foreach 'GRANT wiki TO admin', 'ALTER DATABASE app OWNER TO wiki',
  'GRANT ALL ON DATABASE app TO admin', 'REVOKE ALL ON DATABASE app FROM PUBLIC',
  'ALTER DATABASE app SET jit = off',   'ALTER ROLE wiki IN DATABASE app SET work_mem = 77',
  q{COMMENT ON DATABASE app IS 'pages'};
all_show(qr/^app wiki -1 .*raft=c.* pages$/m,
	'all servers have what was changed from another database, and the members keep CONNECT');

like(ask($follower, 'postgres', 'ALTER DATABASE app RESET ALL'),
	qr/^25006 /, 'a follower refuses to change another database in a session that is not relayed');
is( ask($follower, 'app', q{CREATE ROLE reader LOGIN PASSWORD 'x'; CREATE ROLE team ROLE reader;
		CREATE TABLE page (author regrole); INSERT INTO page VALUES ('reader');
		GRANT SELECT ON page TO team; GRANT CONNECT ON DATABASE app TO team},
		user => 'admin'),
	'',
	'a migration creates roles and tables in one transaction, through a relay');
all_show(qr/^team reader$/m, 'all servers have the roles of a migration');
is(ask($follower, 'app', 'TABLE page', user => 'reader'),
	'reader', 'a role from a migration can log in on a follower, and use its privileges');
execute('app',
	'DROP OWNED BY team; DROP ROLE team; CREATE ROLE team; GRANT INSERT ON page TO team');
all_show(without('team reader'), 'a role that a migration drops and creates again has no members');

like(ask($leader, $_->[0], $_->[1]), qr/^$_->[2] /, "$_->[1] is refused in $_->[0]")
  foreach [ 'app', 'ALTER ROLE team RENAME TO crew', '55000' ],
  [ 'postgres',  'ALTER ROLE team RENAME TO crew; ALTER DATABASE app OWNER TO crew', '0A000' ],
  [ 'app',       "SET LOCAL raft_pg.request_id = '" . 'a' x 32 . "'; CREATE ROLE crew", '0A000' ],
  [ 'app',       'ALTER ROLE raft NOLOGIN',                          '55006' ],
  [ 'postgres',  q{ALTER ROLE raft WITH LOGIN PASSWORD 'of a dump'}, '55006' ],
  [ 'template1', 'ALTER DATABASE app OWNER TO nobody',               '42704' ],
  [ 'template1', 'BEGIN; ALTER DATABASE app OWNER TO team',          '25001' ],
  [ 'postgres',  'REVOKE CONNECT ON DATABASE app FROM raft',         '55006' ];

# --- two appliers create the same role ---

# Returns the pid of the follower's applier of this database.
sub applier_of
{
	return ask($follower, 'postgres',
		"SELECT pid FROM pg_stat_activity WHERE application_name = 'raft_pg applier: $_[0]'");
}

my $creator = $cluster->client($leader, dbname => 'app');

catch_up($follower, 'app');
$stop{$leader}->set('decided', 'wait');
$stop{$follower}->set('before_invalidations', 'wait ' . applier_of('app'));
$creator->send_query('CREATE ROLE twin LOGIN; GRANT SELECT ON page TO twin');
$stop{$follower}->wait_reached('before_invalidations');
catch_up($follower, 'postgres');
$stop{$leader}->clear('decided');
$creator->answer;
await(
	$follower, 'postgres', "SELECT pg_blocking_pids(@{[ applier_of('postgres') ]}) <> '{}'
	OR pg_read_file('@{[ $cluster->node($follower)->logfile ]}') ~ 'ERROR: +duplicate key'");
$stop{$follower}->clear('before_invalidations');
all_show(qr/twin=r/, 'all servers have a role that two appliers were creating');
ok( !$cluster->node($follower)->log_contains('ERROR: +duplicate key'),
	'an applier finds the role that the applier of another group is just committing');
execute('app', 'DROP OWNED BY twin; DROP ROLE twin');

# --- an applier that is behind creates dropped roles again ---

# Runs the code while the follower's applier of this database is held.
sub while_held
{
	my ($database, $code) = @_;
	my $pid = applier_of($database);

	$stop{$follower}->set('applier_iteration', "wait $pid");
	kill 'HUP', $pid;
	$stop{$follower}->wait_reached('applier_iteration');
	$code->();
	$stop{$follower}->clear('applier_iteration');
	return;
}

while_held(
	'app',
	sub {
		execute(
			'postgres', 'CREATE ROLE giver; CREATE ROLE taker;
			GRANT SET ON PARAMETER jit TO giver WITH GRANT OPTION;
			SET ROLE giver; GRANT SET ON PARAMETER jit TO taker');
		execute('app', 'GRANT SELECT ON page TO giver, taker');
		execute('app', 'REVOKE ALL ON page FROM giver, taker');
		execute('postgres',
			'REVOKE SET ON PARAMETER jit FROM giver CASCADE; DROP ROLE giver, taker');
		catch_up($follower, 'postgres');
	});
all_show(without('(giver|taker)'),
	'a placeholder role disappears although it is the grantor of another one');

# --- a change costs what it changes ---

# Returns a statement that executes this format() string for the numbers up to 100.
sub each_of
{
	return "DO \$\$BEGIN FOR i IN 1 .. 100 LOOP EXECUTE format('$_[0]', i); END LOOP; END\$\$";
}

my %session = map { $_ => $cluster->client($leader, dbname => $_) } @databases;

# Returns the size of the entries in the logs of both groups.
sub log_bytes
{
	return sum map { $session{$_}->value('SELECT sum(length(command)) FROM raft.log') } @databases;
}

execute('postgres', 'CREATE ROLE gate LOGIN CREATEROLE; GRANT CREATE ON DATABASE app TO gate');
execute(
	'postgres',
	each_of(
		'CREATE ROLE u%1$s ROLE gate; GRANT CONNECT ON DATABASE app TO u%1$s;
		ALTER ROLE gate SET my.s%1$s = 1; ALTER ROLE u%1$s IN DATABASE app SET my.s = 1;
		ALTER DATABASE app SET my.s%1$s = 1; GRANT SET ON PARAMETER my.p%1$s TO gate;
		GRANT SET ON PARAMETER my.p TO u%1$s'));
foreach my $database (@databases)
{
	my @large = grep {
		my $before = log_bytes();

		$session{$database}->value($_);
		log_bytes() - $before > 1500;
	  } 'SET ROLE gate; CREATE ROLE new ROLE gate; RESET ROLE',
	  'GRANT new TO gate WITH ADMIN OPTION',
	  'REVOKE u7 FROM gate', 'GRANT gate TO u7', 'REVOKE gate FROM u7',
	  "ALTER ROLE gate PASSWORD '$database'",
	  "ALTER ROLE gate SET my.s7 = $database",
	  'ALTER ROLE gate RESET my.s8; ALTER ROLE gate SET my.s8 = 2',
	  "ALTER DATABASE app SET my.s7 = $database",    'ALTER DATABASE app RESET my.s9',
	  'ALTER ROLE new IN DATABASE app SET my.s = 2', 'GRANT CONNECT ON DATABASE app TO new',
	  'REVOKE CONNECT ON DATABASE app FROM u7; GRANT TEMP ON DATABASE app TO u7, u8',
	  'GRANT SET ON PARAMETER my.p TO gate, new', 'REVOKE SET ON PARAMETER my.p FROM gate',
	  'DROP OWNED BY new; DROP ROLE new', 'CREATE SCHEMA s AUTHORIZATION gate', 'DROP SCHEMA s';

	is(join('; ', @large),
		'',
		"in $database, an entry has no memberships, privileges or settings that stay as they are");
	all_show(qr/^app .*u100=c.*u7=T.*my.s100=1,my.s8=2/ms,
		'all servers have the changed privileges and settings, in the same order');
}

end_unless_extra();

my $watcher = $cluster->client($leader);    # has no pending statistics
$watcher->value('BEGIN; CREATE ROLE new ROLE gate');
cmp_ok(
	$watcher->value(
		q{SELECT sum(pg_stat_get_xact_tuples_returned(c::regclass))
		FROM unnest('{pg_authid,pg_auth_members,pg_db_role_setting,pg_parameter_acl}'::text[]) c}),
	'<',
	50,
	'a statement does not read the other roles');
$watcher->value('COMMIT');
$_->close foreach $watcher, values %session;
catch_up($follower, 'postgres');
is( ask($follower, 'postgres', q{SELECT count(*) FROM pg_auth_members WHERE member = 'gate'::regrole
		AND xmin = (SELECT xmin FROM pg_auth_members WHERE roleid = 'new'::regrole)}),
	1,
	'a follower writes only the membership that is new');

$cluster->locally($leader, 'CREATE ROLE lone');
execute('app', 'GRANT lone TO u3');
$cluster->locally($leader, 'ALTER ROLE lone RENAME TO alone');
execute('app', 'REVOKE alone FROM u3');
catch_up($follower, 'postgres');
is( ask($follower, 'postgres',
		q{SELECT count(*) FROM pg_auth_members WHERE roleid = to_regrole('lone')}),
	0,
	'a membership in a local role is revoked on a follower after a local rename');

$cluster->locally($leader, 'CREATE ROLE solo');
execute('postgres', 'GRANT solo TO u3');
$cluster->locally($leader, 'ALTER ROLE solo RENAME TO apart');
execute('postgres', 'CREATE ROLE solo');
catch_up($follower, 'postgres');
is(ask($follower, 'postgres', q{SELECT pg_has_role('u3', 'solo', 'member')}),
	'f',
	'a new role does not take over the placeholder role of a local role that has had its name');
execute('postgres', 'REVOKE apart FROM u3; DROP ROLE solo');
$cluster->locally($_, 'DROP ROLE IF EXISTS lone, alone, solo_local1, apart')
  foreach grep { catch_up($_, 'postgres') } $cluster->names;

$cluster->locally($leader, 'CREATE ROLE own IN ROLE u1; ALTER ROLE own SET jit = off');
execute('app', 'GRANT u2 TO own');
all_show(qr/^own \{jit=off\}.*^u1 own\n.*^u2 own\n/ms,
	'a local role that is changed from another database reaches the other servers in full');

execute('app', each_of(q{ALTER ROLE own SET my.s%1$s = ''%1$3000s''}));
all_show(qr/^own .*my.s100= /m, 'changes for another group can exceed raft_pg.max_command_size');
execute('app', 'DROP OWNED BY gate, ' . join(', ', map { "u$_" } 1 .. 100));
execute('app',
	each_of('DROP ROLE u%1$s; ALTER DATABASE app RESET my.s%1$s') . '; DROP ROLE gate, own, new');
all_show(without('(u100|gate|my\.)'), 'no server keeps anything of many dropped roles');

# --- pg_dumpall ---

my $script = PostgreSQL::Test::Utils::tempdir() . '/all.sql';

# Restores the script through a relay, and returns the errors that a plain server would not have.
sub restore
{
	my (undef, $errors) =
	  run_command([ 'psql', '-Xq', relayed('boss'), '-f', $script, 'postgres' ]);

	find_leader($cluster->names);
	return join "\n", grep { /error/i && !/role "\S+" already exists/ } split /\n/, $errors;
}

sub dump_all
{
	return system_or_bail('pg_dumpall', '-p', $cluster->node($_[0])->port,
		'--exclude-database=app', '--no-sync', '-f', $script);
}

execute('postgres', 'CREATE ROLE boss SUPERUSER LOGIN IN ROLE admin');
my $plain = $cluster->node('plain');
$plain->append_conf('postgresql.conf', "shared_preload_libraries = ''");
$plain->start;

# The script creates a database that sorts before postgres while it is connected to template1.
$plain->safe_psql(
	'postgres',
	q{CREATE ROLE clerk; CREATE DATABASE mall OWNER clerk; ALTER DATABASE mall SET jit = off;
	COMMENT ON DATABASE mall IS 'goods';
	\connect mall
	SET ROLE clerk; CREATE TABLE item AS SELECT 'pear'});
dump_all('plain');
$plain->stop('immediate');
is(restore(), '', 'the pg_dumpall of a plain server is restored through a relay');
all_show(qr/^mall clerk .*goods$/m, 'all servers have the roles and databases of a dump');
execute('postgres', 'CREATE ROLE maiden; ALTER ROLE maiden RENAME TO married');
dump_all($leader);
execute('postgres', $_) foreach 'DROP DATABASE mall', 'DROP ROLE clerk';
ok( !$cluster->client($follower, dbname => 'none', user => 'boss')
	  && $RaftClient::error =~ /^3D000/,
	'the leader tells a relayed client whether a database exists');
is(restore(), '', 'the pg_dumpall of a group is restored through a relay');
catch_up($follower, 'mall');
is(ask($follower, 'mall', 'TABLE item'), 'pear', 'a follower has the rows of a restored database');

like(
	$cluster->client($leader, dbname => 'template1')->query('DROP DATABASE postgres')->{error}{H},
	qr/pg_dumpall --clean/,
	'the refusal to drop postgres says what that means for a restore');

# --- a follower applies the logs in another order ---

sub await_waiting_applier
{
	return await(
		$follower, 'postgres', "SELECT wait_event_type = 'Extension' AND xact_start < now()
		FROM pg_stat_activity WHERE application_name = 'raft_pg applier: $_[0]'");
}

$cluster->configure([ $cluster->names ], relay_roles => '');
while_held(
	'mall',
	sub {
		execute('postgres', $_) foreach 'DROP DATABASE mall', 'DROP ROLE clerk';
		catch_up($follower, 'postgres');
	});
all_show(without('clerk'), 'no role is left if a follower applies DROP ROLE before DROP DATABASE');

while_held(
	'app',
	sub {
		execute('postgres', 'CREATE ROLE brief LOGIN');
		execute('app', 'GRANT ALL ON page TO brief; ALTER ROLE brief IN DATABASE app SET jit = on');
		execute('app', 'DROP OWNED BY brief, team');
		execute('postgres', 'DROP ROLE brief, team');
		catch_up($follower, 'postgres');
	});
all_show(without('(brief|team)'),
	'no role is left if a follower applies DROP ROLE before DROP OWNED');

while_held(
	'postgres',
	sub {
		execute('postgres', 'CREATE ROLE late');
		execute('app',      q{UPDATE page SET author = 'late'});
		await_waiting_applier('app');
	});
catch_up($follower, 'app');
is(ask($follower, 'app', 'TABLE page'), 'late', 'a value of regrole waits for its role');

execute('postgres', 'CREATE ROLE readers; CREATE ROLE leaver IN ROLE readers');
execute('app',      'CREATE TABLE secret (n int); GRANT SELECT ON secret TO readers');
catch_up($follower, $_) foreach @databases;
while_held(
	'postgres',
	sub {
		execute('postgres', 'CREATE TABLE unrelated ()');
		execute('app',      'INSERT INTO secret VALUES (1)');
		ok( await($follower, 'app', 'SELECT true FROM secret'),
			'rows do not wait for other changes of the main database');
		execute('postgres', 'REVOKE readers FROM leaver');
		execute('app',      'INSERT INTO secret VALUES (2)');
		await_waiting_applier('app');
		is(ask($follower, 'app', 'SET ROLE leaver; SELECT max(n) FROM secret'),
			1, 'a follower shows no row before an earlier REVOKE in the main database');
	});
catch_up($follower, 'app');
like(ask($follower, 'app', 'SET ROLE leaver; TABLE secret'),
	qr/^42501/, 'the REVOKE is in effect when the follower has the row');

catch_up($follower, $_) foreach @databases;
while_held(
	'postgres',
	sub {
		my ($next) = grep { $_ ne $follower } $cluster->others($leader);

		execute('postgres', 'DROP TABLE unrelated; CREATE TABLE unrelated ()');
		catch_up($next, 'postgres');
		$cluster->halt($next);
		$cluster->start_again($next);
		catch_up($next, $_) foreach @databases;
		ask($leader, 'postgres', "SELECT raft_transfer_leadership('$next')");
		await($next, 'app', q{SELECT role = 'leader' FROM raft_state()});
		catch_up($next, 'app');
		$leader = $next;
		execute('app', 'INSERT INTO secret VALUES (3)');
		ok( await($follower, 'app', 'SELECT max(n) = 3 FROM secret'),
			'rows do not wait for other changes after their leader has restarted');
	});

execute(
	'app', q{CREATE FUNCTION confide(bigint, bytea) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.secret SELECT max(n) + 1 FROM public.secret'});
ask($leader, 'app', q{SELECT raft_add_command_table('secret'), raft_set_apply('confide')});
foreach my $proposer ($leader, grep { $_ ne $follower } $cluster->others($leader))
{
	execute('postgres', 'GRANT readers TO leaver');
	catch_up($follower, $_) foreach @databases;
	my $before = ask($follower, 'app', 'SELECT max(n) FROM secret');

	while_held(
		'postgres',
		sub {
			execute('postgres', 'REVOKE readers FROM leaver');
			ask($proposer, 'app', q{SELECT raft_propose('')});
			await_waiting_applier('app');
			is(ask($follower, 'app', 'SET ROLE leaver; SELECT max(n) FROM secret'),
				$before, "a follower shows no row of a command from $proposer before that, either");
		});
}
execute('postgres', 'GRANT readers TO leaver');
like(ask($leader, 'app', q{SELECT index FROM raft_propose_async('')}),
	qr/^\d+$/, 'the first proposal after a change of roles learns its index');
ask($leader, 'app', q{SELECT raft_remove_command_table('secret'), raft_set_apply(NULL)});
execute('app',      'DROP TABLE secret; DROP FUNCTION confide');
execute('postgres', 'DROP TABLE unrelated; DROP ROLE readers, leaver');

my $swap = 'ALTER ROLE one RENAME TO x; ALTER ROLE two RENAME TO one; ALTER ROLE x RENAME TO two';

execute('postgres', 'CREATE ROLE one; CREATE ROLE two; CREATE ROLE gone; CREATE ROLE heir');
while_held(
	'app',
	sub {
		execute(
			'app', q{GRANT SELECT ON page TO late, gone; GRANT INSERT ON page TO heir;
			ALTER TABLE page OWNER TO one; UPDATE page SET author = 'one';
			GRANT TEMP ON DATABASE app TO one; ALTER ROLE one IN DATABASE app SET jit = on;
			SELECT FROM lo_create(1); ALTER LARGE OBJECT 1 OWNER TO one;
			GRANT SELECT ON LARGE OBJECT 1 TO two});
		execute('app',      'DROP OWNED BY gone');
		execute('postgres', $_)
		  foreach $swap, 'ALTER ROLE late RENAME TO renamed', 'CREATE ROLE late',
		  'DROP ROLE gone', 'ALTER ROLE heir RENAME TO gone';
		ok(catch_up($follower, 'postgres'), 'a rename does not wait for a group that is behind');
	});
all_show(
	qr/^page two .*renamed=r.*gone=a/m,
	'entries mean the same roles on a follower that has already renamed them, and reused their names'
);

while_held(
	'postgres',
	sub {
		execute('postgres', $_) foreach $swap, 'DROP ROLE late', 'ALTER ROLE gone RENAME TO late';
		ask($follower, 'postgres', "SELECT raft_repair('$leader')");
	});
all_show(qr/^page one .*late=a/m,
	'roles keep their objects in other databases if a follower learns of renames by a snapshot');

execute('app', 'CREATE TABLE diary (author regrole)');
foreach my $behind (@databases)
{
	my $role = "twin_$behind";

	execute('postgres', "CREATE ROLE $role");
	catch_up($follower, 'postgres');
	while_held(
		$behind,
		sub {
			execute('app', "INSERT INTO diary VALUES ('$role')");
			catch_up($follower, 'app') if $behind ne 'app';
			execute('postgres', $_) foreach "DROP ROLE $role", "CREATE ROLE $role";
			$behind eq 'app'
			  ? catch_up($follower, 'postgres')
			  : ask($follower, 'postgres', "SELECT raft_repair('$leader')");
		});
	catch_up($follower, $_) foreach @databases;
	is(ask($follower, 'app', "SELECT count(*) FROM diary WHERE author = '$role'::regrole"),
		0, "a new role does not inherit a namesake's rows on a follower that is behind in $behind");
}
execute('app', 'DROP TABLE diary');

my $repair = $cluster->client($follower, dbname => 'app');

$stop{$follower}->set('snapshot_taken', 'wait');
$repair->send_query("SELECT raft_repair('$leader')");
$stop{$follower}->wait_reached('snapshot_taken');
execute('postgres', $swap);
catch_up($follower, 'postgres');
$stop{$follower}->clear('snapshot_taken');
like(text_of($repair->answer), qr/^\d+$/, 'roles can be renamed while a snapshot is installed');
all_show(qr/^page two /m, 'a snapshot means the same roles after they have swapped their names');

while_held(
	'app',
	sub {
		execute('app',      'DROP OWNED BY renamed');
		execute('postgres', 'DROP ROLE renamed');
		like(ask($follower, $_, "SELECT raft_repair('$leader')"),
			qr/^\d+$/, "a follower installs a snapshot of $_ while a dropped role has privileges")
		  foreach @databases;
	});
all_show(without('renamed'), 'no role is left if a follower learns of DROP OWNED by a snapshot');

# --- the OIDs of roles ---

sub oids_on
{
	my ($name, $pattern) = @_;

	catch_up($name, 'postgres');
	return ask($name, 'postgres',
		"SELECT array_agg(oid ORDER BY rolname) FROM pg_roles WHERE rolname ~ '$pattern'");
}

execute('postgres', "CREATE ROLE logged_$_") foreach 1 .. 3;
execute('app',      'CREATE ROLE logged_4');
is(oids_on($follower, '^logged'), oids_on($leader, '^logged'), "a new role has the leader's OID");

# A role of the follower's own has the OID of the first of these roles.
while_held(
	'postgres',
	sub {
		execute('postgres', 'CREATE ROLE copied_1; CREATE ROLE copied_2; CREATE ROLE copied_3');
		my $oid = ask($leader, 'postgres', q{SELECT 'copied_1'::regrole::oid});

		$cluster->locally($follower,
			"CREATE ROLE squatter; UPDATE pg_authid SET oid = $oid WHERE rolname = 'squatter'");
		ask($follower, 'postgres', "SELECT raft_repair('$leader')");
	});
is( oids_on($follower, '^(squatter|copied_[23])'),
	oids_on($leader,   '^copied') =~ s/\{(\d+),(.*)\}/{$2,$1}/r,
	"a snapshot gives roles the source's OIDs, except one that is taken");
execute('postgres', 'DROP ROLE ' . join ', ', map("logged_$_", 1 .. 4), map("copied_$_", 1 .. 3));
$cluster->locally($follower, 'DROP ROLE squatter');

# --- the keys of roles ---

execute('postgres', 'CREATE ROLE ann; CREATE ROLE bob; CREATE SCHEMA AUTHORIZATION bob');
my ($swapper, $renamer) = map { $cluster->client($leader) } 1, 2;
$swapper->value('BEGIN; LOCK pg_authid IN SHARE MODE');
$renamer->send_query('ALTER ROLE ann RENAME TO cat');
await($leader, 'postgres', q{SELECT true FROM pg_locks WHERE relation = 1260 AND NOT granted});
$swapper->value('ALTER ROLE ann RENAME TO dan; ALTER ROLE bob RENAME TO ann; COMMIT');
$renamer->answer;
catch_up($_, 'postgres') foreach $cluster->names;
is( ask($follower, 'postgres', q{SELECT nspowner::regrole FROM pg_namespace WHERE nspname = 'bob'}),
	'cat',
	'a rename that has waited for another concerns the same role on all servers');

$cluster->locally($_, 'CREATE ROLE bob') foreach $cluster->names;
execute('postgres', 'GRANT USAGE ON SCHEMA bob TO bob');
catch_up($follower, 'postgres');
is(ask($follower, 'postgres', q{SELECT has_schema_privilege('bob', 'bob', 'USAGE')}),
	't', 'local roles of one name match, although a renamed role has had that name');
execute('postgres', 'DROP SCHEMA bob; DROP ROLE dan, bob, cat');

# --- failures between the phases ---

sub migration
{
	return "CREATE ROLE $_[0] LOGIN; CREATE TABLE $_[0] (); ALTER ROLE reader PASSWORD 'old'";
}

foreach my $case (
	[ 'prepared', without('at_prepared'), 'before its entry is proposed has no' ],
	[   'commit_is_next',
		qr/"at_commit_is_next".*"rolcanlogin": true/,
		'after its entry is committed has its whole' ])
{
	my ($point, $pattern, $when) = @$case;

	$stop{$leader}->set($point, 'error');
	ask($leader, 'app', migration("at_$point"));
	$stop{$leader}->clear($point);
	await($leader, 'postgres', 'SELECT count(*) = 0 FROM raft.cross_group_changes');
	all_show($pattern, "a migration that fails $when effect");
}

# Kills the leader while a migration is at this point.  Runs the code before the server returns.
sub crash_at
{
	my ($point, $role, $code) = @_;
	my $dead    = $leader;
	my $session = $cluster->client($dead, dbname => 'app');

	$stop{$dead}->set($point, 'wait');
	$session->send_query(migration($role));
	$stop{$dead}->kill_server($point);
	$stop{$dead}->clear($point);
	find_leader($cluster->others($dead));
	$code->();
	$cluster->start_again($dead);
	return;
}

crash_at('prepared', 'undone',
	sub { await($leader, 'postgres', 'SELECT count(*) = 0 FROM raft.cross_group_changes') });
all_show(without('undone'),
	'a new leader discards the roles of a migration that has not committed');

my $newest = 'md5' . '7' x 32;

$_->set('settling', 'error') foreach values %stop;
crash_at(
	'decided',
	'kept',
	sub {
		ask($follower, 'postgres', "SELECT raft_repair('$leader')");
		is(ask($follower, 'postgres', 'SELECT count(*) FROM raft.cross_group_changes'),
			1, 'a change stays prepared through a failover and a snapshot');
		execute('postgres', "ALTER ROLE reader PASSWORD '$newest'");
	});
$_->clear('settling') foreach values %stop;
all_show(qr/"kept".*"rolcanlogin": true/,
	'a committed migration keeps its roles if the leader crashes');
all_show(qr/"reader".*$newest/, 'a password that was in doubt does not overwrite a later one');
is(ask($leader, $_, 'SELECT bool_and(equal IS TRUE) FROM raft_verify()'),
	't', "raft_verify() finds the nodes of $_ equal")
  foreach @databases;

# --- the deciding group is gone ---

$stop{$leader}->set($_, 'error') foreach qw(prepared settling);
ask($leader, 'app', 'CREATE ROLE doubted');
ask($leader, 'app', 'SELECT raft_stop()');
$stop{$leader}->clear(qw(prepared settling));
like(
	ask($leader, 'postgres', 'CREATE ROLE doubted'),
	qr/^40001 .*in doubt/,
	'a role does not change while the outcome of its last change is unknown');
execute('postgres',
	'SELECT raft.finish_cross_group_change(request_id, true) FROM raft.cross_group_changes');
is(ask($leader, 'postgres', 'GRANT doubted TO reader'),
	'', 'raft.finish_cross_group_change() decides a change of roles that is in doubt');
like(ask($leader, 'postgres', 'ALTER DATABASE app RESET ALL'),
	qr/^40001 /, 'a database whose group this server does not lead cannot be changed');

done_testing();
