# Former members that run the last release (test/released/commit) stop when they reach a server that
# has continued without them by raft_recover().

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftDatabases;
use Test::More;

plan skip_all => 'the last release needs a clone with the whole history' if !$ENV{RELEASED_BIN};

my $cluster = RaftDatabases->new(database => 'postgres');

$cluster->node($_)->{_install_path} = dirname($ENV{RELEASED_BIN}) foreach $cluster->names;
$cluster->start;
$cluster->catch_up;
$cluster->halt($cluster->names);
$cluster->node('a')->{_install_path} = undef;
$cluster->start_again('a');
$cluster->node('a')->safe_psql(postgres => 'SELECT raft_recover(accept_loss => true)');

$cluster->start_again(qw(b c));
$cluster->becomes([qw(b c)],
	q{SELECT state = 'failed' AND reason ~ 'group that was replaced' FROM raft_state()},
	't', 'former members with the old library stop, and say why');
ok($cluster->on_leader('CREATE TABLE orders ()', 'a'), 'the recovered server takes writes');

done_testing();
