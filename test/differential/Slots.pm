
=pod

=head1 NAME

Slots - compares what a failover slot delivers with a slot of the plain server

=head1 DESCRIPTION

A I<step> is a line outside of a transaction block, or a whole block.  After each, both servers are
asked for their current position.  Later, mostly under another leader, both slots must deliver the same
transactions between these positions.  See "Slots" in README.md for what may differ.

=cut

package Slots;

use strict;
use warnings;

use Checks;
use RaftEvents;
use RaftFeatures;

my $identifier = qr/(?:"[^"]*")++|\w++/;
my $table_name = qr/$identifier\.$identifier/;
my $column     = qr/ ($identifier)\[(?:"[^"]*"|[^"])*?\]:(B?(?:'[^']*')++|\S+)/;

# Returns the fields and labels of the types in table c, also within arrays, composites and domains.  Followers show
# the final ones: see test/excuses.
my $list_types = q{WITH RECURSIVE contained (oid) AS (SELECT c.reltype UNION
		SELECT part FROM contained JOIN pg_type USING (oid), unnest(typelem || ARRAY(SELECT atttypid
			FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0) || typbasetype) part WHERE part >= 16384)
	SELECT concat(ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0 ORDER BY attnum),
		ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = contained.oid ORDER BY 1))
	FROM contained JOIN pg_type USING (oid) ORDER BY oid};

# Returns each table's name, its OID, something that DDL and TRUNCATE change, and its persistence.  Other joins
# than nested loops would read all of pg_type for each table.
my $list_tables = qq{SET LOCAL enable_hashjoin = off; SET LOCAL enable_mergejoin = off;
	SELECT c.oid::regclass, c.oid, concat(c.xmin, ARRAY($list_types),
		ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum),
		ARRAY(SELECT xmin FROM pg_index WHERE indrelid = c.oid ORDER BY indexrelid)), relpersistence
	FROM pg_class c WHERE c.oid >= 16384 AND relkind IN ('r', 'p') AND relpersistence <> 't'};

# Creates the role and the slot, on the plain server and in the group.
sub new
{
	my ($class, $servers) = @_;
	my $self = bless { servers => $servers, steps => [], reads => 0, begun => {} }, $class;

	foreach my $name ('plain', $servers->leader)
	{
		$servers->admin($name)->value('CREATE ROLE cdc LOGIN REPLICATION');
		Checks::roles($servers);
		$self->ask($name, q{SELECT pg_create_logical_replication_slot('fuzzer', 'test_decoding')});
	}
	$self->end_step;
	return $self;
}

sub drop
{
	my ($self) = @_;

	delete $self->{sessions};
	$self->ask($_, q{SELECT pg_drop_replication_slot('fuzzer')})
	  foreach 'plain', $self->{servers}->leader;
	return;
}

# Returns the rows of a query of the consumer at this server.
sub ask
{
	my ($self, $name, $sql) = @_;

	# A node ends its sessions when it stops leading.
	delete $self->{sessions} if ($self->{election} // 0) != $self->{servers}{elections};
	$self->{election} = $self->{servers}{elections};
	my $session = $self->{sessions}{$name} //= $self->{servers}
	  ->client($name, user => 'cdc', ordinary => 1, options => $Servers::fixed_settings);
	my $result = $session->query($sql);
	my $error  = $result->{error} ? $result->{error}{M} : $result->{lost} && 'no answer';

	Checks::found(slots => "$error on $name", $sql, $result->{error}{D} // ()) if $error;
	return @{ $result->{rows} };
}

sub term
{
	my ($self) = @_;
	return $self->{servers}->admin($self->{servers}->leader)
	  ->value('SELECT term FROM raft_state()');
}

# Calls pg_logical_slot_peek_changes() or pg_logical_slot_get_changes(), with a limit of rows.  Returns the
# transactions, each as the position of its end and its events, as RaftEvents takes them.
sub transactions
{
	my ($self, $name, $verb, $limit) = @_;
	my (@transactions, @events);

	foreach my $row (
		$self->ask(
			$name,
			"SELECT lsn - '0/0', data FROM pg_logical_slot_${verb}_changes('fuzzer', NULL, $limit, 'include-xids', 'off')"
		))
	{
		push @events, $row if $row->[1] !~ /^(BEGIN|COMMIT)$/;
		push @transactions, [ $row->[0], splice @events ]
		  if @events && $row->[1] =~ /^(COMMIT$|message: transactional: 0)/;
	}
	return @transactions;
}

# Lets a consumer read the first half of each transaction on the present leader.
sub stop_within_transactions
{
	my ($self) = @_;

	foreach ($self->transactions($self->{servers}->leader, peek => 'NULL'))
	{
		my ($end, @events) = @$_;

		$self->{begun}{$end} = [ @events[ 0 .. $#events / 2 ] ];
	}
	return;
}

# Returns the events of a transaction of the group's slot, as a consumer has them that has stopped within
# it.  A warehouse would keep outdated rows unless positions grow, also from there to the same events here.
sub resume
{
	my ($self, $end, @events) = @_;
	my @had     = @{ delete $self->{begun}{$end} // [] };
	my $differs = grep { $_ > $#events || $had[$_][1] ne $events[$_][1] } 0 .. $#had;
	my $fault   = RaftEvents::disorder(@events)
	  || !$differs && RaftEvents::disorder(@had, @events[ @had .. $#events ]);

	my %line_at = map { @$_ } @had;
	my ($twin) = grep { ($line_at{ $_->[0] } // $_->[1]) ne $_->[1] } @events;

	Checks::found(slots => 'positions do not grow', $fault) if $fault;
	Checks::found(slots => 'two events have one position', "@$twin", $line_at{ $twin->[0] })
	  if $twin;
	$Trial::counts{'transactions that a consumer has resumed'}++ if @had;
	return RaftEvents::resume(\@had, \@events);
}

# Notes the positions at which a step ends, and the tables and the term at both of its ends.
# $is_taken_over says that it has decided what an earlier leader has prepared.
sub end_step
{
	my ($self, $is_taken_over) = @_;
	my $servers = $self->{servers};
	my %now     = (
		term   => $self->term,
		tables => {
			map { $_->[0] => { oid => $_->[1], version => $_->[2], is_logged => $_->[3] eq 'p' } }
			  @{ $servers->admin('plain')->query($list_tables)->{rows} } });

	@now{qw(plain group)} =
	  map { $_->[0] } map { $self->ask($_, q{SELECT pg_current_wal_lsn() - '0/0'}) } 'plain',
	  $servers->leader;
	push @{ $self->{steps} },
	  { begin         => $self->{last} // \%now,
		end           => \%now,
		is_taken_over => $is_taken_over,
		%{ delete $self->{step} // {} } };
	$self->{last} = \%now;
	return;
}

# Says that in this step the group may commit several transactions of a subscription as one.
sub expect_batches { my ($self) = @_; return $self->{step}{has_batches} = 1; }

# Notes states of the group during this step.
sub note_states
{
	my ($self, @states) = @_;

	$self->{step}{states}{$_} = 1 foreach @states;
	return;
}

# Has the leader changed since the first step that is still to be compared?
sub is_due
{
	my ($self) = @_;
	return @{ $self->{steps} } && $self->{steps}[0]{begin}{term} != $self->term;
}

# Reads the slots after a member's snapshot, and waits until that member could serve the rest.
sub pass_snapshot
{
	my ($self, $name, $only_group) = @_;
	my $admin = $self->{servers}->admin($name);
	my $await = sub {
		my ($sql) = @_;
		$self->{servers}
		  ->cluster->wait_until($sql, sub { $admin->run('SELECT raft_barrier()', $sql) eq 't' })
		  or Checks::found(slots => "node $name cannot serve the slot after its snapshot");
	};

	$await->(
		q{SELECT count(confirmed_flush_lsn) = 1 FROM pg_replication_slots WHERE slot_name = 'fuzzer'}
	);
	$self->compare($only_group);
	return $await->('SELECT count(*) = 0 FROM raft.unserved_slots()');
}

# Returns the events in a line of test_decoding, each with its table, verb and text, but without noise.
sub parse
{
	my ($line) = @_;
	my ($tables, $verb, $rest) = $line =~ /^table ($table_name(?:, $table_name)*): (\w+):(.*)/s
	  or return { table => '', verb => '', text => $line };

	$rest =~
	  s{$column}{ my ($name, $value) = ($1, $2); $name =~ /^"?[nl]/ ? '' : " $name=$value" }ge;
	return map { +{ table => $_, verb => $verb, text => "$verb $_$rest" } }
	  grep { !/^$identifier\."?h/ } $tables =~ /$table_name/g;
}

# Consumes a slot, in two calls, and gives each step its transactions under the key "plain" or "group".
sub consume
{
	my ($self, $side, $name, @steps) = @_;

	foreach (map { $self->transactions($name, get => $_) } 20, 'NULL')
	{
		my ($position, @rows) = @$_;
		my @events =
		  map { parse($_->[1]) } $side eq 'group' ? $self->resume($position, @rows) : @rows
		  or next;

		shift @steps while @steps && $steps[0]{end}{$side} < $position;
		Checks::found(slots => "a transaction ends beyond the current position on $name")
		  if !@steps;
		push @{ $steps[0]{$side} }, \@events;
	}
	return;
}

# Returns the events of those tables for which the function is true, with the numbers of their transactions.
sub numbered
{
	my ($transactions, $is_wanted) = @_;
	my ($number,       @lines)     = 0;

	foreach my $transaction (@$transactions)
	{
		my @events = grep { $is_wanted->($_->{table}) } @$transaction or next;

		$number++;
		push @lines, map { "$number: $_->{text}" } @events;
	}
	return \@lines;
}

# Returns whether these transactions truncate a table, and by how many rows it grows after that.
sub balance
{
	my ($transactions, $table) = @_;
	my %count;

	foreach my $event (grep { $_->{table} eq $table } map { @$_ } @$transactions)
	{
		%count = () if $event->{verb} eq 'TRUNCATE';
		$count{ $event->{verb} }++;
	}
	return {
		truncated => $count{TRUNCATE} // 0,
		rows      => ($count{INSERT} // 0) - ($count{DELETE} // 0) };
}

# Compares tables that a step has created, truncated or altered, unless names have changed.
sub compare_balances
{
	my ($step, @tables) = @_;
	my ($before, $after) = map { $step->{$_}{tables} } qw(begin end);
	my %existed = map { $_->{oid} => 1 } values %$before;

	return if grep { $_->{table} && !$after->{ $_->{table} } } map { @$_ } @{ $step->{plain} };
	foreach my $table (grep { !$before->{$_} || $before->{$_}{oid} == $after->{$_}{oid} } @tables)
	{
		my ($plain, $group) = map { balance($step->{$_}, $table) } qw(plain group);
		my $is_old = $existed{ $after->{$table}{oid} };

		next if $is_old && $group->{truncated} > $plain->{truncated};    # it was rewritten
		Checks::found(slots => qq{no TRUNCATE of "$table"})
		  if $is_old && $group->{truncated} < $plain->{truncated};
		Checks::found(slots => qq{"$table" grows by $group->{rows} rows, not by $plain->{rows}})
		  if $group->{rows} != $plain->{rows};
	}
	return;
}

# Compares a step, which a node has delivered in this term.
sub compare_step
{
	my ($step, $term)    = @_;
	my ($before, $after) = map { $step->{$_}{tables} } qw(begin end);
	my $is_own   = $step->{begin}{term} == $term && !$step->{is_taken_over};
	my $is_exact = sub {
		my ($table) = @_;
		$is_own
		  || !$table
		  || $before->{$table}
		  && $after->{$table}
		  && $before->{$table}{version} eq $after->{$table}{version};
	};
	my %lines = map {
		my @transactions = @{ $step->{$_} // [] };
		$_ => numbered($step->{has_batches} ? [ [ map { @$_ } @transactions ] ] : \@transactions,
			$is_exact)
	} qw(plain group);

	RaftFeatures::met('slots', sort keys %{ $step->{states} }) if $step->{group};
	$Trial::counts{ $is_own ? 'events of the same leader' : 'events of an earlier leader' } +=
	  @{ $lines{plain} };
	compare_balances($step, grep { $after->{$_}{is_logged} && !$is_exact->($_) } sort keys %$after);
	return Checks::same_lines('events', map { $_ => $lines{$_} } qw(plain group));
}

# Reads both slots to their ends, that of the group at each member in turn.  With $only_group, that only
# has to succeed.
sub compare
{
	my ($self, $only_group) = @_;
	my @members = $self->{servers}->members;

	# New sessions, so that both print values with the database's present settings.
	delete $self->{sessions};
	$self->end_step;
	my @steps = splice @{ $self->{steps} };

	$self->consume(group => $members[ $self->{reads}++ % @members ], @steps);
	return if $only_group;
	$self->consume(plain => 'plain', @steps);
	compare_step($_, $self->{last}{term}) foreach @steps;
	return;
}

1;
