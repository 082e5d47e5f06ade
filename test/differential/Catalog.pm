
=pod

=head1 NAME

Catalog - what exists in the database, for the grammar to choose from

=head1 DESCRIPTION

The grammar keeps no model of the database.  It asks the plain server, in the client's own session,
so it sees uncommitted and temporary objects, and what triggers and rollbacks have left.

An object is a hash with C<name> (for SQL), C<bare> (without schema and quotes) and what C<$query>
selects for its class.

=cut

package Catalog;

use strict;
use warnings;
use utf8;

use Choice;
use Encode   qw(decode);
use Exporter qw(import);

our @EXPORT = qw(objects relation table columns type_of new_name new_qualified_name);

# Each row is a list of keys and values.  The result is hexadecimal, whatever the client's encoding.
my $query = <<'END';
WITH schemas AS (SELECT oid, CASE oid WHEN pg_my_temp_schema() THEN 'pg_temp.'
		WHEN 11 THEN '' ELSE quote_ident(nspname) || '.' END AS prefix FROM pg_namespace
	WHERE nspname <> 'raft' AND (nspname !~ '^pg_(temp|toast)' OR oid = pg_my_temp_schema())),
relations AS (SELECT c.oid, relname, relkind, relpersistence, relispartition, relispopulated,
		relowner, relrowsecurity, prefix || quote_ident(relname) AS name
	FROM pg_class c JOIN schemas s ON s.oid = relnamespace
	WHERE c.oid BETWEEN $1 AND $2 AND (prefix <> '' OR $1 = 0)),
objects (oid, part, fields) AS (
	SELECT oid, 0, ARRAY['class', 'relation', 'name', name, 'bare', relname, 'kind', relkind::text,
		'persistence', relpersistence::text, 'partition', relispartition::int::text,
		'populated', relispopulated::int::text, 'mine', pg_has_role(relowner, 'USAGE')::int::text,
		'key', CASE relkind WHEN 'p' THEN (SELECT partstrat::text FROM pg_partitioned_table
			WHERE partrelid = oid) END,
		'indexed', (SELECT indrelid::text FROM pg_index WHERE indexrelid = oid),
		'secured', relrowsecurity::int::text,
		'unqualified', quote_ident(relname),
		'parent', (SELECT min(inhparent)::text FROM pg_inherits WHERE inhrelid = oid)]::text[]
	FROM relations
	UNION ALL SELECT oid, attnum, ARRAY['class', 'column', 'name', quote_ident(attname),
		'bare', attname, 'type', atttypid::text,
		'computed', attgenerated::text || attidentity::text]
	FROM relations, LATERAL (SELECT * FROM pg_attribute WHERE attrelid = oid OFFSET 0) a
	WHERE attnum > 0 AND NOT attisdropped AND relkind NOT IN ('i', 'I', 'S')
	UNION ALL SELECT t.oid, 0, ARRAY['class', 'type', 'name', prefix || quote_ident(typname),
		'bare', typname, 'kind', typtype::text, 'array', typarray::text, 'relation', typrelid::text,
		'inner', CASE typtype WHEN 'd' THEN typbasetype
			WHEN 'r' THEN (SELECT rngsubtype FROM pg_range WHERE rngtypid = t.oid)
			WHEN 'm' THEN (SELECT rngtypid FROM pg_range WHERE rngmultitypid = t.oid) END::text,
		'labels', CASE typtype WHEN 'e' THEN (SELECT string_agg(enumlabel, ','
			ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid) END]
	FROM pg_type t JOIN schemas s ON s.oid = typnamespace WHERE t.oid BETWEEN $1 AND $2
	UNION ALL SELECT p.oid, 0, ARRAY['class', 'function', 'name', prefix || quote_ident(proname),
		'bare', proname, 'owner', pg_get_userbyid(proowner)]
	FROM pg_proc p JOIN schemas s ON s.oid = pronamespace WHERE p.oid BETWEEN $1 AND $2 AND $1 > 0
	UNION ALL SELECT oid, 0, ARRAY['class', 'constraint', 'name', quote_ident(conname),
		'on', greatest(conrelid, contypid)::text, 'kind', contype::text]
	FROM pg_constraint WHERE oid BETWEEN $1 AND $2 AND $1 > 0
	UNION ALL SELECT oid, 0, ARRAY['class', 'trigger', 'name', quote_ident(tgname),
		'on', tgrelid::text, 'truncate', (tgtype & 32)::text] FROM pg_trigger WHERE NOT tgisinternal
	UNION ALL SELECT oid, 0, ARRAY['class', 'event trigger', 'name', evtname] FROM pg_event_trigger
	UNION ALL SELECT oid, 0, ARRAY['class', 'schema', 'name', rtrim(prefix, '.')] FROM schemas
	WHERE (oid = 2200 OR oid >= 16384) AND prefix <> 'pg_temp.')
SELECT encode(convert_to(string_agg(array_to_string(ARRAY['oid', oid::text] || fields, chr(1), ''),
	chr(2) ORDER BY oid, part), 'UTF8'), 'hex') FROM objects
END

my ($builtin, $current, $client, $names);
my %patterns;
my %parsed;    # most objects stay as they are

sub load
{
	my ($from, $low, $high) = @_;
	my $catalog = { by_oid => {} };

	# with parameters, it would be planned each time
	$from->{prepared}{$low} //=
	  $from->query("PREPARE from_$low AS " . $query =~ s/\$1/$low/gr =~ s/\$2/${high}::oid/gr);
	my $text = pack 'H*', $from->value("EXECUTE from_$low");
	foreach my $line (split /\x02/, $text)
	{
		my $object = $parsed{$line} //= { split /\x01/, decode('UTF-8', $line), -1 };

		delete $object->{columns};
		if ($object->{class} eq 'column')
		{
			push @{ $catalog->{by_oid}{ $object->{oid} }{columns} }, $object;
			next;
		}
		push @{ $catalog->{ $object->{class} } }, $object;
		$catalog->{by_oid}{ $object->{oid} } = $object;
	}
	foreach my $type (grep { $_->{array} } @{ $catalog->{type} })
	{
		@{ $catalog->{by_oid}{ $type->{array} } }{qw(kind inner)} = ('a', $type->{oid});
	}
	return $catalog;
}

# From now on, reads the catalog through this RaftClient, when it is next needed.
sub changed
{
	($client) = @_;
	$builtin //= load($client, 0, 16383);
	undef $current;
	return;
}

sub current       { return $current //= load($client, 16384, 2**32 - 1); }
sub builtin_types { return @{ $builtin->{type} }; }
sub objects { my ($class)  = @_; return @{ current()->{$class} // [] }; }
sub by_oid  { my ($oid)    = @_; return $builtin->{by_oid}{$oid} // current()->{by_oid}{$oid}; }
sub type_of { my ($column) = @_; return need(by_oid($column->{type})); }

# The columns of a relation whose names begin with one of these letters; see "Noise" in README.md.
sub columns
{
	my ($relation, $letters) = @_;
	my $pattern = $patterns{$letters} //= qr/^[$letters]/;

	return grep { $_->{bare} =~ $pattern } @{ $relation->{columns} // [] };
}

our $favorite = '';    # the name of a table that relation() prefers

# Chooses a relation of these kinds (relkind) and persistences; mostly one of the current user.
sub relation
{
	my ($kinds, $persistences) = @_;
	my @all = grep {
			 $_->{bare} !~ /^(h|slow_|journal|indexed\d|decision$)/
		  && index($kinds,                $_->{kind}) >= 0
		  && index($persistences // 'pu', $_->{persistence}) >= 0
	} objects('relation');
	my ($preferred) = grep { $_->{bare} eq $favorite } @all;

	return $preferred if $preferred && chance(80);
	return pick(chance(90) ? grep { $_->{mine} } @all : @all);
}

sub children
{
	my ($parent) = @_;
	return grep { ($_->{parent} || 0) == $parent->{oid} } objects('relation');
}

sub table { return relation('rp', @_); }

sub forget_names { $names = 0; %parsed = (); return; }

# A name that is unique in its script: the letters and a number, sometimes with awkward characters.
sub new_name
{
	my ($letters) = @_;
	my $name = $letters . ++$names;

	return $name if !allowed('odd names') || chance(88);
	return qq{"$name} . pick(' ü', 'É', q{'s}, '""', '.x', ' %s', '\\', ';--') . '"';
}

sub new_qualified_name
{
	my ($letters) = @_;
	return (chance(50) ? pick(objects('schema'))->{name} . '.' : '') . new_name($letters);
}

1;
