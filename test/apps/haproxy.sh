# pgbench through HAProxy, with the manual's configuration.

. "$here/haproxy.bash"
packages=haproxy
settings='raft_pg.max_apply_delay = -1'

set_up()
{
    start_haproxy
    proxied pgbench --initialize --foreign-keys --quiet
}

# readers_reach node...: succeeds if the port for reads leads to exactly these servers.
readers_reach()
{
    [ "$(for _ in 1 2 3 4; do
        proxied psql -XAt -h "$network.8" -c 'SHOW cluster_name'
    done | sort -u | xargs)" = "$*" ]
}

avoids_lagging_follower()
{
    # shellcheck disable=SC2046
    wait_for 'reads on both followers' readers_reach $(all_but "$leader")
    hold_follower 1
    wait_for 'reads on the follower that does not lag' readers_reach "$(all_but "$leader" | grep -vx "$held")"
    release_follower
}

# A leader that transfers the leadership keeps running, and leaves this session open, so the proxy must end it.
before_failover()
{
    avoids_lagging_follower
    proxied pgbench --no-vacuum --client 4 --transactions 50
    proxied psql -Xc 'SET raft_pg.keep_session = on' -c "SELECT pg_sleep($PATIENCE)" &
    wait_for 'session through the proxy' sleeps "$leader"
    admin_sql "$leader" 'SELECT raft_transfer_leadership()'
    if wait $!; then die 'the session on the former leader was not closed'; fi
    wait_for 'new leader' have_leader "${nodes[@]}"
    wait_for 'connection to the new leader' leads_to "$leader"
    proxied pgbench --no-vacuum --client 4 --transactions 50
}

after_failover()
{
    wait_for 'connection to the new leader' leads_to "$leader"
    proxied pgbench --no-vacuum --client 4 --transactions 50
    expect transactions 600 "$(proxied psql -XAtc 'SELECT count(*) FROM pgbench_history')"
}

tear_down()
{
    stop_haproxy
}
