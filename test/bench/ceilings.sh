# ceilings.sh
#     Measures how many transactions in a second a follower's applier can replay, beside the startup
#     process of a physical standby.  Sourced by propose, after bulk.sh.
#
# Of the two followers, and of the two standbys, one has all data in its buffers.  The other one is
# "cold": it has 16 MB, and reads through slow_reads.c.  Their replay is held while 32 clients
# write, and then works off the backlog.  The rate follows from the processor time of that one
# process and from its waits for the disk, so other load on the machine matters little.

# name|transactions of each client|description
ceilings_works=(
    'tpcb|150|TPC-B'
    'sysbench|100|like sysbench'
    'btrees|100|five B-trees'
    'partial|100|with partial and lower()'
    'gin|200|four B-trees and GIN'
)

# insert_documents table rows: prints the statement.
insert_documents()
{
    echo "INSERT INTO $1 (token, owner, name, changed, tags, body)
        SELECT md5(random()::text)::uuid, random() * 50000, md5(random()::text), clock_timestamp(),
            ARRAY(SELECT (random() * 50000 + 0 * i)::int FROM generate_series(1, 8)), repeat('x', 100)
        FROM generate_series(1, $2) i;"
}

# create_documents table index index: prints the SQL for a table with these and three more indexes.
create_documents()
{
    echo "CREATE TABLE $1 (id serial, token uuid, owner int, name text, changed timestamptz,
            tags int[], body text);
        $(insert_documents "$1" 300000)
        ALTER TABLE $1 ADD PRIMARY KEY (id);
        CREATE UNIQUE INDEX ON $1 (token);
        CREATE INDEX ON $1 (owner, changed);
        CREATE INDEX ON $1 $2;
        CREATE INDEX ON $1 $3;"
}

# create_numbered table rows columns: prints the SQL for a table with the key "id".
create_numbered()
{
    echo "CREATE TABLE $1 AS SELECT id, $3 FROM generate_series(1, $2) id;
        ALTER TABLE $1 ADD PRIMARY KEY (id);"
}

ceilings_schema()
{
    create_numbered accounts 1000000 "0 AS balance, ''::char(84) AS filler"
    create_numbered tellers 1000 '0 AS balance'
    create_numbered branches 100 '0 AS balance'
    echo 'CREATE TABLE history (teller int, branch int, account int, delta int, at timestamp);'
    create_numbered sbtest 500000 \
        "(random() * 500000)::int AS k, ''::char(120) AS c, ''::char(60) AS pad"
    echo 'CREATE INDEX ON sbtest (k);'
    create_documents btrees '(name)' '(changed)'
    create_documents partial '(lower(name))' '(name) WHERE owner < 25000'
    create_documents gin '(name)' 'USING gin (tags)'
    echo 'CREATE EXTENSION pg_prewarm'
}

# ceilings_script name: prints the transaction for pgbench.
ceilings_script()
{
    echo 'BEGIN;'
    case $1 in
        tpcb)
            printf '\\set %s random(1, %d)\n' account 1000000 teller 1000 branch 100
            echo 'UPDATE accounts SET balance = balance + 1 WHERE id = :account;
                UPDATE tellers SET balance = balance + 1 WHERE id = :teller;
                UPDATE branches SET balance = balance + 1 WHERE id = :branch;
                INSERT INTO history VALUES (:teller, :branch, :account, 1, now());'
            ;;
        sysbench)
            printf '\\set %s random(1, 500000)\n' first second third k
            echo "UPDATE sbtest SET k = k + 1 WHERE id = :first;
                UPDATE sbtest SET c = random() WHERE id = :second;
                DELETE FROM sbtest WHERE id = :third;
                INSERT INTO sbtest VALUES (:third, :k, random(), '') ON CONFLICT DO NOTHING;"
            ;;
        *)
            echo '\set id random(1, 300000)'
            insert_documents "$1" 1
            echo "UPDATE $1 SET changed = now() WHERE id = :id;"
            ;;
    esac
    echo 'COMMIT;'
}

# restart_with node setting...
restart_with()
{
    printf '%s\n' "${@:2}" | as_user tee -a "$work/$1/postgresql.conf" >/dev/null
    as_user pg_ctl -s -w -t 900 -D "$work/$1" stop
    start_server "$1"
}

# await_true node query: unlike wait_for, this has no time limit, and fails if the query does.
await_true()
{
    local answer

    while answer=$(sql "$1" $database "$2") && [ "$answer" = f ]; do
        sleep 0.2
    done
    [ "$answer" = t ]
}

# await_replay variant node: waits until the node has replayed all that the writer has committed.
await_replay()
{
    if [ "$1" = raft_pg ]; then
        sql "$2" $database "SELECT raft_barrier('1h')" >/dev/null
    else
        await_true "$2" "SELECT pg_last_wal_replay_lsn() >=
            '$(sql p postgres 'SELECT pg_current_wal_flush_lsn()')'"
    fi
}

# prepare_ceilings variant: loads the tables, and makes the last of its servers cold.
prepare_ceilings()
{
    local node server_environment=()

    choose_servers "$1"
    for node in "${others[@]}" "$writer"; do
        restart_with "$node" 'shared_buffers = 1GB' 'fsync = off' 'autovacuum = off' \
            'raft_pg.max_replay_lag = 0' 'raft_pg.election_timeout = 3s' \
            'max_standby_streaming_delay = -1' ${SETTINGS:-}
    done
    [ "$1" = quorum ] || await_replay "$1" a
    choose_servers "$1"
    sql "$writer" $database "$(ceilings_schema)"
    sql "$writer" $database 'VACUUM ANALYZE'
    for node in "${others[@]}"; do
        await_replay "$1" "$node"
        await_true "$node" 'SELECT bool_and(indisvalid) FROM pg_index'
        [ "$1" = quorum ] || sql "$node" $database 'VACUUM ANALYZE'
    done
    sql "${others[0]}" $database "SELECT pg_prewarm(oid) FROM pg_class
        WHERE relnamespace = 'public'::regnamespace" >/dev/null
    server_environment=("LD_PRELOAD=$work/slow_reads.so" "SLOW_READS=$work/reads")
    restart_with "${others[1]}" 'shared_buffers = 16MB'
}

# replay_time pid: prints the microseconds for which a process has run, or waited for slow reads.
replay_time()
{
    local ran_ns rest reads waited=0

    read -r ran_ns rest <"/proc/$1/schedstat"
    [ ! -e "$work/reads/$1" ] || read -r reads waited < <(od -An -td8 "$work/reads/$1")
    echo $((ran_ns / 1000 + waited))
}

# ceilings_run variant name transactions: prints the rates of the cached and of the cold server.
ceilings_run()
{
    local i pids=() before=()

    choose_servers "$1"
    # In a large database, most pages are changed for the first time since the last checkpoint.  A
    # standby then finds their images in the WAL, and need not read them.
    sql "$writer" $database CHECKPOINT
    for i in 0 1; do
        await_replay "$1" "${others[i]}"
        pids[i]=$(sql "${others[i]}" $database "SELECT pid FROM pg_stat_activity
            WHERE backend_type IN ('raft_pg applier', 'startup')")
        before[i]=$(replay_time "${pids[i]}")
    done
    kill -STOP "${pids[@]}"
    ceilings_script "$2" | as_user pgbench -n -M prepared -f - -c 32 -t "$3" --max-tries 9 \
        -h "$work/run" -p "${port[$writer]}" -U postgres $database >"$work/pgbench.out" 2>&1 ||
        { cat "$work/pgbench.out" >&2; die "pgbench failed: $1, $2"; }
    for i in 0 1; do
        kill -CONT "${pids[i]}"
        await_replay "$1" "${others[i]}"
        printf '%d ' $((32 * $3 * 1000000 / ($(replay_time "${pids[i]}") - before[i])))
    done
}

# print_ceilings file column: prints the standby's rate in that column, the follower's, and the ratio.
print_ceilings()
{
    awk -v i="$2" '{ print $(i + 2) / $i }' "$1" >"$work/ratio"
    printf ' %16.0f %8.0f %5.2f x' "$(median "$1" "$2")" "$(median "$1" $(($2 + 2)))" \
        "$(median "$work/ratio" 1)"
}

measure_ceilings()
{
    local row name transactions description round writer others database

    compile_preload slow_reads
    as_user mkdir "$work/reads"
    start_bulk
    prepare_ceilings quorum &
    prepare_ceilings raft_pg
    wait $!
    printf '\n%-26s' 'transactions/s'
    printf ' %16s %8s %7s' 'cached: standby' raft_pg ratio 'cold: standby' raft_pg ratio
    echo
    for row in "${ceilings_works[@]}"; do
        IFS='|' read -r name transactions description <<<"$row"
        for round in $(seq "$ROUNDS"); do
            ceilings_run quorum "$name" "$transactions"
            ceilings_run raft_pg "$name" "$transactions"
            echo
        done >"$work/ceilings.$name"
        printf '%-26s' "$description"
        print_ceilings "$work/ceilings.$name" 1
        print_ceilings "$work/ceilings.$name" 2
        echo
    done
}
