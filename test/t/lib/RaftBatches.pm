
=pod

=head1 NAME

RaftBatches - makes the subscription of RaftLogical commit in batches, and meet conflicts in them

=head1 SYNOPSIS

  my $batches = RaftBatches->new($logical);
  $batches->start;
  # faults
  $batches->check;
  $batches->check_coverage;

=head1 DESCRIPTION

A client commits bursts of small transactions on the publisher.  Now and then one of them inserts
the key 0, which only the group has.  The client skips whatever transaction an error in a server's
log names, by ALTER SUBSCRIPTION or by advancing the origin.  No other row may get lost.

=cut

package RaftBatches;

use strict;
use warnings;

use parent 'RaftLoad';
use List::Util qw(max);
use PostgreSQL::Test::Utils;
use RaftClient;
use RaftConsumer;
use Test::More;
use Time::HiRes qw(sleep);

my $rows = q{SELECT count(*) || ' ' || sum(id) FROM burst WHERE id > 0};

# Adds the table "burst" to the subscription.  In the group, it notes the transaction of each row.
sub new
{
	my ($class, $logical) = @_;

	$logical->ask(leader =>
		  'CREATE TABLE burst (id int PRIMARY KEY, xact xid8 DEFAULT pg_current_xact_id()); INSERT INTO burst VALUES (0)'
	);
	$logical->ask(
		publisher => 'CREATE TABLE burst (id serial); ALTER PUBLICATION others ADD TABLE burst');
	$logical->ask(leader => 'ALTER SUBSCRIPTION inflow REFRESH PUBLICATION');
	$logical->await_copies or die 'the table of bursts is not copied';
	return bless {
		logical => $logical,
		cluster => $logical->{cluster},
		named   => 0,
		stop    => PostgreSQL::Test::Utils::tempdir() . '/stop' }, $class;
}

# Commits 40 transactions on the publisher, and perhaps one with a conflict among them.
sub burst
{
	my ($session, $has_conflict) = @_;
	my @values = ('DEFAULT') x 40;

	$values[ rand @values ] = 0 if $has_conflict;
	return $session->query(join '',
		map { "BEGIN; INSERT INTO burst VALUES ($_); COMMIT;" } @values);
}

# Returns the servers' logs, each from its offset in the hash on, and advances these.
sub read_logs
{
	my ($cluster, $offsets) = @_;
	my $text = '';

	foreach my $file (grep { -e } map { $_->logfile } values %{ $cluster->{nodes} })
	{
		my $more = slurp_file($file, $offsets->{$file} //= 0);

		$offsets->{$file} += length $more;
		$text .= $more;
	}
	return $text;
}

# Returns the LSN, as a number, of each conflict in a log that names one.
sub named_lsns
{
	my ($log) = @_;

	return
	  map { m{finished at (\w+)/(\w+)} ? hex($1) << 32 | hex($2) : () }
	  $log =~ /ERROR: .*burst.*\n(?:(?!.*CONTEXT: ).*\n){0,9}.*CONTEXT: (.*)/g;
}

# Takes the next step to get past the last conflict that was named.  Any step may fail, or have an
# unknown outcome, so the subscription's state says which one is next.  Returns false after an error.
sub resolve
{
	my ($self, $session) = @_;
	my $named = $self->{named} =
	  max($self->{named}, named_lsns(read_logs($self->{cluster}, $self->{offsets} //= {})));
	my $lsn    = RaftConsumer::text($named);
	my $result = $session->query(
		"SELECT CASE
		WHEN remote_lsn > '$lsn' THEN CASE WHEN NOT subenabled THEN 'ALTER SUBSCRIPTION inflow ENABLE' END
		WHEN $named / 8 % 2 = 0 THEN CASE WHEN subskiplsn <> '$lsn' THEN 'ALTER SUBSCRIPTION inflow SKIP (lsn = ''$lsn'')' END
		WHEN subenabled THEN 'ALTER SUBSCRIPTION inflow DISABLE'
		ELSE format('SELECT pg_replication_origin_advance(%L, %L) FROM raft.origins WHERE relid = 0 AND remote_lsn <= %2\$L',
			'pg_' || oid, pg_lsn '$lsn' + 1) END
		FROM pg_subscription JOIN raft.origins ON name = subname AND relid = 0 WHERE raft_is_leader()");

	return 0 if RaftClient::code_of($result) || !@{ $result->{rows} };
	my $step = $result->{rows}[0][0];
	return !$step || !RaftClient::code_of($session->query($step));
}

# Main loop of the client.  It adds a conflict only when an error has named the one before.
sub work
{
	my ($self)    = @_;
	my $logical     = $self->{logical};
	my $publisher = $logical->session('publisher');
	my ($session, $turn, $named_before) = (undef, 0, -1);

	@$self{qw(suits timeout)} = ('SELECT raft_is_leader()', 3);
	while ($self->goes_on)
	{
		if ($turn++ % 10 == 0)
		{
			my $has_conflict = $self->{named} > $named_before && rand() < 0.3;

			$named_before = $self->{named} if $has_conflict;
			burst($publisher, $has_conflict);
		}
		$session //= $self->connect_to($logical->any_server, 'conflicts');
		$session = undef if $session && !$self->resolve($session);
		sleep 0.1;
	}
	return;
}

# Starts the client.  The subscription must not have disable_on_error.
sub start
{
	my ($self) = @_;

	unlink $self->{stop};
	$self->{files} = [];
	return $self->spawn(sub { $self->work });
}

# Skips conflicts until a last row has arrived, and returns true if the group then has all others.
sub catch_up
{
	my ($self) = @_;
	my $logical  = $self->{logical};
	my ($last) = $logical->ask(publisher => 'INSERT INTO burst DEFAULT VALUES RETURNING id');

	return $self->{cluster}->wait_until(
		'the last burst',
		sub {
			$self->resolve($logical->session('leader') // return 0);
			return scalar $logical->ask(leader => "SELECT FROM burst WHERE id = $last");
		}) && join('', $logical->ask(leader => $rows)) eq join('', $logical->ask(publisher => $rows));
}

# Ends the client, and tests the group's rows.
sub check
{
	my ($self) = @_;

	$self->finish;
	return ok($self->catch_up, 'whoever skips the conflicts that errors name loses nothing else');
}

# Tests that there have been batches, and conflicts within them.  A short run may need further bursts.
sub check_coverage
{
	my ($self) = @_;
	my $logical  = $self->{logical};
	my $failed = sub {
		scalar(() = read_logs($self->{cluster}, {}) =~
			  /ERROR: .*burst.*\n(?:.*\n){0,9}?.*CONTEXT: +applying several/g);
	};
	my $batches = 'SELECT count(*) FROM burst GROUP BY xact HAVING count(*) > 1 ORDER BY 1';

	$self->{cluster}->wait_until(
		'a conflict within a batch',
		sub {
			return 1 if $failed->() && $logical->ask(leader => $batches);
			burst($logical->session('publisher'), 1);
			$self->catch_up or die 'a burst has lost rows';
			return 0;
		});
	my @sizes = $logical->ask(leader => $batches);

	note sprintf
	  '%d batches of up to %d transactions; %d conflicts, and %d batches that they undid',
	  scalar @sizes, $sizes[-1] // 0,
	  $logical->ask(publisher => 'SELECT count(*) FROM burst WHERE id = 0'), $failed->();
	return ok(@sizes && $failed->(),
		'the subscription has run in batches, and met conflicts in them');
}

1;
