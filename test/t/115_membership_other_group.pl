# A group moves, and another one is set up at its old addresses, with the same settings and therefore the
# same id.  Neither takes a server of the other for a member.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftDirectory;
use RaftExtra;
use RaftShorthand qw(error error_of log_of);
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	spares   => [qw(x y z)],
	settings => { 'raft_pg.relay_roles' => 'clerk' });
my @ours      = $cluster->names;
my @theirs    = qw(x y z);
my %name_of   = (x => 'a', y => 'b', z => 'c');
my %port      = map { $_ => $cluster->node($_)->port } @ours;
my $old_list  = $cluster->list(@ours);
my $new_list  = $old_list =~ s/127\.0\.0\.1/127.0.0.2/gr;
my $addresses = q{SELECT count(*) FROM raft.members WHERE conninfo ~ 'host=127.0.0.2'};
my $refusal   = qr/belongs to another Raft group|has not proved that it is a member/;

sub create
{
	return
	  "CREATE ROLE clerk LOGIN; CREATE TABLE owner AS SELECT '$_[0]' AS name; GRANT ALL ON owner TO clerk";
}

$cluster->start;
$cluster->define(create('ours'));
my $group_id = $cluster->value('a', 'SELECT group_id FROM raft.node');
$cluster->node($_)->stop foreach @ours;

# The other servers take over the ports, but keep their own directories for sockets.
foreach my $name (@theirs)
{
	my $node = $cluster->node($name);

	$node->{_port} = $port{ $name_of{$name} };
	$node->{_host} = PostgreSQL::Test::Utils::tempdir_short();
	$node->append_conf('postgresql.conf',
		"port = $node->{_port}\nunix_socket_directories = '$node->{_host}'");
	$cluster->configure([$name], node => $name_of{$name}, members => $old_list);
	$node->start;
}
my $their_leader = $cluster->wait_until(
	'the other group to form',
	sub {
		(grep { $cluster->value($_, 'SELECT raft_is_leader() OR NULL') } @theirs)[0];
	});
$cluster->execute($their_leader, create('theirs'));
$cluster->execute($their_leader, 'UPDATE owner SET name = name') foreach 1 .. 50; # it must be ahead
is($cluster->value($their_leader, 'SELECT group_id FROM raft.node'),
	$group_id, 'the two groups have the same id');

# --- our group runs at its new addresses, but its configuration still has the old ones ---

# Only the starter stores addresses, and it does not run without a name.
$cluster->node($_)->append_conf('postgresql.conf', "listen_addresses = '127.0.0.2'") foreach @ours;
$cluster->configure([$_], members => $new_list, node => '')                          foreach @ours;
$cluster->node($_)->start                                                            foreach @ours;
my $leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);

is($cluster->value($leader, $addresses), 0, 'the moved group has a leader, and the old addresses');
like($cluster->value($leader, "SELECT reason FROM pg_stat_raft_cluster WHERE node = '$follower'"),
	$refusal, 'raft_cluster does not show the state of a stranger');
like(join(' ', values %{ error_of($follower, "SELECT raft_repair('$leader')") }),
	$refusal, 'raft_repair() takes no snapshot from a stranger');
is($cluster->value($follower, 'TABLE owner'), 'ours', 'the member keeps the rows of its own group');

end_unless_extra();

like(
	join(
		' ',
		values %{
			error_of($leader,
				"SELECT raft_alter_node('$follower', 'host=127.0.0.1 dbname=postgres port=$port{$follower}')"
			) }),
	$refusal,
	"raft_alter_node() does not accept a stranger's address");

$cluster->deviate(relay_timeout => '1s');
$cluster->becomes([$follower], 'SHOW raft_pg.relay_timeout', '1s', 'relays give up soon');
isnt($cluster->value($follower, 'TABLE owner', user => 'clerk') // '',
	'theirs', 'no session is relayed to a stranger');
$cluster->deviate;

# --- the starter stores the new addresses ---

$cluster->configure([$_], node => $_) foreach @ours;
$cluster->becomes(\@ours, $addresses, 3,
	'a stranger at the old addresses does not keep the group from storing its new ones');
is(error($follower, 'SELECT raft_repair()'),       '',     'a member can then be repaired');
is($cluster->value($follower, 'TABLE owner', @$_), 'ours', "the member has its group's rows (@$_)")
  foreach [], [ user => 'clerk' ];
is($cluster->value($their_leader, 'TABLE owner'), 'theirs', 'the other group has kept its rows');

# --- a base backup of a stranger ---

my $node = $cluster->node('z');

$node->backup('copy');
$cluster->halt('z');
RaftDirectory::replace($node, $node->backup_dir . '/copy');
$node->set_standby_mode;
$node->start;
$node->promote;
like(
	join(
		' ',
		values %{
			error_of('z',
				"SELECT raft_join('d', 'host=127.0.0.2 dbname=postgres user=raft port=$port{$leader}')"
			) }),
	qr/is a clone of a member of another Raft group/,
	"a base backup of a stranger does not join with the stranger's data");

done_testing();
