
=pod

=head1 NAME

RaftAdvice - checks what the servers say in the middle of a task of the manual

=head1 SYNOPSIS

  RaftAdvice::check($cluster, 'Add a server', 2);

=head1 DESCRIPTION

An administrator may read raft_cluster and raft_check() on any server after any step, and follow a remedy
blindly.  So while a task goes well, each error must have a remedy that says to wait, or one that the task
asks for anyway.  Warnings leave the timing to the administrator, and only must not give up data.

=cut

package RaftAdvice;

use strict;
use warnings;

use Test::More;

# For each task, or one step of it, the errors whose remedies are steps of that task, or of the one that it leads to.
my %next_steps = (

	# An empty server is to be started, or a name to be taken out of raft_pg.members.
	(   map { $_ => ['no member'] } 'Start three servers from settings',
		'From one server to three', 'Add a server', 'Add a witness', 'Leave the group',
		'When a majority is lost', 'Rebuild the group'),
	'Remove a server'     => [ 'no member',   'removed' ],
	'Change an address' => [ 'unreachable', 'no leader', 'no member', 'failed' ],
	'Restore'           => [ 'no member',   'in recovery', 'failed' ],
	'Recover a base backup' => [ 'no member', 'in recovery', 'failed' ],

	# The first step comes before the decision to give the servers up.
	'Restore from Barman'   => [ 'no member', 'in recovery', 'failed' ],
	'Restore from Barman 1' => ['unreachable'],

	# These tasks begin with a problem, or look for any.
	'A disk is full'       => [ 'stuck',     'unavailable' ],
	'Skip a command'       => [ 'stuck',     'unavailable' ],
	'There is no leader'   => [ 'no leader', 'unreachable' ],
	'Writes fail'          => [ 'no leader', 'unreachable' ],
	'Wait for all members' => [ 'no member', 'failed' ]);

# Returns the rows of a query in "postgres", or undef if this server cannot be asked at present.
sub ask
{
	my ($node, $query) = @_;
	my ($status, $out, $err) = $node->psql('postgres', $query, on_error_stop => 1);

	return [ split /\n/, $out ] if $status == 0;

	# A snapshot or a change of leader ends sessions, and some tasks install or remove raft_pg.
	return undef if $status == 2 || $err =~ /does not exist|shared_preload_libraries/;
	return ["$query has failed: $err"];
}

# Returns the complaints about one server's answers.
sub complaints
{
	my ($node, $title, $step) = @_;
	my $allowed = join ', ', map { "'$_'" } '',
	  map { @{ $next_steps{$_} // [] } } $title, "$title $step";

	return map { @{ ask($node, $_) // [] } }
	  q{SELECT node || ' has several rows in raft_cluster' FROM raft_cluster
		GROUP BY node HAVING count(*) > 1},
	  qq{SELECT concat_ws(': ', problem, node, detail, remedy) FROM raft_check()
		WHERE remedy ~ 'raft_recover' OR severity = 'error' AND remedy !~ '\\m[Ww]ait\\M' AND problem NOT IN ($allowed)};
}

# A test: after this step of a task, no running server gives advice that the task contradicts.  Further
# arguments name servers that the task assumes to be down.
sub check
{
	my ($cluster, $title, $step, @down) = @_;
	my @complaints;

	foreach my $name (sort keys %{ $cluster->{nodes} })
	{
		my $node = $cluster->node($name);

		next if !-e $node->data_dir . '/postmaster.pid' || grep { $_ eq $name } @down;
		push @complaints, map { "on $name: $_" } complaints($node, $title, $step);
	}
	return is(join("\n", @complaints),
		'', "$title: after step $step, each remedy says to wait or names a step of the task");
}

1;
