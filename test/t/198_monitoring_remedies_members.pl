# The findings of raft_check() about who belongs to the group are planted, and their remedies are followed to the
# letter.  No server gives advice meanwhile that could lead to two leaders.  See RaftPlants.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDirectory;
use RaftPlants qw(sql stop list leave_out_others start_empty findings $founds $revives);
use Test::More;

# The server x takes the place of c at times, in a group of its own.
my $cluster = RaftDatabases->new(spares => ['x']);
my @all     = $cluster->names;

sub remove_c { return sql(a => postgres => q{SELECT raft_remove_node('c')}); }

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

# Restarts c at this address.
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

# Takes the correction of raft_pg.members back while the leader is connecting to c's new address, and repeats it later.
sub list_c_twice
{
	my $link    = q{FROM pg_stat_raft_replication WHERE node = 'c'};
	my $timeout = sql(a => postgres => 'SHOW raft_pg.connect_timeout');

	# Attempts at the old address fail at once.  One that has lasted a second is at the new address, where it hangs.
	$cluster->pause('c');
	$cluster->configure(['a'], connect_timeout => '90s');
	list_c_at('127.0.0.2');
	$cluster->wait_for(
		a => "SELECT link = 'connecting' AND last_error_time < now() - interval '1s' $link");
	list_c_at('127.0.0.1');
	$cluster->wait_for(a => q{SELECT current_setting('raft_pg.members') ~ 'c=127.0.0.1'});

	# The starter is calling the new address too, and would store it as soon as c answers.
	sql(a => postgres => q{SELECT count(pg_terminate_backend(pid, 10000)) FROM pg_stat_activity
		WHERE backend_type = 'raft_pg starter'});
	$cluster->resume('c');
	$cluster->wait_for(a => "SELECT link IN ('waiting', 'streaming') $link");
	$cluster->configure(['a'], connect_timeout => $timeout);
	return list_c_at('127.0.0.2');
}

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

	# This must be c's first move, or the leader would still know the new address from c's last report.
	{   problem => 'unreachable',
		case    => 'its address changes while the leader connects',
		plant   => sub { move_c('127.0.0.2') },
		shows   => { a => qr/c unreachable/ },
		follow  => \&list_c_twice,
		clean   => \&move_c_back },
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
		follow  => sub { start_empty($_) foreach qw(b c) } },);

$cluster->start;
RaftPlants::prove($cluster, @plants);

done_testing();
