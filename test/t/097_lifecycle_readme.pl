# "Three servers and a failover" of README.md, as printed, on servers as Debian's package leaves them.
# They are restarted at the same time, and none logs anything alarming until one is killed.
#
# Not the README's set-up, because it follows the README's own text, on servers that have nothing
# else.

use strict;
use warnings;

use POSIX ();
use PostgreSQL::Test::Utils;
use RaftDebian;
use Test::More;

my @names      = qw(a b c);
my $tour       = readme('Three servers and a failover');
my %files      = $tour =~ m{`(/etc/\S+)`:\n\n```\w+\n(.*?)^```}msg;
my ($commands) = $tour =~ /^```sh\n(.*?)^```/ms;
my ($before, $after) = $tour =~ /^```\n(\$ .*?)^```/msg;
my $exports = join '', $before =~ /^\$ (export .*\n)/mg;

# Runs commands on all machines at the same time, and returns true if they succeed.
sub everywhere
{
	my ($code) = @_;
	my @children = map {
		(fork // die "fork: $!")
		  || POSIX::_exit(eval { shell($_, $code); 0 } // warn $@)
	} @names;

	return !grep { waitpid($_, 0) && $? != 0 } @children;
}

# Types the statements of a transcript into its psql, and compares all of the output.
sub type_in
{
	my ($psql, $steps) = $_[0] =~ /^\$ (psql.*?)\n(.*)/ms;

	foreach my $step (split /^(?==# )/m, $steps)
	{
		my ($statement, $answer) = $step =~ /^=# (.*?)\n(.*)/s;

		is( shell('c', "$exports$psql", $statement) =~ s/ +$//mgr =~ s/\s+\z//r,
			$answer =~ s/\s+\z//r,
			"the output of $statement is as printed");
	}
	return;
}

# Makes a server the leader, as it happens to be in the README.
sub lead
{
	my ($name, $database) = @_;
	my $transfer = "SELECT raft_transfer_leadership('$name') WHERE raft_leader() <> '$name'";

	return eventually(
		sub { shell('c', "${exports}psql -At $database", "SHOW raft_pg.node; $transfer") },
		qr/^$name$/m, "the client finds $name as the leader of $database");
}

unlike($tour, qr/\d+.main/, 'the steps name no version, because each Debian has another one');
ok(everywhere('pg_createcluster 15 main --start'), 'each machine has an empty server');
foreach my $name (@names)
{
	append_to_file(glob(localize($name, $_)), localize($name, $files{$_})) foreach keys %files;
}
ok(everywhere($commands), 'the commands for each server succeed');
RaftDebian::forms_group();
becomes('a', 'SHOW transaction_read_only', qr/off/, 'the first server leads first');
is(shell('c', join '', $before =~ /^\$ (.*\n)/mg), '',
	'the client logs in, and creates a database');
becomes('a', q{SELECT count(*) FROM raft.members WHERE kind = 'voter' AND change IS NULL},
	qr/^3$/, 'all servers vote in the new database', 'app');
type_in($before);
is(alarms($_), '', "the first start and CREATE DATABASE log nothing alarming on $_") foreach @names;

shell('c', "${exports}createdb brief; dropdb brief");
foreach my $name (@names)
{
	becomes($name, q{SELECT count(*) FROM pg_database WHERE datname = 'brief'},
		qr/^0$/, "$name drops a database");
}

# On a busy machine, a server may still be joining when another one has finished its drop: see test/excuses.
my $too_late = qr/^.*database (?:"brief"|\d+) does not exist.*\n/m;
is(alarms($_) =~ s/$too_late//gr, '', "DROP DATABASE logs nothing alarming on $_") foreach @names;

shell('a', 'kill -9 $(head -1 /var/lib/postgresql/15/main/postmaster.pid)');
unlink localize('a', '/var/lib/postgresql/15/main/postmaster.pid');
lead('b', $_) foreach qw(postgres app);
type_in($after);
eventually(
	sub { alarms('b') },
	qr/could not open stream to Raft node "a"/,
	'a dead member is logged');

done_testing();
