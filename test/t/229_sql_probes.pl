# Wherever raft_pg reaches a function of an ordinary role, it runs as that role, cannot become
# anybody else, and leaves nothing behind.  lib/probes.sql has the places and the attempts.

use strict;
use warnings;

use FindBin;
use List::Util qw(uniq);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftDefinitions;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	spares   => ['c'],
	settings => { 'autovacuum' => 'off', 'fsync' => 'off', 'raft_pg.election_timeout' => '2s' });
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);
my %read;

sub sql
{
	my ($name, $sql, @options) = @_;
	return $cluster->node($name)
	  ->safe_psql('postgres', "SET search_path = app, public; $sql", extra_params => \@options);
}

sub by_alice { return sql($leader, $_[0], '-U', 'alice') }

# Judges what the probes have logged on a node since the last call.  They must have run in these
# places.
sub judge
{
	my ($name, $what, @places) = @_;

	$cluster->wait_same_state or BAIL_OUT("$what: a node cannot apply it");
	$cluster->wait_until(
		'the builder',
		sub { $cluster->value($name, 'SELECT count(*) FROM raft.indexes WHERE is_unbuilt') eq '0' }
	);
	my $log = slurp_file($cluster->node($name)->logfile, $read{$name} //= 0);
	$read{$name} += length $log;
	my @lines = uniq sort $log =~ /LOG:  probe (\[.*)/g;
	is(join("\n", grep { !/ runs as alice\b/ } @lines), '', "$what: alice gains nothing");
	is(join(', ', grep { index($log, "probe [$_]") < 0 } @places), '', "$what: her probes have run")
	  if @places;
	return;
}

$cluster->node('c')->start;
sql($leader, 'CREATE ROLE alice LOGIN; CREATE ROLE bob');

# A superuser's function looks for what others have left in its session.
sql($leader, <<'END');
CREATE SCHEMA app;
GRANT ALL ON SCHEMA app TO alice, bob;
CREATE FUNCTION observe(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
	IF current_setting('work' || '_mem') = '4321kB' OR to_regtype('left_behind') IS NOT NULL THEN
		RAISE LOG 'probe [observer] finds a setting or a temporary object';
	END IF;
	IF $1 = 2 AND EXISTS (SELECT FROM pg_cursors WHERE name <> '') THEN
		RAISE LOG 'probe [observer] finds a cursor';
	END IF;
	RETURN $1; END $$;
CREATE TABLE watched (id int PRIMARY KEY);
CREATE INDEX ON watched (observe(id));
GRANT ALL ON watched TO alice;
INSERT INTO watched VALUES (1);
END

my $probes = slurp_file("$FindBin::RealBin/lib/probes.sql");
my @stored =
  ('index', 'index constant', 'index predicate', 'exclusion', 'operator', 'partitioned index');

by_alice($probes);
judge($leader, 'on the leader', $probes =~ /(?:probe|fire)\('([\w ]+)'/g);
by_alice(
	'BEGIN; REFRESH MATERIALIZED VIEW m; INSERT INTO watched VALUES (2); INSERT INTO t VALUES (4); COMMIT;
	DELETE FROM watched WHERE id = 2');
judge($follower, 'on a follower', @stored, 'index of a materialized view');
is( join(', ',
		slurp_file($cluster->node($follower)->logfile) =~
		  /probe \[(conversion|new column|new check|new domain check|\w+ bound)\]/g),
	'',
	'a follower validates and computes nothing for DDL');

# In one plain server none of these calls a function of hers as the superuser.
sql($leader, $_)
  foreach 'ALTER TABLE t ADD at timestamptz DEFAULT now()', 'TRUNCATE p11',
  'CREATE TABLE backup AS TABLE typed',
  'CREATE TABLE bobs (LIKE typed); ALTER TABLE bobs OWNER TO bob',
  'INSERT INTO bobs TABLE typed', 'GRANT SELECT ON p, t TO bob', 'SELECT raft_verify()';
judge($leader,   "a superuser's COMMIT and raft_verify()");
judge($follower, 'her types in the tables of others');

# A snapshot evaluates nothing for the index of an empty table.
by_alice('INSERT INTO p VALUES (1)');
judge($_, "a new row on $_") foreach $leader, $follower;

RaftDefinitions::compare($cluster, $leader, 'after replay');

sql($follower, 'SELECT raft_repair()');
judge($follower, 'in a repair', @stored);
sql('c',
	sprintf(q{CREATE EXTENSION raft_pg; SELECT raft_join('c', '%s')}, $cluster->conninfo($leader)));
$cluster->set_names(qw(a b c));
judge('c', 'in a join', @stored);
unlike(
	slurp_file($cluster->node('c')->logfile),
	qr/probe \[((sub)?partition key|SQL function|definer)\]/,
	'a snapshot evaluates no partition key');
judge($leader, 'on the source of snapshots');

by_alice(
	q{CREATE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql AS $$SELECT app.escape('apply function')$$;
	CREATE FUNCTION notifier(boolean, bigint) RETURNS void LANGUAGE sql AS $$SELECT app.escape('notifier')$$}
);
sql($leader, q{SELECT raft_set_apply('app.apply(bigint, bytea)'); SELECT raft_propose('x'::text)});
judge($_, 'as the apply function', 'apply function') foreach $leader, $follower;

sql($leader, q{ALTER DATABASE postgres SET raft_pg.on_leader_change = 'app.notifier'});
$cluster->catch_up;
sql($leader, "SELECT raft_transfer_leadership('$follower')");
$cluster->node($follower)->wait_for_log(qr/probe \[notifier\]/);
$cluster->wait_until(
	'the notifier to end',
	sub {
		!$cluster->value($follower,
			q{SELECT count(*) FROM pg_stat_activity WHERE query = 'app.notifier' AND state = 'active'}
		);
	});
judge($follower, 'as raft_pg.on_leader_change', 'notifier');

sql($follower, 'INSERT INTO target VALUES (1)');
RaftDefinitions::compare($cluster, $follower, 'after a change of the leader');

done_testing();
