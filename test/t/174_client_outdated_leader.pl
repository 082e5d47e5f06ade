# A server that leads answers 57P03 until it knows the current roles and databases.  Operators get in
# meanwhile, and so do clients whom the doubt does not concern.  A follower that relays sessions
# refuses a client for good under the same condition.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftDatabases;
use RaftExtra;
use RaftInjection;
use Test::More;

my $cluster = RaftDatabases->new(
	database => 'postgres',
	settings => {
		'raft_pg.election_timeout' => '3s',
		'raft_pg.relay_roles'      => 'relayed',
		'raft_pg.relay_timeout'    => '500ms' });
foreach my $node (map { $cluster->node($_) } $cluster->names)
{
	my $file = $node->data_dir . '/pg_hba.conf';
	my $rest = slurp_file($file);

	unlink $file;
	append_to_file($file,
		"local all ann password\nlocal all +staff trust\nlocal all hired,fired reject\n$rest");
}
my $first        = $cluster->start;
my %inject       = map { $_ => RaftInjection->new($cluster, $_) } $cluster->names;
my %main_applier = map {
	$_ => $cluster->value($_,
		q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'})
} $cluster->names;
my $write = 'INSERT INTO item DEFAULT VALUES';

sub execute
{
	my $outcome = $cluster->outcome(@_);
	return $outcome eq 'ok' || die "$_[1]: $outcome";
}

# Begins a login.  Returns a function that completes it, and returns "ok" or the SQLSTATE.
sub begin_login
{
	my ($name, $user, $database, $password) = @_;
	my $client = RaftClient->begin($cluster->node($name), user => $user, dbname => $database);

	no warnings 'once';
	$client->finish if $password;
	return sub {
		$client->send_message('p', "$password\0") if $password;
		return $client->finish ? 'ok' : substr $RaftClient::error, 0, 5;
	};
}

sub login { return begin_login(@_)->(); }

# Like login(), but repeats it until the answer is not 57P03.
sub final_login
{
	my @arguments = @_;
	return $cluster->wait_until("an answer for @_", sub { login(@arguments) =~ s/57P03//r });
}

# Tests: each of these logins, which run at the same time, gets 57P03.
sub must_retry
{
	my (%logins) = @_;
	my %finish = map { $_ => begin_login(@{ $logins{$_} }) } keys %logins;

	is($finish{$_}->(), '57P03', $_) foreach sort keys %logins;
	return;
}

sub leads_shop
{
	return ($cluster->value(@_, 'SELECT raft_is_leader()', dbname => 'shop') // '') eq 't';
}

sub writes { return substr RaftDatabases::describe($_[0]->query($write)), 0, 5; }

execute(
	$first, q{CREATE USER ann PASSWORD 'old'; CREATE USER dropped; CREATE USER steady;
	CREATE USER boss SUPERUSER; CREATE USER watcher IN ROLE pg_monitor; CREATE USER relayed;
	CREATE ROLE staff; CREATE USER hired; CREATE USER fired IN ROLE staff; CREATE USER doubtful});
execute($first, "CREATE DATABASE $_") foreach qw(shop reused);
$cluster->settle;
$first = $cluster->leader;
execute($first, 'CREATE TABLE item (); GRANT ALL ON item TO PUBLIC', dbname => 'shop');
my @survivors = $cluster->others($first);

is( join(' ',
		map { final_login($survivors[0], @$_) } [qw(ann shop wrong)], [qw(nobody shop)],
		[qw(hired shop)]),
	'28P01 28000 28000',
	'a relay that is up to date denies a wrong password, an unknown role, and what pg_hba.conf rejects'
);
is(login($survivors[0], qw(hired missing)),
	'28000', 'a relay denies what pg_hba.conf rejects for a database that does not exist');

# --- a failover to a server that does not have the last changes of roles ---

foreach my $name (@survivors)
{
	execute($name, 'SELECT raft_barrier()', dbname => $_) foreach qw(postgres shop);
	$inject{$name}->set('committing', "wait $main_applier{$name}");
}
execute(
	$first, q{ALTER ROLE ann PASSWORD 'new'; DROP ROLE dropped, boss, relayed; CREATE USER fresh;
	GRANT staff TO hired; REVOKE staff FROM fired});
must_retry(
	'a follower that does not have a membership for pg_hba.conf sends the client on' =>
	  [ $survivors[0], 'hired', 'shop' ],
	'a relay with old roles does not deny a new role' => [ $survivors[0], qw(fresh shop) ],
	'a relay with old roles does not call a new password wrong' =>
	  [ $survivors[0], qw(ann shop new) ]);

end_unless_extra();

my %early;
foreach my $name (@survivors)
{
	$early{$name}{$_} = $cluster->client($name, user => $_, dbname => 'shop')
	  foreach qw(dropped fired steady);
}
$cluster->kill9($first);

my $leader = $cluster->wait_until(
	'a leader of both groups',
	sub {
		(grep { $cluster->value($_, 'SELECT raft_is_leader()') eq 't' && leads_shop($_) }
			  @survivors)[0];
	});
my ($other) = $cluster->others($first, $leader);

must_retry(
	'a leader with old roles admits no dropped role'         => [ $leader, 'dropped', 'shop' ],
	'a leader with old roles admits no reader to postgres'   => [ $leader, 'dropped', 'postgres' ],
	'a leader with old roles takes no relayed session'       => [ $other,  'relayed', 'shop' ],
	'a leader with old roles does not deny a new role'       => [ $leader, 'fresh',   'shop' ],
	'a leader with old roles does not deny a new membership' => [ $leader, 'hired',   'shop' ],
	'a leader with old roles does not accept the old password'   => [ $leader, qw(ann shop old) ],
	'a leader with old roles does not call a new password wrong' => [ $leader, qw(ann shop new) ]);
is(login($leader, 'watcher', 'postgres'), 'ok', 'a leader with old roles admits monitoring');

my $boss = $cluster->client($leader, user => 'boss', dbname => 'shop');
like(
	RaftDatabases::describe($boss->query("SET LOCAL raft_pg.wait_timeout = '5s'; $write")),
	qr/^57P03: .* current roles/,
	'a leader with old roles admits a superuser, who cannot write yet');

my %slow          = map { $_ => begin_login($leader, 'ann', 'shop', $_) } qw(old new);
my $slow_at_relay = begin_login($other, qw(ann shop new));

# A leader that lags rightly transfers the leadership to a follower that has caught up, so the leader must do that first.
$inject{$leader}->clear('committing');
is(final_login($leader, 'steady', 'shop'), 'ok', 'a leader that has caught up admits clients');
$cluster->wait_for($leader, q{SELECT state = 'running' FROM raft_state()});
$inject{$other}->clear('committing');
$cluster->wait_for($other, q{SELECT to_regrole('fresh') IS NOT NULL});
isnt($slow{old}->(), 'ok', 'an old password fails although its login began before the catching up');
isnt($slow{new}->(), '28P01', 'a login that began before the catching up denies no new password');
isnt($slow_at_relay->(), '28P01', 'a relay that catches up during a login denies no new password');
is(join(' ', map { final_login($leader, qw(ann shop), $_) } qw(old new)),
	'28P01 ok', 'a leader that has caught up judges passwords');
is( join(' ', map { final_login($leader, $_, 'shop') } qw(dropped fired fresh hired)),
	'28000 28000 ok ok',
	'a leader that has caught up judges roles and memberships');

is(writes($boss), '57P01', 'a superuser who turns out to be dropped cannot write');
is(writes($early{$leader}{$_}),
	'57P01', "a $_ role cannot write in a session from the follower's time")
  foreach qw(dropped fired);
is(writes($early{$leader}{steady}),
	'ok', "an unchanged role writes in a session from the follower's time");

# --- a server that has missed changes of databases comes to lead ---

execute($leader, $_)
  foreach 'DROP DATABASE reused (FORCE)', 'CREATE DATABASE reused', 'CREATE DATABASE wiki';
my @failing = qw(database_drop_begins database_label_creating);
my $drop    = 'DROP DATABASE IF EXISTS wiki (FORCE)';
my @briefly = (options => '-c raft_pg.wait_timeout=100');

$inject{$first}->set($_, 'error') foreach @failing;
$cluster->start_again($first);
like($cluster->outcome($first, $drop),
	qr/^25006/, 'a follower does not skip a database that it does not have');

# The leader fails between the two phases of a change of roles.
$inject{$_}->set('settling', 'wait') foreach $first, $other;
my $migration = $cluster->client($leader, dbname => 'shop');
$inject{$leader}->set('decided', 'wait');
$migration->send_query('ALTER ROLE doubtful NOLOGIN');
$inject{$leader}->kill_server('decided');
$cluster->wait_until(
	'the returned server to lead',
	sub {
		$cluster->value($other, "SELECT raft_transfer_leadership('$first', '2s')");
		return leads_shop($first) && $cluster->value($first, 'SELECT raft_is_leader()') eq 't';
	});
is(final_login($first, 'steady', 'shop'), 'ok', 'a change in doubt does not keep other roles out');
must_retry('a role whose change from another database is in doubt is not admitted' =>
	  [ $first, 'doubtful', 'shop' ]);
$inject{$_}->clear('settling') foreach $first, $other;
is(final_login($first, 'doubtful', 'shop'),
	'28000', 'a change that was in doubt counts afterwards');
is(final_login($first, 'steady', $_), 'ok', "a database that cannot be created does not close $_")
  foreach qw(postgres shop);
is(final_login($first, 'steady', 'never'), '3D000', 'a leader denies a database that nobody has');
must_retry(
	'a leader does not deny a database that it has yet to create' => [ $first, 'steady', 'wiki' ],
	'a leader does not show a database that it has yet to drop'   => [ $first, 'steady', 'reused' ]
);
like($cluster->outcome($first, $_, @briefly),
	qr/^57P03/, "$_ waits until the leader has that database")
  foreach $drop, 'CREATE DATABASE wiki';

# --- it joins these databases ---

$cluster->start_again($leader);
$inject{$first}->set('snapshot_taken', 'error');
$inject{$first}->clear(@failing);
$cluster->wait_for($first, 'SELECT raft_stop()',                                  dbname => 'wiki');
$cluster->wait_for($first, q{SELECT 1 FROM raft_state() WHERE state = 'stopped'}, dbname => 'wiki');
must_retry('a node without its first snapshot admits no reader, even while it asks for none' =>
	  [ $first, 'steady', 'wiki' ]);
$inject{$first}->clear('snapshot_taken');
execute($first, 'SELECT raft_start()', dbname => 'wiki');
is(final_login($first, 'steady', 'wiki'), 'ok', 'a node admits readers after its first snapshot');

# A leader that has did not have a database may be about to transfer the leadership, so choose one that has not.
$cluster->settle;
$cluster->make_leader($other);
execute($first, 'CREATE DATABASE reports', options => '-c raft_pg.local_databases=on');
execute($first, 'CREATE TABLE item (); CREATE EXTENSION raft_pg', dbname => 'reports');
like(
	$cluster->outcome($first, 'SELECT raft_start()', dbname => 'reports'),
	qr/^25006: cannot adopt/,
	'a follower adopts no database, since the others would never join it');

done_testing();
