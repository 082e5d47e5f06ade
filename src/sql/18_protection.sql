-- The triggers that refuse changes of our tables (server/tables/write_permission.c).  raft_pg writes
-- these tables without SQL, and so without firing triggers: any change that fires one comes from a user.

CREATE FUNCTION raft.refuse_change() RETURNS trigger
    AS 'MODULE_PATHNAME', 'raft_refuse_change' LANGUAGE c;
COMMENT ON FUNCTION raft.refuse_change() IS 'trigger of tables that only raft_pg may write';

-- A subscription fires only triggers for rows, and TRUNCATE only triggers for statements, so each table
-- gets both.  raft.log needs none, because its access method refuses all changes.
DO $$
DECLARE
    own_table regclass;
BEGIN
    FOR own_table IN
        SELECT oid FROM pg_class
            WHERE relnamespace = 'raft'::regnamespace AND relkind = 'r' AND relname <> 'log'
            ORDER BY relname
    LOOP
        EXECUTE format('CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %1$s
                            EXECUTE FUNCTION raft.refuse_change();
                        CREATE TRIGGER refuse_row_change BEFORE INSERT OR UPDATE OR DELETE ON %1$s
                            FOR EACH ROW EXECUTE FUNCTION raft.refuse_change();
                        ALTER TABLE %1$s ENABLE ALWAYS TRIGGER refuse_change,
                                         ENABLE ALWAYS TRIGGER refuse_row_change', own_table);
    END LOOP;
END
$$;
