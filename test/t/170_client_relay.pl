# A session that a follower relays works like one that is made to the leader.
#
# Not the README's set-up, because it gives the servers their own pg_hba.conf and certificates
# before the group begins.

use strict;
use warnings;

use IO::Socket::INET;
use IPC::Run ();
use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;

my $tls = check_pg_config('#define USE_OPENSSL 1');
my $dir = PostgreSQL::Test::Utils::tempdir();

$ENV{PGPASSFILE} = "$dir/pgpass";
append_to_file("$dir/pgpass", "*:*:*:raft:secret\n");
system_or_bail(
	qw(openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1),
	qw(-days 2 -subj /CN=member -keyout),
	"$dir/key", '-out', "$dir/crt");
chmod 0600, "$dir/pgpass", "$dir/key";

# The members use a role that is no superuser, with a password and a certificate.
{
	no warnings qw(redefine once);
	*RaftCluster::conninfo = sub {
		my $port = $_[0]->node($_[1])->port;
		return "host=127.0.0.1 port=$port dbname=postgres user=raft gssencmode=disable"
		  . ($tls ? " sslmode=require sslcert=$dir/crt sslkey=$dir/key" : '');
	};
}
my $cluster = RaftCluster->new(
	nodes        => [qw(a b)],
	no_observers => 1,
	settings     => {
		'max_connections'     => 30,
		'raft_pg.relay_roles' => 'nobody, apps',
		'listen_addresses'    => '127.0.0.1',
		'log_line_prefix'     => '%m [%p] %q%u@%h ',
		$tls ? (ssl => 'on', ssl_key_file => "$dir/key")                : (),
		$tls ? (map { $_ => "$dir/crt" } qw(ssl_cert_file ssl_ca_file)) : () });

foreach my $node (map { $cluster->node($_) } $cluster->names)
{
	unlink $node->data_dir . '/pg_hba.conf';
	$node->append_conf(
		'pg_hba.conf', join "\n",
		'local all all trust',
		'host all raft,safe 127.0.0.1/32 scram-sha-256',
		'host all all 127.0.0.5/32 trust');
}
$cluster->start_servers;
$cluster->node($_)
  ->safe_psql('postgres',
	q{CREATE ROLE raft LOGIN REPLICATION BYPASSRLS PASSWORD 'secret' IN ROLE pg_read_all_data})
  foreach $cluster->names;
$cluster->create_state;
$cluster->start_groups;
$cluster->wait_leader;

# The group has formed quickly with a short timeout, and keeps its leader with a long one.
foreach my $node (map { $cluster->node($_) } $cluster->names)
{
	$node->append_conf('postgresql.conf', q{raft_pg.election_timeout = '10s'});
	$node->reload;
}
my $leader     = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);
my $long       = 'a role whose name has all of the sixty-three bytes that fit in.';

$cluster->define(
	qq{CREATE ROLE apps; CREATE ROLE app LOGIN IN ROLE apps; CREATE ROLE "$long" LOGIN IN ROLE apps;
	CREATE ROLE safe LOGIN PASSWORD 'pass' IN ROLE apps; CREATE ROLE reader LOGIN;
	CREATE ROLE cdc LOGIN REPLICATION IN ROLE apps;
	ALTER ROLE app SET work_mem = '7MB'; CREATE TABLE item (id int, body text);
	GRANT ALL ON item TO apps; GRANT CREATE ON SCHEMA public TO apps});

sub open_at
{
	my ($name, %options) = @_;
	return $cluster->client(
		$name,
		ordinary => 1,
		user     => 'app',
		tcp      => 1,
		from     => '127.0.0.5',
		%options);
}
sub relayed { return open_at($follower, @_) // die $RaftClient::error; }

# Runs psql against the follower, with a password and TLS; returns its output and its errors.
sub psql
{
	my ($password, $input) = @_;
	my $conninfo =
		"host=127.0.0.1 dbname=postgres user=safe password=$password port="
	  . $cluster->node($follower)->port
	  . ($tls ? ' sslmode=require channel_binding=require' : '');

	IPC::Run::run([ 'psql', '-XAtq', $conninfo ], '<', \$input, '>&', \my $output);
	return $output;
}

# --- who is relayed ---

my $client = relayed();
is($cluster->runs_on($client), $leader, 'a follower relays a member of a replication role');
is($client->value(q{INSERT INTO item VALUES (1) RETURNING id}), 1, 'a relayed session can write');
is($cluster->runs_on(relayed(user => 'reader')), $follower, 'other roles reach the node itself');
is($cluster->runs_on(relayed(user => undef)),    $follower, 'superusers are not relayed');
is($cluster->runs_on(relayed(user => 'cdc', replication => 'database')),
	$follower, 'replication connections of a role that is no replication role are not relayed');
is($cluster->runs_on(relayed(user => 'cdc', application_name => 'raft_pg: x -> y')),
	$leader, 'a role with REPLICATION is relayed even if it claims to be a member');
$cluster->define('GRANT apps TO raft');
is($cluster->runs_on(relayed(user => 'raft', application_name => 'raft_pg: x -> y')),
	$follower, 'the connections of members are not relayed');
$cluster->define('REVOKE apps FROM raft');
is($cluster->runs_on(relayed(options => $_)),
	$follower, "clients with the option $_ are not relayed")
  foreach '-c raft_pg.local_session=on', '-c work_mem=1MB --RAFT_PG.local-session=1';
is($cluster->runs_on(relayed(packet => [ 'raft_pg.local_session', 'true' ])),
	$follower, 'clients with the parameter raft_pg.local_session are not relayed');
is($cluster->runs_on(relayed(dbname => 'template1')), $follower, 'other databases are not relayed');

# --- the login ---

my %startup = (
	application_name => 'shop',
	options          => '-c search_path="a\\ b",public --statement-timeout=1h',
	packet           => [ DateStyle => 'German', client_encoding => 'LATIN1' ],
	minor            => 2);
my $describe = q{SELECT session_user, current_user, inet_client_addr(), usename, client_addr,
	application_name, (SELECT array_agg((name, setting, source) ORDER BY name) FROM pg_settings
	 WHERE name !~ '^tcp_') FROM pg_stat_activity WHERE pid = pg_backend_pid()};
my ($through, $direct) = map { open_at($_, %startup) // die $RaftClient::error } $follower, $leader;

is_deeply($through->{parameters}, $direct->{parameters}, 'the same parameters are reported');
is_deeply($through->query($describe), $direct->query($describe),
	'user, address and settings match');
is( $through->value('SELECT inet_client_port()'),
	$through->{socket}->sockport,
	"a relayed session shows the client's own port");
is($through->value(q{SELECT current_setting('work_mem') || host(inet_client_addr())}),
	'7MB127.0.0.5', 'a relayed session has the settings of ALTER ROLE');
is(length $through->{key}, length $direct->{key}, 'the cancel key has the usual length');
$through->query('SELECT 4711 / 0');
like(
	slurp_file($cluster->node($leader)->logfile),
	qr/app\@127.0.0.5 ERROR:  division by zero/,
	"the leader's log names the client");
is(relayed(tcp => 0)->value('SELECT inet_client_addr() IS NULL'),
	't', 'a Unix socket has no address');
is(relayed(user => $long)->value('SELECT session_user'),
	$long, 'a role whose name has the greatest length is relayed');
is(relayed(behind => "Q\0\0\0\x0dSELECT 7\0")->answer->{rows}[0][0],
	7, 'a query can come with the startup packet');

# One TLS record has the startup packet, and a query that is larger than PostgreSQL's buffer.
SKIP:
{
	skip 'no TLS', 1 if !$tls;
	IPC::Run::run([ 'python3', '-', $cluster->node($follower)->port ], \<<'END', \my $output);
import socket, ssl, struct, sys
plain = socket.create_connection(('127.0.0.1', sys.argv[1]), 60, ('127.0.0.5', 0))
plain.sendall(struct.pack('!II', 8, 80877103))
plain.recv(1)
tls = ssl._create_unverified_context().wrap_socket(plain)
def sized(body): return struct.pack('!I', 4 + len(body)) + body
tls.sendall(sized(b'\0\3\0\0user\0app\0database\0postgres\0\0')
            + b'Q' + sized(b"SELECT length('%s')\0" % (b'x' * 12345)) + b'X' + sized(b''))
print(tls.makefile('rb').read())
END
	like($output, qr/12345C/,
		'a query that comes with the login is relayed even if it waits in the buffer of TLS');
}

is( psql(pass => 'SELECT session_user, inet_server_port()'),
	'safe|' . $cluster->node($leader)->port . "\n",
	'a password works, with channel binding');
like(
	psql(wrong => 'SELECT'),
	qr/password authentication failed/,
	'a relayed login with a wrong password fails');
is( psql(pass => 'SELECT ssl, client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid()'),
	($tls ? 't' : 'f') . "|\n",
	"the second leg has TLS, without showing the member's certificate");
is(psql(pass => 'SELECT system_user'), "scram-sha-256:safe\n", "system_user is the client's")
  if $client->value('SHOW server_version_num') >= 160000;

# The leader's refusals arrive as they are.
foreach my $case (
	[ '28000', 'ALTER ROLE app NOLOGIN',            'ALTER ROLE app LOGIN' ],
	[ '53300', 'ALTER ROLE app CONNECTION LIMIT 1', 'ALTER ROLE app CONNECTION LIMIT -1' ],
	[ '53300', map { "ALTER DATABASE postgres CONNECTION LIMIT $_" } 1, -1 ],
	[   '42501', map { sprintf '%s CONNECT ON DATABASE postgres %s PUBLIC', @$_ } [qw(REVOKE FROM)],
		[qw(GRANT TO)] ],
	[ '22023', 'SELECT', 'SELECT', options => '-c work_mem=much' ],
	[ '42501', 'SELECT', 'SELECT', options => '-c log_statement=none' ])
{
	my ($code, $do, $undo, @options) = @$case;

	$cluster->define("GRANT CONNECT ON DATABASE postgres TO raft; $do");
	my @errors = map { open_at($_, @options) ? 'none' : $RaftClient::error } $leader, $follower;
	like($errors[1], qr/^(?=$code)\Q$errors[0]\E$/, "the leader's error $code: $do @options");
	$cluster->define($undo);
}
$cluster->define(
	q{ALTER ROLE cdc SET default_text_search_config = 'missing';
	ALTER ROLE cdc SET role = 'reader'});
my $warned = RaftClient->begin($cluster->node($follower), user => 'cdc');
$warned->{notices} = [];
like(join('', @{ $warned->finish->{notices} }),
	qr/C42501\0/, "the leader's warnings at login reach a relayed client");

foreach my $full ($leader, $follower)
{
	my @many;

	while (my $next = open_at($full, user => 'reader')) { push @many, $next; }
	is( open_at($follower) ? 'none' : $RaftClient::error,
		'53300: remaining connection slots are reserved',
		"a relay leaves the members' connections on $full free");
	@many = ();
	$cluster->becomes($full, q{SELECT count(*) FROM pg_stat_activity WHERE usename = 'reader'},
		0, 'the other clients have gone');
}

# --- the session ---

$client->value('LISTEN jobs');
$direct->value(q{NOTIFY jobs, 'wake up'});
like(join('', $client->receive(notifications => 1)), qr/^A....jobs\0wake up/s, 'LISTEN works');

# Returns the process id that a session has got at its login.
sub driver_pid { return unpack 'N', $_[0]{key}; }

# Sends a query, and waits until the leader shows that wait event for it.
sub run_until
{
	my ($session, $query, $event) = @_;
	my $pid = $session->value('SELECT pg_backend_pid()');

	$session->send_query($query);
	return $cluster->wait_until(
		$event,
		sub {
			$direct->value(
				"SELECT count(*) FROM pg_stat_activity WHERE pid = $pid AND wait_event = '$event'");
		});
}

# Sends a cancel request to the follower, and waits until that has processed it.  The arguments
# are the key, and optionally another request code.
sub request_cancel
{
	my $socket = IO::Socket::INET->new('127.0.0.1:' . $cluster->node($follower)->port);

	$socket->send(pack('N N', 8 + length $_[0], $_[1] // 80877102) . $_[0]);
	return sysread($socket, my $nothing, 1);
}

# Returns the process id of a session's relay, or '' if it has ended.
sub relay_pid
{
	return $cluster->value($follower,
		"SELECT coalesce(max(pid)::text, '') FROM pg_stat_activity WHERE client_addr = '127.0.0.5' AND client_port = "
		  . $_[0]{socket}->sockport);
}

foreach my $case ([ $client, 'fatal' ], [ $through, 'warning' ])
{
	my ($session, $level) = @$case;

	$cluster->node($follower)->append_conf('postgresql.conf', "log_min_messages = $level");
	$cluster->node($follower)->reload;
	$cluster->wait_until('the reload',
		sub { $cluster->value($follower, 'SHOW log_min_messages') eq $level });
	run_until($session, 'SELECT pg_sleep(600)', 'PgSleep');
	request_cancel($session->{key});
	is($session->answer->{error}{C},
		'57014',
		"a cancel request to the follower cancels the query, with log_min_messages = $level");
	is($session->value('SELECT 1'), 1, 'a relayed session continues after a cancel');
}
unlike(
	slurp_file($cluster->node($follower)->logfile),
	qr/in cancel request/,
	'the follower does not complain about a cancel request that it delivers');

$direct->value('SELECT pg_advisory_lock(1)');
run_until($client, 'SELECT pg_advisory_xact_lock(1)', 'advisory');
request_cancel($_)
  foreach $client->{key} ^ "\0\0\0\0\0\0\0\1", $client->{key} ^ "\1", "$client->{key}\0",
  map { substr($client->{key}, 0, $_) } 0, 4, 7;
request_cancel($client->{key}, 80877101);
$direct->value('SELECT pg_advisory_unlock(1)');
is($client->answer->{error},
	undef, 'a cancel request with a wrong code, or a wrong, shorter or longer key, has no effect');

is( driver_pid($client),
	$client->value('SELECT pg_backend_pid()'),
	"the driver gets the process id of the leader's backend, which no other session there has");
foreach my $case ([qw(pg_cancel_backend 57014)], [qw(pg_terminate_backend 57P01)])
{
	my ($function, $code) = @$case;
	my $victim = relayed();

	run_until($victim, 'SELECT pg_sleep(600)', 'PgSleep');
	is( $client->value("SELECT $function(${\ driver_pid($victim)})") eq 't'
		  && $victim->answer->{error}{C},
		$code,
		"$function() works with the process id that the driver has got");
}

# This client never reads its result.  We terminate its session later, when all buffers are full.
my $deaf       = relayed();
my $deaf_relay = relay_pid($deaf);
my $deaf_pid   = $deaf->value('SELECT pg_backend_pid()');
run_until($deaf, q{SELECT repeat('x', 50000000)}, 'ClientWrite');

my $rows = join '', map { "$_\t" . ($_ x 1000) . "\n" } 10_000 .. 10_999;
ok( psql(pass => "CREATE TEMP TABLE t (LIKE item); COPY t FROM STDIN;\n$rows\\.\nCOPY t TO STDOUT")
	  eq $rows,
	'COPY works in both directions, with TLS');

# The server answers each row with a large notice, which we read only after a part is sent.
$client->value(
	q{CREATE TEMP TABLE loud (LIKE item); CREATE FUNCTION pg_temp.shout() RETURNS trigger
	LANGUAGE plpgsql AS $$BEGIN RAISE NOTICE '%', repeat(NEW.body, 4); RETURN NEW; END$$;
	CREATE TRIGGER shout BEFORE INSERT ON loud FOR EACH ROW EXECUTE FUNCTION pg_temp.shout()});
my $unsent = join '',
  map { $_->[0] . pack('N', 4 + length $_->[1]) . $_->[1] } [ Q => "COPY loud FROM STDIN\0" ],
  ([ d => $rows ]) x 3, [ c => '' ];
$client->{notices} = [];
$client->{socket}->blocking(0);
while (length $unsent)
{
	$client->prefetch if !$client->is_ready('write', 0.05);
	substr($unsent, 0, syswrite($client->{socket}, $unsent, 1 << 20) // 0) = '';
}
$client->answer;
is(scalar @{ $client->{notices} }, 3000, 'both directions can be full at once');

$direct->send_query('SELECT pg_sleep(0.2), 42');
$through->send_query('SELECT pg_sleep(0.2), 42');
shutdown $_->{socket}, 1 foreach $direct, $through;
is_deeply($through->answer, $direct->answer,
	'a client that has closed its direction gets its answer');

$client->value("SELECT pg_terminate_backend($deaf_pid)");

# --- an idle relay ---

# Use a new session: disable_timeout() leaves the signal of authentication_timeout pending, so that any backend
# wakes once, a minute after its login.
$client = relayed();
my $pid      = relay_pid($client);
my $switches = sub { join ' ', slurp_file("/proc/$pid/status") =~ /ctxt_switches:\s*(\d+)/g };
is( $cluster->value(
		$follower, qq{SELECT concat_ws('|', usename, state, query, backend_xmin, xact_start,
			(SELECT count(*) FROM pg_locks WHERE pid = $pid)) FROM pg_stat_activity WHERE pid = $pid}),
	qq{app|relay to node "$leader"|0},
	'the follower shows the relay, without a snapshot, a transaction or a lock');
my $before = $switches->();
$cluster->define('INSERT INTO item VALUES (2)') foreach 1 .. 5;
is($switches->(), $before, 'an idle relay sleeps while the group works');

$cluster->node($follower)->safe_psql(
	'template1', q{ALTER SYSTEM SET idle_session_timeout = '300ms';
	ALTER SYSTEM SET authentication_timeout = '1s'; SELECT pg_reload_conf()});
my $late = relayed();
$cluster->node($follower)->safe_psql(
	'template1', q{SET idle_session_timeout = 0; CREATE DATABASE barrier; DROP DATABASE barrier;
	DO $$BEGIN FOR i IN 1..300 LOOP CREATE TEMP TABLE t (a text); DROP TABLE t; COMMIT; END LOOP; END$$;
	SELECT pg_sleep(1.1)},
	connstr => $cluster->node($follower)->connstr('template1')
	  . ' options=--idle_session_timeout=0');
isnt($switches->(), $before, 'an idle relay handles barriers and invalidations');
is($_->value('SELECT 1'), 1, "an idle relay outlives the follower's timeouts")
  foreach $client, $late;

$cluster->eventually('a relay ends with its session, although its client does not read',
	sub { !kill 0, $deaf_relay });

done_testing();
