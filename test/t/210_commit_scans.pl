# Back pressure counts the pages that a follower must read to find a row, before any follower has
# measured that.  And takeover_time goes by what the follower is applying now.
use strict;
use warnings;

use RaftDatabases;
use Test::More;

# The leader admits 3 s of work at once, and takes a follower for stopped only after 16 s.
# Index workers would not sleep in slowly(), and a session must be able to hold up an applier.
my $cluster = RaftDatabases->new(
	settings => {
		'autovacuum'                => 'off',
		'raft_pg.election_timeout'  => '5s',
		'raft_pg.max_index_workers' => 0,
		'raft_pg.max_apply_delay'   => -1,
		'raft_pg.max_replay_lag'    => '8s' });
my $leader    = $cluster->start;
my @followers = $cluster->others($leader);
my $writer    = $cluster->client($leader);
my @holders   = map { $cluster->client($_) } @followers;
my $waiting   = q{FROM pg_stat_raft_sessions WHERE waiting_for = 'replay lag'};

# A scan of "account" counts as 70 ms.  A row of "item" takes a follower as many seconds as it says.
$cluster->define(
	q{CREATE FUNCTION slowly(i int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_sleep(i) FROM pg_stat_get_activity(pg_backend_pid())
			WHERE backend_type = 'raft_pg applier';
		RETURN i; END $$;
	CREATE TABLE item (seconds int); CREATE INDEX ON item (slowly(seconds)); CREATE TABLE gate ();
	CREATE TABLE account (id int, team int, n int) WITH (fillfactor = 10);
	INSERT INTO account SELECT i, NULL, 0 FROM generate_series(1, 30000) i;
	CREATE UNIQUE INDEX ON account (abs(id))});

# Keeps the followers from applying, and begins to commit a statement 150 times.
sub begin_backlog
{
	my ($statement) = @_;

	$_->value('SET raft_pg.local_writes = on; BEGIN; LOCK gate') foreach @holders;
	$writer->value('INSERT INTO gate DEFAULT VALUES');
	$writer->send_query("DO 'BEGIN FOR i IN 1 .. 150 LOOP $statement; COMMIT; END LOOP; END'");
	return;
}

sub end_backlog
{
	$writer->answer;
	$_->value('COMMIT') foreach @holders;
	return;
}

# Commits a statement up to 150 times while the followers apply nothing.  Returns 1 if it has to wait.
sub is_slowed
{
	my ($statement) = @_;
	my $is_slowed;

	begin_backlog($statement);
	$cluster->wait_until(
		$statement,
		sub {
			$is_slowed = $cluster->value($leader, "SELECT count(pg_cancel_backend(pid)) $waiting");
			return $is_slowed || $writer->is_answered;
		});
	end_backlog();
	return $is_slowed;
}

is(is_slowed('INSERT INTO account VALUES (30000 + i)'),
	0, 'insertions into a table without a key are not priced as scans');
$cluster->define('CREATE INDEX account_id ON account (id)');
is(is_slowed('DELETE FROM account WHERE id = 30000 + i'),
	0, 'deletions whose rows a plain index finds are not priced as scans');

# These rows are in fact found at once, so no follower measures a scan.
$cluster->define('DROP INDEX account_id');
is(is_slowed('UPDATE account SET n = 1 WHERE abs(id) = i'),
	1, 'the first updates are priced as scans if followers can search no index');
$cluster->define('CREATE UNIQUE INDEX ON account (team)');
is(is_slowed('DELETE FROM account WHERE abs(id) = 30000 - i'),
	1, 'the first deletions are priced as scans if an index has one value for all rows');

$cluster->define('INSERT INTO account SELECT generate_series(40000, 50000)');

# The bulk load may still fill the leader's window.  All of these rows must commit, even if they wait.
begin_backlog('INSERT INTO item VALUES (1)');
end_backlog();
$cluster->wait_until('a slow row',
	sub { $cluster->value($followers[0], 'SELECT count(*) FROM item') > 1 });
is($cluster->value($followers[0], q{SELECT takeover_time > '1 min' FROM raft.report()}),
	't', 'takeover_time forgets the speed of a bulk load when small transactions are slow');

done_testing();
