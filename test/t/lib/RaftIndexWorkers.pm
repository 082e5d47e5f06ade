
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

This is what INDEX_WORKERS=1 adds to the fuzzer and to the torture run.  The table "indexed" has an
index of each access method that workers fill and RaftIndexes::damage() checks; HNSW needs pgvector.

=cut

package RaftIndexWorkers;

use strict;
use warnings;

use parent 'RaftLoad';
use File::Basename qw(dirname);
use lib dirname(__FILE__) . '/../../differential';
use PostgreSQL::Test::Utils;
use RaftIndexes;
use Test::More;
use Thresholds;
use Time::HiRes qw(sleep);

our $is_on = $ENV{RAFT_INDEX_WORKERS};

sub lower_thresholds
{
	return if !$is_on;
	Thresholds::lower(@$_)
	  foreach [ HAND_OVER_US => 0 ], [ START_WAIT_MS => 2000 ], [ SERIAL_MS => 0 ];
	return;
}

# --- the table ---

# Returns a line that creates the table anew.
sub create
{
	return join '; ', $RaftIndexes::create_extensions,
	  'DROP TABLE IF EXISTS indexed', 'CREATE TABLE indexed (id int PRIMARY KEY, c1 int)',
	  map { "CREATE INDEX indexed_$_ ON indexed " . RaftIndexes::using($_, qw(id c1)) }
	  @RaftIndexes::methods;
}

# Returns a random statement.  Rows with odd ids never change, since that would hide a lost entry.
sub change
{
	my $low  = int rand 3000;
	my $high = $low + (0, 3, 30)[ rand 3 ];

	return "DELETE FROM indexed WHERE id BETWEEN $low AND $high AND id % 2 = 0" if rand() < 0.2;
	return "INSERT INTO indexed AS t SELECT generate_series($low, $high), $low"
	  . ' ON CONFLICT (id) DO UPDATE SET c1 = t.c1 + 1 WHERE t.id % 2 = 0';
}

# --- processes ---

# Starts the killer, and so many clients that follow the leader and change the table.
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
	my ($connection, $turn, $parent) = (undef, 0, getppid);

	srand;
	until (-e $self->{stop} || getppid != $parent)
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
	my $parent = getppid;
	my %seen;

	until (-e $self->{stop} || getppid != $parent)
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
