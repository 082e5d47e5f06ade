# Commands write the tables that raft_add_table() has named, on every node alike.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;

$cluster->define(
	q{CREATE TABLE audit (index bigint);
	CREATE OR REPLACE FUNCTION apply_command(bigint, bytea) RETURNS void LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO public.commands VALUES ($1, $2);
		IF $2 LIKE 'audited%' THEN
			INSERT INTO public.audit VALUES ($1);
		END IF;
	END $$});

# --- not named ---

sub async
{
	my ($command) = @_;
	return $cluster->value($leader, "SELECT index FROM raft_propose_async('$command'::text)");
}

async($_ % 5 ? "command $_" : "audited $_") foreach 1 .. 100;
ok($cluster->propose($leader, 'the last of them'),
	'commands write a table that is named, some of them another one');
ok($cluster->wait_same_state, 'every node takes the same of them for failed');
my %failures = map {
	$cluster->value(
		$_,
		q{SELECT concat_ws(' ', count(*), min(sqlstate), max(sqlstate), count(DISTINCT message),
		min(message)) FROM raft.failures}
	) => 1
} $cluster->names;
is( join(' | ', keys %failures),
	'20 55R01 55R01 1 a command cannot write table "public.audit", which raft_add_table() has not named',
	'for this reason');

# --- named ---

ok($cluster->add_table('audit'), 'the table is named');
my $behind = async('audited behind it');
$cluster->wait_applied($behind, $cluster->names);
is($cluster->value($_, 'SELECT index FROM audit'), $behind, "commands write the named table on $_")
  foreach $cluster->names;

done_testing();
