
=pod

=head1 NAME

RaftPlants - plants findings of raft_check(), and follows their remedies

=head1 SYNOPSIS

  use RaftPlants qw(sql);
  RaftPlants::prove(
	  $cluster,
	  {   problem => 'not running',
		  plant   => sub { sql(b => app => 'SELECT raft_stop()') },
		  shows   => 'app b not running',
		  remedy  => 'Call raft_start() in that database on that server.',
		  follow  => sub { sql($_[0]{node}, $_[0]{database}, 'SELECT raft_start()') } });

=head1 DESCRIPTION

An administrator must be able to follow each remedy blindly.  prove() takes a started RaftDatabases with the
servers a, b and c, and a table of plants.  Each plant begins with a sound group that a leads, and has these keys:

  problem   the name of the finding; test/lint/plants demands a plant for each
  case      tells several plants of one problem apart
  skip      a reason not to run this plant here
  plant     a function that causes the problem
  shows     all findings that every running server must then come to show, each as "database node problem
            object", with "; " between them; or a pattern for that; or a hash with one of these for some servers
  detail    a pattern for the finding's detail
  remedy    the exact text of the remedy; a later case of the same problem may leave it out
  follow    a function that does what this text says, and gets the finding as a hash
  repeat    true if "follow" is to be called until the finding is gone, as a consumer keeps reading
  clean     a function that makes the group sound again, if other findings outlast this one
  ask       options for the sessions that call raft_check(), by default as a superuser in "postgres"
  never     a pattern for advice that no server may give in any database, from the plant until the finding is gone

A client tries to write on every server before the plant, while the finding shows, and when it is gone.

PLANTS='stuck,no leader' test/run runs only the plants whose "problem: case" begins with one of these texts.

=cut

package RaftPlants;

use strict;
use warnings;

use Exporter 'import';
use JSON::XS   ();
use List::Util qw(any);
use RaftDirectory;
use Test::More;

our @EXPORT_OK =
  qw(sql stop list recover leave_out_others start_empty findings wait_no_error $founds $revives);

# Advice that begins a new group, which gives two leaders if the present group has one or may get one.
our $founds = qr/raft_start\(\)\.|raft_recover/;

# The same, or advice that starts a server with its data, which is as bad for those that raft_recover() has left out.
our $revives = qr/$founds|start its server|bring back|raft_start|raft_confirm_identity/i;

my @servers   = qw(a b c);
my @databases = qw(postgres app);
my $cluster;
my $last_id = 0;
my %acknowledged;    # by database, the ids of the rows that the group has committed

# --- for the plants ---

# Executes each statement in one session, and returns the last value.  Dies after an error.
sub sql
{
	my ($name, $database, @statements) = @_;
	no warnings 'once';
	my $client = $cluster->client($name, dbname => $database) or die "$name: $RaftClient::error";
	my $value  = $client->run(@statements);

	$client->close;
	return $value;
}

# Stops these servers.
sub stop { $cluster->node($_)->stop foreach @_; return; }

# Makes raft_pg.members list these servers, everywhere.
sub list { return $cluster->configure(\@servers, members => $cluster->list(@_)); }

# Lets a continue alone.
sub recover { return sql(a => postgres => 'SELECT raft_recover(accept_loss => true)'); }

# The same, but first stops the others, which keep their data.
sub leave_out_others
{
	stop(qw(b c));
	return recover();
}

# Stops a server, moves its data directory away, and starts an empty server in its place.  A function can prepare
# that before the start.  Returns the old directory.
sub start_empty
{
	my ($name, $prepare) = @_;
	my $node = $cluster->node($name);

	$node->stop if $node->{_pid};
	my $old = RaftDirectory::replace($node, $node->data_dir . '.empty');
	$prepare->() if $prepare;
	$node->start;
	return $old;
}

# Returns the rows of raft_check() on a server, as an array of hashes, or undef if it does not answer.
sub findings
{
	my ($name, %options) = @_;
	my $query = q{SELECT coalesce(json_agg(c), '[]') FROM raft_check() c};
	my $json  = $cluster->in_database(postgres => sub { $cluster->value($name, $query, %options) });

	return defined $json ? JSON::XS::decode_json($json) : undef;
}

# Waits until raft_check() has no error, which some remedies demand before a restart.
sub wait_no_error
{
	return $cluster->wait_until(
		'raft_check() to have no error',
		sub {
			my $findings = findings('a');
			$findings && !any { $_->{severity} eq 'error' } @$findings;
		});
}

# --- findings ---

sub running
{
	return grep { $cluster->node($_)->{_pid} && !$cluster->{paused}{$_} } @servers;
}

# Returns the result of findings() in the form of a plant's "shows".
sub summary
{
	my ($findings) = @_;

	return 'no answer' if !$findings;
	return join '; ', map {
		join ' ',
		  grep { defined }
		  @$_{qw(database node problem object)}
	} @$findings;
}

# Returns the findings of all running servers for a plant, by server.  Notes the advice that the plant forbids.
sub look
{
	my ($plant) = @_;
	my %found = map { $_ => findings($_, %{ $plant->{ask} // {} }) } running();

	foreach my $name ($plant->{never} ? running() : ())
	{
		foreach my $finding (map { @{ $_ // [] } } $found{$name}, findings($name, dbname => 'app'))
		{
			$plant->{harmful}{"$name: $finding->{problem}: $finding->{remedy}"} = 1
			  if $finding->{remedy} =~ $plant->{never};
		}
	}
	return \%found;
}

# A test: the servers come to show what a plant's "shows" describes.  Returns the last result of look().
sub check_shown
{
	my ($plant, $shows, $property) = @_;
	my %wanted = ref $shows eq 'HASH' ? %$shows : map { $_ => $shows } running();
	my ($found, @wrong);

	$cluster->wait_until(
		$property,
		sub {
			$found = look($plant);
			@wrong = grep {
				my $shown = summary($found->{$_});
				ref $wanted{$_} ? $shown !~ $wanted{$_} : $shown ne $wanted{$_};
			} sort keys %wanted;
			return !@wrong;
		});
	ok(!@wrong, $property);
	foreach my $name (@wrong)
	{
		diag("$name should show \"$wanted{$name}\", but shows:");
		diag('  ' . summary([$_]) . ": $_->{detail}") foreach @{ $found->{$name} // [] };
	}
	return $found;
}

# Returns the findings in a result of look() that have the plant's problem.
sub planted
{
	my ($plant, $found) = @_;
	return
	  grep { $_->{problem} eq $plant->{problem} } map { @{ $found->{$_} // [] } } sort keys %$found;
}

# --- writes ---

# Tries to commit a row on each of these servers, and returns the names of those that have acknowledged theirs.
sub write_rows
{
	my ($database, $ids, @names) = @_;

	return grep {
		my $id = ++$last_id;

		!$cluster->attempt(
			$_, "INSERT INTO witnessed VALUES ($id)",
			dbname  => $database,
			options => '-c raft_pg.wait_timeout=1s -c lock_timeout=1s') && push @$ids, $id;
	} @names;
}

# A test: in each database, at least so many servers take writes, and at most one.  A change of leader between
# two attempts can look like two leaders, but only those remain.
sub check_writers
{
	my ($least, $property) = @_;
	my @wrong;

	foreach my $database (@databases)
	{
		my @writers;

		$cluster->wait_until(
			"the writers of $database",
			sub {
				@writers = write_rows($database, $acknowledged{$database} //= [], running());
				@writers >= $least && @writers <= 1;
			}) or push @wrong, "$database: @writers";
	}
	return is("@wrong", '', $property);
}

# A test: all servers come to have every row that the group has acknowledged.
sub check_rows
{
	my ($property) = @_;
	my @lacking;

	$cluster->wait_until(
		$property,
		sub {
			@lacking = map {
				my $database = $_;
				my $query =
					'SELECT count(*) FROM unnest(ARRAY['
				  . join(',', @{ $acknowledged{$database} })
				  . ']) id WHERE id NOT IN (TABLE witnessed)';

				map { "$database on $_" } grep {
					($cluster->in_database($database, sub { $cluster->value($_, $query) }) // 1) !=
					  0
				} @servers;
			} @databases;
			return !@lacking;
		});
	return is(join(', ', @lacking), '', $property);
}

# --- the driver ---

# Lets a lead, and waits until there is no finding.  That also makes each server remember which of its databases
# have nothing to report, so the next plant must make it look again.
sub begin_sound
{
	my ($property) = @_;
	my $found = check_shown({}, '', $property);

	BAIL_OUT('the next plant needs a sound group') if any { summary($_) ne '' } values %$found;
	$cluster->settle;
	return $cluster->leader eq 'a' || $cluster->lead('a') && begin_sound("$property, when a leads");
}

sub prove_plant
{
	my ($plant) = @_;
	my $title = "\"$plant->{problem}\"" . ($plant->{case} ? " ($plant->{case})" : '');

	write_rows($_, $acknowledged{$_} //= [], 'a') foreach @databases;
	$cluster->in_database($_, sub { $cluster->catch_up }) foreach @databases;
	$plant->{plant}->();
	my $found =
	  check_shown($plant, $plant->{shows}, "raft_check() shows what is expected for $title");
	my ($finding) = planted($plant, $found) or BAIL_OUT("no server shows $title");

	like($finding->{detail}, $plant->{detail}, "the detail of $title names the cause")
	  if $plant->{detail};
	is($finding->{remedy}, $plant->{remedy},
		"the remedy for $title is the one that this test follows");
	check_writers(0, "at most one server takes writes during $title");

	$plant->{follow}->($finding);
	my $is_gone = $cluster->wait_until(
		"$title to go",
		sub {
			$found = look($plant);
			return 1 if !planted($plant, $found) && any { defined } values %$found;
			$plant->{follow}->($finding) if $plant->{repeat};
			return 0;
		});
	ok($is_gone, "$title is gone after its remedy")
	  or diag(map { summary([$_]) . ": $_->{detail}\n" } planted($plant, $found));
	is(join("\n", sort keys %{ $plant->{harmful} // {} }),
		'', "no server gives advice that could lead to two leaders during $title")
	  if $plant->{never};
	check_writers(0, "at most one server takes writes after the remedy for $title");

	$plant->{clean}->() if $plant->{clean};
	begin_sound("no finding remains after $title");
	check_writers(1, "exactly one server takes writes after $title");
	return check_rows("all servers have every acknowledged row after $title");
}

sub prove
{
	($cluster, my @plants) = @_;
	my @chosen = split /,/, $ENV{RAFT_PLANTS} // '';
	my %remedy;

	$cluster->in_database($_,
		sub { $cluster->define('CREATE TABLE witnessed (id int PRIMARY KEY)') })
	  foreach @databases;
	begin_sound('a new group has no findings');
	foreach my $plant (@plants)
	{
		my $name = join ': ', $plant->{problem}, $plant->{case} // ();

		$remedy{ $plant->{problem} } = $plant->{remedy} //= $remedy{ $plant->{problem} };
		next if @chosen && !any { index($name, $_) == 0 } @chosen;
		SKIP:
		{
			skip "$name: $plant->{skip}", 1 if $plant->{skip};
			prove_plant($plant);
		}
	}
	return;
}

1;
