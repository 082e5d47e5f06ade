# Only callers that belong to the group may open streams and send messages, which must be
# well-formed.  Anything else ends that stream with an error that gives the reason, and has no other
# effect.
#
# Not the README's set-up, because it forges the streams of a group from raft_start(), as a
# superuser can.

use strict;
use warnings;

use RaftCluster;
use RaftFrame;
use Test::More;

# Use a long timeout, so that a slow machine does not look like a lost leader.
# The servers accept "courier" as the members' role.
my $cluster = RaftCluster->new(
	settings => { 'raft_pg.election_timeout' => '2s', 'raft_pg.member_options' => 'user=courier' });
my $leader  = $cluster->start;
my ($victim, $away) = $cluster->others($leader);

# Stop one member, so that the test can impersonate it.
my $group = $cluster->value($leader, 'SELECT group_id FROM pg_stat_raft');
my $boot  = $cluster->value($away,   'SELECT boot_count FROM pg_stat_raft');
my %id =
  map { $_ => $cluster->value($leader, "SELECT node_id FROM raft.members WHERE node = '$_'") }
  $cluster->names;
$cluster->node($away)->stop;
$cluster->set_names($leader, $victim);
$leader = $cluster->wait_leader($leader, $victim);
my ($log, $incarnation) =
  map { $cluster->value($victim, "SELECT $_ FROM raft.peers WHERE node_id = $id{$away}") }
  qw(log_id incarnation);
my $proof = $cluster->value($leader, "SELECT log_id FROM raft.peers WHERE node_id = $id{$victim}");
my $term  = $cluster->state($leader)->{term};

# What the node that is away would say, but for some changes.
sub call
{
	my (%change) = @_;
	my %argument = (
		lowest    => RaftFrame::VERSION,
		highest   => RaftFrame::VERSION,
		group     => "'$group'",
		sender    => "'$away'",
		recipient => "'$victim'",
		%change);

	return join(', ', @argument{qw(lowest highest group sender recipient)});
}

sub introduction
{
	my (%change) = @_;
	return RaftFrame::introduction(
		id            => $id{$away},
		log           => $log,
		recipient_log => $proof,
		boot          => $boot,
		incarnation   => $incarnation,
		last          => 1000000,
		term          => 1000000,
		%change);
}

# --- who may open a stream ---

my $superuser = $cluster->client($victim);
my @calls     = (
	[   'who speaks later versions only',
		{ lowest => 98, highest => 99 },
		'0A000',
		qr/has no protocol version in common with this node/ ],
	[   'who speaks earlier versions only',
		{ lowest => 0, highest => 0 },
		'0A000',
		qr/has no protocol version in common/ ],
	[   'another group',
		{ group => q{'00000000-0000-0000-0000-000000000001'} },
		'55000', qr/another Raft group/ ],
	[ 'who means another node',  { recipient => "'$leader'" },     '55000', qr/another Raft node/ ],
	[ 'nobody',                  { sender    => 'NULL' },          '22004', qr/null/ ],
	[ 'a name that is too long', { sender => q{repeat('x', 64)} }, '22023', qr/exceeds 63 bytes/ ]);
my $versions;

foreach my $case (@calls)
{
	my ($who, $change, $sqlstate, $message) = @$case;
	my $error = RaftFrame::open_stream($superuser, call(%$change), introduction());

	is($error->{C}, $sqlstate, "a stream from $who is refused");
	like($error->{M}, $message, 'the refusal of a stream says why');
	$versions //= $error->{D};
}
like(
	$versions,
	qr/^It supports versions 98 to 99, this node \d+ to \d+\.$/,
	'a refused version comes with those of both');

my @callers = (
	[ 'a member with another log', { log => $log + 1 }, '55000', qr/different log/ ],
	[   'a start that does not know the last one',
		{ incarnation => 1, former => [ 2, 3 ], boot => $boot + 1 },
		'55R06', qr/older state/ ],
	[   'the last start under another number',
		{ boot => 4000000000000000000 },
		'55R06',
		qr/older state/ ],
	[   'a later start under the same number',
		{ incarnation => 1, former => [$incarnation] },
		'55R06', qr/older state/ ],
	[   'a database of another encoding',
		{ environment => 'encoding LATIN1, locale provider "c", collate "c", ctype "c"' },
		'55000', qr/is not compatible with this one/ ],
	[   'a database of another collation',
		{ environment => 'encoding UTF8, locale provider "c", collate "de_de.utf8", ctype "c"' },
		'55000', qr/is not compatible with this one/ ],
	[   'a server that differs in its support for LZ4',
		{   environment => RaftFrame::ENVIRONMENT =~
			  s/(, no LZ4 support)?$/$1 ? '' : ', no LZ4 support'/er },
		'55000',
		qr/is not compatible with this one/ ],
	[   'a database that speaks of itself in another encoding',
		{ environment => "\xff" },
		'22021', qr/not in the encoding/ ],
	[   'a place with a password',
		{ place => 'host=/nowhere password=hush' },
		'42501',
		qr/contains a password/ ],
	[ 'the recipient itself', { id => $id{$victim} }, '55000', qr/own identity/ ]);
foreach my $case (@callers)
{
	my ($who, $change, $sqlstate, $message) = @$case;
	my $error = RaftFrame::open_stream($superuser, call(), introduction(%$change));

	is($error->{C}, $sqlstate, "a stream from $who is refused");
	like($error->{M}, $message, 'the refusal of a stream says why');
}

my @introductions = (
	[ 'nothing',                    '' ],
	[ 'text',                       'GET / HTTP/1.1' . "\r\n" x 2 ],
	[ 'a piece of an introduction', substr(introduction(), 0, 100) ],
	[ 'numbers without an end',     pack('V', 0xffffffff) . substr(introduction(), 4) ],
	[ 'a text without an end',      substr(introduction(), 0, 56) . pack('V', 0xffffffff) ],
	[ 'zeros',                      "\0" x 300 ],
	[ 'more than it may be',        introduction(place => 'x' x 16384) ]);
foreach my $case (@introductions)
{
	my ($what, $introduction) = @$case;
	my $error = RaftFrame::open_stream($cluster->client($victim), call(), $introduction);

	is($error->{C}, '08P01', "$what instead of an introduction is a protocol violation");
}

# The arguments of a member's call are not visible in pg_stat_activity.
$cluster->define(
	'CREATE ROLE observer LOGIN REPLICATION IN ROLE pg_monitor;
	CREATE ROLE guest LOGIN; CREATE ROLE courier LOGIN REPLICATION');
my $shown = $cluster->client($victim, user => 'observer')
  ->query(q{SELECT query FROM pg_stat_activity WHERE application_name LIKE 'raft_pg: % -> %'});
is_deeply(
	[ map { $_->[0] } @{ $shown->{rows} } ],
	["Raft stream of $leader"],
	'an observer sees whose stream it is');

my $result = $superuser->query('BEGIN; CALL raft.stream(' . call() . ')');
is($result->{error}{C}, '25001', 'a stream inside a transaction block is refused');
$superuser->query('ROLLBACK');

$result = $cluster->client($victim, user => 'guest')->query('CALL raft.stream(' . call() . ')');
is($result->{error}{C}, '42501', "a role without REPLICATION may not open a stream");
my $courier = $cluster->client($victim, user => 'courier', timeout => 30);
ok( RaftFrame::open_stream($courier, call(), introduction())->{hello},
	"the members' role may open a stream without any grant");
$courier->close;
$courier =
  $cluster->client($victim, user => 'courier', options => '-c default_transaction_read_only=off');
$result = $courier->query($_)
  and is($result->{error}{C}, '42501', "a role that may only open streams is refused: $_")
  foreach 'TABLE raft.node', 'TABLE raft.peers', 'TABLE raft.confirmations', 'TABLE raft.log',
  'TABLE raft.applied',     'TABLE raft.failures', 'TABLE raft.skips',
  'DELETE FROM raft.peers', 'SELECT raft.stat()',  'SELECT raft.member_list()',
  'SELECT raft_confirm_identity()';

# A lock that blocks a stream delays only this call, and only for a limited time.
my $locker = $cluster->client($victim);
$locker->query($_)
  foreach 'SET raft_pg.local_writes = on', 'BEGIN',
  'CREATE TABLE holds_a_lock (node_id integer REFERENCES raft.peers)';
$result = RaftFrame::open_stream($superuser, call(), introduction());
is($result->{C}, '55P03', 'a call that meets a lock ends after raft_pg.connect_timeout');
$locker->query('ROLLBACK');

# --- what may be sent on it ---

sub open_stream
{
	my $client = $cluster->client($victim, application_name => 'raft_pg: test', timeout => 30);

	return RaftFrame::open_stream($client, call(), introduction())->{hello} ? $client : undef;
}

# The server's response to these bytes: an SQLSTATE, or "closed".
sub verdict
{
	my ($bytes) = @_;
	my $client = open_stream() or return 'no stream';

	$client->send_raw($bytes);
	while (my ($type, $body) = $client->receive)
	{
		return RaftClient::parse_error($body)->{C} if $type eq 'E';
	}
	return $client->{socket} ? 'no answer' : 'closed';
}

my %right = (
	group => $group,
	from  => $id{$away},
	to    => $id{$victim},
	boot  => $boot,
	term  => $term);
my $right  = RaftFrame::frame(%right, type => RaftFrame::PREVOTE);
my $record = RaftFrame::record(index => 1, term => $term, data => 'x');

my $client = open_stream();
ok($client,                                         'a member may open a stream');
ok($client->send_raw(RaftFrame::copy_data($right)), 'a member may send a message on its stream');
$cluster->becomes($victim, "SELECT incoming FROM pg_stat_raft_replication WHERE node = '$away'",
	't', 'a well-formed message of a member is taken');
$client->send_message('c', '');
my ($type) = $client->receive;
is($type,                               'c', 'the end of a stream is confirmed');
is(scalar @{ $client->answer->{rows} }, 0,   'a session continues after its stream has ended');
is($client->value('SELECT 7'),          7, 'a session answers queries after its stream has ended');

my $flipped = $right;
substr($flipped, 50, 1) ^= "\x01";
my @hostile = (
	[ 'text',                       'GET / HTTP/1.1' . "\r\n" x 2 ],
	[ 'zeros',                      "\0" x 300 ],
	[ 'an unknown message type',    'z' . pack('N', 4) ],
	[ 'an empty message',           RaftFrame::copy_data('') ],
	[ 'a length below the header',  'd' . pack('N', 2) ],
	[ 'a length of two gigabytes',  'd' . pack('N', 0x7fffffff) . 'x' x 100 ],
	[ 'a length beyond the limit',  'd' . pack('N', 64 * 1024 * 1024) . 'x' x 100 ],
	[ 'a truncated header',         RaftFrame::copy_data(substr($right, 0, 60)) ],
	[ 'one flipped bit',            RaftFrame::copy_data($flipped) ],
	[ 'a length field that lies',   RaftFrame::copy_data(RaftFrame::frame(%right, length => 200)) ],
	[ 'bytes behind the frame',     RaftFrame::copy_data($right . 'x') ],
	[ 'a frame of a later version', RaftFrame::copy_data(RaftFrame::frame(%right, version => 99)) ],
	[   'a frame of an earlier version',
		RaftFrame::copy_data(RaftFrame::frame(%right, version => 1)) ],
	[   'a message with the body of another',
		RaftFrame::copy_data(
			RaftFrame::frame(%right, type => RaftFrame::PREVOTE, body => [ 0, 0, 0, 0, 1 ])) ],
	[   'a log that begins after the entries',
		RaftFrame::copy_data(RaftFrame::frame(%right, first => 2)) ],
	[   'a last entry of a future term',
		RaftFrame::copy_data(
			RaftFrame::frame(%right, type => RaftFrame::VOTE, last => 1, last_term => $term + 1)) ],
	[   'a frame of another group',
		RaftFrame::copy_data(
			RaftFrame::frame(%right, group => '00000000-0000-0000-0000-000000000001')) ],
	[   'a frame of another sender',
		RaftFrame::copy_data(RaftFrame::frame(%right, from => $id{$leader})) ],
	[   'a frame to another node',
		RaftFrame::copy_data(RaftFrame::frame(%right, to => $id{$leader})) ],
	[   'a frame of another boot', RaftFrame::copy_data(RaftFrame::frame(%right, boot => $boot + 1))
	],
	[   'a term that no group has come to',
		RaftFrame::copy_data(RaftFrame::frame(%right, term => $term + 2**32 + 1000)) ],
	[ 'an unknown kind of message', RaftFrame::copy_data(RaftFrame::frame(%right, type => 250)) ],
	[   'more entries promised than sent',
		RaftFrame::copy_data(RaftFrame::frame(%right, n_entries => 3, records => $record)) ],
	[   'an entry with a wrong checksum',
		RaftFrame::copy_data(
			RaftFrame::frame(
				%right,
				n_entries => 1,
				records   => RaftFrame::record(index => 1, term => $term, data => 'x', crc => 1)))
	],
	[   'an entry with a gap before it',
		RaftFrame::copy_data(
			RaftFrame::frame(
				%right,
				n_entries => 1,
				records   => RaftFrame::record(index => 9, term => $term, data => 'x'))) ],
	[   'an entry of a future term',
		RaftFrame::copy_data(
			RaftFrame::frame(
				%right,
				n_entries => 1,
				records   => RaftFrame::record(index => 1, term => $term + 5, data => 'x'))) ],
	[   'an entry of no kind',
		RaftFrame::copy_data(
			RaftFrame::frame(
				%right,
				n_entries => 1,
				records   => RaftFrame::record(index => 1, term => $term, data => 'x', kind => 0)))
	],
	[   'an entry with the xid of another server',
		RaftFrame::copy_data(
			RaftFrame::frame(
				%right,
				n_entries => 1,
				records   => RaftFrame::record(index => 1, term => $term, data => 'x', xid => 700)))
	],
	[   'an entry count without end',
		RaftFrame::copy_data(RaftFrame::frame(%right, n_entries => 0xffffffff, records => $record))
	]);

foreach my $case (@hostile)
{
	my ($what, $bytes) = @$case;
	is(verdict($bytes), '08P01', "$what ends the stream with a protocol violation");
}

# --- the group is unaffected ---

is($cluster->state($leader)->{role}, 'leader', 'the leader still leads');
is($cluster->state($victim)->{term}, $term,    'hostile streams cause no new term');
ok(!$cluster->node($victim)->log_contains('was terminated by signal|PANIC'), 'no process crashed');
$cluster->start_again($away);
$cluster->set_names(qw(a b c));
ok($cluster->wait_leader, 'the member that was away returns');
ok($cluster->on_leader("SELECT raft_propose('after all that'::text)"), 'the group takes commands');
ok($cluster->wait_same_state, 'all nodes hold the same state after hostile streams');

done_testing();
