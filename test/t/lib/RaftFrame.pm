
=pod

=head1 NAME

RaftFrame - builds messages between nodes

=head1 DESCRIPTION

This is a second, independent implementation of the format described in src/raft/wire/frame.h.  It lets
tests send correct, almost correct and wrong messages.

=cut

package RaftFrame;

use strict;
use warnings;

use PostgreSQL::Test::Utils ();

use constant {
	VERSION  => 2,
	PREVOTE  => 1,
	VOTE     => 3,
	APPEND   => 5,
	ACCEPTED => 6,
	REJECTED => 7,

	# given in any group of a test
	HIGHEST_ID => 4000000000,

	# of the servers that RaftCluster makes
	ENVIRONMENT => 'encoding UTF8, locale provider "c", collate "c", ctype "c"'
	  . (PostgreSQL::Test::Utils::check_pg_config('#define USE_LZ4 1') ? '' : ', no LZ4 support') };

# The names of the 64-bit words of each type's body.
my %body = (
	(PREVOTE)  => [qw(last last_term transfer)],
	(VOTE)     => [qw(last last_term transfer)],
	(APPEND)   => [qw(previous previous_term commit floor first lease awaited source defer)],
	(REJECTED) => [qw(previous hint hint_term room)],
	(ACCEPTED) => [qw(match received room priority applied health unreached cost)]);

my @table = map {
	my $crc = $_;
	$crc = $crc & 1 ? ($crc >> 1) ^ 0x82f63b78 : $crc >> 1 foreach 1 .. 8;
	$crc;
} 0 .. 255;

sub crc32c
{
	my ($bytes) = @_;
	my $crc = 0xffffffff;

	$crc = $table[ ($crc ^ $_) & 0xff ] ^ ($crc >> 8) foreach unpack 'C*', $bytes;
	return $crc ^ 0xffffffff;
}

# Builds a frame without entries.  Fields: group (uuid), from, to, boot, term, round, type, version,
# those of the type's body, or body (its words); n_entries and records (bytes to append to the
# header).
sub frame
{
	my (%field) = @_;
	(my $group = $field{group}) =~ s/-//g;
	my $type    = $field{type}    // APPEND;
	my $records = $field{records} // '';
	my @words   = $field{body} ? @{ $field{body} } : map { $field{$_} // ($_ eq 'first' ? 1 : 0) }
	  @{ $body{$type} // [] };
	my $length = pack('V', $field{length} // 64 + 8 * @words + length $records);
	my $header = pack('v C C V V V',
		$field{version} // VERSION,
		$type, scalar @words,
		$field{from}, $field{to}, $field{n_entries} // 0)
	  . pack('H32', $group)
	  . pack('Q<*', (map { $field{$_} // 0 } qw(boot term round)), @words);

	return $length . pack('V', crc32c($header . $length)) . $header . $records;
}

# The fields of a frame's header.
sub decode
{
	my ($bytes) = @_;
	my %field;
	my $n_words;

	(@field{qw(version type)}, $n_words, @field{qw(from to n_entries)}) =
	  unpack('x8 v C C V V V', $bytes);
	(@field{qw(boot term round)}, @field{ @{ $body{ $field{type} } // [] } }) =
	  unpack('x40 Q<' . (3 + $n_words), $bytes);
	return \%field;
}

# What a node says of itself at the beginning of a stream.  Fields: id, log, recipient_log, boot,
# incarnation, last, term, environment, place, former (a list).
sub introduction
{
	my (%field) = @_;
	my @texts = (
		$field{environment} // ENVIRONMENT,
		$field{place}       // '',
		pack('q<*', @{ $field{former} // [] }));

	return pack('V V q<6',
		56, map { $field{$_} // 0 } qw(id log recipient_log boot incarnation last term))
	  . join('', map { pack('V', length) . $_ } @texts);
}

sub copy_data
{
	my ($bytes) = @_;
	return 'd' . pack('N', 4 + length $bytes) . $bytes;
}

# The arguments of raft.stream().
sub call
{
	my ($group, $sender, $recipient) = @_;
	return join ', ', VERSION, VERSION, map { "'$_'" } $group, $sender, $recipient;
}

# Opens a stream as a node's worker does, with the call's arguments and an introduction.  The
# error's fields, or {hello => version}; nothing when the connection has ended.
sub open_stream
{
	my ($client, $call, $introduction) = @_;

	$client->send_query("CALL raft.stream($call)");
	while (my ($type, $body) = $client->receive)
	{
		return { hello => unpack('v', $body) }      if $type eq 'd';
		$client->send_raw(copy_data($introduction)) if $type eq 'W';
		if ($type eq 'E')
		{
			$client->answer;
			return RaftClient::parse_error($body);
		}
	}
	return {};
}

# Builds the payload of a configuration entry.  Each member has the fields id, name, place and log,
# and flags if it is no voter.
sub configuration
{
	my (@members) = @_;

	return pack('v v V', 3, scalar @members, HIGHEST_ID) . join(
		'',
		map {
			pack('V C C v q<',
				$_->{id},
				$_->{flags} // 1,
				length $_->{name},
				length $_->{place},
				$_->{log})
			  . $_->{name}
			  . $_->{place}
		} @members);
}

# Builds a log record.  Fields: index, term, kind, data, xid, crc (to make it invalid).
sub record
{
	my (%field) = @_;
	my $data    = $field{data} // '';
	my $length  = pack('V', $field{length} // 68 + length $data);
	my $body =
	  pack('Q< Q< Q< Q< V V C x11', @field{qw(index term)}, 0, 0, 0, 0, $field{kind} // 3);
	my $xid = $field{xid} // 0;

	return pack('a* V a* Q< a*',
		$length, $field{crc} // crc32c($body . "\0" x 8 . $data . $length) ^ $xid,
		$body,   $xid, $data);
}

1;
