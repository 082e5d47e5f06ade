
=pod

=head1 NAME

RaftDisk - servers whose disk can be made to hang, or to fill up

=head1 SYNOPSIS

  my $disk = RaftDisk->new($cluster);
  $disk->start_servers;
  $disk->stop('a');
  $disk->wait_stuck('a');
  $disk->go_on('a');
  $disk->fill('a');

=head1 DESCRIPTION

Processes that flush WAL wait while the disk hangs.  While it is full, files of tables cannot grow.
See disk.c.

=cut

package RaftDisk;

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftPreload;

sub new
{
	my ($class, $cluster) = @_;
	return bless { cluster => $cluster, preload => RaftPreload::compile('disk') }, $class;
}

# Calls the cluster's start(), or another method that starts its servers, and returns the result.
sub start
{
	my ($self, $method) = (@_, 'start');

	$self->go_on($_) foreach $self->{cluster}->names;
	return $self->run(sub { $self->{cluster}->$method });
}

sub start_servers { my ($self) = @_; return $self->start('start_servers'); }

# Calls a function, and returns its result.  Servers that are started meanwhile have such a disk.
sub run
{
	my ($self, $code) = @_;

	local $ENV{LD_PRELOAD} = join ':', $self->{preload}, $ENV{LD_PRELOAD} // ();
	return $code->();
}

sub path
{
	my ($self, $name) = @_;
	return $self->{cluster}->node($name)->data_dir . '/disk';
}

# Servers map the file.  So it must appear with its full size, and is then written in place.
sub set
{
	my ($self, $name, $state) = @_;
	my $path = $self->path($name);

	if (!-e $path)
	{
		PostgreSQL::Test::Utils::append_to_file("$path.new", pack('ll', 0, 0));
		rename "$path.new", $path or die "$path: $!";
	}
	open my $file, '+<', $path or die "$path: $!";
	syswrite $file, pack('l', $state);
	close $file;
	return;
}

sub stop  { my ($self, $name) = @_; return $self->set($name, 1); }
sub fill  { my ($self, $name) = @_; return $self->set($name, 2); }
sub go_on { my ($self, $name) = @_; return $self->set($name, 0); }

# Lets the files of the cluster's database grow by this many kilobytes, and by what they give up.
sub leave_room
{
	my ($self, $name, $kilobytes) = @_;
	my $cluster = $self->{cluster};
	my $oid =
	  $cluster->value($name, 'SELECT oid FROM pg_database WHERE datname = current_database()');
	my $bytes = 0;

	$bytes += -s $_ || 0 foreach glob $cluster->node($name)->data_dir . "/base/$oid/*";
	return $self->set($name, int($bytes / 1024) + $kilobytes);
}

# Makes the disk report that this many megabytes are free.
sub leave_free { my ($self, $name, $megabytes) = @_; return $self->set($name, -$megabytes); }

# Calls a function, during which all servers take long to learn how much is free.  Returns its result.
sub with_slow_statvfs
{
	my ($self, $code) = @_;
	my @files =
	  map { $self->{cluster}->node($_)->data_dir . '/slow_statvfs' } $self->{cluster}->names;

	PostgreSQL::Test::Utils::append_to_file($_, '') foreach @files;
	my $result = $code->();

	unlink @files;
	return $result;
}

# Returns the megabytes of a server's WAL and databases.
sub used
{
	my ($self, $name) = @_;
	my $directory = $self->{cluster}->node($name)->data_dir;
	my $bytes     = 0;

	$bytes += -s $_ || 0 foreach glob "$directory/base/*/* $directory/pg_wal/0*";
	return int($bytes / 1024 / 1024);
}

# Makes the disk report what these files leave of so many megabytes.  They can still grow beyond that.
sub resize
{
	my ($self, $name, $megabytes) = @_;
	return $self->set($name, -1_000_000 - $megabytes);
}

# Like resize(), but from now on the server PANICs if its WAL needs a segment that does not fit.
sub limit
{
	my ($self, $name, $megabytes) = @_;

	PostgreSQL::Test::Utils::append_to_file($self->{cluster}->node($name)->data_dir . '/strict',
		'');
	return $self->resize($name, $megabytes);
}

# Waits until a process is waiting for the disk.
sub wait_stuck
{
	my ($self, $name) = @_;
	return $self->{cluster}->wait_until("a process to wait for the disk of $name",
		sub { (unpack 'll', PostgreSQL::Test::Utils::slurp_file($self->path($name)))[1] > 0 });
}

1;
