# The worker of a subscription passes none of the executor's hooks, but obeys the rules of a session:
# it waits for a new leader's indexes and for prepared transactions, and writes no table of commands.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use RaftIndexes;
use RaftPublisher;
use RaftShorthand qw(everywhere log_of);
use Test::More;

# PostgreSQL would start a worker again only after 5 s.  The leader must change only when the script
# says so, and must not wait for the followers' indexes.
my $cluster = RaftDatabases->new(
	spares   => ['publisher'],
	settings => {
		wal_retrieve_retry_interval      => '100ms',
		max_prepared_transactions        => 5,
		'raft_pg.election_timeout'       => '3s',
		'raft_pg.max_replay_lag'         => 0,
		'raft_pg.index_function_timeout' => 0 });
my $leader    = $cluster->start;
my $publisher = RaftPublisher->new($cluster);
my %tables =
  (keyed => ['keyed'], searched => ['searched'], others => [qw(later locked numbered reserved)]);
my $disabled = 'SELECT count(*) FROM pg_subscription WHERE NOT subenabled';

sub await { return $cluster->wait_for($leader, @_); }

# A test: the leader comes to have the publisher's rows, and their subscription is not disabled.
sub arrives
{
	my ($table, $name) = @_;
	my $sent   = $publisher->run("SELECT sum(id) FROM $table");
	my $failed = "$disabled AND subname = '" . ($tables{$table} ? $table : 'others') . q{'};

	await("SELECT 1 FROM $table HAVING sum(id) = $sent OR ($failed) > 0");
	return is($cluster->value($leader, "SELECT sum(id) FROM $table HAVING ($failed) = 0"),
		$sent, $name);
}

# gate() waits while a session of its server has the advisory lock with this key.
$cluster->define(
	q{CREATE FUNCTION gate(i int, key int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
		WHILE i = 1 AND key IN (SELECT objid FROM pg_lock_status() WHERE locktype = 'advisory')
		LOOP PERFORM pg_sleep(0.05); END LOOP;
		RETURN i; END$$;
	CREATE TABLE keyed (id int) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF keyed DEFAULT;
	CREATE TABLE searched (id int); CREATE TABLE later (id int); CREATE TABLE reserved (id int);
	CREATE TABLE locked (id int PRIMARY KEY); CREATE TABLE numbered (id int, number serial)});
foreach my $name (sort keys %tables)
{
	foreach my $table (@{ $tables{$name} })
	{
		$publisher->add_table($table);
		$publisher->run("ALTER TABLE $table REPLICA IDENTITY FULL");
		$cluster->execute($leader, "INSERT INTO $table SELECT generate_series(1, 200)");
	}
	$publisher->run("CREATE PUBLICATION $name FOR TABLE " . join ', ', @{ $tables{$name} });
	$cluster->execute($leader,
		"CREATE SUBSCRIPTION $name " . $publisher->source =~
		  s/everything$/$name/r . ' WITH (copy_data = off, disable_on_error)');
}

# --- a new leader with unbuilt indexes and prepared transactions ---

my %gates  = map { $_ => $cluster->client($_) } $cluster->others($leader);
my $former = $leader;

$_->run('SELECT pg_advisory_lock(1), pg_advisory_lock(2)') foreach values %gates;
$cluster->execute($leader, $_)
  foreach 'CREATE UNIQUE INDEX ON part (gate(id, 1))', 'CREATE INDEX ON searched (id, gate(id, 1))',
  q{BEGIN; CREATE UNIQUE INDEX ON later (gate(id, 2)); PREPARE TRANSACTION 'index'},
  q{BEGIN; SELECT FROM locked WHERE id = 7 FOR SHARE; PREPARE TRANSACTION 'lock'};
$cluster->catch_up;
$cluster->crash($former);
$cluster->settle(keys %gates);
$leader = $cluster->leader;

my $needs_both = $cluster->node($leader)->pg_version >= 16;
my $waiting    = q{SELECT count(*) FROM pg_stat_raft_sessions WHERE waiting_for = 'index'};

$publisher->run('TRUNCATE numbered RESTART IDENTITY');
$publisher->run('INSERT INTO numbered SELECT generate_series(1, 50)');
arrives('numbered', 'a subscription does not wait for the indexes of other tables');
$publisher->insert('keyed');
$publisher->run('UPDATE searched SET id = -id WHERE id BETWEEN 2 AND 51');
await("SELECT 1 WHERE ($waiting) + ($disabled) >= " . ($needs_both ? 2 : 1));
$gates{$leader}->run('SELECT pg_advisory_unlock(1)');
arrives('keyed',    'a subscription waits for the unbuilt key of a partition');
arrives('searched', 'a subscription searches no unbuilt index');

# The worker waits for the table's lock, and gets it together with an unbuilt index.
$publisher->insert('later');
await(q{SELECT 1 FROM pg_locks WHERE relation = 'later'::regclass AND NOT granted});
$cluster->execute($leader, q{COMMIT PREPARED 'index'});
await("SELECT 1 WHERE ($waiting) + ($disabled) > 0");
$_->close foreach values %gates;
arrives('later', 'a subscription waits for a key that becomes unbuilt while it runs');

my $kept = 'SELECT count(*) FROM locked WHERE id = 7';

$publisher->run('DELETE FROM locked WHERE id = 7');
$cluster->wait_until(
	'the deletion',
	sub { log_of($leader) =~ /due to a prepared transaction/ || !$cluster->value($leader, $kept) });
is($cluster->value($leader, $kept),
	1, 'a subscription deletes no row that a prepared transaction has locked');
$cluster->execute($leader, q{COMMIT PREPARED 'lock'});
arrives('locked', 'a subscription deletes a locked row once the prepared transaction is decided');

end_unless_extra();

# --- sequences and commands ---

$cluster->start_again($former);
$cluster->settle;
$leader = $cluster->leader;
is(everywhere('SELECT last_value FROM numbered_number_seq'),
	50, 'all nodes have the sequence that a subscription has restarted and used');
$cluster->add_command_table('public.reserved');
$publisher->insert('reserved');
await("SELECT 1 FROM reserved HAVING count(*) > 200 OR ($disabled) > 0");
like(
	log_of($leader),
	qr/only commands can write table "reserved"/,
	'a subscription writes no table of commands');
is(RaftIndexes::damage($cluster) . $cluster->differences($leader),
	'', 'all nodes have the same rows, in all indexes');

done_testing();
