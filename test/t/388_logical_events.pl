# A failover slot delivers what a plain server's would, and a position names one event: in a
# transaction of any size, and on every node.  An event that comes again has the same position, unless
# the nodes may decode its transaction differently.

use strict;
use warnings;

use RaftConsumer;
use RaftDatabases;
use RaftEvents;
use RaftExtra;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(
	settings => {
		wal_level                   => 'logical',
		max_wal_senders             => 10,
		max_prepared_transactions   => 2,
		'raft_pg.replication_roles' => 'cdc',
		'raft_pg.election_timeout'  => '4s' });
my $plain = RaftCluster->new(
	nodes    => ['plain'],
	presets  => {},
	settings => { shared_preload_libraries => '', wal_level => 'logical', max_wal_senders => 10 });
my $leader = $cluster->start;
my ($first, $second) = $cluster->others($leader);
my $former = $leader;
my $tree   = q{CREATE TABLE tree (id int) PARTITION BY RANGE (id);
	CREATE TABLE branch PARTITION OF tree FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (id);
	CREATE TABLE leaf PARTITION OF branch DEFAULT; CREATE TABLE other PARTITION OF tree DEFAULT;
	CREATE TABLE bare (id int) PARTITION BY RANGE (id)};

$cluster->define(
	qq{CREATE ROLE cdc LOGIN REPLICATION; CREATE ROLE writer LOGIN;
	GRANT CREATE ON SCHEMA public TO writer; $tree; SET LOCAL ROLE writer;
	CREATE TABLE item (id int PRIMARY KEY, version int); CREATE TABLE small (id int);
	CREATE TABLE loose (id int) WITH (autovacuum_enabled = off);
	ALTER TABLE loose REPLICA IDENTITY FULL;
	INSERT INTO loose SELECT generate_series(1, 1000)});

sub cdc { return $cluster->client($leader, user => 'cdc'); }
sub writer { return $cluster->client($_[0] // $leader, user => 'writer', ordinary => 1); }

sub lead { return $leader = $cluster->lead(@_); }

# Returns the slot's events on the leader, as RaftEvents takes them.
sub events
{
	my ($verb) = @_;
	my $result = cdc()->query(
		"SELECT lsn - '0/0', data FROM pg_logical_slot_${verb}_changes('all', NULL, NULL,
			'include-xids', 'off', 'skip-empty-xacts', 'on') WHERE data NOT IN ('BEGIN', 'COMMIT')");

	die $result->{error}{M} if $result->{error};
	return @{ $result->{rows} };
}

sub lines
{
	return join "\n", map { $_->[1] } @_;
}

sub about
{
	my $table = shift;
	return grep { $_->[1] =~ /^table public\.$table:/ } @_;
}

# Two followers get the rows of "loose" in different places, as after autovacuum on each at its own time.
writer()->run('DELETE FROM loose WHERE id % 2 = 0');
$cluster->catch_up;
$cluster->client($_)->run('SET raft_pg.local_writes = on', 'VACUUM loose') foreach $leader, $first;
writer()->run('INSERT INTO loose SELECT generate_series(1001, 1500)');
cdc()->run(q{SELECT pg_create_logical_replication_slot('all', 'test_decoding')});

# --- positions ---

my $beside = writer();
$beside->send_query(
	'DO $$BEGIN FOR i IN 1..300 LOOP INSERT INTO small VALUES (i); COMMIT; PERFORM pg_sleep(0.005); END LOOP; END$$'
);
writer()->run(
	'INSERT INTO item SELECT i, 1 FROM generate_series(1, 36000) i; UPDATE item SET version = 2',
	'DELETE FROM loose',
	'CREATE TABLE fresh AS SELECT generate_series(1, 5000) id',
	'UPDATE fresh SET id = 0 WHERE id = 1; ALTER TABLE fresh ALTER id TYPE bigint',
	'CREATE TABLE brief AS SELECT generate_series(1, 5000) id; DROP TABLE brief',
	'BEGIN',
	'UPDATE item SET version = 3 WHERE id <= 5000',
	q{PREPARE TRANSACTION 'own'},
	q{COMMIT PREPARED 'own'},
	'BEGIN',
	'UPDATE item SET version = 4 WHERE id <= 4500',
	q{PREPARE TRANSACTION 'inherited'});
$beside->answer;

my @stream = ([ events('peek') ]);
is(scalar about(brief => @{ $stream[0] }),
	5000, 'a transaction that leaves nothing behind has its events');
lead($first);
writer()->run(q{COMMIT PREPARED 'inherited'});
push @stream, [ events('peek') ];
lead($second);
push @stream, [ events('get') ];

is(RaftEvents::disorder(@$_), '', 'positions grow, in a transaction of any size') foreach @stream;
is( scalar(
		grep { !/ version\[integer\]:[234]$/ }
		  RaftEvents::warehouse(about(item => @{ $_->[0] }[ 0 .. 20000 ], @{ $_->[1] }))),
	0,
	'the highest position has the last version, also after a stop within the transaction'
) foreach [ @stream[ 0, 1 ] ], [ @stream[ 1, 0 ] ];

my ($had, $again) = map { [ about(loose => @$_) ] } @stream[ 1, 2 ];
ok(lines(@$had) ne lines(@$again), 'two followers can delete rows in different orders');
my %deleted = map { $_->[1] => 1 } RaftEvents::resume([ @$had[ 0 .. 499 ] ], $again);
is(scalar keys %deleted,
	1000, 'a consumer misses no deletion if it resumes on a node with another order of rows');

# --- large values of a table without a key ---

writer()->run(
	q{CREATE TABLE picture (name int UNIQUE, views int, body text)},
	q{ALTER TABLE picture ALTER body SET STORAGE EXTERNAL},
	q{INSERT INTO picture SELECT g, 0, repeat('x', CASE WHEN g <= 500 THEN 5000 ELSE 500 END)
		FROM generate_series(1, 4000) g});
my $index = $cluster->value($leader, 'SELECT raft_barrier()');
writer()->run('UPDATE picture SET views = 1 WHERE name <= 500');
cmp_ok($cluster->value($leader, "SELECT sum(length(command)) FROM raft.log WHERE index > $index"),
	'<', 100_000, 'a net effect has no unchanged large values');
$cluster->becomes([$first], 'SELECT sum(length(body)) FROM picture WHERE views = 1',
	2_500_000, 'a follower keeps them');
writer()->run('DROP TABLE picture');

# --- which positions are the same on the next leader ---

$cluster->define(
	q{CREATE FUNCTION emit_in_c(boolean, text, text, boolean) RETURNS pg_lsn LANGUAGE internal
		AS 'pg_logical_emit_message_text';
	SELECT pg_replication_origin_create('hidden');
	GRANT EXECUTE ON FUNCTION pg_replication_origin_session_setup, pg_replication_origin_session_reset TO writer;
	SET LOCAL ROLE writer;
	CREATE TABLE outbox (id int PRIMARY KEY); CREATE TABLE audit (id int); CREATE TABLE watched (id int);
	CREATE TABLE audited (id int); CREATE TABLE cleared (id int); CREATE TABLE doomed (id int);
	CREATE TABLE keyless (id int, filler text); CREATE UNLOGGED TABLE staging (id int);
	CREATE TABLE renamed (id int); CREATE TABLE indexed (id int); CREATE TABLE empty (id int) PARTITION BY LIST (id);
	CREATE FUNCTION note() RETURNS boolean LANGUAGE sql AS 'INSERT INTO audit VALUES (0) RETURNING false';
	CREATE FUNCTION noting() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM note(); RETURN new; END';
	CREATE TRIGGER a BEFORE INSERT ON audited FOR EACH ROW EXECUTE FUNCTION noting();
	CREATE TRIGGER "A" AFTER INSERT ON watched FOR EACH ROW WHEN (note()) EXECUTE FUNCTION noting();
	CREATE TABLE compared (id int); CREATE TABLE cast_to (id int); CREATE TABLE announced (id int);
	CREATE FUNCTION note(int, int) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RETURN note(); END';
	CREATE OPERATOR ### (function = note, leftarg = int, rightarg = int);
	CREATE DOMAIN noted AS int CHECK (NOT note(value, 0));
	CREATE TRIGGER "A" AFTER INSERT ON compared FOR EACH ROW WHEN (new.id ### 0) EXECUTE FUNCTION noting();
	CREATE TRIGGER "A" AFTER INSERT ON cast_to FOR EACH ROW WHEN (new.id::noted < 0) EXECUTE FUNCTION noting();
	CREATE TRIGGER "A" AFTER INSERT ON announced FOR EACH ROW
		WHEN (pg_logical_emit_message(true, 'outbox', 'paid') IS NULL) EXECUTE FUNCTION noting();
	CREATE TRIGGER unused AFTER INSERT ON audited FOR EACH ROW WHEN (abs(new.id) < 0) EXECUTE FUNCTION noting();
	CREATE TRIGGER a AFTER TRUNCATE ON empty EXECUTE FUNCTION noting()});
writer()->run(q{INSERT INTO keyless SELECT generate_series(1, 2000), repeat('x', 1000)});
events('get');

my $message = q{SELECT pg_logical_emit_message(true, 'outbox', 'paid')};
my %alike   = (
	'one row'               => 'INSERT INTO outbox VALUES (0)',
	'a large transaction'   => 'INSERT INTO outbox SELECT generate_series(1, 9000)',
	'updates and deletions' =>
	  'UPDATE outbox SET id = -id WHERE id < 99; DELETE FROM outbox WHERE id % 7 = 1',
	'a row that is deleted' =>
	  'INSERT INTO outbox VALUES (10000); DELETE FROM outbox WHERE id = 10000',
	'rows beside a temporary table' =>
	  'CREATE TEMP TABLE scratch ON COMMIT DROP AS SELECT 7 id; INSERT INTO audit TABLE scratch',
	'rows from an unlogged table that is emptied' =>
	  'TRUNCATE staging; INSERT INTO staging VALUES (8); INSERT INTO audit TABLE staging',
	'rows of a trigger'      => 'INSERT INTO audited VALUES (1), (2)',
	'TRUNCATE'               => 'TRUNCATE cleared; INSERT INTO cleared VALUES (1)',
	'rows after DDL'         => 'ALTER TABLE audit ADD note text; INSERT INTO audit VALUES (1)',
	'a prepared transaction' =>
	  "BEGIN; INSERT INTO audit VALUES (2); $message; PREPARE TRANSACTION 'x'",
	'messages beside savepoints' =>
	  "BEGIN; $message; SAVEPOINT a; INSERT INTO audit VALUES (3); $message; RELEASE a; INSERT INTO audit VALUES (4);
		SAVEPOINT b; $message; TRUNCATE cleared; ROLLBACK TO b; COMMIT");
my $rows      = 'INSERT INTO audit VALUES (5), (6)';
my %different = (
	'a message of C code'         => "SELECT emit_in_c(true, 'outbox', 'paid', false); $rows",
	'a new table'                 => "CREATE TABLE newborn AS SELECT 1 id; $rows",
	'a new table that is emptied' =>
	  "CREATE TABLE stillborn AS SELECT 1 id; DELETE FROM stillborn; $rows",
	'a new table that becomes unlogged' =>
	  "CREATE TABLE fleeting AS SELECT 1 id; ALTER TABLE fleeting SET UNLOGGED; $rows",
	'rows before TRUNCATE' => "INSERT INTO cleared VALUES (2); TRUNCATE cleared; $rows",
	'rows before DROP'     => "INSERT INTO doomed VALUES (1); DROP TABLE doomed; $rows",
	'rows before a rename' =>
	  'INSERT INTO renamed VALUES (1); ALTER TABLE renamed RENAME id TO key',
	'a net effect' =>
	  "INSERT INTO indexed VALUES (1), (1); DELETE FROM indexed; CREATE UNIQUE INDEX ON indexed (id); $rows",
	'a net effect that saves scans'       => "UPDATE keyless SET id = -id WHERE id <= 500; $rows",
	"rows of a trigger's condition"       => 'INSERT INTO watched VALUES (1)',
	'rows of an operator in a condition'  => 'INSERT INTO compared VALUES (1)',
	'rows of a domain in a condition'     => 'INSERT INTO cast_to VALUES (1)',
	'a message of a condition'            => 'INSERT INTO announced VALUES (1)',
	'a materialized view that is emptied' =>
	  "CREATE MATERIALIZED VIEW gone AS SELECT 1 id; REFRESH MATERIALIZED VIEW gone WITH NO DATA; $rows",
	'a new table that is emptied and rewritten' =>
	  "CREATE TABLE redone AS SELECT 1 id; DELETE FROM redone; ALTER TABLE redone ALTER id TYPE bigint; $rows",
	'a new table that is dropped when it is unlogged' =>
	  "CREATE TABLE spent AS SELECT 1 id; ALTER TABLE spent SET UNLOGGED; DROP TABLE spent; $rows",
	'rows with another origin than the commit' =>
	  "SELECT pg_replication_origin_session_setup('hidden'); $rows; SELECT pg_replication_origin_session_reset()",
	'rows of an AFTER TRUNCATE trigger'       => 'TRUNCATE empty',
	'a prepared transaction with a new table' =>
	  "BEGIN; CREATE TABLE unborn AS SELECT 1 id; $rows; PREPARE TRANSACTION 'x'");

my $known = 0;

# Commits a transaction, and returns its events.
sub commit_and_peek
{
	my ($sql) = @_;

	writer()->run($sql, $sql =~ /PREPARE/ ? q{COMMIT PREPARED 'x'} : ());
	my @all   = events('peek');
	my @range = ($known .. $#all);
	$known = @all;
	return [ @all[@range] ];
}

my @names = ((sort keys %alike), (sort keys %different));
my %had   = map { $_ => commit_and_peek($alike{$_} // $different{$_}) } @names;
lead($first);
my %line_at = map { @$_ } events('peek');
lead($second);
events('get');

# Returns the names of the transactions for one of whose events the function is true.
sub having
{
	my ($test, %transactions) = @_;

	return join '; ', grep {
		grep { $test->(@$_) }
		  @{ $had{$_} }
	} sort keys %transactions;
}

is(join('; ', grep { !@{ $had{$_} } } @names), '', 'each of these transactions has events');
is(having(sub { ($line_at{ $_[0] } // '') ne $_[1] }, %alike),
	'', 'the next leader repeats each event with the position that it had before');
is(having(sub { $line_at{ $_[0] } }, %different),
	'', 'the next leader uses other positions for what it may decode differently');

# --- messages that are not transactional ---

sub emit { return "SELECT pg_logical_emit_message(false, 'beat', $_[0])"; }

writer()->run('BEGIN', 'INSERT INTO small VALUES (1)', emit(q{'undone'}), 'ROLLBACK');
writer()->run('BEGIN', 'INSERT INTO small VALUES (2)', emit(q{''}),       'COMMIT');
my $beats = join "\n", 'message: transactional: 0 prefix: beat, sz: 6 content:undone',
  'message: transactional: 0 prefix: beat, sz: 0 content:',
  'table public.small: INSERT: id[integer]:2';
is(lines(events('peek')),
	$beats, 'a message that is not transactional comes at once, and only once');
like(writer()->errors(emit(q{repeat('x', 300000)})),
	qr/^54000/, 'a message that is too large for the log is refused');
like(writer($first)->errors(emit(q{'lost'})),
	qr/^25006/, 'a follower refuses a message that no failover slot would deliver');

my $hurried = writer();
$hurried->run(q{SET statement_timeout = '50ms'});
$cluster->pause($_) foreach $first, $former;
is($hurried->query(emit(q{'late'}))->{error}{C}, '57014', 'a timeout ends the wait for a majority');
$cluster->resume($_) foreach $first, $former;

# --- a subscription's TRUNCATE ---

$plain->start_servers;
$plain->execute(plain =>
	  "$tree; CREATE PUBLICATION tree FOR TABLE tree, bare WITH (publish_via_partition_root)");
$plain->execute(plain => 'CREATE TABLE small (id int); ALTER PUBLICATION tree ADD TABLE small');
$cluster->client($leader)
  ->run("CREATE SUBSCRIPTION tree CONNECTION '"
	  . $plain->conninfo('plain')
	  . q{' PUBLICATION tree WITH (copy_data = off)});
$plain->execute(plain =>
	  'TRUNCATE tree RESTART IDENTITY; TRUNCATE small; TRUNCATE bare; INSERT INTO tree VALUES (1)');
$cluster->becomes([ $cluster->names ], 'TABLE tree', 1, 'the subscription applies each TRUNCATE');
$cluster->client($leader)->run(
	q{CREATE FUNCTION clear() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN TRUNCATE fresh; RETURN NULL; END'},
	'CREATE TRIGGER clear BEFORE TRUNCATE ON bare EXECUTE FUNCTION clear()',
	'TRUNCATE bare CASCADE',
	'BEGIN; SAVEPOINT s; TRUNCATE bare; ROLLBACK TO s; COMMIT');
my $all = lines(events('peek'));
like(
	$all,
	qr/\ntable public.tree, .*leaf.*: TRUNCATE: restart_seqs\ntable public.small: TRUNCATE/,
	"the leader decodes a subscription's TRUNCATE with the partitioned table and the options");
is( join(' ', $all =~ /^table public.bare: TRUNCATE: (.*)/mg),
	'(no-flags) cascade',
	'a table without partitions has its TRUNCATE, too');

lead($first);
is(lines(events('peek')), $all, 'the next leader delivers the same messages and TRUNCATE');
my $consumer = RaftConsumer->new($cluster, $second);
my $end      = cdc()->value('SELECT pg_current_wal_lsn()');
$consumer->start('all');
$consumer->read_until($end);
$consumer->stop;
$consumer->start(all => $consumer->{positions}[0]);
like(($consumer->read_until($end))[0], qr/sz: 0/, "a stream continues after a message's position");
$consumer->stop;
events('get');

# --- a keepalive between a large transaction and its padding ---

my $inject = RaftInjection->new($cluster, $leader);
my $large  = writer();
$consumer->start('all');
$inject->set('commit_is_next', 'wait');
$large->send_query('INSERT INTO small SELECT generate_series(1, 9000)');
$inject->wait_reached('commit_is_next');
my $held = $cluster->state($leader)->{last_index};
$cluster->eventually('a sender that has read padding makes sure that another entry follows',
	sub { $cluster->state($leader)->{last_index} > $held });
$consumer->ping;
$inject->clear('commit_is_next');
$large->answer;
my ($kind, $position, $announced) = ('k', 0, 0);

while ($kind eq 'k' || !$position)
{
	$announced = $position if $kind eq 'k';
	($kind, $position) = unpack 'a Q>', ($consumer->receive)[1];
}
ok($announced && $position > $announced, 'no transaction begins below an earlier keepalive');
$consumer->stop;
events('get');

end_unless_extra();

# --- a command, whose changes nobody can count in advance ---

$cluster->define(
	q{CREATE TABLE many (id int); CREATE FUNCTION fill(bigint, bytea) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.many SELECT generate_series(1, 4100)'});
$cluster->client($leader)->run(
	q{SELECT raft_add_command_table('many')},
	q{SELECT raft_set_apply('fill(bigint, bytea)')},
	q{SELECT raft_propose('fill'::text)});
like(
	cdc()->notices_of(q{SELECT count(*) FROM pg_logical_slot_peek_changes('all', NULL, NULL)}),
	qr/have the same position/,
	'the consumer is warned if a command has too many changes');
my @many = about(many => events('get'));
is( RaftEvents::disorder(@many[ 0 .. 4092 ]) . ($many[-1][0] - $many[4092][0]) . ' of ' . @many,
	'0 of 4100',
	'a consumer gets all changes of a large command, and their positions do not begin again');

done_testing();
