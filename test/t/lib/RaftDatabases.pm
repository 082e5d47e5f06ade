
=pod

=head1 NAME

RaftDatabases - servers as README.md sets them up, and checks of their databases

=head1 SYNOPSIS

  my $cluster = RaftDatabases->new;
  my $leader  = $cluster->start;
  $cluster->define('CREATE TABLE orders (id int)');    # in the database "app"
  is($cluster->outcome($leader, 'CREATE DATABASE shop'), 'ok');
  is($cluster->settle, 'app shop');

=head1 DESCRIPTION

The servers have raft_pg.databases = '*', and otherwise the default settings of raft_pg.  They form
their group by themselves, and connect as the role raft, with SCRAM.  start() creates the database
"app", where methods and load modules then work.  Call set_apply() before using commands, digest()
or RaftLoad.

A node that cannot apply an entry repairs itself, which would hide the fault.  So done_testing()
fails after a repair, unless the script has fetched it with repairs().

=cut

package RaftDatabases;

use strict;
use warnings;

use parent 'RaftListed';
use PostgreSQL::Test::Utils ();
use Test::More              ();
use Test2::API              ();

# Options, beside those of RaftCluster: database (instead of "app"; with "postgres", none is created),
# fast_logins (see hash_password_once(); the default only in a plain "make check").
sub new
{
	my ($class, %options) = @_;
	my $self =
	  $class->SUPER::new(presets => { 'raft_pg.databases' => '*' }, reuse_sessions => 1, %options);

	$self->{database}    = $options{database}    // 'app';
	$self->{fast_logins} = $options{fast_logins} // $ENV{RAFT_WITHOUT_EXTRA};
	Test2::API::test2_stack()->top->follow_up(sub { $self->check_repairs });
	return $self;
}

# Starts the servers, creates the database, and returns the leader.
sub start
{
	my ($self) = @_;
	my $database = $self->database;
	local $self->{database} = 'postgres';

	$self->start_servers;
	$self->wait_members($self->names) or die 'the main group was not formed';
	$self->hash_password_once if $self->{fast_logins};
	return $self->wait_leader if $database eq 'postgres';

	# On a busy machine, the leader may change during the statement, which may have succeeded.
	my $attempts = 0;

	$self->retry(
		"CREATE DATABASE $database",
		sub {
			return '' if $attempts++ && $self->settle;
			return $self->attempt($self->wait_leader, "CREATE DATABASE $database");
		})
	  && $self->settle
	  or die 'the database was not created';
	return $self->leader;
}

# Returns the warnings of all nodes that have begun to repair themselves since the last call, or ''.
# Unlike pg_stat_raft.repairs, the server logs outlast restarts and dropped databases.
sub repairs
{
	my ($self) = @_;
	my @new;

	foreach my $file (grep { -e } sort map { $_->logfile } values %{ $self->{nodes} })
	{
		my @all = PostgreSQL::Test::Utils::slurp_file($file) =~
		  /(Raft node "\w+" is stuck at entry \d+ and takes a snapshot.*(?:\n.*DETAIL:.*)?)/g;

		push @new, @all[ ($self->{repairs}{$file} // 0) .. $#all ];
		$self->{repairs}{$file} = @all;
	}
	return join "\n", @new;
}

# A test: there has been no repair since the last call of this method or of repairs().
sub check_repairs
{
	my ($self) = @_;
	return Test::More::is($self->repairs, '', 'no node has had to repair itself');
}

# Returns "ok", "lost", or the SQLSTATE and the message of a result of RaftClient.
sub describe
{
	my ($result) = @_;

	return "$result->{error}{C}: $result->{error}{M}" if $result->{error};
	return $result->{lost} ? 'lost' : 'ok';
}

# Executes SQL in a new session, and describes how that or the login has ended.
sub outcome
{
	my ($self, $name, $sql, %options) = @_;
	no warnings 'once';
	my $client = $self->client($name, %options) or return $RaftClient::error;

	return describe($client->query($sql));
}

# Returns the ids and names of a server's replicated databases, with the states in their labels.
sub labels
{
	my ($self, $name) = @_;
	local $self->{database} = 'postgres';

	return $self->value(
		$name, q{SELECT coalesce(string_agg(label || ' ' || datname, ', ' ORDER BY datname), '')
		FROM pg_database d JOIN pg_shseclabel ON objoid = d.oid
		WHERE provider = 'raft_pg_database' AND label !~ '^local'}) // 'no answer';
}

# Returns the server that leads all groups, if these servers have exactly the databases of
# raft.databases, and vote in their groups.
sub is_settled
{
	my ($self, @names) = @_;
	local $self->{database} = 'postgres';
	my ($leader) = grep { ($self->state($_)->{role} // '') eq 'leader' } @names or return 0;
	my $servers  = join '|', @names;
	my $rows     = $self->value($leader, 'SELECT raft_barrier()') && $self->value(
		$leader, qq{SELECT coalesce(string_agg(concat_ws(' ', state, id, name,
			substring(raft.database_problem(name::name) FROM 'alter|\\m(?:$servers)\\M' )),
			', ' ORDER BY name), '') FROM raft.databases WHERE state <> 'dropped'});

	return 0 if !defined $rows || $rows =~ /creating|dropping/;
	return 0 if grep { labels($self, $_) ne $rows } @names;
	$self->{databases} = [ map { (split ' ', $_, 3)[2] } split /, /, $rows ];
	return 0
	  if grep { ($self->value($leader, 'SHOW in_hot_standby', dbname => $_) // '') ne 'off' }
	  @{ $self->{databases} };
	return $self->{leader} = $leader;
}

# Waits until is_settled() for these servers (default: all), and returns the names of the databases.
sub settle
{
	my ($self, @names) = @_;

	@names = $self->names if !@names;
	return "@{$self->{databases}}"
	  if $self->wait_until("the same databases on @names", sub { $self->is_settled(@names) });
	die join "\n", map { "$_: " . $self->labels($_) } @names;
}

# Waits until is_settled(), and these nodes have caught up and know exactly each other as members, in
# "postgres" and "second".  A node named w is to be a witness.  Works for any RaftCluster.
sub wait_servers
{
	my ($self, @names) = @_;
	my $wanted = join ' ', map { $_ eq 'w' ? 'w:witness' : "$_:voter" } @names;
	my $query  = q{SELECT string_agg(concat(node, ':', kind, change), ' ' ORDER BY node)
		FROM raft.members, raft_barrier('1s')};

	$self->set_names(grep { $_ ne 'w' } @names);
	foreach my $dbname (qw(postgres second))
	{
		foreach my $name ($self->names)
		{
			$self->wait_until("$wanted in $dbname of $name",
				sub { ($self->value($name, $query, dbname => $dbname) // '') eq $wanted })
			  or return 0;
		}
	}
	return $self->wait_until('one leader of all groups', sub { is_settled($self, $self->names) });
}

# The leader at the end of the last settle().
sub leader { my ($self) = @_; return $self->{leader}; }

# Makes this server the leader of all groups, and returns leader().
sub lead
{
	my ($self, $name) = @_;

	$self->in_database(postgres => sub { $self->make_leader($name) });
	$self->settle;
	return $self->leader;
}

# Tries to commit a row in a database of this server.  Returns the database's id if that succeeds.
sub write_row
{
	my ($self, $name, $database) = @_;

	return $self->value(
		$name, q{SET raft_pg.wait_timeout = '2s'; CREATE TABLE IF NOT EXISTS item (id bigint);
		INSERT INTO item VALUES (raft.database_id(current_database())) RETURNING id},
		dbname => $database);
}

# Returns the number of those rows on a server that has caught up.
sub rows
{
	my ($self, $name, $database) = @_;

	# raft_pg.linearizable_reads would wait only after the parser has looked for the table.
	return $self->value(
		$name,
		'DO $$BEGIN PERFORM raft_barrier(); END$$; SELECT count(*) FROM item',
		dbname => $database);
}

# Removes a member, and lets its emptied server join the main group as a witness.
sub make_witness
{
	my ($self, $name) = @_;
	my @others = $self->others($name);
	local $self->{database} = 'postgres';

	$self->empty($name);
	$self->on_leader("SELECT raft_remove_node('$name')",             @others);
	$self->on_leader('GRANT EXECUTE ON FUNCTION raft.admit TO raft', @others);
	$self->configure([$name], node => '');
	$self->start_again($name);
	$self->execute(
		$name,
		q{CREATE EXTENSION raft_pg;
		CREATE ROLE raft LOGIN REPLICATION BYPASSRLS PASSWORD 'it''s secret' IN ROLE pg_read_all_data}
	);
	$self->execute($name,
		"SELECT raft_join('$name', kind => 'witness', join_to => 'host=127.0.0.1 dbname=postgres user=raft port="
		  . $self->node($others[0])->port
		  . "')");
	$self->configure([$name], node => $name);
	return $self->on_leader("SELECT raft_alter_node('$name', kind => 'witness')", @others);
}

1;
