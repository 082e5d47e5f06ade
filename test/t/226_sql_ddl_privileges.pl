# DDL that depends on its session, on who is connected and on the settings, has the same result on
# all nodes.  Its user gains nothing, although a superuser's process stores it on the followers.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftDefinitions;
use RaftDump;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my @names   = $cluster->names;

sub run { return RaftDefinitions::execute($cluster, $leader, @_) }

sub by_bob { return run('SET SESSION AUTHORIZATION bob', @_) }

sub same
{
	my ($what) = @_;

	foreach my $name (grep { $_ ne $leader } @names)
	{
		ok($cluster->wait_same_state($leader, $name), "$what: $name has applied everything")
		  or diag($cluster->value($name, 'SELECT reason FROM raft_state()'));
		is(RaftDump::difference($cluster, $leader, $name, 'app'), '', "$what: the same on $name");
	}
	return;
}

is( run('CREATE ROLE bob; CREATE ROLE clerk; GRANT clerk TO bob',
		'CREATE SCHEMA app',
		'GRANT ALL ON SCHEMA app TO bob, clerk'),
	'',
	'bob can define something');

# The check of a domain is a function of bob's.  It is called when a constant is parsed.
my $escape =
  q{EXECUTE 'RESET ROLE'; IF (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN EXECUTE 'ALTER ROLE bob SUPERUSER'; END IF;};
my $evil = 'CREATE OR REPLACE FUNCTION evil(int) RETURNS bool LANGUAGE plpgsql AS';
is( by_bob(
		"$evil \$\$ BEGIN BEGIN $escape EXCEPTION WHEN OTHERS THEN NULL; END; RETURN true; END \$\$",
		'CREATE DOMAIN d AS int CHECK (evil(VALUE))',
		q{CREATE FUNCTION g(a d[] DEFAULT '{1}') RETURNS int LANGUAGE sql AS 'SELECT 1'},
		q{CREATE TABLE t (id int PRIMARY KEY, a d[] DEFAULT '{1}')}),
	'',
	'bob defines a function whose default calls another one');
same('a function called while another one is defined');
is($cluster->value($_, q{SELECT rolsuper FROM pg_roles WHERE rolname = 'bob'}),
	'f', "bob is no superuser on $_")
  foreach @names;
is(by_bob("$evil \$\$ BEGIN $escape RETURN true; END \$\$"),
	'', 'a function that needs to change the role');
is(by_bob($_), '', 'a role can do this as on one server: ' . substr($_, 0, 15))
  foreach q{CREATE FUNCTION h(a d[] DEFAULT '{1}') RETURNS int LANGUAGE sql AS 'SELECT 1'},
  q{CREATE TABLE u (id int PRIMARY KEY, a d[] DEFAULT '{1}')};

my $function = 'CREATE FUNCTION f() RETURNS int LANGUAGE sql';

sub everywhere
{
	my ($query) = @_;
	my %values;

	$cluster->catch_up;
	$values{ $cluster->value($_, $query) } = 1 foreach @names;
	return join ' or ', sort keys %values;
}

my $settings = q{SELECT proconfig FROM pg_proc WHERE proname = 'f'};
foreach (
	[ "$function SET role = clerk AS 'SELECT 1'", '{role=clerk}' ],
	[ 'ALTER FUNCTION f RESET role',              '' ],
	[ 'ALTER FUNCTION f SET role = clerk',        '{role=clerk}' ],
	[   "DROP FUNCTION f; $function SET SESSION AUTHORIZATION bob AS 'SELECT 1'",
		'{session_authorization=bob}' ])
{
	is(by_bob($_->[0]) . everywhere($settings), $_->[1], "on all nodes: $_->[0]");
}
by_bob('DROP FUNCTION f');

# who is connected
is(by_bob('CREATE TABLE listed (who name) PARTITION BY LIST (who)'), '', 'a partitioned table');
is(by_bob($_), '', "an ordinary role may execute $_")
  foreach 'ALTER TABLE t OWNER TO SESSION_USER', 'ALTER FUNCTION evil OWNER TO SESSION_USER',
  'REASSIGN OWNED BY SESSION_USER TO clerk',
  'REASSIGN OWNED BY clerk TO SESSION_USER',
  'GRANT SELECT ON t TO SESSION_USER', 'REVOKE SELECT ON t FROM SESSION_USER',
  'CREATE POLICY p ON t TO SESSION_USER',
  'ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO SESSION_USER',
  'ALTER DEFAULT PRIVILEGES FOR ROLE SESSION_USER IN SCHEMA app GRANT SELECT ON TABLES TO clerk';
same('SESSION_USER');
is( run('CREATE ROLE brief; CREATE TABLE briefs (); ALTER TABLE briefs OWNER TO brief',
		'SET SESSION AUTHORIZATION brief',
		'DROP OWNED BY SESSION_USER')
	  . everywhere(q{SELECT to_regclass('app.briefs') IS NULL}),
	't',
	'DROP OWNED BY SESSION_USER drops the same on all nodes');
is( by_bob(
		q{CREATE TABLE of_session PARTITION OF listed FOR VALUES IN
			(SESSION_USER || '1', pg_catalog.session_user() || '2', pg_backend_pid()::text::name)}),
	'',
	'a bound can depend on the session');
is( by_bob(
		'CREATE TABLE l PARTITION OF listed FOR VALUES IN (CURRENT_USER)',
		'ALTER TABLE t OWNER TO CURRENT_USER',
		'INSERT INTO t VALUES (1, NULL)',
		'ALTER TABLE t ADD who name DEFAULT SESSION_USER'),
	'',
	'CURRENT_USER can be used, and SESSION_USER as a default');
same('roles');
is(run('ALTER TABLE t OWNER TO SESSION_USER'),
	'', 'SESSION_USER can be used by the user whom all nodes have');
same('the first superuser');

# settings
is( run("SET work_mem = '7MB'; SET search_path = app, missing",
		"$function SET session_replication_role FROM CURRENT AS 'SELECT 1'",
		'ALTER FUNCTION f SET work_mem FROM CURRENT SET search_path FROM CURRENT')
	  . everywhere($settings),
	'{session_replication_role=origin,work_mem=7MB,"search_path=app, missing"}',
	"FROM CURRENT takes the values of the leader's session");
run('DROP FUNCTION f');
is( run("SET datestyle = 'SQL, DMY'",
		"$function SET search_path FROM CURRENT SET datestyle FROM CURRENT SET work_mem = '1MB' AS 'SELECT 1'"
	),
	'',
	'several settings, and a value');
same('settings');

done_testing();
