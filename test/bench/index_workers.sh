# index_workers.sh
#     Measures what index workers gain.  Sourced by propose; ceilings.sh calls it.
#
# An index function that sleeps for 10 ms stands for a costly index on servers with many processors.
# With real indexes, one follower has workers and the other has none, and they work off the same
# backlog in turn.

sleeping_works=(sleeping overload logical)

# name|transactions of each client|description|extension
costly_works=(
    'hnsw|20|HNSW, 384 dimensions|vector'
    'trigrams|50|trigrams, no fastupdate|pg_trgm'
    'five_btrees|100|five B-trees|'
    'postgis|150|PostGIS, points|postgis'
)

# insert_costly table rows: prints the statement.  A subquery that mentions i runs for each row.
insert_costly()
{
    local value=i

    case $1 in
        hnsw) value='ARRAY(SELECT random() + 0 * i FROM generate_series(1, 384))' ;;
        trigrams) value="(SELECT string_agg(md5(random()::text || i || j), ' ') FROM generate_series(1, 5) j)" ;;
        postgis) value='ST_MakePoint(random(), random())' ;;
    esac
    echo "INSERT INTO $1 (value) SELECT $value FROM generate_series(1, $2) i;"
}

# create_costly table type rows index: prints the SQL for a table with a key and this index.
create_costly()
{
    echo "CREATE TABLE $1 (id serial PRIMARY KEY, value $2);
        $(insert_costly "$1" "$3")
        CREATE INDEX ON $1 USING $4;"
}

# --- an index function that sleeps ----------------------------------------------------

# sustained_rate clients: prints the rows in a second, until both followers have them.
sustained_rate()
{
    local node begin

    begin=$(microseconds)
    run_clients sleeping -c "$1" -t 200
    for node in "${others[@]}"; do
        await_replay raft_pg "$node"
    done
    printf '%d ' $(($1 * 200 * 1000000 / ($(microseconds) - begin)))
}

# measure_writers wal_level
measure_writers()
{
    restart_all raft_pg "wal_level = $1"
    for _ in $(seq "$ceilings_rounds"); do
        sustained_rate 1
        sustained_rate 10
        echo
    done >"$work/rounds"
    print_medians "wal_level = $1: one writer %.0f rows/s, ten writers %.0f, %.1f x\n" '$1' '$2' '$2 / $1'
}

# Starts forty writers, which end with the leader.  Appends the lag of the best follower after
# $DURATION seconds to a file, and the highest until then.
overload()
{
    local writer others database

    choose_servers raft_pg
    run_clients sleeping -c 40 -T 3600 2>/dev/null &
    for _ in $(seq "$DURATION"); do
        sleep 1
        sql "$writer" $database 'SELECT extract(epoch FROM min(replay_lag)) FROM pg_stat_raft_replication'
    done | awk '{ last = $1 } last > most { most = last } END { print last + 0, most + 0 }' >>"$work/lag"
    kill -0 $! || die "the writers have failed: $(cat "$work/pgbench.out")"
}

measure_overload()
{
    restart_all raft_pg
    prepare_probes
    for _ in $(seq "$ceilings_rounds"); do
        one_failover kill overload
    done
    paste -d' ' "$work/lag" "$work/failover.kill" >"$work/rounds"
    print_medians "forty writers: lag %.2f s after $DURATION s, at most %.2f s; pause after a kill %.2f s\n" \
        '$1' '$2' '$3 / 1000'
}

# measure_sleeping name...
measure_sleeping()
{
    local name

    sql "$(raft_leader plain)" plain "CREATE FUNCTION slowly(i int) RETURNS int IMMUTABLE
        LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.01); RETURN i; END';
        $(create_costly sleeping int 0 'btree (slowly(value))')
        ALTER TABLE sleeping SET (autovacuum_enabled = off)"
    printf '\nan index function that sleeps for 10 ms\n'
    for name in "$@"; do
        case $name in
            sleeping) measure_writers replica ;;
            overload) measure_overload ;;
            logical) measure_writers logical ;;
        esac
    done
    sql "$(raft_leader plain)" plain 'DROP TABLE sleeping'    # ANALYZE would call the function
}

# --- real indexes ---------------------------------------------------------------------

# measure_costly work...
measure_costly()
{
    local row name transactions description extension variant

    choose_servers raft_pg
    restart_with "${others[1]}" 'raft_pg.max_index_workers = 0'
    printf '\n%-26s %48s   %29s\n' '' 'microseconds of one process for a transaction' 'catching up, transactions/s'
    printf '%-26s %8s %11s %7s %11s %7s   %11s %9s %7s\n' '' standby 'no workers' ratio workers ratio \
        'no workers' workers ratio
    for row in "$@"; do
        IFS='|' read -r name transactions description extension <<<"$row"
        printf '%-26s' "$description"
        if [[ $extension && ! -e $("$pg_config" --sharedir)/extension/$extension.control ]]; then
            echo " skipped: the extension \"$extension\" is not installed; see test/bench/README.md"
            continue
        fi
        for variant in quorum raft_pg; do
            choose_servers $variant
            [ -z "$extension" ] || sql "$writer" $database "CREATE EXTENSION $extension"
            load_tables $variant "$name"
        done
        run_rounds "$name" "$transactions"
        print_medians ' %8.1f %11.1f %5.2f x %11.1f %5.2f x   %11.0f %9.0f %5.2f x\n' \
            '1e6 / $1' '1e6 / $6' '$1 / $6' '1e6 / $5' '$1 / $5' '$8' '$7' '$7 / $8'
    done
}
