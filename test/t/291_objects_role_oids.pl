# A role's OID in a column of type oid names that role on every node, or it is refused.
#
# Not the README's set-up, because servers must have roles of their own before they join.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(spares => ['d'], settings => { fsync => 'off' });
my $leader  = $cluster->start;
my ($odd) = $cluster->others($leader);
my $refused = qr/^55000 cannot store the OID of role "early"/;
my $differs = qr/a column of type oid has a role's OID that differs on this server/;

# Executes SQL on the leader, as an ordinary role.  Returns '', or the SQLSTATE and the message.
sub as_clerk
{
	my ($sql) = @_;

	return $cluster->error($leader, $sql, user => 'clerk');
}

sub oid_of
{
	my ($name, $role) = @_;

	return $cluster->value($name, "SELECT '$role'::regrole::oid");
}

sub await_log
{
	my ($name, $pattern) = @_;

	return $cluster->wait_until("$name to log $pattern",
		sub { PostgreSQL::Test::Utils::slurp_file($cluster->node($name)->logfile) =~ $pattern });
}

$cluster->locally($odd, 'CREATE ROLE early');
$cluster->define(
	q{CREATE ROLE clerk LOGIN; GRANT CREATE ON SCHEMA public TO clerk;
	  CREATE TYPE signature AS (author oid); CREATE DOMAIN author AS oid;
	  CREATE TABLE note (id int, author oid, readers oid[], signed signature,
						 editor author, named regrole);
	  ALTER TABLE note OWNER TO clerk});
$cluster->define('CREATE ROLE ann; CREATE ROLE early');
my $early = oid_of($leader, 'early');
die 'the roles must have other OIDs' if $early == oid_of($odd, 'early');

# --- the leader ---

is(as_clerk(q{INSERT INTO note (id, author) VALUES (1, 'ann'::regrole)}),
	'', 'the OID of a role that is the same everywhere can be stored');
like(as_clerk($_), $refused, "a role whose OID differs on a member is refused in $_")
  foreach "INSERT INTO note (author) VALUES ($early)", "UPDATE note SET author = $early",
  "INSERT INTO note (readers) VALUES ('{0, $early}')",
  "INSERT INTO note (signed) VALUES (ROW($early))",
  "INSERT INTO note (editor) VALUES ($early)", "ALTER TABLE note ADD owner oid DEFAULT $early",
  "ALTER TABLE note ALTER id TYPE oid USING $early",
  'CREATE TABLE copy AS SELECT oid FROM pg_roles',
  'CREATE MATERIALIZED VIEW copy AS TABLE pg_roles';
is(as_clerk(q{INSERT INTO note (named) VALUES ('early')}), '', 'as a regrole, it can be stored');
is( as_clerk(
		"BEGIN; SELECT lo_create($early); INSERT INTO note (id, author) VALUES (2, $early); COMMIT"),
	'',
	'a large object with that OID can be stored');
as_clerk("DELETE FROM note WHERE id = 2; SELECT lo_unlink($early)");

# --- a member that was absent ---

$cluster->crash($odd);
is(as_clerk("INSERT INTO note (id, author) VALUES (3, $early)"),
	'', 'an absent member is no obstacle');
$cluster->start_again($odd);
ok(await_log($odd, $differs), 'that member stops with a clear error');
is($cluster->value($odd, 'SELECT count(*) FROM note WHERE id = 3'), 0, 'it does not show the row');
ok( $cluster->wait_until(
		'the refusal', sub { as_clerk("INSERT INTO note (author) VALUES ($early)") =~ $refused }),
	'the leader refuses that OID again');
like($cluster->error($odd, "SELECT raft_repair('$leader')"),
	$differs, 'a repair does not hide the difference');

# With the role, the difference is gone.
$cluster->execute($leader, 'DROP ROLE early');
$cluster->becomes([$odd], 'SELECT count(*) FROM note WHERE id = 3',
	1, 'it goes on when the role is dropped');

# --- a server that joins ---

$cluster->start_spares('d');
$cluster->execute('d', 'CREATE ROLE ann');
$cluster->execute('d', $cluster->join_statement('d', $leader));
ok(await_log('d', $differs), 'a server gets no copy in which that OID would name another role');
$cluster->locally('d', 'DROP ROLE ann');
$cluster->becomes(['d'], 'SELECT author::regrole FROM note WHERE id = 1',
	'ann', 'it gets the copy once its own role is dropped');

done_testing();
