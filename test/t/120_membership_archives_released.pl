# A group of the last release whose servers share an archive_command can be updated, and the new
# library knows the commands of members that still run the old one.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftDatabases;
use RaftShorthand qw(run error);
use Test::More;

plan skip_all => 'the last release needs a clone with the whole history' if !$ENV{RELEASED_BIN};

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => { archive_mode => 'on', archive_command => 'test  -f  %p' });
my $shared = q{SELECT string_agg(node, ' ' ORDER BY node) FROM raft_check()
	WHERE problem = 'shared archive'};

sub start_updated
{
	my ($name) = @_;

	$cluster->node($name)->stop('fast');
	$cluster->node($name)->{_install_path} = undef;
	return $cluster->node($name)->start;
}

$cluster->node($_)->{_install_path} = dirname($ENV{RELEASED_BIN}) foreach $cluster->names;
$cluster->start;
start_updated('b');
$cluster->settle;
is($cluster->outcome($cluster->leader, 'CREATE DATABASE app'),
	'ok', 'an updated member that shares its archive gets new databases');
$cluster->becomes([qw(a b)], $shared, 'a b c', 'both libraries report all who share the archive');
like(
	error('b', q{ALTER SYSTEM SET archive_command = 'test -f %p'}),
	qr/^55000 node "a" has the same/,
	'ALTER SYSTEM knows the command of a member that runs the old library');
is(error('b', q{ALTER SYSTEM SET archive_command = 'test -f %p # node b'}),
	'', 'an updated member can get a command of its own');
run('b', 'SELECT pg_reload_conf()');

$cluster->empty('c');
start_updated('c');
ok($cluster->waits('c', qr/node "a" has the same "archive_command"/),
	'a new server does not join beside such a member');
run('c', q{ALTER SYSTEM SET archive_command = 'test -f %p # node c'; SELECT pg_reload_conf()});
ok($cluster->wait_members(qw(a b c)), 'it joins with a command of its own');

done_testing();
