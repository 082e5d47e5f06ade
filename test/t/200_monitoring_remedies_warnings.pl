# The findings of raft_check() about settings, files, indexes and slots are planted, and their remedies are followed
# to the letter.  See RaftPlants.
#
# Corrupts indexes

use strict;
use warnings;

use File::Copy qw(copy);
use File::Path qw(make_path);
use PostgreSQL::Test::Utils;
use RaftClock;
use RaftPlants qw(sql wait_no_error);
use RaftPreload;
use RaftPublisher;
use RaftShorthand ();
use RaftSlots;
use Test::More;

# The findings about archives and prepared transactions need these features, and a slot lags sooner with less WAL.
my $cluster = RaftSlots->new(
	spares       => ['publisher'],
	no_observers => 0,
	settings     => {
		'allow_in_place_tablespaces' => 'on',
		'archive_mode'               => 'on',
		'archive_command'            => 'true',
		'max_prepared_transactions'  => 5,
		'max_wal_size'               => '32MB',
		'min_wal_size'               => '32MB' });
my @all       = $cluster->names;
my $clock     = RaftClock->new;
my $no_locale = !-d '/usr/lib/locale/C.utf8' && 'there is no locale to copy';
my ($publisher, $session, $original_rules);

sub file { return $cluster->node($_[0])->data_dir . "/$_[1]"; }

sub each_server
{
	my ($finding) = @_;
	return join '; ', map { sprintf $finding, $_ } @all;
}

sub write_file
{
	my ($name, $file, $text) = @_;

	unlink file($name, $file);
	return append_to_file(file($name, $file), $text);
}

sub set_on
{
	return sql($_[0], postgres => "ALTER SYSTEM SET $_[1] = '$_[2]'", 'SELECT pg_reload_conf()');
}
sub set_everywhere { return sql(a => postgres => "SELECT raft_alter_system('$_[0]', $_[1])"); }

sub change_template
{
	return sql($_[0], template1 => 'SET raft_pg.local_writes = on', 'CREATE TABLE note (id int)');
}

sub restart
{
	foreach my $name (@_)
	{
		wait_no_error();
		$cluster->node($name)->restart;
	}
	return;
}

# Puts these lines before the original ones in pg_hba.conf of some servers.
sub set_rules
{
	my ($lines, @names) = @_;

	$original_rules //= slurp_file(file(a => 'pg_hba.conf'));
	foreach my $name (@names)
	{
		write_file($name, 'pg_hba.conf', $lines . $original_rules);
		$cluster->node($name)->reload;
	}
	return;
}

# The servers share their installation, so each has libraries and locales in its data directory.
sub install_library
{
	my ($library, @names) = @_;
	my $model = $cluster->node('a')->config_data('--pkglibdir') . '/autoinc.so';

	copy($model, file($_, "base/$library.so")) or die "$model: $!" foreach @names;
	return;
}

sub install_locale
{
	my ($locale, @names) = @_;

	foreach my $name (@names)
	{
		make_path(file($name, 'locales'));
		system_or_bail(qw(cp -r /usr/lib/locale/C.utf8), file($name, "locales/$locale.utf8"));
	}
	return;
}

# Creates a table with an index, which uses a collation that has the version of the C library.
sub create_collated
{
	my ($name) = @_;

	install_locale($name, @all);
	return $cluster->define(
		"CREATE COLLATION $name (locale = '$name.utf8'); CREATE TABLE ${name}_words (word text COLLATE $name UNIQUE)"
	);
}

sub install_libc
{
	my $version = shift;
	write_file($_, 'libc_version', $version) foreach @_;
	return;
}

sub refresh_collation
{
	return sql(a => app => 'REINDEX DATABASE app', "ALTER COLLATION $_[0] REFRESH VERSION");
}

# Creates a table with one row.  The function checked() fails on a server that has the file "obstacle".
sub create_checked
{
	return $cluster->define(
		qq{CREATE TABLE $_[0] AS SELECT 1 AS id;
		CREATE OR REPLACE FUNCTION checked(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS \$\$BEGIN
			IF (pg_stat_file('obstacle', true)).size >= 0 THEN RAISE 'file "obstacle" is in the way'; END IF;
			RETURN \$1;
		END\$\$});
}

# Creates a table whose primary key has let a duplicate in on b, which b notices at the next REINDEX.
sub add_duplicate
{
	my ($table) = @_;
	my $set_unique =
	  "UPDATE pg_index SET indisunique = %s WHERE indexrelid = '${table}_pkey'::regclass";

	$cluster->define(
		"CREATE TABLE $table (id int PRIMARY KEY, is_duplicate boolean); INSERT INTO $table VALUES (1, false)"
	);
	$cluster->secretly(
		b => join '; ',
		sprintf($set_unique, 'false'), "INSERT INTO $table VALUES (1, true)",
		sprintf($set_unique, 'true'));
	return sql(a => app => "REINDEX TABLE $table");
}

sub switch_wal
{
	return sql($_[0], postgres => q{SELECT pg_create_restore_point('p')}, 'SELECT pg_switch_wal()');
}

# Writes WAL on a server until its only slot has this wal_status.
sub outrun_slot
{
	my ($name, $status) = @_;

	return $cluster->wait_until(
		"a slot that is $status",
		sub {
			switch_wal($name);
			sql($name, postgres => 'CHECKPOINT', 'SELECT wal_status FROM pg_replication_slots') eq
			  $status;
		});
}

sub drop_slot
{
	my $slot = shift;
	sql($_, app => "SELECT pg_drop_replication_slot('$slot')") foreach @_;
	return;
}
sub drop_failover_slot { return $cluster->as_consumer("SELECT pg_drop_replication_slot('$_[0]')"); }

my @plants = (
	{   problem => 'missing preload',
		plant   => sub {
			$cluster->node('b')->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
		},
		shows  => 'b missing preload shared_preload_libraries',
		remedy =>
		  'Put raft_pg back into that setting before the server restarts. If it already runs without raft_pg, restart it then, and follow the page.',
		follow => sub {
			$cluster->node($_[0]{node})
			  ->append_conf('postgresql.conf', "$_[0]{object} = 'raft_pg'");
		}
	},
	{   problem => 'missing preload',
		case    => 'the server has been restarted',
		plant   => sub {
			$cluster->node('b')->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
			$cluster->node('b')->restart;
		},
		shows  => { map { $_ => 'b missing preload shared_preload_libraries' } qw(a c) },
		follow => sub {
			$cluster->node($_[0]{node})->append_conf('postgresql.conf', "$_[0]{object} = 'raft_pg'");
			$cluster->node($_[0]{node})->restart;
		} },
	{   problem => 'setting',
		plant   => sub { set_on(b => work_mem => '5MB') },
		shows   => 'b setting work_mem',
		remedy  =>
		  'Give all servers the same value. During an upgrade, continue with the next server.',
		follow => sub { set_everywhere($_[0]{object}, q{'5MB'}) } },
	{   problem => 'unapplied setting',
		plant   => sub {
			install_library(preloaded => qw(a c));
			set_everywhere(session_preload_libraries => q{'base/preloaded'});
		},
		shows =>
		  'b setting session_preload_libraries; b unapplied setting session_preload_libraries',
		remedy =>
		  'Wait for a moment. If this lasts, remove the cause and reload that server, or set another value.',
		follow =>
		  sub { install_library(preloaded => $_[0]{node}); $cluster->node($_[0]{node})->reload },
		clean => sub { set_everywhere(session_preload_libraries => 'NULL') } },
	{   problem => 'pending restart',
		plant   => sub { set_everywhere(max_files_per_process => q{'900'}) },
		shows   => each_server('%s pending restart max_files_per_process'),
		remedy  => 'Restart that server, but only while raft_check() has no error about another server, and no missing preload.',
		follow  => sub { restart(@all) } },
	{   problem => 'no room',
		plant   => sub { $cluster->configure(['b'], max_groups => 2); restart('b') },
		# PostgreSQL 18 derives io_max_concurrency from the number of processes.
		shows => qr/^(b setting io_max_concurrency; )?b setting raft_pg.max_groups; b no room raft_pg.max_groups$/,
		remedy  =>
		  'Increase that setting on that server, and restart it, but only while raft_check() has no error about another server, and no missing preload.',
		follow =>
		  sub { $cluster->configure([ $_[0]{node} ], max_groups => 33); restart($_[0]{node}) } },
	{   problem => 'authentication',
		plant   => sub { set_rules("host all ann 10.0.0.0/8 reject\n", 'b') },
		shows   => 'b authentication pg_hba.conf',
		remedy  => 'Give all servers the same rules, in the same order.',
		follow  => sub { set_rules("host all ann 10.0.0.0/8 reject\n", @all) } },
	{   problem => 'refused login',
		plant   => sub { set_rules("host template1 raft 127.0.0.0/8 reject\n", @all) },
		shows   => each_server('%s refused login template1'),
		remedy  =>
		  'Admit the members to all databases, in pg_hba.conf and in the password files, and grant them CONNECT on template1.',
		follow => sub {
			set_rules('', @all);
			sql($_, template1 => 'GRANT CONNECT ON DATABASE template1 TO raft') foreach 'a';
		}
	},
	{   problem => 'template',
		plant   => sub { change_template('b') },
		shows   => 'b template template1',
		remedy  => 'Make the same changes in template1 on all servers, with raft_pg.local_writes on.',
		follow  => sub { change_template($_) foreach qw(a c) } },
	{   problem => 'tablespace',
		plant   => sub { sql(a => postgres => q{CREATE TABLESPACE fast LOCATION ''}) },
		shows   => 'b tablespace fast; c tablespace fast',
		remedy  => 'Create the tablespace on that server. If a database uses it, then call raft_repair() there.',
		follow  =>
		  sub { sql($_, postgres => "CREATE TABLESPACE $_[0]{object} LOCATION ''") foreach qw(b c) }
	},
	{   problem => 'local role',
		plant   => sub { $cluster->locally(a => 'CREATE ROLE ann LOGIN') },
		shows   => 'a local role ann',
		remedy  =>
		  'Execute ALTER ROLE with only its name on the leader, which gives it to all servers.',
		follow => sub { sql(a => postgres => "ALTER ROLE $_[0]{object}") } },
	{   problem => 'shared archive',
		plant   => sub { RaftShorthand::configure($_, archive_command => 'true %p') foreach @all },
		shows   => each_server('%s shared archive archive_command'),
		remedy  => 'Give each server an archive of its own, with its name in the setting.',
		follow  => sub { set_on($_, $_[0]{object} => "true %p $_") foreach @all } },
	{   problem => 'failing archiver',
		plant   => sub { set_on(b => archive_command => 'test -d archive'); switch_wal('b') },
		shows   => 'b failing archiver',
		remedy => 'Remove the cause that the log of that server names. Its WAL piles up meanwhile.',
		follow => sub { mkdir file($_[0]{node}, 'archive') } },
	{   problem => 'extension files',
		plant   => sub {
			install_library(counter => @all);
			$cluster->define(
				q{CREATE FUNCTION autoinc() RETURNS trigger LANGUAGE c AS 'base/counter'});
			RaftPlants::findings('b');    # it now remembers which libraries the database needs
			unlink file(b => 'base/counter.so');
		},
		shows  => 'app b extension files autoinc',
		detail => qr/counter/,
		remedy => 'Install the package that has the file on that server.',
		follow => sub { install_library(counter => $_[0]{node}) } },
	{   problem => 'unlogged rows',
		plant   => sub { $cluster->define('CREATE UNLOGGED TABLE cache AS SELECT 1 AS id') },
		shows   => 'app a unlogged rows public.cache',
		remedy  => 'Use ALTER TABLE ... SET LOGGED if the rows must survive a failover.',
		follow  => sub {
			my ($statement) = $_[0]{remedy} =~ /(ALTER .* LOGGED)/;

			$cluster->define($statement =~ s/\.\.\./$_[0]{object}/r);
			is(sql(b => app => 'TABLE cache'),
				1, 'a follower has the rows of a table that was unlogged');
		}
	},
	{   problem => 'prepared transaction',
		plant   => sub {
			sql(a => app => 'BEGIN',
				'INSERT INTO item VALUES (0)', q{PREPARE TRANSACTION 'forgotten'});
			$clock->set(61);
		},
		shows  => 'app a prepared transaction forgotten',
		remedy =>
		  'Let its transaction manager recover. Only if it has none, use COMMIT PREPARED or ROLLBACK PREPARED on the leader.',
		follow => sub { sql(a => $_[0]{database}, "COMMIT PREPARED '$_[0]{object}'") } },
	{   problem => 'unbuilt index',
		plant   => sub {
			create_checked('fresh');
			write_file(b => 'obstacle', '');
			$cluster->define('CREATE INDEX fresh_id ON fresh (checked(id))');
		},
		shows  => 'app b unbuilt index public.fresh_id',
		remedy => 'Wait for it. If its build has failed, remove the cause that the detail names.',
		follow => sub { unlink file($_[0]{node}, 'obstacle') } },
	{   problem => 'bad index',
		case    => 'its cause is removed',
		plant   => sub { add_duplicate('mended') },
		shows   => 'app b bad index public.mended_pkey',
		remedy  =>
		  'Remove the cause that the detail names, and REINDEX on the leader. If only this node has the duplicate, call raft_repair() there.',
		follow => sub {
			$cluster->locally($_[0]{node}, 'DELETE FROM mended WHERE is_duplicate');
			sql(a => $_[0]{database}, "REINDEX INDEX $_[0]{object}");
		}
	},
	{   problem => 'bad index',
		case    => 'its node is repaired',
		plant   => sub { add_duplicate('repaired') },
		shows   => 'app b bad index public.repaired_pkey',
		follow  => sub { sql($_[0]{node}, $_[0]{database}, 'SELECT raft_repair()') } },
	{   problem => 'pending reindex',
		plant   => sub {
			($session = $cluster->client('b'))->run('BEGIN', 'SELECT FROM item WHERE id = 0');
			sql(a => app => 'REINDEX INDEX item_pkey');
		},
		shows  => 'app b pending reindex public.item_pkey',
		remedy => 'Wait for it. Long transactions on its table delay it.',
		follow => sub { $session->close } },
	{   problem => 'missing locale',
		skip    => $no_locale,
		plant   => sub {
			install_locale(rare => qw(a c));
			$cluster->in_database(postgres =>
				  sub { $cluster->define(q{CREATE COLLATION rare (locale = 'rare.utf8')}) });
		},
		shows  => 'b missing locale rare.utf8',
		remedy =>
		  'Install the same locales on that server, and restart it, but only while raft_check() has no error about another server, and no missing preload.',
		follow => sub { install_locale(rare => $_[0]{node}); restart($_[0]{node}) } },
	{   problem => 'collation',
		skip    => $no_locale,
		plant   => sub { create_collated('uneven'); install_libc(2, 'b') },
		shows   => 'app b collation public.uneven; app b changed collation public.uneven',
		remedy  =>
		  'Install the same version of the collation library on all servers, one at a time.',
		follow => sub { install_libc(2, qw(a c)) },
		clean  => sub { $cluster->define('DROP COLLATION uneven CASCADE') } },
	{   problem => 'changed collation',
		skip    => $no_locale,
		plant   => sub { create_collated('updated'); install_libc(3, @all) },
		shows   => each_server('app %s changed collation public.updated'),
		remedy  =>
		  q{Once all servers have the new version, REINDEX on the leader, and then refresh the collation's version.},
		follow => sub { refresh_collation($_[0]{object}) } },
	{   problem => 'replication slot',
		case    => 'it has no consumer',
		plant   =>
		  sub { sql(a => postgres => q{SELECT pg_create_physical_replication_slot('standby')}) },
		shows  => 'a replication slot standby',
		remedy =>
		  'If it has no consumer, drop it. Otherwise give the consumer a slot of this name on each server, or set it up again after a failover.',
		follow => sub { drop_slot($_[0]{object}, $_[0]{node}) } },
	{   problem => 'replication slot',
		case    => 'it has a consumer',
		plant   =>
		  sub { sql(a => postgres => q{SELECT pg_create_physical_replication_slot('standby')}) },
		shows  => 'a replication slot standby',
		follow => sub {
			sql($_, postgres => "SELECT pg_create_physical_replication_slot('$_[0]{object}')")
			  foreach qw(b c);
		},
		clean => sub { drop_slot(standby => @all) } },
	{   problem => 'logical slot',
		plant   => sub {
			sql($_, app => q{SET raft_pg.backup_tool = on;    -- for a slot of each server
				SELECT pg_create_logical_replication_slot('twice', 'pgoutput')})
			  foreach qw(a b);
		},
		shows  => 'app a logical slot twice; app b logical slot twice',
		remedy => 'Connect its consumer to one server, and drop the slot on the others.',
		follow => sub { drop_slot($_[0]{object}, 'b') },
		clean  => sub { drop_slot(twice => 'a') } },
	{   problem => 'unsynchronized slot',
		skip    => $cluster->node('a')->pg_version < 17 && 'slots cannot ask for failover',
		plant   => sub {
			sql(a => app =>
				  q{SET raft_pg.backup_tool = on;
				  SELECT pg_create_logical_replication_slot('hopeful', 'pgoutput', failover => true)}
			);
		},
		shows  => 'app a unsynchronized slot hopeful',
		remedy => 'Connect its consumer to this server only, with failover = false.',

		# This is what a subscriber sends for ALTER SUBSCRIPTION ... SET (failover = false).
		follow => sub {
			$cluster->client($_[0]{node}, replication => 'database')
			  ->run("ALTER_REPLICATION_SLOT $_[0]{object} (FAILOVER false)");
		},
		clean => sub { drop_slot(hopeful => 'a') } },
	{   problem => 'lagging slot',
		plant   => sub {
			sql(b => postgres => q{SELECT pg_create_physical_replication_slot('idle', true)});
			outrun_slot(b => 'extended');
		},
		shows  => 'b lagging slot idle',
		remedy =>
		  'Let its consumer catch up before the disk is full. Drop it only if the consumer is gone for good.',
		follow => sub {
			sql($_[0]{node},
				postgres =>
				  "SELECT pg_replication_slot_advance('$_[0]{object}', pg_current_wal_lsn())");
		},
		clean => sub { drop_slot(idle => 'b') } },
	{   problem => 'unserved slot',
		plant   => sub {
			$cluster->create_slot('live');
			$cluster->insert(1);
			sql(b => app => 'SELECT raft_stop()',
				q{SELECT pg_drop_replication_slot('live')}, 'SELECT raft_start()');
		},
		shows  => 'app b unserved slot live',
		remedy => q{Let the slot's consumer catch up, and remove any cause that the detail names.},
		follow => sub { $cluster->changes(get => $_[0]{object}) },
		repeat => 1,
		clean  => sub { drop_failover_slot('live') } },
	{   problem => 'lost slot',
		plant   => sub {
			$cluster->create_slot('dead');
			set_everywhere(max_slot_wal_keep_size => q{'16MB'});
			outrun_slot(a => 'lost');
		},
		shows  => 'app a lost slot dead',
		remedy => 'Drop it, and let its consumer copy all rows again.',
		follow => sub { drop_failover_slot($_[0]{object}) } },
	{   problem => 'stalled subscription',
		plant   => sub {
			$publisher = RaftPublisher->new($cluster);
			$publisher->run(
				'CREATE TABLE large AS SELECT repeat(md5(i::text), 30) AS filler FROM generate_series(1, 6000) i'
			);
			set_everywhere('raft_pg.max_log_size', q{'8MB'});
			$cluster->wait_for(a => q{SELECT current_setting('raft_pg.max_log_size') = '8MB'});
			sql(a => app => 'CREATE TABLE large (filler text)',
				'CREATE SUBSCRIPTION news ' . $publisher->source);
		},
		shows  => 'app a stalled subscription news',
		remedy =>
		  'Make raft_pg.max_log_size more than twice its size, on all servers. After any other remedy, such as more disk, use ALTER SUBSCRIPTION ... ENABLE.',
		follow => sub {
			set_everywhere('raft_pg.max_log_size', q{'64MB'});
			$cluster->becomes(\@all, 'SELECT count(*) FROM large',
				6000, 'the stalled subscription has copied its table');
		}
	},);

$clock->run(
	sub {
		local $ENV{LOCPATH}    = 'locales';
		local $ENV{LD_PRELOAD} = join ':', RaftPreload::compile('libc_version'), $ENV{LD_PRELOAD};
		$cluster->start;
		RaftPlants::prove($cluster, @plants);
	});

done_testing();
