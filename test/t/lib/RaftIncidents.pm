
=pod

=head1 NAME

RaftIncidents - troubles that last until the group has reacted as the manual promises

=head1 SYNOPSIS

  RaftIncidents::create($cluster, $stalls, $disk);
  RaftIncidents::endure() or die;

=head1 DESCRIPTION

The faults of RaftFaults end after seconds, so they cannot show that something waits for their end.  An incident
ends only after the reaction.  No time is measured.  Instead, the timeouts that must not be needed exceed the
suite's patience.  After each incident, raft_check() must come to find nothing.

Incidents are dealt like cards, so that a short run has all kinds.

=cut

package RaftIncidents;

use strict;
use warnings;

use File::Path qw(make_path remove_tree);
use List::Util qw(all head shuffle);
use PostgreSQL::Test::Utils;
use RaftBatches;
use RaftConsumer;
use RaftDrain;
use RaftFeatures;
use RaftIndexes;
use RaftLoad;
use RaftOperations qw(@servers);
use RaftUndecided;
use Test::More;
use Time::HiRes qw(sleep);

my ($cluster, $stalls, $disk);
my (@deck,    $deals,  $restores);

# A member must keep these options, wherever it moves.
our %settings = ('raft_pg.member_options' => 'user=raft sslmode=disable');

# With this, a server also has the locales in its data directory.
our %environment = (LOCPATH => 'locales:/usr/lib/locale');

sub create
{
	($cluster, $stalls, $disk) = @_;

	return $cluster->define(
		q{CREATE ROLE deputy LOGIN SUPERUSER; CREATE TABLE rebuilt AS SELECT generate_series(1, 300) id;
		CREATE TABLE small (id int PRIMARY KEY)});
}

sub in_main { my ($code) = @_; return $cluster->in_database(postgres => $code); }

# Returns the leader of all groups, when nothing is left to do.
sub leader
{
	$cluster->catch_up;
	$cluster->settle;
	return $cluster->leader;
}

# Lets ten election timeouts, a drain or a function's wait take longer than a test waits.  Three election
# timeouts, which the manual promises, do not.  Returns the leader.
sub lengthen_timeouts
{
	my $timeout = int($RaftCluster::patience / 9) + 1;

	leader();
	$cluster->deviate(election_timeout => "${timeout}s", drain_timeout => '1h', wait_timeout => 0);
	$cluster->wait_until(
		'the reload',
		sub {
			all { ($cluster->value($_, 'SHOW raft_pg.drain_timeout') // '') eq '1h' }
			  $cluster->names;
		});
	return leader();
}

# --- raft_check() ---

# Returns the findings on this server, or those that meet a condition.  The late consumer of RaftLogical
# is meant to lag, and to lose some members.
sub findings
{
	my ($name, $condition) = @_;

	return $cluster->value(
		$name,
		"SELECT concat(string_agg(concat_ws(' ', database, node, problem, object, detail), chr(10)))
		FROM raft_check() WHERE (problem NOT IN ('unserved slot', 'lagging slot') OR object <> 'late')
		AND " . ($condition // 'true'));
}

# A test: raft_check() comes to find nothing, and all members have their listed addresses and their options.
sub check_health
{
	my ($when) = @_;
	my $strays =
	  q{SELECT concat(string_agg(conninfo, ', ')) FROM raft.members WHERE conninfo !~ 'sslmode=disable'
		OR current_setting('raft_pg.members') !~ (node || '=[\d.]+:' || substring(conninfo FROM 'port=(\d+)'))};
	my $found;

	$cluster->wait_until(
		'a healthy group',
		sub {
			my ($name) = shuffle $cluster->names;

			$found = join '', map { $_ // 'no answer' } in_main(sub { findings($name) }),
			  map { $cluster->value($name, $strays, dbname => $_) } qw(postgres app);
			return $found eq '';
		});
	return is($found, '',
		"after $when, raft_check() finds nothing, and members have their addresses and options");
}

# --- the incidents; each returns true if its tests have passed ---

# The node of one group hangs or is stopped on the leader.
sub lose_node
{
	my ($database) = @_;

	my $victim = lengthen_timeouts();

	$stalls->strike($victim, $database, 'raft_pg node', rand() < 0.5 ? 'stall' : 'stop');
	my $leader      = $stalls->await_writes;
	my $is_reported = $leader
	  && $cluster->wait_until('a finding',
		sub { findings($leader, "node = '$victim' AND severity = 'error'") });

	$stalls->end;
	return ok($leader, 'all groups leave a server that has lost a node, without a long wait')
	  && ok($is_reported,
		"a database's raft_check() reports a server that has lost the node of any group");
}

# The leader is cut off, or its followers freeze, while transactions are open.
sub lose_majority
{
	my $leader = lengthen_timeouts();
	my @others = $cluster->others($leader);
	my @clients =
	  map { $cluster->client($leader, ordinary => 1, timeout => $RaftCluster::patience) } 1, 2;

	$_->run(q{SET raft_pg.wait_timeout = 0; BEGIN; INSERT INTO purchase DEFAULT VALUES})
	  foreach @clients;
	rand() < 0.5 ? $cluster->proxy->cut([$leader], \@others) : map { $cluster->pause($_) } @others;
	$_->send_query('COMMIT') foreach @clients;
	my $are_answered = all { $_->answer->{error} } @clients;

	$cluster->deviate;
	$cluster->proxy->heal_all;
	$cluster->resume($_) foreach @others;
	return ok($are_answered, 'a leader without a majority lets its clients go');
}

# Some servers get other addresses, which the administrator lists, or first gives to raft_alter_node().
sub move
{
	my ($by_call) = @_;
	my @names     = $cluster->names;
	my @movers    = head 1 + ($by_call ? 0 : int rand @names), shuffle @names;

	foreach my $name (@movers)
	{
		my $port = $cluster->proxy->move($name);

		in_main(
			sub {
				$cluster->on_leader(
					"SELECT raft_alter_node('$name', 'host=127.0.0.1 port=$port dbname=postgres')");
			}) if $by_call;
	}
	$cluster->proxy->reset(\@movers, \@names);
	$cluster->proxy->heal_all;
	$cluster->configure(\@servers, members => $cluster->list(@names));
	return 1;
}

# Jobs rebuild indexes without a break, one of which followers build slowly, while the leader is to transfer the leadership.
sub switch_over_beside_jobs
{
	my @rebuilds = ('REINDEX TABLE rebuilt', 'ALTER TABLE rebuilt ALTER id TYPE int USING id + 0');
	local $RaftLoad::most_runnable = 0;

	$cluster->define(RaftIndexes::slow_index('rebuilt', 1));
	my $leader = lengthen_timeouts();
	my @jobs =
	  map {
		RaftLoad->start_writer($cluster, 'deputy', "$_ -- %s", timeout => $RaftCluster::patience)
	  } $rebuilds[ rand @rebuilds ], 'REINDEX INDEX CONCURRENTLY small_pkey';

	$_->wait_progress(1) foreach @jobs;
	my $drain   = RaftDrain->begin($cluster, $leader, 'raft_transfer_leadership()', 'app');
	my $is_done = $drain && RaftOperations::succeeded(switchover => $drain->end);

	$_->finish foreach @jobs;
	$cluster->deviate;
	return ok($is_done, 'a switchover succeeds beside jobs that never pause')
	  && $cluster->define(RaftIndexes::drop_indexes(['rebuilt'], ['small']));
}

# Sends a command, and keeps its backend from running while the leader is to transfer the leadership.  Returns what is wrong.
sub switch_over_beside
{
	my ($command, @login) = @_;
	my $leader  = leader();
	my $caller  = $cluster->client($leader, dbname => 'postgres');
	my $session = $cluster->client($leader, ordinary => 1, @login);
	my $pid     = $session->value('SELECT pg_backend_pid()');

	$disk->stop($_) foreach $cluster->others($leader);
	$session->send_query($command);
	$cluster->wait_for($leader,
		"SELECT count(*) FROM pg_stat_get_activity($pid) WHERE wait_event_type ~ 'Extension|Lock'");
	kill 'STOP', $pid;
	$disk->go_on($_) foreach $cluster->others($leader);
	$caller->send_query('SELECT raft_transfer_leadership()');
	sleep 1 + rand;
	my @early = grep { $cluster->state($_)->{role} eq 'leader' } $cluster->others($leader);

	kill 'CONT', $pid;
	return map { "$_, with $command" } (map { "$_ leads too early" } @early),
	  grep { $_ ne 'ok' } map { RaftDatabases::describe($_->answer) } $session, $caller;
}

# Each kind of command that needs a majority is slow during a switchover.
sub switch_over_beside_commands
{
	my @sender   = (user => 'cdc', replication => 'database');
	my @commands = (
		[ 'INSERT INTO purchase DEFAULT VALUES', user => 'shopper' ],
		['ALTER ROLE shopper CONNECTION LIMIT 40'],
		[q{SELECT raft_propose(repeat('x', 2000))}]);

	push @commands, [ 'CREATE_REPLICATION_SLOT brief LOGICAL pgoutput', @sender ],
	  [ 'DROP_REPLICATION_SLOT brief', @sender ]
	  if RaftFeatures::has('slots');
	lengthen_timeouts();
	return is(join("\n", map { switch_over_beside(@$_) } @commands),
		'', 'a switchover lets each command finish that has begun');
}

# Connects to the slots that only the script reads.  Returns the sessions when all slots are in use.
sub use_all_slots
{
	# A leader that has joined since a consumer has last read transfers the leadership, but only after ten election timeouts.
	$cluster->wait_until(
		'a leader that can serve all slots',
		sub { $cluster->value(leader(), 'SELECT 1 FROM raft.unserved_slots() HAVING count(*) = 0') }
	);
	my $leader = lengthen_timeouts();
	my %consumers =
	  map { $_ => RaftConsumer->new($cluster, $leader) }
	  RaftFeatures::has('slots') ? qw(stream late) : ();

	$consumers{$_}->start($_) foreach keys %consumers;
	$cluster->wait_for($leader, 'SELECT count(*) = 0 FROM pg_replication_slots WHERE NOT active');
	return values %consumers;
}

# All servers get each timeout that is off by default, and take a checkpoint when it has passed.
sub enable_timeouts
{
	my @consumers = use_all_slots();
	my @admins    = map { $cluster->client($_, timeout => $RaftCluster::patience) } $cluster->names;
	my @timeouts  = split ' ',
	  $admins[0]->value(
		q{SELECT string_agg(name, ' ') FROM pg_settings WHERE name ~ '^\w+_timeout$' AND boot_val = '0'}
	  );
	my $workers = q{SELECT string_agg(pid::text, ' ' ORDER BY pid) FROM pg_stat_activity
		WHERE backend_type ~ '^raft_pg (node|applier|slot sync|launcher|reconciler)'};
	my $alter = sub {
		$_->run((map { "ALTER SYSTEM SET $_ = $_[0]" } @timeouts), 'SELECT pg_reload_conf()')
		  foreach @admins;
	};
	my @before = map { $_->value($workers) } @admins;

	RaftBatches::read_logs($cluster, \my %offsets);
	$_->errors(map { "SET $_ = 0" } @timeouts) foreach @admins;
	$alter->(q{'3s'});
	sleep 5;
	$_->run('CHECKPOINT') foreach @admins;
	$alter->('DEFAULT');
	$_->close foreach @consumers;
	return is_deeply(
		[   (map { $_->value($workers) } @admins),
			RaftBatches::read_logs($cluster, \%offsets) =~ /(invalidating .*)/g ],
		\@before,
		"PostgreSQL's timeouts end no worker, and no slot that is in use");
}

# Starts a base backup of this member on a server that can reach neither the members nor the publisher.
sub start_backup
{
	my ($name) = @_;
	my $source = $cluster->node($name);
	my $server = PostgreSQL::Test::Cluster->new('restored' . ++$restores);
	local $ENV{PGPASSFILE} = '/nonexistent';

	$source->backup('latest');
	$server->init_from_backup($source, 'latest');
	remove_tree($source->backup_dir . '/latest', $server->data_dir . '/pg_hba.conf');
	$server->append_conf('pg_hba.conf', "local all all trust\nhost all raft 127.0.0.1/32 trust");
	$server->append_conf('postgresql.conf', 'max_logical_replication_workers = 0');
	$server->start;
	return $server;
}

# A backup of any member is recovered elsewhere, as a group of its own.
sub restore_backup
{
	my $last = $cluster->value(leader(), 'SELECT coalesce(max(id), 0) FROM writes');
	my $rows = "SELECT concat(sum(hashtext(id || name))) FROM writes WHERE id <= $last";
	my $listed =
	  q{SELECT concat(string_agg(problem, ', ' ORDER BY problem)) FROM raft_check() WHERE database = 'app'};
	my $wanted = $cluster->value(leader(), $rows);
	my $server = start_backup(shuffle $cluster->names);

	$server->safe_psql(postgres => 'SELECT raft_recover(accept_loss => true)');
	$server->poll_query_until(app => 'SELECT raft_is_leader()');
	my $got      = $server->safe_psql(app => "INSERT INTO purchase DEFAULT VALUES; $rows");
	my $is_alike = $cluster->wait_until('the same findings',
		sub { $server->safe_psql(postgres => $listed) eq $server->safe_psql(app => $listed) });

	$server->stop('immediate');
	remove_tree($server->data_dir);
	return is($got, $wanted,
		'a recovered backup has the rows that were committed before it, and takes writes')
	  && ok($is_alike,
		"the check of a recovered server has the findings of its database's own check");
}

# A table outgrows a follower's disk.  This is in "postgres", since commands and slots keep a node stuck.
sub outgrow_disk
{
	my ($victim) = shuffle $cluster->others(leader());
	my $grow =
	  'INSERT INTO runaway SELECT repeat(md5(i::text), 20) FROM generate_series(1, 1500) i';

	$cluster->define("DROP TABLE IF EXISTS runaway; CREATE TABLE runaway (note text); $grow");
	$disk->leave_room($victim, rand 300);
	$cluster->on_leader($_) foreach $grow, (qw(DROP TRUNCATE))[ rand 2 ] . ' TABLE runaway';
	my $has_caught_up = $cluster->catch_up;

	$disk->go_on($victim);
	return ok($has_caught_up, 'a follower whose disk is full catches up when the table is gone');
}

# The leader gets several things that a failover would lose, one after the other.
sub favor_leader
{
	my $leader  = leader();
	my $locale  = $cluster->node($leader)->data_dir . '/locales/own' . int(rand 1e6) . '.utf8';
	my $reload  = 'SELECT pg_reload_conf()';
	my %changes = (
		'setting' =>
		  [ "ALTER SYSTEM SET work_mem = 5000; $reload", "ALTER SYSTEM RESET work_mem; $reload" ],
		'unlogged rows'    => [ 'CREATE UNLOGGED TABLE cache AS SELECT 1', 'DROP TABLE cache' ],
		'replication slot' =>
		  [ map { "SELECT pg_${_}_replication_slot('own')" } qw(create_physical drop) ],
		'missing locale' => [
			"CREATE COLLATION own (locale = '" . $locale =~ s{.*/}{}r . "')", 'DROP COLLATION own' ]
	);

	make_path($locale =~ s{/[^/]*$}{}r);
	system_or_bail(qw(cp -r /usr/lib/locale/C.utf8), $locale);
	$cluster->client($leader)->run(map { split /; /, $_->[0] } values %changes);
	my @missing = keys %changes;

	$cluster->wait_until(
		'the findings',
		sub {
			my $found = findings($leader) // '';
			!(@missing = grep { $found !~ /$_/ } keys %changes);
		});
	$cluster->client(leader())->run(map { split /; /, $_->[1] } values %changes);
	remove_tree($locale);
	return is("@missing", '', 'raft_check() reports what only the leader has');
}

# Takes each attribute from the roles that the group needs, and gives it back.
sub weaken_roles
{
	my $leader = leader();
	my %sessions =
	  map { $_ => $cluster->client($_, user => 'deputy', dbname => 'postgres') } $cluster->names;
	my %columns = (
		SUPERUSER => 'super',
		LOGIN     => 'canlogin',
		map { $_ => lc } qw(REPLICATION BYPASSRLS INHERIT));
	my @found;

	foreach my $role (shuffle 'raft', scalar getpwuid $<)
	{
		foreach my $attribute (shuffle sort keys %columns)
		{
			my $query = "SELECT FROM pg_roles WHERE rolname = '$role' AND rol$columns{$attribute}";
			my $has   = sub {
				$_[0]->query('SELECT raft_barrier()');
				scalar @{ $_[0]->query($query)->{rows} };
			};

			next
			  if !$has->($sessions{$leader})
			  || $sessions{$leader}->errors("ALTER ROLE $role NO$attribute");
			push @found,
			  map { "$role has $attribute on $_" } grep { $has->($sessions{$_}) } keys %sessions;
			$sessions{$leader}->query("ALTER ROLE $role $attribute");
		}
	}
	return is(join("\n", @found),
		'', 'a change to a role that the group needs is refused, or reaches all members');
}

our %incidents = (
	'the loss of a node of the main group'    => sub { lose_node('postgres') },
	'the loss of a node of another group'     => sub { lose_node('app') },
	'the loss of the majority'                => \&lose_majority,
	'a move to listed addresses'              => sub { move(0) },
	'a move by raft_alter_node()'             => sub { move(1) },
	'a switchover beside jobs'                => \&switch_over_beside_jobs,
	'switchovers beside slow commands'        => \&switch_over_beside_commands,
	'short timeouts of PostgreSQL'            => \&enable_timeouts,
	'the recovery of a backup'                => \&restore_backup,
	'a full disk'                             => sub { in_main(\&outgrow_disk) },
	'changes to the leader alone'             => \&favor_leader,
	'changes to the roles of the group'       => \&weaken_roles,
	'a failover beside prepared transactions' => sub {
		in_main(sub { RaftUndecided::across($cluster, 'failover') });
	},
	'a snapshot beside prepared transactions' => sub {
		in_main(sub { RaftUndecided::across($cluster, 'snapshot') });
	});

# Runs some incidents, and returns true if their tests have passed.  The first call has all of them.
sub endure
{
	foreach (1 .. ($deals++ ? 2 : keys %incidents))
	{
		@deck = shuffle sort keys %incidents if !@deck;
		my $name = shift @deck;

		note "incident: $name";
		$cluster->deviate;
		$incidents{$name}->() or return 0;
		$cluster->deviate;
		check_health($name) or return 0;
	}
	return 1;
}

1;
