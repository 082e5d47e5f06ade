# HAProxy at the address of "proxied", with the files of doc/examples.

leads_to()
{
    [ "$(proxied psql -XAtc 'SHOW cluster_name')" = "$1" ] &&
        [ "$(proxied psql -XAtc 'SHOW cluster_name')" = "$1" ]
}

# start_haproxy [command of sed that changes the configuration]
start_haproxy()
{
    admin_sql "$leader" "CREATE ROLE monitor LOGIN PASSWORD '$password'"
    echo "*:*:app:monitor:$password" | write pgpass
    chmod 600 pgpass
    sed "s|/etc/haproxy|$dir|" "$top/doc/examples/raft_is_writable" | write raft_is_writable
    chmod +x raft_is_writable
    sed "s|/usr/local/bin|$dir|; s|path /usr/bin|path $bin:/usr/bin|; s|:5000|$network.9:$port|
        s|10\.0\.0\(.*\):5432|$network\1:$port|; ${1:-}" "$top/doc/examples/haproxy.cfg" | write haproxy.cfg
    as_user haproxy -D -f haproxy.cfg -p haproxy.pid
    wait_for 'connection to the leader' leads_to "$leader"
}

stop_haproxy()
{
    [ ! -e "$dir/haproxy.pid" ] || kill "$(cat "$dir/haproxy.pid")"
}
