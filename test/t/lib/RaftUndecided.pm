
=pod

=head1 NAME

RaftUndecided - random prepared transactions that stay undecided through a failover or a snapshot

=head1 SYNOPSIS

  RaftUndecided::across($cluster, 'failover');

=head1 DESCRIPTION

Each transaction has a table of its own, with a sequence, and an index that followers have not built yet.  As on
one server that restarts, it keeps nobody out whom it has let in before.  A commit leaves what the transaction
has seen, and a rollback what was there before.

=cut

package RaftUndecided;

use strict;
use warnings;

use File::Basename qw(dirname);
use lib dirname(__FILE__) . '/../../differential';
use List::Util qw(head shuffle);
use RaftIndexes;
use RaftOperations;
use Test::More;
use Thresholds;

my @tables  = map { "undecided$_" } 1 .. 20;
my @indexes = ('UNIQUE INDEX ON %s (id)', 'INDEX ON %s (id)', 'INDEX ON %s USING hash (id)');
my @steps   = (
	'INSERT INTO %1$s (amount) SELECT generate_series(1, 20)',
	'UPDATE %1$s SET amount = amount + 1 WHERE id %% 7 = 0',
	'DELETE FROM %1$s WHERE id %% 5 = 0',
	'TRUNCATE %1$s RESTART IDENTITY; INSERT INTO %1$s (amount) VALUES (1)',
	'ALTER SEQUENCE %1$s_id_seq RESTART 150; DELETE FROM %1$s WHERE id >= 150',
	'ALTER TABLE %1$s ADD IF NOT EXISTS note text DEFAULT \'new\'',
	'ALTER TABLE %1$s ALTER amount TYPE bigint');

my $cluster;

# Each of these ends the leader's sessions, and calls a function before all members are back.
my %events = (
	failover => sub {
		my ($leader, $meanwhile) = @_;
		my @others = $cluster->others($leader);

		rand() < 0.5 ? $cluster->proxy->cut([$leader], \@others) : $cluster->kill9($leader);
		$meanwhile->(@others);
		$cluster->proxy->heal_all;
		RaftOperations::start_with_groups($leader) if !RaftOperations::running($leader);
	},

	# There is no majority until the follower that was away has a snapshot.
	snapshot => sub {
		my ($leader, $meanwhile) = @_;
		my ($away,   $lost)      = shuffle $cluster->others($leader);

		$cluster->deviate(max_log_size => "${RaftOperations::log_mb}MB");
		$cluster->node($away)->stop;
		RaftOperations::wrap_log($away);
		$cluster->crash($lost);
		$cluster->wait_until('the loss of the majority', sub { !RaftOperations::find_leader() });
		RaftOperations::start_with_groups($away);
		$meanwhile->($leader, $away);
		RaftOperations::start_with_groups($lost);
	});

# Returns a query for a checksum of a table's rows.  It also tells whether the sequence would repeat an id.
sub summary
{
	my ($table) = @_;
	return "SELECT concat_ws(' ', count(*), sum(hashtext(t::text)),
		max(id) < (SELECT last_value + is_called::int FROM ${table}_id_seq)) FROM $table t";
}

sub is_writable
{
	my ($name, $table) = @_;
	return $cluster->value($name,
		"BEGIN; LOCK $table IN ROW EXCLUSIVE MODE NOWAIT; SELECT 1; COMMIT");
}

# Prepares a random transaction on a table.  Returns its session, its decision, and the summary after that.
sub prepare
{
	my ($leader, $table) = @_;
	my $session = $cluster->client($leader, ordinary => 1);
	my %after   = (ROLLBACK => $session->value(summary($table)));
	my ($verb)  = shuffle qw(COMMIT ROLLBACK);
	my @chosen  = (head(1 + int rand 1.6, shuffle @steps), rand() < 0.7 ? $steps[0] : ());

	$after{COMMIT} = $session->run('BEGIN', (map { sprintf $_, $table } @chosen), summary($table));
	$session->run("PREPARE TRANSACTION '$table'");
	return {
		table    => $table,
		session  => $session,
		decision => "$verb PREPARED '$table'",
		summary  => $after{$verb} };
}

# Returns what is wrong while only these members are there.  The writers of a table with a new key may wait
# for a decision, but the key's build does so only behind DDL.
sub violations_meanwhile
{
	my ($prepared, @names) = @_;

	return 'the group takes no writes'
	  if !$cluster->on_leader('INSERT INTO other DEFAULT VALUES', @names);
	my $leader = $cluster->wait_leader(@names);
	my @open   = grep { $_->{was_writable} } @$prepared;
	my $tables = join ',', map { $_->{table} } @open;

	$cluster->wait_for(
		$leader, "SELECT 1 FROM pg_index WHERE indrelid = ANY ('{$tables}'::regclass[])
		AND indisunique AND NOT indisvalid HAVING count(*) = 0") or return 'a key is not built';
	return map { "$_->{table} takes no more writes" }
	  grep { !$_->{has_key} && !is_writable($leader, $_->{table}) } @open;
}

# Decides a transaction, first in its own session as a transaction manager would.  Returns what is wrong.
sub decide
{
	my ($transaction) = @_;
	my ($table, $decision) = @$transaction{qw(table decision)};
	my $error = $transaction->{session}->query($decision)->{error};

	$cluster->wait_until(
		$decision,
		sub {
			my $leader = $cluster->wait_leader;

			$cluster->value($leader, $decision);
			$cluster->value($leader,
				"SELECT 1 WHERE '$table' NOT IN (SELECT gid FROM pg_prepared_xacts)");
		});
	return
	  $error && $error->{C} !~ /^08/ && $error->{M} !~ /postmaster/
	  ? "$decision is not to be repeated after $error->{C} $error->{M}"
	  : ();
}

# A test: prepares transactions in the cluster's database, and decides them after an event.
sub across
{
	($cluster, my $event) = @_;
	my %index = map { $_ => (shuffle @indexes)[0] } @tables;
	my @found;

	# These small tables stand in for ones that an applier would rather index than scan.
	Thresholds::lower(WORTH_BUILDING_PAGES => 0);
	$cluster->settle;
	$cluster->define(
		join '; ',
		'CREATE TABLE other (); CREATE TABLE slow AS SELECT 1 id',
		map {
			"CREATE TABLE $_ (id serial, amount int); INSERT INTO $_ (amount) SELECT generate_series(1, 300)"
		} @tables);
	$cluster->on_leader(
		join '; ',
		(RaftIndexes::slow_index('slow', 3, 'UNIQUE')) x 2,   # for the applier, and for the builder
		map { sprintf "CREATE $index{$_}", $_ } @tables);
	my $leader   = $cluster->wait_leader;
	my @prepared = map { prepare($leader, $_) } @tables;

	$_->{has_key}      = $index{ $_->{table} } =~ /UNIQUE/ foreach @prepared;
	$_->{was_writable} = is_writable($leader, $_->{table}) foreach @prepared;
	$events{$event}->($leader, sub { push @found, violations_meanwhile(\@prepared, @_) });
	push @found, map { decide($_) } @prepared;
	$cluster->catch_up;
	foreach my $name ($cluster->names)
	{
		push @found, map { "$name: $_->{table} is not as $_->{decision} should leave it" }
		  grep { ($cluster->value($name, summary($_->{table})) // '') ne $_->{summary} } @prepared;
	}
	return is(join("\n", @found, RaftIndexes::damage($cluster) || ()),
		'', "prepared transactions behave as on one server through a $event")
	  && $cluster->define('DROP TABLE ' . join ', ', qw(other slow), @tables);
}

1;
