-- The update script of the trial version, which is installed as raft_pg--1.1--1.2.sql.

-- tables that each node writes for itself; raft.peers has had no TOAST table so far
ALTER TABLE raft.applied ADD COLUMN trial bigint DEFAULT 0;
ALTER TABLE raft.node ADD COLUMN trial text;
ALTER TABLE raft.peers ADD COLUMN trial text;
ALTER TABLE raft.requests ADD COLUMN trial text;

-- replicated tables
ALTER TABLE raft.settings ADD COLUMN trial text DEFAULT 'default';
ALTER TABLE raft.databases ADD COLUMN trial text;

-- a new table that each node writes for itself, and a new replicated one
CREATE TABLE raft.trial_entries (index bigint NOT NULL PRIMARY KEY);
CREATE TABLE raft.trial_notes (note text COLLATE "C" NOT NULL PRIMARY KEY);
COMMENT ON TABLE raft.trial_entries IS 'entries of the new kind that this node has executed';
COMMENT ON TABLE raft.trial_notes IS 'arguments of raft.trial_note()';
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.trial_entries
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON raft.trial_notes
    EXECUTE FUNCTION raft.refuse_change();
CREATE TRIGGER refuse_row_change BEFORE INSERT OR UPDATE OR DELETE ON raft.trial_entries
    FOR EACH ROW EXECUTE FUNCTION raft.refuse_change();
ALTER TABLE raft.trial_entries
    ENABLE ALWAYS TRIGGER refuse_change, ENABLE ALWAYS TRIGGER refuse_row_change;
CREATE TRIGGER refuse_row_change BEFORE INSERT OR UPDATE OR DELETE ON raft.trial_notes
    FOR EACH ROW EXECUTE FUNCTION raft.refuse_change();
ALTER TABLE raft.trial_notes
    ENABLE ALWAYS TRIGGER refuse_change, ENABLE ALWAYS TRIGGER refuse_row_change;
SELECT raft.hide_own_tables();

-- Snapshots contain the replicated one.  A real update would write out the new definition.
DO $$ BEGIN
    EXECUTE replace(pg_get_functiondef('raft.snapshot_contents'::regproc), $s$'in_doubt'$s$,
                    $s$'in_doubt', 'trial_notes'$s$);
END $$;

CREATE FUNCTION raft.trial() RETURNS bigint AS 'MODULE_PATHNAME', 'raft_sql_trial' LANGUAGE c;
COMMENT ON FUNCTION raft.trial() IS 'proposes an entry of a new kind, and returns its index';
CREATE FUNCTION raft.trial_note(text) RETURNS void
    AS 'MODULE_PATHNAME', 'raft_sql_trial_note' LANGUAGE c STRICT;
COMMENT ON FUNCTION raft.trial_note(text) IS 'inserts a row into raft.trial_notes';
REVOKE ALL ON FUNCTION raft.trial(), raft.trial_note(text) FROM PUBLIC;

CREATE OR REPLACE VIEW raft.members AS SELECT *, true AS trial FROM raft.member_list();

-- ALTER DEFAULT PRIVILEGES may have granted something on the new tables and functions.
DO $$
DECLARE
    statement text;
BEGIN
    FOR statement IN
        SELECT format('REVOKE ALL ON %s FROM %s', object,
                      CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
            FROM (SELECT 'TABLE ' || oid::regclass, relowner, relacl FROM pg_class
                      WHERE oid IN ('raft.trial_entries'::regclass, 'raft.trial_notes'::regclass)
                  UNION ALL SELECT 'FUNCTION ' || oid::regprocedure, proowner, proacl FROM pg_proc
                      WHERE oid IN ('raft.trial'::regproc, 'raft.trial_note'::regproc)
                 ) o(object, owner, acl), aclexplode(acl)
            WHERE grantee <> owner
    LOOP
        EXECUTE statement;
    END LOOP;
END
$$;
