# Replicated transactions of the leader's sessions: they are visible once a majority has them, and
# whatever happens to servers, each acknowledged one is on every node, once and as a whole.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftDatabases;
use RaftLoad;
use Test::More;
use Time::HiRes qw(sleep);

my $rounds  = $ENV{RAFT_ROUNDS} || ($ENV{RAFT_LONG} ? 12 : 3);
my $cluster = RaftDatabases->new(
	database       => 'postgres',
	reuse_sessions => 0);
my $leader = $cluster->start;

$cluster->set_apply;
$cluster->on_leader(
	q{CREATE TABLE counter (id int PRIMARY KEY, n int NOT NULL);
	CREATE TABLE done (command text PRIMARY KEY);
	INSERT INTO counter SELECT n, 0 FROM generate_series(0, 2) n});
$cluster->catch_up;
ok( $cluster->wait_until(
		"the content on $_",
		sub { $cluster->value($_, 'SELECT count(*) FROM counter') == 3 }),
	"node $_ gets what the table contained") foreach $cluster->names;

my $load = RaftLoad->start(
	$cluster,
	clients   => 6,
	pause     => 0.002,
	statement =>
	  "WITH counted AS (UPDATE counter SET n = n + 1 WHERE id = length('%1\$s') %% 3) INSERT INTO done VALUES ('%1\$s')"
);

my ($history) = $load->endure(
	$rounds,
	'transactions commit',
	sub { my ($name) = @_; $cluster->kill9($name); sleep 0.5; $cluster->node($name)->start },
	sub { my ($name) = @_; $cluster->pause($name); sleep 1.5; $cluster->resume($name) },
	sub { my ($name) = @_; $cluster->value($name, 'SELECT raft_transfer_leadership()') });

$leader = $cluster->wait_leader;
my $last = $cluster->value($leader, 'SELECT commit_index FROM raft_state()');
my @violations;
foreach my $name ($cluster->names)
{
	ok( $cluster->wait_until(
			"$name has everything",
			sub { ($cluster->state($name)->{applied_index} // 0) >= $last }),
		"node $name comes back by itself");
	push @violations,
	  RaftLoad::violations($cluster, $name, $history, q{SELECT '-', command FROM done});
	is( $cluster->value($name, 'SELECT (SELECT sum(n) FROM counter) - (SELECT count(*) FROM done)'),
		0,
		"node $name has whole transactions");
}
is(join("\n", @violations),
	'', 'acknowledged transactions are there once on every node, and failed ones are not');

done_testing();
