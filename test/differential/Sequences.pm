
=pod

=head1 NAME

Sequences - compares the positions of sequences

=head1 DESCRIPTION

See "Sequences" in README.md.  For each sequence, by its OID on the plain server, this keeps what was
last read there, and:

  floor        the position that a committed transaction has reached; no member may be below it
  is_settled   true if nothing has happened since then, so that followers are exactly there

=cut

package Sequences;

use strict;
use warnings;

use Checks;

our $is_on;

# The position is 0 before the first call.  It follows from the script, unless sessions cache values, or
# the plan of a view's query decides how many are taken.
my $query =
  q{SELECT c.oid, c.oid::regclass, relfilenode, coalesce(pg_sequence_last_value(c.oid), 0),
		seqcycle::int, (seqcache = 1 AND NOT EXISTS (SELECT FROM pg_depend
			WHERE refobjid = c.oid AND classid = 'pg_rewrite'::regclass))::int
	FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid
	WHERE relpersistence = 'p' AND relnamespace::regnamespace::text <> 'raft'};

sub new
{
	my ($class, $servers) = @_;
	return bless { servers => $servers, known => {} }, $class;
}

# Returns a server's logged sequences, by their names.
sub positions
{
	my ($servers, $name) = @_;
	my $result = $servers->admin($name)->query($query);
	my $error  = Servers::error_of($result);

	Checks::found(sequences => "$error on $name") if $error;
	return {
		map {
			my %row;
			@row{qw(oid name file position cycles is_exact)} = @$_;
			$row{name} => \%row
		} @{ $result->{rows} } };
}

# Says that, since the last step, the servers may have taken different numbers of values, or that a
# transaction which has taken some may not have committed.
sub expect_noise { my ($self) = @_; return $self->{is_noisy} = 1; }

sub require_floor
{
	my ($sequence, $name, $position) = @_;

	Checks::found(
		sequences => "a sequence has gone back on $name",
		"$sequence->{name} is at $position, but $sequence->{floor} was taken"
	) if $position < $sequence->{floor};
	return;
}

# Gives a sequence of the plain server the leader's position.
sub follow
{
	my ($self, $sequence, $position) = @_;

	$sequence->{position} = $position;
	return $self->{servers}->admin('plain')
	  ->value(
		"SELECT setval($sequence->{oid}::regclass, " . ($position ? "$position)" : '1, false)'));
}

# Compares the plain server with the leader, when no transaction is open or prepared.
sub end_step
{
	my ($self) = @_;

	return if !$is_on;
	my ($servers, $is_noisy) = ($self->{servers}, delete $self->{is_noisy});
	my $plain = positions($servers, 'plain');
	my $group = %$plain && positions($servers, $servers->leader);

	foreach my $now (map { $plain->{$_} } sort keys %$plain)
	{
		my $last     = $self->{known}{ $now->{oid} } // { file => 0, position => 0 };
		my $position = ($group->{ $now->{name} } // next)->{position};   # else Checks::rows() fails
		my $is_reset = $now->{file} != $last->{file} || $now->{position} < $last->{position};
		my $is_exact = !$is_noisy && $now->{is_exact} && ($last->{is_exact} // !$now->{position});

		Checks::found(
			sequences => 'a position differs from the plain server',
			"$now->{name} is at $position, not at $now->{position}"
		) if $is_exact && $position != $now->{position};
		@$now{qw(floor is_settled)} =
			$is_exact && ($is_reset || $position != $last->{position}) ? ($position, 1)
		  : $is_reset                                                  ? (0, 0)
		  :   ($last->{floor}, $is_exact && $last->{is_settled});
		$now->{floor} = 0 if $now->{cycles} && !$now->{is_settled};
		require_floor($now, 'the leader', $position);
		$self->follow($now, $position) if $position != $now->{position};
		$Trial::counts{'equal positions of sequences'}++
		  if $is_exact && $position != $last->{position};
	}
	$self->{known} = { map { $_->{oid} => $_ } values %$plain };
	return;
}

# Checks the followers, which must have applied everything, right after end_step().
sub compare
{
	my ($self) = @_;
	my $servers = $self->{servers};

	foreach my $name (%{ $self->{known} } ? $servers->followers : ())
	{
		my $follower = positions($servers, $name);

		foreach my $sequence (values %{ $self->{known} })
		{
			my $position = ($follower->{ $sequence->{name} } // next)->{position};

			require_floor($sequence, $name, $position);
			Checks::found(
				sequences => "a position differs on $name",
				"$sequence->{name} is at $position, not at $sequence->{floor}"
			) if $sequence->{is_settled} && $position != $sequence->{floor};
		}
	}
	return;
}

1;
