# A follower announces blocks to the kernel before it reads them, and nothing that goes wrong in
# doing so has an effect.  Node b starts with empty buffers, each case has a table of its own, and
# bench/slow_reads.c traces what b announces and reads.  Autovacuum is off, because the trace would
# include its reads.
#
# Corrupts indexes

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;

# Reads take time, so that index workers do some of them on any machine.
my $trace = PostgreSQL::Test::Utils::tempdir() . '/trace';
my $library =
  RaftPreload::compile('../../bench/slow_reads', '-DDELAY_US=500', qq{-DTRACE="$trace"});
my $cluster = RaftCluster->new(
	nodes          => [qw(a b)],
	reuse_sessions => 1,
	settings       => {
		autovacuum                 => 'off',
		shared_buffers             => '64MB',
		wal_level                  => 'replica',
		'raft_pg.election_timeout' => '1s',
		'raft_pg.max_command_size' => '4kB' });
my $follower = $cluster->node('b');
my $client;

# Starts these servers with this wal_level and empty buffers, and connects to a as the tables' owner.
sub restart
{
	my ($wal_level, @names) = @_;

	foreach my $name (@names)
	{
		local $ENV{LD_PRELOAD} = join ':', $name eq 'b' ? $library : (), $ENV{LD_PRELOAD} // ();
		$cluster->node($name)->stop;
		$cluster->node($name)->append_conf('postgresql.conf', "wal_level = $wal_level");
		$cluster->node($name)->start;
	}
	$cluster->catch_up;
	$cluster->make_leader('a');
	$client = $cluster->client('a');
	$client->value('SET ROLE app');
	return;
}

# Sets raft_pg.prefetch on b.  A session gets the signal from the postmaster, as the applier does.
sub set_prefetch
{
	my ($value) = @_;

	$follower->append_conf('postgresql.conf', "raft_pg.prefetch = $value");
	$follower->reload;
	return $cluster->wait_until('the setting',
		sub { $cluster->value('b', 'SHOW raft_pg.prefetch') eq $value });
}

# Executes each statement, and lets b apply them only when it has them all.
sub backlog
{
	$cluster->hold_appliers('b');
	$cluster->propose('a', 'hold');
	$client->value($_) foreach @_, 'INSERT INTO other VALUES (1)';
	$cluster->release_appliers('b');
	return;
}

sub run { $client->value($_) foreach @_; return $cluster->catch_up }

# The blocks of each of b's files that a large database would not have cached: the leaves of an
# index, and all but the end of a table.
my %blocks;

# Returns what b has done with those blocks of a relation, as [event, block].
sub events
{
	my ($relation) = @_;
	my $path       = $cluster->value('b', "SELECT pg_relation_filepath('$relation')");
	my %wanted     = map { $_ => 1 } split ' ', $blocks{$path};

	return grep { $wanted{ $_->[1] } }
	  map { /^(\w+) $path (\d+)$/ ? [ $1, $2 ] : () } split /\n/, slurp_file($trace);
}

sub announced
{
	return scalar grep { $_->[0] eq 'announce' } events(@_);
}

# Returns '' if b has announced exactly the blocks of these relations that it has then read, and
# several of them before it has read the first.
sub faults
{
	my @faults;

	foreach my $relation (@_)
	{
		my @events = events($relation);
		my %pending;

		push @faults, "$relation: no reads overlap" if @events < 2 || $events[1][0] ne 'announce';
		foreach (@events)
		{
			my ($event, $block) = @$_;

			if    ($event eq 'announce')     { $pending{$block} = 1 }
			elsif (!delete $pending{$block}) { push @faults, "$relation: $block was not announced" }
		}
		push @faults, map { "$relation: $_ was not read" } keys %pending;
	}
	return join "\n", @faults;
}

sub errors { return scalar(() = slurp_file($follower->logfile) =~ /could not prefetch: $_[0]/g) }

# Returns the SQL for a table with 3,000 rows and these indexes, named table_1, table_2 and so on.
# Its pages have room, so that they are not split.
sub table
{
	my ($name, @indexes) = @_;

	return join ';', qq{CREATE TABLE $name WITH (fillfactor = 45) AS
		SELECT 2 * i AS id, upper(md5(i::text)) AS email, 1 AS n, 1 AS m, NULL::text AS body
		FROM generate_series(1, 3000) i}, map {
		my ($unique, $key, $where) = $indexes[ $_ - 1 ] =~ /^(UNIQUE|) ?(.*?)( WHERE .*|)$/;
		"CREATE $unique INDEX ${name}_$_ ON $name ($key) WITH (fillfactor = 20) $where"
	} 1 .. @indexes;
}

my @plain = qw(automatic disabled deleted hot moved entries chunked streamed toasted part altered
  locked damaged events);
my $some = 'id % 700 = 0';

# After these rows, b has decided again whether to prefetch.
my $window = 'INSERT INTO other SELECT generate_series(1, 300)';

$cluster->start;
$cluster->define(
	join ';',
	'CREATE EXTENSION pageinspect; CREATE ROLE app; GRANT CREATE ON SCHEMA public TO app',
	q{SET LOCAL ROLE app; CREATE TABLE other (id int);
	CREATE FUNCTION noisy(text) RETURNS text IMMUTABLE LANGUAGE plpgsql
		AS $$BEGIN IF $1 = 'new' THEN RAISE LOG 'noisy was called'; END IF; RETURN $1; END$$},
	(map { table($_, 'UNIQUE id', 'email') . "; ALTER TABLE $_ ALTER id SET NOT NULL" } @plain),
	table('inserted', 'UNIQUE id', 'body, email DESC', 'lower(email)', 'email WHERE n = 1'),
	table('keyless',  'id', 'email'),
	table('called',   'noisy(email)'),
	table('divided',  'UNIQUE id', '(id / (n + m))'),
	qq{ALTER TABLE divided ALTER id SET NOT NULL;
	CREATE INDEX moved_3 ON moved (lower(email), n) WITH (fillfactor = 20) WHERE n > 0;
	CREATE TABLE parted (LIKE part) PARTITION BY RANGE (id);
	ALTER TABLE parted ATTACH PARTITION part DEFAULT;
	ALTER TABLE toasted ALTER body SET STORAGE EXTERNAL;
	UPDATE toasted SET body = repeat(email, 100) WHERE id % 10 = 0});
$cluster->wait_for('b', 'SELECT bool_and(indisvalid) FROM pg_index');
$cluster->execute('b', 'REINDEX SCHEMA public');    # for the fill factor
%blocks = map { @$_ } @{
	$cluster->client('b')->query(
		q{SELECT pg_relation_filepath(oid), string_agg(i::text, ' ')
	FROM pg_class, div(pg_relation_size(oid), 8192) n, generate_series(0, n::int - 1) i
	WHERE CASE WHEN oid < 'other'::regclass THEN false WHEN relkind <> 'i' THEN i < n - 1
		WHEN i > 0 THEN (bt_page_stats(oid::regclass::text, i)).type = 'l' END
	GROUP BY 1})->{rows} };
restart('replica', 'b');

# --- when it prefetches ---

run('UPDATE automatic SET email = md5(email) WHERE id % 20 = 0');
ok(announced('automatic'), 'a follower that reads from its disk begins to prefetch by default');
run(($window) x 4, 'DELETE FROM disabled WHERE id = 2');
is(announced('disabled'), 0, 'a follower stops prefetching by default when its data is cached');
set_prefetch('off');
run('UPDATE disabled SET email = md5(email) WHERE id % 20 = 0');
is(announced('disabled'), 0, 'with raft_pg.prefetch = off, a follower does not prefetch');
set_prefetch('on');
run($window);

# --- what it prefetches ---

run('INSERT INTO inserted SELECT 500 * i + 1, upper(md5((-i)::text)), i % 2 FROM generate_series(1, 10) i'
);
is(faults('inserted_1'), '', 'an INSERT prefetches the leaves of a unique index');
is(faults('inserted_2'), '', 'an INSERT prefetches the leaves for nulls and descending keys');
is(faults('inserted_3'), '', 'an INSERT prefetches the leaves of an index on lower()');
is(faults('inserted_4'), '', 'an INSERT prefetches in a partial index only for its rows');

run("DELETE FROM deleted WHERE $some",
	"UPDATE hot SET n = 2 WHERE $some",
	"UPDATE moved SET n = 2 WHERE $some",
	"UPDATE keyless SET n = 2 WHERE $some",
	"DELETE FROM parted WHERE $some",
	"UPDATE toasted SET body = NULL WHERE $some");
is(faults(qw(deleted deleted_1)), '', 'a DELETE prefetches the leaves of its keys, and the rows');
is(faults(qw(hot hot_1)),         '', 'an UPDATE prefetches the leaves of its keys, and the rows');
is(announced('deleted_2') + announced('hot_2'),
	0, 'a DELETE and a HOT update prefetch nothing of other indexes');
is(faults(qw(moved moved_1 moved_2 moved_3)),
	'', 'an update that is not HOT prefetches in all indexes, also for values that were not sent');
is(faults(qw(keyless_1 keyless_2)), '', 'an UPDATE prefetches in a table without a key');
is(faults(qw(part part_1)),         '', 'a DELETE prefetches in a partition');
my $toast =
  $cluster->value('b', q{SELECT reltoastrelid::regclass FROM pg_class WHERE relname = 'toasted'});
is(faults($toast, "${toast}_index"), '', 'an UPDATE prefetches the TOAST values that it deletes');

backlog(map { "DELETE FROM entries WHERE id = 700 * $_" } 1 .. 8);
$cluster->catch_up;
is(faults(qw(entries entries_1)), '', 'the reads for several transactions overlap');

backlog(
	'ALTER TABLE chunked ADD added int; UPDATE chunked SET email = upper(md5(email)) WHERE id % 8 = 0'
);
$cluster->catch_up;
is(faults(qw(chunked chunked_1 chunked_2)),
	'', 'a transaction in chunks prefetches, also after its DDL');

run('BEGIN', 'UPDATE streamed SET email = upper(md5(email)) WHERE id % 6 = 0');
$cluster->wait_until('the parallel applier', sub { announced('streamed_2') });
run('COMMIT');
is(faults(qw(streamed streamed_1 streamed_2)), '', 'the parallel applier prefetches');

backlog(
	'INSERT INTO other VALUES (1)',
	'ALTER TABLE altered DROP n',
	"DELETE FROM altered WHERE $some");
$cluster->catch_up;
is(faults(qw(altered altered_1)),
	'', 'rows that follow DDL are prefetched when it has been applied');
is(errors(''), 0, 'prefetching for ordinary work raises no error');

# --- it is only a hint ---

run(q{INSERT INTO called VALUES (1, 'new')});
is(scalar(() = slurp_file($follower->logfile) =~ /noisy was called/g),
	1, "prefetching does not call a user's function");

# Prefetching combines the second update with the row from before the first one.
backlog('UPDATE divided SET n = 5 WHERE id = 2', 'UPDATE divided SET m = -1 WHERE id = 2', $window);
$cluster->catch_up;
is(errors('division by zero'), 1, 'an error in prefetching is not repeated');
unlike(
	slurp_file($follower->logfile),
	qr/(ERROR|WARNING): .*(division|divided)/,
	'an error in prefetching neither fails the entry nor invalidates the index');

my $locker = $cluster->client('b');
$locker->value('BEGIN; REINDEX INDEX locked_2');
backlog('INSERT INTO other VALUES (1)', "DELETE FROM locked WHERE $some", $window);
$cluster->eventually('prefetching does not wait for the lock of an index',
	sub { errors('relation \d+ is locked') });
$locker->value('ROLLBACK');
$cluster->catch_up;

truncate(
	$follower->data_dir . '/' . $cluster->value('b', q{SELECT pg_relation_filepath('damaged_2')}),
	8192)
  or die "truncate: $!";
ok( run(q{INSERT INTO damaged VALUES (1, 'A')}) && errors('could not read') == 1,
	'a damaged index that prefetching meets does not stop the follower');

# --- wal_level = logical ---

restart('logical', qw(a b));
backlog(map { "UPDATE events SET id = id + 301 WHERE id = 700 * $_" } 1 .. 8);
$cluster->catch_up;
is(faults(qw(events events_1 events_2)),
	'', 'with wal_level = logical, the reads for several transactions overlap');
is($cluster->differences('a'), '', "a follower that has prefetched has the leader's rows");

done_testing();
