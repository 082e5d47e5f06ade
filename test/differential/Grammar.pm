
=pod

=head1 NAME

Grammar - makes scripts: sessions, transactions, and what happens to the group between them

=head1 SYNOPSIS

  Grammar::random_script($trial, seed => 7, transactions => 100);

=head1 DESCRIPTION

Each line runs in a Trial as soon as it is made.  What comes next depends only on the seed and on
the answers of the plain server.

=cut

package Grammar;

use strict;
use warnings;
use utf8;

use Catalog;
use Changes;
use Choice;
use Expressions;
use Functions;
use List::Util qw(first);
use Objects;
use Prepared;
use RaftFeatures;
use RaftIndexes;
use Situations;
use Tables;
use Values;

my ($trial, @changes, @definitions);
our $is_publishing;

my $default_privileges =
  'ALTER DEFAULT PRIVILEGES FOR ROLE CURRENT_USER, alice, bob IN SCHEMA public, app';

# Every script begins with these.  Triggers and functions leave their traces in the journal.
my @prelude = (
	'CREATE ROLE alice',
	'CREATE ROLE bob',
	(map { "CREATE ROLE guest$_" } 1 .. 4),
	'CREATE SCHEMA app',
	'GRANT ALL ON SCHEMA public, app TO PUBLIC',
	(map { "$default_privileges GRANT ALL ON $_ TO PUBLIC" } qw(TABLES SEQUENCES)),
	'CREATE TABLE public.journal (id int, what text)',
	'CREATE FUNCTION public.note(int, text) RETURNS void LANGUAGE sql'
	  . q{ AS 'INSERT INTO public.journal VALUES ($1, $2)'});

my %settings = (
	'app.tenant'              => [qw('a' 'a' 'bb')],
	array_nulls               => [qw(on off)],
	bytea_output              => [qw(hex escape)],
	check_function_bodies     => [qw(on off)],
	client_encoding           => [qw(UTF8 UTF8 LATIN1 WIN1252 GBK)],
	DateStyle                 => [ "'ISO, MDY'", "'SQL, DMY'", "'Postgres, YMD'", 'German' ],
	default_toast_compression => ['pglz'],
	enable_seqscan            => [qw(on off)],
	extra_float_digits        => [qw(1 0 -15 3)],
	IntervalStyle             => [qw(postgres sql_standard iso_8601 postgres_verbose)],
	quote_all_identifiers     => [qw(on off)],
	row_security              => [qw(on on off)],
	search_path => [ 'app, public', 'public, app', 'app, public, pg_catalog, pg_temp' ],
	session_replication_role    => [qw(origin origin replica)],
	standard_conforming_strings => [qw(on off)],
	TimeZone                    => [qw('UTC' 'Europe/Berlin' 'Asia/Kathmandu' -11)],
	timezone_abbreviations      => [qw('Default' 'Australia')],
	transform_null_equals       => [qw(on off)],
	xmlbinary                   => [qw(base64 hex)],
	xmloption                   => [qw(content content document)]);

my $keeps_catalog = qr/^(INSERT|UPDATE|DELETE|SELECT(?!.*\ INTO\ )|MERGE|WITH|COPY|TRUNCATE
	|BEGIN|SAVEPOINT|RELEASE|SET\ (?!(LOCAL\ )?ROLE|SESSION)|--\ (racer|compare|await\ streaming))|^COMMIT$/x;

# Runs a line; returns whether it has succeeded.
sub run
{
	my ($line) = @_;

	return $trial->run("-- publisher: $line") if $is_publishing;
	my $succeeded = $trial->run($line);

	Catalog::changed($trial->plain_client)
	  if $line !~ $keeps_catalog
	  || $line =~ / \\; /
	  || !$succeeded && !$trial->in_transaction;
	return $succeeded;
}

sub setting
{
	my $name = pick((sort keys %settings),
		qw(client_encoding standard_conforming_strings search_path app.tenant));
	my $value = pick(@{ $settings{$name} });

	need(allowed($name));
	$value = pick(objects('schema'))->{name} . ", $value" if $name eq 'search_path' && chance(50);
	return 'SET ' . maybe(30, 'LOCAL ') . "$name = $value";
}

sub user
{
	need(allowed('other users'));
	return chance(60)
	  ? 'RESET SESSION AUTHORIZATION'
	  : pick('SET ROLE ', 'SET LOCAL ROLE ', 'SET SESSION AUTHORIZATION ')
	  . pick(qw(alice alice bob));
}

sub change     { return one_of(@changes); }
sub definition { return one_of(@definitions); }

sub statements
{
	my $tables = grep { $_->{kind} =~ /[rp]/ && $_->{bare} !~ /^(indexed|decision|journal_)/ }
	  objects('relation');

	return one_of(50 => \&change, 2 => \&setting, 1 => \&user) if $is_publishing;
	return Tables::plain()                                     if $tables < 3;
	return 'DROP TABLE ' . table('put')->{name} . ' CASCADE'   if $tables > 12 && chance(20);
	return one_of(50 => \&change, 38 => \&definition, 7 => \&setting, 3 => \&user);
}

sub executed
{
	return join '', map { "EXECUTE \$x\$$_\$x\$; " } @_;
}

# Lines of statements: bare, in one message, or in a block that catches errors.
sub lines
{
	my @statements = statements();

	return one_of(
		30 => sub { @statements },
		2  => sub {
			need(allowed('several statements in a message')) && join ' \; ',
			  chance(50) ? setting() : statements(), @statements;
		},
		2 => sub { 'DO $d$BEGIN ' . executed(@statements, statements()) . 'END$d$' },
		3 => sub {
			need(allowed('caught errors'));
			'DO $d$BEGIN BEGIN '
			  . executed(@statements)
			  . maybe(50, 'RAISE division_by_zero; ')
			  . Functions::catch_errors()
			  . executed(change())
			  . 'END; END$d$';
		});
}

sub second_statements
{
	return one_of(1 => sub { Changes::insert(table('p')) }, 1 => \&change, 2 => \&definition);
}

# What a second session does and commits while the first one is in a transaction block.
sub meanwhile
{
	need(allowed('second session'));
	return '-- meanwhile: ' . join ' \; ', second_statements();
}

# Prepares the open block, and decides it after these events.
sub prepare_across
{
	Prepared::across($trial, \&run, \&second_statements, @_);
	return begin_session();
}

# Prepares the open block, or else commits it with this chance.
sub end_block
{
	my ($percent) = @_;

	run(Situations::neighbor_action()) if RaftFeatures::has('neighbor') && chance(30);
	return prepare_across($Situations::is_hurried || $trial->{drain} ? () : Prepared::events())
	  if allowed('prepared') && chance(15);
	return run(chance($percent) ? 'COMMIT' : 'ROLLBACK');
}

# A transaction block.  After an error it goes back to a savepoint, if there is one.
sub block
{
	my $level = pick(('') x 6, ' ISOLATION LEVEL REPEATABLE READ', ' ISOLATION LEVEL SERIALIZABLE');
	my $depth = 0;

	run("BEGIN$level");

	# otherwise Catalog would take the snapshot, and only on the plain server
	run('SELECT 1') if $level;
	foreach (0 .. between(1, 6))
	{
		run('SAVEPOINT s' . ++$depth) if allowed('savepoints') && chance($depth ? 25 : 65);
		my @lines = one_of(
			30 => \&lines,
			2  => sub { 'SET CONSTRAINTS ALL ' . pick(qw(DEFERRED DEFERRED IMMEDIATE)) },
			5  => sub { need($level !~ /SERIALIZABLE/) && meanwhile() },
			2  => sub { need($depth)                   && 'RELEASE s' . $depth-- },
			3  => sub { need($depth) && 'ROLLBACK TO s' . ($depth = between(1, $depth)) });

		foreach my $line (@lines)
		{
			next                   if run($line) || $line =~ /^--/;
			return run('ROLLBACK') if !$depth;
			run("ROLLBACK TO s$depth");
			last;
		}
	}
	return end_block(90);
}

# DDL of a migration.  Most of it rewrites no table, so that streaming goes on.
sub migration_step
{
	my $table = table('p')->{name};
	my $usual = qr/^(add|drop|change|rename) (column|constraint)|^(index|table)$/;

	return one_of(
		3 => sub { "ALTER TABLE $table ADD " . new_name('c') . pick(' int', " text DEFAULT 'x'") },
		6 => sub {
			pick(grep { $_->[0] =~ $usual && allowed($_->[0]) } @Tables::productions)->[2]->();
		},
		3 => \&definition);
}

# What happens elsewhere during a migration.
sub disturbance
{
	local $Catalog::favorite = chance(30) ? $Catalog::favorite : '';
	return one_of(
		20 =>
		  sub { need(allowed('second session')) && '-- meanwhile: SELECT public.note(1, $$m$$)' },
		15 => \&meanwhile,
		3  => sub { '-- end the parallel applier' },
		3  => sub { need(allowed('crash')) && '-- crash ' . pick(0, 1, 2) });
}

# A transaction in which DDL and many rows alternate, mostly on a table that is made for it.  The
# argument, if any, is called when its first step is being streamed.
sub migration
{
	my ($middle) = @_;
	local $Catalog::favorite = 't0' . between(1, 1_000_000);
	my $table = "public.$Catalog::favorite";

	run($_)
	  foreach "CREATE TABLE $table (id int PRIMARY KEY, c01 int UNIQUE, c02 text)",
	  "INSERT INTO $table SELECT i, i, i FROM generate_series(10, 200) i", 'BEGIN';
	if ($middle)
	{
		run($_)
		  foreach "ALTER TABLE $table ADD c03 int", "UPDATE $table SET c03 = id",
		  ('-- await streaming') x 5;
		$middle->();
	}
	foreach (0 .. between(1, 3))
	{
		foreach my $part ((\&migration_step) x between(1, 2), \&Changes::backfill)
		{
			run('SAVEPOINT m');
			my $has_failed = first { !run($_) } attempt($part);
			run('ROLLBACK TO m') if $has_failed || chance(6);
			run('RELEASE m')     if chance(80);
		}
		run($_) foreach '-- await streaming', attempt(\&disturbance);
		return begin_session() if !$trial->in_transaction;    # the leader has crashed
	}
	run($_) foreach chance(40) ? attempt(\&migration_step) : ();
	run('-- end the parallel applier') if chance(30);         # so the applier does it all
	end_block(95);
	run('-- compare')                if !$Situations::is_hurried;
	run("DROP TABLE $table CASCADE") if chance(60);
	return;
}

# A statement that followers repeat in the background.
sub maintenance
{
	need(allowed('maintenance'));
	return
		pick('VACUUM', 'VACUUM FREEZE ANALYZE', 'REINDEX TABLE', 'REINDEX TABLE CONCURRENTLY') . ' '
	  . table()->{name};
}

# What cannot be in a transaction block, or must not be rolled back.
sub outside_blocks
{
	return one_of(
		3 => sub { need(allowed('index')) && Tables::create_index('CONCURRENTLY ') },
		1 => sub { Tables::detach() . ' CONCURRENTLY' },
		1 => sub { need(allowed('cluster')) && Tables::cluster() },
		1 => sub { 'REINDEX TABLE CONCURRENTLY ' . table()->{name} },
		1 => sub { 'REINDEX INDEX CONCURRENTLY ' . relation('iI')->{name} },
		1 => sub { 'DROP INDEX CONCURRENTLY ' . relation('i')->{name} },
		2 =>
		  sub { pick('VACUUM', 'VACUUM FULL', 'ANALYZE', 'REINDEX TABLE') . ' ' . table()->{name} },
		1 => sub {
			'DO $d$BEGIN '
			  . executed(change())
			  . pick('COMMIT; ', 'ROLLBACK; ')
			  . executed(statements())
			  . 'END$d$';
		},
		2 => sub {
			need(allowed('sequence'));
			my $sequence = relation('S', 'p')->{name};
			(   (   map { 'SELECT setval(' . literal($sequence) . ", $_)" } pick(3, 3_000_000_000),
					pick(1, 4)),
				"ALTER SEQUENCE $sequence AS " . pick(qw(int bigint)));
		});
}

sub transaction
{
	return migration() if $Changes::loads_much && allowed('migration') && chance(15);
	return block()     if chance(45);
	my @lines;

	if (allowed('prepared') && chance(8))
	{
		run($_) foreach 'BEGIN', attempt(\&lines);
		return prepare_across();
	}
	@lines =
	  attempt(sub { one_of(12 => \&lines, 1 => $is_publishing ? \&lines : \&outside_blocks) })
	  until @lines;
	run($_) foreach @lines;
	return;
}

# Runs an insertion and so many transactions in this session of the publisher.  PostgreSQL would publish no DDL.
sub on_publisher
{
	my ($client, $count) = @_;
	local $is_publishing = 1;
	local @Choice::off{ 'prepared', 'second session', 'migration', 'fleeting tables' } = (1) x 4;

	Catalog::changed($client);
	run($_) foreach attempt(sub { Changes::insert(table('p')) });
	transaction() foreach 1 .. $count;
	return Catalog::changed($trial->plain_client);
}

sub begin_session
{
	run($_) foreach 'SET search_path = app, public', q{SET app.tenant = 'a'};
	return;
}

sub event
{
	my $event = pick(qw(transfer transfer transfer repair repair join crash crash));

	return if !allowed($event);
	run($_) foreach attempt(\&maintenance);
	if ($event eq 'crash')
	{
		my $number = between(0, 2);

		run("-- crash $number");
		begin_session() if $number == 0;
		return;
	}
	my $goes_on = $event ne 'transfer' && allowed('transactions during a snapshot') && chance(60);
	run("-- $event " . between(1, 2) . ($goes_on ? ' &' : ''));
	begin_session() if $event eq 'transfer';
	return;
}

# While the followers build indexes slowly, the leader changes or a member crashes, and rows change.
sub slow_builds
{
	my ($seed) = @_;

	# A transfer waits for the builds.  So seed 1, which the short form runs, crashes the leader.  If
	# that came back at once, it would lead again, because only it has the indexes.
	my $event =
	  ('transfer 1 at once', 'crash 0 for long', 'transfer 2 at once', 'crash 1')[ $seed % 4 ];

	run($_) foreach '-- compare', 'RESET SESSION AUTHORIZATION', @RaftIndexes::create;
	run("-- $event") if allowed($event =~ s/ .*//r);
	begin_session();
	run($_) foreach attempt(\&change),      '-- await the builder', $RaftIndexes::update;
	run($_) foreach attempt(\&maintenance), '-- compare',           $RaftIndexes::drop;
	return;
}

# Followers get only the differences of privileges and roles, which take several statements to go wrong.  Among all
# definitions, a whole script may never pick these productions.
sub differences
{
	run('RESET SESSION AUTHORIZATION');
	run($_)
	  foreach map { attempt($_->[2]) }
	  grep { $_->[0] =~ /^(grantees|role parts)$/ && allowed($_->[0]) } @Objects::productions;
	return;
}

# The lines of one transaction of a racing session.
sub racing_transaction
{
	my $either = sub { one_of(1 => \&change, 2 => \&definition) };

	my $gid = "'r" . @{ $trial->{lines} } . "'";

	return ('BEGIN', $either->(), $either->(), "PREPARE TRANSACTION $gid", "COMMIT PREPARED $gid")
	  if allowed('prepared') && chance(20);
	return one_of(
		4 => $either,
		4 => sub { ('BEGIN', $either->(), $either->(), 'COMMIT') },
		4 => sub {
			need($Changes::loads_much && allowed('migration'));
			('BEGIN', migration_step(), Changes::backfill(), Changes::load(), 'COMMIT');
		},
		2 => \&maintenance,
		1 => \&outside_blocks);
}

# Three sessions work on the same objects at the same time, often through a crash.
sub race
{
	foreach my $racer (1 .. 3)
	{
		foreach (1 .. 8) { run("-- racer $racer: $_") foreach attempt(\&racing_transaction) }
	}
	run('-- race' . maybe(allowed('crash') ? 50 : 0, ', crash ' . pick(0, 0, 1, 2)));
	return;
}

sub begin
{
	($trial, my ($seed, @without)) = @_;

	Choice::begin($seed, @without);
	Catalog::forget_names();
	run($_) foreach @prelude;
	begin_session();
	return;
}

# Pairs for one_of().  Each seed neglects some productions and favors others, so that those meet.
sub weighted
{
	return map { $_->[1] * pick(1, 4, 4, 16) => $_->[2] } grep { allowed($_->[0]) } @_;
}

# Options: seed, transactions, without (names of parts of the grammar), events (those at its end).
sub random_script
{
	my ($in, %options) = @_;

	begin($in, $options{seed}, @{ $options{without} // [] });
	Situations::begin($trial);
	@changes = weighted(@Changes::productions,
		RaftFeatures::has('slots') && allowed('situations') ? @Changes::events : ());
	@definitions = weighted(@Tables::productions, @Objects::productions, @Functions::productions,
		allowed('situations') ? @Objects::passing_role : ());
	$Changes::loads_much =
	  ($options{seed} % 4 == 3 || !allowed('usual entries')) && allowed('small entries');
	run('-- small entries') if $Changes::loads_much;
	run($_) foreach Functions::steady(), Functions::fickle();

	foreach my $n (1 .. $options{transactions})
	{
		transaction();
		$Trial::counts{transactions}++;
		differences()     if $n % 20 == 0;
		run('-- compare') if $n % 20 == 0 && $n < $options{transactions};    # Trial does at the end
		event()           if chance(3);
		allowed('situations') ? Situations::during_slow_builds() : slow_builds($options{seed})
		  if $n == 1 + 7 * $options{seed} % $options{transactions}
		  && RaftFeatures::has('slow builds');
		next                    if !allowed('situations');
		Situations::interlude() if chance(15);
		Situations::situation() if $n % 33 == 15;
	}
	if (allowed('prepared at the end'))
	{
		run($_) foreach 'BEGIN', 'SELECT public.note(0, $$prepared$$)';
		prepare_across(@{ $options{events} // [] });
	}
	else { run("-- $_") foreach @{ $options{events} // [] }; begin_session() }
	race() if allowed('race');
	return;
}

# Stores, finds and copies these types' edge values.  Without a key, followers must compare them.
sub edge_table
{
	my @columns = map { +{ name => new_name('c'), type => $_ } } @_;
	my $table   = new_name('t');
	my @lines   = "CREATE TABLE $table (id int, "
	  . join(', ', map { "$_->{name} $_->{type}{name} DEFAULT NULL" } @columns) . ')';

	foreach my $column (@columns)
	{
		push @lines, "INSERT INTO $table ($column->{name}) VALUES " . join ', ',
		  map { "($_)" } Values::edges($column->{type});
	}
	return (@lines, "UPDATE $table SET id = 1");
}

# A script with every edge value of every type of PostgreSQL that a column can have.  Returns the
# lines that the plain server refuses.  Options: without, events (those at its end).
sub edge_script
{
	my ($in, %options) = @_;
	my @refused;

	begin($in, 0, 'odd names', @{ $options{without} // [] });
	run($_) foreach @Values::samples;
	my @types = Expressions::storable_types();

	while (my @some = splice @types, 0, 20)
	{
		push @refused, grep { !run($_) } edge_table(@some);
	}
	run("-- $_") foreach @{ $options{events} // [ 'repair 1', 'transfer 1' ] };
	return @refused;
}

1;
