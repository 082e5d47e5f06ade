# All members are replaced under load: in one step, then one by one.  A member that was away
# meanwhile is led by nodes that it has never heard of, or learns that it was removed.
#
# The long form has more load, and replaces three members one by one instead of two.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use JSON::PP;
use RaftCluster;
use RaftLoad;
use Test::More;

my $cluster = RaftCluster->new(
	nodes    => [qw(a b c)],
	spares   => [qw(d e f)],
	settings => { 'raft_pg.max_log_size' => '32MB' });
$cluster->start;
$cluster->start_spares(qw(d e f));
my $progress = $ENV{RAFT_LONG} ? 20 : 3;
my $load     = RaftLoad->start(
	$cluster,
	names => [qw(a b c d e f)],
	$ENV{RAFT_LONG} ? (clients => 2) : (clients => 1, pause => 0.1));
ok($load->wait_progress($progress), 'clients propose');

# Changes the members on the current leader, and waits until all of them agree.
sub change
{
	my ($sql, @members) = @_;
	my $changed = $cluster->on_leader($sql);

	$cluster->set_names(@members);
	return $changed && $cluster->wait_leader && $cluster->wait_until(
		"the members @members",
		sub {
			my $wanted = join ' ', sort @members;
			!grep {
				(   $cluster->value(
						$_,
						"SELECT string_agg(node, ' ' ORDER BY node) FROM raft.members
						WHERE kind = 'voter'"
					) // '') ne $wanted
			} @members;
		});
}

sub set_members
{
	my (%members) = @_;
	return change(
		"SELECT raft_set_members('" . JSON::PP->new->canonical->encode(\%members) . "', '80s')",
		keys %members);
}

sub is_removed
{
	my ($name) = @_;
	return $cluster->wait_until("$name to stop",
		sub { ($cluster->state($name)->{state} // '') eq 'removed' });
}

# --- in one step ---

ok( set_members(map { $_ => $cluster->conninfo($_) } qw(d e f)),
	'three nodes are replaced by three others, in one step');
ok(is_removed($_),           "$_ has stopped") foreach qw(a b c);
ok($load->wait_progress($progress), 'clients continue');

# --- one is away while the others are replaced ---

$cluster->create_anew($_) foreach qw(a b);
$cluster->node('d')->stop;
ok($load->wait_progress($progress), 'one node is away; clients continue');
ok( $cluster->on_leader(
		"SELECT raft_set_members('"
		  . JSON::PP->new->canonical->encode(
			{ d => undef, a => $cluster->conninfo('a'), b => $cluster->conninfo('b') })
		  . "', '80s')",
		qw(e f)),
	'meanwhile the two others are replaced');
$cluster->set_names(qw(a b));
ok(is_removed($_), "$_ has stopped") foreach qw(e f);
$cluster->node($_)->stop foreach qw(e f);
ok($load->wait_progress($progress), 'clients continue');
$cluster->node('d')->start;
$cluster->set_names(qw(a b d));
ok($cluster->wait_leader, 'the one that was away hears a leader that it has never heard of');
my $leader = $cluster->wait_leader;
my ($other) = grep { $_ ne $leader && $_ ne 'd' } $cluster->names;
ok($cluster->wait_applied($cluster->state($leader)->{last_index}, 'd'), 'it catches up');
$cluster->node($other)->stop;
ok($load->wait_progress($progress), 'and a majority needs it now');
$cluster->node($other)->start;

# --- one by one ---

my @pairs = ([qw(a c)], $ENV{RAFT_LONG} ? [qw(b e)] : (), [qw(d f)]);
$cluster->node($_)->start foreach grep { $_ ne 'c' } map { $_->[1] } @pairs;
$cluster->create_anew($_->[1]) foreach @pairs;
my @members = qw(a b d);
foreach my $pair (@pairs)
{
	my ($old, $new) = @$pair;

	@members = ((grep { $_ ne $old } @members), $new);
	ok( change(
			"SELECT raft_add_node('$new', '" . $cluster->conninfo($new) . "', timeout => '80s')",
			@members, $old),
		"$new joins");
	$cluster->node($old)->stop                              if $old eq 'd';
	$cluster->set_names(grep { $_ ne 'd' } $cluster->names) if $old eq 'd';
	ok(change("SELECT raft_remove_node('$old')", @members), "$old leaves");
}
ok($load->wait_progress($progress), 'clients continue');
$cluster->node('d')->start;
ok(is_removed('d'), 'who was away when it was removed learns it when it is back');

note $cluster->value(
	($cluster->names)[0], q{
	SELECT 'longest time without a command: ' || max(gap)
	FROM (SELECT proposed_at - lag(proposed_at) OVER (ORDER BY index) AS gap FROM raft.log
		WHERE kind = 'command') g}
);
my $history = $load->stop;
ok($cluster->wait_same_state, 'the members hold the same');
RaftLoad::check($cluster, $history);

done_testing();
