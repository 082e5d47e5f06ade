# lag.sh
#     Measures the replay lag under full load, and a failover at the end of it.  Sourced by propose.
#
# The lag is the age of the oldest committed entry that the better follower has not applied, as the
# leader sees it.

lag_clients=16

# Prints the time, the commit index and the best applied index, 20 times a second.
watch_indexes()
{
    echo 'SELECT extract(epoch FROM clock_timestamp()), commit_index,
        (SELECT max(applied_index) FROM pg_stat_raft_replication) FROM raft_state() \watch 0.05' |
        as_user psql -XAtq -F ' ' -h "$work/run" -p "${port[$1]}" -U postgres plain
}

# Reads that, and prints each lag in microseconds.
lags()
{
    awk 'NF == 3 {
        n++; time[n] = $1; commit[n] = $2
        while (oldest < n && commit[oldest] <= $3) oldest++
        printf "%.0f\n", ($1 - time[oldest]) * 1e6 }'
}

# lag_round script seconds: loads the leader, and kills it after so long.
lag_round()
{
    local leader watcher

    wait_for 'settled group' settled
    leader=$(raft_leader plain)
    as_user pgbench -n -M prepared -f "$work/$1.sql" -c $lag_clients -j 4 -T $(($2 + 60)) \
        -h "$work/run" -p "${port[$leader]}" -U postgres plain >"$work/pgbench.out" 2>&1 &
    watch_indexes "$leader" 2>/dev/null | lags | sort -n >"$work/lags" &
    watcher=$!
    sleep "$2"
    one_failover busy
    wait $watcher
    summary "$(sed -n 's/^tps = \([0-9.]*\).*/\1/p' "$work/pgbench.out")" <"$work/lags" |
        awk -v what="$1" -v most="$(tail -n 1 "$work/lags")" \
            -v failover="$(tail -n 1 "$work/failover.busy")" \
            '{ printf "%-8s %10d %8d %8d %8d %12d\n", what, $1, $2, $4, most / 1000, failover }'
}

measure_lag()
{
    local node

    for node in a b c; do
        drop_database $node upsert
    done
    prepare_probes
    create_tables "$(raft_leader plain)" plain
    write_transactions
    echo "INSERT INTO item (what) SELECT lpad(i::text, 80, '0') FROM generate_series(1, 100) i" |
        as_user tee "$work/batch.sql" >/dev/null
    printf '\n%d clients for %d s each; replay lag and failover in ms:\n' $lag_clients "$1"
    printf '%-8s %10s %8s %8s %8s %12s\n' rows commits/s median p99 most 'kill -9'
    lag_round insert "$1"
    lag_round batch "$1"
}
