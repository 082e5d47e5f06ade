
=pod

=head1 NAME

RaftIsolation - finds out whether recorded transactions were isolated from each other as promised

=head1 SYNOPSIS

  my $history = RaftIsolation->new(@lines);
  print join "\n", $history->violations;

=head1 DESCRIPTION

It works like Elle, the checker of Jepsen: every write is unique, and what was read tells in which order the writes of
a key took effect.  From that follows which transactions must have come before which others.  If they form a cycle, there
was no such order.  Lines of a history:

  ID LEVEL STATUS BEGAN ENDED SESSION [OPERATION]...     a transaction
  final KEY VALUE                                        what the key contains in the end
  present [ID]...                                        transactions that have taken effect in the end

  LEVEL      rc, rr, ser: READ COMMITTED, REPEATABLE READ, SERIALIZABLE; or snapshot, for one that only reads, from
             one snapshot, on any node
  STATUS     ok, failed (has no effect), unknown
  BEGAN, ENDED   by a clock that all clients share
  OPERATION  a:KEY:ELEMENT (append to a list), w:KEY:ID (write a register), r:KEY:VALUE (read either)

The keys of lists begin with "l"; all others are registers.  An element is the number of its transaction, followed by one more digit.
A transaction reads each register before it writes it.

What is promised, with the place of a transaction in the log as its commit, and each snapshot between two such places:

  - a version is read or replaced only after its commit, except by its own transaction
  - from REPEATABLE READ on, all reads are from one snapshot, and no other transaction writes the same key between the
    snapshot and the commit
  - transactions at SERIALIZABLE can have happened one after another
  - what begins after another one was acknowledged has a later place
  - a session never sees less than before

So one graph has the commits and the snapshots, and another one the transactions at SERIALIZABLE.  Neither may have a cycle.

=cut

package RaftIsolation;

use strict;
use warnings;

use List::Util qw(min);

use constant MOST => 10;    # violations of one sort that are reported

sub new
{
	my ($class, @lines) = @_;
	my $self = bless {
		transactions => {},
		final        => {},
		present      => {},
		versions     => {},
		place        => {},
		found        => [] }, $class;

	foreach my $line (@lines)
	{
		my ($id, @words) = split ' ', $line;

		if ($id eq 'final') { $self->{final}{ $words[0] } = $words[1] // ''; }
		elsif ($id eq 'present') { $self->{present}{$_} = 1 foreach @words; }
		else
		{
			my %transaction = (id => $id);

			(@transaction{qw(level status began ended session)}, @{ $transaction{operations} }) =
			  @words;
			$self->{transactions}{$id} = \%transaction;
		}
	}
	return $self;
}

sub violations
{
	my ($self) = @_;

	$self->check_outcomes;
	$self->order_versions;

	# without an order of the versions, nothing else can be said
	return @{ $self->{found} } if @{ $self->{found} };

	$self->{events} = new_graph();
	$self->{serial} = new_graph();
	$self->add_dependencies($_) foreach $self->in_effect;
	$self->add_times;
	$self->add_sessions;
	$self->report_cycles($self->{events});
	$self->report_cycles($self->{serial});
	return @{ $self->{found} };
}

sub report
{
	my ($self, $sort, $text) = @_;

	push @{ $self->{found} }, "$sort: $text" if ++$self->{reported}{$sort} <= MOST;
	return;
}

# Transactions that have taken effect, and reads that were answered.
sub in_effect
{
	my ($self) = @_;
	return grep { $_->{level} eq 'snapshot' ? $_->{status} eq 'ok' : $self->{present}{ $_->{id} } }
	  map { $self->{transactions}{$_} } sort { $a <=> $b } keys %{ $self->{transactions} };
}

# --- outcomes ---

sub check_outcomes
{
	my ($self) = @_;

	foreach my $transaction (values %{ $self->{transactions} })
	{
		my ($id, $status) = @$transaction{qw(id status)};

		next if $transaction->{level} eq 'snapshot';
		$self->report('lost', "$id was acknowledged and is not there")
		  if $status eq 'ok' && !$self->{present}{$id};
		$self->report('failed', "$id has failed and is there")
		  if $status eq 'failed' && $self->{present}{$id};
	}
	$self->report('invented', "nobody has begun $_")
	  foreach grep { !$self->{transactions}{$_} } keys %{ $self->{present} };
	return;
}

# --- in which order the versions of a key took effect ---

# {versions}{key} are the transactions that wrote it, in order; {place}{key} maps what can be read
# to the number of versions.
sub order_versions
{
	my ($self) = @_;
	my %written;    # key => [[transaction, element, what it has read]...]

	foreach my $transaction ($self->in_effect)
	{
		my %seen;

		foreach my $operation (@{ $transaction->{operations} })
		{
			my ($kind, $key, $value) = split /:/, $operation;

			if ($kind eq 'r') { $seen{$key} = $value; }
			else { push @{ $written{$key} }, [ $transaction->{id}, $value, $seen{$key} ]; }
		}
	}
	foreach my $key (sort keys %{ { %written, %{ $self->{final} } } })
	{
		my $final = $self->{final}{$key} // '';

		if ($key =~ /^l/) { $self->order_list($key, $final, $written{$key} // []); }
		else              { $self->order_register($key, $final, $written{$key} // []); }
	}
	return;
}

sub order_list
{
	my ($self, $key, $final, $written) = @_;
	my $versions = $self->{versions}{$key} = [];
	my $place    = $self->{place}{$key}    = {};
	my %written  = map { $_->[1] => 1 } @$written;
	my ($last, %seen) = (0);

	foreach my $element (split /,/, $final)
	{
		my $id = int $element / 10;

		$self->report('twice', "$key contains $element twice") if $place->{$element};
		$self->report('invented',
			"$key contains $element, which no transaction in effect has appended")
		  if !$written{$element};
		$self->report('order', "$key contains $last before $element")
		  if int $last / 10 == $id && $last > $element;
		if (int $last / 10 != $id)
		{
			$self->report('G0', "$key contains elements of others between those of $id")
			  if $seen{$id}++;
			push @$versions, $id;
		}
		$place->{$element} = @$versions;
		$last = $element;
	}
	$self->report('torn', "$key is missing $_") foreach grep { !$place->{$_} } sort keys %written;
	return;
}

# Each writer has read what it replaced, so the versions form a chain that begins with 0.  What
# nobody writes never changes.
sub order_register
{
	my ($self, $key, $final, $written) = @_;
	my $versions = $self->{versions}{$key} = [];
	my $place    = $self->{place}{$key}    = { (@$written ? 0 : $final) => 0 };
	my %next;

	foreach my $write (@$written)
	{
		my ($id, undef, $replaced) = @$write;

		$self->report('lost update',
			"$id and $next{$replaced} have both replaced the value $replaced of $key")
		  if $next{$replaced};
		$next{$replaced} = $id;
	}
	for (my $value = 0; $value = delete $next{$value};)
	{
		push @$versions, $value;
		$place->{$value} = @$versions;
	}
	$self->report('torn', "$next{$_} has replaced the value $_ of $key, which it never had")
	  foreach sort keys %next;
	$self->report('lost update', "$key is $final in the end, and not $versions->[-1]")
	  if @$versions && $versions->[-1] ne $final;
	return;
}

# --- what was read ---

# How many versions of the key this value contains; undef if there was no such value.  "own" are the
# elements that the reader itself has appended before, or the value that it has written.
sub place
{
	my ($self, $reader, $key, $value, $own) = @_;
	my $id = $reader->{id};

	if ($own ne '' && $value !~ s/(?:^|,)\Q$own\E$//)
	{
		$self->report('internal', "$id read $value from $key, without its own $own");
		return undef;
	}
	return undef if $own ne '' && $key !~ /^l/;
	return 0     if $value eq '';

	my ($last) = $value =~ /(\d+)$/;
	my $final  = $self->{final}{$key} // '';
	my $place  = $self->{place}{$key}{$last};

	if (!defined $place || $key =~ /^l/ && index("$final,", "$value,") != 0)
	{
		my ($aborted) = grep { $self->{transactions}{$_} && !$self->{present}{$_} }
		  map { $key =~ /^l/ ? int $_ / 10 : $_ } split /,/, $value;

		if ($aborted)
		{
			$self->report('G1a',
				"$id read from $key what $aborted has written, which has no effect");
		}
		else { $self->report('order', "$id read $value from $key, which is $final in the end"); }
		return undef;
	}
	if ($key =~ /^l/ && $final =~ /\b$last,(\d+)/ && int $1 / 10 == int $last / 10)
	{
		$self->report('G1b', "$id read from $key an intermediate state of " . int $last / 10);
		return undef;
	}
	return $place;
}

sub add_dependencies
{
	my ($self, $transaction) = @_;
	my $id = $transaction->{id};
	my %own;

	foreach my $operation (@{ $transaction->{operations} })
	{
		my ($kind, $key, $value) = split /:/, $operation;
		my $versions = $self->{versions}{$key} // [];

		if ($kind eq 'a' || $kind eq 'w')
		{
			my $place = $self->{place}{$key}{$value};

			$self->depend($versions->[ $place - 2 ], $id, 'ww', $key) if $place > 1;
			$own{$key} = $kind eq 'a' && defined $own{$key} ? "$own{$key},$value" : $value;
			next;
		}
		my $place = $self->place($transaction, $key, $value // '', $own{$key} // '') // next;
		$self->depend($versions->[ $place - 1 ], $id, 'wr', $key) if $place > 0;
		$self->depend($id, $versions->[$place],       'rw', $key) if $place < @$versions;
	}
	return;
}

# --- the graphs ---

# Nodes are numbered; {next} and {why} have the edges of each.
sub new_graph { return { number => {}, names => [], next => [], why => [] }; }

sub edge
{
	my ($graph, $from, $to, $why) = @_;
	my ($tail, $head) = map { $graph->{number}{$_} //= push(@{ $graph->{names} }, $_) - 1 } $from,
	  $to;

	push @{ $graph->{next}[$tail] }, $head;
	push @{ $graph->{why}[$tail] },  $why;
	return;
}

# The node of a transaction's commit; a transaction that only reads has but a snapshot.
sub commit_of
{
	my ($self, $id) = @_;
	return $self->{transactions}{$id}{level} eq 'snapshot' ? "$id reads" : "$id commits";
}

# At READ COMMITTED each statement has a snapshot of its own, so all that is known is that it is
# older than the commit.
sub snapshot_of
{
	my ($self, $id) = @_;
	return $self->{transactions}{$id}{level} eq 'rc' ? "$id commits" : "$id reads";
}

# The second transaction depends on the first one: it has replaced (ww) or read (wr) its version, or
# replaced the one that the first one has read (rw).
sub depend
{
	my ($self, $first, $second, $kind, $key) = @_;
	my ($level, $other) = map { $self->{transactions}{$_}{level} } $first, $second;

	return                                               if $first == $second;
	edge($self->{serial}, $first, $second, "$kind $key") if $level eq 'ser' && $other eq 'ser';
	if ($kind ne 'rw')
	{
		edge($self->{events}, $self->commit_of($first), $self->snapshot_of($second), "$kind $key");
	}
	elsif ($level ne 'rc')
	{
		edge($self->{events}, $self->snapshot_of($first), $self->commit_of($second), "rw $key");
	}
	return;
}

# What was acknowledged comes before what began later.  Nodes for moments keep the number of edges
# small.
sub add_times
{
	my ($self)  = @_;
	my @writers = grep { $_->{level} ne 'snapshot' } $self->in_effect;
	my @moments = sort { $a->[0] <=> $b->[0] || $a->[1] <=> $b->[1] }
	  map { ([ $_->{began}, 0, $_ ], $_->{status} eq 'ok' ? [ $_->{ended}, 1, $_ ] : ()) } @writers;
	my $moment = 0;

	foreach my $event (@moments)
	{
		my ($time, $is_end, $transaction) = @$event;
		my ($id, $is_serializable) = ($transaction->{id}, $transaction->{level} eq 'ser');

		if ($is_end)
		{
			my $before = "moment $moment";
			my $now    = 'moment ' . ++$moment;

			edge($_,              $before,       $now, '') foreach @$self{qw(events serial)};
			edge($self->{events}, "$id commits", $now, 'time');
			edge($self->{serial}, $id,           $now, 'time') if $is_serializable;
			next;
		}
		edge($self->{events}, "$id reads", "$id commits", '') if $transaction->{level} ne 'rc';
		edge(
			$self->{events},
			"moment $moment",
			$is_serializable ? "$id reads" : "$id commits", 'time');
		edge($self->{serial}, "moment $moment", $id, 'time') if $is_serializable;
	}
	return;
}

sub add_sessions
{
	my ($self) = @_;
	my %last;

	foreach my $transaction (sort { $a->{began} <=> $b->{began} } $self->in_effect)
	{
		my ($id, $session) = @$transaction{qw(id session)};

		edge($self->{events}, $self->commit_of($last{$session}), $self->snapshot_of($id), 'session')
		  if $last{$session};
		$last{$session} = $id;
	}
	return;
}

# --- cycles ---

# Tarjan's algorithm, without recursion.  Returns the strongly connected components with more than
# one node.
sub components
{
	my ($graph) = @_;
	my $next = $graph->{next};
	my (@index, @low, @on_stack, @stack, @components);
	my $count = 0;

	foreach my $root (0 .. $#{ $graph->{names} })
	{
		next if defined $index[$root];
		my @path = ([ $root, 0 ]);

		while (@path)
		{
			my $frame = $path[-1];
			my $node  = $frame->[0];

			if ($frame->[1] == 0)
			{
				$index[$node] = $low[$node] = $count++;
				push @stack, $node;
				$on_stack[$node] = 1;
			}
			if (defined(my $child = $next->[$node] && $next->[$node][ $frame->[1]++ ]))
			{
				if    (!defined $index[$child]) { push @path, [ $child, 0 ]; }
				elsif ($on_stack[$child])       { $low[$node] = min($low[$node], $index[$child]); }
				next;
			}
			pop @path;
			$low[ $path[-1][0] ] = min($low[ $path[-1][0] ], $low[$node]) if @path;
			next if $low[$node] != $index[$node];

			my @component;
			do { push @component, pop @stack; $on_stack[ $component[-1] ] = 0 }
			  until $component[-1] == $node;
			push @components, \@component if @component > 1;
		}
	}
	return @components;
}

# Returns a shortest cycle through this node, within its component, as [node, why, node, why...].
sub cycle_through
{
	my ($graph, $start, $inside) = @_;
	my @queue = ([$start]);
	my %seen;

	while (my $path = shift @queue)
	{
		my $node = $path->[-1];

		foreach my $edge (0 .. $#{ $graph->{next}[$node] // [] })
		{
			my ($to, $why) = ($graph->{next}[$node][$edge], $graph->{why}[$node][$edge]);

			return [ @$path, $why ] if $to == $start;
			push @queue, [ @$path, $why, $to ] if $inside->{$to} && !$seen{$to}++;
		}
	}
	return;
}

sub report_cycles
{
	my ($self, $graph) = @_;

	foreach my $component (components($graph))
	{
		my %inside = map { $_ => 1 } @$component;
		my ($shortest) = sort { @$a <=> @$b }
		  map { cycle_through($graph, $_, \%inside) } @$component[ 0 .. min($#$component, 50) ];
		my @kinds = map { $shortest->[ 2 * $_ + 1 ] =~ /^(\w+)/ ? $1 : () } 0 .. $#$shortest / 2;
		my $text  = join ' ',
		  map { $_ % 2 ? "-$shortest->[$_]->" : $graph->{names}[ $shortest->[$_] ] }
		  0 .. $#$shortest;

		$self->report(name_of($graph == $self->{serial}, @kinds),
			"$text $graph->{names}[$shortest->[0]]");
	}
	return;
}

# The usual name of an anomaly, by the kinds of its edges.
sub name_of
{
	my ($is_serial, @kinds) = @_;
	my %count = (ww => 0, wr => 0, rw => 0, time => 0, session => 0);

	$count{$_}++ foreach @kinds;
	my $name =
		$count{rw} == 0 ? ($count{wr} ? 'G1c' : 'G0')
	  : $count{rw} == 1 ? 'G-single'
	  : $is_serial      ? 'G2'
	  :                   'long fork';
	return $name . ($count{time} ? ', stale' : '') . ($count{session} ? ', within a session' : '');
}

1;
