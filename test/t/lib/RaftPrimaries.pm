
=pod

=head1 NAME

RaftPrimaries - compares the health check /primary of each server with whether it takes writes

=head1 SYNOPSIS

  RaftPrimaries::create($cluster);
  my $primaries = RaftPrimaries->start($cluster, $http);
  # faults
  $primaries->check;

=head1 DESCRIPTION

One process for each server asks /primary, lets an ordinary role insert a row there, and asks again.  If both
answers are the same, the write should agree with them.  It need not always: the check speaks for all
databases, and waits for the others after an election.  But a disagreement must be rare, and must end.  And a server
must soon stop claiming a term once another server has claimed a later one, whatever becomes of its writes.

=cut

package RaftPrimaries;

use strict;
use warnings;

use parent 'RaftLoad';
use Test::More;
use Time::HiRes qw(sleep time);

# The pause between two attempts, how many in a row may disagree, and how many may claim an outdated term.
my $pause        = 0.3;
my $patience     = 40;
my $max_outdated = 10;

sub create
{
	my ($cluster) = @_;

	return $cluster->define(
		'CREATE ROLE balanced LOGIN; CREATE TABLE visits (id int); GRANT INSERT ON visits TO balanced');
}

sub start
{
	my ($class, $cluster, $http) = @_;
	my $self = $class->SUPER::start($cluster, clients => 0, user => 'balanced', timeout => 3);

	$self->{http} = $http;
	foreach my $name (sort keys %{ $cluster->{nodes} })
	{
		$self->spawn(sub { $self->poll($name, @_) });
	}
	return $self;
}

# Returns the term in which a server claims to be the primary, or 0.
sub claim
{
	my ($self, $name) = @_;
	my $answer = eval { $self->{http}->json($name, '/primary', timeout => 3) };

	return $answer ? $answer->{timeline} : 0;
}

# Records lines of a server's name, the time, its claim, the result of the write, and its claim afterwards.
sub poll
{
	my ($self, $name, $file) = @_;
	my $connection;

	open my $history, '>>', $file or die "$file: $!";
	while ($self->goes_on)
	{
		my $began  = time;
		my $before = $self->claim($name);
		my $result = ($connection //= $self->connect_to($name, 'primaries'))
		  && $connection->query('INSERT INTO visits VALUES (1)');
		my $verdict = !$result ? 'refused' : $result->{committed} ? 'ok' : RaftLoad::verdict($result);

		undef $connection if $verdict eq 'unknown';
		print $history join(' ', $name, $began, $before, $verdict, $self->claim($name)), "\n";
		sleep $pause;
	}
	return close $history;
}

# Returns a list of what is wrong with these lines of poll().
sub violations
{
	my (%claimants, %run, %outdated, %count, @found);
	my $newest = 0;

	foreach my $line (sort { (split ' ', $a)[1] <=> (split ' ', $b)[1] } @_)
	{
		my ($name, undef, $before, $verdict, $after) = split ' ', $line;

		$claimants{$_}{$name} = 1 foreach grep { $_ } $before, $after;
		$newest = $before if $before > $newest;
		push @found, "$name still claims term $before in term $newest"
		  if $before && $before < $newest && ++$outdated{$before} == $max_outdated;
		next if $before != $after || $verdict eq 'unknown';
		my $agrees = !!$before == ($verdict eq 'ok');

		$count{ $agrees ? $verdict : 'wrong' }++;
		$run{$name} = $agrees ? 0 : ($run{$name} // 0) + 1;
		push @found, "$name has been wrong $patience times in a row: $line" if $run{$name} == $patience;
	}
	note '/primary and the writes: ', join ', ', map { "$count{$_} $_" } sort keys %count;
	push @found, map { "two primaries in term $_" } grep { keys %{ $claimants{$_} } > 1 } keys %claimants;
	push @found, '/primary is often wrong' if 3 * ($count{wrong} // 0) >= ($count{ok} // 0);
	return @found;
}

# A test: stops the processes, and checks what they have recorded.
sub check
{
	my ($self) = @_;

	return is(join('; ', violations($self->finish)), '', '/primary agrees with who takes writes');
}

# A test: the check can fail.
sub check_the_check
{
	return is(
		scalar(violations('a 1 2 ok 2', 'b 2 2 refused 0', ('c 3 0 ok 0') x $patience, ('d 4 1 unknown 1') x $max_outdated)),
		4, 'two primaries in a term, an outdated one, and a check that stays wrong are noticed');
}

1;
