
=pod

=head1 NAME

RaftIndexWorkers - hands every row over to index workers, and kills them at work

=head1 SYNOPSIS

  RaftIndexWorkers::lower_thresholds();
  $cluster->on_leader(RaftIndexWorkers::create());
  my $killer = RaftIndexWorkers->start($cluster, 2);
  # faults
  RaftIndexWorkers::check_kills($killer->finish);
  is(RaftIndexes::damage($cluster), '', 'every index has every row');

=head1 DESCRIPTION

This is what the feature "index workers" adds to the fuzzer and to the torture.  Three tables have an index of
each access method between them, and their autovacuum is eager and often slow.

=cut

package RaftIndexWorkers;

use strict;
use warnings;

use parent 'RaftLoad';
use File::Basename qw(dirname);
use lib dirname(__FILE__) . '/../../differential';
use List::Util qw(shuffle);
use PostgreSQL::Test::Utils;
use RaftFeatures;
use RaftIndexes;
use Test::More;
use Thresholds;
use Time::HiRes qw(sleep);

sub lower_thresholds
{
	return if !RaftFeatures::has('index workers');
	Thresholds::lower(@$_)
	  foreach [ HAND_OVER_US => 0 ], [ START_WAIT_MS => 2000 ], [ SERIAL_MS => 0 ];
	return;
}

# --- the tables ---

my @tables = map { "indexed$_" } 1 .. 3;

# Returns a line that creates the tables again, and deals the access methods out to them.
sub create
{
	my $turn = 0;

	return join '; ', $RaftIndexes::create_extensions,
	  'DROP TABLE IF EXISTS ' . join(', ', @tables), (
		map {
			"CREATE TABLE $_ (id int PRIMARY KEY, c1 int) WITH ("
			  . RaftIndexes::vacuum_options() . ')'
		} @tables),
	  map { "CREATE INDEX ON $tables[ $turn++ % @tables ] " . RaftIndexes::using($_, qw(id c1)) }
	  shuffle @RaftIndexes::methods;
}

# Returns a random statement on up to some hundred rows, which are neighbors or scattered.  The tables
# grow, so their indexes' pages split while they have dead entries.  Rows with negative ids never change,
# since that would hide a lost entry.
sub change
{
	my $table = $tables[ rand @tables ];
	my $step  = (1, 7,  60)[ rand 3 ];
	my $count = (1, 30, 500, 500)[ rand 4 ];
	my $low   = int(rand 32_000 - $step * $count) - 2000;
	my $ids   = "generate_series($low, $low + $step * ($count - 1), $step)";
	my $c1    = (int rand 10_000, "hashint4(i + $low) % 10000")[ rand 2 ];

	return "DELETE FROM $table WHERE id > 0 AND hashint4(id + $low) % 3 = 0" if rand() < 0.05;
	return "DELETE FROM $table WHERE id IN (SELECT $ids) AND id > 0"         if rand() < 0.2;
	return "INSERT INTO $table AS t SELECT i, $c1 FROM $ids i"
	  . ' ON CONFLICT (id) DO UPDATE SET c1 = excluded.c1 WHERE t.id > 0';
}

# --- processes ---

# Starts the killer, and so many clients that follow the leader and change the tables.
sub start
{
	my ($class, $cluster, $clients) = @_;
	my $self = $class->SUPER::start(
		$cluster,
		clients => $clients,
		names   => [ sort keys %{ $cluster->{nodes} } ],
		suits   => 'SELECT raft_is_leader()',
		timeout => 3);

	$self->spawn(sub { $self->kill_workers(@_) });
	return $self;
}

sub client
{
	my ($self, $me, undef, @names) = @_;
	my ($connection, $turn) = (undef, 0);

	srand;
	while ($self->goes_on)
	{
		sleep 0.1;
		$connection ||= $self->connect_to($names[ $turn++ % @names ], $me) or next;
		undef $connection if !$connection->query(change())->{committed};
	}
	return;
}

sub contents
{
	my ($path) = @_;
	open my $file, '<', $path or return '';
	return <$file> // '';
}

# Returns the PIDs of the index workers of all our servers.
sub workers
{
	my ($self) = @_;
	my %is_ours =
	  map { join(' ', (stat $_->data_dir)[ 0, 1 ]) => 1 } values %{ $self->{cluster}{nodes} };

	delete $is_ours{''};
	return grep {
		contents("/proc/$_/cmdline") =~ /raft_pg index worker/
		  && $is_ours{ join ' ', (stat "/proc/$_/cwd")[ 0, 1 ] }
	} map { /(\d+)/ } glob '/proc/[0-9]*';
}

# About once a second, terminates a worker that is running.  It first lets them finish their start,
# since an applier does without workers for a while if that fails.
sub kill_workers
{
	my ($self, $file) = @_;
	my %seen;

	while ($self->goes_on)
	{
		my @workers = grep { $seen{$_}++ } $self->workers;

		foreach (1 .. 150)
		{
			sleep 0.002;
			my @running = grep { contents("/proc/$_/stat") =~ /\(postgres\) R / } @workers or next;

			append_to_file($file, "killed\n") if kill 'TERM', $running[ rand @running ];
			sleep 0.3 + rand;
			last;
		}
	}
	return;
}

# Returns how often an applier has lost jobs, at least, without an error in the worker.
sub interruptions { return Thresholds::crossings('STALL_MS') - Thresholds::crossings('SERIAL_MS') }

# Asserts that workers have been killed while they had jobs, and that they have usually succeeded.
# The arguments are the lines that killers have recorded.
sub check_kills
{
	my $kills = @_;
	my ($rounds, $failures) = map { Thresholds::crossings($_) } qw(HAND_OVER_US STALL_MS);

	note "ran index workers: for $rounds tables, killed $kills, failed $failures times";
	return ok(
		$kills && interruptions() > 0 && $rounds > 2 * $failures,
		'index workers were used, and killed at work');
}

1;
