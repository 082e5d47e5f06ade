# Hostile bytes, hundreds of silent clients, a port that is taken and a bad setting harm neither the server nor
# the health checks of other clients.

use strict;
use warnings;

use IO::Select;
use IO::Socket::INET;
use RaftDatabases;
use RaftHttp;
use RaftShorthand qw(error log_of run);
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres', settings => { 'raft_pg.election_timeout' => '10s' });
my $http    = RaftHttp->new($cluster);

local $SIG{PIPE} = 'IGNORE';

# Returns a connection to the HTTP port of "a", over which these bytes have been sent.
sub send_bytes
{
	my $socket = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $http->port('a')) or die "connect: $!";

	syswrite $socket, $_[0];
	return $socket;
}

# --- a port that is taken, and a bad setting ---

my $squatter = IO::Socket::INET->new(LocalAddr => '127.0.0.1', LocalPort => $http->port('a'), Listen => 1)
  or die "listen: $!";
$cluster->configure(['b'], http_listen => '8008');
$cluster->configure(['c'], http_listen => '');
my $leader = $cluster->start;

ok($cluster->wait_logged('a', qr/could not listen for HTTP on "127.0.0.1:\d+": Address already in use/),
	'a port that is taken is reported, and the group runs');
like(log_of('b'), qr/invalid value for parameter "raft_pg.http_listen": "8008"\n.*must be one address and a port/,
	'so is a bad setting');
is(scalar(grep { $cluster->process_titled($_, 'raft_pg http') } qw(b c)), 0, 'without an address there is no worker');
like(error('c', "ALTER SYSTEM SET raft_pg.http_listen = '$_'"), qr/^22023/, "ALTER SYSTEM refuses $_")
  foreach qw(:80 host host: host:0 host:65536 host:http ::1:80 []:80 http://host:80), 'a:1,b:2';
is(error('c', "ALTER SYSTEM SET raft_pg.http_listen = '$_'"), '', "ALTER SYSTEM accepts $_")
  foreach qw([::1]:8008 *:8008 localhost:8008), ' localhost : 8008, ';
is(run($leader, 'SELECT problem FROM raft_check() EXCEPT SELECT $$pending restart$$'), '',
	'raft_check() lets each server have its own address');

close $squatter;
$http->becomes(sub { $http->status('a', '/health') }, 200, 'the server answers once the port is free');
is(scalar(() = log_of('a') =~ /could not listen for HTTP/g), 1, 'it has complained only once');
my $worker = $cluster->process_titled('a', 'raft_pg http');

# --- requests that we do not serve ---

is(join(' ', map { $http->status('a', '/', method => $_) } qw(POST PUT PATCH DELETE)),
	'405 405 405 405', 'nothing can be changed');
is(join(' ', map { $http->status('a', $_) } qw(/config /sync /primary/x /ui/../postgresql.conf /%ff)),
	'404 404 404 404 404', 'other paths do not exist');
like($http->request('a', '/ui')->{headers}{'content-security-policy'},
	qr/^default-src 'self'/, 'the page may load nothing from elsewhere');

# --- hostile bytes ---

srand 1;
my $valid = "GET /replica?lag=10MB&tag_a=%41 HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n";
my @inputs = (
	"GET /" . ('a' x 100_000) . " HTTP/1.1\r\n\r\n",
	"GET /replica?lag=" . ('9' x 20_000) . " HTTP/1.0\r\n\r\n",
	"GET / HTTP/1.1\r\n" . ("A: b\r\n" x 20_000),
	"GET /cluster HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999999999\r\n\r\n" . ('x' x 50_000),
	"GET /history HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n",
	$valid x 100,
	map({ join '', map { chr rand 256 } 0 .. rand 2000 } 1 .. 100),
	map { my $input = $valid; substr($input, rand length $input, rand 3) = chr rand 256 foreach 0 .. rand 4; $input }
	  1 .. 1000);

while (my @batch = splice @inputs, 0, 100)
{
	my @sockets = map { send_bytes($_) } @batch;

	# The server takes connections in order, so it has read these when it answers the next.
	$http->status('a', '/health');
}
close send_bytes("GET /$_ HTTP/1.0\r\n\r\n") foreach (qw(cluster metrics ui)) x 50;
is($http->status('a', '/health'), 200, 'the server answers after hostile bytes, and after clients that hang up');

# --- silent clients, and clients that wait ---

my @silent = map { send_bytes($_ % 2 ? '' : 'GET /pri') } 1 .. 700;
is($http->status('a', '/health'), 200, 'a check passes beside 700 silent clients');
is(scalar(IO::Select->new(@silent[ -400 .. -1 ])->can_read(0)) // 0, 0, 'it has not waited until they time out');
ok(IO::Select->new($silent[0])->can_read(30), 'the oldest have made room');
undef @silent;

my ($frozen) = grep { $_ ne 'a' } $cluster->others($leader);
$cluster->configure(['a'], connect_timeout => '60s');
$cluster->becomes('a', 'SHOW raft_pg.connect_timeout', '1min', 'the server is patient with its peers');
$cluster->pause($frozen);
my @waiting;
$cluster->wait_until('a request that waits',
	sub { @waiting = send_bytes("GET /cluster HTTP/1.0\r\n\r\n"); !IO::Select->new(@waiting)->can_read(1) });
my @more = map { send_bytes("GET /cluster HTTP/1.0\r\n\r\n") } 1 .. 700;
is(join(' ', map { $http->status('a', $_) } qw(/health /metrics /ui/status.json)),
	'200 200 200', 'checks and metrics do not wait behind requests for a frozen peer');
ok(!IO::Select->new(@waiting)->can_read(0), 'the first of these is still waiting');
$cluster->resume($frozen);
like(readline($waiting[0]), qr/ 200 /, 'it is answered when the peer continues');
undef @more;

is($cluster->process_titled('a', 'raft_pg http'), $worker, 'the worker has survived all of that');
kill 'TERM', $worker;
$cluster->wait_until('the end of the worker', sub { !RaftProcesses::alive($worker) });
$http->becomes(sub { $http->status('a', '/health') }, 200, 'a worker that is terminated is started again');

done_testing();
