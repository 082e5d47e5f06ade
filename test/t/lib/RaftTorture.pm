
=pod

=head1 NAME

RaftTorture - rounds of an administrator's operations under load, while servers are killed

=head1 SYNOPSIS

  RaftTorture::run(
    operations => sub { @RaftTorture::operations },
    faults     => sub { RaftFaults::choose($_[0], 3) });

=head1 DESCRIPTION

The script 261_stress_torture says what a round does, and what must hold after it.  RaftFeatures chooses
the clients.  Features that need settings of the servers are chosen for the whole run, by its first seed.

=cut

package RaftTorture;

use strict;
use warnings;

use File::Spec ();
use List::Util qw(all head shuffle);
use PostgreSQL::Test::Utils;
use RaftBatches;
use RaftCounters;
use RaftDatabases;
use RaftFaults;
use RaftFeatures;
use RaftLogical;
use RaftHttp;
use RaftIncidents;
use RaftIndexes;
use RaftIndexWorkers;
use RaftLoad;
use RaftManager;
use RaftMigrations;
use RaftNeighbor;
use RaftOperations qw(@servers);
use RaftOverlaps;
use RaftOwner;
use RaftPolicies;
use RaftPrimaries;
use RaftStalls;
use RaftSwaps;
use Test::More;
use Time::HiRes qw(sleep);

our @operations = ('join or leave', 'replace', 'lose a disk', 'transfer', 'restart', 'away');

# The tables that get random indexes in each round, as RaftIndexes::migration() takes them.
my @tables =
  ([qw(writes name id::int hashtext(name))], [qw(transfers name hashtext(name) amount)]);

my $is_long = $ENV{RAFT_LONG};
my $seed    = $ENV{RAFT_SEED} || ($is_long ? time : 1);
my $pause   = $is_long ? 0.005 : 0.05;
my ($cluster, $http, $managers, $stalls, $swaps, $owner, $logical, $batches, $faults);
my @members;
my @serving;    # the members that have had no snapshot since the late consumer has last read
my %has_run;    # the features that some round has had
my %history;
my %log_offsets;
my @killed_workers;

sub has { my ($feature) = @_; return RaftFeatures::has($feature); }

# --- choices: everything random is here ---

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

	# By default, the log wraps only after 12 GB.  If it is small, no member is sure to keep serving a slot.
	$settings{max_log_size} = "${RaftOperations::log_mb}MB"
	  if $operation eq 'away' || %settings && !has('slots');
	return (
		number    => $number,
		operation => $operation,
		settings  => \%settings,
		members   => [ sort(choose_members($operation)) ],
		faults    => [ choose_faults() ],
		away      => (shuffle @members)[0],
		stall     => [ rand() < 0.7 ? undef : (shuffle @members)[0], RaftStalls::choose() ],
		builds    => $is_long ? [ 1 + rand(rand() < 0.4 ? 25 : 6), rand 0.7 ] : [ 2, 0.1 ]);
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

# --- indexes ---

# Has the followers begin builds, which may take so many seconds, and lets one of them lead, while clients
# write the tables.  That takes a failover, since a switchover would wait for the builds.
sub begin_builds
{
	my ($seconds, $delay) = @_;
	my $is_slow = has('slow builds');
	local @RaftCluster::planted = (@RaftCluster::planted, '40P01');  # clients lock in another order

	$cluster->on_leader($_)
	  foreach RaftIndexes::migration($is_slow ? $seconds : 0, @tables), join '; ',
	  $RaftIndexes::drop,
	  @RaftIndexes::create, $is_slow ? () : $RaftIndexes::update;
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

# Tests that an ordinary owner's work on his databases changes no leader.  This needs the default timeouts,
# since the short ones are meant to cause elections.  A leader that cannot serve a slot has to go first.
sub watch_owner
{
	$cluster->deviate;
	$cluster->wait_until(
		'a leader that can serve all slots',
		sub {
			$cluster->catch_up && $cluster->settle;
			$cluster->value($cluster->leader,
				'SELECT 1 FROM raft.unserved_slots() HAVING count(*) = 0');
		});
	return $owner->check;
}

# --- the clients of a round ---

# Starts the clients that the round's features call for, and returns those that are new objects.
sub start_clients
{
	my ($number) = @_;
	my %clients;

	$clients{counters}  = RaftCounters->start($cluster);
	$clients{primaries} = RaftPrimaries->start($cluster, $http);
	Thresholds::restore();
	if (has('index workers'))
	{
		RaftIndexWorkers::lower_thresholds();
		$cluster->define(RaftIndexWorkers::create());
		$clients{killer} = RaftIndexWorkers->start($cluster, 2);
	}
	$managers->start($number) if has('prepared');
	$swaps->start($number)    if has('copies');
	$clients{'row security'} = RaftPolicies->start($cluster) if has('row security');
	$clients{neighbor}       = RaftNeighbor->start($cluster) if has('neighbor');
	return %clients if !$is_long;

	my %progress = (
		'index workers' => sub { Thresholds::crossings('HAND_OVER_US') },
		$logical ? (slots => sub { $logical->consumed }) : ());

	foreach my $feature (grep { $clients{$_} } 'row security', 'neighbor')
	{
		$progress{$feature} = sub { $clients{$feature}->acknowledged };
	}
	return %clients, overlaps => RaftOverlaps->start($cluster, %progress);
}

# Starts migrations on the tables that this round's clients write.  They may not have room only if the round has a
# small log, or fills a disk.
sub start_migrations
{
	my (%round) = @_;
	my $fills = grep { $_->{what} =~ /^fill/ } map { @{ $_->{faults} } } @{ $round{steps} };
	local @RaftCluster::planted =
	  ($round{settings}{max_log_size} ? qw(53400 54000) : (), $fills ? qw(53100 53400) : ());
	my %tables_of = (
		'index workers' => 'indexed1',
		'slots'         => 'own.tally',
		'subscription'  => 'inflow.tally',
		'prepared'      => 'transfers',
		'row security'  => 'secrets',
		'neighbor'      => 'calls');

	return RaftMigrations->start($cluster, 'writes',
		@tables_of{ grep { has($_) } sort keys %tables_of });
}

# --- checks ---

# Returns the new lines of the servers' logs that no fault of ours explains.
sub alarms
{
	my $log = RaftBatches::read_logs($cluster, \%log_offsets);

	# This happens without raft_pg, too: spgprocesspending() follows a redirection to a tuple that the same
	# VACUUM has already made a placeholder.
	$log =~ s/ERROR:  unexpected SPGiST tuple state: 3\n.*CONTEXT:  while vacuuming index//g;

	# So does this: AlterSubscription() reads the row before it waits for another client's lock.
	$log =~ s/ERROR:  tuple concurrently updated\n.*STATEMENT:  ALTER SUBSCRIPTION//g;
	return join "\n", head 10,
	  $log =~ /^(.*(?:PANIC: |$ENV{RAFT_CRASH_PATTERN}|\] XX\d+ .*(?:ERROR|FATAL): ).*)/mg;
}

# Ends the clients of start_clients(), and tests what they can tell by themselves.
sub check_clients
{
	my (%clients) = @_;

	$clients{overlaps}->count if $clients{overlaps};
	return (!$clients{migrations} || $clients{migrations}->check)
	  && (!has('prepared')
		|| ok($managers->stop, 'transaction managers continue, and can decide all that is prepared')
	  )
	  && (!has('copies') || ok($swaps->stop, 'databases can still be written, copied and swapped'))
	  && is($clients{counters}->check, '', 'transaction ids and sequences have only advanced')
	  && all { $_->check } grep { $_ } @clients{ 'primaries', 'row security', 'neighbor' };
}

sub check_round
{
	my ($load, %clients) = @_;

	return ok(
		$cluster->wait_leader && $load->wait_progress(10),
		'commands and transactions commit again after the faults')
	  && check_clients(%clients)
	  && do
	{
		push @killed_workers, $clients{killer}->finish if $clients{killer};
		end_builds();
		%history = (%history, %{ $load->stop });
		ok($cluster->wait_same_state, 'all members have the same commands and rows');
	  }
	  && RaftLoad::check($cluster, \%history)
	  && (!has('prepared') || $managers->check)
	  && (!has('copies')   || $swaps->check)
	  && is($cluster->differences($cluster->wait_leader), '', 'raft_verify() finds no difference')
	  && is(RaftIndexes::damage($cluster, catalogs => 1),
		'', "every valid index has exactly its table's rows")
	  && $cluster->check_repairs
	  && ok(
		$cluster->define(RaftIndexes::drop_indexes(@tables)),
		"the random indexes of a round can be dropped")
	  && (!$batches || $batches->check)
	  && (!$logical   || $logical->check)
	  && is(alarms(), '', 'no server has crashed by itself, or had an internal error')
	  && (!$is_long || RaftIncidents::check_health('a round'));
}

sub check_late_consumer
{
	@serving = $cluster->names;
	return is($logical->check_late_consumer, '', 'a consumer that was away gets each change once');
}

# The last tests, which show that the checks can fail.  They damage a member.
sub check_the_checks
{
	RaftPrimaries::check_the_check();
	check_late_consumer()                          if has('slots');
	$batches->check_coverage                       if $batches;
	$logical->check_the_check                        if $logical;
	$managers->check_the_check                     if $has_run{prepared};
	$swaps->check_the_check                        if $has_run{copies};
	RaftPolicies::check_the_check($cluster)        if $has_run{'row security'};
	RaftIndexWorkers::check_kills(@killed_workers) if $has_run{'index workers'};
	return RaftIndexes::check_the_check($cluster, $cluster->others($cluster->wait_leader));
}

# --- the whole run ---

# Runs some incidents beside two clients, and returns true if their tests have passed.
sub endure_incidents
{
	my $load   = RaftLoad->start($cluster, clients => 1, names => \@servers, pause => 0.1);
	my $passed = RaftIncidents::endure();

	%history = (%history, %{ $load->stop });
	return $passed
	  && is(alarms(), '', 'no server crashes by itself in an incident, or has an internal error');
}

# Runs a round of choose_round(), and returns true if its tests have passed.  It may also have "steps" for
# RaftFaults.
sub endure
{
	my (%round) = @_;
	my $number  = $round{number};
	my $what    = "round $number: $round{operation}, then @{$round{members}}";

	return 0 if has('slots') && !spared(\%round, @serving) && !check_late_consumer();
	@serving = spared(\%round, @serving);
	$logical->start if $logical;
	my $load = RaftLoad->start($cluster, clients => 3, names => \@servers, pause => $pause);

	note "$what; killed: " . join ', ', map { "@{$_->{victims}}" } @{ $round{faults} };
	return 0 if ($is_long || has('copies') && $number % 2) && !watch_owner();
	$cluster->deviate(%{ $round{settings} });
	@RaftCluster::planted = $round{settings}{max_log_size} ? '53400' : ();
	my %clients = start_clients($number);

	stall_worker(@{ $round{stall} });
	begin_builds(@{ $round{builds} });

	# In every other round, check the builds before a snapshot, a rewrite or a REINDEX can hide their faults.
	is(end_builds() && RaftIndexes::damage($cluster),
		'', 'an index that was built beside updates has every row')
	  if $number % 2;
	$managers->leave_undecided($number) if $number % 2 == 0 && has('prepared');
	my $maintainer = RaftIndexes->start($cluster);

	$clients{migrations} = start_migrations(%round) if $is_long;
	my $switch_over = sub {
		ok($cluster->wait_until('a switchover', \&RaftOperations::try_switchover),
			'the leader finds a successor under load');
	};

	$switch_over->() if $is_long && $number % 4 < 2;
	$load->wait_progress(10);
	$logical->tolerate_errors                              if $batches;
	$batches->start                                      if $batches;
	$logical->copy_again                                   if $logical && $number % 2;
	$faults->strike("round $number", @{ $round{steps} }) if $faults;
	RaftOperations::operate({ %round, swaps => has('copies') && $swaps });
	my $settled = ok(RaftOperations::settle(@{ $round{members} }), "the group settles after $what");

	$switch_over->() if $is_long && $number % 4 >= 2 && $settled;
	note scalar(grep { !/UPDATE/ } $maintainer->finish), ' times REINDEX or VACUUM';
	@members = @{ $round{members} };
	return 0 if !$settled || !check_round($load, %clients);

	# In a long run, the late consumer also reads after 1, 2, 4 and so on rounds.
	my $n = $is_long && has('slots') && $logical->{starts};
	return !$n || $n & ($n - 1) || check_late_consumer();
}

# Creates the servers, with the settings that the run's features need.
sub create_cluster
{
	my (%options) = @_;

	RaftFeatures::force(map { RaftFeatures::is_in_seed($_, $seed) ? $_ : "-$_" }
		  qw(slots subscription neighbor));
	RaftFeatures::choose($seed);
	$cluster = RaftDatabases->new(
		%options,
		spares   => [qw(d e)],
		settings => {
			%RaftIndexes::eager_autovacuum, %RaftSwaps::settings,
			max_prepared_transactions => 30,
			log_line_prefix           => '%m [%p] %e %q%a ',
			$is_long        ? %RaftIncidents::settings      : (),
			has('slots')    ? RaftLogical::settings()         : (),
			has('neighbor') ? RaftNeighbor::settings($seed) : (),

			# To start a worker every second, in six databases of each server, took a third of the processors' time.
			$is_long ? (autovacuum_naptime => 3) : (),

			# A new leader's subscription is to be at work while that still builds indexes.
			has('subscription') ? (wal_retrieve_retry_interval => '500ms') : () });
	$http = RaftHttp->new($cluster);
	RaftOperations::use_cluster($cluster);
	@serving = @members = $cluster->names;
	return;
}

# Starts the group, and creates the tables of the load.
sub start
{
	Thresholds::share(File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir()) . '/thresholds');
	$cluster->start;
	$cluster->set_apply;
	$cluster->define(
		q{
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE sql
		AS 'INSERT INTO public.commands SELECT $1, $2 WHERE length($2) < 1000'});
	$cluster->create_writes;
	$managers = RaftManager->new($cluster);
	$stalls   = RaftStalls->new($cluster);
	$swaps    = RaftSwaps->new($cluster) if RaftFeatures::is_possible('copies');
	$owner    = RaftOwner->new($cluster);
	RaftCounters::create($cluster);
	RaftPrimaries::create($cluster);
	RaftIncidents::create($cluster, $stalls, $faults->disk) if $is_long;
	RaftMigrations::create($cluster)                        if $is_long;
	RaftNeighbor::create($cluster)                          if has('neighbor');
	RaftPolicies::create($cluster, 'transfers') if RaftFeatures::is_possible('row security');
	return                                      if !has('slots') && !has('subscription');

	$logical   = RaftLogical->new($cluster, qw(commands writes transfers));
	$batches = RaftBatches->new($logical) if has('subscription');
	push @tables, @RaftLogical::indexed;
	return;
}

# Runs a round with the features of its number.  If pairs are given, it is made so that they can meet.
sub run_round
{
	my ($options, $number, @pairs) = @_;
	my @features =
	  RaftFeatures::set(grep { RaftFeatures::is_in_seed($_, $number) || "@pairs" =~ m{$_/} }
		  @RaftFeatures::features);
	my %round =
	  choose_round($number, "@pairs" =~ /snapshot/ ? 'repair' : $options->{operations}->($number));

	note "round $number has ", join(', ', @features) || 'no feature';
	$has_run{$_}      = 1 foreach @features;
	$round{builds}[0] = 40 if "@pairs" =~ /slow builds|unbuilt/;
	$round{steps}     = [ $faults ? $options->{faults}->($cluster) : () ];
	return (!$is_long || endure_incidents()) && endure(%round);
}

# Runs ROUNDS from SEED on, or else goes on for MINUTES.  Returns true if all have passed.  After 20 of either,
# each feature must have met each state, for which up to ten more rounds are added.
sub run_rounds
{
	my ($options) = @_;
	my $number    = $seed;
	my $minutes   = $is_long && !$ENV{RAFT_ROUNDS} && $ENV{RAFT_MINUTES};
	my $left      = $ENV{RAFT_ROUNDS} || ($is_long ? 50 : 2);
	my $needs_all = $is_long && ($minutes || $left) >= 20;

	do { run_round($options, $number++) or return 0 }
	  while $minutes ? time < $^T + 60 * $minutes : --$left;
	foreach (1 .. ($needs_all ? 10 : 0))
	{
		my @pairs = RaftFeatures::missing_pairs({}) or last;

		note "still apart: ", join ', ', @pairs;
		run_round($options, $number += 2 - $number % 2, @pairs) or return 0;
	}
	RaftFeatures::check_pairs(is_long => $needs_all) if $is_long;
	return 1;
}

# Runs the torture.  The options are functions: "operations" returns those among which the round with a
# given number chooses; "faults", if any, returns a round's steps for RaftFaults, given the cluster.
sub run
{
	my (%options) = @_;
	my $main = sub { start(); run_rounds(\%options) && check_the_checks() };

	$RaftLoad::varies_commits = $is_long;
	$RaftLoad::most_runnable  = $is_long && 4 * `nproc`;
	local %ENV = (%ENV, $is_long ? %RaftIncidents::environment : ());
	create_cluster(proxy => !!$options{faults});
	return $main->() if !$options{faults};
	$faults = RaftFaults->new($cluster);
	return $faults->disk->run($main);
}

1;
