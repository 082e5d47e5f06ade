# A database that exists already becomes a group: adopted in place while its application runs, or as
# the source of a group that is formed at once.  Empty servers and promoted base backups join it.
#
# In the long form the application writes more often.
#
# Not the README's set-up, because it tests the other way to begin: raft_start() in a database that
# has data.

use strict;
use warnings;

use List::Util qw(min);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDump;
use RaftExtra;
use RaftLoad;
use RaftManual;
use RaftShorthand qw(run error);
use Test::More;

my $cluster = RaftCluster->new(
	no_observers => 1,
	settings     => {
		'fsync'                      => 'off',
		'max_connections'            => 20,
		'max_locks_per_transaction'  => 10,
		'max_prepared_transactions'  => 1,
		'raft_pg.election_timeout'   => '1s',
		'raft_pg.heartbeat_interval' => '200ms',
		'raft_pg.max_groups'         => 2,
		'max_worker_processes'       => 0,
		'raft_pg.max_log_size'       => '1MB' });

sub same { return RaftDump::difference($cluster, @_, 'public'); }

sub adopter_waits
{
	return $cluster->wait_for(
		'a', qq{SELECT query ~ '$_[0]' AND wait_event_type = 'Lock' FROM pg_stat_activity
			WHERE backend_type = 'raft_pg adopter'});
}

sub session
{
	my $client = $cluster->client('a');
	$client->value($_[0] . '; SELECT 1');
	return $client;
}

sub commits { return !$_[0]->query('COMMIT')->{error}; }

sub join_call
{
	my ($name, $more) = @_;
	return "SELECT raft_join('$name', '" . $cluster->conninfo('a') . "'" . ($more // '') . ')';
}

sub snapshots
{
	return scalar(() = slurp_file($cluster->node($_[0])->logfile) =~ /installed a snapshot/g);
}

$cluster->start_servers;
$cluster->create_state;

# --- a group that is formed at once ---

sub start_member { return error($_[0], 'SELECT ' . $cluster->start_call($_[0])); }

sub leave
{
	return run($_[0], 'SELECT raft_stop(); SELECT raft_leave(); CREATE EXTENSION raft_pg');
}

run('b', q{CREATE TABLE old (word text); INSERT INTO old VALUES ('of b')});
run('c', 'CREATE SCHEMA other');
is(start_member('b'), '', 'a member with data starts');
like(
	start_member('c'),
	qr/^55R05 cannot form a Raft group: nodes "b" and "c" both have data/,
	'a second member with data is refused');

$cluster->node('b')->stop;
is(start_member($_), '', "$_ starts while the first one is down") foreach qw(a c);
$cluster->node('b')->start;
ok($cluster->wait_state($_, reason => qr/cannot be formed: nodes "b" and "c" both have data/),
	"$_ refuses to form the group")
  foreach $cluster->names;
is(run('c', q{SELECT to_regnamespace('other')}),
	'other', 'a database with objects that refuses to form a group loses nothing');

run('b', q{INSERT INTO old VALUES ('meanwhile')});
leave('c');
run('c', 'DROP SCHEMA other');
start_member('c');
is($cluster->wait_leader, 'b',               'the only member with data leads first');
is(run($_, 'TABLE old'),  "of b\nmeanwhile", "$_ has its rows") foreach qw(a c);
ok(!grep({ slurp_file($cluster->node($_)->logfile) =~ /no room for the first entry/ } qw(a c)),
	'the others do not take that for a full log');

run($_, 'SELECT raft_stop()') foreach $cluster->names;
foreach my $name ($cluster->names)
{
	leave($name);
	run($name, 'DROP TABLE old');
}

# --- a database that is in use ---

run('a', q{
	CREATE ROLE app LOGIN;
	CREATE TABLE large AS SELECT n, repeat(md5(n::text), 30) FROM generate_series(1, 3000) n;
	CREATE TABLE item (id serial PRIMARY KEY, word text);
	CREATE TABLE early (word text PRIMARY KEY);
	CREATE TABLE indexed (n int);
	GRANT ALL ON item, item_id_seq TO app;
	SELECT format('CREATE TABLE many_%s ()', n) FROM generate_series(1, 300) n \gexec
});
$cluster->set_names('a');
my $load = RaftLoad->start(
	$cluster,
	clients   => 2,
	pause     => $ENV{RAFT_LONG} ? 0.01 : 0.2,
	user      => 'app',
	statement => "INSERT INTO item (word) VALUES ('%s') RETURNING id");
$load->wait_progress(5);

my $ddl    = session(q{BEGIN; CREATE TABLE late (word text PRIMARY KEY)});
my $writer = session(q{BEGIN; INSERT INTO early VALUES ('before')});
my $holder = session('BEGIN; LOCK indexed IN ROW EXCLUSIVE MODE');
my $index  = $cluster->client('a');
$index->send_query('CREATE INDEX CONCURRENTLY ON indexed (n)');
$cluster->wait_for('a',
	q{SELECT count(*) = 1 FROM pg_stat_progress_create_index WHERE lockers_total > 0});
run('a', q{BEGIN; INSERT INTO early VALUES ('prepared'); PREPARE TRANSACTION 'p'});

run('a', q{SELECT raft_start('a')});
ok(adopter_waits('DDL that began before'), 'raft_start() returns, and the adopter waits for DDL');
like(
	$cluster->state('a')->{reason},
	qr/is being adopted/,
	'raft_state() says that the database is being adopted');
ok($load->wait_progress(5), 'the application continues');
is($cluster->client('a', user => 'app')->{parameters}{default_transaction_read_only},
	'off', 'a new client finds a writable server during an adoption');
run('a', 'CREATE TABLE meanwhile (n int PRIMARY KEY)');
my $reader       = session('BEGIN ISOLATION LEVEL REPEATABLE READ');
my $later_holder = session('BEGIN; LOCK meanwhile IN ROW EXCLUSIVE MODE');
my $later_index  = $cluster->client('a');
$later_index->send_query('CREATE INDEX CONCURRENTLY ON meanwhile (n)');
$cluster->wait_for('a', q{SELECT count(*) = 2 FROM pg_stat_progress_create_index WHERE lockers_total > 0});
ok(commits($ddl) && commits($holder), 'earlier transactions commit');
$cluster->wait_for('a', q{SELECT count(*) FROM pg_stat_progress_create_index WHERE phase ~ 'old snapshots'});
ok(adopter_waits('DDL that began before'), 'the adopter waits for all transactions of CREATE INDEX CONCURRENTLY');
ok(commits($reader) && !$index->answer->{error}, 'earlier DDL succeeds');
ok(adopter_waits('creating capture triggers') && commits($later_holder) && !$later_index->answer->{error},
	'a later CREATE INDEX CONCURRENTLY does not deadlock with the adopter');

ok(adopter_waits('writers'), 'the adopter waits for earlier writers');
is(run('a', q{SELECT count(*) FROM pg_trigger WHERE tgrelid = 'early'::regclass}),
	4, 'the adopter adds capture triggers without locking out earlier writers');
is($writer->value(q{INSERT INTO late VALUES ('before') RETURNING 1}),
	1, 'open transactions write on during an adoption');
my $straddler = session(q{BEGIN; SAVEPOINT s; DELETE FROM meanwhile; ROLLBACK TO s});
ok(commits($writer), 'open transactions commit during an adoption');
run('a', q{COMMIT PREPARED 'p'});

ok(adopter_waits('without the log'), 'a transaction that began without the log is awaited');
run('a', q{INSERT INTO early VALUES ('logged')});
is(run('a', q{SELECT count(*) FROM raft.log WHERE position('logged' IN command) > 0}),
	1, 'later transactions commit through the log while the adopter waits');

end_unless_extra();

# --- empty servers join ---

# pg_dump, which compares the nodes, could not lock them all
my @batches = map { [ 25 * $_ + 2 .. min(25 * $_ + 26, 300) ] } 0 .. 11;
run('a', join ';', map { 'DROP TABLE many_' . join ', many_', @$_ } @batches);
run('b', 'CREATE FUNCTION own() RETURNS int RETURN 1');
like(
	error('b', join_call('b')),
	qr/^55R05 .* has function own\(\)/,
	'raft_join() refuses a database that has only a function');
is(run('a', 'SELECT count(*) FROM raft.members'),
	1, 'a server whose database has an object is not admitted');
run('b', join_call('b', ', overwrite => true'));
ok( $cluster->wait_for(
		'a', q{SELECT count(*) > 0 FROM pg_stat_activity
			WHERE query ~ 'offer_snapshot' AND wait_event_type = 'Extension'}),
	'no snapshot is served before that transaction has ended');
$straddler->value(q{INSERT INTO meanwhile VALUES (1) RETURNING 1});
ok(commits($straddler), 'a transaction that began before the adoption commits');
run('c', join_call('c'));
ok(RaftManual::wait_voters($cluster, qw(a b c)), 'two servers join');
$load->wait_progress(5);
my $history = $load->stop;
is(join(' ', map { $_->{detail} } grep { $_->{verdict} ne 'ok' } values %$history),
	'', 'no transaction of the application has failed');

run('a',
	'INSERT INTO late VALUES (1); INSERT INTO meanwhile VALUES (2); INSERT INTO many_1 SELECT');
$cluster->catch_up;
is(same('a', $_), '', "$_ has everything, with a table larger than the log") foreach qw(b c);
is(join("\n", RaftLoad::violations($cluster, 'c', $history, 'SELECT id, word FROM item')),
	'', 'a node that joins an adopted database has each acknowledged row');

# --- promoted base backups ---

$cluster->node('c')->backup('backup');

sub standby
{
	my ($name) = @_;
	my $node = $cluster->{nodes}{$name} = PostgreSQL::Test::Cluster->new($name);

	$node->init_from_backup($cluster->node('c'), 'backup');
	$node->set_standby_mode;
	$node->start;
	return $name;
}

sub promoted
{
	$cluster->node(standby($_[0]))->promote;
	return $_[0];
}

run('a',           q{INSERT INTO early VALUES ('after the backup')});
run(promoted('d'), 'ANALYZE early; VACUUM early');
my $other = $cluster->conninfo('b') =~ s/dbname=postgres/dbname=other/r;
run('b', 'CREATE DATABASE other');
run('b', 'CREATE EXTENSION raft_pg; SELECT raft_start()', 'other');
like(
	error('d', "SELECT raft_join('d', '$other')"),
	qr/clone of a member of another Raft group/,
	'a clone does not join another group');
run('d', join_call('d'));
ok(RaftManual::wait_voters($cluster, qw(a b c d)), 'a clone joins its own group as a new member');
is(same('a', 'd'), '', 'a clone that has joined catches up');
is(snapshots('d'), 0,  'a recent clone joins without a snapshot');
$cluster->node('d')->restart;
run('a', q{SELECT raft_transfer_leadership('d')});
ok($cluster->on_leader(q{INSERT INTO early VALUES ('led by d')}, 'd'),
	'a clone that has joined can lead');

run('d', join ';', map { "UPDATE large SET n = -n WHERE n % 10 = $_" } 0 .. 9);
$cluster->eventually(
	'the log drops what the backup does not have',
	sub {
		run('d', 'SELECT raft.compact()');
		run('d', q{SELECT count(*) FROM raft.log WHERE position('after the' IN command) > 0}) == 0;
	});
run(standby('e'), 'SELECT pg_promote(); ' . join_call('e'));
ok( $cluster->wait_applied($cluster->state('d')->{commit_index}, 'e'),
	'a clone joins although the log does not have what followed its backup');
is(snapshots('e') . same('d', 'e'), '1', 'an outdated clone joins by a snapshot');
$cluster->node('e')->stop;

run(promoted('f'), 'SET raft_pg.local_writes = on; DELETE FROM early');
like(
	$cluster->client('f')->query(join_call('f'))->{error}{D},
	qr/Table "public.early" was written after the promotion/,
	'a clone that was written is refused');
$cluster->node('f')->stop;

# No provider of labels is loaded, so we write the catalog.
run(promoted('g'),
	q{SET raft_pg.local_writes = on; INSERT INTO pg_shseclabel VALUES (10, 1260, 'anon', 'MASKED')});
like(
	$cluster->client('g')->query(join_call('g'))->{error}{D},
	qr/pg_shseclabel" was written after the promotion/,
	'a clone on which a role has got a security label is refused');

done_testing();
