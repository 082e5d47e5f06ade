
=pod

=head1 NAME

RaftPublisher - a plain server, to whose tables a group subscribes

=head1 SYNOPSIS

  my $publisher = RaftPublisher->new($cluster);
  $publisher->add_table('payment');
  $cluster->define('CREATE TABLE payment (id int)');
  $cluster->define('CREATE SUBSCRIPTION news ' . $publisher->source);
  $publisher->arrives('payment', 'each row arrives once');

=head1 DESCRIPTION

The server is the spare "publisher" of a RaftDatabases.  Its tables have no key, so that a
transaction that is applied twice shows.

=cut

package RaftPublisher;

use strict;
use warnings;

sub new
{
	my ($class, $cluster) = @_;
	my $self = bless { cluster => $cluster }, $class;
	my $node = $cluster->node('publisher');

	$node->append_conf(
		'postgresql.conf', q{shared_preload_libraries = ''
		wal_level = logical
		max_wal_senders = 10
		logical_decoding_work_mem = 64kB});
	$node->start;
	$self->run('CREATE PUBLICATION everything FOR ALL TABLES');
	return $self;
}

# Executes SQL on the publisher, and returns its first value.
sub run
{
	my ($self, $sql) = @_;
	my $cluster = $self->{cluster};

	return $cluster->in_database('postgres', sub { $cluster->value('publisher', $sql) });
}

# Returns the clauses of CREATE SUBSCRIPTION.
sub source
{
	my ($self) = @_;
	my $place = $self->{cluster}->node('publisher')->connstr;

	return
		"CONNECTION '$place dbname=postgres user="
	  . $self->run('SELECT user')
	  . " password=sesame' PUBLICATION everything";
}

sub add_table
{
	my ($self, $table) = @_;
	return $self->run("CREATE TABLE $table AS SELECT generate_series(1, 200) AS id");
}

# Inserts rows (default: 10) in one transaction.
sub insert
{
	my ($self, $table, $n) = @_;

	$n //= 10;
	return $self->run(
		"INSERT INTO $table SELECT max(id) + generate_series(1, $n) FROM $table
		RETURNING id") // die 'cannot insert';
}

# A test: after one more transaction, these nodes (default: all) have exactly the publisher's rows.
sub arrives
{
	my ($self, $table, $name, @names) = @_;
	my $sums = "SELECT count(id) || ' ' || sum(id) FROM $table";
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$self->insert($table);
	return $self->{cluster}
	  ->becomes([ @names ? @names : $self->{cluster}->names ], $sums, $self->run($sums), $name);
}

# Returns the names of the publisher's slots.
sub slots
{
	my ($self) = @_;
	return $self->run(q{SELECT coalesce(string_agg(slot_name, ' '), '') FROM pg_replication_slots});
}

1;
