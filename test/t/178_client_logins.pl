# A server is healthy only if a client could log in, and a healthy leader refuses no login because
# its role is just being changed.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftPreload;
use RaftShorthand qw(log_of);
use Test::More;

# With mmap, the segments of shared memory are files in the data directory.
my $cluster =
  RaftDatabases->new(reuse_sessions => 0, settings => { dynamic_shared_memory_type => 'mmap' });
my %method = (a => 'reject', b => 'scram-sha-256', c => 'peer');

# Each server treats the test of logins in another way, none of which makes it unhealthy.
foreach my $name ($cluster->names)
{
	my $file  = $cluster->node($name)->data_dir . '/pg_hba.conf';
	my $rules = slurp_file($file);

	unlink $file;
	append_to_file($file,
		qq{local all "raft_pg probe" $method{$name}\nlocal all web scram-sha-256\n$rules});
}

my $first = $cluster->start;

# Waits until another server leads, and returns that, and the reason that the former leader gives.
sub successor
{
	my ($name) = @_;
	my $next = $cluster->wait_until(
		"a successor of $name",
		sub {
			(grep { ($cluster->value($_, 'SELECT raft_is_leader()') // '') eq 't' }
				  $cluster->others($name))[0];
		});

	return $next, log_of($name) =~ /.*cannot serve clients: ([\w ]+\w)/s;
}

# --- the role is just being changed ---

$cluster->define(q{CREATE ROLE web LOGIN PASSWORD 'sesame'; CREATE TABLE orders (id int)});

my $changer = $cluster->client($first);
my $refused = '';

foreach (1 .. 20)
{
	local $ENV{PGPASSWORD} = 'sesame';

	$changer->send_query(q{BEGIN; ALTER ROLE web PASSWORD 'sesame'; COMMIT;} x 4);
	$refused .=
	  (run_command([ qw(psql -Xw -U web -c), '', $cluster->node($first)->connstr('app') ]))[1];
	$changer->answer;
}
is($refused, '', 'a login succeeds while its role gets the same password again');

# --- logins hang ---

my $holder = $cluster->client($first, options => '-c raft_pg.keep_session=on');

$holder->run('BEGIN', 'LOCK pg_authid');
my ($second, $reason) = successor($first);
$holder->close;
is($reason, 'the postmaster does not answer', 'a leader whose logins hang hands over');

# --- logins fail after the authentication ---

# ALTER SYSTEM stores an empty list as an empty name.  The other file is no module of PostgreSQL.
foreach my $case ([ a => '""' ], [ b => RaftPreload::compile('quick_exit') ])
{
	my ($name, $library) = @$case;
	my $node = $cluster->node($cluster->lead($name));

	$node->append_conf('postgresql.conf', "session_preload_libraries = 'plpgsql, $library'");
	$node->reload;
	is( (successor($name))[1],
		'sessions cannot load a library',
		"leader $name hands over if sessions cannot load a library");
	$node->append_conf('postgresql.conf', "session_preload_libraries = 'plpgsql'");
	$node->reload;
	$cluster->settle;
}

# --- logins fail ---

$cluster->settle;
$second = $cluster->leader;
unlink glob $cluster->node($second)->data_dir . '/pg_dynshmem/mmap.*';
(my $third, $reason) = successor($second);
is($reason, 'logins fail', 'a leader whose logins fail hands over');
ok($cluster->on_leader('INSERT INTO orders VALUES (1)', $third), 'clients write on its successor');

is(join('', grep { log_of($_) =~ /raft_pg probe/ } $cluster->names),
	'', 'the test of logins leaves nothing in the log');
$cluster->halt($second);

done_testing();
