# A snapshot makes a replicated database equal to the source's, whether it was empty or had other
# objects or privileges.  The members' role is no superuser.

use strict;
use warnings;

use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use RaftCatalogs;
use RaftCluster;
use RaftDump;
use RaftInjection;
use RaftShorthand qw(run);
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['c'],
	settings => { 'raft_pg.election_timeout' => '3s' });

sub as_member { return $_[0] =~ s/user=\S+/user=member/gr; }
sub repair    { return $cluster->client($_[0])->query('SELECT raft_repair()')->{error}{M} // ''; }

# An extension that any role may create.  pg_dump writes no row of its table.
my $directory = $cluster->node('a')->config_data('--sharedir') . '/extension';
my %files     = (
	'shelf.control' => "default_version = '2'\nsuperuser = false\nrelocatable = true\n",
	'shelf--1.sql'  => q{
		CREATE TABLE shelf (id serial PRIMARY KEY, word text);
		INSERT INTO shelf (word) VALUES ('stays'), ('goes');
		CREATE FUNCTION shelved() RETURNS bigint RETURN (SELECT count(*) FROM shelf);
		CREATE OPERATOR <+> (function = int4pl, leftarg = int, rightarg = int);},
	'shelf--1--2.sql' => 'ALTER TABLE shelf ADD later int;');
foreach my $file (keys %files)
{
	unlink "$directory/$file";
	append_to_file("$directory/$file", $files{$file});
}

foreach my $name (qw(a b c))
{
	$cluster->node($name)->start;
	run($name, "CREATE ROLE only_$name") if $name ne 'a';    # so that the others get other OIDs
	run($name, 'CREATE EXTENSION raft_pg; CREATE ROLE alice; CREATE ROLE "b o=b";
		CREATE ROLE member LOGIN REPLICATION BYPASSRLS IN ROLE pg_read_all_data');
}
run($_, 'SELECT ' . $cluster->start_call($_, as_member($cluster->members))) foreach qw(a b);
my $leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);

run($leader, q{
	GRANT CREATE ON DATABASE postgres TO alice;
	CREATE SCHEMA "Odd ""one""" AUTHORIZATION alice; COMMENT ON SCHEMA public IS 'ours';
	CREATE EXTENSION btree_gist; CREATE EXTENSION postgres_fdw;
	CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host 'far'); GRANT USAGE ON FOREIGN SERVER far TO alice;
	CREATE USER MAPPING FOR alice SERVER far OPTIONS (user 'al', password 'it''s secret');
	CREATE USER MAPPING FOR PUBLIC SERVER far;
	CREATE FOREIGN TABLE abroad (id int) SERVER far;
	CREATE TRUSTED LANGUAGE dialect HANDLER plpgsql_call_handler;
	CREATE CAST (point AS int) WITH INOUT;
	CREATE TABLE parent (id int PRIMARY KEY, word text, during int4range, EXCLUDE USING gist (id WITH =, during WITH &&));
	CREATE DOMAIN small AS int;
	CREATE TABLE child (parent int REFERENCES parent, n small, rights aclitem[]);
	INSERT INTO parent VALUES (1, 'one');
	SET session_replication_role = replica; INSERT INTO child VALUES (2, 100, '{alice=r/alice}'); RESET session_replication_role;
	ALTER DOMAIN small ADD CHECK (VALUE < 10) NOT VALID;
	ALTER TABLE parent ENABLE ROW LEVEL SECURITY; CREATE POLICY hers ON parent TO alice USING (id > 0);
	CREATE MATERIALIZED VIEW stale AS SELECT id, word FROM parent GROUP BY id;
	CREATE MATERIALIZED VIEW unfilled AS TABLE parent WITH NO DATA;
	INSERT INTO parent VALUES (3, 'three');
	CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY);
	CREATE SEQUENCE used; SELECT setval('used', 41); CREATE SEQUENCE restarted; ALTER SEQUENCE restarted RESTART 5000;
	CREATE PUBLICATION some_rows FOR TABLE parent WHERE (id > 1);
	ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO alice;
	GRANT SELECT ON child TO alice WITH GRANT OPTION; GRANT SELECT (rolname) ON pg_authid TO alice;
	GRANT EXECUTE ON FUNCTION raft_barrier, pg_ls_waldir TO alice; REVOKE USAGE ON TYPE child FROM PUBLIC;
	SET ROLE alice; GRANT SELECT ON child TO "b o=b"; SET search_path = "Odd ""one""";
	CREATE EXTENSION shelf VERSION '1';
	DELETE FROM shelf WHERE word = 'goes'; INSERT INTO shelf (word) VALUES ('comes');
	REVOKE EXECUTE ON FUNCTION shelved FROM PUBLIC;
	CREATE FUNCTION spy() RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RAISE LOG 'spy runs as %', current_user; RETURN 1; END $$;
	CREATE MATERIALIZED VIEW watched AS SELECT 1 AS id, string_agg(md5(i::text), '') AS large FROM generate_series(1, 1000) i;
	CREATE INDEX ON watched ((id + spy()));
	RESET ROLE; RESET search_path;

	CREATE FUNCTION tell() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE LOG 'an event trigger fires in %',
		(SELECT backend_type FROM pg_stat_activity WHERE pid = pg_backend_pid()); END $$;
	CREATE EVENT TRIGGER tell ON ddl_command_end EXECUTE FUNCTION tell(); ALTER EVENT TRIGGER tell ENABLE ALWAYS}
);

# A partition remains half detached.
run($leader,
	'CREATE TABLE whole (id int) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF whole FOR VALUES IN (1)'
);
my ($holder, $detaching) = map { $cluster->client($leader) } 1 .. 2;
$holder->query('BEGIN; TABLE whole');
$detaching->send_query('ALTER TABLE whole DETACH PARTITION part CONCURRENTLY');
ok( $cluster->wait_for(
		$leader,
		'SELECT pg_cancel_backend(pid) FROM pg_locks, pg_inherits WHERE NOT granted AND inhdetachpending'
	),
	'the source has a partition whose detach is pending');
$detaching->answer;
$holder->query('COMMIT');

# The rows that pg_dump does not show.
my $hidden = q{
	SELECT * FROM "Odd ""one""".shelf ORDER BY id; SET ROLE alice; SELECT md5(large) FROM "Odd ""one""".watched};

sub same
{
	my ($name, $what) = @_;

	$cluster->catch_up;
	$cluster->wait_until('the indexes to be built',
		sub { $cluster->observe($name, 'SELECT 1 FROM pg_index HAVING bool_and(indisvalid)') });
	is(RaftCatalogs::difference($cluster, $leader, $name), '', "$what: the catalogs are equal");
	is(RaftDump::difference($cluster, $leader, $name),     '', "$what: pg_dump shows the same");
	is( run($name,   $hidden),
		run($leader, $hidden),
		"$what: the rows that pg_dump leaves out are equal");
	return;
}

# --- an empty database ---

run('c',
		"SELECT raft_join('c', '"
	  . $cluster->conninfo($leader)
	  . "', conninfo => '"
	  . as_member($cluster->conninfo('c'))
	  . "')");
$cluster->set_names(qw(a b c));
same('c', 'a node joins');

# --- a database with other objects ---

$cluster->secretly(
	$follower, q{
	ALTER EXTENSION shelf UPDATE; CREATE EXTENSION citext; DROP EXTENSION postgres_fdw CASCADE;
	CREATE SCHEMA extra; CREATE TABLE extra.item AS SELECT 'old'::citext AS word; CREATE INDEX ON extra.item (word);
	CREATE VIEW extra.shown AS SELECT word FROM extra.item WHERE word = 'OLD';
	CREATE CAST (point AS date) WITH INOUT; CREATE PUBLICATION all_rows FOR ALL TABLES;
	CREATE FOREIGN DATA WRAPPER plain; CREATE LANGUAGE slang HANDLER plpgsql_call_handler;
	CREATE ACCESS METHOD pile TYPE TABLE HANDLER heap_tableam_handler;
	CREATE EVENT TRIGGER dropping ON sql_drop EXECUTE FUNCTION tell(); ALTER EVENT TRIGGER dropping ENABLE REPLICA;
	ALTER DEFAULT PRIVILEGES GRANT ALL ON SEQUENCES TO alice; COMMENT ON SCHEMA public IS NULL;
	GRANT EXECUTE ON FUNCTION raft_stop, pg_ls_logdir TO alice; REVOKE EXECUTE ON FUNCTION pg_sleep FROM PUBLIC;
	ALTER SCHEMA public OWNER TO alice; GRANT ALL ON used TO alice;
	REFRESH MATERIALIZED VIEW stale; REFRESH MATERIALIZED VIEW unfilled; ALTER SEQUENCE restarted RESTART}
);

my $stop = RaftInjection->new($cluster, $follower);
$stop->set('snapshot_copied', 'wait');
$stop->set('snapshot_commit', 'error');
my $repair = $cluster->client($follower);
$repair->send_query('SELECT raft_repair()');
$stop->wait_reached('snapshot_copied');
my $reader = $cluster->client($follower);
is($reader->query('TABLE extra.shown')->{rows}[0][0],
	'old', 'a view that a snapshot drops can be read until its commit');
$stop->clear('snapshot_copied');
like($repair->answer->{error}{M},
	qr/snapshot_commit/, 'a snapshot that drops objects fails just before its commit');
is($reader->query('TABLE extra.shown')->{rows}[0][0],
	'old', 'a failed snapshot leaves the objects that it would have dropped');
$stop->clear('snapshot_commit');

# A reader that is let in after the drop must have ended before the files are deleted.
$stop->set('snapshot_copied', 'wait');
$repair->send_query('SELECT raft_repair()');
$stop->wait_reached('snapshot_copied');
$reader->query('BEGIN; TABLE extra.item');
$stop->clear('snapshot_copied');
ok($cluster->wait_for($follower, 'SELECT count(*) FROM pg_locks WHERE NOT granted'),
	'the commit waits for a reader of a dropped table');
$reader->query('COMMIT');
is($repair->answer->{error},
	undef, 'a snapshot is installed when the reader of a dropped table has ended');
same($follower, 'a repair');
is($reader->query('TABLE stale')->{rows}->@*, 1, 'a materialized view has the rows of the source');
is( run($follower,
		'SELECT u.last_value, u.is_called, r.last_value, r.is_called FROM used u, restarted r'),
	'41|t|5000|f',
	'sequences that no column uses have their positions');

my $logs = join '', map { slurp_file($cluster->node($_)->logfile) } qw(a b c);
unlike(
	$logs,
	qr/LOG:  an event trigger fires in raft_pg snapshot/,
	'a snapshot fires no event trigger');
unlike($logs, qr/LOG:  spy runs as (?!alice)/, 'a function of an index has run only as its owner');

# --- what initdb has created ---

run($leader, 'DROP SCHEMA public CASCADE; DROP EXTENSION plpgsql CASCADE');
$cluster->catch_up;
$cluster->secretly('c', 'CREATE SCHEMA public; CREATE EXTENSION plpgsql');
is(repair('c'), '', 'a node is repaired from a source without schema public and PL/pgSQL');
same('c', 'a snapshot of a source without schema public and PL/pgSQL');

run($leader, 'CREATE SCHEMA public AUTHORIZATION alice; CREATE TABLE again (id int)');
$cluster->catch_up;
$cluster->secretly('c', 'DROP SCHEMA public CASCADE');
is(repair('c'), '', 'a node is repaired from a source with another schema public');
same('c', 'a snapshot of a source with another schema public');

# --- the node can lead ---

run($leader, q{SELECT raft_transfer_leadership('c')});
($leader, $follower) = ('c', $leader);
is($cluster->error('c', q{INSERT INTO "Odd ""one""".shelf (word) VALUES ('last')}),
	'', 'a repaired node writes a table of an extension, with a new value of its sequence');
run('c', 'INSERT INTO again VALUES (1); SET ROLE alice; ALTER EXTENSION shelf UPDATE');
same($follower, 'under the new leader');

$cluster->node('a')->stop;
run('c', 'INSERT INTO again VALUES (2)');
is($cluster->client('c')->query('SELECT raft_repair()')->{error}{M},
	undef, 'a leader is repaired while one of its followers is down');

done_testing();
