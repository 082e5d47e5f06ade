# The manual's rolling restart, behind PgBouncer and HAProxy.  pgbench gives up at its first error, and must get none.

. "$here/haproxy.bash"
packages='pgbouncer haproxy'

# Changes the manual's addresses into ours.
localize()
{
    sed "s|127.0.0.1:6432|$network.7:$port|; s|127.0.0.1:5000|$network.9:$port|; s|//10.0.0.1/|//$network.1:$port/|
        s|host=127.0.0.1 port=5000|host=$network.9 port=$port|; s|^listen_addr.*|listen_addr = $network.7|
        s|^listen_port.*|listen_port = $port\nunix_socket_dir =|; s|/etc/pgbouncer|$dir|; /^pidfile\|^logfile/d"
}

pooled()
{
    proxied PGHOST="$network.7" "$@"
}

set_up()
{
    admin_sql "$leader" "ALTER ROLE postgres PASSWORD '$password'"
    start_haproxy
    printf '"%s" "%s"\n' app "$password" postgres "$password" | write userlist.txt
    localize <"$top/doc/examples/pgbouncer.ini" | write pgbouncer.ini
    in_background pgbouncer pgbouncer pgbouncer.ini
    wait_for 'connection through the pool' pooled psql -Xc 'SELECT'
    pooled pgbench --initialize --foreign-keys --quiet
}

all_members_run()
{
    [ "$(admin_sql "$leader" "SELECT count(*) FROM raft_check() WHERE severity = 'error'" postgres)" = 0 ]
}

restart()
{
    as_user pg_ctl -s -w -D "$dir/$1" stop
    start_server "$1"
    wait_for 'all members' all_members_run
}

roll()
{
    local node former=$leader

    for node in $(all_but "$leader"); do
        restart "$node"
    done
    as_user PGPASSWORD="$password" sh -ec "$(block 'Restart behind PgBouncer' 2 | localize)"
    # shellcheck disable=SC2046
    have_leader $(all_but "$former")
    restart "$former"
}

# pgbench cannot be told to stop, so we run it again and again, in two streams that overlap.
load()
{
    until [ -e rolled ]; do
        pooled pgbench --no-vacuum --client 5 --time "$1" || return 1
    done
}

before_failover()
{
    local first second

    load 7 >load.1 2>&1 &
    first=$!
    load 11 >load.2 2>&1 &
    second=$!
    wait_for transactions holds 'SELECT count(*) > 100 FROM pgbench_history'
    for _ in 1 2 3; do roll; done
    touch rolled
    wait $first && wait $second || die "pgbench has failed: $(grep -h -i error load.?)"
    expect transactions "$(awk '/actually processed/ { n += $NF } END { print n }' load.?)" \
        "$(owner_sql 'SELECT count(*) FROM pgbench_history')"
    owner_sql 'CREATE VIEW sale AS SELECT mtime AS at FROM pgbench_history'
    show_pause sale
}

after_failover()
{
    wait_for 'connection to the new leader' leads_to "$leader"
    wait_for 'transactions through the pool' pooled pgbench --no-vacuum --client 5 --transactions 20
}

tear_down()
{
    touch "$dir/rolled"
    stop_haproxy
}
