# While servers are updated, the status of each library names the causes of the other's trouble.
# Version 1.0 sends them only as text, and later ones as codes too.

use strict;
use warnings;

use File::Basename qw(dirname);
use RaftDatabases;
use RaftDirectory;
use Test::More;

plan skip_all => 'the last release needs a clone with the whole history' if !$ENV{RELEASED_BIN};

my $cluster = RaftDatabases->new(
	database => 'postgres',

	# A tablespace without its directory makes a server's snapshots fail.
	settings => { allow_in_place_tablespaces => 'on' });
my %install = (old => dirname($ENV{RELEASED_BIN}), new => undef);
my %asker   = (old => 'a', new => 'b');

# Starts or restarts a server with the "old" or the "new" library.
sub start_with
{
	my ($name, $library) = @_;
	my $node = $cluster->node($name);

	$node->stop('fast');
	$node->{_install_path} = $install{$library};
	return $node->start;
}

# Tests: under each library, the query comes to have this value.
sub both_say
{
	my ($query, $expected, $what) = @_;

	$cluster->becomes([ $asker{$_} ], $query, $expected, "the $_ library sees that $what")
	  foreach sort keys %asker;
	return;
}

$cluster->node($_)->{_install_path} = $install{old} foreach $cluster->names;
$cluster->start;
$cluster->client($_)->run('SET raft_pg.local_writes = on', q{CREATE TABLESPACE fast LOCATION ''})
  foreach $cluster->names;
$cluster->define('CREATE TABLE stored (id int) TABLESPACE fast');
start_with('b', 'new');
$cluster->settle;

foreach my $library (qw(old new))
{
	$cluster->empty('c');

	# With an invalid list, the server does not get as far as creating the members' role.
	$cluster->node('c')->append_conf('postgresql.auto.conf', q{raft_pg.members = 'b=x'});
	start_with('c', $library);
	both_say(q{SELECT state FROM raft_cluster WHERE node = 'c' AND reason ~ 'not created role'},
		'waiting', "a server with the $library one has no role yet");

	$cluster->locally('c', q{CREATE TABLESPACE fast LOCATION ''});
	RaftDirectory::unmount_tablespace($cluster->node('c'));
	$cluster->node('c')->safe_psql('postgres', 'ALTER SYSTEM RESET raft_pg.members');
	$cluster->node('c')->reload;
	both_say(q{SELECT node FROM raft_check() WHERE problem = 'failed snapshot'},
		'c', "a snapshot has failed with the $library one");
}

done_testing();
