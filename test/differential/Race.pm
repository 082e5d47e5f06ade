
=pod

=head1 NAME

Race - the part of a Trial in which several sessions work at the same time, and only in the group

=cut

package Race;

use strict;
use warnings;

use Checks;
use PostgreSQL::Test::Utils qw(slurp_file);
use Prepared;

# The internal errors that concurrent DDL also causes on a plain server.
my $error_of_a_race =
  qr/^(tuple concurrently|cache lookup failed|could not (open relation|find tuple)|attempted to lock)/;

# Has a function of raft_pg raised this error?  Some of its messages are PostgreSQL's.
sub is_ours
{
	my ($error) = @_;

	return grep { -e && slurp_file($_) =~ /^$error->{R}\(/m } glob "src/{,*/,*/*/}$error->{F}";
}

# Reads so many answers of a session in a race.  None may be an internal error of raft_pg.
sub read_answers
{
	my ($trial, $client, $count) = @_;

	foreach my $outcome (map { Trial::outcome($client) } 1 .. $count)
	{
		$Trial::counts{'succeeded in a race'}++ if $outcome->{C} eq '00000';
		next if $outcome->{C} !~ /^(XX|08|..R)/;
		next if $outcome->{M} =~ $error_of_a_race && !is_ours($outcome);
		Checks::logs($trial->{servers});
		Checks::found(outcome => "in a race: $outcome->{C} $outcome->{M}");
	}
	return;
}

# Sends the lines of all racing sessions to the leader at once.  The plain server cannot follow,
# since their order is left to chance.  A member may crash when the first session is half done.
sub run
{
	my ($trial, $victim) = @_;
	my $servers  = $trial->{servers};
	my @sessions = map { +{ lines => $_ } } grep { defined } @{ delete $trial->{racers} // [] };

	$trial->conclude;
	$trial->{only_group} = ++$Trial::counts{race};
	foreach my $session (@sessions)
	{
		$session->{client} = $servers->client($servers->leader);
		$session->{client}->value("$Trial::begin_session; SET deadlock_timeout = 20");
		$session->{left} = @{ $session->{lines} };
	}

	# one whose long answer nobody reads would keep its locks
	foreach my $n (0 .. $#sessions)
	{
		$sessions[$n]{client}{beside} = [ map { $_->{client} } @sessions[ $n + 1 .. $#sessions ] ];
	}
	foreach my $session (@sessions)
	{
		Trial::submit($session->{client}, $_) foreach @{ $session->{lines} }, 'ROLLBACK';
	}
	if (defined $victim && @sessions)
	{
		my $half = int($sessions[0]{left} / 2);

		read_answers($trial, $sessions[0]{client}, $half);
		$sessions[0]{left} -= $half;
		$trial->crash($victim);
		return Prepared::clean_up($trial) if $victim == 0;
	}
	read_answers($trial, $_->{client}, $_->{left} + 1) foreach @sessions;
	$_->{client}->query('DISCARD ALL') foreach @sessions;
	return Prepared::clean_up($trial);
}

1;
