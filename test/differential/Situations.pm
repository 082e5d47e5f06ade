
=pod

=head1 NAME

Situations - the part of the grammar that brings the group into a state, and uses the features there

=head1 DESCRIPTION

Each feature has a function that puts it to work without the first session, whose transaction may be
open.  Each state has one that brings it about, and calls all of the former.

=cut

package Situations;

use strict;
use warnings;

use Catalog;
use Changes;
use Choice;
use Objects;
use Prepared;
use RaftFeatures;
use RaftIndexes;
use RaftIndexWorkers;
use Tables;

my $trial;
our $is_hurried;    # true while checks would wait for slow builds

sub run { return Grammar::run(@_); }
sub has { return RaftFeatures::has(@_); }

# Has the second session commit the statements that a function returns, after these.
sub meanwhile
{
	my ($production, @before) = @_;
	my @statements = attempt($production) or return;

	return run('-- meanwhile: ' . join ' \; ', @before, @statements);
}

# Returns what a function of a library returns that draws from Perl's generator.
sub seeded
{
	my ($function) = @_;

	srand between(1, 1_000_000);
	return $function->();
}

# Creates what the script's features need.
sub begin
{
	($trial) = @_;

	run(seeded(\&RaftIndexWorkers::create))      if has('index workers');
	run('CREATE TABLE public.decision (id int)') if has('neighbor');
	run(    'CREATE FUNCTION public.seen(int) RETURNS bool LANGUAGE plpgsql'
		  . q{ AS $$BEGIN RAISE NOTICE 'a policy is evaluated'; RETURN true; END$$})
	  if has('row security');
	return;
}

# --- features ---

# Replaces the publisher by a new copy of the database, which ends the sessions.
sub subscribe
{
	return if !has('subscription') || $trial->is_busy;
	run('-- subscribe' . maybe(50, ', streaming') . maybe(50, ', by the root'));
	return Grammar::begin_session();
}

# Lets some transactions arrive.  After a pause, the group applies them in batches.
sub arrivals
{
	my $subscription = $trial->{subscription} // return;

	subscribe()                      if !$subscription->is_running;
	return                           if !$subscription->is_running;
	run('-- pause the subscription') if chance(50);

	# An open or prepared transaction has most likely locked that table.
	local $Catalog::favorite =
	  $trial->in_transaction || Prepared::undecided($trial) ? '' : $Catalog::favorite;
	Grammar::on_publisher($subscription->client, pick(1, 3, 8));
	return;
}

# Writes a table that has a policy, as a role to which that applies.
sub under_policy
{
	my $secured = sub {
		grep { $_->{secured} && $_->{persistence} ne 't' } objects('relation');
	};

	meanwhile(\&Objects::policy) if !$secured->() || chance(20);
	my ($table) = attempt(sub { pick($secured->()) }) or return;
	local $Catalog::favorite = $table->{bare};

	meanwhile($_, 'SET LOCAL ROLE ' . pick(qw(alice bob)))
	  foreach sub { Changes::insert($table) }, \&Grammar::change;
	return;
}

# Returns a statement that makes the neighbor write or fail at the end of the transaction.
sub neighbor_action
{
	return 'SET LOCAL neighbor.action = ' . pick(qw(sql sql heap heap drop fail));
}

# A message that is not transactional.  Without the commit of a row, the plain server would not flush it.
sub message
{
	return 'SELECT pg_logical_emit_message(false, $$p$$, $$now$$) IS NULL',
	  'SELECT public.note(2, $$m$$)';
}

my %uses = (
	'index workers' => sub {
		meanwhile($_) foreach (sub { seeded(\&RaftIndexWorkers::change) }) x 2;
	},
	'slots' =>
	  sub { meanwhile(pick(\&message, \&Grammar::change, \&Changes::fleeting, \&Changes::empty)) },
	'subscription' => \&arrivals,
	'row security' => \&under_policy,
	'neighbor'     => sub { meanwhile(\&Grammar::change, neighbor_action()) foreach 1, 2 },
	'copies'       => sub {
		run(chance(25) ? '-- copy' . maybe(50, ', swap') : '-- rename');
		Grammar::begin_session() if !$trial->is_busy;
	});

# Uses one of the script's features, if it has any.
sub interlude
{
	my @features = grep { has($_) && $_ ne 'copies' } sort keys %uses or return;
	return $uses{ pick(@features) }->();
}

# Uses all of the script's features, in any order, while a transaction is prepared for some of that time.
sub meet
{
	my @features = grep { has($_) } 'prepared', sort keys %uses;

	while (@features)
	{
		my $feature = splice @features, between(0, $#features), 1;

		$uses{$feature}->(), next if $feature ne 'prepared';
		run('-- meanwhile, as p' . @{ $trial->{lines} } . ": $_")
		  foreach map { attempt($_) } sub { Changes::insert(table('p')) }, \&Grammar::change;
	}
	run('-- meanwhile: ' . Prepared::decision($_)) foreach Prepared::undecided($trial);
	return;
}

# --- states ---

# Changes the leader, perhaps while a block is prepared or transactions arrive.
sub new_leader
{
	my @events = grep { allowed(s/ .*//r) } 'crash 0 for long',
	  'transfer ' . between(1, 2) . ($is_hurried ? ' at once' : '')
	  or return;
	my $event = $is_hurried && chance(60) ? $events[0] : pick(@events);

	if (has('prepared') && chance(70))
	{
		run($_) foreach 'BEGIN', map { attempt($_) } \&Changes::load, chance(60) ? \&rewriting : ();
		Grammar::prepare_across($event, $is_hurried && chance(50) ? 'await the builds' : ());
	}
	else
	{
		arrivals();
		run("-- $event");
		Grammar::begin_session();
	}
	return meet();
}

sub snapshot
{
	my @events = grep { allowed($_) } qw(repair repair join) or return;

	run('-- ' . pick(@events) . ' ' . between(1, 2) . ($is_hurried ? ' at once &' : ' &'));
	run('-- await the snapshot');
	return meet();
}

sub drain
{
	return if !allowed('transfer');
	run('-- drain ' . between(1, 2));
	meet();
	Grammar::transaction() foreach 1 .. between(0, 2);
	arrivals();
	run('-- hand over');
	return Grammar::begin_session();
}

sub streamed_migration
{
	my $was_small = $Changes::loads_much;
	local $Changes::loads_much = 1;

	return                  if !allowed('migration') || !allowed('small entries');
	run('-- small entries') if !$was_small;
	Grammar::migration(\&meet);
	run('-- usual entries') if !$was_small;
	return;
}

# Statements that give a table or a sequence a new file.
sub rewriting
{
	return one_of(
		3 => sub { 'ALTER TABLE ' . table('p')->{name} . ' ADD ' . new_name('n') . ' bigserial' },
		3 => Tables::alter(\&Tables::change_type),
		1 => \&Tables::cluster,
		1 => \&Objects::refresh,
		4 =>
		  sub { ('TRUNCATE ' . table('p')->{name} . ' RESTART IDENTITY CASCADE', Changes::load()) }
	);
}

sub rewrite
{
	run('BEGIN');
	foreach my $production (\&Changes::load, \&rewriting, \&rewriting, \&Changes::backfill)
	{
		run('SAVEPOINT r');
		run(scalar(grep { !run($_) } attempt($production)) ? 'ROLLBACK TO r' : 'RELEASE r');
	}
	meet();
	return Grammar::end_block(90);
}

my @states = (\&new_leader, \&snapshot, \&drain, \&streamed_migration, \&rewrite);

# Calls a function while statements prefer a new table, whose name it gets.
sub with_table
{
	my ($code) = @_;
	local $Catalog::favorite = 't0' . between(1, 1_000_000);
	my $table = "public.$Catalog::favorite";
	my $key   = pick('', ' PRIMARY KEY');

	run('-- compare') if $trial->is_busy;    # with a snapshot
	run($_)
	  foreach 'RESET SESSION AUTHORIZATION',
	  "CREATE TABLE $table (id int$key, c01 int, c02 text"
	  . maybe($key ? 90 : 40, ', n03 bigserial') . ')',
	  "INSERT INTO $table SELECT i, i % 9, i FROM generate_series(1, 200, 2) i";
	run($_) foreach has('row security') ? attempt(\&Objects::policy) : ();
	run('-- copy'), Grammar::begin_session() if has('copies') && !$trial->{copy};
	$code->($table);
	run("DROP TABLE IF EXISTS $table CASCADE") if chance(70);
	return;
}

# Brings about one of the states.
sub situation
{
	return with_table(sub { subscribe(); pick(@states)->() });
}

# An index build with this function lasts 8 s in the applier and in the maintenance worker, or until
# $RaftIndexes::update.  It needs a superuser's view of pg_stat_activity.
my $define_slow_id = q{CREATE FUNCTION public.slow_id(id int) RETURNS int IMMUTABLE SECURITY DEFINER
	LANGUAGE plpgsql AS $$BEGIN
		WHILE clock_timestamp() < now() + '8 s' AND public.slow_builder()
		LOOP PERFORM pg_sleep(0.05); END LOOP;
		RETURN id; END$$;
	CREATE FUNCTION public.slow_builder() RETURNS bool LANGUAGE plpgsql AS $$BEGIN
		RETURN EXISTS (SELECT FROM pg_stat_get_activity(pg_backend_pid())
				JOIN pg_stat_get_progress_info('CREATE INDEX') USING (pid)
				WHERE backend_type IN ('raft_pg applier', 'raft_pg maintenance'))
			AND NOT EXISTS (SELECT FROM pg_description WHERE objoid = to_regproc('public.slow_wait'));
		END$$} =~ s/\s+/ /gr;

# Returns statements that create one or two indexes, the first of which followers build slowly.
sub slow_indexes
{
	my ($table) = @_;

	return 'CREATE ' . maybe(60, 'UNIQUE ') . "INDEX ON $table (id, public.slow_id(id))",
	  chance(60) ? "CREATE INDEX ON $table USING " . pick(qw(btree hash)) . ' (id)' : ();
}

# Uses the features in two states, the first mostly a new leader, while followers build indexes slowly.
sub during_slow_builds
{
	return with_table(
		sub {
			my ($table) = @_;
			local $is_hurried = 1;

			subscribe();
			run($_)
			  foreach '-- compare', $RaftIndexes::create[0], $define_slow_id,
			  join ' \; ', slow_indexes($table), $RaftIndexes::create[1];
			$_->() foreach chance(60) ? \&new_leader : \&meet, pick(@states);
			run($_)
			  foreach 'RESET SESSION AUTHORIZATION', '-- await the builder', $RaftIndexes::update,
			  attempt(\&Grammar::maintenance), '-- compare', $RaftIndexes::drop,
			  'DROP FUNCTION public.slow_id, public.slow_builder CASCADE';
		});
}

1;
