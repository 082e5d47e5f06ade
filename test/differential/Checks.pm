
=pod

=head1 NAME

Checks - what must hold between transactions: working appliers, no snapshots, equal dumps and
catalogs

=head1 DESCRIPTION

A check that fails dies with a finding: C<check> is its name, C<text> says what it has seen, and
C<kind> is what stays the same while the script shrinks.

=cut

package Checks;

use strict;
use warnings;

use Encode qw(decode);
use RaftCatalogs;
use RaftDump;
use RaftIndexes;
use Time::HiRes qw(time);

sub finding
{
	my ($check, $summary, @details) = @_;
	my $kind = $summary =~ s/".*"|\d+|\b(node \w|on \w)\b//gr;

	return {
		check => $check,
		kind  => "$check: $kind",
		text  => decode('UTF-8', join "\n", $summary, map { substr $_, 0, 300 } @details) };
}

sub found { die finding(@_); }

# The log also has the errors that a node has got over.
sub logs
{
	my ($servers) = @_;

	foreach my $name ($servers->members)
	{
		my $news = $servers->news($name);

		while ($news =~ /raft_pg applier: ((?:ERROR|FATAL|WARNING): .*)(?=((?:\n.*){0,4}))/g)
		{
			my ($error, $rest) = ($1, $2);

			next    # see test/excuses
			  if $servers->{has_shared_ddl}
			  && $error =~
			  /transaction has a conflicting lock|^ERROR: +canceling statement due to user/;
			found(applier => "$error on $name", $rest =~ /applier: ((?:DETAIL|CONTEXT): .*)/g);
		}

		# The applier takes over from a parallel applier that fails, and so would hide its faults.
		found(applier => "$1 on $name")
		  if $news =~ /(parallel applier: DETAIL: +(?:attempted to|tuple |table .* differs).*)/;
		found(applier => "$1 on $name")
		  if $news =~ /(index worker: WARNING: .*(?:leak|not closed).*)/;
		found(applier => "$1 on $name") if $news =~ /(terminated by signal \d+|PANIC: .*|TRAP: .*)/;
		found(applier => "$1 on $name") if $news =~ /(raft_pg assertion .*)/;
	}
	return;
}

# Waits until all members have applied everything, and have built their indexes.
sub appliers
{
	my ($servers) = @_;
	my $deadline  = time + $RaftCluster::patience;
	my $index     = $servers->admin($servers->leader)->value('SELECT raft_barrier()');
	my $invalid   = 'SELECT count(*) FROM pg_index WHERE NOT indisvalid';
	my $expected  = $servers->admin($servers->leader)->value($invalid);

	foreach my $name ($servers->followers)
	{
		my $admin = $servers->admin($name);

		until ( !$servers->attempt($name, "SELECT 1 / raft_wait($index, timeout => '50 ms')::int")
			  && $admin->value($invalid) <= $expected)
		{
			logs($servers);
			found(applier => "no progress on $name") if time > $deadline;
			Time::HiRes::sleep(0.01);
		}
	}
	roles($servers);
	return logs($servers);
}

# Waits until the main group has finished all changes of roles, and the followers have applied that.
sub roles
{
	my ($servers) = @_;
	my $leader = $servers->admin($servers->leader, 'postgres');

	$servers->cluster->wait_until('prepared changes',
		sub { !$leader->value('SELECT count(*) FROM raft.cross_group_changes') })
	  or found(applier => 'a change of roles stays in doubt');
	$servers->admin($_, 'postgres')->value("SELECT raft_barrier('$RaftCluster::patience s')")
	  foreach $servers->followers;

	# A follower that has applied DROP ROLE before the other group's DROP OWNED drops the role afterwards.
	my $roles = 'SELECT count(*) FROM pg_authid';
	my $count = $leader->value($roles);
	$servers->cluster->wait_until(
		'the drop of disabled roles',
		sub {
			!grep { $servers->admin($_, 'postgres')->value($roles) > $count } $servers->followers;
		});
	return;
}

# Changes whenever a node takes a snapshot.  It begins with a counter that a crash resets.
sub last_snapshot
{
	my ($servers, $name) = @_;

	return $servers->admin($name)->value(
		q{SELECT concat_ws(' ', coalesce((SELECT repairs FROM pg_stat_raft), 0),
			(SELECT installed_at FROM raft.installed),
			(SELECT max(started_at) FROM pg_stat_progress_raft_snapshot
				WHERE direction = 'receiving' AND (index IS NULL OR last_error IS NOT NULL)))});
}

# $known is what last_snapshot() has returned for each member after the last one that was asked for.
sub snapshots
{
	my ($servers, $known) = @_;

	foreach my $name ($servers->members)
	{
		found(snapshot => "node $name has taken a snapshot unasked")
		  if last_snapshot($servers, $name) ne $known->{$name};
	}
	return;
}

# Makes a query for all rows.  Each has the scope in which it is the same: "all" servers, the
# "group", or the "leader" and the plain server.  A cast to text can show more than the output does.
# Some values are huge: OFFSET has each printed only once.
my $make_query = <<'END';
SELECT string_agg(format(
	'SELECT %L, %L || CASE WHEN octet_length(r) > 250 THEN left(r, 200) || md5(r) ELSE r END
	FROM (SELECT concat_ws('' | '', %s) FROM %s %s OFFSET 0) s (r)',
	scope, name || ': ', list, CASE relkind WHEN 'r' THEN 'ONLY' END, name), ' UNION ALL ')
FROM (SELECT c.oid::regclass::text AS name, scope, relkind, relname,
		string_agg(format(CASE WHEN attname ~ '^l' THEN 'format(''%%L'', %1$I::oid)'
			ELSE 'format(''%%L'', %1$I)' END || CASE WHEN typtype = 'd' OR t.oid IN (
				SELECT castsource FROM pg_cast WHERE casttarget = 'text'::regtype)
			THEN ', nullif(%1$I::text, concat(%1$I))' ELSE '' END, attname),
			', ' ORDER BY attnum) AS list
	FROM pg_class c JOIN pg_attribute ON attrelid = c.oid JOIN pg_type t ON t.oid = atttypid,
		LATERAL (VALUES (CASE WHEN relpersistence = 'u' THEN 'leader' WHEN relname !~ '^h' THEN 'all' END,
				'^[^nl]'),
			(CASE relpersistence WHEN 'p' THEN 'group' END, '')) v (scope, pattern)
	WHERE c.oid >= 16384 AND relispopulated AND relpersistence <> 't'
		AND c.relnamespace::regnamespace::text NOT IN ('raft', 'pg_catalog')
		AND (relkind IN ('r', 'm') OR relkind = 'p' AND c.oid IN (SELECT inhparent FROM pg_inherits
			JOIN pg_class h ON h.oid = inhrelid WHERE h.relname ~ '^h'))
		AND attnum > 0 AND NOT attisdropped AND attname ~ pattern AND scope IS NOT NULL
	GROUP BY 1, 2, 3, 4 HAVING scope <> 'group' OR relname ~ '^h' OR bool_or(attname ~ '^[nl]')) relations
END

# What pg_dump does not show.
my $other_rows = <<'END';
SELECT 'all', concat_ws(' ', 'columns of', c.oid::regclass, relispopulated,
	(SELECT array_agg(attname ORDER BY attnum) FROM pg_attribute
		WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped))
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE c.oid >= 16384 AND relkind IN ('r', 'p', 'm', 'c') AND nspname !~ '^(pg_|raft$)'
UNION ALL SELECT 'all', concat_ws(' ', 'large object', oid, lomowner::regrole, md5(lo_get(oid)))
FROM pg_largeobject_metadata
UNION ALL SELECT 'all', concat_ws(' ', 'role', rolname, rolinherit, rolbypassrls, rolconfig)
FROM pg_roles WHERE rolname !~ '^(pg_|raft$)'
UNION ALL SELECT 'all', concat_ws(' ', roleid::regrole, 'has', member::regrole, admin_option)
FROM pg_auth_members WHERE member::regrole::text <> 'raft'
UNION ALL SELECT 'all', concat_ws(' ', 'settings', setrole::regrole, setdatabase <> 0, setconfig)
FROM pg_db_role_setting WHERE (setdatabase, setrole) <> (0, 0)
UNION ALL SELECT 'all', concat_ws(' ', 'parameter', parname, unnest(paracl)) FROM pg_parameter_acl
UNION ALL SELECT 'all', 'database ' || string_agg(item::text, ' ' ORDER BY n)
FROM pg_database, unnest(datacl) WITH ORDINALITY acl (item, n)
WHERE datname = current_database() AND item::text ~ '^(alice|bob)=' HAVING count(*) > 0
END

# Fails unless two lists have the same lines, each as often.
sub same_lines
{
	my ($what, $left, $left_lines, $right, $right_lines) = @_;
	my %surplus;

	$surplus{$_}++ foreach @$left_lines;
	$surplus{$_}-- foreach @$right_lines;
	my @lines = map { 'only ' . ($surplus{$_} > 0 ? $left : $right) . ": $_" }
	  sort grep { $surplus{$_} } keys %surplus;
	splice @lines, 8 if @lines > 8;
	found(
		($what eq 'events'    ? 'slots'                 : 'dumps') => "$what differ "
		  . ($left eq 'plain' ? 'from the plain server' : 'within the group'),
		@lines) if @lines;
	return;
}

# With $only_group, this and definitions() leave the plain server out.
sub rows
{
	my ($servers, $only_group, $is_repeated) = @_;
	my $leader = $servers->leader;
	my $query  = join ' UNION ALL ', $other_rows,
	  $servers->admin($only_group ? $leader : 'plain')->value($make_query) // ();
	my (%rows, %errors);

	# the planner loads the expressions of indexes, whose functions may need this path
	my $path = $servers->admin($leader)->value(
		q{SELECT coalesce(string_agg(quote_ident(nspname), ', '), 'public') FROM pg_namespace
		WHERE nspname !~ '^(pg_|information_schema$|raft$)'});
	$query = "SET LOCAL search_path = $path; $query";
	$servers->admin($_)->send_query($query) foreach 'plain', $leader;

	# only this setting lets a follower read its unlogged tables
	$servers->admin($_)->send_query("SET LOCAL raft_pg.local_writes = on; $query")
	  foreach $servers->followers;
	foreach my $name ('plain', $servers->members)
	{
		my $result = $servers->admin($name)->answer;
		$rows{$name}   = $result->{error} ? [ [ all => $result->{error}{M} ] ] : $result->{rows};
		$errors{$name} = RaftClient::code_of($result);
	}

	# ALTER TABLE can break an index whose expression makes a row of that table.  Only new sessions notice.
	if (!$is_repeated && grep { $_ eq '42804' } values %errors)
	{
		delete $servers->{admin};
		return rows($servers, $only_group, 1);
	}

	no warnings 'once';
	$Trial::counts{ 'comparisons of ' . ($errors{$leader} ? 'errors instead of rows' : 'rows') }++;
	my $without = sub {
		my ($name, $scope) = @_;
		($name, [ map { $_->[1] } grep { $_->[0] ne $scope } @{ $rows{$name} } ]);
	};
	same_lines('rows', map { $without->($_, 'group') } 'plain', $leader) if !$only_group;
	same_lines('rows', $without->($leader, 'leader'),           $without->($_, 'leader'))
	  foreach $servers->followers;
	return;
}

sub definitions
{
	my ($servers, $only_group) = @_;
	my $leader = $servers->leader;
	my %dump;

	local $ENV{PGOPTIONS} = $Servers::fixed_settings;
	foreach my $name ('plain', $servers->members)
	{
		my @lines = eval { RaftDump::definitions($servers->cluster->node($name)) };
		$dump{$name} = [ $@ || grep { !/EXTENSION .*raft_pg/ } @lines ];
	}
	same_lines('definitions', map { $_ => $dump{$_} } 'plain', $leader) if !$only_group;
	same_lines('definitions', $leader => $dump{$leader}, $_ => $dump{$_})
	  foreach $servers->followers;
	return;
}

# Do these followers (default: both) have the leader's catalogs, including OIDs?
sub catalogs
{
	my ($servers, @names) = @_;
	my $difference = RaftCatalogs::difference($servers->cluster, $servers->leader,
		@names ? @names : $servers->followers);

	found(catalogs => 'they differ within the group', split /\n/, $difference) if $difference;
	return;
}

# Does every index have exactly its table's rows?  Errors outside class XX come from the script's own
# functions and types, as on a plain server.  The options are those of RaftIndexes::damage().
sub indexes
{
	my ($servers, %options) = @_;
	my @damage = grep { !/^\w+: [0-9P]\w{4} / } split /\n(?=\w+: )/,
	  RaftIndexes::damage($servers->cluster, %options);

	found(indexes => 'an index is damaged', @damage) if @damage;
	return;
}

# Having passed all other checks, the members must also pass raft_verify().
sub verify
{
	my ($servers) = @_;
	my $difference = $servers->cluster->differences($servers->leader);

	found(verify => 'raft_verify() is not content', split /\n/, $difference) if $difference;
	return;
}

1;
