# slots.sh
#     Measures logical decoding from a failover slot.  Sourced by propose, after ceilings.sh.
#
#     commits        single rows beside quorum replication, both with wal_level = logical: without a
#                    slot, and with a consumer on each
#     backlog        how fast a consumer reads small and large transactions, from the leader and through
#                    a follower, beside one server
#     resume         the leader is killed after a full load: the time from the next leader's first
#                    write until the consumer has that
#     instructions   of a commit without slots, at both levels, also in the build in $BESIDE
#
# The consumer is pg_recvlogical, with pgoutput.

slot_rounds=${ROUNDS:-5}
slot_parts=(commits backlog resume instructions)
logical_settings=('wal_level = logical' "raft_pg.replication_roles = 'cdc'"
    "max_replication_slots = $((2 * slot_rounds + 4))")

# as_consumer node program argument...: runs a client as the consumer's role.  "group" means all three nodes.
as_consumer()
{
    local to="host=$work/run port=${port[$1]:-}" database=plain

    [ "$1" != group ] || to="host=$work/run,$work/run,$work/run port=${port[a]},${port[b]},${port[c]}"
    [[ $1 != p && $1 != alone ]] || database=postgres
    as_user "$2" -d "$to dbname=$database user=cdc" "${@:3}"
}

# create_slot node name
create_slot()
{
    as_consumer "$1" pg_recvlogical --slot "$2" --create-slot --plugin pgoutput
}

# drop_slot node name: ends its consumer's connection, if any.
drop_slot()
{
    as_consumer "$1" psql -XAtc "SELECT pg_terminate_backend(active_pid, 60000) FROM pg_replication_slots
        WHERE slot_name = '$2'; SELECT pg_drop_replication_slot('$2')" >/dev/null
}

# read_slot node name option...
read_slot()
{
    as_consumer "$1" pg_recvlogical --slot "$2" --start --no-loop --status-interval 1 --fsync-interval 1 \
        -o proto_version=1 -o publication_names=items "${@:3}"
}

# publish_items node database
publish_items()
{
    create_item "$@"
    sql "$@" 'CREATE ROLE cdc LOGIN REPLICATION; CREATE PUBLICATION items FOR TABLE item'
}

slot_commits()
{
    local node ROUNDS=$slot_rounds

    start_quorum
    restart_all quorum "${logical_settings[@]}"
    publish_items p postgres
    printf '\nwal_level = logical, without a slot'
    compare 'item, quorum' 'item, raft_pg'
    rm "$work"/item,*
    for node in p "$(raft_leader plain)"; do
        create_slot "$node" live
        read_slot "$node" live --file /dev/null 2>>"$work/consumers.err" &
    done
    printf '\nwal_level = logical, with a consumer'
    compare 'item, quorum' 'item, raft_pg'
    ! grep . "$work/consumers.err" || die 'a consumer has failed'
    drop_slot p live
    drop_slot group live
}

# backlog_rate node slot rows: reads and drops a slot, and prints the rows in a second.
backlog_rate()
{
    local end begin

    end=$(as_consumer "$1" psql -XAtc 'SELECT pg_current_wal_lsn()')
    begin=$(microseconds)
    read_slot "$1" "$2" --endpos "$end" --file "$work/changes" --fsync-interval 0
    printf '%d ' $(($3 * 1000000 / ($(microseconds) - begin)))
    drop_slot "$1" "$2"
    [ "$(grep -aFc "$(printf %080d 0)" "$work/changes")" = "$3" ] || die "slot $2 has not delivered $3 rows"
    rm "$work/changes"
}

# compare_backlog clients transactions rows: each client commits so many, each of so many rows.
compare_backlog()
{
    local round rows=$(($1 * $2 * $3))

    choose_servers raft_pg
    for round in $(seq "$slot_rounds"); do
        create_slot alone "direct$round"
        create_slot group "direct$round"
        create_slot group "relayed$round"
    done
    echo "INSERT INTO item (what) SELECT lpad('', 80, '0') FROM generate_series(1, $3);" >"$work/backlog.sql"
    items_script=backlog insert_items alone postgres -c "$1" -t "$2" >/dev/null
    items_script=backlog insert_items "$writer" plain -c "$1" -t "$2" >/dev/null
    wait_for 'settled group' settled
    for round in $(seq "$slot_rounds"); do
        backlog_rate "$writer" "direct$round" $rows
        backlog_rate alone "direct$round" $rows
        backlog_rate "${others[0]}" "relayed$round" $rows
        echo
    done >"$work/rounds"
    printf '%-34s' "$(($1 * $2)) transactions of $3"
    print_medians ' %10.0f %10.0f %5.2f x %10.0f %5.2f x\n' '$2' '$1' '$1 / $2' '$3' '$3 / $2'
}

slot_backlog()
{
    create_server alone
    start_server alone
    restart_with alone "${logical_settings[@]}" ${SETTINGS:-}
    publish_items alone postgres
    printf '\n%-34s %10s %10s %7s %10s %7s\n' 'a backlog, rows/s' 'one server' leader ratio relayed ratio
    compare_backlog 16 2500 1
    compare_backlog 1 4 50000
}

# Succeeds if a node takes a row.  Sets "begin" to the time before that.
write_anywhere()
{
    local node

    for node in "${others[@]}"; do
        begin=$(microseconds)
        ! sql "$node" plain "INSERT INTO item (what) VALUES ('after the failover')" 2>/dev/null || return 0
    done
    return 1
}

# Prints the milliseconds until the consumer has the next leader's first row: since its INSERT began,
# and since the kill.  The consumer tries to connect every 0.1 s, and names no position.
resume_once()
{
    local killed begin now

    wait_for 'settled group' settled
    choose_servers raft_pg
    insert_items "$writer" plain -c 16 -T "$DURATION" >/dev/null
    postmaster=$(head -n 1 "$work/$writer/postmaster.pid")
    children=$(children_of "$writer" | xargs)
    truncate -s 0 "$work/changes"
    killed=$(microseconds)
    strike kill
    until write_anywhere; do
        [ $(($(microseconds) - killed)) -lt 60000000 ] || die 'no leader within a minute'
    done
    wait_for 'row at the consumer' sh -c "grep -q 'after the failover' '$work/changes' && echo t"
    now=$(microseconds)
    echo $(((now - begin) / 1000)) $(((now - killed) / 1000))
    fix kill "$writer"
}

slot_resume()
{
    create_slot group live
    as_user touch "$work/changes"
    while [ -e "$work/changes" ]; do
        read_slot group live --file "$work/changes" || sleep 0.1
    done >/dev/null 2>&1 &
    for _ in $(seq "$slot_rounds"); do
        resume_once
    done >"$work/rounds"
    rm "$work/changes"
    print_medians '\nthe consumer resumes %.0f ms after the new leader, and %.0f ms after the kill\n' '$1' '$2'
    echo "each round: $(cut -d' ' -f1 "$work/rounds" | sort -n | xargs)"
}

slot_instructions()
{
    local level programs build

    stop_servers
    for level in replica logical; do
        build=this
        for programs in "$bin" ${BESIDE:+"$BESIDE"}; do
            printf '\nwal_level = %s, without a slot, %s build\n' $level "$build"
            rm -rf "$work/alone"
            bin=$programs count_instructions "wal_level = $level"
            build='the other'
        done
    done
}

measure_slots()
{
    local part node writer others database

    for part in ${SLOTS#1}; do
        [[ " ${slot_parts[*]} " = *" $part "* ]] || die "SLOTS must be 1, or some of: ${slot_parts[*]}"
    done
    for node in a b c; do
        drop_database $node upsert
    done
    restart_all raft_pg "${logical_settings[@]}"
    wait_for 'settled group' settled
    publish_items "$(raft_leader plain)" plain
    wait_for 'settled group' settled
    for part in "${slot_parts[@]}"; do
        [[ $SLOTS != 1 && " $SLOTS " != *" $part "* ]] || "slot_$part"
    done
}
