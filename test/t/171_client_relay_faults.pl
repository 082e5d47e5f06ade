# No client becomes another role through a relay; relayed sessions wait for a leader, and end with it.
#
# Not the README's set-up, because it forges logins with roles of its own, and holds appliers, which
# back pressure and repairs would end.

use strict;
use warnings;

use Digest::SHA qw(sha256_hex);
use IPC::Run    ();
use IO::Socket::UNIX;
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftExtra;
use RaftInjection;
use RaftShorthand qw(configure);
use Test::More;

# The members connect as the superuser, so that there is most to gain.  The servers also
# accept "courier" as the members' role.
my $cluster = RaftCluster->new(
	no_observers => 1,
	proxy        => 1,
	settings     => {
		'raft_pg.election_timeout' => '1s',
		'raft_pg.member_options'   => 'user=courier',
		'raft_pg.relay_timeout'    => '80s' });
my $leader = $cluster->start;
my ($follower, $third) = $cluster->others($leader);
my $admin = getpwuid($<);

$cluster->define(
	q{CREATE ROLE apps; CREATE ROLE app LOGIN IN ROLE apps; CREATE ROLE boss LOGIN IN ROLE apps;
	CREATE ROLE safe LOGIN PASSWORD 'old' IN ROLE apps; CREATE ROLE cdc LOGIN REPLICATION;
	CREATE ROLE courier LOGIN REPLICATION;
	CREATE TABLE item (id int); GRANT ALL ON item TO apps});

sub app   { return $cluster->client(shift, user => 'app', ordinary => 1, @_); }
sub begin { return RaftClient->begin($cluster->node($_[0]), user => 'app'); }

# Returns who a new session is, or the SQLSTATE with which its login has failed.
sub who
{
	my ($client) = @_;

	return substr($RaftClient::error, 0, 5) if !$client;
	return $client->value(
		q{SELECT concat_ws(' ', session_user, current_user, current_setting('is_superuser'), usename)
		FROM pg_stat_activity WHERE pid = pg_backend_pid()});
}
sub code { return $_[0]->query($_[1])->{error}{C} // ''; }

# --- raft_pg.relay_roles is set and emptied by reloads ---

# Sends a cancel request to the follower, and waits until that has processed it.
sub request_cancel
{
	my $node   = $cluster->node($follower);
	my $socket = IO::Socket::UNIX->new($node->host . '/.s.PGSQL.' . $node->port) or die $!;

	$socket->syswrite(pack('NN', 8 + length $_[0], 80877102) . $_[0]);
	$socket->sysread(my $nothing, 1);
	return;
}

# A server that watches startup packets logs a stray cancel request at any level.
configure($follower, 'log_min_messages', 'fatal');
request_cancel(pack('NN', 1, 1));
ok( !$cluster->node($follower)->log_contains(qr/in cancel request/),
	'a server that has never had relay_roles does not watch startup packets');
configure($follower, 'log_min_messages', 'debug1');

configure($follower, 'raft_pg.relay_roles', 'apps');
is(who(app($follower)), '28000', 'a leader without relay_roles refuses a relayed session');
configure($leader, 'raft_pg.relay_roles', 'apps');
my $sleeper = app($follower);

$sleeper->send_query('SELECT pg_sleep(600)');
$cluster->becomes(
	$leader, q{SELECT usename FROM pg_stat_activity WHERE wait_event = 'PgSleep'},
	'app',   'sessions are relayed once a reload has set relay_roles');
configure($follower, 'raft_pg.relay_roles', '');
request_cancel($sleeper->{key});
is($sleeper->answer->{error}{C},
	'57014', 'a relayed session can be canceled after relay_roles was emptied');
$sleeper->close;
configure($_, 'raft_pg.relay_roles', 'apps') foreach $follower, $third;

# --- hostile startup packets: each does what it does on a direct connection ---

my $honest = 'app app off app';
my $relay  = 'raft_pg: x -> (relay)';

foreach my $packet (
	(   map { [ options => $_ ] } "-c role=$admin",
		"--role=$admin",
		"-crole=boss",
		"-c session_authorization=$admin",
		"--SESSION-AUTHORIZATION=$admin",
		'-c is_superuser=on',
		"-c work_mem=1MB\\ -c\\ role=$admin",
		"-c work_mem=1MB\n-c role=$admin",
		'\\',
		'-',
		'-c',
		'--',
		"-c user=$admin",
		"' user='$admin",
		'-c raft_pg.local_writes=on',
		'-O',
		'template1',
		"-c raft_pg.local_session=off -c role=$admin",
		'-c a.b=' . 'x' x 9800),
	[ role                  => $admin ],
	[ session_authorization => $admin ],
	[ USER                  => $admin ],
	[ user                  => $admin,           user    => 'app' ],
	[ options               => "-c role=$admin", options => '' ],
	[ 'a.b'                 => '',               'a.c'   => $admin, 'a.d' => "\n\\' \xff" ],
	[ 'a.b' x 2000          => $admin ],
	[ '_pq_.user'           => $admin ],
	[ application_name      => $relay, application_name => 'shop' ],
	[ application_name      => "x\nuser=$admin" ])
{
	my ($direct, $through) = map { who(app($_, packet => $packet)) } $leader, $follower;

	like(
		$through,
		qr/^(?=$direct$)($honest|\w{5})$/,
		'no other role by ' . substr(join(' ', @$packet) =~ s/[^ -~]/?/gr, 0, 60));
}

my $client = app($follower);
is($cluster->runs_on($client), $leader, 'the session is relayed');
is(code($client, $_),          '42501', "a relayed session is refused $_")
  foreach "SET SESSION AUTHORIZATION \"$admin\"", "SET ROLE \"$admin\"", 'SET ROLE boss';
foreach my $reset ('RESET SESSION AUTHORIZATION', 'RESET ROLE', 'DISCARD ALL')
{
	$client->value($reset);
	is(who($client), $honest, "$reset gives a relayed session no other role");
}
$client->value(
	q{SELECT set_config(name, 'on', false) FROM pg_settings
	WHERE name IN ('force_parallel_mode', 'debug_parallel_query')});
is( $client->value('SELECT concat(session_user::text) IS NOT NULL AND session_user = current_user'),
	't', 'parallel workers start');

# --- forged requests ---

my $log_id = $cluster->value($follower,
	"SELECT log_id FROM raft.peers JOIN raft.members USING (node_id) WHERE node = '$leader'");

my $group_id = $cluster->value($leader, 'SELECT group_id FROM raft.node');

# Returns the options of a login that proves the knowledge of the log with this id.
sub proof
{
	my $unsigned = unpack 'Q', pack 'q', shift;
	return (options => '-c raft.proof=' . substr(sha256_hex("client $group_id $unsigned"), 0, 16));
}

# Logs in as a relay, and asks for a session of that role.
sub forge
{
	my ($name, $user, $log, $role, @options) = @_;
	my $forger =
	  app($name, user => $user, application_name => $relay, $log ? proof($log) : (), @options)
	  or return undef;
	my $memberships = sha256_hex(map { "R$_\0\0\0\0" } 'apps', $role);

	$forger->send_message('r',
		pack('(Z*)*', $memberships, $role, '', 'trust', '', '10.1.2.3', '99', '', ''));
	return $forger->finish;
}
is( who(forge($leader, 'courier', $log_id, 'boss')),
	'boss boss off boss',
	'a member can ask for a role');
is(who(forge($leader, 'app', $log_id, 'boss')),
	'42501', "a request to relay is refused without a member's role");
is(who(forge($leader, 'cdc', $log_id, 'boss')),
	'42501', 'a request to relay is refused to another role with REPLICATION');
is(who(forge($follower, 'app', $log_id, 'boss')),
	'42501', 'a request to relay is refused through a follower');
is(who(forge($leader, 'courier', 0, 'boss')),
	'42501', 'a request to relay is refused without the proof of membership');
is(who(forge($leader, 'courier', $log_id - 1, 'boss')),
	'55R07', 'a request to relay is refused with the proof of another group');
is(who(forge($leader, 'courier', $log_id, $admin)),
	'28000', 'a request to relay is refused for a role that is not relayed');
is(who(forge($leader, 'courier', $log_id, 'boss', dbname => $_)),
	'42501', "a request to relay is refused in database $_")
  foreach 'template1', 'missing';
is(who(forge($leader, 'courier', $log_id, 'boss', replication => 'database')),
	'28000', "a member cannot ask for a WAL sender of a role that has no failover slots");
is(who(forge($leader, 'courier', $log_id, 'boss', replication => 'true')),
	'42501', 'a member cannot ask for a physical WAL sender');
is(code(app($leader, user => 'courier', application_name => $relay, proof($log_id)), 'SELECT'),
	'08P01', 'a relay cannot run queries as the member');
my $follower_log = $cluster->value($leader,
	"SELECT log_id FROM raft.peers JOIN raft.members USING (node_id) WHERE node = '$follower'");
is(who(forge($follower, 'courier', $follower_log, 'boss')),
	'57P03', 'a session is never relayed twice');
$cluster->define('ALTER ROLE courier NOLOGIN');
is(who(forge($leader, 'courier', $log_id, 'boss')),
	'42501', 'a role that cannot log in cannot relay');

# --- a follower that has not applied the change of a role ---

my $hba   = $cluster->node($follower)->data_dir . '/pg_hba.conf';
my $lines = slurp_file($hba);
unlink $hba;
append_to_file(
	$hba, join "\n",
	'local all safe scram-sha-256',
	'local all +slow password',
	'local all +staff trust',
	'local all ann,bob,eve reject', $lines);
$cluster->define(
	q{CREATE ROLE staff; CREATE ROLE team IN ROLE staff; CREATE ROLE ann LOGIN IN ROLE apps, team;
	CREATE ROLE slow IN ROLE apps; CREATE ROLE eve LOGIN PASSWORD 'old' IN ROLE apps, slow;
	CREATE ROLE mallory LOGIN PASSWORD 'old' IN ROLE slow});
configure($follower, 'work_mem', '5MB');

sub with_password
{
	my $conninfo = $cluster->node($follower)->connstr('postgres') . " user=safe password=$_[0]";

	IPC::Run::run([ 'psql', '-XAtc', 'SELECT 1', $conninfo ], '<', \undef, '>&', \my $output);
	return $output;
}
is(with_password('old'),               "1\n",             'a password works');
is(who(app($follower, user => 'ann')), 'ann ann off ann', 'pg_hba.conf admits a member of a group');

# Sends a change of roles to the leader.  Returns the session once it waits for the followers.
sub change_roles
{
	my $session = $cluster->client($leader);

	$session->send_query($_[0]);
	$cluster->becomes(
		$leader,
		qq{SELECT count(*) FROM pg_stat_activity a WHERE pid = ${\ unpack 'N', $session->{key}}
		AND wait_event_type = 'Extension' AND NOT EXISTS (SELECT FROM pg_locks WHERE pid = a.pid)},
		1, 'a change of roles waits for a follower after its commit, without locks');
	return $session;
}
$cluster->hold_appliers($follower);
$cluster->propose($leader, 'held briefly');
my $changer = change_roles('CREATE ROLE impatient');
kill 'INT', unpack 'N', $changer->{key};
is_deeply(
	$changer->answer,
	{ rows => [], committed => 1 },
	'a cancel ends that wait without an error');
$changer = change_roles(q{ALTER ROLE safe PASSWORD 'next'; CREATE ROLE fresh LOGIN IN ROLE apps});
$cluster->release_appliers($follower);
$changer->answer;
is($cluster->runs_on(app($follower, user => 'fresh')), $leader, 'a new role is relayed at once');
is(with_password('next'), "1\n", 'a new password works at once through a follower');
$cluster->define(q{ALTER ROLE safe PASSWORD 'old'});

configure($leader, 'raft_pg.relay_timeout', '200ms');
$cluster->hold_appliers($follower);
$cluster->propose($leader, 'held');
$cluster->on_leader(q{ALTER ROLE safe VALID UNTIL '2000-01-01'});
like(
	with_password('old'),
	qr/password authentication failed/,
	'a password that has expired on the leader fails through a follower');
configure($leader, 'raft_pg.relay_timeout', '80s');
is_deeply(
	$cluster->client($leader)->query(
		q{REVOKE staff FROM team; REVOKE slow FROM eve; ALTER ROLE mallory PASSWORD 'new';
		CREATE ROLE bob LOGIN IN ROLE apps, staff; CREATE ROLE late LOGIN IN ROLE apps}),
	{ rows => [], committed => 1 },
	'changes of roles do not wait again for a follower that was too late');
is(who(app($follower, user => 'late')), '57P03', 'a follower that does not have a new role answers 57P03');
is(who(app($follower, user => 'bob')),
	'57P03', 'a follower answers 57P03 if pg_hba.conf needs a role that it does not have');
is($cluster->runs_on(app($follower)),
	$leader, 'a lagging follower relays roles that have not changed');

# These logins begin after the changes, and end when the follower has applied them.
$cluster->on_leader('GRANT impatient TO fresh');
my %login =
  map { $_ => RaftClient->begin($cluster->node($follower), user => $_) } qw(ann fresh eve mallory);
$login{$_}->receive foreach qw(eve mallory);
$cluster->on_leader(q{ALTER ROLE safe PASSWORD 'new' VALID UNTIL 'infinity'});
like(
	with_password('old'),
	qr/password authentication failed/,
	'an old password fails through a lagging follower once the leader has a new one');
$cluster->on_leader('REVOKE apps FROM boss');
is(who(app($follower, user => 'boss')), '28000', 'the leader decides who is relayed');
$cluster->release_appliers($follower);
$cluster->catch_up;
is(with_password('new'), "1\n", 'a new password works through a follower that has caught up');
$login{$_}->send_message('p', "old\0") foreach qw(eve mallory);
is(who($login{ann}->finish),
	'57P03', 'a revoked membership counts at once, although the follower lags');
is(who($login{eve}->finish),
	'57P03', 'a revoked member cannot delay the login until the follower has caught up');
is(who($login{mallory}->finish),
	'28P01', 'an old password fails if it is sent when the follower has caught up');
is($cluster->runs_on($login{fresh}->finish),
	$leader, 'an unrelated GRANT only delays a relayed login');

# --- an unknown outcome ---

my $points = RaftInjection->new($cluster, $leader);

$points->set('commit_is_next', 'error');
is(RaftClient::ended_with(app($follower)->query('SELECT lo_create(0)')),
	'08007', 'an unknown outcome ends a relayed session, which gets the error first');
$points->clear('commit_is_next');

# --- a switchover: the last bytes arrive ---

my $idle      = app($follower);
my $committer = app($follower);

$points->set('commit_is_next', 'wait');
$committer->send_query('INSERT INTO item VALUES (1)');
$points->wait_reached('commit_is_next');
my $mover = $cluster->client($leader);
$mover->send_query("SELECT raft_transfer_leadership('$third')");
$cluster->becomes($follower, 'SELECT leader FROM raft_state()', $third, 'the leadership moves');
$points->clear('commit_is_next');
is_deeply($committer->answer, { rows => [], committed => 1 }, 'the answer to a commit arrives');
is($_->answer->{error}{C},
	'57P01', "a relayed session gets the former leader's 57P01 after the answer to its commit")
  foreach $committer, $idle;
($leader, $third) = ($third, $leader);
is($cluster->runs_on(app($follower)), $leader, 'a new session goes to the new leader');

# --- a leader that is slow, as when all clients connect at once ---

configure($leader,   'pre_auth_delay',          '1s');
configure($follower, 'raft_pg.connect_timeout', '300ms');
is(who(app($follower)),
	$honest, 'a relay waits for a leader whose logins take longer than connect_timeout');
configure($follower, 'raft_pg.relay_timeout',   '200ms');
configure($follower, 'raft_pg.connect_timeout', '2s');
configure($leader,   'pre_auth_delay',          '0');

my ($postmaster) = slurp_file($cluster->node($leader)->data_dir . '/postmaster.pid') =~ /(\d+)/;
kill 'STOP', $postmaster;
is(who(app($follower)), '57P03', 'relay_timeout ends the wait for a leader that answers no login');
kill 'CONT', $postmaster;
configure($follower, 'raft_pg.relay_timeout', '80s');
$leader = $cluster->wait_leader;
($follower, $third) = $cluster->others($leader);

# --- a leader that hangs ---

$client = app($follower);
$client->send_query('SELECT pg_sleep(600)');
$cluster->pause($leader);
kill 'INT', split ' ',
  $cluster->value($follower,
	q{SELECT string_agg(pid::text, ' ') FROM pg_stat_activity WHERE query ^@ 'relay'});
my @waiting = map { begin($_) } $follower, $third;
is_deeply($client->answer, { rows => [], lost => 1 },
	'a session of a hanging leader gets no error');
ok(!$client->{socket}, 'a relayed session of a hanging leader is closed');
my $next = $cluster->wait_leader($follower, $third);
is($cluster->runs_on($_->finish), $next, 'a connection during the election gets to the winner')
  foreach @waiting;
is(code($_, 'INSERT INTO item VALUES (2)'),
	'', 'a session that was relayed during an election can write')
  foreach @waiting;
is($_->{parameters}{default_transaction_read_only},
	'off', 'a session that was relayed during an election is told that it can write')
  foreach @waiting;
$cluster->resume($leader);
$leader = $cluster->wait_leader;
($follower, $third) = $cluster->others($leader);

end_unless_extra();

# --- a follower that is cut off ---

$client = app($follower);
$cluster->proxy->cut([$follower], [ $leader, $third ]);
$client->answer;
ok(!$client->{socket}, 'a follower that is cut off closes its sessions');
configure($follower, 'raft_pg.relay_timeout', '200ms');
is(who(app($follower)), '57P03', 'the wait for a leader is bounded');
is($cluster->runs_on(app($follower, options => '-c raft_pg.local_session=on')),
	$follower, 'a local session on a follower needs no leader');
configure($follower, 'raft_pg.relay_timeout', '80s');
$cluster->proxy->heal_all;
$leader = $cluster->wait_leader;
($follower, $third) = $cluster->others($leader);

# --- servers that stop ---

$client = app($third);
$cluster->value($third, 'SELECT raft_stop()');
$client->answer;
ok(!$client->{socket}, 'a node that is stopped closes the sessions that it relays');
is(who(app($third)), '57P03', 'a stopped node relays no new sessions');
$cluster->value($third, 'SELECT raft_start()');
$leader = $cluster->wait_leader;
($follower, $third) = $cluster->others($leader);

$client = app($third);
$cluster->node($third)->stop('fast');
is_deeply($client->answer, { rows => [], lost => 1 }, 'a follower that stops closes its sessions');
$cluster->start_again($third);
$leader = $cluster->wait_leader;
($follower, $third) = $cluster->others($leader);

# The follower's node worker is paused, so that it still names the restarted node as the leader.
my $worker = $cluster->worker($follower, 'node');
my $logged = -s $cluster->node($leader)->logfile;

$points = RaftInjection->new($cluster, $leader);
$points->set('opening', 'wait');
kill 'STOP', $worker;
$cluster->node($leader)->restart;
$points->wait_reached('opening');
my $early = begin($follower);
$cluster->node($leader)->wait_for_log(qr/only a member of a running Raft group/, $logged);
$points->clear('opening');
kill 'CONT', $worker;
is(who($early->finish), $honest, 'a relayed login waits while the former leader is starting');
$leader = $cluster->wait_leader;
($follower, $third) = $cluster->others($leader);

$client = app($follower);
$points = RaftInjection->new($cluster, $leader);
$points->set('commit_is_next', 'wait');
$client->send_query('INSERT INTO item VALUES (3)');
$points->wait_reached('commit_is_next');
$cluster->crash($leader);
is_deeply($client->answer, { rows => [], lost => 1 },
	'a leader dies in a commit: no error arrives');
ok(!$client->{socket}, 'a relayed session ends when its leader dies in a commit');
is(app($follower)->value('SELECT count(*) FROM item'),
	4, 'the next relayed session finds that the interrupted commit has succeeded');

done_testing();
