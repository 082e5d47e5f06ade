# doc/tasks/patroni.md, as printed: three servers of Debian's Patroni, in synchronous mode, become a
# group, fail over, and go back to Patroni with another primary.  All the while, a client writes to
# two databases.  Only systemctl is imitated.
#
# Runs only with RAFT_LONG.

use strict;
use warnings;

use File::Path qw(remove_tree);
use IPC::Run   ();
use JSON::XS   ();
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDatabases;
use RaftManual;
use Test::More;

my $cluster   = RaftCluster->new(no_observers => 1);
my $directory = PostgreSQL::Test::Utils::tempdir();
my @servers   = $cluster->names;
my @databases = qw(postgres second);
my $primary   = 'a';
my %running;    # the programs in the background, by name

sub free_address { return '127.0.0.1:' . PostgreSQL::Test::Cluster::get_free_port(); }
sub log_of       { return "$PostgreSQL::Test::Utils::log_path/$_[0].log"; }

sub standbys
{
	return grep { $_ ne $primary } @servers;
}

sub start_program
{
	my ($name, @command) = @_;

	$running{$name} = IPC::Run::start(\@command, '<', '/dev/null', '>>', log_of($name), '2>&1');
	return;
}

sub stop_program { return delete($running{ $_[0] })->kill_kill(grace => $RaftCluster::patience); }

# Tells PostgreSQL's test modules of the servers that Patroni or a step has started or stopped.
sub find_postmasters
{
	$cluster->node($_)->_update_pid(-1) foreach @servers;
	return;
}

END
{
	local $?;
	stop_program($_) foreach reverse sort keys %running;    # Patroni before etcd
	find_postmasters();
}

# --- Patroni ---

sub configure_patroni
{
	my ($name, $etcd) = @_;
	my $node          = $cluster->node($name);
	my $listen        = sub { (listen => $_[0], connect_address => $_[0]) };
	my %configuration = (
		scope     => 'main',
		name      => $name,
		watchdog  => { mode => 'off' },
		etcd3     => { host => $etcd },
		restapi   => { $listen->(free_address()) },
		bootstrap => {
			initdb => [ 'no-sync', { auth => 'trust' } ],
			dcs    => { loop_wait => 2, synchronous_mode => \1 } },
		postgresql => {
			$listen->('127.0.0.1:' . $node->port),
			data_dir        => $node->data_dir,
			pgpass          => "$directory/$name.pgpass",
			use_unix_socket => \1,
			basebackup      => [ 'no-sync', { checkpoint => 'fast' } ],
			parameters      => { unix_socket_directories => $node->host },
			authentication  => {
				superuser   => { username => scalar getpwuid $< },
				replication => { username => 'replicator' } } });

	append_to_file("$directory/$name.yml", JSON::XS::encode_json(\%configuration));
	remove_tree($node->data_dir);
	symlink $node->logfile, $node->data_dir . '.log' or die "symlink: $!";
	$RaftManual::listens{ $node->port } = 1;
	return;
}

sub start_patroni { return start_program("patroni_$_[0]", 'patroni', "$directory/$_[0].yml"); }
sub patronictl    { return (run_command([ 'patronictl', '-c', "$directory/a.yml", @_ ]))[0]; }

# Waits until the list of Patroni's members matches all these patterns.
sub patroni_lists
{
	my @patterns = @_;

	return $cluster->wait_until(
		"Patroni to list @patterns",
		sub {
			my $list = patronictl(qw(list --format=tsv));
			return !grep { $list !~ /\t$_\t(running|streaming)/ } @patterns;
		});
}

sub patroni_leads      { return patroni_lists("$primary\t\\S+\tLeader"); }
sub patroni_is_healthy { return patroni_leads() && patroni_lists('Sync Standby', 'Replica'); }

# --- the manual ---

sub shell
{
	my ($node, $code, $step) = @_;
	my $name = $node->name;
	local $ENV{PGDATA}                 = $node->data_dir;
	local $ENV{PATRONICTL_CONFIG_FILE} = "$directory/$name.yml";

	return start_patroni($name)          if $code eq "sudo systemctl enable --now patroni\n";
	return stop_program("patroni_$name") if $code eq "sudo systemctl disable --now patroni\n";

	# The input is for the questions of "patronictl remove".
	RaftManual::execute($step, "main\nYes I am aware\na\n", qw(bash -e -c), $code);
	return find_postmasters();
}

# The leader must not change in the middle of the steps, even on a busy machine.
sub add_settings
{
	my ($node, $code) = @_;
	return $node->append_conf('postgresql.conf', $code . 'raft_pg.election_timeout = 4s');
}

sub perform
{
	my ($title, $steps, %places) = @_;

	return RaftManual::perform(
		$cluster, $title,
		steps                               => $steps,
		executors                           => { sh => \&shell, conf => \&add_settings },
		'the standbys and then the primary' => sub { (standbys(), $primary) },
		(map { $_ => \&standbys } 'each standby', 'every other server'),
		(map { $_ => $primary } 'the primary', 'the leader', 'the remaining server', 'that server'),
		%places);
}

# Repeats a step until it has this output.
sub repeat_until
{
	my ($expected, @step) = @_;
	return $cluster->wait_until("the output \"$expected\"",
		sub { (perform(@step))[0] eq $expected });
}

# --- the client ---

# Prints each row that was acknowledged.
my $client = <<'END';
import itertools, sys, time, psycopg

for attempt in itertools.count():
    try:
        with psycopg.connect(sys.argv[1], dbname=sys.argv[2], autocommit=True) as connection:
            for row in itertools.count():
                word = f"{attempt}.{row}"
                connection.execute("INSERT INTO item (word) VALUES (%s)", [word])
                print(word, flush=True)
                time.sleep(0.05)
    except psycopg.Error:
        time.sleep(0.2)
END

sub acknowledged { return [ slurp_file(log_of("writer_$_[0]")) =~ /(.*)\n/g ]; }

# A test for each database: the client goes on writing, and these servers get all acknowledged rows.
sub nothing_is_lost
{
	my ($when, @names) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	foreach my $dbname (@databases)
	{
		my $before = @{ acknowledged($dbname) };

		$cluster->wait_until('more rows', sub { @{ acknowledged($dbname) } > $before + 5 }) or die;
		my $words = join ',', @{ acknowledged($dbname) };
		my $query = "SELECT array_agg(word) @> '{$words}' FROM item";

		ok( !grep({ !$cluster->node($_)->poll_query_until($dbname, $query) } @names),
			"$when, database $dbname takes writes, and has every acknowledged row on @names");
	}
	return;
}

# --- a cluster of Patroni ---

my $etcd = free_address();
start_program(
	'etcd', 'etcd', "--data-dir=$directory/etcd",
	'--listen-peer-urls=http://' . free_address(),
	map { "--$_-client-urls=http://$etcd" } qw(listen advertise));
configure_patroni($_, $etcd) foreach @servers;
start_patroni($primary);
patroni_leads() or die;
start_patroni($_) foreach standbys();
ok(patroni_is_healthy(), 'Patroni runs a primary and two standbys') or die;

$cluster->execute($primary, $_) foreach 'CREATE ROLE app_user LOGIN', 'CREATE DATABASE second';
my ($printed) = RaftManual::section('Stop Patroni') =~ /^(host=.*)/m;
my $conninfo = RaftManual::localize($cluster, $primary, $printed);
foreach my $dbname (@databases)
{
	$cluster->node($primary)->safe_psql($dbname,
		'CREATE TABLE item (id serial PRIMARY KEY, word text); ALTER TABLE item OWNER TO app_user');
	start_program("writer_$dbname", 'python3', '-c', $client, $conninfo, $dbname);
}
nothing_is_lost('under Patroni', @servers);

# --- to a group ---

perform('Stop Patroni', [ 1, 2 ]);
foreach my $name (@servers)
{
	$cluster->wait_until("$name to pause", sub { slurp_file(log_of("patroni_$name")) =~ /PAUSE/ });
}
perform('Stop Patroni', [3]);
nothing_is_lost('without Patroni', @servers);

my $move = 'From streaming replication to a group';
perform('Start three servers from settings', [1]);
perform($move,                               [ 2 .. 4 ]);
$cluster->wait_until('the adoption',
	sub { (perform($move, [ 5, 6 ], 'each standby' => $primary))[1] eq 't' });
repeat_until('t', $move, [6], 'each standby' => $_) or die foreach standbys();
perform($move, [ 7, 8 ]);
ok(RaftDatabases::wait_servers($cluster, @servers), 'all servers vote in both databases') or die;
ok(repeat_until('', $move, [9]), 'raft_check() finds nothing that Patroni has left behind')
  or diag(perform($move, [9]));
nothing_is_lost('in the group', @servers);

foreach my $dbname (@databases)
{
	my $snapshots = q{SELECT count(*) FROM pg_stat_raft_history WHERE event = 'snapshot'};

	is($cluster->value($_, $snapshots, dbname => $dbname),
		0, "$_ has joined $dbname without a copy")
	  foreach standbys();
}

# --- instead of patronictl ---

my $table    = RaftManual::section('Instead of patronictl');
my @commands = patronictl('--help') =~ /^  (\w[\w-]*) /mg or die 'patronictl lists no commands';

is_deeply([ grep { $table !~ /^\|[^|]*`$_`/m } @commands ],
	[], 'the manual has a counterpart for each command of patronictl');
foreach my $sql ($table =~ /`(SELECT .*?)`/g)
{
	is($cluster->error($sql =~ /repair/ ? 'c' : $cluster->wait_leader, $sql),
		'', "the counterpart $sql works");
	RaftDatabases::wait_servers($cluster, @servers) or die;
}

# --- faults ---

my ($timeout) = $printed =~ /(connect_timeout=\d+)/;
$cluster->make_leader('b');
$cluster->pause('a');
$cluster->eventually(
	"with the manual's timeout, a login gets past a frozen follower",
	sub { run_log([ qw(psql -Xc), '', "$conninfo $timeout" ]) });
$cluster->resume('a');

$cluster->make_leader('a');
$cluster->crash('a');
nothing_is_lost('after a crash of the former primary', qw(b c));
$cluster->start_again('a');
RaftDatabases::wait_servers($cluster, @servers) or die;
$primary = $cluster->wait_leader;

# --- and back ---

perform('Leave the group', undef, 'that server' => \&standbys);
perform('Return to a single server');
perform('Go back to Patroni', [2]);
system_or_bail(qw(sed -i /raft/d),
	map { $cluster->node($primary)->data_dir . "/$_.conf" } qw(postgresql postgresql.auto pg_hba));
$cluster->node($primary)->restart;
perform('Remove raft_pg');
perform('Go back to Patroni', [ 4, 5 ]);
ok(patroni_leads(), 'Patroni takes over the last leader') or die;
perform('Go back to Patroni', [6]);
ok(patroni_is_healthy(), 'Patroni makes standbys of the other servers') or die;
nothing_is_lost('under Patroni again', @servers);

stop_program("patroni_$primary");
nothing_is_lost('after a failover by Patroni', standbys());

done_testing();
