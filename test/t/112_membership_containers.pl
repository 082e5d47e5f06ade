# The entry point of doc/examples/docker with real servers, the variables of its Compose file, and
# the commands of doc/tasks/containers.md.  A "container" is a process with an address and
# directories of its own.  As in Docker, its name resolves only while it runs, and it gets a new
# address at each start.  The pods of doc/tasks/kubernetes.md are imitated in the same way.

use strict;
use warnings;

use File::Path qw(make_path remove_tree);
use FindBin;
use lib "$FindBin::RealBin/lib";
use IPC::Run ();
use POSIX    qw(WNOHANG);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftManual;
use RaftPreload;
use Test::More;

my $top        = "$FindBin::RealBin/../..";
my $example    = "$top/doc/examples/docker";
my $entrypoint = "$example/raft-entrypoint.sh";
my $directory  = PostgreSQL::Test::Utils::tempdir_short();
my $cluster    = RaftCluster->new(nodes => []);
my $port       = PostgreSQL::Test::Cluster::get_free_port();
my $network    = "127.112." . $$ % 250;
my $resolver   = RaftPreload::compile('names');
my @names      = qw(a b c);
my @settings   = qw(shared_buffers=16MB raft_pg.election_timeout=2s
  raft_pg.heartbeat_interval=400ms raft_pg.max_log_size=2MB);
my (%pid, %address, %exported, %overridden);
my $starts = 0;
my $domain = '';

# --- containers ---

sub log_file { return "$directory/$_[0].log"; }
sub volume   { return "$directory/$_[0].data"; }

# The environment of a container: what compose.yaml gives it, and what takes the place of the image.
sub environment
{
	my ($name) = @_;
	my %variables = slurp_file("$example/compose.yaml") =~ /^  ([A-Z_]+): (.*)/mg;

	s/^\$\{(\w+):\?.*/$exported{$1}/ foreach values %variables;
	$variables{RAFT_MEMBERS} =~ s/\w+/$&:$port/g;
	make_path("$directory/$name");
	return (
		%variables,
		RAFT_NODE             => $name,
		RAFT_INITDB_DIRECTORY => "$directory/initdb",
		PATH                  => "$FindBin::RealBin/lib:$top/test/programs:$ENV{PATH}",
		PGDATA                => volume($name),
		PGHOST                => "$directory/$name",
		TMPDIR                => "$directory/$name",
		PGPORT                => $port,
		LD_PRELOAD            => join(' ', $resolver, $ENV{LD_PRELOAD} // ()),
		RAFT_TEST_NAMES       => "$directory/names",
		%overridden);
}

sub publish_names
{
	append_to_file("$directory/names.new",
		join '', map { "$_$domain 0 " . ($address{$_} // '') . "\n" } @names);
	rename "$directory/names.new", "$directory/names" or die "rename: $!";
	return;
}

sub start
{
	my ($name) = @_;

	$address{$name} = "$network." . ++$starts;
	publish_names();
	local %ENV = (%ENV, environment($name));
	return if $pid{$name} = fork // die "fork: $!";

	open STDOUT, '>>', log_file($name) or POSIX::_exit(1);
	open STDERR, '>&', \*STDOUT        or POSIX::_exit(1);
	exec($entrypoint, '-h', $address{$name}, '-k', $ENV{PGHOST}, map { ('-c', $_) } @settings)
	  or POSIX::_exit(1);
}

# Sends the Dockerfile's stop signal, and returns the exit status.
sub stop
{
	my ($name)   = @_;
	my ($signal) = slurp_file("$example/Dockerfile") =~ /^STOPSIGNAL SIG(\w+)/m;

	kill $signal, $pid{$name};
	$cluster->wait_until("$name to stop", sub { waitpid $pid{$name}, WNOHANG }) or die;
	my $status = $?;
	delete $pid{$name};
	delete $address{$name};
	publish_names();
	return $status;
}

END
{
	local $?;
	kill 'QUIT', values %pid;
	waitpid $_, 0 foreach values %pid;
	note("--- $_\n" . slurp_file(log_file($_))) foreach grep { -e log_file($_) } @names;
}

# Runs a command in a container; returns its output if it succeeds, and otherwise its error.
sub inside
{
	my ($name, @command) = @_;
	local %ENV = (%ENV, environment($name));
	my ($out, $err);

	return IPC::Run::run(\@command, \'', \$out, \$err) ? $out =~ s/\n\z//r : "failed: $err";
}

sub sql        { return inside($_[0], qw(psql -XAtqw -U admin -d app -c), $_[1]); }
sub is_healthy { return inside($_[0], $entrypoint,                        'health') eq ''; }
sub runs       { return scalar(() = slurp_file("$directory/runs") =~ /\n/g); }

sub wait_for
{
	my ($what, $condition) = @_;
	return $cluster->wait_until($what, sub { $condition->() or select(undef, undef, undef, 0.7) });
}

sub wait_log
{
	my ($pattern, @nodes) = @_;
	return wait_for(
		$pattern,
		sub {
			grep { -e log_file($_) && slurp_file(log_file($_)) =~ $pattern } @nodes;
		});
}

sub up
{
	start($_) foreach grep { !$pid{$_} } @names;
	foreach my $name (@names)
	{
		wait_for("$name to be healthy", sub { is_healthy($name) }) or die;
	}
	return;
}

sub leader
{
	return wait_for(
		'a leader',
		sub {
			(grep { sql($_, 'SHOW transaction_read_only') eq 'off' } sort keys %pid)[0];
		});
}

# --- the manual ---

# Does what a block of the page would do with Docker.  The published port leads to a follower.
sub imitate
{
	my (undef, $code, $step) = @_;

	foreach (split /(?<!\\)\n/, $code)
	{
		if    (/^export COMPOSE_FILE=(.*)/)              { ok(-f "$top/$1", 'the file exists') }
		elsif (/^export /)                               { %exported = /(\w+)='(.*?)'/g }
		elsif (/^docker compose up( --build)? --wait$/)  { up() }
		elsif (/^docker compose rm --stop --force (.)$/) { stop($1) }
		elsif (/^docker volume rm raft_pg_data-(.)$/)    { remove_tree(volume($1)) }
		elsif (/ psql /)
		{
			my $leader = leader();
			my ($follower) = grep { $_ ne $leader } @names;

			s/host=\S+ port=\d+ dbname=\w+/host=$follower dbname=app/;
			is(inside($follower, qw(bash -c), $_),
				'CREATE TABLE', 'a client that knows only a follower can write');
		}
		else { die "cannot imitate: $_" }
	}
	return;
}

sub perform
{
	my ($section, $shell) = @_;

	return RaftManual::perform(
		$cluster, $section,
		'the host' => 'host',
		executors  => { sh => $shell // \&imitate });
}

# --- variables that are missing or wrong ---

%exported = map { $_ => 'secret' } qw(POSTGRES_PASSWORD RAFT_PASSWORD APP_PASSWORD);
foreach my $variable (qw(RAFT_NODE RAFT_MEMBERS RAFT_PASSWORD))
{
	like(
		inside('a', 'env', '-u', $variable, $entrypoint),
		qr/^failed: .*error: $variable is not set: \w+/,
		"$variable is required");
}
like(inside('a', 'env', "RAFT_PASSWORD=1\n2", $entrypoint), qr/line break/, 'as a single line');
like(inside('a', $entrypoint), qr/init scripts cannot be read/, 'and so are the init scripts');
ok(!-e volume('a') . '/PG_VERSION', 'the volume stays empty');
like(inside('a', $entrypoint, '--version'), qr/^postgres \(PostgreSQL\)/,
	'other commands just run');

# --- three nodes, whose names resolve one after the other ---

my $password = q{ :a\b'c"d$e `f` *#ä\\};
make_path("$directory/initdb");
system_or_bail('cp', glob("$example/initdb/*"), "$directory/initdb");
append_to_file("$directory/initdb/0_count.sh", "echo \$RAFT_NODE >>$directory/runs\n");
append_to_file("$directory/runs",              '');
append_to_file("$directory/secret",            "$password\n");
%exported   = RaftManual::section('Start three containers') =~ /(\w+_PASSWORD)='(.*?)'/g;
%overridden = (
	POSTGRES_USER      => 'admin',
	PGPASSWORD         => 'meant for psql',
	RAFT_PASSWORD      => '',
	RAFT_PASSWORD_FILE => "$directory/secret");

start($_) foreach qw(c b);
ok(wait_log(qr/ a$/m, 'names'), 'the name of a is looked up before it resolves');
ok(!is_healthy('b'),            'two nodes of a new group are not healthy');
is(runs(), 0, 'and run no init scripts');

perform('Start three containers');
is(runs(), 1, 'with the third the group is formed, and one node runs the init scripts');
is(sql($_, 'SELECT raft_barrier() > 0'), 't', "$_ is up to date") foreach @names;
is(sql($_, q{SELECT tableowner FROM pg_tables WHERE tablename = 'orders'}),
	'app_user', "$_ has their role, and its table")
  foreach @names;

my @as_member = ('psql', '-XAtw', 'host=a dbname=app user=raft', '-c', 'SELECT 1');
is(inside('b', 'env', "PGPASSWORD=$password", @as_member), 1, 'the password is taken literally');
like(inside('b', qw(env -u PGPASSWORD), @as_member), qr/no password supplied/, 'and is needed');
is( sql('a', q{SELECT address, auth_method FROM pg_hba_file_rules ORDER BY line_number LIMIT 2}),
	"samenet|scram-sha-256\nall|reject",
	'and only good in the network of the containers');
unlike(slurp_file("/proc/$pid{a}/environ"), qr/RAFT_PASSWORD/, 'the server does not inherit it');

# --- addresses that change ---

my $old     = leader();
my $session = IPC::Run::start(
	[   qw(psql -X -U admin -d app -h),
		"$directory/$old", '-p', $port, '-c', 'SELECT pg_sleep(1000)' ],
	\'',
	'>&',
	\my $ignored);
wait_for('the session',
	sub { sql($old, q{SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'}) });
is(stop($old), 0, 'the stop signal shuts the leader down cleanly, although a client is connected');
$session->finish;
is(sql(leader(), q{INSERT INTO orders VALUES (1, 'apples')}), '', 'the others take writes');
up();
is(sql($old, 'SELECT item FROM orders'), 'apples', 'it comes back at another address');

# --- an emptied volume ---

my $members = q{SELECT string_agg(concat(node, change, nullif(kind, 'voter')), ' ' ORDER BY node)
	FROM raft.members};

perform('Replace a volume');
ok(wait_for('three voters', sub { sql(leader(), $members) eq 'a b c' }), 'c replaces itself');
is(sql('c', 'SELECT item FROM orders'), 'apples', 'and has the rows');
ok( wait_for(
		'c to lead',
		sub { leader() eq 'c' or sql(leader(), q{SELECT raft_transfer_leadership('c')}) && 0 }),
	'it takes over');
ok( wait_for(
		'the entry point to end',
		sub {
			!grep {
				(eval { slurp_file("/proc/$_/cmdline") } // '') =~ /raft-entrypoint/
			} RaftCluster::children_of($pid{c});
		}),
	'nothing waits to run the init scripts there');
is(runs(), 1, 'which have still run only once');

# --- Kubernetes ---

my $manifest = slurp_file("$top/doc/examples/kubernetes.yaml");

# Returns true if the command of this probe succeeds in a pod.
sub probe
{
	my ($kind, $pod) = @_;
	my ($command) = $manifest =~ /${kind}Probe:\s+exec:\s+command: \[(.*)\]/;

	return inside($pod, split /, /, "$example/$command" =~ tr/"//dr) eq '';
}

sub probes
{
	my ($pod) = @_;
	return join ' ', grep { probe($_, $pod) } qw(startup readiness liveness);
}

# Starts the missing pods as a StatefulSet does, and waits until all are ready.
sub roll_out
{
	start($_) foreach grep { !$pid{$_} && $manifest =~ /podManagementPolicy: Parallel/ } @names;
	foreach my $pod (@names)
	{
		start($pod) if !$pid{$pod};
		wait_for("$pod to be ready", sub { probes($pod) eq 'startup readiness liveness' }) or die;
	}
	return;
}

sub restart_pods
{
	foreach my $pod (reverse @names)
	{
		stop($pod);
		my ($other) = sort keys %pid;
		ok( wait_for(
				'a write',
				sub {
					inside(
						$other,
						'env',
						"PGPASSWORD=$exported{APP_PASSWORD}",
						qw(psql -Xqw -U app_user -d app -h),
						$address{$other},
						-c => qq{CREATE TABLE IF NOT EXISTS "$pod" ()}) eq '';
				}),
			"an application writes while a rolling update has stopped $pod");
		roll_out();
	}
	return;
}

# Does what a block of the page would do with Kubernetes.
sub imitate_kubectl
{
	my (undef, $code) = @_;

	foreach (split /(?<!\\)\n/, $code)
	{
		if    (/^kubectl create secret generic db /) { %exported = /(\w+)='(.*?)'/g }
		elsif (/--(?:from-file|filename)=(.*)/)      { ok(-e "$top/$1", "$1 exists") }
		elsif (/^kubectl rollout status /)           { roll_out() }
		elsif (/^kubectl rollout restart /)          { restart_pods() }
		elsif (/^kubectl delete pvc data-(\S+)/)     { stop($1); remove_tree(volume($1)) }
		elsif (!/^kubectl delete pod /)              { die "cannot imitate: $_" }
	}
	return;
}

stop($_) foreach @names;
{
	my %before = %overridden;
	my ($service) = $manifest =~ /serviceName: (.*)/;

	like(
		$manifest,
		qr/name: $service\nspec:\n  clusterIP: None\n  publishNotReadyAddresses: true/,
		"the pods' names resolve before they are ready");
	@names      = map { "db-$_" } 0 .. ($manifest =~ /replicas: (\d)/)[0] - 1;
	$domain     = ".$service";
	%overridden = (
		$manifest =~ /- name: ([A-Z_]+)\s+value: (.*)/g,
		POSTGRES_USER => 'admin',
		RAFT_NETWORK  => '127.0.0.0/8');
	$overridden{RAFT_MEMBERS} =~ s/[^,]+/$&:$port/g;

	start('db-0');
	wait_log(qr/cannot start yet/, 'db-0');
	is(probes('db-0'), 'liveness', 'the first pod is alive, but not ready, until the others come');
	perform('Start three pods', \&imitate_kubectl);
	my $odd = q{"host=nowhere 'ä"};
	is(sql(leader(), "CREATE DATABASE $odd"), '', 'a pod creates a database with any name');
	perform('Replace the volume of a pod', \&imitate_kubectl);
	is(sql('db-2', 'SELECT kind FROM raft.members WHERE is_self'),
		'voter', 'an emptied pod is ready only when it votes in all databases');
	perform('Update the pods', \&imitate_kubectl);
	is(sql('db-0', q{SELECT count(*) FROM pg_tables WHERE tablename ^@ 'db-'}),
		3, 'a pod that is ready after an update has all writes');

	sql('db-1', 'SELECT raft_stop()');
	is(probes('db-1'), 'readiness liveness',
		'trouble in one database fails only the startup probe');
	stop($_) foreach qw(db-1 db-2);
	ok( wait_for('no majority', sub { probes('db-0') eq 'liveness' }),
		'a pod without a majority leaves the service, and is not restarted');
	kill 'STOP', $pid{'db-0'};
	is(probes('db-0'), '', 'on a server that hangs, each probe fails by itself');
	kill 'CONT', $pid{'db-0'};
	stop('db-0');
	($domain, %overridden) = ('', %before);
	push @names, qw(a b c);
}

# --- an init script that fails, in a new group of one ---

remove_tree(volume('a'));
append_to_file("$directory/initdb/fail.sql", "SELECT 1 / 0;\n");
$overridden{RAFT_MEMBERS} = "a:$port";
start('a');
ok(wait_log(qr/error: the init scripts have failed/, 'a'), 'a script that fails is reported');
like(inside('a', $entrypoint, 'health'), qr/started, but not complete/, 'the node is not healthy');
sql('a', 'COMMENT ON ROLE raft IS NULL');
ok(is_healthy('a'), 'until an administrator says that all is done');
unlike(
	slurp_file(log_file($_)),
	qr/raft_pg assertion|TRAP:|terminating any other/,
	"$_ never crashed") foreach @names;

# --- the Dockerfile ---

my $source = "$directory/source";
make_path($source);
system_or_bail('cp', '-R', (map { glob "$top/$_" } split), $source)
  foreach slurp_file("$example/Dockerfile") =~ /^COPY (\w.*) \S+$/mg;
command_ok([ qw(make --dry-run install -C), $source ], 'the Dockerfile copies what make needs');

done_testing();
