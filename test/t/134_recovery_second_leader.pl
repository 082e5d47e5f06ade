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
$cluster->execute($leader, 'CHECKPOINT');    # or the row may be only in its log after the crash
$cluster->crash($leader, $restored);
RaftDirectory::set_back($node, $copy);
$cluster->start_again($restored, $away);
$cluster->on_leader('INSERT INTO orders VALUES (2)', $restored, $away);

$cluster->start_again($leader);
all_fail(
	[$leader],
	'continued from an older state',
	'a node whose commits the group has lost stops, and says why');
$cluster->becomes([$leader], $orders, '1', 'a node whose commits the group has lost keeps them');
$cluster->on_leader('INSERT INTO orders VALUES (3)', $restored, $away);
$cluster->becomes([ $restored, $away ], $orders, '2 3', 'the majority continues without that node');

$cluster->empty($leader);
$cluster->start_again($leader);
$cluster->in_database($_, sub { $cluster->wait_members($cluster->names) }) foreach @databases;
$cluster->settle;

# --- the same, but one of the two is down when that server returns ---

sub term_of { return $cluster->value($_[0], 'SELECT term FROM raft_state()'); }

# Lets these two servers hand the current database over until it has reached a term.
sub reach_term
{
	my ($term, @pair) = @_;

	while (term_of(my $now = $cluster->wait_leader(@pair)) < $term)
	{
		my ($next) = grep { $_ ne $now } @pair;
		$cluster->value($now, "SELECT raft_transfer_leadership('$next')");
	}
	return;
}

foreach (
	[ 0, 'a node whose term the group has used again stops, too' ],
	[ 1, 'a node stops if the restored one has committed in a later term' ])
{
	my ($is_later, $property) = @$_;
	my $marks = "marks$is_later";

	$leader = $cluster->leader;
	($restored, $away) = $cluster->others($leader);
	$node = $cluster->node($restored);
	$cluster->catch_up;
	$cluster->halt($away, $restored);
	$copy = RaftDirectory::copy($node->data_dir, $node->data_dir . ".$marks");

	# We stay with the main group, whose terms we can steer.
	$cluster->in_database(
		postgres => sub {
			my $term = term_of($leader) + 3;

			$cluster->start_again($restored);
			reach_term($term, $leader, $restored);
			$cluster->on_leader("CREATE TABLE $marks AS SELECT 1 AS id", $leader, $restored);
			$cluster->wait_for($_, "TABLE $marks") foreach $leader, $restored;
			$cluster->crash($leader, $restored);
			RaftDirectory::set_back($node, $copy);
			$cluster->start_again($restored, $away);
			reach_term($term + 3 * $is_later, $restored, $away);
			$cluster->on_leader($_, $restored, $away)
			  foreach "CREATE TABLE $marks (id int)", ("INSERT INTO $marks VALUES (2)") x 10;
			$cluster->wait_for($_, "SELECT count(*) = 10 FROM $marks") foreach $restored, $away;

			# After a restart, the other server does not remember that it has had a majority.
			$cluster->halt($restored, $away);
			$cluster->start_again($is_later ? $restored : $away, $leader);
			$cluster->becomes([$leader],
				q{SELECT state = 'failed' AND reason ~ 'from an older state' FROM raft_state()},
				't', $property);
		});
	$cluster->start_again($is_later ? $away : $restored);
	$cluster->empty($leader);
	$cluster->start_again($leader);
	$cluster->in_database($_, sub { $cluster->wait_members($cluster->names) }) foreach @databases;
	$cluster->settle;
}

# --- a majority returns after raft_recover() ---

my ($survivor, @former) = $cluster->names;

$cluster->catch_up;
$cluster->halt(@former);
$cluster->node($survivor)->safe_psql(postgres => 'SELECT raft_recover(accept_loss => true)');

# The survivor moves to another disk, and is recovered again.
$node = $cluster->node($survivor);
$cluster->on_leader('SELECT raft_barrier()', $survivor);
$cluster->halt($survivor);
RaftDirectory::replace($node, RaftDirectory::copy($node->data_dir, $node->data_dir . '.moved'));
$cluster->start_again($survivor);
$node->safe_psql(postgres => 'SELECT raft_recover(accept_loss => true)');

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
like(
	$cluster->attempt($_, 'INSERT INTO orders VALUES (4)', user => 'shop'),
	qr/^55000 Raft has failed/,
	'a former member takes no writes') foreach @former;
ok($cluster->on_leader('INSERT INTO orders VALUES (5)', $survivor), 'the survivor takes writes');

like(
	$cluster->error($former[0], 'SELECT raft_recover(accept_loss => true)', dbname => 'postgres'),
	qr/^55000 .*group that has replaced this one/,
	'a former member is not recovered beside the survivor');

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

# --- one backup is restored twice ---

# Empties the other servers, and lets them join the survivor.
sub rejoin
{
	$cluster->halt(@former);
	$cluster->empty($_) foreach @former;
	$cluster->start_again(@former);
	$cluster->in_database($_, sub { $cluster->wait_members($cluster->names) }) foreach @databases;
	return;
}

# Restores the backup on the survivor's server, and recovers it.
sub restore
{
	my ($backup) = @_;

	$cluster->halt($survivor);
	RaftDirectory::replace($node, $backup);
	$cluster->start_again($survivor);
	$node->safe_psql(postgres => 'SELECT raft_recover(accept_loss => true)');
	return;
}

$node->safe_psql(postgres => 'SELECT raft_start()');
rejoin();
$cluster->halt($cluster->names);
my $backup = RaftDirectory::copy($node->data_dir, $node->data_dir . '.backup');
$cluster->start_again($survivor);
restore($backup);
rejoin();
$cluster->halt(@former);
restore($backup);
$cluster->start_again(@former);
all_fail(
	\@former,
	'replaced by raft_recover',
	'members of a group that the survivor never knew stop');

done_testing();
