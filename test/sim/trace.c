/*-------------------------------------------------------------------------
 *
 * trace.c
 *	  The timeline of a run: one line per event, and a hash over all lines, which
 *	  is compared between two runs of the same seed.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "svg.h"

void
trace_line(Sim *sim, const char *format,...)
{
	char		line[512];
	int			n;
	va_list		args;

	n = snprintf(line, sizeof(line), "%10.3f  ", (double) sim->now / 1000.0);
	va_start(args, format);
	vsnprintf(line + n, sizeof(line) - (size_t) n, format, args);
	va_end(args);
	sim->trace_hash = sim_hash(sim->trace_hash, line, strlen(line));
	sim->trace_lines++;
	if (sim->trace_print)
		puts(line);
	if (sim->drawing)
		svg_line(sim, line + n);
	if (sim->trace_to != NULL)
		sim->trace_to(sim, line + n);
}

/* Describes the body of a message. */
void
trace_body(char *out, size_t size, const RaftMessage *m)
{
	out[0] = '\0';
	switch (m->type)
	{
		case RAFT_MSG_PREVOTE:
		case RAFT_MSG_VOTE:
			snprintf(out, size, "last %llu of term %llu", ULL(m->ask.last), ULL(m->ask.last_term));
			break;
		case RAFT_MSG_PREVOTE_REPLY:
		case RAFT_MSG_VOTE_REPLY:
			snprintf(out, size, "%s", m->answer.granted ? "granted" : "refused");
			break;
		case RAFT_MSG_APPEND:
			snprintf(out, size, "after %llu of term %llu, %u entries, commit %llu, floor %llu",
					 ULL(m->append.previous), ULL(m->append.previous_term), m->n_entries,
					 ULL(m->append.commit), ULL(m->append.floor));
			break;
		case RAFT_MSG_ACCEPTED:
			snprintf(out, size, "match %llu, received %llu", ULL(m->accepted.match),
					 ULL(m->accepted.received));
			break;
		case RAFT_MSG_REJECTED:
			snprintf(out, size, "after %llu, hint %llu of term %llu", ULL(m->rejected.previous),
					 ULL(m->rejected.hint), ULL(m->rejected.hint_term));
			break;
		case RAFT_MSG_TRANSFER:
			snprintf(out, size, "%s",
					 m->transfer.resigned ? "the leader has resigned" : "all is there");
			break;
		case RAFT_MSG_NEWER_TERM:
			snprintf(out, size, "than the request's");
			break;
		case RAFT_MSG_READ:
			break;
		case RAFT_MSG_READ_INDEX:
			snprintf(out, size, m->read_index.index == 0 ? "refused" : "%llu",
					 ULL(m->read_index.index));
			break;
		case RAFT_MSG_FORWARD:
			snprintf(out, size, "%u entries from serial %llu on", m->n_entries,
					 ULL(m->entries[0].origin.serial));
			break;
		case RAFT_MSG_FORWARD_REFUSED:
			snprintf(out, size, "reason %u", m->forward_refused.reason);
			break;
	}
}

/*
 * Writes a line for a message: sender, recipient, type and body.  A round is shown as the
 * boot count of the node that asked, and its number since then.
 */
void
trace_message(Sim *sim, const char *verb, const RaftMessage *m)
{
	char		rest[TRACE_BODY];

	if (sim->drawing)
		svg_message(sim, verb, m);
	trace_body(rest, sizeof(rest), m);
	trace_line(sim, "n%u -> n%u  %-7s  %s  term %llu  round %llu.%llu  %s", m->from, m->to, verb,
			   raft_message_name(m->type), (unsigned long long) m->term,
			   (unsigned long long) (m->round >> 32), (unsigned long long) (m->round & UINT32_MAX),
			   rest);
}

/* Writes a line for a write: what it changes in the log. */
void
trace_write(Sim *sim, const Node *node, const RaftWrite *w)
{
	char		begins[60] = "";
	char		truncates[40] = "";
	char		appends[60] = "";

	if (w->base != 0)
		snprintf(begins, sizeof(begins), ", begins again behind %llu", (unsigned long long) w->base);
	if (w->truncate_from != 0)
		snprintf(truncates, sizeof(truncates), ", truncates from %llu",
				 (unsigned long long) w->truncate_from);
	if (w->n_entries != 0)
		snprintf(appends, sizeof(appends), ", appends %llu..%llu", (unsigned long long) w->first,
				 (unsigned long long) (w->first + w->n_entries - 1));
	trace_line(sim, "n%u  write op %llu: term %llu, vote %u%s%s%s", node->id,
			   (unsigned long long) w->op, (unsigned long long) w->term, w->vote, begins, truncates,
			   appends);
}
