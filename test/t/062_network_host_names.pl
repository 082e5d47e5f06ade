# The members are given by host name.  A name that cannot be resolved, or a name service that does
# not answer, affects only the stream to that peer, and no server process ever blocks on a lookup.

use strict;
use warnings;

use IO::Socket::INET;
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftPreload;
use Test::More;

my $names = PostgreSQL::Test::Utils::tempdir() . '/names';
my %names = (
	'raft-a' => '0 127.0.0.1',

	# Nobody listens on the first address.
	'raft-b' => '0 127.0.0.2 127.0.0.1',
	'raft-c' => '0 127.0.0.1');

sub write_names
{
	my (%changed) = @_;
	%names = (%names, %changed);
	PostgreSQL::Test::Utils::append_to_file("$names.new",
		join('', map { "$_ $names{$_}\n" } sort keys %names));
	rename "$names.new", $names or die "rename: $!";
	return;
}

write_names();
$ENV{RAFT_TEST_NAMES} = $names;

my $cluster = RaftCluster->new(
	proxy    => 1,
	settings => { 'raft_pg.relay_roles' => 'app' },
	hosts    => { map { $_ => "raft-$_" } qw(a b c) });

# What one node shows about its stream to another.
sub link_of
{
	my ($name, $peer, $column) = @_;
	return $cluster->value($name,
		"SELECT $column FROM pg_stat_raft_replication WHERE node = '$peer'") // '';
}

# --- a name that does not exist, and one with two addresses ---

$ENV{LD_PRELOAD} = RaftPreload::compile('names');
$cluster->start_servers;
delete $ENV{LD_PRELOAD};
$cluster->create_state;
$cluster->start_groups;
ok($cluster->wait_leader, 'three servers that know each other by name form a group');
ok($cluster->set_apply,   'a group whose members have host names takes commands');
write_names('raft-c' => '0');
$cluster->node($_)->safe_psql('postgres', 'SELECT raft_stop()') foreach qw(a b);

# The first address of b takes connections, but never answers.
my $silent = IO::Socket::INET->new(
	LocalAddr => '127.0.0.2',
	LocalPort => $cluster->proxy->port('b'),
	Listen    => 5) or die "listen: $!";
is( $cluster->value('a', q{SELECT state FROM pg_stat_raft_cluster WHERE node = 'b'}),
	'stopped',
	"a host's second address is asked if its first is silent");
close $silent;
$cluster->start_groups(qw(a b));
ok($cluster->wait_leader(qw(a b)),
	'one name of three cannot be resolved any more: the others elect a leader');
ok( $cluster->on_leader(q{SELECT raft_propose('of two'::text)}, qw(a b)),
	'two members take commands while the name of the third does not resolve');
is(link_of('a', 'b', 'link'),
	'streaming', 'a host name with two addresses leads to the one that answers');
my $leader = $cluster->wait_leader(qw(a b));
my $term   = $cluster->state($leader)->{term};

foreach my $name (qw(a b))
{
	$cluster->eventually(
		"$name shows that the host name of a member does not resolve",
		sub {
			link_of($name, 'c', 'last_error') =~
			  /^could not translate host name "raft-c" to address: .*not known/;
		});
}
ok($cluster->propose($leader, "without c $_"), 'commands continue') foreach 1 .. 3;
is($cluster->state($leader)->{term}, $term, 'a name that does not resolve causes no new term');

# One attempt may be under way when the address changes.  The one after it must use the new address.
write_names('raft-c' => '0 127.0.0.2');
$cluster->wait_until('a wrong address', sub { link_of('a', 'c', 'last_error') =~ /127\.0\.0\.2/ });
write_names('raft-c' => '0 127.0.0.3');
foreach (1 .. 2)
{
	my $before = link_of('a', 'c', 'last_error_time');
	$cluster->wait_until('an attempt', sub { link_of('a', 'c', 'last_error_time') ne $before });
}
like(link_of('a', 'c', 'last_error'), qr/127\.0\.0\.3/, 'an address that has failed is not kept');

write_names('raft-c' => '0 127.0.0.1');
ok($cluster->wait_leader,     'once the name exists the third follows');
ok($cluster->wait_same_state, 'a member whose name did not resolve at first gets the same state');

# --- a name service that does not answer for longer than this test runs ---

$leader = $cluster->wait_leader;
$term   = $cluster->state($leader)->{term};
my ($follower, $other) = $cluster->others($leader);
$cluster->define('CREATE ROLE app LOGIN');
$cluster->wait_until('the stream', sub { link_of($follower, $leader, 'link') eq 'streaming' });
my %working = %names;
write_names("raft-$leader" => '3600000 127.0.0.1');
is($cluster->runs_on($cluster->client($follower, user => 'app', ordinary => 1)),
	$leader, 'a relayed login does not wait for the name service');
is($cluster->value($follower, "SELECT state FROM raft_cluster WHERE node = '$leader'"),
	'running', 'raft_cluster does not wait for the name service');

write_names(%working, "raft-$other" => '3600000 127.0.0.1');
$cluster->node($follower)->safe_psql('postgres', 'SELECT raft_stop()');
$cluster->start_groups($follower);
$cluster->eventually(
	'a link is shown as resolving while its name lookup hangs',
	sub { link_of($follower, $other, 'link') eq 'resolving' });
ok($cluster->wait_state($follower, leader => $leader),
	'a node follows its leader while the lookup of another member hangs');
my $index = $cluster->propose($leader, 'during the lookup');
ok($cluster->wait_applied($index), 'a follower gets commands while a name lookup hangs');
$cluster->eventually(
	'the status of a link says that it waits for a name lookup',
	sub {
		link_of($follower, $other, 'last_error') =~
		  /^looking up host name "raft-$other" takes longer/;
	});
is($cluster->state($leader)->{term}, $term, "a follower's hanging name lookup causes no new term");

$cluster->node($follower)->safe_psql('postgres', 'CREATE DATABASE passing');
$cluster->node($follower)->safe_psql('postgres', 'DROP DATABASE passing');
$cluster->node($follower)->safe_psql('postgres', 'SELECT raft_stop()');
$cluster->start_groups($follower);
ok( $cluster->wait_state($follower, leader => $leader),
	'a node can be stopped and started while a name lookup hangs');
$cluster->eventually('a second name lookup hangs',
	sub { link_of($follower, $other, 'link') eq 'resolving' });
ok($cluster->node($follower)->stop('fast'), 'a server shuts down while a name lookup hangs');

# --- who has been blocked by the lookups ---

my @lookups = split /\n/, PostgreSQL::Test::Utils::slurp_file("$names.log");
cmp_ok(scalar @lookups, '>', 6, 'names were looked up');
is(scalar(grep { !/^thread / } @lookups),
	0, 'names are looked up only by threads, never by a server process itself');

done_testing();
