# Whatever fills a disk, on the leader or on a follower, is stopped before the server runs out of
# room for WAL.  No other statement gets a signal, and the group recovers without a client's help.

use strict;
use warnings;

use PostgreSQL::Test::Utils qw(append_to_file slurp_file);
use RaftDatabases;
use RaftDisk;
use RaftExtra;
use RaftPreload;
use RaftPublisher;
use Test::More;

# An archiver that fails keeps all WAL, so that checkpoints cannot make up for a writer.  With so
# little WAL otherwise, recycled segments give a writer no room beyond what we leave it.
my $cluster = RaftDatabases->new(
	spares   => ['publisher'],
	settings => {
		allow_in_place_tablespaces => 'on',
		max_wal_size               => '32MB',
		min_wal_size               => '32MB',
		wal_log_hints              => 'on',     # as with the checksums of PostgreSQL 18
		archive_mode               => 'on',
		archive_command            => 'test ! -e archive_is_down' });
my $disk   = RaftDisk->new($cluster);
my $leader = $disk->start;
my $nap    = RaftPreload::compile_module('nap');

# Executes a statement as an ordinary role, and returns the outcome.
sub owner
{
	my ($name, $sql) = @_;
	return $cluster->outcome($name, $sql, user => 'owner', ordinary => 1);
}

sub switch_file { my ($name) = @_; return $cluster->node($name)->data_dir . '/archive_is_down'; }

# Leaves a server this many megabytes, after which it PANICs, and breaks its archive.
sub constrain
{
	my ($name, $megabytes) = @_;

	append_to_file(switch_file($name), '');
	return $disk->limit($name, $disk->used($name) + $megabytes);
}

sub mend_archive
{
	my ($name) = @_;

	unlink switch_file($name);
	return $cluster->value($name, 'SELECT pg_reload_conf()');    # wakes the archiver
}

# Undoes constrain(), and returns the PANIC that the server has logged, or ''.
sub release
{
	my ($name)  = @_;
	my ($panic) = slurp_file($cluster->node($name)->logfile) =~ /(PANIC.*)/;

	$disk->go_on($name);
	return $panic if defined $panic;
	mend_archive($name);
	$cluster->execute($name, 'CHECKPOINT');
	return '';
}

# A test: a statement that would fill this server's disk fails there with 53100.
sub is_stopped
{
	my ($name, $writer, $sql) = @_;

	constrain($name, 90);
	my $code = substr owner($name, $sql), 0, 5;
	my $role = $name eq $leader ? 'the leader' : 'a follower';

	is($code . release($name), '53100', "$writer is stopped on $role, without a PANIC")
	  or BAIL_OUT('the server may be down');
	$leader = $cluster->wait_leader;
	return;
}

$cluster->define(
	qq{CREATE ROLE owner LOGIN; GRANT CREATE ON SCHEMA public TO owner;
	CREATE FUNCTION nap(int) RETURNS bool LANGUAGE c AS '$nap'; SET ROLE owner;
	CREATE TABLE answers (was_undisturbed bool);
	CREATE TABLE target (pad text) WITH (fillfactor = 10);
	CREATE TABLE source (k int) PARTITION BY LIST (k);
	CREATE TABLE source_1 PARTITION OF source FOR VALUES IN (1);
	CREATE TABLE source_2 PARTITION OF source FOR VALUES IN (2);
	INSERT INTO source SELECT 1 FROM generate_series(1, 25000);
	CREATE FUNCTION current_k() RETURNS int STABLE LANGUAGE sql AS 'SELECT k FROM source LIMIT 1'});

# --- signals ---

owner($leader, 'INSERT INTO answers SELECT nap(300)');
is($cluster->value($leader, 'TABLE answers'),
	't', 'no signal disturbs a function of an INSERT while the disk has room');

my $client = $cluster->client($leader, user => 'owner');

$client->send_query('INSERT INTO answers SELECT nap(1000000)');
$cluster->wait_for($leader, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'});
$disk->leave_free($leader, 10);
is(RaftClient::code_of($client->answer),
	'53100', 'a statement fails if the signal for a low disk has cut its function short');
is($cluster->value($leader, 'SELECT nap(300)'),
	't', 'no signal disturbs a query that only reads, even on a low disk');
$disk->go_on($leader);
$client->close;
$leader = $cluster->wait_leader;

# --- writers on the leader ---

# Each of these rows takes a page, so that they have 195 MB.
my $rows = q{SELECT repeat('x', 500) pad FROM source};
my $sort =
  q{SELECT count(*) FROM (SELECT repeat('x', 1000) || i FROM generate_series(1, 200000) i ORDER BY 1 OFFSET 0) s};

is_stopped(
	$leader,
	'an INSERT whose partitions a function prunes',
	"INSERT INTO target $rows WHERE k = current_k()");
is_stopped(($cluster->others($leader))[0], 'a sort in temporary files', $sort);

# The planner calls this function, so that its query is not nested in the client's.
owner(
	$leader, qq{CREATE FUNCTION sorted() RETURNS bigint IMMUTABLE LANGUAGE plpgsql AS
	\$\$BEGIN RETURN ($sort); EXCEPTION WHEN query_canceled OR disk_full THEN RETURN -1; END\$\$});
is_stopped(
	$leader,
	'a statement whose function catches the cancel while it is planned',
	'INSERT INTO answers SELECT sorted() > 0');

$client = $cluster->client($leader, user => 'owner');
$client->run('BEGIN; INSERT INTO answers VALUES (NULL); SAVEPOINT before');
constrain($leader, 90);
is(RaftClient::code_of($client->query($sort)) . release($leader),
	'53100', 'a statement after a savepoint is stopped with the same error');
$client->run('ROLLBACK TO before; SELECT; COMMIT');
is($cluster->value($leader, 'SELECT count(*) FROM answers WHERE was_undisturbed IS NULL'),
	1, 'its transaction can go on from the savepoint');
$client->close;

# Each retry would otherwise write until the disk watcher sees it.
owner($leader, 'CREATE SEQUENCE counter');
$disk->leave_free($leader, 4);
like(owner($leader, $_), qr/^53100/, "$_ is refused in the last reserve")
  foreach 'SELECT FROM answers FOR UPDATE', q{SELECT setval('counter', 1)}, 'NOTIFY anybody';
$disk->go_on($leader);
$leader = $cluster->wait_leader;

end_unless_extra();

$cluster->execute($_, q{CREATE TABLESPACE roomy LOCATION ''}) foreach $cluster->names;
$cluster->on_leader('GRANT CREATE ON TABLESPACE roomy TO owner');

# These values do not shrink in an index, which gets 50 MB.
owner(
	$leader, q{TRUNCATE target; CREATE TABLE big (pad) WITH (fillfactor = 10) AS
	SELECT string_agg(md5(i::text), '') FROM generate_series(1, 1200000) i GROUP BY i / 50;
	CREATE TABLE narrow (id int PRIMARY KEY, pad text) WITH (fillfactor = 10);
	INSERT INTO narrow SELECT generate_series(1, 25000);
	CREATE TABLE wide AS SELECT repeat('x', 500) pad FROM source;
	ALTER TABLE wide SET (fillfactor = 10);
	CREATE UNLOGGED TABLE cache (pad text) WITH (fillfactor = 10)});
owner(
	$leader, qq{CREATE TABLE archived (); CREATE FUNCTION archive() RETURNS trigger LANGUAGE plpgsql
	AS \$\$BEGIN INSERT INTO target $rows; RETURN NULL; END\$\$;
	CREATE TRIGGER archive BEFORE TRUNCATE ON archived EXECUTE FUNCTION archive()});
$cluster->catch_up;

my %replicated = (
	'an INSERT'       => "INSERT INTO target $rows",
	'an UPDATE'       => q{UPDATE narrow SET pad = repeat('x', 900)},
	'CREATE TABLE AS' => "CREATE TABLE copy WITH (fillfactor = 10) AS $rows",
	'a rewrite'       => 'ALTER TABLE wide ADD n float DEFAULT random()',
	'SET TABLESPACE'  => 'ALTER TABLE big SET TABLESPACE roomy',
	'a large object'  =>
	  q{SELECT count(lo_from_bytea(0, sha512(pad::bytea) || pad::bytea || reverse(pad)::bytea)) FROM (TABLE big LIMIT 8000) b},
);
my %others = (
	'a materialized view'       => "CREATE MATERIALIZED VIEW copy WITH (fillfactor = 10) AS $rows",
	'an unlogged table'         => "INSERT INTO cache $rows",
	'a temporary table'         => "CREATE TEMP TABLE copy WITH (fillfactor = 10) AS $rows",
	'a sort in temporary files' => $sort,
	'CREATE INDEX'              => 'CREATE INDEX ON big (pad)',
	'CREATE INDEX CONCURRENTLY' => 'CREATE INDEX CONCURRENTLY interrupted ON big (pad)',
	'VACUUM FULL'               => 'VACUUM FULL big',
	'a procedure that commits'  =>
	  "DO \$\$BEGIN FOR i IN 1..100 LOOP INSERT INTO target $rows LIMIT 250; COMMIT; END LOOP; END\$\$",
	'a trigger of TRUNCATE' => 'TRUNCATE archived',
	'one large lo_put()'    =>
	  q{SELECT lo_put(lo_create(0), 0, string_agg(pad::bytea, '')) FROM big, generate_series(1, 2)},
	'one large message'    => q{SELECT pg_logical_emit_message(false, 'p', repeat('x', 150000000))},
	'a series of messages' =>
	  q{SELECT count(pg_logical_emit_message(false, 'p', repeat('x', 8000))) FROM source},);
my %writers = (%replicated, %others);

foreach my $writer (sort keys %writers)
{
	is_stopped($leader, $writer, $writers{$writer});
	owner($leader, 'DROP INDEX IF EXISTS interrupted; TRUNCATE target, cache');
}

# This is the message of libpq's lo_write(), for which nothing is planned.
$client = $cluster->client($leader, user => 'owner');
$client->run('BEGIN');
my $lowrite    = $client->value(q{SELECT 'lowrite'::regproc::oid});
my $descriptor = $client->value('SELECT lo_open(lo_create(0), 131072)');
my $data       = $client->value('SELECT pad FROM big LIMIT 1') x 40_000;

constrain($leader, 90);
$client->send_message('F', pack('N n n n N N N/a n', $lowrite, 1, 1, 2, 4, $descriptor, $data, 0));
is(RaftClient::code_of($client->answer) . release($leader),
	'53100', 'one large lo_write() of a client is stopped, without a PANIC');
$client->close;
$leader = $cluster->wait_leader;

# Nobody has read these rows yet, so their hint bits are not set.
owner($leader, 'CREATE TABLE unread (pad text)');
owner($leader, q{INSERT INTO unread SELECT repeat('x', 1000) FROM source}) foreach 1 .. 3;
$cluster->execute($leader, 'CHECKPOINT');
constrain($leader, 24);
is(substr(owner($leader, 'SELECT count(*) FROM unread'), 0, 5) . release($leader),
	'53100', 'a query whose hint bits fill the WAL is stopped, without a PANIC');
$leader = $cluster->wait_leader;
owner($leader, 'DROP TABLE unread');

# --- a subscription into an unlogged table, which has no trigger of ours ---

my $publisher = RaftPublisher->new($cluster);

$publisher->run(
	q{CREATE TABLE cache (pad) AS SELECT repeat('x', 500) FROM generate_series(1, 25000)});
constrain($leader, 90);
$cluster->on_leader(
	'CREATE SUBSCRIPTION filling ' . $publisher->source . ' WITH (disable_on_error)');
$cluster->wait_until(
	'the subscription to fail, or to finish its copy',
	sub {
		$cluster->value($leader,
			q{SELECT EXISTS (SELECT FROM pg_subscription WHERE NOT subenabled) OR EXISTS (TABLE cache)}
		) eq 't';
	});
is($cluster->value($leader, 'SELECT count(*) FROM cache') . release($leader),
	'0', 'a subscription that fills an unlogged table is stopped, without a PANIC');
$cluster->on_leader($_) foreach 'DROP SUBSCRIPTION filling', 'DROP TABLE cache';
$leader = $cluster->wait_leader;

# --- the same writers, when a follower applies them ---

my ($small) = $cluster->others($leader);

foreach my $writer (sort keys %replicated)
{
	$cluster->catch_up;
	constrain($small, 70);
	owner($leader, $replicated{$writer});
	my $end     = $cluster->state($leader)->{commit_index};
	my $outcome = $cluster->wait_until(
		"the follower to apply $writer, or to give up",
		sub {
			my $state = $cluster->state($small);

			return 'PANIC' if slurp_file($cluster->node($small)->logfile) =~ /PANIC/;
			return 'applied' if ($state->{applied_index} // 0) >= $end;
			return ($state->{reason} // '') =~ /applier.*No space left/ && 'stopped';
		});

	is($outcome . release($small),
		'stopped', "a follower that applies $writer stops, without a PANIC")
	  or BAIL_OUT('the server may be down');
	ok($cluster->catch_up, "that follower applies $writer when it has room");
	owner($leader, 'TRUNCATE target; DROP TABLE IF EXISTS copy');
}

# --- an archive that works again ---

owner($leader, 'DROP TABLE big, narrow, wide');
$cluster->catch_up;

my $unavailable = q{SELECT count(*) FROM raft_check() WHERE problem = 'unavailable'};

foreach my $name ($cluster->names)
{
	append_to_file(switch_file($name), '');
	$cluster->execute($name, q{SELECT pg_create_restore_point('filler'), pg_switch_wal()})
	  foreach 1 .. 6;
	$disk->resize($name, $disk->used($name) + 30);
}
$cluster->wait_until('all disks to be low', sub { $cluster->value($leader, $unavailable) >= 3 });
$cluster->execute($_, 'CHECKPOINT') foreach $cluster->names;
mend_archive($_) foreach $cluster->names;
$cluster->eventually(
	'all servers can serve clients again when the archive works, although nobody writes',
	sub { $cluster->value($leader, $unavailable) == 0 });

done_testing();
