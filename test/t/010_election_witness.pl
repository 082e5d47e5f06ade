# Two data nodes and a witness survive the loss of any one of them, and no acknowledged command is
# lost.
#
# The long form repeats the losses, under more load.
#
# Not the README's set-up, because it joins a witness by raft_join(), and checks commands.

use strict;
use warnings;

use RaftCluster;
use RaftExtra;
use RaftLoad;
use RaftShorthand qw(error_of);
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => [qw(w x)],
	settings => { 'raft_pg.max_log_size' => '4MB' });
my $leader = $cluster->start;

sub other { return $_[0] eq 'a' ? 'b' : 'a'; }

# --- it joins ---

is(error_of($leader, "SELECT raft_alter_node('" . other($leader) . "', kind => 'witness')")->{C},
	'0A000', 'a node with data cannot become a witness');
$cluster->node('w')->start;
$cluster->node('w')->safe_psql('postgres', 'CREATE EXTENSION raft_pg');
$cluster->node('w')
  ->safe_psql('postgres',
	"SELECT raft_join('w', '" . $cluster->conninfo($leader) . "', kind => 'witness')");
$cluster->becomes(
	$leader,   q{SELECT kind FROM raft.members WHERE node = 'w' AND change IS NULL},
	'witness', 'a database with nothing but the extension joins as a witness');

# --- what it does not do ---

is( $cluster->value(
		'w', q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'}),
	0,
	'a witness has no applier');
is($cluster->value(
		'w', q{SELECT count(*) FROM pg_db_role_setting WHERE setconfig::text ~ 'RAFT_PG'}),
	1,
	'a witness has the settings that protect it in a start without the library');
is($cluster->value('w', q{SELECT pg_xact_status('3') IS NULL}),
	't', 'a witness does not know the status of a transaction');
my $error = error_of('w', "SELECT raft_propose('x'::text)");
is($error->{C}, '55000', 'a witness takes no commands');
like($error->{D}, qr/has no data/, 'a witness that refuses a command says that it has no data');
is(error_of('w', 'SELECT raft_wait(1)')->{C}, '55000', 'a witness refuses raft_wait()');
is(error_of('w', q{SELECT raft_recover(true)})->{C},
	'55000', 'a witness cannot continue alone by raft_recover()');
$error = error_of($leader, q{SELECT raft_alter_node('w', kind => 'voter')});
is($error->{C}, '0A000', 'a witness cannot become a node with data');
is(error_of($leader, q{SELECT raft_alter_node('w')})->{M},
	undef, 'a witness can be altered without naming its kind');
is( $cluster->value(
		'w', q{SELECT string_agg(node || ' ' || kind, ', ' ORDER BY node) FROM raft_cluster}),
	'a voter, b voter, w witness',
	'raft_cluster shows the kind of a witness');

end_unless_extra();

# --- any one of them is lost ---

my $load = RaftLoad->start($cluster, clients => $ENV{RAFT_LONG} ? 4 : 2);
my ($some, $many) = $ENV{RAFT_LONG} ? (20, 50) : (5, 20);
foreach my $round (1 .. ($ENV{RAFT_LONG} ? 2 : 1))
{
	foreach my $victim ('w', $leader, other($leader))
	{
		ok($load->wait_progress($some), 'clients propose in a group with a witness');
		ok($cluster->kill9($victim),    "$victim is killed");
		ok($load->wait_progress($some),
			'commands continue after one node of a group with a witness is killed');
		$cluster->start_again($victim);
		ok($leader = $cluster->wait_leader,
			'the group has a leader after a lost node has returned');
	}
}

# --- the last entries are on the leader and the witness alone ---

foreach my $round (1 .. ($ENV{RAFT_LONG} ? 3 : 1))
{
	my $behind = other($leader);

	ok($cluster->kill9($behind),    "$behind is away");
	ok($load->wait_progress($many), 'commands continue while a data node is away');
	ok($cluster->kill9($leader),
		"$leader, which alone of the data nodes has the last entries, is killed");
	$cluster->start_again($behind);
	ok($load->wait_progress($some),
		'a data node gets the entries that it does not have from the witness, and takes commands');
	is(($cluster->state($behind)->{role} // ''),
		'leader', 'the data node that was behind leads, and not the witness');
	$cluster->start_again($leader);
	ok($leader = $cluster->wait_leader, 'the group has a leader when both data nodes are back');
}
my $history = $load->stop;
ok($cluster->wait_same_state, 'both nodes hold the same');
RaftLoad::check($cluster, $history);

# --- the witness is away ---

ok($cluster->kill9('w'), 'the witness is away');
$cluster->define(
	q{
	CREATE OR REPLACE FUNCTION apply_command(index bigint, command bytea) RETURNS void
		LANGUAGE plpgsql AS $$ BEGIN
		IF command = 'poison' THEN RAISE internal_error; END IF;
		INSERT INTO public.commands VALUES (index, command); END $$});
my $poison = $cluster->value($leader, q{SELECT index FROM raft_propose_async('poison'::text)});
$cluster->eventually(
	'a command that always fails stops the appliers of both data nodes',
	sub {
		!grep {
			($cluster->value($_, 'SELECT apply_error_index FROM pg_stat_raft') // 0) != $poison
		} 'a', 'b';
	});
ok($cluster->value($leader, "SELECT raft_skip($poison)"),
	'a command is skipped without asking the witness, which executes nothing');

# --- while entries are dropped that it does not have ---

my $client = $cluster->client($leader);
foreach (1 .. ($ENV{RAFT_LONG} ? 80 : 30))
{
	$client->query("SELECT raft_propose(convert_to(repeat('0123456789', 20000), 'UTF8'))");
}
$cluster->start_again('w');
my $first = $cluster->value($leader, 'SELECT first_index FROM pg_stat_raft');
cmp_ok(
	$first, '>',
	$cluster->value($leader, 'SELECT min(index) FROM commands'),
	'the logs of the data nodes wrap while the witness is away');
$cluster->eventually(
	'a witness that was away follows again',
	sub {
		($cluster->state('w')->{last_index} // 0) == ($cluster->state($leader)->{last_index} // -1);
	});
ok($cluster->kill9(other($leader)),       'a data node is killed after the witness has returned');
ok($cluster->propose($leader, 'without'), 'commands continue with one data node and the witness');
$cluster->start_again(other($leader));
ok($leader = $cluster->wait_leader, 'the group has a leader after that data node has returned');

$cluster->node('w')->append_conf('postgresql.conf', q{raft_pg.max_log_size = '2MB'});
$cluster->node('w')->reload;
$cluster->becomes('w', q{SELECT pg_relation_size('raft.log') / 1024 / 1024},
	2, 'a witness truncates its log, too');

# --- another witness takes its place ---

$cluster->node('x')->start;
$cluster->node('x')->safe_psql('postgres', 'CREATE EXTENSION raft_pg');
$cluster->execute('x', $cluster->join_statement('x', $leader, 'witness'));
$cluster->becomes($leader, q{SELECT kind FROM raft.members WHERE node = 'x' AND change IS NULL},
	'witness', 'a second witness joins');
is(error_of($leader, q{SELECT raft_remove_node('w')})->{M}, undef, 'a witness can be removed');
ok($cluster->wait_state('w', state => 'removed'), 'a witness that is removed stops');
ok($cluster->kill9(other($leader)),               'a node is lost');
ok($cluster->propose($leader, 'last'),            'commands continue with the new witness');
$cluster->on_leader("SELECT raft_alter_node('" . other($leader) . "', kind => 'learner')", $leader);
is(error_of($leader, "SELECT raft_remove_node('$leader')")->{C},
	'55000', 'a group in which only a witness votes is refused');

# raft_leave() would give an applier four election timeouts.
$cluster->node('x')->append_conf('postgresql.conf', q{raft_pg.election_timeout = '1min'});
$cluster->node('x')->reload;
$cluster->becomes('x', 'SHOW raft_pg.election_timeout', '1min', 'a witness takes a new timeout');
is($cluster->node('x')->psql('postgres', q{SET statement_timeout = '1min'; SELECT raft_leave()}),
	0, 'a witness leaves without waiting to apply anything');

done_testing();
