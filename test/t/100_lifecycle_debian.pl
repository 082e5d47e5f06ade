# The commands for Debian, as printed: README's group of one, three servers that are started one after
# the other, and the replacement of one that pgBackRest backs up.

use strict;
use warnings;

use File::Path qw(remove_tree);
use FindBin;
use RaftDebian;
use RaftManual;
use Test::More;

# Returns the block of each step of a task.
sub steps { return RaftManual::section($_[0]) =~ /^```\w+\n(.*?)^```/msg; }

# --- a group of one ---

my $tour = readme('Plain Raft');
my ($virtualenv, $installcheck, $psql) = $tour =~ /^\$ (.*)/mg;
my $statements = join '', $tour =~ /^=# (.*\n)/mg;

# Other stages run all of the SQL tests.
my $output = shell('a', $virtualenv, <<"END");
make() { command make -f '$FindBin::RealBin/../../Makefile' PG_CONFIG=pg_config REGRESS=propose ISOLATION= "\$@"; }
set -e
$installcheck
$psql -v ON_ERROR_STOP=1 <<'SQL'
${statements}SQL
! $installcheck
true
END
like($output, qr/All 1 tests passed/, 'make installcheck passes in a temporary server');
like(
	$output,
	qr/raft_propose\s+-+\s+(\d+)\n.* leader \| +\d+ \| +\d+\n/s,
	'a group of one commits a command');
like(
	$output,
	qr/\(1 row\)\s+make installcheck: the server already has a Raft group.*: postgres$/m,
	'make installcheck says at once that the server has a group');

# --- three servers, one after the other ---

my ($create, $admit, $configure, $watch) = steps('Start three servers on Debian');

foreach my $case ([ c => 'node "a", which cannot be reached; node "b"' ], [ b => 'node "a"' ])
{
	my ($name, $awaited) = @$case;
	my $reason = qr/waiting for $awaited, which cannot be reached/;

	shell($name, "$create$admit$configure");
	eventually(sub { RaftDebian::server_log($name) }, qr/$reason$/m,
		"$name logs for whom it waits");
	like(
		shell($name, $watch),
		qr/$reason: .*Connection refused/,
		"raft_state() says why $name waits");
}
shell('a', "$create$admit$configure");
RaftDebian::forms_group();
becomes('a', 'SHOW transaction_read_only', qr/off/, 'the first server leads first');
sql('a', 'CREATE DATABASE app');
sql('a', 'CREATE TABLE item AS SELECT generate_series(1, 500) AS id', 'app');
becomes('a', q{SELECT count(*) FROM raft.members WHERE kind = 'voter' AND change IS NULL},
	qr/^3$/, 'all servers vote in the new database', 'app');
is(alarms($_), '', "a start with pauses and CREATE DATABASE log nothing alarming on $_")
  foreach qw(a b c);

# --- a replacement ---

my ($empty, $restart, $check, $restart_again, $upgrade) = steps('Replace a server');
my ($members) = steps('Wait for all members');
my ($ini, $archiving, $stanza) = steps('Archive the WAL of each server');
my $archives = RaftManual::pgbackrest_knows_server();

if ($archives)
{
	my $paths = join '', map { "$_-path=\$HOME\n" } qw(log lock spool);

	$ini =~ s/^\[global\]\n\K/${paths}compress-type=none\n/m;
	shell('c',
		"cat >/etc/pgbackrest/pgbackrest.conf <<END\n${ini}pg1-socket-path=\$PGHOST\npg1-port=\$PGPORT\nEND"
	);
	shell('c',
		"cat >>/etc/postgresql/15/main/postgresql.conf <<END\n${archiving}END\n$restart$stanza");
}

# Do not use pg_dropcluster: it would also delete the log of this machine's real cluster "main".
shell('c', 'cp /etc/postgresql/15/main/{postgresql,pg_hba}.conf .; pg_ctlcluster 15 main stop');
remove_tree(map { localize('c', "$_/postgresql/15/main") } qw(/etc /var/lib));
sql('a', q{SELECT raft_alter_system('raft_pg.max_groups', '12')});

shell('c', "${empty}cp {postgresql,pg_hba}.conf /etc/postgresql/15/main\n$restart");
becomes(
	'c', $check,
	qr/\Arunning.*^c\|pending restart\|raft_pg.max_groups$/ms,
	'an empty server joins, and reports a setting of the group that needs a restart');
shell('c', $restart_again);
is(sql('c', 'SHOW raft_pg.max_groups'), "12\n", 'the second restart gives it that setting');
becomes('a', "${members}SELECT 'end'", qr/\Aend$/, 'all members run, in both databases');
is(sql('c', 'SELECT count(*) FROM item', 'app'), "500\n", 'the new server has the rows');

if ($archives)
{
	like(
		eval { shell('c', 'pgbackrest --stanza=node-a check') } // $@,
		qr/do not match the database/,
		'the old stanza does not accept the new server');
	like(
		shell('c', "${upgrade}pgbackrest info"),
		qr/status: ok.*full backup/s,
		'after stanza-upgrade, the new server is backed up');
}

done_testing();
