
=pod

=head1 NAME

RaftManual - executes the tasks in doc/ as printed

=head1 SYNOPSIS

  my $leader = RaftManual::start($cluster);
  RaftManual::follow($cluster, 'c', 'Join again', $leader);
  RaftManual::perform($cluster, 'Add a node', 'the new server' => 'd');

=head1 DESCRIPTION

A task is a section of numbered steps, and is named by its heading.  Each step begins in bold with
where to do it and as which role.  The manual's database "app" is "postgres" here.

=cut

package RaftManual;

use strict;
use warnings;

use FindBin;
use PostgreSQL::Test::Utils;
use Test::More;

# Starts a group whose schema public is replicated, with three rows in table item.
# Returns the leader.
sub start
{
	my ($cluster) = @_;

	$cluster->{database} = 1;
	$cluster->start_servers;
	$cluster->node($_)
	  ->safe_psql('postgres',
		'CREATE ROLE app LOGIN; CREATE ROLE raft LOGIN REPLICATION; CREATE EXTENSION raft_pg')
	  foreach $cluster->names;
	$cluster->start_groups;
	$cluster->on_leader(
		q{CREATE TABLE item (id serial PRIMARY KEY, word text);
		GRANT ALL ON item, item_id_seq TO app;
		INSERT INTO item (word) VALUES ('x'), ('y'), ('z')})
	  && $cluster->catch_up
	  or die 'the group does not work';
	return $cluster->wait_leader;
}

# The rows of that table on a node.
sub words
{
	my ($cluster, $name, %options) = @_;
	return $cluster->value($name,
		q{SELECT coalesce(string_agg(word, ' ' ORDER BY id), '') FROM item}, %options);
}

# The text of the section with this heading, with its code not indented.
sub section
{
	my ($title) = @_;
	my @pages   = map { slurp_file($_) } glob "$FindBin::RealBin/../../doc/*/*.md";
	my @found   = map { /^## \Q$title\E\n(.*?)(?=^## |\z)/ms } @pages;

	die "the manual needs exactly one section \"$title\"" if @found != 1;
	return $found[0] =~ s/^   //mgr =~ s/\bapp\b/postgres/gr;
}

# The blocks of code of a task, for this node and, if it joins, a member.
sub blocks
{
	my ($cluster, $name, $title, $member) = @_;
	my $text = section($title);

	$text        =~ s/host=10\.0\.0\.1 [^']*/$cluster->conninfo($member)/ge;
	$text        =~ s/'d'/'$name'/g;
	return $text =~ /^```\w*\n(.*?)^```/msg;
}

# Pastes all blocks into psql on one node, and returns the output.
sub follow
{
	my ($cluster, $name) = @_;
	return $cluster->node($name)->safe_psql('postgres', join '', blocks(@_));
}

# Replaces the addresses 10.0.0.1, 10.0.0.2 and so on by those of the servers a, b and so on.
# 10.0.1.x is another way to the same server.
sub localize
{
	my ($cluster, $name, $sql) = @_;
	my $superuser = getpwuid($<);

	$sql =~ s{host=10\.0\.(\d)\.(\d)}{
		my $node = $cluster->node(chr(ord('a') + $2 - 1));
		'host=' . $node->host . ($1 ? '/.' : '') . ' port=' . $node->port
	}ge;
	return $sql =~ s/user=postgres/user=$superuser/gr =~ s/raft_start\('\w'/raft_start('$name'/r;
}

# The nodes that a step means by words such as "the leader".
sub nodes_at
{
	my ($cluster, $place, %places) = @_;

	return ref $places{$place} ? $places{$place}->() : $places{$place} if $places{$place};
	return $cluster->names                              if $place =~ /^every (node|server)$/;
	return $cluster->wait_leader                        if $place eq 'the leader';
	return ($cluster->others($cluster->wait_leader))[0] if $place =~ /^(any node|a follower)$/;
	die "the test does not say which node is \"$place\"";
}

# Does each step that has SQL or settings, where and as whom it says; SQL that fails is a failed
# test.  %places maps further places to a name, or to a function that returns names.  Returns the
# output of each block of SQL, on the last node.
sub perform
{
	my ($cluster, $title, %places) = @_;
	my @outputs;

	foreach my $step (split /^(?=\d+\. )/m, section($title))
	{
		my ($language, $code) = $step =~ /^```(sql|conf)\n(.*?)^```/ms or next;
		my ($number, $place, $as) = $step =~ s/\s+/ /gr =~ /^(\d+)\. \*\*On (.*?), (.*?)\*\*/
		  or die "a step of \"$title\" does not say where and as whom";
		my $user   = $as   =~ /^as `(\w+)`/       ? $1          : getpwuid($<);
		my $dbname = $code =~ /^CREATE DATABASE/m ? 'template1' : 'postgres';
		my ($out, $err);

		foreach my $name (nodes_at($cluster, $place, %places))
		{
			my $node = $cluster->node($name);

			if ($language eq 'conf')
			{
				$node->append_conf('postgresql.conf', $code);
				$code =~ /shared_preload_libraries/ ? $node->restart : $node->reload;
				next;
			}
			my $status = $node->psql(
				$dbname, localize($cluster, $name, $code),
				stdout       => \$out,
				stderr       => \$err,
				extra_params => [ '-U', $user ]);
			is($status, 0, "$title: step $number on $name") or die $err;
		}
		push @outputs, $out if $language eq 'sql';
	}
	return @outputs;
}

# Waits until exactly these nodes vote, and have caught up.
sub wait_voters
{
	my ($cluster, @names) = @_;
	my $query = q{SELECT string_agg(concat(node, change, nullif(role, 'voter')), ' ' ORDER BY node)
		FROM raft.members};

	$cluster->set_names(@names);
	@names = $cluster->names;
	return $cluster->wait_until(
		"the voters @names",
		sub {
			!grep { ($cluster->value($_, $query) // '') ne "@names" } @names;
		}) && $cluster->catch_up;
}

# SQLSTATE and message with which a statement fails; '' if it does not.
sub error
{
	my ($cluster, $name, $sql, %options) = @_;
	my $client = $cluster->client($name, %options) or die $RaftClient::error;
	my $result = $client->query($sql);

	$client->close;
	return
		$result->{error} ? "$result->{error}{C} $result->{error}{M}"
	  : $result->{lost}  ? 'lost'
	  :                    '';
}

1;
