
=pod

=head1 NAME

Values - the edge values of every type, as SQL expressions

=head1 DESCRIPTION

Only base types are listed here.  The values of arrays, domains, enums, ranges, multiranges and
composite types follow from the catalog, whether they are PostgreSQL's or the script's own.

=cut

package Values;

use strict;
use warnings;
use utf8;

use Catalog;
use Choice;
use Exporter   qw(import);
use List::Util qw(all max);

our @EXPORT = qw(value literal);

my @floats = qw(0 -0 NaN Infinity -Infinity 0.1);
my @strings =
  ('', ' ', 'a', 'A ', 'ü', '€𝄞', q{it's "so"}, 'C:\temp', "a\tb\nc", 'NULL', '{,}', '7');
my @moments = (
	'infinity',
	'-infinity',
	'4714-11-24 00:00:00+00 BC',
	'294276-12-31 23:59:59.999999+00',
	'2000-01-01',
	'01/02/03 04:05',
	'2021-03-28 02:30',
	'1883-11-18 12:00:00.5 EST');

# A string is a literal; a reference is to an expression.
my %edges = (
	aclitem => [ 'pg_monitor=r*w/pg_monitor', '=X/pg_read_all_data', 'pg_monitor=/pg_monitor' ],
	bit     => [ '1',                         '',                    '101010101' ],
	bool    => [qw(t f)],
	box     => [ '(0,0),(0,0)', '(1e308,-0),(-Infinity,NaN)', '(0.1,2),(3,0.30000000000000004)' ],
	bpchar  => \@strings,
	bytea   => [ '', '\x00', '\xff00275c', \q{decode(repeat('00ff', 9000), 'hex')} ],
	char    => [ '', 'a',    '\377', '\\', \'(-128)' ],
	cid     => [qw(0 4294967295)],
	cidr    => [qw(0.0.0.0/0 10.1/16 ::/0 ::ffff:1.2.3.4/128)],
	circle  => [ '<(0,0),0>', '<(NaN,-0),Infinity>', '<(0.1,1e-300),NaN>' ],
	date    => [ qw(infinity -infinity 5874897-12-31 01/02/03 2000-02-29), '4714-11-24 BC' ],
	float4  => [ @floats, qw(3.4028235e38 1e-45 1.0000001), \q{-('NaN'::float4)} ],
	float8  => [ @floats, qw(1.7976931348623157e308 5e-324 0.30000000000000004) ],
	inet       => [qw(0.0.0.0/0 255.255.255.255 10.1.2.3/8 ::1 ::ffff:1.2.3.4/100)],
	int2       => [qw(0 1 -32768 32767)],
	int2vector => [ '', '1', '-32768 0 32767' ],
	int4       => [qw(0 1 2 -2147483648 2147483647)],
	int8       => [qw(0 1 -9223372036854775808 9223372036854775807)],
	interval   => [
		'0',
		'1 mon -30 days',
		'24 hours',
		'1 day',
		'-1 2:03:04',
		'178956970 years 7 mons',
		'-2147483648 days',
		'2562047788:00:54.775807',
		\q{interval '-2562047788:00:54.775807' - interval '1 us'} ],
	json      => [ 'null', ' {"a": 1,  "a": 2} ', '"\u0000"', '["ü", -0.0, 1e1000]', '"\ud800"' ],
	jsonb     => [ 'null', '{}', '[]', '{"a": {"": [1.00, -0, 1e100]}}', '"ü\n"', '1.0', '1' ],
	jsonpath  => [ '$', 'strict $.a[*] ? (@ > 1.0 && @ like_regex "^ü" flag "iq")', '(1).type()' ],
	line      => [ '{1,0,0}',       '{NaN,-0,Infinity}', '[(0,0),(3,0.1)]' ],
	lseg      => [ '[(0,0),(0,0)]', '[(NaN,-0),(1e308,0.1)]' ],
	macaddr   => [qw(00:00:00:00:00:00 ff:ff:ff:ff:ff:ff)],
	macaddr8  => [qw(00:00:00:00:00:00:00:00 ff:ff:ff:ff:ff:ff)],
	money     => [qw(0 -92233720368547758.08 92233720368547758.07 0.01)],
	name      => [ @strings, 'ü' x 40 ],
	numeric   => [qw(0 0.000 1.0 1.00 NaN Infinity -Infinity 99.995 -1e-16383 9e131071)],
	oid       => [qw(0 1259 16384 4294967295)],
	oidvector => [ '', '0', '23 4294967295' ],
	path      => [ '[(0,0)]', '((0,0),(NaN,-0),(0.1,Infinity))' ],
	pg_lsn    => [qw(0/0 FFFFFFFF/FFFFFFFF)],
	pg_snapshot   => [ '1:1:',    '10:20:10,14,19', '9223372036854775806:9223372036854775807:' ],
	point         => [ '(0,0)',   '(-0,NaN)',       '(Infinity,5e-324)' ],
	polygon       => [ '((0,0))', '((0,0),(NaN,1),(0.1,-Infinity))' ],
	refcursor     => \@strings,
	regclass      => [qw(- pg_class public.journal 4294967295)],
	regcollation  => [qw(- "C" "default" 4294967295)],
	regconfig     => [qw(simple english 4294967295)],
	regdatabase   => [qw(- template1 4294967295)],
	regdictionary => [qw(simple english_stem 4294967295)],
	regnamespace  => [qw(- pg_catalog public app 4294967295)],
	regoper       => [ '0',                   '||/',          \'551::oid' ],
	regoperator   => [ '0',                   '+(int4,int4)', '-(NONE,int8)' ],
	regproc       => [ qw(- now public.note), \'1397::oid' ],
	regprocedure  => [ '-',                   'abs(int4)', 'public.note(int4,text)' ],
	regrole       => [qw(- pg_monitor alice 4294967295)],
	regtype       => [qw(- int4 "char"[] public.journal 4294967295)],
	text          => [
		@strings, \q{repeat('ab', 50000)},
		\q{pg_catalog.repeat(md5('a') || sha512('b')::text || sha512('c')::text, 9)} ],
	tid           => [ '(0,0)', '(4294967295,65535)' ],
	time          => [qw(00:00 24:00 23:59:59.999999)],
	timestamp     => \@moments,
	timestamptz   => \@moments,
	timetz        => [qw(00:00+15:59 24:00-15:59 23:59:59.999999+00:00:01 12:00+01)],
	tsquery       => [ '',     q{!a & (b:*AB | 'ü c') <3> d}, 'a <-> (b <-> c)', '!!a' ],
	tsvector      => [ '',     q{a:1A,16383 'ü '' c':2}, \q{array_to_tsvector('{b,a}')} ],
	txid_snapshot => [ '1:1:', '10:20:10,14,19' ],
	uuid    => [qw(00000000-0000-0000-0000-000000000000 ffffffff-ffff-ffff-ffff-ffffffffffff)],
	varbit  => [ '', '0', '111111111' ],
	varchar => \@strings,
	xid     => [qw(0 2 4294967295)],
	xid8    => [qw(0 18446744073709551615)],
	xml     => [
		'', '<a/>', 'text<b/>ü',
		'<?xml version="1.0" encoding="UTF-8"?><a/>',
		'<?xml version="1.1" standalone="yes"?> <a> </a>',
		'<!DOCTYPE a><a/>' ],
	oid8 => [qw(0 18446744073709551615)]);

# Types without an input function: PostgreSQL computes their values.  @samples makes it do so.  Other statistics
# depend on autovacuum.
my $sample =
  q{pg_statistic_ext_data JOIN pg_statistic_ext e ON e.oid = stxoid AND stxname = 'sample'};
my $shown    = q{pg_stats_ext WHERE statistics_name = 'sample'};
my %computed = (
	pg_node_tree    => [ \q{(SELECT ev_qual FROM pg_rewrite WHERE rulename = 'pg_settings_u')} ],
	pg_ndistinct    => [ \"(SELECT n_distinct FROM $shown)" ],
	pg_dependencies => [ \"(SELECT dependencies FROM $shown)" ],
	pg_mcv_list     => [ \"(SELECT stxdmcv FROM $sample)" ]);
our @samples = (
	'CREATE TABLE sample AS SELECT id % 3 AS id, id % 3 AS c FROM generate_series(1, 30) id',
	'CREATE STATISTICS sample ON id, c FROM sample',
	'ANALYZE sample');

# These exist only inside indexes: SQL can make no value but NULL.
$edges{$_} = [ \'NULL' ] foreach qw(gtsvector pg_brin_bloom_summary pg_brin_minmax_multi_summary);

# A string constant that means the same whatever standard_conforming_strings is.
sub literal
{
	my ($text) = @_;

	$text =~ s/'/''/g;
	return "'$text'" if $text !~ /[\\\n\t]/;
	return "E'" . ($text =~ s/\\/\\\\/gr =~ s/\n/\\n/gr =~ s/\t/\\t/gr) . "'";
}

sub inner  { my ($type) = @_; return need(Catalog::by_oid($type->{inner})); }
sub fields { my ($type) = @_; return columns(need(Catalog::by_oid($type->{relation})), '\w'); }

# Can a column have this type?
sub is_storable
{
	my ($type) = @_;

	return all { is_storable(type_of($_)) } fields($type) if $type->{kind} eq 'c';
	return is_storable(inner($type))                      if $type->{inner};
	return $type->{kind} ne 'p';
}

sub of_base_type
{
	my ($type) = @_;
	my $name = $type->{bare};

	return 'NULL' if $computed{$name} && !allowed('computed values');
	return 'NULL' if $name eq 'xml'   && !allowed('xml');
	return
	  map { ref $_ ? "($$_)" : literal($_) }
	  @{ $edges{$name} // $computed{$name} // die "type $name has no edge values" };
}

sub of_array
{
	my ($type) = @_;
	my @values = edges(inner($type));
	my $pair   = "ARRAY[$values[-1], NULL]";

	# ARRAY[] would take a vector for a dimension
	return ("'{}'", q{'{"",NULL,1}'}, q{'[-1:0]={"1 2",3}'})
	  if $type->{bare} =~ /^_(int2|oid)vector/;
	return (
		"'{}'", "'{NULL}'",
		'ARRAY[' . join(', ', @values) . ']',
		"ARRAY[$pair, $pair]",
		"array_fill($values[0], '{2}', '{-2147483648}')");
}

# The n-th value has the n-th edge value of each field.
sub of_composite
{
	my ($type) = @_;
	my @fields = map { [ edges(type_of($_)) ] } fields($type);
	my $row    = sub { 'ROW(' . join(', ', @_) . ')' };
	my @rows   = $row->(('NULL') x @fields);

	foreach my $n (0 .. 2)
	{
		push @rows, $row->(map { $_->[ (2 * $n + 1) % @$_ ] } @fields);
	}
	return @rows;
}

sub of_range
{
	my ($type) = @_;
	return ("'empty'", "'(,)'",
		map { ("$type->{name}($_, NULL)", "$type->{name}(NULL, $_)") } edges(inner($type)));
}

sub of_domain
{
	my ($type) = @_;

	return qw('YES' 'NO')   if $type->{bare} eq 'yes_or_no';
	return qw(0 2147483647) if $type->{bare} eq 'cardinal_number';
	return edges(inner($type));
}

my %of_kind = (
	a => \&of_array,
	b => \&of_base_type,
	c => \&of_composite,
	d => \&of_domain,
	e => sub {
		return 'NULL', map { literal($_) } split /,/, $_[0]{labels};
	},
	m => sub {
		return "'{}'", map { "$_[0]{name}($_)" } edges(inner($_[0]));
	},
	r => \&of_range);

# All edge values of a type.  Dies if it knows none.
sub edges
{
	my ($type) = @_;
	return map { "${_}::$type->{name}" } $of_kind{ $type->{kind} }->($type);
}

# One edge value, or NULL.  The innermost values are chosen again, so expressions stay short.
sub value
{
	my ($type) = @_;
	my $kind = $type->{kind};

	return "NULL::$type->{name}" if chance(6);
	return 'ROW(' . join(', ', map { value(type_of($_)) } fields($type)) . ")::$type->{name}"
	  if $kind eq 'c';
	return value(inner($type)) . "::$type->{name}" if $kind eq 'd' && $type->{oid} >= 16384;
	return
		'ARRAY['
	  . join(', ', map { value(inner($type)) } 0 .. between(0, 1))
	  . "]::$type->{name}"
	  if $kind eq 'a' && chance(70);
	return pick(edges($type));
}

1;
