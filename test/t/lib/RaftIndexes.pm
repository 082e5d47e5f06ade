
=pod

=head1 NAME

RaftIndexes - indexes of all access methods, slow builds, maintenance beside writes, and a check of indexes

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
use File::Spec ();
use List::Util qw(head shuffle);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftPreload;
use Test::More;
use Time::HiRes qw(sleep time);

our %eager_autovacuum = (
	autovacuum                         => 'on',
	autovacuum_naptime                 => 1,
	autovacuum_vacuum_cost_delay       => 0,
	autovacuum_vacuum_insert_threshold => 5,
	autovacuum_vacuum_threshold        => 5);

# --- all access methods ---

# For each method, definitions of an index, in which %1$s and %2$s are integer expressions.  With wide
# keys, a few rows are enough to split pages.
my $wide   = 'rpad((%1$s # %2$s)::text, 200)';
my $vector = join ', ', map { "hashint4(hashint4(%1\$s) # %2\$s # $_ * 100000) %% 1000" } 1 .. 8;
my %keys   = (
	bloom  => ['(%1$s), (%2$s)'],
	brin   => ['(%1$s), (%2$s)'],
	btree  => [ '(%1$s), (%2$s)',      $wide ],
	gin    => [ '(ARRAY[%1$s, %2$s])', "(ARRAY[$wide])" ],
	gist   => ['point(%1$s, %2$s)'],
	hash   => ['(%1$s)'],
	spgist => [ 'point(%1$s, %2$s)', ($wide) x 3 ],
	hnsw   =>
	  ["(CASE WHEN %1\$s # %2\$s IS NOT NULL THEN ARRAY[$vector] END::vector(8)) vector_l2_ops"]);
my $has_vector = -e (`pg_config --sharedir` =~ s/\n//r) . '/extension/vector.control';

our @methods           = grep { $_ ne 'hnsw' || $has_vector } sort keys %keys;
our $create_extensions = join '; ', map { "CREATE EXTENSION IF NOT EXISTS $_" } 'bloom',
  $has_vector ? 'vector' : ();

# Returns what may follow the table's name in CREATE INDEX, for a method and two integer expressions.
sub using
{
	my ($method, @expressions) = @_;
	my $keys = $keys{$method};

	return "USING $method (" . sprintf($keys->[ rand @$keys ], @expressions) . ')';
}

# Returns random options for a table, with which autovacuum comes often, and may take as long as on a
# large table.
sub vacuum_options
{
	return
		'autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_cost_limit = 2, '
	  . 'autovacuum_vacuum_cost_delay = '
	  . (0, 2, 5, 10, 10)[ rand 5 ];
}

# --- random indexes on tables that clients write ---

# In the applier and the maintenance worker, this function returns only after a certain time.
my $define_late =
  q{CREATE OR REPLACE FUNCTION public.late(key int, epoch float8) RETURNS int IMMUTABLE
	LANGUAGE plpgsql AS $$BEGIN
		IF clock_timestamp() < to_timestamp(epoch) THEN
			PERFORM pg_sleep_until(to_timestamp(epoch)) FROM pg_stat_get_activity(pg_backend_pid())
				WHERE backend_type IN ('raft_pg applier', 'raft_pg maintenance');
		END IF;
		RETURN key; END$$};

# Returns SQL that indexes the column "id" of a table.  Followers take so many seconds for each build.
sub slow_index
{
	my ($table, $seconds, $unique) = @_;

	return q{CREATE OR REPLACE FUNCTION public.slow(id int, seconds float8) RETURNS int IMMUTABLE
		LANGUAGE plpgsql AS $$BEGIN
			PERFORM pg_sleep(seconds) FROM pg_stat_get_activity(pg_backend_pid())
				WHERE id = 1 AND backend_type IN ('raft_pg applier', 'raft_pg maintenance');
			RETURN id; END$$;} . "CREATE @{[ $unique // '' ]} INDEX ON $table (public.slow(id, $seconds))";
}

# Returns statements that create a few indexes on a table.  The first may be slow until $end.
sub random_indexes
{
	my ($end, $table, $column, @integers) = @_;
	my $unique = sub { rand() < $_[0] ? 'UNIQUE' : '' };

	return (
		"ALTER TABLE $table SET (" . vacuum_options() . ')',
		rand() < 0.8
		? "CREATE @{[ $unique->(0.6) ]} INDEX ON $table ($column, public.late($integers[0], $end))"
		: (),
		rand() < 0.3 ? "CREATE @{[ $unique->(0.5) ]} INDEX ON $table ($column)" : (),
		map {
				"CREATE INDEX ON $table "
			  . using($_, @integers)
			  . (rand() < 0.2 ? " WHERE $integers[1] % 3 > 0" : '')
		} head int(rand 4),
		shuffle @methods);
}

# Returns SQL that gives these tables random indexes, which other members may take up to so many seconds
# to build: after a slow one, an applier leaves the rest of its transaction's indexes to the builder.
# Each table is a list of its name, a column with distinct values, and two integer expressions.  No
# transaction of a client may write two of them, or there would be deadlocks.
sub migration
{
	my ($seconds, @tables) = @_;
	my $end = time + $seconds;

	return join '; ', 'SET LOCAL deadlock_timeout = 50', $create_extensions, $define_late,
	  map { random_indexes($end, @$_) } shuffle @tables;
}

# Returns SQL that drops all indexes of such tables but their primary keys.  That includes those left by
# the client below: a REINDEX CONCURRENTLY that fails leaves a copy of each valid index, and a plain
# REINDEX makes the copies valid, so they keep doubling.
sub drop_indexes
{
	my $names = join ',', map { $_->[0] } @_;

	return qq{SET LOCAL deadlock_timeout = 50; DO \$\$DECLARE index regclass; BEGIN
		FOR index IN SELECT indexrelid FROM pg_index
			WHERE indrelid = ANY ('{$names}'::regclass[]) AND NOT indisprimary
		LOOP EXECUTE format('DROP INDEX %s', index); END LOOP; END\$\$};
}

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

# Nothing else updates these rows, since that would give them the index entries that they may not have.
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
	my ($connection, $turn) = (undef, 0);
	my @commands =
	  ('REINDEX TABLE', 'REINDEX TABLE CONCURRENTLY', 'VACUUM', 'VACUUM FREEZE ANALYZE');
	my @tables = qw(writes writes slow_first slow_second);

	while ($self->goes_on)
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

# --- checks ---

my $library;

# The functions are temporary, so that no test needs an extension in its database.  Event triggers
# must not fire for them.  The short deadlock_timeout cancels an autovacuum that is in the way.
my $define_check = <<'END';
BEGIN READ WRITE; SET LOCAL session_replication_role = replica; SET LOCAL deadlock_timeout = 10;
CREATE FUNCTION pg_temp.amcheck(regclass, heapallindexed bool) RETURNS void STRICT
	LANGUAGE c AS '$libdir/amcheck', 'bt_index_check';
CREATE FUNCTION pg_temp.faults(regclass, equality oid, lock bool) RETURNS text STRICT
	LANGUAGE c AS 'LIBRARY', 'index_faults';
CREATE FUNCTION pg_temp.damage(index regclass, method name, equality oid, lock bool) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
	faults text := '';
BEGIN
	faults := pg_temp.faults(index, equality, lock);
	IF faults <> '' THEN RAISE index_corrupted USING MESSAGE = faults; END IF;
	IF method = 'btree' THEN PERFORM pg_temp.amcheck(index, true); END IF;
	RETURN NULL;
EXCEPTION WHEN OTHERS THEN
	RETURN concat_ws(' ', SQLSTATE, index, SQLERRM);
END$$
END

# Calls that function for the index "c".  A B-tree is not searched, since amcheck compares its keys.
my $call_check = <<'END';
pg_temp.damage(c.oid, amname,
	coalesce((SELECT amopopr FROM pg_amop JOIN pg_operator p ON p.oid = amopopr
		WHERE (amopfamily, amoplefttype, amoprighttype) = (opcfamily, opcintype, opcintype)
			AND oprname IN ('=', '~=', '@>') AND amname <> 'btree' ORDER BY oprname = '@>' LIMIT 1), 0),
	indrelid NOT IN (SELECT relation FROM pg_locks JOIN pg_database d ON d.oid = database
		WHERE pid IS NULL AND locktype = 'relation' AND datname = current_database()
			AND mode !~ '^(Row|AccessShare|SIRead)'))
END

# Waits until each member has built its indexes, and compares the valid ones with their tables: see
# index_entries.c.  B-trees must also pass amcheck.  Returns a line "node: SQLSTATE index message" for
# each that fails.  Options: catalogs (also check those of PostgreSQL and raft_pg), names (only these
# members).
sub damage
{
	my ($cluster, %options) = @_;
	my $which =
	  $options{catalogs} ? 'true' : q{c.oid >= 16384 AND relnamespace <> 'raft'::regnamespace};
	my @lines;

	$library //= File::Spec->rel2abs(RaftPreload::compile_module('index_entries'));
	foreach my $name ($options{names} ? @{ $options{names} } : $cluster->names)
	{
		my $client = $cluster->client($name, timeout => $RaftCluster::patience)
		  or return "$name: no connection";

		$client->value('SET search_path = app, public');
		$cluster->wait_until("the indexes of $name",
			sub { $client->value("SELECT $all_built") eq 't' })
		  or push @lines, "$name: an index is not built";
		push @lines, $client->value(
			$define_check =~ s/LIBRARY/$library/r . qq{;
			SELECT string_agg('$name: ' || $call_check, chr(10))
			FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = relam
				JOIN pg_opclass o ON o.oid = indclass[0]
			WHERE indisvalid AND relkind = 'i' AND relpersistence <> 't' AND $which;
			ROLLBACK}) // ();
		$client->close;
	}
	return join "\n", @lines;
}

# Executes statements on one member, while its table "planted" seems to have no index.
sub behind_indexes
{
	my ($cluster, $name, $code) = @_;
	my $set = sub {
		$cluster->secretly(
			$name,
			"UPDATE pg_index SET indislive = $_[0] WHERE indrelid = 'planted'::regclass;
			UPDATE pg_class SET relhasindex = true WHERE oid = 'planted'::regclass");
	};

	$set->('false');
	$code->();
	return $set->('true');
}

# Proves that the check finds each kind of fault in each method that can have it.  The member that is
# named is useless afterwards.
sub check_the_check
{
	my ($cluster, $name) = @_;
	my $run   = sub { $cluster->locally($name, $_[0]) };
	my $finds = sub {
		my ($fault, $what, @spared) = @_;
		my $damage = damage($cluster, names => [$name]);
		my @wanted = grep { "@spared" !~ $_ } @methods;

		is(join(' ', sort($damage =~ /^$name: XX\w+ planted_(\w+) .*(?:$fault)/mg)),
			"@wanted", "the check of indexes finds $what")
		  or diag $damage;
	};
	my $frees_slot = q{VACUUM planted; SELECT relallvisible = relpages FROM pg_class
		WHERE oid = 'planted'::regclass};

	$cluster->define(
		join '; ',
		$create_extensions,
		'CREATE TABLE planted (id int, c1 int) WITH (autovacuum_enabled = off, fillfactor = 80)',
		'INSERT INTO planted SELECT nullif(i, 5), i % 9 FROM generate_series(1, 100) i',
		map { "CREATE INDEX planted_$_ ON planted " . using($_, qw(id c1)) } @methods);
	behind_indexes($cluster, $name, sub { $run->('UPDATE planted SET id = -1 WHERE id = 50') });
	$finds->('not found by|lacks matching', 'an entry with an old key', 'hnsw');

	behind_indexes(
		$cluster, $name,
		sub {
			$run->($_)
			  foreach 'INSERT INTO planted VALUES (101, 0)', 'DELETE FROM planted WHERE id = 7';
			$cluster->wait_until('VACUUM', sub { $run->($frees_slot) eq 't' });
		});
	$finds->('without their entries: 1,', 'a row without an entry', 'brin');
	$finds->('without a row: 1,',         'an entry without a row', 'brin');

	$run->('INSERT INTO planted VALUES (102, 0)');
	return $finds->('surplus entries: 1,', 'an entry for a former row in the same place',
		qw(brin hash));
}

1;
