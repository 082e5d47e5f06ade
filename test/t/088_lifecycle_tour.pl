# A group that is formed in SQL, and the first command in doc/concepts/commands.md, as printed.  The
# servers connect to each other as a role that is not a superuser, with a password (scram-sha-256,
# from a password file).

use strict;
use warnings;

use FindBin;
use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;

sub blocks { return slurp_file("$FindBin::RealBin/../../$_[0]") =~ /^```\w*\n(.*?)^```/msg; }

my $in_sql  = slurp_file("$FindBin::RealBin/../../doc/reference/groups-in-sql.md") =~ s/^   //mgr;
my ($start) = $in_sql =~ /^(CREATE EXTENSION raft_pg;\nSELECT raft_start\('a'.*?)^```/ms;
my ($on_leader, $on_another) = grep { /^=# /m } blocks('doc/concepts/commands.md');
BAIL_OUT('the tour has changed') if !$start || !$on_another;

my $dir = PostgreSQL::Test::Utils::tempdir();
$ENV{PGPASSFILE} = "$dir/pgpass";
append_to_file("$dir/pgpass", "localhost:*:*:raft:secret\n");
chmod 0600, "$dir/pgpass";

my $cluster = RaftCluster->new(
	settings => { 'raft_pg.election_timeout' => '1s', listen_addresses => '127.0.0.1' });
my %port = map { $_ + 1 => $cluster->node(($cluster->names)[$_])->port } 0 .. 2;

foreach my $node (map { $cluster->node($_) } $cluster->names)
{
	unlink $node->data_dir . '/pg_hba.conf';
	$node->append_conf('pg_hba.conf',
		"local all all trust\nhost app raft 127.0.0.1/32 scram-sha-256");
	$node->start;
	$node->safe_psql('postgres',
		q{CREATE ROLE raft LOGIN REPLICATION PASSWORD 'secret'; CREATE DATABASE app});
}
$cluster->{database} = 'app';

# Collapses spaces, so that column widths do not matter.
sub plain { my ($text) = @_; $text =~ s/[ \t]+/ /g; $text =~ s/^ | $//mg; return $text; }

# Runs the statements of a transcript on a server, and compares the column names or the error
# message below each.
sub follow
{
	my ($name, $leader, $transcript) = @_;

	foreach my $step (split /^(?==# )/m, $transcript)
	{
		my ($statement, $answer) = $step =~ /^=# (.*?)\n(.*)/s or next;
		my ($out,       $err);

		$answer    =~ s/node "b"/node "$leader"/;
		$statement =~ s/^(BEGIN; )(.*)/$1\n$2/;
		$cluster->node($name)->psql(
			'app', $statement,
			stdout        => \$out,
			stderr        => \$err,
			on_error_stop => 0,
			on_error_die  => 0,
			extra_params  => [ '-P', 'tuples_only=off', '-P', 'format=aligned' ]);
		if ($answer =~ /^ERROR/)
		{
			$answer =~ s/\s+$//;
			like(plain($err), qr/\Q@{[ plain($answer) ]}\E/,
				"$statement fails as the manual shows");
		}
		else
		{
			is($err, '', "$statement works as printed");
			is( (split /\n/, plain($out))[0],
				(split /\n/, plain($answer))[0],
				'a query of the tour returns the columns that the manual shows');
			cmp_ok(
				scalar(split /\n/, $out),
				'>=',
				scalar(split /\n/, $answer),
				'a query of the tour returns as many rows as the manual shows');
		}
	}
	return;
}

foreach my $name ($cluster->names)
{
	my $sql = $start =~ s/raft_start\('a'/raft_start('$name'/r =~
	  s/host=10\.0\.0\.(\d)/host=localhost port=$port{$1}/gr;

	# The role may open streams.  To copy tables, it needs what the hint says.
	my $error = $cluster->client($name)->query($sql)->{error} // {};
	is( $error->{M},
		'permission denied to take a snapshot of this node',
		"$name does not start while the members' role cannot read the tables");
	$cluster->node($name)->safe_psql('app', $error->{H});
	is($cluster->node($name)->psql('app', $sql), 0, "$name starts as the manual says");
}

my $leader = $cluster->wait_leader;
my ($another) = $cluster->others($leader);
$cluster->becomes(
	$leader, q{SELECT count(*) FROM pg_stat_raft_replication
	WHERE link = 'streaming' AND incoming AND progress = 'replicate'}, 2,
	"the first leader's streams are open");
$cluster->propose($leader, $_) foreach 1 .. 6, 'cherries', 'quinces';
follow($leader,  $leader, $on_leader);
follow($another, $leader, $on_another);
ok($cluster->value($another, 'SELECT raft_repair()'),
	"the members' role can take a snapshot with the privileges that the hint names");

done_testing();
