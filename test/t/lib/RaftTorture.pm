
=pod

=head1 NAME

RaftTorture - rounds of an administrator's operations under load, while servers are killed

=head1 SYNOPSIS

  my $cluster = RaftTorture::create_cluster();
  RaftTorture::start();
  RaftTorture::each_round(
    sub { RaftTorture::endure(RaftTorture::choose_round($_[0], @RaftTorture::operations)) });

=head1 DESCRIPTION

The script 261_stress_torture says what a round does, and what must hold after it.

=cut

package RaftTorture;

use strict;
use warnings;

use File::Spec ();
use List::Util qw(shuffle);
use RaftCounters;
use RaftDatabases;
use RaftFaults;
use RaftIndexes;
use RaftIndexWorkers;
use RaftLoad;
use RaftManager;
use RaftStalls;
use RaftSwaps;
use Test::More;
use Time::HiRes qw(sleep);

our @operations = ('join or leave', 'replace', 'lose a disk', 'transfer', 'restart', 'away');

# The tables that get random indexes in each round, as RaftIndexes::migration() takes them.
our @tables =
  ([qw(writes name id::int hashtext(name))], [qw(transfers name hashtext(name) amount)]);

my $pause   = $ENV{RAFT_LONG} ? 0.005 : 0.05;
my $log_mb  = $ENV{RAFT_LONG} ? 16    : 4;
my @servers = qw(a b c d e);
my $cluster;
my $managers;
my $stalls;
my $swaps;
my @members;
my %history;
my %noted;
my @killed_workers;

# --- choices: everything random is here ---

# Calls a function with the number of each round, and returns false as soon as that does.  MINUTES
# counts only without ROUNDS.
sub each_round
{
	my ($run)   = @_;
	my $number  = $ENV{RAFT_SEED} || ($ENV{RAFT_LONG} ? time : 1);
	my $minutes = $ENV{RAFT_LONG} && !$ENV{RAFT_ROUNDS} && $ENV{RAFT_MINUTES};
	my $left    = $ENV{RAFT_ROUNDS} || ($ENV{RAFT_LONG} ? 50 : 2);

	do { $run->($number++) or return 0 } while $minutes ? time < $^T + 60 * $minutes : --$left;
	return 1;
}

# Members of the group at the end of the round.
sub choose_members
{
	my ($operation) = @_;
	my %is_member   = map  { $_ => 1 } @members;
	my @others      = grep { !$is_member{$_} } @servers;

	return (@members, (shuffle @others)[0])     if $operation eq 'join or leave' && @members == 3;
	return (shuffle @members)[ 1 .. $#members ] if $operation eq 'join or leave';
	return (shuffle @servers)[ 0 .. 2 ]         if $operation eq 'replace';
	return @members;
}

sub choose_faults
{
	return map {
		{   after   => rand 1.5,
			victims =>
			  [ (shuffle @servers)[ 0 .. (rand() < 0.7 ? 0 : rand() < 0.8 ? 1 : $#servers) ] ],
			down => rand() < 0.5 ? 0 : rand 1.5 }
	} 1 .. 1 + int rand 3;
}

# Returns a round with one of these operations.  Beside those of @operations, there is "repair".
sub choose_round
{
	my ($number, @choices) = @_;

	srand $number;
	my $operation = $choices[ rand @choices ];
	my %settings  = RaftFaults::settings($number);

	# By default, the log wraps only after 12 GB.
	$settings{max_log_size} = "${log_mb}MB" if $operation eq 'away' || %settings;
	return (
		number    => $number,
		operation => $operation,
		settings  => \%settings,
		members   => [ sort(choose_members($operation)) ],
		faults    => [ choose_faults() ],
		away      => (shuffle @members)[0],
		stall     => [ rand() < 0.7 ? undef : (shuffle @members)[0], RaftStalls::choose() ]);
}

# Returns those of these members that stay, and to which the round gives no snapshot.  With a small
# log, any member can need one: it is enough to lag or to crash while the log wraps.
sub spared
{
	my ($round, @names) = @_;
	my $victim = $round->{operation} =~ /disk|repair/ ? $round->{away} : '';

	return if $round->{settings}{max_log_size};
	return grep { $_ ne $victim && "@{$round->{members}}" =~ $_ } @names;
}

# --- servers ---

# Returns those of these servers that run.  A spare one is first started when it is to join.
sub running
{
	return grep { $cluster->node($_)->{_pid} } @_;
}

# A group may have crashed its server several times in a row: it starts without the pause that
# follows that.
sub start_again
{
	my (@names) = @_;

	$cluster->start_again(@names);
	foreach my $database (qw(postgres app))
	{
		$cluster->value(
			$_,
			'SELECT raft_start() FROM raft.node WHERE removed_at IS NULL',
			dbname => $database) foreach @names;
	}
	return;
}

sub crash
{
	my ($fault) = @_;
	my @victims = running(@{ $fault->{victims} });

	sleep $fault->{after};
	$cluster->crash(@victims);
	sleep $fault->{down};
	start_again(@victims);
	return;
}

# Stops a server in the regular way, and kills others before that is complete, perhaps also that
# one.
sub restart
{
	my ($name, $fault) = @_;
	my %is_victim = map { $_ => 1 } running(@{ $fault ? $fault->{victims} : [] });

	kill 'INT', $cluster->node($name)->{_pid};
	if ($fault)
	{
		sleep $fault->{after} / 5;
		$cluster->crash(keys %is_victim);
	}
	$cluster->node($name)->stop('fast', fail_ok => 1) if !$is_victim{$name};
	start_again(sort(keys %{ { %is_victim, $name => 1 } }));
	return;
}

# --- members ---

# The server that leads, if any, and the members that it knows.
sub find_leader
{
	foreach my $name (@servers)
	{
		my $state = $cluster->state($name);
		return $name if ($state->{role} // '') eq 'leader' && $state->{has_quorum};
	}
	return undef;
}

sub voters
{
	my ($leader) = @_;
	return $cluster->value($leader,
		q{SELECT string_agg(node, ' ' ORDER BY node) FROM raft.members WHERE change IS NULL}) // '';
}

# Sends a statement without waiting for it; returns the session, or nothing if the server is down.
sub begin_call
{
	my ($name, $sql) = @_;
	my $client = $cluster->client($name) or return;

	$client->send_query($sql);
	return $client;
}

# Starts these servers on empty disks.  They join by themselves, if raft_pg.members lists them.
sub start_empty
{
	my (@names) = @_;

	$cluster->empty(@names);
	return $cluster->start_again(@names);
}

# Waits for the statements of these sessions, notes new errors, and returns true if there were none.
sub finish_calls
{
	my @failed = grep { $_->{error} || $_->{lost} } map { $_->answer } @_;

	note $_
	  foreach grep { !$noted{$_}++ }
	  map { "$_->{C} $_->{M}: " . ($_->{D} // '') } map { $_->{error} // () } @failed;
	return !@failed;
}

# Begins to remove the members other than these, and returns the sessions that wait for that.  It does
# so while the new ones catch up, so one joint configuration can replace several.
sub begin_removals
{
	my ($leader, @names) = @_;
	my %leaving = map { $_ => 1 } split ' ',
	  $cluster->value($leader, q{SELECT string_agg(node, ' ') FROM raft.members}) // '';

	return if grep { !delete $leaving{$_} } @names;    # one has not joined yet
	return map { begin_call($leader, "SELECT raft_remove_node('$_', '15s')") } sort keys %leaving;
}

# Retries what a crash has interrupted, as an administrator does.
sub finish_removals
{
	my (@names) = @_;

	%noted = ();
	return $cluster->wait_until(
		"the members @names",
		sub {
			my $leader = find_leader() or return 0;
			return 1 if voters($leader) eq "@names" && !defined $cluster->state($leader)->{change};
			finish_calls(begin_removals($leader, @names));
			return 0;
		});
}

# Waits until these servers are the members of the main group, and the other group has followed.
sub settle
{
	my (@names) = @_;

	return $cluster->in_database('postgres',
		sub { finish_removals(@names) && $cluster->wait_members(@names) })
	  && $cluster->wait_members(@names);
}

# --- indexes ---

# Has the followers begin slow builds, and lets one of them lead, while clients write the tables.  That
# takes a failover, since a switchover would wait for the builds.
sub begin_builds
{
	my ($seconds, $delay) = $ENV{RAFT_LONG} ? (1 + rand 6, rand 0.7) : (2, 0.1);

	$cluster->on_leader($_)
	  foreach RaftIndexes::migration($seconds, @tables), join '; ', $RaftIndexes::drop,
	  @RaftIndexes::create;
	sleep $delay;
	my $old = $cluster->wait_leader;

	$cluster->kill9($old);
	$cluster->wait_leader($cluster->others($old));
	return $cluster->start_again($old);
}

# Updates keys while the leader builds their index, which lets all builds end.
sub end_builds
{
	$cluster->catch_up;
	RaftIndexes::await_second_build($cluster, $cluster->wait_leader);
	return $cluster->on_leader($RaftIndexes::update) && $cluster->catch_up;
}

# --- one round ---

# Begins to change the members, or the leader; returns the sessions that wait for it.
sub begin_change
{
	my ($round) = @_;
	my @wanted  = @{ $round->{members} };
	my @new     = grep { "@members" !~ $_ } @wanted;

	$cluster->configure(\@servers, members => $cluster->list(@wanted)) if "@wanted" ne "@members";
	start_empty($round->{operation} eq 'lose a disk' ? $round->{away} : @new);

	# The faults are to strike the removals too, which cannot begin before this.
	$cluster->wait_until(
		"@new to be admitted",
		sub {
			!grep { !$cluster->id($_) } @new;
		}) if $round->{operation} eq 'replace';
	my $leader = find_leader() or return;

	return $round->{operation} eq 'transfer'
	  ? begin_call($leader, 'SELECT raft_transfer_leadership()')
	  : begin_removals($leader, @wanted);
}

# Proposes commands that leave nothing behind, until the other members have dropped entries that this
# stopped one lacks.
sub wrap_log
{
	my ($away) = @_;
	my @others = $cluster->others($away);
	my $lacked = $cluster->state($cluster->wait_leader(@others))->{last_index} + 1;

	return $cluster->wait_until(
		'the log to wrap',
		sub {
			my $leader = find_leader() or return 0;

			$cluster->value($leader, q{SELECT raft_propose(repeat('x', 200000), '2s')})
			  foreach 1 .. $log_mb;
			return !
			  grep { ($cluster->value($_, 'SELECT first_index FROM pg_stat_raft') // 0) <= $lacked }
			  @others;
		});
}

sub begin_repair { my ($name) = @_; return begin_call($name, 'SELECT raft_repair()'); }

# Waits for the session of begin_repair(), if any, and repairs again if faults have prevented that.
sub finish_repair
{
	my ($name, @calls) = @_;

	return ok(
		$cluster->wait_until(
			"the repair of $name",
			sub {
				@calls = begin_repair($name) if !@calls;
				return @calls && finish_calls(splice @calls);
			}),
		'a member is repaired');
}

# Runs the operation and its faults.  Returns the session that waits for a repair, if any.
sub run_round
{
	my ($round) = @_;
	my @faults  = @{ $round->{faults} };
	my @changes = $cluster->in_database('postgres', sub { begin_change($round) });

	if ($round->{operation} eq 'restart')
	{
		restart($_, shift @faults) foreach @members;
	}
	elsif ($round->{operation} eq 'away')
	{
		$cluster->node($round->{away})->stop;
		ok(wrap_log($round->{away}), 'the log wraps while a member is away');
		start_again($round->{away});
	}
	my @repairs = $round->{operation} eq 'repair' ? begin_repair($round->{away}) : ();

	crash($_) foreach @faults;
	$_->close foreach @changes;
	return @repairs;
}

# A test: clients go on while one worker of one group is struck, on this server or else on the leader.
sub stall_worker
{
	my ($name, @fault) = @_;

	$cluster->catch_up;
	$name //= $cluster->wait_leader;
	note "on $name: @fault";
	$stalls->strike($name, @fault);
	ok($stalls->await_writes, 'ordinary roles write although one worker has failed');
	return $stalls->end;
}

sub check_round
{
	my ($load, $counters, $killer) = @_;

	return
		 ok($cluster->wait_leader && $load->wait_progress(10), 'clients continue')
	  && ok($managers->stop, 'so do transaction managers, and they can decide all that is prepared')
	  && (!$swaps || ok($swaps->stop, 'databases can still be written, copied and swapped'))
	  && is($counters->check, '', 'transaction ids and sequences have only advanced')
	  && do
	{
		push @killed_workers, $killer->finish if $killer;
		end_builds();
		%history = (%history, %{ $load->stop });
		ok($cluster->wait_same_state, 'the members hold the same');
	  }
	  && RaftLoad::check($cluster, \%history)
	  && $managers->check
	  && (!$swaps || $swaps->check)
	  && is($cluster->differences($cluster->wait_leader), '', 'so do they by their checksums')
	  && is(RaftIndexes::damage($cluster, catalogs => 1),
		'', "every valid index has exactly its table's rows")
	  && $cluster->check_repairs
	  && ok($cluster->define(RaftIndexes::drop_indexes(@tables)), 'the new indexes can be dropped');
}

# --- the whole run ---

# Returns the cluster.  The options are those of RaftDatabases.
sub create_cluster
{
	my (%options) = @_;

	$cluster = RaftDatabases->new(
		%options,
		spares   => [qw(d e)],
		settings => {
			%RaftIndexes::eager_autovacuum, %RaftSwaps::settings,
			max_prepared_transactions => 30,
			%{ $options{settings} // {} } });
	@members = $cluster->names;
	return $cluster;
}

# Starts the group, and creates the tables of the load.  With "no_swaps", no databases are swapped or copied.
sub start
{
	my (%options) = @_;

	Thresholds::share(File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir()) . '/thresholds');
	RaftIndexWorkers::lower_thresholds();
	$cluster->start;
	$cluster->set_apply;
	$cluster->define(
		q{
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.commands SELECT $1, $2 WHERE length($2) < 1000'});
	$cluster->create_writes;
	$managers = RaftManager->new($cluster);
	$stalls   = RaftStalls->new($cluster);
	$swaps    = RaftSwaps->new($cluster) if !$options{no_swaps};
	return RaftCounters::create($cluster);
}

# Runs a round of choose_round(), and returns true if its tests have passed.  It may also have a
# function "before", which is called under load, before the operation.
sub endure
{
	my (%round) = @_;
	my $number  = $round{number};
	my $load    = RaftLoad->start($cluster, clients => 3, names => \@servers, pause => $pause);
	my $what    = "round $number: $round{operation}, then @{$round{members}}";

	note "$what; killed: " . join ', ', map { "@{$_->{victims}}" } @{ $round{faults} };
	$cluster->deviate(%{ $round{settings} });
	my $counters = RaftCounters->start($cluster);
	my $killer =
		 $RaftIndexWorkers::is_on
	  && $cluster->define(RaftIndexWorkers::create())
	  && RaftIndexWorkers->start($cluster, 2);
	$managers->start($number);
	$swaps->start($number) if $swaps;
	stall_worker(@{ $round{stall} });
	begin_builds();

	# In every other round, check the builds before a snapshot or a REINDEX can hide their faults.
	is(end_builds() && RaftIndexes::damage($cluster),
		'', 'an index that was built beside updates has every row')
	  if $number % 2;
	$managers->leave_undecided($number) if $number % 2 == 0;
	my $maintainer = RaftIndexes->start($cluster);
	$load->wait_progress(10);
	$round{before}->() if $round{before};
	my @repairs = run_round(\%round);

	finish_repair($round{away}, @repairs) if $round{operation} eq 'repair';
	my $settled = ok(settle(@{ $round{members} }), $what);
	note scalar(grep { !/UPDATE/ } $maintainer->finish), ' times REINDEX or VACUUM';
	@members = @{ $round{members} };
	return $settled && check_round($load, $counters, $killer);
}

# The last tests, which show that the checks can fail.  They damage a member.
sub check_the_checks
{
	$managers->check_the_check;
	$swaps->check_the_check                        if $swaps;
	RaftIndexWorkers::check_kills(@killed_workers) if $RaftIndexWorkers::is_on;
	return RaftIndexes::check_the_check($cluster, $cluster->others($cluster->wait_leader));
}

1;
