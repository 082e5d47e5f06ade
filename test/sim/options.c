/*-------------------------------------------------------------------------
 *
 * options.c
 *	  The command line of the simulator: sim [name=value ...]
 *
 *		group=	A, B, C, D, E, simulate, order, lesson, script, self; ladder = these without self;
 *				unit = those of test/unit; sim = all others; all
 *		test=	name of one test
 *		seeds=	number of seeds, from 1 on
 *		seed=	only this seed
 *		trace=1	print the timeline
 *		mutant=	put this bug of the host back
 *		patch=	the file in test/mutants/core that this program was built with
 *		mutants=1	find the bug of mutant= or patch=, or else each one of the host
 *		jobs=		run many seeds of a test in this number of processes, and show the speed
 *		first=	first seed for jobs=
 *		progress=	seconds between two lines that show the progress
 *		shrink=folder	reduce the first failing run of a test, and store its plan there
 *		plan=file	run this plan
 *		svg=file	draw the run, or the part between from= and to= (milliseconds)
 *		history=file	check what clients of servers have recorded; may be repeated
 *		scripts=folder	include the scripts in this folder
 *		rewrite=1	scripts: write what happens into their files
 *
 * Senseless values are refused, for example a run of no seeds, which would pass.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "options.h"

typedef enum OptionKind
{
	OPTION_TEXT,
	OPTION_NAME,				/* a string that is not empty */
	OPTION_FLAG,				/* 0 or 1 */
	OPTION_COUNT,				/* a number >= 1 */
	OPTION_NUMBER,				/* a number >= 0 */
	OPTION_MILLISECONDS
} OptionKind;

static const struct
{
	const char *name;
	OptionKind	kind;
	size_t		offset;
}			known[] = {
	{"group", OPTION_NAME, offsetof(Options, group)},
	{"test", OPTION_NAME, offsetof(Options, test)},
	{"seeds", OPTION_COUNT, offsetof(Options, seeds)},
	{"seed", OPTION_COUNT, offsetof(Options, seed)},
	{"trace", OPTION_FLAG, offsetof(Options, trace)},
	{"mutant", OPTION_TEXT, offsetof(Options, mutant)},
	{"patch", OPTION_TEXT, offsetof(Options, patch)},
	{"mutants", OPTION_FLAG, offsetof(Options, mutants)},
	{"jobs", OPTION_COUNT, offsetof(Options, jobs)},
	{"first", OPTION_COUNT, offsetof(Options, first)},
	{"progress", OPTION_NUMBER, offsetof(Options, progress)},
	{"shrink", OPTION_TEXT, offsetof(Options, shrink)},
	{"plan", OPTION_TEXT, offsetof(Options, plan)},
	{"svg", OPTION_TEXT, offsetof(Options, svg)},
	{"from", OPTION_MILLISECONDS, offsetof(Options, from)},
	{"to", OPTION_MILLISECONDS, offsetof(Options, to)},
	{"scripts", OPTION_TEXT, offsetof(Options, scripts)},
	{"rewrite", OPTION_FLAG, offsetof(Options, rewrite)},
};

/* Accepts only digits, and only numbers that fit. */
static bool
parse_number(const char *text, uint64_t *number)
{
	char	   *end;

	if (text[0] < '0' || text[0] > '9')
		return false;
	errno = 0;
	*number = strtoull(text, &end, 10);
	return errno == 0 && *end == '\0' && *number <= UINT64_MAX / MS;
}

static bool
refuse(const char *name, const char *value, const char *wanted)
{
	fprintf(stderr, "sim: \"%s\" cannot be %s: it must be %s\n", value, name, wanted);
	return false;
}

static bool
set_option(OptionKind kind, const char *name, const char *value, void *field)
{
	uint64_t	number;

	switch (kind)
	{
		case OPTION_NAME:
			if (value[0] == '\0')
				return refuse(name, value, "a name");
			*(const char **) field = value;
			return true;
		case OPTION_TEXT:
			*(const char **) field = value;
			return true;
		case OPTION_FLAG:
			if (strcmp(value, "0") != 0 && strcmp(value, "1") != 0)
				return refuse(name, value, "0 or 1");
			*(bool *) field = value[0] == '1';
			return true;
		case OPTION_COUNT:
			if (!parse_number(value, &number) || number == 0)
				return refuse(name, value, "a number of at least 1");
			*(uint64_t *) field = number;
			return true;
		case OPTION_NUMBER:
		case OPTION_MILLISECONDS:
			if (!parse_number(value, &number))
				return refuse(name, value, "a number");
			*(uint64_t *) field = kind == OPTION_NUMBER ? number : number * MS;
			return true;
	}
	return false;
}

static bool
has_name(const char *argument, const char *name)
{
	size_t		length = strlen(name);

	return strncmp(argument, name, length) == 0 && argument[length] == '=';
}

static bool
parse_argument(Options *options, const char *argument)
{
	const char *equals = strchr(argument, '=');

	if (has_name(argument, "history"))
	{
		options->histories[options->n_histories++] = equals + 1;
		return true;
	}
	for (size_t i = 0; i < lengthof(known); i++)
		if (has_name(argument, known[i].name))
			return set_option(known[i].kind, known[i].name, equals + 1,
							  (char *) options + known[i].offset);
	fprintf(stderr, "sim: unknown option \"%s\"\n", argument);
	return false;
}

/* Returns false after an error message if an option is invalid. */
bool
options_parse(Options *options, int argc, char **argv)
{
	*options = (Options) {
		.group = "all", .test = "all", .seeds = 200, .first = 1, .progress = 10, .mutant = "",
		.patch = "",
		.shrink = "", .plan = "", .svg = "", .scripts = "",
		.histories = calloc((size_t) argc, sizeof(char *))
	};
	if (options->histories == NULL)
		abort();
	for (int i = 1; i < argc; i++)
		if (!parse_argument(options, argv[i]))
			return false;
	if ((options->from != 0 || options->to != 0) && options->svg[0] == '\0')
	{
		fprintf(stderr, "sim: from and to are of a picture, and none is drawn\n");
		return false;
	}
	if (options->to != 0 && options->to <= options->from)
	{
		fprintf(stderr, "sim: the picture would end at %llu ms, before it begins at %llu ms\n",
				(unsigned long long) (options->to / MS), (unsigned long long) (options->from / MS));
		return false;
	}
	if ((options->trace || options->svg[0] != '\0') && options->seed == 0)
		options->seed = 1;		/* a timeline shows one run */
	return true;
}
