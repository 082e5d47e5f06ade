# Connection strings are stored in every node's log, where others can read them, so they must not
# contain secrets, not even in options that only a later libpq has.  The check relies on libpq's own
# marking of secret options, so the test can use made-up ones.

use strict;
use warnings;

use RaftCluster;
use RaftPreload;
use Test::More;

chomp(my $include = `pg_config --includedir`);

my $cluster = RaftCluster->new(nodes => ['a']);
{
	local $ENV{LD_PRELOAD} = RaftPreload::compile('options', "-I$include");
	$cluster->start_servers;
}
my $node = $cluster->node('a');
$node->safe_psql('postgres', 'CREATE EXTENSION raft_pg');

sub start_with
{
	my ($option) = @_;
	my $client   = $cluster->client('a');
	my $result   = $client->query(qq[SELECT raft_start('a', '{"a": "host=/nowhere $option"}')]);
	$client->close;
	return $result->{error} // {};
}

my @refused = (
	[ 'password',            qr/contains a password/ ],
	[ 'sslpassword',         qr/contains a password/ ],
	[ 'oauth_client_secret', qr/must not set "oauth_client_secret"/ ],
	[ 'coming_secret',       qr/must not set "coming_secret"/ ],
	[ 'scram_client_key',    qr/must not set "scram_client_key"/,    'for debugging' ],
	[ 'scram_server_key',    qr/must not set "scram_server_key"/,    'for debugging' ],
	[ 'sslkeylogfile',       qr/must not set "sslkeylogfile"/,       'for debugging' ],
	[ 'coming_debug_option', qr/must not set "coming_debug_option"/, 'for debugging' ]);
foreach my $case (@refused)
{
	my ($option, $message, $detail) = @$case;
	my $error = start_with("$option=hush");

	is($error->{C}, '42501', "$option is refused");
	like($error->{M} // '',
		$message, 'the refusal of a secret option says which kind of option it is');
	like(
		$error->{D} // '',
		$detail ? qr/$detail/ : qr/shown to its readers/,
		'the refusal of a secret in a connection string has a detail that says why');
	is(scalar(grep { /hush/ } map { $_ // '' } @$error{qw(M D H)}),
		0, 'the refusal of a secret does not repeat it');
}
is(start_with('replication=database')->{C},
	'22023', 'an option that raft_pg sets itself is refused as invalid, not as secret');
is($cluster->value('a', 'SELECT count(*) FROM raft.node'),
	0, 'a refused raft_start() stores no node');

is_deeply(start_with('coming_option=open'),
	{}, 'an option of a later libpq is accepted if it is no secret');
is( $cluster->value('a', 'SELECT conninfo FROM raft.members'),
	'coming_option=open host=/nowhere',
	'an unknown option that is no secret is shown in raft.members');

done_testing();
