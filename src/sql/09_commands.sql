-- The functions that propose commands, wait for entries, and repair a node.

CREATE FUNCTION @extschema@.raft_propose(command bytea, timeout interval DEFAULT NULL,
                                         request_id uuid DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_propose' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose(bytea, interval, uuid)
    IS 'proposes a command, waits until it is applied here, and returns its index; if its request '
       'id was used before, the command is not executed, and the first result is returned';

CREATE FUNCTION @extschema@.raft_propose(command text, timeout interval DEFAULT NULL,
                                         request_id uuid DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_propose' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose(text, interval, uuid)
    IS 'the same for text, sent as its bytes in the encoding of this database';

CREATE FUNCTION @extschema@.raft_propose_async(command bytea, request_id uuid DEFAULT NULL,
                                               OUT index bigint, OUT term bigint,
                                               OUT is_leader boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_propose_async' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose_async(bytea, uuid)
    IS 'proposes a command and returns its index in the log of the leader without waiting for '
       'the other nodes';

CREATE FUNCTION @extschema@.raft_propose_async(command text, request_id uuid DEFAULT NULL,
                                               OUT index bigint, OUT term bigint,
                                               OUT is_leader boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_propose_async' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_propose_async(text, uuid)
    IS 'the same for text, sent as its bytes in the encoding of this database';

CREATE FUNCTION @extschema@.raft_barrier(timeout interval DEFAULT NULL) RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_barrier' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_barrier(interval)
    IS 'waits until this node has applied everything that the group had committed before; returns '
       'the index up to which that is';

CREATE FUNCTION @extschema@.raft_resolve_request(request_id uuid, timeout interval DEFAULT NULL)
    RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_resolve_request' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_resolve_request(uuid, interval)
    IS 'committed or aborted: what has become of the transaction with this raft_pg.request_id, '
       'for good; if it is not committed yet, it never will be';

CREATE FUNCTION @extschema@.raft_wait(index bigint, term bigint DEFAULT NULL,
                                      timeout interval DEFAULT NULL)
    RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_wait' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_wait(bigint, bigint, interval)
    IS 'waits until the entry at index is applied here; false after the timeout; an error if the '
       'entry there has another term';

CREATE FUNCTION @extschema@.raft_set_apply(apply_function regprocedure,
                                           timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_set_apply' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_set_apply(regprocedure, interval)
    IS 'sets the function (bigint, bytea) that receives every command from here on, on every '
       'node; NULL for none';

CREATE FUNCTION @extschema@.raft_set_apply(apply_function text, timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_set_apply_by_name' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_set_apply(text, interval)
    IS 'the same by its name, with or without argument types';

CREATE FUNCTION @extschema@.raft_add_command_table(table_name regclass,
                                                   timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_add_command_table' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_add_command_table(regclass, interval)
    IS 'makes a table part of the state of the group: from here on commands may write it, on '
       'every node';

CREATE FUNCTION @extschema@.raft_remove_command_table(table_name text,
                                                      timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_remove_command_table' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_remove_command_table(text, interval)
    IS 'takes that back; the table itself stays as it is';

CREATE FUNCTION @extschema@.raft_repair(source text DEFAULT NULL) RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_repair' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_repair(text)
    IS 'replaces the replicated state of this node by a snapshot of another member, and returns '
       'its index in the log; for superusers';

CREATE FUNCTION @extschema@.raft_skip(index bigint, force boolean DEFAULT false,
                                      timeout interval DEFAULT NULL)
    RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_skip' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_skip(bigint, boolean, interval)
    IS 'decides that no node executes the command or transaction at index, on which the appliers '
       'of this node and the leader are stuck; force is needed to give up a transaction, or if '
       'another member cannot be asked; for superusers';

CREATE FUNCTION @extschema@.raft_skip_undone(index bigint) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_skip_undone' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_skip_undone(bigint)
    IS 'confirms that the effects of a skipped command, which this node had executed, have been '
       'undone; for superusers';
