# Commands write the tables that raft_add_table() has named, on every node alike.  A node that
# lacks such a table waits for it, rather than let commands fail there and nowhere else.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use RaftLoad;
use Test::More;

# Only in a group for commands only can nodes have different tables by right.
my $cluster = RaftCluster->new(commands_only => 1, spares => ['d']);
my $leader  = $cluster->start;
my ($without, $third) = $cluster->others($leader);
my $create = 'CREATE TABLE audit (index bigint)';

$cluster->node($_)->safe_psql(
	'postgres', q{
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO public.commands VALUES ($1, $2);
		IF $2 LIKE 'audited%' THEN
			INSERT INTO public.audit VALUES ($1);
		END IF;
	END $$}) foreach $cluster->names;
$cluster->node($_)->safe_psql('postgres', $create) foreach $leader, $third;

# --- not named ---

sub async
{
	my ($command) = @_;
	return $cluster->value($leader, "SELECT index FROM raft_propose_async('$command'::text)");
}

async($_ % 5 ? "command $_" : "audited $_") foreach 1 .. 100;
ok($cluster->propose($leader, 'the last of them'),
	'commands write a table that is named, some of them another one');
ok($cluster->wait_same_state, 'every node takes the same of them for failed');
my %failures = map {
	$cluster->value(
		$_,
		q{SELECT concat_ws(' ', count(*), min(sqlstate), max(sqlstate), count(DISTINCT message),
		min(message)) FROM raft.failures}
	) => 1
} $leader, $third;
is( join(' | ', keys %failures),
	'20 55R01 55R01 1 a command cannot write table "public.audit", which raft_add_table() has not named',
	'for this reason');
is($cluster->value($without, 'SELECT count(*) FROM raft.failures'),
	20, 'and a node without it has as many failures');

# --- named, and missing on one node ---

ok(my $named = $cluster->value($leader, q{SELECT raft_add_table('audit')}), 'the table is named');
my $behind = async('audited behind it');
ok($cluster->wait_applied($behind, $leader, $third), 'commands write it');
ok( $cluster->wait_until(
		'the node to wait',
		sub {
			($cluster->value($without, 'SELECT apply_error_index FROM pg_stat_raft') // 0) ==
			  $named;
		}),
	'a node without the table waits there');
is( $cluster->value($without, 'SELECT apply_error FROM pg_stat_raft'),
	'table "public.audit", which commands will write, does not exist on this node',
	'and says for what');
$cluster->node($without)->safe_psql('postgres', $create);
ok($cluster->wait_same_state, 'once it is there, the node continues');
is($cluster->value($without, 'SELECT index FROM audit'), $behind, 'and holds what the others hold');

# --- named, and not permanent on one node, where a crash would empty it ---

$cluster->node($_)->safe_psql('postgres', 'CREATE TABLE kept (i int) PARTITION BY LIST (i)')
  foreach $cluster->names;
$cluster->node($_)->safe_psql('postgres', 'CREATE TABLE kept_1 PARTITION OF kept DEFAULT')
  foreach $leader, $third;
$cluster->node($without)
  ->safe_psql('postgres', 'CREATE UNLOGGED TABLE kept_1 PARTITION OF kept DEFAULT');
ok($cluster->value($leader, q{SELECT raft_add_table('kept')}), 'another table is named');
ok( $cluster->wait_until(
		'the node to wait',
		sub {
			($cluster->value($without, 'SELECT apply_error FROM pg_stat_raft') // '') eq
			  '"kept_1" is not a permanent table';
		}),
	'a node that has an unlogged partition waits');
$cluster->node($without)->safe_psql('postgres', 'ALTER TABLE kept_1 SET LOGGED');
ok($cluster->wait_same_state, 'once it is logged, the node continues');

# --- such a group also takes new members, and survives its leader ---

my $load = RaftLoad->start($cluster, clients => 2, names => [qw(a b c d)]);
$cluster->start_spares('d');
$cluster->node('d')->safe_psql('postgres', "$create; CREATE TABLE kept (i int) PARTITION BY LIST (i);
	CREATE TABLE kept_1 PARTITION OF kept DEFAULT");
ok($cluster->on_leader("SELECT raft_add_node('d', '" . $cluster->conninfo('d') . "')"),
	'a node joins a group for commands only');
$cluster->set_names(qw(a b c d));
is($cluster->value('d', 'SELECT commands_only FROM raft.node'), 't', 'and is of that kind, too');
$leader = $cluster->wait_leader;
$cluster->crash($leader);
ok($load->wait_progress(20), 'commands continue when the leader is killed');
$cluster->start_again($leader);
my $history = $load->stop;
ok($cluster->wait_same_state, 'all four hold the same');
RaftLoad::check($cluster, $history);

done_testing();
