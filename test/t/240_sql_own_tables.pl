# Only raft_pg writes its own tables.  Each kind of writer in src/replication/README.md tries each of
# them, and has the privileges that the README's table says.

use strict;
use warnings;

use File::Basename qw(dirname);
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftPreload;
use RaftPublisher;
use RaftShorthand qw(error log_of);
use Test::More;

my $library = RaftPreload::compile_module('intruder');

# The log must say which kind of process has written a line.  PostgreSQL would start a subscription's
# worker again only after 5 s.  The name of a worker's library must be short.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	spares   => ['publisher'],
	settings => {
		log_line_prefix             => '%m [%p] %b: ',
		wal_retrieve_retry_interval => '50ms',
		max_prepared_transactions   => 2,
		dynamic_library_path        => '$libdir:' . dirname($library) });
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $is_15      = $cluster->node($leader)->pg_version < 16;
my @loader     = (user => 'loader');

# The access method of raft.log refuses all changes, and users may delete from two tables.
my $own_tables = q{pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum = 1
	WHERE relnamespace = 'raft'::regnamespace AND relkind = 'r' AND relname <> 'log'};
my @tables = split ' ',
  $cluster->value($leader, "SELECT string_agg('raft.' || relname, ' ') FROM $own_tables");
my $statements = $cluster->value(
	$leader,
	qq{SELECT quote_literal(array_agg(statement) || 'INSERT INTO raft.log TABLE raft.log'::text)
	FROM (SELECT relname, attname FROM $own_tables) t,
		unnest(ARRAY['INSERT INTO raft.%s DEFAULT VALUES', 'UPDATE raft.%s SET %I = NULL',
			'DELETE FROM raft.%s', 'TRUNCATE raft.%s']) form, format(form, relname, attname) statement
	WHERE statement NOT IN ('DELETE FROM raft.failures', 'DELETE FROM raft.peers')});

# try_all() logs which of these statements were not refused as forbidden.
$cluster->define(
	qq{CREATE ROLE loader LOGIN BYPASSRLS IN ROLE pg_read_all_data, pg_write_all_data;
	CREATE ROLE clerk LOGIN IN ROLE pg_read_all_data;
	GRANT CREATE ON DATABASE postgres TO loader;
	GRANT CREATE ON SCHEMA public TO loader;
	CREATE FUNCTION insert_directly(regclass) RETURNS void LANGUAGE c AS '$library';
	CREATE FUNCTION execute_in_worker(text, text) RETURNS void LANGUAGE c AS '$library';
	CREATE FUNCTION try_all() RETURNS void LANGUAGE plpgsql AS \$\$
	DECLARE
		statement text;
		passed text := '';
	BEGIN
		FOREACH statement IN ARRAY ${statements}::text[] LOOP
			BEGIN
				EXECUTE statement;
				RAISE 'done';
			EXCEPTION
				WHEN insufficient_privilege OR read_only_sql_transaction OR feature_not_supported THEN
				WHEN OTHERS THEN
					CONTINUE WHEN SQLERRM ^@ 'a command cannot write table';
					passed := concat(passed, statement, ' (', SQLERRM, ') ');
			END;
		END LOOP;
		RAISE LOG 'as % has written [%]', current_user, passed;
	END\$\$});

my $superuser = $cluster->value($leader, 'SELECT user');

sub refusal { return qq{table "$_[0]" can only be modified by raft_pg}; }

# A test: a process of this kind has called try_all() as this role, and no such process has written.
sub writes_nothing
{
	my ($name, $process, $role, $writer) = @_;
	my $line = qr/\] $process[^:]*: LOG:  as (\w+) has written \[(.*)\](?: \(database .*)?$/m;
	my $log;
	my %calls;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->wait_logged($name, qr/\] $process[^:]*: LOG:  as $role has written/);
	$log = log_of($name);
	$calls{"$1 [$2]"} = 1 while $log =~ /$line/g;
	return is_deeply([ keys %calls ],
		["$role []"], "$writer runs as $role, and writes none of our tables");
}

cmp_ok(scalar @tables, '>', 20, 'the script finds the tables of raft_pg');

# --- sessions, and functions in C ---

error($leader, 'SELECT try_all()', @loader);
writes_nothing($leader, 'client backend', 'loader', 'a session');

# Returns the errors of transactions that write each table in C, and end with this statement.
sub write_directly
{
	my ($end) = @_;
	return [ map { error($leader, "BEGIN; SELECT insert_directly('$_'); $end", @loader) } @tables ];
}

my @refusals = map { '42501 ' . refusal($_) } @tables;

is_deeply(write_directly('COMMIT'),
	\@refusals, 'after a function in C has written any of our tables, COMMIT fails');
is_deeply(write_directly(q{PREPARE TRANSACTION 'intruder'}),
	\@refusals, 'after a function in C has written any of our tables, PREPARE fails');
is( error(
		$leader, q{BEGIN; SELECT raft_alter_system('work_mem', '5MB');
		SAVEPOINT s; SELECT raft_alter_system('work_mem', '6MB'); ROLLBACK TO s;
		SELECT insert_directly('raft.settings'); COMMIT}),
	'42501 ' . refusal('raft.settings'),
	'rows that raft_pg writes in the same transaction, or has rolled back, permit no others');
is( error(
		$leader, q{BEGIN; SAVEPOINT s; SELECT insert_directly('raft.settings'); ROLLBACK TO s;
		SELECT raft_alter_system('work_mem', '5MB'); COMMIT}),
	'',
	'a write that was rolled back does not fail the commit');

# --- subscriptions ---

my $publisher = RaftPublisher->new($cluster);
my $options   = 'copy_data = false' . ($is_15 ? '' : ', run_as_owner');

$publisher->run(
	join '; ',
	'CREATE SCHEMA raft',
	(map { "CREATE TABLE $_ ()" } @tables, qw(mark secret command)),
	'ALTER TABLE raft.settings ADD name text, ADD value text, ADD id text');
$cluster->define(join '; ', map { "CREATE TABLE $_ ()" } qw(mark secret command));

# In PostgreSQL 15, only a superuser can create a subscription.
$cluster->define($is_15 ? 'ALTER ROLE loader SUPERUSER' : 'GRANT pg_create_subscription TO loader');
$publisher->run(q{CREATE ROLE feeder LOGIN REPLICATION PASSWORD 'sesame'});
unlink $cluster->node('publisher')->data_dir . '/pg_hba.conf';
$cluster->node('publisher')
  ->append_conf('pg_hba.conf', "local all feeder scram-sha-256\nlocal all all trust");
$cluster->node('publisher')->restart;
is( error(
		$leader,
		'CREATE SUBSCRIPTION s ' . $publisher->source =~
		  s/user=\w+/user=feeder/r . " WITH ($options)",
		@loader),
	'',
	'an ordinary role subscribes to tables that have the names of ours');
$cluster->define('ALTER ROLE loader NOSUPERUSER');

# Publishes a transaction, and returns the error of the subscription's worker, which then skips it.
sub subscription_error
{
	my ($sql) = @_;
	my $failure =
	  qr/logical replication[a-z ]*: ERROR:  (.*)\n(?:.*\n)*?.*CONTEXT: .*finished at (\S+)/;
	my $marks  = $cluster->value($leader, 'SELECT count(*) FROM mark');
	my $logged = -s $cluster->node($leader)->logfile;
	my ($error, $lsn);

	$publisher->run($_) foreach $sql, 'INSERT INTO mark DEFAULT VALUES';
	$cluster->wait_until(
		"the subscription to pass $sql",
		sub {
			$cluster->execute($leader, "ALTER SUBSCRIPTION s SKIP (lsn = '$lsn')")
			  if !$lsn
			  && (($error, $lsn) =
				slurp_file($cluster->node($leader)->logfile, $logged) =~ $failure);
			return $cluster->value($leader, 'SELECT count(*) FROM mark') > $marks;
		});
	return $error // '';
}

is( subscription_error(
		q{INSERT INTO raft.settings VALUES ('log_min_duration_statement', '54321', 'ab')}),
	refusal('raft.settings'),
	'a subscription cannot change a setting of the servers');

# --- SQL in another library's worker ---

$cluster->execute($leader, q{SELECT execute_in_worker('intruder', 'SELECT try_all()')});
writes_nothing($leader, 'intruder', $superuser, "another library's worker");

end_unless_extra();

is_deeply(
	[ map { subscription_error("INSERT INTO $_ DEFAULT VALUES") } @tables ],
	[ map { refusal($_) } @tables ],
	'a subscription inserts into none of our tables');
$cluster->define('GRANT TRUNCATE ON raft.requests TO loader');
is( subscription_error('TRUNCATE raft.requests'),
	refusal('raft.requests'),
	'a subscription does not truncate a table of ours, even with that privilege');

# --- the tables of commands ---

$cluster->define(
	q{CREATE FUNCTION apply(index bigint, command bytea) RETURNS void LANGUAGE plpgsql
		AS $$BEGIN EXECUTE convert_from(command, 'UTF8'); END$$;
	ALTER FUNCTION apply OWNER TO loader});
$cluster->add_command_table('public.command');
$cluster->on_leader(q{SELECT raft_set_apply('public.apply(bigint, bytea)')});
$cluster->on_leader(q{SELECT raft_propose('SELECT public.try_all()')});
writes_nothing($follower, 'raft_pg applier', 'loader', 'a command');
like(
	error($leader, q{SELECT raft_propose('INSERT INTO public.secret DEFAULT VALUES')}),
	qr/table "(public\.)?secret"/,
	'a command writes no table but those of commands');
like(error($leader, $_, @loader),
	qr/"(public\.)?command"/, "only commands write their table: $_ fails")
  foreach 'INSERT INTO command DEFAULT VALUES', q{SELECT insert_directly('command')};
like(subscription_error('INSERT INTO command DEFAULT VALUES'),
	qr/"(public\.)?command"/, 'a subscription does not write a table of commands');

# --- PostgreSQL's privileges ---

like(error($leader, 'INSERT INTO secret DEFAULT VALUES', user => 'clerk'),
	qr/^42501/, 'a session needs the privilege to write a table');
$cluster->define('REVOKE pg_write_all_data FROM loader; GRANT INSERT ON mark TO loader');
like(
	subscription_error('INSERT INTO secret DEFAULT VALUES'),
	qr/permission denied for table secret/,
	"a subscription's owner needs the privilege to write a table");
$cluster->execute($leader, $_) foreach 'DROP SUBSCRIPTION s', 'GRANT pg_write_all_data TO loader';

# --- C code in another library's worker, and the notifier ---

$cluster->execute($leader,
	"SELECT execute_in_worker('intruder', format('SELECT insert_directly(%s)', c.oid)) FROM $own_tables"
);
is_deeply(
	[ sort(log_of($leader) =~ /intruder: ERROR:  (.*)/g) ],
	[ sort map { refusal($_) } @tables ],
	"another library's worker cannot commit what it has written in C");

$cluster->define(
	q{CREATE FUNCTION announce(is_leader boolean, term bigint) RETURNS void LANGUAGE sql
		AS 'SELECT public.try_all()';
	ALTER FUNCTION announce OWNER TO loader;
	ALTER DATABASE postgres SET raft_pg.on_leader_change = 'public.announce'});

# --- the workers that evaluate indexes ---

# The value 1 tries our tables by SQL.  Negative values are slow, so that index workers get them.  The
# PID of a process makes the function write in C, in that process only.
is( error(
		$leader, q{CREATE FUNCTION probe(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
		BEGIN
			IF i < 0 THEN PERFORM pg_sleep(0.003); END IF;
			IF i = 1 OR i < -10 THEN PERFORM public.try_all(); END IF;
			IF i = pg_backend_pid() THEN PERFORM public.insert_directly('raft.skips'); END IF;
			RETURN i;
		END$$;
		CREATE TABLE item (i int, filler text); CREATE INDEX ON item (probe(i))}, @loader),
	'',
	'an ordinary role creates an index whose function tries our tables');

# A test, like writes_nothing(), of a worker that a busy machine may not employ at the first attempt.
sub worker_writes_nothing
{
	my ($worker, $sql) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->wait_until(
		"the $worker to evaluate the index",
		sub {
			$cluster->define($sql);
			return log_of($follower) =~ /raft_pg $worker[^:]*: LOG:  as /;
		});
	return writes_nothing($follower, "raft_pg $worker", 'loader', "the $worker");
}

my $calls = () = log_of($follower) =~ /applier: LOG:  as /g;

$cluster->define('INSERT INTO item VALUES (1)');
cmp_ok(scalar(() = log_of($follower) =~ /applier: LOG:  as /g),
	'>', $calls, 'the applier evaluates the index');
writes_nothing($follower, 'raft_pg applier', 'loader', 'the applier');
worker_writes_nothing('index worker', 'INSERT INTO item SELECT -generate_series(1, 100)');
$cluster->define('TRUNCATE item');
worker_writes_nothing('parallel applier',
	q{INSERT INTO item SELECT (i = 1)::int, repeat('x', 100) FROM generate_series(1, 100000) i});
$cluster->define('TRUNCATE item; INSERT INTO item VALUES (1)');

$calls = () = log_of($follower) =~ /LOG:  as /g;
$cluster->execute($follower, 'SELECT raft_repair()');
$cluster->wait_until('the index to be built',
	sub { (() = log_of($follower) =~ /LOG:  as /g) > $calls });
writes_nothing($follower, 'raft_pg (?:snapshot|maintenance)', 'loader', 'a Raft snapshot');

# --- prepared transactions ---

is(error($leader, q{BEGIN; INSERT INTO item VALUES (1); PREPARE TRANSACTION 'mine'}, @loader),
	'', 'an ordinary role prepares a transaction');
$cluster->catch_up;
$calls  = () = log_of($follower) =~ /applier: LOG:  as /g;
$leader = $cluster->lead($follower);
($follower) = $cluster->others($leader);
cmp_ok(scalar(() = log_of($leader) =~ /applier: LOG:  as /g),
	'>', $calls, 'the applier of the next leader prepares it again');
writes_nothing($leader, 'raft_pg applier',  'loader', 'that applier');
writes_nothing($leader, 'raft_pg notifier', 'loader', 'the notifier');
like(error($leader, 'TABLE raft.in_doubt', user => 'clerk'),
	qr/^42501/, 'pg_read_all_data does not read the rows of prepared transactions');
like(error($leader, q{COMMIT PREPARED 'mine'}, user => 'clerk'),
	qr/^42501/, 'another role cannot finish a prepared transaction');
is(error($leader, q{COMMIT PREPARED 'mine'}, @loader), '', 'its owner can');

# --- C code in our own workers ---

$cluster->execute($leader,
	'INSERT INTO item VALUES (' . $cluster->worker($follower, 'applier') . ')');
ok( $cluster->wait_logged($follower, qr/raft_pg applier: .*\Q${\ refusal('raft.skips')}\E/),
	'the applier does not commit what the function of an index has written in C');
$cluster->halt($follower);
$cluster->repairs;

done_testing();
