
=pod

=head1 NAME

RaftManager - transaction managers that move money between two groups, and a check that no transfer is split

=head1 SYNOPSIS

  my $managers = RaftManager->new($cluster);
  $managers->start($round);
  # faults
  $managers->stop;
  $managers->check;

=head1 DESCRIPTION

A transfer has a branch in each of the databases "app" and "postgres".  A manager prepares both,
records its decision, and commits them.  After any failure it recovers as those of XA and Citus do.
It reads pg_prepared_xacts, on any server, commits what it has decided to commit, rolls back its
other branches, and forgets the decisions whose branches are not listed.  So a list that omits a
branch splits a transfer.

One more transfer can stay undecided from leave_undecided() to stop().  As on one server, no slot can
be created meanwhile, so that is for even rounds, and subscriptions copy their tables in the odd ones.

=cut

package RaftManager;

use strict;
use warnings;

use parent 'RaftLoad';
use List::Util qw(all head shuffle);
use PostgreSQL::Test::Utils;
use Test::More;
use Time::HiRes qw(sleep);

my %sign      = (app => 1, postgres => -1);
my @databases = sort keys %sign;
my $accounts  = 10;

# Creates the tables.  That of transfers has no key, so that a second commit would leave a trace.
sub new
{
	my ($class, $cluster) = @_;
	my $directory = PostgreSQL::Test::Utils::tempdir();
	my $create    = "CREATE TABLE transfers (name text, amount int);
		CREATE TABLE balances (id int PRIMARY KEY, amount int);
		INSERT INTO balances SELECT generate_series(1, $accounts), 0";

	$cluster->in_database($_, sub { $cluster->define($create) }) foreach @databases;
	return bless {
		cluster => $cluster,
		timeout => 6,
		map { $_ => "$directory/$_" } qw(stop journal) }, $class;
}

# --- a manager ---

sub record { my ($self, $line) = @_; return append_to_file($self->{journal}, "$line\n"); }

# Returns the rest of those lines of all managers that begin with this word.
sub recorded
{
	my ($self, $word) = @_;
	return map { /^$word (.*)/ } $self->lines($self->{journal});
}

# Returns a new session at any server on which the condition holds, or undef.
sub find_server
{
	my ($self, $database, $condition) = @_;
	local $self->{suits} = "SET lock_timeout = '1s'; SELECT $condition";

	foreach my $name (shuffle keys %{ $self->{cluster}{nodes} })
	{
		return $self->{cluster}->in_database($database, sub { $self->connect_to($name, 'manager') })
		  // next;
	}
	return undef;
}

# Executes SQL on a group's leader, and returns the result.  After an error it gives up the session.
sub execute
{
	my ($self, $database, $sql) = @_;
	my $session = delete $self->{sessions}{$database}
	  // $self->find_server($database, 'raft_is_leader()') // return { lost => 1 };
	my $result = $session->query($sql);

	$self->{sessions}{$database} = $session if !RaftClient::code_of($result);
	return $result;
}

# Prepares a branch, and returns true if that is acknowledged.  With no amount, it locks no row.
sub prepare
{
	my ($self, $database, $name, $amount) = @_;
	my $id = 1 + int rand $accounts;

	$amount *= $sign{$database};
	my $result = $self->execute(
		$database,
		join '; ',
		'BEGIN',
		"INSERT INTO transfers VALUES ('$name', $amount)",
		$amount && rand() < 0.2 ? "SELECT FROM balances WHERE id = $id FOR UPDATE" : (),
		$amount ? "UPDATE balances SET amount = amount + $amount WHERE id = $id"   : (),
		"PREPARE TRANSACTION '$name $database'");

	$self->{ended}{$database}{$name} = "error $result->{error}{C}"
	  if $result->{error} && !$result->{lost};
	return !RaftClient::code_of($result);
}

# Commits or rolls back a branch, and returns true if that is acknowledged.  An error must ask for a
# retry, unless an earlier attempt may have ended the branch.  Drivers take 57P01 for final, so a session
# may end with that only when its postmaster has died.
sub decide
{
	my ($self, $database, $name) = @_;
	my $verb   = $self->{commits}{$database}{$name} ? 'COMMIT' : 'ROLLBACK';
	my $result = $self->execute($database, "$verb PREPARED '$name $database'");
	my $code   = RaftClient::code_of($result);
	my $usual  = $self->{attempts}{$database}{$name}++ ? qr/^(08|42704)/ : qr/^08/;

	$self->record("violation $verb PREPARED of $name in $database: $code $result->{error}{M}")
	  if $result->{lost}
	  ? $ENV{RAFT_LONG} && $code eq '57P01' && $result->{error}{M} !~ /postmaster/
	  : $code && $code !~ $usual;
	$self->{ended}{$database}{$name} = "$verb PREPARED" if !$code;
	return !$code;
}

# Decides the branches whose names have this prefix, and returns true if none is left.  An emptied
# server is asked only once it has the tables.
sub recover
{
	my ($self, $database, $prefix) = @_;
	my $session = $self->find_server($database, q{to_regclass('transfers') IS NOT NULL})
	  or return 0;
	my $result = $session->query(
		"SELECT split_part(gid, ' ', 1) FROM pg_prepared_xacts
		WHERE database = '$database' AND gid LIKE '$prefix%'");
	my @listed = map { $_->[0] } @{ $result->{rows} };

	return 0 if RaftClient::code_of($result);
	$self->{commits}{$database} = { map { $_ => $self->{commits}{$database}{$_} } @listed };
	foreach my $name (@listed)
	{
		my $end = $self->{ended}{$database}{$name};

		$self->record("violation $name is listed in $database after $end") if $end;
		$self->decide($database, $name) or return 0;
		$self->record("recovered $name");
	}
	return 1;
}

# Recovers in both groups, and returns true if no branch with this prefix is left.
sub recover_all
{
	my ($self, $prefix) = @_;
	return !grep { !$self->recover($_, $prefix) } @databases;
}

# Prepares a new transfer, and may decide to commit it.  Returns its name, or undef after a failure.
sub begin_transfer
{
	my ($self, $prefix, $amount, $commits) = @_;
	my $name = $prefix . ++$self->{serial};

	return undef                  if !all { $self->prepare($_, $name, $amount) } @databases;
	$self->record("commit $name") if $commits;
	$self->{commits}{$_}{$name} = $commits foreach @databases;
	return $name;
}

# Main loop of a manager.  It pauses between the phases, so that most faults find a prepared branch.  In
# the long form, it sometimes takes seconds for a decision, and often to repeat one, as real ones do.
sub manage
{
	my ($self, $prefix) = @_;

	srand $$;
	while ($self->goes_on)
	{
		my $name = $self->begin_transfer($prefix, 1 + int rand 100, rand() < 0.9);

		sleep rand 10 if $ENV{RAFT_LONG} && $name && rand() < 0.02;
		next
		  if $name
		  && all { sleep rand($ENV{RAFT_LONG} ? 0.03 : 0.2); $self->decide($_, $name) }
		  shuffle @databases;
		sleep 2 + rand 8 if $ENV{RAFT_LONG} && $name && rand() < 0.5;
		do { sleep 0.4 } until $self->recover_all($prefix) || !$self->goes_on;
	}
	return $self->{cluster}->wait_until('recovery', sub { $self->recover_all($prefix) });
}

# --- a round ---

# Starts the managers.
sub start
{
	my ($self, $round) = @_;

	unlink $self->{stop};
	$self->{sessions} = {};
	foreach my $number (1 .. ($ENV{RAFT_LONG} ? 3 : 1))
	{
		$self->spawn(sub { $self->manage("$round.$number-") });
	}
	return;
}

# Prepares a transfer that nobody decides before stop().
sub leave_undecided
{
	my ($self, $round) = @_;

	return $self->{cluster}
	  ->wait_until('a prepared transfer', sub { $self->begin_transfer("$round.0-", 0, 1) });
}

# Waits for another transfer, stops the managers, and decides what is left.  Returns true if all that
# succeeds.  A PREPARE TRANSACTION whose client has given up may still be running.
sub stop
{
	my ($self)   = @_;
	my $cluster  = $self->{cluster};
	my $before   = $self->recorded('commit');
	my $goes_on  = $cluster->wait_until('a transfer', sub { $self->recorded('commit') > $before });
	my $sessions = q{SELECT count(*) FROM pg_stat_activity
		WHERE application_name = 'load manager' AND state <> 'idle'};

	$self->finish;
	return $goes_on && $cluster->wait_until(
		'the last decisions',
		sub {
			(all { ($cluster->value($_, $sessions) // 1) == 0 } $cluster->names)
			  && $self->recover_all('');
		});
}

# --- the check ---

# Returns what a member's tables have against the recorded decisions.
sub violations
{
	my ($self, $member) = @_;
	my $cluster   = $self->{cluster};
	my %committed = map { $_ => 1 } $self->recorded('commit');
	my %counts    = map { $_ => {} } keys %committed;
	my $query     = q{SELECT concat_ws(' ', (SELECT count(*) FROM raft.in_doubt),
		(SELECT sum(amount) FROM balances) - sum(amount), string_agg(name, ' ')) FROM transfers};
	my @found;

	foreach my $database (@databases)
	{
		my ($stored, $surplus, @names) = split ' ',
		  $cluster->in_database($database,
			sub { $cluster->catch_up && $cluster->value($member, $query) });

		push @found, "$database has undecided transactions"          if $stored;
		push @found, "the balances of $database are off by $surplus" if $surplus;
		$counts{$_}{$database}++ foreach @names;
	}
	foreach my $name (sort keys %counts)
	{
		my ($first, $second, $wanted) = map { $_ // 0 } @{ $counts{$name} }{@databases},
		  $committed{$name};

		if    ($first != $second) { push @found, "$name is split: $first and $second rows" }
		elsif ($first != $wanted) { push @found, "$name has $first rows, not $wanted" }
	}
	return map { "$member: $_" } @found;
}

# A test, after stop().
sub check
{
	my ($self) = @_;
	my @found =
	  ($self->recorded('violation'), map { $self->violations($_) } $self->{cluster}->names);

	note sprintf '%d transfers committed and %d branches recovered so far',
	  map { scalar $self->recorded($_) } qw(commit recovered);
	return is(join("\n", head 20, @found),
		'', 'each transfer is in both groups or in neither, as its manager has decided');
}

# Proves that the check can fail: a manager forgets its decision about one branch.
sub check_the_check
{
	my ($self)  = @_;
	my $cluster = $self->{cluster};
	my $name = $cluster->wait_until('a transfer', sub { $self->begin_transfer('planted-', 0, 1) });

	delete $self->{commits}{app}{$name};
	$cluster->wait_until('recovery', sub { $self->recover_all('') });
	return like(
		join("\n", $self->violations(($cluster->names)[0])),
		qr/^\w: $name is split: 0 and 1 rows$/,
		'the check finds a planted split');
}

1;
