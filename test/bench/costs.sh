# costs.sh
#     Counts what a small commit costs, in units that a noisy machine does not disturb.  Sourced by
#     propose.
#
#     instructions   of the session, in user space, for one prepared INSERT with a serial key
#     WAL            bytes that the leader writes for it
#     growth         of raft_pg's own tables, while another session keeps an old snapshot
#
#     It also shows whether a follower that has missed 2 GB of log needs a snapshot.  For
#     ceilings.sh, it counts the instructions of an applier.

# create_item node database: creates the table, and the script for insert_items.
create_item()
{
    sql "$1" "$2" 'CREATE TABLE item (id bigserial PRIMARY KEY, what text)'
    echo "INSERT INTO item (what) VALUES (lpad('', 80, '0'));" | as_user tee "$work/item.sql" >/dev/null
}

# insert_items node database option...: runs pgbench, and prints the number of commits.
insert_items()
{
    as_user pgbench -n -M prepared -f "$work/${items_script:-item}.sql" -h "$work/run" -p "${port[$1]}" \
        -U postgres "${@:3}" "$2" 2>"$work/pgbench.err" |
        sed -n 's/^number of transactions actually processed: \([0-9]*\).*/\1/p' | grep . ||
        { cat "$work/pgbench.err" >&2; die 'pgbench failed'; }
}

# start_counting node [variable=value...]: starts a server under Valgrind.
start_counting()
{
    as_user "${@:2}" valgrind --tool=callgrind --callgrind-out-file="$work/callgrind.%p" \
        "$bin/postgres" -D "$work/$1" >>"$work/$1.log" 2>&1 </dev/null &
}

# instructions_of pid: prints those of a process, which Valgrind writes to a file when that ends.
instructions_of()
{
    wait_for 'count' sh -c "grep -q '^totals:' '$work/callgrind.$1' && echo t"
    sed -n 's/^totals: //p' "$work/callgrind.$1"
}

# session_instructions database commits: prints those of a session that makes so many.
session_instructions()
{
    insert_items alone "$1" -t "$2" >/dev/null
    instructions_of "$(sed -n 's/.*\[\([0-9]*\)\].*application_name=pgbench.*/\1/p' \
        "$work/alone.log" | tail -n 1)"
}

# commit_instructions database: the difference between two sessions leaves out their start.
commit_instructions()
{
    echo $((($(session_instructions "$1" 1200) - $(session_instructions "$1" 200)) / 1000))
}

# count_instructions [setting...]: a session does the same in a group of any size, so one server under
# Valgrind is enough.
count_instructions()
{
    local database

    install_packages valgrind
    create_server alone
    printf '%s\n' "shared_preload_libraries = 'raft_pg'" 'max_connections = 20' 'autovacuum = off' \
        'log_connections = on' "$@" | as_user tee -a "$work/alone/postgresql.conf" >/dev/null
    start_server alone
    for database in grouped single; do
        sql alone postgres "CREATE DATABASE $database"
        create_item alone $database
    done
    sql alone grouped 'CREATE EXTENSION raft_pg'
    sql alone grouped 'SELECT raft_start()' >/dev/null
    sql alone grouped "$(cat "$work/item.sql")"
    as_user pg_ctl -s -w -D "$work/alone" stop
    start_counting alone
    wait_for 'leader under Valgrind' sql alone grouped 'SELECT raft_is_leader()'
    print_cost 'instructions of the session' 'no group' \
        "$(commit_instructions single)" "$(commit_instructions grouped)"
    as_user pg_ctl -s -w -D "$work/alone" -m immediate stop
}

# applier_instructions node transactions: prints those of an applier that works off so many of TPC-B.
applier_instructions()
{
    local pid

    sql "$writer" plain 'INSERT INTO history DEFAULT VALUES'
    wait_for 'applier under Valgrind' sql "$1" plain 'SELECT raft_barrier() > 0'
    pid=$(replay_pid "$1")
    await_true "$1" "SELECT state = 'idle' FROM pg_stat_activity WHERE pid = $pid"
    kill -STOP "$pid"
    run_clients tpcb -t "$2" --random-seed "$2"
    await_true "$1" "SELECT commit_index >=
        $(sql "$writer" plain 'SELECT commit_index FROM raft_state()') FROM raft_state()"
    kill -CONT "$pid"
    await_replay raft_pg "$1"
    kill "$pid"
    instructions_of "$pid"
}

# count_build directory programs: prints the instructions of the applier and of the session.
count_build()
{
    local work=$1 bin=$2 peer_sockets= tpcb_accounts=100000 node few many

    as_user mkdir -p -m 700 "$work/run"
    compile_preload slow_clock
    start_raft
    for node in a b c; do
        drop_database $node upsert
    done
    restart_all raft_pg 'fsync = off' 'autovacuum = off' 'max_connections = 20' 'raft_pg.connect_timeout = 1min' \
        'raft_pg.max_replay_lag = 0' 'raft_pg.election_timeout = 5s' 'raft_pg.prefetch = off'
    load_tables raft_pg tpcb
    node=${others[0]}
    as_user pg_ctl -s -w -D "$work/$node" stop
    start_counting "$node" "LD_PRELOAD=$work/slow_clock.so"
    applier_instructions "$node" 1000 >/dev/null    # fills the buffers
    few=$(applier_instructions "$node" 200)
    many=$(applier_instructions "$node" 3200)
    stop_servers
    printf '%-68s %8d\n' 'instructions of the applier, TPC-B' $(((many - few) / 3000))
    count_instructions
}

# Counts the instructions of this build, and of the one in $BESIDE.
compare_instructions()
{
    install_packages valgrind
    printf '\nthis build, for each transaction\n'
    count_build "$work/this" "$bin"
    [ -n "${BESIDE:-}" ] || return 0
    printf '\nthe other build\n'
    count_build "$work/other" "$BESIDE"
}

# wal_bytes node database: prints those of one commit, once the table's pages have been logged.
wal_bytes()
{
    local before

    insert_items "$1" "$2" -t 200 >/dev/null
    before=$(sql "$1" "$2" 'SELECT pg_current_wal_insert_lsn()')
    insert_items "$1" "$2" -t 2000 >/dev/null
    sql "$1" "$2" "SELECT round((pg_current_wal_insert_lsn() - '$before') / 2000)"
}

# own_bytes node: prints the size of raft_pg's tables, except for the log.
own_bytes()
{
    sql "$1" plain "SELECT sum(pg_total_relation_size(oid)) FROM pg_class
        WHERE relnamespace = 'raft'::regnamespace AND relkind = 'r' AND relname <> 'log'"
}

# growth node: prints by how many bytes a commit enlarges them at full load, as during pg_dump.
growth()
{
    local before commits holder="FROM pg_stat_activity WHERE wait_event = 'PgSleep'"

    sql "$1" plain 'SELECT pg_sleep(3600)' >/dev/null 2>&1 &
    wait_for 'old snapshot' sql "$1" plain "SELECT count(backend_xmin) = 1 $holder"
    before=$(own_bytes "$1")
    commits=$(insert_items "$1" plain -c 16 -j 4 -T "$DURATION")
    awk "BEGIN { printf \"%.1f\", ($(own_bytes "$1") - $before) / $commits }"
    sql "$1" plain "SELECT pg_terminate_backend(pid) $holder" >/dev/null
}

# Writes 50 MB of log.  If all servers share one disk, its stalls can cost the leader its role.
write_bulk()
{
    sql "$(raft_leader plain)" plain "TRUNCATE bulk;
        INSERT INTO bulk SELECT repeat('x', 1000) FROM generate_series(1, 50000); SELECT true"
}

# returning_follower leader: stops a follower, writes 2 GB of log, and says how it catches up.
returning_follower()
{
    local away=b snapshots begin
    local size="SELECT pg_relation_size('raft.log') / 1024 / 1024" longest

    [ "$1" != b ] || away=c
    sql "$1" plain 'CREATE TABLE bulk (what text)'
    wait_for 'follower' sql $away plain 'SELECT raft_barrier() > 0'
    as_user pg_ctl -s -w -D "$work/$away" stop
    snapshots=$(grep -c 'installed a snapshot' "$work/$away.log" || true)
    for _ in $(seq 43); do wait_for 'write' write_bulk; done
    longest=$(sql "$1" plain "$size")
    begin=$SECONDS
    start_server $away
    wait_for 'node' sql $away plain "SELECT state = 'running' FROM raft_state()"
    sql $away plain "SELECT raft_barrier('15 min')" >/dev/null
    printf '\na follower returns after 2 GB of log: %d s, %d snapshots\n' $((SECONDS - begin)) \
        $(($(grep -c 'installed a snapshot' "$work/$away.log" || true) - snapshots))
    wait_for 'truncation' sql "$1" plain "SELECT ($size) = 64"
    echo "the leader's log has grown to $longest MB, and has 64 MB again"
}

# print_cost what yardstick theirs ours
print_cost()
{
    printf '%-38s %-20s %8s %8s %s\n' "$@" \
        "$(awk "BEGIN { if ($3 > 0) printf \"%5.2f x\", $4 / $3 }")"
}

measure_costs()
{
    local leader

    leader=$(raft_leader plain)
    start_quorum
    create_item p postgres
    create_item "$leader" plain
    printf '\n%-38s %-20s %8s %8s %7s\n' 'for each commit' beside '' raft_pg ratio
    print_cost 'bytes of WAL on the leader' 'quorum replication' \
        "$(wal_bytes p postgres)" "$(wal_bytes "$leader" plain)"
    print_cost 'bytes of growth, with an old snapshot' 'no group' 0 "$(growth "$leader")"
    count_instructions
    returning_follower "$leader"
}
