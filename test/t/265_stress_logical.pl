# Change data capture in both directions goes on through a repair and a replacement, each after a
# partition.  These are two rounds of the torture, with features that the short form of 261_stress_torture
# does not have.  "make torture" mixes all of them.

use strict;
use warnings;

use RaftFeatures;
use RaftTorture;
use Test::More;

RaftFeatures::force('-index workers', '-copies', 'all');
RaftTorture::run(
	operations => sub { $_[0] % 2 ? 'repair' : 'replace' },
	faults     => sub {
		+{ faults => [ { what => 'cut off', victim => 'the leader' } ], lasts => 1.5, pause => 0 };
	});

done_testing();
