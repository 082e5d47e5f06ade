
=pod

=head1 NAME

RaftHistory - clients that read and write on all nodes, and record what they see

=head1 SYNOPSIS

  RaftHistory::create($cluster);
  my $history = RaftHistory->start($cluster, clients => 5, round => 1);
  $history->wait_progress(100);
  $history->finish;
  ok($history->audit($cluster->names), 'all nodes were read');
  is($history->check('round-1'), '', 'the history is linearizable');

=head1 DESCRIPTION

The state machine has registers (write, compare-and-set) and lists (append), others in each round.  Each client is
a process that does one operation after another, on random nodes:

  proposals    without a request id, once; or with one, on any node until the result is known
  transactions ordinary SQL, which only the leader accepts; for odd keys, in tables of their own
  reads        plain SQL after raft_barrier(), or with raft_pg.linearizable_reads

For each operation it records when it began and ended, by a clock that all processes share, and the result.
test/sim/recorded.c checks whether they can have happened one after another, and has the format.

=cut

package RaftHistory;

use strict;
use warnings;

use parent -norequire, 'RaftLoad';

use PostgreSQL::Test::Utils;
use RaftClient;
use RaftLoad;
use Time::HiRes qw(sleep time clock_gettime CLOCK_MONOTONIC);

use constant {
	REGISTERS => 4,        # their keys begin with 0; those of the lists follow
	LISTS     => 3,
	PATIENCE  => 2,        # seconds that a client waits for an answer, before it goes elsewhere
	RETRIES   => 30,       # seconds for which a client retries a request
	MISMATCH  => 'LZ001' };

# The state machine.  A compare-and-set that does not match is an error, which is the result on
# every node, and of each repetition of the request.  To be called once, when there is a leader.
sub create
{
	my ($cluster) = @_;

	$cluster->define(<<'END') or return 0;
CREATE TABLE registers (key bigint PRIMARY KEY, value bigint NOT NULL);
CREATE TABLE lists (key bigint PRIMARY KEY, items text NOT NULL);
CREATE TABLE sql_registers (LIKE registers INCLUDING ALL);
CREATE TABLE sql_lists (LIKE lists INCLUDING ALL);
CREATE FUNCTION apply_operation(bigint, command bytea) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
	word text[] := string_to_array(convert_from(command, 'UTF8'), ' ');
	place bigint := word[2];
	found bigint;
BEGIN
	IF word[1] = 'append' THEN
		INSERT INTO public.lists AS l VALUES (place, word[3]) ON CONFLICT (key) DO UPDATE SET items = l.items || ',' || excluded.items;
		RETURN;
	ELSIF word[1] = 'cas' THEN
		found := coalesce((SELECT value FROM public.registers WHERE key = place), 0);
		IF found <> word[4]::bigint THEN
			RAISE EXCEPTION '%', found USING ERRCODE = 'LZ001';
		END IF;
	END IF;
	INSERT INTO public.registers VALUES (place, word[3]::bigint) ON CONFLICT (key) DO UPDATE SET value = excluded.value;
END $$
END
	return
		 $cluster->add_command_table('public.registers')
	  && $cluster->add_command_table('public.lists')
	  && $cluster->on_leader(q{SELECT raft_set_apply('public.apply_operation(bigint, bytea)')});
}

# --- what a client does ---

# Main loop of a client, called by RaftLoad.
sub client
{
	my ($self, $me, $file, @names) = @_;
	my $serial = 0;

	($self->{number}) = $me =~ /(\d+)$/;
	srand($self->{round} * 100 + $self->{number});
	$self->record_to($file);
	while ($self->goes_on)
	{
		my $value     = $self->{number} * 1_000_000 + ++$serial;
		my $id        = rand() < 0.6 && sprintf '%08x-0000-4000-8000-%012x', $self->{round}, $value;
		my $operation = $self->draw($value);

		$self->observe($operation,
			  $operation->{kind} =~ /read|list/ ? sub { $self->look($_[0], @names) }
			: is_sql($operation)                ? sub { $self->commit($_[0], @names) }
			:                                     sub { $self->request($_[0], $id, @names) });
		$self->leave if rand() < 0.05;
		sleep $self->{pause};
	}
	return;
}

# Is this key written by transactions rather than by commands?
sub is_sql
{
	my ($operation) = @_;
	return $operation->{key} % 2;
}

# Draws an operation; a compare-and-set expects what this client has seen last.  Transactions do
# none, because one that writes nothing is a plain read, which may be stale on a deposed leader.
sub draw
{
	my ($self, $value) = @_;

	return {
		kind  => rand() < 0.5 ? 'list' : 'append',
		key   => REGISTERS + int rand LISTS,
		value => $value }
	  if rand() < 0.4;
	my $key = int rand REGISTERS;
	return {
		kind     => (qw(read read write cas))[ rand(is_sql({ key => $key }) ? 3 : 4) ],
		key      => $key,
		value    => $value,
		expected => $self->{seen}{$key} // 0 };
}

# Reads on some node, in one of the ways that are never stale.
sub look
{
	my ($self, $operation, @names) = @_;
	my $client = $self->somewhere(@names) or return 'failed';
	my @answer;

	@answer = $self->read_key($client, $operation)
	  if $self->{automatic} || $client->query('SELECT raft_barrier()')->{committed};
	$self->leave if !@answer;
	return @answer ? @answer : 'failed';
}

# Proposes on some node.  With an id, retries that until the result is known.
sub request
{
	my ($self, $operation, $id, @names) = @_;
	my $deadline = time + RETRIES;
	my $maybe    = 0;

	do
	{
		my $client = $self->somewhere(@names);
		my ($status, $found) = $client ? $self->propose($client, $operation, $id) : 'failed';

		return ($status, $found) if $status eq 'ok';
		$maybe = 1               if $status eq 'unknown';
		$self->leave;
	} while ($id && time < $deadline);
	return $maybe ? 'unknown' : 'failed';
}

# Writes with an ordinary transaction.  Goes to other nodes while that is refused, as by a follower.
sub commit
{
	my ($self, $operation, @names) = @_;
	my $values = 'VALUES (' . $self->place($operation) . ", $operation->{value}) ON CONFLICT (key)";
	my $sql =
	  $operation->{kind} eq 'append'
	  ? "INSERT INTO sql_lists AS l $values DO UPDATE SET items = l.items || ',' || excluded.items"
	  : "INSERT INTO sql_registers $values DO UPDATE SET value = excluded.value";

	foreach (@names)
	{
		my $client = $self->somewhere(@names) or next;
		my $result = $client->query($sql);

		return 'ok' if $result->{committed};
		$self->leave;
		return 'unknown' if RaftLoad::verdict($result) eq 'unknown';
	}
	return 'failed';
}

# --- single steps ---

# A connection to one of these nodes; undef if that one cannot be reached.
sub somewhere
{
	my ($self, @names) = @_;

	return $self->{connection} if $self->{connection};
	$self->{automatic} = rand() < 0.5;
	my $client = RaftClient->connect(
		$self->{cluster}->node($names[ rand @names ]),
		dbname           => $self->{cluster}->database,
		application_name => 'history',
		timeout          => PATIENCE);
	if (   $client
		&& $client->query('SET raft_pg.linearizable_reads = ' . ($self->{automatic} ? 'on' : 'off'))
		->{committed})
	{
		$self->{connection} = $client;
		return $client;
	}
	sleep 0.05;
	return undef;
}

sub leave
{
	my ($self) = @_;

	$self->{connection}->close if $self->{connection};
	$self->{connection} = undef;
	return;
}

# Returns the result of a SELECT, or nothing if it fails.
sub read_key
{
	my ($self, $client, $operation) = @_;
	my ($column, $table, $none) =
	  $operation->{kind} eq 'list' ? qw(items lists -) : qw(value registers 0);

	$table = "sql_$table" if is_sql($operation);
	my $result =
	  $client->query("SELECT $column FROM $table WHERE key = " . $self->place($operation));

	return $result->{committed} ? ('ok', @{ $result->{rows} } ? $result->{rows}[0][0] : $none) : ();
}

sub propose
{
	my ($self, $client, $operation, $id) = @_;
	my $command = join ' ', $operation->{kind}, $self->place($operation), $operation->{value},
	  $operation->{expected} // 0;
	my $result = $client->query(
		"SELECT raft_propose('$command'::text" . ($id ? ", request_id => '$id')" : ')'));

	return ('ok', $operation->{expected}) if $result->{committed};
	return ('ok', $result->{error}{M})    if $result->{error} && $result->{error}{C} eq MISMATCH;
	return RaftLoad::verdict($result) eq 'unknown' ? 'unknown' : 'failed';
}

# The key in the tables.
sub place
{
	my ($self, $operation) = @_;
	return $self->{round} * 100 + $operation->{key};
}

# --- the record ---

sub record_to
{
	my ($self, $file) = @_;

	open $self->{record}, '>>', $file or die "$file: $!";
	$self->{record}->autoflush(1);
	return;
}

sub now { return int(clock_gettime(CLOCK_MONOTONIC) * 1e9); }

# Has an operation done, and records it.  The function gets it, and returns "ok" and what it found,
# "failed" or "unknown".  Returns true if it was "ok".
sub observe
{
	my ($self, $operation, $do) = @_;
	my $called = now();
	my ($status, $found) = $do->($operation);

	printf { $self->{record} } "%d %d %s %s %d %d %d %d %s\n", $self->{number},
	  @$operation{qw(key kind)}, $status, $called, now(),
	  $operation->{value} // 0, $operation->{expected} // 0, $found // 0;
	$self->{seen}{ $operation->{key} } = $found if $status eq 'ok' && $operation->{kind} eq 'read';
	return $status eq 'ok';
}

# From now on this process is a client, too.
sub take_part
{
	my ($self) = @_;

	push @{ $self->{files} }, PostgreSQL::Test::Utils::tempdir() . '/history';
	$self->record_to($self->{files}[-1]);
	$self->{number} = 0;
	return $self;
}

# Reads everything on each node, when the clients have ended.  Returns false if a node cannot be
# read: then nobody knows whether it has what was acknowledged.
sub audit
{
	my ($self, @names) = @_;

	$self->take_part;
	foreach my $name (@names)
	{
		foreach my $key (0 .. REGISTERS + LISTS - 1)
		{
			my $read = { kind => $key < REGISTERS ? 'read' : 'list', key => $key };

			$self->{cluster}->wait_until(
				"a read on $name",
				sub {
					$self->observe($read, sub { $self->look($_[0], $name) });
				}) or return 0;
		}
		$self->leave;
	}
	return 1;
}

# Checks what was recorded; returns '' if it is linearizable, else what does not fit.
sub check
{
	my ($self, $name) = @_;
	my $file = "$PostgreSQL::Test::Utils::tmp_check/$name";

	PostgreSQL::Test::Utils::append_to_file($file, join '', map { "$_\n" } $self->lines);
	my $output = RaftCluster::simulator('linearize', $file);
	Test::More::note $output;
	return $? == 0 ? '' : $output;
}

1;
