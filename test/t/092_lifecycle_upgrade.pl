# A group is upgraded with pg_upgrade, one member at a time and under load.  The result of pg_upgrade
# is a clone that a superuser must confirm, and has other OIDs than the group.  DDL is refused until
# all members have one major version, and the leader has aligned their OIDs.  The old version's
# programs are in $OLD_BIN; without it, both versions are the same.

use strict;
use warnings;

use FindBin;
use Cwd ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RaftCatalogs;
use RaftCluster;
use RaftLoad;
use Test::More;

my $cluster = RaftCluster->new(
	older    => [qw(a b c)],
	spares   => ['newer'],
	settings => {
		'raft_pg.election_timeout'   => '1s',
		'raft_pg.heartbeat_interval' => '200ms' });
my $third = $cluster->start;
my ($first, $second) = $cluster->others($third);
my $bin      = $cluster->node('newer')->config_data('--bindir');
my $version  = $cluster->node('newer')->pg_version->major;
my $is_major = $version != $cluster->node($third)->pg_version->major;
my $upgrades = 0;
note 'from ' . $cluster->node($third)->pg_version->major . " to $version";

# Dropped objects make the OIDs differ from those that pg_upgrade will assign.
ok( $cluster->define(
		q{CREATE SCHEMA dropped; DROP SCHEMA dropped; CREATE SCHEMA app;
		CREATE TYPE app.mood AS ENUM ('calm', 'glad');
		CREATE TYPE app.pair AS (n int, mood app.mood);
		CREATE FUNCTION app.twice(int) RETURNS int IMMUTABLE RETURN 2 * $1;
		CREATE TABLE app.item (id serial PRIMARY KEY, word text CHECK (word <> ''),
			pair app.pair DEFAULT (1, 'glad'));
		CREATE INDEX ON app.item (app.twice(id));
		CREATE STATISTICS app.both_columns ON id, word FROM app.item;
		CREATE FUNCTION app.shout() RETURNS trigger LANGUAGE plpgsql
			AS 'BEGIN NEW.word := upper(NEW.word); RETURN NEW; END';
		CREATE TRIGGER shout BEFORE INSERT ON app.item FOR EACH ROW EXECUTE FUNCTION app.shout();
		INSERT INTO app.item (word) VALUES ('before');
		CREATE TABLE app.batch (id serial PRIMARY KEY, item int REFERENCES app.item);
		CREATE TABLE app.typed (n numeric, f float8, j jsonb, i interval, t timestamptz, v tsvector,
			l pg_lsn, r nummultirange, a inet[], b varbit, x xml, c regclass, o regrole, p app.pair[]);
		CREATE VIEW app.doubled AS SELECT app.twice(id), word FROM app.item;
		CREATE MATERIALIZED VIEW app.wide AS
			SELECT id, (SELECT string_agg(md5(word || i), '') FROM generate_series(1, 300) i) AS text
			FROM app.item WITH NO DATA;
		CREATE UNIQUE INDEX ON app.wide (id);
		CREATE MATERIALIZED VIEW app.narrow AS SELECT count(*) FROM app.item WITH NO DATA})
	  && $cluster->define('ALTER TABLE app.item ADD late int DEFAULT 7'),
	'the database has objects of many kinds');
$cluster->node($_)->safe_psql('postgres', 'ANALYZE app.item') foreach $cluster->names;

my $has_checksums = $cluster->value($third, 'SHOW data_checksums') eq 'on';
my $load          = RaftLoad->start($cluster, clients => 1, pause => 0.3);

# Upgrades a stopped server; the new directory takes the place of the old one.  If that fails,
# returns what pg_upgrade has written to its logs.
sub try_upgrade
{
	my ($name, @options) = @_;
	my $old     = $cluster->node($name);
	my $new     = PostgreSQL::Test::Cluster->new('new_' . ++$upgrades);
	my $old_bin = $old->config_data('--bindir');
	my $conf    = PostgreSQL::Test::Utils::slurp_file($old->data_dir . '/postgresql.conf');
	my $cwd     = Cwd::getcwd();
	my $output  = '';

	# initdb of 18 enables checksums by default, but pg_upgrade cannot add them.
	my @checksums = $version >= 18 && !$has_checksums ? '--no-data-checksums' : ();

	{
		local $ENV{PATH} = "$FindBin::RealBin/../programs:$ENV{PATH}";
		$new->init(extra => [ '--no-locale', '-E', 'UTF8', @checksums ]);
	}
	$new->append_conf('postgresql.conf', "shared_preload_libraries = 'raft_pg'");
	chdir PostgreSQL::Test::Utils::tempdir();
	my $done = IPC::Run::run(
		[   'pg_upgrade', '-d', $old->data_dir, '-D',        $new->data_dir, '-b',
			$old_bin,     '-B', $bin,           '-s',        $old->host,     '-p',
			$old->port,   '-P', $new->port,     '--no-sync', @options ],
		'<',
		\undef,
		'>&',
		\$output);
	chdir $cwd;
	return join '', $output,
	  map { slurp_file($_) } glob $new->data_dir . '/pg_upgrade_output.d/*/log/*'
	  if !$done;

	rename $old->data_dir, $old->data_dir . ".$upgrades" or die "rename: $!";
	rename $new->data_dir, $old->data_dir                or die "rename: $!";
	open my $file, '>', $old->data_dir . '/postgresql.conf' or die "postgresql.conf: $!";
	print $file $conf;
	close $file;
	delete $old->{_install_path};
	return '';
}

sub upgrade
{
	my ($name, @options) = @_;

	$cluster->node($name)->stop;
	return is(try_upgrade($name, @options), '', "pg_upgrade @options of $name");
}

sub confirm
{
	my ($name) = @_;

	$cluster->node($name)->safe_psql('postgres', $_)
	  foreach 'SELECT raft_confirm_identity()', 'SELECT raft_start()';
	return;
}

# Returns the SQLSTATE, message, detail and hint of a statement's error; '' = it has none.
sub error_of
{
	my ($name, $sql) = @_;
	my $error = $cluster->client($name)->query($sql)->{error};

	return $error ? join ' ', map { $error->{$_} // () } qw(C M D H) : '';
}

# The value of a query must be this on every member.
sub everywhere
{
	my ($sql, $expected, $what) = @_;

	$cluster->catch_up;
	is_deeply([ map { $cluster->value($_, $sql) } $cluster->names ], [ ($expected) x 3 ], $what);
	return;
}

# Changes when a snapshot is installed, or a table or index gets another file.
sub files
{
	return join ' ', map {
		$cluster->value(
			$_,
			q{SELECT concat((SELECT index FROM raft.installed), array_agg(relfilenode ORDER BY oid))
			FROM pg_class WHERE relnamespace = 'app'::regnamespace})
	} @_;
}

sub wait_aligned
{
	return $cluster->becomes(
		[ $cluster->names ],
		q{SELECT split_part(label, ' ', 1) FROM pg_seclabel WHERE provider = 'raft_pg'},
		'aligned', 'all members record an alignment');
}

# Checks that DDL works again, whoever leads.
sub check_aligned
{
	my ($what) = @_;

	$cluster->catch_up;
	is(RaftCatalogs::difference($cluster), '', "$what, all members get the same catalogs unasked");
	foreach my $name ($cluster->names)
	{
		$cluster->make_leader($name);
		is( error_of(
				$name,
				"CREATE OR REPLACE VIEW app.doubled AS SELECT app.twice(id), word FROM app.item;
				ALTER TABLE app.item ADD CHECK (app.twice(id) > 0), ADD ${name}_$upgrades app.mood;
				INSERT INTO app.item (word) VALUES ('aligned')"),
			'',
			"DDL commits on $name");
	}
	everywhere(
		q{SELECT concat_ws(' ', word, pair, late, (SELECT min(twice) FROM app.doubled))
		FROM app.item WHERE app.twice(id) = 2},
		'BEFORE (1,glad) 7 2',
		'old rows are read as before');
	everywhere(q{SELECT relrewrite <> 0 FROM pg_class WHERE oid = 'raft.applied'::regclass},
		't', 'logical decoding still skips the tables of raft_pg');
	is(RaftCatalogs::difference($cluster), '', 'the catalogs stay the same');
	is($cluster->differences($first),
		'', 'the rows stay the same on all nodes during a rolling upgrade');
	ok($load->wait_progress(3), 'the clients go on');
	return;
}

# --- an empty server of the new version ---

if ($is_major)
{
	my $join = "SELECT raft_join('newer', '" . $cluster->conninfo($third) . "'";

	$cluster->start_spares('newer');
	like(
		error_of('newer', "$join)"),
		qr/^55000 node "newer" cannot join with another major version/,
		'an empty server of the new version cannot join');
	is(error_of('newer', "$join, kind => 'witness')"),
		'', 'an empty server of the new version can join as a witness');
	$cluster->becomes(
		$third,   "SELECT max(major_version) FROM raft.peers",
		$version, 'the leader knows the major version of a witness');
	ok( $cluster->define('CREATE TABLE app.witnessed ()'),
		'a witness of another version does not keep DDL from working');
	$cluster->on_leader(q{SELECT raft_remove_node('newer')});
	$cluster->node('newer')->stop;
}

# --- an index that one member has not built ---

my $port = $cluster->node($first)->port;
$cluster->define(
	"CREATE FUNCTION app.fussy(int) RETURNS int IMMUTABLE LANGUAGE sql
		AS 'SELECT \$1 / (current_setting(''port'')::int - $port)';
	CREATE INDEX ON app.item (app.fussy(id))");
$cluster->node($first)->stop;
like(try_upgrade($first), qr/cannot dump table "item"/,
	'pg_upgrade does not lose an unbuilt index');
$cluster->node($first)->start;
$cluster->define('DROP FUNCTION app.fussy CASCADE');

# --- the first member, while the group executes DDL ---

upgrade($first);
ok($load->wait_progress(3), 'two members take writes while the third is upgraded');
ok($cluster->on_leader('CREATE TABLE app.missed AS SELECT 1 AS id', $second, $third),
	'the others take DDL while a member is away for its upgrade');
$cluster->node($first)->start;
like(error_of($first, q{INSERT INTO app.item VALUES (0, 'too early')}),
	qr/^(25006|55000)/, 'the new server takes no write that it could not replicate');
ok( $cluster->wait_for($first, q{SELECT state = 'failed' FROM raft_state()}),
	'an upgraded server does not take the place of the old one by itself');
like(
	$cluster->state($first)->{reason},
	qr/this clone of the Raft log was written by another server: .*system identifier/,
	'an upgraded server says that its log was written by another server');
like(
	error_of($first, q{SELECT raft_propose('x'::text)}),
	qr/upgraded by pg_upgrade.*raft_confirm_identity/,
	'the error on an upgraded server names raft_confirm_identity()');
confirm($first);
ok($cluster->wait_leader, 'an upgraded server acts as the node once its identity is confirmed');
ok( $cluster->wait_for(
		$first, q{SELECT apply_error LIKE '%during pg_upgrade of this node' FROM pg_stat_raft}),
	'an upgraded node stops at DDL that it has missed, whose OIDs are not its own');
ok($load->wait_progress(3), 'the clients go on');
$cluster->node($first)->append_conf('postgresql.conf', q{raft_pg.repair_delay = 0});
$cluster->node($first)->reload;

if ($is_major)
{
	ok( $cluster->wait_logged($first, qr/ERROR: .*major version/),
		'a member of the older version cannot repair an upgraded node');
}
else
{
	ok( $cluster->wait_for($first, 'SELECT count(*) = 1 FROM app.missed'),
		'an upgraded node that has missed DDL is repaired by a snapshot');
	wait_aligned();
}

# --- the second member ---

$cluster->node($second)->safe_psql('postgres', 'SELECT raft_stop()');
upgrade($second, '--link');
ok($load->wait_progress(3), 'an upgraded member counts for the majority');
my $auto = $cluster->node($second)->data_dir . '/postgresql.auto.conf';
append_to_file($auto, "shared_preload_libraries = ''\n");
$cluster->node($second)->start;
like(error_of($second, q{INSERT INTO app.item VALUES (0, 'stray')}),
	qr/^25006 .*without raft_pg/,
	'an upgraded server that starts without the library takes no write');
$cluster->node($second)->safe_psql('postgres', 'ALTER SYSTEM RESET shared_preload_libraries');
$cluster->node($second)->restart;
$cluster->becomes([$second], 'SELECT pg_is_in_recovery()',
	't', 'a node that was stopped before its upgrade is still a standby');
my $files = files($second, $third);
confirm($second);
ok( $cluster->wait_for($first, 'SELECT count(*) = 1 FROM app.missed'),
	'the first upgraded member catches up once a second one is upgraded');

$cluster->wait_for($second, q{SELECT state = 'running' FROM raft_state()});

# A repair and an alignment restart the applier.  Then raft_verify() asks for another try.  An
# alignment also ends the sessions of a node that does not lead.
my $transient = qr/could not read the state|^connection lost|^57P01/;
my $found;
$cluster->wait_until('raft_verify() to get all states',
	sub { ($found = $cluster->differences($third)) !~ $transient });
is($found, '', "raft_verify() does not take pg_upgrade's OIDs for damage");

# All but DDL works, and reaches the members of both versions.
sub check_mixed
{
	my ($name, $other) = @_;

	$cluster->make_leader($name);
	like(
		error_of($name, $_),
		qr/^55000 .* different major versions Node "\w" has PostgreSQL \d+.* Upgrade the remaining/,
		"$name refuses $_")
	  foreach 'CREATE TABLE app.refused ()', 'GRANT SELECT ON app.item TO PUBLIC',
	  'ALTER MATERIALIZED VIEW app.wide SET (toast.autovacuum_enabled = off)',
	  'REFRESH MATERIALIZED VIEW app.wide; ALTER MATERIALIZED VIEW app.wide RENAME TO refused';
	is(error_of($name, $_), '', "$name executes " . s/\n.*//sr)
	  foreach "INSERT INTO app.item (word) VALUES ('mixed')",
	  q{INSERT INTO app.typed VALUES ('-Infinity', 'NaN', '{"a": [1.50]}', '-1 mon 1 us', 'infinity',
		'a:1A', '0/1', '{[1,2), (3,)}', '{::1/64, NULL}', '101', '<a/>', 'app.item', 'pg_monitor',
		'{"(1,calm)", NULL}')},
	  'INSERT INTO app.batch (item) VALUES (1), (1)',
	  'TRUNCATE app.batch RESTART IDENTITY; INSERT INTO app.batch (item) VALUES (1)',
	  'ALTER SEQUENCE app.batch_id_seq RESTART 50',
	  "SELECT lo_unlink(oid) FROM pg_largeobject_metadata; SELECT lo_from_bytea(0, '$name')",
	  "CREATE ROLE role_$name",
	  'CREATE TEMP TABLE scratch AS TABLE app.item',
	  'VACUUM FULL app.item',
	  'REFRESH MATERIALIZED VIEW app.wide WITH NO DATA',
	  'REFRESH MATERIALIZED VIEW app.wide; REFRESH MATERIALIZED VIEW app.narrow',
	  'REFRESH MATERIALIZED VIEW CONCURRENTLY app.wide';
	my $state = "SELECT concat_ws(' ', (SELECT md5(string_agg(text, '' ORDER BY id)) FROM app.wide),
		(SELECT reltoastrelid FROM pg_class WHERE relname = 'wide'), (TABLE app.narrow),
		(SELECT lo_get(oid) FROM pg_largeobject_metadata), 'role_$name'::regrole,
		(SELECT array_agg(to_jsonb(typed) - 'l') FROM app.typed),
		(SELECT array_agg(id) FROM app.batch), (SELECT last_value FROM app.batch_id_seq))";
	$cluster->catch_up;
	is(error_of($other, "SELECT raft_repair('$name')"),
		'', "$other gets rows from the other version");
	everywhere($state, $cluster->value($name, $state) // 'an error',
		'all members have the results');
	is($cluster->differences($name), '', 'raft_verify() finds no difference after the upgrade');
	return;
}

if ($is_major)
{
	check_mixed($second, $third);
	check_mixed($third,  $second);
}
else
{
	wait_aligned();
	is(files($second, $third),
		$files, 'aligning the catalogs after an upgrade keeps the files of tables');
	check_aligned('after one member was upgraded');
}

# --- the last member; within one major version, all at once and so the others again ---

my @last = $is_major ? $third : $cluster->names;
$cluster->catch_up;
$cluster->node($_)->stop foreach @last;
upgrade($_, $version >= 18 ? '--swap' : '--link') foreach @last;
if ($is_major)
{
	my $leader = $cluster->wait_leader($first, $second);

	$cluster->node($leader)->restart;
	$leader = $cluster->wait_leader($first, $second);
	like(
		error_of($leader, 'CREATE TABLE app.refused ()'),
		qr/^55000 .* Node "$third" has PostgreSQL/,
		'a member that is away counts with its last version');
}
$cluster->node($_)->start foreach @last;
$files = files($cluster->names);
confirm($_) foreach @last;
wait_aligned();
is(files($cluster->names),
	$files, 'when the last member is upgraded, all still have the same files for their tables');
check_aligned('after the last upgrade');

my $history = $load->stop;
$cluster->node($_)->restart foreach $cluster->names;
ok($cluster->wait_leader,     'the upgraded group starts again by itself');
ok($cluster->wait_same_state, 'all three upgraded nodes have the same state');
RaftLoad::check($cluster, $history);
everywhere(q{SELECT current_setting('server_version_num')::int / 10000},
	$version, 'all have the new version');

done_testing();
