# Nodes start from settings: empty servers bootstrap a group, replace their former selves and join as
# further members.  What must not start says why, and starts when the mistake is corrected.  A server
# with data is adopted.
#
# Not the README's set-up, because it begins with wrong settings, and a list of databases.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftExtra;
use RaftListed;
use RaftShorthand qw(run log_of);
use Test::More;

my $cluster = RaftListed->new(spares => ['d']);
my @abc     = qw(a b c);

sub rows { return $cluster->value($_[0], 'SELECT count(*) FROM item'); }

# --- bad settings ---

$cluster->configure(['a'], members => '');
$cluster->start_again('a');
ok( $cluster->wait_logged('a', qr/WARNING: +no Raft node starts unless .* are all set/),
	'the server warns if one of the settings for starting a node is missing');
foreach my $case (
	[ 'b=x, c=y',        qr/node "a" is not in the members/ ],
	[ 'a=x, a=y',        qr/node "a" is named twice/ ],
	[ 'a=x, b=x:5432',   qr/nodes "a" and "b" lead to the same database/ ],
	[ 'a=x, b=',         qr/item "b=" of "raft_pg.members" is not \[name=\]host\[:port\]/ ],
	[ 'a=x, b=[::1:543', qr/invalid connection string of Raft node "b"/ ])
{
	$cluster->configure(['a'], members => $case->[0]);
	ok($cluster->wait_logged('a', qr/cannot start yet: .*$case->[1]/),
		"the members '$case->[0]' are refused");
}
like(
	($cluster->node('a')->psql('postgres', q{ALTER SYSTEM SET raft_pg.members = 'a b'}))[2],
	qr/Separate the items by commas/,
	'a value of raft_pg.members that is no list is refused');
$cluster->configure(['a'], members => $cluster->list(@abc), member_options => 'password=x');
ok( $cluster->wait_logged('a', qr/cannot start yet: .* contains a password/),
	'a password in raft_pg.members keeps the node from starting');
is(run('a', q{SELECT count(*) FROM pg_roles WHERE rolname = 'raft'}, 'postgres'),
	0, "a server with invalid settings does not create the members' role");

# Tries to log in to a server as another member does, and returns the error.
sub member_login
{
	my ($name) = @_;
	my $conninfo =
	  "host=127.0.0.1 dbname=app user=raft password=guess application_name='raft_pg: b -> a'";
	return (run_command([ qw(psql -Xw -p), $cluster->node($name)->port, $conninfo ]))[1];
}
$cluster->configure(['a'], member_options => 'user=raft', members => 'b=x');
$cluster->becomes(['a'], 'SHOW raft_pg.members', 'b=x', 'the server still cannot create the role');
like(
	member_login('a'),
	qr/has not created role "raft" yet/,
	'a member that calls early learns why it is refused');
unlike(
	log_of('a'),
	qr/FATAL: .*"raft"/,
	'a member that calls early is not logged as a failed login');
is($cluster->node('a')->psql('postgres', 'CREATE DATABASE plain'), 0, 'template1 can be copied');

# --- bootstrapping, after mistakes in the password file and the list ---

RaftListed::write_password_file(mode => 0640);
$cluster->configure(['a'], members => $cluster->list(@abc));
ok( $cluster->waits('a', qr/no password supplied/),
	'a password file that others can read is ignored');
RaftListed::write_password_file(password => 'wrong');
ok($cluster->waits('a', qr/^waiting for node "b"/),
	"once its mode is right, the members' role gets the password");
member_login('a');
ok($cluster->wait_logged('a', qr/FATAL: +password authentication failed/),
	'a wrong password of a member is logged');
RaftListed::write_password_file();
$cluster->configure(['c'], members => $cluster->list(qw(a b c d)));
$cluster->start_again('b');
ok($cluster->waits($_, qr/^waiting for node "c", which cannot be reached: .*refused/),
	"$_ waits for the third server")
  foreach qw(a b);
is(run('a', 'SHOW transaction_read_only'),
	'on', 'a server that waits for the other initial members is read-only');
$cluster->start_again('c');
ok( $cluster->waits('a', qr/node "c", which has another "raft_pg.node" or other "raft_pg.members"/),
	'an initial member waits while another has different members');
is(scalar(() = log_of('a') =~ /cannot start yet: waiting for node "c", which has another/g),
	1, 'a reason is logged once');
$cluster->configure(['c'], members => $cluster->list(qw(c b a)));
ok($cluster->wait_members(@abc),
	'three empty servers bootstrap a group, in whatever order they list the members');

# A follower gives a client's failed login the same SQLSTATE as a member's early call.
my ($target) = $cluster->others($cluster->wait_leader);
my $logged = length log_of($target);

member_login($target);
like(
	substr(log_of($target), $logged),
	qr/FATAL: +password authentication failed/,
	'a follower logs the wrong password of somebody who poses as a member');
is(run('b', q{SELECT rolsuper, rolpassword ~ '^SCRAM' FROM pg_authid WHERE rolname = 'raft'}),
	'f|t', "the members' role has a password, and is no superuser");
unlike(log_of('a'), qr/s secret/, 'the password is not logged');
$cluster->becomes(\@abc,
	q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'raft_pg starter'},
	0, 'the starters end');

# --- leaving on purpose, while the database has no objects ---

$cluster->make_leader('a');
run('c', 'SELECT raft_leave()');
$cluster->node('c')->restart;
ok($cluster->wait_logged('c', qr/database "app" has left its group/),
	'a node that has left stays out');
is(run('c', q{SELECT count(*) FROM pg_extension WHERE extname = 'raft_pg'}),
	0, 'a node that has left has no extension');
is(run('c', 'SELECT count(*) FROM pg_shseclabel'),
	0, 'a node that has left keeps no security label');
run('c', 'DROP DATABASE app (FORCE); SELECT pg_reload_conf()', 'postgres');
ok($cluster->wait_members(@abc), 'a node that has left joins again once its database is dropped');
$cluster->define('CREATE TABLE item AS SELECT generate_series(1, 10) AS id');

# --- a second server with a member's name ---

my $id = $cluster->id('c');
$cluster->configure(['d'], node => 'c');
$cluster->start_again('d');
ok($cluster->waits('d', qr/^node "c" is running on another server/),
	'a second server with the name of a member waits');
$cluster->halt('c');
ok( $cluster->waits('d', qr/^could not connect from the leader to node "c"/),
	'a second server with the name of a member also waits while that member is down');
$cluster->start_again('c');
ok( $cluster->wait_members(@abc) && $cluster->id('c') == $id,
	'a member keeps its id although a second server has its name');

# --- a fourth node ---

$cluster->configure(['d'], node => 'd', members => $cluster->list(qw(a b c d)));
ok($cluster->waits('d', qr/^node "d" is not in "raft_pg.members" of the leader/),
	'the leader admits no name that it does not know');
my $by_hand = "SELECT raft_join('d', '" . $cluster->node('a')->connstr('app') =~ s/'/''/gr . "')";
like(
	($cluster->node('d')->psql('app', $by_hand))[2],
	qr/is not in "raft_pg.members"/,
	'the leader admits no unlisted name, not even from a superuser');
$cluster->configure(\@abc, members => $cluster->list(qw(a b c d)));
ok($cluster->wait_members(qw(a b c d)), 'a fourth node joins after a reload');
is(rows('d'), 10, 'a fourth node gets the rows');

# --- who may call what a starter calls ---

$cluster->on_leader(
	q{CREATE ROLE plain LOGIN; CREATE ROLE copier LOGIN REPLICATION;
	CREATE ROLE reader LOGIN BYPASSRLS IN ROLE pg_read_all_data});
my $leader     = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);
my $admit      = qq{admit_known('$follower', 'voter', '', '', '', 0, '', NULL)};
foreach my $role (qw(plain copier reader))
{
	is($cluster->client($leader, user => $role)->query("SELECT raft.$_")->{error}{C},
		'42501', 'a role that does not have a privilege of the members is refused')
	  or diag("$role: $_")
	  foreach q{node_status('a')}, $admit;
}
like(
	$cluster->client($leader, user => 'raft')->query("SELECT raft.$admit")->{error}{M},
	qr/is running on another server/,
	"the members' role cannot have a running member replaced");

end_unless_extra();

# --- a learner is replaced by a learner; a removed node stays out ---

$cluster->on_leader(q{SELECT raft_alter_node('d', kind => 'learner')});
$id = $cluster->id('d');
$cluster->empty('d');
$cluster->start_again('d');
$cluster->becomes(['d'], 'SELECT count(*) FROM item', 10, 'an emptied learner comes back');
$cluster->becomes(
	['a'],      qq{SELECT concat(kind, change, node_id > $id) FROM raft.members WHERE node = 'd'},
	'learnert', 'an emptied learner comes back as a learner with a new id');
$cluster->on_leader(q{SELECT raft_remove_node('d')});
$cluster->becomes(['d'], 'SELECT state FROM raft_state()',
	'removed', 'a learner that is no longer listed is removed');
$cluster->node('d')->restart;
ok($cluster->wait_members(@abc), 'a restart does not bring a removed learner back');
is($cluster->state('d')->{state},
	'removed', 'a removed learner stays removed although it is listed');

# --- a database with objects ---

run('d', 'SELECT raft_leave()');
$cluster->configure(['d'], node => '', databases => '');
run('d', 'DROP DATABASE app (FORCE); DROP ROLE raft', 'postgres');
my $provider =
	$cluster->node('d')->pg_version >= 17 ? q{LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C'}
  : check_pg_config('#define USE_ICU 1')  ? q{LOCALE_PROVIDER icu ICU_LOCALE 'sv'}
  :                                         '';
run('d', "CREATE DATABASE app TEMPLATE template0 ENCODING LATIN1 LOCALE 'C' $provider", 'postgres');
run('d', q{CREATE TABLE item AS SELECT 1 AS id; GRANT ALL ON item TO plain;
	REVOKE CONNECT ON DATABASE app FROM PUBLIC; GRANT CONNECT ON DATABASE app TO plain;
	REVOKE EXECUTE ON FUNCTION current_database FROM PUBLIC});
$cluster->configure(['d'], node => 'd', databases => 'app');
ok( $cluster->wait_logged('d', qr/does not start from settings, because database "app" has table/),
	'a database with objects does not join');
is(rows('d'), 1, 'a database with objects that does not join keeps them');
is(run('d', q{SELECT count(*) FROM pg_extension WHERE extname = 'raft_pg'}),
	0, 'a database with objects that does not join gets no extension');

run('d', 'CREATE EXTENSION raft_pg');
is($cluster->client('d')->query('SELECT raft_start()')->{error}{C},
	'55R05', 'raft_start() begins no group beside that of the listed members');

# --- adoption, with a wrong password and a wrong address at first ---

$cluster->empty(@abc);
$cluster->configure([qw(a b)], members => $cluster->list(qw(a b d)));
$cluster->configure(['d'],     members => $cluster->list(qw(a b)) . ', d=127.0.0.1:1');
$cluster->start_again('a');
ok($cluster->waits('a', qr/^waiting for node "b"/), 'an empty server waits for the one with data');
like(
	($cluster->node('d')->psql('app', q{SELECT raft_start('a')}))[2],
	qr/this server is not node "a"/,
	'a server is not adopted under the name of another');
$cluster->halt('a');
RaftListed::write_password_file(password => 'wrong');
like(
	($cluster->node('d')->psql('app', 'SELECT raft_start()'))[2],
	qr/ERROR: +could not ask node "a"/,
	'raft_start() begins no group while it cannot ask a listed server');
$cluster->configure(['d'], members => 'd=127.0.0.1:1');
$cluster->becomes(['d'], 'SHOW raft_pg.members', 'd=127.0.0.1:1', 'the others are left out');
run('d', 'SELECT raft_start()');
is($cluster->value('d', 'INSERT INTO item VALUES (2) RETURNING id', user => 'plain'),
	2, 'an adopted database takes writes before any other server has joined');
RaftListed::write_password_file();
$cluster->configure(['d'], members => $cluster->list(qw(a b d)));
$cluster->start_again(qw(a b));
ok($cluster->wait_members(qw(a b d)), 'the listed servers join once the mistakes are corrected');
is(rows('a'), 2, 'the listed servers get the rows of an adopted database');

my $locale = q{SELECT to_jsonb(d) - '{oid, datfrozenxid, datminmxid, datacl}'::text[]
	FROM pg_database d WHERE datname = 'app'};
my $adopted = run('d', $locale);
$cluster->empty('d');
$cluster->start_again('d');
ok($cluster->wait_members(qw(a b d)) && rows('d') == 2, 'an empty server replaces the adopted one');
is(run($_, $locale), $adopted, "$_ has the encoding and locale of the adopted database")
  foreach qw(a d);

# --- an initial member whose list is corrected to a list of one, which grows ---

$cluster->empty(qw(a b d));
$cluster->start_again('a');
$cluster->waits('a', qr/^waiting for/);
run('a', 'SELECT raft_start()');
$cluster->configure([qw(a b)], members => $cluster->list('a'));
ok($cluster->wait_members('a'),
	'an initial member starts again with a corrected list, here as a group of one');
$cluster->configure([qw(a b)], members => $cluster->list(qw(a b)));
$cluster->start_again('b');
ok($cluster->wait_members(qw(a b)), 'a group of one grows with raft_pg.members');

done_testing();
