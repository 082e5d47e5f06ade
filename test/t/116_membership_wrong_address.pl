# A follower repairs itself at the address where its stream has found the leader, whatever
# raft_pg.members has said since.

use strict;
use warnings;

use RaftListed;
use Test::More;

my $cluster = RaftListed->new(settings => { 'raft_pg.repair_delay' => '100ms' });
my @all     = $cluster->names;

# Tells b alone that a has this address.
sub list_a_at
{
	return $cluster->configure(['b'], members => $cluster->list(@all) =~ s/a=[\d.]+/a=$_[0]/r);
}

$cluster->start_servers;
$cluster->wait_members(@all);
$cluster->make_leader('a');
$cluster->define(
	'CREATE TABLE item (id int PRIMARY KEY, price int); INSERT INTO item SELECT generate_series(1, 300)'
);

# b misses a commit, so that it cannot be elected.  As leader it would store a's new address.
$cluster->halt('b');
$cluster->on_leader('UPDATE item SET price = 1', qw(a c));
$cluster->halt(qw(a c));
$cluster->node('a')->append_conf('postgresql.conf', "listen_addresses = '127.0.0.2'");
list_a_at('127.0.0.2');
$cluster->start_again(qw(a b));
$cluster->becomes('b', 'SELECT sum(price) FROM item',
	300, 'a follower finds its leader at the listed address');

list_a_at('127.0.0.3');
$cluster->wait_for(b => q{SELECT current_setting('raft_pg.members') ~ 'a=127.0.0.3'});
$cluster->locally(b => 'DELETE FROM item WHERE id = 1');
$cluster->on_leader('UPDATE item SET price = 2', qw(a b));
$cluster->becomes('b', 'SELECT sum(price) FROM item',
	600, 'it repairs itself from there after a wrong address was listed');

done_testing();
