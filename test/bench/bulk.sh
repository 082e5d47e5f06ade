# bulk.sh
#     Measures statements that write many rows, beside PostgreSQL's own quorum replication: the time
#     until all three servers show their effects, and the processor time that these have used.
#     Sourced by propose.

bulk_rows=${ROWS:-500000}

# name|statement, in the order in which they run
bulk_works=(
    "INSERT of $bulk_rows rows|INSERT INTO keyed
        SELECT i, i, md5(i::text) FROM generate_series(1, $bulk_rows) i"
    'UPDATE of them|UPDATE keyed SET number = number + 1'
    'ADD COLUMN DEFAULT now()|ALTER TABLE keyed ADD created timestamptz DEFAULT now()'
    'UPDATE of 10000, no key|UPDATE few SET number = number + 1'
    'UPDATE of 1000000, no key|UPDATE many SET number = number + 1'
)
[ -z "${ROWS:-}" ] || bulk_works=("${bulk_works[0]}")

# Prints SQL that makes a table without a key: name rows.
keyless()
{
    echo "CREATE TABLE $1 AS
        SELECT i AS id, i AS number, md5(i::text) AS what FROM generate_series(1, $2) i;"
}

# bulk_script variant statement: prints a script for psql, which prints the milliseconds.  The
# sessions exist beforehand, since connecting takes longer than some of the works.
bulk_script()
{
    local node

    echo '\o /dev/null'
    for node in "${others[@]}"; do
        echo "SELECT link.dblink_connect('$node',
            'host=$work/run port=${port[$node]} user=postgres dbname=$database');"
    done
    echo 'SELECT clock_timestamp() AS began \gset'
    echo "$2;"
    echo 'SELECT pg_current_wal_flush_lsn() AS lsn \gset'
    for node in "${others[@]}"; do
        if [ "$1" = raft_pg ]; then
            echo "SELECT * FROM link.dblink('$node', 'SELECT raft_barrier(''1h'')') t (i int8);"
        else
            echo "SELECT link.dblink_exec('$node', format('CALL await_replay(%L)', :'lsn'));"
        fi
    done
    echo '\o'
    echo "SELECT extract(epoch FROM clock_timestamp() - :'began') * 1000;"
}

# Prints the milliseconds of processor time that these servers and their processes have used.
processor_time()
{
    local node postmaster pid

    for node in "$@"; do
        postmaster=$(head -n 1 "$work/$node/postmaster.pid")
        for pid in $postmaster $(pgrep -P "$postmaster"); do
            sed 's/.*) //' "/proc/$pid/stat" 2>/dev/null || true
        done
    done | awk -v ticks="$(getconf CLK_TCK)" '
        { sum += $12 + $13 + $14 + $15 } END { printf "%.0f\n", sum * 1000 / ticks }'
}

# Sets writer, others and database for a variant.
choose_servers()
{
    local node

    writer=p others=(s1 s2) database=postgres
    [ "$1" = raft_pg ] || return 0
    writer=$(raft_leader plain) others=() database=plain
    for node in a b c; do
        [ $node = "$writer" ] || others+=($node)
    done
}

# bulk_run variant statement: prints the milliseconds of time and of processor time.
bulk_run()
{
    local before elapsed

    before=$(processor_time "$writer" "${others[@]}")
    elapsed=$(bulk_script "$1" "$2" | as_user psql -XAtq -h "$work/run" -p "${port[$writer]}" \
        -U postgres -d $database -v ON_ERROR_STOP=1) || die "failed: $2"
    echo "$elapsed $(($(processor_time "$writer" "${others[@]}") - before))"
}

# Finishes on all servers what earlier works have left to autovacuum and to the checkpointer.
tidy_up()
{
    local node

    if [ "$1" = raft_pg ]; then
        for node in "${others[@]}"; do
            sql "$node" $database 'VACUUM ANALYZE'
        done
    fi
    bulk_run "$1" 'VACUUM ANALYZE; CHECKPOINT' >/dev/null
    for node in "${others[@]}"; do
        sql "$node" $database CHECKPOINT
    done
}

bulk_round()
{
    local i

    choose_servers "$1"
    bulk_run "$1" "SET client_min_messages = warning; DROP TABLE IF EXISTS keyed, few, many;
        CREATE TABLE keyed (id int PRIMARY KEY, number int, what text)
            WITH (autovacuum_enabled = off);
        $(keyless few 10000) $(keyless many 1000000)" >/dev/null
    tidy_up "$1"
    for i in "${!bulk_works[@]}"; do
        bulk_run "$1" "${bulk_works[i]#*|}" >>"$work/$1.$i"
    done
}

# Starts quorum replication, and prepares both variants for bulk_run.
start_bulk()
{
    local node variant writer others database

    for node in a b c; do
        drop_database $node upsert
    done
    start_quorum
    for variant in quorum raft_pg; do
        choose_servers $variant
        sql "$writer" $database 'CREATE SCHEMA link; CREATE EXTENSION dblink SCHEMA link'
    done
    sql p postgres "CREATE PROCEDURE await_replay(lsn pg_lsn) LANGUAGE plpgsql AS
        'BEGIN WHILE pg_last_wal_replay_lsn() < lsn LOOP PERFORM pg_sleep(0.001); END LOOP; END'"
    for node in s1 s2; do
        wait_for 'standby' sql $node postgres "SELECT to_regproc('await_replay') IS NOT NULL"
    done
}

measure_bulk()
{
    local round i writer others database

    start_bulk
    for round in $(seq "$ROUNDS"); do
        bulk_round quorum
        bulk_round raft_pg
    done

    printf '\n%-28s %10s %10s %7s   %s\n' work 'quorum ms' 'raft_pg ms' ratio 'processors, ms'
    for i in "${!bulk_works[@]}"; do
        paste -d' ' "$work/raft_pg.$i" "$work/quorum.$i" | awk '{ print $1 / $3 }' >"$work/ratio"
        printf '%-28s %10.1f %10.1f %5.2f x   %.0f, %.0f\n' "${bulk_works[i]%%|*}" \
            "$(median "$work/quorum.$i" 1)" "$(median "$work/raft_pg.$i" 1)" \
            "$(median "$work/ratio" 1)" "$(median "$work/quorum.$i" 2)" \
            "$(median "$work/raft_pg.$i" 2)"
    done
}
