# The owner of a table in a snapshot gets no code run by the role that copies it, often a superuser.

use strict;
use warnings;

use RaftCluster;
use RaftInjection;
use Test::More;

my $cluster = RaftCluster->new(nodes => [qw(a b)]);
my $leader  = $cluster->start;
my ($other) = $cluster->others($leader);

$cluster->define('CREATE TABLE numbered (id serial)');
$cluster->node($leader)->safe_psql(
	'postgres', q{
	CREATE ROLE owner;
	GRANT CREATE ON SCHEMA public TO owner;
	ALTER TABLE numbered OWNER TO owner});
ok($cluster->wait_same_state, 'both nodes have a table with a sequence');

my $stop = RaftInjection->new($cluster, $other);
$stop->set('snapshot_copied', 'wait');
my $client = $cluster->client($other);
$client->send_query('SELECT raft_repair()');
ok($stop->wait_reached('snapshot_copied'), 'the rows of a hostile source are copied');
$cluster->node($leader)->safe_psql(
	'postgres', q{
	SET ROLE owner;
	ALTER SEQUENCE numbered_id_seq RENAME TO elsewhere;
	CREATE FUNCTION trap() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'trapped %', current_user; END $$;
	CREATE VIEW numbered_id_seq AS SELECT 1::bigint AS last_value, trap() AS is_called});
$stop->clear('snapshot_copied');
is($client->answer->{error},
	undef, 'a snapshot does not read a view that its owner has put in the place of a sequence');

done_testing();
