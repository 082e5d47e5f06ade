/*-------------------------------------------------------------------------
 *
 * records.h
 *	  Records: how roles and the properties of the database travel.
 *
 * A record is its kind (1 byte) and four zero-terminated strings.  The parts of a role or of the
 * database are the records that follow it.  Roles are known by their names, the database by none.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_RECORDS_H
#define RAFT_ROLES_RECORDS_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

typedef enum RaftRecordKind
{
	RAFT_RECORD_ROLE = 'R',		/* name; options: its attributes */
	RAFT_RECORD_STAND_IN = 'N', /* the same, for nodes that lack the role */
	RAFT_RECORD_RENAME = 'M',	/* name; value: the new one */
	RAFT_RECORD_DROP = 'X',		/* name */
	RAFT_RECORD_DATABASE = 'D', /* name: its owner; options */

	/* parts */
	RAFT_RECORD_PASSWORD = 'p', /* options; value: the verifier, or empty */
	RAFT_RECORD_VALID_UNTIL = 'v',	/* value: the timestamp, as a number */
	RAFT_RECORD_LIMIT = 'n',	/* value: the number of connections */
	RAFT_RECORD_MEMBERSHIP = 'm',	/* name: the role that is granted; grantor; options */
	RAFT_RECORD_PRIVILEGE = 'a',	/* name: parameter, or grantee; grantor; value: two numbers */
	RAFT_RECORD_SETTING = 's',	/* name: the role, in a database; value: "setting=value" */
	RAFT_RECORD_COMMENT = 'c',	/* value */
	RAFT_RECORD_LABEL = 'l'		/* name: the provider; value */
} RaftRecordKind;

/* The letters in "options". */
typedef enum RaftRecordOption
{
	/* of a role */
	RAFT_OPTION_SUPERUSER = 's',
	RAFT_OPTION_INHERIT = 'i',
	RAFT_OPTION_CREATEROLE = 'r',
	RAFT_OPTION_CREATEDB = 'd',
	RAFT_OPTION_LOGIN = 'l',
	RAFT_OPTION_REPLICATION = 'p',
	RAFT_OPTION_BYPASSRLS = 'b',

	/* of a membership */
	RAFT_OPTION_ADMIN = 'A',
	RAFT_OPTION_INHERITED = 'I',
	RAFT_OPTION_SET = 'S',
	RAFT_OPTION_ANY_GRANTOR = 'G',	/* from PostgreSQL 15, whose grantors need no ADMIN option */

	RAFT_OPTION_CHANGED = 'c',	/* of a password: the statement has set it */
	RAFT_OPTION_NO_ACL = 'n'	/* of the database: nothing was ever granted or revoked */
} RaftRecordOption;

/* The name of PUBLIC and of ALTER ROLE ALL.  As a grantor, it is the bootstrap superuser. */
#define RAFT_NO_ROLE	""

typedef struct RaftRecord
{
	RaftRecordKind kind;
	const char *name;			/* none of the strings is NULL */
	const char *grantor;
	const char *options;
	const char *value;
	List	   *parts;			/* RaftRecord */
} RaftRecord;

extern RaftRecord *raft_record_make(RaftRecordKind kind, const char *name, const char *value);

/* Makes a record, and appends it to the parts of another. */
extern RaftRecord *raft_record_add(RaftRecord *whole, RaftRecordKind kind, const char *name,
								   const char *value);

extern void raft_record_set(RaftRecord *record, RaftRecordOption option, bool is_set);
extern bool raft_record_has(const RaftRecord *record, RaftRecordOption option);

/* The parts of one kind. */
extern List *raft_record_parts(const RaftRecord *whole, RaftRecordKind kind);

/* The value of the first of them; the default if there is none. */
extern const char *raft_record_value(const RaftRecord *whole, RaftRecordKind kind,
									 const char *default_value);

/* Do the parts of this kind differ between the two? */
extern bool raft_record_differs(const RaftRecord *a, const RaftRecord *b, RaftRecordKind kind);

/* Sorts records by their strings, so that their order is the same on every node. */
extern void raft_records_sort(List *records);

extern StringInfo raft_records_encode(const List *records);

/* The records point into the data.  Raises ERROR XX001 if that is corrupted. */
extern List *raft_records_decode(const char *data, Size size);

#endif							/* RAFT_ROLES_RECORDS_H */
