# Roles, and the owner, privileges and settings of the database, are the same on all nodes.  What a
# single server has of its own never stops it, and never locks the members out.
#
# Not the README's set-up, because it changes the role as which the members connect, and joins a
# server that has roles of its own.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	spares   => ['d'],
	settings => { fsync => 'off' });
my $me    = getpwuid($<);
my $local = 'SET raft_pg.local_writes = on;';

# The database of the group has another name on the server that joins.
sub database_of { return $_[0] eq 'd' ? 'renamed' : 'postgres'; }

sub run
{
	my ($name, $sql, %options) = @_;
	my $client =
	  $cluster->client($name, dbname => database_of($name), options => '-c role=none', %options)
	  or die "$name: $RaftClient::error";
	my $result = $client->query($sql);

	$client->close;
	return $result;
}

sub text_of
{
	my ($result) = @_;

	return join "\n", map {
		join '|',
		  map { $_ // '' }
		  @$_
	} @{ $result->{rows} };
}

sub sql
{
	my $result = run(@_);

	die "$_[1]: $result->{error}{M}" if $result->{error};
	return text_of($result);
}

sub error_of
{
	my $error = run(@_)->{error};

	return $error ? join(' ', map { $error->{$_} // () } qw(C M D H)) : 'no error';
}

# Like sql(), for a query whose result is the same in any session.  The session stays open.  Returns
# undef if the query fails.
my %observers;

sub observe
{
	my ($name, $sql) = @_;

	delete $observers{$name} if $observers{$name} && $observers{$name}->is_answered;
	$observers{$name} //=
	  $cluster->client($name, dbname => database_of($name), options => '-c role=none')
	  // die "$name: $RaftClient::error";
	my $result = $observers{$name}->query($sql);

	return text_of($result)            if !$result->{error} && !$result->{lost};
	note("$name: $result->{error}{M}") if $result->{error};
	delete $observers{$name};
	return undef;
}

sub catch_up
{
	$cluster->wait_until(
		'the nodes to catch up',
		sub {
			!grep { !defined observe($_, 'SELECT raft_barrier()') } $cluster->names;
		}) or BAIL_OUT('a node has stopped');
	return;
}

# All that the catalogs say about the database, and about the roles whose names begin with "r ".
my $state = q{
	WITH r AS (SELECT * FROM pg_authid WHERE rolname LIKE 'r %'),
		d AS (SELECT * FROM pg_database WHERE datname = current_database())
	SELECT (to_jsonb(r) - 'oid')::text || coalesce(shobj_description(oid, 'pg_authid'), '') FROM r
	UNION ALL SELECT (to_jsonb(m) - '{oid,roleid,member,grantor}'::text[])::text
		|| concat_ws(' ', roleid::regrole, member::regrole, nullif(grantor, 10)::regrole)
		FROM pg_auth_members m WHERE member IN (SELECT oid FROM r)
	UNION ALL SELECT concat_ws(' ', setdatabase <> 0, setrole::regrole, setconfig)
		FROM pg_db_role_setting WHERE setdatabase IN (0, (SELECT oid FROM d))
	UNION ALL SELECT concat_ws(' ', parname, grantee::regrole, privilege_type, is_grantable)
		FROM pg_parameter_acl, aclexplode(paracl) WHERE grantee <> 10
	UNION ALL SELECT concat_ws(' ', datdba::regrole, datconnlimit, datacl,
		shobj_description(oid, 'pg_database')) FROM d
	UNION ALL SELECT concat_ws(' ', classid::regclass, refobjid::regrole, deptype) FROM pg_shdepend
		WHERE refobjid IN (SELECT oid FROM r) AND dbid = 0
			AND (classid <> 'pg_database'::regclass OR objid = (SELECT oid FROM d))
	UNION ALL SELECT concat_ws(' ', relname, relowner::regrole, relacl) FROM pg_class
		WHERE relnamespace = 'public'::regnamespace AND relkind = 'r'
	UNION ALL SELECT concat_ws(' ', oid, lomowner::regrole, lomacl) FROM pg_largeobject_metadata
	UNION ALL SELECT concat_ws(' ', classid::regclass, objid, objsubid, refobjid::regrole, deptype)
		FROM pg_shdepend WHERE refobjid IN (SELECT oid FROM r) AND dbid = (SELECT oid FROM d)
	UNION ALL SELECT label FROM pg_shseclabel WHERE objoid IN (SELECT oid FROM r)
	ORDER BY 1};
my $digests = 'SELECT * FROM raft.role_digests()';
my $leader;

sub is_same
{
	my ($property) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	catch_up();
	my %of =
	  map { $_ => observe($_, "$state; $digests") // die "$_ fails" } $cluster->names;
	return is_deeply(\%of, { map { $_ => $of{$leader} } keys %of }, $property);
}

sub replicates
{
	my ($sql, $property, %options) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	sql($leader, $sql, %options);
	return is_same($property);
}

# A group forms quickly with a short timeout, and keeps its leader with a long one.
sub set_election_timeout
{
	my ($timeout) = @_;

	foreach my $node (map { $cluster->node($_) } $cluster->names)
	{
		$node->append_conf('postgresql.conf', "raft_pg.election_timeout = $timeout");
		$node->reload;
	}
	return;
}

sub server_log { return slurp_file($cluster->node($_[0])->logfile); }

# --- the members connect as an ordinary role, with a password ---

$ENV{PGPASSFILE} = PostgreSQL::Test::Utils::tempdir() . '/pgpass';

sub set_passwords
{
	open my $file, '>', $ENV{PGPASSFILE} or die $!;
	chmod 0600, $file;
	print {$file} map { "*:$_\n" } @_;
	return close $file;
}

sub conninfo
{
	my $database = database_of($_[0]);

	return $cluster->conninfo($_[0]) =~ s/dbname=\S+ user=\S+/dbname=$database user=member/r;
}

set_passwords($cluster->node('d')->port . ':*:member:only d', '*:*:member:first');
foreach my $name (qw(a b c d))
{
	my $node     = $cluster->node($name);
	my $password = $name eq 'd' ? 'only d' : 'first';

	unlink $node->data_dir . '/pg_hba.conf';
	$node->append_conf('pg_hba.conf', "local all member scram-sha-256\nlocal all all trust");
	$node->start;
	sql($name, $_, dbname => 'postgres')
	  foreach 'CREATE DATABASE ' . ($name eq 'd' ? 'renamed' : 'other') . ' STRATEGY file_copy',
	  "CREATE ROLE member LOGIN REPLICATION BYPASSRLS PASSWORD '$password'
		IN ROLE pg_read_all_data";
	sql($name, 'CREATE EXTENSION raft_pg');
}
sql('a', q{CREATE ROLE "r early" LOGIN PASSWORD 'early'});
sql('c', 'CREATE ROLE only_c');
my $members = '{' . join(',', map { qq{"$_": "} . conninfo($_) . '"' } qw(a b c)) . '}';
sql($_, 'SELECT ' . $cluster->start_call($_, $members)) foreach qw(a b c);
$cluster->wait_leader or BAIL_OUT('no leader');
set_election_timeout(10_000);
$leader = $cluster->wait_leader;
my ($follower) = $cluster->others($leader);

is_same('a new group begins with the roles of its source');
is(sql('c', q{SELECT to_regrole('only_c')}),
	'only_c', 'the other initial members of a group keep their own roles');

# --- statements ---

replicates(
	q{CREATE USER "r app" PASSWORD 'clear text' VALID UNTIL '2040-01-01' CONNECTION LIMIT 7;
	  CREATE GROUP "r owners" NOINHERIT CREATEDB ADMIN "r app";
	  CREATE ROLE "r ""boss"" é" LOGIN CREATEROLE IN ROLE pg_monitor;
	  COMMENT ON ROLE "r app" IS 'the application'},
	'roles have the same attributes, verifiers, memberships and comments');
replicates(
	q{SET work_mem = '7MB'; ALTER ROLE "r app" SET work_mem FROM CURRENT;
	  ALTER ROLE "r app" SET search_path = public, "a,b"; ALTER ROLE ALL SET my.option = 'x=y';
	  ALTER ROLE "r app" IN DATABASE postgres SET timezone = 'Asia/Tokyo';
	  ALTER ROLE "r owners" IN DATABASE postgres SET jit = off;
	  GRANT SET ON PARAMETER track_functions, my.own TO "r app" WITH GRANT OPTION;
	  GRANT ALTER SYSTEM ON PARAMETER track_functions TO PUBLIC},
	'roles have the same settings and privileges on parameters on all nodes');
replicates(
	q{ALTER ROLE CURRENT_USER PASSWORD 'more clear text';
	  GRANT "r owners" TO "r early" WITH ADMIN OPTION; GRANT SET ON PARAMETER my.own TO "r early"},
	'an ordinary role changes its password, and is the grantor',
	user => 'r app');
replicates(
	q{REVOKE ADMIN OPTION FOR "r owners" FROM "r app" CASCADE; ALTER ROLE "r app" RESET work_mem;
	  REVOKE SET ON PARAMETER my.own FROM "r app" CASCADE; COMMENT ON ROLE "r app" IS NULL},
	'what is revoked or reset is so everywhere, also by CASCADE');
replicates(
	q{ALTER DATABASE postgres OWNER TO "r owners"; ALTER DATABASE postgres CONNECTION LIMIT 40;
	  ALTER DATABASE postgres SET datestyle = german; COMMENT ON DATABASE postgres IS 'ours';
	  GRANT CREATE ON DATABASE postgres TO "r early" WITH GRANT OPTION;
	  REVOKE TEMPORARY ON DATABASE postgres FROM PUBLIC},
	'the database has the same owner, limit, settings, comment and privileges');

my $is_labeled = q{SELECT count(*) FROM pg_shseclabel WHERE objoid = 'keyed'::regrole};

sql($leader, 'CREATE ROLE keyed; CREATE TABLE rights AS SELECT 1 AS id');
is(sql($leader, $is_labeled), 0, 'a new role has no label while no column can name it');
sql($leader, $_)
  foreach q{ALTER TABLE rights ADD item aclitem DEFAULT 'keyed=r/keyed'},
  'ALTER TABLE rights ALTER item DROP DEFAULT', 'DROP ROLE keyed', 'CREATE ROLE keyed';
is(sql($leader, $is_labeled), 1, "a new role gets its own key beside a column's fast default");
sql($leader, 'DROP TABLE rights; DROP ROLE keyed');

replicates(
	q{BEGIN; GRANT CREATE ON SCHEMA public TO "r owners"; CREATE ROLE "r one" IN ROLE "r owners";
	  SET ROLE "r one"; CREATE TABLE t (r regrole); INSERT INTO t VALUES ('"r one"'); RESET ROLE;
	  SAVEPOINT s; CREATE ROLE "r undone"; ALTER ROLE "r one" SUPERUSER; ROLLBACK TO s;
	  ALTER ROLE "r one" RENAME TO "r two"; CREATE ROLE "r one"; GRANT SELECT ON t TO "r one";
	  DO $$ BEGIN CREATE ROLE "r caught"; CREATE ROLE "r one";
			EXCEPTION WHEN duplicate_object THEN CREATE ROLE "r three"; END $$;
	  REVOKE "r owners" FROM "r two"; COMMIT},
	'roles and DDL keep their order in a transaction, and a savepoint undoes both');
is(sql($follower, 'SELECT r FROM t'), '"r two"', 'a value of regrole follows the rename');
replicates(
	q{ALTER DATABASE postgres OWNER TO "r two";
	  GRANT CONNECT ON DATABASE postgres TO "r two", "r one";
	  GRANT SET ON PARAMETER my.own TO "r one";
	  ALTER ROLE "r one" IN DATABASE postgres SET jit = on;
	  REASSIGN OWNED BY "r two" TO "r owners"; DROP OWNED BY "r one", "r two";
	  DELETE FROM t; DROP ROLE "r one", "r two"},
	'REASSIGN OWNED and DROP OWNED reach the database, and the roles can be dropped');
is(sql($follower, q{SELECT count(*) FROM pg_roles WHERE rolname ~ '^r (one|two|undone|caught)'}),
	0, 'no dropped or undone role is left');

# The role that owns something at the end has the name of the one that did at the start.
sql($leader, q{CREATE ROLE "r heir"; CREATE ROLE "r old" IN ROLE "r owners"});
foreach
  my $part ('DROP OWNED BY "r old"', 'REASSIGN OWNED BY "r old" TO "r heir"; DROP OWNED BY "r old"')
{
	my $own = q{SET ROLE "r old"; CREATE TABLE owned (n int); SELECT lo_from_bytea(7, 'old');
		SELECT lo_create(8); GRANT SELECT ON LARGE OBJECT 7 TO "r app"; RESET ROLE;
		SELECT lo_create(9); GRANT SELECT ON LARGE OBJECT 9 TO "r old";
		GRANT CREATE ON DATABASE postgres TO "r old";
		GRANT SELECT, UPDATE (r) ON t TO "r old"; CREATE POLICY old ON t TO "r old", "r app"};

	sql($leader, $own);
	replicates(
		qq{$part; DROP ROLE "r old"; CREATE ROLE "r old" IN ROLE "r owners"; SET ROLE "r old";
		  CREATE TABLE again (); SELECT lo_from_bytea(6, 'new'); RESET ROLE; GRANT INSERT ON t TO "r old"},
		"a role is dropped and created again in one transaction, after $part");
	is($cluster->differences($leader),
		'', 'all nodes have the same catalogs and large objects after a role was created again');
	is(sql($follower, q{SELECT rolname FROM pg_roles WHERE rolname ~ 'dropped'}),
		'', 'a role that was created and dropped does not appear on a follower');
	replicates(
		'DROP OWNED BY "r old", "r heir"; DROP POLICY old ON t; SELECT lo_unlink(9)',
		'all that a role owns after it was created again can be dropped');
}
replicates(
	q{GRANT SELECT ON t TO "r old"; GRANT UPDATE ON t TO "r heir"; ALTER ROLE "r old" RENAME TO "r x";
	  ALTER ROLE "r heir" RENAME TO "r old"; ALTER ROLE "r x" RENAME TO "r heir"},
	'roles that swap their names keep their privileges');
replicates(
	q{ALTER ROLE "r old" RENAME TO "r x"; DROP OWNED BY "r x", "r heir"; DROP ROLE "r x", "r heir"},
	'a role is renamed and dropped with its privileges');

sql($leader, qq{$local INSERT INTO pg_shseclabel
	VALUES ('"r app"'::regrole, 'pg_authid'::regclass, 'provider', 'secret')});
replicates('ALTER ROLE "r app"', 'a role travels with its security labels');

my $last  = 'SELECT max(index) FROM raft.log';
my $index = sql($leader, $last);
sql($leader,
	'GRANT ALL ON DATABASE postgres TO PUBLIC; DROP ROLE IF EXISTS nobody',
	user => 'r "boss" é');
is(sql($leader, $last), $index, 'statements without an effect stay out of the log');

# --- refusals ---

like(error_of($leader, $_), qr/^0A000/, "the bootstrap superuser's privileges stay: $_")
  foreach 'GRANT SET ON PARAMETER jit TO CURRENT_USER WITH GRANT OPTION',
  'REVOKE ALL ON PARAMETER track_functions FROM CURRENT_USER';
like(error_of($follower, q{ALTER ROLE "r app" PASSWORD 'refused clear text'}),
	qr/leader/, 'a follower refuses role statements, even from a superuser');
like(error_of($follower, 'ALTER DATABASE postgres SET jit = off'),
	qr/leader/, 'a follower refuses statements about the database');
foreach my $name ($leader, $follower)
{
	like(
		error_of($name, q{CREATE ROLE "r new" PASSWORD 'refused clear text'}, dbname => 'other'),
		qr/^55000 cannot change roles in this database .*statement in database "postgres"/,
		'another database refuses role statements, with a hint');
}
like(
	error_of($leader, $_, dbname => 'other'),
	qr/^55000 cannot change/,
	"another database refuses $_")
  foreach 'ALTER DATABASE postgres SET jit = off', 'REASSIGN OWNED BY "r owners" TO "r app"',
  'DROP OWNED BY "r app"', 'GRANT SET ON PARAMETER jit TO "r app"';
is( error_of(
		$follower, 'ALTER ROLE "r app" IN DATABASE other SET jit = off;
		COMMENT ON DATABASE other IS $$mine$$'),
	'no error',
	'other databases are the matter of each server');
is(sql($leader, q{SELECT count(*) FROM raft.log WHERE position('clear text' IN command) > 0}),
	0, 'the Raft log has no password');
unlike(server_log($_), qr/clear text/, "the server log of $_ has no password")
  foreach $cluster->names;

like(
	error_of($leader, $_),
	qr/^55006 the members of the Raft group could no longer connect as role "member"/,
	"the members are not locked out by $_")
  foreach 'DROP ROLE member', 'ALTER ROLE member RENAME TO x', 'ALTER ROLE member NOLOGIN',
  'ALTER ROLE member NOREPLICATION', q{ALTER ROLE member VALID UNTIL '2001-01-01'},
  'REVOKE CONNECT ON DATABASE postgres FROM PUBLIC; REVOKE CONNECT ON DATABASE postgres FROM member';

# --- roles that only one server has ---

sql($follower, qq{$local CREATE ROLE "r had" SUPERUSER IN ROLE pg_write_server_files;
	ALTER ROLE "r had" SET jit = off; CREATE ROLE taken LOGIN; DROP ROLE "r three"});
replicates(q{CREATE ROLE "r had"; ALTER ROLE "r three" LOGIN},
	'a role that a follower has already, or does not have, becomes like the leader\'s');
sql($leader, 'GRANT pg_monitor TO "r three"');
catch_up();
sql($follower, qq{$local DROP ROLE "r three"});
sql($leader,   'ALTER ROLE "r three" SET jit = off');
catch_up();
like(
	server_log($follower),
	qr/WARNING:  role "r three" may have other memberships/,
	'a follower warns if it gets only a difference of a role that it does not have');
replicates('ALTER ROLE "r three"', 'a bare ALTER ROLE repairs a role on all nodes');
sql($leader, 'ALTER ROLE "r had" RENAME TO taken');
catch_up();
is( sql($follower, q{SELECT rolname, rolcanlogin FROM pg_roles WHERE rolname ~ '^taken' ORDER BY 1}
	),
	"taken|f\ntaken_local1|t",
	'a role of its own gives way to one that is renamed');

sql($leader, q{CREATE ROLE keeper LOGIN PASSWORD 'x' IN ROLE pg_monitor});
catch_up();
sql($follower, 'CREATE TABLE kept (); ALTER TABLE kept OWNER TO keeper', dbname => 'other');
replicates('DROP ROLE keeper', 'a role that a follower cannot drop does not stop it');
is( sql($follower, q{SELECT rolcanlogin, rolpassword, pg_has_role(oid, 'pg_monitor', 'member')
		FROM pg_authid WHERE rolname = 'keeper'}),
	'f||f',
	'a role that a follower cannot drop is disabled there');

sql($leader, 'ALTER ROLE "r owners" INHERIT');
sql($leader, qq{$local CREATE ROLE own_team IN ROLE "r owners"; CREATE ROLE own_reader;
	CREATE ROLE own_writer LOGIN;
	CREATE ROLE own_admin LOGIN PASSWORD 'x' IN ROLE own_team});
replicates(
	'SELECT lo_create(1)',
	'a large object can belong to a role that only the leader has',
	user => 'own_writer');
replicates('SELECT lo_unlink(1); DROP ROLE own_writer',
	'a disabled role goes after its last object');
is(sql($follower, q{SELECT to_regrole('own_writer')}), '',
	'a dropped role is gone from every node');
replicates(
	'CREATE TABLE by_own (); GRANT SELECT ON by_own TO own_reader',
	'DDL can use roles that only the leader has',
	user => 'own_admin');
is(sql($follower, q{SELECT rolcanlogin, rolpassword FROM pg_authid WHERE rolname = 'own_admin'}),
	'f|', 'a placeholder role for a local role cannot log in');
is( sql($leader,
		q{SELECT object FROM raft_check() WHERE problem = 'local role' AND object ~ '^own'}),
	'own_admin',
	'raft_check() reports a role that only the leader has');

# --- a server joins, with its own administrator and its own password for the members ---

sql('d', 'CREATE ROLE helper SUPERUSER LOGIN');
sql('d', qq{ALTER ROLE "$me" RENAME TO boot; CREATE ROLE "$me" SUPERUSER LOGIN;
	CREATE ROLE "r app" SUPERUSER},
	user => 'helper');
sql('d',
	sprintf(
		q{SELECT raft_join('d', '%s', conninfo => '%s')},
		$cluster->conninfo($leader),
		conninfo('d')),
	user => 'boot');
$cluster->set_names(qw(a b c d));
set_election_timeout(10_000);
is_same('a node that joins gets the roles, and the properties of a database of another name');
is( sql('d', q{SELECT count(*) FROM pg_roles WHERE rolname IN ('boot', 'helper') AND rolcanlogin}),
	2,
	'a server that joins keeps its administrators');
replicates('ALTER ROLE member SET jit = off', 'the role of the members can be altered');
ok( $cluster->node('d')->psql('renamed', 'SELECT', connstr => conninfo('d')) == 0,
	'a server that joins keeps the password by which the members reach it');

sql($leader, q{SELECT raft_transfer_leadership('d')});
$cluster->wait_until('d to lead',
	sub { !run('d', 'CREATE TABLE by_helper ()', user => 'helper')->{error} });
sql('d', q{ALTER DATABASE renamed SET jit = off; ALTER ROLE "r app" CONNECTION LIMIT 8});
is_same('the new node leads, and its administrator executes DDL');
sql('d', "SELECT raft_transfer_leadership('$leader')");
$cluster->wait_until("$leader to lead",
	sub { !run($leader, 'ALTER DATABASE postgres RESET jit')->{error} });
sql($leader, 'GRANT pg_monitor TO helper');
catch_up();
is(sql('d', 'SELECT current_user', user => 'helper'),
	'helper', "a server's own administrator is not locked out by its placeholder role");
sql($leader, 'ALTER ROLE helper LOGIN');
sql('d',     "$local CREATE ROLE only_d");

sql($leader, q{CREATE ROLE boot LOGIN PASSWORD 'x'}, user => 'r "boss" é');
catch_up();
is(sql('d', q{SELECT rolname, rolsuper FROM pg_roles WHERE rolname ~ '^boot' ORDER BY 1}),
	"boot|f\nboot_local1|t",
	'the name of another server\'s bootstrap superuser makes no superuser');

my (undef, undef, $warning) =
  $cluster->node($leader)->psql('postgres', q{ALTER ROLE member PASSWORD 'second'});
like($warning, qr/Update the password file/, 'a new password for the members comes with a warning');
catch_up();
set_passwords('*:*:member:second');

# --- a snapshot covers what a node has missed ---

sql($leader, 'CREATE ROLE "r gone" LOGIN; CREATE POLICY p ON t TO "r early"');
catch_up();
sql($leader, 'INSERT INTO by_own DEFAULT VALUES');
catch_up();
sql('d',     "$local DELETE FROM by_own");
sql($leader, 'DELETE FROM by_own');          # stops d
sql($leader, q{DROP ROLE "r gone"; ALTER ROLE "r early" RENAME TO "r late";
	ALTER ROLE "r app" PASSWORD 'third'; ALTER DATABASE postgres RESET ALL;
	ALTER ROLE ALL RESET ALL});
isnt(sql('d', $digests), sql($leader, $digests), 'the digests show roles that differ');
sql('d', "SELECT raft_repair('$leader')");
is_same("a snapshot drops, renames and alters roles, also with the members' new password");
is(sql('d', q{SELECT count(*) FROM pg_roles WHERE rolname = 'only_d'}),
	1, 'a repair leaves the roles that only this server has');
is($cluster->differences($leader), '', 'raft_verify() does not compare local roles');

# --- a second replicated database on a server ---

# Like sql(), but returns '' if a node's first snapshot ends the session.
sub sql_in_other
{
	my ($name, $sql) = @_;
	my $result = eval { run($name, $sql, dbname => 'other') };

	return '' if !$result && $@ =~ /^$name: (57P01|the server closed)/;    # during the login
	die $@    if !$result;
	my $error = $result->{error};
	die "$sql: $error->{M}" if $error && $error->{C} ne '57P01';
	return $error || $result->{lost} ? '' : $result->{rows}[0][0];
}

sub start_other
{
	my $members = '{'
	  . join(',',
		map { qq{"$_": "} . $cluster->conninfo($_) =~ s/dbname=postgres/dbname=other/r . '"' }
		  qw(a b c))
	  . '}';

	sql($follower, 'DROP TABLE kept', dbname => 'other');

	# a setting of the database holds for clients, but not for workers and members
	sql($_, 'CREATE EXTENSION raft_pg; ALTER DATABASE other SET role = "r app"', dbname => 'other')
	  foreach qw(a b c);

	sql_in_other($_, 'SELECT ' . $cluster->start_call($_, $members)) foreach qw(a b c);
	return;
}

sub leader_of_other
{
	my $found;

	$cluster->wait_until(
		'a leader of the second group',
		sub {
			($found) = grep { sql_in_other($_, 'SELECT raft_is_leader()') eq 't' } qw(a b c);
		});
	return $found;
}

set_election_timeout(400);
start_other();
leader_of_other();
set_election_timeout(10_000);
my $second = leader_of_other();
my ($second_follower) = grep { $_ ne $second } qw(a b c);

like(
	error_of($second, q{SELECT raft_alter_system('work_mem', '5MB')}, dbname => 'other'),
	qr/database "postgres"/,
	'a hint names the database of the first group as the main one');
sql($second,
	'ALTER DATABASE other OWNER TO "r late"; SET ROLE "r late"; CREATE TABLE theirs ()',
	dbname => 'other');
sql($second_follower, 'SELECT raft_barrier()', dbname => 'other');
is( sql($second_follower, q{SELECT datdba::regrole, relowner::regrole FROM pg_database, pg_class
		WHERE datname = 'other' AND relname = 'theirs'},
		dbname => 'other'),
	'"r late"|"r late"',
	'a second group uses the roles, and replicates its own database');

sql($_, 'SELECT raft_stop()') foreach qw(a b c);
like(
	error_of($second, 'CREATE ROLE nope', dbname => 'other'),
	qr/^40001 .*"postgres"/,
	'a stopped main group still governs the roles');
sql($_,               'SELECT raft_leave()') foreach qw(a b c);
sql($second,          'CREATE ROLE heir',      dbname => 'other');
sql($second_follower, 'SELECT raft_barrier()', dbname => 'other');
is(sql($second_follower, q{SELECT to_regrole('heir'), raft.is_main()}, dbname => 'other'),
	'heir|t', 'when the first group has left, the second one governs the roles');

done_testing();
