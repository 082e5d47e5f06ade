# A rename meets what else knows a database's name: pg_hba.conf, subscriptions, changes of roles that are in
# doubt, the members' calls to each other, crashes, and raft_recover().

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftInjection;
use RaftPublisher;
use Test::More;

my $cluster = RaftDatabases->new(
	database       => 'postgres',
	spares         => ['publisher'],
	reuse_sessions => 0,
	settings       => { wal_retrieve_retry_interval => '100ms' });
my $leader = $cluster->start;
my ($follower, $third) = $cluster->others($leader);
my %stop = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my $swap = 'ALTER DATABASE shop RENAME TO x; ALTER DATABASE spare RENAME TO shop;
	ALTER DATABASE x RENAME TO spare';
my @paused;

END { kill 'CONT', @paused; }

sub owner { return $cluster->outcome($leader, shift, user => 'owner', ordinary => 1, @_); }
sub admin { return $cluster->outcome($leader, shift, @_); }

# Returns the first names that the servers' databases "shop" have had, once the servers have settled.
sub origin
{
	$cluster->settle;
	$leader = $cluster->leader;
	($follower, $third) = $cluster->others($leader);

	my %seen = map { ($cluster->value($_, 'TABLE origin', dbname => 'shop') // 'none') => 1 }
	  $cluster->names;
	return join ' ', sort keys %seen;
}

$cluster->define('CREATE ROLE owner LOGIN CREATEDB; CREATE ROLE guest LOGIN');
foreach my $database (qw(shop spare))
{
	owner("CREATE DATABASE $database");
	owner("CREATE TABLE origin AS SELECT '$database' AS name", dbname => $database);
}
origin();

# --- pg_hba.conf ---

foreach my $node (map { $cluster->node($_) } $cluster->names)
{
	my $rules = slurp_file($node->data_dir . '/pg_hba.conf');

	unlink $node->data_dir . '/pg_hba.conf';
	$node->append_conf('pg_hba.conf', "local shop guest reject\n$rules");
	$node->reload;
}
$cluster->wait_until('the reload',
	sub { admin('SELECT', user => 'guest', dbname => 'shop') ne 'ok' });
owner($swap);
is(origin(), 'spare', 'two databases have swapped their names');
like(
	admin('SELECT', user => 'guest', dbname => 'shop'),
	qr/pg_hba.conf rejects/,
	'a line of pg_hba.conf stays with the name, as on one server');
is(admin('SELECT', user => 'guest', dbname => 'spare'),
	'ok', 'a line of pg_hba.conf does not follow a renamed database');

# --- a subscription ---

my $publisher = RaftPublisher->new($cluster);
my $workers   = q{SELECT count(*) FROM pg_stat_subscription WHERE pid IS NOT NULL};

$publisher->add_table('payment');
owner('CREATE TABLE payment (id int)', dbname => 'shop');
admin('CREATE SUBSCRIPTION news ' . $publisher->source, dbname => 'shop');
$cluster->in_database('shop', sub { $publisher->arrives('payment', 'a subscription works') });
like(owner($swap), qr/^55006/, "a subscription's worker keeps its database in use");
admin('ALTER SUBSCRIPTION news DISABLE', dbname => 'shop');
$cluster->becomes([$leader], $workers, 0,
	"a subscription's worker ends when the subscription is disabled");
$publisher->insert('payment');
is(owner($swap), 'ok', 'a database with a disabled subscription is renamed');
is(owner('CREATE DATABASE staging TEMPLATE spare'),
	'ok', 'a database with a disabled subscription can be copied');
is( $cluster->value(
		$leader,
		q{SELECT (SELECT count(*) FROM pg_subscription_rel) + (SELECT count(*) FROM raft.origins)},
		dbname => 'staging'),
	0,
	'the copy has nothing of the subscription');
owner('DROP DATABASE staging');
origin();
$cluster->make_leader($follower);
origin();
admin('ALTER SUBSCRIPTION news ENABLE', dbname => 'spare');
$cluster->in_database(
	'spare',
	sub {
		$publisher->arrives('payment',
			"a subscription continues under its database's new name, on another leader");
	});
admin('DROP SUBSCRIPTION news', dbname => 'spare');

# --- a change of roles is in doubt, and only the renamed database knows its outcome ---

my $granter = $cluster->client($leader, user => 'owner', dbname => 'shop');

$granter->value(q{SET raft_pg.wait_timeout = '1s'});
$stop{$leader}->set('prepared', 'wait');
$granter->send_query('GRANT CREATE ON DATABASE spare TO guest');
$stop{$leader}->wait_reached('prepared') or die;
@paused = map {
	$cluster->value($_,
		q{SELECT pid FROM pg_stat_raft_processes WHERE backend_type = 'raft_pg node' AND datname = 'spare'}
	)
} $follower, $third;
kill 'STOP', @paused;
$stop{$leader}->clear('prepared');
$granter->answer;
$granter->close;
like(
	owner('ALTER DATABASE shop RENAME TO x'),
	qr/^40001.*in doubt/,
	'a database keeps its name while its change of another one is in doubt');
kill 'CONT', splice @paused;
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT has_database_privilege('guest', 'spare', 'CREATE')},
	't', 'a change that was in doubt during a rename takes effect');
origin();

# --- a member calls the leader by a name that it has yet to give up ---

my $admin = $cluster->client($third, dbname => 'shop');

@paused = $cluster->process_titled($third, 'raft_pg reconciler: postgres');
kill 'STOP', @paused;
is(owner($swap), 'ok', 'a swap does not wait for a hung reconciler');
like(
	$admin->query("SELECT raft_alter_node('$follower', kind => 'learner')")->{error}{D} // '',
	qr/another database has this name/,
	"a member's call does not reach the group that has its name now");
kill 'CONT', splice @paused;
$admin->close;
is(origin(), 'spare', 'a member whose call was refused follows the rename');

# --- crashes ---

foreach my $case (
	[ 'names_written', 'postgres', 'spare', 'before the decision renames nothing' ],
	[   'names_decided', 'template1', 'shop',
		'after the decision renames both databases everywhere' ])
{
	my ($point, $database, $expected, $name) = @$case;
	my $renamer = $cluster->client($leader, user => 'owner', dbname => $database);

	$stop{$leader}->set($point, 'wait');
	$renamer->send_query($swap);
	$stop{$leader}->kill_server($point) or die;
	$stop{$leader}->clear($point);
	$cluster->start_again($leader);
	is(origin(), $expected, "the leader's crash $name");
}

# --- the only survivor has crashed while it repeated the swap ---

$stop{$third}->set('renames_repeated', 'wait');
owner($swap);
$stop{$third}->kill_server('renames_repeated') or die;
$stop{$third}->clear('renames_repeated');
$cluster->halt($leader, $follower);
$cluster->set_names($third);
$cluster->start_again($third);
is($cluster->outcome($third, 'SELECT raft_recover(accept_loss => true)'),
	'ok', 'a server is recovered in the middle of a swap');
is(origin(), 'spare', 'a server that is recovered in the middle of a swap completes it');
is(owner("INSERT INTO origin VALUES ('spare')", dbname => 'shop'),
	'ok', 'a server that is recovered in the middle of a swap takes writes');

done_testing();
