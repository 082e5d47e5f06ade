# What saves time changes no result: sessions remember how their tables are sent, appliers keep
# tables open from one entry to the next, and followers collect entries that nobody waits for.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster   = RaftCluster->new(settings => { autovacuum => 'off', shared_buffers => '4MB' });
my $leader    = $cluster->start;
my @followers = grep { $_ ne $leader } $cluster->names;
my $writer    = $cluster->client($leader);
my $definer   = $cluster->client($leader);

# Each statement is a transaction.
sub run { return shift->run(@_) }

sub same { return is($cluster->differences($leader), '', $_[0]) }

# --- a session writes while another one alters what it has remembered ---

run($definer,
	q{CREATE SCHEMA types; CREATE TYPE types.color AS ENUM ('red')},
	'CREATE TABLE painted (id int PRIMARY KEY, color types.color)',
	'CREATE SCHEMA s',
	'CREATE TABLE s.item (id int PRIMARY KEY, code int NOT NULL)');
run($writer, 'SET quote_all_identifiers = on', q{INSERT INTO painted VALUES (0, 'red')});
same('a row arrives, however its session quotes the name of a type');

foreach my $renamed ('TYPE types.color', 'SCHEMA types')
{
	run($definer, "ALTER $renamed RENAME TO other");
	run($writer,  q{INSERT INTO painted SELECT count(*), 'red' FROM painted});
	same("rows arrive after $renamed was renamed");
}

run($writer, 'INSERT INTO s.item VALUES (1, 1), (2, 2)');
foreach my $change (
	'CREATE UNIQUE INDEX codes ON s.item (code)',
	'ALTER TABLE s.item REPLICA IDENTITY USING INDEX codes',
	'ALTER TABLE s.item ADD note text',
	'ALTER TABLE s.item RENAME note TO remark',
	'VACUUM FULL raft.applied')
{
	run($definer, $change);
	run($writer,  'UPDATE s.item SET code = -code; UPDATE s.item SET code = 3 + code');
	same("two rows exchange their values after $change");
}

run($definer,
	q{CREATE TYPE s.mood AS ENUM ('sad')},
	'CREATE TYPE s.pair AS (moods s.mood[], n int)',
	'CREATE TABLE s.felt (pair s.pair)',
	q{INSERT INTO s.felt VALUES ('({sad},1)')});
foreach my $change (
	q{mood RENAME VALUE 'sad' TO 'blue'},
	'pair ADD ATTRIBUTE more int',
	'pair DROP ATTRIBUTE n',
	'pair RENAME TO couple',
	q{mood ADD VALUE 'glad'})
{
	run($writer, 'BEGIN', q{INSERT INTO s.felt SELECT * FROM s.felt WHERE pair::text <> ''});
	is($definer->query("ALTER TYPE s.$change")->{error},
		undef, "ALTER TYPE $change waits for no writer, as on one server");
	run($writer, 'COMMIT');
	same("rows that were written beside ALTER TYPE $change arrive");
}

# the rollback gives up the lock, so that the pages which the transaction has noted can be cut off
run($definer, 'CREATE TABLE s.shrinking (id int PRIMARY KEY)');
run($writer, 'BEGIN', 'INSERT INTO s.item VALUES (3, 3)',
	'SAVEPOINT a',
	'INSERT INTO s.shrinking SELECT generate_series(1, 2000)',
	'ROLLBACK TO a');
run($definer, 'VACUUM s.shrinking');
is($definer->value(q{SELECT pg_relation_size('s.shrinking')}),
	0, 'VACUUM cuts off what a subtransaction has written');
run($writer, 'COMMIT');
same('a transaction commits after VACUUM has cut off what its subtransaction wrote');

# --- followers collect entries: here for longer than this test takes ---

run($definer,
	'CREATE TABLE s.keyless (n int) WITH (fillfactor = 10)',
	'ALTER TABLE s.keyless REPLICA IDENTITY FULL',
	map { "CREATE TABLE s.t$_ (id int PRIMARY KEY)" } 1 .. 20);
same('more tables exist than an applier keeps open');
foreach my $name (@followers, $leader)
{
	run($cluster->client($name),
		(map { "ALTER SYSTEM SET raft_pg.$_ = '1min'" } qw(heartbeat_interval batch_delay)),
		'SELECT pg_reload_conf()');
	$cluster->wait_until('the setting',
		sub { $cluster->value($name, 'SHOW raft_pg.batch_delay') eq '1min' });
}

run($writer,
	(map { "INSERT INTO s.t$_ VALUES (1)" } 1 .. 20),
	map { "UPDATE s.t$_ SET id = 2" } 1 .. 20);

# it grows beyond a quarter of shared_buffers, from where on PostgreSQL scans it in another way
run($writer,
	'INSERT INTO s.keyless VALUES (0)',
	'INSERT INTO s.keyless SELECT generate_series(1, 4000)',
	map { "DELETE FROM s.keyless WHERE n = $_" } 4000,
	0, 500);
run($writer,
	'INSERT INTO s.item VALUES (4, 4)',
	'TRUNCATE s.item',
	'INSERT INTO s.item VALUES (4, 4)',
	'CREATE INDEX ON s.item (remark)',
	q{UPDATE s.item SET remark = 'one'},
	q{UPDATE s.item SET remark = 'two'});
run($writer,
	'INSERT INTO s.t1 VALUES (3)',
	'ALTER TABLE s.t1 RENAME TO t0; ALTER TABLE s.t2 RENAME TO t1',
	'INSERT INTO s.t1 VALUES (3)',
	'DROP TABLE s.t0');

my $count = q{SELECT count(*) FROM s.item WHERE remark = 'two'};
is($cluster->value($_, $count), 0, "$_ has not applied what nobody waits for") foreach @followers;
my @requests = (
	'raft_wait(' . $writer->value('SELECT applied_index FROM pg_stat_raft') . ')',
	'raft_barrier()', q{raft_propose('x')});
foreach my $round (1 .. @requests)
{
	my $request = $requests[ $round - 1 ];

	foreach my $name (@followers)
	{
		my $client = $cluster->client($name);

		run($client, 'SET enable_seqscan = off', "SELECT $request");
		is($client->value($count),
			$round, "$name applies everything for a client that waits: $request");
	}
	run($writer, "INSERT INTO s.item VALUES (10 + $round, 10 + $round, 'two')");
}

run($cluster->client($_), 'ALTER SYSTEM SET raft_pg.batch_delay = 0', 'SELECT pg_reload_conf()')
  foreach $cluster->names;
same('rows, TRUNCATE and DDL in one batch have the same effect as one by one');
is($cluster->value($_, 'SELECT apply_retries FROM pg_stat_raft'),
	0, "$_ has not had to begin a batch again")
  foreach @followers;

done_testing();
