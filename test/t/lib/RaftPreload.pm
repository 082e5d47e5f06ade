
=pod

=head1 NAME

RaftPreload - compiles a library that servers are to load, before the C library or as an extension

=head1 SYNOPSIS

  local $ENV{LD_PRELOAD} = RaftPreload::compile('socket');
  $cluster->start_servers;

=cut

package RaftPreload;

use strict;
use warnings;

use File::Basename qw(basename dirname);
use PostgreSQL::Test::Utils;
use Test::More;

# The library's path.  Its source is relative to this file; options: of the compiler.
sub compile
{
	my ($name, @options) = @_;
	my $library = PostgreSQL::Test::Utils::tempdir() . '/' . basename($name) . '.so';

	system('cc', '-Wall', '-Werror', '-shared', '-fPIC', '-pthread', @options, '-o', $library,
		dirname(__FILE__) . "/$name.c", '-ldl') == 0
	  or BAIL_OUT("could not compile $name.c");
	return $library;
}

# Compiles a loadable module of PostgreSQL, with the server's headers; returns its path.
sub compile_module
{
	my ($name) = @_;

	chomp(my $headers = `pg_config --includedir-server`);
	return compile($name, '-isystem', $headers);
}

1;
