# Members that return to a group which has moved on without them stop, and leave that group alone:
# after another member's files were put back, and after raft_recover().
#
# Needs a real file system

use strict;
use warnings;

use RaftDatabases;
use RaftDirectory;
use Test::More;

my $cluster   = RaftDatabases->new(proxy => 1);
my $leader    = $cluster->start;
my @databases = qw(postgres app);
my $orders    = q{SELECT string_agg(id::text, ' ' ORDER BY id) FROM orders};

$cluster->define(
	'CREATE ROLE shop LOGIN; CREATE TABLE orders (id int); GRANT ALL ON orders TO shop');

# Tests that the nodes of these servers come to have failed in all databases, for this reason.
sub all_fail
{
	my ($names, $reason, $property) = @_;
	my $query = "SELECT state = 'failed' AND reason ~ '$reason' FROM raft_state()";

	$cluster->in_database($_, sub { $cluster->becomes($names, $query, 't', "$property, in $_") })
	  foreach @databases;
	return;
}

# --- files are put back while the only server that knows better is down ---

# The leader gets a new term after the copy, so its successor uses the same term for other entries.
my ($restored, $away) = $cluster->others($leader);
my $node = $cluster->node($restored);

$cluster->halt($away, $restored);
my $copy = RaftDirectory::copy($node->data_dir, $node->data_dir . '.copy');
$cluster->node($leader)->restart;
$cluster->start_again($restored);
$cluster->on_leader('INSERT INTO orders VALUES (1)', $leader, $restored);
$cluster->becomes([ $leader, $restored ], $orders, '1', 'two of three servers have a row');
$cluster->crash($leader, $restored);
RaftDirectory::set_back($node, $copy);
$cluster->start_again($restored, $away);
$cluster->on_leader('INSERT INTO orders VALUES (2)', $restored, $away);

$cluster->start_again($leader);
all_fail(
	[$leader],
	'continued from an older state',
	'a node whose commits the group has lost stops, and says why');
is($cluster->value($leader, $orders), '1', 'a node whose commits the group has lost keeps them');
$cluster->on_leader('INSERT INTO orders VALUES (3)', $restored, $away);
$cluster->becomes([ $restored, $away ], $orders, '2 3', 'the majority continues without that node');

$cluster->empty($leader);
$cluster->start_again($leader);
$cluster->in_database($_, sub { $cluster->wait_members($cluster->names) }) foreach @databases;
$cluster->settle;

# --- a majority returns after raft_recover() ---

my ($survivor, @former) = $cluster->names;

$cluster->catch_up;
$cluster->halt(@former);
$cluster->node($survivor)->safe_psql(postgres => 'SELECT raft_recover(accept_loss => true)');

# The survivor's answer takes longer than an election, but not longer than an attempt may.
$cluster->configure(\@former, connect_timeout => '10min');
$cluster->proxy->cut([$survivor], \@former);
$cluster->start_again(@former);
$cluster->becomes(
	\@former, q{SELECT now() > pg_postmaster_start_time() + '4 s'},
	't',      'the former members run for longer than an election takes');
is($cluster->value($_, 'SELECT elections FROM pg_stat_raft', dbname => 'postgres'),
	0, 'a node that has started does not campaign while a member has yet to answer')
  foreach @former;

$cluster->proxy->heal_all;
all_fail(\@former, 'replaced by raft_recover', 'former members stop when they reach the survivor');
like($cluster->attempt($_, 'INSERT INTO orders VALUES (4)', user => 'shop'),
	qr/^55000 Raft has failed/, 'a former member takes no writes')
  foreach @former;
ok($cluster->on_leader('INSERT INTO orders VALUES (5)', $survivor), 'the survivor takes writes');

# A recovered node need not run to refuse them.
$cluster->node($survivor)->safe_psql(postgres => 'SELECT raft_stop()');
$cluster->node($former[0])->restart;
is($cluster->value($former[0], 'SELECT state FROM raft_state()'),
	'stopped', 'a former member stays stopped after a restart');
is( $cluster->value($former[0], 'SELECT problem FROM raft_check()', dbname => $_),
	'replaced group',
	"raft_check() in $_ still says why") foreach @databases;
$cluster->node($former[0])->safe_psql(postgres => 'SELECT raft_start()');
$cluster->in_database(
	postgres => sub {
		$cluster->becomes(
			[ $former[0] ],
			'SELECT state FROM raft_state()',
			'failed', 'a former member that is started stops again, even if the survivor is stopped'
		);
	});

done_testing();
