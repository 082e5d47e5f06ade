
=pod

=head1 NAME

RaftMigrations - a client that keeps running random migrations, also on the tables of other clients

=head1 SYNOPSIS

  RaftMigrations::create($cluster);
  my $migrations = RaftMigrations->start($cluster, 'writes');
  # faults
  $migrations->check;

=head1 DESCRIPTION

A migration may alter a table and load enough rows to be streamed, rewrite a table, restart a sequence and
change roles.  It stays open for a while, and its application_name then tells RaftOverlaps what it has done.
It commits or rolls back, with the feature "prepared" often in two phases.  It may fail only as faults explain.

=cut

package RaftMigrations;

use strict;
use warnings;

use parent 'RaftLoad';
use List::Util qw(all head shuffle);
use PostgreSQL::Test::Utils;
use RaftFeatures;
use Test::More;
use Time::HiRes qw(sleep);

# A broken connection, a server that does not lead, a conflict, a lock timeout.
my $caused_by_faults = qr/^(lost|08...|25006|40001|40P01|55P03|57P0[123])$/;

my $roles = 'DROP ROLE IF EXISTS newcomer; CREATE ROLE newcomer';

sub create
{
	my ($cluster) = @_;
	return $cluster->define(
		'CREATE TABLE numbered (id serial PRIMARY KEY); CREATE TABLE loaded (note text)');
}

# Starts the client, which rewrites these tables.
sub start
{
	my ($class, $cluster, @tables) = @_;

	return $class->SUPER::start(
		$cluster,
		clients => 1,
		names   => [ sort keys %{ $cluster->{nodes} } ],
		suits   => q{SET lock_timeout = '1s'; SELECT raft_is_leader()},
		tables  => \@tables);
}

sub announce
{
	my ($state) = @_;
	return
	  "SELECT set_config('application_name', current_setting('application_name') || ', $state', true)";
}

# Returns the statements of a random migration, without its end.
sub migration
{
	my ($self, $may_change_roles) = @_;
	my ($table) = shuffle @{ $self->{tables} };
	my $load = "ALTER TABLE loaded ALTER note SET DEFAULT '@{[ rand ]}';
		INSERT INTO loaded SELECT repeat(md5(i::text), 8) FROM generate_series(1, 2500) i;"
	  . announce('streamed migration')
	  . q{ FROM raft.log WHERE kind = 'chunk' AND proposed_at > now() LIMIT 1};
	my $rewrite =
	  "ALTER TABLE $table ADD filler float DEFAULT random(); ALTER TABLE $table DROP filler;"
	  . announce('rewrite');

	return join '; ', 'BEGIN',
	  rand() < 0.3 ? 'TRUNCATE numbered RESTART IDENTITY' : (),
	  'INSERT INTO numbered SELECT FROM generate_series(1, 10 + (random() * 200)::int)',
	  rand() < 0.5 ? $load : 'TRUNCATE loaded', rand() < 0.6 ? $rewrite : (),
	  $may_change_roles && rand() < 0.3 ? $roles : (), 'SELECT pg_sleep(0.5 + 1.5 * random())';
}

# Returns the result of a statement, or undef after an error.
sub execute
{
	my ($self, $sql, @also_expected) = @_;
	my $result = $self->{session}->query($sql);
	my $code   = RaftClient::code_of($result) or return $result;

	append_to_file($self->{file}, "$code $result->{error}{M}, in: " . $sql =~ s/\s+/ /gr . "\n")
	  if $code !~ $caused_by_faults && all { $_ ne $code } @RaftCluster::planted, @also_expected;
	return undef;
}

# Commits or rolls back the migrations that are prepared.  Returns false after an error.
sub decide
{
	my ($self, $verb) = @_;
	my $listed = $self->execute(q{SELECT gid FROM pg_prepared_xacts WHERE gid LIKE 'migration%'})
	  or return 0;

	return all { $self->execute("$verb PREPARED '$_->[0]'", '42704') } @{ $listed->{rows} };
}

# Decides what is prepared, and runs another migration.  Returns false after an error.
sub turn
{
	my ($self)   = @_;
	my $prepares = RaftFeatures::has('prepared') && rand() < 0.4;
	my $verb     = rand() < 0.7 ? 'COMMIT' : 'ROLLBACK';

	$self->decide($verb) or return 0;
	sleep rand 1.5;
	$self->execute($self->migration(!$prepares)) or return 0;
	$self->execute(
		$prepares ? "PREPARE TRANSACTION 'migration-$$-@{[ ++$self->{serial} ]} app'" : $verb)
	  or return 0;
	sleep rand 2 if $prepares;
	return !RaftFeatures::has('neighbor')
	  || $self->execute(
		q{DO $$BEGIN ASSERT subtransactions() = 0, 'another library has heard of a subtransaction'; END$$}
	  );
}

sub client
{
	my ($self, $me, $file, @names) = @_;
	my $turn = 0;

	$self->{file} = $file;
	while ($self->goes_on)
	{
		sleep 0.1;
		$self->{session} //= $self->connect_to($names[ ++$turn % @names ], $me) or next;
		delete $self->{session} if !$self->turn;

		# The main group changes its roles itself.
		local $self->{session} =
		  rand() < 0.3
		  && $self->{cluster}
		  ->in_database(postgres => sub { $self->connect_to($names[ $turn % @names ], $me) })
		  or next;
		$self->execute($roles);
	}

	# As on one server, a prepared rewrite would keep the other clients from its table.
	return $self->{cluster}->wait_until(
		'the decision about the last migration',
		sub {
			($self->{session} = $self->connect_to($names[ ++$turn % @names ], $me))
			  && $self->decide('ROLLBACK');
		});
}

# A test, which ends the client.
sub check
{
	my ($self) = @_;
	return is(join("\n", head 5, $self->finish), '', 'migrations fail only as faults explain');
}

1;
