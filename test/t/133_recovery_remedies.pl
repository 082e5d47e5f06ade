# The findings of raft_check() after raft_recover() and after restores are planted, and their remedies are followed to
# the letter.  No server gives advice meanwhile that could lead to two leaders.  See RaftPlants.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftClock;
use RaftDatabases;
use RaftDirectory;
use RaftPlants qw(sql stop list recover leave_out_others start_empty $revives);
use Test::More;

my $cluster = RaftDatabases->new;
my $clock   = RaftClock->new;
my @all     = $cluster->names;
my $backups = 0;

# Starts the former members against all advice, while they cannot reach a.  They elect a leader of their own, which
# commits a row.  Then a returns, and they stop at their next attempt to connect to it.
sub split_group
{
	leave_out_others();
	stop('a');
	$cluster->start_again(qw(b c));
	$cluster->on_leader('CREATE TABLE IF NOT EXISTS stray AS SELECT 1', qw(b c));
	$cluster->start_again('a');
	return $cluster->in_database(
		postgres => sub {
			$cluster->becomes(
				[qw(b c)], 'SELECT state FROM raft_state()',
				'failed',  'former members that have a leader stop when the survivor returns');
		});
}

# Follows the remedy for b and c.  A test: their old directories have what clients have written there.
sub empty_outcasts
{
	my $n_rows = 0;

	foreach my $name (qw(b c))
	{
		my $output;

		run_log(
			[ qw(postgres --single -c shared_preload_libraries= -D), start_empty($name), 'app' ],
			'<', \"SELECT count(*) AS n FROM stray\n",
			'>', \$output);
		$n_rows += $1 if $output =~ /n = "(\d+)"/;
	}
	return cmp_ok($n_rows, '>=', 1,
		"the old directory of the former group's leader has what was written there");
}

# Replaces a server by a base backup of itself, which is still in recovery.  First stops the given others.
sub restore
{
	my ($name, @lost) = @_;
	my $node   = $cluster->node($name);
	my $backup = 'backup' . ++$backups;

	$node->backup($backup);
	$cluster->halt(@lost, $name);
	RaftDirectory::replace($node, $node->backup_dir . "/$backup");
	$node->set_standby_mode;
	return $node->start;
}

my $alone = 'postgres too few voters';

my @plants = (
	{   problem => 'former member',
		case    => 'it has no leader',
		plant   => sub { leave_out_others(); $cluster->start_again('b') },
		shows   => { a => "b former member; c no member; $alone", b => 'b replaced group a' },
		never   => $revives,
		remedy  =>
		  'Stop that server now. Move its data directory away, and start an empty server in its place. The old directory has what clients have written there since.',
		follow => sub { start_empty($_[0]{node}) },
		clean  => sub { start_empty('c') } },
	{   problem => 'former member',
		case    => 'it is no longer listed',
		plant   => sub {
			leave_out_others();
			$cluster->configure(['a'], members => $cluster->list('a'));
			$cluster->start_again('b');
		},
		shows => { a => "b former member; $alone", b => 'b replaced group a' },
		never => $revives,

		# Only time can tell that a server without a known address has stopped trying to connect.
		follow => sub { start_empty($_[0]{node}); $clock->set(120) },
		clean  => sub { list(@all);               start_empty('c') } },
	{   problem => 'replaced group',
		plant   => \&split_group,
		shows   => {
			a => "b former member; c former member; $alone",
			b => 'b replaced group a',
			c => 'c replaced group a' },
		never  => $revives,
		remedy =>
		  'Stop this server, and start no other member of its group. Move its data directory away, and start an empty server in its place. The old directory has what clients have written here since.',
		follow => \&empty_outcasts },
	{   problem => 'replaced group',
		case    => 'the caller is in another database',
		plant   => sub { leave_out_others(); $cluster->start_again('b') },
		ask     => { dbname => 'app' },
		shows   => { b      => 'b replaced group a' },
		never   => $revives,
		follow  => sub { start_empty($_[0]{node}) },
		clean   => sub { start_empty('c') } },
	{   problem => 'former member',
		case    => 'it has had a leader, and the caller is in another database',
		plant   => \&split_group,
		ask     => { dbname => 'app' },
		shows   => { a      => qr/^[bc] former member; $alone$/ },
		never   => $revives,
		follow  => \&empty_outcasts },
	{   problem => 'in recovery',
		plant   => sub { restore(qw(a b c)) },
		shows   => 'a in recovery',
		never   => $revives,
		remedy  =>
		  'Wait until the recovery has reached its target, and promote the server. Then continue with the restore or the join for which you have made it.',
		follow => sub {
			$cluster->node('a')->promote;
			recover();
			start_empty($_) foreach qw(b c);
		}
	},
	{   problem => 'failed',
		case    => 'a backup has taken its place',
		plant   => sub { restore('c'); $cluster->node('c')->promote },
		shows   => 'postgres c failed',
		never   => $revives,
		remedy  =>
		  'Follow the hint in the detail if it fits. If it does not, and the others have a leader, stop that server, move its data directory away, and start an empty server in its place.',
		follow => sub {
			like(
				$cluster->error(
					c      => 'SELECT raft_recover(accept_loss => true)',
					dbname => 'postgres'),
				qr/^55000/,
				"a backup refuses the hint's raft_recover() while the others have a leader");
			start_empty($_[0]{node});
		}
	},
	{   problem => 'failed',
		case    => 'its directory has moved',
		plant   => sub {
			my $node = $cluster->node('c');

			stop('c');
			RaftDirectory::replace($node,
				RaftDirectory::copy($node->data_dir, $node->data_dir . '.moved'));
			$node->start;
		},
		shows  => 'postgres c failed',
		detail => qr/moved to another disk.*call raft_confirm_identity\(\), then raft_start\(\)/,
		never  => $revives,
		follow => sub {
			sql($_[0]{node}, postgres => 'SELECT raft_confirm_identity()', 'SELECT raft_start()');
		}
	},
	{   problem => 'failed',
		case    => 'a backup must continue alone',
		plant   => sub { restore(qw(a b c)); $cluster->node('a')->promote },
		shows   => 'postgres a failed',
		detail  => qr/a backup that must continue without its group, call raft_recover\(\)/,
		never   => $revives,
		follow  => \&recover,
		clean   => sub { start_empty($_) foreach qw(b c) } },);

$clock->run(sub { $cluster->start; RaftPlants::prove($cluster, @plants) });

done_testing();
