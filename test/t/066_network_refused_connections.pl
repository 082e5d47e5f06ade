# PostgreSQL logs every connection that it refuses, and raft_pg cannot prevent that.  So if the
# reason persists until an administrator fixes it, a node tries only about once a minute; if it is
# temporary, it tries more often.  The node's own log has one line when the refusals begin, and one
# when they end.
#
# In this test an injection point makes the node ignore the delay and connect at once.  The view
# still shows when it would have connected.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftInjection;
use Test::More;

use constant ATTEMPTS => 16;

my $cluster = RaftCluster->new(
	no_observers => 1,
	nodes        => [qw(a b)],
	settings     => { 'log_min_messages' => 'warning', 'log_line_prefix' => '%m [%p] %e %u: ' });
my ($dialler, $refusing) = map { $cluster->node($_) } qw(a b);
my $passfile = PostgreSQL::Test::Utils::tempdir() . '/passfile';
append_to_file($passfile, "*:*:*:*:wrong\n");
chmod 0600, $passfile;

# The members connect with a separate role, which can be refused.
(my $members = $cluster->members) =~ s/user=\w+/user=raft passfile=$passfile/g;
$cluster->start_servers;
$cluster->create_state;
$cluster->node($_)->safe_psql('postgres',
	q{CREATE ROLE raft LOGIN REPLICATION PASSWORD 'right' IN ROLE pg_read_all_data BYPASSRLS; SELECT }
	  . $cluster->start_call($_, $members))
  foreach qw(a b);
ok($cluster->wait_leader, 'two nodes elect a leader');
my $stop = RaftInjection->new($cluster, 'a');
my $hba  = slurp_file($refusing->data_dir . '/pg_hba.conf');

sub set_hba
{
	my ($first) = @_;
	open my $file, '>', $refusing->data_dir . '/pg_hba.conf' or die "pg_hba.conf: $!";
	print $file "$first\n$hba";
	close $file;
	$refusing->reload;
	return;
}

sub link_to_b
{
	return $cluster->value('a', "SELECT $_[0] FROM pg_stat_raft_replication WHERE node = 'b'")
	  // '';
}

sub lines
{
	my ($node, $from, $pattern) = @_;
	return grep { /$pattern/ } split /\n/, slurp_file($node->logfile, $from);
}

# Returns the planned delays in seconds after each failed attempt, and the positions in the logs
# where they began.
sub planned
{
	my ($sqlstate) = @_;
	my %from = (a => -s $dialler->logfile, b => -s $refusing->logfile);
	my (@waits, %seen);

	$stop->set('impatient', 'on');
	$refusing->safe_psql(
		'postgres',
		q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE application_name = 'raft_pg: a -> b'}
	);
	my $client = $cluster->client('a');
	my $enough = $cluster->wait_until(
		"attempts refused with $sqlstate",
		sub {
			my $attempts = lines($refusing, $from{b}, " $sqlstate raft: FATAL: ");
			my $row      = $client->query(
				q{SELECT last_error_time, extract(epoch FROM next_attempt - last_error_time)
				FROM pg_stat_raft_replication
					WHERE node = 'b' AND refused_since IS NOT NULL AND next_attempt IS NOT NULL}
			)->{rows}[0];
			return 0 if !$row || $seen{ $row->[0] }++;
			push @waits, $row->[1];
			return $attempts >= ATTEMPTS;
		});
	$client->close;
	ok($enough, "$sqlstate: the other server's log has a line for each attempt");
	return (\@waits, \%from);
}

sub goes_on
{
	my ($sqlstate, $from) = @_;

	# An administrator who does not want to wait can reload the configuration.
	$stop->clear('impatient');
	$dialler->reload;
	$cluster->eventually("$sqlstate: once it is let in, the node has its stream",
		sub { link_to_b('link') eq 'streaming' });
	is(link_to_b('next_attempt IS NULL'),
		't', 'a node that has its stream plans no further attempt to connect');
	$cluster->eventually(
		'the connecting node logs one line when its stream is open again',
		sub { lines($dialler, $from->{a}, 'stream to Raft node "b" is open') == 1 });
	my @begin = lines($dialler, $from->{a}, 'could not open stream to Raft node "b"');
	is(scalar @begin, 1, 'the connecting node logs one line when its stream is first refused')
	  or diag(join "\n", @begin);
	unlike($begin[0] // '',
		qr/$sqlstate|\.c:\d/, 'the line about a refused stream is in plain words');
	return;
}

my @lasting = (
	[   '28000',
		sub { set_hba('local all raft reject') },
		sub { set_hba('') },
		'pg_hba.conf rejects connection' ],
	[   '28P01',
		sub { set_hba('local all raft scram-sha-256') },
		sub { set_hba('') },
		'password authentication failed' ],
	[   '42501',
		sub {
			$cluster->locally('b', "REVOKE CONNECT ON DATABASE postgres FROM $_")
			  for qw(PUBLIC raft);
		},
		sub { $cluster->locally('b', 'GRANT CONNECT ON DATABASE postgres TO PUBLIC') },
		'permission denied for database' ]);
foreach my $case (@lasting)
{
	my ($sqlstate, $break, $mend, $reason) = @$case;

	$break->();
	$cluster->eventually("$sqlstate: the role is let in no more",
		sub { !$cluster->client('b', user => 'raft') });
	my ($waits, $from) = planned($sqlstate);
	like(
		link_to_b('last_error'),
		qr/FATAL: $reason/,
		'pg_stat_raft_replication gives the reason of a refused login');
	cmp_ok($waits->[-1], '>=', 19.9,
		'after a lasting refusal, the next attempt to connect is at least 20 s ahead');
	cmp_ok($waits->[-1], '<=', 60.1, 'the next attempt to connect is at most a minute ahead');
	$mend->();
	goes_on($sqlstate, $from);
}

# A temporary reason, such as too many connections or a server that is starting up.
# Connection limits apply only to a role that cannot be a member's.
$cluster->locally('b', 'ALTER ROLE raft NOREPLICATION CONNECTION LIMIT 0');
my ($waits, $from) = planned('53300');
is(scalar(grep { $_ > 7.6 } @$waits),
	0, 'after a temporary refusal, the next attempt to connect is a few seconds ahead');
$cluster->locally('b', 'ALTER ROLE raft REPLICATION');
goes_on('53300', $from);

done_testing();
