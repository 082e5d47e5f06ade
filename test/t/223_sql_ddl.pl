# What is defined on the leader is defined on all nodes, together with the rows that its transaction
# has changed before and after it.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftCluster;
use RaftDefinitions;
use RaftPreload;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => {
		'raft_pg.election_timeout' => '2s',
		dynamic_library_path       => dirname(RaftPreload::compile_module('employer')) . ':$libdir'
	});
my $leader     = $cluster->start;
my @names      = $cluster->names;
my ($follower) = grep { $_ ne $leader } @names;
my $version    = $cluster->node($leader)->pg_version;

sub run { return RaftDefinitions::execute($cluster, $leader, @_) }

sub same
{
	my ($what, @statements) = @_;
	my $error = run(@statements);

	is($error, '', "$what: the leader commits that") or return;
	return RaftDefinitions::compare($cluster, $leader, $what);
}

is( run('CREATE ROLE owner; CREATE ROLE reader; CREATE ROLE clerk',
		'CREATE SCHEMA app',
		'GRANT USAGE, CREATE ON SCHEMA app TO owner WITH GRANT OPTION',
		'GRANT USAGE ON SCHEMA app TO reader, PUBLIC',
		'CREATE TABLE app.first (id int PRIMARY KEY, n int)',
		'INSERT INTO app.first VALUES (1, 1)'),
	'',
	'a schema is created and filled at once');
same('a table is created',
	'CREATE TABLE item (id int PRIMARY KEY, word text DEFAULT $$x$$ CHECK (word <> $$$$))');
same(
	'rows are written before and after a column is added',
	q{INSERT INTO item VALUES (1, 'one'), (2, 'two')},
	'ALTER TABLE item ADD COLUMN n int NOT NULL DEFAULT 7',
	'UPDATE item SET n = 8 WHERE id = 2',
	'INSERT INTO item VALUES (3, $$three$$, 9)');
same(
	'a column gets another type between changes of rows',
	'UPDATE item SET n = n + 1',
	'ALTER TABLE item ALTER n TYPE bigint',
	'UPDATE item SET n = n * 2 WHERE id < 3',
	'DELETE FROM item WHERE id = 3');
same(
	'a savepoint undoes a definition',
	'INSERT INTO item VALUES (4)',
	'SAVEPOINT s',
	'ALTER TABLE item DROP COLUMN n',
	'DELETE FROM item WHERE id = 1',
	'ROLLBACK TO s',
	'UPDATE item SET n = 0 WHERE id IN (1, 4)');
same(
	'changes before a definition that is undone',
	'INSERT INTO item (id) VALUES (6)',
	'SAVEPOINT s',
	'ALTER TABLE item ADD COLUMN z int',
	'ROLLBACK TO s');
same(
	'types are created and used',
	q{CREATE TYPE mood AS ENUM ('sad', 'happy')},
	'CREATE DOMAIN positive AS int CHECK (VALUE > 0)',
	'CREATE TYPE pair AS (a int, b positive)',
	'ALTER TABLE item ADD m mood, ADD p pair');
same(
	'functions, a view and a trigger',
	'CREATE FUNCTION twice(int) RETURNS int LANGUAGE sql IMMUTABLE AS $$ SELECT 2 * $1 $$',
	'CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := coalesce(NEW.n, 0) + 100; RETURN NEW; END $$',
	'CREATE TRIGGER note BEFORE INSERT ON item FOR EACH ROW EXECUTE FUNCTION note()',
	'CREATE VIEW short AS SELECT id, twice(id) FROM item',
	'INSERT INTO item (id) VALUES (5)');
same(
	'a foreign key',
	'CREATE TABLE part (id int PRIMARY KEY, item int REFERENCES item ON DELETE CASCADE)',
	'INSERT INTO part VALUES (1, 1), (2, 2)',
	'DELETE FROM item WHERE id = 1');
same(
	'a table and a column are renamed between changes of rows',
	'INSERT INTO part VALUES (3, 2)',
	'ALTER TABLE part RENAME TO piece',
	'INSERT INTO piece VALUES (4, 2)',
	'ALTER TABLE piece RENAME COLUMN item TO of');
same(
	'partitions are created and filled',
	'CREATE TABLE log (id int, day date, PRIMARY KEY (id, day)) PARTITION BY RANGE (day)',
	q{CREATE TABLE log_1 PARTITION OF log FOR VALUES FROM ('2026-01-01') TO ('2026-02-01')},
	q{INSERT INTO log VALUES (1, '2026-01-05')});
same(
	'serial and identity columns',
	'CREATE TABLE numbered (id serial PRIMARY KEY, i int GENERATED ALWAYS AS IDENTITY, x int GENERATED ALWAYS AS (1 + 1) STORED)'
);
same(
	'a statement in a function',
	'DO $$ BEGIN FOR i IN 1 .. 3 LOOP EXECUTE format($f$CREATE TABLE many_%s (id int PRIMARY KEY)$f$, i); EXECUTE format($f$INSERT INTO many_%s VALUES (%s)$f$, i, i); END LOOP; END $$'
);
same(
	'rows are written through a view, a rule, a transition table and a cursor, and leave their parent',
	'CREATE TABLE history (n bigint); CREATE TABLE older () INHERITS (history)',
	q{CREATE FUNCTION total() RETURNS trigger LANGUAGE plpgsql AS
	  'BEGIN INSERT INTO history SELECT sum(n) FROM changed; RETURN NULL; END'},
	'CREATE TRIGGER total AFTER UPDATE ON first REFERENCING NEW TABLE AS changed EXECUTE FUNCTION total()',
	'CREATE RULE twice AS ON INSERT TO history DO ALSO INSERT INTO older VALUES (new.n)',
	'CREATE VIEW firsts AS TABLE first; UPDATE firsts SET n = 5',
	'DECLARE c CURSOR FOR TABLE older FOR UPDATE; FETCH c; UPDATE older SET n = 6 WHERE CURRENT OF c',
	'CLOSE c; ALTER TABLE older NO INHERIT history; DELETE FROM history');
same(
	'FREEZE and savepoints',
	'CREATE TABLE frozen (id int PRIMARY KEY, n int)',
	q{COPY frozen FROM PROGRAM 'printf "1\\t1\\n2\\t2\\n"' WITH (FREEZE)},
	'ALTER TABLE frozen ADD x int',
	'SAVEPOINT s',
	'DELETE FROM frozen WHERE id = 1',
	'ROLLBACK TO s',
	'UPDATE frozen SET n = 7',
	'DELETE FROM frozen WHERE id = 2');
same(
	'a table filled by a query',
	'CREATE TABLE copied AS SELECT id, random() AS r, $$x$$::varchar(3) AS v FROM item',
	'UPDATE copied SET v = $$y$$ WHERE id = (SELECT min(id) FROM copied)',
	'PREPARE p (int) AS SELECT $1 AS a, current_user AS who',
	'CREATE TABLE copied_2 (b) WITH (fillfactor = 50) AS EXECUTE p (7)',
	'SELECT * INTO copied_3 FROM copied');
same(
	'an ordinary user creates partitions',
	'GRANT ALL ON SCHEMA app TO clerk',
	'SET ROLE clerk',
	'CREATE TABLE task (id int PRIMARY KEY) PARTITION BY RANGE (id)',
	'CREATE TABLE task_1 PARTITION OF task FOR VALUES FROM (0) TO (10)',
	'CREATE TABLE task_2 (id int PRIMARY KEY)',
	'INSERT INTO task_2 VALUES (12)',
	'ALTER TABLE task ATTACH PARTITION task_2 FOR VALUES FROM (10) TO (20)',
	'INSERT INTO task VALUES (1), (11)',
	'RESET ROLE');
same(
	'what a role owns gets another owner',
	'REASSIGN OWNED BY clerk TO CURRENT_USER',
	'SET ROLE clerk',
	'CREATE TABLE app.own (id int PRIMARY KEY)',
	'RESET ROLE',
	'INSERT INTO task VALUES (2)');
same(
	'the objects of a role are dropped by DROP OWNED',
	'SET SESSION AUTHORIZATION clerk; DROP OWNED BY SESSION_USER');
same(
	'the policies of a role are dropped by DROP OWNED',
	'CREATE TABLE secret (id int PRIMARY KEY)',
	'CREATE POLICY p ON secret TO clerk USING (true)',
	'DROP OWNED BY clerk',
	'CREATE POLICY p ON secret USING (false)',
	'DROP TABLE secret');
same('tables are dropped', 'DROP TABLE many_1, many_2', 'DROP TABLE log CASCADE',
	'DROP VIEW short');

like(
	run('CREATE TRIGGER mine AFTER INSERT ON item FOR EACH ROW EXECUTE FUNCTION raft.capture()'),
	qr/cannot create a trigger with function/,
	"a user's trigger cannot have the function of the capture triggers");
same(
	'objects of other schemas',
	q{CREATE TYPE public.colour AS ENUM ('red')},
	'CREATE FUNCTION public.one() RETURNS int LANGUAGE sql AS $$ SELECT 1 $$',
	'CREATE TABLE public.referred (id int PRIMARY KEY, c public.colour)',
	'CREATE TABLE refers (LIKE public.referred, x int DEFAULT public.one() REFERENCES public.referred)',
	q{INSERT INTO public.referred VALUES (1, 'red')},
	q{INSERT INTO refers VALUES (1, 'red')});
same(
	'a table moves to another schema',
	'ALTER TABLE public.referred SET SCHEMA app',
	'UPDATE referred SET c = NULL');
same('a type takes columns along', 'DROP TYPE public.colour CASCADE', 'UPDATE refers SET id = 2');
same(
	'a schema is renamed',
	'ALTER SCHEMA app RENAME TO application',
	'INSERT INTO application.referred VALUES (2)',
	'ALTER SCHEMA application RENAME TO app');
same('a table is created in passing', 'EXPLAIN ANALYZE CREATE TABLE passing AS SELECT random()');
same(
	'a rule turns a table into a view',
	'CREATE TABLE turned (a int)',
	'CREATE RULE "_RETURN" AS ON SELECT TO turned DO INSTEAD SELECT 1 AS a') if $version < 16;
same(
	'an event trigger is told of no capture trigger',
	q{CREATE FUNCTION public.told() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
		ASSERT NOT EXISTS (SELECT FROM pg_event_trigger_dropped_objects() WHERE object_type = 'trigger');
		END $$},
	'CREATE EVENT TRIGGER told ON sql_drop EXECUTE FUNCTION public.told()',
	'CREATE SCHEMA told CREATE TABLE parent (a int)',
	'CREATE TABLE heir () INHERITS (told.parent); INSERT INTO heir VALUES (1)',
	'DROP SCHEMA told CASCADE',
	'CREATE ROLE tenant; CREATE SCHEMA AUTHORIZATION tenant CREATE TABLE own (a int)',
	'DROP OWNED BY tenant; DROP ROLE tenant',
	'DROP FUNCTION public.told() CASCADE');
is($cluster->client($leader)->query('SELECT raft.capture()')->{error}{C},
	'39P01', 'the function of the capture triggers refuses a direct call');
$cluster->define('CREATE ROLE porter');
$cluster->define('ALTER ROLE porter RENAME TO former_porter');
$cluster->locally(($cluster->others($leader))[0], 'CREATE ROLE porter');
same(
	"a renamed role's name is used again, although a follower has given it to a local role",
	'CREATE ROLE porter',
	'CREATE SCHEMA AUTHORIZATION porter; CREATE SCHEMA AUTHORIZATION former_porter');

# unlogged tables
sub rows_of { return $cluster->locally($_[0], "SELECT count(*) FROM public.$_[1]") }
same(
	'a table becomes unlogged',
	'CREATE TABLE public.loaded (id int)',
	'INSERT INTO loaded VALUES (1), (1)',
	'ALTER TABLE loaded SET UNLOGGED',
	'CREATE UNLOGGED TABLE public.cache AS SELECT 1');
is(rows_of($leader, 'loaded') . rows_of($follower, 'loaded'),
	'20', 'only the leader has the rows of a table that has become unlogged');
same(
	'an unlogged table becomes logged again',
	'TRUNCATE loaded',
	'ALTER TABLE loaded ADD UNIQUE (id)',
	'INSERT INTO loaded VALUES (1), (2), (3)',
	'ALTER TABLE loaded SET LOGGED',
	'DELETE FROM loaded WHERE id = 3');
is(rows_of($follower, 'loaded'), 2, 'all nodes have the rows of a table that has become logged');

# foreign tables
my $loopback = $cluster->node($leader);
same(
	'foreign tables, also imported ones',
	'CREATE EXTENSION postgres_fdw SCHEMA public',
	sprintf(
		q{CREATE SERVER loop FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '%s', port '%s')},
		$loopback->host, $loopback->port),
	q{ALTER SERVER loop OPTIONS (dbname 'postgres')},
	'CREATE USER MAPPING FOR CURRENT_USER SERVER loop',
	'SET search_path = public',
	q{CREATE FOREIGN TABLE app.far (id int) SERVER loop OPTIONS (table_name 'first')},
	'IMPORT FOREIGN SCHEMA public LIMIT TO (loaded, cache) FROM SERVER loop INTO app');
same('foreign tables are dropped with their server', 'DROP SERVER loop CASCADE');

# followers
like(
	RaftDefinitions::execute($cluster, $follower, 'SET TRANSACTION READ WRITE', $_),
	qr/not the leader/,
	"a superuser cannot change a follower: $_")
  foreach 'INSERT INTO first VALUES (99, 1)', 'TRUNCATE first',
  'INSERT INTO public.cache VALUES (1)',
  'CREATE SCHEMA mine', 'ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC';
is(RaftDump::difference($cluster, $leader, $follower, 'app'),
	'', 'nothing remains of DDL that a follower has refused');

# a background worker of another extension
run(q{CREATE FUNCTION public.employer_execute(text) RETURNS text STRICT LANGUAGE c AS 'employer'});
my $define =
  'SELECT public.employer_execute($$CREATE TABLE app.employed (id int PRIMARY KEY); INSERT INTO app.employed VALUES (1)$$)';
is($cluster->value($leader, $define),
	'', 'a background worker of another extension defines a table');
same('a definition by a background worker', 'INSERT INTO employed VALUES (2)');
my $set = q{SELECT public.employer_execute($$SELECT setval('app.numbered_id_seq', 100)$$)};
like(
	$cluster->value($follower, $set),
	qr/cannot execute setval/,
	'a background worker cannot set a sequence on a follower');
is($cluster->value($leader, $set), '', 'a background worker can set a sequence on the leader');
$cluster->eventually('all nodes get the position that a background worker has set',
	sub { $cluster->value($follower, 'SELECT last_value FROM app.numbered_id_seq') == 100 });

is( $cluster->node($leader)->safe_psql(
		'template1',
		'CREATE SCHEMA s; CREATE TABLE s.t (a int); ALTER TABLE s.t ADD b int; DROP TABLE s.t; DROP SCHEMA s; SELECT 1'
	),
	'1',
	'a database without the extension is left alone');

# the next leader continues, and calls a function that defines something
same(
	'a function for a new leader',
	q{CREATE FUNCTION lead(boolean, bigint) RETURNS void LANGUAGE sql AS 'CREATE TABLE app.led (id int PRIMARY KEY)'}
);
$cluster->node($follower)->append_conf('postgresql.conf', q{raft_pg.on_leader_change = 'app.lead'});
$cluster->node($follower)->reload;
$cluster->node($leader)->safe_psql('postgres', "SELECT raft_transfer_leadership('$follower')");
my $former = $leader;
$leader = $follower;
is(run('INSERT INTO first VALUES (2, 2)'),
	'', 'a new leader takes writes as soon as the switchover returns');
$cluster->eventually(
	'what raft_pg.on_leader_change defines is on all nodes',
	sub {
		!grep { !$cluster->value($_, q{SELECT to_regclass('app.led')}) } @names;
	});
same(
	'the next leader defines a table',
	'CREATE TABLE last (id int PRIMARY KEY)',
	'INSERT INTO last VALUES (1)');
is(rows_of($former, 'cache'),      0,  'a former leader keeps no outdated unlogged rows');
is($cluster->differences($leader), '', 'all catalogs and rows are equal');

done_testing();
