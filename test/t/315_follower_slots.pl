# Across changes of leader, a failover slot delivers what a slot of one plain server does, for the
# fuzzer's scripts: see ../differential/README.md.  For more of them, run
# "make differential FEATURES=slots".

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/../differential";
use Dense;
use Encode qw(encode);
use Grammar;
use RaftInjection;
use Servers;
use Test::More;
use Thresholds;
use Trial;

my $servers = Servers->new(wal_level => 'logical');

# Returns what a script has found; '' = nothing.  It ends with a transfer, so that a former follower delivers
# the rest.  With a lower MAX_SCANNED_PAGES, that would show net effects.
sub finding
{
	my ($script, %options) = @_;
	my @without = ('situations', 'prepared', 'gin and gist', $servers->unsupported);
	my @events  = (@{ $options{events} // [] }, 'transfer 1');
	my $finding = Trial::try(
		$servers,
		sub { $script->($_[0], %options, seed => 3, without => \@without, events => \@events) },
		with            => ['slots'],
		without_pg_dump => 1,
		thresholds      => [ Thresholds::lines(3, 'MAX_SCANNED_PAGES', @without) ]);

	return $finding ? encode('UTF-8', "$finding->{check}: $finding->{text}") : '';
}

# Returns a script in which this server alone repeats an update that leaves the rows as they are.
sub planted
{
	my ($place) = @_;
	my $update = 'UPDATE public.t SET id = 1';

	return sub {
		$_[0]->run($_) foreach 'CREATE TABLE t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (1)';
		$servers->admin($place eq 'plain' ? $place : $servers->leader)->value($update);
		$_[0]->run($_) foreach $update, '-- transfer 1';
	};
}

is(finding(\&Dense::script, transactions => 20),
	'', 'a former follower delivers the changes of hundreds of similar rows');
is(finding(\&Grammar::random_script, transactions => 50, events => [ 'crash 0', 'repair 1' ]),
	'', 'a slot delivers a random script with migrations, through a crash and a repair');
cmp_ok($Trial::counts{'events of an earlier leader'},
	'>', 1000, 'the fuzzer has compared events from before a change of leader');
ok( $Trial::counts{'transactions that a consumer has resumed'},
	'a consumer has resumed within transactions after a change of leader');
ok($Trial::counts{'decided by a later leader'},
	'a transaction was prepared before a change of leader, and decided after it');
like(
	finding(planted('plain')),
	qr/^slots: .*\nonly plain: 2: UPDATE public.t id=1$/,
	'the fuzzer finds a planted gap');
like(
	finding(planted('leader')),
	qr/^slots: .*\nonly group: 2: UPDATE public.t id=1$/,
	'the fuzzer finds a planted repeat');

done_testing();
