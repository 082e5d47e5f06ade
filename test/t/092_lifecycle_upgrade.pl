# pg_upgrade of a group's members: no Raft worker runs during the upgrade, and its result is a clone
# of the node's log that a superuser must confirm.  Meanwhile the group keeps working, with members
# of two versions.  The old version's programs are in $OLD_BIN; without it, both versions are the
# same.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::RealBin/lib";
use Cwd ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RaftCluster;
use Test::More;

my $old_bin = $ENV{OLD_BIN} || undef;
my $cluster = RaftCluster->new(older => [qw(a b c)]);
my $leader  = $cluster->start;
my @members = ($cluster->others($leader), $leader);
my $newer   = PostgreSQL::Test::Cluster->new('newer');
my $bin     = $newer->config_data('--bindir');
my $version = $newer->pg_version;
note 'from ' . $cluster->node($leader)->pg_version . " to $version";

$cluster->propose($leader, "before $_") foreach 1 .. 3;
ok( $cluster->on_leader(
		q{CREATE SCHEMA app; CREATE TABLE app.item (id serial PRIMARY KEY, word text); INSERT INTO app.item (word) VALUES ('before')}
	),
	'with a replicated table');
ok($cluster->wait_same_state, 'all three hold the same');

my $has_checksums = $cluster->value($leader, 'SHOW data_checksums') eq 'on';

# Upgrades a stopped server; the new directory takes the place of the old one.
sub upgrade
{
	my ($name, @options) = @_;
	my $old    = $cluster->node($name);
	my $new    = PostgreSQL::Test::Cluster->new("new_$name");
	my $conf   = PostgreSQL::Test::Utils::slurp_file($old->data_dir . '/postgresql.conf');
	my $cwd    = Cwd::getcwd();
	my $output = '';

	# initdb of 18 enables checksums by default, but pg_upgrade cannot add them.
	my @checksums = $version >= 18 && !$has_checksums ? '--no-data-checksums' : ();

	$new->init(extra => [ '--no-locale', '-E', 'UTF8', @checksums ]);
	$new->append_conf('postgresql.conf', "shared_preload_libraries = 'raft_pg'");
	chdir PostgreSQL::Test::Utils::tempdir();
	my $done = IPC::Run::run(
		[   'pg_upgrade',     '-d', $old->data_dir, '-D', $new->data_dir, '-b',
			$old_bin // $bin, '-B', $bin,           '-s', $old->host,     '-p',
			$old->port,       '-P', $new->port,     @options ],
		'<',
		\undef,
		'>&',
		\$output);
	chdir $cwd;
	ok($done, "pg_upgrade @options of $name") or diag($output);

	rename $old->data_dir, $old->data_dir . '.old' or die "rename: $!";
	rename $new->data_dir, $old->data_dir          or die "rename: $!";
	open my $file, '>', $old->data_dir . '/postgresql.conf' or die "postgresql.conf: $!";
	print $file $conf;
	close $file;
	delete $old->{_install_path};
	return;
}

foreach my $case (
	[ $members[0] ],
	[ $members[1], '--link' ],
	[ $members[2], $version >= 18 ? '--swap' : () ])
{
	my ($name, @options) = @$case;
	my $node = $cluster->node($name);
	my @rest = $cluster->others($name);

	my $before = $cluster->digest($name);
	$node->safe_psql('postgres', 'SELECT raft_stop()') if $name eq $members[1];
	$node->stop;
	upgrade($name, @options);
	ok($cluster->on_leader("SELECT raft_propose('while $name is away'::text)", @rest),
		'the others continue');
	ok( $cluster->on_leader(
			"ALTER TABLE app.item ADD without_$name int DEFAULT 1;
			INSERT INTO app.item (word) VALUES ('without $name')",
			@rest),
		'also with transactions and DDL');
	$node->start;
	like(
		$cluster->client($name)->query(q{INSERT INTO app.item VALUES (0, 'too early')})->{error}{C},
		qr/^(25006|55000)$/, 'the new server takes no write that it could not replicate');
	$node->safe_psql('postgres', 'SELECT raft_start()') if $name eq $members[1];
	ok( $cluster->wait_until(
			"the refusal of $name",
			sub { ($cluster->state($name)->{state} // '') eq 'failed' }),
		'the new server does not take the place of the old one by itself');
	like(
		$cluster->state($name)->{error},
		qr/this clone of the Raft log was written by another server: .*system identifier/,
		'and says why');
	like(
		$cluster->client($name)->query(q{SELECT raft_propose('x'::text)})->{error}{H} // '',
		qr/upgraded by pg_upgrade.*raft_reset_identity/,
		'and what to do');
	is($cluster->digest($name), $before, 'the data are there');
	$node->safe_psql('postgres', $_) foreach 'SELECT raft_reset_identity()', 'SELECT raft_start()';
	ok($cluster->wait_leader,     'vouched for, it is the node');
	ok($cluster->wait_same_state, 'and catches up');
	is($cluster->differences($name), '', 'with the same tables as the others');
}
$cluster->node($_)->restart foreach $cluster->names;
ok($cluster->wait_leader, 'the upgraded group starts again by itself');
ok($cluster->on_leader(q{SELECT raft_propose('after the upgrade'::text)}), 'and takes commands');
ok($cluster->on_leader(q{UPDATE app.item SET word = 'after'; INSERT INTO app.item DEFAULT VALUES}),
	'and transactions');
ok($cluster->wait_same_state, 'on all three');
is($cluster->value($_, q{SELECT count(*) FROM app.item WHERE word = 'after'}),
	4, "whose rows reach $_")
  foreach $cluster->names;
is($cluster->differences($members[0]), '', 'with the same result');
is($cluster->value($_, 'SHOW server_version_num') =~ s/....$//r,
	int("$version"), "$_ has the version that it was upgraded to")
  foreach $cluster->names;

done_testing();
