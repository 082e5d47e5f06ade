# Applications are told when the leader changes: by a notification, and by a function that is
# called on becoming and on ceasing to be leader.
#
# Not the README's set-up, because it tests the plain Raft interface: commands, in a group from
# raft_start().

use strict;
use warnings;

use JSON::PP ();
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftExtra;
use Test::More;

my $cluster = RaftCluster->new;
my $leader  = $cluster->start;
my ($next, $third) = $cluster->others($leader);

# The function takes its notes on each node for itself, since it is also called on followers.
$cluster->define(
	qq{
	CREATE ROLE app;
	CREATE TABLE told (id serial, is_leader boolean, term bigint, who text);
	CREATE TABLE ready (x integer);
	GRANT ALL ON told, told_id_seq, ready TO app;
	CREATE FUNCTION tell(boolean, bigint) RETURNS void LANGUAGE sql SET raft_pg.local_writes = on
		AS 'INSERT INTO public.told (is_leader, term, who) VALUES (\$1, \$2, current_user)';
	ALTER FUNCTION tell OWNER TO app;
	ALTER DATABASE postgres SET raft_pg.on_leader_change = 'public.tell'});
$cluster->locally($_, 'GRANT SET ON PARAMETER raft_pg.local_writes TO app') foreach $cluster->names;

# Waits for the next notification that matches, and returns it.
sub notified
{
	my ($client, $condition) = @_;

	while (my ($type, $body) = $client->receive(timeout => 60, notifications => 1))
	{
		my ($channel, $payload) = $type eq 'A' ? split /\0/, substr($body, 4) : next;
		my $news = JSON::PP::decode_json($payload);

		return
			"$channel $news->{node} $news->{leader} "
		  . ($news->{is_leader} ? 'leads'     : 'follows') . ' '
		  . ($news->{term} > 0  ? 'in a term' : '')
		  if $condition->($news);
	}
	return 'nothing';
}

sub told
{
	my ($name) = @_;
	return $cluster->value($name, q{SELECT string_agg(is_leader::text, ' ' ORDER BY id) FROM told})
	  // '';
}

# The members that a leader has heard from within the election timeout.
sub live
{
	my ($name) = @_;
	return $cluster->value(
		$name,
		q{SELECT string_agg(node, ' ' ORDER BY node) FROM pg_stat_raft_replication
		WHERE clock_timestamp() - last_contact < current_setting('raft_pg.election_timeout')::interval}
	) // '';
}

# --- a leader that transfers the leadership ---

is($cluster->value($leader, 'SELECT has_quorum FROM raft_state()'), 't', 'the leader has a quorum');
is($cluster->value($next,   'SELECT has_quorum FROM raft_state()'),
	't', 'a follower knows that the group has a quorum');
$cluster->eventually('the leader hears all members',
	sub { live($leader) eq join ' ', sort $next, $third });

my %client = map { $_ => $cluster->client($_) } $cluster->names;
$_->value('LISTEN raft_leader') foreach values %client;
is($cluster->value($leader, "SELECT leader FROM raft_transfer_leadership('$next')"),
	$next, 'another node becomes leader');
is( notified($client{$next}, sub { $_[0]{is_leader} }),
	"raft_leader $next $next leads in a term",
	'the sessions of a new leader are notified');
is( notified($client{$leader}, sub { ($_[0]{leader} // '') eq $next }),
	"raft_leader $leader $next follows in a term",
	'the sessions of the former leader are notified');
is( notified($client{$third}, sub { ($_[0]{leader} // '') eq $next }),
	"raft_leader $third $next follows in a term",
	'the sessions of the other followers are notified of a new leader');
$cluster->eventually('raft_pg.on_leader_change is called on the new leader',
	sub { told($next) =~ /true$/ });
$cluster->eventually('raft_pg.on_leader_change is called on the former leader',
	sub { told($leader) =~ /false$/ });
is($cluster->value($next, 'SELECT DISTINCT who FROM told'),
	'app', 'raft_pg.on_leader_change runs as its owner');

end_unless_extra();

# --- a function that fails, and one that does not end ---

$cluster->secretly(
	$third, q{CREATE OR REPLACE FUNCTION tell(boolean, bigint) RETURNS void LANGUAGE plpgsql
	SET raft_pg.local_writes = on
	AS 'BEGIN IF $1 THEN PERFORM 1 / count(*) FROM public.ready; END IF;
		INSERT INTO public.told (is_leader) VALUES ($1); END'}
);
is($cluster->value($next, "SELECT leader FROM raft_transfer_leadership('$third')"),
	$third, 'the third node becomes leader');
ok( $cluster->wait_logged($third, qr/ERROR:  division by zero/),
	'the error of raft_pg.on_leader_change is logged');
$cluster->locally($third, 'INSERT INTO ready VALUES (1)');
$cluster->eventually('raft_pg.on_leader_change is called again until it succeeds',
	sub { told($third) =~ /true$/ });
my $errors = () = slurp_file($cluster->node($third)->logfile) =~ /ERROR:  division by zero/g;
is($errors, 1, 'the error is logged once');

$cluster->secretly(
	$leader, q{CREATE OR REPLACE FUNCTION tell(boolean, bigint) RETURNS void LANGUAGE plpgsql
	SET raft_pg.local_writes = on
	AS 'BEGIN IF $1 THEN PERFORM pg_sleep(1000); END IF;
		INSERT INTO public.told (is_leader) VALUES ($1); END'}
);
is($cluster->value($third, "SELECT leader FROM raft_transfer_leadership('$leader')"),
	$leader, 'the first node becomes leader again');
ok( $cluster->wait_for(
		$leader, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'raft_pg notifier'}),
	'raft_pg.on_leader_change is running and does not end');
my $calls = $cluster->value($leader, 'SELECT count(*) FROM told');
is($cluster->value($leader, "SELECT leader FROM raft_transfer_leadership('$next')"),
	$next, 'leadership can be transferred while raft_pg.on_leader_change does not end');
$cluster->eventually(
	'raft_pg.on_leader_change is called again when its node has ceased to lead',
	sub { $cluster->value($leader, 'SELECT count(*) FROM told') > $calls });
like(told($leader), qr/false$/,
	'the last call of raft_pg.on_leader_change says that the node does not lead');

# --- a leader that dies ---

$cluster->locally($next, 'TRUNCATE told');
ok($cluster->kill9($next), 'the leader dies');
my $new = $cluster->wait_leader($leader, $third);
is( notified($client{$new}, sub { $_[0]{is_leader} && $_[0]{leader} eq $new }),
	"raft_leader $new $new leads in a term",
	"the sessions of a dead leader's successor are notified");
$cluster->eventually('a new leader no longer counts the dead one as alive',
	sub { live($new) !~ /\b$next\b/ });
$cluster->start_again($next);
$cluster->eventually('raft_pg.on_leader_change is called on a killed leader when it is back',
	sub { told($next) eq 'false' });
ok($cluster->kill9($cluster->others($new)), 'both others die');
$cluster->becomes($new, 'SELECT has_quorum FROM raft_state()', 'f', 'there is no quorum any more');

done_testing();
