
=pod

=head1 NAME

Changes - statements that read and write rows, sequences and large objects

=head1 DESCRIPTION

No statement's effect depends on the order in which it meets the rows, since that differs between
servers.

=cut

package Changes;

use strict;
use warnings;

use Catalog;
use Choice;
use Expressions;
use List::Util qw(uniq);
use Values;

sub target { return chance(5) ? relation('v') : table('put'); }

sub writable
{
	my ($table) = @_;
	return grep { !$_->{computed} } columns($table, 'cnl');
}

sub new_value
{
	my ($column) = @_;

	return 'DEFAULT'                                    if chance(5);
	return noise_for(type_of($column))                  if $column->{bare} =~ /^n/;
	return literal(table('put')->{name}) . '::regclass' if $column->{bare} =~ /^l/;
	return expression(type_of($column), 'steady|fickle|writer|temporary');
}

sub assignments
{
	my ($table) = @_;
	return join ', ', map { "$_->{name} = " . new_value($_) } some(2, writable($table));
}

sub determined
{
	my ($relation) = @_;
	return join ', ', map { $_->{name} } columns($relation, 'ic');
}

sub returning { return maybe(20, ' RETURNING ' . determined(@_)); }

sub insert
{
	my ($table) = @_;

	$table //= target();
	my @columns = grep { chance($_->{bare} =~ /^n/ ? 30 : 85) } writable($table);
	my @rows    = map {
		'(' . join(', ', $_, map { new_value($_) } @columns) . ')'
	} uniq map { id() } 0 .. between(0, 2);

	return
		"INSERT INTO $table->{name} ("
	  . join(', ', 'id', map { $_->{name} } @columns)
	  . ') VALUES '
	  . join(', ', @rows)
	  . one_of(
		5 => sub { '' },
		4 => sub { ' ON CONFLICT DO NOTHING' },
		1 => sub { ' ON CONFLICT (id) DO UPDATE SET ' . assignments($table) }) . returning($table);
}

our $loads_much;    # enough for a parallel applier, if entries are small

sub load
{
	my $table = target()->{name};
	my $first = between(10, 5000);
	my $last  = $first + pick($loads_much ? (3, 30, 30, 300, 700) : (3, 3, 3, 30, 300));

	return one_of(
		4 => sub { "INSERT INTO $table (id) SELECT generate_series($first, $last)" },
		1 => sub { "COPY $table (id) FROM PROGRAM 'seq $first $last'" },
		4 => sub {
			"INSERT INTO $table (id) SELECT DISTINCT id + $first FROM "
			  . relation('rpvm', 'put')->{name}
			  . ' WHERE id < 9 ORDER BY 1';
		});
}

sub update
{
	my $table = target();
	return
		"UPDATE $table->{name} SET "
	  . assignments($table)
	  . ' WHERE '
	  . where($table)
	  . returning($table);
}

# Changes many rows of a table, as a migration does.
sub backfill
{
	my $table = table('p');
	my $name  = $table->{name};

	return one_of(
		5 => sub { "UPDATE $name SET " . assignments($table) },
		2 => sub { "UPDATE $name SET id = -id" },
		2 => sub {
			"DO \$b\$BEGIN FOR k IN 10..90 LOOP UPDATE $name SET "
			  . assignments($table)
			  . ' WHERE id IN (k, -k); END LOOP; END$b$';
		},
		1 => sub { "DELETE FROM $name WHERE id % 7 = " . between(0, 6) },
		2 => \&load);
}

# Moves rows between partitions, too.  Only a deferred key allows the swap.
sub update_key
{
	my $table = target()->{name};
	my ($from, $to) = (id(), id());

	return pick(
		"UPDATE $table SET id = $to WHERE id = $from",
		"UPDATE $table SET id = -id WHERE id > $from AND id > 0",
		"UPDATE $table SET id = $from + $to - id WHERE id IN ($from, $to)",
		"UPDATE $table SET id = id");
}

sub remove
{
	my $table = target();
	return
		'DELETE FROM '
	  . maybe(10, 'ONLY ')
	  . "$table->{name} WHERE "
	  . where($table)
	  . returning($table);
}

sub through_cursor
{
	my $table = relation('r', 'put')->{name};
	my $rows  = "FROM $table WHERE id = " . id();

	return
		"DO \$c\$DECLARE k CURSOR FOR SELECT $rows AND (SELECT count(*) $rows) = 1 FOR UPDATE;"
	  . ' BEGIN FOR r IN k LOOP BEGIN '
	  . pick("DELETE FROM $table", "UPDATE $table SET id = id")
	  . ' WHERE CURRENT OF k; EXCEPTION WHEN division_by_zero THEN END; END LOOP; END$c$';
}

sub merge
{
	my $table = table('put');

	return
		"MERGE INTO $table->{name} t USING (VALUES "
	  . join(', ', map { "($_)" } uniq id(), id(), id())
	  . ') s (k) ON id = k WHEN MATCHED AND k % 3 = 0 THEN DELETE WHEN MATCHED THEN UPDATE SET '
	  . assignments($table)
	  . ' WHEN NOT MATCHED THEN INSERT (id) VALUES (k)';
}

sub move
{
	my ($from, $to) = (target(), target());

	return
		"WITH gone AS (DELETE FROM $from->{name} WHERE "
	  . where($from)
	  . " RETURNING id) INSERT INTO $to->{name} (id) SELECT id FROM gone ORDER BY id";
}

sub empty
{
	return
		'TRUNCATE '
	  . join(', ', map { table('put')->{name} } 0 .. between(0, 1))
	  . maybe(30, ' RESTART IDENTITY')
	  . maybe(50, ' CASCADE');
}

sub read_rows
{
	my $relation = relation('rpvm', 'put');
	return 'SELECT ' . determined($relation) . " FROM $relation->{name} WHERE " . where($relation);
}

sub large_object
{
	my $oid   = 4_000_000_000 + between(1, 3);
	my $bytes = value(builtin('bytea'));
	my $from  = "FROM pg_largeobject_metadata WHERE oid = $oid";

	return pick(
		("SELECT lo_from_bytea($oid, $bytes)") x 2,
		'SELECT lo_put(oid, ' . pick(0, 2047, 9000) . ", $bytes) $from",
		"SELECT lo_unlink(oid) $from");
}

# What functions of the family "fickle" can read.
sub flag
{
	return pick(
		'INSERT INTO public.journal VALUES (0)',
		'DELETE FROM public.journal WHERE what IS NULL',
		'DELETE FROM public.journal');
}

# Statements that leave nothing behind but their events, which may be thousands.
sub fleeting
{
	my $name = new_name('t');
	my $rows = 'SELECT generate_series(10000, ' . pick(10_002, 10_300, 15_000) . ')';
	my $old  = table('p')->{name};

	return join ' \; ',
	  !allowed('fleeting tables')
	  || chance(50)
	  ? ("INSERT INTO $old (id) $rows", "DELETE FROM $old WHERE id >= 10000")
	  : ("CREATE TABLE $name (id int)", "INSERT INTO $name $rows", "DROP TABLE $name CASCADE");
}

# These matter only to slots.
our @events = (
	[ fleeting => 3, \&fleeting ],
	[ message  => 2, sub { 'SELECT pg_logical_emit_message(true, $$p$$, $$later$$) IS NULL' } ]);

our @productions = (
	[ insert          => 40, \&insert ],
	[ load            => 5,  \&load ],
	[ update          => 18, \&update ],
	[ 'update of key' => 8,  \&update_key ],
	[ delete          => 8,  \&remove ],
	[ merge           => 3,  \&merge ],
	[ cursor          => 1,  \&through_cursor ],
	[ move            => 2,  \&move ],
	[ truncate        => 2,  \&empty ],
	[ select          => 4,  \&read_rows ],
	[ 'large object'  => 2,  \&large_object ],
	[ flag            => 2,  \&flag ]);

1;
