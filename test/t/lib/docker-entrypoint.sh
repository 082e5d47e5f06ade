# docker-entrypoint.sh
#     Stands in for the functions of the official image's entry point that
#     doc/examples/docker/raft-entrypoint.sh calls.  The servers share a machine, so each has its
#     socket in $PGHOST.

file_env()
{
    local file=$1_FILE

    if [ -n "${!file:-}" ]; then export "$1=$(cat "${!file}")"; else export "$1=${!1:-${2:-}}"; fi
    unset "$file"
}

docker_setup_env()
{
    file_env POSTGRES_PASSWORD
    file_env POSTGRES_USER postgres
    file_env POSTGRES_DB "$POSTGRES_USER"
    DATABASE_ALREADY_EXISTS=$(cat "$PGDATA/PG_VERSION" 2>/dev/null || true)
}

_pg_want_help() { [[ " $* " == *' --version '* ]]; }
docker_create_db_directories() { :; }
docker_error_old_databases() { :; }
docker_verify_minimum_env() { [ -n "$POSTGRES_PASSWORD" ]; }
pg_setup_hba_conf() { echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"; }
docker_temp_server_start() { pg_ctl -w -o "${*:2} -h ''" start; }
docker_temp_server_stop() { pg_ctl -w stop; }
docker_process_sql() { psql -Xw -v ON_ERROR_STOP=1 -U "$POSTGRES_USER" -d "$POSTGRES_DB" "$@"; }

# test/programs/initdb copies the cluster that it has made for the same options.
docker_init_database_dir()
{
    printf '%s\n' "$POSTGRES_PASSWORD" >"$TMPDIR/password"
    (cd "$TMPDIR" && initdb -D "$PGDATA" -U "$POSTGRES_USER" --pwfile=password --no-sync \
        --auth-local=trust --auth-host=scram-sha-256 --no-locale -E UTF8)
}

docker_setup_db()
{
    POSTGRES_DB=postgres docker_process_sql -v name="$POSTGRES_DB" <<'END'
SELECT format('CREATE DATABASE %I', :'name') EXCEPT
    SELECT format('CREATE DATABASE %I', datname) FROM pg_database \gexec
END
}

docker_process_init_files()
{
    local script

    for script in "$@"; do
        if [[ $script == *.sh ]]; then . "$script"; else docker_process_sql -f "$script"; fi
    done
}
