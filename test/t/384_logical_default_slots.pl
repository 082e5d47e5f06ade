# Without raft_pg.replication_roles, a slot that is made on the leader follows it, and all sessions of its
# database see positions.  The slots of one server keep working beside it.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftConsumer;
use RaftSlots;
use Test::More;

my $cluster = RaftSlots->new(
	spares   => ['plain'],
	settings => { 'raft_pg.replication_roles' => '', wal_retrieve_retry_interval => '200ms' });
my $leader = $cluster->start;
my ($first, $second) = $cluster->others($leader);
my @all   = $cluster->names;
my $plain = $cluster->node('plain');

$cluster->define(
	q{CREATE ROLE feed LOGIN REPLICATION IN ROLE pg_read_all_data; CREATE ROLE shop LOGIN;
	CREATE TABLE old (id int); CREATE TABLE late (id int);
	CREATE PUBLICATION olds FOR TABLE old; CREATE PUBLICATION items FOR TABLE item});
$plain->append_conf('postgresql.conf', q{shared_preload_libraries = ''});
$plain->start;
$cluster->in_main('plain', 'CREATE DATABASE app');
$cluster->execute('plain', join ';', map { "CREATE TABLE $_ (id int)" } qw(item old late));

my $current     = 'SELECT pg_current_wal_lsn()';
my $is_position = "$current > '40000/0'";

sub consumer { return RaftConsumer->new($cluster, @_); }
sub cdc      { return $cluster->client($_[0], user => 'cdc'); }
sub outcome  { return RaftDatabases::describe($_[0]->query($_[1])); }

sub ids
{
	return join ' ', map { /item: INSERT: id\[integer\]:(\d+)/g } @_;
}
sub create { return "SELECT lsn > '40000/0' FROM pg_create_logical_replication_slot($_[0])"; }

sub drop
{
	return cdc(shift)->run(map { "SELECT pg_drop_replication_slot('$_')" } @_);
}

sub source
{
	my ($user, @names) = @_;
	return sprintf "host=%s port=%s dbname=app user=$user",
	  join(',', map { $cluster->node($_)->host } @names),
	  join(',', map { $cluster->node($_)->port } @names);
}

# Returns the ids that a slot has up to an LSN.
sub peek
{
	my ($name, $slot, $limit) = @_;
	return ids(
		cdc($name)->value(
			"SELECT concat(string_agg(data, ' ')) FROM pg_logical_slot_peek_changes('$slot', $limit, NULL)"
		));
}

# --- the slots of one server ---

is(cdc($leader)->value(create(q{'brief', 'pgoutput', true})) . cdc($leader)->value($is_position),
	'ff', 'a temporary slot alone does not give a database positions');
is(cdc($first)->value(create(q{'own', 'test_decoding'})),
	'f', 'a slot that is made on a follower has its LSNs');
$cluster->execute('plain',
	"CREATE SUBSCRIPTION olds CONNECTION '@{[source('feed', $first)]}' PUBLICATION olds");
$cluster->becomes(
	'plain', q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel},
	't',     'a subscriber copies a table from a follower');
my $identity = consumer($first)->value('IDENTIFY_SYSTEM');

$cluster->lead($first);
($leader, $first) = ($first, $leader);
$cluster->slots_become([ $first, $second ], '', "a follower's slots stay there when it leads");
is(consumer($leader)->value('IDENTIFY_SYSTEM'),
	$identity, "the consumer of a server's slot keeps seeing that server's identifier");

# --- slots follow the leader ---

is(cdc($leader)->value(create(q{'polled', 'test_decoding'})),
	't', 'a slot that is made on the leader has positions');
consumer($leader)->run('CREATE_REPLICATION_SLOT stream LOGICAL test_decoding');
$cluster->execute(
	'plain',
	"CREATE SUBSCRIPTION items CONNECTION '@{[source('cdc', @all)]} target_session_attrs=read-write'
	PUBLICATION items");
$cluster->becomes(
	'plain', q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel},
	't',     "a subscriber copies a table beside one that has a server's slot");
$cluster->insert(1);
is( cdc($leader)
	  ->value(q{SELECT lsn > '40000/0' FROM pg_copy_logical_replication_slot('polled', 'copied')}),
	't', 'the copy of a failover slot has positions');
$cluster->slots_become(
	[ $first, $second ],
	'copied items polled stream',
	'slots from SQL, from the protocol and copies are on all nodes');
is(cdc($leader)->value(create(q{'passing', 'pgoutput', true})),
	't', 'beside failover slots, a temporary slot has positions too');
is( $cluster->client($leader, application_name => 'citus_internal gpid=1')
	  ->run(create(q{'move', 'pgoutput'}) . " WHERE NOT ($is_position)"),
	'f',
	"Citus moves a shard with the server's LSNs");
drop($leader, 'move');

# --- positions ---

is( join('', map { $cluster->client($leader, user => $_)->value($is_position) } 'shop', 'cdc')
	  . $cluster->client($leader)->value($is_position),
	'ttt',
	'ordinary roles, consumers and superusers see positions');
is( $cluster->client($leader, application_name => 'pgBackRest [backup]')->value($is_position)
	  . $cluster->client($leader, dbname => 'postgres')->value($is_position),
	'ff',
	"a backup tool and a database without failover slots have the server's LSNs");

my $blocker = $cluster->client('plain');
my $admin   = $cluster->client($leader);

$cluster->becomes('plain', 'SELECT count(*) FROM item', 1, 'a subscription gets a row');
$blocker->run('BEGIN', 'LOCK item');
$admin->run(map { "INSERT INTO item VALUES ($_)" } 2 .. 101);
my $end = $admin->value($current);
my $has_all =
  "SELECT latest_end_lsn >= '$end' FROM pg_stat_subscription WHERE subname = 'items' AND relid IS NULL";
is($cluster->value('plain', $has_all),
	'f', "a superuser's check before a cutover fails while the subscriber is behind");
$blocker->run('COMMIT');
$cluster->becomes('plain', "SELECT count(*) FROM item WHERE ($has_all)",
	101, 'the check before a cutover passes when the subscriber has all rows');
$cluster->becomes(
	[ $first, $second ],
	"SELECT least(pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn()) >= '$end'",
	't', "a superuser can compare a follower's locations with the leader's");

$cluster->insert(102);
my ($received) = run_command(
	[   'pg_recvlogical', '-d',        source('cdc', $leader), '--slot=stream',
		'--start',        '--no-loop', "--endpos=$end",        '--file=-' ]);
is(ids($received), "@{[1 .. 101]}", "pg_recvlogical stops exactly at a superuser's position");

is($admin->value(q{SELECT pg_logical_emit_message(false, 'beat', '') > '} . "$end'"),
	't', "a message's location can be compared with a consumer's position");

my $exists = 'SELECT count(*) FROM pg_ls_waldir() WHERE name =';
is($admin->value("$exists pg_walfile_name(pg_current_wal_lsn())"),
	1, 'pg_walfile_name() of the current position names a file of the server');
is($admin->value("$exists (pg_walfile_name_offset('@{[$admin->value($current)]}')).file_name"),
	1, 'pg_walfile_name_offset() takes the position of an earlier statement');
like(outcome($admin, "SELECT pg_walfile_name('$end')"),
	qr/^22023/, 'pg_walfile_name() refuses an earlier position');

$admin->run(
	q{SELECT pg_create_physical_replication_slot('standby', true)},
	("SELECT pg_create_restore_point('p'), pg_switch_wal()") x 3);
like(
	outcome(
		$admin,
		q{SELECT pg_walfile_name(restart_lsn) FROM pg_replication_slots WHERE slot_name = 'standby'}
	),
	qr/^22023/,
	'pg_walfile_name() names no wrong file for a slot that is far behind');
drop($leader, 'standby');

my $copy = PostgreSQL::Test::Cluster->new('copy');
$cluster->node($leader)->backup('rewound');
$copy->init_from_backup($cluster->node($leader), 'rewound', has_streaming => 1);
$copy->append_conf('postgresql.conf', "wal_log_hints = on\nwal_keep_size = 1GB");
$copy->start;
$copy->promote;
$copy->stop;
my @source = ('--source-server', $cluster->node($leader)->connstr('app'));
system_or_bail('pg_rewind', '--no-sync', '-D', $copy->data_dir, @source);
like(
	(run_command([ 'pg_controldata', $copy->data_dir ]))[0],
	qr{Minimum recovery ending location: +0/0*[1-9A-F]},
	"pg_rewind gets the server's LSN, not a position");

# --- a server's slots beside failover slots ---

is(peek($leader, 'own', "'$end'"), "@{[1 .. 101]}", "a server's slot is read up to a position");
cdc($leader)->run("SELECT pg_replication_slot_advance('own', '$end')");
is(peek($leader, 'own', 'NULL'), 102, "a server's slot advances no further than a position");

my $own = q{FROM pg_replication_slots WHERE slot_name = 'own'};
is( cdc($leader)->value("SELECT confirmed_flush_lsn < '40000/0' $own")
	  . $admin->value("$current - confirmed_flush_lsn BETWEEN 1 AND 1e8 $own"),
	'tt',
	"a consumer sees the LSN of a server's slot, and an administrator its lag");

my $mark = $admin->value($current);
$admin->run(('SELECT pg_current_xact_id()', $current) x 40);
is($admin->value("SELECT greatest(restart_lsn, confirmed_flush_lsn) >= '$mark' $own"),
	'f', "a server's slot that nobody reads does not pass the mark of a cutover");
cdc($leader)->run(q{SELECT count(*) FROM pg_logical_slot_get_changes('own', NULL, NULL)});
is($admin->value("SELECT confirmed_flush_lsn >= '$mark' $own"),
	't', "a server's slot passes that mark once it has been read");

my $early = $admin->value($current);
$admin->run(('SELECT pg_current_xact_id()', $current) x 100);
cdc($leader)->run(q{SELECT count(*) FROM pg_logical_slot_get_changes('own', NULL, NULL)});
$admin->run(('SELECT pg_current_xact_id()', $current) x 40);
is($admin->value("SELECT confirmed_flush_lsn >= '$early' $own"),
	't', "a server's slot passes an old mark although positions are shown all the time");

cdc($first)->run(q{SELECT pg_create_logical_replication_slot('near', 'test_decoding')});
$admin->run('SELECT pg_current_xact_id()');
my $passed = "SELECT confirmed_flush_lsn >= '@{[$admin->value($current)]}'
	FROM pg_replication_slots WHERE slot_name = 'near'";
$admin->run(('SELECT pg_current_xact_id()') x 20);
$cluster->catch_up;
is($cluster->value($first, $passed),
	'f', "a follower's unread slot does not pass the leader's mark");
$cluster->execute($first, 'CHECKPOINT');    # a slot is read only as far as the WAL is flushed
cdc($first)->run(q{SELECT count(*) FROM pg_logical_slot_get_changes('near', NULL, NULL)});
is($cluster->value($first, $passed),
	't', "a follower's slot passes that mark once it has been read");
drop($first, 'near');
like(consumer($leader)->start('own', $end),
	qr/^22023/, "a server's slot refuses to stream from a position");
like(consumer($leader)->start('own', 'FF/0'),
	qr/^22023/, "a server's slot refuses to stream from another server's higher LSN");

$cluster->define('INSERT INTO late VALUES (1); ALTER PUBLICATION olds ADD TABLE late');
$cluster->execute('plain', 'ALTER SUBSCRIPTION olds REFRESH PUBLICATION');
$cluster->becomes(
	'plain', q{SELECT count(*) FROM pg_subscription_rel WHERE srsubstate IN ('s', 'r')},
	3,       "a subscription with a server's slot copies a new table");
$cluster->define('INSERT INTO late VALUES (2)');
$cluster->becomes('plain', 'SELECT count(*) FROM late',
	2, "a subscription with a server's slot gets the later changes of a new table");

my $table_copy = 'CREATE_REPLICATION_SLOT pg_1_sync_2_3 LOGICAL pgoutput';
my $both       = consumer($leader, user => 'feed');

$both->start('stream');
like(
	outcome(consumer($leader, user => 'feed'), $table_copy),
	qr/^55000: could not determine/,
	'a copy is refused if its subscription may have either kind of slot');
$both->close;
$cluster->client($leader, application_name => 'pgBackRest [backup]')
  ->run(create(q{'paused', 'pgoutput'}));
like(
	outcome(consumer($leader), $table_copy),
	qr/^55000: could not determine/,
	"a copy is refused if its subscription may have a server's slot that is inactive");
drop($leader, 'paused');
like(outcome(consumer($first), $table_copy),
	qr/^55000/, "a follower refuses a copy for a subscription that streams from the leader");
$cluster->execute('plain', 'ALTER SUBSCRIPTION items DISABLE');
$cluster->wait_for($leader,
	q{SELECT NOT active FROM pg_replication_slots WHERE slot_name = 'items'});
like(
	outcome(consumer($leader, user => 'feed'), $table_copy),
	qr/^55000: could not determine/,
	'a copy is refused if its subscription may have a failover slot that is inactive');
$cluster->execute('plain', 'ALTER SUBSCRIPTION items ENABLE');
$cluster->execute('plain', 'DROP SUBSCRIPTION olds');

# --- a leader that cannot connect to itself ---

my $hba    = $cluster->node($leader)->data_dir . '/pg_hba.conf';
my $rules  = slurp_file($hba);
my $create = 'CREATE_REPLICATION_SLOT alone LOGICAL pgoutput';

sub set_rules
{
	unlink $hba;
	append_to_file($hba, $_[0] . $rules);
	return $cluster->node($leader)->reload;
}
set_rules("host all raft all reject\nlocal all raft reject\n");
$cluster->eventually(
	'a leader that cannot connect to itself refuses to create a slot',
	sub {
		return 1 if outcome(consumer($leader), $create) =~ /^55000: cannot create/;
		drop($leader, 'alone');
		return 0;
	});
is(consumer($leader)->start('own'),
	'ok', 'a leader that cannot connect to itself streams its own slot');
set_rules('');
$cluster->wait_for($leader, "SELECT NOT active $own");
drop($leader, 'own');
$cluster->slots_become(\@all, 'copied items polled stream', 'a refused creation leaves no slot');

# --- a failover ---

my $former = $leader;

$cluster->crash($former);
$cluster->settle($first, $second);
$cluster->start_again($former);
$cluster->settle;
$leader = $cluster->leader;
$cluster->insert(103);
$cluster->becomes('plain', 'SELECT count(*) FROM item',
	103, 'a subscription continues at the next leader');
is(peek($leader, $_, 'NULL'), "@{[1 .. 103]}", "the next leader has all changes of the slot $_")
  foreach qw(polled copied);

my $single = consumer($former);
like(
	$single->start('stream', $end) . $single->{error}{H},
	qr/^42501.*on the leader/,
	'a consumer with one host is told to read its slot on the leader');
like(outcome(cdc($former), q{SELECT pg_logical_slot_get_changes('polled', NULL, NULL)}),
	qr/^25006/, 'a follower refuses to read a failover slot in SQL');
like(
	outcome($single, 'DROP_REPLICATION_SLOT stream WAIT'),
	qr/^55000.*still has/,
	"a consumer's drop of a failover slot fails on a follower");
like(outcome($single, 'CREATE_REPLICATION_SLOT stream LOGICAL test_decoding'),
	qr/^42710/, 'a consumer cannot replace its failover slot by one of a follower');

my $resumed = consumer($leader);
$resumed->start('stream', $end);
is(ids($resumed->read_until(cdc($leader)->value($current))),
	'102 103', 'a consumer continues at the next leader, from its position');
$resumed->close;

# --- the end of the group ---

$cluster->execute('plain', 'DROP SUBSCRIPTION items');
$cluster->in_main($_, 'SELECT raft_leave()') foreach $cluster->others($leader);
like(
	$cluster->in_main($leader, 'SELECT raft_leave()'),
	qr/^55000.*failover slots/,
	'the last member does not leave while there are failover slots');
$cluster->configure([$leader], databases => '');
is($cluster->in_main($leader, 'SELECT raft_leave(cascade => true)'),
	'ok', 'the last member leaves its failover slots with cascade');
drop($leader, 'stream');
consumer($leader)->run('CREATE_REPLICATION_SLOT stream LOGICAL test_decoding');
like(consumer($leader)->start('stream', $end),
	qr/^22023/, 'a server that has left refuses to stream from a stored position');
is( $cluster->value($leader, q{SELECT provolatile FROM pg_proc WHERE proname = 'pg_walfile_name'}),
	'i',
	"a server that has left has PostgreSQL's pg_walfile_name() again");

done_testing();
