# A group of the last release can be updated although its servers differ in their xid counters, and
# in the OIDs of roles that a table names.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftDatabases;
use RaftShorthand qw(run error everywhere);
use RaftXids      qw(skip_on next_xid);
use Test::More;

plan skip_all => 'the last release needs a clone with the whole history' if !$ENV{RELEASED_BIN};

my $cluster = RaftDatabases->new;
my $far     = 50_000_000;
my $refused = qr/^55000 cannot store the OID of role "ann"/;

sub update
{
	my ($name) = @_;

	$cluster->node($name)->stop('fast');
	$cluster->node($name)->{_install_path} = undef;
	$cluster->node($name)->start;
	return $cluster->settle;
}

sub as_ann { my ($sql) = @_; return error('a', $sql, user => 'ann'); }

$cluster->node($_)->{_install_path} = dirname($ENV{RELEASED_BIN}) foreach $cluster->names;
$cluster->start;
$cluster->lead('a');
run($_, 'SET raft_pg.local_writes = on; SELECT lo_create(0) FROM generate_series(1, 100)',
	'template1')
  foreach qw(b c);
skip_on('a', xids => $far);
$cluster->define(
	q{CREATE ROLE ann LOGIN; GRANT CREATE ON SCHEMA public TO ann; SET ROLE ann;
	  CREATE TABLE note (id int PRIMARY KEY, author oid);
	  INSERT INTO note VALUES (1, 'ann'::regrole); CREATE TABLE copy (author oid);
	  CREATE TABLE memo AS SELECT 'ann'::regrole::oid::int AS author;
	  ALTER TABLE memo ADD editor oid DEFAULT to_regrole('ann')});
like(everywhere(q{SELECT 'ann'::regrole::oid}), qr/<>/, 'the release lets the OIDs differ');
cmp_ok(next_xid('b'), '<', $far / 2, 'it lets a follower fall far behind in xids');

update('b');
ok($cluster->wait_until('b to catch up', sub { next_xid('b') > next_xid('a') - 100_000 }),
	'an updated server catches up without another entry');
update($_) foreach qw(c a);
$cluster->lead('a');
run('a', 'ALTER EXTENSION raft_pg UPDATE', $_) foreach qw(postgres app);

is(as_ann($_), '', "a stored OID is no obstacle to $_")
  foreach 'UPDATE note SET id = 2', 'ALTER TABLE note ALTER id TYPE bigint',
  'ALTER TABLE note ADD luck float DEFAULT random()', 'VACUUM FULL note',
  'ALTER TABLE memo RENAME editor TO reviser';
like(as_ann($_), $refused, "a new value is refused in $_")
  foreach q{INSERT INTO note VALUES (3, 'ann'::regrole)},
  q{ALTER TABLE note ALTER author TYPE oid USING 'ann'::regrole},
  q{INSERT INTO note VALUES (3, 'ann'::regrole); ALTER TABLE note ALTER id TYPE numeric},
  'ALTER TABLE memo ALTER author TYPE oid',
  'WITH moved AS (DELETE FROM note RETURNING author) INSERT INTO copy TABLE moved';
as_ann('CREATE UNLOGGED TABLE draft AS TABLE note');
like(as_ann('ALTER TABLE draft SET LOGGED'), $refused, 'it is refused from an unlogged table');
is(everywhere('SELECT id FROM note'), 2, 'all nodes go on');

$cluster->{database} = 'postgres';
$cluster->node('a')
  ->safe_psql('postgres',
	q{SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity
	  WHERE datname = 'app' AND backend_type = 'client backend' AND usename <> 'raft'});
$cluster->crash('c');
is($cluster->outcome('a', 'CREATE DATABASE copy TEMPLATE app'), 'ok', 'the database can be copied');
$cluster->start_again('c');
is($cluster->settle, 'app copy', 'a member that was absent gets the copy, too');

done_testing();
