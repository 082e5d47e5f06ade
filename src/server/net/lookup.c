/*-------------------------------------------------------------------------
 *
 * lookup.c
 *	  Looks up the addresses of a host name without blocking.
 *
 * getaddrinfo() blocks for many seconds if no name server answers, and cannot be interrupted.  So a
 * thread calls it and writes the answer into a pipe, which the process waits for together with its
 * sockets:
 *
 *	 raft_lookup_begin() --creates--> thread: getaddrinfo() --pipe--> raft_lookup_answer()
 *
 * A second thread must not call any function of PostgreSQL.  Therefore this file includes none of
 * its headers, and the thread blocks all signals and shares no memory with the process: it owns its
 * copy of the name and its end of the pipe.  There is no need to stop the thread.  If the answer is
 * no longer wanted, the pipe has no reader and the answer is lost.  When the process exits, for
 * whatever reason, the thread ends with it.
 *
 *-------------------------------------------------------------------------
 */
#include "server/net/lookup.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "util/thread.h"

/* Writes of up to PIPE_BUF bytes are atomic, so we read the whole answer or nothing. */
_Static_assert(sizeof(RaftAddresses) <= PIPE_BUF, "an answer must not be torn");

typedef struct Question
{
	int			answer_to;		/* write end of the pipe for the answer */
	char		name[];
} Question;

static void
resolve_name(const char *name, RaftAddresses *addresses)
{
	struct addrinfo hints = {.ai_family = AF_UNSPEC,.ai_socktype = SOCK_STREAM};
	struct addrinfo *list = NULL;

	addresses->error = getaddrinfo(name, NULL, &hints, &list);
	addresses->system_error = errno;
	if (addresses->error != 0)
		return;

	for (struct addrinfo *item = list; item != NULL; item = item->ai_next)
	{
		if (addresses->n < RAFT_MAX_ADDRESSES &&
			getnameinfo(item->ai_addr, item->ai_addrlen, addresses->address[addresses->n],
						RAFT_MAX_ADDRESS_TEXT, NULL, 0, NI_NUMERICHOST) == 0)
			addresses->n++;
	}
	freeaddrinfo(list);
	if (addresses->n == 0)
		addresses->error = EAI_NONAME;
}

static void *
lookup_thread(void *arg)
{
	Question   *question = arg;
	RaftAddresses addresses = {0};
	ssize_t		written;

	resolve_name(question->name, &addresses);
	do
		written = write(question->answer_to, &addresses, sizeof(addresses));
	while (written < 0 && errno == EINTR);
	close(question->answer_to);
	free(question);
	return NULL;
}

int
raft_lookup_begin(const char *name)
{
	Question   *question = malloc(sizeof(Question) + strlen(name) + 1);
	int			ends[2];
	int			error;

	if (question == NULL || pipe(ends) != 0)
	{
		free(question);
		return -1;
	}
	question->answer_to = ends[1];
	strcpy(question->name, name);

	error = fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0 ? raft_thread_start(lookup_thread, question) :
		errno;
	if (error != 0)
	{
		close(ends[0]);
		close(ends[1]);
		free(question);
		errno = error;
		return -1;
	}
	return ends[0];
}

bool
raft_lookup_answer(int lookup, RaftAddresses *addresses)
{
	ssize_t		size = read(lookup, addresses, sizeof(*addresses));

	if (size < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
		return false;
	if (size != (ssize_t) sizeof(*addresses))
	{
		addresses->error = EAI_SYSTEM;
		addresses->system_error = size < 0 ? errno : EIO;
		addresses->n = 0;
	}
	return true;
}

void
raft_lookup_end(int lookup)
{
	close(lookup);
}
