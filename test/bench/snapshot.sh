# snapshot.sh
#     Measures how fast a node gets a snapshot of another node's state, beside COPY from server to
#     server by psql.  Sourced by propose.
#
# Both fill the same tables of the same follower from the same leader, in turns.  Then the snapshot
# is made once more while clients propose commands on the leader.

create_items()
{
    local node

    for node in a b c; do
        sql $node upsert \
            'CREATE TABLE items (id bigint PRIMARY KEY, at timestamptz, amount numeric, what text)'
        sql $node upsert 'CREATE TABLE notes (id bigint PRIMARY KEY, item bigint, note text)'
    done
    for table in items notes; do
        sql "$source_node" upsert "SELECT raft_add_command_table('$table')" >/dev/null
    done
}

# Fills the tables of the leader by hand, a third of the data with values that are stored apart.
fill_items()
{
    local megabytes=$1

    sql "$source_node" upsert "INSERT INTO items SELECT i,
        '2020-01-01'::timestamptz + i * interval '1 s', i / 7.0,
        md5(i::text) || md5((i + 1)::text)
        FROM generate_series(1, $megabytes * 4800) i"
    sql "$source_node" upsert "INSERT INTO notes SELECT i, i * 13,
        (SELECT string_agg(md5((i * 100 + n)::text), '')
            FROM generate_series(1, CASE WHEN i % 40 = 0 THEN 160 ELSE 4 END) n)
        FROM generate_series(1, $megabytes * 1100) i"
    sql "$source_node" upsert 'VACUUM ANALYZE'
    sql "$source_node" upsert \
        "SELECT pg_size_pretty(pg_table_size('items') + pg_table_size('notes'))"
}

milliseconds()
{
    date +%s%3N
}

by_psql()
{
    local table begin

    sql "$target_node" upsert 'TRUNCATE items, notes'
    sql "$target_node" upsert 'CHECKPOINT'
    begin=$(milliseconds)
    for table in items notes; do
        sql "$source_node" upsert "COPY $table TO STDOUT" |
            sql "$target_node" upsert "COPY $table FROM STDIN"
    done
    echo $(($(milliseconds) - begin))
}

by_repair()
{
    local begin

    sql "$target_node" upsert 'CHECKPOINT'
    begin=$(milliseconds)
    sql "$target_node" upsert "SELECT raft_repair('$source_node')" >/dev/null
    echo $(($(milliseconds) - begin))
}

# Prints the most private memory, in MB, that a process of this kind has taken since the last call.
snapshot_memory()
{
    local pid kilobytes most=0

    while read -r pid; do
        kilobytes=$(awk '/^RssAnon/ { print $2 }' "/proc/$pid/status" 2>/dev/null)
        [ "${kilobytes:-0}" -le $most ] || most=$kilobytes
    done < <(sql "$1" upsert "SELECT pid FROM pg_stat_progress_raft_snapshot
        WHERE pid IS NOT NULL" 2>/dev/null)
    echo $((most / 1024))
}

watch_copy()
{
    local most_here=0 most_there=0 now

    while [ -e "$work/copying" ]; do
        now=$(snapshot_memory "$target_node")
        [ "$now" -le $most_here ] || most_here=$now
        now=$(snapshot_memory "$source_node")
        [ "$now" -le $most_there ] || most_there=$now
        sleep 0.2
    done
    echo "$most_here $most_there" >"$work/memory"
}

measure_snapshot()
{
    local megabytes=$1 round before during elapsed here there

    source_node=$(raft_leader upsert)
    target_node=$([ "$source_node" = a ] && echo b || echo a)
    create_items
    printf 'tables of %s, from %s to %s\n\n' "$(fill_items "$megabytes")" "$source_node" \
        "$target_node"
    printf '%-8s %12s %14s %9s\n' round 'psql s' 'raft_repair s' ratio
    for round in $(seq "$ROUNDS"); do
        echo "$(by_psql) $(by_repair)" >>"$work/copies"
        tail -n 1 "$work/copies" | awk -v round="$round" \
            '{ printf "%-8s %12.1f %14.1f %8.2fx\n", round, $1 / 1000, $2 / 1000, $1 / $2 }'
    done
    awk '{ printf "%.3f\n", $1 / $2 }' "$work/copies" >"$work/ratio"
    printf '%-8s %12s %14s %8.2fx\n\n' median '' '' "$(median "$work/ratio" 1)"

    load raft+upsert 16 "$DURATION"
    before=$(figures | cut -d' ' -f1)
    as_user touch "$work/copying"
    watch_copy &
    by_repair >"$work/elapsed" &
    load raft+upsert 16 "$DURATION"
    during=$(figures | cut -d' ' -f1)
    wait $!
    elapsed=$(cat "$work/elapsed")
    rm "$work/copying"
    wait
    read -r here there <"$work/memory"
    printf 'commands/s of 16 clients: %s, and %s while a snapshot was being made, which took %.1f s\n' \
        "$before" "$during" "$(awk "BEGIN { print $elapsed / 1000 }")"
    printf 'private memory: %s MB at most in the snapshot worker, %s MB in the session that serves it\n' \
        "$here" "$there"
}
