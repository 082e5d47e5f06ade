# doc/tasks/pgbackrest.md, as printed: the nodes are backed up, the leader dies, rows are deleted by
# mistake, and the group is rebuilt as it was between the failover and the mistake.
#
# The long form archives and backs up every server at each step, with compression.

use strict;
use warnings;

use File::Path qw(remove_tree);
use FindBin;
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftManual;
use RaftShorthand qw(run);
use Test::More;

if (!RaftManual::pgbackrest_knows_server())
{
	Test::More->builder->skip('this pgBackRest does not know this version of PostgreSQL');
	done_testing();
	exit;
}

my $directory = PostgreSQL::Test::Utils::tempdir();
my $cluster   = RaftCluster->new(
	settings => {
		'raft_pg.election_timeout'   => '1s',
		'raft_pg.heartbeat_interval' => '200ms',
		'raft_pg.max_log_size'       => '2MB' });
my $time;    # to restore to

# In the short form b leads and dies, and a is restored.  Only these two have a stanza.
my @archived  = $ENV{RAFT_LONG} ? $cluster->names : qw(a b);
my @backed_up = $ENV{RAFT_LONG} ? $cluster->names : 'a';

sub words { return RaftManual::words($cluster, @_); }

# Gives a block of the page the stanza and the paths of one server.
sub adapt
{
	my ($name, $code) = @_;

	$code =~ s/node-a/node-$name/g;
	$code =~ s{pgbackrest }{pgbackrest --config=$directory/$name.conf }g;
	$code =~ s{/mnt/backup}{$directory/repository};
	$code =~ s{/var/lib/postgresql/15/main}{$cluster->node($name)->data_dir}e;
	$code =~ s/--target='.*'/--target='$time'/;
	return $code;
}

# Writes pgbackrest.conf.  What is added is needed only because the servers share a machine,
# or to save time.
sub configure
{
	my ($node, $code) = @_;
	my ($name, $host, $port) = ($node->name, $node->host, $node->port);

	$code =~
	  s{^\[global\]\n\K}{log-path=$directory\nlock-path=$directory\nspool-path=$directory\n}m;
	$code =~ s{^\[global\]\n\K}{compress-type=none\n}m if !$ENV{RAFT_LONG};
	append_to_file("$directory/$name.conf", "${code}pg1-socket-path=$host\npg1-port=$port\n");
	return;
}

sub perform
{
	my ($title, %options) = @_;

	return RaftManual::perform(
		$cluster, $title,
		'every server' => sub { @archived },
		adapt          => \&adapt,
		executors      => { ini => \&configure },
		%options);
}

# --- back up ---

# With checksums, pgBackRest also checks each page of raft_pg's log.
run_log([ qw(pg_checksums --enable --no-sync), $cluster->node($_)->data_dir ]) foreach @archived;
perform('Archive the WAL of each server', steps => [ 1, 2 ]);
$cluster->node($_)->stop foreach @archived;
RaftManual::start($cluster);
$cluster->make_leader('b') if !$ENV{RAFT_LONG};
perform('Archive the WAL of each server', steps => [3]);
perform('Take backups', steps => [1], 'every server' => sub { @backed_up });
$cluster->on_leader(q{INSERT INTO item (word) VALUES ('incremental')});
$cluster->catch_up;
perform('Take backups', steps => [2], 'every server' => sub { @backed_up });
is(run('a', 'SHOW data_checksums'), 'on', 'pages have checksums');
unlike(
	slurp_file("$directory/node-$_-backup.log"),
	qr/invalid page/,
	"pgBackRest finds the page checksums right on $_") foreach @backed_up;

# --- fail over, and make a mistake ---

$cluster->on_leader(q{INSERT INTO item (word) VALUES ('archived')});
my $dead = $ENV{RAFT_LONG} ? $cluster->wait_leader : $cluster->make_leader('b') && 'b';
$cluster->crash($dead);
my @left = $cluster->others($dead);
if (!$ENV{RAFT_LONG})
{
	$cluster->set_names(@left);
	$cluster->make_leader('a');
	$cluster->set_names(@left, $dead);
}
$cluster->on_leader(q{ALTER TABLE item ADD n int; INSERT INTO item (word) VALUES ('failed-over')},
	@left);
my $chosen = $ENV{RAFT_LONG} ? $cluster->wait_leader(@left) : 'a';
$cluster->wait_for($chosen, 'SELECT raft_barrier()');
$time = run($chosen, 'SELECT clock_timestamp()');
$cluster->on_leader(q{DELETE FROM item; INSERT INTO item (word) VALUES ('mistake')}, @left);

# --- restore ---

my $wanted = 'x y z incremental archived failed-over';
my @chosen = ('the chosen server' => $chosen);

$cluster->node($_)->stop('fast') foreach @left;
perform('Restore to a point in time (PITR)', steps => [2], @chosen);
$cluster->node($chosen)->start;
$cluster->becomes(
	$chosen,  'SELECT pg_get_wal_replay_pause_state()',
	'paused', 'the recovery reaches its target');
is((perform('Restore to a point in time (PITR)', steps => [3], @chosen))[0],
	'paused', 'a recovery pauses at its target, as the manual says');
is(words($chosen), $wanted,
	'a restored server has the commits of both leaders, and not the mistake');
is(run($chosen, 'SELECT node FROM raft_history ORDER BY term DESC LIMIT 1'),
	$chosen, 'a restored backup has the history of leaders');
like((perform('Restore to a point in time (PITR)', steps => [4], @chosen))[0],
	qr/^visible\|/m, "raft_recover() keeps what is visible after pgBackRest's restore");
run($chosen, q{INSERT INTO item (word, n) VALUES ('restored', 1)});

# --- rebuild ---

RaftManual::follow($cluster, $chosen, 'Allow new servers to join');
foreach my $name ($cluster->others($chosen))
{
	my $node     = $cluster->node($name);
	my $settings = slurp_file($node->data_dir . '/postgresql.conf');
	local $ENV{PATH} = "$FindBin::RealBin/../programs:$ENV{PATH}";

	remove_tree($node->data_dir);
	system_or_bail(qw(initdb -A trust -N --no-locale -E UTF8 -D), $node->data_dir);
	$node->append_conf('postgresql.conf', $settings);
	$node->start;
	RaftManual::admit_members($cluster, $name);
	$cluster->create_state($name);
	run($name, "SELECT raft_join('$name', '" . $cluster->conninfo($chosen) . "')");
}
ok(RaftManual::wait_voters($cluster, $cluster->names), 'two new servers join');
perform(
	'Rebuild the group',
	'each other server' => sub {
		grep { $_ ne $chosen } @archived;
	},
	'every server' => sub { $ENV{RAFT_LONG} ? @archived : $dead });
is(words($_),                      "$wanted restored", "$_ has the rows") foreach $cluster->names;
is($cluster->differences($chosen), '', 'the nodes are equal after a restore with pgBackRest');

$cluster->crash($chosen);
ok($cluster->on_leader(q{INSERT INTO item (word) VALUES ('again')}, $cluster->others($chosen)),
	'the new group survives the loss of the restored server');

done_testing();
