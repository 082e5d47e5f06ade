# relay.sh
#     Measures the latency that a relayed session adds, beside PgBouncer's.  Sourced by propose.
#
#     direct          a SELECT of one row by its key, over a connection to the leader
#     PgBouncer       the same through PgBouncer, which pools sessions: that is its least work
#     relayed         the same through a follower
#
# All legs are Unix sockets.  Each round runs all variants, and begins with another one.  The
# medians are printed, and the ratios of the median latencies within each round.  pgbench counts
# the logins towards DURATION, so give many clients some seconds.

start_pgbouncer()
{
    as_user tee "$work/pgbouncer.ini" >/dev/null <<END
[databases]
plain = host=${peer_sockets:-$work/run} port=${port[$1]} user=shop

[pgbouncer]
pool_mode = session
default_pool_size = 280
max_client_conn = 280
auth_type = any
unix_socket_dir = $work/run
listen_port = ${port[pool]}
logfile = $work/pgbouncer.log
pidfile = $work/pgbouncer.pid
END
    as_user pgbouncer -q -d "$work/pgbouncer.ini"
}

stop_pgbouncer()
{
    [ ! -e "$work/pgbouncer.pid" ] || kill "$(cat "$work/pgbouncer.pid")"
}

# relay_load server clients seconds: prints the figures of pgbench.
relay_load()
{
    rm -rf "$work/log"
    as_user mkdir "$work/log"
    (cd "$work/log" && as_user pgbench -n -M prepared -f "$work/relay.sql" -c "$2" \
        -j "$(($2 < 4 ? $2 : 4))" -T "$3" -l -h "$work/run" -p "${port[$1]}" -U shop plain \
        >"$work/pgbench.out" 2>"$work/pgbench.err") ||
        { cat "$work/pgbench.err" >&2; die "pgbench failed"; }
    figures
}

# is_relayed server leader: prints whether the leader executes the statements of such a session.
is_relayed()
{
    as_user psql -XAt -h "$work/run" -p "${port[$1]}" -U shop plain \
        -c "SELECT current_setting('port') = '${port[$2]}'"
}

measure_relay()
{
    local leader node clients round i name row names=(direct PgBouncer relayed)
    local -A server

    install_packages pgbouncer
    leader=$(raft_leader plain)
    server=([direct]=$leader [PgBouncer]=pool
        [relayed]=$(printf '%s\n' a b c | grep -v "$leader" | head -n 1))
    wait_for 'writable leader' sql "$leader" plain "SELECT NOT current_setting('in_hot_standby')::bool"
    sql "$leader" plain "CREATE ROLE shop LOGIN;
        CREATE TABLE price (key int PRIMARY KEY, value text); GRANT SELECT ON price TO shop;
        INSERT INTO price SELECT i, lpad(i::text, 100) FROM generate_series(1, 10000) i"
    for node in a b c; do
        sql $node postgres "ALTER SYSTEM SET raft_pg.relay_roles = 'shop'"
        sql $node postgres 'SELECT pg_reload_conf()' >/dev/null
    done
    as_user tee "$work/relay.sql" >/dev/null <<'END'
\set key random(1, 10000)
SELECT value FROM price WHERE key = :key;
END
    start_pgbouncer "$leader"
    for name in "${names[@]}"; do
        wait_for "$name session on the leader" is_relayed "${server[$name]}" "$leader"
        relay_load "${server[$name]}" 4 1 >/dev/null
    done

    printf '\n%-8s %-10s %9s %9s %9s   %s\n' clients what 'reads/s' 'p50 ms' 'p99 ms' \
        "p50 beside $(pgbouncer --version | head -n 1)"
    for clients in $CLIENTS; do
        for round in $(seq "$ROUNDS"); do
            for i in 0 1 2; do
                name=${names[(round + i) % 3]}
                relay_load "${server[$name]}" "$clients" "$DURATION" >>"$work/relay.$clients.$name"
            done
        done
        for name in "${names[@]}"; do
            row=$work/relay.$clients.$name
            paste -d' ' "$row" "$work/relay.$clients.PgBouncer" | awk '{ print $2 / $6 }' |
                sort -n >"$work/ratio"
            printf '%-8s %-10s %9.0f %9.3f %9.3f   %.2f x (%.2f to %.2f)\n' "$clients" "$name" \
                "$(median "$row" 1)" "$(median "$row" 2)" "$(median "$row" 4)" \
                "$(median "$work/ratio" 1)" "$(head -n 1 "$work/ratio")" "$(tail -n 1 "$work/ratio")"
        done
    done
}
