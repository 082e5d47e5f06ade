# pgbench through PgBouncer, which pools transactions.  Its only host is a follower, which relays.

packages=pgbouncer
settings="raft_pg.relay_roles = 'app'"

pooled()
{
    as_user PGHOST="$dir" PGPORT=6432 PGDATABASE=app PGUSER=app PGPASSWORD="$password" "$@"
}

set_up()
{
    followers=(${nodes[*]/$leader})
    echo "\"app\" \"$password\"" | write users
    write pgbouncer.ini <<END
[databases]
app = host=$(admin_sql "${followers[0]}" 'SHOW listen_addresses') port=$port

[pgbouncer]
pool_mode = transaction
default_pool_size = 4
server_connect_timeout = 10
server_login_retry = 0.1
auth_type = scram-sha-256
auth_file = $dir/users
unix_socket_dir = $dir
logfile = $dir/pgbouncer.log
pidfile = $dir/pgbouncer.pid
END
    as_user pgbouncer -d pgbouncer.ini
    wait_for 'connection through the pool' pooled psql -Xc 'SELECT'
    pooled pgbench --initialize --foreign-keys --quiet
}

# check_books transactions
check_books()
{
    expect 'transactions, and whether they add up' "$1|t" "$(pooled psql -XAtc '
        SELECT count(*), sum(delta) = (SELECT sum(abalance) FROM pgbench_accounts) FROM pgbench_history')"
}

# PgBouncer closes a client whose server connection is closed, and pgbench does not connect again.
# But no more clients are lost than the pool has connections, and none within a transaction.
switch_over_under_load()
{
    local load

    owner_sql 'CREATE TABLE sale (at timestamptz DEFAULT clock_timestamp())'
    printf '%s\n' 'BEGIN;' '\sleep 20 ms' 'INSERT INTO sale DEFAULT VALUES;' 'COMMIT;' | write sale.sql
    pooled pgbench --no-vacuum --client 10 --transactions 100 --file sale.sql >sales 2>&1 &
    load=$!
    wait_for sales holds 'SELECT count(*) > 100 FROM sale'
    admin_sql "$leader" "SELECT raft_transfer_leadership('${followers[1]}')"
    wait $load || cat sales
    expect 'clients that failed after BEGIN' '' "$(grep 'aborted in command [^0]' sales)"
    expect 'at most four are lost' '' "$(grep 'aborted in command' sales | tail -n +5)"
    expect sales "$(sed -n 's|.*actually processed: \(.*\)/.*|\1|p' sales)" \
        "$(owner_sql 'SELECT count(*) FROM sale')"
    show_pause sale
    wait_for 'new leader' have_leader "${nodes[@]}"
}

before_failover()
{
    pooled pgbench --no-vacuum --client 10 --transactions 50
    switch_over_under_load
}

after_failover()
{
    wait_for 'connection through the pool' pooled psql -Xc 'SELECT'
    check_books 500
    pooled pgbench --no-vacuum --client 10 --transactions 50
    check_books 1000
}

tear_down()
{
    [ ! -e "$dir/pgbouncer.pid" ] || kill "$(cat "$dir/pgbouncer.pid")"
}
