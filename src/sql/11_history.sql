-- The history of leaders, which each node writes as it applies the log (server/tables/leaders.c).

CREATE TABLE raft.leaders (
    term       bigint NOT NULL,
    node       text,
    elected_at timestamptz NOT NULL,
    reason     text
);
COMMENT ON TABLE raft.leaders IS 'leaders that raft_history shows';
COMMENT ON COLUMN raft.leaders.term IS 'term in which the node has led';
COMMENT ON COLUMN raft.leaders.node IS 'name of the leader';
COMMENT ON COLUMN raft.leaders.elected_at IS 'when it was elected, by its own clock';
COMMENT ON COLUMN raft.leaders.reason IS 'why the leader has changed';

-- The view calls a function, because LOCK TABLE on a view also locks the tables that it names.
CREATE FUNCTION raft.leader_list(OUT term bigint, OUT node text, OUT elected_at timestamptz,
                                 OUT replaced_at timestamptz, OUT reason text)
    RETURNS SETOF record
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp ROWS 100
    AS $$
    SELECT term, node, elected_at, lead(elected_at) OVER (ORDER BY term), reason
        FROM raft.leaders ORDER BY term
    $$;
COMMENT ON FUNCTION raft.leader_list() IS 'rows of raft_history';

CREATE VIEW @extschema@.raft_history AS SELECT * FROM raft.leader_list();
COMMENT ON VIEW @extschema@.raft_history
    IS 'the last 1000 leaders of this database, the oldest first; the same on all nodes with data';
COMMENT ON COLUMN @extschema@.raft_history.term IS 'term in which the node has led';
COMMENT ON COLUMN @extschema@.raft_history.node
    IS 'name of the leader; null if its log was full';
COMMENT ON COLUMN @extschema@.raft_history.elected_at IS 'when it was elected, by its own clock';
COMMENT ON COLUMN @extschema@.raft_history.replaced_at
    IS 'when the next leader was elected; null for the last one';
COMMENT ON COLUMN @extschema@.raft_history.reason
    IS 'why it has taken over; null if its log was full';
