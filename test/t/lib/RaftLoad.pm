
=pod

=head1 NAME

RaftLoad - clients that propose unique commands and write unique rows, and a check of the resulting state

=head1 DESCRIPTION

Each client is a process that keeps proposing commands "client-serial", each with a new
serial, on any server that accepts them, and records the result of each:

  ok       acknowledged: must be in the state of every node exactly once
  refused  the error promises that it was not and will not be applied: must not be there
  unknown  08007, or the connection was lost: may be there, at most once

No other command may be in the state.

There is one more client, the writer.  It finds the leader
among all servers, as an application does, and inserts rows into the table "writes" with ordinary
transactions.  Its results are recorded and checked in the same way, with the row's id in place of
the index.

=cut

package RaftLoad;

use strict;
use warnings;

use POSIX ();
use PostgreSQL::Test::Utils;
use RaftClient;
use Test::More;
use Time::HiRes qw(sleep time);

# SQLSTATEs that mean an unknown outcome; all other errors are refusals.
my %unknown = map { $_ => 1 } qw(08007 57P01 57P02 57P05);

# What a client knows after a statement that has not committed: 'unknown' or 'refused'.
sub verdict
{
	my ($result) = @_;
	return $result->{lost} || $unknown{ $result->{error}{C} } ? 'unknown' : 'refused';
}

my $loads = 0;

# If this is true, every third session waits until its commits are applied by a majority.
our $varies_commits;

# If this is set, clients pause the longer, the further the number of runnable processes exceeds it.  Twenty clients
# would otherwise leave a snapshot or a check only a twentieth of a small machine.
our $most_runnable;

# Options: clients (how many), names (nodes to propose on), pause (seconds that a client waits after
# each command).  At full speed, clients would take the processors from everything that is to happen
# meanwhile.  user: the role of the clients.
# statement: what to execute instead of raft_propose(), as a format for sprintf with the command.
# writer: whether there is a writer; by default there is one beside clients that call raft_propose().
sub start
{
	my ($class, $cluster, %options) = @_;
	my $self = bless {
		pause     => $ENV{RAFT_LONG} ? 0.01 : 0.04,
		statement => "SELECT raft_propose('%s'::text)",
		writer    => $class eq __PACKAGE__ && !$options{statement},
		%options,
		cluster => $cluster,
		files   => [],
		pids    => [] }, $class;
	my $clients = $options{clients} // 4;
	my @names   = $options{names} ? @{ $options{names} } : $cluster->names;
	my $load    = ++$loads;

	$self->{stop} = PostgreSQL::Test::Utils::tempdir() . '/stop';
	if ($self->{writer})
	{
		$cluster->create_writes;
		$self->{writer} = $self->spawn(sub { $self->write_rows("$load.0", @_) });
	}
	foreach my $number (1 .. $clients)
	{
		$self->spawn(sub { $self->client("$load.$number", @_, @names) });
	}
	return $self;
}

# Starts only one client, which follows the leader as this role, and inserts rows with this statement.
sub start_writer
{
	my ($class, $cluster, $user, $statement, %options) = @_;

	return RaftLoad::start(
		$class, $cluster,
		clients   => 1,
		names     => [ sort keys %{ $cluster->{nodes} } ],
		suits     => 'SELECT raft_is_leader()',
		timeout   => 3,
		pause     => 0.05,
		user      => $user,
		statement => $statement,
		%options);
}

# Runs a client's main loop in a new process.  Passes it the name of a file for its results, and
# returns that name.
sub spawn
{
	my ($self, $main) = @_;
	my $file = PostgreSQL::Test::Utils::tempdir() . '/history';

	$self->{parent} = $$;
	my $pid = fork // die "fork: $!";

	if ($pid == 0)
	{
		srand if $varies_commits;
		my $done = eval { $main->($file); 1; };
		print STDERR "load client: $@" if !$done;
		POSIX::_exit($done ? 0 : 1);
	}
	push @{ $self->{files} }, $file;
	push @{ $self->{pids} },  $pid;
	return $file;
}

# In a process of spawn(), returns true until finish() is called, or the script has died.
sub is_wanted { my ($self) = @_; return !-e $self->{stop} && getppid == $self->{parent}; }

# The same before a client's next turn, which waits a little if the machine is overloaded.
sub goes_on
{
	my ($self) = @_;
	my $excess =
	  $most_runnable && slurp_file('/proc/loadavg') =~ m{(\d+)/} ? $1 / $most_runnable - 1 : 0;

	sleep rand $excess if $excess > 0;
	return $self->is_wanted;
}

# Main loop of the writer.  It does not wait long for an answer: its leader may be cut off or paused.
sub write_rows
{
	my ($self, $me, $file) = @_;

	$self->{statement} = q{INSERT INTO writes (name) VALUES ('%s') RETURNING id};
	$self->{timeout}   = 3;
	$self->{suits}     = q{SELECT raft_is_leader()};
	$self->{pause} *= 2;
	return $self->client($me, $file, sort keys %{ $self->{cluster}{nodes} });
}

# Returns a client's connection to this node, or undef if the node does not answer or does not suit.
sub connect_to
{
	my ($self, $name, $me) = @_;
	my $connection = RaftClient->connect(
		$self->{cluster}->node($name),
		dbname           => $self->{cluster}->database,
		application_name => "load $me",
		user             => $self->{user},
		timeout          => $self->{timeout} // 15) or return undef;
	my $commits =
	  $varies_commits && rand() < 1 / 3 ? 'SET synchronous_commit = remote_apply; ' : '';
	my $result =
	  $connection->query("SET raft_pg.wait_timeout = '4s'; $commits" . ($self->{suits} // ''));

	return undef if $result->{lost} || $self->{suits} && ($result->{rows}[0][0] // '') ne 't';
	return $connection;
}

# Main loop of a client.
sub client
{
	my ($self, $me, $file, @names) = @_;
	my ($connection, $serial, $turn) = (undef, 0, 0);

	# While no server accepts anything, try less and less often: each attempt starts a backend.
	my $failures = 0;
	my $back_off = sub { sleep 0.02 * ($failures < 12 ? ++$failures : $failures) };

	open my $history, '>>', $file or die "$file: $!";
	$history->autoflush(1);

	while ($self->goes_on)
	{
		$connection //= $self->connect_to($names[ $turn++ % @names ], $me);
		if (!$connection)
		{
			$back_off->();
			next;
		}

		my $command = "$me-" . ++$serial;
		my $result  = $connection->query(sprintf $self->{statement}, $command);

		# The server may fail between the end of a statement and the next one.
		if ($result->{committed})
		{
			print $history "ok $command ", $result->{rows}[0][0] // '-', "\n";
			$failures = 0;
			sleep $self->{pause};
			next;
		}
		my $sqlstate = $result->{error} ? $result->{error}{C} : 'lost';
		print $history verdict($result) . " $command $sqlstate\n";
		$connection->close;
		$connection = undef;
		$back_off->();
	}
	return;
}

# The lines that have been recorded so far in these files (default: those of all clients).
sub lines
{
	my ($self, @files) = @_;

	@files = @{ $self->{files} } if !@files;
	return map { split /\n/, PostgreSQL::Test::Utils::slurp_file($_) } grep { -e } @files;
}

# Number of commands acknowledged so far, without the writer's transactions.
sub acknowledged
{
	my ($self) = @_;
	return
	  scalar grep { /\bok\b/ } $self->lines(grep { $_ ne $self->{writer} } @{ $self->{files} });
}

# Number of the writer's transactions acknowledged so far.
sub written
{
	my ($self) = @_;
	return $self->{writer} ? scalar grep { /^ok / } $self->lines($self->{writer}) : 0;
}

# Waits until this many more commands have been acknowledged.  The writer must commit two more
# transactions, since the first may have begun before this call.
sub wait_progress
{
	my ($self, $more) = @_;
	my $commands = $self->acknowledged + $more;
	my $rows     = $self->{writer} ? $self->written + 2 : 0;

	return $self->{cluster}
	  ->wait_until("$more more acknowledged commands", sub { $self->acknowledged >= $commands })
	  && $self->{cluster}->wait_until('the writer to commit', sub { $self->written >= $rows });
}

# Ends the clients; returns all lines that they have recorded.
sub finish
{
	my ($self) = @_;

	PostgreSQL::Test::Utils::append_to_file($self->{stop}, '');
	foreach my $pid (splice @{ $self->{pids} })
	{
		waitpid $pid, 0;
		die 'a load client failed' if $? != 0;
	}
	return $self->lines;
}

# Stops the clients; returns {command => {verdict, detail}}, where detail is the index or the
# SQLSTATE.
sub stop
{
	my ($self) = @_;
	my %history;

	foreach my $line ($self->finish)
	{
		my ($verdict, $command, $detail) = split ' ', $line;
		$history{$command} = { verdict => $verdict, detail => $detail };
	}
	return \%history;
}

# Compares a node's state with the results that the clients got; returns a list of violations.  The
# query returns what the clients got as a result, and the command.
sub violations
{
	my ($cluster, $name, $history, $query) = @_;
	my (%seen, @found);

	$query //= q{SELECT index, convert_from(command, 'UTF8') FROM commands ORDER BY index, ctid;}
	  . ($cluster->{has_writes} ? 'SELECT id, name FROM writes ORDER BY id' : '');
	foreach my $row (split /\n/, $cluster->node($name)->safe_psql($cluster->database, $query))
	{
		my ($index, $command) = split /\|/, $row;
		push @{ $seen{$command} }, $index;
	}

	foreach my $command (sort keys %$history)
	{
		my ($verdict, $detail) = @{ $history->{$command} }{qw(verdict detail)};
		my $places = delete $seen{$command} // [];

		push @found, "$name: $command was applied " . @$places . " times (@$places)"
		  if @$places > 1;
		if ($verdict eq 'ok' && !@$places)
		{
			push @found, "$name: $command was acknowledged at $detail and is not there";
		}
		elsif ($verdict eq 'ok' && $places->[0] != $detail)
		{
			push @found, "$name: $command was acknowledged at $detail and is at $places->[0]";
		}
		elsif ($verdict eq 'refused' && @$places)
		{
			push @found, "$name: $command was refused with $detail and is at $places->[0]";
		}
	}
	push @found, "$name: $_ was never proposed" foreach sort grep { /^\d+\.\d+-/ } keys %seen;
	return @found;
}

# Ends the client of start_writer() after some more rows, and adds its results to the history.  Returns the
# violations of all members.
sub check_writer
{
	my ($self, $history, $query) = @_;
	my $cluster = $self->{cluster};
	my @found   = $self->wait_progress(2) ? () : 'the client does not get on';

	%$history = (%$history, %{ $self->stop });
	$cluster->catch_up;
	return @found, map { violations($cluster, $_, $history, $query) } $cluster->names;
}

# Asserts that there are no violations on any node, and that the check itself detects a missing, a
# duplicate and an invented command.
sub check
{
	my ($cluster, $history, @names) = @_;
	my @found;
	my $acknowledged = grep { $history->{$_}{verdict} eq 'ok' } keys %$history;

	@names = $cluster->names if !@names;
	push @found, violations($cluster, $_, $history) foreach @names;
	return Test::More::is(
		join("\n", @found[ 0 .. ($#found > 19 ? 19 : $#found) ]),
		'',
		"$acknowledged acknowledged commands and rows are there once on every node, and no phantom"
	);
}

# Proves that the check can fail, by damaging the state of the node.
sub check_the_check
{
	my ($cluster, $name, $history) = @_;
	my @acknowledged = grep { $history->{$_}{verdict} eq 'ok' } sort keys %$history;
	my ($command)    = grep { !/\.0-/ } @acknowledged;
	my ($row)        = grep { /\.0-/ } @acknowledged;
	my $remove       = "DELETE FROM commands WHERE command = '$command'";
	my $insert       = "INSERT INTO commands VALUES ($history->{$command}{detail}, '$command')";
	my $after        = sub {
		$cluster->locally($name, $_[0]);
		return join "\n", violations($cluster, $name, $history);
	};

	like($after->($remove), qr/is not there/, 'the check sees one command removed by hand');
	like(
		$after->("$insert; $insert"),
		qr/applied 2 times/,
		'the check sees one command applied twice');
	like(
		$after->("$remove; $insert; INSERT INTO commands VALUES (1, '9.9-9')"),
		qr/never proposed/,
		'the check sees a phantom');
	is($after->("DELETE FROM commands WHERE command = '9.9-9'"),
		'', 'the check finds nothing once the state is put back');
	like(
		$after->("DELETE FROM writes WHERE name = '$row'"),
		qr/\Q$row\E was acknowledged at \d+ and is not there/,
		'the check sees a row of the writer removed by hand');
	isnt(
		$cluster->digest($name),
		$cluster->digest($cluster->others($name)),
		'the digest shows a row of the writer removed by hand');
	return;
}

# Lets a fault happen in each round, each to the current leader, and requires progress before and
# after it.  Stops the clients then.  Returns their history, and how many commands had each verdict.
sub endure
{
	my ($self, $rounds, $what, @faults) = @_;
	my %verdicts;

	for my $round (1 .. $rounds)
	{
		ok($self->wait_progress(100), "round $round: $what");
		my $leader = $self->{cluster}->wait_leader or last;
		$faults[ $round % @faults ]->($leader);
	}
	ok($self->wait_progress(100), "after the last round: $what");
	my $history = $self->stop;
	$verdicts{"$_->{verdict} $_->{detail}"}++ foreach values %$history;
	note("$_: $verdicts{$_}") foreach sort keys %verdicts;
	return ($history, \%verdicts);
}

1;
