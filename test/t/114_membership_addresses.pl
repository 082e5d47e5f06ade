# The members turn on TLS and change their addresses, as the manual says.  They keep their options, and
# no other server is taken for one of them.  A restored server checks its own databases.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftManual;    # first, so that the password file is that of RaftDatabases
use RaftDatabases;
use RaftDirectory;
use RaftExtra;
use RaftShorthand qw(run);
use Test::More;

plan skip_all => 'the server has no TLS' if !check_pg_config('#define USE_OPENSSL 1');

my $cluster = RaftDatabases->new;
my @all     = $cluster->names;
my $tls     = File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir());

sub perform { return RaftManual::perform($cluster, @_); }
sub at      { return "$_[1]:" . $cluster->node($_[0])->port; }

# Makes one certificate for all addresses, which is its own authority.
sub issue_certificate
{
	system_or_bail(
		qw(openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=raft),
		-addext => 'subjectAltName=' . join(',', 'DNS:localhost', map { "IP:127.0.0.$_" } 1 .. 4),
		-keyout => "$tls/server.key",
		-out    => "$tls/server.crt");
	chmod 0600, "$tls/server.key";
	return system_or_bail('cp', "$tls/server.crt", "$tls/ca.crt");
}

# Sets raft_pg.members on these servers, and starts those that are down.
sub list
{
	my ($names, @addresses) = @_;
	my $members = join ', ', map { "$all[$_]=$addresses[$_]" } 0 .. $#all;

	return perform(
		'Change an address',
		'every server' => sub { @$names },
		adapt        => sub { $_[1] =~ s/'.*'/'$members'/r });
}

# Stops a server, and lets it listen at another address from its next start on.
sub move
{
	my ($name, $address) = @_;

	$cluster->halt($name);
	return $cluster->node($name)->append_conf('postgresql.conf', "listen_addresses = '$address'");
}

# A test: on this node, the groups of both databases come to have these addresses, and require TLS.
sub addresses_become
{
	my ($name, $addresses, $property) = @_;
	my $query = q{SELECT string_agg(regexp_replace(conninfo,
		'.*host=(\S+) port=(\d+) sslmode=verify-full .*', '\1:\2'), ' ' ORDER BY node) FROM raft.members};
	my $both = sub {
		join '; ', map { $cluster->value($name, $query, dbname => $_) // '' } qw(postgres app);
	};

	$cluster->wait_until($property, sub { $both->() eq "@$addresses; @$addresses" });
	return is($both->(), "@$addresses; @$addresses", $property);
}

# A test: raft_check() comes to report no error.
sub all_work
{
	my $query =
	  q{SELECT concat(string_agg(detail, ' ')) FROM raft_check() WHERE severity = 'error'};
	my ($property) = @_;

	return $cluster->in_database(postgres => sub { $cluster->becomes(['a'], $query, '', $property) }
	);
}

$cluster->start;
$cluster->define('CREATE TABLE item AS SELECT generate_series(1, 300) AS id');
my @addresses = map { at($_, '127.0.0.1') } @all;

# --- TLS ---

my %in_test = (
	adapt     => sub { $_[1] =~ s{/etc/postgresql/tls}{$tls}gr },
	executors => { text => sub { RaftManual::prepend_hba(@_); $_[0]->reload } });

issue_certificate();
perform('Turn on TLS', steps => [1], %in_test);
$cluster->becomes(\@all, 'SHOW ssl', 'on', 'the servers offer TLS');
perform('Turn on TLS', steps => [ 2, 3 ], %in_test);
addresses_become('a', \@addresses, 'members that get new options keep their addresses');

issue_certificate();
perform('Renew certificates');
$cluster->node('b')->restart;
all_work('a member connects again after the certificates were renewed');

# --- one member moves ---

$cluster->settle;
my $port = $cluster->node('c')->port;
$cluster->in_database(
	postgres => sub {
		$cluster->on_leader(
			"SELECT raft_alter_node('c', 'host=localhost port=$port dbname=postgres')");
	});
addresses_become(
	'a',
	[ @addresses[ 0, 1 ], "localhost:$port" ],
	'raft_alter_node() keeps the options of a member that moves');

# The leader looks at the last member first.  So when b has its new address, c was considered.
$addresses[1] = at(b => '127.0.0.2');
move(b => '127.0.0.2');
list(\@all, @addresses);
addresses_become(
	'a',
	[ @addresses[ 0, 1 ], "localhost:$port" ],
	'the list replaces an address that fails, but none that works');

$addresses[1] = at(b => '127.0.0.3');
$cluster->halt('c');
move(b => '127.0.0.3');
list([qw(a b)], @addresses[ 0, 1, 1 ]);
addresses_become(
	'a',
	[ @addresses[ 0, 1 ], "localhost:$port" ],
	'a member gets no address at which another node answers');

my $original = RaftDirectory::replace($cluster->node('c'),
	RaftDirectory::copy($cluster->node('c')->data_dir, "$tls/clone"));
$addresses[1] = at(b => '127.0.0.2');
move(c => '127.0.0.3');
$cluster->node('c')->start;
$cluster->in_database(postgres =>
	  sub { $cluster->becomes(['c'], 'SELECT state FROM raft_state()', 'failed', 'a clone fails') }
);
move(b => '127.0.0.2');
list([qw(a b)], @addresses[ 0, 1 ], at(c => '127.0.0.3'));
addresses_become(
	'a',
	[ @addresses[ 0, 1 ], "localhost:$port" ],
	'a member gets no address at which a clone of it answers');
$cluster->halt('c');
RaftDirectory::put_back($cluster->node('c'), $original);

# --- all members move ---

@addresses = map { at($_, '127.0.0.4') } @all;
move($_, '127.0.0.4') foreach @all;
list(\@all, @addresses);
addresses_become('c', \@addresses, 'a corrected list is enough if all addresses change');
all_work('the members then reach each other in all ways');
$cluster->settle;
ok($cluster->define('INSERT INTO item VALUES (301)'), 'the group takes writes');
is(run($_, 'SELECT count(*) FROM item'), 301, "$_ has all rows") foreach @all;

# --- a restore at another address ---

my $restored = $cluster->node('a');

# Restores the backup at 127.0.0.1, with this address in the list, and recovers.  Returns the database
# in which raft_check() then finds the rows of a new unlogged table.
sub restore
{
	my ($listed) = @_;

	$cluster->halt(@all);
	RaftDirectory::replace($restored, $restored->backup_dir . '/nightly');
	move(a => '127.0.0.1');
	list(['a'], $listed, @addresses[ 1, 2 ]);
	run('a', 'SELECT raft_recover(accept_loss => true)', 'postgres');
	$cluster->on_leader('CREATE UNLOGGED TABLE cache AS SELECT 1', 'a');
	return run('a', q{SELECT database FROM raft_check() WHERE problem = 'unlogged rows'},
		'postgres');
}

$restored->backup('nightly');
is(restore($addresses[0]), 'app', 'a recovered node without an address checks the right database');
is(restore(at(a => '127.0.0.1')), 'app', 'a recovered node checks it at its listed address');
addresses_become('a', [ at(a => '127.0.0.1') ], 'a recovered node keeps its options');
like(
	(perform('Wait for all members', 'any server' => 'a'))[0],
	qr/^\|b\|error\|no member\|.*\n\|c\|error\|no member\|/m,
	'the wait for all members includes listed servers that have not joined');

end_unless_extra();

# --- a witness that is listed by its host name ---

$cluster->empty('b');
$cluster->configure(['b'], node => '');
list([qw(a b)], at(a => '127.0.0.1'), at(b => 'localhost'), $addresses[2]);
run('a', 'GRANT EXECUTE ON FUNCTION raft.admit TO raft', 'postgres');
$cluster->node('b')
  ->append_conf('postgresql.conf',
	"ssl = on\nssl_cert_file = '$tls/server.crt'\nssl_key_file = '$tls/server.key'");
$cluster->node('b')->restart;
run('b', $_, 'postgres')
  foreach 'CREATE EXTENSION raft_pg',
  q{CREATE ROLE raft LOGIN REPLICATION BYPASSRLS PASSWORD 'it''s secret' IN ROLE pg_read_all_data},
  "SELECT raft_join('b', 'postgresql://raft\@"
  . at(a => '127.0.0.1')
  . "/postgres', kind => 'witness')";
is( run('a', q{SELECT host FROM raft_cluster WHERE node = 'b'}, 'postgres'),
	at(b => 'localhost'),
	'a server that joins by a call gets its listed address');

done_testing();
