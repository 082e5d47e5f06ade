# A majority is lost: only the survivor that is furthest ahead can continue alone, in a new group.  The
# former members cannot come back into that group by accident.

use strict;
use warnings;

use RaftCluster;
use RaftShorthand qw(error_of);
use Test::More;

my $cluster = RaftCluster->new(nodes => [qw(a b c d)]);
my $leader  = $cluster->start;
my ($behind, $ahead, $dead) = $cluster->others($leader);

sub force { return error_of($_[0], "SELECT raft_recover($_[1])"); }

$cluster->node($behind)->stop;
ok($cluster->propose($leader, 'the others have this one'), 'a command that one node does not get');
ok($cluster->wait_same_state($leader, $ahead, $dead),      'all nodes but one get a command');
ok($cluster->kill9($leader, $dead),                        'two others are lost');
$cluster->node($behind)->start;
$cluster->eventually(
	'two survivors of four members run',
	sub {
		2 == grep { ($cluster->state($_)->{state} // '') eq 'running' } $ahead, $behind;
	});

like(
	force($behind, 'true')->{M},
	qr/node "$ahead" has a newer log/,
	"raft_recover() is refused on a survivor whose log is behind another's");
my $error = force($ahead, '');
like($error->{M}, qr/data may be lost/, 'raft_recover() is refused without accept_loss');
like($error->{D}, qr/"$leader"/,        'the refusal of raft_recover() names the lost members');
my $digest = $cluster->digest($ahead);
is(force($ahead, 'accept_loss => true')->{M},
	undef, 'raft_recover() succeeds on the survivor that is furthest ahead');
ok($cluster->wait_leader($ahead), 'a survivor leads after raft_recover()');
is($cluster->digest($ahead), $digest, 'a survivor keeps all its data through raft_recover()');
ok($cluster->propose($ahead, 'alone'), 'a survivor takes commands after raft_recover()');

# --- the others come back, and would be a majority of the former group ---

$cluster->start_again($leader, $dead);
$cluster->becomes(
	[ $leader, $dead, $behind ],
	qq{SELECT state = 'failed' AND reason ~ 'replaced by raft_recover.* "$ahead"' FROM raft_state()},
	't',
	'the former members stop, and say why');
is($cluster->state($ahead)->{role},
	'leader', "the former group does not disturb the recovered group's leader");

done_testing();
