# ceilings.sh
#     Measures how many transactions in a second a follower's applier can replay, beside the startup
#     process of a physical standby.  Sourced by propose, after bulk.sh.
#
# Of the two followers, and of the two standbys, one has all data in its buffers.  The other one is
# "cold": it has 16 MB, and reads through slow_reads.c.  Their replay is held while 32 clients
# write, and then works off the backlog.  The rate follows from the processor time of that one
# process and from its waits for the disk, so other load on the machine matters little.  That
# would miss the time of index workers, so they are off here; index_workers.sh measures them.

ceilings_rounds=${ROUNDS:-5}
tpcb_accounts=1000000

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

# ceilings_schema name: prints the SQL that loads the tables of a work.
ceilings_schema()
{
    case $1 in
        tpcb)
            create_numbered accounts $tpcb_accounts "0 AS balance, ''::char(84) AS filler"
            create_numbered tellers 1000 '0 AS balance'
            create_numbered branches 100 '0 AS balance'
            echo 'CREATE TABLE history (teller int, branch int, account int, delta int, at timestamp);'
            ;;
        sysbench)
            create_numbered sbtest 500000 \
                "(random() * 500000)::int AS k, ''::char(120) AS c, ''::char(60) AS pad"
            echo 'CREATE INDEX ON sbtest (k);'
            ;;
        btrees | five_btrees) create_documents "$1" '(name)' '(changed)' ;;
        partial) create_documents partial '(lower(name))' '(name) WHERE owner < 25000' ;;
        gin) create_documents gin '(name)' 'USING gin (tags)' ;;
        hnsw) create_costly hnsw 'vector(384)' 2000 'hnsw (value vector_l2_ops)' ;;
        trigrams) create_costly trigrams text 10000 'gin (value gin_trgm_ops) WITH (fastupdate = off)' ;;
        postgis) create_costly postgis geometry 50000 'gist (value)' ;;
    esac
}

# ceilings_script name: prints the transaction for pgbench.
ceilings_script()
{
    echo 'BEGIN;'
    case $1 in
        tpcb)
            printf '\\set %s random(1, %d)\n' account $tpcb_accounts teller 1000 branch 100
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
        hnsw | trigrams | postgis | sleeping) insert_costly "$1" 1 ;;
        *)
            echo '\set id random(1, 300000)'
            insert_documents "$1" 1
            echo "UPDATE $1 SET changed = now() WHERE id = :id;"
            ;;
    esac
    echo 'COMMIT;'
}

# run_clients name option...: runs pgbench with that transaction on the writer.
run_clients()
{
    ceilings_script "$1" | as_user pgbench -n -M prepared -f - "${@:2}" --max-tries 9 \
        -h "$work/run" -p "${port[$writer]}" -U postgres $database >"$work/pgbench.out" 2>&1 ||
        { cat "$work/pgbench.out" >&2; die "pgbench failed: $1"; }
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

# restart_all variant setting...: restarts its servers with these and $SETTINGS.
restart_all()
{
    local node

    choose_servers "$1"
    for node in "${others[@]}" "$writer"; do
        restart_with "$node" "${@:2}" ${SETTINGS:-}
    done
    [ "$1" = quorum ] || await_replay "$1" a
    choose_servers "$1"
}

# load_tables variant name: loads the tables of a work into the buffers of all servers.
load_tables()
{
    local node

    choose_servers "$1"
    sql "$writer" $database "$(ceilings_schema "$2")"
    sql "$writer" $database 'CREATE EXTENSION IF NOT EXISTS pg_prewarm'
    sql "$writer" $database 'VACUUM ANALYZE'
    for node in "${others[@]}"; do
        await_replay "$1" "$node"
        await_true "$node" 'SELECT bool_and(indisvalid) FROM pg_index'
        [ "$1" = quorum ] || sql "$node" $database 'VACUUM ANALYZE'
        sql "$node" $database "SELECT pg_prewarm(oid) FROM pg_class
            WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'i')" >/dev/null
    done
}

# prepare_cold variant work...: loads the tables, and makes the last of its servers cold.
prepare_cold()
{
    local row server_environment=()

    restart_all "$1" 'raft_pg.max_index_workers = 0'
    for row in "${@:2}"; do
        load_tables "$1" "${row%%|*}"
    done
    server_environment=("LD_PRELOAD=$work/slow_reads.so" "SLOW_READS=$work/reads")
    restart_with "${others[1]}" 'shared_buffers = 16MB'
}

# replay_pid node: prints the pid of its applier or startup process.
replay_pid()
{
    sql "$1" $database "SELECT pid FROM pg_stat_activity
        WHERE backend_type IN ('raft_pg applier', 'startup')"
}

# replay_time pid: prints the microseconds for which a process has run, or waited for slow reads.
replay_time()
{
    local ran_ns rest reads waited=0

    read -r ran_ns rest <"/proc/$1/schedstat"
    [ ! -e "$work/reads/$1" ] || read -r reads waited < <(od -An -td8 "$work/reads/$1")
    echo $((ran_ns / 1000 + waited))
}

# ceilings_run variant name transactions: prints four rates: those that follow from replay_time for
# the two replaying servers, and then those by the clock.
ceilings_run()
{
    local i pids=() before=() begin by_clock= scale=$((32 * $3 * 1000000))

    choose_servers "$1"
    # Index workers exit between rounds, and until one has started the applier does their work.
    run_clients "$2" -c 4 -t 4
    # In a large database, most pages are changed for the first time since the last checkpoint.  A
    # standby then finds their images in the WAL, and need not read them.
    sql "$writer" $database CHECKPOINT
    for i in 0 1; do
        await_replay "$1" "${others[i]}"
        pids[i]=$(replay_pid "${others[i]}")
        before[i]=$(replay_time "${pids[i]}")
    done
    kill -STOP "${pids[@]}"
    run_clients "$2" -c 32 -t "$3"
    for i in 0 1; do
        begin=$(microseconds)
        kill -CONT "${pids[i]}"
        await_replay "$1" "${others[i]}"
        by_clock+="$((scale / ($(microseconds) - begin))) "
        printf '%d ' $((scale / ($(replay_time "${pids[i]}") - before[i])))
    done
    printf %s "$by_clock"
}

microseconds()
{
    echo "${EPOCHREALTIME/[.,]/}"
}

# run_rounds name transactions: writes a line to $work/rounds for each round, with the four rates of
# the standbys and the four of the followers.
run_rounds()
{
    for _ in $(seq "$ceilings_rounds"); do
        ceilings_run quorum "$@"
        ceilings_run raft_pg "$@"
        echo
    done >"$work/rounds"
}

# print_medians format expression...: prints the median of each expression of awk over $work/rounds.
print_medians()
{
    local expression medians=()

    for expression in "${@:2}"; do
        medians+=("$(median <(awk "{ printf \"%f\\n\", $expression }" "$work/rounds") 1)")
    done
    printf "$1" "${medians[@]}"
}

# measure_one_process work...
measure_one_process()
{
    local row name transactions description

    compile_preload slow_reads
    as_user mkdir "$work/reads"
    prepare_cold quorum "$@" &
    prepare_cold raft_pg "$@"
    wait $!
    printf '\n%-26s' 'transactions/s'
    printf ' %16s %8s %7s' 'cached: standby' raft_pg ratio 'cold: standby' raft_pg ratio
    echo
    for row in "$@"; do
        IFS='|' read -r name transactions description <<<"$row"
        run_rounds "$name" "$transactions"
        printf '%-26s' "$description"
        print_medians ' %16.0f %8.0f %5.2f x' '$1' '$5' '$5 / $1' '$2' '$6' '$6 / $2'
        echo
    done
}

# for_chosen function work...: calls it with those of the works that $CEILINGS names, if any.
for_chosen()
{
    local row chosen=()

    for row in "${@:2}"; do
        [[ $CEILINGS != 1 && " $CEILINGS " != *" ${row%%|*} "* ]] || chosen+=("$row")
    done
    [ ${#chosen[@]} = 0 ] || "$1" "${chosen[@]}"
}

# Starts quorum replication, and lets the servers of both variants fall behind at will.
allow_backlogs()
{
    local variant

    start_quorum
    for variant in quorum raft_pg; do
        restart_all $variant 'shared_buffers = 1GB' 'fsync = off' 'autovacuum = off' \
            'wal_level = replica' 'raft_pg.max_replay_lag = 0' 'raft_pg.election_timeout = 3s' \
            'max_standby_streaming_delay = -1'
    done
}

measure_ceilings()
{
    local name node writer others database
    local names="turns ${sleeping_works[*]} ${costly_works[*]%%|*} ${ceilings_works[*]%%|*} instructions"

    for name in ${CEILINGS#1}; do
        [[ " $names " = *" $name "* ]] || die "CEILINGS must be 1, or some of: $names"
    done
    for node in a b c; do
        drop_database $node upsert
    done
    for_chosen measure_turns turns
    for_chosen measure_sleeping "${sleeping_works[@]}"
    for_chosen allow_backlogs "${costly_works[@]}" "${ceilings_works[@]}"
    for_chosen measure_costly "${costly_works[@]}"
    for_chosen measure_one_process "${ceilings_works[@]}"
    stop_servers
    for_chosen compare_instructions instructions
}
