/*-------------------------------------------------------------------------
 *
 * restore.h
 *	  Lets a dump be restored into a database that has the extension.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_RESTORE_H
#define RAFT_RESTORE_H

#include "raft_pg.h"

#include "util/utility.h"

/* Does this session have the settings of a dump?  Any role can choose them. */
extern bool raft_is_restoring(void);

/* Skips the statements by which a dump would replace the extension. */
extern void raft_restore_utility(const RaftUtility *call);

#endif							/* RAFT_RESTORE_H */
