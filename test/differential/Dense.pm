
=pod

=head1 NAME

Dense - makes scripts whose statements change hundreds of rows that resemble each other

=head1 SYNOPSIS

  Dense::script($trial, seed => 7, transactions => 500);

=head1 DESCRIPTION

A follower finds rows by their values.  That is hardest if many rows are equal, if one row takes
the values that another has had, and if the heaps of the nodes have different orders.

A table has one or two positions (id, c0), which statements permute, and the columns c1 to c3, with
few distinct values.  If it has a unique or exclusion index, its positions stay distinct, and the
outcome of a statement does not depend on the order of the rows.

=cut

package Dense;

use strict;
use warnings;

use Choice;
use Prepared;
use RaftFeatures;

# Positions run from 2 to $last, so that flipping the lowest bit swaps neighbors.
my $last      = 601;
my $per_round = 20;

my ($trial, @tables, %unused);

# "@" stands for the table.
my @keys = (
	'ALTER TABLE @ ADD PRIMARY KEY (id)',
	'ALTER TABLE @ ADD PRIMARY KEY (c1, id)',
	'ALTER TABLE @ ADD PRIMARY KEY (id), ADD UNIQUE (c0)',
	'ALTER TABLE @ ADD PRIMARY KEY (id) DEFERRABLE',
	'ALTER TABLE @ ADD PRIMARY KEY (id), ADD UNIQUE (c0) DEFERRABLE INITIALLY DEFERRED',
	'ALTER TABLE @ ADD UNIQUE NULLS NOT DISTINCT (c2, id)',
	'ALTER TABLE @ ADD EXCLUDE USING hash (id WITH =)',
	'CREATE UNIQUE INDEX ON @ (id) INCLUDE (c2)',
	'CREATE UNIQUE INDEX ON @ (id) WHERE c1 = 0',
	'CREATE UNIQUE INDEX ON @ ((id * 2))');
my @indexes = (
	'(c1, id)',
	'(id)',
	'(id DESC, c2)',
	'(c1)',
	'(c2, c1)',
	'USING hash (id)',
	'USING hash (c2)',
	'USING hash (c3)',
	'(id) WHERE c1 = 0',
	'((id % 7))',
	'(id, halved(id))',
	'USING brin (id)',
	'USING gin ((ARRAY[c1, c2]))',
	'USING gist (point(id, c1))',
	'USING spgist (point(id, c1))',
	'USING spgist (c3)',
	'USING bloom (c2, id)');

sub run { return $trial->run($_[0]) }

# Picks one of the items, and none again before all others have had their turn.
sub deal
{
	my ($items) = @_;
	my $left    = $unused{$items} //= [];

	@$left = @$items if !@$left;
	return splice @$left, between(0, $#$left), 1;
}

# --- statements ---

# Returns the bounds of a range of positions.  The first is even, and the second odd.
sub range
{
	my $size  = pick(4, 40, 200, 300, 400, 600);
	my $first = 2 * between(1, ($last + 1 - $size) / 2);

	return ($first, $first + $size - 1);
}

sub condition
{
	return
	  sprintf('id BETWEEN %d AND %d', range())
	  . pick('', '', ' AND c1 = 0', ' AND c2 IS NOT NULL', ' AND id % 3 = 0');
}

# The long value is compressed or stored out of line, as the column says.
sub text
{
	return pick(
		'NULL', q{'a'},
		q{repeat('b', 100)},
		q{CASE WHEN id % 100 < 4 THEN repeat('c', 2500) ELSE 'a' END});
}

# Fills the free positions of a range.  Without a key, it may add to those that are taken.
sub fill
{
	my ($table, $low, $high) = @_;
	my ($name, @positions) = ($table->{name}, @{ $table->{positions} });
	my $list = join ', ', @positions;
	my $most = $table->{key} ? 0 : pick(0, 0, 1);
	my $free = join ', ', map {
			"ARRAY(SELECT generate_series($low, $high) EXCEPT SELECT $_ FROM $name"
		  . " GROUP BY 1 HAVING count(*) > $most ORDER BY 1)"
	} @positions;

	return
		"INSERT INTO $name SELECT $list, "
	  . join(', ', pick(0, 0, 1, 'id % 2'), pick(0, 0, 'NULL', 'id / 200'), text())
	  . " FROM unnest($free) u ($list) WHERE ($list) IS NOT NULL"
	  . " AND (SELECT count(*) FROM $name) < 800 ORDER BY "
	  . pick('id', 'id', 'id DESC', 'hashint4(id)');
}

# Shifts, reverses or swaps the positions of a range.  An index that is checked for each row needs
# a detour through negative numbers.
sub permute
{
	my ($table) = @_;
	my ($low, $high) = range();
	my $size   = $high - $low + 1;
	my $column = pick(@{ $table->{positions} });
	my $value  = pick(
		(map { "$low + ($column - $low + $_) % $size" } 1, 1, 2, 130, $size - 1),
		"$low + $high - $column",
		"$column # 1");
	my ($set, $where) =
	  ("UPDATE $table->{name} SET $column", "WHERE $column BETWEEN $low AND $high");

	return "$set = $value $where" . maybe(30, ' AND c1 = 0') if !$table->{key};
	return "$set = $value $where" if $table->{key} =~ /\($column\) DEFERRABLE/;
	return "$set = -($value) $where \\; $set = -$column WHERE $column < 0";
}

sub assign
{
	my ($table) = @_;
	my @assignments = (
		'c1 = 1 - c1',
		'c1 = 0, c2 = 0',
		'c2 = (c2 + 1) % 3',
		'c2 = nullif(c1, 1)',
		'c2 = c2',
		'c1 = coalesce(c2, 0) % 2, c2 = c1',
		'c3 = ' . text(),
		$table->{key} ? () : 'id = id / 100 * 100 + 2');

	return "UPDATE $table->{name} SET " . pick(@assignments) . ' WHERE ' . condition();
}

# Deletes rows and inserts them again, elsewhere in the heap.
sub move
{
	my ($name) = @_;

	return
		"WITH gone AS (DELETE FROM $name WHERE "
	  . condition()
	  . " RETURNING *) INSERT INTO $name SELECT * FROM gone ORDER BY "
	  . pick('id', 'id DESC');
}

sub upsert
{
	my ($table) = @_;

	need($table->{key} =~ /KEY \(id\)$|INCLUDE/);
	return
	  sprintf "INSERT INTO $table->{name} AS t SELECT generate_series(%d, %d), 0"
	  . ' ON CONFLICT (id) DO UPDATE SET c1 = 1 - t.c1', range();
}

sub change
{
	my $table = pick(@tables);

	return one_of(
		16 => sub { permute($table) },
		8  => sub { assign($table) },
		7  => sub { fill($table, range()) },
		3  => sub { "DELETE FROM $table->{name} WHERE " . condition() },
		3  => sub { move($table->{name}) },
		3  => sub { upsert($table) },
		1  => sub { "TRUNCATE $table->{name} \\; " . fill($table, 2, $last) });
}

# --- transactions ---

sub block
{
	my $name = pick(@tables)->{name};
	my ($before, $after) = @{
		pick(
			([]) x 6,
			[ map { "ALTER TABLE $name $_ TRIGGER ALL" } qw(DISABLE ENABLE) ],
			[ "CREATE INDEX passing ON $name (c1, id)", 'DROP INDEX passing' ]) };

	run($_) foreach 'BEGIN', $before // (), change();
	run('-- meanwhile: ' . assign(pick(@tables))) if allowed('second session') && chance(20);
	run($_)
	  foreach chance(70)
	  ? change()
	  : ('SAVEPOINT s1', change(), pick('ROLLBACK TO s1', 'RELEASE s1'));
	run($_) foreach $after ? ('SET CONSTRAINTS ALL IMMEDIATE', $after) : ();
	return Prepared::across($trial, \&run, \&change, Prepared::events())
	  if allowed('prepared') && chance(20);
	return run(chance(95) ? 'COMMIT' : 'ROLLBACK');
}

# Leaves holes in the heaps, or closes them on only some nodes.
sub vacuum
{
	my ($name) = @_;

	run($_)
	  foreach pick(('VACUUM') x 3, 'VACUUM ANALYZE', 'VACUUM FULL') . " $name",
	  "-- followers: VACUUM $name";
	return;
}

# Creates and fills a table, with free space before its rows.
sub create
{
	my ($name, $key) = @_;
	my $table   = { name => $name, key => $key, positions => [ 'id', $key =~ /c0/ ? 'c0' : () ] };
	my $list    = join ', ', @{ $table->{positions} };
	my $columns = ($list =~ s/(\w+)/$1 int NOT NULL/gr) . ', c1 int NOT NULL, c2 int, c3 text';
	my @lines   = "CREATE TABLE $name ($columns) WITH (fillfactor = " . pick(100, 100, 50) . ')';

	@lines = (
		"CREATE TABLE $name ($columns) PARTITION BY RANGE (id)",
		"CREATE TABLE ${name}_low PARTITION OF $name FOR VALUES FROM (-250) TO (250)",
		"CREATE TABLE ${name}_high PARTITION OF $name DEFAULT"
	) if $key !~ /c0|EXCLUDE|\*/ && chance(25);
	push @lines, "ALTER TABLE $name ALTER c3 SET STORAGE EXTERNAL" if chance(50);
	push @lines, $key =~ s/@/$name/r                               if $key;
	push @lines, "CREATE INDEX ON $name " . deal(\@indexes) foreach 1 .. pick(0, 1, 1, 2, 2, 3);
	push @lines,
	  map { "CREATE INDEX ON $name $_" } grep { /USING (sp)?gi/ && "@lines" !~ /\Q$_/ } @indexes
	  if RaftFeatures::has('index workers');
	run($_)
	  foreach join(' \; ', @lines),
	  "INSERT INTO $name SELECT $list, 0 FROM generate_series(-600, -1) id, LATERAL (SELECT id) s (c0)",
	  fill($table, 2, $last), "DELETE FROM $name WHERE id < 0";
	vacuum($name);
	return $table;
}

# Lets a backlog of transactions arrive by subscription, perhaps while a member crashes.
sub arrivals
{
	run($_)
	  foreach '-- subscribe' . maybe(50, ', streaming') . maybe(50, ', by the root'),
	  '-- pause the subscription';
	run('-- publisher: ' . change()) foreach 1 .. 8;
	run('-- crash ' . between(0, 2)) if allowed('crash') && chance(20);
	return;
}

# Runs some transactions on two new tables, of which one has a unique or exclusion index.
sub round
{
	my ($number) = @_;
	my $is_small = allowed('small entries') && ($number % 4 == 2 || !allowed('usual entries'));

	@tables = (create("t${number}0", ''), create("t${number}1", deal(\@keys)));
	run('-- small entries') if $is_small;
	arrivals()              if RaftFeatures::has('subscription');
	foreach (1 .. $per_round)
	{
		chance(25) ? block() : run(change());
		$Trial::counts{'dense transactions'}++;
		vacuum(pick(@tables)->{name})       if chance(20);
		run('-- transfer ' . between(1, 2)) if allowed('transfer') && chance(1);
	}
	run('-- usual entries') if $is_small;
	run($_) foreach '-- compare', 'DROP TABLE ' . join ', ', map { $_->{name} } @tables;
	return;
}

# Options: seed, transactions, without (names of parts), events (those at its end).
sub script
{
	($trial, my %options) = @_;

	Choice::begin($options{seed}, @{ $options{without} // [] });
	%unused = ();
	run('CREATE EXTENSION bloom');
	run(    q{CREATE FUNCTION halved(int) RETURNS int IMMUTABLE LANGUAGE plpgsql}
		  . q{ AS 'BEGIN RETURN $1 / 2; END'});
	round($_) foreach 1 .. ($options{transactions} + $per_round - 1) / $per_round;
	run("-- $_") foreach @{ $options{events} // [] };
	return;
}

1;
