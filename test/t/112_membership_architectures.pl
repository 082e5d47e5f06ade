# A group moves to another processor architecture, and nothing that depends on one makes its nodes
# differ.  With "make check-arm", the server d is an ARM server.  Otherwise it only says so.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftDatabases;
use RaftDirectory;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(
	spares         => ['d'],
	reuse_sessions => 0,
	settings       => { jit => 'off' });
my $leader  = $cluster->start;
my $foreign = $cluster->node('d');
my @clerk   = (user => 'clerk');

sub start_foreign
{
	if ($ENV{ARM_BIN}) { $foreign->{_install_path} = dirname($ENV{ARM_BIN}) }
	else               { RaftInjection->new($cluster, 'd')->set('other_architecture', 'on') }
	$foreign->start;
	return;
}

my $hashed = 'CREATE TABLE hashed (k %s) PARTITION BY HASH (k)';
my $apply =
  q{CREATE OR REPLACE FUNCTION apply(bigint, bytea) RETURNS void LANGUAGE sql RETURN NULL};
my $search = q{SET enable_seqscan = off; SELECT count(*) FROM person WHERE name LIKE '%Müller 30_'};

$cluster->define(
	q{CREATE ROLE clerk LOGIN; GRANT ALL ON SCHEMA public TO clerk; CREATE EXTENSION pg_trgm;
	SET ROLE clerk; CREATE DOMAIN letter "char"; CREATE TYPE pair AS (a int, b letter[]);
	CREATE TABLE person AS SELECT 'Müller ' || n AS name FROM generate_series(1, 3000) n;
	CREATE INDEX ON person USING gist (name gist_trgm_ops);}
	  . "$apply;" . sprintf($hashed, '"char"'));
$cluster->execute($leader, q{SELECT raft_set_apply('public.apply(bigint, bytea)')});
$cluster->configure([qw(a b c d)], members => $cluster->list(qw(a b c d)));

# --- a base backup ---

my $backup = $foreign->data_dir . '.backup';

PostgreSQL::Test::Utils::system_or_bail(qw(pg_basebackup -N -c fast -D),
	$backup, '-d', $cluster->node($leader)->connstr);
RaftDirectory::copy($foreign->data_dir . '/postgresql.conf', $backup);
RaftDirectory::set_back($foreign, $backup);
start_foreign();
like(
	$cluster->error(
		'd',
		"SELECT raft_join('d', '@{[ $cluster->conninfo($leader) ]}')",
		dbname => 'postgres'),
	qr/^55000 .*another architecture/,
	'a base backup of another architecture cannot join');
$cluster->becomes(
	'd', q{SELECT reason ~ 'another architecture' FROM raft_state()},
	't', 'its nodes do not run');

# --- an empty server ---

my $reason =
  q{SELECT substring(reason FROM '(table|apply function) .* cannot be in') FROM raft_state()};

$cluster->empty('d');
start_foreign();
$cluster->becomes('d', $reason, 'table',
	'hash partitions by "char" keep another architecture from joining');
$cluster->execute($leader, 'DROP TABLE hashed');
$cluster->becomes('d', $reason, 'apply function', 'so does an apply function');
is($cluster->error($leader, 'ALTER FUNCTION apply SET raft_pg.portable = true', @clerk),
	'', 'its owner can declare it as portable');
ok($cluster->wait_members(qw(a b c d)), 'the server joins then');
$cluster->settle;
$cluster->becomes('d', 'SELECT count(*) FROM pg_index WHERE NOT indisvalid',
	0, 'it builds its indexes');
is($foreign->safe_psql('app', $search), 10, 'its trigram index finds the rows');

# --- a mixed group, in which the other architecture is absent ---

$foreign->stop;
$cluster->set_names(qw(a b c));
$leader = $cluster->wait_leader;
like(
	$cluster->error($leader, sprintf($hashed, $_), @clerk),
	qr/^0A000 .*different architectures/,
	"a mixed group refuses hash partitions by $_") foreach '"char"', 'letter', 'pair';
is($cluster->error($leader, sprintf($hashed, 'char'), @clerk), '', 'it takes other keys');
like($cluster->error($leader, $_), qr/^0A000 .*different architectures/, "it refuses $_")
  foreach $apply, 'ALTER FUNCTION apply SET raft_pg.portable = off',
  ($apply =~ s/apply/other/r) . q{; COMMIT; SELECT raft_set_apply('public.other(bigint, bytea)')};

# --- the other architecture leads ---

$foreign->start;
$cluster->set_names(qw(a b c d));
$cluster->settle;
$cluster->lead('d');
is($cluster->error('d', q{DELETE FROM person WHERE name LIKE '%Müller 301'}, @clerk),
	'', 'the other architecture takes writes');
$cluster->catch_up;
is($cluster->node($_)->safe_psql('app', $search), 9,  "$_ has them") foreach $cluster->names;
is($cluster->differences('d'),                    '', 'the nodes are equal');

done_testing();
