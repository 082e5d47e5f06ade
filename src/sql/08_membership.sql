-- The functions that start and stop a node, and that add and remove members.

CREATE FUNCTION @extschema@.raft_start(node text DEFAULT NULL, members json DEFAULT NULL,
                                       cluster_name text DEFAULT NULL,
                                       OUT node text, OUT node_id integer, OUT group_id uuid)
    AS 'MODULE_PATHNAME', 'raft_sql_start' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_start(text, json, text)
    IS 'starts the node of this database at commit; if there is none, bootstraps a Raft group';

CREATE FUNCTION @extschema@.raft_join(node text, join_to text, conninfo text DEFAULT NULL,
                                      kind text DEFAULT 'voter', overwrite boolean DEFAULT false,
                                      OUT node text, OUT node_id integer, OUT group_id uuid)
    AS 'MODULE_PATHNAME', 'raft_sql_join' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_join(text, text, text, text, boolean)
    IS 'makes this database a new member of the group of the node at join_to; for superusers';

CREATE FUNCTION @extschema@.raft_stop() RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_stop' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_stop()
    IS 'stops the Raft workers of this database at commit; identity and log are kept; false if '
       'the group was not started';

CREATE FUNCTION @extschema@.raft_confirm_identity() RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_confirm_identity' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_confirm_identity()
    IS 'confirms, for the next raft_start(), that this directory holds the newest state of the '
       'node and is the only one that will be used; for superusers';

CREATE FUNCTION @extschema@.raft_alter_node(node text, conninfo text DEFAULT NULL,
                                            kind text DEFAULT NULL, timeout interval DEFAULT NULL)
                                            RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_alter_node' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_alter_node(text, text, text, interval)
    IS 'gives a member another kind or, for superusers, another address; on any node';

CREATE FUNCTION @extschema@.raft_remove_node(node text, timeout interval DEFAULT NULL) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_remove_node' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_remove_node(text, interval)
    IS 'removes a member, for good; on any node';

CREATE FUNCTION @extschema@.raft_transfer_leadership(node text DEFAULT NULL,
                                                     timeout interval DEFAULT NULL, OUT leader text,
                                                     OUT term bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_transfer_leadership' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_transfer_leadership(text, interval)
    IS 'makes another member the leader, by default the best one; on any node';

CREATE FUNCTION raft.transfer_for_member(node text, timeout interval, proof text, requester text,
                                         OUT leader text, OUT term bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_transfer_leadership' LANGUAGE c;
COMMENT ON FUNCTION raft.transfer_for_member(text, interval, text, text)
    IS 'called on the leader by raft_transfer_leadership() of another member';

CREATE FUNCTION @extschema@.raft_recover(accept_loss boolean DEFAULT false,
                                         OUT kept text, OUT last_index bigint, OUT discarded bigint)
    AS 'MODULE_PATHNAME', 'raft_sql_recover' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_recover(boolean)
    IS 'makes a restored backup, or a survivor of a lost majority, the only member of a new '
       'group; keeps what is visible after recovery to a target, otherwise the whole log; for '
       'superusers';

CREATE FUNCTION @extschema@.raft_leave(cascade boolean DEFAULT false) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_leave' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_leave(boolean)
    IS 'takes this node out of its group and drops the extension, which leaves a plain database; '
       'for superusers';

CREATE FUNCTION raft.dismiss(proof text) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_dismiss' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.dismiss(text)
    IS 'removes the calling member from the group; called on the leader by raft_leave()';

CREATE FUNCTION raft.has_library(name text, preloaded boolean) RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_has_library' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.has_library(text, boolean)
    IS 'whether this server has a library, or preloads it; called by other members';

CREATE FUNCTION raft.initial_member(is_new boolean, OUT node text, OUT group_id uuid, OUT state text)
    AS 'MODULE_PATHNAME', 'raft_sql_initial_member' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.initial_member(boolean)
    IS 'whether this node has data, or the state with which its group begins; called by the other '
       'first members';

CREATE FUNCTION raft.admit(node text, kind text, conninfo text, place text, environment text,
                           number bigint, join_to text, clone_of uuid,
                           OUT leader text, OUT leader_conninfo text, OUT node_id integer,
                           OUT group_id uuid, OUT log_id bigint, OUT configuration bytea,
                           OUT witness boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_admit' LANGUAGE c;
COMMENT ON FUNCTION raft.admit(text, text, text, text, text, bigint, text, uuid)
    IS 'adds a member to the group, or tells who leads it; called by raft_join() on the server '
       'that joins; EXECUTE on it decides who may join';

CREATE FUNCTION raft.admit_known(node text, kind text, conninfo text, place text, environment text,
                                 number bigint, join_to text, clone_of uuid,
                                 OUT leader text, OUT leader_conninfo text, OUT node_id integer,
                                 OUT group_id uuid, OUT log_id bigint, OUT configuration bytea,
                                 OUT witness boolean)
    AS 'MODULE_PATHNAME', 'raft_sql_admit_known' LANGUAGE c;
COMMENT ON FUNCTION raft.admit_known(text, text, text, text, text, bigint, text, uuid)
    IS 'the same for a node whose name and address the leader knows; called by a server that '
       'starts from settings';

CREATE FUNCTION raft.node_status(member text, OUT state text, OUT node text, OUT group_id uuid,
                              OUT started bigint, OUT log_id bigint, OUT former_group uuid)
    AS 'MODULE_PATHNAME', 'raft_sql_node_status' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.node_status(text)
    IS 'whether this database belongs to a group; called by a server that starts from settings';

-- Values can be secrets.  Row-level security without a policy hides them from pg_read_all_data.
CREATE TABLE raft.settings (
    name  text COLLATE "C" NOT NULL PRIMARY KEY,
    value text,
    id    text NOT NULL
);
COMMENT ON TABLE raft.settings IS 'the last call of raft_alter_system() for each setting';
COMMENT ON COLUMN raft.settings.name IS 'name of the setting, in lower case';
COMMENT ON COLUMN raft.settings.value IS 'as in a configuration file; null after a reset';
COMMENT ON COLUMN raft.settings.id IS 'identifies the call in raft_pg.applied_settings';
ALTER TABLE raft.settings ENABLE ROW LEVEL SECURITY;

CREATE FUNCTION @extschema@.raft_alter_system(name text, value text) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_alter_system' LANGUAGE c;
COMMENT ON FUNCTION @extschema@.raft_alter_system(text, text)
    IS 'ALTER SYSTEM and a reload on all servers, at the commit; null resets; on the leader';

CREATE TABLE raft.databases (
    id         bigint NOT NULL PRIMARY KEY,
    name       text NOT NULL,
    state      text NOT NULL,
    quorum     integer NOT NULL,
    written_by uuid NOT NULL
);
COMMENT ON TABLE raft.databases IS 'in the main database: the others that the servers have, or had';
COMMENT ON COLUMN raft.databases.id IS 'random number, also in a security label of the database';
COMMENT ON COLUMN raft.databases.name IS 'name of the database';
COMMENT ON COLUMN raft.databases.state IS 'creating, ready, dropping or dropped';
COMMENT ON COLUMN raft.databases.quorum IS 'a drop is complete when fewer servers have the database';
COMMENT ON COLUMN raft.databases.written_by IS 'id that the main group had when it wrote the row';

CREATE FUNCTION raft.database_id(name name) RETURNS bigint
    AS 'MODULE_PATHNAME', 'raft_sql_database_id' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.database_id(name) IS 'id in the label of a database, or 0; called by members';

CREATE FUNCTION raft.keeps_database(id bigint) RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_keeps_database' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.keeps_database(bigint)
    IS 'true if this server has a database of raft.databases and is not dropping it; called by members';

CREATE FUNCTION raft.awaits_drop(name name) RETURNS boolean
    AS 'MODULE_PATHNAME', 'raft_sql_awaits_drop' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.awaits_drop(name)
    IS 'true if this server has stopped the node of a database to drop it';

CREATE FUNCTION raft.role_problem() RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_role_problem' LANGUAGE c;
COMMENT ON FUNCTION raft.role_problem() IS 'why the members cannot copy this database, or null';

CREATE FUNCTION raft.database_problem(name name) RETURNS text
    AS 'MODULE_PATHNAME', 'raft_sql_database_problem' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.database_problem(name) IS 'how its members differ from the main group''s';
