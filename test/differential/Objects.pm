
=pod

=head1 NAME

Objects - statements about types, views, sequences, schemas, roles and privileges

=cut

package Objects;

use strict;
use warnings;
use utf8;

use Catalog;
use Choice;
use Expressions;
use RaftFeatures;
use Tables;
use Values;

sub own_type
{
	my ($kinds) = @_;
	return pick(grep { $_->{kind} =~ /[$kinds]/ && $_->{bare} !~ /^dn/ } objects('type'));
}

sub domain
{
	return sprintf 'CREATE DOMAIN %s AS %s DEFAULT %s', new_qualified_name('dn'), noise()
	  if chance(20);

	my ($type, $declaration) = any_type();
	return
		'CREATE DOMAIN '
	  . new_qualified_name('d')
	  . " AS $declaration"
	  . maybe(25, ' DEFAULT (' . expression($type, 'steady|fickle') . ')')
	  . maybe(60, ' CHECK (' . condition('VALUE') . ')');
}

sub alter_domain
{
	my $domain = own_type('d');

	return "ALTER DOMAIN $domain->{name} " . one_of(
		4 => sub { 'ADD CHECK (' . condition('VALUE') . ')' . maybe(60, ' NOT VALID') },
		1 => sub { pick('SET NOT NULL', 'DROP NOT NULL', 'SET DEFAULT ' . value($domain)) },
		2 => sub {
			pick(qw(DROP VALIDATE))
			  . ' CONSTRAINT '
			  . pick(grep { $_->{on} == $domain->{oid} } objects('constraint'))->{name};
		});
}

sub label { return literal(new_name('v') =~ s/^"|"$//gr); }

sub enum
{
	return one_of(
		1 => sub {
			'CREATE TYPE '
			  . new_qualified_name('y')
			  . ' AS ENUM ('
			  . label() . ', '
			  . label() . ')';
		},
		2 => sub {
			my $type = own_type('e');
			my $old  = literal(pick(split /,/, $type->{labels}));
			"ALTER TYPE $type->{name} "
			  . pick(
				'ADD VALUE ' . label(),
				'ADD VALUE ' . label() . " BEFORE $old",
				"RENAME VALUE $old TO " . label());
		});
}

sub attribute
{
	return one_of(
		2 => sub { new_name('c') . ' ' . (any_type())[1] },
		1 => sub { new_name('n') . ' ' . Tables::noisy_domain() });
}

sub composite
{
	return 'CREATE TYPE ' . new_qualified_name('y') . ' AS (id int, ' . attribute() . ')';
}

sub alter_composite
{
	my $type = relation('c');

	return "ALTER TYPE $type->{name} "
	  . one_of(
		4 => sub { 'ADD ATTRIBUTE ' . attribute() },
		2 => sub { 'DROP ATTRIBUTE ' . pick(columns($type, 'cn'))->{name} },
		1 => sub { 'ALTER ATTRIBUTE ' . pick(columns($type, 'c'))->{name} . ' TYPE text' },
		1 =>
		  sub { 'RENAME ATTRIBUTE ' . pick(columns($type, 'c'))->{name} . ' TO ' . new_name('c') }
	  ) . ' CASCADE';
}

sub range
{
	return
		'CREATE TYPE '
	  . new_qualified_name('y')
	  . ' AS RANGE (subtype = '
	  . (any_type())[0]{name} . ')';
}

sub view
{
	return
		'CREATE VIEW '
	  . new_qualified_name('v')
	  . maybe(20, ' WITH (' . pick(qw(security_barrier security_invoker check_option=local)) . ')')
	  . ' AS '
	  . query('pu');
}

sub materialized_view
{
	my $name = new_qualified_name('m');

	return ("CREATE MATERIALIZED VIEW $name AS " . query('pu') . maybe(15, ' WITH NO DATA'),
		chance(40) ? "CREATE UNIQUE INDEX ON $name (id)" : ());
}

sub refresh
{
	my $view = relation('m')->{name};
	return 'REFRESH MATERIALIZED VIEW '
	  . pick($view, $view, "CONCURRENTLY $view", "$view WITH NO DATA");
}

# Positions differ between servers, so no limit is ever near one.
sub sequence
{
	my @options = ('',         ' CACHE 5',     ' MAXVALUE 5 CYCLE');
	my @changes = (' RESTART', ' INCREMENT 3', ' CACHE 2');

	return one_of(
		1 => sub {
			'CREATE SEQUENCE ' . new_qualified_name('q') . pick(@options);
		},
		2 => sub { 'SELECT nextval(' . literal(relation('S', 'p')->{name}) . ') IS NULL' },
		2 => sub {
			'ALTER SEQUENCE ' . relation('S')->{name} . pick(@changes);
		},
		1 => sub {
			'ALTER SEQUENCE '
			  . relation('S')->{name}
			  . ' OWNED BY '
			  . pick('NONE', table()->{name} . '.id');
		});
}

my %words = (
	r => 'TABLE',
	p => 'TABLE',
	v => 'VIEW',
	m => 'MATERIALIZED VIEW',
	S => 'SEQUENCE',
	i => 'INDEX',
	I => 'INDEX',
	c => 'TYPE');

# Returns the word for its class, and an object.
sub any_object
{
	return one_of(
		5 => sub { my $relation = relation('rpvmSiIc'); ($words{ $relation->{kind} }, $relation) },
		1 => sub { ('TYPE', own_type('der')) });
}

sub change_object
{
	my ($class, $object) = any_object();

	return pick(
		"ALTER $class $object->{name} RENAME TO " . new_name('x'),
		$class eq 'INDEX'
		? ()
		: "ALTER $class $object->{name} SET SCHEMA " . pick(objects('schema'))->{name},
		"ALTER $class $object->{name} OWNER TO " . pick(qw(alice bob)),
		"COMMENT ON $class $object->{name} IS " . pick(literal('ü'), q{'C:\temp'}, 'NULL'));
}

sub drop
{
	my ($class, $object) = any_object();
	return "DROP $class $object->{name}" . maybe(80, ' CASCADE');
}

sub schema
{
	my @own = grep { $_->{name} !~ /^"?(public|app)"?$/ } objects('schema');
	my $new = new_name('s');

	return one_of(
		3 => sub {
			(   "CREATE SCHEMA $new" . maybe(30, ' CREATE TABLE ' . new_name('t') . ' (id int)'),
				"GRANT ALL ON SCHEMA $new TO PUBLIC")
		},
		1 => sub { 'ALTER SCHEMA ' . pick(@own)->{name} . " RENAME TO $new" },
		1 => sub { 'DROP SCHEMA ' . pick(@own)->{name} . ' CASCADE' });
}

sub policy
{
	my $table = table()->{name};
	my $seen  = RaftFeatures::has('row security') ? 'NOT public.seen(id) OR ' : '';

	return (
		'CREATE POLICY '
		  . new_name('p')
		  . " ON $table USING (${seen}id % 2 = 0 OR "
		  . condition('id') . ')',
		"ALTER TABLE $table ENABLE ROW LEVEL SECURITY" . maybe(50, ', FORCE ROW LEVEL SECURITY'));
}

sub privilege
{
	my $relation = relation('rpvm');
	my $what     = pick('ALL', 'SELECT', 'UPDATE (id)', 'INSERT, DELETE') . " ON $relation->{name}";
	my $role     = pick(qw(alice bob));

	return pick(
		"GRANT $what TO $role",
		"GRANT $what TO $role WITH GRANT OPTION",
		"REVOKE $what FROM " . pick($role, 'PUBLIC') . ' CASCADE');
}

# Several grantees come and go on an object of any kind, so that its ACL keeps some items and loses others.  No
# session runs as a guest, so these can lose all that they have.
sub grantees
{
	my @guests = map { "guest$_" } 1 .. 4;
	my $table  = table('put')->{name};
	my $what   = pick(
		(map { "$_ ON $table" } 'ALL', 'SELECT', 'UPDATE (id)'),
		'SELECT ON ALL TABLES IN SCHEMA public, app',
		'USAGE ON SCHEMA app',
		'EXECUTE ON FUNCTION public.note');
	my $some = sub {
		join ', ', map { pick(@guests) } 0 .. pick(0 .. 2);
	};
	my ($guest, $policy) = (pick(@guests), new_name('p'));

	# Only the plain server has the publisher's database, in which the guest would keep its privileges.
	my $replace =
	  RaftFeatures::has('subscription') ? '' : " \\; DROP ROLE $guest \\; CREATE ROLE $guest";

	return "GRANT $what TO " . join(', ', @guests), map {
		pick(
			"GRANT $what TO " . $some->() . maybe(30, ' WITH GRANT OPTION'),
			("REVOKE $what FROM " . $some->()) x 3,
			'DROP OWNED BY ' . $some->(),
			"DROP OWNED BY $guest$replace",
			"ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO " . $some->(),
			"CREATE POLICY $policy ON $table TO " . $some->() . ' USING (true)',
			"ALTER POLICY $policy ON $table TO " . $some->())
	} 1 .. 3;
}

# Settings of the database and of roles also reach the sessions of raft_pg's workers.
sub role
{
	my $setting = pick(
		q{DateStyle = 'SQL, DMY'},
		'extra_float_digits = -3',
		'array_nulls = off',
		'xmloption = document');

	# nothing records that one steady function calls another
	my $is_needed = grep { $_->{owner} eq 'bob' } functions('steady');

	return pick(
		'CREATE ROLE carol IN ROLE alice',
		'DROP ROLE IF EXISTS carol',
		'GRANT alice TO bob',
		'REVOKE alice FROM bob',
		'ALTER ROLE bob ' . pick(qw(BYPASSRLS NOBYPASSRLS NOINHERIT INHERIT)),
		'REASSIGN OWNED BY bob TO alice',
		$is_needed ? () : 'DROP OWNED BY bob CASCADE',
		'ALTER DEFAULT PRIVILEGES '
		  . pick('GRANT ALL ON TABLES TO bob', 'REVOKE ALL ON TABLES FROM bob'),
		"ALTER ROLE alice SET $setting",
		"ALTER DATABASE app SET $setting");
}

# Changes a few of the memberships, privileges and settings of roles and of the database.  Followers get only the
# difference, so the statements often concern the same items.
sub role_parts
{
	my $change = sub {
		my $role    = pick(qw(alice bob));
		my $group   = pick(qw(pg_read_all_stats pg_signal_backend));
		my $subject = pick("ROLE $role", "ROLE $role IN DATABASE app", 'DATABASE app');
		my $setting = 'part.' . pick(qw(a ab b));
		my $what =
		  pick('CREATE ON DATABASE app', 'TEMP ON DATABASE app', "SET ON PARAMETER $setting");

		return pick(
			"GRANT $group TO $role" . maybe(40, ' WITH ADMIN OPTION'),
			'REVOKE ' . maybe(30, 'ADMIN OPTION FOR ') . "$group FROM $role CASCADE",
			"GRANT $what TO $role" . maybe(40, ' WITH GRANT OPTION'),
			'REVOKE ' . maybe(30, 'GRANT OPTION FOR ') . "$what FROM $role CASCADE",
			("ALTER $subject SET $setting = " . pick(1, 2, 3)) x 2,
			"ALTER $subject RESET $setting");
	};

	return map { $change->() } 1 .. pick(2, 4, 8);
}

# One statement that names both a temporary object and a permanent one.
sub mixed
{
	return one_of(
		2 => sub { 'GRANT ALL ON ' . table('t')->{name} . ', ' . table()->{name} . ' TO bob' },
		1 => sub {
			'DROP FUNCTION '
			  . join(', ', map { pick(functions($_))->{name} } qw(temporary fickle))
			  . ' CASCADE';
		},
		1 => sub {
			my $schema = new_name('s');
			(   "CREATE SCHEMA $schema CREATE TABLE "
				  . new_name('t')
				  . ' (LIKE '
				  . relation('r', 't')->{name}
				  . ' INCLUDING INDEXES)',
				"GRANT ALL ON SCHEMA $schema TO PUBLIC");
		});
}

# Harmless changes of the catalogs themselves, as tools and administrators make them.
sub direct_change
{
	my $table = literal(table('put')->{name}) . '::regclass';

	return pick(
		"UPDATE pg_attribute SET attstattarget = 7 WHERE attrelid = $table AND attname = 'id'",
		"UPDATE pg_class SET reloptions = '{fillfactor=70}' WHERE oid = $table AND relkind = 'r'",
		"UPDATE pg_class SET reltuples = 5, relpages = 1 WHERE oid = $table",
		"DELETE FROM pg_description WHERE objoid = $table AND classoid = 'pg_class'::regclass",
		q{UPDATE pg_proc SET procost = procost + 1 WHERE proname = 'note'});
}

# A role that comes and goes.  Its drop must be ordered with all that might name it.
our @passing_role = [ 'passing role' => 2, sub { ('CREATE ROLE dave', 'DROP ROLE dave') } ];

our @productions = (
	[ domain              => 5, \&domain ],
	[ 'alter domain'      => 3, \&alter_domain ],
	[ enum                => 3, \&enum ],
	[ composite           => 3, \&composite ],
	[ 'alter composite'   => 4, \&alter_composite ],
	[ range               => 1, \&range ],
	[ view                => 2, \&view ],
	[ 'materialized view' => 4, \&materialized_view ],
	[ refresh             => 4, \&refresh ],
	[ sequence            => 3, \&sequence ],
	[ 'change object'     => 3, \&change_object ],
	[ drop                => 4, \&drop ],
	[ schema              => 2, \&schema ],
	[ policy              => 2, \&policy ],
	[ privilege           => 2, \&privilege ],
	[ grantees            => 4, \&grantees ],
	[ 'mixed objects'     => 2, \&mixed ],
	[ 'catalog'           => 1, \&direct_change ],
	[ 'role parts'        => 4, \&role_parts ],
	[ role                => 2, \&role ]);

1;
