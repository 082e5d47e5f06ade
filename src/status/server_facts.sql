-- The facts about a server that raft_check() needs, as rows (kind, name, value).  facts.c includes this query.
--
-- compare_facts.sql compares some kinds between the members, such as "setting".  Others, such as "missing
-- preload", are findings as they are.
--
-- The query is parsed under the caller's standard_conforming_strings, so backslashes belong only in E''.

-- What a client or role has set hides the server's value.  What raft_pg forces on the session
-- of another member leaves it in reset_val.  This function hides search_path, and a follower
-- has its own default_transaction_read_only.
SELECT 'setting', s.name,
       CASE WHEN s.name !~ '_libraries$|^raft_pg[.](members|databases|[a-z]+_roles)$'
           THEN raft.conceal_secret(s.name, s.reset_val)
           ELSE raft.sorted(regexp_split_to_array(btrim(s.reset_val), E'\\s*,\\s*')) END
    FROM pg_settings s
    WHERE (s.source IN ('default', 'environment variable', 'configuration file', 'command line',
                        'database', 'override')
           OR s.source = 'session' AND current_setting('application_name') ^@ 'raft_pg: ')
        AND s.name NOT IN ('search_path', 'default_transaction_read_only')
        AND NOT raft.is_local_setting(s.name)
UNION ALL
-- The files also have what is hidden, and what no library of this session has defined.
(SELECT DISTINCT ON (lower(f.name)) 'file setting', coalesce(s.name, lower(f.name)),
        raft.conceal_secret(f.name, f.setting)
    FROM pg_file_settings f LEFT JOIN pg_settings s ON lower(s.name) = lower(f.name)
    WHERE NOT raft.is_local_setting(f.name)
        AND (f.name, f.setting) <> ('MAX_LOGICAL_REPLICATION_WORKERS', '0')    -- fallback_workers.c
    ORDER BY lower(f.name), f.seqno DESC)
UNION ALL
-- A restart is the last thing that a server with a "missing preload" needs.
SELECT 'pending restart', name, '' FROM raft.pending_restarts() name
    WHERE name <> 'shared_preload_libraries' OR (SELECT raft.files_preload_library())
UNION ALL
-- Without the subquery, the files would be read once for each setting.
SELECT 'missing preload', name, '' FROM pg_settings
    WHERE name = 'shared_preload_libraries' AND source <> 'command line'
        AND NOT (SELECT raft.files_preload_library())
UNION ALL
SELECT 'unapplied setting', g.name, CASE s.source WHEN 'command line'
           THEN 'its command line has another' ELSE 'its log says why, if this lasts' END
    FROM raft.settings g LEFT JOIN pg_settings s ON lower(s.name) = g.name
    WHERE strpos(current_setting('raft_pg.applied_settings'), g.id) = 0
        OR s.source = 'command line' AND g.value IS NOT NULL
UNION ALL
-- The archive module with its settings, or else the command, unless that ignores the file.
-- White space does not count, but version 1.0 has only the checksum of the exact text.
SELECT 'shared archive', name, raft.conceal_secret('.secret', spelling || ARRAY(
           SELECT f.setting FROM pg_file_settings f
               WHERE f.name ^@ (s.setting || '.') AND applied ORDER BY f.name)::text)
    FROM pg_settings s, unnest(ARRAY[setting, translate(setting, E' \t\n', '')]) spelling
    WHERE current_setting('archive_mode') <> 'off'
        AND (name = 'archive_library' AND setting <> ''
             OR name = 'archive_command' AND setting ~ '%[pf]')
UNION ALL
-- pg_stat_archiver does not count a command that hangs, is not found or is empty.
SELECT 'failing archiver', NULL, min(left(name, -length('.ready')))
    FROM pg_stat_archiver, pg_ls_archive_statusdir()
    WHERE current_setting('archive_mode') <> 'off' AND name LIKE '%.ready'
        AND (last_failed_time > coalesce(last_archived_time, '-infinity')
             OR greatest(modification, last_archived_time) < now() - interval '1 min')
    HAVING count(*) > 0
UNION ALL
SELECT 'free groups', 'raft_pg.max_groups',
       greatest(current_setting('raft_pg.max_groups')::integer - count(*), 0)::text
    FROM pg_database WHERE raft.is_node(oid)
UNION ALL
SELECT 'open template', datname, '' FROM pg_database WHERE datname = 'template1' AND datallowconn
UNION ALL
SELECT 'waiting', datname, reason FROM pg_database, raft.why_waiting(datname) reason
    WHERE reason <> '' AND raft.database_id(datname) <> 0
UNION ALL
-- CREATE DATABASE waits as long as this grows.
SELECT 'snapshot blocks', datname, blocks::text FROM pg_database, raft.snapshot_blocks(oid) blocks
    WHERE blocks > 0
UNION ALL
SELECT 'missing privileges', NULL, problem FROM raft.role_problem() problem
    WHERE problem IS NOT NULL AND current_setting('raft_pg.node') <> ''
UNION ALL
-- Secrets stay on their server.  So does the text of an error, which can quote one.
SELECT 'authentication', 'pg_hba.conf', ARRAY(
    SELECT CASE WHEN type IS NULL THEN 'an invalid line' ELSE concat_ws(' ',
               type, array_to_string(database, ','), array_to_string(user_name, ','), address,
               netmask, auth_method,
               (SELECT string_agg(regexp_replace(o, E'^(\\w*(passw|secret)\\w*|\\w+\\.\\w+)=.*',
                                                 E'\\1=(hidden)'), ' ') FROM unnest(options) o))
           END
        FROM pg_hba_file_rules() WITH ORDINALITY ORDER BY ordinality)::text
UNION ALL
SELECT 'authentication', 'pg_ident.conf', ARRAY(
    SELECT coalesce(map_name || ' ' || sys_name || ' ' || pg_username, 'an invalid line')
        FROM pg_ident_file_mappings() WITH ORDINALITY ORDER BY ordinality)::text
UNION ALL
SELECT 'incomplete database', name, problem FROM raft.databases, LATERAL (SELECT CASE
        WHEN state = 'dropped' THEN
            CASE WHEN id IN (SELECT raft.database_id(datname) FROM pg_database) THEN 'This node has yet to drop it.' END
        WHEN raft.database_id(name::name) <> id AND state = 'ready'
            THEN 'This node does not have it, or has another database of that name.'
        WHEN EXISTS (SELECT FROM pg_database d JOIN pg_shseclabel ON objoid = d.oid
                     WHERE datname = name AND provider = 'raft_pg' AND label ^@ 'adopt ')
            THEN 'It is not adopted yet, so only this node has its data.'
        WHEN NOT raft_is_leader() THEN NULL
        WHEN state <> 'ready' THEN format('Its state is "%s".', state) END) p(problem) WHERE problem IS NOT NULL
UNION ALL
SELECT 'incomplete group', name, problem FROM raft.databases, LATERAL (SELECT CASE
        WHEN state = 'ready' AND raft_is_leader() AND raft.database_id(name::name) = id
            THEN raft.database_problem(name::name) END) p(problem) WHERE problem IS NOT NULL
UNION ALL
SELECT 'incomplete database', datname, 'The main group does not list it yet.'
    FROM pg_database, raft.database_id(datname) own
    WHERE own <> 0 AND own NOT IN (SELECT id FROM raft.databases) AND raft_is_leader()
        AND current_setting('raft_pg.databases') = '*' AND current_database() = 'postgres'
UNION ALL
-- Every server has the databases of initdb.  "postgres" counts if it has files of users' tables.  One that has
-- the name of a replicated database cannot be adopted, and is the obstacle of an "incomplete database".
SELECT 'local database', datname, '' FROM pg_database d
    WHERE NOT raft.is_node(oid) AND datname <> current_database()
        AND datname NOT IN (SELECT name FROM raft.databases WHERE state <> 'dropped')
        -- These functions see a newer state than the query, in which the database may have been dropped.
        AND CASE WHEN raft.database_id(datname) = 0 THEN has_database_privilege(oid, 'CONNECT') IS NOT NULL END
        AND (oid >= 16384 OR NOT datistemplate AND EXISTS (
            SELECT FROM pg_ls_dir('base/' || d.oid, true, false) file
                WHERE substring(file FROM E'^\\d+$')::oid >= 16384))
UNION ALL
SELECT 'setting', 'major version',
       (current_setting('server_version_num')::integer / 10000)::text
UNION ALL
-- A new database gets these from the server that leads.
SELECT 'setting', 'template1', lower(replace(concat_ws('/', pg_encoding_to_char(encoding),
                                                       datcollate, datctype), '-', ''))
    FROM pg_database WHERE datname = 'template1' AND current_setting('raft_pg.databases') = '*'
UNION ALL
-- The C library ignores the spelling of the encoding, as in de_DE.UTF-8 and de_DE.utf8.
SELECT 'locales', NULL, ARRAY(
    SELECT DISTINCT concat(split_part(locale, '.', 1),
                           lower(replace(substring(locale FROM '[.].*'), '-', '')))
        FROM raft.locales(ARRAY(
            SELECT unnest(ARRAY[collcollate, collctype]) FROM pg_collation WHERE collprovider = 'c'
            UNION SELECT unnest(ARRAY[datcollate, datctype]) FROM pg_database))
        WHERE is_installed)::text
UNION ALL
SELECT 'tablespace', spcname, '' FROM pg_tablespace
UNION ALL
SELECT 'extensions', NULL, ARRAY(SELECT name FROM pg_available_extensions())::text
UNION ALL
SELECT 'replication slot', slot_name, '' FROM pg_replication_slots
    WHERE NOT temporary AND slot_type = 'physical'
UNION ALL
SELECT 'lagging slot', slot_name, current_setting('max_wal_size') FROM pg_replication_slots
    WHERE wal_status IN ('extended', 'unreserved')
UNION ALL
SELECT 'local role', rolname, '' FROM pg_roles
    WHERE rolcanlogin AND NOT rolsuper AND NOT rolreplication
        AND raft.is_main() AND EXISTS (SELECT FROM raft.roles)
        AND rolname NOT IN (SELECT name FROM raft.roles)
