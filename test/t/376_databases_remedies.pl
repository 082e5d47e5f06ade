# The findings of raft_check() about single databases and about privileges are planted, and their remedies are
# followed to the letter.  See RaftPlants.

use strict;
use warnings;

use RaftDatabases;
use RaftInjection;
use RaftPlants qw(sql stop start_empty);
use Test::More;

my $cluster = RaftDatabases->new;
my ($injection, $session);

sub create_local
{
	return sql($_[0], postgres => 'SET raft_pg.local_databases = on', "CREATE DATABASE $_[1]");
}

# Waits until all servers have a database.  One that is being adopted is not among those of settle() at first.
sub wait_replicated
{
	my ($database) = @_;
	return $cluster->wait_until("all servers to have $database",
		sub { $cluster->settle =~ /\b$database\b/ });
}

sub drop_database
{
	wait_replicated($_[0]);
	return sql($cluster->leader, postgres => "DROP DATABASE $_[0] (FORCE)");
}

my @plants = (
	{   problem => 'no leader',
		case    => 'a database has lost one of the two servers that had it',
		plant   => sub {
			stop('c');
			sql(a => postgres => 'CREATE DATABASE young');
			stop('b');
			$cluster->start_again('c');
			start_empty('b');
		},
		shows  => qr/^young no leader(; \w incomplete database young)+$/,
		remedy =>
		  'Unless the group was recovered without them, bring back a majority of the voters, with their data; the other findings say who is missing. Only if they are lost for good, follow the page.',
		follow => sub { sql(a => young => 'SELECT raft_recover(accept_loss => true)') },
		clean  => sub { drop_database('young') } },
	{   problem => 'change in doubt',
		plant   => sub {
			sql(a => postgres => 'CREATE ROLE doubted');
			$injection = RaftInjection->new($cluster, 'a');
			$injection->set('prepared', 'wait');
			($session = $cluster->client('a'))
			  ->send_query('CREATE TABLE doubt (); ALTER ROLE doubted LOGIN');
			$injection->wait_reached('prepared');
			sql($_, app => 'SELECT raft_stop()') foreach qw(b c);
			$injection->clear('prepared');
		},
		shows =>
		  qr/^app no leader; postgres a change in doubt \S+; app b not running; app c not running$/,
		detail => qr/database "app"/,
		remedy =>
		  'Bring back a majority for that database. Only if it is gone for good, call raft.finish_cross_group_change().',
		follow => sub { sql($_, app => 'SELECT raft_start()') foreach qw(b c) } },
	{   problem => 'incomplete database',
		plant   => sub {
			create_local(c => 'twin');
			sql(c => twin => 'CREATE TABLE mine ()');
			stop('c');
			sql(a => postgres => 'CREATE DATABASE twin');
			$cluster->start_again('c');
		},
		shows  => 'c incomplete database twin',
		remedy =>
		  'If the detail names an obstacle, remove it. Otherwise wait: the servers complete the database by themselves once all of them run.',
		follow => sub { sql(c => postgres => 'DROP DATABASE twin') },
		clean  => sub { drop_database('twin') } },
	{   problem => 'incomplete database',
		case    => 'a copy has left its group',
		plant   => sub {
			sql(a => postgres => 'CREATE DATABASE twin');
			sql(c => twin     => 'SELECT raft_leave()');
		},
		shows  => 'c incomplete database twin',
		follow => sub { sql(c => postgres => 'DROP DATABASE twin') },
		clean  => sub { drop_database('twin') } },
	{   problem => 'local database',
		plant   =>
		  sub { create_local(b => 'own'); sql(b => own => 'CREATE TABLE item AS SELECT 1 AS id') },
		shows  => 'b local database own',
		remedy =>
		  'If it must survive a failover, create the extension raft_pg in it, and call raft_start() there while its server leads.',
		follow => sub {
			$cluster->lead($_[0]{node});
			sql($_[0]{node}, $_[0]{object}, 'CREATE EXTENSION raft_pg', 'SELECT raft_start()');
		},
		clean => sub {
			wait_replicated('own');
			is($cluster->rows(a => 'own'),
				1, 'another server has the rows of a database that was local');
			drop_database('own');
		}
	},
	{   problem => 'local database',
		case    => 'the caller is in it',
		plant  => sub { create_local(a => 'plain'); sql(a => plain => 'CREATE EXTENSION raft_pg') },
		ask    => { dbname => 'plain' },
		shows  => { a      => 'a local database plain' },
		follow => sub { sql($_[0]{node}, $_[0]{object}, 'SELECT raft_start()') },
		clean  => sub { drop_database('plain') } },
	{   problem => 'not started',
		case    => 'its group exists',
		plant   => sub {
			start_empty('c', sub { $cluster->configure(['c'], databases => '') });
			sql(c => postgres => 'CREATE EXTENSION raft_pg');
		},
		shows  => { c => 'postgres not started' },
		remedy =>
		  'If its group exists, set raft_pg.databases, raft_pg.node and raft_pg.members as on the members, and reload. Only to begin a new group, call raft_start().',
		follow => sub { $cluster->configure(['c'], databases => '*') } },
	{   problem => 'not checked',
		plant   => sub {
			sql(a => postgres => 'CREATE ROLE monitor LOGIN IN ROLE pg_monitor',
				'REVOKE CONNECT ON DATABASE app FROM PUBLIC');
		},
		ask    => { user => 'monitor' },
		shows  => 'app not checked',
		detail => qr/CONNECT/,
		remedy => 'Remove the cause that the detail names, and call raft_check() again.',
		follow =>
		  sub { sql(a => postgres => "GRANT CONNECT ON DATABASE $_[0]{database} TO monitor") } },
	{   problem => 'missing privileges',
		plant   => sub { $cluster->locally(b => 'ALTER ROLE raft NOBYPASSRLS') },
		shows   => 'b missing privileges',
		detail  => qr/"raft"/,
		remedy  => 'Give that role REPLICATION, BYPASSRLS and pg_read_all_data.',
		follow  => sub {
			sql(a => postgres => 'ALTER ROLE raft REPLICATION BYPASSRLS',
				'GRANT pg_read_all_data TO raft');
		}
	},);

$cluster->start;
RaftPlants::prove($cluster, @plants);

done_testing();
