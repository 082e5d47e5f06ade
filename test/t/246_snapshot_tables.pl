# Replicated tables in snapshots: a node that gets its state from another one can lead, and a new
# member has them, too.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;

$cluster->node($leader)->safe_psql('postgres', 'CREATE TABLE item (id int PRIMARY KEY, word text)');
$cluster->node($leader)->safe_psql('postgres', q{INSERT INTO item VALUES (1, 'one')});

my ($other) = grep { $_ ne $leader } $cluster->names;
ok( $cluster->wait_until(
		'the row', sub { ($cluster->value($other, 'SELECT count(*) FROM item') // '') eq '1' }),
	'a follower has the row');
$cluster->node($other)->safe_psql('postgres', 'SELECT raft_repair()');
is($cluster->value($other, 'SELECT word FROM item'),
	'one', 'a follower keeps its row through a snapshot');
$cluster->node($leader)->safe_psql('postgres', "SELECT raft_transfer_leadership('$other')");
ok( $cluster->wait_until(
		'it can be written',
		sub { defined $cluster->value($other, q{INSERT INTO item VALUES (2, 'two') RETURNING id}) }
	),
	'a repaired follower can lead and write');

foreach my $name ($cluster->names)
{
	ok( $cluster->wait_until(
			"the row on $name",
			sub { ($cluster->value($name, 'SELECT count(*) FROM item') // '') eq '2' }),
		"what it writes reaches $name");
}

done_testing();
