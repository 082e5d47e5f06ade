# A transaction can be large: no process needs memory for its rows, and its cost is linear in
# rows, statements, savepoints and tables.  204_commit_large.pl has the faults between its chunks.
# The long form has twenty times as many rows and loops, and a second follower.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDisk;
use Test::More;

# With the settings of test/run, malloc() would keep freed memory, in which growth could hide.
delete $ENV{GLIBC_TUNABLES};

my $scale   = $ENV{RAFT_LONG} ? 20 : 1;
my $rows    = 20_000 * $scale;
my $cluster = RaftCluster->new(
	nodes          => [ $ENV{RAFT_LONG} ? qw(a b c) : qw(a b) ],
	reuse_sessions => 1,
	settings       => {
		jit                        => 'off',
		'raft_pg.election_timeout' => '5s',
		'raft_pg.max_apply_delay'  => -1 });
my $disk   = RaftDisk->new($cluster);
my $leader = $disk->start;
my $client = $cluster->client($leader, timeout => 100 * $scale);

sub run { return $client->run(@_) }

sub peak_bytes
{
	my ($pid) = @_;
	return 1024 * (slurp_file("/proc/$pid/status") =~ /^VmPeak:\s*(\d+)/m)[0];
}

sub on_all
{
	my ($query) = @_;

	$cluster->catch_up;
	return join ' ', map { $cluster->value($_, $query) } $cluster->names;
}

sub alike
{
	return join ' ', map { $_[0] } $cluster->names;
}

run('CREATE TABLE wide (id int PRIMARY KEY, text text)',
	'CREATE TABLE bag (id int, text text)',
	'CREATE TABLE small (id int PRIMARY KEY)',
	'INSERT INTO small VALUES (0)');
$cluster->catch_up;

my ($follower) = $cluster->others($leader);

# --- memory ---

my %processes = (
	session => run('SELECT pg_backend_pid()'),
	applier => $cluster->value(
		$follower, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'}));
my %before = map { $_ => peak_bytes($processes{$_}) } keys %processes;

run('BEGIN',
	"INSERT INTO bag SELECT i, repeat('x', 1000) FROM generate_series(1, $rows) i",
	'ALTER TABLE bag ADD number int',
	q{SELECT lo_from_bytea(1000, '')},
	"SELECT count(lo_put(1000, i * 100000, convert_to(repeat('y', 100000), 'UTF8')))
		FROM generate_series(0, $rows / 100 - 1) i",
	'COMMIT',
	'UPDATE bag SET number = id');
is( on_all('SELECT sum(number) FROM bag'),
	alike($rows * ($rows + 1) / 2),
	'rows before DDL, a large object and rows without a key can each be large');
cmp_ok(
	peak_bytes($processes{$_}) - $before{$_},
	'<',
	(14 << 20) + 32 * $rows,
	"the $_ needs no memory for the rows of a large transaction") foreach sort keys %processes;
is(on_all('SELECT count(*) FROM pg_ls_tmpdir()'), alike(0), 'no temporary file remains');

# --- members that are busy ---

my @readers = map { $cluster->client($_) } $cluster->others($leader);
$_->query('BEGIN; SELECT count(*) FROM small') foreach @readers;
run('TRUNCATE small');
$client->send_query(
	"INSERT INTO wide SELECT i, repeat('x', 1000) FROM generate_series(1, 20000) i");
$cluster->wait_until(
	'chunks',
	sub {
		$cluster->value($leader, 'SELECT oldest_chunk FROM raft.applied') || $client->is_answered;
	});
is($cluster->client($leader)->query('INSERT INTO small VALUES (1)')->{error}{M},
	undef, 'while followers cannot apply, chunks do not hold up other transactions');
$_->query('COMMIT') foreach @readers;
is($client->answer->{error}{M}, undef, 'a large transaction commits while followers cannot apply');

# --- statements and savepoints ---

my $loops = 500 * $scale;
foreach my $case (
	[ 'fails', 'BEGIN CREATE TABLE small (); EXCEPTION WHEN duplicate_table THEN END' ],
	[   'fails after a write',
		'BEGIN INSERT INTO bag VALUES (0); CREATE TABLE small (); EXCEPTION WHEN duplicate_table THEN END'
	],
	[ 'does nothing', 'CREATE TABLE IF NOT EXISTS small ()' ])
{
	my ($what, $statement) = @$case;
	my $fetched = q{SELECT pg_stat_get_xact_blocks_fetched('bag'::regclass)};

	run('SET client_min_messages = warning', 'TRUNCATE bag', 'BEGIN');
	my $start = run($fetched);
	run("DO \$\$ BEGIN FOR i IN 1 .. $loops LOOP
			INSERT INTO bag VALUES (i, repeat('x', 1000)); $statement;
		END LOOP; END \$\$");
	cmp_ok(
		run($fetched) - $start,
		'<',
		12 * $loops,
		"DDL that $what does not read all earlier rows again");
	run('COMMIT');
	is(on_all('SELECT count(*) FROM bag'),
		alike($loops), 'the rows of a large transaction arrive once');
}

my $many = q{SELECT -i, repeat('x', 1000) FROM generate_series(1, 10) i};
run('BEGIN',
	'TRUNCATE bag',
	"INSERT INTO bag $many",
	'SAVEPOINT a',
	"INSERT INTO bag $many",
	'SAVEPOINT b',
	'COMMENT ON TABLE bag IS NULL',
	'CREATE TABLE undone ()',
	'ROLLBACK TO b',
	'DELETE FROM bag WHERE id = -1',
	'CREATE TABLE undone ()',
	'ROLLBACK TO a',
	'DELETE FROM bag WHERE id = -2',
	'COMMIT');
is(on_all('SELECT count(*) FROM bag'), alike(9), 'rows before DDL are undone with their savepoint');

# No trigger sees these writes: the commit has to find them by the counts of all savepoints.
sub put { return "SELECT lo_put(2000, $_[0], 'x')", 'COMMENT ON TABLE bag IS NULL' }

run('BEGIN',
	q{SELECT lo_from_bytea(2000, '--------')},
	put(0),
	'SAVEPOINT a',
	'SAVEPOINT b',
	put(1),
	'SAVEPOINT c',
	put(2),
	'ROLLBACK TO c',
	put(3),
	'RELEASE b',
	put(4),
	q{SELECT lo_put(2000, 5, 'x')},
	'SAVEPOINT d',
	'CREATE TABLE undone ()',
	'ROLLBACK TO d',
	'RELEASE a',
	put(7),
	'COMMIT');
is(on_all(q{SELECT encode(lo_get(2000), 'escape')}),
	alike('xx-xxx-x'), 'writes without a trigger are found at each level of savepoints');

run("DO \$\$ BEGIN FOR i IN 1 .. $loops LOOP
		EXECUTE format('COMMENT ON TABLE bag IS %L', i);
	END LOOP; END \$\$");
is(on_all(q{SELECT pg_relation_size('raft.defined') / current_setting('block_size')::int}),
	alike(1), 'an entry with many statements is recorded once');
is($cluster->differences($leader),             '',       'all nodes are alike');
is(on_all('SELECT repairs FROM pg_stat_raft'), alike(0), 'large transactions need no repair');

# --- a full disk at COMMIT: either raft.applied or the log is the first that cannot grow ---

run('BEGIN',
	'REINDEX TABLE wide; COMMENT ON TABLE wide IS $$w$$',    # so that nothing is streamed
	"INSERT INTO wide SELECT i, repeat('x', 1000) FROM generate_series(20001, 70000) i");
$disk->fill($leader);
my $error = $client->query('COMMIT')->{error};
$disk->go_on($leader);

# If it is the log, the leader may refuse a chunk before or after it has released the earlier ones.
like(
	"$error->{C} $error->{M}",
	qr/^(?:53100 not enough disk space|53400 the Raft log is full|54000 transaction is too large)/,
	'without room for its chunks, COMMIT fails');
{
	local @RaftCluster::planted = '53400';                   # until the log has grown
	$cluster->on_leader('INSERT INTO small VALUES (-1)');
}
is(on_all('SELECT oldest_chunk FROM raft.applied'),
	alike(0), 'the chunks of a COMMIT that fails with too little room are released');

done_testing();
