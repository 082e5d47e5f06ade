# Nodes that start from settings are interrupted while they bootstrap or join a group, and lose their
# disks while it runs: the leader, a witness, two of five, with two databases, beside an old backup.
#
# In the long form the members need their password, and three of five lose their disks, too.

use strict;
use warnings;

use RaftDirectory;
use RaftInjection;
use RaftListed;
use RaftShorthand qw(run);
use Test::More;

my $cluster = RaftListed->new(
	spares         => [qw(d e)],
	trust          => !$ENV{RAFT_LONG},
	reuse_sessions => 1,
	settings       => { max_worker_processes => 16 });
my @abc  = qw(a b c);
my @five = qw(a b c d e);

sub rows { return $cluster->value($_[0], 'SELECT count(*) FROM item'); }

# Starts a server, and ends it as a power failure does when it has reached this injection point.
sub interrupt
{
	my ($name, $point) = @_;
	my $injection = RaftInjection->new($cluster, $name);

	$injection->set($point, 'wait');
	$cluster->start_again($name);
	$injection->wait_reached($point) or die "$name has not reached $point";
	$cluster->halt($name);
	$injection->clear($point);
	return;
}

# --- crashes ---

$cluster->start_again(qw(b c));
interrupt('a', $_) foreach qw(starter_acted opening);
$cluster->start_again('a');
ok($cluster->wait_members(@abc), 'an initial member crashes before and after it has become a node');
$cluster->define('CREATE TABLE item AS SELECT 1 AS id');

$cluster->make_leader('a');
$cluster->empty('a');
interrupt('a', 'starter_acted');    # the group has admitted id 4, but the server forgets it
interrupt('a', 'opening');          # it is id 5, but has no log yet
$cluster->empty('a');
$cluster->start_again('a');
ok($cluster->wait_members(@abc),
	'the leader is emptied, crashes as it joins, and is emptied again');
cmp_ok($cluster->id('a'), '>=', 6, 'no id was used twice');
is(rows('a'), 1, 'a node whose join was interrupted has the data');

# --- a witness ---

$cluster->configure(['d'], members => $cluster->list(@abc, 'd'));
$cluster->start_again('d');
$cluster->waits('d', qr/is not in "raft_pg.members" of the leader/);
is(run('d', q{SELECT node_id FROM raft_start('d')}),
	4, 'raft_start() with only a name takes the listed members, and begins no group of one');
$cluster->becomes('d', 'SELECT state FROM raft_state()',
	'not started', 'a raft_start() that cannot form its group is undone');

# The starter and another session have seen no node, and look for data while raft_start() commits.
$cluster->waits('d', qr/is not in "raft_pg.members" of the leader/);
my $finding = RaftInjection->new($cluster, 'd');
my $asking  = $cluster->client('d');
my $starter = run('d', q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg starter'});
$finding->set(finding_data => "wait $starter");
$finding->wait_reached('finding_data');
kill STOP => $starter;    # or it would continue when the injection point is set again
$finding->set(finding_data => 'wait ' . $asking->value('SELECT pg_backend_pid()'));
$asking->send_query(q{SELECT state FROM raft.node_status('d')});
$finding->wait_reached('finding_data');
run('d', q{SELECT raft_start('d')});
$finding->clear('finding_data');
is($asking->answer->{rows}[0][0],
	'forming', 'a node that has just started does not answer that it has left');
$asking->close;
kill CONT => $starter;
$cluster->becomes('d', 'SELECT state FROM raft_state()',
	'not started', 'the starter does not take a node that has just started for one that has left');

$cluster->configure(['d'], node => '');
$cluster->becomes('d', q{SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'starter'},
	0, 'the starter ends when raft_pg.node is unset');
$cluster->configure(\@abc, members => $cluster->list(@abc, 'd'));
my $place = 'host=127.0.0.1 dbname=app user=raft port=';
$cluster->on_leader('GRANT EXECUTE ON FUNCTION raft.admit TO raft');
$cluster->make_leader('b');    # its log still has the first configuration, without ids of logs
(my $joining = RaftInjection->new($cluster, 'd'))->set('iteration', 'wait');
run('d', "SELECT raft_join('d', '$place@{[ $cluster->node('b')->port ]}', kind => 'witness')");
$joining->wait_reached('iteration');
is( run('d', q{SELECT state FROM raft.node_status('d')}),
	'formed',
	'a node that has joined does not take itself for an initial member, whose log may be discarded'
);
$joining->clear('iteration');
my $witness = q{SELECT string_agg(concat(kind, change, node_id), ' ') FROM raft.members
	WHERE node = 'd'};
my $id = $cluster->id('d');
$cluster->becomes('a', $witness, "witness$id", 'a witness joins by hand');
$cluster->empty('d');
$cluster->configure(['d'], node => 'd');
$cluster->start_again('d');
$cluster->becomes(
	'a', $witness,
	'witness' . ($id + 1),
	'an emptied witness comes back as a witness');
is(rows('d'), undef, 'a witness has no rows');
$cluster->on_leader(q{SELECT raft_remove_node('d')}, @abc);
$cluster->empty('d');

# --- a second database ---

my $group = 'SELECT group_id FROM raft.node';
$cluster->configure(\@abc, members => $cluster->list(@abc), databases => 'app, other');
$cluster->eventually(
	'a database that is added to the list gets its group',
	sub {
		!grep { !$cluster->value($_, 'SELECT raft_barrier()', dbname => 'other') } @abc;
	});
$cluster->node('c')->stop;
my $backup =
  RaftDirectory::copy($cluster->node('c')->data_dir, $cluster->node('c')->data_dir . '.0');
$cluster->empty('c');
$cluster->start_again('c');
ok( $cluster->wait_members(@abc)
	  && $cluster->wait_for('c', 'SELECT raft_barrier()', dbname => 'other'),
	'an emptied server joins both groups');
is( run('c', $group, 'other'),
	run('a', $group, 'other'),
	'an emptied server bootstraps no second group in another database');
is(run('c', 'SELECT raft.is_main()'), 't', 'the first listed database governs the roles');

# --- an old backup ---

$cluster->empty(@abc);
$cluster->configure(\@abc, databases => 'app');
RaftDirectory::replace($cluster->node('c'), $backup);
$cluster->start_again(@abc);
ok( $cluster->waits(
		$_, qr/^the group exists, but has no leader: waiting for node "c", which is a member/),
	"$_ bootstraps no group beside a restored backup") foreach qw(a b);
is(rows('c'), 1, 'a restored backup keeps its data beside empty servers');

# --- five members ---

$cluster->empty('c');
$cluster->configure(\@five, members => $cluster->list(@five));
$cluster->start_again(qw(c d e));
ok($cluster->wait_members(@five), 'five servers bootstrap a group');
$cluster->define('CREATE TABLE item AS SELECT 1 AS id');
my @lost = ($cluster->wait_leader, ($cluster->others($cluster->wait_leader))[0]);
$cluster->empty(@lost);
$cluster->start_again(@lost);
ok($cluster->wait_members(@five),
	'a group of five recovers when its leader and another node are emptied at once');
ok($cluster->id($_) > 5 && rows($_), 'a new member has the data') foreach @lost;

if ($ENV{RAFT_LONG})
{
	@lost = ($cluster->others(@lost));
	$cluster->empty(@lost);
	$cluster->start_again(@lost);
	ok( $cluster->waits($_, qr/^the group exists, but has no leader/),
		'three emptied servers of five wait, and bootstrap no group') foreach @lost;
}

done_testing();
