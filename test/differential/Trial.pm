
=pod

=head1 NAME

Trial - runs one script on the plain server and on the group, and compares what the client sees

=head1 SYNOPSIS

  my $finding = Trial::try($servers, sub { my ($trial) = @_; $trial->run($_) foreach @lines });

=cut

package Trial;

use strict;
use warnings;

use parent 'Events';
use Checks;
use Copies;
use Encode qw(encode);
use Overlaps;
use Prepared;
use Race;
use RaftFeatures;
use RaftIndexes;
use RaftIndexWorkers;
use Sequences;
use Slots;
use Subscription;
use Thresholds;

my %encodings = (UTF8 => 'UTF-8', LATIN1 => 'iso-8859-1', WIN1252 => 'cp1252', GBK => 'cp936');

# If several rows would fail, the first one decides, and their order differs between servers.
my $error_of_a_row = qr/^(22|23|27|44|54|P0|42501)/;

# Whether an index fails like this depends on its dead entries: see "Noise" in README.md.
our $cannot_compare = 'could not identify a comparison function';

# An assertion of logical decoding that fails without raft_pg, too: see the same section.
my $reused_tuple_id = 'ent->cmin == change->data.tuplecid.cmin';

our $begin_session = q{SET search_path = app, public; SET app.tenant = 'a'};

our %counts;    # of lines that have succeeded and failed, transactions, and each event
our @kills;     # what the killers of index workers have recorded

# Beside the features, this can be in the option "with".
our $logical = 'wal_level logical';

# Has $script run its lines in empty databases, and makes all checks.  Returns a finding (see
# Checks.pm) with the "lines" up to it, or nothing.  Options: without_pg_dump, thresholds (the first
# lines), with (features).
sub try
{
	my ($servers, $script, %options) = @_;
	my $self = bless { %options, servers => $servers, sequences => Sequences->new($servers) },
	  __PACKAGE__;

	$self->{lines} = [ map { "-- with $_" } @{ $self->{with} //= [] } ];
	my $passed = eval {
		$self->prepare;
		$self->run($_) foreach @{ $options{thresholds} // [] };
		$self->begin_features;
		eval { $script->($self); 1 }
		  or $self->{has_diverged}
		  or die $@;
		$self->finish;
		1;
	};
	my $finding  = $@;
	my $is_noise = !$passed && $servers->has_crashed_by($reused_tuple_id);

	$self->release;
	$self->disconnect;
	Prepared::clean_up($self);
	my $slots = delete $self->{slots};
	eval { $self->end_drain };
	eval { $self->end_event };
	eval { $slots->drop } if $slots;
	eval { Copies::drop($self) };
	eval { $_->unsubscribe } foreach delete $self->{subscription} // ();
	push @kills, $self->{killer}->finish if $self->{killer};
	$servers->{has_passed} = $passed;
	return                                         if $passed;
	$finding = Checks::finding(fuzzer => $finding) if ref $finding ne 'HASH';

	# A follower has other dead entries than the leader: see test/excuses.
	if ($is_noise || $finding->{text} =~ /is invalid on this node .*$cannot_compare/s)
	{
		$counts{'scripts ended by noise'}++;
		return;
	}
	return { %$finding, lines => $self->{lines}, failed => $self->{failed} };
}

# Returns the wal_level and the preloaded libraries for a script with these features.
sub set_up
{
	my %has = map { $_ => 1 } @_;

	return ($has{slots} || $has{$logical} || $RaftCluster::is_logical ? 'logical' : 'replica',
		$has{neighbor} ? 'neighbor, raft_pg' : 'raft_pg');
}

# Whatever the last script has left, this one begins with a healthy group.  If that script has passed,
# the appliers must also be able to drop its objects.  But a follower only disables a role whose temporary
# objects a crash has left there: see test/excuses.
sub prepare
{
	my ($self) = @_;
	my $servers = $self->{servers};

	RaftFeatures::set();
	my $is_clean = $servers->is_running && eval {
		!$servers->has_orphans && !$servers->wipe && !$self->note_snapshots && !$self->compare;
	};

	die { %{$@}, text => "in the clean-up after the last script: $@->{text}" }
	  if !$is_clean && $servers->{has_passed} && ref $@ eq 'HASH';
	if ($servers->set_up(set_up(@{ $self->{with} })) || !$is_clean)
	{
		$servers->rebuild;
		$servers->news($_) foreach $servers->members;
		$self->note_snapshots;
	}
	delete $servers->{has_shared_ddl};
	$servers->set_small_entries(0);
	$servers->renew_slot;
	Thresholds::restore();
	return;
}

sub begin_features
{
	my ($self) = @_;
	my $servers = $self->{servers};

	RaftFeatures::set(grep { $_ ne $logical } @{ $self->{with} });
	RaftIndexWorkers::lower_thresholds();
	$self->{killer} = RaftIndexWorkers->start($servers->cluster, 0)
	  if RaftFeatures::has('index workers');
	$self->{subscription} = Subscription->new($self) if RaftFeatures::has('subscription');
	$self->{slots}        = Slots->new($servers)     if RaftFeatures::has('slots');
	return;
}

sub note_snapshots
{
	my ($self, @names) = @_;
	my $servers = $self->{servers};

	$self->{snapshots}{$_} = Checks::last_snapshot($servers, $_)
	  foreach @names ? @names : $servers->members;
	return;
}

# Makes all checks, including those that take long.
sub finish
{
	my ($self) = @_;
	my $servers = $self->{servers};

	$self->statement('ROLLBACK') if $self->in_transaction && !$self->{only_group};
	$self->conclude;
	Checks::catalogs($servers);
	Checks::indexes($servers, catalogs => 1);
	Checks::verify($servers);
	return;
}

# Ends all that is going on, and compares the servers.
sub conclude
{
	my ($self) = @_;

	$self->{subscription}->await if $self->{subscription} && !$self->{only_group};
	Prepared::commit_all($self);
	$self->disconnect;
	$self->{subscription}->unsubscribe if $self->{subscription};
	$self->end_drain;
	$self->compare;
	$self->read_slots;
	$self->{servers}->cluster->settle if $self->{copy};    # all members have followed its renames
	Copies::drop($self);
	Checks::definitions($self->{servers}, $self->{only_group}) if !$self->{without_pg_dump};
	return;
}

sub compare
{
	my ($self) = @_;

	$self->release;
	$self->end_event;
	Checks::appliers($self->{servers});
	$self->count_streamed;
	Checks::snapshots($self->{servers}, $self->{snapshots});
	Prepared::compare($self);
	return if $self->{unlogged} || Prepared::blocks_readers($self);

	# A new leader may not finish an index before the decision.
	Checks::indexes($self->{servers})
	  if !$self->{taken_over} || !$self->{servers}->is_missing_index($self->{servers}->leader);
	Checks::rows($self->{servers}, $self->{only_group});
	$self->{sequences}->compare if $self->compare_sequences;

	# Some reads show the leader's own events.
	$self->read_slots if $self->{slots} && ($self->{slots}->is_due || ++$self->{compares} % 4 == 0);
	return;
}

# Compares the leader's sequences, and returns true, unless a transaction is open or prepared.
sub compare_sequences
{
	my ($self) = @_;

	return 0 if !$Sequences::is_on || $self->{only_group} || Prepared::undecided($self);
	return 0 if $self->{sessions}{first} && $self->in_transaction;
	$self->{sequences}->end_step;
	return 1;
}

sub read_slots
{
	my ($self) = @_;
	return $self->{slots} && $self->{slots}->compare($self->{only_group});
}

# Before a change of leader, lets the slot's consumer stop within transactions.
sub stop_consumer
{
	my ($self) = @_;

	return if !$self->{slots} || $self->{event} || Prepared::blocks_readers($self);
	return $self->{slots}->stop_within_transactions;
}

# --- the client ---

# The two clients of a session: of the plain server, and of the leader.  The latter waits longer, since
# lowered thresholds can make a commit send each kilobyte in a round trip of its own.
sub clients
{
	my ($self, $session) = @_;
	my $servers = $self->{servers};

	return @{
		$self->{sessions}{$session} //= [
			$servers->client('plain'),
			$servers->client($servers->leader, timeout => 5 * $RaftCluster::patience) ] };
}

sub plain_client   { my ($self) = @_; return ($self->clients('first'))[0]; }
sub in_transaction { my ($self) = @_; return ($self->plain_client->{status} // 'I') ne 'I'; }

# A backend that exits would drop its temporary objects at some later time.
sub disconnect
{
	my ($self) = @_;

	foreach my $client (map { @$_ } values %{ delete $self->{sessions} // {} })
	{
		$client->query($_) foreach $client->{lost} ? () : ('ROLLBACK', 'DISCARD ALL');
		$client->close;
	}
	return;
}

# Is something going on that keeps "app" from being copied or renamed?
sub is_busy
{
	my ($self) = @_;
	return $self->in_transaction || Prepared::undecided($self) || $self->{event} || $self->{drain};
}

# Ends the script's sessions, and closes all others in "app" on these servers.
sub vacate
{
	my ($self, @names) = @_;

	$self->disconnect;
	delete $self->{slots}{sessions} if $self->{slots};
	return $self->{servers}->close_sessions('app', @names);
}

sub submit
{
	my ($client, $sql) = @_;
	return $client->send_query(
		encode($encodings{ $client->{parameters}{client_encoding} }, $sql =~ s/ \\; /; /gr));
}

# Returns the error, if any, and the rows and command tags, in no particular order.  An error that
# ends the session, such as an unknown outcome, counts like any other.
sub outcome
{
	my ($client) = @_;
	my ($error, @results);
	local $client->{notices} = [];

	while (my ($type, $body) = $client->receive)
	{
		$error = RaftClient::parse_error($body) if $type eq 'E';
		push @results, $body =~ s/\0//r if $type eq 'C';
		push @results, join '|', map { $_ // 'NULL' } @{ RaftClient::parse_row($body) }
		  if $type eq 'D';
		next if $type ne 'Z';
		$client->{status} = $body;
		return $error // {
			C       => '00000',
			M       => 'success',
			results => [ sort @results ],
			notices => "@{ $client->{notices} }" };
	}
	$client->{lost} = 1;
	return $error // { C => '08006', M => 'no answer' };
}

sub ask
{
	my ($client, $sql) = @_;

	submit($client, $sql);
	return outcome($client);
}

# Ends the script, because the plain server can no longer be compared.  The second session has yet to decide
# what is prepared, so it leaves its transaction block.
sub diverge
{
	my ($self) = @_;

	$_->query('ROLLBACK') foreach grep { !$_->{lost} } @{ $self->{sessions}{second} // [] };
	$self->{only_group} = $self->{has_diverged} = ++$counts{'scripts ended by noise'};
	die "the servers have diverged\n";
}

sub same_outcome
{
	my ($self, $plain, $group) = @_;

	# Otherwise two timeouts would pass for the same outcome, and only one statement might still commit.
	$self->{servers}->end_slow_statements, $self->diverge if $plain->{M} eq 'no answer';
	$self->diverge
	  if $plain->{C} ne $group->{C} && grep { $_->{M} =~ /^$cannot_compare/ } $plain, $group;
	$self->{sequences}->expect_noise if $plain->{C} ne '00000';
	if ($plain->{C} ne $group->{C} && grep { $_->{C} !~ $error_of_a_row } $plain, $group)
	{
		Checks::logs($self->{servers});
		Checks::found(
			outcome => "$plain->{C} on the plain server, but $group->{C} $group->{M}",
			$plain->{results} ? () : "plain: $plain->{M}", $group->{D} // ());
	}
	my ($expected, $got) = map { join "\n", @{ $_->{results} // [] } } $plain, $group;
	Checks::found(outcome => 'other results', "plain: $expected", "group: $got")
	  if $expected ne $got;
	return 0 if $plain->{C} ne '00000';

	# Whether the script's own functions begin one depends on plans and caches.
	Checks::found(outcome => 'another library hears of a subtransaction of raft_pg')
	  if $group->{notices} =~ m{hears of subtransaction \d+ of \S*/raft_pg\.so};
	Overlaps::count_notices($self, $group->{notices});
	return 1;
}

sub statement
{
	my ($self, $sql, $session) = @_;
	my @clients = $self->clients($session // 'first');

	submit($_, $sql) foreach @clients;
	return $self->same_outcome(map { outcome($_) } @clients);
}

# Begins a block in the second session, and returns whether these statements have succeeded in it.
# Returns undef if they would wait on the plain server.  If they fail there, they may still wait in the
# group, whose rows have another order.
sub try_meanwhile
{
	my ($self,  $sql)   = @_;
	my ($plain, $group) = $self->clients('second');
	my $try = sub {
		my ($client, $timeout) = @_;
		return ask($client,
			"$begin_session; BEGIN; SET LOCAL lock_timeout = $timeout; $sql; SET CONSTRAINTS ALL IMMEDIATE"
		);
	};
	my $expected = $try->($plain, 1);
	my $by_a_row = $expected->{C} =~ $error_of_a_row;

	if ($expected->{C} eq '55P03')
	{
		return undef if !Prepared::undecided($self);
		Checks::found(outcome => 'only the plain server waits for a prepared transaction')
		  if $try->($group, 1)->{C} eq '00000';
		$counts{'stopped by a prepared transaction'}++;
		return undef;
	}
	my $got =
	  $try->($group, $by_a_row || $self->{taken_over} || $self->{allowed_timeout} ? 100 : 60_000);

	return undef if $got->{C} eq '55P03' && $by_a_row || Prepared::has_fallback_lock($self, $got);
	return $self->same_outcome($expected, $got);
}

# If the second session may have to wait only in the group, returns a pattern for the message of its timeout.  The
# drop of a role waits for prepared DDL.  Writes wait for an unbuilt key, and only DDL also for the locks of a builder,
# which waits for open transactions.  See prepared-transactions.md and indexes.md in doc/concepts.
sub allowed_timeout
{
	my ($self, $sql) = @_;

	return qr/./ if $sql =~ /DROP ROLE/ && Prepared::undecided($self);

	my $is_open = $self->in_transaction || Prepared::undecided($self);
	my $is_ddl  = $sql =~ /\b(ALTER|CLUSTER|CREATE|DROP|REFRESH|REINDEX|TRUNCATE|LOCK|ANALYZE)\b/;

	return 0 if !$self->{has_slow_indexes} || !$is_open;
	return 0 if !$self->{servers}->is_missing_index($self->{servers}->leader, only_keys => !$is_ddl);
	return $is_ddl ? qr/is built on this node|lock timeout/ : qr/is built on this node/;
}

# Has the second session commit these statements, or prepare them if there is a gid.
sub meanwhile
{
	my ($self, $sql, $gid) = @_;
	local $self->{allowed_timeout} = $self->allowed_timeout($sql);
	my $succeeded = $self->{unlogged} ? undef : $self->try_meanwhile($sql);

	if (!defined $succeeded)
	{
		$_->query('ROLLBACK') foreach $self->clients('second');
		$self->{sequences}->expect_noise;
		return 0;
	}
	$counts{'succeeded in a second session'}++ if $succeeded;
	$succeeded = 0
	  if !Prepared::end_block($self, $gid ? "PREPARE TRANSACTION '$gid'" : 'COMMIT', 'second');

	$self->{streamed}{with}{'a concurrent commit'} = 1 if $succeeded && $self->{streamed};

	# The first session notices such DDL when it next takes a lock, which raft_pg may do earlier.
	$self->statement(q{SELECT pg_relation_size('pg_transform') IS NULL});
	return $succeeded;
}

# Runs a statement such as VACUUM on the followers, once they have caught up.
sub on_followers
{
	my ($self, $sql) = @_;
	my $servers = $self->{servers};

	Checks::appliers($servers);
	foreach my $name ($servers->followers)
	{
		$servers->admin($name)->query($_)
		  foreach 'SET search_path = public', $sql, 'RESET search_path';
	}
	return;
}

# --- lines ---

# Runs a line of the first session; returns whether it has succeeded.
sub run_sql
{
	my ($self, $line) = @_;

	return Prepared::end_block($self, $line, 'first') if $line =~ /^PREPARE TRANSACTION/;
	return Prepared::decide($self, $1, $2)            if $line =~ /^(\w+) PREPARED '(\w+)'$/;
	Prepared::commit_all($self) if $line !~ /^RESET/;    # shrinking has taken the decision
	return Prepared::end_block($self, $line, 'first') if $self->{drain};
	return $self->statement($line);
}

# Runs a line that begins with "--", other than those of further sessions.  Returns false if it must be skipped.
sub run_command
{
	my ($self, $line) = @_;
	my $servers = $self->{servers};

	$self->await_streaming         if $line eq '-- await streaming';
	$self->end_parallel_applier    if $line eq '-- end the parallel applier';
	Copies::rename_database($self) if $line eq '-- rename';
	return $self->crash_in_transaction($1)
	  if $self->in_transaction && $line =~ /^-- crash ([012])$/;
	return 0       if $self->in_transaction;    # shrinking has taken its COMMIT
	$self->compare if $line eq '-- compare';
	$servers->set_small_entries($1 eq 'small') if $line =~ /^-- (small|usual) entries$/;
	$self->on_followers($1)                    if $line =~ /^-- followers: (.*)/;
	Race::run($self, $1)                       if $line =~ /^-- race(?:, crash ([012]))?$/;
	Thresholds::lower($1, $2)                  if $line =~ /^-- threshold (\S+) (\S+)$/;
	Copies::copy($self, $1)                    if $line =~ /^-- copy(, swap)?$/;
	$self->start_reader($1)                    if $line =~ /^-- reader of (\w+)$/;
	$self->hold($1)                            if $line =~ /^-- hold (\w+)$/;
	$self->release                             if $line eq '-- release';
	$self->await_builds                        if $line eq '-- await the builds';
	$self->await_snapshot                      if $line eq '-- await the snapshot';
	RaftIndexes::await_second_build($servers->cluster,
		($servers->leader, $servers->followers)[ $1 // 0 ])
	  if $line =~ /^-- await the builder(?: of ([12]))?$/;

	if (my ($point) = $line =~ /^-- await (\w+)$/)
	{
		$_->wait_reached($point) foreach @{ $self->{held}{$point} // [] };
	}
	if (   $self->{subscription}
		&& $line =~ /^-- (pause the subscription|subscribe)/
		&& !$self->is_busy)
	{
		$line =~ /pause/
		  ? $self->{subscription}->pause('group')
		  : $self->{subscription}->subscribe($line);
	}
	$self->run_event($line) if $line =~ /^-- (hand over|(transfer|repair|join|crash|drain) \d)/;
	return 1;
}

# Runs a line of a script (see README.md); returns whether it has succeeded.
sub run
{
	my ($self, $line) = @_;
	my $subscription = $self->{subscription};

	push @{ $self->{lines} }, $line;
	return push @{ $self->{racers}[$1] }, $2 if $line =~ /^-- racer (\d): (.*)/;
	return $subscription && $subscription->run("$1") if $line =~ /^-- publisher: (.*)/;

	# Only these events overlap with the arrival of transactions, since they make no checks.
	my $overlaps =
	  $line =~ /^-- (crash \d.*|transfer \d at once|hand over)$/ && !$self->in_transaction;
	if ($subscription) { $overlaps ? $subscription->send_backlog : $subscription->await }
	Overlaps::look($self);
	$self->{slots}->note_states(@{ $self->{states} // [] }) if $self->{slots};
	my $succeeded = $self->run_line($line);

	Overlaps::after_line($self, $line, $succeeded);
	$self->{sequences}->expect_noise if $line =~ /ROLLBACK|EXCEPTION/;
	$self->compare_sequences         if !$overlaps;
	return $succeeded;
}

sub run_line
{
	my ($self, $line) = @_;

	return Prepared::decide($self, "$1", "$2", 'second')
	  if $line =~ /^-- meanwhile: (\w+) PREPARED '(\w+)'$/;
	return $self->meanwhile($2, $1)  if $line =~ /^-- meanwhile(?:, as (\w+))?: (.*)/;
	return $self->run_command($line) if $line =~ /^--/;

	my $succeeded = $self->run_sql($line);
	$self->{failed}{ $#{ $self->{lines} } } = 1 if !$succeeded;
	$counts{ $succeeded ? 'succeeded' : 'failed' }++;
	$self->{slots}->end_step if $self->{slots} && !$self->in_transaction;
	return $succeeded;
}

1;
