# prometheus-postgres-exporter for each node, with the manual's connection string and the query of
# doc/examples.  Only addresses are changed.

packages='prometheus-postgres-exporter curl'
settings="raft_pg.replication_roles = 'monitor'
raft_pg.max_apply_delay = -1"

# has node pattern comparison: succeeds if this node's exporter has such a metric with such a value.
has()
{
    curl -sf --noproxy '*' "http://$(cat "$1.address")/metrics" >"$1.metrics" &&
        awk "/^$2/ && \$NF ~ /^[0-9]/ && \$NF $3 { found = 1 } END { exit !found }" "$1.metrics"
}

# reports node pattern comparison: waits for that.
reports()
{
    wait_for "$2 $3 on $1" has "$@"
}

# lags follower seconds bytes: compares the lag that it reports, and the one that the leader does.
lags()
{
    reports "$1" pg_replication_lag_seconds "$2"
    reports "$leader" "pg_stat_replication_pg_wal_lsn_diff.application_name=\"$1\"" "$3"
}

# is_idle node...: none of these may lag, and only the leader may have standbys.
is_idle()
{
    local node

    for node in "$@"; do
        reports "$node" pg_exporter_last_scrape_error '== 0'
        [ "$node" != "$leader" ] || continue
        lags "$node" '== 0' '== 0'
        expect "standbys of $node" '' "$(grep ^pg_stat_replication "$node.metrics")"
    done
    reports "$leader" pg_replication_lag_seconds '== 0'
    expect standbys $(($# - 1)) "$(grep -c ^pg_stat_replication_pg_wal_lsn_diff "$leader.metrics")"
}

lag_rises_and_ends()
{
    is_idle "${nodes[@]}"
    hold_follower 20
    lags "$held" '> 2' '>= 20 * 65536'
    lags "$(all_but "$held" | grep -vx "$leader")" '== 0' '== 0'
    release_follower
    is_idle "${nodes[@]}"
}

set_up()
{
    local node host conninfo

    create_monitor
    conninfo=$(sed -n "s/.*DATA_SOURCE_NAME='\([^']*\)'.*/\1/p" "$top/doc/tasks/monitoring.md")
    write queries.yml <"$top/doc/examples/postgres_exporter.yml"
    for node in "${nodes[@]}"; do
        host=$(admin_sql "$node" 'SHOW listen_addresses')
        echo "$host:$((port + 1))" >"$node.address"
        in_background "$node" env PGPASSFILE="$dir/pgpass" \
            DATA_SOURCE_NAME="${conninfo/localhost/$host} port=$port sslmode=disable" \
            prometheus-postgres-exporter --extend.query-path=queries.yml \
            --web.listen-address="$host:$((port + 1))"
    done
}

before_failover()
{
    lag_rises_and_ends
    switch_over
    lag_rises_and_ends
}

# shellcheck disable=SC2046
after_failover()
{
    reports "$dead" pg_up '== 0'
    is_idle $(all_but "$dead")
}

after_restart()
{
    lag_rises_and_ends
}
