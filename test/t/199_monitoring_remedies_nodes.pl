# The findings of raft_check() about leaders and nodes that do not work are planted, and their remedies are
# followed to the letter.  See RaftPlants.

use strict;
use warnings;

use Errno qw(ENOSPC);
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDirectory;
use RaftInjection;
use RaftPlants qw(sql stop start_empty $founds $revives);
use RaftPreload;
use Test::More;

# Neither a repair nor the end of a blocker may take a finding away before its remedy does.
my $cluster = RaftDatabases->new(
	proxy    => 1,
	settings => {
		'allow_in_place_tablespaces' => 'on',
		'raft_pg.max_apply_delay'    => -1,
		'raft_pg.repair_delay'       => -1 });
my @all = $cluster->names;
my ($injection, $session, $mount);

sub file { return $cluster->node($_[0])->data_dir . "/$_[1]"; }

# Gives all servers these settings of raft_pg until the next call, and waits until they have one of them.
sub deviate
{
	my ($setting, $value) = @_;

	$cluster->deviate($setting => $value);
	$cluster->wait_for($_, "SELECT current_setting('raft_pg.$setting') = '$value'") foreach @all;
	return;
}

# The table "stored" is on a disk of its own, which can fill up.
sub add_disk
{
	sql($_, postgres => 'SET raft_pg.local_writes = on', q{CREATE TABLESPACE fast LOCATION ''})
	  foreach @_;
	return;
}
sub fill_disk { return append_to_file(file($_[0], 'trouble'), ENOSPC . " pg_tblspc\n"); }
sub free_disk { return unlink file($_[0], 'trouble'); }

sub with_disk
{
	add_disk(@all);
	return $cluster->define('CREATE TABLE stored (id int) TABLESPACE fast');
}

# Empties a server.  An invalid list keeps it from joining until its tablespace has lost its disk.
sub replace_without_disk
{
	my ($name) = @_;
	my $node = $cluster->node($name);

	start_empty($name, sub { $node->append_conf('postgresql.auto.conf', q{raft_pg.members = 'b=x'}) });
	add_disk($name);
	$mount = RaftDirectory::unmount_tablespace($node);
	sql($name, postgres => 'ALTER SYSTEM RESET raft_pg.members');
	return $node->reload;
}

sub without_disk
{
	$cluster->define('DROP TABLE stored');
	sql($_, postgres => 'SET raft_pg.local_writes = on', 'DROP TABLESPACE fast') foreach @all;
	return;
}

sub heal
{
	$cluster->proxy->heal_all;
	return $cluster->node($_[0]{node})->reload;
}

sub alter_members
{
	my ($statement) = $_[0]{remedy} =~ /: (SELECT .*)/;
	return sql(a => postgres => $statement);
}

sub hold_copy
{
	$injection = RaftInjection->new($cluster, $_[0]);
	return $injection->set('snapshot_rows', 'wait');
}

my $each_member = join '; ', map { "$_ member options raft_pg.member_options" } @all;

my @plants = (
	{   problem => 'no leader',
		plant   => sub { stop(qw(b c)) },
		shows   => 'no leader; b unreachable; c unreachable',
		never   => $founds,
		remedy  =>
		  'Unless the group was recovered without them, bring back a majority of the voters, with their data; the other findings say who is missing. Only if they are lost for good, follow the page.',
		follow => sub { $cluster->start_again('b') },
		clean  => sub { $cluster->start_again('c') } },
	{   problem => 'election',
		case    => 'it ends',
		plant   =>
		  sub { deviate(election_timeout => '10min'); stop(@all); $cluster->start_again(@all) },
		shows  => 'election',
		never  => $revives,
		remedy => 'Wait for the election. If it does not end, follow the other findings.',
		follow => sub { $cluster->deviate } },    # instead of waiting for ten minutes
	{   problem => 'election',
		case    => 'it does not end',
		plant   => sub { deviate(election_timeout => '10min'); $cluster->pause('a') },
		shows   => 'election; a unreachable',
		never   => $founds,
		follow  => sub { $cluster->resume('a') },
		clean   => sub { $cluster->deviate } },
	{   problem => 'no leader',
		case    => 'two servers are emptied, and do not have a setting yet',
		plant   => sub {
			sql(a => postgres => q{SELECT raft_alter_system('work_mem', '5MB')});
			$cluster->wait_for(a => q{SELECT current_setting('work_mem') = '5MB'});
			stop(qw(b c));
			start_empty($_) foreach qw(b c);
			$cluster->wait_for(
				a => q{SELECT count(*) = 2 FROM raft_cluster WHERE reason ~ 'the group exists'});
		},
		shows  => { a => 'no leader; postgres b waiting; postgres c waiting' },
		follow => sub { sql(a => postgres => 'SELECT raft_recover(accept_loss => true)') } },
	{   problem => 'waiting',
		plant   => sub {
			$cluster->configure(['c'], node => '');
			start_empty('c');
			sql(c => postgres => 'CREATE EXTENSION raft_pg', 'CREATE ROLE early');
			$cluster->configure(['c'], node => 'c');
		},
		shows  => { a => 'postgres c waiting', c => 'postgres waiting' },
		never  => $founds,
		remedy =>
		  'Wait: the server joins by itself. If this lasts, remove the obstacle that raft_check() on that server names, and reload it.',
		follow => sub {
			my ($role) = RaftPlants::findings($_[0]{node})->[0]{detail} =~ /it has role (".*")/;
			sql($_[0]{node}, postgres => "DROP ROLE $role", 'SELECT pg_reload_conf()');
		}
	},
	{   problem => 'copying',
		case    => 'a server is being filled',
		plant   => sub {
			start_empty('c', sub { hold_copy('c') });
			$injection->wait_reached('snapshot_rows');
		},
		shows  => qr/^\w+ c copying$/,
		never  => $revives,
		remedy => 'Wait, and stop no server meanwhile. raft_cluster shows the progress.',
		follow => sub { $injection->clear('snapshot_rows') } },
	{   problem => 'copying',
		case    => 'a node is being repaired while another server is away',
		plant   => sub {
			hold_copy('b');
			($session = $cluster->client('b'))->send_query('SELECT raft_repair()');
			$injection->wait_reached('snapshot_rows');
			stop('c');
		},
		shows  => 'c unreachable; app b copying',
		never  => $founds,
		follow => sub { $injection->clear('snapshot_rows'); $session->answer },
		clean  => sub { $cluster->start_again('c') } },
	{   problem => 'failed snapshot',
		plant   => sub { with_disk(); replace_without_disk('c') },
		shows   => 'app c failed snapshot',
		detail  => qr/pg_tblspc/,
		never   => $founds,
		remedy  => 'Remove the cause that the detail names. The node tries again by itself.',
		follow  => sub { $mount->() },
		clean   => sub { $cluster->settle; $cluster->catch_up; without_disk() } },
	{   problem => 'too few voters',
		plant   => sub {
			stop('c');
			sql(a => postgres => q{SELECT raft_remove_node('c')});
			$cluster->configure(\@all, members => $cluster->list(qw(a b)));
		},
		shows  => 'postgres too few voters',
		never  => $revives,
		remedy => 'Add empty servers until three vote. One of them can be a witness.',
		follow =>
		  sub { $cluster->configure(\@all, members => $cluster->list(@all)); start_empty('c') } },
	{   problem => 'member options',
		case    => 'all members run',
		plant   => sub { deviate(member_options => 'user=raft keepalives_count=7') },
		shows   => $each_member,
		detail  => qr/keepalives_count/,
		never   => $revives,
		remedy  =>
		  q{On the leader, in the main database: SELECT raft_alter_node(node, current_setting('raft_pg.member_options')) FROM raft.members},
		follow => \&alter_members },
	{   problem => 'member options',
		case    => 'a member is away',
		plant   => sub { deviate(member_options => 'user=raft keepalives_count=8'); stop('c') },
		shows   => "c unreachable; $each_member",
		never   => $founds,
		follow  => sub {
			ok(!eval { alter_members(@_); 1 },
				'the remedy for "member options" fails while a member is away');
			$cluster->start_again('c');
			RaftPlants::wait_no_error();
			alter_members(@_);
		},
		clean => sub { $cluster->deviate } },
	{   problem => 'cut off',
		plant   => sub { $cluster->proxy->reset(['b'], ['a']) },
		shows   => { c => qr/b cut off/ },
		never   => $founds,
		remedy  =>
		  'Wait for a few seconds. If this lasts, let that server and the leader connect to each other; pg_stat_raft_replication on both has the errors.',
		follow => sub { $cluster->proxy->heal_all } },
	{   problem => 'missing link',
		plant   => sub { $cluster->proxy->command('reset', 'b', 'c') },
		shows   => { a => 'b missing link c' },
		remedy  =>
		  'Wait for a few seconds. If this lasts, remove the cause that the detail names, and reload that server.',
		follow => \&heal },
	{   problem => 'not running',
		plant   => sub { sql(b => app => 'SELECT raft_stop()') },
		shows   => 'app b not running',
		remedy  => 'Call raft_start() in that database on that server.',
		follow  => sub { sql($_[0]{node}, $_[0]{database}, 'SELECT raft_start()') } },
	{   problem => 'unavailable',
		plant   => sub { with_disk(); fill_disk('b') },
		shows   => 'app b unavailable',
		detail  => qr/No space left on device/,
		remedy  => 'Remove the cause that the detail names. The node recovers by itself.',
		follow  => sub { free_disk($_[0]{node}) },
		clean   => \&without_disk },
	{   problem => 'stuck',
		case    => 'a disk is full',
		plant   =>
		  sub { with_disk(); fill_disk('b'); sql(a => app => 'INSERT INTO stored VALUES (1)') },
		shows  => 'app b stuck',
		detail => qr/No space left on device/,
		remedy =>
		  'Remove the cause that the detail names, such as a full disk. If there is none to remove, call raft_repair() in that database on that server.',
		follow => sub { free_disk($_[0]{node}) },
		clean  => \&without_disk },
	{   problem => 'stuck',
		case    => 'a row is missing',
		plant   => sub {
			$cluster->define('CREATE TABLE item AS SELECT 1 AS id');
			$cluster->locally(b => 'DELETE FROM item');
			sql(a => app => 'UPDATE item SET id = 2');
		},
		shows  => 'app b stuck',
		follow => sub { sql($_[0]{node}, $_[0]{database}, 'SELECT raft_repair()') } },
	{   problem => 'lag',
		plant   => sub {
			$cluster->define('CREATE TABLE report (id int)');
			($session = $cluster->client('b'))->run('BEGIN', 'TABLE report');
			sql(a => app => 'ALTER TABLE report ADD note text');
		},
		shows  => 'app b lag',
		detail => qr/lock on .*report.*process \d+/,
		remedy =>
		  q{Wait while the lag shrinks. If the detail names a lock, end the transaction that holds it. Otherwise look at that server's disk and network.},
		follow => sub {
			sql($_[0]{node}, postgres => "SELECT pg_terminate_backend($_)")
			  foreach $_[0]{detail} =~ /process (\d+)/g;
		}
	},);

$ENV{LD_PRELOAD} = join ':', RaftPreload::compile('trouble'), $ENV{LD_PRELOAD} // ();
$cluster->start;
RaftPlants::prove($cluster, @plants);

done_testing();
