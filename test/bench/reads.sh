# reads.sh
#     Measures what it costs that a read is not stale.  Sourced by propose.
#
#     local           a plain SELECT of one row by its key
#     linearizable    the same with raft_pg.linearizable_reads, on the leader and on a follower
#     with a lease    the same with raft_pg.lease_reads
#     etcd            a "get" of one key, linearizable or serializable (local); only if etcd is
#                     installed
#
# Each round runs all variants; the medians are printed, and the lowest and highest ratio.

# read_load node setting clients variant: runs pgbench for a while.
read_load()
{
    rm -rf "$work/log"
    as_user mkdir "$work/log"
    (cd "$work/log" && as_user env PGOPTIONS="-c raft_pg.linearizable_reads=$2" \
        pgbench -n -M prepared -f "$work/read.sql" -c "$3" -j "$(($3 < 4 ? $3 : 4))" \
        -T "$DURATION" -l -h "$work/run" -p "${port[$1]}" -U postgres upsert \
        >"$work/pgbench.out" 2>"$work/pgbench.err") ||
        { cat "$work/pgbench.err" >&2; die "pgbench failed"; }
    figures >>"$work/reads.$3.$4"
}

# use_leases on|off: on all servers.
use_leases()
{
    local node

    for node in a b c; do
        sql $node postgres "ALTER SYSTEM SET raft_pg.lease_reads = $1"
        sql $node postgres 'SELECT pg_reload_conf()' >/dev/null
    done
    sleep 1
}

etcd_round()
{
    local figures=$work/reads.$1.etcd,

    etcd_load "$(etcd_endpoint true)" serializable "$1" "$DURATION" >>"${figures}_serializable"
    etcd_load "$(etcd_endpoint true)" linearizable "$1" "$DURATION" \
        >>"${figures}_linearizable,_leader"
    etcd_load "$(etcd_endpoint false)" linearizable "$1" "$DURATION" \
        >>"${figures}_linearizable,_follower"
}

measure_reads()
{
    local leader follower clients round name missing
    local names='local linearizable,_leader linearizable,_follower'
    names+=' with_a_lease,_leader with_a_lease,_follower'

    missing=$(missing_for_etcd | xargs)
    if [ -z "$missing" ]; then
        start_etcd
        names="$names etcd,_serializable etcd,_linearizable,_leader etcd,_linearizable,_follower"
        echo "Beside them $(as_user etcd --version | head -n 1), with its defaults: h2load sends gRPC requests for one key over one connection"
    else
        echo "Not compared with etcd: install $missing"
    fi
    leader=$(raft_leader upsert)
    follower=$(printf '%s\n' a b c | grep -v "$leader" | head -n 1)
    as_user tee "$work/read.sql" >/dev/null <<'END'
\set key random(1, 100000)
SELECT value FROM kv WHERE key = :key;
END
    load raft+upsert 16 5
    printf '\n%-8s %-32s %9s %9s %9s   %s\n' clients what 'reads/s' 'p50 ms' 'p99 ms' 'beside local'
    for clients in $CLIENTS; do
        for round in $(seq "$ROUNDS"); do
            use_leases off
            read_load "$leader" off "$clients" local
            read_load "$leader" on "$clients" linearizable,_leader
            read_load "$follower" on "$clients" linearizable,_follower
            use_leases on
            read_load "$leader" on "$clients" with_a_lease,_leader
            read_load "$follower" on "$clients" with_a_lease,_follower
            [ -n "$missing" ] || etcd_round "$clients"
        done
        for name in $names; do
            paste -d' ' "$work/reads.$clients.$name" "$work/reads.$clients.local" |
                awk '{ print $1 / $5 }' | sort -n >"$work/ratio"
            printf '%-8s %-32s %9.0f %9.3f %9.3f   %.2f x (%.2f to %.2f)\n' "$clients" \
                "${name//_/ }" "$(median "$work/reads.$clients.$name" 1)" \
                "$(median "$work/reads.$clients.$name" 2)" \
                "$(median "$work/reads.$clients.$name" 4)" "$(median "$work/ratio" 1)" \
                "$(head -n 1 "$work/ratio")" "$(tail -n 1 "$work/ratio")"
        done
    done
}
