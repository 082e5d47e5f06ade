# HAProxy at the address of "proxied", by default with the configuration in doc/examples.

# leads_to node: succeeds if two connections in a row reach it.  HAProxy takes turns among the servers that are up.
leads_to()
{
    [ "$(proxied PGCONNECT_TIMEOUT=3 psql -XAtc 'SHOW cluster_name')" = "$1" ] &&
        [ "$(proxied PGCONNECT_TIMEOUT=3 psql -XAtc 'SHOW cluster_name')" = "$1" ]
}

# start_haproxy [command of sed that changes the configuration] [another configuration]
start_haproxy()
{
    sed "s|:5000|$network.9:$port|; s|:5001|$network.8:$port|; s|8008|$http_port|
        s|10\.0\.0\(.*\):5432|$network\1:$port|; ${1:-}" "${2:-$top/doc/examples/haproxy.cfg}" | write haproxy.cfg
    as_user haproxy -D -f haproxy.cfg -p haproxy.pid
    wait_for 'connection to the leader' leads_to "$leader"
}

stop_haproxy()
{
    [ ! -e "$dir/haproxy.pid" ] || kill "$(cat "$dir/haproxy.pid")"
}
