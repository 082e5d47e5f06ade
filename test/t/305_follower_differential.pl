# Random scripts do on a group what they do on one plain server: see ../differential/README.md.
#
# The long form (RAFT_LONG) runs RAFT_TRANSACTIONS transactions, with the seeds from RAFT_SEED on,
# or the script in the file RAFT_SCRIPT.  Of RAFT_JOBS that share the seeds, it is number RAFT_JOB.
# Each seed chooses its features (RaftFeatures.pm).  The long form also tests the fuzzer itself further: the
# shrinking, and more checks that must fail.  From 500 transactions on, it fails unless every threshold has been
# crossed, and from 2,000 for each job unless every feature has met every state.  With RAFT_DENSE,
# it runs only dense scripts.
#
# Expects crashes by an assertion in PostgreSQL's logical decoding.  Checks::logs() finds all others.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/../differential";
use Dense;
use Encode qw(decode encode);
use Grammar;
use List::Util qw(min uniq);
use POSIX      qw(ceil);
use PostgreSQL::Test::Utils;
use RaftFeatures;
use RaftIndexWorkers;
use RaftInjection;
use Scenarios;
use Servers;
use Shrink;
use Test::More;
use Thresholds;
use Trial;

my $per_seed = 100;
my $first    = $ENV{RAFT_LONG} ? $ENV{RAFT_SEED}         || time   : 1;
my $count    = $ENV{RAFT_LONG} ? $ENV{RAFT_TRANSACTIONS} || 10_000 : 100;
my ($job, $jobs) = map { $_ // 1 } @ENV{qw(RAFT_JOB RAFT_JOBS)};
my @without     = split /,/, $ENV{RAFT_LONG} && $ENV{RAFT_WITHOUT} || '';
my $only_dense  = $ENV{RAFT_LONG} && $ENV{RAFT_DENSE};
my $is_complete = $ENV{RAFT_LONG} && !@without && !$only_dense && $count / $jobs >= 2000;
my $servers     = Servers->new($ENV{RAFT_LONG} ? (wal_level => 'logical', has_neighbor => 1) : ());
my %shrunk;

$Overlaps::is_on = $Sequences::is_on = $ENV{RAFT_LONG};
push @without, $servers->unsupported;

# To save events, the short form prepares transactions only at the end of its script.  It leaves GIN and
# GiST to the dense script.
if (!$ENV{RAFT_LONG})
{
	push @without, 'prepared', 'gin and gist', 'situations';
	RaftFeatures::force('slow builds', $RaftCluster::is_logical ? 'slots' : (), '-all');
}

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

# Returns the features of a seed.  Without slots, only some seeds have wal_level = logical.
sub features_of
{
	my ($seed) = @_;

	return (grep { RaftFeatures::is_in_seed($_, $seed) } @RaftFeatures::features),
	  $ENV{RAFT_LONG} && $seed % 4 == 0 ? $Trial::logical : ();
}

# Runs a script with the features of its seed or those in "with", and with the thresholds of its seed or those
# in "lowered".  Returns the finding, if any.
sub try_seed
{
	my ($script, %options) = @_;
	my @with = $options{with} ? @{ $options{with} } : features_of($options{seed});
	my %has  = map { $_ => 1 } @with;
	my @off  = @without;

	push @off, 'prepared', 'prepared at the end' if $ENV{RAFT_LONG} && !$has{prepared};
	push @off, 'policy' if $ENV{RAFT_LONG} && !$has{'row security'};

	# These would keep rows from the index workers, or have followers show net effects.
	push @off, qw(HAND_OVER_US START_WAIT_MS SERIAL_MS),
	  map { "RAFT_POOL_$_" } qw(TABLES INDEXES SETTINGS)
	  if $has{'index workers'};
	push @off, 'MAX_SCANNED_PAGES' if $has{slots};

	# A former follower is to deliver the rest.
	$options{events} = [ @{ $options{events} // [] }, $has{slots} ? 'transfer 1' : () ];
	return scalar Trial::try(
		$servers,
		sub { $script->($_[0], %options, without => \@off) },
		with            => \@with,
		without_pg_dump => $options{without_pg_dump},
		thresholds      => [
			$options{lowered}
			? Thresholds::lines_for(@{ $options{lowered} })
			: Thresholds::lines($options{seed}, @off) ]);
}

# --- the scripts ---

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

my $dense_count    = $only_dense ? $count : $ENV{RAFT_LONG} ? $count / 10 : 40;
my $per_dense_seed = min(200, ceil($dense_count / $jobs));
my $has_workers    = RaftFeatures::is_possible('index workers') && !$only_dense;
my @events         = $ENV{RAFT_LONG} ? () : qw(transfer repair join crash);
my %counts         = map { $_ => {} } qw(dense indexed random);

# Runs the script of this kind and seed.
sub run_seed
{
	my ($kind, $seed, %options) = @_;
	my %scripts =
	  (dense => \&Dense::script, indexed => \&indexed_script, random => \&Grammar::random_script);
	my $begin = time;
	local *Trial::counts = $counts{$kind};

	%options = (transactions => $per_dense_seed, without_pg_dump => 1)        if $kind eq 'dense';
	%options = (with         => [ uniq 'index workers', features_of($seed) ]) if $kind eq 'indexed';

	# A seed's script depends on the server's version, so the short one makes up for missing events.
	$options{events} = [ map { "$_ 1" } @events ] if $kind eq 'random';
	my $finding = try_seed($scripts{$kind}, seed => $seed, transactions => $per_seed, %options);

	note(
		"$kind seed $seed, ",
		$kind eq 'random' ? ($counts{random}{transactions} // 0) . ' transactions so far, ' : '',
		time - $begin,
		' s, with ',
		join ', ',
		$options{with} ? @{ $options{with} } : features_of($seed));
	return passes($finding,
		  $ENV{RAFT_LONG}  ? "the $kind script of seed $seed does the same on the group"
		: $kind eq 'dense' ? 'a dense script does the same on the group'
		:                    'a random script does the same on the group');
}

# Returns this job's scripts of a kind, so many in all, each with its place in the run, from 0 to 1.
sub share
{
	my ($kind, $seed, $total) = @_;

	return map { [ ($_ + 0.5) / ceil($total), $kind, $seed + $_ ] }
	  grep { $_ % $jobs == $job - 1 } 0 .. ceil($total) - 1;
}

# Seed 3 soon changes a row that it has just written.
my @scripts =
  sort { $a->[0] <=> $b->[0] }
  share(dense   => $ENV{RAFT_LONG} ? $first : 3, $dense_count / $per_dense_seed),
  share(random  => $first, $only_dense  ? 0                  : $count / $per_seed),
  share(indexed => $first, $has_workers ? int($count / 1000) : 0);

# Another wal_level or library takes new servers.  So of the next scripts, those that need the same go together.
while (my @next = splice @scripts, 0, 12)
{
	my %set_up = map { $_ => join ' ', Trial::set_up(features_of($_->[2])) } @next;

	run_seed(@$_[ 1, 2 ]) foreach sort { $set_up{$a} cmp $set_up{$b} } @next;
}

# Without slow builds, no index is unbuilt for long enough.
my %impossible =
  map { ("$_/unbuilt index" => !RaftFeatures::is_possible('slow builds')) } @RaftFeatures::features;

# Whether a pair meets is left to chance, so up to 40 short scripts follow that have a feature which is missing one.
foreach my $n (0 .. ($is_complete ? 39 : -1))
{
	my @features =
	  map { s{/.*}{}r, /unbuilt/ ? 'slow builds' : () } RaftFeatures::missing_pairs(\%impossible)
	  or last;
	my $seed = $first + $count + $job + $n * $jobs;

	run_seed(random => $seed, transactions => 20, with => [ uniq @features, features_of($seed) ]);
}
if ($is_complete && $has_workers)
{
	for (my $n = 0; $n < 20 && RaftIndexWorkers::interruptions() < 5; $n++)
	{
		run_seed(indexed => $first + $count + $job + $n * $jobs);
	}
	RaftIndexWorkers::check_kills(@Trial::kills);
}
foreach my $kind (grep { %{ $counts{$_} } } sort keys %counts)
{
	note("ran $kind scripts: ",
		join ', ', map { "$_: $counts{$kind}{$_}" } sort keys %{ $counts{$kind} });
}
RaftFeatures::check_pairs(is_long => $is_complete, impossible => \%impossible) if $ENV{RAFT_LONG};
is($counts{dense}{failed}, undef, 'all lines of dense scripts succeed');
if ($only_dense)
{
	done_testing();
	exit;
}
cmp_ok(
	$counts{random}{succeeded},
	'>',
	2 * $counts{random}{failed},
	'most lines of random scripts succeed');
ok($counts{random}{$_}, "the random scripts have had a $_")
  foreach @events ? (@events, 'race') : ();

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
			  foreach 'CREATE TABLE t (id int)', 'INSERT INTO t VALUES (1)', 'CREATE SEQUENCE q',
			  q{SELECT setval('q', 3)}, '-- compare';
			my $name =
			  { follower => ($servers->followers)[0], leader => $servers->leader }->{$server}
			  // $server;
			if ($name eq 'plain')
			{
				$servers->admin($name)->value("SET LOCAL search_path = public; $sql");
			}
			elsif ($sql =~ /^SELECT/ || $server eq 'leader') { $servers->admin($name)->value($sql) }
			elsif ($sql =~ /^INSERT/) { $servers->cluster->locally($name, $sql) }
			else                      { $servers->cluster->secretly($name, $sql) }
			$trial->run($_) foreach @lines;
		},
		with => [ "@lines" =~ /-- subscribe/ ? 'subscription' : () ]);

	return $finding ? "$finding->{check}: $finding->{text}" : 'nothing';
}

like(
	sabotage('plain', 'ALTER TABLE t ADD UNIQUE (id)', 'INSERT INTO t VALUES (1)'),
	qr/^outcome: 23505 /,
	'the fuzzer finds an error that only one server raises');
like(
	sabotage('plain', 'DELETE FROM t', 'DELETE FROM t'),
	qr/^outcome: other results/,
	'the fuzzer finds a result that differs from that of the plain server');
like(
	sabotage('plain', 'UPDATE t SET id = 2'),
	qr/^dumps: rows differ from the plain/,
	'the fuzzer finds a row that only the group has');
like(
	sabotage('follower', 'INSERT INTO t VALUES (1)'),
	qr/^dumps: rows differ within/,
	'the fuzzer finds a row that a follower has twice');

if ($ENV{RAFT_LONG})
{
	like(
		sabotage(
			'follower', q{CREATE INDEX i ON t (id) WHERE id > 1;
			UPDATE pg_index SET indpred = NULL WHERE indexrelid = 'i'::regclass}),
		qr/^indexes: .*rows without their entries: 1/s,
		'the fuzzer finds an index that does not have a row');
	like(
		sabotage('plain', q{SELECT nextval('q')}, q{SELECT nextval('q') IS NULL}),
		qr/^sequences: a position differs from the plain/,
		'the fuzzer finds a sequence whose position differs from that on the plain server');
	like(
		sabotage('follower', q{INSERT INTO t SELECT 2 WHERE setval('q', 1) = 0}),
		qr/^sequences: a sequence has gone back/,
		'the fuzzer finds a follower that would hand out a value of a sequence again');
	like(
		sabotage('follower', 'ALTER TABLE t ALTER id SET DEFAULT 1'),
		qr/^dumps: definitions differ within/,
		'the fuzzer finds a definition that only one follower has');
	like(
		sabotage(
			'leader',
			'ALTER TABLE public.t ADD CHECK (id < 2)',
			'-- subscribe',
			'-- publisher: INSERT INTO t VALUES (2)'),
		qr/^subscription: it has applied on the plain server, but failed in the group/,
		'the fuzzer finds a subscription that stops only in the group');
	like(
		sabotage('leader', 'CREATE DATABASE sample', '-- copy'),
		qr/^databases: .*already exists/,
		'the fuzzer finds a copy of the database that fails only in the group');
	like(
		sabotage('follower', 'SELECT raft_repair()'),
		qr/^snapshot: .* unasked/,
		'the fuzzer finds a snapshot that the script has not asked for');
	like(
		sabotage('follower', 'DROP TABLE t', 'INSERT INTO t VALUES (2)'),
		qr/^applier: ERROR/,
		'the fuzzer finds an error of an applier');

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
	RaftIndexes::check_the_check($servers->cluster, ($servers->followers)[0]) if $is_complete;
	$servers->rebuild;
	$servers->news($_) foreach $servers->members;
	$servers->cluster->repairs;    # the follower without its table may have begun one
}

# --- edge values and scenarios ---

my @refused;
passes(
	scalar Trial::try(
		$servers,
		sub { @refused = Grammar::edge_script($_[0], without => \@without) },
		thresholds => [ Thresholds::lines_for('ROWS_PER_READ') ]),
	'the edge values of every type are stored, found and copied');
is(encode('UTF-8', join "\n", @refused), '', 'the plain server accepts all edge values');

my @thresholds = uniq map { Thresholds::names($_) } $servers->wal_level,
  $ENV{RAFT_LONG} && !$RaftCluster::is_logical ? qw(replica logical) : ();

sub uncrossed
{
	return grep { !Thresholds::crossings($_) } @_;
}

# Some crossings depend on timing, and one low threshold can hide another.  So with each wal_level the scenarios
# get several tries, in turn with all thresholds lowered and with only those that are still missing.
if ($ENV{RAFT_LONG} && !$ENV{RAFT_WITHOUT} && $count >= 500)
{
	%Trial::counts = ();
	foreach my $level ($RaftCluster::is_logical ? () : 'replica', 'logical')
	{
		my @names = Thresholds::names($level);

		foreach my $n (0 .. 3)
		{
			my $seed = $first + $job - 1 + $n * $jobs;

			Choice::begin($first);    # allows all thresholds
			passes(
				try_seed(
					\&Scenarios::script,
					seed    => $seed,
					with    => [ $level eq 'logical' ? $Trial::logical   : () ],
					lowered => [ $n % 2              ? uncrossed(@names) : @names ]),
				"with wal_level = $level, the scenarios of seed $seed do the same on the group");
			last if !uncrossed(@names);
		}
	}
	is($Trial::counts{failed}, undef, 'all statements of the scenarios for thresholds succeed');
	is(join(' ', uncrossed(@thresholds)), '', 'every threshold has been crossed');
}
note('crossed ', join ', ', map { "$_: " . Thresholds::crossings($_) } @thresholds);
note(
	sprintf 'crossed %d of %d thresholds%s',
	@thresholds - uncrossed(@thresholds),
	scalar @thresholds,
	join '', map { ", not $_" } uncrossed(@thresholds));

# This comes last, because the group would have to be formed again after it.
like(
	sabotage('follower', q{UPDATE pg_type SET typdelim = ';' WHERE typname = 't'}),
	qr/^catalogs: they differ.*pg_type/s,
	'the fuzzer finds a differing catalog row that pg_dump does not show');

done_testing();
