# Statements within others, and those that drop schemas on the way: what an inner one does, or fails
# to do, counts as such on all nodes.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use Test::More;

my $cluster    = RaftCluster->new;
my $leader     = $cluster->start;
my ($follower) = grep { $_ ne $leader } $cluster->names;

sub run
{
	my ($statements) = @_;
	my (undef, undef, $error) = $cluster->node($leader)->psql('postgres', $statements);
	return $error;
}

# The same query on the follower, which has everything that the leader has.
sub seen
{
	my ($query) = @_;
	my $index = $cluster->value($leader, 'SELECT applied_index FROM raft_state()');

	$cluster->wait_until('the follower',
		sub { $cluster->value($follower, 'SELECT applied_index FROM raft_state()') >= $index });
	return $cluster->value($follower, $query);
}

run(q{
	CREATE ROLE bob;
	CREATE SCHEMA app;
	CREATE TABLE app.salary (id int PRIMARY KEY);
	CREATE TABLE app.day (id int PRIMARY KEY) PARTITION BY RANGE (id);
	CREATE TABLE app.monday PARTITION OF app.day FOR VALUES FROM (1) TO (10);
	INSERT INTO app.salary VALUES (1), (2);
	INSERT INTO app.day VALUES (1), (2);
	CREATE TABLE mine (a int);
	GRANT ALL ON mine TO bob;
	CREATE FUNCTION empties_other() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN
			BEGIN TRUNCATE app.salary; EXCEPTION WHEN insufficient_privilege THEN NULL; END;
			RETURN NULL;
		END $$;
	CREATE TRIGGER t BEFORE TRUNCATE ON mine EXECUTE FUNCTION empties_other();
	CREATE TRIGGER t BEFORE TRUNCATE ON app.monday EXECUTE FUNCTION public.empties_other()});

is(run('GRANT USAGE ON SCHEMA app TO bob; SET ROLE bob; TRUNCATE mine'),
	'', 'a TRUNCATE succeeds that contains one without the privilege');
is(seen('SELECT count(*) FROM app.salary'), 2, 'no node empties the table of the inner one');

is(run('GRANT TRUNCATE ON app.monday TO bob; SET ROLE bob; TRUNCATE app.monday'),
	'', 'a partition is emptied in the same way');
is(seen('SELECT count(*) FROM app.day'),
	0, 'no row of an emptied partition remains on another node');

is(run(q{ALTER TABLE mine OWNER TO bob; DROP TABLE mine}), '', 'a table is dropped');
is(run(q{CREATE SCHEMA bobs AUTHORIZATION bob; CREATE TABLE bobs.t (id int PRIMARY KEY)}),
	'', 'a schema of a role');
is(run('SET client_min_messages = warning; DROP OWNED BY bob CASCADE'),
	'', 'all that the role owns is dropped');
is(run('CREATE SCHEMA bobs; CREATE TABLE bobs.t (id int PRIMARY KEY)'),
	'', 'a schema with that name is created again');
is(run('INSERT INTO app.salary VALUES (3)'),
	'', 'the group takes writes after a schema was created again');
is( seen(
		q{SELECT count(*) || ' ' || coalesce(to_regclass('bobs.t')::text, 'none') FROM app.salary}),
	'3 bobs.t',
	'the new schema has the rows, and the old table is gone from it');

run(q{
	CREATE DOMAIN app.past AS timestamptz;
	CREATE TABLE app.event (id int PRIMARY KEY, at app.past);
	INSERT INTO app.event VALUES (1, now())});
is( run('ALTER DOMAIN app.past ADD CHECK (VALUE <= clock_timestamp() AND current_query() IS NOT NULL)'
	),
	'',
	'a constraint can be true here and false there');
is(seen(q{SELECT convalidated FROM pg_constraint WHERE contypid = 'app.past'::regtype}),
	't', 'since only the leader validates it');

done_testing();
