# No other node keeps a client from finding the leader: neither by refusing its login, nor by
# passing for the leader.  And a follower cancels queries as a standby does.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => [qw(new witness)],
	settings => {
		'raft_pg.election_timeout' => '2s',
		'raft_pg.max_apply_delay'  => '100ms',
		'raft_pg.databases'        => 'postgres, missing',
		'wal_level'                => 'logical' });
my $admin = getpwuid $<;

foreach my $name (qw(a b new witness))
{
	unlink $cluster->node($name)->data_dir . '/pg_hba.conf';
	$cluster->node($name)->append_conf(
		'pg_hba.conf', 'local all app scram-sha-256
		local all +staff trust
		local all clerk reject
		local all all trust
		local replication all trust');
}
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

$cluster->on_leader(
	q{CREATE ROLE app LOGIN PASSWORD 'secret'; CREATE ROLE trusted LOGIN; CREATE ROLE later;
	CREATE ROLE staff; CREATE ROLE clerk LOGIN IN ROLE staff;
	CREATE TABLE item (id int); GRANT ALL ON item TO PUBLIC});
$cluster->catch_up;

sub found { return $cluster->found_by_libpq(@_); }

# Checks that libpq continues with the leader: with and without a password, and for a role that
# pg_hba.conf admits only as a member of another one.
sub passes_over
{
	my ($name, $what) = @_;

	is(found([ $name, $leader ], $_), $leader, "libpq passes over $what: $_")
	  foreach 'user=app password=secret', 'user=trusted', 'user=clerk';
	return;
}

# Returns the error of a login, or "" if it succeeds.
sub login { return $cluster->client(@_) ? '' : $RaftClient::error; }

# --- no follower passes for the leader ---

my $both = [ $follower, $leader ];
is(found($both, "user=$admin replication=$_"), $leader, "replication=$_ finds the leader")
  foreach qw(database true);
is(found($both, 'user=trusted target_session_attrs=primary'),
	$leader, 'target_session_attrs=primary finds the leader');
is(found([ $leader, $follower ], 'user=trusted target_session_attrs=standby'),
	$follower, 'target_session_attrs=standby finds a follower');
is(found($both, q{user=trusted options='-c default_transaction_read_only=off'}),
	$leader, 'an option of the connection does not hide the leader');
$cluster->on_leader('ALTER DATABASE postgres SET default_transaction_read_only = off');
$cluster->catch_up;
passes_over($follower, 'a follower whose database is set to be writable');

foreach my $user ('trusted', $admin)
{
	my $client = $cluster->client($follower, user => $user);

	$client->value('SET default_transaction_read_only = off');
	is( join(' ',
			@{ $client->{parameters} }{qw(default_transaction_read_only in_hot_standby)},
			$client->value('SHOW transaction_read_only'),
			$client->value(q{SELECT current_setting('transaction_read_only')})),
		'on on on on',
		"other drivers get the same answer, also after SET: $user");
}

# --- a follower that is behind ---

my $points = RaftInjection->new($cluster, $follower);
$points->set('applier_iteration', 'wait');
$cluster->on_leader('INSERT INTO item VALUES (1)');
$points->wait_reached('applier_iteration');
$cluster->on_leader(
	q{ALTER ROLE app PASSWORD 'new'; ALTER ROLE later LOGIN; CREATE ROLE recent LOGIN});
is(found($both, $_), $leader, "libpq passes over a follower that does not know yet of $_")
  foreach 'user=app password=new', 'user=later', 'user=recent';
$points->clear('applier_iteration');
$cluster->on_leader(q{ALTER ROLE app PASSWORD 'secret'});
$cluster->catch_up;
like(
	found([$follower], 'user=app password=wrong'),
	qr/password authentication failed/,
	'a follower reports a wrong password as such');
like(login($leader, user => 'nobody'), qr/^28000/, "the leader's refusal is final");
like(login($follower, user => 'nobody', dbname => 'template1'),
	qr/^28000/, 'the refusal of a login to a database without a group is final');

# --- a new server ---

$cluster->start_spares(qw(new witness));
passes_over('new', 'a server that has not joined yet');
like(login('new', dbname => 'missing'),
	qr/^57P03/, 'libpq is told to pass over a server that does not have the database');

my $join = "'" . $cluster->conninfo($leader) . "'";
$points = RaftInjection->new($cluster, 'new');
$points->set('snapshot_copied', 'wait');
$cluster->node('new')
  ->safe_psql('postgres', "SET raft_pg.local_writes = on; CREATE ROLE reader LOGIN");
$cluster->node('new')->safe_psql('postgres', "SELECT raft_join('new', $join)");
$points->wait_reached('snapshot_copied');
passes_over('new', 'a joining node');
like(login('new', user => 'reader'), qr/^57P03.*joining/, 'a joining node admits no reader');
is(login('new'), '', 'a joining node admits administrators');
$points->clear('snapshot_copied');
$cluster->eventually('a node that has joined admits everybody',
	sub { login('new', user => 'trusted') eq '' });

$cluster->node('witness')
  ->safe_psql('postgres', "CREATE ROLE reader LOGIN; CREATE ROLE monitor LOGIN IN ROLE pg_monitor");
$cluster->node('witness')
  ->safe_psql('postgres', "SELECT raft_join('witness', $join, kind => 'witness')");
$cluster->wait_leader($leader, 'witness');
passes_over('witness', 'a witness');
like(login('witness', user => 'reader'), qr/^57P03.*witness/, 'a witness admits no reader');
is(login('witness', user => 'monitor'), '', 'a witness admits monitoring');

# --- queries that block the applier ---

my %conflicts = (
	'a query is canceled'                              => [ 'ERROR', 'SELECT pg_sleep(600)' ],
	'an idle transaction is terminated'                => ['FATAL'],
	'a query that would catch the error is terminated' =>
	  [ 'FATAL', q{DO 'BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN OTHERS THEN END'} ]);
foreach my $what (sort keys %conflicts)
{
	my ($level, $sql) = @{ $conflicts{$what} };
	my $client = $cluster->client($follower, user => 'trusted', ordinary => 1);

	$client->value('BEGIN; SELECT FROM item');
	$client->send_query($sql) if $sql;
	$cluster->on_leader('TRUNCATE item');
	is(join(' ', @{ $client->answer->{error} }{qw(S C)}),
		"$level 40001", "on a follower, $what with 40001");
	$cluster->catch_up;
}

done_testing();
