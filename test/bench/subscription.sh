# subscription.sh
#     Measures how fast a subscription applies a backlog, in a group and on one server.  Sourced by
#     propose.
#
# Both subscribe to a fourth server, one after the other, and get the same transactions in each round.
# The time is that from the first transaction to the last, on the leader.

subscription_rounds=${ROUNDS:-5}

# write_backlog script transactions: commits them on the publisher, between two rows of "mark".  Each
# round gets two slots before them.
write_backlog()
{
    sql p postgres "SELECT pg_create_logical_replication_slot(prefix || round, 'pgoutput')
        FROM unnest('{alone, group}'::text[]) prefix, generate_series(1, $subscription_rounds) round" >/dev/null
    sql p postgres 'INSERT INTO mark VALUES (1)'
    items_script=$1 insert_items p postgres -c 4 -t $(($2 / 4)) >/dev/null
    sql p postgres 'INSERT INTO mark VALUES (2)'
}

# subscribed_rate node database slot transactions: prints how many of them it applies in a second.
subscribed_rate()
{
    local database=$2 rows='SELECT (SELECT count(*) FROM item) + count(*) FROM pgbench_history'

    sql "$1" "$2" 'TRUNCATE mark, item, pgbench_history'
    sql "$1" "$2" 'VACUUM'
    sql "$1" "$2" "CREATE SUBSCRIPTION backlog
        CONNECTION 'host=${peer_sockets:-$work/run} port=${port[p]} user=postgres dbname=postgres'
        PUBLICATION everything WITH (create_slot = off, slot_name = $3, copy_data = off)"
    await_true "$1" 'SELECT count(*) = 2 FROM mark'
    [ "$(sql "$1" "$2" "$rows")" = "$4" ] || die "slot $3 has not delivered $4 transactions"
    printf '%s ' "$(sql "$1" "$2" "SELECT $4 / extract(epoch FROM max(at) - min(at)) FROM mark")"
    sql "$1" "$2" 'DROP SUBSCRIPTION backlog'
    wait_for 'settled group' settled
}

# compare_subscribers script transactions
compare_subscribers()
{
    local round

    write_backlog "$@"
    for round in $(seq "$subscription_rounds"); do
        subscribed_rate alone postgres "alone$round" "$2"
        subscribed_rate "$(raft_leader plain)" plain "group$round" "$2"
        echo
    done >"$work/rounds"
    printf '%-20s' "$2 of $1"
    print_medians ' %10.0f %10.0f %5.2f x' '$1' '$2' '$2 / $1'
    echo "   each round: $(awk '{ printf "%.2f ", $2 / $1 }' "$work/rounds")"
}

measure_subscription()
{
    local node place writer others database
    local quick_start="wal_retrieve_retry_interval = 100ms"

    for node in a b c; do
        drop_database $node upsert
    done
    restart_all raft_pg "$quick_start"
    for node in p alone; do
        create_server $node
        start_server $node
    done
    restart_with alone "$quick_start" ${SETTINGS:-}
    restart_with p 'wal_level = logical' 'synchronous_commit = off' \
        "max_replication_slots = $((2 * subscription_rounds))"
    wait_for 'settled group' settled
    write_transactions
    for place in 'p postgres' 'alone postgres' "$(raft_leader plain) plain"; do
        create_tables $place
        fill_tables $place
        sql $place 'CREATE TABLE mark (id int, at timestamptz DEFAULT clock_timestamp())'
    done
    sql p postgres 'ALTER TABLE mark DROP at; CREATE PUBLICATION everything FOR ALL TABLES'
    printf '\n%-20s %10s %10s %7s\n' 'transactions/s' 'one server' raft_pg ratio
    compare_subscribers insert 100000
    compare_subscribers TPC-B 24000
}
