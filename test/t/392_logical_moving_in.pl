# Moving into a group stalls nowhere without a word.  Adoption refuses a subscription with two_phase.
# The manual's way from a hosted server works as printed, and loses no row of jobs that go on writing and
# creating partitions.  What is too large for the log is tried once, and raft_check() names it, as it
# does a slot that keeps much WAL.

use strict;
use warnings;

use IPC::Run ();
use PostgreSQL::Test::Utils;
use RaftExtra;
use RaftManual;
use RaftDatabases;    # second, for its password file
use RaftPublisher;
use Test::More;

# PostgreSQL would start a worker again only after 5 s.
my $cluster = RaftDatabases->new(
	database => 'postgres',
	spares   => ['publisher'],
	settings => { wal_retrieve_retry_interval => '100ms' });
my $publisher = RaftPublisher->new($cluster);
my $old       = $cluster->node('publisher');
my @all       = qw(a b c);
my $leader    = 'a';

sub lead { $cluster->execute($leader, $_) foreach @_; return; }
sub logs { return slurp_file($cluster->node($leader)->logfile); }

sub await { return $cluster->wait_for($leader, @_); }

# A test: waits until what raft_check() says about this problem matches the pattern.
sub finds
{
	my ($problem, $pattern, $name) = @_;
	my $query = "SELECT concat(string_agg(concat_ws(' ', node, object, detail, remedy), chr(10)))
		FROM raft_check() WHERE problem = '$problem'";
	my $found;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$cluster->wait_until($name,
		sub { ($found = $cluster->value($leader, $query) // 'no answer') =~ $pattern });
	return like($found, $pattern, $name);
}

# --- adoption ---

my $two_phase = q{CONNECTION '' PUBLICATION p WITH (connect = off, slot_name = NONE, two_phase)};
$cluster->configure(['a'], databases => '', node => '');
$cluster->start_again('a');
lead('CREATE DATABASE second', "CREATE SUBSCRIPTION xa $two_phase");
$cluster->node('a')->safe_psql('second', "CREATE SUBSCRIPTION xb $two_phase");
$cluster->node('a')->stop;
$cluster->configure(['a'], databases => '*', node => 'a');
$cluster->start_again(@all);
lead('CREATE EXTENSION IF NOT EXISTS raft_pg');
foreach ([ xb => 'second' ], [ xa => 'postgres' ])
{
	my ($subscription, $database) = @$_;

	like(
		$cluster->error('a', 'SELECT raft_start()'),
		qr/^0A000 .*subscription "$subscription" has option "two_phase"/,
		"raft_start() refuses a subscription with two_phase in database $database");
	$cluster->node('a')->safe_psql($database, "DROP SUBSCRIPTION $subscription");
}
lead('SELECT raft_start()');
ok($cluster->wait_servers(@all),
	'a database is adopted once its subscription with two_phase is dropped');
$leader = $cluster->wait_leader;

# --- too large for the log ---

sub limit_log
{
	my ($size) = @_;

	lead("SELECT raft_alter_system('raft_pg.max_log_size', '$size')");
	return await("SELECT current_setting('raft_pg.max_log_size') = '$size'");
}

# Returns how often a transaction was too large, after the workers have had time for many more.
sub attempts
{
	await('SELECT true FROM pg_sleep(1.5)');
	return scalar(() = logs() =~ /ERROR: .*too large for the Raft log/g);
}

my $fill = q{INSERT INTO large SELECT repeat(md5(i::text), 30) FROM generate_series(1, 6000) i};
$old->safe_psql(
	'postgres',
	"CREATE TABLE large (filler text); $fill; CREATE TABLE small AS SELECT 1 AS id;
	DROP PUBLICATION everything; CREATE PUBLICATION everything FOR TABLE large, small");
limit_log('8MB');
lead('CREATE TABLE large (filler text); CREATE TABLE small (id int)',
	'CREATE SUBSCRIPTION news ' . $publisher->source);
finds(
	'stalled subscription',
	qr/^$leader news The first copy of table public.large is too large .*raft_pg.max_log_size/,
	'raft_check() names a first copy that is too large, and the remedy');
$publisher->arrives('small', 'other tables go on beside a first copy that is too large');
is(attempts(), 1, 'a copy that is too large for the log is not repeated');
$cluster->eventually('the publisher keeps no WAL for a first copy that is too large',
	sub { $publisher->slots eq 'news' });

end_unless_extra();

lead('ALTER SUBSCRIPTION news ENABLE');
$cluster->eventually('ALTER SUBSCRIPTION has a first copy that was too large tried once more',
	sub { attempts() == 2 });
limit_log('64MB');
$cluster->becomes(\@all, 'SELECT count(*) FROM large',
	6000, 'a first copy that was too large succeeds with a larger log');
finds('stalled subscription', qr/^$/, 'a copy that has succeeded is no longer reported as stalled');

await(q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel});
limit_log('8MB');
$old->safe_psql('postgres', $fill);
finds(
	'stalled subscription',
	qr/^$leader news A transaction of its publisher is too large/,
	'raft_check() also names a transaction that is too large');
is(attempts(), 3, 'a transaction that is too large for the log is not repeated');
limit_log('64MB');
$cluster->becomes(\@all, 'SELECT count(*) FROM large',
	12000, 'a transaction that was too large arrives with a larger log');

# --- from a hosted server ---

my $shell_directory = PostgreSQL::Test::Utils::tempdir();

# Pastes commands into a shell, which goes on after an error, and returns what they print.  The
# operator's default database is not the main one.
sub paste
{
	my ($node, $code) = @_;
	local @ENV{qw(PGHOST PGPORT PGDATABASE)} = ($node->host, $node->port, 'second');

	IPC::Run::run([ 'bash', '-c', "cd '$shell_directory'; $code" ], \undef, '>&', \my $output);
	return $output;
}

# Executes steps of the manual, and returns their output.
sub perform
{
	my ($title, @steps) = @_;
	my $address = 'host=' . $old->host . ' port=' . $old->port;

	return join "\n",
	  RaftManual::perform(
		$cluster, $title,
		steps            => \@steps,
		printed_names    => 1,
		'the old server' => 'publisher',
		executors        => { sh => \&paste },
		adapt            => sub { $_[1] =~ s/host=old\.example\.com/$address/r });
}

# Calls a method of the cluster in the database that is moved.
sub in_app
{
	my ($method, @arguments) = @_;
	return $cluster->in_database('app', sub { $cluster->$method(@arguments) });
}

# Jobs that nobody has stopped, one of which has the owner's role.  Each writes in the session that it
# had before and in a new one, and counts the commits.
my ($acknowledged, %sessions) = (0);

sub run_jobs
{
	foreach my $user (qw(shop admin))
	{
		my $fresh = in_app('client', 'publisher', user => $user);

		foreach my $session (grep { $_ } $sessions{$user}, $fresh)
		{
			my $result = $session->query(
				'BEGIN READ WRITE; INSERT INTO public.event (month) SELECT max(month) FROM public.event; COMMIT'
			);
			$acknowledged++ if RaftDatabases::describe($result) eq 'ok';
		}
		$sessions{$user} = $fresh;
	}
	return;
}

sub add_partition
{
	my ($month) = @_;
	my $create = "CREATE TABLE event_$month PARTITION OF event FOR VALUES IN ($month)";

	$old->safe_psql('app', "SET ROLE admin; $create; INSERT INTO event (month) VALUES ($month)");
	$acknowledged++;
	return $create;
}

lead('DROP SUBSCRIPTION news');
$publisher->run(
	q{DROP PUBLICATION everything; CREATE ROLE admin LOGIN REPLICATION IN ROLE pg_signal_backend;
	CREATE ROLE shop LOGIN; ALTER ROLE shop SET search_path = "Odd one", public});
$publisher->run('CREATE DATABASE app OWNER admin');
$old->safe_psql(
	'app', q{ALTER DATABASE app SET TimeZone = 'Asia/Tokyo';
	ALTER ROLE shop IN DATABASE app SET work_mem = '7MB'; SET ROLE admin;
	CREATE TABLE item (id serial PRIMARY KEY); CREATE SCHEMA "Odd one";
	CREATE TABLE "Odd one".note (id int GENERATED ALWAYS AS IDENTITY, item int REFERENCES item);
	CREATE TABLE event (id serial, month int, at timestamptz DEFAULT now(), PRIMARY KEY (id, month))
		PARTITION BY LIST (month);
	CREATE SEQUENCE unused START 7; GRANT ALL ON event, event_id_seq TO shop;
	INSERT INTO item SELECT FROM generate_series(1, 300); INSERT INTO "Odd one".note (item) TABLE item;
	CREATE UNLOGGED TABLE cache AS SELECT 1 AS id; SELECT lo_from_bytea(4711, 'picture');
	CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM item;
	CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.at = clock_timestamp(); RETURN NEW; END';
	CREATE TRIGGER stamp BEFORE INSERT ON event FOR EACH ROW EXECUTE FUNCTION stamp();
	ALTER TABLE item ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY});
add_partition(1);
lead('CREATE ROLE admin; CREATE ROLE shop LOGIN');
is( join(', ', sort split /\n/, perform('Copy the hosted database', 1)),
	'"Odd one".note|no key, 1|large objects, cache|unlogged, item|row security, total|materialized view',
	'the manual finds all that a subscription could not carry');
$old->safe_psql(
	'app', 'ALTER TABLE "Odd one".note REPLICA IDENTITY FULL;
	ALTER TABLE item DISABLE ROW LEVEL SECURITY, NO FORCE ROW LEVEL SECURITY');
perform('Copy the hosted database', 2);
add_partition(2);    # the group gets this one with the schema, but it is not published
unlike(perform('Copy the hosted database', 3, 4),
	qr/error/i, 'the steps in a shell work whatever its default database is');
run_jobs();
in_app('wait_for', $leader, q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel});
is(perform('Copy the hosted database', 5), '', 'all tables are copied');
is( in_app(
		'value', $leader,
		q{SELECT concat_ws(' ', current_setting('TimeZone'), current_setting('work_mem'),
		current_setting('search_path'))}, user => 'shop'),
	'Asia/Tokyo 7MB "Odd one", public',
	'the group has the settings of the database and of the roles');

my $create = add_partition(3);
like(
	perform('Cut over to the group', 1),
	qr/^> CREATE TABLE public.event_3 /m,
	'the cutover shows a partition that is missing in the group');
like(
	perform('Cut over to the group', 4),
	qr/relation "public.event_3" does not exist/,
	'rows are not left out silently if the operator overlooks that partition');
in_app('execute', $leader, $create);

foreach my $step (2 .. 5)
{
	run_jobs();
	unlike(perform('Cut over to the group', $step),
		qr/error/i, "step $step of the cutover reports no error");
}
run_jobs();
is( perform('Cut over to the group', 6),
	"all tables are equal\n",
	'the cutover ends with a comparison');
run_jobs();
is_deeply([ grep { $_ } values %sessions ], [], 'after the cutover, the old server admits no job');
in_app('becomes', \@all, 'SELECT count(*) FROM event', $acknowledged,
	'all servers have each row that a job has committed with BEGIN READ WRITE, also in new partitions'
);
is( in_app(
		'value', $leader,
		q{SELECT concat_ws(' ', nextval('item_id_seq'), nextval('"Odd one".note_id_seq'),
		nextval('unused'), (TABLE cache), (TABLE total), encode(lo_get(4711), 'escape'))}),
	'301 301 7 1 300 picture',
	'the group continues the sequences, and has unlogged rows, materialized views and large objects'
);
is($publisher->slots, '', 'no slot remains on the old server');

my ($open, $unlock) =
  RaftManual::section('Go back to the old server', 1) =~ /`((?:ALTER|DROP) .*?)`/g;
$publisher->run("SET ROLE admin; $open; RESET ROLE");
in_app('execute', $leader, q{UPDATE event_2 SET at = at + '1 ms'; SELECT lo_put(4711, 0, 'm')});
$old->safe_psql('app', 'SET ROLE admin; CREATE TABLE late ()');
is( join(', ',
		perform('Cut over to the group', 6) =~ /^(?:< )?((?<=< )[^|]+|all tables are equal)/mg),
	'"Odd one".note_id_seq, public.event_2, public.item_id_seq, public.late, public.unused, large objects',
	'the comparison names each table, sequence and large object that differs');
$publisher->run($open);
is($old->psql('app', "SET ROLE admin; $unlock; INSERT INTO item DEFAULT VALUES"),
	0, 'the old server takes writes again if one goes back');

# --- a slot that keeps much WAL ---

my $node = $cluster->node(my $follower = ($cluster->others($leader))[0]);
lead(q{SELECT raft_alter_system('max_wal_size', '32MB')});
$node->safe_psql('postgres', q{SELECT pg_create_physical_replication_slot('idle', true)});
$node->safe_psql('postgres',
	q{CHECKPOINT; SELECT pg_replication_slot_advance('idle', pg_current_wal_lsn())});
finds('lagging slot', qr/^$/, 'raft_check() does not report a slot that keeps little WAL');
$cluster->wait_until(
	'the slot to lag',
	sub {
		$node->safe_psql('postgres',
			q{SELECT pg_switch_wal(); CHECKPOINT; SELECT wal_status FROM pg_replication_slots}) =~
		  /extended/;
	});
finds(
	'lagging slot',
	qr/^$follower idle It keeps more WAL than max_wal_size, which is 32MB\. Let its consumer.*\z/,
	'raft_check() reports a slot that keeps more WAL than max_wal_size, once');

done_testing();
