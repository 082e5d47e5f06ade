# raft_check() reports what the members' servers do not share: databases, rules for authentication
# and settings.  The members' role is no superuser, and no secret leaves its server.
#
# The long form asks every node for each finding; the short form does that for two findings.
#
# Not the README's set-up, because it needs local databases, and a second group that it starts by
# hand.

use strict;
use warnings;

use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftExtra;
use RaftManual;
use Test::More;

my $cluster = RaftCluster->new(
	settings => {
		'fsync'                      => 'off',
		'raft_pg.election_timeout'   => '2s',
		'raft_pg.heartbeat_interval' => '400ms' });
my $leader = RaftManual::start($cluster);
my ($odd, $third) = $cluster->others($leader);

$cluster->define('CREATE ROLE monitor LOGIN IN ROLE pg_monitor');

sub run { my ($name, $sql) = @_; return $cluster->node($name)->safe_psql('template1', $sql); }
sub ask { return $cluster->value(@_, user => 'monitor') // 'no answer'; }

# Passes once the findings are exactly these, on the given nodes, or else on the next one in turn.
my $turn = 0;

sub reports
{
	my ($findings, $property, @asked) = @_;
	my $query = q{SELECT coalesce(string_agg(concat_ws(' ', node, problem, object), '; '), '')
		FROM raft_check() WHERE detail <> '' AND remedy <> ''};
	my @found;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	@asked = $cluster->names                  if $ENV{RAFT_LONG};
	@asked = ($cluster->names)[ $turn++ % 3 ] if !@asked;
	$cluster->wait_until(
		$property,
		sub {
			!grep { $_ ne $findings } @found = map { ask($_, $query) } @asked;
		});
	return is_deeply(\@found, [ ($findings) x @asked ], $property);
}

# Returns the detail of the finding about an object, by default as a superuser sees it.
sub detail
{
	my ($object, @options) = @_;
	return $cluster->value($third, "SELECT detail FROM raft_check() WHERE object = '$object'",
		@options);
}

# Gives a file of a server its first contents and these lines, and reloads it.
my %original;

sub edit
{
	my ($name, $file, @lines) = @_;
	my $path = $cluster->node($name)->data_dir . "/$file";

	$original{$path} //= slurp_file($path);
	truncate $path, 0;
	append_to_file($path, join "\n", $original{$path}, @lines, '');
	$cluster->node($name)->reload;
	return;
}

reports('', 'servers that were set up alike do not differ');

# --- databases ---

run($_, 'CREATE DATABASE billing') foreach $leader, $odd;
reports(join('; ', map { "$_ local database billing" } sort $leader, $odd),
	'a database that is not replicated is reported');
$cluster->node($leader)->safe_psql('billing', 'CREATE EXTENSION raft_pg; SELECT raft_start()');
run($odd, 'DROP DATABASE billing');
is( ask($leader, q{SELECT count(*) FROM raft_check()
	WHERE problem = 'local database'}),
	0,
	'a database with a group of its own is not local');
run($leader, 'DROP DATABASE billing (FORCE)');

# The manual's "app" is "postgres" in these tests, so another database of initdb stands in for that.
$cluster->node($odd)->safe_psql('template1', 'ALTER DATABASE template1 IS_TEMPLATE false');
reports('', 'raft_check() does not report an empty database of initdb');
run($odd, 'CREATE TABLE forgotten (id int)');
reports("$odd local database template1", 'raft_check() reports template1 once it has a table');
run($odd, 'ALTER DATABASE template1 IS_TEMPLATE true');

# --- pg_hba.conf ---

my @rules = ('host all ann 10.0.0.0/8 scram-sha-256', 'host all all 10.0.0.0/8 reject');
edit($_, 'pg_hba.conf', @rules) foreach $leader, $third;
reports("$odd authentication pg_hba.conf", 'a missing rule is reported', $cluster->names);
like(
	detail('pg_hba.conf'),
	qr/^Its rule \d+ is missing, but that of node "$leader" is "host all ann 10.0.0.0 255.0.0.0 scram-sha-256"/,
	"raft_check() shows the rule that a member's pg_hba.conf does not have");
like(
	detail('pg_hba.conf', user => 'monitor'),
	qr/^Its rule \d+ differs from that of node "$leader"\.$/,
	'raft_check() shows pg_monitor only the number of that rule');
edit($odd, 'pg_hba.conf', '# ann', 'host  all  ann  10.0.0.0 255.0.0.0  scram-sha-256',
	'', $rules[1]);
reports('', 'raft_check() ignores comments and layout in pg_hba.conf');
edit($odd, 'pg_hba.conf', reverse @rules);
reports("$odd authentication pg_hba.conf",
	'raft_check() reports another order of the rules in pg_hba.conf');

my $ldap = 'host all all 10.0.0.0/8 ldap ldapbasedn=x ldapbinddn=y ldapbindpasswd="sesame, open"';
edit($_, 'pg_hba.conf', "$ldap ldapserver=old") foreach $leader, $third;
edit(
	$odd, 'pg_hba.conf',
	"$ldap ldapserver=new",
	'host all all 10.0.0.0/8 radius radiusservers=127.0.0.1 radiussecrets=sesame',
	'host all all 10.0.0.0/8 ldap ldapbindpasswd sesame');
SKIP:
{
	skip 'the server has no LDAP', 1 if !check_pg_config('#define USE_LDAP 1');
	like(
		detail('pg_hba.conf'),
		qr/ldapserver=new .*ldapbindpasswd=\(hidden\).*ldapserver=old/,
		'raft_check() compares the options of pg_hba.conf, and hides their secrets');
}
$cluster->node($odd)
  ->append_conf('postgresql.auto.conf',
	"primary_conninfo = 'password=sesame'\nssl_passphrase_command = 'echo sesame'");
$cluster->node($odd)->reload;
my $secrets =
  q{SELECT count(*) FILTER (WHERE value ~ 'sesame|open"') FROM raft.facts() HAVING count(*) > 0};
is(RaftManual::as_member($cluster, $odd, $secrets), 0, 'role raft learns no secret');
is($cluster->value($odd, $secrets, options => '-c standard_conforming_strings=off'),
	0, 'the facts have no secret with another syntax of strings either')
  if $cluster->node($odd)->pg_version->major < 19;
like($cluster->error($odd, $secrets, user => 'monitor'),
	qr/^42501/, 'a monitoring role cannot ask for the facts');
edit($_, 'pg_hba.conf') foreach $cluster->names;

edit($odd, 'pg_ident.conf', 'staff ann app');
reports("$odd authentication pg_ident.conf", 'a map of user names is compared, too');
edit($odd, 'pg_ident.conf');

end_unless_extra();

# --- settings ---

edit(
	$odd, 'postgresql.conf',
	q{archive_command = 'true'},
	'raft_pg.priority = 50',
	q{work_mem = '4096kB'});
reports('', 'settings that are local by nature, or only spelled differently, are not reported');

my %secret = (
	'app.jwt_secret' => 'sesame',
	'app.queue'      => 'amqp://app:sesame@broker',
	'app.warehouse'  => 'host=w password=sesame');
foreach my $name ($cluster->names)
{
	edit($name, 'postgresql.conf',
		map { "$_ = '$secret{$_}" . ($name eq $odd ? "2'" : "'") } keys %secret);
}
reports(join('; ', map { "$odd setting $_" } sort keys %secret),
	'secrets in settings are compared');
is( detail($_),
	qq{Its configuration files have "(hidden)", but those of node "$leader" have "(hidden)".},
	"raft_check() does not show the secret in $_") foreach sort keys %secret;
is( RaftManual::as_member(
		$cluster, $odd, q{SELECT count(*) FROM raft.facts() WHERE value ~ 'sesame'}),
	0,
	'secrets in settings are not sent to other members');
edit($_, 'postgresql.conf') foreach $leader, $third;

my %differing = (
	'app.tenant'                    => 'blue',           # no library defines it
	'default_transaction_read_only' => 'on',             # raft_pg sets it on followers
	'lock_timeout'                  => '1min',           # members set it when they connect
	'plpgsql.extra_warnings'        => 'all',            # a session may not have loaded its library
	'raft_pg.request_retention'     => '77s',
	'random_page_cost'              => '1.1',
	'search_path'                   => 'public, app',    # raft_check() sets it
	'statement_timeout'             => '1h',             # it is forced on members
	'work_mem'                      => '5MB');
edit($odd, 'postgresql.conf', map { "$_ = '$differing{$_}'" } keys %differing);
reports(
	join('; ', map { "$odd setting $_" } sort keys %differing),
	'raft_check() reports any other setting that differs',
	$cluster->names);
is( detail('app.tenant'),
	qq{Its configuration files have "blue", but those of node "$leader" have no value.},
	'raft_check() shows the values of a setting that differs');
is( detail('app.tenant', user => 'monitor'),
	qq{Its configuration files differ from those of node "$leader".},
	'raft_check() does not show pg_monitor what configuration files have');
is( $cluster->client($odd, user => 'monitor', options => '-c work_mem=4MB')
	  ->value(q{SELECT count(*) FROM raft_check() WHERE object = 'work_mem'}),
	1,
	'raft_check() reports a setting even if the caller overrides it');
edit($_, 'postgresql.conf', map { "$_ = '$differing{$_}'" } keys %differing)
  foreach $leader, $third;
reports('', 'raft_check() reports no difference once all servers have the setting');

done_testing();
