# A server whose xid counter is far ahead holds up no other one.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftShorthand qw(run error error_of log_of everywhere);
use RaftXids      qw(skip_on next_xid);
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres');
$cluster->start;
$cluster->lead('a');
my %stop     = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my $far      = 60_000_000;
my $step     = 1 << 24;
my $is_right = 'SELECT bool_and(xmin::text::bigint >= id::xid::text::bigint) FROM outbox';

sub write_row
{
	my ($name) = @_;

	return error($name, 'INSERT INTO outbox DEFAULT VALUES', user => 'clerk');
}

# Waits until these servers are less than a step behind the first one.
sub come_near
{
	my ($first, @others) = @_;

	return $cluster->wait_until(
		"@others to catch up with $first",
		sub {
			my $next = next_xid($first);
			return !grep { next_xid($_) < $next - $step } @others;
		});
}

$cluster->define(
	'CREATE ROLE clerk LOGIN; CREATE TABLE outbox (id xid8 DEFAULT pg_current_xact_id());
	 GRANT ALL ON outbox TO clerk');

# --- bookmarks that no transaction has stored ---

# Says whether a row that the next leader writes is found by a bookmark from this leader.
sub finds_next_row
{
	my ($leader, $bookmark, $next) = @_;
	my $mark = $cluster->client($leader, user => 'clerk')->run(split /;/, $bookmark);

	$cluster->lead($next);
	write_row($next);
	return run($next, "SELECT count(*) FROM outbox WHERE xmin::text::bigint >= $mark
		AND id = (SELECT max(id) FROM outbox)");
}

skip_on('a', xids => 2_000_000);
is(finds_next_row('a', 'SELECT pg_snapshot_xmin(pg_current_snapshot())', 'b'),
	1, "the next leader continues beyond a reader's snapshot");
skip_on('b', xids => 2_000_000);
my $in_worker = q{SELECT set_config(name, 'on', false) FROM pg_settings
	WHERE name IN ('force_parallel_mode', 'debug_parallel_query');
	SELECT pg_snapshot_xmin(pg_current_snapshot())};
is(finds_next_row('b', $in_worker, 'a'), 1, 'that holds for a parallel worker, too');
$cluster->lead('b');
skip_on('c', xids => 2_000_000);
write_row('b');
$cluster->lead('c');
is(finds_next_row('c', 'SELECT max(xmin::text::bigint) FROM outbox', 'a'),
	1, 'it continues beyond the xmin that its predecessor has shown');
run('a', 'TRUNCATE outbox');

# --- a follower is ahead ---

$stop{c}->set('xids_background', 'wait');
skip_on('b', xids => $far);
$stop{c}->wait_reached('xids_background');
is(write_row('a'), '', 'the group commits while a member catches up');
is(everywhere('SELECT count(*) FROM outbox'), 1, 'that member applies meanwhile');
cmp_ok(next_xid('a'), '<', $far / 2, 'the leader does not pass it');
$cluster->becomes('b', 'SELECT count(*) FROM raft_barrier()', 1, 'the one ahead serves reads');
like(
	error_of('a', q{SELECT raft_transfer_leadership('b', '1s')})->{D},
	qr/"b" is far ahead in transaction ids/,
	'the one ahead does not get the leadership yet');

$cluster->crash('a');
my $leader = $cluster->wait_leader(qw(b c));
is($leader, 'c', 'nor does it get it in a failover');
my $before = next_xid('c');
$stop{c}->clear('xids_background');
isnt(error('c', q{SELECT raft_transfer_leadership('b', '3s')}), '', 'nor as the only successor');
cmp_ok(next_xid('c') - $before, '<', 1.5 * $step, 'the leader waits for an absent member');
$cluster->start_again('a');
ok(come_near(qw(b a c)), 'all catch up with a follower');
is($cluster->lead('b'), 'b', 'then it can lead');
write_row('b');

# --- the leader is ahead, and the database is idle ---

skip_on('b', xids => $far);
ok(come_near(qw(b a c)), 'followers catch up with a leader that sends no entry');
write_row('b');
is(everywhere($is_right), 't', 'no xmin is too low');
unlike(log_of($_), qr/using up \d+ transaction ids/, "the applier of $_ has never had to wait")
  foreach $cluster->names;

# --- an entry comes first, and its leader fails ---

foreach my $name (qw(a c))
{
	$stop{$name}->set($_, 'wait') foreach qw(xids_background xids_step);
}
skip_on('b', xids => 2 * $far);
write_row('b');
$stop{$_}->wait_reached('xids_step') foreach qw(a c);
like(
	run('a', 'SELECT reason FROM raft_state()'),
	qr/catching up with the group's transaction ids/,
	'a node says why it applies nothing');
$cluster->crash('b');

$cluster->wait_until(
	'an election',
	sub {
		($leader) = grep { ($cluster->state($_)->{role} // '') eq 'leader' } qw(a c);
	});
$stop{$leader}->clear('xids_step');
ok($cluster->wait_until('a commit', sub { write_row($leader) eq '' }),
	'a new leader takes writes without catching up');
cmp_ok(next_xid($leader), '<', 3 * $far, 'its counter is still behind');
like(error($leader, $is_right, user => 'clerk'), qr/^55000 cannot read xmin/, 'it shows no xmin');
is(run($leader, 'SELECT max(id) = (SELECT id FROM outbox ORDER BY ctid DESC LIMIT 1) FROM outbox'),
	't', 'its transaction ids have not gone back');
foreach my $name (qw(a c))
{
	$stop{$name}->clear($_) foreach qw(xids_background xids_step);
}

done_testing();
