# The status page in Chromium, through a lag, a failover and a copy.  status_page.py keeps one tab open for
# each server, so we see that a page updates itself.

packages='chromium fonts-dejavu-core'
settings='raft_pg.max_apply_delay = -1'
screenshots=$top/build/status-screenshots

# shows node selector pattern [screenshot]: waits until the text of that element matches.
shows()
{
    local answer

    printf '%s\t%s\t%s\t%s\n' "$(url_of "$1")/ui" "$2" "$3" "${4:-}" >&"${browser[1]}"
    read -r answer <&"${browser[0]}"
    expect "the page of $1" ok "$answer"
}

set_up()
{
    pip_install "$(grep ^playwright "$top/tools/site/requirements.txt")"
    mkdir -p "$screenshots"
    coproc browser { "$dir/venv/bin/python" "$here/status_page.py" "$screenshots" "$PATIENCE"; }
    owner pgbench --initialize --quiet --scale 10
    in_background load env PGHOST="$hosts" PGPORT=$port PGTARGETSESSIONATTRS=read-write PGPASSWORD="$password" \
        sh -c 'while sleep 0.2; do pgbench --no-vacuum --rate 100 --time 5 --username app app; done'
}

# A database's name must remain text.  A finding brings it onto the page.
shows_hostile_name()
{
    admin createdb '<b>bold'
    admin_sql "$leader" 'CREATE UNLOGGED TABLE cache AS SELECT 1' '<b>bold'
    shows "$leader" '#findings' 'unlogged rows.*database <b>bold' finding
    admin dropdb '<b>bold'
}

before_failover()
{
    local node

    switch_over
    for node in "${nodes[@]}"; do
        shows "$node" '#summary' "$leader leads, and all 3 servers are running"
    done
    shows "$leader" '#commits output' '^[1-9]'
    shows "$leader" '#leaders .current' "^$leader since.*raft_transfer_leadership"
    shows "$leader" '#findings' 'nothing to report' healthy

    hold_follower 1
    shows "$leader" '#servers' "$held.*lagging.*Lag.*[0-9] s.*Database.*app"
    shows "$leader" '#findings' 'lag.*Wait while the lag shrinks' lag
    release_follower
    shows_hostile_name
}

# The dead server returns empty.  A lock on the sources holds up its copy, as if the database were large.
after_failover()
{
    local node address

    shows "$dead" '#summary' "Server $dead does not answer" silent
    shows "$leader" '#summary' "$leader leads, and 2 of 3 servers are running.*$dead: unreachable"
    shows "$leader" '#leaders .current' "^$leader since.*$dead"
    shows "$leader" '#findings' unreachable failover

    address=$(url_of "$dead" | sed 's|.*//||; s/:.*//')
    grep -E '^raft_pg.(databases|node|members)' "$dir/$dead/postgresql.conf" >member.conf
    rm -r "${dir:?}/$dead"
    create_server "$dead" "$address"
    cat member.conf >>"$dir/$dead/postgresql.conf"
    owner_sql 'CREATE TABLE obstacle AS SELECT 1 AS id'
    for node in $(all_but "$dead"); do
        admin_sql "$node" "SELECT raft_barrier()"
        admin_sql "$node" "BEGIN READ WRITE; LOCK obstacle; SELECT pg_sleep_for('1h')" &
        wait_for "lock on $node" sleeps "$node"
    done
}

after_restart()
{
    local node

    shows "$leader" '.server:has(progress)' "$dead.*copying.*Copied.*[0-9] %"
    shows "$dead" '.server:has(progress)' "$dead.*copying" copy
    for node in $(all_but "$dead"); do
        admin_sql "$node" "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    done
    shows "$dead" '#summary' 'all 3 servers are running'
    stop_background
    wait_for 'end of the load' holds "SELECT count(*) = 0 FROM pg_stat_activity WHERE application_name = 'pgbench'"
    known_snapshots=$(snapshots)
}
