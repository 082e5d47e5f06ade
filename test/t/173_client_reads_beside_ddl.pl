# A linearizable read on a follower that has yet to apply DDL does not hold up the applier, and sees
# the new definitions with the new rows, however it is sent.  Or else it fails with 40001.

use strict;
use warnings;

use RaftDatabases;
use Test::More;

# The leader must not change, and the applier must wait for the reader that holds it back.
my $cluster = RaftDatabases->new(
	settings => { 'raft_pg.election_timeout' => '5s', 'raft_pg.max_apply_delay' => -1 });
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

$cluster->define(
	q{CREATE ROLE app LOGIN;
	ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO app;
	CREATE TABLE gate ();
	CREATE TABLE event (day int) PARTITION BY LIST (day);
	CREATE TABLE event_1 PARTITION OF event FOR VALUES IN (1);
	CREATE TABLE event_2 (day int);
	CREATE TABLE item AS SELECT 1 AS id;
	CREATE VIEW report AS SELECT day FROM event;
	CREATE FUNCTION factor() RETURNS int IMMUTABLE RETURN 1;
	CREATE FUNCTION total() RETURNS bigint STABLE LANGUAGE plpgsql
		AS 'BEGIN RETURN (SELECT sum(day) * factor() FROM report); END';
	CREATE PROCEDURE echo(INOUT n bigint) LANGUAGE plpgsql AS 'BEGIN END'});
my $owner = $cluster->client($leader);
my $gate  = $cluster->client($follower);

sub reader
{
	return $cluster->client(
		$follower,
		user    => 'app',
		options => '-c raft_pg.linearizable_reads=on');
}

# These return messages of the protocol.
sub message { return $_[0] . pack('N', 4 + length $_[1]) . $_[1]; }
sub simple  { return message('Q', "$_[0]\0"); }
sub parse   { return message('P', pack('Z* Z* n', @_,    0)); }
sub execute { return message('E', pack('Z* N',    $_[0], 0)); }
sub sync    { return message('S', ''); }

sub bind_portal
{
	my ($portal, $statement, @values) = @_;
	return message('B', pack('Z* Z* n n/(N/a*)', $portal, $statement, 0, @values) . "\0\0");
}

sub prepared { return bind_portal('', @_) . message('D', "P\0") . execute('') . sync(); }
sub extended { my ($sql, @values) = @_; return parse('', $sql) . prepared('', @values); }

# Returns the SQLSTATE of an answer, or else its last row.
sub outcome
{
	my ($client) = @_;
	my $outcome = '';

	while (my ($type, $body) = $client->receive)
	{
		return $outcome if $type eq 'Z';
		$outcome = "@{RaftClient::parse_row($body)}"   if $type eq 'D';
		$outcome = $body =~ s/\n//r                    if $type eq 'd';
		$outcome = RaftClient::parse_error($body)->{C} if $type eq 'E';
	}
	return 'lost';
}

# Commits DDL that the follower applies only when all these reads wait for it, and returns their
# outcomes.  A read is a client and its messages.
sub beside
{
	my ($ddl, @reads) = @_;

	$gate->run('SELECT raft_barrier()', 'BEGIN', 'TABLE gate');
	$owner->run('TRUNCATE gate', $ddl);
	$_->[0]->send_raw($_->[1]) foreach @reads;
	$cluster->wait_until(
		'all reads wait',
		sub {
			@reads == $cluster->value(
				$follower, q{SELECT count(*) FROM pg_stat_raft_sessions
				JOIN pg_stat_activity a USING (pid) WHERE waiting_for = 'applier' AND a.usename = 'app'});
		}) or die 'a read does not wait';
	$gate->run('COMMIT');
	return map { outcome($_->[0]) } @reads;
}

# --- each way to read, beside each kind of DDL ---

my $sum   = 'SELECT sum(day) * factor() FROM report';
my %forms = (
	'a simple query'           => simple($sum),
	'a query among statements' => simple("BEGIN; SET LOCAL jit = off; SAVEPOINT s; $sum; COMMIT"),
	'a query with a parameter' => extended("$sum WHERE day > \$1", 0),
	'a cached plan'            => prepared('cached'),
	'Bind after PREPARE'       => prepared('named'),
	'EXECUTE'                  => simple('EXECUTE named'),
	'EXECUTE with Describe'    => extended('EXECUTE named'),
	'COPY'                     => simple("COPY ($sum) TO STDOUT"),
	'a cursor'                 => simple("DECLARE c CURSOR FOR $sum; FETCH c"),
	'a function'               => simple('SELECT total()'),
	'CALL'                     => simple('CALL echo(total())'),
	'CALL in a block'          => simple('BEGIN; CALL echo(total()); COMMIT'),
	'DO'                       =>
	  simple(q{DO 'BEGIN PERFORM set_config(''my.sum'', total()::text, true); END'; SHOW my.sum}));
my @forms = sort keys %forms;
my @reads = map { [ reader(), $forms{$_} ] } @forms;

foreach my $read (@reads)
{
	$read->[0]->send_raw(parse('cached', $sum) . simple("PREPARE named AS $sum") . $read->[1]);
	$read->[0]->answer foreach 1, 2;
}
foreach my $case (
	[   'a new partition',
		3,
		'ALTER TABLE event ATTACH PARTITION event_2 FOR VALUES IN (2); INSERT INTO event VALUES (1), (2)'
	],
	[   'a replaced function',
		6, 'CREATE OR REPLACE FUNCTION factor() RETURNS int IMMUTABLE RETURN 2' ],
	[   'the rows after ADD COLUMN',
		8, 'ALTER TABLE event ADD note text; INSERT INTO event VALUES (1)' ],
	[   'the rows after TRUNCATE',
		600, 'TRUNCATE event; INSERT INTO event SELECT 1 + i % 2 FROM generate_series(1, 200) i' ],
	[   'a view that was dropped and created',
		1200,
		'DROP VIEW report; CREATE VIEW report WITH (security_invoker) AS SELECT 2 * day AS day FROM event'
	],
	[   'a new policy',
		400,
		'ALTER TABLE event ENABLE ROW LEVEL SECURITY; CREATE POLICY first ON event USING (day = 1)'
	],
	[ 'a revoked privilege', '42501', 'REVOKE ALL ON report FROM app' ])
{
	my ($name, $expected, $ddl) = @$case;
	my %got;

	@got{@forms} = beside($ddl, @reads);
	is_deeply(
		\%got,
		{ map { $_ => $expected } @forms },
		"each form of a linearizable read sees $name");
}
$_->[0]->close foreach @reads;

# --- reads that cannot continue ---

my @cases = (
	[ 'a simple SELECT * returns a new column',          '1 2', simple('TABLE item') ],
	[ 'a prepared statement whose columns change fails', 40001, extended('TABLE item') ],
	[   'a read fails if the applier needs the lock of an earlier statement', 40001,
		simple('SELECT'),                                                     'BEGIN; TABLE item' ],
	[   'a read does not release the lock of LOCK TABLE', 40001,
		simple('TABLE item'),                             'BEGIN; LOCK item IN ACCESS SHARE MODE' ],
	[   'a read does not release the locks of another portal',
		40001,
		parse('', 'EXPLAIN TABLE item') . bind_portal('other', '') . extended('SELECT id FROM item')
	],
	[   'raft_barrier() fails if the applier needs a lock of its transaction',
		40001,
		simple('SELECT raft_barrier()'),
		'SET raft_pg.linearizable_reads = off; BEGIN; TABLE item' ],
	[   'a later statement whose locks are not needed sees new definitions', 3,
		simple('SELECT factor()'),                                           'BEGIN; TABLE event' ],
	[   'a portal that was bound before DDL, and runs after another read, sees new definitions',
		3,
		parse('', 'CALL echo(renamed())')
		  . bind_portal('early', '')
		  . parse('', 'SELECT')
		  . bind_portal('', '')
		  . execute('early')
		  . sync() ]);

$cluster->define(
	'CREATE FUNCTION renamed() RETURNS int RETURN 0; GRANT EXECUTE ON FUNCTION raft_barrier TO app'
);
@reads = map { [ reader(), $_->[2] ] } @cases;
$reads[$_][0]->run($cases[$_][3] // 'SELECT') foreach keys @cases;
my @got = beside(
	'ALTER TABLE item ADD size int DEFAULT 2; CREATE OR REPLACE FUNCTION factor() RETURNS int IMMUTABLE RETURN 3;
	ALTER FUNCTION renamed RENAME TO old; CREATE FUNCTION renamed() RETURNS int RETURN 3', @reads);
is($got[$_], $cases[$_][1], $cases[$_][0]) foreach keys @cases;
$_->[0]->close foreach @reads;

# --- writes on the leader ---

$owner->run('SET raft_pg.linearizable_reads = on');
is($owner->value('ALTER TABLE item DROP size; INSERT INTO item VALUES (2) RETURNING *'),
	2, 'a write that is planned again returns its row');
is( $owner->run(
		'CREATE TABLE audit (id int)',
		'CREATE RULE audit AS ON INSERT TO item DO ALSO INSERT INTO audit VALUES (new.id)',
		'INSERT INTO item VALUES (3)',
		'SELECT sum(id) FROM audit'),
	3,
	'a write with a rule does not fail for earlier DDL');

$owner->run('SET plan_cache_mode = force_generic_plan',
	q{CREATE TABLE person AS SELECT 'Ann'::varchar(9) AS name});
$owner->send_raw(extended(q{SELECT CASE WHEN $1 THEN name ELSE '?' END FROM person}, 't'));
is(outcome($owner), 'Ann',
	"a read does not fail because its new plan knows more about a column's length");

done_testing();
