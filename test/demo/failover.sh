# failover.sh
#     The leader is lost to kill -9: another one is elected, without losing anything.  See run.

step 'Propose commands: they are applied to a table on every server, in one order'
create_orders
for item in apples pears plums; do
    show_sql $leader "SELECT raft_propose('$item')"
done
last_index=$(sql $leader 'SELECT max(index) FROM orders')
wait_for 'agreement' all_applied a b c
for node in a b c; do
    items=$(sql $node "SELECT string_agg(item, ', ' ORDER BY index) FROM orders")
    [ "$items" = 'apples, pears, plums' ] || fails "$node holds: $items"
    note "$node holds $items"
done
holds 'all three nodes have the same rows'

step "Kill the leader's server with SIGKILL"
term=$(sql $leader 'SELECT term FROM raft_state()')
begin=$(milliseconds)
kill_leader
# shellcheck disable=SC2086
wait_for 'new leader' have_leader $survivors
elapsed=$(($(milliseconds) - begin))
show_states
[ "$(sql $leader 'SELECT term FROM raft_state()')" -gt "$term" ] || fails 'the term did not grow'
holds "$leader leads after $elapsed ms"

step 'Two of three are a majority: they continue'
for item in cherries quinces; do
    show_sql $leader "SELECT raft_propose('$item')"
done
last_index=$(sql $leader 'SELECT max(index) FROM orders')
# shellcheck disable=SC2086
wait_for 'agreement' all_applied $survivors
holds 'both hold five orders'

step "Start $dead again: it recovers, rejoins and catches up"
wait_dead "$dead"
begin=$(milliseconds)
start_server $dead
wait_for 'common leader' have_leader a b c
wait_for 'agreement' all_applied a b c
holds "$dead has caught up $(seconds_since "$begin") after its start"
show_states

step 'Compare'
for node in a b c; do
    note "$node: $(sql $node 'SELECT count(*) FROM orders') orders, md5 $(digest $node)"
done
[ "$(sql a 'SELECT count(*) FROM orders')" = 5 ] || fails 'there are not five orders'
[ "$(digest a)" = "$(digest b)" ] && [ "$(digest b)" = "$(digest c)" ] || fails 'the states differ'
holds 'all three nodes have the same rows: nothing was lost'
