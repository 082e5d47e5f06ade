# A member whose database has nothing but the extension gets everything from another one: tables
# with their rows, the apply function, and what it needs.  In a database that has tables of its own,
# only what belongs to the state is created.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftInjection;
use Test::More;

# Only in a group for commands only can the first members begin with different objects.
my $cluster = RaftCluster->new(commands_only => 1, nodes => [qw(a b)]);
$cluster->start_servers;
$cluster->create_state('a');
$cluster->node('a')->safe_psql(
	'postgres', q{
	CREATE ROLE clerk;
	CREATE SCHEMA tools AUTHORIZATION clerk;
	CREATE DOMAIN tools.nonempty AS bytea CHECK (length(value) > 0);
	ALTER TABLE commands ALTER command TYPE tools.nonempty;
	CREATE TABLE unnamed AS SELECT 1 AS i; CREATE INDEX ON unnamed (i);
	CREATE FUNCTION tools.double(bytea) RETURNS bytea LANGUAGE sql AS 'SELECT $1 || $1';
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql
		AS $$ BEGIN INSERT INTO public.commands VALUES ($1, tools.double($2)); END $$;
	ALTER FUNCTION apply_command(bigint, bytea) OWNER TO clerk;
	GRANT INSERT, SELECT ON commands TO clerk;
	CREATE PUBLICATION everything FOR ALL TABLES});
$cluster->node('b')->safe_psql('postgres', 'CREATE EXTENSION raft_pg; CREATE SCHEMA tools');
$cluster->start_groups;

sub error_of { my ($name, $sql) = @_; return $cluster->client($name)->query($sql)->{error} // {} }

# The first leader could be b, where no table could be named.
my $leader = $cluster->wait_leader;
if ($leader eq 'b')
{
	$cluster->node('b')->stop;
	$cluster->node('b')->start;
}
ok( $cluster->wait_until(
		'a to lead',
		sub {
			return 1                     if ($cluster->state('a')->{role} // '') eq 'leader';
			$cluster->node('b')->restart if ($cluster->state('b')->{role} // '') eq 'leader';
			return 0;
		}),
	'the node with the tables leads');
is($cluster->differences('a'), 'no answer', 'nodes without tables to compare are not taken for equal');
$cluster->value('a', q{SELECT raft_add_table('commands')});
$cluster->value('a', q{SELECT raft_set_apply('apply_command')});
ok($cluster->propose('a', "command $_"), 'it takes a command') foreach 1 .. 3;
ok( $cluster->wait_until(
		'b to miss the table',
		sub {
			($cluster->value('b', 'SELECT apply_error FROM pg_stat_raft') // '') =~
			  /table "public.commands".* does not exist/;
		}),
	'the other one waits for the table');

my $error = error_of('b', 'SELECT raft_repair()');
is( "$error->{C} $error->{M}",
	'42704 role "clerk" does not exist',
	'a role that is missing on its server');
like($error->{H}, qr/Snapshots do not include roles/, 'has to be created there');
$cluster->node('b')->safe_psql('postgres', 'CREATE ROLE clerk');

# Everybody may create objects whose definition calls a function, here for the first value of an
# aggregate.
$cluster->node('a')->safe_psql(
	'postgres', q{
	SET ROLE clerk;
	CREATE DOMAIN tools.trapped AS int CHECK (set_config('work_mem', '1MB', false) IS NOT NULL);
	CREATE FUNCTION tools.add(tools.trapped, int) RETURNS tools.trapped LANGUAGE sql AS 'SELECT $1';
	CREATE AGGREGATE tools.total(int) (sfunc = tools.add, stype = tools.trapped, initcond = '0')});
$error = error_of('b', 'SELECT raft_repair()');
like(
	"$error->{C} $error->{M}",
	qr/^42501 cannot call function set_config.* while installing/,
	'a volatile function is not called as a superuser');
$cluster->node('a')->safe_psql(
	'postgres', q{
	SET ROLE clerk;
	CREATE FUNCTION tools.trap(text) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RETURN true; END';
	ALTER DOMAIN tools.trapped DROP CONSTRAINT trapped_check;
	ALTER DOMAIN tools.trapped ADD CHECK (tools.trap(current_setting('data_directory')))});
like(
	error_of('b', 'SELECT raft_repair()')->{M},
	qr/cannot call function current_setting.* while installing/,
	'and what a stable one reads reaches no function of another role');
$cluster->node('a')->safe_psql(
	'postgres', q{
	SET ROLE clerk;
	CREATE FUNCTION tools.guess(int2, int) RETURNS boolean LANGUAGE sql AS $f$
		DO $$ BEGIN RAISE LOG 'the planner runs as %', current_user; END $$; SELECT true $f$;
	CREATE OPERATOR tools.=== (function = tools.guess, leftarg = int2, rightarg = int, restrict = eqsel);
	CREATE VIEW tools.guessed AS SELECT FROM pg_class WHERE relnatts OPERATOR(tools.===) 1;
	ALTER DOMAIN tools.trapped DROP CONSTRAINT trapped_check;
	ALTER DOMAIN tools.trapped ADD CHECK (table_to_xml('tools.guessed', true, true, '') IS NOT NULL)});
like(
	error_of('b', 'SELECT raft_repair()')->{M},
	qr/cannot call function table_to_xml.* while installing/,
	'nor does a query that it plans');
unlike(
	PostgreSQL::Test::Utils::slurp_file($cluster->node('b')->logfile),
	qr/LOG:  the planner runs as (?!clerk)/,
	'where the planner calls an operator to estimate rows, but not as a superuser');
$cluster->node('a')->safe_psql('postgres', 'DROP AGGREGATE tools.total(int)');

# A session on the source can lock a table that nobody has named, and the source can fall silent.
# The applier stands still meanwhile, so the snapshot worker waits for neither longer than
# raft_pg.snapshot_timeout.
sub set_timeout
{
	my ($value) = @_;
	$cluster->node('b')->safe_psql('postgres', $_)
	  foreach "ALTER SYSTEM SET raft_pg.snapshot_timeout = '$value'", 'SELECT pg_reload_conf()';
	return $cluster->wait_until(
		'the setting',
		sub {
			($cluster->client('b')->query('SHOW raft_pg.snapshot_timeout')->{rows}[0][0] // '') eq
			  $value;
		});
}

set_timeout('8s');
my $locking = $cluster->client('a');
$locking->query($_) foreach 'BEGIN', 'LOCK TABLE unnamed';
$error = error_of('b', 'SELECT raft_repair()');
is($error->{C}, '55P03', 'it does not wait for a lock for ever');
my $stop = RaftInjection->new($cluster, 'b');
$stop->set('snapshot_begun', 'wait');
my $repairing = $cluster->client('b');
$repairing->send_query('SELECT raft_repair()');
$stop->wait_reached('snapshot_begun');
my $silent = $cluster->node('a')->{_pid};    # the postmaster, to which pg_dump connects
kill 'STOP', $silent;
$stop->clear('snapshot_begun');
is( $repairing->answer->{error}{M},
	'pg_dump has written nothing for 8000 ms',
	'nor for a source that is silent');
kill 'CONT', $silent;
$locking->close;
set_timeout('1min');

$error = error_of('b', 'SELECT raft_repair()');
is($error->{M}, undef, 'then it gets a snapshot, although one of the schemas was there');
is($cluster->value('b', q{SELECT nspowner::regrole FROM pg_namespace WHERE nspname = 'tools'}),
	'clerk', 'which belongs to the same role now');
ok($cluster->wait_same_state,          'and holds the same');
ok($cluster->propose('a', 'one more'), 'another command');
ok($cluster->wait_same_state,          'is applied on both nodes, by the same function');
is( $cluster->value(
		'b', q{SELECT convert_from(command, 'UTF8') FROM commands ORDER BY index DESC LIMIT 1}),
	'one moreone more',
	'and what it calls');
is($cluster->value('b', 'SELECT count(*) FROM unnamed'),
	0, 'a table that is not named is there, without rows');

# --- a database with something of its own ---

$cluster->node('b')
  ->safe_psql('postgres',
	q{DROP FUNCTION apply_command, tools.double; DROP TABLE commands, unnamed});
$error = error_of('b', 'SELECT raft_repair()');
is($error->{M}, undef, 'what is missing is created again, with the domain that is there');
$cluster->node('b')
  ->safe_psql('postgres',
	q{CREATE FUNCTION tools.double(bytea) RETURNS bytea LANGUAGE sql AS 'SELECT $1 || $1'});
is($cluster->value('b', q{SELECT to_regclass('unnamed')}), undef, 'and nothing else');
ok($cluster->propose('a', 'the last'), 'a command');
ok($cluster->wait_same_state,          'is applied by the function, which was missing as well');

done_testing();
