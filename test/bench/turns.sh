# turns.sh
#     Computes how many commits in a second a leader could make visible at most.  Sourced by propose.
#
# Sessions take turns to commit, however many processors there are.  So we let a burst of commits wait for
# a stopped node worker, stop their clients too, release the commits, and read the times in their commit
# records.  The ceiling is one second divided by the mean gap.  With fewer processors than sessions, the gap
# also has work that the sessions could do side by side, and so the ceiling comes out too low.

burst_clients=64
burst_rounds=15

# burst_gap leader pgbench node-worker: prints the microseconds from one commit record to the next.
burst_gap()
{
    local start

    kill -STOP "$3"
    kill -CONT "$2"
    sleep 0.2
    kill -STOP "$2"
    start=$(sql "$1" plain 'SELECT pg_current_wal_insert_lsn()')
    kill -CONT "$3"
    sleep 0.2
    sql "$1" postgres 'CHECKPOINT'
    as_user pg_waldump -p "$work/$1/pg_wal" -r Transaction -s "$start" 2>/dev/null |
        sed -n 's/.*COMMIT [0-9-]* [0-9]*:[0-9]*:\([0-9.]*\).*/\1/p' |
        awk -v n=$burst_clients 'NR == 1 { first = $1 }
            NR == n && $1 > first { print ($1 - first) * 1e6 / (n - 1) }'
}

# measure_bursts description value: prints a line for transactions that insert this value.
measure_bursts()
{
    local leader worker gap

    wait_for 'leader' sql a plain 'SELECT leader IS NOT NULL FROM raft_state()'
    leader=$(raft_leader plain)
    sql "$leader" plain 'CREATE TABLE IF NOT EXISTS burst (what text)'
    worker=$(sql "$leader" plain "SELECT pid FROM pg_stat_raft_processes
        WHERE backend_type = 'raft_pg node' AND datname = 'plain'")
    echo "INSERT INTO burst VALUES ($2);" | as_user tee "$work/burst.sql" >/dev/null
    start_pgbench "$work/burst.pid" "$leader" plain burst $burst_clients
    sleep 3
    for _ in $(seq $burst_rounds); do
        burst_gap "$leader" "$(<"$work/burst.pid")" "$worker"
    done >"$work/gaps"
    stop_pgbench "$work/burst.pid"
    wait $! 2>/dev/null || true
    [ -s "$work/gaps" ] || die "no burst of $burst_clients commits was complete"
    gap=$(median "$work/gaps" 1)
    awk -v name="$1" -v gap="$gap" 'BEGIN { printf "%-34s %12.1f %12.0f\n", name, gap, 1e6 / gap }'
}

measure_turns()
{
    local id='gen_random_uuid()::text'

    printf '\n%-34s %12s %12s\n' 'ceilings of the leader' 'us a commit' 'commits/s'
    restart_all raft_pg 'wal_level = replica'
    measure_bursts 'commit turns' "$id"
    measure_bursts 'with request ids' "set_config('raft_pg.request_id', $id, true)"
    restart_all raft_pg 'wal_level = logical'
    measure_bursts 'wal_level = logical' "$id"
    measure_bursts 'the same, with request ids' "set_config('raft_pg.request_id', $id, true)"
    restart_all raft_pg 'wal_level = replica'
}
