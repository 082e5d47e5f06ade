
=pod

=head1 NAME

RaftOwner - an ordinary role that copies, closes, renames and grants, while no leader may change

=head1 SYNOPSIS

  my $owner = RaftOwner->new($cluster);
  $owner->check;

=head1 DESCRIPTION

The role "builder" has CREATEDB, and owns the template "model" and the database "spare".  check() lets it
work on them in several sessions, while the caller's clients use other databases.  The caller must plant no
fault meanwhile.  Every statement must succeed, as on one server, and every group must stay in its term.

A copy is made long by an open transaction that has given the copy's name to "spare".

=cut

package RaftOwner;

use strict;
use warnings;

use List::Util qw(shuffle);
use RaftDatabases;
use Test::More;
use Time::HiRes qw(sleep);

# With the default settings, a leader that applies nothing transfers the leadership after about four seconds.
my $long_seconds = 7;

my @changes = (
	'GRANT CREATE ON DATABASE model TO PUBLIC',
	'REVOKE ALL ON DATABASE model FROM PUBLIC',
	'ALTER DATABASE model ALLOW_CONNECTIONS false',
	'ALTER DATABASE model CONNECTION LIMIT 0',
	'ALTER DATABASE model IS_TEMPLATE true',
	'ALTER DATABASE model OWNER TO heir');

# These lock the database on one server, too, or may find nothing to change.
my @other_changes = (
	q{COMMENT ON DATABASE model IS 'a model'},
	q{ALTER DATABASE model SET local_preload_libraries = 'missing'},
	'ALTER DATABASE model SET statement_timeout = 1');

my $reset = 'ALTER DATABASE model OWNER TO builder; ALTER DATABASE model RESET ALL;
	ALTER DATABASE model ALLOW_CONNECTIONS true CONNECTION LIMIT -1 IS_TEMPLATE false;
	REVOKE ALL ON DATABASE model FROM PUBLIC; GRANT CONNECT ON DATABASE model TO PUBLIC';

# Creates the roles.
sub new
{
	my ($class, $cluster) = @_;

	$cluster->in_database(
		postgres => sub {
			$cluster->define('CREATE ROLE builder LOGIN CREATEDB; CREATE ROLE heir ROLE builder');
		});
	return bless { cluster => $cluster }, $class;
}

# Sends a statement in a new session of the owner, and returns that session.
sub begin
{
	my ($self, $sql) = @_;
	my $cluster = $self->{cluster};
	my $session = $cluster->client(
		$cluster->leader,
		user     => 'builder',
		dbname   => (shuffle 'postgres', $cluster->database)[0],
		ordinary => 1,
		timeout  => $RaftCluster::patience) or die "$sql: $RaftClient::error\n";

	$session->{pid} = $session->value('SELECT pg_backend_pid()');
	$session->send_query($session->{sql} = $sql);
	return $session;
}

# Waits for the answer to begin(), and dies unless the statement has succeeded.  Returns the session.
sub end
{
	my ($session) = @_;
	my $outcome = RaftDatabases::describe($session->answer);

	die "$session->{sql}: $outcome\n" if $outcome ne 'ok';
	return $session;
}

sub run { my ($self, @statements) = @_; end($self->begin($_)) foreach @statements; return; }

# Begins to copy "model".  Returns a function that lets the copy end, and waits for that.
sub begin_long_copy
{
	my ($self)  = @_;
	my $cluster = $self->{cluster};
	my $holder  = end($self->begin('BEGIN; ALTER DATABASE spare RENAME TO tenant'));
	my $copier  = $self->begin('CREATE DATABASE tenant TEMPLATE model');

	$cluster->wait_for($cluster->leader,
		"SELECT count(*) FROM pg_stat_get_activity($copier->{pid}) WHERE wait_event = 'transactionid'"
	) or die "the copy has not begun\n";
	return sub { $holder->query('ROLLBACK'); end($copier) };
}

# Returns the terms of the groups on the leader, of which only those of "model" and "spare" may be missing.
sub terms
{
	my ($self) = @_;
	my $cluster = $self->{cluster};

	return join ', ', map {
		"$_ "
		  . ($cluster->value($cluster->leader, 'SELECT term FROM raft_state()', dbname => $_)
			  // 'none')
	} 'postgres', $cluster->database, 'model', 'spare';
}

# Does the owner's work for one call of check().
sub work
{
	my ($self) = @_;
	my ($first, $second, @rest) = shuffle @changes;

	$self->run($first);
	my $end_copy = $self->begin_long_copy;
	my $changer  = $self->begin($second);

	sleep $long_seconds;
	$end_copy->();
	end($changer);
	my $renamer = end($self->begin('BEGIN; ALTER DATABASE model RENAME TO former'));

	$self->run('ALTER DATABASE tenant RENAME TO customer', 'DROP DATABASE customer');
	$renamer->send_query('COMMIT');
	end($renamer);
	$self->run('ALTER DATABASE former RENAME TO model', shuffle @rest,          @other_changes);
	$self->run('CREATE DATABASE tenant TEMPLATE model', 'DROP DATABASE tenant', $reset);
	return;
}

# Two tests: the owner's statements succeed, and no leader changes.  Returns true if both have passed.
sub check
{
	my ($self) = @_;
	my $cluster = $self->{cluster};

	$cluster->settle;
	$self->run(map { "CREATE DATABASE $_" } qw(model spare));
	$cluster->settle;
	my $before = $self->terms;
	my $error  = eval { $self->work; '' } // $@;
	my $stays  = is($self->terms, $before, 'no leader changes without a planted fault');

	return 0 if !is($error, '', 'an ordinary owner copies, closes, renames and grants') || !$stays;
	$self->run(map { "DROP DATABASE $_" } qw(model spare));
	return 1;
}

1;
