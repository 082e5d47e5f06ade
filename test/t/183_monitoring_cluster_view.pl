# pg_stat_raft_cluster shows, on any node, the current state of every member, or why a member
# cannot be asked.  pg_stat_raft_history says why the leader has changed.

use strict;
use warnings;

use JSON::XS ();
use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(settings => { 'raft_pg.connect_timeout' => '4s' });
my $leader  = $cluster->start;
my ($away, $other) = $cluster->others($leader);

# The rows of the view on this node, by member name.
sub view
{
	my ($name) = @_;
	my $json = $cluster->value(
		$name,
		q{SELECT json_object_agg(node, c)::text FROM pg_stat_raft_cluster c},
		timeout => 60);
	return defined $json ? JSON::XS::decode_json($json) : {};
}

sub wait_view
{
	my ($name, $what, $condition) = @_;
	my $view;
	my $met = $cluster->wait_until($what, sub { $view = view($name); $condition->($view) });
	ok($met, $what) or diag(JSON::XS->new->canonical->encode($view));
	return $view;
}

ok($cluster->wait_same_state, 'all three nodes have the same rows');

# A server's first snapshot ends its sessions like this.
my $report = RaftInjection->new($cluster, $away);
my $asking = $cluster->client($leader);
$report->set('report', 'wait');
$asking->send_query("SELECT state FROM raft_cluster WHERE node = '$away'");
kill 'TERM', $report->wait_reached('report');
$report->clear('report');
is($asking->answer->{rows}[0][0], 'running', 'a server that ends our session just once is asked again');
$asking->close;

foreach my $name ($cluster->names)
{
	my $view = wait_view(
		$name,
		"raft_cluster on $name shows one leader and no lag",
		sub {
			my ($v) = @_;
			!grep {
					 ($v->{$_}{flush_lag_entries} // 1) != 0
				  || ($v->{$_}{leader} // '') ne $leader
			} $cluster->names;
		});
	is( join(' ', map { $view->{$_}{role} } $cluster->names),
		join(' ', map { $_ eq $leader ? 'leader' : 'follower' } $cluster->names),
		'raft_cluster shows one leader');
	is( join(' ',
			sort
			  keys %{ { map { $view->{$_}{version} => 1, $view->{$_}{term} => 1 } $cluster->names }
			  }),
		join(' ', sort $view->{$leader}{version}, $view->{$leader}{term}),
		'raft_cluster shows one version and one term for all members');
	is( scalar(
			grep {
					 $_->{reachable}
				  && $_->{state} eq 'running'
				  && !defined $_->{reason}
				  && $_->{has_quorum}
			} values %$view),
		3,
		'raft_cluster shows healthy members as reachable and running');
	is(scalar(grep { $_->{match_index} == $view->{$leader}{commit_index} } values %$view),
		3, 'raft_cluster shows the same match index for all members');
}

# --- stopped by raft_stop() ---

$cluster->node($away)->safe_psql('postgres', 'SELECT raft_stop()');
ok($cluster->propose($leader, 'while it is stopped'), 'a member is stopped');
my $view = wait_view(
	$other,
	'raft_cluster on a follower shows the lag of a stopped member',
	sub { ($_[0]{$away}{flush_lag_entries} // 0) == 1 });
is( "$view->{$away}{state} $view->{$away}{reachable}",
	'stopped 1',
	'raft_cluster shows that a member was stopped on purpose');
is($view->{$away}{role}, undef, 'raft_cluster shows no role for a stopped member');
isnt($view->{$away}{flush_lag}, undef, 'raft_cluster shows the lag of a stopped member as a time');
$view = view($away);
is( "$view->{$leader}{role} $view->{$leader}{state} $view->{$away}{state}",
	'leader running stopped',
	'a stopped member shows the others in raft_cluster');
$cluster->node($away)->safe_psql('postgres', 'SELECT raft_start()');
ok($cluster->wait_same_state, 'a stopped member catches up when it is started again');

# --- a server that is stopped: connections are accepted, but never answered ---

$cluster->pause($away);
my $client = $cluster->client($leader);
my $pid    = $client->value('SELECT pg_backend_pid()');
my $open   = sub {
	scalar grep { !m{^/} } map { readlink($_) // '' } glob "/proc/$pid/fd/*";
};    # sockets, not files
my $before = $open->();
$client->query(q{SET statement_timeout = '500ms'});
is($client->query('SELECT * FROM pg_stat_raft_cluster')->{error}{C},
	'57014', 'the wait for a member can be cancelled')
  foreach 1 .. 3;
is($open->(), $before, 'a canceled query of raft_cluster leaves no connection behind');
$view = view($other);
is( "$view->{$away}{state} $view->{$away}{reachable}",
	'unreachable 0',
	'a paused server is unreachable');
like(
	$view->{$away}{reason},
	qr/no answer within \d+ ms/,
	'raft_cluster says that a paused server has not answered in time');
is($view->{$leader}{role},
	'leader', 'raft_cluster shows the other members while one does not answer');
$cluster->resume($away);
ok($cluster->wait_leader, 'the group has a leader after the paused server continues');
$leader = $cluster->wait_leader;
($away, $other) = $cluster->others($leader);

my $host_width = $cluster->value($other, 'SELECT max(length(host)) FROM raft_cluster');
ok( !grep({ length() - $host_width > 140 } split /\n/,
		$cluster->node($other)->safe_psql('postgres', "\\a \\t \\\\ SELECT * FROM raft_cluster")),
	'raft_cluster fits 140 columns, besides the hosts');

# --- pg_stat_raft_history ---

# Waits until the events of these nodes match, as lines of "event node: reason".
sub has_history
{
	my ($names, $pattern, $what) = @_;
	my $query = q{SELECT string_agg(concat(event, ' ', node, ': ', reason), E'\n')
		FROM pg_stat_raft_history};
	my $history;
	my $matches = sub {
		$history = join "\n", map { $cluster->value($_, $query) // '' } @$names;
		$history =~ $pattern;
	};

	ok($cluster->wait_until($what, $matches), $what) or diag($history);
	return;
}

$leader = $cluster->wait_leader;
($away, $other) = $cluster->others($leader);
$cluster->node($leader)->safe_psql('postgres', "SELECT raft_transfer_leadership('$other')");
has_history(
	[$leader],
	qr/^transfer $other: role "\S+" called raft_transfer_leadership\(\)\nstep down $leader: .*newer term/m,
	'the old leader says why it has transferred the leadership');
has_history(
	[$other],
	qr/^new leader $other: role "\S+" called raft_transfer_leadership/m,
	'the history of a new leader says why the old one has transferred the leadership');
has_history([$away], qr/^new leader $other: $/m, 'the history of a follower names the new leader');

$cluster->node($away)->safe_psql('postgres', "SELECT raft_repair('$other')");
has_history(
	[$away],
	qr/^snapshot $other: raft_repair\(\) was called\nsnapshot installed $other/m,
	'a snapshot has a reason and an outcome');

$cluster->pause($_) foreach $leader, $away;
has_history(
	[$other],
	qr/^step down $other: no majority has answered for \d+ ms\z/m,
	'a leader says why it gives up');
$cluster->resume($_) foreach $leader, $away;

my $dead = $cluster->wait_leader;
$cluster->kill9($dead);
has_history(
	[ $cluster->others($dead) ],
	qr/^election \w+: leader "$dead" was silent for \d+ ms/m,
	'an election names the leader that was missed');

done_testing();
