# No server gets the archive_command of another member: not when the group forms, when it joins, or
# by ALTER SYSTEM.  Members that have equal commands all the same keep working.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftShorthand qw(run error log_of configure);
use Test::More;

my $directory = PostgreSQL::Test::Utils::tempdir();
my $command   = "cp %p $directory/%f";
my $cluster   = RaftDatabases->new(
	spares   => ['d'],
	database => 'postgres',
	settings => { archive_mode => 'on', archive_command => $command });

sub same_as { return qr/node "$_[0]" has the same "archive_command"/; }

sub alter
{
	my ($name, $value, @options) = @_;
	return error($name, "ALTER SYSTEM SET archive_command = '$value'", @options);
}

# --- a group forms ---

$cluster->node('b')->append_conf('postgresql.conf', "archive_command = ' cp  %p\t$directory/%f '");
$cluster->start_servers;
ok($cluster->waits($_, same_as('[abc]')), "$_ forms no group with servers that have its command")
  foreach $cluster->names;
like(log_of('b'), qr/HINT: .*local to each host.*"# node b"/,
	'the hint says how to mark a command');
run('a', "ALTER SYSTEM SET archive_command = '$command # node a'; SELECT pg_reload_conf()");
ok($cluster->waits('b', same_as('c')), 'commands that differ only in white space are the same');
configure(b => archive_command => "$command # node b");
ok($cluster->wait_members(qw(a b c)), 'the group forms once each command is marked');
$cluster->lead('a');
run('a', 'CREATE ROLE clerk LOGIN');
run('a', 'CREATE DATABASE app');
$cluster->settle;

# --- ALTER SYSTEM ---

like(alter('a', $command), same_as('c'), "the leader cannot take a follower's command");
like(alter('b', "$command  #node a"), same_as('a'),
	"a follower cannot take the leader's, respaced");
like(alter('b', $command, dbname => $_), qr/^55000 /, "a session in $_ is refused too")
  foreach qw(app template1);
like(error('a', "ALTER SYSTEM $_"), same_as('c'), "$_ cannot uncover another member's command")
  foreach 'RESET archive_command', 'RESET ALL', 'SET archive_command TO DEFAULT';
like(alter('a', $command, user => 'clerk'),
	qr/^42501 /, "a role without the privilege gets PostgreSQL's error");
is(alter('b', "$command # new"), '', 'a command that no other member has is accepted');
like(alter('c', "$command # new"), same_as('b'), 'a command counts before its server has reloaded');
is(join('', map { alter($_, 'true') } qw(a b c)), '',
	'a command that stores nothing can be shared');

# Both statements wait for the paused server, so neither has written its file when the other asks.
my @sessions = map { $cluster->client($_) } qw(a b);
$cluster->pause('c');
$_->send_query("ALTER SYSTEM SET archive_command = '$command # both'") foreach @sessions;
like(join('', map { RaftDatabases::describe($_->answer) } @sessions),
	qr/55000/, 'two servers cannot take a command at the same time');
is(alter('a', "$command # alone"), '', 'a member that does not answer prevents no change');
$cluster->resume('c');

# --- edited files ---

foreach my $name ($cluster->names)
{
	$cluster->node($name)->append_conf('postgresql.auto.conf', "archive_command = '$command'");
	$cluster->node($name)->restart;
}
$cluster->settle;
is($cluster->outcome($cluster->leader, 'CREATE DATABASE shop'),
	'ok', 'members that have the same command meet again, and create databases');
is($cluster->settle, 'app shop', 'each of them joins the group of a new database');
run('b', q{SELECT pg_create_restore_point('p'), pg_switch_wal()});
$cluster->becomes(
	'b', 'SELECT archived_count > 0 AND failed_count = 0 FROM pg_stat_archiver',
	't', 'their archivers keep working');
is(error('b', "ALTER SYSTEM $_"), '', "they can repeat $_")
  foreach "SET archive_command = '$command'", 'SET archive_mode = on';

# --- a server joins ---

run($_, "ALTER SYSTEM SET archive_command = '$command # node $_'; SELECT pg_reload_conf()")
  foreach qw(a c);
$cluster->lead('a');
$cluster->configure([qw(a b c d)], members => $cluster->list(qw(a b c d)));

# raft_alter_system() may turn it on after the server has joined.
$cluster->node('d')->append_conf('postgresql.conf', 'archive_mode = off');
$cluster->start_again('d');
ok($cluster->waits('d', same_as('b')),
	"a server with a follower's command does not join, although it does not archive yet");

my $joiner = $cluster->client('d');
my $join   = sprintf q{SELECT raft_join('d', 'host=127.0.0.1 port=%d dbname=postgres user=raft')},
  $cluster->node('a')->port;
like(RaftDatabases::describe($joiner->query($join)), same_as('b'), 'raft_join() is refused too');
$cluster->node('b')->stop;
like(RaftDatabases::describe($joiner->query($join)),
	same_as('b'), 'a repeated attempt does not get in while that member restarts');
$cluster->start_again('b');
is(run('a', 'SELECT count(*) FROM raft.members'), 3, 'the refusals have left no member behind');
$cluster->node('d')->append_conf('postgresql.conf', "archive_command = '$command # node d'");
$cluster->node('d')->reload;
ok($cluster->wait_members(qw(a b c d)), 'the server joins once it has a command of its own');

done_testing();
