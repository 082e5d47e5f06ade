
=pod

=head1 NAME

RaftIndexes - slow index builds, maintenance beside writes, and a check of indexes

=head1 SYNOPSIS

  my $cluster = RaftCluster->new(settings => {%RaftIndexes::eager_autovacuum});
  $cluster->on_leader($_) foreach @RaftIndexes::create;
  # a change of leader
  RaftIndexes::await_second_build($cluster, $leader);
  $cluster->on_leader($RaftIndexes::update);
  is(RaftIndexes::damage($cluster), '', 'every index has every row');

=head1 DESCRIPTION

Two small tables stand in for large ones.  Each gets its first index, whose function is slow in the
applier and in the maintenance worker.  The first build lasts until autovacuum has visited the other
table, and the second build until C<$update> has changed keys.  Each gives up waiting after 5 s.

=cut

package RaftIndexes;

use strict;
use warnings;

use parent 'RaftLoad';
use PostgreSQL::Test::Utils;
use RaftCluster;
use Time::HiRes qw(sleep);

our %eager_autovacuum = (
	autovacuum                         => 'on',
	autovacuum_naptime                 => 1,
	autovacuum_vacuum_cost_delay       => 0,
	autovacuum_vacuum_insert_threshold => 5,
	autovacuum_vacuum_threshold        => 5);

# --- slow builds ---

# Each element is one transaction, on one line.  Without the forced flush, autovacuum might learn
# of the applier's rows only after 10 s.
our @create = map { s/\s+/ /gr } q{CREATE FUNCTION public.slow_wait(other text) RETURNS void
	LANGUAGE plpgsql AS $$BEGIN
		PERFORM pg_stat_force_next_flush();
		FOR i IN 1..100 LOOP
			EXIT WHEN pg_stat_get_autovacuum_count(to_regclass(other)) > 0
				AND (SELECT NOT bool_or(indisvalid) FROM pg_index WHERE indrelid = to_regclass(other))
				OR EXISTS (SELECT FROM pg_description WHERE objoid = to_regproc('public.slow_wait'));
			PERFORM pg_sleep(0.05), pg_stat_clear_snapshot();
		END LOOP; END$$;
	CREATE FUNCTION public.slow_key(id int, other text) RETURNS int IMMUTABLE
	LANGUAGE plpgsql AS $$BEGIN
		IF id = 1 THEN
			PERFORM public.slow_wait(other) FROM pg_stat_get_activity(pg_backend_pid())
				WHERE backend_type IN ('raft_pg applier', 'raft_pg maintenance');
		END IF;
		RETURN id; END$$},
  q{CREATE TABLE public.slow_first WITH (fillfactor = 10) AS SELECT generate_series(1, 40) id;
	CREATE TABLE public.slow_second WITH (fillfactor = 10) AS TABLE public.slow_first;
	CREATE INDEX ON public.slow_first (public.slow_key(id, 'public.slow_second'));
	CREATE INDEX ON public.slow_second (public.slow_key(id, 'public.slow_first'))};

# Nothing else updates these rows, since that would give them the index entries that they may lack.
# The comment tells slow_wait() about the update, without a lock that could cause a deadlock.
our $update = join '; ',
  (map { "UPDATE public.slow_$_ SET id = -id WHERE id BETWEEN 2 AND 20" } qw(first second)),
  q{COMMENT ON FUNCTION public.slow_wait IS 'updated'};

our $drop = 'DROP TABLE IF EXISTS public.slow_first, public.slow_second CASCADE; '
  . 'DROP FUNCTION IF EXISTS public.slow_key, public.slow_wait CASCADE';

my $all_built = 'NOT EXISTS (SELECT FROM raft.indexes WHERE is_unbuilt)';

# Waits until a node is in the middle of the second build, or has nothing left to build.
sub await_second_build
{
	my ($cluster, $name) = @_;
	my $query = qq{SELECT 1 WHERE $all_built OR EXISTS (
		SELECT FROM pg_stat_progress_create_index JOIN pg_stat_activity USING (pid)
		WHERE wait_event = 'PgSleep'
			AND index_relid = ALL (SELECT index FROM raft.indexes WHERE is_unbuilt))};

	return $cluster->wait_until("the builder of $name", sub { $cluster->value($name, $query) });
}

# --- a client that follows the leader, updates keys, and runs REINDEX and VACUUM ---

sub start
{
	my ($class, $cluster) = @_;

	return $class->SUPER::start(
		$cluster,
		clients => 1,
		names   => [ sort keys %{ $cluster->{nodes} } ],
		suits   => 'SET lock_timeout = 300; SELECT raft_is_leader()',
		timeout => 3);
}

sub client
{
	my ($self, $me, $file, @names) = @_;
	my ($connection, $turn, $parent) = (undef, 0, getppid);
	my @commands =
	  ('REINDEX TABLE', 'REINDEX TABLE CONCURRENTLY', 'VACUUM', 'VACUUM FREEZE ANALYZE');
	my @tables = qw(writes writes slow_first slow_second);

	while (!-e $self->{stop} && getppid == $parent)
	{
		sleep 0.1;
		$connection //= $self->connect_to($names[ $turn++ % @names ], $me) or next;
		my $sql =
		  rand() < 0.6
		  ? 'UPDATE slow_second SET id = id + 5 WHERE id > 20 AND id % 5 = ' . int rand 5
		  : "$commands[ rand @commands ] $tables[ rand @tables ]";
		my $result = $connection->query($sql);

		if ($result->{lost} || $result->{error} && $result->{error}{C} ne '55P03')
		{
			$connection->close;
			$connection = undef;
		}
		elsif (!$result->{error}) { append_to_file($file, "ok $sql\n") }
	}
	return;
}

# Drops the indexes that this client has left on "writes".  A REINDEX CONCURRENTLY that fails leaves
# a copy of each valid index, and a plain REINDEX makes the copies valid, so they keep doubling.
our $drop_copies = q{DO $$DECLARE index regclass; BEGIN
	FOR index IN SELECT indexrelid FROM pg_index
		WHERE indrelid = 'writes'::regclass AND NOT indisprimary
	LOOP EXECUTE format('DROP INDEX %s', index); END LOOP; END$$};

# --- checks ---

# Compares a sequential scan with what an index returns when it is asked for each of the table's keys.
# "search" is the end of that query, in which %s is the index's expression, and "wanted" the key.
my $define_compare = <<'END';
CREATE FUNCTION pg_temp.compare(index regclass, search text) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET enable_indexonlyscan = off SET jit = off SET hnsw.ef_search = 100 AS $$
DECLARE
	key text := '(' || pg_get_indexdef(index, 1, false) || ')';
	rows text := format('SELECT ctid, %s AS wanted FROM ONLY %s', key, indrelid::regclass)
		FROM pg_index WHERE indexrelid = index;
	query text := format('WITH stored AS MATERIALIZED (%1$s),
		keys AS (SELECT DISTINCT ON (wanted::text) wanted FROM stored WHERE wanted IS NOT NULL),
		found AS (SELECT f.* FROM keys, LATERAL (%1$s %2$s OFFSET 0) f WHERE f.wanted::text = keys.wanted::text)
		SELECT string_agg(ctid::text, '' '') FROM (SELECT ctid FROM (TABLE stored UNION ALL TABLE found) u
			WHERE wanted IS NOT NULL GROUP BY 1 HAVING count(*) <> 2) s', rows, format(search, key));
	result text;
BEGIN
	EXECUTE query INTO result;
	IF result IS NOT NULL THEN
		RAISE index_corrupted USING MESSAGE = 'lacks or repeats ' || result;
	END IF;
END$$
END

# The operator classes that are checked like that.  If a column has several indexes, the planner chooses.
my $searches =
  q{(VALUES ('gin', 'array_ops', 'WHERE %s = wanted'), ('hash', 'int4_ops', 'WHERE %s = wanted'),
	('gist', 'point_ops', 'WHERE %s ~= wanted'), ('spgist', 'quad_point_ops', 'WHERE %s ~= wanted'),
	('hnsw', 'vector_l2_ops', 'ORDER BY %s <-> keys.wanted LIMIT 3')) s (amname, opcname, search)};

# The functions are temporary, so that no test needs the extension in its database.  Event triggers
# must not fire for them.
my $define_check = q{BEGIN READ WRITE; SET LOCAL session_replication_role = replica;
	CREATE FUNCTION pg_temp.amcheck(regclass, heapallindexed bool) RETURNS void STRICT
		LANGUAGE c AS '$libdir/amcheck', 'bt_index_check';
	CREATE FUNCTION pg_temp.damage(index regclass, search text) RETURNS text LANGUAGE plpgsql AS $$BEGIN
		IF search IS NULL THEN PERFORM pg_temp.amcheck(index, true);
		ELSE PERFORM pg_temp.compare(index, search); END IF;
		RETURN NULL;
	EXCEPTION WHEN OTHERS THEN
		RETURN concat_ws(' ', SQLSTATE, index, SQLERRM);
	END$$};

# Waits until each member has built its indexes, and checks that its valid B-trees are in order and
# have an entry for every row, and that the indexes of $searches find every row.
# Returns a line "node: SQLSTATE index message" for each that fails.
# Option: catalogs (also check those of PostgreSQL and raft_pg).
sub damage
{
	my ($cluster, %options) = @_;
	my $which =
	  $options{catalogs} ? 'true' : q{c.oid >= 16384 AND relnamespace <> 'raft'::regnamespace};
	my @lines;

	foreach my $name ($cluster->names)
	{
		my $client = $cluster->client($name, timeout => $RaftCluster::patience)
		  or return "$name: no connection";

		$client->value('SET search_path = app, public');
		$cluster->wait_until("the indexes of $name",
			sub { $client->value("SELECT $all_built") eq 't' })
		  or push @lines, "$name: an index is not built";
		push @lines, $client->value(
			qq{$define_check; $define_compare;
			SELECT string_agg('$name: ' || pg_temp.damage(c.oid, search), chr(10))
			FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = relam
				JOIN pg_opclass o ON o.oid = indclass[0] LEFT JOIN $searches USING (amname, opcname)
			WHERE indisvalid AND (amname = 'btree' OR search IS NOT NULL AND indpred IS NULL)
				AND relkind = 'i' AND relpersistence <> 't' AND $which;
			ROLLBACK}) // ();
		$client->close;
	}
	return join "\n", @lines;
}

1;
