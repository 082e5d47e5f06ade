# Network partitions.  A leader in the minority acknowledges nothing, the majority elects another
# one, and once the partition has healed all servers have the same state.

use strict;
use warnings;

use RaftCluster;
use RaftLoad;
use RaftShorthand qw(configure);
use Test::More;

my $cluster = RaftCluster->new(proxy => 1);
my $leader  = $cluster->start;
my $load    = RaftLoad->start($cluster, clients => 3);
my $proxy   = $cluster->proxy;

ok($load->wait_progress(50), 'commands are acknowledged through the network');

# A partition can drop packets ("cut") or break connections ("reset").  The first proposer gives up
# during the partition, the second one waits until it ends.  A third one lets the next leader take
# its command.
foreach my $kind (qw(cut reset))
{
	$leader = $cluster->wait_leader;
	my $term     = $cluster->state($leader)->{term};
	my @majority = $cluster->others($leader);
	my $alone    = $cluster->client($leader, timeout => 60);

	$proxy->$kind([$leader], \@majority);
	my $patient = $cluster->client($leader, timeout => 60);
	$alone->send_query(
		$kind eq 'cut'
		? "SELECT raft_propose('alone cut'::text, '2s')"
		: "SELECT index, term FROM raft_propose_async('alone reset'::text)");
	$patient->send_query("SELECT raft_propose('patient $kind'::text)");

	my $next = $cluster->wait_leader(@majority);
	ok($next, "$kind: the majority elects another");
	cmp_ok($cluster->state($next)->{term},
		'>', $term, 'the leader of the majority has a higher term');
	ok( $cluster->propose($next, "majority $kind"),
		'the leader of the majority acknowledges commands');
	$cluster->eventually('a leader in the minority steps down',
		sub { ($cluster->state($leader)->{role} // 'leader') ne 'leader' });
	ok($load->wait_progress(50), 'commands are acknowledged');

	if ($kind eq 'cut')
	{
		my $code = $alone->answer->{error}{C};

		# On a slow machine, the leader may have stepped down before it got the command.
		my $was_appended = $cluster->value($leader,
			q{SELECT count(*) FROM raft.log WHERE position('alone cut' IN command) > 0});
		is( $code,
			$was_appended ? '08007' : '57P03',
			'a proposer in the minority is told that the outcome of its entry is unknown');
	}
	$proxy->heal_all;
	SKIP:
	{
		last if $kind ne 'reset';
		my ($index, $its_term) = @{ $alone->answer->{rows}[0] };
		skip 'the leader stepped down before it got the command', 1 if !$index;
		is($alone->query("SELECT raft_wait($index, $its_term)")->{error}{C},
			'40001', 'a proposer in the minority is told that another entry took its place');
	}
	ok($patient->answer->{rows},
		'a proposer in the minority who keeps waiting gets its command through the next leader');
	ok($cluster->wait_leader,    'after the healing all agree on one leader');
	ok($load->wait_progress(50), 'commands are acknowledged');
	foreach my $name ($cluster->names)
	{
		is($cluster->value($name, "SELECT count(*) FROM commands WHERE command = 'alone $kind'"),
			0, "$name never applies what the minority took");
		is( $cluster->value($name, "SELECT count(*) FROM commands WHERE command = 'patient $kind'"),
			1,
			"$name applies a command once that was proposed again after the partition");
	}
}

# Cut one direction of one link, so that only one follower hears the leader.
$leader = $cluster->wait_leader;
my ($deaf, $other) = $cluster->others($leader);
$proxy->command('cut', $leader, $deaf);
ok($load->wait_progress(50), 'a follower that cannot hear the leader does not stop the others');
$proxy->heal_all;
ok($cluster->wait_leader,
	'a follower that could not hear the leader follows again after the healing');

my $history = $load->stop;
ok($cluster->wait_same_state, 'all three nodes have the same rows');
RaftLoad::check($cluster, $history);

# The entry of raft_verify() is replaced, and the log of the next leader ends before its place.  The
# old leader must not step down before it has the entry.
$leader = $cluster->wait_leader;
my @majority = $cluster->others($leader);
configure($leader, 'raft_pg.election_timeout', '1min');
$cluster->propose($leader, 'last') or die;
$proxy->reset([$leader], \@majority);
$cluster->value($leader, "SELECT raft_propose_async('lost $_'::text)") foreach 1, 2;
my $verifier = $cluster->client($leader);
$verifier->send_query(q{SELECT * FROM raft_verify('30s')});
ok($cluster->wait_for($leader, q{SELECT count(*) FROM raft.log WHERE kind = 'verify'}),
	'a leader that is cut off appends the entry of raft_verify()');
ok($cluster->wait_leader(@majority),
	'the majority elects a leader while raft_verify() waits on the former one');
$proxy->heal_all;
is($verifier->answer->{error}{C}, '40001',
	'a session of a cut-off leader learns that its entry was replaced, although nobody proposes anything'
);

done_testing();
