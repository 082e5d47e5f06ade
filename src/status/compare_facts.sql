-- Turns the facts of all members into findings: rows (database, node, problem, object, detail).  facts.c
-- includes this query, and provides the relation "facts".  Its column "database" is empty in a fact about a
-- whole server, and "leads" says whether the member leads that database, or else the current one.

WITH
-- Has a row, with the text to show in place of an error, unless the caller is a superuser.
hidden AS (SELECT value FROM facts WHERE kind = 'hidden'),
-- Applications are used to what the leader has.
usual AS (
    SELECT DISTINCT ON (database, kind, name) * FROM facts
        WHERE kind IN ('setting', 'collation', 'tablespace')
        ORDER BY database, kind, name, leads DESC, node_id),
-- Each member that has answered, and the one with which its files are compared.
pairs AS (
    SELECT DISTINCT node, first_value(node) OVER (ORDER BY leads DESC, node_id) AS model
        FROM facts WHERE kind = 'authentication' AND NOT is_witness),
-- A witness has no data and no clients, so only a few of its facts count.
relevant AS MATERIALIZED (
    SELECT * FROM facts WHERE NOT is_witness
        OR kind IN ('not checked', 'pending restart', 'shared archive', 'missing preload',
                    'failing archiver', 'free groups', 'waiting', 'template', 'refused login')
        OR kind = 'setting'
            AND lower(name) IN (SELECT name FROM raft.settings WHERE raft.suits_witness(name))),
-- That a database is incomplete only follows from a copy.  But an adoption delays the copy.
copies AS (SELECT name FROM facts WHERE kind = 'copying'),
adoptions AS (SELECT node, name FROM facts WHERE kind = 'adoption' AND name IS NOT NULL),
-- What CREATE DATABASE depends on.
creation AS (
    SELECT * FROM relevant WHERE kind IN ('free groups', 'waiting', 'template', 'refused login')
        AND current_setting('raft_pg.databases') = '*' AND current_database() = 'postgres'),
findings(database, node, problem, object, detail) AS (
    (SELECT DISTINCT ON (name) database, node, kind, name, value FROM relevant
        WHERE kind = 'change in doubt' ORDER BY name, leads DESC, node_id)
    UNION ALL
    SELECT database, f.node, kind, name,
           format('It has "%s", but node "%s" has "%s".', f.value, u.node, u.value)
        FROM relevant f JOIN usual u USING (database, kind, name)
        WHERE f.value <> u.value AND NOT u.is_witness
    UNION ALL
    SELECT '', p.node, 'setting', s.name,
           CASE WHEN EXISTS (TABLE hidden)
           THEN format('Its configuration files differ from those of node "%s".', p.model)
           ELSE format('Its configuration files have %s, but those of node "%s" have %s.',
                       coalesce('"' || s.own || '"', 'no value'), p.model,
                       coalesce('"' || s.other || '"', 'no value')) END
        FROM pairs p, LATERAL (
            SELECT name, min(value) FILTER (WHERE kind = 'file setting' AND node = p.node),
                   min(value) FILTER (WHERE kind = 'file setting' AND node = p.model)
                FROM relevant WHERE node IN (p.node, p.model) AND database = '' GROUP BY name
                HAVING count(*) FILTER (WHERE kind = 'setting') < 2) s(name, own, other)
        WHERE s.own IS DISTINCT FROM s.other
    UNION ALL
    -- The first rule that matches a client decides, so the order counts.
    SELECT '', f.node, f.kind, f.name,
           CASE WHEN EXISTS (TABLE hidden)
           THEN format('Its rule %s differs from that of node "%s".', r.place, m.node)
           ELSE format('Its rule %s is %s, but that of node "%s" is %s.', r.place,
                       coalesce('"' || r.own || '"', 'missing'), m.node,
                       coalesce('"' || r.other || '"', 'missing')) END
        FROM (SELECT * FROM relevant WHERE kind = 'authentication') f JOIN pairs p USING (node)
            JOIN relevant m ON (m.node, m.kind, m.name) = (p.model, f.kind, f.name),
            LATERAL (SELECT * FROM unnest(f.value::text[], m.value::text[])
                         WITH ORDINALITY r(own, other, place)
                         WHERE own IS DISTINCT FROM other ORDER BY place LIMIT 1) r
    UNION ALL
    SELECT '', n.node, u.kind, u.name, format('It does not have this tablespace of node "%s".', u.node)
        FROM usual u, pairs n
        WHERE u.kind = 'tablespace' AND NOT u.is_witness AND NOT EXISTS (
            SELECT FROM relevant f WHERE (f.node, f.kind, f.name) = (n.node, u.kind, u.name))
    UNION ALL
    -- Any member can become the leader, and then accepts what needs one of its locales.
    SELECT '', f.node, 'missing locale', min(l.name COLLATE "C"),
           format('It is missing %s of the locales that other members have.', count(DISTINCT l.name))
        FROM relevant f, LATERAL (SELECT unnest(value::text[]) FROM relevant WHERE kind = 'locales'
                                  EXCEPT SELECT unnest(f.value::text[])) l(name)
        WHERE f.kind = 'locales' GROUP BY f.node
    UNION ALL
    SELECT database, node, 'extension files', name, format('File "%s.control" is missing.', name)
        FROM relevant WHERE kind = 'extension' AND (node, name) NOT IN (
            SELECT node, unnest(value::text[]) FROM relevant WHERE kind = 'extensions')
    UNION ALL
    SELECT f.database, f.node, f.kind, f.name, 'Another node has a slot of this name, with other LSNs.'
        FROM relevant f WHERE f.kind = 'logical slot' AND EXISTS (
            SELECT FROM relevant o
                WHERE (o.database, o.kind, o.name) = (f.database, f.kind, f.name) AND o.node <> f.node)
    UNION ALL
    -- A tool that streams the WAL of several servers, as Barman does, outlasts a failover.
    SELECT '', min(node), kind, name, 'This physical slot exists on the leader only.'
        FROM relevant WHERE kind = 'replication slot' GROUP BY kind, name HAVING bool_and(leads)
    UNION ALL
    SELECT '', f.node, f.kind, f.name,
           format('Node "%s" has the same, but other WAL under the same names.', min(o.node))
        FROM (SELECT * FROM relevant WHERE kind = 'shared archive') f
            JOIN relevant o USING (kind, name, value) WHERE o.node <> f.node GROUP BY 2, 3, 4
    UNION ALL
    SELECT '', node, 'incomplete database', name, 'This node cannot join its group: ' || value
        FROM creation WHERE kind = 'waiting' AND name NOT IN (TABLE copies)
    UNION ALL
    -- If a server says itself that it does not have a database, we omit the leader's report of a missing voter.  As
    -- an error about another server, that would forbid a restart which the remedy may need.  An adoption is always
    -- shown, since scripts wait for its end.
    SELECT f.database, coalesce(own.node, f.node), 'incomplete database', name, f.value
        FROM relevant f LEFT JOIN (SELECT name, min(node) AS node FROM relevant
                                   WHERE kind IN ('incomplete database', 'waiting') GROUP BY name) own USING (name)
        WHERE f.kind = 'incomplete group' AND ((f.node, name) IN (TABLE adoptions)
            OR own.node IS NULL AND name NOT IN (TABLE copies))
    UNION ALL
    -- If no server has room, CREATE DATABASE says so at once.
    SELECT '', node, 'no room', name, 'It could not join the group of a new database.'
        FROM creation WHERE kind = 'free groups' AND value = '0'
            AND EXISTS (SELECT FROM creation WHERE kind = 'free groups' AND value <> '0')
    UNION ALL
    SELECT '', node, kind, name,
           'The template cannot be compared, and new databases may refuse members too: ' || value
        FROM creation WHERE kind = 'refused login'
    UNION ALL
    SELECT '', p.node, 'template', 'template1',
           format('It differs from that of node "%s", first in %s.', p.model, t.name)
        FROM pairs p, LATERAL (
            SELECT name FROM creation WHERE kind = 'template' AND node IN (p.node, p.model)
                GROUP BY name, value HAVING count(*) = 1 ORDER BY name LIMIT 1) t
        WHERE 2 = (SELECT count(DISTINCT node) FROM creation
                       WHERE kind = 'template' AND node IN (p.node, p.model))
    UNION ALL
    SELECT f.database, f.node, f.kind, f.name, coalesce(
               (SELECT format('It has %s.', h.value) FROM hidden h
                    WHERE f.kind = 'bad index'
                        OR f.kind = 'unbuilt index' AND f.value <> 'It is being built.'),
               format(k.detail, f.value))
        FROM relevant f JOIN (VALUES
            ('not checked', false, '%s'),
            ('missing preload', false, 'Its configuration files would start it without raft_pg.'),
            ('failing archiver', false, 'It has not archived WAL file %s.'),
            ('pending restart', false, 'Its new value takes effect at the next start.'),
            ('unapplied setting', false, 'It does not have the value of raft_alter_system(): %s.'),
            ('unsynchronized slot', false, 'This slot asks for failover, but stays on its node.'),
            ('unserved slot', false, '%s'),
            ('prepared transaction', true, '%s'),
            ('lost slot', true, '%s'),
            ('lagging slot', false, 'It keeps more WAL than max_wal_size, which is %s.'),
            ('stalled subscription', true, '%s is too large for the log.'),
            ('changed collation', false, 'Its version has changed from %s.'),
            ('extension files', false, 'File "%s" is missing.'),
            ('unbuilt index', false, '%s'),
            ('incomplete database', false, '%s'),
            ('missing privileges', false, '%s'),
            ('bad index', false, '%s'),
            ('pending reindex', false, '%s'),
            ('local database', false, 'This database of its server is not replicated.'),
            ('local role', true, 'This role can log in on the leader only.'),
            ('unlogged rows', true, 'Only the leader has the rows of this table.')
        ) k(kind, of_leader, detail) USING (kind)
        WHERE (f.leads OR NOT k.of_leader) AND (kind <> 'incomplete database'
            OR (f.node, f.name) IN (TABLE adoptions) OR f.name NOT IN (TABLE copies)))
SELECT nullif(database, ''), node, problem, object, regexp_replace(detail, E'\\(hidden \\w{8}\\)', '(hidden)', 'g')
    FROM findings
