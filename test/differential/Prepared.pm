
=pod

=head1 NAME

Prepared - the part of a Trial that concerns prepared transactions, and the lines that use it

=head1 DESCRIPTION

See "Prepared transactions" in README.md.  All functions take the Trial, in which they keep:

  undecided   the gids, as keys
  taken_over  true if the leader has changed since the first of them was prepared
  unlogged    true while they keep unlogged tables from being emptied after such a change

=cut

package Prepared;

use strict;
use warnings;

use Checks;
use Choice;

# What only a group refuses: see doc/concepts/prepared-transactions.md.
my $refusal = qr/^cannot PREPARE .* (of another Raft group|of the group)$/;

# What it refuses during a transfer: see "When a member is ready" in doc/concepts/leadership.md.
my $long_build = qr/^It builds an index, while the leader waits for its successor/;

# --- running lines ---

sub undecided
{
	my ($trial) = @_;
	my @gids = sort keys %{ $trial->{undecided} };

	return @gids;
}

# Would an undecided transaction keep the checks, or a snapshot, from reading some table?
sub blocks_readers
{
	my ($trial) = @_;

	return undecided($trial)
	  && $trial->{servers}->admin('plain')
	  ->value(q{SELECT count(*) FROM pg_locks WHERE pid IS NULL AND mode = 'AccessExclusiveLock'});
}

# Have two undecided transactions both indexed a table, or the like?  A new leader may then warn that it cannot
# prepare both, which Checks.pm excuses.
sub share_ddl
{
	my ($trial) = @_;

	return $trial->{servers}->admin('plain')->value(
		q{SELECT 1 FROM pg_locks WHERE pid IS NULL AND locktype = 'relation' AND mode = 'ShareLock'
		GROUP BY database, relation HAVING count(*) > 1});
}

# Is this an error that the wider locks of a new leader may cause, or a wait that Trial::allowed_timeout() names?
sub has_fallback_lock
{
	my ($trial, $outcome) = @_;

	return ( $trial->{taken_over}
		  || $trial->{allowed_timeout} && $outcome->{M} =~ $trial->{allowed_timeout})
	  && ($outcome->{C} eq '55P03' || $outcome->{M} =~ /due to a prepared transaction/)
	  && ++$Trial::counts{'stopped by wider locks'};
}

# Runs a line that may end a session's transaction, such as PREPARE TRANSACTION, and returns whether it has
# succeeded.  The group goes first, so that the plain server can follow if it refuses.
sub end_block
{
	my ($trial, $sql, $session) = @_;
	my ($plain, $group) = $trial->clients($session);
	my $got = Trial::ask($group, $sql);

	if (   $got->{M} =~ $refusal
		|| has_fallback_lock($trial, $got)
		|| $trial->{drain} && ($got->{D} // '') =~ $long_build)
	{
		$trial->diverge if $sql =~ /CONCURRENTLY|COMMIT; /;    # a part may have committed
		Trial::ask($plain, 'ROLLBACK');
		$trial->{sequences}->expect_noise;
		return 0;
	}
	my $expected = Trial::ask($plain, $sql);

	$trial->{undecided}{ $sql =~ s/.* '|'//gr } = ++$Trial::counts{prepared}
	  if grep { /^PREPARE TRANSACTION/ } map { @{ $_->{results} // [] } } $expected, $got;
	$trial->{servers}{has_blocked_readers} ||= blocks_readers($trial);
	$trial->{servers}{has_shared_ddl}      ||= undecided($trial) > 1 && share_ddl($trial);
	return $trial->same_outcome($expected, $got);
}

# Executes COMMIT PREPARED or ROLLBACK PREPARED, and returns whether that has succeeded.
sub decide
{
	my ($trial, $verb, $gid, $session) = @_;

	$trial->statement("$verb PREPARED '$gid'", $session) or return 0;
	delete $trial->{undecided}{$gid};
	$trial->{sequences}->expect_noise               if $verb ne 'COMMIT';
	$trial->{slots}->end_step($trial->{taken_over}) if $trial->{slots};
	return 1                                        if !$trial->{taken_over};
	$Trial::counts{'decided by a later leader'}++;

	# Only the plain server has kept what the transaction wrote to unlogged tables.
	$trial->{unlogged} = 1;
	return 1 if undecided($trial);
	delete $trial->{taken_over};
	$trial->empty_unlogged;
	return 1;
}

# Commits what is undecided, before something that might wait for it.
sub commit_all
{
	my ($trial) = @_;

	decide($trial, 'COMMIT', $_, 'second') foreach undecided($trial);
	return;
}

# Rolls back what a script has left after a finding, or a race after a crash.
sub clean_up
{
	my ($trial) = @_;
	my $servers = $trial->{servers};

	delete $trial->{undecided};
	foreach my $name ('plain', $servers->leader)
	{
		eval {
			$servers->attempt($name, "ROLLBACK PREPARED '$_->[0]'")
			  foreach @{ $servers->admin($name)->query('SELECT gid FROM pg_prepared_xacts')->{rows}
			  };
		};
	}
	return;
}

# Checks that every member lists the transactions of the plain server.
sub compare
{
	my ($trial) = @_;
	my $servers = $trial->{servers};
	my $list    = sub {
		my ($name) = @_;
		my $result =
		  $servers->admin($name)->query('SELECT (gid, owner, database) FROM pg_prepared_xacts');

		return ($name, [ Servers::error_of($result) || map { @$_ } @{ $result->{rows} } ]);
	};

	Checks::same_lines('prepared transactions', $list->('plain'), $list->($_))
	  foreach $servers->members;
	return;
}

# --- making lines ---

# Returns up to two events.
sub events
{
	return grep { allowed(s/ .*//r) } map {
		pick(('transfer 1', 'transfer 2') x 4,
			'crash 0', 'crash 0', 'crash 1', 'repair 1', 'repair 2 &', 'join 1')
	} 1 .. pick(0, 1, 1, 2);
}

# Returns a statement that commits this transaction, or rolls it back.
sub decision
{
	my ($gid) = @_;
	return (chance(65) ? 'COMMIT' : 'ROLLBACK') . " PREPARED '$gid'";
}

# Prepares the open block, and decides it after these events.  Around them, the second session commits
# or prepares what $statements returns, and repeats statements of the block, which should have to wait.
# $run runs a line.
sub across
{
	my ($trial, $run, $statements, @events) = @_;
	my $gid = sub { 'p' . @{ $trial->{lines} } };
	my ($begin) = grep { $trial->{lines}[$_] =~ /^BEGIN/ } reverse 0 .. $#{ $trial->{lines} };
	my @own =
	  grep { /^(INSERT|UPDATE|DELETE|MERGE|WITH|ALTER|CREATE|DROP)(?!.*(\\;|TEMP|pg_temp))/ }
	  @{ $trial->{lines} }[ $begin .. $#{ $trial->{lines} } ];

	$run->(sprintf q{PREPARE TRANSACTION '%s'}, $gid->());
	foreach my $event (@events, undef)
	{
		foreach (1 .. (allowed('second session') ? between(1, 3) : 0))
		{
			my $sql = join ' \; ', @own && chance(40) ? pick(@own) : attempt($statements);

			$run->('-- meanwhile' . maybe(40, ', as ' . $gid->()) . ": $sql") if $sql;
		}
		$run->("-- $event") if $event;
	}
	while (my @gids = undecided($trial))
	{
		my $decision = decision(pick(@gids));

		# The session's user need not be the owner.
		$run->($decision) or $run->('RESET SESSION AUTHORIZATION') && $run->($decision) or last;
	}
	return;
}

1;
