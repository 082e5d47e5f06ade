
=pod

=head1 NAME

RaftTransactions - clients that run replicated transactions, and record what they see

=head1 SYNOPSIS

  RaftTransactions::create($cluster);
  my $history = RaftTransactions->start($cluster, round => 1);
  $history->wait_progress(100);
  $history->finish;
  is($history->audit, '', 'all nodes contain the same');
  is($history->check('round-1'), '', 'the transactions were isolated');

=head1 DESCRIPTION

There are a reader for each node, which takes one snapshot after another, and writers, which look for the leader.  The
transactions of the writers have different levels, and each level its own keys:

  lists       several reads and appends, in any order; the keys change each second, so that the lists stay short
  registers   read and replaced; at READ COMMITTED after SELECT FOR UPDATE
  accounts    money is moved between them, and their sum remains

Each of them also stores its number in the table "done", which so tells the outcome where a client does not know it.
RaftIsolation.pm has the format of the record, and judges it.  Rounds are numbered from 1 on.

=cut

package RaftTransactions;

use strict;
use warnings;

use parent -norequire, 'RaftLoad';

use List::Util qw(sum);
use PostgreSQL::Test::Utils;
use RaftClient;
use RaftHistory;
use RaftIsolation;
use RaftLoad;
use Time::HiRes qw(sleep);

use constant {
	LISTS     => 3,      # of each level, in each second
	REGISTERS => 2,      # of each level
	ACCOUNTS  => 5,
	BALANCE   => 100,    # of each account in the beginning
	PATIENCE  => 1       # seconds that a client waits for an answer, before it goes elsewhere
};

my %levels = (rc => 'READ COMMITTED', rr => 'REPEATABLE READ', ser => 'SERIALIZABLE');

# To be called once, when there is a leader.
sub create
{
	my ($cluster) = @_;

	$cluster->on_leader(
		q{
		CREATE TABLE lists (round int, key text, items bigint[] NOT NULL, PRIMARY KEY (round, key));
		CREATE TABLE registers (round int, key text, value bigint NOT NULL, PRIMARY KEY (round, key));
		CREATE TABLE accounts (round int, id int, balance int CHECK (balance >= 0), PRIMARY KEY (round, id));
		CREATE TABLE done (round int, id bigint, PRIMARY KEY (round, id))});
	return $cluster->catch_up;
}

# Options: round, writers (how many), pause (seconds after each transaction).
sub start
{
	my ($class, $cluster,  %options) = @_;
	my ($round, $accounts, $balance) = ($options{round}, ACCOUNTS, BALANCE);
	my @keys = map {
		my $level = $_;
		map { "r$level$_" } 1 .. REGISTERS
	} sort keys %levels;
	my $keys = join ',', @keys;

	$cluster->on_leader(
		"INSERT INTO accounts SELECT $round, id, $balance FROM generate_series(1, $accounts) id ON CONFLICT DO NOTHING"
	);
	$cluster->on_leader(
		"INSERT INTO registers SELECT $round, key, 0 FROM unnest('{$keys}'::text[]) key ON CONFLICT DO NOTHING"
	);
	$cluster->catch_up;
	return $class->SUPER::start(
		$cluster, %options,
		clients   => ($options{writers} // 5) + $cluster->names,
		registers => \@keys,
		began     => RaftHistory::now());
}

# --- a client ---

# Main loop of a client, called by RaftLoad.
sub client
{
	my ($self, $me, $file, @names) = @_;

	($self->{number}) = $me =~ /(\d+)$/;
	srand($self->{round} * 100 + $self->{number});
	foreach ([ record => $file ], [ progress => "$file.progress" ])
	{
		open $self->{ $_->[0] }, '>>', $_->[1] or die "$_->[1]: $!";
		$self->{ $_->[0] }->autoflush(1);
	}

	my $is_reader = $self->{number} <= @names;
	@names = $names[ $self->{number} - 1 ] if $is_reader;
	while ($self->goes_on)
	{
		if    (!$self->connect_to($names[ rand @names ])) { sleep 0.05; }
		elsif ($is_reader || rand() < 0.1)                { $self->observe('snapshot', \&look); }
		else
		{
			$self->observe((sort keys %levels)[ rand keys %levels ],
				(\&use_lists, \&use_lists, \&use_registers, \&move_money)[ rand 4 ]);
		}

		# Each new session starts a backend, and most of them find no leader during a fault.
		sleep($self->{connection} || $ENV{RAFT_LONG} ? $self->{pause} : 0.08);
	}
	return;
}

sub connect_to
{
	my ($self, $name) = @_;

	return 1 if $self->{connection};
	my $client = RaftClient->connect(
		$self->{cluster}->node($name),
		dbname           => $self->{cluster}->database,
		application_name => 'isolation',
		timeout          => PATIENCE) or return 0;
	my $answer = $client->query('SELECT pg_backend_pid()');

	return 0 if !@{ $answer->{rows} };
	@$self{qw(connection node pid)} = ($client, $name, $answer->{rows}[0][0]);
	$self->{session} = "$self->{number}.$name." . ++$self->{sessions};
	return 1;
}

# A session that has not answered in time is terminated: it may be in the middle of a COMMIT.
sub leave
{
	my ($self, $is_late) = @_;

	$self->{cluster}
	  ->value($self->{node}, "SELECT pg_terminate_backend($self->{pid})", timeout => PATIENCE)
	  if $is_late;
	$self->{connection}->close;
	$self->{connection} = undef;
	return;
}

# Has a transaction done, and records it.
sub observe
{
	my ($self, $level, $do) = @_;
	my $id    = $self->{number} * 1_000_000 + ++$self->{serial};
	my $began = RaftHistory::now();

	$self->{transaction} = { id => $id, level => $level, operations => [] };
	my $status = $self->execute_transaction($do);
	printf { $self->{record} } "%d %s %s %d %d %s %s\n", $id, $level, $status, $began,
	  RaftHistory::now(), $self->{session},
	  join ' ', @{ $self->{transaction}{operations} };
	print { $self->{progress} } '.' if $status eq 'ok' && $level ne 'snapshot';
	return;
}

sub execute_transaction
{
	my ($self, $do)    = @_;
	my ($id,   $level) = @{ $self->{transaction} }{qw(id level)};
	my $is_complete = eval {
		$self->execute('BEGIN ISOLATION LEVEL ' . ($levels{$level} // 'REPEATABLE READ READ ONLY'));
		$do->($self);
		$self->execute("INSERT INTO done VALUES ($self->{round}, $id)") if $levels{$level};
		1;
	};
	die $@ if !$is_complete && !ref $@;

	my $result = $is_complete ? $self->{connection}->query('COMMIT') : $@;
	return 'ok' if $result->{committed};
	my $verdict = $is_complete && RaftLoad::verdict($result) eq 'unknown' ? 'unknown' : 'failed';

	# 40 and 23: it can go on here
	$self->leave($result->{lost} && $self->{connection}{socket})
	  if $result->{lost}
	  || $result->{error}{C} !~ /^(?:40|23)/
	  || !$is_complete && $self->{connection}->query('ROLLBACK')->{lost};
	return $verdict;
}

# Returns the rows.  Dies with the result if the statement fails.
sub execute
{
	my ($self, $sql) = @_;
	my $result = $self->{connection}->query($sql);

	die { %$result, committed => 0 } if $result->{error} || $result->{lost};
	return @{ $result->{rows} };
}

# --- what the transactions do ---

sub add_operation
{
	my ($self, @words) = @_;

	push @{ $self->{transaction}{operations} }, join ':', @words;
	return;
}

# The keys of a level's lists, in the current second or before.
sub list_keys
{
	my ($self, $level, $before) = @_;
	my $second = int((RaftHistory::now() - $self->{began}) / 1e9) - $before;

	return map { "l$level$second.$_" } 1 .. LISTS;
}

sub use_lists
{
	my ($self) = @_;
	my ($id, $level) = @{ $self->{transaction} }{qw(id level)};
	my @keys     = $self->list_keys($level, 0);
	my $appended = 0;

	foreach (0 .. 1 + rand 3)
	{
		my $key = $keys[ rand @keys ];

		if (rand() < 0.5)
		{
			my ($row) = $self->execute(
				"SELECT items FROM lists WHERE round = $self->{round} AND key = '$key'");
			$self->add_operation('r', $key, $row ? $row->[0] =~ tr/{}//dr : '');
			next;
		}
		my $element = $id * 10 + $appended++;
		$self->execute("INSERT INTO lists AS l VALUES ($self->{round}, '$key', '{$element}')"
			  . ' ON CONFLICT (round, key) DO UPDATE SET items = l.items || excluded.items');
		$self->add_operation('a', $key, $element);
	}
	return;
}

sub use_registers
{
	my ($self) = @_;
	my ($id, $level) = @{ $self->{transaction} }{qw(id level)};

	foreach my $key (grep { rand() < 0.7 } grep { /^r$level\d/ } @{ $self->{registers} })
	{
		my $where = "WHERE round = $self->{round} AND key = '$key'";
		my ($row) = $self->execute(
			"SELECT value FROM registers $where" . ($level eq 'rc' ? ' FOR UPDATE' : ''));

		$self->add_operation('r', $key, $row->[0]);
		$self->execute("UPDATE registers SET value = $id $where");
		$self->add_operation('w', $key, $id);
	}
	return;
}

sub move_money
{
	my ($self) = @_;
	my $amount = 1 + int rand BALANCE / 2;
	my $from   = 1 + int rand ACCOUNTS;
	my $to     = 1 + ($from + int rand ACCOUNTS - 1) % ACCOUNTS;

	$self->execute(
		"UPDATE accounts SET balance = balance - $amount WHERE round = $self->{round} AND id = $from"
	);
	$self->execute(
		"UPDATE accounts SET balance = balance + $amount WHERE round = $self->{round} AND id = $to"
	);
	return;
}

# Reads from all tables.  What this round begins with may be missing for a while after a crash.
sub look
{
	my ($self) = @_;
	my @lists  = map { ($self->list_keys($_, 0), $self->list_keys($_, 1)) } sort keys %levels;
	my $lists  = join ',', @lists;
	my %found;

	foreach my $query (
		"SELECT key, items FROM lists WHERE round = $self->{round} AND key = ANY ('{$lists}')",
		"SELECT key, value FROM registers WHERE round = $self->{round}",
		"SELECT 'money', sum(balance) FROM accounts WHERE round = $self->{round}")
	{
		$found{ $_->[0] } = ($_->[1] // '') =~ tr/{}//dr foreach $self->execute($query);
	}
	$self->add_operation('r', $_, $found{$_} // '')
	  foreach @lists, @{ $self->{registers} }, 'money';
	return;
}

# --- afterwards ---

# The number of transactions that were acknowledged.
sub acknowledged
{
	my ($self) = @_;
	return sum(map { -s "$_.progress" // 0 } @{ $self->{files} });
}

# What the tables of a node contain, as the last lines of the history.
sub content
{
	my ($self, $name) = @_;
	my $where = "WHERE round = $self->{round}";

	return $self->{cluster}->value($name, <<"END");
SELECT concat_ws(E'\\n',
	(SELECT string_agg(format('final %s %s', key, array_to_string(items, ',')), E'\\n' ORDER BY key) FROM lists $where),
	(SELECT string_agg(format('final %s %s', key, value), E'\\n' ORDER BY key) FROM registers $where),
	(SELECT 'final money ' || sum(balance) FROM accounts $where),
	(SELECT 'present ' || string_agg(id::text, ' ' ORDER BY id) FROM done $where AND id > 0))
END
}

# Waits until no commit is under way, and every node has all of them.  Returns '' if they contain
# the same.
sub audit
{
	my ($self) = @_;
	my $cluster = $self->{cluster};
	my %contents;

	foreach my $name ($cluster->names)
	{
		$cluster->wait_until(
			"the sessions on $name to end",
			sub {
				(   $cluster->value($name,
						q{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'isolation'}
					) // 1) == 0;
			}) or return "$name still has sessions";
	}

	# what is not in the log before this one will never take effect
	$cluster->on_leader(
		"INSERT INTO done VALUES ($self->{round}, 0) ON CONFLICT (round, id) DO UPDATE SET id = 0")
	  or return 'no leader';
	foreach my $name ($cluster->names)
	{
		$cluster->wait_until(
			"$name to have everything",
			sub {
				$cluster->value($name,
					"SELECT 1 FROM done WHERE round = $self->{round} AND id = 0");
			}) or return "$name is behind";
		$self->{content} = $self->content($name);
		$contents{ $self->{content} } .= " $name";
	}
	return keys %contents == 1 ? '' : 'different contents on' . join ' and on',
	  sort values %contents;
}

# Returns '' if everything was isolated as promised, else what was not.  Also shows whether the
# transactions came into each other's way often enough.
sub check
{
	my ($self, $name) = @_;
	my @lines = ($self->lines, split /\n/, $self->{content});

	PostgreSQL::Test::Utils::append_to_file("$PostgreSQL::Test::Utils::tmp_check/$name",
		join '', map { "$_\n" } @lines);
	Test::More::note('write skews at REPEATABLE READ, where they are allowed: ',
		scalar(RaftIsolation->new(map { s/^(\d+) rr /$1 ser /r } @lines)->violations));
	return join "\n", RaftIsolation->new(@lines)->violations;
}

1;
