# doc/tasks/staging.md, as printed: a base backup of a follower becomes a plain server, and then a group
# of its own, without connecting to production.
#
# The servers for staging could reach production, but have another password.  So production logs each
# of their attempts.

use strict;
use warnings;

use File::Path qw(remove_tree);
use PostgreSQL::Test::Utils;
use RaftManual;
use RaftDatabases;    # after RaftManual, for its password file
use RaftShorthand qw(run);
use Test::More;

my @production = qw(a b c);
my @staging    = qw(d e f);
my $cluster    = RaftDatabases->new(spares => \@staging);
my $leader     = $cluster->start;
my ($source)   = $cluster->others($leader);
my $copy       = $cluster->node('d');
my $identity =
  q{SELECT concat(group_id, array(SELECT m FROM raft.members m ORDER BY node)) FROM pg_stat_raft};

# Returns how often a server for staging has tried to log in to production.
sub contacts
{
	return
	  scalar
	  map { slurp_file($cluster->node($_)->logfile) =~ /FATAL: +password authentication failed/g }
	  @production;
}

sub perform
{
	my ($title, @steps) = @_;

	return RaftManual::perform(
		$cluster, $title,
		'the staging server'  => 'd',
		'the existing server' => 'd',
		steps                 => \@steps,
		executors => { conf => sub { $copy->append_conf('postgresql.auto.conf', $_[1]) } });
}

# Puts a new base backup, with all settings of its source, on the staging server, and starts it.
sub restore
{
	my @options = @_;

	$cluster->halt('d');
	remove_tree($copy->data_dir);
	system_or_bail(qw(pg_basebackup --no-sync --no-manifest -c fast -D),
		$copy->data_dir, '-d', $cluster->node($source)->connstr, @options);
	$copy->append_conf('postgresql.conf', 'port = ' . $copy->port);
	perform('Restore a backup for staging', 2);
	$copy->start;
	return;
}

$cluster->define(
	q{CREATE TABLE item (id serial PRIMARY KEY, word text); INSERT INTO item (word) VALUES ('copied')}
);
$cluster->node($leader)->safe_psql('postgres', q{SELECT raft_alter_system('archive_mode', 'on')});
$cluster->becomes([$source], q{SELECT setting FROM pg_file_settings WHERE name = 'archive_mode'},
	'on', 'production is set to archive its WAL');
my $before = run($leader, $identity);

$ENV{PGPASSFILE} .= '.staging';
RaftManual::do_pgpass($copy, "*:*:*:raft:rehearsal\n");
$RaftManual::listens{ $cluster->node($_)->port } = 1 foreach @staging;

# --- a plain server ---

restore();
$cluster->becomes(['d'], 'SELECT state FROM raft_state()',
	'failed', 'the node of a copy does not start');
is(contacts(), 0, 'a copy starts without connecting to production');
run('d', 'TABLE raft_cluster');
my $provoked = contacts();
ok($provoked, 'production does log it when a copy reads raft_cluster');

restore('--write-recovery-conf');
$cluster->define(q{INSERT INTO item (word) VALUES ('production')});
perform('Restore a backup for staging', 3);
$cluster->becomes(['d'], 'SHOW transaction_read_only', 'off', 'the copy takes writes');
run('d', q{INSERT INTO item (word) VALUES ('staging')});
is( $cluster->value(
		'd',
		q{SELECT count(*) FROM pg_extension WHERE extname = 'raft_pg'},
		dbname => $_),
	0,
	"the copy of $_ is a plain database") foreach qw(postgres app);

# --- a group ---

perform('Make the copy a group of its own', 1);
$cluster->configure([qw(e f)], members => $cluster->list(@staging));
$cluster->start_again(qw(e f));
$copy->restart;
perform('From one server to three', 2);
ok($cluster->wait_members(@staging) && $cluster->settle, 'two empty servers join the copy');
foreach my $name (@staging)
{
	is( RaftManual::words($cluster, $name),
		'copied staging',
		"$name has the rows of the backup and of staging");
	is( run($name,
			q{SELECT count(*) FROM pg_file_settings WHERE name = 'archive_mode' AND setting = 'on' AND (applied OR error IS NOT NULL)}
		),
		0,
		"$name is not set to write to production's archive");
}

# --- production ---

is(contacts(),                      $provoked, 'no step of the page has connected to production');
is(run($leader, $identity),         $before,   'production has the same group and members');
is(RaftManual::words($cluster, $_), 'copied production', "$_ has only the rows of production")
  foreach @production;

done_testing();
