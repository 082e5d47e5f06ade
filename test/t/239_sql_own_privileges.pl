# Privileges on raft_pg's own objects: no role gets more than was granted to it on purpose, and no
# REVOKE takes away what writers and members need.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(settings => { 'raft_pg.election_timeout' => '1s' });

$cluster->start_servers;
$cluster->node($_)
  ->safe_psql('postgres', 'CREATE ROLE member LOGIN REPLICATION BYPASSRLS IN ROLE pg_read_all_data')
  foreach $cluster->names;
$cluster->node('a')->safe_psql(
	'postgres', q{
	CREATE ROLE report LOGIN;
	CREATE ROLE analyst LOGIN BYPASSRLS IN ROLE pg_read_all_data;
	CREATE TABLE ledger AS SELECT 1 AS id;
	GRANT INSERT, TRUNCATE ON ledger TO report;
	ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO report;
	ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO report WITH GRANT OPTION;
	ALTER DEFAULT PRIVILEGES GRANT ALL ON SCHEMAS TO report, PUBLIC;
	ALTER DEFAULT PRIVILEGES IN SCHEMA pg_catalog GRANT SELECT ON TABLES TO report, PUBLIC});
$cluster->create_state;
my $members = $cluster->members =~ s/user=\S+/user=member/gr;
$cluster->node($_)->safe_psql('postgres', 'SELECT ' . $cluster->start_call($_, $members))
  foreach $cluster->names;
$cluster->catch_up;
my $leader = $cluster->wait_leader;

# Returns the SQLSTATE of a statement of this role, or "ok".
sub outcome
{
	my ($role, $sql) = @_;
	my $result = $cluster->client($leader, user => $role)->query($sql);

	return $result->{lost} ? 'lost' : $result->{error} ? $result->{error}{C} : 'ok';
}

# The grantees and privileges of all objects of the extension, except those of the owner.
my $privileges = q{
	SELECT o.name, a.grantee::regrole::text, a.privilege_type
	FROM (SELECT tableoid, oid, nspname, nspowner, nspacl FROM pg_namespace
	      UNION ALL SELECT tableoid, oid, relname, relowner, relacl FROM pg_class
	      UNION ALL SELECT tableoid, oid, proname, proowner, proacl FROM pg_proc
	     ) o(classid, objid, name, owner, acl)
		JOIN pg_depend d USING (classid, objid) JOIN pg_extension e ON e.oid = d.refobjid,
		aclexplode(o.acl) a
	WHERE e.extname = 'raft_pg' AND a.grantee <> o.owner ORDER BY 1, 2, 3};
my $initial = $cluster->node('b')->safe_psql('postgres', $privileges);

is($cluster->node('a')->safe_psql('postgres', $privileges),
	$initial, 'default privileges that are older than the extension grant nothing of it');
unlike($initial, qr/\|report\|/,
	"a snapshot brings no grants on the extension's objects from default privileges");

# --- the functions that PUBLIC may execute ---

my $note = q{raft.note_write('ledger'::regclass, NULL, NULL)};
is(outcome('report', "SELECT $note"), '42501', 'a query cannot note a write');
is( outcome(
		'report', qq{CREATE TEMP TABLE own (id int);
		CREATE TRIGGER forged BEFORE UPDATE ON own FOR EACH ROW WHEN ($note)
			EXECUTE FUNCTION suppress_redundant_updates_trigger();
		INSERT INTO own VALUES (1); UPDATE own SET id = 2}),
	'42501',
	"the condition of a user's trigger cannot note a write");

my $client = $cluster->client($leader, user => 'report');
my ($function, $table) =
  @{ $client->query(q{SELECT 'raft.note_write'::regproc::oid, 'ledger'::regclass::oid})->{rows}[0]
  };
$client->send_message('F', pack('N n n N/a N N n', $function, 0, 3, $table, -1, -1, 0));
is($client->answer->{error}{C}, '42501', 'a call by the fast-path protocol cannot note a write');

is( $cluster->value(
		$leader, q{SELECT count(*) FROM pg_proc WHERE pronamespace = 'raft'::regnamespace
			AND 'internal'::regtype = ANY (proargtypes) AND has_function_privilege('public', oid, 'EXECUTE')}
	),
	0,
	'no function that PUBLIC may execute takes an argument of type internal');

# --- secrets ---

# Whether each table and view can hold secrets: users' rows, messages that quote some, the ids of
# logs, or lines of configuration files.
# A view calls a function, for which pg_read_all_data is not enough.
my %has_data = (
	(map { $_ => 1 } qw(log in_doubt failures requests indexes maintenance)),
	(map { $_ => 1 } qw(node peers configuration installed settings cross_group_changes)),
	(map { $_ => 1 } qw(pg_stat_raft pg_stat_raft_cluster pg_stat_raft_history raft_cluster)),
	(map { $_ => 1 } qw(pg_stat_raft_processes pg_stat_progress_raft_snapshot)),
	map { $_ => 0 }
	  qw(applied committed_xids confirmations databases deferred_unlinks defined
	  failover_slots leaders members origins roles skips tables
	  pg_stat_raft_replication pg_stat_raft_sessions raft_history));
my $relations = $cluster->client($leader)->query(
	q{SELECT relname, c.oid::regclass, nullif(reltoastrelid, 0)::regclass, relkind FROM pg_class c
	JOIN pg_depend ON (classid, objid, deptype) = (c.tableoid, c.oid, 'e')
	WHERE relkind IN ('r', 'v', 'm', 'p') ORDER BY relname COLLATE "C"})->{rows};

is( join(' ', map { $_->[0] } @$relations),
	join(' ', sort keys %has_data),
	q{it is known of each table and view whether it can hold secrets});
foreach (@$relations)
{
	my ($name, $relation, $toast, $kind) = @$_;
	my @places = ($relation, $has_data{$name} && $toast ? $toast : ());

	is(outcome('report', "TABLE $relation"), '42501', "an ordinary role cannot read $name");
	is( join(' ', map { outcome('analyst', "TABLE $_") } @places),
		join(' ', ($has_data{$name} || $kind eq 'v' ? '42501' : 'ok') x @places),
		"pg_read_all_data is enough for $name only if it has no secrets");
}
is( $cluster->value(
		$leader, q{SELECT string_agg(attrelid::regclass || '.' || attname, ' ') FROM pg_attribute
		WHERE attname IN ('changes', 'message', 'error', 'settings') AND attstattarget IS DISTINCT FROM 0
		  AND attrelid IN (SELECT oid FROM pg_class WHERE relnamespace = 'raft'::regnamespace AND relkind = 'r')}
	) // '',
	'',
	"pg_stats has no statistics of raft_pg's columns with users' data");
is(outcome('analyst', $_), '42501', "pg_read_all_data does not allow $_")
  foreach 'TABLE raft.log', 'COPY raft.log TO STDOUT',
  'CREATE TEMP VIEW entries AS TABLE raft.log; TABLE entries';
is(outcome('member', 'TABLE raft.log'), 'ok', "the members' role can read raft.log");
$cluster->on_leader('GRANT SELECT ON raft.log TO analyst');
is(outcome('analyst', 'TABLE raft.log'), 'ok', 'a role with a grant on raft.log can read it');
$cluster->on_leader('REVOKE SELECT ON raft.log FROM analyst');

# --- a script that hardens the database ---

$cluster->on_leader('GRANT EXECUTE ON FUNCTION raft.admit TO PUBLIC');
$cluster->on_leader(
	q{REVOKE ALL ON ALL FUNCTIONS IN SCHEMA raft FROM PUBLIC;
	REVOKE EXECUTE ON PROCEDURE raft.stream FROM PUBLIC;
	REVOKE ALL ON SCHEMA public, raft FROM PUBLIC;
	GRANT USAGE ON SCHEMA public TO report});
$cluster->catch_up;
is($cluster->node($_)->safe_psql('postgres', $privileges),
	$initial, "on $_, REVOKE takes from PUBLIC only what an administrator has granted")
  foreach $cluster->names;

# Without pg_read_all_data, the members' role could use schema pg_catalog only as a part of PUBLIC.
$cluster->on_leader(
	q{REVOKE ALL ON SCHEMA pg_catalog FROM PUBLIC;
	REVOKE pg_read_all_data FROM member;
	REVOKE ALL ON FUNCTION date_part(text, interval) FROM PUBLIC;
	REVOKE ALL ON FUNCTION date_part(text, interval) FROM member});
$cluster->catch_up;
is($cluster->value($leader, q{SELECT count(*) FROM raft_cluster WHERE state = 'unknown'}),
	0, "the members' role keeps PostgreSQL's own schema and functions");
$cluster->on_leader('GRANT pg_read_all_data TO member');
$cluster->catch_up;

$cluster->node($_)->stop foreach $cluster->names;
$cluster->start_again($cluster->names);
$cluster->catch_up;
$leader = $cluster->wait_leader;
is(outcome('report', 'TRUNCATE ledger; INSERT INTO ledger VALUES (2)'),
	'ok', 'the members connect again, and an ordinary role can write');
is($cluster->differences($leader), '', 'all nodes have the same rows');

done_testing();
