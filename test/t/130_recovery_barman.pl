# doc/tasks/barman.md, as printed: a follower and the leader are backed up, the leader dies, rows are
# deleted by mistake, and the group is rebuilt as it was between the failover and the mistake.

use strict;
use warnings;

use File::Path qw(remove_tree);
use File::Spec ();
use PostgreSQL::Test::Utils;
use RaftManual;
use RaftDatabases;    # after RaftManual, for its password file
use RaftShorthand qw(run);
use Test::More;

if ((`pg_config --version` =~ /(\d+)/)[0] > 15 && `barman --version` =~ /^3\.4\./)
{
	Test::More->builder->skip('this Barman is older than this version of PostgreSQL');
	done_testing();
	exit;
}

my $directory = File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir());
my $cluster   = RaftDatabases->new;
my $time;    # to restore to

# In place of /etc/barman.conf, and of an ssh to another machine.
append_to_file("$directory/barman.conf", <<"END");
[barman]
barman_user = @{[ scalar getpwuid($<) ]}
barman_home = $directory
log_file = $directory/log
END
append_to_file("$directory/ssh", qq{#!/bin/sh\nshift\nexec sh -c "\$*"\n});
chmod 0755, "$directory/ssh";
my $barman = "barman -c $directory/barman.conf";

# Gives a block of the page the name, the address and the paths of one server.  A WAL switch by
# archive_timeout could leave "barman switch-wal" with nothing to wait for.
sub adapt
{
	my ($name, $code) = @_;
	my $node = $cluster->node($name);

	$code =~ s/node-a/node-$name/g;
	$code =~ s/host=10\.0\.0\.1/'host=127.0.0.1 port=' . $node->port/e;
	$code =~ s/^barman /$barman /mg;
	$code =~ s/--archive\K/ --archive-timeout $RaftCluster::patience/;
	$code =~ s{'ssh }{'$directory/ssh };
	$code =~ s{/var/lib/barman}{$directory}g;
	$code =~ s{/var/lib/postgresql/15/main}{$node->data_dir}e;
	$code =~ s/--target-time '\K[^']*/$time/;
	$code =~ s/'60s'/'1h'/;
	return $code;
}

# Adds a line to the password file or to pg_hba.conf.
sub admit
{
	my ($node, $code) = @_;

	return RaftManual::do_pgpass(@_) if $code !~ /^host/;
	RaftManual::prepend_hba($node, $code);
	$node->reload;
	return;
}

# Does these steps of a task, or all, for some of the servers.
sub perform
{
	my ($title, $names, @steps) = @_;

	return RaftManual::perform(
		$cluster, $title,
		'the backup host'   => sub { @$names },
		'the chosen server' => $names->[0],
		steps               => @steps ? \@steps : undef,
		adapt               => \&adapt,
		executors           =>
		  { text => \&admit, ini => sub { append_to_file("$directory/barman.conf", $_[1]) } });
}

# Repeats "barman cron", as the system would, until these servers stream.  Then backs them up.
sub back_up
{
	my @names   = @_;
	my $streams = q{SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'};

	foreach my $name (@names)
	{
		$cluster->wait_until(
			"the stream of $name",
			sub {
				$cluster->value($name, $streams) || run_log([ split(' ', $barman), 'cron' ]) && 0;
			});
	}
	return perform('Take a backup with Barman', \@names);
}

# --- back up ---

my $dead     = $cluster->start;
my @left     = $cluster->others($dead);
my ($chosen) = @left;

$cluster->define(
	q{CREATE TABLE item (id serial PRIMARY KEY, word text); INSERT INTO item (word) VALUES ('saved')}
);
perform('Stream the WAL to Barman', [ $chosen, $dead ]);
back_up($chosen, $dead);
is( $cluster->value(
		$dead,
		q{SELECT count(*) FROM raft_check() WHERE object ~ 'barman'},
		dbname => 'postgres'),
	0,
	'raft_check() does not complain about the slots of Barman');

# --- fail over, and make a mistake ---

$cluster->on_leader(q{INSERT INTO item (word) VALUES ('streamed')});
$cluster->crash($dead);
$cluster->settle(@left);
$cluster->on_leader(q{INSERT INTO item (word) VALUES ('failed-over')}, @left);
run($chosen, 'SELECT raft_barrier()');
$time = run($chosen, 'SELECT clock_timestamp()');
$cluster->on_leader('DELETE FROM item', @left);
run($chosen, 'SELECT raft_barrier()');

# --- restore ---

my $wanted = 'saved streamed failed-over';

perform('Restore from Barman', [$chosen], 1);
$cluster->halt(@left);
remove_tree($cluster->node($chosen)->data_dir);
perform('Restore from Barman', [$chosen], 3);
$cluster->start_again($chosen);
$cluster->becomes(
	[$chosen], 'SELECT pg_get_wal_replay_pause_state()',
	'paused',  'the recovery reaches its target');
is(RaftManual::words($cluster, $chosen),
	$wanted, "a follower's backup has the commits of both leaders, and not the mistake");
perform('Restore from Barman', [$chosen], 4, 5);
$cluster->on_leader(q{INSERT INTO item (word) VALUES ('restored')}, $chosen);

# --- rebuild ---

$cluster->empty($cluster->others($chosen));
$cluster->start_again($cluster->others($chosen));
ok($cluster->wait_members($cluster->names) && $cluster->settle,
	'two empty servers join the restored one');
is(RaftManual::words($cluster, $_), "$wanted restored", "$_ has the restored rows")
  foreach $cluster->names;
is($cluster->differences($chosen), '', 'the nodes of the new group are equal');

perform('Stream the WAL to Barman', [$dead], 2);
perform('Begin a new archive in Barman', [ $chosen, $dead ]);
back_up($chosen, $dead);

$cluster->crash($chosen);
ok($cluster->on_leader(q{INSERT INTO item (word) VALUES ('again')}, $cluster->others($chosen)),
	'the new group survives the loss of the restored server');

done_testing();
