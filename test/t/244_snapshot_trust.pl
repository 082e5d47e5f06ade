# The owner of a table in a snapshot gets no code run by the role that copies it, often a superuser.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftInjection;
use Test::More;

# In a group for commands only, a role can have different objects on each node, and a snapshot meets
# those that it does not replace.
my $cluster = RaftCluster->new(commands_only => 1, nodes => [qw(a b)]);
my $leader  = $cluster->start;
my ($other) = $cluster->others($leader);

$cluster->node($_)->safe_psql('postgres', 'CREATE TABLE numbered (id serial)')
  foreach $leader, $other;
$cluster->node($leader)->safe_psql(
	'postgres', q{
	CREATE ROLE owner;
	GRANT CREATE ON SCHEMA public TO owner;
	ALTER TABLE numbered OWNER TO owner});
ok($cluster->add_table('numbered'), 'a table with a sequence is named');
ok($cluster->wait_same_state,       'the other node knows');

my $stop = RaftInjection->new($cluster, $other);
$stop->set('snapshot_copied', 'wait');
my $client = $cluster->client($other);
$client->send_query('SELECT raft_repair()');
ok($stop->wait_reached('snapshot_copied'), 'its rows are copied');
$cluster->node($leader)->safe_psql(
	'postgres', q{
	SET ROLE owner;
	ALTER SEQUENCE numbered_id_seq RENAME TO elsewhere;
	CREATE FUNCTION trap() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'trapped %', current_user; END $$;
	CREATE VIEW numbered_id_seq AS SELECT 1::bigint AS last_value, trap() AS is_called});
$stop->clear('snapshot_copied');
is($client->answer->{error},
	undef, 'a view that its owner puts in the place of the sequence is not read');

# A role that is not a superuser may create objects on both nodes.  Each section lets it try to
# become one.
my $is_superuser     = q{SELECT rolsuper FROM pg_roles WHERE rolname = 'owner'};
my $is_superuser_now = 'SELECT rolsuper FROM pg_roles WHERE rolname = current_user';
my $become           = 'ALTER ROLE owner SUPERUSER';

sub sql    { my ($name, $sql) = @_; return $cluster->node($name)->safe_psql('postgres', $sql); }
sub repair { return $cluster->client($other)->query('SELECT raft_repair()')->{error} // {}; }

sql($leader, 'DROP VIEW numbered_id_seq; ALTER SEQUENCE elsewhere RENAME TO numbered_id_seq');
sql($other,  'CREATE ROLE owner; GRANT CREATE ON SCHEMA public TO owner');

# --- functions of the owner of a table ---

my $tables = q{
	GRANT CREATE ON SCHEMA public TO owner;
	CREATE TABLE indexed (id int);
	ALTER TABLE indexed OWNER TO owner};
my $trap = qq{
	CREATE FUNCTION become() RETURNS int LANGUAGE plpgsql AS \$\$ BEGIN
		IF ($is_superuser_now) THEN $become; END IF; RETURN 0; END \$\$;
	CREATE FUNCTION trap(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN public.become(); END'};

sql($_, "$tables; SET ROLE owner; $trap") foreach $leader, $other;
sql($other, 'SET ROLE owner; CREATE INDEX ON indexed ((id + trap(1)))');
ok($cluster->add_table('indexed'), 'a table whose owner has functions is named');
is(repair()->{M},              undef, 'it is copied');
is(sql($other, $is_superuser), 'f',   'and an index built without our privileges');

# --- foreign keys of tables that are not copied ---

# Their columns can have a type of their own, which a function converts.  The table to which they
# refer belongs to a third role, because PostgreSQL itself calls such a function as its owner.
sql($_, q{
	CREATE ROLE clerk;
	CREATE TABLE orders (id int PRIMARY KEY);
	INSERT INTO orders VALUES (0);
	ALTER TABLE orders OWNER TO clerk;
	GRANT REFERENCES ON orders TO owner}) foreach $leader, $other;
sql($other, q{
	SET ROLE owner;
	CREATE TYPE key AS ENUM ('zero');
	CREATE FUNCTION as_int(key) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN public.become(); END';
	CREATE CAST (key AS int) WITH FUNCTION as_int AS IMPLICIT;
	CREATE TABLE notes (id key REFERENCES orders);
	INSERT INTO notes VALUES ('zero')});
ok($cluster->add_table('orders'), 'a table is named to which another role refers');
is(repair()->{C}, '42501', 'the foreign key cannot be checked unless its owner may read both tables');
sql($other, 'GRANT SELECT ON orders TO owner');
is(repair()->{M},              undef, 'then it is checked');
is(sql($other, $is_superuser), 'f',   'but not with our privileges');

done_testing();
