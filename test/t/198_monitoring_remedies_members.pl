# The findings of raft_check() about who belongs to the group are planted, and their remedies are followed to the
# letter.  No server gives advice meanwhile that could lead to two leaders.  See RaftPlants.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftClock;
use RaftDatabases;
use RaftDirectory;
use RaftPlants qw(sql start_empty findings $founds $revives);
use Test::More;

# The server x takes the place of c at times, in a group of its own.
my $cluster = RaftDatabases->new(spares => ['x']);
my $clock   = RaftClock->new;
my @all     = $cluster->names;
my $backups = 0;

sub list { return $cluster->configure(\@all, members => $cluster->list(@_)); }
sub stop { $cluster->node($_)->stop foreach @_; return; }

sub remove_c { return sql(a => postgres => q{SELECT raft_remove_node('c')}); }
sub recover  { return sql(a => postgres => 'SELECT raft_recover(accept_loss => true)'); }

# Lets a continue alone, while the others are stopped and keep their data.
sub leave_out_others
{
	stop(qw(b c));
	return recover();
}

# Starts the former members, against all advice, and waits until they have a leader of their own.
sub split_group
{
	leave_out_others();
	$cluster->start_again(qw(b c));
	return $cluster->wait_leader(qw(b c));
}

# Follows the remedy for b and c.  A test: their old directories have what clients have written there.
sub empty_outcasts
{
	my $n_rows = 0;

	foreach my $name (qw(b c))
	{
		my $old = start_empty($name);
		my @ids = RaftPlants::stray_rows($name) or next;
		my $output;

		run_log(
			[ qw(postgres --single -c shared_preload_libraries= -D), $old, 'app' ],
			'<', \"SELECT count(*) AS n FROM witnessed WHERE id IN (@{[ join ',', @ids ]})\n",
			'>', \$output);
		$n_rows += $1 if $output =~ /n = "(\d+)"/;
	}
	return is($n_rows, 1,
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

# Stops c, starts a server with its name and address, and waits until that has bootstrapped a group of its own.
sub start_stranger
{
	my $node = $cluster->node('x');

	stop('c');
	$cluster->empty('x');
	$node->{_port} = $cluster->node('c')->port;
	$node->{_host} = PostgreSQL::Test::Utils::tempdir_short();
	$node->append_conf('postgresql.conf',
		"port = $node->{_port}\nunix_socket_directories = '$node->{_host}'");
	$cluster->configure(['x'], node => 'c', members => $cluster->list('c'));
	$node->start;
	return $node->poll_query_until(postgres => 'SELECT raft_is_leader()');
}

# Starts c at this address, and corrects raft_pg.members.
sub move_c
{
	my ($address) = @_;

	$cluster->halt('c');
	$cluster->node('c')->append_conf('postgresql.conf', "listen_addresses = '$address'");
	return $cluster->start_again('c');
}

sub list_c_at
{
	return $cluster->configure(\@all, members => $cluster->list(@all) =~ s/c=[\d.]+/c=$_[0]/r);
}
sub move_c_back { move_c('127.0.0.1'); return list(@all); }

my $alone = 'postgres too few voters';

my @plants = (
	{   problem => 'unreachable',
		case    => 'it is stopped',
		plant   => sub { stop('c') },
		shows   => 'c unreachable',
		never   => $founds,
		remedy  =>
		  'If its data is lost, or the group was recovered without it, start an empty server in its place. If it has moved, correct raft_pg.members. Otherwise start its server, or repair the connection.',
		follow => sub { $cluster->start_again($_[0]{node}) } },
	{   problem => 'unreachable',
		case    => 'it has moved',
		plant   => sub { move_c('127.0.0.2') },
		shows   => { a => qr/c unreachable/ },
		never   => $founds,
		follow  => sub { list_c_at('127.0.0.2') },
		clean   => \&move_c_back },
	{   problem => 'unreachable',
		case    => 'its data is lost',
		plant   => sub { $cluster->empty('c') },
		shows   => 'c unreachable',
		never   => $founds,
		follow  => sub { start_empty($_[0]{node}) } },
	{   problem => 'unreachable',
		case    => 'the group was recovered without it, which nobody can tell',
		plant   => sub { leave_out_others(); stop('a'); $cluster->start_again('b') },
		shows   => 'no leader; a unreachable; c unreachable',
		never   => qr/$founds|^(?!.*the group was recovered without).*$revives/,
		follow  => sub { $cluster->start_again('a'); start_empty('c') },
		clean   => sub { start_empty('b') } },
	{   problem => 'other group',
		case    => 'the member has moved',
		plant   => sub { start_stranger(); move_c('127.0.0.2') },
		shows   => { a => 'c other group', b => 'c other group' },
		never   => $founds,
		remedy  =>
		  'Start no further server. If the member has moved, correct raft_pg.members. Otherwise call raft_check() on the server at its address. If that finds no error, remove the member with raft_remove_node(). If there is no leader for that, and that server does not have this group\'s data, first start the other members.',
		follow => sub { list_c_at('127.0.0.2') },
		clean  => sub { stop('x'); move_c_back() } },
	{   problem => 'other group',
		case    => 'the member is lost',
		plant   => \&start_stranger,
		shows   => 'c other group',
		never   => $revives,
		follow  => sub {
			is(join(' ', grep { $_->{severity} eq 'error' } @{ findings('x') }),
				'', 'raft_check() finds no error on a stranger');
			remove_c();
		},
		clean => sub { stop('x'); start_empty('c') } },
	{   problem => 'other group',
		case    => 'the member is lost, and another one is down',
		plant   => sub { stop('b'); start_stranger() },
		shows   => 'c other group',
		detail  => qr/^No member that answers leads a majority/,
		never   => $founds,
		follow  => sub {
			$cluster->start_again('b');
			sql($cluster->wait_leader(qw(a b)), postgres => q{SELECT raft_remove_node('c')});
		},
		clean => sub { stop('x'); start_empty('c') } },
	{   problem => 'removed',
		plant   => \&remove_c,
		shows   => { a => "c no member; $alone", c => 'c removed' },
		never   => $revives,
		remedy  =>
		  'Keep clients away from that server. To make it a member again, stop it, move its data directory away, and start an empty server in its place.',
		follow => sub { start_empty($_[0]{node}) } },
	{   problem => 'removed',
		case    => 'the old disk of a replaced server is back',
		plant   => sub {
			my $node = $cluster->node('c');
			my $old  = start_empty('c');

			RaftPlants::wait_no_error();
			stop('c');
			rename $node->data_dir, "$old.new" and rename $old, $node->data_dir or die "rename: $!";
			$node->start;
		},
		shows  => 'c removed',
		follow => sub { start_empty($_[0]{node}) } },
	{   problem => 'no member',
		case    => 'it is removed and stopped',
		plant   => sub { stop('c'); remove_c() },
		shows   => "c no member; $alone",
		never   => $revives,
		remedy  =>
		  'If it has ever been a member, stop that server now, and never start it with its old data. Start an empty server at that address, or take it out of raft_pg.members.',
		follow => sub { list(qw(a b)) },
		clean  => sub { list(@all); start_empty('c') } },
	{   problem => 'no member',
		case    => 'raft_recover() has left it out',
		plant   => \&leave_out_others,
		shows   => "b no member; c no member; $alone",
		never   => $revives,
		follow  => sub { start_empty($_) foreach qw(b c) } },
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
		never    => $revives,
		outcasts => [qw(b c)],
		remedy   =>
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
	{   problem  => 'former member',
		case     => 'it has a leader, and the caller is in another database',
		plant    => \&split_group,
		ask      => { dbname => 'app' },
		shows    => { a      => qr/^[bc] former member; $alone$/ },
		never    => $revives,
		outcasts => [qw(b c)],
		follow   => \&empty_outcasts },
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
