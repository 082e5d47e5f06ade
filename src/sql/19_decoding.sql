-- Keeps the tables of the extension out of logical decoding.  This must follow all of them.

-- ReorderBufferProcessTXN() skips the rows of a table whose relrewrite is set, taking it for the
-- transient table of a rewrite.  It would keep the chunks of an unmarked TOAST table, and fail at
-- the next row of a table that has none.
CREATE FUNCTION raft.hide_own_tables() RETURNS void
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    UPDATE pg_class c SET relrewrite = t.oid FROM pg_class t
        WHERE t.relnamespace = 'raft'::regnamespace AND t.relkind = 'r'
          AND c.oid IN (t.oid, t.reltoastrelid)
$$;
COMMENT ON FUNCTION raft.hide_own_tables()
    IS 'keeps logical decoding from showing the rows of this schema; pg_upgrade undoes that';
SELECT raft.hide_own_tables();
