# A dump of a database with a group contains the extension and the tables changed by commands, but
# not the node, so the restored database starts a new group, whose log begins at 1.  A publication
# FOR ALL TABLES does not include the group's tables.
#
# Not the README's set-up, because it dumps and starts groups of the plain Raft interface.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => [qw(a b)], settings => { 'wal_level' => 'logical' });
my ($from, $to) = map { $cluster->node($_) } qw(a b);
$cluster->start_servers;

my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump.sql';
sub app { my ($name, $sql) = @_; return $cluster->value($name, $sql, dbname => 'app') // ''; }

sub leads
{
	my ($name) = @_;
	return $cluster->wait_until('the group',
		sub { app($name, 'SELECT role FROM raft_state()') eq 'leader' });
}

$from->safe_psql('postgres', 'CREATE DATABASE app');
$from->safe_psql(
	'app', q{
	CREATE EXTENSION raft_pg;
	CREATE TABLE orders (id bigint PRIMARY KEY, what text NOT NULL);
	CREATE FUNCTION apply_order(index bigint, command bytea) RETURNS void LANGUAGE sql
		AS $$ INSERT INTO public.orders
			VALUES (index, nullif(convert_from(command, 'UTF8'), 'nothing')) $$;
	CREATE PUBLICATION everything FOR ALL TABLES;
	SELECT pg_create_logical_replication_slot('changes', 'pgoutput')});

# --- a publication for all tables ---

$from->safe_psql('app', 'SELECT raft_start()');
ok(leads('a'), 'a group starts in a database whose tables are all published');
ok( app('a', q{SELECT raft_add_command_table('orders')}),
	'a table of a published database can be given to commands');
ok( app('a', q{SELECT raft_set_apply('apply_order(bigint, bytea)')}),
	'a group in a published database takes an apply function');
foreach my $what (qw(apples pears))
{
	ok( app('a', "SELECT raft_propose('$what'::text)"),
		'a group in a published database takes commands');
}
is( $cluster->client('a', dbname => 'app')->query(q{SELECT raft_propose('nothing'::text)})
	  ->{error}{C},
	'23502',
	'a group in a published database reports a failed command');
is(app('a', 'SELECT count(*) FROM raft.failures'),
	1, 'raft.failures has the failed command of a published database');
$cluster->eventually(
	'a group in a published database records how far it has applied',
	sub {
		app('a', 'SELECT applied_index = (SELECT last_index FROM raft_state()) FROM raft.applied')
		  eq 't';
	});
ok( app('a', q{SELECT count(*) > 0 FROM pg_logical_slot_get_binary_changes('changes', NULL, NULL,
		'proto_version', '1', 'publication_names', 'everything')}) eq 't',
	'whatever was changed can be decoded');

# --- dump and restore ---

command_ok([ 'pg_dump', '--create', '--file', $dump, '--dbname', $from->connstr('app') ],
	'pg_dump works while the group runs');
command_ok(
	[   'psql', '-X', '-q', '-v', 'ON_ERROR_STOP=1', '-f', $dump, '--dbname',
		$to->connstr('postgres') ],
	'the dump can be restored where raft_pg is preloaded');
is(app('b', q{SELECT string_agg(what, ',' ORDER BY id) FROM orders}),
	'apples,pears', 'a restored database has what the commands have done');
is(app('b', q{SELECT state FROM raft_state()}), 'not started', 'a restored database has no node');
is( app('b',
		q{SELECT (SELECT count(*) FROM raft.node) + (SELECT count(*) FROM raft.log)
		+ (SELECT count(*) FROM raft.peers)
	+ (SELECT count(*) FROM raft.failures) + (SELECT applied_index FROM raft.applied)}),
	0,
	'a restored database has nothing of the dumped log');
is(app('b', q{SELECT count(*) FROM pg_shseclabel WHERE provider = 'raft_pg'}),
	0, "the node's label in a dump is ignored");
$to->restart;
$cluster->eventually('a restart starts nothing in a restored database',
	sub { app('b', q{SELECT state FROM raft_state()}) eq 'not started' });
is(app('b', 'SELECT count(*) FROM raft.node'), 0, 'a restart makes no node of a restored database');

$to->safe_psql('app', 'SELECT raft_start()');
ok(leads('b'), 'raft_start() makes a restored database a new group');
is(app('b', 'SELECT count(*) FROM raft.tables'),
	0, 'a new group in a restored database has no command tables yet');
ok( app('b', q{SELECT raft_add_command_table('orders')}),
	'a table of a restored database can be given to commands');
ok( app('b', q{SELECT raft_set_apply('apply_order(bigint, bytea)')}),
	'a new group in a restored database takes an apply function');
my $error =
  $cluster->client('b', dbname => 'app')->query(q{SELECT raft_propose('plums'::text)})->{error}
  // {};
is($error->{C}, '23505',
	'the log of a restored database begins at 1 again, so rows that are keyed by the index collide'
);

done_testing();
