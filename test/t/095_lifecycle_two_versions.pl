# Servers of two minor versions form a group, in which each leads and gives snapshots to the other.
# 15.20 stamps columns and composite values with a WAL position, of which 15.18 knows nothing.
# Servers of two major versions cannot form a group.  The older version's programs are in $OLD_BIN.

use strict;
use warnings;

use RaftCatalogs;
use RaftCluster;
use Test::More;

if (!$ENV{OLD_BIN})
{
	SKIP: { skip 'OLD_PG_CONFIG names no second version', 1 }
	done_testing();
	exit;
}

my $cluster = RaftCluster->new(older => ['a'], settings => { 'raft_pg.election_timeout' => '1s' });
my ($old, $new) = map { $cluster->node($_)->pg_version->major } qw(a b);

if ($old != $new)
{
	$cluster->start_servers;
	$cluster->create_state;
	$cluster->start_groups;
	$cluster->eventually(
		'initial members of two major versions say why they form no group',
		sub {
			($cluster->state('a')->{reason} // '') =~ /"b" has PostgreSQL $new, and this node $old/
			  && ($cluster->state('b')->{reason} // '') =~
			  /"a" has PostgreSQL $old, and this node $new/;
		});
	is($cluster->value($_, 'SELECT count(*) FROM raft.installed'), 0, "$_ has installed nothing")
	  foreach $cluster->names;
	done_testing();
	exit;
}

$cluster->start;
note join ', ', map { "$_: " . $cluster->value($_, 'SHOW server_version') } $cluster->names;

# Every member must be able to read all composite values, wherever they are stored.
sub check_equal
{
	my ($what, @schemas) = @_;
	my $values = join ' || ', map {
		"(SELECT string_agg(concat(t, (one).n, (many[1]).word, (nested).pair.n, (late).n), ' '
			ORDER BY id) FROM $_.t) || (SELECT (pair).word FROM $_.constant)"
	} @schemas;

	ok($cluster->catch_up, "$what: all members apply it");
	my $expected = $cluster->node('a')->safe_psql('postgres', "SELECT $values");
	is($cluster->node($_)->safe_psql('postgres', "SELECT $values"),
		$expected, "$_ reads the same values")
	  foreach qw(b c);
	is(RaftCatalogs::difference($cluster), '', 'the catalogs are the same');
	is($cluster->differences('a'),
		'', 'raft_verify() finds no difference between two major versions');
	return;
}

my @schemas;
foreach my $case ([qw(a b)], [qw(b a)])
{
	my ($leader, $next) = @$case;
	my $run = sub {
		my $name = shift;
		$cluster->node($name)->safe_psql('postgres', "SET search_path = by_$leader; $_") foreach @_;
	};

	push @schemas, "by_$leader";
	$cluster->make_leader($leader);
	$run->(
		$leader,
		"CREATE SCHEMA by_$leader",
		'CREATE TYPE pair AS (n int, word text)',
		'CREATE TYPE nest AS (pair pair)',
		q{CREATE TABLE t (id int PRIMARY KEY, one pair DEFAULT '(1,default)', many pair[], nested nest)},
		q{INSERT INTO t VALUES (1, DEFAULT, ARRAY[(2, 'two')::pair], ROW(ROW(3, 'three')))},
		q{ALTER TABLE t ADD late pair DEFAULT '(4,fast default)', ALTER id SET (n_distinct = -1)},
		q{CREATE VIEW constant AS SELECT '(5,constant)'::pair AS pair},
		'CREATE INDEX ON t (one)');
	check_equal("DDL of $leader", @schemas);

	$cluster->crash($leader);
	$cluster->wait_leader($cluster->others($leader));
	$cluster->start_again($leader);
	$cluster->make_leader($next);
	$run->(
		$next,
		'ALTER TYPE pair ADD ATTRIBUTE more int',
		'INSERT INTO t (id, many, nested) SELECT 2, many, nested FROM t',
		'ALTER TABLE t ALTER id TYPE bigint',
		q{UPDATE t SET one.more = 6, late.word = 'changed' WHERE id = 2});
	check_equal("after a failover to $next", @schemas);

	$cluster->node($leader)->safe_psql('postgres', "SELECT raft_repair('$next')");
	check_equal("a snapshot of $next on $leader", @schemas);
}

done_testing();
