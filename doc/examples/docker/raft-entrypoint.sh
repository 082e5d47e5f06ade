#!/usr/bin/env bash
# Starts a raft_pg node in PostgreSQL's official image.  doc/tasks/containers.md lists the variables.
#
#     raft-entrypoint.sh [postgres] [option...]    prepares an empty volume, and runs the server
#     raft-entrypoint.sh health [seconds]          succeeds if the server is up to date in all databases
#     raft-entrypoint.sh command...                runs any other command
#
# The check fails after so many seconds, by default 4.  Give it less than its caller waits.
#
# This script never decides whether to bootstrap a group or to join one: the server does, from its
# settings.  So the init scripts cannot run on the temporary server, as they do in the official
# image.  They run on the leader, and the comment on the role "raft" records how far they are.  Roles
# are replicated, so a server that joins later gets the group's comment in place of its own.

set -Eeo pipefail

# The official entry point, from PATH.  When it is sourced, it only defines its functions.
source docker-entrypoint.sh

SCRIPTS=/docker-entrypoint-initdb.d
PENDING='init scripts pending'
STARTED='init scripts started'
STATE="coalesce(pg_catalog.shobj_description(pg_catalog.to_regrole('raft'), 'pg_authid'), '')"

say()
{
    printf 'raft-entrypoint.sh: %s\n' "$*" >&2
}

die()
{
    say "error: $*"
    exit 1
}

check_variables()
{
    [ -n "$RAFT_NODE" ] || die 'RAFT_NODE is not set: give the name of this node, such as "a"'
    [ -n "$RAFT_MEMBERS" ] || die 'RAFT_MEMBERS is not set: list all nodes, such as "a,b,c"'
    [ -n "$RAFT_PASSWORD" ] ||
        die 'RAFT_PASSWORD is not set: give the password with which the nodes connect to each other'
    [[ $RAFT_PASSWORD != *[$'\n\r']* ]] || die 'RAFT_PASSWORD must not contain a line break'
    [ "$POSTGRES_USER" != raft ] || die 'POSTGRES_USER must not be "raft": the nodes use that role'
}

# sql [option of psql...]: executes the standard input as the superuser in the main database, and
# prints bare values.
sql()
{
    PGPASSWORD=$POSTGRES_PASSWORD POSTGRES_DB=postgres \
        docker_process_sql --quiet --no-align --tuples-only "$@"
}

# Lets the members' role connect from RAFT_NETWORK alone, and only with its password, whatever
# POSTGRES_HOST_AUTH_METHOD says.  The first matching line of pg_hba.conf counts.
admit_members()
{
    printf '%s\n' '# The nodes of raft_pg' "host all raft ${RAFT_NETWORK:-samenet} scram-sha-256" \
        'host all raft all reject' '' | cat - "$PGDATA/pg_hba.conf" >"$PGDATA/pg_hba.conf.new"
    mv "$PGDATA/pg_hba.conf.new" "$PGDATA/pg_hba.conf"
}

# prepare_server postgres [option...]: gives a new data directory the members' role.
# It can be repeated if it was interrupted.
prepare_server()
{
    pg_setup_hba_conf "$@"
    admit_members
    docker_temp_server_start "$@"
    sql --set pending="$PENDING" <<'END'
\getenv password RAFT_PASSWORD
SET log_statement = none;
SET log_min_error_statement = panic;
SET client_min_messages = warning;
DROP ROLE IF EXISTS raft;
CREATE ROLE raft LOGIN REPLICATION BYPASSRLS PASSWORD :'password' IN ROLE pg_read_all_data;
COMMENT ON ROLE raft IS :'pending';
END
    docker_temp_server_stop
}

# Puts the members' password where the server's libpq finds it: outside the volume, and so in no
# backup.
write_password_file()
{
    export PGPASSFILE=${TMPDIR:-/tmp}/raft_pg.pgpass

    rm -f "$PGPASSFILE"
    (umask 077 && sed 's/[\\:]/\\&/g; s/^/*:*:*:raft:/' <<<"$RAFT_PASSWORD" >"$PGPASSFILE")
}

# Succeeds for one caller in the life of a group.  The lock keeps two from both seeing "pending",
# and the barrier keeps a new leader from seeing it before it has applied its predecessor's claim.
claim_init_scripts()
{
    [ "$(sql <<END
SELECT raft_barrier() \gset
BEGIN;
SELECT FROM pg_catalog.pg_advisory_xact_lock('raft'::regrole::bigint);
SELECT $STATE = '$PENDING' AS is_pending \gset
\if :is_pending
    COMMENT ON ROLE raft IS '$STARTED';
    COMMIT;
    \echo claimed
\endif
END
    )" = claimed ]
}

# Waits until this node leads or another has claimed the init scripts, and in the first case creates
# POSTGRES_DB and runs them.
run_init_scripts()
{
    local state

    while true; do
        state=$(sql <<<"SELECT $STATE, current_setting('transaction_read_only')" 2>/dev/null) ||
            state="$PENDING|on"
        [ "${state%|*}" = "$PENDING" ] || return 0
        if [ "${state##*|}" = off ] && claim_init_scripts; then
            trap 'say "error: the init scripts have failed, and will not run again"' EXIT
            (
                shopt -s nullglob
                export PGPASSWORD=$POSTGRES_PASSWORD
                docker_setup_db
                docker_process_init_files "$SCRIPTS"/*
            )
            sql <<<'COMMENT ON ROLE raft IS NULL'
            trap - EXIT
            say 'the init scripts are complete'
            return 0
        fi
        sleep 1
    done
}

# Succeeds if the init scripts are complete, and if in each database this server has joined and has
# all that a majority has committed.  Only then may another server be stopped.
check_health()
{
    local state databases database

    # A database's owner must not choose the superuser's search_path.
    export PGOPTIONS='-c search_path=pg_catalog -c role=none -c raft_pg.local_session=on'
    state=$(sql <<<"SELECT raft_barrier('3s') \\gset"$'\n'"SELECT $STATE") || exit 1
    [ "$state" != "$PENDING" ] && [ "$state" != "$STARTED" ] || die "$state, but not complete"

    # Encoded for a URI, no name can be taken for options of the connection.
    databases=$(sql <<'END'
SELECT regexp_replace(encode(textsend(name), 'hex'), '..', '%\&', 'g')
    FROM raft.databases WHERE state = 'ready'
END
    ) || exit 1
    for database in postgres $databases; do
        state=$(sql --dbname "postgresql:///$database?connect_timeout=10" <<'END'
SELECT raft_barrier('3s') \gset
SELECT current_database() EXCEPT SELECT current_database() FROM raft.members
    WHERE is_self AND change IS NULL
END
        ) || exit 1
        [ -z "$state" ] || die "this server has not yet joined the group of database \"$state\""
    done
}

# start_node postgres [option...]
start_node()
{
    local unprepared=$PGDATA/raft_pg.unprepared

    # Only root may be able to read the secrets, so do that first.
    file_env RAFT_PASSWORD
    check_variables
    docker_create_db_directories
    [ "$(id -u)" != 0 ] || exec gosu postgres "${BASH_SOURCE[0]}" "$@"

    if [ -z "$DATABASE_ALREADY_EXISTS" ]; then
        docker_verify_minimum_env
        docker_error_old_databases
        ls "$SCRIPTS/" >/dev/null || die 'the init scripts cannot be read'
        docker_init_database_dir
        touch "$unprepared"
    fi
    if [ -e "$unprepared" ]; then
        prepare_server "$@"
        rm "$unprepared"
    fi
    write_password_file
    unset RAFT_PASSWORD PGPASSWORD     # libpq would prefer the latter to the password file

    # The outer shell ends at once, so that this is a child of process 1, and not of the postmaster.
    (run_init_scripts &)

    # The caller's options come last, so that they can override these.
    exec postgres -c shared_preload_libraries=raft_pg -c raft_pg.databases='*' \
        -c raft_pg.node="$RAFT_NODE" -c raft_pg.members="$RAFT_MEMBERS" \
        ${RAFT_RELAY_ROLES:+-c raft_pg.relay_roles="$RAFT_RELAY_ROLES"} "${@:2}"
}

[[ ${1:--} != -* ]] || set -- postgres "$@"
if [ "$1" = health ]; then
    # Docker would kill only this process, and leave psql waiting.  timeout ends all that it starts.
    timeout --verbose "${2:-4}" "${BASH_SOURCE[0]}" probe || exit 1
elif [ "$1" = probe ]; then
    docker_setup_env
    check_health
elif [ "$1" = postgres ] && ! _pg_want_help "$@"; then
    docker_setup_env
    start_node "$@"
else
    exec "$@"
fi
