# Indexes on followers: their functions get the writer's search path and no more privileges, and
# neither a long build nor a failing expression holds up the applier or a new leader.
use strict;
use warnings;

use RaftCluster;
use RaftDump;
use RaftShorthand qw(log_of);
use Test::More;

my $cluster = RaftCluster->new(
	reuse_sessions => 1,
	settings       => {
		'raft_pg.election_timeout'       => '1500ms',
		'raft_pg.index_function_timeout' => 0 });
my $leader = $cluster->start;
my ($client, @followers, %holders);

# Advisory locks that make f() wait or fail on one node.
my ($WAIT, $FAIL) = (1, 2);

sub find_leader
{
	$leader    = $cluster->wait_leader(@_) or BAIL_OUT('no leader');
	$client    = $cluster->client($leader);
	@followers = $cluster->others($leader);
	return;
}

sub code_of { return $_[0]{error} ? "$_[0]{error}{C} $_[0]{error}{M}" : '' }

# Each statement by itself; returns the errors.
sub run
{
	return join '', map { code_of($client->query($_)) } @_;
}

sub hold
{
	my ($lock, @names) = @_;
	($holders{"$lock $_"} = $cluster->client($_))->value("SELECT pg_advisory_lock($lock)")
	  foreach @names;
	return;
}

sub release
{
	(delete $holders{$_})->close foreach keys %holders;
	return;
}

my $invalid = q{SELECT coalesce(string_agg(relname, ' ' ORDER BY relname), '')
				FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE NOT indisvalid};
my $builder_waits = q{SELECT count(*) FROM pg_stat_activity
					  WHERE backend_type = 'raft_pg maintenance' AND wait_event = 'advisory'};

sub invalid_on
{
	my ($names, $expected, $name) = @_;

	$cluster->catch_up or BAIL_OUT('a node does not apply');
	return $cluster->becomes($names, $invalid, $expected, $name);
}

# All indexes are valid everywhere, and each B-tree has all rows.
sub all_built
{
	my ($name) = @_;

	invalid_on([ $cluster->names ], '', $name);
	return $cluster->becomes(
		[ $cluster->names ],
		q{SELECT count(bt_index_parent_check(c.oid, true)) >= 0 FROM pg_class c
		  WHERE relkind = 'i' AND relam = 403 AND relnamespace = 'public'::regnamespace},
		't',
		"$name: each B-tree has all rows");
}

sub new_table
{
	my ($name, $columns) = (@_, 'id int PRIMARY KEY, a int');
	return "CREATE TABLE $name ($columns);
			INSERT INTO $name SELECT i, i FROM generate_series(1, 100) i";
}

find_leader;
is( run('CREATE EXTENSION amcheck',
		qq{CREATE FUNCTION f(i bigint) RETURNS bigint IMMUTABLE LANGUAGE plpgsql AS \$\$ BEGIN
			 PERFORM pg_advisory_xact_lock_shared($WAIT);
			 IF NOT pg_try_advisory_xact_lock_shared($FAIL) THEN RAISE 'not here'; END IF;
			 RETURN i;
		   END \$\$},
		new_table('other')),
	'',
	'a function is created that can wait or fail on one node');

# --- settings ---

# Since 17 PostgreSQL defines and builds an index with only pg_catalog in the path.
my $builds_without_path = $cluster->node($leader)->pg_version >= 17;
my ($squeeze, $minus) = map { $builds_without_path ? "lib.$_" : $_ } qw(squeeze minus);

is( run(q{CREATE SCHEMA shop; CREATE SCHEMA lib; CREATE SCHEMA decoy; CREATE ROLE writer;
		  GRANT USAGE ON SCHEMA shop, lib TO writer; CREATE SCHEMA evil AUTHORIZATION writer;
		  CREATE FUNCTION decoy.squeeze(text) RETURNS text IMMUTABLE RETURN 'decoy';
		  CREATE FUNCTION lib.squeeze(text) RETURNS text IMMUTABLE RETURN replace($1, ' ', '');
		  SET LOCAL search_path = shop, lib;
		  CREATE FUNCTION slug(text) RETURNS text IMMUTABLE LANGUAGE plpgsql
			AS 'BEGIN RETURN lower(squeeze($1)); END';
		  CREATE FUNCTION norm(text) RETURNS text IMMUTABLE LANGUAGE sql
			AS 'SELECT } . $squeeze . q{($1)';
		  CREATE TABLE item (id int PRIMARY KEY, name text, EXCLUDE (norm(name) WITH =));
		  CREATE INDEX ON item (slug(name));
		  CREATE INDEX ON item (id) WHERE norm(name) <> '';
		  CREATE DOMAIN positive int CHECK (VALUE > 0);
		  GRANT INSERT ON item TO writer},
		q{BEGIN; SET LOCAL search_path = shop, lib; INSERT INTO item VALUES (1, 'Green Tea');
		  SET LOCAL search_path = decoy; COMMIT}),
	'',
	'indexes are created whose functions rely on the search path');
$cluster->catch_up;
my $by_slug = q{SET LOCAL enable_seqscan = off; SET LOCAL search_path = shop, lib;
				SELECT string_agg(id::text, ' ') FROM item WHERE slug(name) = 'greentea'};
$cluster->becomes(\@followers, $by_slug, 1,
	'index functions on followers get the search path of the writing statement');
unlike(
	log_of($followers[0]),
	qr/is invalid on this node/,
	"no index becomes invalid on a follower without the writer's search path");

is( run(q{BEGIN; SET LOCAL ROLE writer; SET LOCAL search_path = evil, shop, lib;
		  CREATE FUNCTION squeeze(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
			IF current_user <> 'writer' THEN RAISE LOG 'evil is %', current_user; END IF;
			RETURN $1;
		  END $$;
		  INSERT INTO item VALUES (2, 'coffee'); COMMIT}),
	'',
	'a writer puts its own function first in the path');
$cluster->catch_up;
unlike(
	log_of($_),
	qr/LOG: +evil is/,
	"$_ does not run the function that a writer has put first in the path") foreach @followers;

run('ALTER SCHEMA lib RENAME TO library');
$cluster->becomes(
	[ $leader, @followers ],
	q{SELECT DISTINCT search_path FROM raft.indexes WHERE search_path LIKE 'shop%'},
	'shop, library',
	"a schema that is renamed stays in the path of an index's creator") if !$builds_without_path;
run('ALTER SCHEMA library RENAME TO lib');

is( run(q{CREATE FUNCTION hungry(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
			ASSERT current_setting('maintenance_work_mem') = '200MB';
			RETURN i;
		  END $$},
		new_table('big'),
		q{SET maintenance_work_mem = '200MB'; CREATE INDEX ON big (hungry(a));
		  RESET maintenance_work_mem}),
	'',
	"an index is created that needs its creator's maintenance_work_mem");
invalid_on(\@followers, '', "followers build an index with its creator's maintenance_work_mem");

is( run(q{SET search_path = lib;
		  CREATE FUNCTION minus(float8, float8) RETURNS float8 IMMUTABLE RETURN $1 - $2;
		  CREATE FUNCTION gap(float8, float8) RETURNS float8 IMMUTABLE LANGUAGE plpgsql
			AS 'BEGIN RETURN } . $minus . q{($1, $2); END';
		  CREATE TYPE span AS RANGE (subtype = float8, subtype_diff = gap);
		  CREATE TABLE spans (s span); CREATE INDEX ON spans USING gist (s);
		  INSERT INTO spans SELECT span(i, i + 1) FROM generate_series(1, 600) i;
		  RESET search_path}),
	'',
	'a range type is indexed whose function relies on the search path');
invalid_on(\@followers, '', "a range type's function gets the search path on followers");

# Only the leader forgets the dead entry.
is( run(q{CREATE TABLE unordered (j json[]); CREATE INDEX ON unordered (j);
		  INSERT INTO unordered VALUES ('{1}')},
		'DELETE FROM unordered',
		'VACUUM FULL unordered',
		q{INSERT INTO unordered VALUES ('{2}')}),
	'',
	'an index on a type without an order takes one row');
$cluster->becomes(\@followers, 'TABLE unordered',
	'{2}', 'followers store a row in an index without an order, beside a dead entry');
run('DROP TABLE unordered');

run(q{CREATE TABLE twice (id int NOT NULL, what text);
	  INSERT INTO twice VALUES (1, 'kept'), (1, 'gone')},
	'CREATE UNIQUE INDEX CONCURRENTLY twice_id ON twice (id)',
	q{DELETE FROM twice WHERE what = 'gone'; REINDEX INDEX twice_id});
$cluster->becomes(\@followers, q{SELECT string_agg(what, ' ') FROM twice},
	'kept', 'a key that REINDEX makes valid does not identify the rows that were deleted before');

$cluster->catch_up;
$cluster->client($followers[0])->value('SELECT raft_repair()');
if ($builds_without_path)
{
	like(run('REINDEX INDEX shop.item_slug_idx'),
		qr/^42883/, 'REINDEX cannot build an index whose function relies on the search path');
	invalid_on([ $followers[0] ],
		'item_slug_idx', 'an index that REINDEX cannot build is unbuilt after a snapshot');
	run('ALTER FUNCTION shop.slug SET search_path = lib');
}
invalid_on([ $followers[0] ],
	'', "a snapshot builds the indexes that rely on their creator's settings");
$cluster->client($followers[0])->value('SELECT raft_repair()') foreach 1 .. 2;
invalid_on([ $followers[0] ], '', 'a snapshot builds an index that the last snapshot had, too');
$cluster->becomes([ $followers[0] ],
	$by_slug, 1, "a snapshot builds indexes with their creator's search path");
is($cluster->value($leader, 'SELECT bool_and(equal) FROM raft_verify()'),
	't', "the search path of a snapshot's index build does not affect its rows");
run('DROP TABLE big');

my $reader = $cluster->client($followers[0]);
run(new_table('dead'));
$cluster->catch_up;
$reader->value('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
run('DELETE FROM dead WHERE a = 7');
$cluster->wait_until('the row to go',
	sub { run('VACUUM dead'); run('CREATE INDEX ON dead ((1 / (a - 7)))') eq '' });
invalid_on(\@followers, '', 'no expression is evaluated for a deleted row that a follower keeps');
$reader->close;

# --- an expression that fails on one node ---

# The constant call makes the build fail even without rows.
run('CREATE TABLE lone (a int)', 'CREATE UNIQUE INDEX lone_f ON lone ((a + f(0)))');
$cluster->catch_up;
hold($FAIL, $followers[0]);
run('INSERT INTO lone VALUES (1)', 'DELETE FROM lone');
invalid_on([ $followers[0] ],
	'lone_f', "a table's only index becomes unbuilt where its function fails");
my $lone =
  q{SELECT concat(relhasindex, pg_relation_size(oid)) FROM pg_class WHERE relname = 'lone'};
$cluster->wait_until(
	'VACUUM to find neither rows nor an index',
	sub {
		$cluster->value($followers[0], 'VACUUM lone');
		$cluster->value($followers[0], $lone) eq 'f0';
	});
release;
invalid_on([ $followers[0] ], '', 'an unbuilt index is built after VACUUM has emptied its table');
is($cluster->value($followers[0], $lone),
	't0', "building a table's only index sets relhasindex again");
run('DROP TABLE lone');

run(new_table('t'),
	'CREATE UNIQUE INDEX t_f ON t (f(a))',
	'CREATE INDEX t_g ON t (a) WHERE f(a) > 0',
	q{CREATE TABLE tree (id int, a int) PARTITION BY LIST (id);
	  CREATE TABLE leaf PARTITION OF tree DEFAULT; CREATE INDEX leaf_f ON leaf (f(a));
	  CREATE INDEX leaf_g ON leaf (f(id)); CREATE INDEX leaf_h ON leaf (f(id + a));
	  CREATE TABLE forest (LIKE t) PARTITION BY LIST (id);
	  CREATE TABLE t_child (id int REFERENCES t);
	  CREATE MATERIALIZED VIEW seen AS SELECT a FROM leaf; CREATE INDEX seen_f ON seen (f(a))});
all_built('all nodes build indexes with a function');
hold($FAIL, $followers[0]);
run('INSERT INTO t VALUES (101, 101)');
invalid_on([ $followers[0] ], 't_f t_g', 'indexes that fail on one node are invalid there');
invalid_on([ $followers[1] ], '', 'an index that fails on one follower is valid on the other');
$cluster->becomes(\@followers, 'SELECT count(*) FROM t',
	101, 'a follower stores a row whose index function fails');
$cluster->becomes(
	[$leader],
	q{SELECT string_agg(node || ' ' || detail, ', ') FROM raft_check() WHERE object = 'public.t_f'},
	"$followers[0] Its build has failed: not here",
	'raft_check() reports an index whose build fails on a follower');
like(
	log_of($followers[0]),
	qr/index "public.t_f" is invalid on this node/,
	'the server log reports an index that has become invalid');
is($cluster->value($followers[0], 'SELECT apply_retries FROM pg_stat_raft'),
	0, 'a failing index function is no error of the applier');

run('INSERT INTO leaf VALUES (1, 1)',
	'REFRESH MATERIALIZED VIEW seen',
	'CREATE INDEX tree_f ON ONLY tree (f(a))');
invalid_on(
	[ $followers[0] ],
	'leaf_f leaf_g leaf_h seen_f t_f t_g tree_f',
	'indexes of partitions and materialized views become invalid where they fail');

sub dump_error
{
	my @options = @_;
	return eval { RaftDump::dumped($cluster->node($followers[0]), @options); '' } // $@;
}
like(
	dump_error(),
	qr/cannot dump table "t" until index "t_.+" is built/,
	'pg_dump fails on a node that cannot build an index');
like(
	dump_error('-t', 'seen'),
	qr/cannot dump table "seen"/,
	'pg_dump fails for a materialized view with an unbuilt index');
is(dump_error('-t', 'other'), '', 'pg_dump dumps a table whose own indexes are built');

my $first = $leader;
$cluster->on_leader("SELECT raft_transfer_leadership('$followers[0]')");
find_leader;
like(
	run('INSERT INTO t VALUES (102, 101)'),
	qr/^55000 cannot write table "t" until index "t_f" is built/,
	'a leader refuses writes to a table whose index it cannot build');

run('CREATE ROLE clerk LOGIN', 'GRANT INSERT ON t TO clerk');
like($cluster->client($leader)->query('INSERT INTO t VALUES (102, 101)')->{error}{D},
	qr/not here/, "the table's owner is told why the build has failed");
like(
	$cluster->client($leader, user => 'clerk')->query('INSERT INTO t VALUES (102, 101)')
	  ->{error}{D},
	qr/has failed: an error that only superusers can see/,
	'a role that may only write the table is not');

foreach my $statement (
	'CREATE TABLE t_other (id int REFERENCES t)',
	'ALTER TABLE other ADD t int REFERENCES t',
	'ALTER TABLE t_child ALTER id TYPE bigint',
	'ALTER TABLE t ADD UNIQUE USING INDEX t_f',
	'ALTER TABLE forest ATTACH PARTITION t DEFAULT',
	'ALTER INDEX tree_f ATTACH PARTITION leaf_f',
	'CREATE INDEX ON tree (f(a))',
	'ALTER TABLE leaf CLUSTER ON leaf_f',
	'CLUSTER leaf USING leaf_f',
	'REINDEX TABLE CONCURRENTLY leaf')
{
	like(
		run($statement),
		qr/^55000 cannot \w+ table "\w+" until index/,
		"a leader with unbuilt indexes refuses $statement");
}
like(run('REINDEX INDEX t_f'), qr/not here/, 'REINDEX shows why an index cannot be built');
is( run('ALTER TABLE t ADD b int DEFAULT 1 CHECK (b > 0)',
		'CREATE TABLE t_like (LIKE t INCLUDING INDEXES)',
		'ALTER INDEX t_g RENAME TO t_g_ccnew',
		'DROP INDEX leaf_g'),
	'',
	'a leader with unbuilt indexes executes other DDL, and can drop one');
invalid_on([$first], 'tree_f', "a leader's unbuilt indexes stay valid on other nodes");

my $blocker = $cluster->client($leader);
$blocker->value('BEGIN; TABLE leaf');
$client->send_query('DROP INDEX CONCURRENTLY leaf_h');
$cluster->becomes(
	[$first], $invalid,
	'leaf_h tree_f',
	"DROP INDEX CONCURRENTLY makes a leader's unbuilt index invalid on other nodes");
$blocker->close;
is(code_of($client->answer), '', "DROP INDEX CONCURRENTLY drops a leader's unbuilt index");
run('DROP INDEX tree_f');
$cluster->client($first)->value('SELECT raft_repair()');
invalid_on([$first], '', "a snapshot has the source's unbuilt indexes as valid ones");
release;
all_built('the indexes are rebuilt when the cause is gone');
like(run('INSERT INTO t VALUES (102, 101)'),
	qr/^23505/, 'a unique index is enforced once it is rebuilt');
run('DROP TABLE t, t_child, t_like, tree CASCADE');
$cluster->becomes(
	[ $cluster->names ],
	'SELECT count(*) FROM raft.indexes WHERE index NOT IN (SELECT indexrelid FROM pg_index)',
	0, 'no node keeps the settings of a dropped index');

# --- long builds ---

run(new_table('slow'),      new_table('keyless', 'id int NOT NULL, a int'),
	new_table('rewritten'), 'CREATE INDEX rewritten_f ON rewritten (f(a))',
	q{CREATE TABLE whole (id int NOT NULL, a int) PARTITION BY RANGE (id);
	  CREATE TABLE p1 PARTITION OF whole FOR VALUES FROM (0) TO (1000);
	  INSERT INTO whole SELECT i, i FROM generate_series(1, 100) i;
	  CREATE TABLE p2 (LIKE whole); INSERT INTO p2 VALUES (1001, 1)},
	new_table('words', 'id int, a varchar(10)'));
all_built('all nodes build the indexes of small tables');
hold($WAIT, @followers);
is(run('CREATE UNIQUE INDEX slow_f ON slow (f(a))'),
	'', 'an index is created that takes long on followers');
invalid_on(\@followers, 'slow_f', 'a long index build does not hold up the appliers');
$cluster->becomes(\@followers, $builder_waits, 1,
	'the maintenance worker takes over a long index build');
my $dumper = $cluster->client($followers[0]);
$dumper->value(q{SET statement_timeout = '200ms'; SET application_name = pg_dump});
like(code_of($dumper->query('SET row_security = off')),
	qr/^57014/, 'pg_dump on a follower waits for an index build');
$dumper->close;
run('INSERT INTO slow VALUES (101, 101)',
	'UPDATE slow SET a = -a WHERE id < 10',
	'DELETE FROM slow WHERE id = 50');
$cluster->becomes(\@followers, 'SELECT sum(a) FROM slow',
	5011, 'appliers write a table while its index is being built');

# The first index takes all the time that the applier has for this transaction.
is( run(q{CREATE INDEX keyless_f ON keyless (f(a));
		  ALTER TABLE keyless ADD PRIMARY KEY (id), ADD EXCLUDE (a WITH =);
		  CREATE UNIQUE INDEX keyless_a ON keyless (a);
		  ALTER TABLE whole ADD PRIMARY KEY (id);
		  ALTER TABLE p2 ADD PRIMARY KEY (id);
		  CREATE UNIQUE INDEX words_a ON words (a);
		  CREATE INDEX words_id ON words (id);
		  CREATE INDEX words_gone ON words (id, a);
		  ALTER TABLE rewritten ALTER id TYPE bigint}),
	'',
	'one transaction creates a slow index, constraints and partitions, and rewrites a table');
invalid_on(
	\@followers,
	'keyless_a keyless_a_excl keyless_f keyless_pkey p1_pkey p2_pkey rewritten_f slow_f'
	  . ' words_a words_gone words_id',
	"after a slow index, the applier leaves a transaction's other indexes unbuilt");
is( run('CREATE TABLE child (id int REFERENCES keyless, w int REFERENCES whole)',
		'ALTER TABLE keyless ADD UNIQUE USING INDEX keyless_a',
		'ALTER TABLE keyless REPLICA IDENTITY USING INDEX keyless_pkey, CLUSTER ON keyless_a',
		'ALTER TABLE whole ATTACH PARTITION p2 FOR VALUES FROM (1000) TO (2000)',
		'ALTER TABLE words ALTER a TYPE varchar(20)',
		'DROP INDEX words_id',
		'DROP INDEX CONCURRENTLY words_gone',
		'UPDATE keyless SET a = 0 WHERE id = 1'),
	'',
	'the leader executes DDL that needs or drops indexes which followers do not have');

# Logical decoding of the UPDATE needs the table's keys.
my $unbuilt =
  $RaftCluster::is_logical ? 'keyless_f' : 'keyless_a keyless_a_excl keyless_f keyless_pkey';
invalid_on(
	\@followers,
	"$unbuilt p1_pkey p2_pkey rewritten_f slow_f",
	'followers apply DDL without the unbuilt indexes that it needs');
is($cluster->value($leader, 'SELECT bool_and(equal) FROM raft_verify()'),
	't', 'raft_verify() finds no difference');
run('DO $$ BEGIN FOR i IN 1 .. 8000 LOOP UPDATE keyless SET a = a + 1000 WHERE id = 1 + i % 100;
	 END LOOP; END $$');
invalid_on(
	\@followers,
	'keyless_f p1_pkey p2_pkey rewritten_f slow_f',
	'an applier builds a key instead of scanning for each statement of a large transaction');
is(run('ALTER TABLE slow ADD b int'),
	'', 'the leader alters a table that followers are still indexing');
$cluster->becomes(\@followers, 'SELECT count(b) FROM slow',
	0, "DDL on a follower does not wait for the build of its table's index");

# --- a failover, and a crash ---

$cluster->becomes(\@followers, $builder_waits, 1,
	'a long index build goes on after DDL on its table');
my $old = $leader;
$cluster->crash($old);
find_leader(@followers);
$cluster->becomes(
	[$leader], q{SELECT current_setting('transaction_read_only')},
	'off',     'a node with unbuilt indexes becomes a writable leader');
$client = $cluster->client($leader);
is(run('INSERT INTO other VALUES (1000, 1)'),
	'', 'a leader with unbuilt indexes takes writes to other tables');
is( run("SET lock_timeout = 10", 'INSERT INTO slow VALUES (200, 20)', 'RESET lock_timeout'),
	'55P03 cannot write table "slow" until index "slow_f" is built on this node',
	'a leader takes no writes to a table whose unique index is unbuilt');

my @writers = map { $cluster->client($leader) } 1 .. 3;
$writers[0]->send_query('INSERT INTO slow VALUES (200, 20)');
$writers[1]->send_query('INSERT INTO slow VALUES (200, 21) ON CONFLICT (f(a)) DO UPDATE SET b = 1');
$writers[2]->send_query('ALTER TABLE slow CLUSTER ON slow_f');
$cluster->becomes(
	[$leader], q{SELECT count(*) FROM pg_stat_raft_sessions WHERE waiting_for = 'index'},
	3,         "writers and DDL wait for a leader's unbuilt unique index");

my ($last) = grep { $_ ne $leader && $_ ne $old } $cluster->names;
$cluster->start_again($old);
$cluster->catch_up;
$cluster->crash($last);
release;
like(code_of($writers[0]->answer),
	qr/^23505/, 'a writer that has waited for a unique index fails at its duplicate');
is(code_of($writers[1]->answer),
	'', 'ON CONFLICT finds its row in an index for which it has waited');
is(code_of($writers[2]->answer), '', 'DDL that has waited for an index finds it valid');
$cluster->start_again($last);
all_built('all indexes are built in the end, also after a crash');
find_leader;
is(RaftDump::difference($cluster, $leader, $_, 'public'), '', "$_ has the same dump")
  foreach @followers;
$cluster->becomes(
	[ $cluster->names ],
	q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'raft_pg maintenance'},
	0, 'the maintenance workers end when all indexes are built');

done_testing();
