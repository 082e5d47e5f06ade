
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

and each of these lines must be beyond the one before.  If a commit fails or loses its connection,
the client asks the next leader's pg_xact_status(), and records

  asked <transaction id> <status>

which must agree with the table.  It asks about the last acknowledged row then, too.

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

# Returns the numbers to record, or nothing if the row was not acknowledged.  Adds its id to @$ids.
sub turn
{
	my ($connection, $ids) = @_;
	my $fetched = $connection->query($FETCH);

	return if $fetched->{lost} || $fetched->{error} || $connection->query($USE_IDS)->{lost};
	my ($first, $last) = @{ $fetched->{rows}[0] };
	my $stored = $connection->query(
		"BEGIN; INSERT INTO tickets VALUES ($last)
			RETURNING xact, pg_snapshot_xmin(seen), pg_snapshot_xmax(seen)");
	return if $stored->{lost} || $stored->{error};

	push @$ids, $stored->{rows}[0][0];
	return if !$connection->query('COMMIT')->{committed};
	@$ids = $ids->[-1];
	return ($first, $last, @{ $stored->{rows}[0] });
}

# Records the status of each id.  Returns false, and keeps the id, if that is not decided yet.
sub ask
{
	my ($connection, $ids, $file) = @_;

	while (@$ids)
	{
		my $result = $connection->query("SELECT pg_xact_status('$ids->[0]')");

		return 0 if $result->{lost} || $result->{error};
		my $status = $result->{rows}[0][0] // 'unknown';
		return 0 if $status eq 'in progress';
		PostgreSQL::Test::Utils::append_to_file($file, 'asked ' . shift(@$ids) . " $status\n");
	}
	return 1;
}

sub client
{
	my ($self, $me, $file, @names) = @_;
	my ($connection, $turn) = (undef, 0);
	my @ids;

	while ($self->goes_on)
	{
		my $is_new = !$connection;

		$connection //= $self->connect_to($names[ $turn++ % @names ], $me);
		my $goes_on = $connection && (!$is_new || ask($connection, \@ids, $file));
		if (my @numbers = $goes_on ? turn($connection, \@ids) : ())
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

# The lines "asked ..." that the ids of the table's rows contradict; '' = none.
sub lies
{
	my ($stored, @lines) = @_;
	my %is_stored = map { $_ => 1 } split ' ', $stored;

	return join "\n", map { "pg_xact_status() lies: $_" } grep {
		my (undef, $id, $status) = split ' ';
		$status eq ($is_stored{$id} ? 'aborted' : 'committed');
	} @lines;
}

# Waits for two more rows and ends the client.  Returns what has gone back, also between the calls,
# and each wrong status.
sub check
{
	my ($self) = @_;
	my $cluster = $self->{cluster};
	my $stored;

	$self->wait_progress(2) or return 'the client does not get on';
	my @recorded = $self->finish;
	my @asked    = grep { /^asked/ } @recorded;
	my @lines    = ($cluster->{last_ticket} // (), grep { /^ok/ } @recorded);

	$cluster->{last_ticket} = $lines[-1];
	note 'pg_xact_status(): ', join ', ', map { (split ' ')[2] } @asked;
	$cluster->wait_until(
		'the ids of the tickets',
		sub {
			my $leader = $cluster->wait_leader;

			$stored = $cluster->value($leader, 'SELECT raft_barrier()')
			  && $cluster->value($leader, q{SELECT string_agg(xact::text, ' ') FROM tickets});
		});
	return violations(@lines) . lies($stored, @asked);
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
	is( lies('7 8', 'asked 7 committed', 'asked 8 aborted', 'asked 9 committed', 'asked 6 aborted'),
		"pg_xact_status() lies: asked 8 aborted\npg_xact_status() lies: asked 9 committed",
		'the checker finds a wrong status');
	return;
}

1;
