# DROP TABLE and TRUNCATE free the full disks of followers, which are stuck before these statements.
# A follower discards no rows that the group still needs, and lets nobody read what it has discarded.

use strict;
use warnings;

use RaftManual;    # first, so that the password file of RaftDatabases counts
use RaftDatabases;
use RaftDisk;
use RaftInjection;
use RaftPreload;
use RaftShorthand qw(run error set);
use Test::More;

# The manual's steps are executed in "postgres".
my $cluster   = RaftDatabases->new(database => 'postgres');
my $disk      = RaftDisk->new($cluster);
my $leader    = $disk->start;
my @followers = $cluster->others($leader);
my %inject    = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;

my $columns = '(id serial PRIMARY KEY, pad text)';
my $orders  = q{INSERT INTO orders (pad) SELECT repeat('o', 100) FROM generate_series(1, 500)};

# A statement that adds about 1 MB to a table, half of it to its TOAST table.
sub grow
{
	return qq{INSERT INTO $_[0] (pad) SELECT string_agg(md5(n::text || i), '')
		FROM generate_series(1, 500) n, generate_series(1, CASE WHEN n % 10 = 0 THEN 300 ELSE 30 END) i
		GROUP BY n};
}

# Leaves the followers no room, and executes statements on the leader, at which they get stuck.
sub overflow
{
	$cluster->catch_up;
	$disk->leave_room($_, 0) foreach @followers;
	run($leader, $_) foreach @_;
	return $cluster->wait_until(
		'the followers to be stuck',
		sub {
			2 ==
			  $cluster->value($leader, q{SELECT count(*) FROM raft_cluster WHERE state = 'stuck'});
		});
}

# A test: all nodes catch up and are equal.  Then their tables get room again; their logs stay small.
sub recovers
{
	my ($name) = @_;

	is($cluster->catch_up && $cluster->differences($leader), '', $name) or die;
	$disk->leave_room($_, 100_000) foreach $cluster->names;
	return;
}

$cluster->define(
	qq{CREATE ROLE reader LOGIN IN ROLE pg_read_all_data;
	CREATE TABLE orders $columns; CREATE TABLE runaway $columns; ${\ grow('runaway')}});

# --- the manual ---

overflow(
	grow('runaway'), $orders,
	'ALTER TABLE runaway ADD note text',
	q{UPDATE runaway SET note = 'x' WHERE id % 7 = 0; DELETE FROM runaway WHERE id % 9 = 0},
	grow('runaway'), $orders);
like(
	$cluster->value($leader, q{SELECT min(remedy) FROM raft_check() WHERE problem = 'stuck'}),
	qr/such as a full disk/,
	'raft_check() gives the remedy for a full disk');
my ($findings, $largest) = RaftManual::perform($cluster, 'A disk is full', steps => [ 1, 3, 4 ]);
like($findings, qr/No space left on device/, 'the manual finds the full disks');
like($largest,  qr/^runaway\|/m,             'the manual finds the table');
recovers('DROP TABLE frees the disks of stuck followers');
RaftManual::perform($cluster, 'A disk is full', steps => [5]);

# --- all disks are nearly full (156 lets them fill up) ---

$cluster->define("CREATE TABLE runaway $columns; " . grow('runaway'));
$disk->leave_free($_, 10) foreach $cluster->names;
like(error($leader, $orders), qr/^53100/, 'a leader refuses rows while it still has room for WAL');
is(error($leader, 'DROP TABLE runaway'), '', 'DROP TABLE works on such a leader');
recovers('followers that are as full apply that');

# Deletes the orders for which a function returns NULL, which it does after an error that it catches.  The leader's
# disk is low only while that function waits.  Returns the statement's SQLSTATE, and the number of lost orders.
sub delete_while_disk_is_low
{
	my ($caught) = @_;
	my $client   = $cluster->client($leader);
	my $count    = 'SELECT count(*) FROM orders';
	my $before   = $cluster->value($leader, $count);

	$client->run(
		qq{CREATE FUNCTION pg_temp.checked(id int) RETURNS int LANGUAGE plpgsql AS
			'BEGIN PERFORM pg_sleep(1000) WHERE id = 1; RETURN id; EXCEPTION WHEN $caught THEN RETURN NULL; END'}
	);
	$client->send_query('DELETE FROM orders WHERE pg_temp.checked(id) IS NULL');
	$cluster->wait_for($leader,
		q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'});
	$disk->leave_free($leader, 1);
	my $code = RaftClient::code_of($client->answer);

	$disk->go_on($leader);
	$client->close;
	return "$code " . ($before - $cluster->value($leader, $count));
}

is(delete_while_disk_is_low('OTHERS'),
	'53100 0', 'a function does not take a low disk for an error of its own');
is(delete_while_disk_is_low('query_canceled'),
	'53100 0',
	'a statement that was canceled for a low disk fails even if a function catches the cancel');

# --- tables that the followers cannot even create ---

overflow("CREATE TABLE runaway $columns; " . grow('runaway'),
	'TRUNCATE runaway; ' . grow('runaway'));
$disk->leave_room($_, 400) foreach @followers;    # for the catalogs and the empty indexes
run($leader, 'DROP TABLE runaway');
recovers('followers pass over a table that is created or reloaded, and later dropped');

# --- rows that outlive their table ---

my $definer = RaftPreload::compile_module('definer');

$cluster->define(
	qq{CREATE FUNCTION swap_files(regclass, regclass) RETURNS void LANGUAGE c AS '$definer';
	CREATE TABLE packed (id int, pad text); CREATE TABLE copy (id int, pad text);
	CREATE TABLE runaway $columns; ${\ grow('runaway')}; ${\ grow('runaway')}; ${\ grow('copy')}});
overflow(grow('copy'), q{SELECT swap_files('packed', 'copy')}, 'DROP TABLE copy');
run($leader, 'DROP TABLE runaway');
recovers('followers keep the rows of a dropped table that has given its file to another one');

# --- crashes, and the loss of the leader ---

$cluster->define(
	qq{CREATE TABLE event $columns PARTITION BY RANGE (id);
	CREATE TABLE runaway PARTITION OF event DEFAULT; ${\ grow('event')}});
run($_, 'CHECKPOINT') foreach @followers;    # recovery has no room for the earlier tables
overflow(grow('event'), $orders);
$inject{$_}->set('table_discarded', 'wait') foreach @followers;
run($leader, q{TRUNCATE event; INSERT INTO event (pad) VALUES ('after')});
$inject{$_}->wait_reached('table_discarded') foreach @followers;
$cluster->crash($cluster->names);
$cluster->node($_)->append_conf('postgresql.conf', 'wal_level = logical')
  foreach $cluster->names;                   # for the slot below
$inject{ $followers[0] }->set('applier_iteration', 'wait');
$disk->run(sub { $cluster->start_again($followers[0]) });

like(error($followers[0], 'TABLE event', user => 'reader'),
	qr/^40001/, 'a query does not miss discarded rows silently');
like(error($followers[0], 'COPY runaway TO STDOUT', user => 'reader'),
	qr/^40001/, 'COPY does not miss them silently');
like(
	error(
		$followers[0],
		q{BEGIN READ ONLY; SELECT raft.begin_snapshot(); SELECT raft.stored_rows('runaway')}),
	qr/^40001/,
	'a node that has discarded rows gives no snapshot');
is(error($followers[0], 'TABLE orders', user => 'reader'),
	'', 'the other tables of a node that has discarded rows can be read');

$inject{$_}->clear(qw(table_discarded applier_iteration)) foreach @followers;
$disk->run(sub { $cluster->start_again($followers[1]) });
$cluster->becomes(\@followers,
	q{SELECT string_agg(pad, '') || ' ' || (SELECT count(*) FROM orders) FROM event},
	'after 1500', 'after TRUNCATE, crashed followers get all rows without the former leader');
$disk->run(sub { $cluster->start_again($leader) });
$leader    = $cluster->wait_leader;
@followers = $cluster->others($leader);
recovers('that leader has the same rows');

# --- a logical slot ---

my $retries = 'SELECT apply_retries FROM pg_stat_raft';
my $watched = $followers[0];

# On a full disk, PostgreSQL 19 can only read a table that has a visibility map: see postgres_faults.sql.
$cluster->define(grow('event'));
run($watched, 'VACUUM event');
run($watched, q{SELECT pg_create_logical_replication_slot('audit', 'pgoutput')});
overflow(grow('event'));
run($leader, 'TRUNCATE event');
my $end = $cluster->state($leader)->{commit_index};

$cluster->wait_until('the commit', sub { $cluster->state($watched)->{commit_index} >= $end });
my $tried = $cluster->value($watched, $retries);
$cluster->wait_until('another attempt', sub { $cluster->value($watched, $retries) > $tried });
is($cluster->value($watched, 'SELECT count(*) FROM event'),
	501, 'a node with a logical slot discards nothing');
run($watched, q{SELECT pg_drop_replication_slot('audit')});
recovers('that node catches up once the slot is dropped');

my $slots = 'SELECT count(*) FROM pg_replication_slots';

$cluster->define('CREATE ROLE cdc LOGIN REPLICATION; ' . grow('event'));
set('replication_roles', 'cdc', $cluster->names);
overflow(grow('event'));
is( error($leader, q{SELECT pg_create_logical_replication_slot('late', 'pgoutput')}, user => 'cdc'),
	'',
	'the group creates a slot while its followers are stuck');
run($leader, $_) foreach grow('event'), 'TRUNCATE event';
recovers('a slot that the group creates meanwhile does not stop the followers');
$cluster->becomes(\@followers, $slots, 1,
	'followers that were stuck get the slot that was created meanwhile');
error($leader, q{SELECT pg_drop_replication_slot('late')}, user => 'cdc');
$cluster->becomes(\@followers, $slots, 0, 'followers that were stuck drop a slot with the leader');

# --- the followers' logs are full, too ---

my $writer = $cluster->client($leader);

# Inserts about this many kilobytes on the leader.  Returns false after an error.
sub insert
{
	return !$writer->query(
		qq{INSERT INTO event (pad) SELECT repeat('x', 999) FROM generate_series(1, $_[0])})
	  ->{error};
}

# The first follower has no room left when the second one gets stuck, and so never receives the DROP.
# But it has the entry that makes the rows of "copy" outlive that table.
$disk->go_on($leader);
set('wait_timeout', '1s', $leader);
$cluster->define('CREATE TABLE copy (id int, pad text); ' . grow('copy') . '; ' . grow('event'));
$disk->leave_room($followers[0], 0);
run($leader, $_) foreach grow('event'), q{SELECT swap_files('packed', 'copy')};
$cluster->wait_until(
	'the first log to be full',
	sub {
		insert(900);
		return $cluster->state($followers[0])->{last_index} + 3 <
		  $cluster->state($leader)->{last_index};
	});
$disk->leave_room($followers[1], 0);
foreach my $kilobytes (900, 30, 1) { 1 while insert($kilobytes) }
like(error($leader, $orders), qr/^53400/, 'writes fail once the logs of stuck followers are full');
is(error($leader, 'SET raft_pg.wait_timeout = 0; DROP TABLE event, copy'),
	'', 'DROP TABLE finds room in full logs');
set('wait_timeout', '80s', $leader);
recovers('DROP TABLE frees the disks, also of a follower whose log does not have it');
like(
	$cluster->repairs,
	qr/node "$followers[0]"/,
	'a follower that repairs itself has asked another member');

done_testing();
