# A client that waits for its LSN finds its own writes on followers, through switchovers and crashes of
# the leader.  Several sessions commit at once, so that there are commit groups.

use strict;
use warnings;

use RaftDatabases;
use Test::More;
use Time::HiRes qw(sleep);

my ($n_rounds, $per_round) = (5, 2000);
my $cluster = RaftDatabases->new(settings => { 'raft_pg.replication_roles' => '*' });
my ($id, $checked, $missed, $went_back, $waits, $position) = (0) x 6;

$cluster->start;
$cluster->in_database(postgres => sub { $cluster->define('CREATE ROLE shop LOGIN') });
$cluster->define('CREATE TABLE item (id int PRIMARY KEY); GRANT ALL ON item TO shop');

sub session
{
	my ($name) = @_;
	return $cluster->wait_until("a session on $name",
		sub { $cluster->client($name, user => 'shop') });
}

# Lets each session commit a row, and looks for it on a follower.  Returns false if the leader has changed.
sub write_and_read
{
	my ($writers, $readers) = @_;
	my $earlier = $position;

	$_->send_query(
		sprintf
		  q{BEGIN; INSERT INTO item VALUES (%d); COMMIT; SELECT %1$d, pg_current_wal_lsn() - '0/0'},
		++$id) foreach @$writers;
	foreach my $writer (@$writers)
	{
		my $result = $writer->answer;
		my $code   = RaftClient::code_of($result);

		return RaftCluster::is_explained($code) ? 0 : die $result->{error}{M} if $code ne '';

		my ($row, $lsn) = @{ $result->{rows}[0] };
		my $reader   = $readers->[ $checked++ % @$readers ];
		my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;

		$went_back++     if $lsn <= $earlier;
		$position = $lsn if $lsn > $position;
		while ($reader->value(q{SELECT pg_last_wal_replay_lsn() - '0/0'}) < $lsn)
		{
			die "a follower does not reach $lsn" if time > $deadline;
			$waits++;
			sleep 0.001;
		}
		$missed++ if !$reader->value("SELECT count(*) FROM item WHERE id = $row");
	}
	return 1;
}

foreach my $round (1 .. $n_rounds)
{
	while ($checked < $round * $per_round)
	{
		$cluster->settle;
		my @writers = map { session($cluster->leader) } 1 .. 8;
		my @readers = map { session($_) } $cluster->others($cluster->leader);

		1 while $checked < $round * $per_round && write_and_read(\@writers, \@readers);
	}
	last if $round == $n_rounds;
	if ($round % 2 == 0)
	{
		$cluster->crash($cluster->leader);
		$cluster->wait_leader($cluster->others($cluster->leader));
		$cluster->start_again($cluster->leader);
		next;
	}

	my ($next) = $cluster->others($cluster->leader);
	my $prepared = session($next);

	$prepared->run('PREPARE ask AS SELECT pg_is_in_recovery()', 'EXECUTE ask');
	$cluster->in_database(postgres => sub { $cluster->make_leader($next) });
	$cluster->eventually(
		'a cached plan follows a change of leader',
		sub { $prepared->value('EXECUTE ask') eq 'f' });
}

is($missed, 0, "a client that waits for its LSN finds each of its $checked writes");
ok($waits > 0, 'the client has had to wait for its LSN');
is($went_back, 0, q{the leader's position grows with each commit, through changes of leader});

done_testing();
