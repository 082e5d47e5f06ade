# raft_verify(indexes => true) names each node's damaged indexes, and those that it cannot check.
# It runs their functions as a build does, and gives way to DDL.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b)],
	settings => {
		'fsync'                    => 'off',
		'log_min_messages'         => 'warning',
		'raft_pg.election_timeout' => '2s',
		'raft_pg.max_apply_delay'  => -1 });
my $leader = $cluster->start;
my ($follower) = $cluster->others($leader);

# The keys depend on the user, the search path and settings.  gate() waits while it is told to.
# From version 17 on, CREATE INDEX restricts the search path, so whatever needs the path comes later.
$cluster->define(
	q{CREATE ROLE watcher LOGIN IN ROLE pg_monitor; CREATE ROLE app;
	CREATE SCHEMA shop AUTHORIZATION app;
	SET ROLE app; SET search_path = shop; SET timezone = 'Asia/Tokyo'; SET shop.salt = 'pepper';
	CREATE FUNCTION who() RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT current_user::text';
	CREATE FUNCTION inlined(int) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT shop.who() || $1';
	CREATE FUNCTION salted(int) RETURNS text IMMUTABLE LANGUAGE plpgsql SET work_mem = '1MB'
		AS $$BEGIN RETURN who() || current_setting('shop.salt') || to_timestamp($1); END$$;
	CREATE FUNCTION own_path(int) RETURNS text IMMUTABLE LANGUAGE plpgsql SET search_path = public
		AS $$BEGIN RETURN current_schema() || $1; END$$;
	CREATE FUNCTION gate(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
		WHILE EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 4711)
			LOOP PERFORM pg_sleep(0.05); END LOOP;
		RETURN $1; END$$;
	CREATE TABLE item (id int, tags int[]);
	CREATE INDEX plain ON item (id);
	CREATE INDEX inlined ON item (inlined(id));
	CREATE INDEX salted ON item (salted(id));
	CREATE INDEX own_path ON item (own_path(id));
	CREATE INDEX tags ON item USING gin (tags);
	CREATE TABLE slow AS SELECT 1 AS id;
	CREATE INDEX gated ON slow (gate(id));
	CREATE TABLE holes (id int);
	CREATE INDEX lacking ON holes (id);
	CREATE INDEX invalid ON holes (id)}) or die 'could not create the tables';
$cluster->becomes(
	$follower, 'SELECT bool_and(indisvalid) FROM pg_index',
	't',       'the follower builds all indexes');
$cluster->define(
	q{SET ROLE app; SET search_path = shop; SET timezone = 'Asia/Tokyo'; SET shop.salt = 'pepper';
	CREATE OR REPLACE FUNCTION inlined(int) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT who() || $1';
	INSERT INTO item VALUES (1), (2)}) or die 'could not insert the rows';

sub set_flags
{
	return $cluster->secretly($follower,
		"UPDATE pg_index SET $_[1] WHERE indexrelid = 'shop.$_[0]'::regclass");
}

set_flags('invalid', 'indisready = false, indisvalid = false');
set_flags('lacking', 'indisready = false');
$cluster->define('INSERT INTO shop.holes VALUES (1)');
set_flags('lacking', 'indisready = true');

my $watcher = $cluster->client($leader, user => 'watcher');

sub begin_check
{
	return $watcher->send_query(
		qq{SELECT concat_ws(' ', node, substring(object FROM '\\w+\$')), concat_ws(' ', equal, error)
		FROM raft_verify('$_[0]', indexes => true) WHERE object ~ '^entries' OR object IS NULL});
}

sub results
{
	my $answer = $watcher->answer;

	diag($answer->{error}{M}) if $answer->{error};
	return map { @$_ } @{ $answer->{rows} // [] };
}

# Makes the check of one index on this node last until the returned session ends.
sub close_gate
{
	my $session = $cluster->client($_[0]);

	$session->query('SELECT pg_advisory_lock(4711)');
	return $session;
}

# Waits until a check on this node is at the gate, and has run for so long; returns its pid.
sub at_gate
{
	my ($name, $time) = @_;
	my $query =
	  "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND now() > query_start + '$time'";

	return $cluster->wait_for($name, $query);
}

my $gate = close_gate($follower);
begin_check('3s');
at_gate($follower, '0s');
ok( $cluster->define('ALTER TABLE shop.slow ADD note text'),
	'the applier alters a table whose index is being checked');
at_gate($follower, '3s');
$gate->close;
my %found = results();
is($found{"$follower gated"}, 't', 'a check completes after it gave way, and beyond the timeout');
like(
	$found{"$follower lacking"},
	qr/^f .*lacks matching index tuple/,
	'an index that does not have a row is named with its node, without CREATE EXTENSION amcheck');
is($found{"$leader lacking"},   't',   'an index is reported as damaged only where it is');
is($found{"$follower invalid"}, undef, 'an invalid index is left out');
like($found{"$follower tags"}, qr/^not checked: .* gin$/, 'a GIN index is listed as not checked');

foreach my $name ($leader, $follower)
{
	is($found{"$name $_"}, 't', "index $_ is checked on $name with its owner, path and settings")
	  foreach qw(inlined salted own_path);
}
is(scalar(grep { $_ ne 't' } values %found), 3, 'no intact B-tree is reported');
is($watcher->value(q{SELECT current_user || coalesce(current_setting('shop.salt', true), '')}),
	'watcher', "the caller keeps neither the owner's identity nor an index's settings");
is($watcher->value(q{SELECT count(*) FROM raft_verify() WHERE object ~ '^entries'}),
	0, 'indexes are checked only on request');

$gate = close_gate($leader);
begin_check('60s');
$cluster->value($leader, 'SELECT pg_cancel_backend(' . at_gate($leader, '0s') . ')');
is($watcher->answer->{error}{C}, '57014', 'the check of an index can be canceled');

begin_check('60s');
at_gate($leader, '0s');
ok($cluster->define('DROP TABLE shop.slow'), 'a client drops a table whose index is being checked');
%found = results();
is_deeply(
	[ @found{ "$leader gated", "$leader plain" } ],
	[ undef, 't' ],
	'an index that is dropped during its check is left out');

done_testing();
