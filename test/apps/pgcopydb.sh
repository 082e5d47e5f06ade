# "pgcopydb clone --follow" moves the database to a server without raft_pg.  It is given one host, and a
# superuser without REPLICATION.  Debian 12's 0.10 loses rows, so we build the source of Debian's newest.

. "$here/consumer.bash"
. "$here/../sources.sh"
packages='libgc-dev libedit-dev libkrb5-dev liblz4-dev libncurses-dev libpam0g-dev libreadline-dev
    libselinux1-dev libssl-dev libxslt1-dev libzstd-dev zlib1g-dev'
settings+=$'\n'"raft_pg.relay_roles = 'cdc'"
version='from Debian unstable'
rate=2 rows=99                  # it applies only a few transactions in a second

build_pgcopydb()
{
    local mirror

    mirror=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
    apt_begin "$work/apt" "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror sid main"
    tree=$(fetch_source "$work/apt" pgcopydb)
    make -s -C "$tree" bin PG_CONFIG="$PG_CONFIG" CFLAGS=-O0
    copydb=(env PGCOPYDB_SOURCE_PGURI="postgres://cdc@$(admin_sql "$only_node" 'SHOW listen_addresses'):$port/app"
        PGCOPYDB_TARGET_PGURI="postgres://postgres@$network.4:$port/app" PGPASSWORD="$password"
        setsid -w "$tree/src/bin/pgcopydb/pgcopydb") # it signals its process group
    printf '%s … ' "$(as_user "${copydb[@]}" --version | head -n 1)" >&3
}

create_consumer()
{
    only_node=$(all_but "$leader" | head -n 1)
    build_pgcopydb
    admin_sql "$leader" 'ALTER ROLE cdc SUPERUSER NOREPLICATION'
    catch_up
    create_server target "$network.4"
    echo "shared_preload_libraries = ''" >>target/postgresql.conf
    start_server target
    admin_sql target "ALTER ROLE postgres PASSWORD '$password'" postgres
    admin_sql target 'CREATE DATABASE app' postgres
    printf '%s\n' '[exclude-schema]' raft | write filters.ini
    in_background consumer "${copydb[@]}" clone --follow --dir copy --no-owner --no-acl --skip-extensions \
        --filters filters.ini
    consumer=$!
}

received()
{
    admin_sql target 'SELECT id FROM event'
}

# has_stored position: succeeds if pgcopydb has told its sender that it has received this.
has_stored()
{
    [ "$(cdc_sql "SELECT bool_or(write_lsn >= '$1') FROM pg_stat_replication WHERE sync_priority = 0")" = t ]
}

# The second leader sends transactions again that pgcopydb has stored, but not applied.
before_failover()
{
    step switchover switch_over
    await_consumer
    admin_sql target "BEGIN; LOCK event IN SHARE MODE; SELECT pg_sleep_for('1h')" &
    wait_for 'lock on the target' sleeps target
    await_writes
    wait_for backlog has_stored "$(cdc_sql 'SELECT pg_current_wal_lsn()')"
    step 'switchover with a backlog' switch_over
    wait_for 'backlog again' has_stored "$(cdc_sql 'SELECT pg_current_wal_lsn()')"
    admin_sql target "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    await_consumer
}

# Its last transaction can stay invisible until another comes, so we compare only after the end position.
after_failover()
{
    await_writes
    await_consumer
    rm writing
    wait "$writers"
}

has_exited()
{
    ! kill -0 "$consumer"
}

after_restart()
{
    owner_sql 'INSERT INTO event (note) SELECT n FROM generate_series(1, 500) n'
    as_user "${copydb[@]}" stream sentinel set endpos --current --dir copy
    wait_for 'end of pgcopydb' has_exited
    wait "$consumer"
    rm background
    diff <(owner_sql 'TABLE event ORDER BY id') <(admin_sql target 'TABLE event ORDER BY id')
    as_user "${copydb[@]}" stream cleanup --dir copy
    expect slots '' "$(cdc_sql 'TABLE pg_replication_slots')"
}
