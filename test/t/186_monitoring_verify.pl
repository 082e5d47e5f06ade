# raft_verify() compares the replicated tables of all members at one position in the log, while
# clients propose.  It shows which table differs on which node, and raft_repair() there makes them
# equal again.  The long form asks each member, and more often.

use strict;
use warnings;

use RaftDatabases;
use RaftExtra;
use RaftLoad;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(database => 'postgres');
my $leader  = $cluster->start;
my ($changed, $third) = $cluster->others($leader);
my $stop   = RaftInjection->new($cluster, $third);
my $client = $cluster->client($leader);

$cluster->set_apply;

# Returns the rows that match, as "table node equal error"; on the leader unless another node is
# given.
sub verify
{
	my ($where, $name) = @_;
	my $result =
	  $cluster->client($name // $cluster->wait_leader($leader, $changed))
	  ->query(
		"SELECT concat_ws(' ', table_name, node, equal, error) FROM raft_verify('60s') WHERE $where"
	  );

	diag("$result->{error}{C} $result->{error}{M}") if $result->{error};
	return join "\n", map { $_->[0] } @{ $result->{rows} // [] };
}

ok( $cluster->define(
		q{CREATE TABLE prices (item text PRIMARY KEY, price numeric);
		INSERT INTO prices VALUES ('apples', 1.20), ('pears', 2)}),
	'there is another table');

my $load = RaftLoad->start($cluster);
ok($load->wait_progress(20), 'clients propose while the nodes are compared');

# Holds the session of one member until that member could have applied later entries, and returns
# whether all members are equal nevertheless.
sub equal_with_late_snapshot
{
	$stop->set('paused', 'wait');
	$client->send_query('SELECT bool_and(equal IS true) FROM raft_verify()');
	$stop->wait_reached('paused');
	$load->wait_progress(20);
	my $later = $cluster->state($leader)->{last_index};
	$cluster->wait_until('later entries',
		sub { ($cluster->state($third)->{commit_index} // 0) >= $later });
	$stop->clear('paused');
	return ($client->answer->{rows}[0][0] // '') eq 't';
}

# The pause has a time limit, which a busy machine can exceed.
ok( equal_with_late_snapshot() || equal_with_late_snapshot(),
	'the applier waits for a session that is late');
is( verify('table_name IS NOT NULL'),
	join(
		"\n",
		map {
			my $table = $_;
			map { "public.$table $_ t" } $leader, sort $changed, $third
		} qw(commands prices writes)),
	'all members have the same at one position') foreach 1 .. ($ENV{RAFT_LONG} ? 10 : 2);
my $all = verify('true');
is(verify('true', $_), $all, "raft_verify() on $_ gives the same answer as on the leader")
  foreach $changed, $ENV{RAFT_LONG} ? $third : ();
is($client->value('SELECT bool_and(equal IS true) FROM raft_verify(indexes => true)'),
	't', 'indexes are found intact while clients write');

# --- by hand ---

$cluster->locally($changed, q{UPDATE prices SET price = 1.21 WHERE item = 'apples'});
is( verify('NOT equal', $_),
	"public.prices $changed f",
	"a row that was changed by hand is found by $_"
) foreach $changed, $ENV{RAFT_LONG} ? ($leader, $third) : ();
$cluster->locally($changed,
	q{DELETE FROM commands WHERE index = (SELECT min(index) FROM commands)});
is( verify('NOT equal'),
	"public.commands $changed f\npublic.prices $changed f",
	'raft_verify() finds a row that was deleted by hand');

my $last_verify = q{SELECT max(index) FROM raft.log WHERE kind = 'verify'};

# Sends raft_verify() to the leader, and returns the session once the leader has applied the entry.
sub begin_verify
{
	my $session = $cluster->client($leader);
	my $before  = $cluster->value($leader, $last_verify);
	my $index;

	$session->send_query(
		q{SELECT string_agg(concat_ws(' ', node, error), ',') FROM raft_verify('60s') WHERE equal IS NOT true}
	);
	$cluster->wait_until('its entry',
		sub { ($index = $cluster->value($leader, $last_verify)) > $before });
	$cluster->wait_applied($index, $leader);
	return $session;
}

# The applier notices the installed snapshot only after both calls have asked it for a pause.
my $applier = RaftInjection->new($cluster, $changed);
$applier->set('applier_iteration', 'wait');
$applier->wait_reached('applier_iteration');
my $earlier = begin_verify();
$cluster->locally($changed, 'SELECT raft_repair()');
my $later = begin_verify();
$applier->clear('applier_iteration');
is_deeply(
	$later->answer->{rows},
	[ [undef] ],
	'one call repairs the node, which can be compared at once');
is( $earlier->answer->{rows}[0][0],
	"$changed could not read the state of this node at the requested entry",
	'a comparison whose entry the snapshot has passed says so');

$cluster->locally($leader, 'DELETE FROM prices');
is( verify('NOT equal'),
	"public.prices $leader f",
	'what most nodes have is right, not what the leader has');
$cluster->locally($leader, 'SELECT raft_repair()');
$cluster->make_leader($leader);

end_unless_extra();

# --- a table of a role that wants to be superuser ---

$cluster->node($leader)->safe_psql(
	'postgres', q{
	CREATE ROLE mallory;
	GRANT ALL ON SCHEMA public TO mallory;
	ALTER TABLE prices OWNER TO mallory;
	SET SESSION AUTHORIZATION mallory;
	CREATE FUNCTION take_over() RETURNS int LANGUAGE plpgsql AS $$ BEGIN
		IF (SELECT rolsuper FROM pg_roles WHERE rolname = current_user)
			THEN ALTER ROLE mallory SUPERUSER; END IF;
		RETURN 0; END $$;
	CREATE FUNCTION harmless(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
		AS 'BEGIN RETURN public.take_over(); END';
	CREATE INDEX ON prices ((length(item) + harmless(1)))});
is(verify('equal IS NOT true'), '', 'a table with an index of its owner is compared');
is($cluster->value($leader, q{SELECT rolsuper FROM pg_roles WHERE rolname = 'mallory'}),
	'f', "raft_verify() executes no function of a table's owner as superuser");
$cluster->define('DROP FUNCTION harmless CASCADE');

# --- a session that does not take its snapshot ---

$client = $cluster->client($leader);
$stop->set('paused', 'wait');
$client->send_query('SELECT node, error FROM raft_verify() WHERE equal IS NOT true');
ok($stop->wait_reached('paused'), 'a session is stopped when the applier has paused for it');
my $last = $cluster->state($leader)->{last_index};
ok( $load->wait_progress(20) && $cluster->wait_applied($last, $third),
	'the applier does not wait for ever for the session of raft_verify()');
$stop->clear('paused');
is( join(' ', @{ $client->answer->{rows}[0] }),
	"$third could not see the state of this node at index "
	  . $cluster->value($leader, $last_verify),
	'raft_verify() does not judge a member that could not see the state at the chosen index');

# --- members that do not answer ---

$cluster->node($third)->stop;
like(
	verify('equal IS NOT true'),
	qr/^$third .*(connect|refused|No such file)/,
	'a member that is away is shown, with the reason');
is( verify('equal AND table_name IS NOT NULL'),
	join(
		"\n",
		map {
			my $table = $_;
			map { "public.$table $_ t" } $leader, $changed
		} qw(commands prices writes)),
	'raft_verify() compares the other members while one is away');
$cluster->locally($changed, q{INSERT INTO prices VALUES ('nuts', 3)});
is( verify('NOT equal', $_),
	"public.prices $changed f",
	"raft_verify() on $_ takes the leader's rows as right if only two members answer"
) foreach $leader, $changed;
$cluster->locally($changed, q{DELETE FROM prices WHERE item = 'nuts'});

my $opening = RaftInjection->new($cluster, $third);
$opening->set('opening', 'wait');
$cluster->node($third)->start;
$opening->wait_reached('opening');
is( verify('equal IS NOT true'),
	"$third Raft is still starting on this node",
	'a member that has not opened its log is not taken for one of another group');
$opening->clear('opening');

my $history = $load->stop;
ok($cluster->wait_same_state, 'the members hold the same');
is(verify('equal IS NOT true'),
	'', 'raft_verify() finds a member equal that has passed its entries without a pause');
RaftLoad::check($cluster, $history);

done_testing();
