# replace.sh
#     A server is lost with its disk, and a new one takes its place while clients propose.  See run.

# Takes numbered orders on whichever node leads, one after the other, and notes each that was
# acknowledged.
take_orders()
{
    local number=1 node

    while [ ! -e "$work/closed" ]; do
        for node in a b c; do
            # a server that dies leaves open what became of the last order: it is not retried
            number=$(($(tail -n 1 "$work/acknowledged" 2>/dev/null |
                cut -d '|' -f 1 || echo 0) + 2))
            write_orders "$number" | orders_on "$node" || true
        done
        sleep 0.05
    done
}

write_orders()
{
    local number=$1

    while [ ! -e "$work/closed" ]; do
        echo "SELECT $number, raft_propose('order $number');"
        number=$((number + 1))
    done
}

orders_on()
{
    as_user psql -XAtq -F '|' -h "$work/run" -p "${port[$1]}" -U postgres -d app \
        -v ON_ERROR_STOP=1 \
        >>"$work/acknowledged" 2>/dev/null
}

step 'Clients order all the time'
create_orders
: >"$work/acknowledged"
take_orders &
client=$!
wait_for_more 500
holds "$(count_acknowledged) orders so far, one after the other"

step "Lose the leader's server, and its disk"
kill_leader
wait_dead "$dead"
rm -rf "${work:?}/$dead"
note "rm -rf: gone for good"
# shellcheck disable=SC2086
wait_for 'new leader' have_leader $survivors
wait_for_more 500
show_states
holds "$leader leads, and clients continue: $(count_acknowledged) orders"

step "Start an empty server with the settings of $dead: it takes its place"
create_server "$dead" || fails 'initdb failed'
set_up_member "$dead" "$work/$dead"
begin=$(milliseconds)
start_server "$dead"
wait_for 'common leader' have_leader a b c
wait_for 'three voters' have_voters
holds "$dead votes after $(seconds_since "$begin"), with a snapshot of all databases and roles"
wait_for_more 500
show_states
holds 'three members again'

step 'Compare'
touch "$work/closed"
wait $client || true
rm "$work/closed"
last_index=$(tail -n 1 "$work/acknowledged" | cut -d '|' -f 2)
wait_for 'agreement' all_applied "${nodes[@]}"
cut -d '|' -f 1 "$work/acknowledged" | sed 's/^/order /' | sort >"$work/expected"
for node in "${nodes[@]}"; do
    sql "$node" 'SELECT item FROM orders' | sort >"$work/found"
    [ -z "$(comm -23 "$work/expected" "$work/found")" ] || fails "orders are missing on $node"
    note "$node: $(wc -l <"$work/found") orders, md5 $(digest "$node")"
done
gap=$(sql "$leader" "SELECT round(extract(epoch FROM max(gap)), 1)
    FROM (SELECT proposed_at - lag(proposed_at) OVER (ORDER BY index) AS gap FROM raft.log
        WHERE kind = 'command') g")
holds "all $(wc -l <"$work/expected") acknowledged orders are on each of them; the longest time without one was $gap s"
