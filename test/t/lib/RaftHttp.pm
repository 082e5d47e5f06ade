
=pod

=head1 NAME

RaftHttp - asks the servers of a cluster over HTTP

=head1 SYNOPSIS

  my $http = RaftHttp->new($cluster);    # before the servers start
  $cluster->start;
  $http->passes_become($leader, '/primary /leader ...', 'the leader is the primary');
  my $members = $http->json($leader, '/cluster')->{members};

=cut

package RaftHttp;

use strict;
use warnings;

use HTTP::Tiny;
use JSON::XS ();
use PostgreSQL::Test::Cluster;
use Test::More ();

# One path for each kind of health check.
our @checks = qw(primary leader replica read-only readiness health liveness);

# Gives each server a port for HTTP.  A server of a RaftListed keeps that if it is emptied.
sub new
{
	my ($class, $cluster) = @_;
	my $self = bless { cluster => $cluster }, $class;

	foreach my $name (sort keys %{ $cluster->{nodes} })
	{
		my $address = '127.0.0.1:' . ($self->{ports}{$name} = PostgreSQL::Test::Cluster::get_free_port());

		if ($cluster->isa('RaftListed')) { $cluster->configure([$name], http_listen => $address); }
		else { $cluster->node($name)->append_conf('postgresql.conf', "raft_pg.http_listen = '$address'"); }
	}
	return $self;
}

sub port { my ($self, $name) = @_; return $self->{ports}{$name}; }

# Returns the response of HTTP::Tiny, whose status is 599 if there was none.  Options: method, timeout.
sub request
{
	my ($self, $name, $path, %options) = @_;

	return HTTP::Tiny->new(timeout => $options{timeout} // 30, no_proxy => '127.0.0.1')
	  ->request($options{method} // 'GET', "http://127.0.0.1:$self->{ports}{$name}$path");
}

sub status { my ($self, @request) = @_; return $self->request(@request)->{status}; }

# Returns the decoded body, or undef unless the status is 200.  Dies unless it is valid JSON in UTF-8.
sub json
{
	my ($self, @request) = @_;
	my $response = $self->request(@request);

	return $response->{status} == 200 ? JSON::XS::decode_json($response->{content}) : undef;
}

# Returns the checks that a server passes, and those that give neither 200 nor 503 with their status.
sub passes
{
	my ($self, $name) = @_;

	return join ' ', map {
		my $status = $self->status($name, "/$_");
		$status == 200 ? $_ : $status == 503 ? () : "$_:$status"
	} @checks;
}

# Returns the samples of /metrics that match a pattern, sorted, in one line.
sub samples
{
	my ($self, $name, $pattern) = @_;

	return join ' ', sort grep { /^\w/ && /$pattern/ } split /\n/, $self->request($name, '/metrics')->{content};
}

# A test: the function comes to return this text, or one that matches this pattern.
sub becomes
{
	my ($self, $function, $expected, $name) = @_;
	my $found;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$self->{cluster}
	  ->wait_until($name, sub { $found = $function->() // ''; ref $expected ? $found =~ $expected : $found eq $expected });
	return ref $expected ? Test::More::like($found, $expected, $name) : Test::More::is($found, $expected, $name);
}

# A test: the server comes to pass exactly these checks.
sub passes_become
{
	my ($self, $server, $expected, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $self->becomes(sub { $self->passes($server) }, $expected, $name);
}

1;
