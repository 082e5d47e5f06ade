# pgbench through HAProxy.

. "$here/haproxy.bash"
packages=haproxy

set_up()
{
    start_haproxy
    proxied pgbench --initialize --foreign-keys --quiet
}

# Succeeds once the leader has logged so many connections over TCP.  Only checks make them here.
has_been_checked()
{
    [ "$(grep -c 'connection received: host=127' "$dir/$leader.log")" -ge "$1" ]
}

# outlasts_slow_checks pid: while each login takes 2 s, this client must keep its session, and new
# ones must reach the leader.  When the third check arrives, HAProxy has judged two.
outlasts_slow_checks()
{
    admin_sql "$leader" 'ALTER SYSTEM SET pre_auth_delay = 2'
    admin_sql "$leader" 'ALTER SYSTEM SET log_connections = on'
    admin_sql "$leader" 'SELECT pg_reload_conf()'
    wait_for 'slow checks' has_been_checked 3
    kill -0 "$1" || die 'slow checks have closed a session on the leader'
    leads_to "$leader" || die 'slow checks have marked the leader down'
    admin_sql "$leader" 'ALTER SYSTEM RESET ALL'
    admin_sql "$leader" 'SELECT pg_reload_conf()'
}

# A leader that hands over keeps running, and leaves this session open, so the proxy must end it.
before_failover()
{
    proxied pgbench --no-vacuum --client 4 --transactions 50
    proxied psql -Xc 'SET raft_pg.keep_session = on' -c "SELECT pg_sleep($PATIENCE)" &
    wait_for 'session through the proxy' sleeps "$leader"
    outlasts_slow_checks $!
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
