
=pod

=head1 NAME

RaftManual - executes the tasks in doc/ as printed

=head1 SYNOPSIS

  my $leader = RaftManual::start($cluster);
  RaftManual::follow($cluster, 'c', 'Join again', $leader);
  RaftManual::perform($cluster, 'Add a server', 'the new server' => 'd');

=head1 DESCRIPTION

A task is a section of numbered steps, and is named by its heading.  Each step begins in bold with
where to do it and as which role.  The manual's database "app" is "postgres" here, unless a script
asks for the printed names.

A step can have blocks of SQL, settings (conf), shell commands (sh) and Python, and as text, lines
of pg_hba.conf or .pgpass, or a connection string.

The members of a group on which tasks are executed connect as the manual says: as the role "raft",
which is no superuser, with its password, and to their database only.  Except in the long form,
the servers store that password with a single iteration of SCRAM.

=cut

package RaftManual;

use strict;
use warnings;

use Digest::SHA qw(hmac_sha256 sha256);
use File::Temp  ();
use FindBin;
use IPC::Run     ();
use List::Util   qw(pairs pairvalues);
use MIME::Base64 qw(encode_base64);
use PostgreSQL::Test::Utils;
use RaftAdvice;
use RaftCluster;
use Test::More;

my $top    = "$FindBin::RealBin/../..";
my $home   = File::Temp::tempdir(CLEANUP => 1);
my $fenced = qr/^```(\w*)\n(.*?)^```/ms;
my %executed;    # {title}{code}

our %listens;    # the ports of the servers that accept TCP
our $installed = "$home/installed";

# The servers inherit this in place of ~/.pgpass.
$ENV{PGPASSFILE} = "$home/.pgpass";

# A SCRAM secret for this password, with one iteration.  With the usual 4096, computing the proof
# is most of what a connection costs.
sub scram_secret
{
	my ($password) = @_;
	my $salt       = pack 'N4', map { rand 2**32 } 1 .. 4;
	my $salted     = hmac_sha256($salt . pack('N', 1), $password);

	return sprintf 'SCRAM-SHA-256$1:%s$%s:%s', map { encode_base64($_, '') } $salt,
	  sha256(hmac_sha256('Client Key', $salted)), hmac_sha256('Server Key', $salted);
}

# Puts such a secret in the place of the password of the members' role, except in the long form.
sub with_secret
{
	my ($code) = @_;

	return $code if $ENV{RAFT_LONG};
	return $code =~ s/^CREATE ROLE raft [^;]*PASSWORD '\K([^']+)/scram_secret("$1")/mer;
}

# Gives a running server the members' role of the manual, with its password and its line in
# pg_hba.conf.  That line is for the Unix socket here, over which a RaftCluster connects.
sub admit_members
{
	my ($cluster, $name) = @_;
	my $node     = $cluster->node($name);
	my $setup    = section('Form a group of three');
	my ($role)   = $setup =~ /^(CREATE ROLE raft .*)/m;
	my ($pgpass) = $setup =~ /^(\*:.*\n)/m;
	my @rule     = $setup =~ /^host +(\S+) +(\S+) +\S+ +(\S+)$/m;

	$cluster->{members_role} = 'raft';
	$node->safe_psql('template1', with_secret($role));
	do_pgpass($node, $pgpass);
	prepend_hba($node, "local @rule\nlocal all,replication raft reject\n");
	$node->reload;
	return;
}

# Starts a group whose members connect as the manual says, with three rows in table item.
# Returns the leader.
sub start
{
	my ($cluster) = @_;

	$cluster->start_servers;
	foreach my $name ($cluster->names)
	{
		admit_members($cluster, $name);
		$cluster->node($name)
		  ->safe_psql('postgres', 'CREATE ROLE app LOGIN; CREATE EXTENSION raft_pg');
	}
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
	my ($title, $printed_names) = @_;
	my @pages = map { slurp_file($_) } glob "$top/doc/*/*.md";
	my @found = map { /^## \Q$title\E\n(.*?)(?=^## |\z)/ms } @pages;

	die "the manual needs exactly one section \"$title\"" if @found != 1;
	$found[0] =~ s/\bapp\b/postgres/g if !$printed_names;
	return $found[0] =~ s/^   //mgr;
}

# The blocks of code of a task, for this node and, if it joins, a member.
sub blocks
{
	my ($cluster, $name, $title, $member) = @_;
	my $text = section($title);

	$text                   =~ s/host=10\.0\.0\.1 [^']*/$cluster->conninfo($member)/ge;
	$text                   =~ s/'d'/'$name'/g;
	return pairvalues $text =~ /$fenced/g;
}

# Pastes all blocks into psql on one node, and returns the output.
sub follow
{
	my ($cluster, $name) = @_;
	return $cluster->node($name)->safe_psql('postgres', join '', blocks(@_));
}

# Host and port of the server at an address of the manual: 10.0.0.1 is a, 10.0.0.2 is b, and so on.
# 10.0.1.x is another way to the same server.
sub address
{
	my ($cluster,   $address) = @_;
	my ($other_way, $number)  = $address =~ /^10\.0\.(\d)\.(\d)$/ or die "no server at $address";
	my $node = $cluster->node(chr(ord('a') + $number - 1));

	return [ $other_way ? 'localhost' : '127.0.0.1', $node->port ] if $listens{ $node->port };
	return [ $node->host . ($other_way ? '/.' : ''), $node->port ];
}

# Replaces the manual's addresses, node name and timeout for logins by those of the test.
sub localize
{
	my ($cluster, $name, $code) = @_;

	$code =~ s{host=(10\.0\.[\d.,]+)}{
		my @servers = map { address($cluster, $_) } split /,/, $1;
		'host=' . join(',', map { $_->[0] } @servers) . ' port=' . join(',', map { $_->[1] } @servers)
	}ge;
	$code        =~ s{\b(\w)=(10\.0\.\d\.\d)}{"$1=" . join ':', @{ address($cluster, $2) }}ge;
	$code        =~ s/(raft_pg.node = )'\w'/$1'$name'/;
	$code        =~ s/\bconnect_timeout=\K\d+/$RaftCluster::patience/g;
	$code        =~ s{\b10\.0\.\d\.\d/}{127.0.0.1/}g;
	return $code =~ s/(raft_start|raft_join)\('\w'/$1('$name'/r;
}

# The nodes that a step means by words such as "the leader".
sub nodes_at
{
	my ($cluster, $place, %places) = @_;

	return ref $places{$place} ? $places{$place}->() : $places{$place} if $places{$place};
	return $cluster->names                              if $place =~ /^every server$/;
	return $cluster->wait_leader                        if $place eq 'the leader';
	return ($cluster->names)[0]                         if $place eq 'the clients';
	return ($cluster->others($cluster->wait_leader))[0] if $place =~ /^(any server|a follower)$/;
	die "the test does not say which node is \"$place\"";
}

# --- the kinds of blocks ---
#
# Each function gets the node, the code, and the step: its name, role, and the options of perform().

# Runs a program as a test, and returns its output.
sub execute
{
	my ($step, $input, @command) = @_;
	my ($out, $err);

	ok(IPC::Run::run(\@command, \$input, \$out, \$err, IPC::Run::timeout($RaftCluster::patience)),
		$step->{name})
	  or die $err;
	chomp $out;
	return $out;
}

sub do_sql
{
	my ($node, $code, $step) = @_;

	return execute($step, with_secret($code), qw(psql -XAtq -v ON_ERROR_STOP=1 -U),
		$step->{role}, '-d', $node->connstr($step->{database} // 'postgres'));
}

# A server that is not running starts with these settings.
sub do_settings
{
	my ($node, $code) = @_;

	$node->append_conf('postgresql.conf', $code);
	if    (!-e $node->data_dir . '/postmaster.pid') { $node->start }
	elsif ($code =~ /shared_preload_libraries/)     { $node->restart }
	else                                            { $node->reload }
	return;
}

# Puts lines before those of initdb, which trust everybody.
sub prepend_hba
{
	my ($node, $lines) = @_;
	my $file = $node->data_dir . '/pg_hba.conf';
	my $rest = slurp_file($file);

	unlink $file;
	append_to_file($file, $lines . $rest);
	return;
}

# From now on the manual's addresses lead to this server over TCP.  No page admits a superuser
# there, or the members' role to another database.
sub do_hba
{
	my ($node, $code) = @_;

	prepend_hba($node, $code . 'host all,replication raft,"' . getpwuid($<) . qq{" all reject\n});
	$node->append_conf('postgresql.conf', q{listen_addresses = '127.0.0.1'});
	$listens{ $node->port }++ ? $node->reload : $node->restart;
	return;
}

sub do_pgpass
{
	my ($node, $code) = @_;

	append_to_file($ENV{PGPASSFILE}, $code);
	chmod 0600, $ENV{PGPASSFILE};
	return;
}

# PostgreSQL's programs connect to the node, and make runs in the sources.  What sudo installs goes
# below $installed, since other tests use the servers' installation meanwhile.
sub do_shell
{
	my ($node, $code, $step) = @_;
	my $directory = $code =~ /\bmake\b/ ? $top : $home;
	local @ENV{qw(PGHOST PGPORT)} = ($node->host, $node->port);

	execute(
		$step, '',
		qw(bash -e -o pipefail -c),
		qq{cd '$directory'; sudo() { DESTDIR='$installed' "\$@"; }\n$code});
	return;
}

# Returns the port of the server to which the connection string leads.
sub do_conninfo
{
	my ($node, $code, $step) = @_;
	return execute($step, '', qw(psql -XAt -c), 'SHOW port', '-d', $code);
}

sub do_python
{
	my ($node, $code, $step) = @_;
	my $caller = $step->{python} // die "$step->{name}: the test does not call the code";

	return execute($step, "$code\n$caller", 'python3');
}

# The function that executes a block.  A block of text is recognized by its form.
sub executor
{
	my ($language, $code) = @_;
	my %by_language =
	  (sql => \&do_sql, conf => \&do_settings, sh => \&do_shell, python => \&do_python);

	return \&do_hba      if $code =~ /\A(host\w*|local) +[^= ]/;
	return \&do_pgpass   if $code =~ /\A\S+(:\S+){4}$/m;
	return \&do_conninfo if $code =~ /\Ahost=/;
	return $by_language{$language} // die "no test can execute this block:\n$code";
}

# Executes the blocks of each step, where and as whom it says; one that fails is a failed test.
# So is bad advice from any server after a step: see RaftAdvice.
# Options: steps (the numbers of those to do, if not all), python (code that calls what a block
# defines), adapt (a function that gets a node's name and a block, and returns the block with what
# else differs in the test), executors ({language => function}, in place of those above), printed_names
# ("app" is a database of its own, and SQL runs in the database that its step names), assumed_down
# (servers that run although the task says otherwise, and whose advice does not count), and further
# places, each with a name or a function that returns names.  Returns the output of each block of
# SQL, connection string and Python program, on the last node.
sub perform
{
	my ($cluster, $title, %options) = @_;
	my @outputs;

	foreach
	  my $text (grep { /^```/m } split /^(?=\d+\. )/m, section($title, $options{printed_names}))
	{
		my ($number, $place, $as) = $text =~ s/\s+/ /gr =~ /^(\d+)\. \*\*On ([^,*]*)(.*?)\*\*/
		  or die "a step of \"$title\" does not say where to do it";
		my $role = $as =~ /as `(\w+)`/ ? $1 : getpwuid($<);

		($options{database}) = $as =~ /in `(\w+)`/ if $options{printed_names};
		next if $options{steps} && !grep { $_ == $number } @{ $options{steps} };
		foreach my $block (pairs $text =~ /$fenced/g)
		{
			my ($language, $code) = @$block;
			my $executor = $options{executors}{$language} // executor($language, $code);
			my @output;

			foreach my $name (nodes_at($cluster, $place, %options))
			{
				my $adapted = $options{adapt} ? $options{adapt}->($name, $code) : $code;

				@output = $executor->(
					$cluster->node($name),
					localize($cluster, $name, $adapted),
					{ %options, name => "$title: step $number on $name", role => $role });
			}
			push @outputs, @output;
			$executed{$title}{$code} = 1;
		}
		RaftAdvice::check($cluster, $title, $number, @{ $options{assumed_down} // [] });
	}
	return @outputs;
}

# The blocks of the task pages that this script has not executed, except in tasks that it leaves to
# other scripts.
sub not_executed
{
	my $others = join '', map({ slurp_file($_) } "$top/test/containers", glob "$top/test/apps/*.sh"),
	  grep { /^use RaftManual;/m } map { slurp_file($_) }
	  grep { !m{/\Q$FindBin::RealScript\E$} } glob "$top/test/t/*.pl";
	my @missed;

	foreach my $title (map { slurp_file($_) =~ /^## (.*)/mg } glob "$top/doc/tasks/*.md")
	{
		next if !$executed{$title} && $others =~ /'\Q$title\E'/;
		push @missed, map { "$title: $_" }
		  grep { !$executed{$title}{$_} } pairvalues section($title) =~ /$fenced/g;
	}
	return @missed;
}

# Returns true if the installed pgBackRest supports the servers' version of PostgreSQL.
sub pgbackrest_knows_server
{
	my %known_since = (15 => 2.41, 16 => 2.46, 17 => 2.53, 18 => 2.55);
	my ($release)   = `pgbackrest version`  =~ /(\d+\.\d+)/ or die 'pgBackRest is not installed';
	my ($major)     = `pg_config --version` =~ /(\d+)/;

	return $known_since{$major} && $release >= $known_since{$major};
}

# Waits until exactly these nodes vote, and have caught up.
sub wait_voters
{
	my ($cluster, @names) = @_;
	my $query = q{SELECT string_agg(concat(node, change, nullif(kind, 'voter')), ' ' ORDER BY node)
		FROM raft.members};

	$cluster->set_names(@names);
	@names = $cluster->names;
	return $cluster->wait_until(
		"the voters @names",
		sub {
			!grep { ($cluster->value($_, $query) // '') ne "@names" } @names;
		}) && $cluster->catch_up;
}

# Executes a statement as the members' role, and returns its output, or its SQLSTATE and message.
# This takes psql, since RaftClient cannot give a password.
sub as_member
{
	my ($cluster, $name, $sql) = @_;
	my (undef,    $out,  $err) = $cluster->node($name)
	  ->psql('postgres', $sql, extra_params => [qw(-U raft -v VERBOSITY=verbose)]);

	return $out . $err =~ s/^.*?ERROR: +(\w+):/$1/r;
}

1;
