# After a snapshot, all objects have the source's owners, privileges and default privileges,
# and no others.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCatalogs;
use RaftCluster;
use RaftShorthand qw(run);
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['c'],
	settings => { 'raft_pg.election_timeout' => '3s' });
$cluster->node($_)->start foreach qw(a b c);

# The roles get other OIDs on each server.
my @roles = ('alice', '"b o=b"', 'eve');
foreach my $name (qw(a b c))
{
	run($name, 'CREATE EXTENSION raft_pg;' . join('', map { "CREATE ROLE $_;" } @roles));
	push @roles, shift @roles;
}
$cluster->start_groups;
my $leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);

run($leader, q{
	CREATE SCHEMA other; CREATE TABLE other.single (id serial PRIMARY KEY);
	ALTER DEFAULT PRIVILEGES FOR ROLE alice REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
	GRANT EXECUTE ON FUNCTION raft_barrier, pg_ls_waldir TO alice; REVOKE SELECT ON pg_proc FROM PUBLIC;
	GRANT SELECT ON raft.applied TO alice; GRANT SELECT (rolname) ON pg_authid TO alice;
	REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC;
	ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO alice WITH GRANT OPTION;
	ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT USAGE ON SEQUENCES TO alice;
	CREATE TABLE secret (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY); REVOKE ALL ON secret, secret_id_seq FROM alice;
	GRANT UPDATE (id) ON secret TO alice; REVOKE USAGE ON TYPE secret FROM PUBLIC;
	CREATE VIEW shared AS TABLE secret; GRANT CREATE ON SCHEMA public TO alice WITH GRANT OPTION;
	SET ROLE alice;
	GRANT SELECT ON shared TO "b o=b"; GRANT CREATE ON SCHEMA public TO "b o=b";
	CREATE FUNCTION f(int) RETURNS int IMMUTABLE RETURN 1; CREATE TYPE span AS RANGE (subtype = int); CREATE TYPE pair AS (a int);
	CREATE TABLE hers (id serial PRIMARY KEY); REVOKE ALL ON hers FROM alice});
$cluster->catch_up;

sub same
{
	my ($name, $what) = @_;
	return is(RaftCatalogs::difference($cluster, $leader, $name), '', $what);
}

run($follower, 'SELECT raft_repair()');
same($follower, 'a repair brings back no revoked privilege, and keeps who has granted what');

my $spoil = 'GRANT EXECUTE ON FUNCTION raft_stop, pg_ls_logdir TO eve;
	REVOKE EXECUTE ON FUNCTION pg_sleep FROM PUBLIC; ALTER SCHEMA public OWNER TO eve; GRANT ALL ON SCHEMA public TO PUBLIC;
	ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO eve;'
  . join '',
  map { "ALTER DEFAULT PRIVILEGES GRANT ALL ON $_ TO eve;" }
  qw(TABLES SEQUENCES FUNCTIONS TYPES SCHEMAS);
$cluster->secretly($follower, "$spoil GRANT ALL ON other.single_id_seq TO eve");
run($follower, 'SELECT raft_repair()');
same($follower, 'a snapshot removes what only this node had granted');

run('c', $spoil);
run('c', "SELECT raft_join('c', '" . $cluster->conninfo($leader) . "', overwrite => true)");
$cluster->set_names(qw(a b c));
$cluster->catch_up;
same('c', "a node that joins gets the group's privileges");

done_testing();
