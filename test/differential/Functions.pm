
=pod

=head1 NAME

Functions - hostile functions, triggers, event triggers and rules

=head1 DESCRIPTION

Functions take and return C<anyelement>, so each fits into any expression.  A function's name says
its family, and so where the grammar may call it:

  steady      returns its argument, but needs the writer's search_path, or changes settings
  fickle      returns it or NULL, depending on the session, on a table, or on the function's
              version; often claims to be IMMUTABLE
  writer      returns it, and writes a row
  temporary   returns it, and exists in one session

A function of the family "reader" is only defined.

=cut

package Functions;

use strict;
use warnings;

use Catalog;
use Choice;
use Expressions;
use Trial;
use Values;

sub define
{
	my ($name, $attributes, $body) = @_;
	my $language = $body =~ /^BEGIN/ ? 'plpgsql' : 'sql';

	return "CREATE OR REPLACE FUNCTION $name(anyelement) RETURNS anyelement"
	  . " $attributes LANGUAGE $language AS \$f\$$body\$f\$";
}

# Begins a handler of all errors, except for a lock timeout and for noise: Trial must see those.
sub catch_errors
{
	return "EXCEPTION WHEN OTHERS THEN IF SQLSTATE = '55P03'"
	  . " OR SQLERRM ~ '^$Trial::cannot_compare' THEN RAISE; END IF; ";
}

# Schemas "public" and "app" are on the client's search_path, and on no other.
sub steady
{
	my $name = pick('public.', 'app.') . new_name('steady');
	my $body = one_of(
		1 => sub { 'SELECT $1' },
		1 => sub { 'BEGIN RETURN $1; END' },
		1 => sub {
			need(allowed('catching in immutable functions'));
			'BEGIN PERFORM 1 / 0; EXCEPTION WHEN division_by_zero THEN RETURN $1; END';
		},
		1 => sub { q{BEGIN PERFORM set_config('app.left_behind', 'x', false); RETURN $1; END} },
		6 => sub {
			need(allowed('unqualified calls'));
			my $callee = pick(functions('steady'))->{name} =~ s/^(public|app)\.//r;
			pick("SELECT $callee(\$1)", "BEGIN RETURN $callee(\$1); END");
		});

	return define($name,
		'IMMUTABLE' . maybe(20, ' SECURITY DEFINER') . maybe(15, q{ SET DateStyle = 'German'}),
		$body);
}

sub fickle
{
	my $name = one_of(
		1 => sub { new_qualified_name('fickle') },
		1 => sub { pick(functions('fickle'))->{name} });
	my $condition = pick(
		'true',
		'false',
		"current_setting('app.tenant') = 'a'",
		"current_setting('TimeZone') <> 'UTC'",
		"session_user <> 'alice'",
		"current_user <> 'bob'",
		'NOT EXISTS (SELECT FROM public.journal WHERE what IS NULL)');

	return define(
		$name,
		pick(qw(IMMUTABLE IMMUTABLE STABLE VOLATILE)),
		"BEGIN IF $condition THEN RETURN \$1; END IF; RETURN NULL; END");
}

sub writer
{
	return define(new_qualified_name('writer'),
		'VOLATILE', q{BEGIN PERFORM public.note(0, 'call'); RETURN $1; END});
}

sub temporary { return define('pg_temp.' . new_name('temporary'), 'IMMUTABLE', 'SELECT $1'); }

# An effect that fires no other trigger.  Deferred triggers could fire each other for ever.
sub harmless_effect
{
	return 'PERFORM public.note(k, TG_OP)' if !allowed('DDL in triggers') || chance(40);
	return pick(
		'CREATE TABLE IF NOT EXISTS public.' . new_name('t') . ' (id int)',
		'CREATE OR REPLACE VIEW public.' . new_name('v') . ' AS SELECT 1 AS id');
}

# What a trigger does after the row with the id "k" has changed.
sub effect
{
	my ($table) = @_;
	my $other   = chance(50) ? $table : table();
	my $row     = "FROM $other->{name} WHERE id = k";

	return one_of(
		7 => \&harmless_effect,
		5 =>
		  sub { "UPDATE $other->{name} SET " . constant_assignment($other, '') . ' WHERE id = k' },
		1 => sub { "DELETE $row" },
		2 => sub { "INSERT INTO $other->{name} (id) SELECT k WHERE NOT EXISTS (SELECT $row)" },
		1 => sub {
			'BEGIN '
			  . effect($table)
			  . '; RAISE division_by_zero; EXCEPTION WHEN lock_not_available THEN RAISE;'
			  . ' WHEN OTHERS THEN END';
		});
}

sub constant_assignment
{
	my ($table, $prefix) = @_;
	my $column = pick(grep { !$_->{computed} } columns($table, 'c'));

	return "$prefix$column->{name} = " . value(type_of($column));
}

sub trigger
{
	my $table    = table();
	my $function = new_qualified_name('fire');
	my $events   = join ' OR ', some(3, qw(INSERT UPDATE DELETE));
	my $on       = "$events ON $table->{name}";
	my $effects  = sub {
		'IF pg_trigger_depth() = 1 THEN '
		  . join('', map { effect($table) . '; ' } 0 .. between(0, 2))
		  . 'END IF';
	};

	# which ones fire depends on whether a row moves to another partition
	need(!grep { $_->{bare} =~ /^h/ } Catalog::children($table));
	my ($kind, $when, $body) = one_of(
		5 => sub { ('', "AFTER $on FOR EACH ROW", $effects->()) },
		1 => sub {
			(   '',
				"AFTER UPDATE ON $table->{name} FOR EACH ROW WHEN (" . condition('NEW.id') . ')',
				$effects->())
		},
		1 => sub {
			(   '',
				"AFTER INSERT ON $table->{name} REFERENCING NEW TABLE AS added",
				'PERFORM public.note(id, TG_OP) FROM added');
		},
		2 =>
		  sub { ('CONSTRAINT ', "AFTER $on INITIALLY DEFERRED FOR EACH ROW", harmless_effect()) },
		1 => sub { ('', "BEFORE $on FOR EACH ROW", 'IF k % 4 = 0 THEN RETURN NULL; END IF') },
		2 => sub { ('', "BEFORE $on FOR EACH ROW", constant_assignment($table, 'NEW.')) },
		2 =>
		  sub { ('', pick(qw(BEFORE AFTER)) . ' ' . maybe(50, 'TRUNCATE OR ') . $on, $effects->()) }
	);

	return (
		"CREATE FUNCTION $function() RETURNS trigger LANGUAGE plpgsql"
		  . maybe(30, ' SECURITY DEFINER')
		  . " AS \$f\$DECLARE k int = coalesce(NEW.id, OLD.id, 1); BEGIN $body;"
		  . q{ IF TG_OP = 'DELETE' THEN RETURN OLD; END IF; RETURN NEW; END$f$},
		"CREATE ${kind}TRIGGER " . new_name('g') . " $when EXECUTE FUNCTION $function()");
}

sub alter_trigger
{
	my $trigger = pick(objects('trigger'));
	my $table   = need(Catalog::by_oid($trigger->{on}))->{name};

	# the TRUNCATE before a transfer must fire nothing
	my @modes =
	  ('DISABLE', 'ENABLE', $trigger->{truncate} ? () : ('ENABLE ALWAYS', 'ENABLE REPLICA'));
	return pick("DROP TRIGGER $trigger->{name} ON $table",
		"ALTER TABLE $table " . pick(@modes) . " TRIGGER $trigger->{name}");
}

sub event_trigger
{
	return 'DROP EVENT TRIGGER ' . pick(objects('event trigger'))->{name}
	  if objects('event trigger');

	my $function = new_qualified_name('fire');
	my $fill =
		'FOR name IN SELECT object_identity FROM pg_event_trigger_ddl_commands()'
	  . q{ WHERE object_type = 'table' LOOP}
	  . q{ BEGIN EXECUTE format('INSERT INTO %s (id) VALUES (8)', name);} . ' '
	  . catch_errors()
	  . 'END; END LOOP';
	my ($event, $body) = @{
		pick(
			([ ddl_command_end => $fill ]) x 4,
			map { [ $_ => 'PERFORM public.note(0, TG_TAG)' ] }
			  qw(ddl_command_start ddl_command_end sql_drop table_rewrite)) };

	return (
		"CREATE FUNCTION $function() RETURNS event_trigger LANGUAGE plpgsql"
		  . " AS \$f\$DECLARE name text; BEGIN $body; END\$f\$",
		'CREATE EVENT TRIGGER '
		  . (new_name('e') =~ s/\W//gar)
		  . " ON $event EXECUTE FUNCTION $function()");
}

sub rule
{
	return
		'CREATE RULE '
	  . new_name('r')
	  . ' AS ON '
	  . pick(qw(UPDATE DELETE)) . ' TO '
	  . table()->{name}
	  . q{ DO ALSO INSERT INTO public.journal VALUES (OLD.id, 'rule')};
}

# The body is parsed at once, and depends on what it names.
sub parsed_body
{
	return
		'CREATE FUNCTION '
	  . new_qualified_name('reader')
	  . '(a text DEFAULT '
	  . expression(builtin('text'), 'steady|fickle')
	  . ') RETURNS bigint RETURN (SELECT count(*) FROM ('
	  . query('put') . ') q)';
}

sub alter
{
	return
		'ALTER FUNCTION '
	  . pick(functions('fickle|writer|reader'))->{name} . ' '
	  . pick(
		'OWNER TO alice',
		'SECURITY DEFINER',
		'STRICT',    'SET TimeZone FROM CURRENT',
		'RESET ALL', 'SET SCHEMA ' . pick(objects('schema'))->{name});
}

sub drop
{
	return 'DROP FUNCTION ' . pick(functions('fickle|writer|fire'))->{name} . maybe(70, ' CASCADE');
}

our @productions = (
	[ 'steady function'    => 5, \&steady ],
	[ 'fickle function'    => 5, \&fickle ],
	[ 'writing function'   => 1, \&writer ],
	[ 'temporary function' => 2, \&temporary ],
	[ 'parsed body'        => 1, \&parsed_body ],
	[ 'alter function'     => 2, \&alter ],
	[ trigger              => 6, \&trigger ],
	[ 'alter trigger'      => 2, \&alter_trigger ],
	[ 'event trigger'      => 2, \&event_trigger ],
	[ rule                 => 1, \&rule ],
	[ 'drop function'      => 1, \&drop ]);

1;
