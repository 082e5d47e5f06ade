
=pod

=head1 NAME

Scenarios - makes a script of situations that the grammar seldom or never produces

=head1 SYNOPSIS

  Scenarios::script($trial, seed => 7);

=head1 DESCRIPTION

Some thresholds need very many objects, or a process that is busy at the right moment.  Each scenario
arranges for some of that.  It begins with a new table t, and the seed chooses its size and the order
of the scenarios.

=cut

package Scenarios;

use strict;
use warnings;

use Choice;
use RaftIndexes;

# A line that executes a statement n times, with "@" replaced by 1 to n.
sub repeated
{
	my ($n, $sql) = @_;
	return
	  "DO \$\$BEGIN FOR i IN 1..$n LOOP EXECUTE replace(\$x\$$sql\$x\$, '\@', i::text); END LOOP; END\$\$";
}

sub change { return 'UPDATE t SET c1 = c1 + 1 WHERE id % ' . between(1, 3) . ' = 0' }

sub lagging_followers
{
	return (
		'-- hold applier_iteration',
		(map { "UPDATE t SET c2 = repeat('$_', 50)" } 1 .. 5),
		(map { "DELETE FROM t WHERE id = $_" } 1 .. 20),
		'-- release');
}

sub many_tables
{
	return (
		repeated(20, 'CREATE TABLE t@ (id int, n1 serial)'),
		'BEGIN',
		repeated(20, 'INSERT INTO t@ VALUES (1)'),
		'ROLLBACK',
		repeated(20, 'INSERT INTO t@ VALUES (2)'),
		'-- compare',
		'-- reader of t',
		'-- repair 1',
		repeated(20, 'DROP TABLE t@'));
}

sub many_schemas
{
	return (
		repeated(101, 'CREATE SCHEMA s@'),
		q{CREATE FUNCTION s1.same(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END'},
		'CREATE INDEX ON t (s1.same(c1))',
		change(),
		'-- compare',
		repeated(101, 'DROP SCHEMA s@ CASCADE'));
}

sub many_roles
{
	return map { (repeated(34, $_), '-- compare') } 'CREATE ROLE r@', 'ALTER ROLE r@ NOINHERIT',
	  'DROP ROLE r@';
}

sub reindex_beside_others
{
	return (
		'-- compare',
		'-- hold rebuild_locking',
		'-- reader of t',
		'REINDEX TABLE t',
		'-- await rebuild_locking',
		change(), '-- followers: SELECT',
		'-- release');
}

# The maintenance worker is busy, so the applier meets indexes that are not built yet.
sub unbuilt_keys
{
	return (
		@RaftIndexes::create,
		'-- await the builder of 1',
		'ALTER TABLE t DROP CONSTRAINT t_pkey \; CREATE INDEX ON t (id)',
		change(),
		'ALTER TABLE t ADD PRIMARY KEY (c2, id)',
		change(),
		$RaftIndexes::update,
		'-- compare',
		$RaftIndexes::drop);
}

sub no_key
{
	return (
		q{UPDATE t SET c2 = repeat('x', id) WHERE id BETWEEN 250 AND 260},
		change(),
		'ALTER TABLE t DROP CONSTRAINT t_pkey',
		repeated(20, 'UPDATE t SET c1 = -1 WHERE id = 100 - @'),
		'CREATE INDEX ON t (c1)',
		'-- compare',
		repeated(200, 'DELETE FROM t WHERE id = 900 - 3 * @'),
		change());
}

# Index workers fill several indexes and tables, and then fail at a function that reads a table.
sub index_workers
{
	return (
		q{CREATE FUNCTION reads(int) RETURNS int IMMUTABLE LANGUAGE plpgsql}
		  . q{ AS 'BEGIN IF $1 < 0 THEN PERFORM FROM pg_am; END IF; RETURN $1; END'},
		repeated(
			3, 'CREATE TABLE t@ (id int); CREATE INDEX ON t@ (reads(id)); CREATE INDEX ON t@ (id)'),
		'CREATE INDEX ON t (c1) \; CREATE INDEX ON t (c2)',
		'CREATE TABLE t4 (id int) \; CREATE INDEX ON t4 (id)',
		'-- compare',
		(change() . ' \; ' . repeated(4, 'INSERT INTO t@ SELECT id FROM t')) x 2,
		'INSERT INTO t1 SELECT 900 - id FROM t',
		'-- compare',
		'DROP TABLE t1, t2, t3, t4 \; DROP FUNCTION reads');
}

sub streamed_migration
{
	return (
		'-- small entries',                                        'BEGIN',
		(map { ("ALTER TABLE t ADD c1$_ int", change()) } 1 .. 3), 'COMMIT',
		'BEGIN',                                                   'SAVEPOINT s1',
		change(),                                                  'ROLLBACK TO s1',
		change(),                                                  'COMMIT',
		'-- usual entries');
}

# A few pages in the middle of a large catalog are found by reading the WAL.
sub large_objects
{
	my $bytes = q{string_agg(sha512(int4send(i)), '' ORDER BY i) FROM generate_series(1, 8000) i};
	my $put   = sub { 'SELECT lo_put(4000000001, ' . between(0, 400_000) . q{, 'abc')} };

	return (
		"SELECT lo_from_bytea(4000000001, (SELECT $bytes))",
		'BEGIN',
		$put->(),
		'-- meanwhile: DELETE FROM t WHERE id < 9',
		$put->(),
		'COMMIT',
		'GRANT SELECT ON LARGE OBJECT 4000000001 TO pg_monitor',
		'ALTER LARGE OBJECT 4000000001 OWNER TO pg_monitor',
		'-- repair 2',
		'SELECT lo_unlink(4000000001)');
}

sub long_values
{
	return (
		'ALTER TABLE t ADD c3 int4multirange, ADD c4 int[]',
		'UPDATE t SET c3 = (SELECT range_agg(int4range(2 * i, 2 * i + 1)) FROM generate_series(1, id) i),'
		  . ' c4 = array_fill(id, ARRAY[200 * id]) WHERE id < 12',
		change());
}

sub cycling_sequences
{
	return map {
		(   "CREATE SEQUENCE q1 CYCLE $_",
			(q{SELECT count(nextval('q1')) FROM t}) x 2,
			'DROP SEQUENCE q1')
	} 'MAXVALUE 7', 'AS int START 2147483000', 'INCREMENT -3';
}

# A new server's counter of transaction ids is far from the leader's.
sub transaction_ids
{
	my $check = 'SELECT txid_current() > max(n1), txid_status(txid_current()),'
	  . ' txid_current_if_assigned() > 0, txid_snapshot_xmax(txid_current_snapshot()) > max(n1) FROM t';

	return 'ALTER TABLE t ADD n1 bigint', '-- join 1',
	  map { ('UPDATE t SET n1 = txid_current() WHERE id = 1', "-- transfer $_", $check) } 1, 2;
}

sub logical_decoding
{
	return (
		'CREATE PUBLICATION p1 FOR ALL TABLES',
		q{SELECT tablename FROM pg_publication_tables WHERE schemaname = 'public'},
		'BEGIN',
		change(),
		q{SELECT pg_logical_emit_message(true, 'p', 'text') IS NULL},
		q{SELECT pg_logical_emit_message(false, 'p', 'at once') IS NULL},
		'TRUNCATE t',
		'COMMIT',
		'DROP PUBLICATION p1');
}

# A transaction with more events than an entry has positions.
sub many_events
{
	my $rows = pick(3000, 3000, 36000);

	return (
		'BEGIN',
		"INSERT INTO t SELECT -i, 0 FROM generate_series(1, $rows) i",
		'UPDATE t SET c1 = c1 + 1',
		'COMMIT', '-- transfer 1');
}

# Sessions commit at the same time, which forms commit groups.
sub concurrent_commits
{
	my $value = sub { "repeat('x', " . pick(1, 1, 1, 600) . ')' };

	return (map { '-- racer ' . $_ % 8 . ': UPDATE t SET c2 = ' . $value->() . " WHERE id = $_" }
		  1 .. 400),
	  '-- race';
}

my @scenarios = (
	\&lagging_followers,     \&many_tables,   \&many_schemas,      \&many_roles,
	\&reindex_beside_others, \&unbuilt_keys,  \&no_key,            \&streamed_migration,
	\&large_objects,         \&long_values,   \&cycling_sequences, \&transaction_ids,
	\&logical_decoding,      \&index_workers, \&many_events);

# Option: seed.
sub script
{
	my ($trial, %options) = @_;
	my @left = @scenarios;

	Choice::begin($options{seed});
	foreach
	  my $scenario ((map { splice @left, between(0, $#left), 1 } @scenarios), \&concurrent_commits)
	{
		$trial->run($_)
		  foreach 'DROP TABLE IF EXISTS t', 'CREATE TABLE t (id int PRIMARY KEY, c1 int, c2 text)',
		  'INSERT INTO t SELECT i, i % 2, i FROM generate_series(1, ' . between(1000, 2000) . ') i',
		  $scenario->(), '-- compare';
	}
	return;
}

1;
