# CREATE DATABASE copies a replicated template as on one server.  The original goes on undisturbed, and the
# copy inherits nothing of its node.  IS_TEMPLATE is replicated, also if it is set by UPDATE.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		wal_level                        => 'logical',
		'raft_pg.replication_roles'      => 'consumer',
		'raft_pg.index_function_timeout' => 0 });
my $leader  = $cluster->start;
my $stop    = RaftInjection->new($cluster, $leader);
my $request = q{SET raft_pg.request_id = '00000000-0000-0000-0000-000000000001'};
my $flag    = q{SELECT datistemplate FROM pg_database WHERE datname = 'model'};

sub owner
{
	my ($sql, @options) = @_;
	return $cluster->outcome($leader, $sql, user => 'owner', ordinary => 1, @options);
}

sub value_in
{
	my ($database, $sql) = @_;
	return $cluster->value($leader, $sql, dbname => $database);
}

# Returns the value of a query on each server, when that has caught up.
sub everywhere
{
	my ($database, $query) = @_;

	$cluster->settle;
	$leader = $cluster->leader;
	return join ' ', map {
		$cluster->value(
			$_,
			"DO \$\$BEGIN PERFORM raft_barrier(); END\$\$; $query",
			dbname => $database)
		  // 'none'
	} $cluster->names;
}

$cluster->define(
	'CREATE ROLE owner LOGIN CREATEDB; CREATE ROLE signup LOGIN CREATEDB;
	CREATE ROLE consumer LOGIN REPLICATION');
owner('CREATE DATABASE model');
owner(
	q{CREATE TABLE item (id serial PRIMARY KEY, name text); CREATE INDEX ON item (lower(name));
	INSERT INTO item (name) SELECT g FROM generate_series(1, 300) g; GRANT ALL ON item TO signup;
	CREATE UNLOGGED TABLE cache AS SELECT 7 AS n; CREATE VIEW health AS SELECT raft_is_leader()},
	dbname => 'model');
owner("$request; UPDATE item SET name = 'first' WHERE id = 1", dbname => 'model');
$cluster->value(
	$leader, q{SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')},
	user   => 'consumer',
	dbname => 'model');
value_in('model',
	q{SELECT pg_replication_origin_create('source'), pg_replication_origin_advance('source', '1/1')}
);
$cluster->settle;
my $term = value_in('model', 'SELECT term FROM raft_state()');

is(value_in('postgres', 'SHOW raft_pg.max_groups'),
	33, 'the default of raft_pg.max_groups has room for 32 databases');

# --- errors ---

like(owner('CREATE DATABASE x TEMPLATE model', user => 'signup'),
	qr/^42501/, 'only the owner copies a database that is no template');
like(
	$cluster->outcome(
		$leader,
		'CREATE DATABASE x TEMPLATE model',
		options => '-c raft_pg.local_databases=on'),
	qr/^0A000/,
	'a local database cannot be the copy of a replicated one');
like(owner('CREATE DATABASE x TEMPLATE model ENCODING latin1'),
	qr/^22023/, 'the copy must have the same encoding');
my $user = $cluster->client($leader, user => 'owner', dbname => 'model');
like(owner('CREATE DATABASE x TEMPLATE model'), qr/^55006: source/, 'the template must be unused');

# --- the copy ---

my $room = $user->value('SELECT pg_database_size(current_database())') -
  value_in('model', q{SELECT pg_relation_size('raft.log')});
my $lsn = value_in('postgres', 'SELECT pg_current_wal_insert_lsn()');
is( RaftDatabases::describe(
		$user->query('CREATE DATABASE staging TEMPLATE model STRATEGY file_copy')),
	'ok',
	'the session of CREATE DATABASE may itself use the template');
$user->close;
cmp_ok(value_in('postgres', "SELECT pg_current_wal_insert_lsn() - '$lsn'"),
	'<', $room, "a copy does not write the template's raft.log to the WAL");
is(value_in($_, 'SELECT count(*) > 0 FROM raft.log'), 't', "$_ has its raft.log after the copy")
  foreach qw(model staging);
foreach my $database (qw(model staging))
{
	is( value_in(
			$database,
			"INSERT INTO item (name) VALUES ('$database') RETURNING concat_ws(' ', id, (TABLE cache), (TABLE health))"
		),
		'301 7 t',
		"a template and its copy have the sequence's position, the unlogged row, and a view on the extension"
	);
	is( everywhere($database, 'SELECT count(*) || max(name) FILTER (WHERE id > 300) FROM item'),
		join(' ', ("301$database") x 3),
		"$database has its own rows on all servers");
}
is(value_in('model', 'SELECT term FROM raft_state()'),
	$term, 'a template keeps its leader while it is copied');
is( join(
		' ',
		map {
			value_in($_,
				'SELECT (SELECT count(*) FROM raft.failover_slots) + (SELECT count(*) FROM raft.origins)')
		} qw(model staging)),
	'2 0',
	"a copy has neither the template's slot nor the progress of its origin");
is(owner("$request; DELETE FROM item WHERE id = 1", dbname => 'staging'),
	'ok', 'the request ids of a template do not count in its copy');
is(value_in('staging', 'SELECT bool_and(equal) FROM raft_verify()'),
	't', 'the members of a copy are equal');

# --- IS_TEMPLATE ---

is(owner('ALTER DATABASE model IS_TEMPLATE true'), 'ok', 'a database becomes a template');
is(everywhere('model', $flag), 't t t', 'all servers know that a database is a template');
like(owner('DROP DATABASE model'),
	qr/^42809/, 'a database that is marked as a template cannot be dropped');
foreach my $where ([ 'postgres', 'f' ], [ 'model', 't' ], [ 'staging', 'f' ], [ 'postgres', 't' ])
{
	my ($database, $value) = @$where;

	value_in($database, "UPDATE pg_database SET datistemplate = '$value' WHERE datname = 'model'");
	is( everywhere('model', $flag),
		"$value $value $value",
		'UPDATE pg_database sets the flag, from any replicated database');
}
like(
	$cluster->outcome(
		$leader,
		q{UPDATE pg_database SET datistemplate = false WHERE datname = 'model'},
		dbname => 'template1'),
	qr/^55000/,
	'an UPDATE of pg_database needs a replicated database, as ALTER DATABASE does');
like(
	$cluster->outcome(
		($cluster->others($leader))[0],
		q{UPDATE pg_database SET datistemplate = false WHERE datname = 'model'}),
	qr/^25006/,
	'an UPDATE of pg_database needs the leader');
like(
	$cluster->outcome(
		$leader,
		q{UPDATE pg_database SET datistemplate = false, datconnlimit = 1 WHERE datname = 'model'}),
	qr/^0A000/,
	'an UPDATE of other columns of pg_database is refused');

# --- an owner's work holds up nothing else, and moves no leader (372 has more) ---

my ($renamer, $cloner, $granter) = map { $cluster->client($leader, user => 'owner') } 1 .. 3;
my $waits = q{SELECT string_agg(wait_event, ' ' ORDER BY wait_event) FROM pg_stat_activity
	WHERE usename = 'owner' AND wait_event_type IN ('Lock', 'Extension')};

$renamer->run('BEGIN', 'ALTER DATABASE staging RENAME TO clone');
is( owner(
		q{SET lock_timeout = '10s'; ALTER DATABASE model RENAME TO other; ALTER DATABASE other RENAME TO model}
	),
	'ok',
	'an open rename does not hold up the rename of another database');

# The copy has to wait for its name.  Its template is closed meanwhile, before the applier is back.
$cloner->send_query('CREATE DATABASE clone TEMPLATE model');
$cluster->wait_for($leader, "SELECT ($waits) = 'transactionid'");
$granter->send_query(
	'GRANT CREATE ON DATABASE model TO signup; ALTER DATABASE model ALLOW_CONNECTIONS false');
$cluster->wait_for($leader, "SELECT ($waits) ~ ' '");
is(value_in('postgres', $waits), 'object transactionid', 'a GRANT waits for the lock of a copy');
$renamer->run('COMMIT');
is(join(' ', map { RaftDatabases::describe($_->answer) =~ s/:.*//r } $cloner, $granter),
	'23505 ok', 'the GRANT succeeds when the copy has ended');
owner('ALTER DATABASE clone RENAME TO staging');
is(owner('CREATE DATABASE closed TEMPLATE model ALLOW_CONNECTIONS false'),
	'ok', 'the other members can copy a database that allows no connections');
is(owner('ALTER DATABASE model ALLOW_CONNECTIONS true'),
	'ok', 'the applier of a closed template comes back after a copy');
owner('DROP DATABASE closed');
is(value_in('model', 'SELECT term FROM raft_state()'), $term, 'none of this has moved the leader');

end_unless_extra();

# --- copies beside other work, and copies that fail ---

my @copiers = map { $cluster->client($leader, user => 'owner') } 1 .. 3;
my @pids    = map { $_->value('SELECT pg_backend_pid()') } @copiers;

# Waits until the statement of one of these sessions, which contains this text, waits or has ended.
sub await_copier
{
	my ($n, $text) = @_;

	return $cluster->wait_for(
		$leader, "SELECT 1 FROM pg_stat_activity WHERE pid = $pids[$n]
			AND query ~ '$text' AND wait_event_type IN ('Lock', 'Extension', 'Client')");
}

$stop->set('template_hidden', "wait $pids[0]");
$copiers[0]->send_query('CREATE DATABASE tenant0 TEMPLATE model');
$stop->wait_reached('template_hidden');
$copiers[$_]->send_query("CREATE DATABASE tenant$_ TEMPLATE model") foreach 1 .. 2;
await_copier(1, 'tenant1');
$stop->clear('template_hidden');
is(join(' ', map { RaftDatabases::describe($_->answer) } @copiers),
	'ok ok ok', 'several sessions copy one template');
owner("DROP DATABASE tenant$_") foreach 0 .. 2;

my $proposer = $cluster->client(($cluster->others($leader))[0], dbname => 'model');
my $last     = q{SELECT last_index FROM pg_sleep(0.5), raft_state()};
my $watcher  = $cluster->client(($cluster->others($leader))[1], dbname => 'model');

$stop->set('template_counted', 'wait');
$copiers[0]->send_query('CREATE DATABASE tenant TEMPLATE model');
$stop->wait_reached('template_counted') or die;
my $before = $watcher->value($last);
$proposer->send_query(q{SELECT raft_propose('during the copy')});
is($watcher->value($last), $before, "a follower's command waits for the end of a copy");
$stop->clear('template_counted');
is(join(' ', map { RaftDatabases::describe($_->answer) } $copiers[0], $proposer),
	'ok ok', 'raft_propose() waits while its database is copied as a template, and both succeed');
$_->close foreach $proposer, $watcher;
owner('DROP DATABASE tenant');

# After a rename, a starter stores the new name in the configuration.
$stop->set('database_members_change', 'wait');
owner('ALTER DATABASE model RENAME TO former');
$stop->wait_reached('database_members_change');
$copiers[0]->send_query('CREATE DATABASE tenant TEMPLATE former');
await_copier(0, 'former');
$stop->clear('database_members_change');
is(RaftDatabases::describe($copiers[0]->answer),
	'ok', 'a database is copied right after its rename');
owner($_) foreach 'DROP DATABASE tenant', 'ALTER DATABASE former RENAME TO model';

$stop->set('template_counted', 'error');
isnt(owner('CREATE DATABASE x TEMPLATE model'),
	'ok', 'CREATE DATABASE fails at an error while it copies a template');
$stop->clear('template_counted');
is(value_in('model', q{SELECT raft_propose('for the applier') > 0}),
	't', 'the workers of a template come back after a failed copy');
is( value_in(
		'postgres',
		q{SELECT count(*) FROM pg_stat_raft_processes WHERE datname = 'model' AND backend_type = 'raft_pg node'}
	),
	1,
	'the node worker of a template is no longer hidden after the copy');

is(value_in('model', 'SELECT count(*) > 0 FROM raft.log'),
	't', 'a template has its raft.log after a failed copy');

# Each step of these snapshots takes less than the timeout, and all together take more.
my @held   = map { RaftInjection->new($cluster, $_) } $cluster->others($leader);
my @steps  = qw(snapshot_defining snapshot_rows snapshot_copied);
my $copier = $cluster->client($leader, user => 'owner', options => '-c raft_pg.wait_timeout=5s');

foreach my $step (@steps) { $_->set($step, 'wait') foreach @held; }
$copier->send_query('CREATE DATABASE slow TEMPLATE model');
foreach my $step (@steps)
{
	sleep 3;
	$_->clear($step) foreach @held;
}
is(RaftDatabases::describe($copier->answer), 'ok',
	'CREATE DATABASE waits while its copies advance');
owner('DROP DATABASE slow');
$_->set('snapshot_rows', 'wait') foreach @held;
like(owner('CREATE DATABASE slow TEMPLATE model', options => '-c raft_pg.wait_timeout=1s'),
	qr/^08007/, 'CREATE DATABASE gives up if its copies stand still');
$_->clear('snapshot_rows') foreach @held;
$cluster->settle;

$copier = $cluster->client($leader, user => 'owner');
$stop->set('template_forgotten', 'error');
$copier->send_query('CREATE DATABASE retried TEMPLATE model');
$cluster->wait_for($leader, q{SELECT raft.why_waiting('retried') ~ 'template_forgotten'});
$stop->clear('template_forgotten');
is(RaftDatabases::describe($copier->answer),
	'ok', 'after an error, the starter removes what is left of the node of the template');
owner('DROP DATABASE retried');

# --- a successor has yet to build one index of the template, and to rebuild another ---

my @survivors = $cluster->others($leader);

sub gates
{
	my ($n) = @_;
	return map { $cluster->node($_)->data_dir . "/gate$n" } @survivors;
}

value_in(
	'model', q{CREATE FUNCTION gate(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		ASSERT (pg_stat_get_activity(pg_backend_pid())).backend_type <> 'raft_pg applier';
		WHILE (pg_stat_file('gate' || i, true)).size IS NOT NULL LOOP PERFORM pg_sleep(0.02); END LOOP;
		RETURN i;
	END $$;
	CREATE TABLE one AS SELECT 1 AS n; CREATE TABLE two AS SELECT 2 AS n});
value_in('model', 'CREATE INDEX built ON two (gate(n))');

my $valid =
  q{SELECT count(*) FROM pg_index WHERE indisvalid AND indexrelid::regclass::text IN ('built', 'unbuilt')};

$cluster->wait_until('the first index', sub { everywhere('model', $valid) eq '1 1 1' });
append_to_file($_, '') foreach gates(1);
value_in('model', 'CREATE INDEX unbuilt ON one (gate(n))');
everywhere('model', 'SELECT 1');
my $former = $leader;
$cluster->kill9($former);
$cluster->settle(@survivors);
$leader = $cluster->leader;

$copier = $cluster->client($leader, user => 'owner', options => '-c raft_pg.wait_timeout=1s');

like(
	RaftDatabases::describe($copier->query('CREATE DATABASE indexed TEMPLATE model')),
	qr/^40001.*not complete/,
	'a template is not copied while its leader does not have an index');
unlink gates(1);
is(owner('CREATE DATABASE indexed TEMPLATE model'),
	'ok', "CREATE DATABASE waits until the leader has built the template's index")
  or die;
owner('DROP DATABASE indexed');
$cluster->start_again($former);
$cluster->wait_until('the second index', sub { everywhere('model', $valid) eq '2 2 2' });

# On the followers, the REINDEX waits behind an ANALYZE that has to call gate().
@survivors = $cluster->others($former = $leader);
append_to_file($_, '') foreach gates(2);
value_in('model', $_) foreach 'ANALYZE two', 'REINDEX INDEX item_pkey';
everywhere('model', 'SELECT 1');
$cluster->kill9($former);
$cluster->settle(@survivors);
$leader = $cluster->leader;
owner('CREATE DATABASE indexed TEMPLATE model') eq 'ok' or die;
is(value_in('indexed', q{SELECT count(*) FROM raft.maintenance WHERE task = 'reindex'}),
	1, 'a copy inherits a REINDEX that is still to be done');
unlink gates(2);
$cluster->start_again($former);
$cluster->eventually('all members of a copy get the indexes that the template had yet to rebuild',
	sub { everywhere('indexed', $valid) eq '2 2 2' });
$stop = RaftInjection->new($cluster, $leader);

# --- template1, and a failover in the middle of a copy ---

is( $cluster->outcome(
		$leader,
		'ALTER DATABASE template1 RENAME TO original; ALTER DATABASE staging RENAME TO template1'),
	'ok',
	'a replicated database takes the place of template1');
$cluster->outcome($leader, 'ALTER DATABASE template1 IS_TEMPLATE true');
$cluster->settle;
value_in('model', q{SELECT setval('item_id_seq', 400), nextval('item_id_seq')});    # log_cnt is 32
owner('CREATE DATABASE counted TEMPLATE model');
my $highest = value_in('counted', 'INSERT INTO item DEFAULT VALUES RETURNING id');
$stop->set('template_forgotten', 'wait');
$cluster->client($leader, user => 'signup')->send_query('CREATE DATABASE tenant');
$stop->kill_server('template_forgotten');
$stop->clear('template_forgotten');
$former = $leader;
$cluster->settle($cluster->others($former));
$leader = $cluster->leader;
is(owner('CREATE DATABASE tenant', user => 'signup'),
	'ok', 'an interrupted copy is repeated on the successor');
$cluster->start_again($former);
is(everywhere('tenant', 'SELECT count(*) FROM item'),
	'300 300 300', 'a copy that was repeated on the successor has the rows of template1');
is(everywhere('counted', "SELECT last_value >= $highest FROM item_id_seq"),
	't t t', 'the crash has not set back the sequence of an earlier copy');

$cluster->outcome($leader, $_)
  foreach 'ALTER DATABASE template1 IS_TEMPLATE false', 'DROP DATABASE template1';
$cluster->becomes(
	[ $cluster->others($former) ],
	q{SELECT oid FROM pg_database WHERE datname = 'template1'},
	1, 'servers get their own template1 back when the replicated one is dropped');

done_testing();
