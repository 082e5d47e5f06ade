
=pod

=head1 NAME

RaftDirectory - copies, replaces and restores the data directory of a stopped server

=cut

package RaftDirectory;

use strict;
use warnings;

use Fcntl ();
use Cwd   ();
use FindBin;
use File::Basename ();
use File::Find     ();
use File::Path     ();
use PostgreSQL::Test::Utils;
use Time::HiRes ();

# Copies a directory as an administrator would, preserving owners and times.
sub copy
{
	my ($from, $to) = @_;
	PostgreSQL::Test::Utils::system_or_bail('cp', '-a', $from, $to);
	return $to;
}

# Replaces a server's data directory with another one; returns the new name of the original.
sub replace
{
	my ($node, $by) = @_;
	my $kept = $node->data_dir . '.' . ++$RaftDirectory::kept;

	rename $node->data_dir, $kept or die "rename: $!";
	copy($by, $node->data_dir);
	chmod 0700, $node->data_dir;
	return $kept;
}

# Takes the directory of a running server's only tablespace away, as if its disk were not mounted.
# Returns a function that brings it back.
sub unmount_tablespace
{
	my ($node) = @_;
	my ($path) = glob $node->data_dir . '/pg_tblspc/*';
	my $away   = $node->data_dir . '.unmounted';

	File::Path::rmtree($away);
	rename $path, $away or die "rename: $!";
	return sub { rename $away, $path or die "rename: $!" };
}

# A test: stops a server, and replaces its data directory by what pg_upgrade makes.  The version
# changes only if the server is an "older" one.
sub upgrade
{
	my ($node) = @_;

	return Test::More::is(try_upgrade($node), '',
		"pg_upgrade works with a member's settings in both directories");
}

# The same, but returns '', or after a failure what pg_upgrade has logged.
sub try_upgrade
{
	my ($node)  = @_;
	my $new     = $node->data_dir . '.new';
	my $cwd     = Cwd::getcwd();
	my ($major) = (run_command([qw(initdb --version)]))[0] =~ /(\d+)/;

	# initdb of 18 enables checksums by default, but pg_upgrade cannot add them.
	my @checksums = $major >= 18 && $node->pg_version->major < 18 ? '--no-data-checksums' : ();
	{
		local $ENV{PATH} = "$FindBin::RealBin/../programs:$ENV{PATH}";
		system_or_bail(qw(initdb -A trust -N --no-locale -E UTF8 -D), $new, @checksums);
	}
	copy($node->data_dir . "/$_", $new) foreach qw(postgresql.conf pg_hba.conf);
	$node->stop;
	chdir PostgreSQL::Test::Utils::tempdir();
	my $is_done = run_log(
		[   'pg_upgrade', '--no-sync', '-d', $node->data_dir, '-D', $new, '-b',
			$node->config_data('--bindir'),
			'-s', $node->host, '-p', $node->port, '-P', $node->port ]);
	chdir $cwd;
	if (!$is_done)
	{
		my @logs = map { slurp_file($_) } glob "$new/pg_upgrade_output.d/*/log/*";

		system_or_bail('rm', '-r', $new);
		return "failed: @logs";
	}
	replace($node, $new);
	delete $node->{_install_path};
	return '';
}

# Moves the original directory back after replace().
sub put_back
{
	my ($node, $kept) = @_;

	File::Path::remove_tree($node->data_dir);
	rename $kept, $node->data_dir or die "rename: $!";
	return;
}

# Sets the contents of a directory back to an earlier state, as restoring a disk snapshot does.
# Existing files are overwritten, not replaced, so they keep their inodes.
sub set_back
{
	my ($node, $image) = @_;
	my $data = $node->data_dir;
	my %there;

	File::Find::find(
		{   no_chdir => 1,
			wanted   => sub {
				my $path = substr $File::Find::name, length $image;
				$there{$path} = 1;
				mkdir "$data$path" if -d $File::Find::name;
				overwrite($File::Find::name, "$data$path")
				  if -f _ && !is_unchanged("$data$path", $File::Find::name);
			}
		},
		$image);
	File::Find::finddepth(
		{   no_chdir => 1,
			wanted   => sub {
				return if $there{ substr $File::Find::name, length $data };
				-d $File::Find::name ? rmdir $File::Find::name : unlink $File::Find::name;
			}
		},
		$data);
	return;
}

# Restarts a member of a RaftCluster with another encoding.  Its node keeps running, but the others
# refuse its streams from then on.
sub change_encoding
{
	my ($cluster, $name) = @_;
	my $node = $cluster->node($name);

	$node->stop;
	PostgreSQL::Test::Utils::run_log(
		[ qw(postgres --single -c shared_preload_libraries= -D), $node->data_dir, 'template1' ],
		'<', \"UPDATE pg_database SET encoding = pg_char_to_encoding('LATIN1')\n")
	  or die 'could not change the encoding';
	$node->start;
	return;
}

# Has a file not been written since copy() made this copy of it?  Its time shows that only if it was
# old by then, because some file systems keep whole seconds.
sub is_unchanged
{
	my ($file, $copy)                     = @_;
	my ($size, $written)                  = (Time::HiRes::stat($file))[ 7, 9 ] or return 0;
	my ($old_size, $old_written, $copied) = (Time::HiRes::stat($copy))[ 7, 9, 10 ];

	return $size == $old_size && $written == $old_written && $written + 2 < $copied;
}

# Gives a file the contents of another one.  Long runs of zeros become holes.
sub overwrite
{
	my ($from, $to) = @_;
	my $zeros = "\0" x 65536;

	open my $in,  '<:raw', $from or die "$from: $!";
	open my $out, '>:raw', $to   or die "$to: $!";
	while (sysread($in, my $bytes, length $zeros) // die "$from: $!")
	{
		if ($bytes eq $zeros) { sysseek $out, length $bytes, Fcntl::SEEK_CUR or die "$to: $!" }
		else                  { syswrite($out, $bytes) == length $bytes or die "$to: $!" }
	}
	truncate $out, -s $from or die "$to: $!";
	close $out or die "$to: $!";
	return;
}

# Gives a node an installation of its own, of symbolic links; returns its two directories.  The
# server finds them relative to its real executable.
sub install
{
	my ($node) = @_;
	my $root   = PostgreSQL::Test::Utils::tempdir();
	my %path   = map { $_ => $node->config_data("--$_") } qw(bindir sharedir pkglibdir);

	foreach my $directory (values %path)
	{
		File::Path::make_path(File::Basename::dirname("$root$directory"));
		system_or_bail('cp', '-rs', $directory, "$root$directory");
	}
	foreach my $program (map { "$path{bindir}/$_" } qw(postgres pg_ctl))
	{
		unlink "$root$program";
		link($program, "$root$program") or copy($program, "$root$program");
	}
	symlink("$root$path{bindir}", "$root/bin") or die "$root: $!";
	$node->{_install_path} = $root;
	return { files => "$root$path{sharedir}/extension", libraries => "$root$path{pkglibdir}" };
}

1;
