
=pod

=head1 NAME

RaftSwaps - swaps and copies two databases while clients write them, and checks where each row is

=head1 SYNOPSIS

  my $swaps = RaftSwaps->new($cluster);
  $swaps->start($round);
  # faults
  $swaps->stop;
  $swaps->check;

=head1 DESCRIPTION

The databases "blue" and "green" exchange their names in one transaction, which comes from "postgres" or
from "app".  Between the swaps, "sample" is dropped, and created again from one of them.  Writers log in
by name on any server, in short sessions, some of which are relayed.  No client is a superuser.

Each of the two has a number, its origin, as its connection limit and as a column's default.  So a swap can read what it has done
before it commits, and the check need not guess what one with an unknown outcome would mean.  Such a swap
may take effect at any time until a later one has, or never.  Otherwise all is as on one server:

=over

=item * A row is in a database that has had the writer's name for it, between the login and the answer.
Once a row has shown that a swap has taken effect, that holds for all later logins.

=item * Each swap begins where the last one has ended, and no session sees a part of one.  One from
"postgres" also inserts a row, which exists if and only if the swap has taken effect.

=item * A copy has the rows that were acknowledged before its statement, and none that its template does not have
or that were sent after it.  It takes writes.  A statement that is refused leaves no copy.

=back

=cut

package RaftSwaps;

use strict;
use warnings;

use parent 'RaftLoad';
use Fcntl      qw(:flock);
use JSON::XS   ();
use List::Util qw(all first head shuffle);
use PostgreSQL::Test::Utils;
use Test::More;
use Time::HiRes qw(clock_gettime sleep CLOCK_MONOTONIC);

our %settings = ('raft_pg.relay_roles' => 'roamer');

my %origin_of = (blue => 1001, green => 1002);
my @names     = sort keys %origin_of;
my $never     = 9**9**9;

# The errors that faults can cause: a broken connection, a server that does not lead or does not serve
# yet, a database in use, a full disk.
my $caused_by_faults = qr/^(08...|25006|40001|53100|55006|57P0[123])$/;

sub now   { return clock_gettime(CLOCK_MONOTONIC); }
sub other { return $origin_of{blue} + $origin_of{green} - $_[0]; }

# Creates the roles and the databases.  The cluster needs %settings.
sub new
{
	my ($class, $cluster) = @_;
	my $self = bless { cluster => $cluster, blue => $origin_of{blue} }, $class;

	$cluster->in_database(
		'postgres',
		sub {
			$cluster->define(
				'CREATE ROLE tenant LOGIN CREATEDB; CREATE ROLE roamer LOGIN IN ROLE tenant;
				CREATE TABLE swaps (round int, number int); GRANT ALL ON swaps TO tenant');
		});
	foreach my $name (@names)
	{
		$self->insist('postgres', "CREATE DATABASE $name CONNECTION LIMIT $origin_of{$name}",
			'42P04');
		$self->insist(
			$name,
			"CREATE TABLE IF NOT EXISTS notes (id serial PRIMARY KEY, round int, note text,
				origin int DEFAULT $origin_of{$name})");
	}
	return $self;
}

# --- sessions ---

# Appends an event to this process's history.
sub record
{
	my ($self, $kind, %event) = @_;
	return append_to_file($self->{history},
		JSON::XS::encode_json({ kind => $kind, %event }) . "\n");
}

sub complain { my ($self, $text) = @_; return $self->record('violation', text => $text); }

# Returns this round's events of one kind.  The last line may still be incomplete.
sub events
{
	my ($self, $kind) = @_;
	return
	  grep { $_->{kind} eq $kind } map { JSON::XS::decode_json($_) } grep { /}$/ } $self->lines;
}

# Returns "ok", "refused" or "unknown" for the result of a statement.
sub judge
{
	my ($self, $what, $result) = @_;
	my $error = $result->{error};

	$self->complain("$what has failed with $error->{C}: $error->{M}")
	  if $error && $error->{C} !~ $caused_by_faults;
	return $result->{committed} ? 'ok' : RaftLoad::verdict($result);
}

sub any_server { my ($self) = @_; return (shuffle keys %{ $self->{cluster}{nodes} })[0]; }

# Returns a new session, or undef.  Sets "is_missing" if the server says for certain that there is no such
# database.  As on one server, a login also fails with 3D000 if it has had to wait for a swap.
sub log_in
{
	my ($self, $server, $database, %options) = @_;
	my $session = RaftClient->connect(
		$self->{cluster}->node($server),
		dbname => $database,
		user   => 'tenant',
		%options);

	no warnings 'once';
	$self->{is_missing} = !$session && $RaftClient::error =~ /^3D000/ && !$RaftClient::detail;
	$self->complain("$server has refused a login to $database: $RaftClient::error")
	  if !$session
	  && $self->{history}
	  && ($self->{is_missing} ? $origin_of{$database} : $RaftClient::error =~ /^(40P01|XX...):/);
	return $session;
}

# Returns a new session on a server that takes writes, or undef.
sub find_leader
{
	my ($self, $database) = @_;

	foreach my $server ($self->{leader} // (), shuffle keys %{ $self->{cluster}{nodes} })
	{
		my $session = $self->log_in($server, $database);

		last if $self->{is_missing};
		next if !$session || $session->{parameters}{in_hot_standby} ne 'off';
		$self->{leader} = $server;
		return $session;
	}
	return undef;
}

# Repeats a statement until it succeeds, or fails with the given SQLSTATE.  Returns the result.
sub insist
{
	my ($self, $database, $sql, $accepted) = @_;
	my $said = 'no leader';

	return $self->{cluster}->wait_until(
		$sql,
		sub {
			my $result = ($self->find_leader($database) // return 0)->query($sql);

			$said = RaftDatabases::describe($result);
			return (grep { RaftClient::code_of($result) eq $_ } '', $accepted // ()) && $result;
		}) || die "$sql: $said";
}

# --- the writers ---

# Inserts a row, for a session that has asked for this name at this time.  Returns the SQLSTATE, or ''.
sub write_note
{
	my ($self, $session, $name, $login) = @_;
	my $note = "$$-" . ++$self->{notes};
	my $sent = now();
	my $result =
	  $session->query("INSERT INTO notes (round, note) VALUES ($self->{round}, '$note')");
	my $verdict = $self->judge("the insertion of $note", $result);

	$self->record(
		'write',
		note    => $note,
		name    => $name,
		verdict => $verdict,
		begin   => $login,
		sent    => $sent,
		end     => $verdict eq 'ok' ? now() : undef);
	return RaftClient::code_of($result);
}

# One session of a writer.  Returns true if its last row was acknowledged.  Some sessions stay on a
# follower, which may be behind, and come to lead.
sub visit
{
	my ($self, $server) = @_;
	my ($name, $login, $persistence) = ($names[ rand @names ], now(), rand() < 0.2 ? 0.9 : 0);
	my $session =
	  $self->log_in($server, $name, user => rand() < 0.7 ? 'tenant' : 'roamer', timeout => 3)
	  or return 0;
	my $seen =
	  $session->query(q{SELECT datname FROM pg_database WHERE datname ~ '^(aside|raft_pg_)'});
	my $code = RaftClient::code_of($seen);

	$self->complain("$server has shown half a swap: $_->[0]") foreach @{ $seen->{rows} };
	return 0 if $code;
	while (1)
	{
		$code = $self->write_note($session, $name, $login);
		last if rand() >= (!$code ? 0.6 : $code eq '25006' ? $persistence : 0);
		sleep $code ? 0.3 : rand 0.1;
	}
	return !$code;
}

# Main loop of a writer.  It tends to return to a server that has taken its rows.
sub write_notes
{
	my ($self) = @_;
	my $server;

	while ($self->goes_on)
	{
		$server //= $self->any_server;
		$server = undef if !$self->visit($server) || rand() < 0.3;
		sleep rand($ENV{RAFT_LONG} ? 0.2 : 0.5);
	}
	return;
}

# --- the owner ---

# Tries to exchange the names, and returns true if that is acknowledged.
sub swap
{
	my ($self)  = @_;
	my %swap    = (from => (qw(app postgres))[ rand 2 ], number => ++$self->{swaps});
	my $session = $self->find_leader($swap{from}) or return 0;
	my $result  = $session->query(
		join '; ',
		'BEGIN',
		'ALTER DATABASE blue RENAME TO aside',
		'ALTER DATABASE green RENAME TO blue',
		'ALTER DATABASE aside RENAME TO green',
		$swap{from} eq 'postgres' ? "INSERT INTO swaps VALUES ($self->{round}, $swap{number})" : (),
		q{SELECT datconnlimit FROM pg_database WHERE datname = 'blue'});

	$self->judge('a rename', $result);
	return 0 if RaftClient::code_of($result);
	@swap{qw(blue begin)} = ($result->{rows}[0][0], now());
	$swap{verdict} = $self->judge('the commit of a swap', $session->query('COMMIT'));
	$self->record('swap', %swap, end => now());
	return $swap{verdict} eq 'ok';
}

# Returns the origin and the notes of this round, for a session of any of the databases; or nothing.
sub read_notes
{
	my ($self, $session) = @_;
	my $result = ($session // return)->query(
		"SET raft_pg.linearizable_reads = on; SET raft_pg.wait_timeout = '2s';
		SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'notes'::regclass AND adnum = 4;
		SELECT note FROM notes WHERE round = $self->{round} ORDER BY note");

	return RaftClient::code_of($result) ? () : map { $_->[0] } @{ $result->{rows} };
}

# Writes into the copy, and reads it on any server.  Returns what is known of it, or undef so far.
sub inspect_copy
{
	my ($self) = @_;
	my $session = $self->find_leader('sample') or return $self->{is_missing} ? {} : undef;

	return undef
	  if $self->judge('an insertion into the copy',
		$session->query('INSERT INTO notes DEFAULT VALUES')) ne 'ok';
	my ($origin, @notes) =
	  $self->read_notes($self->log_in($self->any_server, 'sample'));

	return $origin && { origin => $origin, notes => \@notes };
}

# Records a CREATE DATABASE that has just ended, with what it has left.  Returns true if that is a copy, and it or
# an earlier one has been acknowledged.
sub record_copy
{
	my ($self, %copy) = @_;
	my $end   = $copy{verdict} eq 'ok' ? now() : undef;
	my $found = $self->{cluster}->wait_until('the copy', sub { $self->inspect_copy })
	  or die "a copy is unavailable after the outcome \"$copy{verdict}\"";

	$self->record('copy', %copy, %$found, end => $end // now());
	$self->{has_copied} ||= $copy{verdict} eq 'ok';
	return %$found && $self->{has_copied};
}

# Waits for the end of the current copy, and returns a handle.  No other copy begins until that is closed.
sub lock_copies
{
	my ($self) = @_;

	open my $lock, '>', "$self->{stop}.lock" or die "$self->{stop}.lock: $!";
	flock $lock, LOCK_EX or die "$self->{stop}.lock: $!";
	return $lock;
}

# Drops the last copy, and tries to make another.  Returns what record_copy() does, or false.
sub copy
{
	my ($self) = @_;
	my $name   = $names[ rand @names ];
	my $lock   = $self->lock_copies;

	$self->insist('postgres', 'DROP DATABASE IF EXISTS sample WITH (FORCE)');
	my $session = $self->find_leader((qw(app postgres))[ rand 2 ]) or return 0;
	my $begin   = now();

	return $self->record_copy(
		name    => $name,
		begin   => $begin,
		verdict => $self->judge('a copy', $session->query("CREATE DATABASE sample TEMPLATE $name"))
	);
}

# Main loop of the owner.  It leaves a copy, and ends with an acknowledged swap, so that none is pending.
sub administer
{
	my ($self) = @_;
	my ($turn, $has_copy) = (0, 0);

	while ($self->goes_on)
	{
		if (++$turn % ($ENV{RAFT_LONG} ? 5 : 12) == 3) { $has_copy = $self->copy }
		else                                           { $self->swap }
		sleep rand($ENV{RAFT_LONG} ? 0.8 : 1.5);
	}
	return if getppid != $self->{parent};
	$self->{cluster}
	  ->wait_until('a copy and a swap', sub { ($has_copy ||= $self->copy) && $self->swap })
	  or die 'the databases can no longer be copied and swapped';
	return;
}

# --- a round ---

# Starts the owner and the writers, with an empty history.
sub start
{
	my ($self, $round) = @_;
	my $directory = PostgreSQL::Test::Utils::tempdir();

	@$self{qw(round stop history)} = ($round, "$directory/stop", "$directory/history");
	$self->{files}                 = [ $self->{history} ];
	$self->{first}                 = $self->{blue};
	foreach my $main (qw(administer write_notes), $ENV{RAFT_LONG} ? 'write_notes' : ())
	{
		$self->spawn(sub { srand $$; $self->{history} = $_[0]; $self->$main });
	}
	return;
}

# Waits for another row, and ends the clients.  Returns true if the owner has made its last swap, and all
# members have joined the groups.
sub stop
{
	my ($self)  = @_;
	my $cluster = $self->{cluster};
	my $now     = now();
	my $goes_on = $cluster->wait_until(
		'a row in blue or green',
		sub {
			grep { ($_->{end} // 0) > $now } $self->events('write');
		});
	local $cluster->{observers} = undef;    # their sessions would keep the databases in use

	$self->finish;
	$self->{blue} = ($self->events('swap'))[-1]{blue};

	# A session that a follower admits before the last swap would stay in the other database.
	$cluster->settle;
	return $goes_on && all {
		$cluster->in_database($_, sub { $cluster->wait_members($cluster->names) })
	} @names, 'sample';
}

# --- the check ---

# Returns the swaps that may have taken effect, after one that stands for the beginning of the round.
# Appends to @$found what is wrong with them.
sub possible_swaps
{
	my ($self, $found) = @_;
	my @swaps    = { blue => $self->{first}, begin => 0, end => 0, verdict => 'ok' };
	my %possible = ($self->{first} => 1);
	my %has_row =
	  map { $_->[0] => 1 }
	  @{ $self->insist('postgres', "SELECT number FROM swaps WHERE round = $self->{round}")->{rows}
	  };

	foreach my $swap ($self->events('swap'))
	{
		my ($number, $verdict) = @$swap{qw(number verdict)};
		my $is_done = $swap->{from} eq 'postgres' ? $has_row{$number} : $verdict eq 'ok';

		push @$found, "swap $number was $verdict, but its row says otherwise"
		  if $verdict eq ($is_done ? 'refused' : 'ok');
		next if !$is_done && ($verdict eq 'refused' || $swap->{from} eq 'postgres');
		if (!$possible{ other($swap->{blue}) })
		{
			next if !$is_done;
			push @$found, "swap $number has begun with outdated names";
		}
		%possible = ($is_done ? () : %possible, $swap->{blue} => 1);
		push @swaps, $swap;
	}
	return @swaps;
}

# Returns those uses of a name that have led to a database which cannot have had it meanwhile.
sub misled
{
	my ($swaps, @uses) = @_;
	my @known = map { $_->{verdict} eq 'ok' ? $_->{end} : $never } @$swaps;    # in effect by then
	my @misled;

	foreach my $use (sort { $a->{begin} <=> $b->{begin} } @uses)
	{
		my $end    = $use->{end} // $never;
		my $blue   = $use->{name} eq 'blue' ? $use->{origin} : other($use->{origin});
		my $oldest = first { $known[$_] < $use->{begin} } reverse 0 .. $#known;
		my $cause =
		  first { $swaps->[$_]{blue} == $blue && $swaps->[$_]{begin} < $end } $oldest .. $#known;

		if    (!defined $cause)       { push @misled, $use }
		elsif ($end < $known[$cause]) { $known[$cause] = $end }
	}
	return @misled;
}

# Returns what a copy has against the writes, which know the database that they are in.
sub faults_of_copy
{
	my ($copy, $writes) = @_;
	my $what = "a copy of $copy->{name}";

	return $copy->{verdict} eq 'ok' ? "$what was acknowledged and is missing" : ()
	  if !$copy->{origin};
	return "$what was refused and exists" if $copy->{verdict} eq 'refused';
	my %has = map { $_ => 1 } @{ $copy->{notes} };
	my @found;

	foreach my $write (grep { ($_->{origin} // 0) == $copy->{origin} } @$writes)
	{
		my $is_there = delete $has{ $write->{note} };

		push @found, "$what is stale: it is missing $write->{note}"
		  if !$is_there && ($write->{end} // $never) < $copy->{begin};
		push @found, "$what has the later row $write->{note}"
		  if $is_there && $write->{sent} > $copy->{end};
	}
	return @found, map { "$what has $_, which its template does not have" } sort keys %has;
}

# Returns the origin and the notes that a member has under a name.
sub contents
{
	my ($self, $member, $name) = @_;
	my @contents;

	$self->{cluster}->wait_until("$name on $member",
		sub { @contents = $self->read_notes($self->log_in($member, $name)) });
	return @contents;
}

# Returns what a member's databases have against the history of the round.
sub violations
{
	my ($self, $member) = @_;
	my @writes = $self->events('write');
	my @copies = $self->events('copy');
	my %write  = map { $_->{note} => $_ } @writes;
	my @found;
	my @swaps = $self->possible_swaps(\@found);

	foreach my $name (@names)
	{
		my ($origin, @notes) = $self->contents($member, $name)
		  or return "$member cannot read $name";

		push @found, "$name is the wrong database"
		  if $origin != ($name eq 'blue' ? $self->{blue} : other($self->{blue}));
		foreach my $note (@notes)
		{
			my $write = $write{$note} // {};

			push @found, "$note is there twice"   if $write->{origin};
			push @found, "$note is there unasked" if ($write->{verdict} // 'refused') eq 'refused';
			$write->{origin} = $origin;
		}
	}
	push @found, "the last copy has changed"
	  if "@{[ $self->contents($member, 'sample') ]}" ne join ' ', $copies[-1]{origin},
	  @{ $copies[-1]{notes} };
	return map { "$member: $_" } @found,
	  (map { "$_->{note} is lost" } grep { $_->{verdict} eq 'ok' && !$_->{origin} } @writes),
	  (map { ($_->{note} // 'a copy') . " has used the wrong database for $_->{name}" }
		  misled(\@swaps, grep { $_->{origin} } @writes, @copies)),
	  map { faults_of_copy($_, \@writes) } @copies;
}

# A test, after stop().
sub check
{
	my ($self)  = @_;
	my $cluster = $self->{cluster};
	my @found   = map { $_->{text} } $self->events('violation');

	foreach my $kind (qw(swap copy write))
	{
		my %count;

		$count{ $_->{verdict} }++ foreach $self->events($kind);
		note "$kind: ", join ', ', map { "$count{$_} $_" } sort keys %count;
		push @found, "no $kind was acknowledged" if !$count{ok};
	}
	push @found, map { $self->violations($_) } $cluster->names;
	push @found, map {
		$cluster->in_database($_, sub { $cluster->differences($self->{leader}) })
		  || ()
	  } @names, 'sample'
	  if $ENV{RAFT_LONG};
	return is(join("\n", head 20, @found),
		'', 'each row is in the database that had its name, and each copy has all earlier rows');
}

# Proves that the check can fail.  A client of blue gets green, and the last copy is passed off as a new one.
sub check_the_check
{
	my ($self)  = @_;
	my $member  = ($self->{cluster}->names)[0];
	my $is_blue = ($self->events('copy'))[-1]{origin} == $self->{blue};
	my $plant   = sub {
		my ($name, $instead) = @_;
		return $self->{cluster}->wait_until('a planted row',
			sub { !$self->write_note($self->find_leader($instead) // (return 0), $name, now()) });
	};

	$plant->(qw(blue green));
	like(
		join("\n", $self->violations($member)),
		qr/^(\w: \S+ has used the wrong database for blue\n?)+$/,
		'the check finds a planted write into the wrong database');
	$plant->($_, $_) foreach @names;
	$self->record_copy(name => $is_blue ? 'blue' : 'green', begin => now(), verdict => 'ok');
	return like(
		join("\n", $self->violations($member)),
		qr/^\w: a copy of \w+ is stale: it is missing $$-\d+$/m,
		'the check finds a planted stale copy of a database');
}

1;
