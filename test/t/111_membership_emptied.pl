# Three nodes that start from settings lose their disks, or are absent, in every combination.  An
# emptied server comes back as a new member if a majority has its data, and otherwise waits.  It never
# takes its former id, and never bootstraps a second group.
#
# make check empties two servers, and EXTRA=1 also one and three, while one server starts late.  The
# long form has all combinations, and its members need their password.
#
# Not the README's set-up, because it empties servers many times, for which one listed database is
# faster.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDirectory;
use RaftExtra;
use RaftInjection;
use RaftListed;
use Test::More;

my $cluster = RaftListed->new(trust => !$ENV{RAFT_LONG});
my @abc     = qw(a b c);

sub rows { return $cluster->value($_[0], 'SELECT count(*) FROM item') // 0; }

# Starts a server that waits at this injection point, and returns its RaftInjection.
sub start_held
{
	my ($name, $point) = @_;
	my $injection = RaftInjection->new($cluster, $name);

	$injection->set($point, 'wait');
	$cluster->start_again($name);
	return $injection;
}

# --- disks that are emptied while the group is being formed ---

# The leader has heard from all logs, and is about to name them.  Then c is emptied, and hears that
# no group is formed.  When it acts on that, the group is formed with its former log.
my @naming = map { start_held($_, 'name_logs') } @abc;
$naming[0]->wait_reached('name_logs');
$cluster->empty('c');
my $opening = start_held('c', 'opening');
ok($opening->wait_reached('opening'), 'a server that is emptied during the formation bootstraps again');
$_->clear('name_logs') foreach @naming[ 0, 1 ];
ok( $cluster->on_leader('CREATE TABLE item AS SELECT 1 AS id', qw(a b)),
	'a group is formed although an initial member was emptied during the formation');
$opening->clear('opening');
ok($cluster->wait_members(@abc), 'an initial member that was emptied during the formation joins the group');
cmp_ok($cluster->id('c'), '>', 3, 'an initial member that was emptied during the formation gets a new id');

# --- the combinations ---

# Each one begins with a copy of the same group.  Files keep their inodes, or they would be clones.
my %id    = map { $_ => $cluster->id($_) } @abc;
my %data  = map { $_ => $cluster->node($_)->data_dir } @abc;
my $group = $cluster->value('a', 'SELECT group_id FROM raft.node');

$cluster->node($_)->stop foreach @abc;
RaftDirectory::copy($data{$_}, "$data{$_}.image") foreach @abc;

# i: intact and running; a: intact and absent; e: emptied and started; x: emptied and absent.
foreach my $combination ($ENV{RAFT_LONG} ? glob '{i,a,e,x}' x 3 : qw(aee iae eex))
{
	my (%of, %kind);

	@kind{@abc} = split //, $combination;
	push @{ $of{ $kind{$_} } }, $_ foreach @abc;
	my ($intact, $absent, $started, $late) = map { $of{$_} // [] } qw(i a e x);
	my $emptied = [ @$started, @$late ];

	next if !@$started;

	RaftDirectory::set_back($cluster->node($_), "$data{$_}.image") foreach @$intact, @$absent;
	my %kept =
	  map { $_ => RaftDirectory::replace($cluster->node($_), "$data{$_}.empty") } @$emptied;
	$cluster->start_again(@$intact, @$started);

	if (@$intact < 2 && @$started < 3)
	{
		my $reason = @$intact ? qr/^the group exists, but has no leader/ : qr/^waiting for/;
		my $others = join '.*',
		  map { qq{node "$_", which } . ($kind{$_} eq 'i' ? 'is a member' : 'cannot be') }
		  grep { $kind{$_} ne 'e' } @abc;

		# an emptied server is no obstacle once it answers: the reason names only the others
		foreach my $name (@$started)
		{
			my $unasked = join '|', @$started;
			ok($cluster->waits($name, qr/(?!.*node "($unasked)")$reason.*$others/),
				'an emptied server waits, and bootstraps no group')
			  or diag("$combination: $name");
			is($cluster->value($name, 'SHOW transaction_read_only'),
				'on', 'an emptied server that waits takes no writes');
		}
		$cluster->start_again(@$absent, @$late);
	}
	if (@$emptied == 2)
	{
		my ($survivor) = (@$intact, @$absent);

		ok($cluster->waits($_, qr/^the group exists, but has no leader/),
			"$combination: one of three cannot admit $_")
		  foreach @$emptied;
		like(
			slurp_file($cluster->node($emptied->[0])->logfile),
			qr/HINT: .*"When a majority is lost"/,
			'an emptied server without a majority logs what to do');
		$cluster->node($survivor)->safe_psql('app', 'SELECT raft_recover(accept_loss => true)');
	}

	ok($cluster->wait_members(@abc), "$combination: in the end there are three members");
	is(rows('a'), 0, 'three emptied servers form a new group, since nothing is left of the old one')
	  if @$emptied == 3;
	foreach my $name (@$emptied == 3 ? () : @$emptied)
	{
		is(rows($name), 1, "$name has the data");
		next if @$emptied == 2;
		cmp_ok($cluster->id($name), '>', $id{c}, 'an emptied server gets a new id');
		is($cluster->value($name, 'SELECT group_id FROM raft.node'),
			$group, 'an emptied server comes back to the same group');
	}
	$cluster->halt(@abc);
	RaftDirectory::put_back($cluster->node($_), $kept{$_}) foreach @$emptied;
	end_unless_extra();
}

done_testing();
