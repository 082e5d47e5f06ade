
=pod

=head1 NAME

RaftLogical - consumers of a group's slots, a subscription into the group, and a check of their rows

=head1 SYNOPSIS

  my $cluster = RaftDatabases->new(settings => { RaftLogical::settings() });
  $cluster->start;
  my $logical = RaftLogical->new($cluster, 'writes');
  $logical->start;
  # faults
  $logical->check;

=head1 DESCRIPTION

One client writes the schema "own" of the group.  Another writes the schema "inflow" of a plain
server, to which the group subscribes.  Both schemas go from the group to three slots:

  mirror   a subscription of the plain server, which knows all members
  stream   a consumer that connects to any server, stores each transaction together with its
           position, and confirms only some of them.  It also stops within transactions, resumes
           as Debezium does, and feeds a warehouse: see RaftEvents
  late     a consumer that reads in SQL, and only when the script says so

Each transaction adds to a table without a key, so that a gap and a repeat both leave a trace.  The
last two consumers also notice a wrong order, since each update and delete names its whole old row.

The slots and the first client exist only with the feature "slots" of RaftFeatures, and the group's
subscription and the second client only with "subscription".

=cut

package RaftLogical;

use strict;
use warnings;

use parent     qw(RaftLoad RaftSlotConsumers);
use List::Util qw(head);
use PostgreSQL::Test::Utils;
use RaftCluster;
use RaftConsumer;
use RaftEvents;
use RaftFeatures;
use Test::More;
use Time::HiRes qw(sleep);

# The tables "tally" have so many rows, and no key.  So a subscriber finds their rows by whatever index
# it has, and one that has missed an update misses all later ones.
my $tallies = 200;

# The tables that can be given to RaftIndexes::migration().
our @indexed = map { [ "$_.tally", qw(id id amount) ] } qw(own inflow);

# Returns the settings with which the role "cdc" gets failover slots.  The limit is PostgreSQL's default.
sub settings
{
	return (wal_level => 'logical', max_wal_senders => 10, 'raft_pg.replication_roles' => 'cdc');
}

sub has_slots  { return RaftFeatures::has('slots'); }
sub subscribes { return RaftFeatures::has('subscription'); }

# Returns the places of session() that have a subscription.
sub subscribers { return (subscribes() ? 'leader' : (), has_slots() ? 'mirror' : ()); }

# Returns the place and the table from which a row reaches all receivers.
sub source { return subscribes() ? qw(publisher inflow.ledger) : qw(leader own.ledger); }

# --- setting up ---

# The table "bulk" is partitioned, and published under its own name.
sub create_schema
{
	my ($schema) = @_;

	return "CREATE SCHEMA $schema; CREATE TABLE $schema.ledger (id bigserial, note text);
		CREATE TABLE $schema.stock (id int PRIMARY KEY, amount int);
		CREATE TABLE $schema.bulk (id int, note text) PARTITION BY RANGE (id);
		CREATE TABLE $schema.bulk_part PARTITION OF $schema.bulk DEFAULT;
		CREATE TABLE $schema.tally (id int, amount int);
		ALTER TABLE $schema.stock REPLICA IDENTITY FULL;
		ALTER TABLE $schema.bulk REPLICA IDENTITY FULL;
		ALTER TABLE $schema.bulk_part REPLICA IDENTITY FULL;
		ALTER TABLE $schema.tally REPLICA IDENTITY FULL;";
}

# copy_again() takes the publication "ledgers" out of a subscription, and puts it back.
sub create_publications
{
	my (@tables) = @_;

	return
	  sprintf
	  'CREATE PUBLICATION ledgers FOR TABLE %s; CREATE PUBLICATION others FOR TABLE %s WITH (publish_via_partition_root)',
	  join(', ', grep { /ledger/ } @tables), join(', ', grep { !/ledger/ } @tables);
}

sub create_slot
{
	my ($slot, $plugin) = @_;

	return "SELECT pg_create_logical_replication_slot('$slot', '$plugin')
		WHERE '$slot' NOT IN (SELECT slot_name FROM pg_replication_slots)";
}

sub create_subscription
{
	my ($slot, $conninfo) = @_;
	return
	  "CREATE SUBSCRIPTION $slot CONNECTION '$conninfo' PUBLICATION ledgers, others WITH (create_slot = off)";
}

# Creates the plain server, the tables, slots and subscriptions.  The consumers also get the given
# tables of the schema "public", which must be empty, and may only be inserted into.
sub new
{
	my ($class, $cluster, @more) = @_;
	my $plain = RaftCluster->new(
		nodes    => ['plain'],
		presets  => {},
		settings => {
			shared_preload_libraries     => '',
			wal_level                    => 'logical',
			max_wal_senders              => 10,
			fsync                        => 'off',
			wal_receiver_status_interval => '1s' });
	my @inflow    = map { "inflow.$_" } qw(ledger stock bulk tally);
	my @tables    = (@inflow, (map { s/inflow/own/r } @inflow), map { "public.$_" } @more);
	my $directory = PostgreSQL::Test::Utils::tempdir();
	my $self      = bless {
		cluster => $cluster,
		plain   => $plain,
		inflow  => \@inflow,
		tables  => \@tables,
		map { $_ => "$directory/$_" } qw(stop stream late begun warehouse messages) }, $class;
	my $schemas = create_schema('own') . create_schema('inflow');

	append_to_file($self->{$_}, '') foreach qw(stream late begun warehouse messages);
	$plain->start_servers;
	$plain->execute('plain', $_)
	  foreach 'CREATE DATABASE mirror',
	  create_schema('inflow') . create_publications(@inflow),
	  subscribes() ? create_slot('inflow', 'pgoutput') : ();
	$cluster->define('CREATE ROLE cdc LOGIN REPLICATION IN ROLE pg_read_all_data');
	$cluster->define($schemas . create_publications(@tables));

	if (has_slots())
	{
		$self->ask(cdc => create_slot($_, $_ eq 'mirror' ? 'pgoutput' : 'test_decoding'))
		  foreach qw(mirror stream late);
		$self->ask(mirror => "CREATE TABLE $_ (" . $self->columns($_, ' text') . ')') foreach @more;
		$self->ask(mirror => $_) foreach $schemas, create_subscription('mirror', $self->conninfo);
	}
	$self->ask(leader => create_subscription('inflow', $plain->conninfo('plain'))) if subscribes();
	$self->await_copies or die 'the subscriptions do not start';
	$self->ask($_->[0] => "INSERT INTO $_->[1].tally SELECT generate_series(1, $tallies), 0")
	  foreach [qw(leader own)], [qw(publisher inflow)];
	die 'the subscription does not go on'
	  if subscribes() && !$self->await(leader => 'SELECT FROM inflow.tally');
	return $self;
}

# Returns a connection string with all present members.
sub conninfo
{
	my ($self) = @_;
	my @nodes = map { $self->{cluster}->node($_) } $self->{cluster}->names;

	return sprintf 'host=%s port=%s dbname=app user=cdc connect_timeout=10',
	  join(',', map { $_->host } @nodes), join(',', map { $_->port } @nodes);
}

# Returns a new session at the "publisher", the "mirror" or the "leader", or as "cdc" at any member.
sub session
{
	my ($self, $place) = @_;
	my $cluster = $self->{cluster};
	my @names   = $cluster->names;

	return $cluster->client($cluster->wait_leader) if $place eq 'leader';
	return $cluster->client($names[ rand @names ], user => 'cdc', ordinary => 1)
	  if $place eq 'cdc';
	return $self->{plain}->client('plain', dbname => $place eq 'mirror' ? 'mirror' : 'postgres');
}

# Takes the session that ask() has kept for a place, if any.  One on a former leader is of no use: it
# stays open, and reads old rows for ever if that server is removed.
sub kept_session
{
	my ($self, $place) = @_;
	my $session = delete $self->{sessions}{$place};

	return $session if !$session || $place ne 'leader';
	return $session->query('SELECT 1 WHERE raft_is_leader()')->{rows}[0] && $session;
}

# Executes SQL at a place of session(), by RaftCluster::retry(), and returns the first column.
sub ask
{
	my ($self, $place, $sql) = @_;
	my $result;

	# After a lost connection, its backend may still have the slot.  And a leader that has had a snapshot
	# since the late consumer has last read must first transfer the leadership, as the error's hint says.
	local @RaftCluster::planted =
	  (@RaftCluster::planted, '55006 .* slot .* is active', '55000 .* slot "late" needs');
	$self->{cluster}->retry(
		"$place: $sql",
		sub {
			my $session = $self->kept_session($place) // $self->session($place) // return 'lost';

			$result = $session->query($sql);
			return 'lost'                           if $result->{lost} && !$result->{error};
			return "@{ $result->{error} }{qw(C M)}" if $result->{error};
			$self->{sessions}{$place} = $session;
			return '';
		}) or die "no answer at the $place";

	return map { $_->[0] } @{ $result->{rows} };
}

# Returns the list of a table's columns, each with this suffix.
sub columns
{
	my ($self, $table, $suffix) = @_;

	return join ', ',
	  map { $_ . $suffix }
	  $self->ask(leader =>
		  "SELECT attname FROM pg_attribute WHERE attrelid = '$table'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum"
	  );
}

# Has the subscriptions begin to copy their ledgers again.
sub copy_again
{
	my ($self) = @_;
	my @both = (
		has_slots()  ? [ qw(mirror mirror), 'own.ledger, inflow.ledger' ] : (),
		subscribes() ? [qw(leader inflow inflow.ledger)]                  : ());

	# RaftBatches disables the subscription while it skips a conflict.  PostgreSQL may fail one of two ALTERs.
	my $subscribe = sub {
		local @RaftCluster::planted = (
			@RaftCluster::planted,
			'55000 .* for disabled subscriptions',
			'XX000 tuple concurrently updated');
		$self->ask($_->[0] => "ALTER SUBSCRIPTION $_->[1] SET PUBLICATION $_[0]") foreach @both;
	};

	$subscribe->('others');
	$self->ask($_->[0] => "TRUNCATE $_->[2]") foreach @both;
	$self->{log_offset} = -s $self->{plain}->node('plain')->logfile;
	$subscribe->('ledgers, others');
	return;
}

# Returns true if a copy of the plain server can never end, because the group has dropped its slot,
# but could not say so: a fault has cut the connection, or kept the leader from its majority.  See
# PostgreSQL's process_syncing_tables_for_sync().  Any other error of that drop is no excuse, and
# there is none for a copy into the group.
sub is_copy_stuck
{
	my ($self)     = @_;
	my $log        = slurp_file($self->{plain}->node('plain')->logfile, $self->{log_offset});
	my $unanswered = qr/server closed the connection|.*\n?.*outcome of \w+ command .*is unknown/;

	return
	  grep { $log =~ /could not start WAL streaming: .* slot $_ does not exist/ }
	  $log =~ /could not drop replication slot ("pg_\w+") on publisher: (?:$unanswered)/g;
}

# Waits until the subscriptions have copied all tables.  Repeats a stuck copy: see test/excuses.
sub await_copies
{
	my ($self) = @_;
	my $unfinished = q{SELECT FROM pg_subscription_rel WHERE srsubstate NOT IN ('s', 'r')};

	return $self->{cluster}->wait_until(
		'the copies of all tables',
		sub {
			return 1 if !grep { $self->ask($_, $unfinished) } subscribers();
			return 0 if !$self->is_copy_stuck;
			note 'a copy has lost its slot, and begins again';
			$self->copy_again;
			return 0;
		});
}

# --- clients ---

# Returns a writer's next transaction.  A few are large enough to reach the followers before they
# commit, and others commit meanwhile.  One has three events for each of $n_bulk rows.
sub transaction
{
	my ($schema, $serial, $n_bulk) = @_;
	my $id   = int rand 20;
	my $some = 'id % 100 = ' . int rand 100;
	my $book = "INSERT INTO $schema.ledger (note) VALUES ('$$-$serial')";

	return join '; ', 'BEGIN', $book,
	  "INSERT INTO $schema.stock VALUES ($id, 0) ON CONFLICT (id) DO UPDATE SET amount = stock.amount + 1",
	  $n_bulk && $serial == 25
	  ? "INSERT INTO $schema.stock SELECT -i, 0 FROM generate_series(1, $n_bulk) i ON CONFLICT DO NOTHING;
		UPDATE $schema.stock SET amount = amount + 1; DELETE FROM $schema.stock WHERE id < -500"
	  : (),
	  $serial % 60 == 40 ? "DELETE FROM $schema.bulk WHERE id % 3 > 0" : (),
	  rand() < 0.2       ? "DELETE FROM $schema.stock WHERE id = 19 - $id" : (),
	  rand() < 0.8       ? "UPDATE $schema.tally SET amount = amount + 1 WHERE $some"
	  : "WITH gone AS (DELETE FROM $schema.tally WHERE $some RETURNING *) INSERT INTO $schema.tally TABLE gone",
	  rand() < 0.2      ? "SAVEPOINT s; $book; ROLLBACK TO s" : (),
	  $serial % 60 == 1 ? "TRUNCATE $schema.bulk"             : (),
	  $serial % 60 == 10
	  ? "INSERT INTO $schema.bulk SELECT i, repeat(md5(random()::text), 50)
		FROM generate_series(1, 800) i; SELECT pg_sleep(0.2)"
	  : (), rand() < 0.95 ? 'COMMIT' : 'ROLLBACK';
}

# Returns any server, which need not be a member.
sub any_server
{
	my ($self) = @_;
	my @names = keys %{ $self->{cluster}{nodes} };

	return $names[ rand @names ];
}

# Emits a message that is not transactional.  It is due if no warning comes, and the session can still commit.
sub emit
{
	my ($self, $session, $text) = @_;
	local $session->{notices} = [];

	return
	  if $session->errors("SELECT pg_logical_emit_message(false, 'writer', '$text')")
	  || @{ $session->{notices} };
	append_to_file($self->{messages}, "$text\n")
	  if $session->query("INSERT INTO own.ledger (note) VALUES ('$text')")->{committed};
	return;
}

# Main loop of a writer.
sub write_schema
{
	my ($self, $schema) = @_;
	my ($session, $serial);
	my $n_bulk = $schema eq 'own' && ($ENV{RAFT_LONG} && $self->{starts} % 4 == 1 ? 25000 : 2000);

	@$self{qw(suits timeout)} = ('SELECT raft_is_leader()', 3);
	while ($self->goes_on)
	{
		$session //=
			$schema eq 'own'
		  ? $self->connect_to($self->any_server, $schema)
		  : $self->session('publisher');
		$session = undef
		  if $session
		  && RaftClient::code_of($session->query(transaction($schema, ++$serial, $n_bulk)));
		$self->emit($session, "$$-$serial-message")
		  if $session && $schema eq 'own' && $ENV{RAFT_LONG} && rand() < 0.05;
		sleep($ENV{RAFT_LONG} ? 0.04 : 0.1);
	}
	return;
}

# Starts the writers, and the consumer of the slot "stream".  Until tolerate_errors(), any error of the
# group's subscription disables it.
sub start
{
	my ($self) = @_;

	unlink $self->{stop};
	$self->{starts}++;
	$self->ask(leader => 'ALTER SUBSCRIPTION inflow SET (disable_on_error = on)') if subscribes();
	@$self{qw(files sessions)} = ([], {});
	$self->spawn(sub { $self->write_schema('inflow') }) if subscribes();
	return                                              if !has_slots();
	$self->spawn(sub { $self->write_schema('own') });
	return $self->spawn(sub { $self->consume(@_) });
}

# --- checks ---

# Tests that the group's subscription has had no error since start().  A crash of the leader is none.
# From now on it may have some, as it would on one server whose links or disks fail.
sub tolerate_errors
{
	my ($self) = @_;
	my $state = q{SELECT subenabled FROM pg_subscription WHERE subname = 'inflow'};

	$self->ask(leader => 'ALTER SUBSCRIPTION inflow SET (disable_on_error = off)');
	return is(join('', $self->ask(leader => $state)),
		't', "changes of leader and unbuilt indexes cause no error in the group's subscription")
	  || $self->ask(leader => 'ALTER SUBSCRIPTION inflow ENABLE');
}

# Returns the rows of these tables at a place of session(), each as its table and its values.
sub rows
{
	my ($self, $place, $tables) = @_;

	$self->{lists}{$_} //= $self->columns($_, '::varchar(40)') foreach @$tables;
	return [
		$self->ask(
			$place => join ' UNION ALL ',
			map { "SELECT concat_ws(' ', '$_', $self->{lists}{$_}) FROM $_" } @$tables) ];
}

# Returns some of the rows that are missing in the second list, or too many; '' = none.
sub difference
{
	my ($expected, $got) = @_;
	my %surplus;

	$surplus{$_}-- foreach @$expected;
	$surplus{$_}++ foreach @$got;
	return join "\n", (map { "missing: $_" } head 10, sort grep { $surplus{$_} < 0 } keys %surplus),
	  map { "surplus: $_" } head 10, sort grep { $surplus{$_} > 0 } keys %surplus;
}

sub consumer_difference
{
	my ($self, @lines) = @_;
	return difference($self->rows('leader', $self->{tables}), $self->replay(@lines));
}

# Compares the tables "stock" with the events that have the highest positions.
sub warehouse_difference
{
	my ($self) = @_;
	my @lines =
	  map { s/UPDATE:.*new-tuple:/INSERT:/r } RaftEvents::warehouse($self->kept('warehouse'));

	return difference($self->rows('leader', [qw(own.stock inflow.stock)]), $self->replay(@lines));
}

# Compares the "leader" or the "mirror" with what it subscribes to.
sub subscriber_difference
{
	my ($self,   $place)  = @_;
	my ($source, $tables) = $place eq 'leader' ? qw(publisher inflow) : qw(leader tables);

	return difference(map { $self->rows($_, $self->{$tables}) } $source, $place);
}

# Waits until a query returns a row.
sub await
{
	my ($self, $place, $sql) = @_;
	return $self->{cluster}->wait_until("$place: $sql", sub { scalar $self->ask($place, $sql) });
}

# Waits until all tables have been copied, and a last row has reached all subscribers.
sub await_subscribers
{
	my ($self) = @_;
	my ($source, $ledger) = source();

	$self->ask(mirror => "ALTER SUBSCRIPTION mirror CONNECTION '" . $self->conninfo . q{'})
	  if has_slots();
	$self->await_copies or return 0;
	my ($id) = $self->ask($source => "INSERT INTO $ledger (note) VALUES ('last') RETURNING id");

	$self->await($_, "SELECT FROM $ledger WHERE id = $id") or return 0 foreach subscribers();
	return 1;
}

# Lets the consumer read to the end, and waits until the group knows that of it and of the mirror.
# From then on, every present member can serve them.
sub await_confirmations
{
	my ($self)       = @_;
	my ($end)        = $self->ask(cdc => q{SELECT pg_current_wal_lsn() - '0/0'});
	my $cluster      = $self->{cluster};
	my $deadline     = time + $RaftCluster::patience;
	my $is_confirmed = sub {
		2 == $self->ask(
			cdc => "SELECT FROM pg_replication_slots
			WHERE slot_name IN ('stream', 'mirror') AND confirmed_flush_lsn - '0/0' >= $end");
	};

	return $cluster->wait_until(
		'the confirmations',
		sub {
			$self->stream($cluster->wait_leader,
				sub { time < $deadline && ($_[0] < $end || !$is_confirmed->()) });
			return $is_confirmed->();
		});
}

# Returns true unless this role is told of an LSN below the slots' confirmed ones, without a warning.  It might
# wait for subscribers to reach that.
sub is_warned_or_ahead
{
	my ($self, $role) = @_;
	my ($confirmed) =
	  $self->ask(cdc => 'SELECT max(confirmed_flush_lsn) FROM pg_replication_slots');
	my $session = $self->{cluster}->client($self->{cluster}->wait_leader, user => $role);
	local $session->{notices} = [];

	return $session->value("SELECT pg_current_wal_lsn() >= '$confirmed'") eq 't'
	  || @{ $session->{notices} };
}

# Ends the clients, and tests the rows of all but the late consumer.  Nobody else may be writing.
sub check
{
	my ($self) = @_;
	my %errors;

	$errors{s{\w+/\w+|\d+}{N}gr}++ foreach $self->finish;
	note "the consumer got $errors{$_} times: $_" foreach sort keys %errors;
	ok($self->await_subscribers, 'the subscriptions into and out of the group catch up')
	  or return 0;
	is($self->subscriber_difference('leader'), '', 'the group has the rows of its publisher')
	  or return 0
	  if subscribes();
	return !has_slots()
	  || is($self->subscriber_difference('mirror'), '', 'a subscriber has the rows of the group')
	  && ok($self->await_confirmations, 'the slots advance to the end of the log')
	  && (
		!$ENV{RAFT_LONG}
		|| ok(
			!grep({ !$self->is_warned_or_ahead($_) } undef, 'cdc'),
			'no role is misled about how far consumers have come'))
	  && is($self->consumer_difference($self->stored('stream')),
		'', 'a consumer that stores its position gets each change once')
	  && is($self->warehouse_difference, '', "the event with a key's highest position is its last");
}

# Reads the slot "late" to its end, and returns how that consumer's rows and messages differ from the group's.
# It peeks and then advances, since an answer can get lost.
sub check_late_consumer
{
	my ($self) = @_;
	my ($end)  = $self->ask(cdc => q{SELECT pg_current_wal_lsn() - '0/0'});
	my $lsn    = RaftConsumer::text($end);
	my @events =
	  $self->ask(cdc => "SELECT data FROM pg_logical_slot_peek_changes('late', '$lsn', NULL)");

	note 'the late consumer got ', scalar(grep { /^COMMIT/ } @events), ' transactions';
	$self->store('late', $end, @events);
	$self->ask(
		cdc => "SELECT pg_replication_slot_advance('late', '$lsn') FROM pg_replication_slots
		WHERE slot_name = 'late' AND confirmed_flush_lsn < '$lsn'");
	my @lines = $self->stored('late');
	my %heard = map { /^message: .*content:(.*)/ ? ($1 => 1) : () } @lines;

	return $self->consumer_difference(@lines)
	  || join "\n", map { "missing: the message $_" } head 10,
	  grep { !$heard{$_} } $self->stored('messages');
}

# Proves that the checks can fail: each receiver loses the last transaction, and gets it
# twice.  They stay damaged.
sub check_the_check
{
	my ($self) = @_;
	my ($source, $ledger) = source();
	my ($id) = $self->ask($source => "SELECT max(id) FROM $ledger");
	my $row = "FROM $ledger WHERE id = $id";

	$self->ask(leader => "ALTER TABLE $ledger REPLICA IDENTITY FULL");
	foreach my $receiver (has_slots() ? 'consumer' : (), reverse subscribers())
	{
		foreach ([ repeat => 'surplus', 2, "INSERT INTO $ledger SELECT * $row" ],
			[ gap => 'missing', 0, "DELETE $row" ])
		{
			my ($fault, $verdict, $copies, $sql) = @$_;

			$self->ask($receiver, $sql) if $receiver ne 'consumer';
			is( $receiver eq 'consumer'
				? $self->consumer_difference(
					map { ($_) x (/:$id note\S+'last'/ ? $copies : 1) } $self->stored('stream'))
				: $self->subscriber_difference($receiver),
				"$verdict: $ledger $id last",
				"the checker finds a planted $fault at the $receiver");
		}
	}
	return;
}

1;
