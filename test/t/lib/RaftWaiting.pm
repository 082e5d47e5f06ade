
=pod

=head1 NAME

RaftWaiting - the methods of RaftCluster that wait for a condition

=head1 DESCRIPTION

All times are upper limits after which a test gives up, never expectations: on a slow
machine a test is slow, but does not fail.

=cut

package RaftWaiting;

use strict;
use warnings;

use JSON::XS   ();
use List::Util ();
use PostgreSQL::Test::Utils;
use Test::More;
use Time::HiRes qw(sleep time);

# Polls, ever less often, until the condition is true.  After a timeout prints the states of the nodes and returns
# false.  Meanwhile value() keeps its connections: a new backend for each question would take most
# of the processor from the servers.
sub wait_until
{
	my ($self, $what, $condition, %options) = @_;
	my $begin    = time;
	my $deadline = $begin + ($options{timeout} // $RaftCluster::patience);
	local $self->{kept} = {};

	while (time < $deadline)
	{
		my $value = $condition->();
		return $value if $value;
		sleep List::Util::min(0.02 + (time - $begin) / 8, 0.15);
	}
	diag("gave up waiting: $what");
	$self->report;
	return 0;
}

# A test: the condition comes to be true.
sub eventually
{
	my ($self, $property, $condition) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return ok($self->wait_until($property, $condition), $property);
}

# A test: waits until the query has this value on a node, or on all nodes of an array.
sub becomes
{
	my ($self, $names, $query, $expected, $name) = @_;
	my $values;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$names = [$names] if !ref $names;
	$self->wait_until(
		$name,
		sub {
			$values = [ map { $self->value($_, $query) // 'nothing' } @$names ];
			return !grep { $_ ne $expected } @$values;
		});
	return is_deeply($values, [ ($expected) x @$names ], $name);
}

# Waits until a query on this node returns true or a number other than 0, and returns that.
sub wait_for
{
	my ($self, $name, $query, @options) = @_;
	return $self->wait_until("\"$query\" on $name",
		sub { ($self->value($name, $query, @options) // '') =~ s/^f$//r });
}

# Waits until a column of this node's raft_state() has a value, or matches a pattern.
sub wait_state
{
	my ($self, $name, $column, $wanted) = @_;
	my $pattern = ref $wanted ? $wanted : qr/^\Q$wanted\E\z/;

	return $self->wait_until("the $column of $name to be $wanted",
		sub { ($self->state($name)->{$column} // '') =~ $pattern });
}

# Waits until this node's server log, from an offset on, matches a pattern.
sub wait_logged
{
	my ($self, $name, $pattern, $offset) = @_;
	return $self->wait_until("$name to log $pattern",
		sub { slurp_file($self->node($name)->logfile, $offset) =~ $pattern });
}

sub report
{
	my ($self) = @_;

	foreach my $name ($self->names)
	{
		my $state = $self->{paused}{$name} ? { paused => 1 } : $self->state($name);
		diag("$name: " . (%$state ? JSON::XS->new->canonical->encode($state) : 'does not answer'));
	}
	return;
}

# Waits until these nodes (default: all) follow one leader in the same term; returns its name.
sub wait_leader
{
	my ($self, @names) = @_;
	@names = $self->names if !@names;

	return $self->wait_until(
		"one leader of @names",
		sub {
			my @states  = map  { $self->state($_) } @names;
			my @leaders = grep { ($states[$_]{role} // '') eq 'leader' } 0 .. $#names;
			return 0 if @leaders != 1;
			my $leader = $names[ $leaders[0] ];
			my $term   = $states[ $leaders[0] ]{term};
			foreach my $state (@states)
			{
				return 0
				  if !defined $state->{term}
				  || $state->{term} != $term
				  || ($state->{leader} // '') ne $leader;
			}
			return $leader;
		});
}

# Transfers the leadership until this node has it.  A transfer may fail only as retry() allows.
sub make_leader
{
	my ($self, $name) = @_;

	return $self->retry(
		"$name to lead",
		sub {
			my $now = $self->wait_leader or return 'nobody leads';

			return '' if $now eq $name;
			return $self->attempt($now, "SELECT raft_transfer_leadership('$name')")
			  || ($self->wait_leader eq $name ? '' : 'lost: another node has been elected since');
		});
}

sub wait_applied
{
	my ($self, $index, @names) = @_;
	@names = $self->names if !@names;

	return $self->wait_until(
		"index $index applied by @names",
		sub {
			!grep { ($self->state($_)->{applied_index} // -1) < $index } @names;
		});
}

# Waits until all nodes have applied what is committed now.  While clients write, each new barrier
# asks for more, so a node that lags need only reach the index of the first one that succeeded.
sub catch_up
{
	my ($self) = @_;
	my $target;
	my $has_caught_up = sub {
		my ($name) = @_;
		my $index = $self->observe($name, 'SELECT raft_barrier()');

		$target //= $index;
		return 1 if defined $index;
		my $state = $target && $self->state($name) or return 0;

		return ($state->{state} // '') eq 'lagging' && $state->{applied_index} >= $target;
	};

	return $self->wait_until(
		'all nodes to catch up',
		sub {
			!grep { !$has_caught_up->($_) } $self->names;
		});
}

# Where the replicated tables of the members differ, by their checksums, or why they could not be
# compared; '' = nowhere.
sub differences
{
	my ($self, $name) = @_;
	my $deadline = time + $RaftCluster::patience;
	my $result;

	do
	{
		my $client = $self->client($name, timeout => $RaftCluster::patience + 30)
		  or return "$name: $RaftClient::error";
		$result = $client->query(
			"SELECT concat_ws(' ', coalesce(table_name, object), node, error), equal FROM raft_verify('$RaftCluster::patience s')"
		);
		$client->close;
	} while ($result->{error} && $result->{error}{C} eq '40001' && time < $deadline);

	return "$result->{error}{C} $result->{error}{M}" if $result->{error};
	return 'connection lost'                         if $result->{lost};
	return 'no answer'                               if !@{ $result->{rows} };
	return join "\n", map { $_->[0] } grep { ($_->[1] // '') ne 't' } @{ $result->{rows} };
}

# Waits until these nodes have applied the whole log and have the same state.
sub wait_same_state
{
	my ($self, @names) = @_;
	@names = $self->names if !@names;

	return $self->wait_until(
		"the same state on @names",
		sub {
			my @states = map { $self->state($_) } @names;
			my $last   = $states[0]{last_index} // return 0;
			foreach my $state (@states)
			{
				return 0
				  if ($state->{last_index} // -1) != $last
				  || ($state->{applied_index} // -1) != $last;
			}
			my @digests = map { $self->digest($_) // return 0 } @names;
			return !grep { $_ ne $digests[0] } @digests;
		});
}

1;
