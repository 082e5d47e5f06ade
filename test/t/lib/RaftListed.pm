
=pod

=head1 NAME

RaftListed - a RaftCluster whose nodes start from settings

=head1 SYNOPSIS

  my $cluster = RaftListed->new(spares => ['d']);
  $cluster->start_servers;
  $cluster->wait_members(qw(a b c));
  $cluster->empty('b');
  $cluster->start_again('b');

=head1 DESCRIPTION

The servers begin as initdb leaves them.  Their database is "app", and the members connect over TCP,
as the role raft with a password.  The settings for that are kept outside the data directories.
With the option C<trust>, the servers do not ask for the password.

=cut

package RaftListed;

use strict;
use warnings;

use parent 'RaftCluster';
use Digest::SHA  qw(hmac_sha256 sha256);
use File::Spec   ();
use MIME::Base64 qw(encode_base64);
use PostgreSQL::Test::Utils;
use RaftDirectory;

my %presets = (
	%RaftCluster::presets,
	'fsync'                      => 'off',
	'log_min_messages'           => 'warning',
	'raft_pg.databases'          => 'app',
	'raft_pg.election_timeout'   => '1s',
	'raft_pg.heartbeat_interval' => '200ms',
	'raft_pg.max_log_size'       => '2MB');

my $password = "it's secret";
my $outside  = File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir());

$ENV{PGPASSFILE} = "$outside/pgpass";
write_password_file();
append_to_file("$outside/deviations", '');

# Writes the password file of all servers, by default with the right password and mode.
sub write_password_file
{
	my %options = (password => $password, mode => 0600, @_);

	append_to_file("$outside/new", "*:*:*:raft:$options{password}\n");
	chmod $options{mode}, "$outside/new";
	rename "$outside/new", $ENV{PGPASSFILE} or die "rename: $!";
	return;
}

# Stores the members' password as with scram_iterations = 1, which PostgreSQL 15 is missing (RFC 5802, section 3).
# With 4096 iterations, their logins take a sixth of a short script's processor time.
sub hash_password_once
{
	my ($self) = @_;
	my $salted = hmac_sha256("salt\0\0\0\1", $password);
	my @keys   = (sha256(hmac_sha256('Client Key', $salted)), hmac_sha256('Server Key', $salted));

	return $self->define(sprintf q{ALTER ROLE raft PASSWORD 'SCRAM-SHA-256$1:%s$%s:%s'},
		map { encode_base64($_, '') } 'salt', @keys);
}

sub new
{
	my ($class, %options) = @_;
	my $self = $class->SUPER::new(
		presets => \%presets,
		%options,
		settings => { listen_addresses => '127.0.0.1', %{ $options{settings} // {} } });
	my $method = $options{trust} ? 'trust' : 'scram-sha-256';

	$self->{database} = 'app';
	foreach my $name (keys %{ $self->{nodes} })
	{
		my $node = $self->node($name);
		my $data = $node->data_dir;

		$node->append_conf('postgresql.conf', "include '$outside/" . $node->name . ".conf'");
		$node->append_conf('postgresql.conf', "include '$outside/deviations'");
		unlink "$data/pg_hba.conf";

		# RaftProxy forwards to the Unix socket
		$node->append_conf('pg_hba.conf', "local all raft $method") if $self->proxy;
		$node->append_conf('pg_hba.conf',
			"local all,replication all trust\nhost all raft 127.0.0.0/8 $method");
		$self->configure([$name], node => $name, members => $self->list($self->names));
		RaftDirectory::copy($data, "$data.empty");
	}
	return $self;
}

# The value of raft_pg.members for these servers.
sub list
{
	my ($self, @names) = @_;
	return join ', ',
	  map { "$_=127.0.0.1:" . ($self->proxy ? $self->proxy->port($_) : $self->node($_)->port) }
	  @names;
}

# Changes settings of raft_pg on these servers, and reloads those that run.
sub configure
{
	my ($self, $names, %settings) = @_;

	foreach my $name (@$names)
	{
		append_to_file("$outside/" . $self->node($name)->name . '.conf',
			join '', map { "raft_pg.$_ = '$settings{$_}'\n" } keys %settings);
		$self->node($name)->reload if $self->node($name)->{_pid};
	}
	return;
}

# Gives all servers these settings of raft_pg, and takes those of the last call back.
sub deviate
{
	my ($self, %settings) = @_;

	append_to_file("$outside/new", join '',
		map { "raft_pg.$_ = '$settings{$_}'\n" } keys %settings);
	rename "$outside/new", "$outside/deviations" or die "rename: $!";
	kill 'HUP', map { $_->{_pid} // () } values %{ $self->{nodes} };
	return;
}

# Ends those of these servers that run, as a power failure does.
sub halt
{
	my ($self, @names) = @_;
	$_->stop('immediate') foreach grep { $_->{_pid} } map { $self->node($_) } @names;
	return;
}

# Halts these servers, and sets their disks back to what initdb has left.
sub empty
{
	my ($self, @names) = @_;

	$self->halt(@names);
	RaftDirectory::set_back($_, $_->data_dir . '.empty') foreach map { $self->node($_) } @names;
	return;
}

# The id of this node in its group; 0 if it has none.
sub id
{
	my ($self, $name) = @_;
	return $self->value($name, 'SELECT node_id FROM raft.node') // 0;
}

# Waits until exactly these nodes are voters with their present ids, and have caught up.
sub wait_members
{
	my ($self, @names) = @_;
	my $query = q{SELECT string_agg(concat(node, node_id, change, nullif(kind, 'voter')), ' '
		ORDER BY node) FROM raft.members};

	$self->set_names(@names);
	return $self->wait_until(
		"the members @names",
		sub {
			my $expected = join ' ', map { $_ . $self->id($_) } $self->names;
			return !grep { ($self->value($_, $query) // '') ne $expected } @names;
		})
	  && $self->wait_leader
	  && $self->catch_up;
}

# Waits until this node says that it has no node, and waits for this reason.  Gives up if it gets one.
sub waits
{
	my ($self, $name, $reason) = @_;
	my $state;

	$self->wait_until(
		"$name to wait: $reason",
		sub { $state = $self->state($name); $state->{node} || ($state->{reason} // '') =~ $reason }
	);
	return !$state->{node} && ($state->{reason} // '') =~ $reason;
}

1;
