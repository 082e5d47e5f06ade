# The owner of a table in a snapshot gets no code run by the role that copies it, often a superuser.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftInjection;
use RaftShorthand qw(run);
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
	undef, 'a view that its owner puts in the place of the sequence is not read');

# The owner of a table tries to become a superuser through the function of an index.
my $is_superuser     = q{SELECT rolsuper FROM pg_roles WHERE rolname = 'owner'};
my $is_superuser_now = 'SELECT rolsuper FROM pg_roles WHERE rolname = current_user';
my $become           = 'ALTER ROLE owner SUPERUSER';

sub repair { return $cluster->client($other)->query('SELECT raft_repair()')->{error} // {}; }

run($leader, 'DROP VIEW numbered_id_seq; ALTER SEQUENCE elsewhere RENAME TO numbered_id_seq');

my $tables = q{
	GRANT CREATE ON SCHEMA public TO owner;
	CREATE TABLE indexed (id int);
	ALTER TABLE indexed OWNER TO owner};
my $trap = qq{
	CREATE FUNCTION become() RETURNS int LANGUAGE plpgsql AS \$\$ BEGIN
		IF ($is_superuser_now) THEN $become; END IF; RETURN 0; END \$\$;
	CREATE FUNCTION trap(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN public.become(); END'};

$cluster->define(
	"$tables; SET ROLE owner; $trap; INSERT INTO indexed VALUES (1);
	CREATE INDEX ON indexed ((id + trap(1)))");
is(repair()->{M}, undef, 'a table whose owner has functions is copied');
$cluster->wait_until('the index',
	sub { run($other, 'SELECT bool_and(indisvalid) FROM pg_index') eq 't' });
is(run($other, $is_superuser),
	'f', "an index of a snapshot is built without a superuser's privileges");

done_testing();
