/*-------------------------------------------------------------------------
 *
 * records.h
 *	  The records in which roles and the properties of the database are sent to other nodes.
 *
 * A record describes a role, the database, or one of their "parts", such as a password, a
 * membership or a setting.  It is encoded as its kind (1 byte) and four zero-terminated strings:
 * name, grantor, options and value.  The parts of a role or of the database are encoded as the
 * records that follow it.  A record "in full" has all of them.  A "difference" has only those
 * memberships, privileges and settings that a transaction has changed (differences.c).
 *
 * The record of a role or placeholder role has the role's key (role_keys.c) as its "value", and its
 * OID on the sender as its "grantor", which version 1.0 leaves empty and ignores.  Parts, and the
 * database's record, refer to roles by the key.  Records never name the database, which can have
 * a different name on each server.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_ROLES_RECORDS_H
#define RAFT_ROLES_RECORDS_H

#include "raft_pg.h"

#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

/*
 * The kinds of RaftRecord, the unit in which roles and database properties are sent to other
 * nodes.  The comment on each kind says what the fields name, grantor, options and value of
 * RaftRecord contain.
 */
typedef enum RaftRecordKind
{
	RAFT_RECORD_ROLE = 'R',		/* the description of a role of the group; "name" is its name (or
								 * RAFT_NO_ROLE), and "options" has its attributes */
	RAFT_RECORD_PLACEHOLDER_ROLE = 'N', /* a role that replicated objects refer to; it is created
										 * without LOGIN if the receiver does not have it, and
										 * otherwise left alone */
	RAFT_RECORD_RENAME = 'M',	/* a renamed role; "name" is its old name, "value" the new one */
	RAFT_RECORD_DROP = 'X',		/* a dropped role; "name" is its name, and "value" its key in a
								 * transaction that spans groups, or else empty */
	RAFT_RECORD_DATABASE = 'D', /* the replicated database; "name" is its owner's key, and
								 * "options" may have RAFT_OPTION_NO_ACL, RAFT_OPTION_TEMPLATE and
								 * RAFT_OPTION_CLOSED */
	RAFT_RECORD_TABLESPACE = 'T',	/* the tablespace named "value", always in full; "name", the
									 * privileges and RAFT_OPTION_NO_ACL are as for the database */
	RAFT_RECORD_LOG_INDEX = 'W',	/* the receiver must first apply the log of the group with the
									 * id "name" up to the index "value" (other_logs.c) */
	RAFT_RECORD_ROLE_OID = 'O', /* a column of type oid has "value", the sender's OID of the role
								 * with the key "name" (role_oids.c) */

	/*
	 * Each of the remaining kinds describes one property of a role or of the database, and is
	 * stored in the list "parts" of the record for that role or database.
	 */
	RAFT_RECORD_DIFFERENCE = 'd',	/* has no contents, but says that the record is a difference */
	RAFT_RECORD_PASSWORD = 'p', /* a role's password; "value" is rolpassword, or "" for none, and
								 * "options" is RAFT_OPTION_CHANGED or empty */
	RAFT_RECORD_VALID_UNTIL = 'v',	/* a role's VALID UNTIL; "value" is the TimestampTz as a
									 * decimal number */
	RAFT_RECORD_LIMIT = 'n',	/* the connection limit of a role or database; "value" is the
								 * number, or -1 for no limit */
	RAFT_RECORD_MEMBERSHIP = 'm',	/* a role's membership in the role "name", granted by
									 * "grantor"; "options" has ADMIN, INHERIT and SET */

	/*
	 * One ACL item.  Among the parts of a role's record, it is that role's privileges on the
	 * configuration parameter "name".  Among the parts of the database's record, it is the
	 * privileges of role "name" on the database.  "grantor" is who has granted them, and "value"
	 * has the bit masks of privileges and of grant options, as two decimal numbers.
	 */
	RAFT_RECORD_PRIVILEGE = 'a',

	RAFT_RECORD_SETTING = 's',	/* a setting of ALTER ROLE or ALTER DATABASE; "value" is
								 * "setting=value", and "name" is the role for ALTER ROLE IN
								 * DATABASE, else empty */
	RAFT_RECORD_COMMENT = 'c',	/* the COMMENT on a role or database; "value" is its text */
	RAFT_RECORD_LABEL = 'l'		/* a security label of a role or database; "name" is its provider,
								 * and "value" the label */
} RaftRecordKind;

/* The flags that a record can have.  Each is stored as one letter in RaftRecord.options. */
typedef enum RaftRecordOption
{
	/* the attributes of a role, as in CREATE ROLE */
	RAFT_OPTION_SUPERUSER = 's',
	RAFT_OPTION_INHERIT = 'i',
	RAFT_OPTION_CREATEROLE = 'r',
	RAFT_OPTION_CREATEDB = 'd',
	RAFT_OPTION_LOGIN = 'l',
	RAFT_OPTION_REPLICATION = 'p',
	RAFT_OPTION_BYPASSRLS = 'b',

	/* the options of a membership: ADMIN, INHERIT and SET, as in GRANT */
	RAFT_OPTION_ADMIN = 'A',
	RAFT_OPTION_INHERITED = 'I',
	RAFT_OPTION_SET = 'S',
	RAFT_OPTION_ANY_GRANTOR = 'G',	/* on a membership: it comes from PostgreSQL 15, where a
									 * grantor need not have the ADMIN option, so later versions
									 * ignore its grantor */

	RAFT_OPTION_REMOVED = '-',	/* in a difference: the receiver removes this privilege or setting,
								 * or all memberships in this role; later parts may add them again */
	RAFT_OPTION_CHANGED = 'c',	/* on a password: the sending transaction has changed it, so the
								 * receiver takes it even for the role as which members connect */
	RAFT_OPTION_TEMPLATE = 't', /* on the database: datistemplate */
	RAFT_OPTION_CLOSED = 'x',	/* on the database: datallowconn is false */
	RAFT_OPTION_NO_ACL = 'n'	/* on the database: datacl is null (default privileges) */
} RaftRecordOption;

/*
 * The name that records use where PostgreSQL has no role: for PUBLIC as a grantee, and for the
 * settings of ALTER ROLE ALL.  As a grantor, it stands for the bootstrap superuser.
 */
#define RAFT_NO_ROLE	""

/*
 * Describes a role, the database, or one of their properties (such as a password or a membership),
 * for sending to other nodes.  The meaning of the strings depends on the kind: see RaftRecordKind.
 * Unused strings are "", never NULL.
 */
typedef struct RaftRecord
{
	RaftRecordKind kind;
	const char *name;
	const char *grantor;
	const char *options;		/* one RaftRecordOption letter for each flag that is set */
	const char *value;
	List	   *parts;			/* in the record of a role or the database, a RaftRecord for each
								 * of its properties, such as a setting */
} RaftRecord;

/* Returns a new record without grantor, options or parts.  The strings are not copied. */
extern RaftRecord *raft_record_make(RaftRecordKind kind, const char *name, const char *value);

/*
 * Adds a property, such as a setting, to "whole", the record of a role or of the database: makes a
 * record with raft_record_make(), appends it to whole->parts, and returns it.
 */
extern RaftRecord *raft_record_add(RaftRecord *whole, RaftRecordKind kind, const char *name,
								   const char *value);

/*
 * Adds an option to a record if is_set is true.  Otherwise does nothing; it never removes an
 * option.
 */
extern void raft_record_set(RaftRecord *record, RaftRecordOption option, bool is_set);

/* Returns true if the record has this option. */
extern bool raft_record_has(const RaftRecord *record, RaftRecordOption option);

/* Returns true if the record of a role or of the database is a difference. */
extern bool raft_record_is_difference(const RaftRecord *record);

/*
 * Returns a new list of the records in whole->parts that have the given kind, for example all
 * memberships of a role.
 */
extern List *raft_record_parts(const RaftRecord *whole, RaftRecordKind kind);

/*
 * Returns the "value" string of the first record of this kind in whole->parts, or default_value if
 * there is none.
 */
extern const char *raft_record_value(const RaftRecord *whole, RaftRecordKind kind,
									 const char *default_value);

/*
 * Returns true if the records of the given kind in a->parts differ from those in b->parts, in
 * their contents or in their order.
 */
extern bool raft_record_differs(const RaftRecord *a, const RaftRecord *b, RaftRecordKind kind);

/* Sorts records in place by name and grantor, so that their order is the same on every node. */
extern void raft_records_sort(List *records);

/* Returns a new buffer with the encoded form of these records and of their parts. */
extern StringInfo raft_records_encode(const List *records);

/*
 * Decodes the result of raft_records_encode() into a list of RaftRecord, whose strings point into
 * "data".  Raises ERROR XX001 for an unknown kind, a truncated record, or a property that precedes
 * all roles and databases.
 */
extern List *raft_records_decode(const char *data, Size size);

#endif							/* RAFT_ROLES_RECORDS_H */
