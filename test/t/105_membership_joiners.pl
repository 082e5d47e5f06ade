# Servers join a group whose settings are written as people type them.  Each votes as soon as it has
# caught up, also if the group is full, and an emptied one logs no alarm about its former self.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftShorthand qw(log_of);
use Test::More;

my $cluster = RaftDatabases->new(spares => ['d'], settings => { 'raft_pg.max_members' => 5 });
my $leader  = $cluster->start;
my ($lost, $other) = $cluster->others($leader);
my @abc    = $cluster->names;
my $voters = q{SELECT string_agg(node, ' ' ORDER BY node) FROM raft.members WHERE kind = 'voter'};

sub all_vote
{
	$cluster->in_database($_, sub { $cluster->wait_members(@abc, 'd') }) foreach qw(postgres app);
	return $cluster->settle;
}

# --- settings as people type them ---

my $members = $cluster->list(@abc, 'd');

$cluster->configure([ @abc, 'd' ], members => $members);
$cluster->configure(
	[$lost],
	databases => ' * , app,',
	node      => " $lost ",
	members   => ' ' . $cluster->list(reverse @abc, 'd') =~ s/([=:,])/ $1\t/gr . ',');
$cluster->becomes([$lost], 'SHOW raft_pg.databases', '*', 'a list with a star means all databases');
$cluster->becomes([$leader],
	q{SELECT count(*) FROM raft_check() WHERE object ^@ 'raft_pg.' AND node <> 'd'},
	0, 'spaces, a final comma and another order are no difference');

# --- a slow and a fast joiner ---

my $slow = RaftInjection->new($cluster, 'd');

$slow->set('snapshot_rows', 'wait');
$cluster->start_again('d');
$slow->wait_reached('snapshot_rows');

my %former =
  map { $_ => $cluster->value($lost, 'SELECT node_id FROM raft.node', dbname => $_) }
  qw(postgres app);
my $log_end = length log_of($lost);

$cluster->empty($lost);
$cluster->start_again($lost);
$cluster->in_database(
	$_,
	sub {
		$cluster->becomes([$leader], "$voters AND node_id <> $former{$cluster->database}",
			"@abc",
			'a replacement votes in ' . $cluster->database . ' while another server still copies');
	}) foreach qw(postgres app);
$slow->clear('snapshot_rows');
ok(all_vote(), 'the slower server votes afterwards');
unlike(
	substr(log_of($lost), $log_end),
	qr/has not proved|stream to Raft node "$lost"/,
	'an emptied server neither connects to itself nor takes members for strangers');

# --- a full group ---

$cluster->halt(@abc, 'd');
$cluster->node($_)->append_conf('postgresql.conf', 'raft_pg.max_members = 4') foreach @abc, 'd';
$cluster->empty($other);
$cluster->start_again(@abc, 'd');
ok(all_vote(), 'a full group replaces a server');

# --- the settings name other members ---

$cluster->configure([$_], node => "pg_$_", members => $members =~ s/(\w)=/pg_$1=/gr)
  foreach @abc, 'd';
$cluster->becomes(
	[ @abc, 'd' ],
	q{SELECT current_setting('raft_pg.node') ^@ 'pg_'},
	't', 'the servers have other names in their settings');
is($cluster->error($cluster->leader, 'CREATE DATABASE later'), '', 'CREATE DATABASE still works');
$cluster->in_database(
	later => sub {
		$cluster->becomes([ $cluster->leader ],
			$voters, "@abc d", 'the new database has the members of the main group');
	});

done_testing();
