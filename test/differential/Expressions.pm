
=pod

=head1 NAME

Expressions - types, expressions, conditions and queries

=head1 DESCRIPTION

Whatever is returned here gives the same result on any server that has run the same script, except
for C<noise()>.  It may well depend on the session.

=cut

package Expressions;

use strict;
use warnings;
use utf8;

use Catalog;
use Choice;
use Exporter qw(import);
use Values;

our @EXPORT = qw(builtin any_type functions call expression condition key noise noise_for id
  where query);

sub id { return between(-1, 9); }

my (%builtin, @storable, $scalars, $arrays);

sub builtin
{
	my ($name) = @_;

	%builtin = map { $_->{bare} => $_ } Catalog::builtin_types() if !%builtin;
	return $builtin{$name};
}

# PostgreSQL's own types that a column can have.
sub storable_types
{
	@storable = grep { Values::is_storable($_) } Catalog::builtin_types() if !@storable;
	return @storable;
}

sub own_type
{
	my @types =
	  grep { $_->{name} !~ /^pg_temp\./ && $_->{bare} !~ /^_*(dn|journal|indexed\d|decision$)/ }
	  objects('type');
	my $kind = pick(qw(d d d e c c r m));
	my $type = pick(grep { $_->{kind} eq $kind } @types);

	return chance(30) ? Catalog::by_oid($type->{array}) : $type;
}

my @modifiers = (
	[ bit         => 'bit(9)' ],
	[ bpchar      => 'char(9)' ],
	[ interval    => 'interval second(0)' ],
	[ numeric     => 'numeric(5, 2)' ],
	[ text        => 'text COLLATE "POSIX"' ],
	[ time        => 'time(0)' ],
	[ timestamp   => 'timestamp(0)' ],
	[ timestamptz => 'timestamptz(1)' ],
	[ varchar     => 'varchar(9)' ]);

# Returns a type, and how to declare it.
sub any_type
{
	$scalars //= [ grep { $_->{kind} =~ /[brm]/ } storable_types() ];
	$arrays //=
	  [ grep { $_->{kind} eq 'a' && Values::inner($_)->{kind} ne 'c' } storable_types() ];

	my ($type, $declaration) = one_of(
		25 => sub { builtin(pick(qw(int4 text text numeric timestamptz))) },
		25 => sub { pick(@$scalars) },
		8  => sub { pick(@$arrays) },
		1  => sub {
			pick(grep { $_->{bare} ne 'time_stamp' } storable_types());
		},    # defaults to now()
		8  => sub { my $pair = pick(@modifiers); (builtin($pair->[0]), $pair->[1]) },
		35 => \&own_type);

	return ($type, $declaration // $type->{name});
}

# The script's functions of these families; see Functions.pm.
sub functions
{
	my ($families) = @_;
	return grep { $_->{bare} =~ /^($families)\d/ } objects('function');
}

sub call
{
	my ($families, $argument) = @_;
	return pick(functions($families))->{name} . "($argument)";
}

sub of_session
{
	my ($type) = @_;

	need(allowed('values of the session'));
	return pick(
		"current_setting('app.tenant')", "current_setting('DateStyle')",
		'current_user::text',            'session_user::text',
		'current_schema::text',          q{'C:\temp'::text},
		"upper('x')",                    "timestamptz '2000-01-01 00:00+00'::text",
		'(0.1::float8 + 0.2)::text',     '(NULL = NULL)::text') if $type->{bare} eq 'text';
	need($type->{bare} eq 'int4');
	return pick('length(session_user)', "length(current_setting('app.tenant'))", id());
}

# An expression of a type.  It may read these columns, and call functions of these families.
sub expression
{
	my ($type, $families, @columns) = @_;

	return one_of(
		10 => sub { value($type) },
		3  => sub { of_session($type) },
		8  => sub {
			pick(grep { $_->{type} == $type->{oid} } @columns)->{name};
		},
		3 => sub { need($type->{bare} eq 'text') && pick(@columns)->{name} . '::text' },
		5 => sub { call($families, expression($type, $families, @columns)) },
		1 =>
		  sub { 'coalesce(' . expression($type, $families, @columns) . ', ' . value($type) . ')' });
}

# A call with a constant argument, which PostgreSQL evaluates even if there is no row.
sub folded
{
	my ($families) = @_;

	need(allowed('folded calls'));
	return call($families, value((any_type())[0]));
}

# A condition on an operand of any type.  Most are true most of the time.
sub condition
{
	my ($operand) = @_;

	return one_of(
		2 => sub { "$operand IS NOT NULL" },
		3 => sub { "length(${operand}::text) " . pick('< 40', '<> 1', '> 0', 'BETWEEN 0 AND 900') },
		1 => sub { "${operand}::varchar NOT IN ('3', 'ü')" },
		4 => sub { 'num_nulls(' . call('steady|fickle', $operand) . ") = num_nulls($operand)" },
		2 => sub { "num_nulls($operand, " . folded('steady|fickle') . ') < 2' },
		1 => sub { '(' . condition($operand) . pick(' AND ', ' OR ') . condition($operand) . ')' },
		4 => sub {
			need(allowed('conditions on the session'));
			pick(
				"current_setting('app.tenant') = 'a'",
				"now() > '2001-01-01'",
				"session_user <> 'bob'",
				"current_user <> 'bob'");
		});
}

# What an index or a partition key can have: a column, or an expression that is truly immutable.  For
# functions that only claim to be, see test/excuses.
sub key
{
	my ($column) = @_;

	return one_of(
		5 => sub { $column },
		1 => sub { "(num_nulls($column) + id)" },
		1 => sub {
			my $call = folded('steady');

			need($call !~ /::[\w".]*\b_*d\d/);    # the check of a domain may depend on the session
			"(num_nulls($column, $call) + id)";
		},
		4 => sub { need(allowed('functions in keys')) && call('steady', $column) });
}

my %noise = (
	float8 => ['random()'],
	int4   => [ 'pg_backend_pid()', "current_setting('port')::int" ],
	int8   => ['mod(txid_current(), 1000000)'],                      # the column may become an int4
	text   =>
	  [ 'md5(random()::text)', "coalesce(inet_server_addr()::text, current_setting('port'))" ],
	timestamptz => [ 'now()', 'clock_timestamp()', 'statement_timestamp()' ],
	uuid        => ['gen_random_uuid()']);

# An expression of this type that differs between servers.
sub noise_for
{
	my ($type) = @_;

	$type = Values::inner($type) while $type->{kind} eq 'd';
	return one_of(
		5 => sub { pick(@{ $noise{ $type->{bare} } // [] }) },
		2 => sub { call('steady|writer', pick(@{ $noise{ $type->{bare} } // [] })) },
		5 => sub {
			need($type->{bare} eq 'int8');
			'nextval(' . literal(relation('S', 'p')->{name}) . ')';
		});
}

# Returns the name of a type, and such an expression.
sub noise
{
	my $type = pick(sort keys %noise);
	return ($type, noise_for(builtin($type)));
}

sub where
{
	my ($relation) = @_;

	return one_of(
		4 => sub { 'id = ' . id() },
		3 => sub { 'id % 2 = ' . between(0, 1) },
		2 => sub { 'id > ' . id() },
		2 => sub { 'true' },
		1 => sub { pick(columns($relation, 'c'))->{name} . ' IS NOT NULL' },
		2 => sub {
			my $column = pick(columns($relation, 'c'));
			"$column->{name} = " . value(type_of($column));
		},
		1 => sub { call('steady', 'id') . ' = ' . id() });
}

sub computed_column
{
	my ($source) = @_;

	return (noise())[1] . ' AS ' . new_name('n') if chance(30);
	return expression((any_type())[0], 'steady|fickle', columns($source, 'ic')) . ' AS '
	  . new_name('c');
}

# A query with a column "id", from relations of these persistences.
sub query
{
	my ($persistences) = @_;
	my $source = relation('rrpvm', $persistences);

	return one_of(
		3 => sub { "SELECT * FROM $source->{name} WHERE " . where($source) },
		3 => sub { 'SELECT id, ' . computed_column($source) . " FROM $source->{name}" },
		1 => sub { "SELECT (100 / count(*))::int AS id FROM $source->{name}" },
		1 => sub { "WITH w AS (SELECT id FROM $source->{name}) TABLE w UNION SELECT " . id() },
		1 => sub { "SELECT 100 / id AS id FROM $source->{name}" },
		1 => sub { "SELECT a.* FROM $source->{name} a JOIN " . table()->{name} . ' b USING (id)' });
}

1;
