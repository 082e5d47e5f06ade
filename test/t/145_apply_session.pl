# The session in which commands are applied has the same settings on every node, regardless of
# configuration file, database and role, both at its start and after a reload.  A command cannot
# leave anything behind that affects the next one.

use strict;
use warnings;

use RaftCluster;
use Test::More;

my $cluster = RaftCluster->new(nodes => ['a']);
my $node    = $cluster->node('a');

# Settings that could change the meaning of a command, and their required values.
my %meaning = (
	'transform_null_equals'       => [ 'on',                 'off' ],
	'array_nulls'                 => [ 'off',                'on' ],
	'xmloption'                   => [ 'document',           'content' ],
	'xmlbinary'                   => [ 'hex',                'base64' ],
	'search_path'                 => [ 'elsewhere, public',  '"$user", public' ],
	'standard_conforming_strings' => [ 'off',                'on' ],
	'quote_all_identifiers'       => [ 'on',                 'off' ],
	'datestyle'                   => [ 'German',             'ISO, MDY' ],
	'timezone'                    => [ 'Asia/Tokyo',         'UTC' ],
	'bytea_output'                => [ 'escape',             'hex' ],
	'statement_timeout'           => [ '1h',                 '0' ],
	'synchronize_seqscans'        => [ 'on',                 'off' ],
	'default_text_search_config'  => [ 'pg_catalog.english', 'pg_catalog.simple' ],
	'plpgsql.variable_conflict'   => [ 'use_column',         'error' ],
	'plpgsql.extra_errors'        => [ 'too_many_rows',      'none' ],
	'plpgsql.check_asserts'       => [ 'off',                'on' ]);
delete $meaning{standard_conforming_strings} if $node->pg_version >= '19devel';    # always on
my @names = sort keys %meaning;

$cluster->start;
my $user = $node->safe_psql('postgres', 'SELECT current_user');
foreach my $i (0 .. $#names)
{
	my $name  = $names[$i];
	my $value = $name eq 'search_path' ? $meaning{$name}[0] : "'$meaning{$name}[0]'";
	my $whose = ('DATABASE postgres', "ROLE $user", "ROLE $user IN DATABASE postgres")[ $i % 3 ];
	$node->safe_psql('postgres', "ALTER $whose SET $name = $value");
}
$node->restart;
$cluster->wait_leader;
$node->safe_psql(
	'postgres', q{
	CREATE TABLE public.said (index bigint, command text, value text);
	CREATE FUNCTION public.say(index bigint, command bytea) RETURNS void LANGUAGE plpgsql AS $$
	BEGIN
		IF command LIKE 'do %'::bytea THEN
			EXECUTE substr(convert_from(command, 'UTF8'), 4);
		ELSE
			INSERT INTO public.said VALUES (index, convert_from(command, 'UTF8'),
				current_setting(convert_from(command, 'UTF8')));
		END IF;
	END $$});
$cluster->value('a', q{SELECT raft_add_command_table('public.said')});
$cluster->value('a', q{SELECT raft_set_apply('public.say')})
  or BAIL_OUT('no apply function');

sub propose
{
	my ($command) = @_;
	return $cluster->client('a')->query("SELECT raft_propose(\$c\$$command\$c\$::text)");
}

# The value of a setting in the applier.
sub setting
{
	my ($name) = @_;
	my $index = propose($name)->{rows}[0][0];
	return $cluster->value('a', "SELECT value FROM public.said WHERE index = $index");
}

# --- settings ---

is( $cluster->value(
		'a', "SELECT current_setting('transform_null_equals') || current_setting('datestyle')"),
	'onGerman, DMY',
	'a session of the database has its settings');
is(setting($_), $meaning{$_}[1],
	"the applier has its own value of $_, whatever the database and role set")
  foreach @names;

$node->append_conf('postgresql.conf',
	join('', map { "$_ = '$meaning{$_}[0]'\n" } @names) . "work_mem = '77MB'\n");
$node->reload;
$cluster->eventually('the configuration file was read again',
	sub { setting('work_mem') eq '77MB' });
is( join(' ', map { setting($_) } @names),
	join(' ', map { $meaning{$_}[1] } @names),
	"a reload changes none of the applier's forced settings");

my $pid = $cluster->worker('a', 'applier');
kill 'TERM', $pid;
$cluster->eventually('another applier has come',
	sub { ($cluster->worker('a', 'applier') // $pid) != $pid });
is( join(' ', map { setting($_) } @names),
	join(' ', map { $meaning{$_}[1] } @names),
	'a new applier has the same forced settings');

# --- leftovers ---

sub advisory_locks
{
	return $cluster->value('a', q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'});
}

is(propose('do SELECT pg_advisory_lock(1), pg_try_advisory_lock_shared(2)')->{error},
	undef, 'a command takes locks of the session');
is(advisory_locks(), 0, 'the session locks of a command end with it');
is( propose(q{do DO $$ BEGIN PERFORM pg_advisory_lock(3); RAISE division_by_zero; END $$})
	  ->{error}{C},
	'22012', 'a command can fail after it has taken a session lock');
is(advisory_locks(), 0, 'the session locks of a command that fails end with it');
foreach my $command (
	'PREPARE p AS SELECT 1',
	'LISTEN anybody',
	'CREATE TEMP TABLE t ()',
	'SET ROLE pg_monitor')
{
	isnt(propose("do $command")->{error}, undef, "a command is refused for $command");
}

my $other = $cluster->client('a');
$other->query('SELECT pg_advisory_lock(5)');
$cluster->value('a',
	q{SELECT index FROM raft_propose_async('do SELECT pg_advisory_lock(4), pg_advisory_lock(5)'::text)}
);
$cluster->wait_until('both locks', sub { advisory_locks() == 3 });

# The applier tries again, each time after a longer pause: the lock is gone during one of them.
$cluster->eventually(
	'the session locks of a command end when this server fails in the middle of it',
	sub {
		$cluster->value('a',
			q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE backend_type = 'raft_pg applier'}
		);
		return advisory_locks() == 1;
	});
$other->close;
is(propose('work_mem')->{error}, undef, 'a command is tried again after an error of this server');
is(advisory_locks(),             0,     'a command that is tried again leaves no session lock');

done_testing();
