# The applier's memory stays level while objects come and go.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use Test::More;

my $cluster    = RaftDatabases->new;
my $leader     = $cluster->start;
my ($follower) = $cluster->others($leader);
my $node       = $cluster->node($follower);
my $applier =
  q{FROM pg_stat_raft_processes WHERE backend_type = 'raft_pg applier' AND datname = 'app'};

$cluster->define('CREATE ROLE dev LOGIN; GRANT CREATE ON SCHEMA public TO dev');

my $dev = $cluster->client($leader, user => 'dev');

# Commits 256 transactions with DDL, and returns the applier's PID and the bytes in its caches.
sub migrate
{
	foreach (1 .. 128)
	{
		$dev->run(
			q{CREATE TYPE mood AS ENUM ('fine'); CREATE TABLE item (id serial, mood mood);
			CREATE VIEW items AS TABLE item; CREATE FUNCTION one() RETURNS int RETURN 1},
			'DROP FUNCTION one; DROP TABLE item CASCADE; DROP TYPE mood');
	}
	$cluster->catch_up;

	my $offset = -s $node->logfile;
	my $pid =
	  $cluster->value($follower, "SELECT pid, pg_log_backend_memory_contexts(pid) $applier");

	$node->wait_for_log(qr/Grand total/, $offset);
	return $pid, slurp_file($node->logfile, $offset) =~ /CacheMemoryContext: .* (\d+) used/;
}

migrate();
my ($first, $before) = migrate();
my ($last,  $after)  = migrate();

is($last, $first, 'one process has applied all migrations');
cmp_ok($after - $before,
	'<', 10000, "the applier's caches do not grow with the number of migrations");

done_testing();
