# A server crashes at a step of CREATE DATABASE or DROP DATABASE, always with the same name.  No two
# databases of that name are ever writable, none is lost that should stay, and a client's answer is true.
#
# The long form crashes each server at every step: with three servers, with one of them away, and with
# a witness.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use Test::More;

# Each injection point is held on the leader (0) or on a follower (1).  Those with "row" and "label"
# precede the commit of that change.
my %steps = (
	CREATE => [
		qw(0:requested 0:row_creating 0:node_started 1:label_creating 1:node_started 0:row_ready 0:label_ready 1:label_ready)
	],
	DROP => [
		qw(0:requested 0:row_dropping 1:drop_begins 1:drop_ends 0:drop_begins 0:drop_ends 0:row_dropped)
	]);

my $cluster = RaftDatabases->new(database => 'postgres');
my $current = 0;    # the id of the database "shop" that has last taken a write
my $written = 0;    # the number of these writes
my %ended;          # the ids of earlier ones
my @faults;

# Tries to write on each running server, and notes if an earlier database takes the write.
sub probe
{
	foreach my $name (grep { $cluster->node($_)->{_pid} && $_ ne ($cluster->{witness} // '') }
		$cluster->names)
	{
		my $id = $cluster->write_row($name, 'shop') or next;

		push @faults, "$name writes to the former database $id" if $ended{$id};
		($ended{$current}, $current, $written) = (1, $id, 0) if $id ne $current;
		$written++;
	}
	return;
}

# Probes until these servers agree, and returns whether they have the database.
sub exists_on
{
	my (@names) = @_;

	$cluster->wait_until('the servers to agree', sub { probe(); $cluster->is_settled(@names) });
	return $cluster->settle(@names) =~ /shop/ ? 1 : 0;
}

# Creates or drops the database as needed, without a fault.
sub provide
{
	my ($wanted, @names) = @_;
	return if exists_on(@names) == $wanted;
	my $answer =
	  $cluster->outcome($cluster->leader, ($wanted ? 'CREATE' : 'DROP') . ' DATABASE shop');

	die "without a fault, the answer is $answer" if $answer ne 'ok' || exists_on(@names) != $wanted;
	return;
}

# Notes if the database contradicts the client's answer, or has lost a write.
sub judge
{
	my ($verb, $answer, $before, @names) = @_;

	$ended{$current} = 1 if "$verb $answer" eq 'DROP ok';
	my $exists     = exists_on(@names);
	my $has_effect = $exists == ($verb eq 'CREATE');

	push @faults, "the answer was $answer"
	  if $answer !~ /^(lost|08007)/ && ($answer eq 'ok') != $has_effect;
	push @faults, 'a new database has taken a write, and is gone'
	  if !$exists && $current ne $before;
	probe();
	push @faults, 'rows are lost' if $exists && $cluster->rows($cluster->leader, 'shop') < $written;
	return;
}

# Crashes the leader (victim 0) or a follower (1, 2) while the statement is at this step.
sub crash_at
{
	my ($layout, $verb, $step, $victim) = @_;
	my ($holder, $point) = split /:/, $step =~ s/:/:database_/r;

	provide($verb eq 'DROP', $cluster->names);
	probe();

	# Follower 1 is the witness, if there is one.
	my @servers   = ($cluster->leader, reverse $cluster->others($cluster->leader));
	my $injection = RaftInjection->new($cluster, $servers[$holder]);
	my $client    = $cluster->client($servers[0], ordinary => 1);
	my $before    = $current;

	$cluster->halt($servers[2]) if $layout eq 'one away';
	$injection->set($point, 'wait');
	$client->send_query("$verb DATABASE shop");
	$injection->wait_reached($point) or die RaftDatabases::describe($client->answer);
	probe() if "$verb $step" eq 'CREATE 0:row_ready';
	$cluster->halt($servers[$victim]);
	$injection->clear($point);

	# The other two go on alone, and use the name again, unless the victim may be one of two voters.
	my $goes_on = $layout eq 'three servers'
	  && ($verb eq 'DROP' || "$victim $step" =~ /^1 1:(label_creating|node_started)/);
	$cluster->start_again($servers[$victim]) if !$goes_on;
	my @running = grep { $cluster->node($_)->{_pid} } @servers;
	my $answer  = RaftDatabases::describe($client->answer);

	note $answer;
	push @faults, 'two servers did not suffice' if $goes_on && $answer =~ /too few servers/;
	judge($verb, $answer, $before, @running);
	provide(1, @running) if $goes_on && $verb eq 'DROP';
	$cluster->start_again($cluster->others(@running));
	exists_on($cluster->names);
	push @faults, 'another database is lost' if !$cluster->rows($cluster->leader, 'stays');
	return is_deeply([ splice @faults ],
		[], "$layout: $verb DATABASE is safe if server $victim crashes at $step");
}

$cluster->outcome($cluster->start, 'CREATE DATABASE stays');
$cluster->settle;
$cluster->write_row($cluster->leader, 'stays');

if (!$ENV{RAFT_LONG})
{
	crash_at('three servers', 'CREATE', '0:row_ready',    0);
	crash_at('three servers', 'CREATE', '1:node_started', 1);
	crash_at('three servers', 'DROP',   '0:drop_begins',  0);
}
foreach my $layout ($ENV{RAFT_LONG} ? ('three servers', 'one away', 'a witness') : ())
{
	$cluster->make_witness($cluster->{witness} = 'c') if $layout eq 'a witness';
	foreach my $victim ($layout eq 'one away' ? (0, 1) : (0, 1, 2))
	{
		foreach my $i (0 .. $#{ $steps{CREATE} })
		{
			crash_at($layout, $_, $steps{$_}[$i], $victim)
			  foreach grep { $steps{$_}[$i] } qw(CREATE DROP);
		}
	}
}

done_testing();
