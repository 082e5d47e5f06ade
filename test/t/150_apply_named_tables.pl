# Commands write the tables that raft_add_command_table() has named, on every node alike.  DDL on
# such a table or on the apply function has the same effect on all nodes, and stops no COMMIT.
#
# Not the README's set-up, because it tests the plain Raft interface: commands, in a group from
# raft_start().

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(reuse_sessions => 1);
my $leader  = $cluster->start;

$cluster->define(
	q{CREATE TABLE audit (index bigint);
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO public.commands VALUES ($1, $2);
		IF $2 LIKE 'audited%' THEN
			INSERT INTO public.audit VALUES ($1);
		END IF;
	END $$});

# --- not named ---

sub async
{
	my ($command) = @_;
	return $cluster->value($leader, "SELECT index FROM raft_propose_async('$command'::text)");
}

async($_ % 5 ? "command $_" : "audited $_") foreach 1 .. 100;
ok($cluster->propose($leader, 'the last of them'),
	'commands write a table that is named, some of them another one');
ok($cluster->wait_same_state, 'all nodes agree on which commands have failed');
my %failures = map {
	$cluster->value(
		$_,
		q{SELECT concat_ws(' ', count(*), min(sqlstate), max(sqlstate), count(DISTINCT message),
		min(message)) FROM raft.failures}
	) => 1
} $cluster->names;
is( join(' | ', keys %failures),
	'20 55R01 55R01 1 a command cannot write table "public.audit", which raft_add_command_table() has not named',
	'a command fails on every node if it writes a table that is not reserved for commands');

# --- named ---

ok($cluster->add_command_table('audit'), 'the table is named');
my $behind = async('audited behind it');
$cluster->wait_applied($behind, $cluster->names);
is($cluster->value($_, 'SELECT index FROM audit'), $behind, "commands write the named table on $_")
  foreach $cluster->names;

# --- DDL on the apply function ---

my ($follower) = $cluster->others($leader);
my %points     = map { $_ => RaftInjection->new($cluster, $_) } $leader, $follower;
my $admin      = $cluster->client($leader);

$cluster->define(
	q{CREATE ROLE app LOGIN; CREATE ROLE nobody;
	CREATE TABLE orders (); GRANT INSERT ON orders TO PUBLIC});
my $app = $cluster->client($leader, user => 'app');

sub code_of { my ($answer) = @_; return $answer->{lost} ? 'lost' : $answer->{error}{C} // 'ok'; }
sub order   { return code_of($app->query('INSERT INTO orders DEFAULT VALUES')); }

sub create_machine
{
	$cluster->define(
		q{DROP SCHEMA IF EXISTS machine, moved CASCADE; GRANT INSERT ON audit TO app;
		CREATE SCHEMA machine AUTHORIZATION app;
		CREATE FUNCTION machine.step(bigint, bytea) RETURNS void LANGUAGE sql
			AS 'INSERT INTO public.audit VALUES ($1)';
		ALTER FUNCTION machine.step OWNER TO app});
	return;
}

# Proposes a command, and returns its result on each node.
sub results
{
	my $index = async('step');

	$cluster->wait_applied($index, $cluster->names) or die 'a command is not applied';
	return join ' ', map {
		$cluster->value($_,
			"SELECT coalesce(min(sqlstate), 'ok') FROM raft.failures WHERE index = $index")
	} $cluster->names;
}

create_machine();
$admin->query(q{SELECT raft_set_apply('machine.step')});

# The session is held after its DDL has become visible, and before it invalidates any cache.
my $drop = 'DROP FUNCTION machine.step';
foreach my $case (
	[ 'REVOKE INSERT ON audit FROM app',                                         '42501' ],
	[ 'ALTER FUNCTION machine.step OWNER TO nobody',                             '42501' ],
	[ 'REVOKE ALL ON FUNCTION machine.step FROM PUBLIC, app',                    'ok' ],
	[ $drop,                                                                     '42883' ],
	[ 'DROP SCHEMA machine CASCADE',                                             '3F000' ],
	[ 'DROP OWNED BY app',                                                       '3F000' ],
	[ 'ALTER FUNCTION machine.step RENAME TO other',                             '42883' ],
	[ 'CREATE SCHEMA moved; ALTER FUNCTION machine.step SET SCHEMA moved',       '42883' ],
	[ 'ALTER SCHEMA machine RENAME TO moved',                                    '3F000' ],
	[ "$drop; CREATE FUNCTION machine.step(bigint, text) RETURNS int RETURN 1",  '42883' ],
	[ "$drop; CREATE FUNCTION machine.step(bigint, bytea) RETURNS int RETURN 1", 'ok' ],
	[ "$drop; CREATE PROCEDURE machine.step(bigint, bytea) LANGUAGE sql AS ''",  '42883' ],
	[   "$drop; CREATE FUNCTION machine.add(int, bigint, bytea) RETURNS int RETURN 1; "
		  . 'CREATE AGGREGATE machine.step(bigint, bytea) (sfunc = machine.add, stype = int)',
		'42809' ])
{
	my ($ddl, $code) = @$case;

	is(results(), 'ok ok ok', "commands reach the function that was created before: $ddl");
	$points{$leader}->set('order_finished', 'wait');
	$admin->send_query($ddl);
	$points{$leader}->wait_reached('order_finished');
	is(results(), "$code $code $code", 'all nodes give a command after DDL the same result')
	  or diag($ddl);
	$points{$leader}->clear('order_finished');
	$admin->answer;
	is(order(), 'ok', "transactions commit after that command: $ddl");
	create_machine();
}

# --- a COMMIT behind a command that does not end ---

$admin->query('BEGIN; LOCK audit');
async('blocked');
my $answer =
  $app->query(q{SET LOCAL raft_pg.wait_timeout = '1s'; INSERT INTO orders DEFAULT VALUES});
is(RaftClient::ended_with($answer),
	'08007', 'a COMMIT behind a command ends its session after raft_pg.wait_timeout');
$app = $cluster->client($leader, user => 'app');
$admin->query('ROLLBACK');
is(order(), 'ok', 'transactions commit again once that command is applied');

# --- DDL that a follower has not applied when it names the object ---

foreach my $case (
	[ $drop,                           q{raft_set_apply('machine.step')}, 'ok' ],
	[ 'DROP TABLE late',               q{raft_add_command_table('late')}, '42P01' ],
	[ 'ALTER TABLE late SET UNLOGGED', q{raft_add_command_table('late')}, '42809' ])
{
	my ($ddl, $call, $code) = @$case;
	my $client = $cluster->client($follower);

	$cluster->define('CREATE TABLE IF NOT EXISTS late ()');
	$points{$follower}->set('applied', 'wait');
	order();
	$points{$follower}->wait_reached('applied');
	$admin->query($ddl);
	my $last = $cluster->value($leader, 'SELECT max(index) FROM raft.log');
	$client->send_query("SELECT $call");
	$cluster->wait_applied($last + 1, $leader) or die "$call is not applied";
	$points{$follower}->clear('applied');
	is(code_of($client->answer), $code, "$call has a result after a concurrent $ddl");
	is(results(), '42883 42883 42883',  "all nodes decide commands after $call and $ddl");
	is(order(),   'ok',                 "transactions commit after $call and $ddl");
}
is($cluster->value($leader, 'SELECT bool_and(equal) FROM raft_verify()'),
	't', 'no DDL has made the nodes differ');

done_testing();
