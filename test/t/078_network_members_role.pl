# Only the role as which the members connect can act as a member: no other role with REPLICATION,
# even if it may read all data and knows the members' secret.
#
# With EXTRA=1, groups also run with a role for each member, change their roles, and leave them to
# service files and PGUSER.  These are formed in SQL, since the README's set-up has one role.

use strict;
use warnings;

use Digest::SHA qw(sha256_hex);
use File::Spec  ();
use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftFrame;
use Test::More;

my $consumer = 'CREATE ROLE cdc LOGIN REPLICATION BYPASSRLS IN ROLE pg_read_all_data';
my @claim    = (application_name => 'raft_pg: b -> a');

# Returns the unsigned id of a node's log, as the proofs have it.
sub log_id
{
	my ($cluster, $name) = @_;
	my ($other) = $cluster->others($name);

	return unpack 'Q', pack 'q',
	  $cluster->value($other,
		"SELECT log_id FROM raft.peers JOIN raft.members USING (node_id) WHERE node = '$name'");
}

# Tests: with these options of its login, "cdc" can call nothing that is only for members.
sub refuses_consumer
{
	my ($cluster, $where, @options) = @_;
	my $leader  = $cluster->wait_leader;
	my ($other) = $cluster->others($leader);
	my $group   = $cluster->value($leader, 'SELECT group_id FROM raft.node');
	my %proof   = map { $_ => sha256_hex("$_ " . log_id($cluster, $other)) } qw(dismiss transfer);

	foreach my $call (
		"transfer_for_member('$other', '5 s', '$proof{transfer}', 'cdc')",
		"admit_known('$other', 'voter', '', '', '', 0, '', NULL)",
		"node_status('$other')",
		"log_base('$group', 0)",
		"offer_snapshot(1, 1000, '$group', '$other', 1, 1000)",
		'begin_snapshot()',
		'snapshot_roles()',
		'catalog_rows()',
		q{stored_rows('raft.peers')},
		'facts()',
		'witness_settings()',
		q{has_library('raft_pg', false)},
		"expect_checksums('$group', '$leader', 1)",
		"dismiss('$proof{dismiss}')")
	{
		like($cluster->error($leader, "SELECT raft.$call", user => 'cdc', @options),
			qr/^42501/, "$where, a consumer cannot call " . $call =~ s/\(.*/()/r);
	}
	like($cluster->error($leader, "TABLE raft.$_", user => 'cdc', @options),
		qr/^42501/, "$where, a consumer cannot read the secret in raft.$_")
	  foreach qw(peers node configuration installed log);
	return;
}

# --- the README's set-up ---

my $cluster    = RaftDatabases->new;
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $group      = $cluster->value($leader, 'SELECT group_id FROM raft.node');
my $proof      = substr sha256_hex("client $group " . log_id($cluster, $follower)), 0, 16;

$cluster->define($consumer);
refuses_consumer($cluster, 'with the proof of membership',
	@claim, options => "-c raft.database_id=0 -c raft.proof=$proof");
like($cluster->error($leader, 'SELECT raft.report()', user => 'cdc'),
	qr/^42501/, 'a consumer cannot ask for the state of a node');
is( RaftFrame::open_stream(
		$cluster->client($leader, user => 'cdc', @claim),
		RaftFrame::call($group, $follower, $leader),
		'')->{C},
	'42501',
	'a consumer cannot open a stream');

$cluster->define('ALTER ROLE cdc CONNECTION LIMIT 0');
like($cluster->outcome($leader, 'SELECT', user => 'cdc', @claim),
	qr/^53300/, 'a consumer that claims to be a member is subject to its connection limit');
$cluster->node($_)->stop foreach $cluster->names;

end_unless_extra();

# --- other set-ups ---

my %role = (a => 'ann', b => 'bob', c => 'cid');

# Forms a group whose members have the connection strings that a function makes of the usual ones.
# Another function gives the environment of a server.
sub form
{
	my ($prefix, $conninfo_of, $environment_of) = @_;
	my $formed = RaftCluster->new(prefix => $prefix, presets => {});

	foreach my $name ($formed->names)
	{
		local %ENV = (%ENV, $environment_of->($name));
		$formed->node($name)->start;
		$formed->execute($name,
			"CREATE ROLE $_ LOGIN REPLICATION BYPASSRLS IN ROLE pg_read_all_data")
		  foreach values %role;
	}
	$formed->create_state;

	my $members = JSON::XS->new->encode(
		{ map { $_ => $formed->conninfo($_) =~ s/user=\S+/$conninfo_of->($_)/er } $formed->names });

	$formed->execute($_, 'SELECT ' . $formed->start_call($_, $members)) foreach $formed->names;
	$formed->define("$consumer; CREATE TABLE item (id int)") or die "$prefix: no group";
	return $formed;
}

# Tests: the members do everything for which they call each other.
sub works
{
	my ($formed, $where) = @_;
	my ($other) = $formed->others($formed->wait_leader);

	is($formed->error($other, 'SELECT raft_repair()'), '', "$where, a member takes a snapshot");
	$formed->make_leader($other);
	ok($formed->define('INSERT INTO item VALUES (1)'), "$where, another leader commits");
	is( $formed->value(
			$other, q{SELECT count(*) FROM raft_verify() WHERE table_name ~ 'item' AND equal}),
		3,
		"$where, raft_verify() compares the members");
	$formed->becomes([$other], q{SELECT count(*) FROM raft_check() WHERE severity = 'error'},
		0, "$where, raft_check() reaches all members");
	return;
}

$cluster = form('each_', sub { "user=$role{ $_[0] }" }, sub { () });
works($cluster, 'with a role for each member');
refuses_consumer($cluster, 'with a role for each member');

# A follower must get the configuration that names a new role before it accepts that role.
foreach my $name ($cluster->names)
{
	$cluster->define("CREATE ROLE new_$name LOGIN REPLICATION BYPASSRLS IN ROLE pg_read_all_data");
	$cluster->on_leader("SELECT raft_alter_node('$name', 'user=new_$name')");
	ok($cluster->catch_up, "all members go on after $name has got another role");
}
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT count(*) FILTER (WHERE usename ~ '^new_') || ' of ' || count(*) FROM pg_stat_activity
		WHERE query ^@ 'Raft stream of'},
	'2 of 2',
	'all streams come to use the new roles');
works($cluster, 'with new roles');
like($cluster->error('a', 'SELECT raft.facts()', user => $role{a}),
	qr/^42501/, 'a role that the members no longer use is no member');

$cluster->value('c', 'SELECT raft_stop()');
is($cluster->error('c', q{SELECT raft.node_status('a')}, user => 'new_c'),
	'', "a stopped node answers the members' role");
like($cluster->error('c', q{SELECT raft.node_status('a')}, user => 'cdc'),
	qr/^42501/, 'a stopped node does not give its secret to a consumer');
$cluster->node($_)->stop foreach $cluster->names;

# Each server logs in as a role of its own, which the others cannot know.
my $directory = File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir());

append_to_file("$directory/$_", "[member]\nuser=$role{$_}\n") foreach keys %role;
foreach ([ service => 'service=member', sub { (PGSERVICEFILE => "$directory/$_[0]") } ],
	[ PGUSER => '', sub { (PGUSER => $role{ $_[0] }) } ])
{
	my ($source, $option, $environment_of) = @$_;

	$cluster = form("${source}_", sub { $option }, $environment_of);
	works($cluster, "with roles from $source");
	refuses_consumer($cluster, "with roles from $source", @claim);
	$cluster->node($_)->stop foreach $cluster->names;
}

done_testing();
