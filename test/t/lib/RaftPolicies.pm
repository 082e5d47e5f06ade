
=pod

=head1 NAME

RaftPolicies - a role that writes rows under row security, and one that must not find them anywhere

=head1 SYNOPSIS

  RaftPolicies::create($cluster, 'transfers');
  my $policies = RaftPolicies->start($cluster);
  # faults
  $policies->check;

=head1 DESCRIPTION

Each row that a policy hides has a certain word.  The auditor is a member of pg_read_all_data without
BYPASSRLS.  It logs in on any server, and looks for that word in those tables, and in all of raft_pg's.

=cut

package RaftPolicies;

use strict;
use warnings;

use parent 'RaftLoad';
use List::Util qw(head shuffle uniq);
use PostgreSQL::Test::Utils;
use Test::More;
use Time::HiRes qw(sleep);

my $word = 'confidential';
my %history;

# Creates the roles and the table "secrets".  The rows of the other tables are hidden, too.
sub create
{
	my ($cluster, @tables) = @_;

	return $cluster->define(
		join '; ',
		'CREATE ROLE clerk LOGIN; CREATE ROLE auditor LOGIN IN ROLE pg_read_all_data',
		'CREATE TABLE secrets (id serial PRIMARY KEY, name text, owner name DEFAULT current_user)',
		'CREATE POLICY own ON secrets USING (owner = current_user)',
		'GRANT ALL ON secrets, secrets_id_seq TO clerk',
		map {
			"ALTER TABLE $_ ADD note text DEFAULT '$word', ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY"
		} 'secrets',
		@tables);
}

# Returns the tables of a server in which the auditor finds the word, as text or within a bytea.
sub audit
{
	my ($cluster, $name) = @_;
	my $pattern = "$word|" . unpack 'H*', $word;
	my $session = $cluster->client($name, user => 'auditor', ordinary => 1, timeout => 3) or return;
	my $tables  = $session->query(
		q{SELECT oid::regclass FROM pg_class
		WHERE relkind = 'r' AND (relrowsecurity OR relnamespace = 'raft'::regnamespace)});

	return
	  grep { @{ $session->query("SELECT FROM $_ t WHERE t::text ~ '$pattern' LIMIT 1")->{rows} } }
	  map { $_->[0] } @{ $tables->{rows} };
}

# Starts the writer and the auditor.
sub start
{
	my ($class, $cluster) = @_;
	my $self = $class->start_writer($cluster, 'clerk',
		q{INSERT INTO secrets (name) VALUES ('%s') RETURNING id});

	$self->spawn(
		sub {
			while ($self->goes_on)
			{
				my ($name) = shuffle keys %{ $cluster->{nodes} };

				append_to_file("$self->{stop}.found", "$name shows hidden rows in $_\n")
				  foreach audit($cluster, $name);
				sleep 0.3;
			}
		});
	return $self;
}

# A test, which ends the clients.
sub check
{
	my ($self) = @_;
	my @found = $self->check_writer(\%history, 'SELECT id, name FROM secrets');

	return is(join("\n", head 20, @found, uniq $self->lines("$self->{stop}.found")),
		'', 'rows under row security reach every member, and stay hidden there');
}

# Proves that the auditor can find rows.
sub check_the_check
{
	my ($cluster) = @_;

	$cluster->define('ALTER ROLE auditor BYPASSRLS');
	return like(join(' ', audit($cluster, $cluster->wait_leader)),
		qr/\bsecrets\b/, 'the auditor finds rows that are not hidden');
}

1;
