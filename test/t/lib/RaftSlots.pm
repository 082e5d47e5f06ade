
=pod

=head1 NAME

RaftSlots - a RaftDatabases with failover slots, which are read in SQL

=head1 SYNOPSIS

  my $cluster = RaftSlots->new;
  $cluster->start;                  # with the role "cdc" and the table "item"
  $cluster->create_slot('changes');
  $cluster->insert(1 .. 3);
  is($cluster->changes(get => 'changes'), '1 2 3');

=cut

package RaftSlots;

use strict;
use warnings;

use parent 'RaftDatabases';
use Test::More ();

# The limits are PostgreSQL's defaults, which its test modules change.  The leader must not change by
# chance.
sub new
{
	my ($class, %options) = @_;

	return $class->SUPER::new(
		no_observers => 1,
		%options,
		settings => {
			wal_level                   => 'logical',
			max_wal_senders             => 10,
			max_replication_slots       => 10,
			'raft_pg.election_timeout'  => '3s',
			'raft_pg.replication_roles' => 'cdc',
			%{ $options{settings} // {} } });
}

sub start
{
	my ($self) = @_;
	my $leader = $self->SUPER::start;

	$self->define(
		'CREATE ROLE cdc LOGIN REPLICATION IN ROLE pg_read_all_data;
		CREATE TABLE item (id int PRIMARY KEY)');
	return $leader;
}

# Executes SQL as the consumer, on the leader.  Returns the first value, or the error.
sub as_consumer
{
	my ($self, $sql) = @_;
	my $client = $self->client($self->wait_leader, user => 'cdc') or return 'no connection';
	my $result = $client->query($sql);

	return $result->{error}
	  || $result->{lost} ? RaftDatabases::describe($result) : $result->{rows}[0][0];
}

sub create_slot
{
	my ($self, $slot, $plugin) = @_;

	$plugin //= 'test_decoding';
	my $result =
	  $self->as_consumer(
		"SELECT slot_name FROM pg_create_logical_replication_slot('$slot', '$plugin')");
	return $result eq $slot || die $result;
}

sub insert
{
	my ($self, @ids) = @_;
	return $self->define(
		'INSERT INTO item VALUES ' . join(', ', map { "($_)" } @ids) . ' ON CONFLICT DO NOTHING');
}

# Returns the ids that a slot delivers, or the error.  The verb is "peek" or "get".
sub changes
{
	my ($self, $verb, $slot) = @_;

	return $self->as_consumer(
		qq{SELECT concat(string_agg(substring(data FROM 'item: .*:(\\d+)'), ' '))
		FROM pg_logical_slot_${verb}_changes('$slot', NULL, NULL)});
}

# Executes SQL in the database "postgres" of a server, and describes how that has ended.
sub in_main
{
	my ($self, $name, $sql) = @_;
	return $self->outcome($name, $sql, dbname => 'postgres');
}

# A test: waits until these servers have exactly these slots, as in "one:lost two".
sub slots_become
{
	my ($self, $names, $slots, $test) = @_;
	local $self->{database} = 'postgres';
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $self->becomes(
		$names,
		q{SELECT concat(string_agg(concat(slot_name, CASE wal_status WHEN 'lost' THEN ':lost' END),
			' ' ORDER BY slot_name)) FROM pg_replication_slots}, $slots, $test);
}

# A test: waits until all that raft_check() says about slots matches the pattern.
sub check_finds
{
	my ($self, $pattern, $test) = @_;
	my $query = q{SELECT concat(string_agg(concat_ws(' ', node, problem, object, detail), chr(10)))
		FROM pg_sleep(0.2), raft_check() WHERE problem ~ 'slot|unreachable'};
	my $found;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$self->wait_until($test,
		sub { ($found = $self->value($self->wait_leader, $query) // 'no answer') =~ /^$pattern$/ });
	return Test::More::like($found, qr/^$pattern$/, $test);
}

1;
