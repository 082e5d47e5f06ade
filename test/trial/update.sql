-- The update script of the trial version, which is installed as raft_pg--1.0--1.1.sql.

-- tables that each node writes for itself; raft.peers has had no TOAST table so far
ALTER TABLE raft.applied ADD COLUMN trial bigint DEFAULT 0;
ALTER TABLE raft.node ADD COLUMN trial text;
ALTER TABLE raft.peers ADD COLUMN trial text;
ALTER TABLE raft.requests ADD COLUMN trial text;

-- replicated tables
ALTER TABLE raft.settings ADD COLUMN trial text DEFAULT 'default';
ALTER TABLE raft.databases ADD COLUMN trial text;
SELECT raft.hide_own_tables();

CREATE FUNCTION raft.trial() RETURNS bigint AS 'MODULE_PATHNAME', 'raft_sql_trial' LANGUAGE c;
COMMENT ON FUNCTION raft.trial() IS 'proposes an entry of a new kind, and returns its index';
REVOKE ALL ON FUNCTION raft.trial() FROM PUBLIC;

CREATE OR REPLACE VIEW raft.members AS SELECT *, true AS trial FROM raft.member_list();
