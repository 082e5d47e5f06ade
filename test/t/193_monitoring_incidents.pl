# "Writes fail" of the manual, as printed, leads out of a forgotten slot and a lost majority.
# raft_check() also reports the locales that only some servers have.

use strict;
use warnings;

use File::Path qw(make_path);
use PostgreSQL::Test::Utils;
use RaftExtra;
use RaftManual;
use RaftShorthand qw(run);
use RaftSlots;
use Test::More;

my $cluster = RaftSlots->new(database => 'postgres', settings => { max_wal_size => '32MB' });

sub perform { return RaftManual::perform($cluster, @_); }

# A test: the query of the manual comes to return what matches a pattern.
sub finds
{
	my ($name, $pattern, $property) = @_;
	my ($query) = RaftManual::blocks($cluster, $name, 'Writes fail');

	$cluster->wait_until($property,
		sub { $cluster->node($name)->safe_psql('postgres', $query) =~ $pattern });
	return like((perform('Writes fail', 'any server' => $name))[0], $pattern, $property);
}

# Returns the advice in the first line of the manual's table that fits the findings of this node.  Each
# of its alternatives names some problems, or quotes a text, or does both.
sub advice
{
	my ($name) = @_;
	my $found = (perform('Writes fail', 'any server' => $name))[0];

	foreach my $line (RaftManual::section('Writes fail') =~ /^\| (.*) \|$/mg)
	{
		my ($condition, $advice) = split / \| /, $line;

		foreach (split /, or /, $condition)
		{
			my @problems = /`(.*?)`/g;
			my ($text) = /"(.*?)"/;

			return $advice
			  if (!@problems || grep { $found =~ /\|$_\|/ } @problems)
			  && (!$text || index($found, $text) >= 0);
		}
	}
	return '';
}

# Each server finds locales in its data directory, and its program "locale" lists some of them.
my $programs = File::Spec->rel2abs(PostgreSQL::Test::Utils::tempdir());
append_to_file("$programs/locale", "#!/bin/sh\nls locales | grep listed\n");
chmod 0755, "$programs/locale";
my $leader = do
{
	local @ENV{qw(LOCPATH PATH)} = ('locales', "$programs:$ENV{PATH}");
	$cluster->start;
};
my ($ahead, $behind) = $cluster->others($leader);

finds($ahead, qr/\A\z/, 'a sound group has no findings');

# --- locales ---

sub install_locale
{
	my ($locale, @names) = @_;

	foreach my $directory (map { $cluster->node($_)->data_dir . '/locales' } @names)
	{
		make_path($directory);
		system_or_bail(qw(cp -r /usr/lib/locale/C.utf8), "$directory/$locale");
	}
	return;
}

SKIP:
{
	skip 'there is no locale to copy', 4 if !-d '/usr/lib/locale/C.utf8';

	install_locale('listed.utf8', $leader, $ahead);
	finds(
		$ahead,
		qr/\A\|$behind\|warning\|missing locale\|listed.utf8\|.*\z/,
		'a locale that one member does not have is reported before it is used');
	install_locale('listed.utf8', $behind);
	install_locale('hidden.utf8', $leader, $behind);
	$cluster->define(q{CREATE COLLATION own (locale = 'hidden.UTF-8')});
	finds(
		$leader,
		qr/\A\|$ahead\|warning\|missing locale\|hidden.utf8\|.*\z/,
		'a locale that only a collation names is reported');
	$cluster->define('CREATE TABLE word (spelling text)');
	$cluster->execute($leader, 'CREATE INDEX ON word (spelling COLLATE own)');
	ok($cluster->catch_up, 'an index whose locale is missing does not stop the applier');
	$cluster->define('DROP TABLE word');
	install_locale('hidden.utf8', $ahead);
	finds($leader, qr/\A\z/, 'a locale that all members have is not reported');
}

end_unless_extra();

# --- a forgotten slot ---

$cluster->create_slot('cdc');
$cluster->insert(1 .. 300);
$cluster->wait_until(
	'the slot to lag',
	sub {
		$cluster->node($leader)
		  ->safe_psql('postgres',
			q{SELECT pg_switch_wal(); CHECKPOINT; SELECT wal_status FROM pg_replication_slots}) =~
		  /extended/;
	});
finds($ahead, qr/\|$leader\|warning\|lagging slot\|cdc\|/, 'a forgotten slot is found');
is((perform('A slot was forgotten', 'the server of the finding' => $leader))[0],
	'cdc|test_decoding|postgres', "the manual's query shows a forgotten slot");
$cluster->slots_become([ $cluster->names ], '', 'the slot is dropped on all servers');

# --- a lost majority ---

$cluster->halt($behind);
$cluster->node($ahead)->safe_psql('postgres',
		q{SELECT pg_create_physical_replication_slot('standby', true);}
	  . 'SELECT pg_switch_wal(); CHECKPOINT;' x 4);
$cluster->on_leader('INSERT INTO item VALUES (301)', $leader, $ahead);
$cluster->halt($leader, $ahead);

# With a majority, the survivors would elect a leader.  So they cannot log in to each other.
RaftListed::write_password_file(password => 'wrong');
$cluster->start_again($ahead, $behind);
finds($behind, qr/\Apostgres\|\|error\|no leader\|/, 'a lost majority is the first finding');
$cluster->becomes(
	[ $ahead, $behind ],
	'SELECT last_term > 0 FROM pg_stat_raft',
	't', 'the survivors run');
finds($ahead, qr/\|lagging slot\|standby\|/, 'a survivor also reports its lagging slot');
like(advice($ahead), qr/There is no leader/, 'the table leads to the lost majority all the same');

my ($furthest) = map { $_->[0] } sort { $b->[1] <=> $a->[1] || $b->[2] <=> $a->[2] }
  map { [ split /\|/, (perform('There is no leader', 'every survivor' => $_))[0] ] } $behind,
  $ahead;
is($furthest, $ahead, 'the query finds the survivor that is furthest ahead');

# The other survivor cannot log in anywhere, and so learns nothing of the new group.
perform(
	'When a majority is lost',
	'the survivor that is furthest ahead' => $furthest,
	assumed_down                          => [$behind]);
$cluster->on_leader('INSERT INTO item VALUES (302)', $furthest);
is(run($furthest, 'SELECT count(*) FROM item'),
	302, "the survivor that the manual's query finds continues with all rows");

done_testing();
