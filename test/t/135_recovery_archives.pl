# The first set-up of doc/tasks/backup-restore.md, as printed, restores the group to a time before a
# failover, and to a time after it.

use strict;
use warnings;

use File::Path qw(remove_tree);
use PostgreSQL::Test::Utils;
use RaftManual;    # first, so that the password file is that of RaftDatabases
use RaftDatabases;
use RaftShorthand qw(run);
use Test::More;

my $directory = PostgreSQL::Test::Utils::tempdir();
my $cluster   = RaftDatabases->new;
my ($time, %time_of);

# Gives a block of the page the directories of one server, and the time to restore to.
sub adapt
{
	my ($name, $code) = @_;

	$code =~ s{/mnt/backup/node-a}{$directory/node-$name}g;
	$code =~ s{\$PGDATA}{$cluster->node($name)->data_dir}ge;
	$code =~ s{/2027-02-28}{/2*};
	$code =~ s/'2027[^']*'/'$time'/;
	return $code;
}

sub perform
{
	my ($title, %options) = @_;
	return RaftManual::perform($cluster, $title, adapt => \&adapt, %options);
}

sub write_word
{
	my ($word) = @_;

	$cluster->define("INSERT INTO item (word) VALUES ('$word')");
	$time_of{$word} = run($cluster->wait_leader, 'SELECT clock_timestamp()');
	return;
}

# --- back up ---

$cluster->start;
$cluster->define('CREATE TABLE item (id serial, word text)');
perform('Back up', steps => [ 1, 2 ]);
$cluster->node($_)->restart foreach $cluster->names;
$cluster->settle;
$cluster->lead('a');
perform('Back up', steps => [3]);
is(run('a', 'SELECT problem FROM raft_check()'), '', 'the set-up has no findings');

write_word($_) foreach qw(first second);
run('a', 'SELECT pg_switch_wal()');    # as archive_timeout would
$cluster->wait_for('a', q{SELECT count(*) = 0 FROM pg_ls_archive_statusdir() WHERE name ~ 'ready'});
$cluster->crash('a');
$cluster->set_names(qw(b c));
$cluster->settle;
write_word($_) foreach qw(third mistake);

# --- restore ---

my %chosen;
foreach my $word (qw(first third))
{
	$time = $time_of{$word};
	$chosen{$word} = run('b', adapt('b', RaftManual::blocks($cluster, 'b', 'Choose the archive')));
}
is($chosen{first}, 'a', "a time before the failover needs the former leader's archive");
$cluster->node($_)->stop('fast') foreach qw(b c);

foreach ([ first => 'first' ], [ third => 'first second third' ])
{
	my ($word, $wanted) = @$_;
	my $name = $chosen{$word};

	$time = $time_of{$word};
	$cluster->set_names($name);
	remove_tree($cluster->node($name)->data_dir);
	perform('Recover a base backup', 'the new server' => $name);
	$cluster->wait_logged($name, qr/archive recovery complete.*ready to accept connections/s);
	perform('Restore', 'that server' => $name);
	run($name, q{INSERT INTO item (word) VALUES ('restored')});
	is( RaftManual::words($cluster, $name),
		"$wanted restored",
		"the group continues from just after the $word row");
	$cluster->node($name)->stop('fast');
}

done_testing();
