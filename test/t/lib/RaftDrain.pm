
=pod

=head1 NAME

RaftDrain - begins a switchover, and keeps it in its drain

=head1 SYNOPSIS

  my $drain = RaftDrain->begin($cluster, $leader, "raft_transfer_leadership('b')");
  # the leader is draining, if $drain->is_holding
  my $result = $drain->end;

=head1 DESCRIPTION

An open transaction keeps the drain from ending, for raft_pg.drain_timeout.  No view shows a drain.  But it
holds back a session that has just ended a long transaction, and nothing else makes such a session wait.

=cut

package RaftDrain;

use strict;
use warnings;

# This has a row on a server that is draining.
our $sign =
  q{pg_stat_activity WHERE application_name = 'long reader' AND wait_event_type = 'Extension'};

# Calls a function in a database of the leader, by default "postgres".  Returns when the drain has begun or the
# call has ended.  Returns undef if neither happens, or if the leader admits no session.
sub begin
{
	my ($class, $cluster, $leader, $function, $database) = @_;
	my $connect = sub { $cluster->client($leader, timeout => $RaftCluster::patience, @_) };
	my ($idler, $reader) =
	  map { $connect->(ordinary => 1, application_name => "long $_") // return undef }
	  qw(idler reader);
	my $caller = $connect->(dbname => $database // 'postgres') // return undef;
	my $sleep  = 'SELECT pg_sleep(0.45)';

	$idler->query('BEGIN; SELECT');
	$reader->send_query($sleep);
	$caller->send_query("SELECT $function");
	$cluster->wait_until(
		'the drain',
		sub {
			$reader->answer, $reader->send_query($sleep) if $reader->is_answered;
			$caller->is_answered || $cluster->value($leader, "SELECT 1 FROM $sign");
		}) or return undef;
	return bless { idler => $idler, reader => $reader, caller => $caller }, $class;
}

# Is the leader still draining?
sub is_holding { my ($self) = @_; return !$self->{reader}->is_answered; }

# Commits the open transaction, runs the code if there is any, and returns the result of the call.
sub end
{
	my ($self, $code) = @_;

	$self->{idler}->query('COMMIT');
	$code->() if $code;
	return $self->{caller}->answer;
}

1;
