
=pod

=head1 NAME

RaftDebian - three machines with Debian's tools, for the commands that the documentation prints

=head1 SYNOPSIS

  shell('a', 'sudo pg_createcluster 15 main --start');
  becomes('a', 'SELECT state FROM raft_state()', qr/running/, 'the node runs');
  is(alarms('a'), '', 'its log is calm');

=head1 DESCRIPTION

A RaftCluster trusts every client, and RaftManual starts, restarts and configures servers where a page
only says so in words.  So neither notices a missing step.  Here nothing happens but by a command.

A machine is a directory and a loopback address.  The commands run as the user of the tests, who stands
in for root and for "postgres", and use the tests' installation of PostgreSQL.  Without Debian's
postgresql-common, the script is skipped.

=cut

package RaftDebian;

use strict;
use warnings;

use Exporter   qw(import);
use File::Path qw(make_path);
use File::Spec ();
use FindBin;
use IPC::Run ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;
use Time::HiRes qw(sleep);

our @EXPORT = qw(alarms becomes eventually localize readme shell sql);

my ($root, $sockets, $port, $major);
my $user = getpwuid($<);

# Writes a program that runs one of Debian's on our installation, with these further options.
sub wrap
{
	my ($program, $options, $afterwards) = (@_, '', '');

	append_to_file("$root/bin/$program", <<~"END");
		#!/bin/sh -e
		perl -MPgCommon -e '\$PgCommon::binroot = "$root/lib/"; do "/usr/bin/$program"; die \$\@ if \$\@' -- $options "\$\@"
		$afterwards
		END
	chmod 0755, "$root/bin/$program";
	return;
}

# Gives a machine its defaults for new clusters.  They keep all files in its directory, and allow for
# a slow machine.
sub create_machine
{
	my ($name) = @_;

	make_path(map { "$root/$name/$_" } qw(etc/postgresql etc/pgbackrest));
	make_path("$sockets/$name");
	append_to_file("$root/$name/createcluster.conf", <<~"END");
		data_directory = '$root/$name/var/lib/postgresql/%v/%c'
		initdb_options = '--no-sync'
		listen_addresses = ''
		log_line_prefix = '%%m [%%p] %%q%%u\@%%d '
		raft_pg.connect_timeout = '60s'
		raft_pg.election_timeout = '4s'
		END
	return;
}

INIT
{
	if (!-x '/usr/bin/pg_createcluster')
	{
		Test::More->builder->skip('postgresql-common is not installed');
		done_testing();
		exit;
	}
	$root    = File::Spec->rel2abs("$PostgreSQL::Test::Utils::tmp_check/machines");
	$sockets = PostgreSQL::Test::Utils::tempdir_short();
	$port    = PostgreSQL::Test::Cluster::get_free_port();
	($major) = `pg_config --version` =~ /(\d+)/;
	make_path("$root/bin", "$root/lib/$major");
	symlink((run_command([qw(pg_config --bindir)]))[0], "$root/lib/$major/bin") or die $!;
	create_machine($_) foreach qw(a b c);
	wrap($_)           foreach qw(pg_ctlcluster pg_dropcluster);

	# The lines of pg_hba.conf for 127.0.0.1 would admit our other machines.  For --start,
	# pg_createcluster would call the system's pg_ctlcluster, so localize() replaces that option.
	wrap('pg_createcluster', '-p $PGPORT -s $PGHOST -l $HOME/log -o external_pid_file=$HOME/pid',
		<<~"END");
		cd \$PG_CLUSTER_CONF_ROOT/$major/main 2>/dev/null || exit 0
		sed -i /^host/d pg_hba.conf
		echo "HOME = '\$HOME'" >>environment
		echo "PATH = '\$PATH'" >>environment
		END
}

END
{
	local $?;
	run_log([ qw(pg_ctl stop -m immediate -D), $_ ])
	  foreach $root ? glob "$root/?/var/lib/postgresql/*/*" : ();
}

# Returns the section of README.md with this heading.
sub readme
{
	my ($title) = @_;
	return (slurp_file("$FindBin::RealBin/../../README.md") =~ /^## \Q$title\E\n(.*?)^## /ms)[0];
}

# Gives a text of the documentation the names, addresses and paths of one machine.  All connections
# to a loopback address come from 127.0.0.1.
sub localize
{
	my ($name, $text) = @_;
	my $number = 1 + index 'abc', $name;

	for ($text)
	{
		s/pg_createcluster (15 main)\K --start/; pg_ctlcluster $1 start/;
		s/\b15(?=.main)/$major/g;
		s/\bsudo (-u postgres )?//g;
		s/(ROLE |all +|PGUSER=)postgres\b/$1$user/g;
		s/~postgres/~/g;
		s/\bdb(?=[123]\b)/10.0.0./g;
		s{(?=/etc/|/var/lib/|/mnt/)}{$root/$name}g;
		s{pgbackrest \K}{--config=$root/$name/etc/pgbackrest/pgbackrest.conf }g;
		s/(raft_pg\.node[ =]+'|node-)a/$1$name/g;
		s/listen_addresses[ =]+'\K\*/10.0.0.$number /;    # the space makes pg_conftool quote it
		s{10\.0\.0\.\d/\d+}{127.0.0.1/32}g;
		s/\b\w=10\.0\.0\.\d\K/:$port/g;
		s/10\.0\.0\./127.0.1./g;
		s/PGCONNECT_TIMEOUT=\K\d+/$RaftCluster::patience/;
		s/pg_virtualenv\K/ -v $major/;
	}
	return $text;
}

# Runs commands in a shell of a machine, and returns what they print.  Dies if one fails.
sub shell
{
	my ($name, $commands, $input) = (@_, '');
	my $output;
	local %ENV = (
		PATH                 => "$root/bin:$ENV{PATH}",
		LANG                 => 'C.UTF-8',
		USER                 => $user,
		SHELL                => '/bin/bash',
		PGHOST               => "$sockets/$name",
		PGPORT               => $port,
		PGDATABASE           => 'postgres',
		PG_CLUSTER_CONF_ROOT => "$root/$name/etc/postgresql",
		map { $_ => "$root/$name" } qw(HOME TMPDIR PGSYSCONFDIR));

	IPC::Run::run([ qw(bash -e -o pipefail -c), 'cd; ' . localize($name, $commands) ],
		\$input, '>&', \$output)
	  or die "$commands failed on $name: $output";
	return $output;
}

# Executes SQL as the superuser of a machine, by default in database postgres.
sub sql
{
	my ($name, $sql, $database) = (@_, '');
	return shell($name, "psql -Atq -v ON_ERROR_STOP=1 $database", $sql);
}

# Tests that the result of a function, which may die meanwhile, comes to match a pattern.
sub eventually
{
	my ($function, $pattern, $test) = @_;
	my $deadline = time + $RaftCluster::patience;
	my $result;

	sleep 0.3 until ($result = eval { $function->() } // '') =~ $pattern || time > $deadline;
	return like($result, $pattern, $test)                                || die "gave up: $@";
}

# Does the same for the result of a query.
sub becomes
{
	my ($name, $sql, $pattern, $test, @database) = @_;
	return eventually(sub { sql($name, $sql, @database) }, $pattern, $test);
}

# Returns what a machine's server has logged since its last start.
sub server_log
{
	my ($name) = @_;
	return slurp_file("$root/$name/log") =~ s/.*LOG:  starting PostgreSQL//sr;
}

# Tests that all three servers log the forming of their group.  We must not ask them, because the first
# snapshot would terminate that session, and log it.
sub forms_group
{
	foreach my $name (qw(a b c))
	{
		eventually(sub { server_log($name) }, qr/group is formed/, "$name becomes a member");
	}
	return;
}

# Returns the lines of that log that would worry an administrator.  The detail of a wait for a server
# that is down may quote libpq.
sub alarms
{
	my ($name) = @_;
	my $log = server_log($name);

	# Autovacuum may be in a database that is dropped or replaced.  One server terminates it, too: see
	# CountOtherDBBackends().  A client that a snapshot terminates would still log a line of its own.
	$log =~ s/terminating the sessions of this database because its objects get the OIDs//g
	  if $log =~ s/FATAL:  terminating autovacuum process due to administrator command//g;
	return join '',
	  grep { /ERROR|FATAL|PANIC|WARNING|exit code|could not|fail|terminat|unexpected|may exist/ }
	  map { s/failed: Connection refused//gr } split /^/, $log;
}

1;
