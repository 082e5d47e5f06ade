# relay.sh
#     A client that knows only a follower writes, before and after the leader is killed.  See run.

# visit statement: the client's only connection string names $door.
visit()
{
    as_user psql -XAtq -v ON_ERROR_STOP=1 -h "$work/run" -p "${port[$door]}" -U shop app -c "$1"
}

is_relayed()
{
    [ "$(visit 'SHOW port')" = "${port[$leader]}" ]
}

# sell item
sell()
{
    local statement="INSERT INTO sales VALUES ('$1') RETURNING current_setting('port')" result

    result=$(visit "$statement") || fails "$door refused: $statement"
    note "${dim}psql -p ${port[$door]} -U shop:${plain} $statement  ${dim}→ $result${plain}"
}

step 'Let every node take the connections of an application'
wait_for 'common leader' have_leader a b c
door=$(printf '%s\n' a b c | grep -v "$leader" | head -n 1)
sql $leader 'CREATE ROLE shop LOGIN; CREATE TABLE sales (item text); GRANT ALL ON sales TO shop'
for node in a b c; do
    show_sql $node "ALTER SYSTEM SET raft_pg.relay_roles = 'shop'"
    sql $node 'SELECT pg_reload_conf()' >/dev/null
done
wait_for 'relayed session' is_relayed
sell bread
holds "the client knows only the follower $door, which has relayed it to $leader on port ${port[$leader]}"

step "Kill the leader's server with SIGKILL, and connect to $door again at once"
begin=$(milliseconds)
kill_leader
sell butter
[ "$(visit "SELECT string_agg(item, ', ' ORDER BY item) FROM sales")" = 'bread, butter' ] ||
    fails 'a sale is missing'
holds "the connection has waited for the election: both sales are there after $(seconds_since "$begin")"
start_server "$dead"
wait_for 'common leader' have_leader a b c
holds "$dead is back, and follows $leader"
