
=pod

=head1 NAME

RaftCounters - a client that checks that transaction ids and sequences only advance

=head1 SYNOPSIS

  RaftCounters::create($cluster);
  my $counters = RaftCounters->start($cluster);
  # faults
  is($counters->check, '', 'ids and sequences have only advanced');

=head1 DESCRIPTION

The client follows the leader.  In each turn it fetches more values than a new leader skips, in a
transaction that rolls back.  Then it uses up some transaction ids, and commits a row with the last
value, its id and its snapshot.  For each acknowledged row it records

  ok <first value> <last value> <transaction id> <xmin> <xmax>

and each of these lines must be beyond the one before.

=cut

package RaftCounters;

use strict;
use warnings;

use parent 'RaftLoad';
use PostgreSQL::Test::Utils;
use Test::More;
use Time::HiRes qw(sleep);

my $FETCH = q{BEGIN;
	SELECT min(n), max(n) FROM (SELECT nextval('tickets_n_seq') n FROM generate_series(1, 50)) s;
	ROLLBACK};
my $USE_IDS =
  q{DO $$ BEGIN FOR i IN 1..200 LOOP PERFORM txid_current(); ROLLBACK; END LOOP; END $$};

sub create
{
	my ($cluster) = @_;

	return $cluster->on_leader(
		q{CREATE TABLE IF NOT EXISTS tickets (n bigserial, xact xid8 DEFAULT pg_current_xact_id(),
											  seen pg_snapshot DEFAULT pg_current_snapshot())}
	);
}

sub start
{
	my ($class, $cluster) = @_;
	my $self = $class->SUPER::start(
		$cluster,
		clients => 1,
		names   => [ sort keys %{ $cluster->{nodes} } ],
		suits   => 'SELECT raft_is_leader()',
		timeout => 3);

	$self->{writer} = '';
	return $self;
}

# Returns the numbers to record, or nothing if the row was not acknowledged.
sub turn
{
	my ($connection) = @_;
	my $fetched = $connection->query($FETCH);

	return if $fetched->{lost} || $fetched->{error} || $connection->query($USE_IDS)->{lost};
	my ($first, $last) = @{ $fetched->{rows}[0] };
	my $stored = $connection->query(
		"INSERT INTO tickets VALUES ($last)
			RETURNING xact, pg_snapshot_xmin(seen), pg_snapshot_xmax(seen)");
	return $stored->{committed} ? ($first, $last, @{ $stored->{rows}[0] }) : ();
}

sub client
{
	my ($self, $me, $file, @names) = @_;
	my ($connection, $turn) = (undef, 0);

	while ($self->goes_on)
	{
		$connection //= $self->connect_to($names[ $turn++ % @names ], $me);
		if (my @numbers = $connection ? turn($connection) : ())
		{
			PostgreSQL::Test::Utils::append_to_file($file, "ok @numbers\n");
		}
		elsif ($connection)
		{
			$connection->close;
			$connection = undef;
		}
		sleep 0.05;
	}
	return;
}

# What has gone back in these lines; '' = nothing.
sub violations
{
	my (@lines) = @_;
	my @found;

	foreach my $i (1 .. $#lines)
	{
		my (undef, undef,  $last, $old_xact, $old_xmin, $old_xmax) = split ' ', $lines[ $i - 1 ];
		my (undef, $first, undef, $xact,     $xmin,     $xmax)     = split ' ', $lines[$i];
		my $where = "from \"$lines[$i - 1]\" to \"$lines[$i]\"";

		push @found, "the sequence goes back $where" if $first <= $last;
		push @found, "the id goes back $where"       if $xact <= $old_xact || $xact < $old_xmax;
		push @found, "the snapshot goes back $where"
		  if $xmin < $old_xmin || $xmax < $old_xmax || $xmax <= $old_xact;
	}
	return join "\n", @found;
}

# Waits for two more rows and ends the client.  Returns what has gone back, also between the calls.
sub check
{
	my ($self) = @_;
	my $cluster = $self->{cluster};

	$self->wait_progress(2) or return 'the client does not get on';
	my @lines = ($cluster->{last_ticket} // (), $self->finish);
	$cluster->{last_ticket} = $lines[-1];
	return violations(@lines);
}

# Proves that the check can fail.
sub check_the_check
{
	my %faults = (
		'sequence' => 'ok 50 99 801 801 801',
		'id'       => 'ok 51 99 800 801 801',
		'snapshot' => 'ok 51 99 801 700 801');

	like(
		violations('ok 1 50 800 790 795', $faults{$_}),
		qr/^the $_ goes back[^\n]*$/,
		"the checker finds that the $_ goes back") foreach sort keys %faults;
	return;
}

1;
