# Random scripts do on a group what they do on one plain server: see ../differential/README.md.
#
# The long form (RAFT_LONG) runs RAFT_TRANSACTIONS transactions, with the seeds from RAFT_SEED on,
# or the script in the file RAFT_SCRIPT.  Of RAFT_JOBS that share the seeds, it is number RAFT_JOB.
# It also tests the fuzzer itself further: the shrinking, and four more checks that must fail.
# It adds the scenarios, and fails unless every threshold has been crossed.
# With RAFT_DENSE, it runs only dense scripts.  For RAFT_INDEX_WORKERS, see RaftIndexWorkers.pm.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib", "$FindBin::RealBin/../differential";
use Dense;
use Encode qw(decode encode);
use Grammar;
use List::Util qw(min);
use POSIX      qw(ceil);
use PostgreSQL::Test::Utils;
use RaftFeeds;
use RaftIndexWorkers;
use RaftInjection;
use Scenarios;
use Servers;
use Shrink;
use Slots;
use Test::More;
use Thresholds;
use Trial;

my $per_seed = 100;
my $first    = $ENV{RAFT_LONG} ? $ENV{RAFT_SEED}         || time   : 1;
my $count    = $ENV{RAFT_LONG} ? $ENV{RAFT_TRANSACTIONS} || 10_000 : 100;
my ($job, $jobs) = map { $_ // 1 } @ENV{qw(RAFT_JOB RAFT_JOBS)};
my @without = split /,/, $ENV{RAFT_LONG} && $ENV{RAFT_WITHOUT} || '';
my $servers = Servers->new($RaftCluster::is_logical ? RaftFeeds::settings() : ());
my %shrunk;
my $killer = $RaftIndexWorkers::is_on && RaftIndexWorkers->start($servers->cluster, 0);

# These would keep rows from the index workers.  Only the scenarios lower them then.
push @without, map { "RAFT_POOL_$_" } qw(TABLES INDEXES SETTINGS) if $killer;

push @without, $servers->unsupported;

# To save events, the short form prepares transactions only at the end of its script.  It leaves GIN and
# GiST to the dense script.
push @without, 'prepared', 'gin and gist' if !$ENV{RAFT_LONG};

# Keeps a finding's script beside the servers' logs, and returns it.
sub keep
{
	my ($finding, $file) = @_;
	my $script = encode('UTF-8', Shrink::script($finding));

	append_to_file("$PostgreSQL::Test::Utils::log_path/$file", $script);
	return $script;
}

# Only the first finding of each kind is shrunk.
sub passes
{
	my ($finding, $name) = @_;

	return if ok(!$finding, $name);
	diag(encode('UTF-8', "$finding->{check}: $finding->{text}"));
	my $file = 'finding' . Test::More->builder->current_test;
	keep($finding, "$file.sql");
	local %Trial::counts;
	diag(keep(Shrink::shrink($servers, $finding), "$file.shrunk.sql"))
	  if !$shrunk{ $finding->{kind} }++;
	return;
}

if ($ENV{RAFT_LONG} && $ENV{RAFT_SCRIPT})
{
	my @lines = Shrink::lines_of(decode('UTF-8', slurp_file($ENV{RAFT_SCRIPT})));

	passes(scalar Shrink::replay($servers, \@lines), 'the script does the same on the group');
	done_testing();
	exit;
}

# Runs a script with the thresholds of its seed, or those in "lowered".  Returns the finding, if any.
sub try_seed
{
	my ($script, %options) = @_;

	# Beside a slot of the group no follower applies batches, so every third seed has none.
	return Slots::try_seed($servers, $script, %options, without => \@without)
	  if $RaftCluster::is_logical
	  && $options{seed} % 3
	  && !$options{lowered}
	  && !grep { $_ eq 'slots' } @without;
	return scalar Trial::try(
		$servers,
		sub { $script->($_[0], %options, without => \@without) },
		without_pg_dump => $options{without_pg_dump},
		thresholds      => [
			$options{lowered}
			? Thresholds::lines_for(@{ $options{lowered} })
			: Thresholds::lines($options{seed}, @without) ]);
}

my @thresholds = Thresholds::names($servers->admin('plain')->value('SHOW wal_level'));

sub uncrossed
{
	return grep { !Thresholds::crossings($_) } @thresholds;
}

sub note_crossings
{
	note('ran with ', scalar(() = $killer->finish), ' killed index workers') if $killer;
	note('crossed ',  join ', ', map { "$_: " . Thresholds::crossings($_) } @thresholds);
	return note(
		sprintf 'crossed %d of %d thresholds%s',
		@thresholds - uncrossed(),
		scalar @thresholds,
		join '', map { ", not $_" } uncrossed());
}

# --- index workers ---

# Changes tables with all kinds of indexes.
sub indexed_script
{
	my ($trial, %options) = @_;

	srand $options{seed};
	$trial->run(RaftIndexWorkers::create());
	foreach my $n (1 .. 300)
	{
		$trial->run($_) foreach RaftIndexWorkers::change(), $n % 20 ? () : '-- followers: SELECT';
	}
	return;
}

if ($killer)
{
	# It goes on at least until some workers have been killed at work.
	my $is_due =
	  sub { $_[0] * 1000 < $count || $_[0] < 20 * $jobs && RaftIndexWorkers::interruptions() < 5 };

	for (my $n = $job - 1; $is_due->($n); $n += $jobs)
	{
		my $seed = $first + $n;

		passes(try_seed(\&indexed_script, seed => $seed),
			"with seed $seed, all kinds of indexes have their tables' rows");
	}
	RaftIndexWorkers::check_kills($killer->lines);
	RaftIndexes::check_the_check($servers->cluster, ($servers->followers)[0]);
	$servers->rebuild;
	$servers->news($_) foreach $servers->members;
}

# --- dense scripts ---

my $only_dense     = $ENV{RAFT_LONG} && $ENV{RAFT_DENSE};
my $dense_count    = $only_dense     ? $count : $ENV{RAFT_LONG} ? $count / 10 : 40;
my $first_dense    = $ENV{RAFT_LONG} ? $first : 3;    # soon changes a row that it has just written
my $per_dense_seed = min(200, ceil($dense_count / $jobs));

sub note_counts
{
	return note('ran ', join ', ', map { "$_: $Trial::counts{$_}" } sort keys %Trial::counts);
}

for (my $n = $job - 1; $n * $per_dense_seed < $dense_count; $n += $jobs)
{
	my %options =
	  (seed => $first_dense + $n, transactions => $per_dense_seed, without_pg_dump => 1);

	passes(try_seed(\&Dense::script, %options),
		"the dense script of seed $options{seed} does the same on the group");
}
note_counts();
is($Trial::counts{failed}, undef, 'all lines of dense scripts succeed');
if ($only_dense)
{
	note_crossings();
	done_testing();
	exit;
}

# --- each check can fail ---

# Runs a statement on one server only, behind the back of a script; returns the finding.
sub sabotage
{
	my ($server, $sql, @lines) = @_;
	my $finding = Trial::try(
		$servers,
		sub {
			my ($trial) = @_;

			$trial->run($_)
			  foreach 'CREATE TABLE t (id int)', 'INSERT INTO t VALUES (1)', '-- compare';
			my $name = $server eq 'follower' ? ($servers->followers)[0] : $server;
			if ($name eq 'plain')
			{
				$servers->admin($name)->value("SET LOCAL search_path = public; $sql");
			}
			elsif ($sql =~ /^SELECT/) { $servers->admin($name)->value($sql) }
			elsif ($sql =~ /^INSERT/) { $servers->cluster->locally($name, $sql) }
			else                      { $servers->cluster->secretly($name, $sql) }
			$trial->run($_) foreach @lines;
		});

	return $finding ? "$finding->{check}: $finding->{text}" : 'nothing';
}

like(
	sabotage('plain', 'ALTER TABLE t ADD UNIQUE (id)', 'INSERT INTO t VALUES (1)'),
	qr/^outcome: 23505 /,
	'an error of only one server is found');
like(
	sabotage('plain', 'DELETE FROM t', 'DELETE FROM t'),
	qr/^outcome: other results/,
	'so is another result');
like(
	sabotage('plain', 'UPDATE t SET id = 2'),
	qr/^dumps: rows differ from the plain/,
	'so is a row that only the group has');
like(
	sabotage('follower', 'INSERT INTO t VALUES (1)'),
	qr/^dumps: rows differ within/,
	'so is a row that a follower has twice');

if ($ENV{RAFT_LONG})
{
	like(
		sabotage(
			'follower', q{CREATE INDEX i ON t (id) WHERE id > 1;
			UPDATE pg_index SET indpred = NULL WHERE indexrelid = 'i'::regclass}),
		qr/^indexes: .*rows without their entries: 1/s,
		'an index that lacks a row is found');
	like(
		sabotage('follower', 'ALTER TABLE t ALTER id SET DEFAULT 1'),
		qr/^dumps: definitions differ within/,
		'so is a definition of one follower');
	like(
		sabotage('follower', 'SELECT raft_repair()'),
		qr/^snapshot: .* unasked/,
		'so is a snapshot that the script has not asked for');
	like(
		sabotage('follower', 'DROP TABLE t', 'INSERT INTO t VALUES (2)'),
		qr/^applier: ERROR/,
		'so is an error of an applier');

	my @needed = ('CREATE TABLE t1 (c text)', q{INSERT INTO t1 SELECT current_setting('port')});
	my $long   = Shrink::replay(
		$servers,
		[   map {
				(   'BEGIN',     "CREATE TABLE t2$_ (c int)",
					$needed[$_], 'SET DateStyle = German', 'COMMIT')
			} 0,
			1 ]);
	is_deeply([ Shrink::lines_of(Shrink::script(Shrink::shrink($servers, $long))) ],
		\@needed, 'a failure shrinks to a script of the lines that it needs');
	$servers->cluster->repairs;    # the follower without its table may have begun one
}

# --- the scripts ---

my @refused;
passes(
	scalar Trial::try(
		$servers,
		sub { @refused = Grammar::edge_script($_[0], without => \@without) },
		thresholds => [ Thresholds::lines_for('ROWS_PER_READ') ]),
	'the edge values of every type are stored, found and copied');
is(encode('UTF-8', join "\n", @refused), '', 'PostgreSQL accepts all of them');

my @events = $ENV{RAFT_LONG} ? () : qw(transfer repair join crash);
%Trial::counts = ();
for (my $n = $job - 1; $n * $per_seed < $count; $n += $jobs)
{
	my $seed    = $first + $n;
	my %options = (seed => $seed, transactions => $per_seed);

	# A seed's script depends on the server's version, so the last one makes up for missing events.
	$options{events} = [ map { "$_ 1" } grep { !$Trial::counts{$_} } @events ]
	  if ($n + 1) * $per_seed >= $count;
	passes(
		try_seed(\&Grammar::random_script, %options),
		$ENV{RAFT_LONG}
		? "seed $seed does the same on the group"
		: 'a random script does the same on the group');
}
note_counts();
cmp_ok($Trial::counts{succeeded}, '>', 2 * $Trial::counts{failed}, 'most lines succeed');
ok($Trial::counts{$_}, "there was a $_") foreach @events ? (@events, 'race') : ();

# Some crossings depend on timing, and one low threshold can hide another.  So the scenarios get
# several tries, in turn with all thresholds lowered and with only those that are still missing.
if ($ENV{RAFT_LONG} && !$ENV{RAFT_WITHOUT})
{
	%Trial::counts = ();
	Choice::begin($first);    # allows all thresholds
	foreach my $n (0 .. 3)
	{
		my $seed = $first + $job - 1 + $n * $jobs;

		passes(
			try_seed(
				\&Scenarios::script,
				seed    => $seed,
				lowered => [ $n % 2 ? uncrossed() : @thresholds ]),
			"the scenarios of seed $seed do the same on the group");
		last if !uncrossed();
	}
	is($Trial::counts{failed}, undef, 'all lines of the scenarios succeed');
	is(join(' ', uncrossed()), '',    'every threshold has been crossed');
}
note_crossings();

# This comes last, because the group would have to be formed again after it.
like(
	sabotage('follower', q{UPDATE pg_type SET typdelim = ';' WHERE typname = 't'}),
	qr/^catalogs: they differ.*pg_type/s,
	'a catalog row that pg_dump does not show is found');

done_testing();
