# While an old snapshot keeps all versions of a row, the next update of that row reads no more than the
# first one did.  This holds for the rows of a subscription and of a slot, and for any row on a follower.

use strict;
use warnings;

use RaftDatabases;
use RaftPublisher;
use Test::More;

my $cluster = RaftDatabases->new(
	spares   => ['publisher'],
	settings => { wal_level => 'logical', 'raft_pg.replication_roles' => 'cdc' });
my $leader     = $cluster->start;
my $publisher  = RaftPublisher->new($cluster);
my ($follower) = $cluster->others($leader);

# The trigger keeps the subscription from applying several transactions as one.
$publisher->run('CREATE TABLE item (id int)');
$cluster->client($leader)->run(
	q{CREATE ROLE cdc LOGIN REPLICATION; CREATE TABLE item (id int); GRANT INSERT ON item TO cdc;
		CREATE TABLE counter (id int PRIMARY KEY, n int, filler char(200));
		INSERT INTO counter VALUES (1, 0, '');
		CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';
		CREATE TRIGGER pass BEFORE INSERT ON item FOR EACH ROW EXECUTE FUNCTION pass();
		ALTER TABLE item ENABLE ALWAYS TRIGGER pass},
	'CREATE SUBSCRIPTION news ' . $publisher->source . ' WITH (copy_data = off)');
$cluster->catch_up;

my @readers = map { $cluster->client($_) } $leader, $follower;
$_->run('BEGIN ISOLATION LEVEL REPEATABLE READ', 'TABLE counter') foreach @readers;

my $consumer = $cluster->client($leader, user => 'cdc');
$consumer->run(q{SELECT pg_create_logical_replication_slot('reader', 'test_decoding')});

sub commits { return "DO 'BEGIN FOR i IN 1..$_[0] LOOP $_[1]; COMMIT; END LOOP; END'"; }

my $confirmation = "a slot's confirmation does not read the earlier ones";
my %places       = (
	'a follower finds the newest version of a row at once' => [ $follower, 'counter' ],
	'a subscription does not read its earlier positions'   => [ $leader,   'raft.origins' ],
	"nor does a follower read a subscription's"            => [ $follower, 'raft.origins' ],
	$confirmation                                          => [ $follower, 'raft.failover_slots' ]);

# Returns one of the cumulative statistics for each of these places, or with "_pkey" for its index.
sub statistics
{
	my ($counter, $suffix) = (@_, '');

	return map {
		$_ => $cluster->value($places{$_}[0],
			"SELECT pg_stat_get_$counter('$places{$_}[1]$suffix'::regclass)")
	} keys %places;
}

# Updates each of these rows n times, and returns for each place by how much an update advances a counter.
sub reads_for_each
{
	my ($n, @counter) = @_;
	my %reads   = statistics(@counter);
	my %updates = statistics('tuples_updated');

	$publisher->run(commits($n, 'INSERT INTO item VALUES (i)'));
	$cluster->execute($leader, commits($n, 'UPDATE counter SET n = n + 1'));
	$consumer->run('INSERT INTO item VALUES (0)',
		q{SELECT count(*) FROM pg_logical_slot_get_changes('reader', NULL, NULL)})
	  foreach 1 .. ($places{$confirmation} ? $n : 0);
	$cluster->wait_until(
		'the statistics of all updates',
		sub {
			my %now = statistics('tuples_updated');
			return !grep { $now{$_} < $updates{$_} + $n } keys %now;
		});
	my %now = statistics(@counter);
	return { map { $_ => ($now{$_} - $reads{$_}) / $n } keys %now };
}

my ($first, undef, $last) = map { reads_for_each($_, 'blocks_fetched') } 50, 600, 50;
cmp_ok($last->{$_}, '<', 1.5 * $first->{$_} + 2, $_) foreach sort keys %places;

# Ends the follower's applier, which then reports its statistics.  Returns the blocks read of raft.applied.
sub end_applier
{
	$cluster->execute(
		$follower, q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
			WHERE application_name = 'raft_pg applier: ' || current_database()});
	return $cluster->value($follower,
		q{SELECT pg_stat_get_blocks_fetched('raft.applied'::regclass)});
}

my $before = end_applier();
$cluster->execute($leader, 'UPDATE counter SET n = 0');
$cluster->wait_for($follower, 'SELECT n = 0 FROM counter');
cmp_ok((end_applier() - $before) || 'Inf',
	'<', 10, 'a new applier does not read the old versions of its index');

# New versions now go to pages before those of the older ones.  That slows down a slot's confirmations,
# which are much rarer than commits: see limits.md.
delete $places{$confirmation};
$_->run('COMMIT', 'BEGIN ISOLATION LEVEL REPEATABLE READ', 'TABLE counter') foreach @readers;
reads_for_each(1500, 'blocks_fetched');
$cluster->execute($_, 'VACUUM (TRUNCATE off) counter, raft.origins') foreach $leader, $follower;
(undef, $last) = map { reads_for_each($_, 'tuples_returned', '_pkey') } 150, 50;
cmp_ok($last->{$_}, '<', 8, "$_, after VACUUM") foreach sort keys %places;

done_testing();
