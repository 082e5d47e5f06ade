# Programs that were written for Patroni: HAProxy with the checks that its documentation suggests, and the
# Nagios plugin check_patroni.

. "$here/haproxy.bash"
packages=haproxy
version='check_patroni 2.2.0'

# passes node service: succeeds if check_patroni reports OK.
passes()
{
    "$dir/venv/bin/check_patroni" -e "$(url_of "$1")" "$2"
}

# passed node: prints the services that are OK.
passed()
{
    local service

    for service in node_is_primary node_is_leader node_is_replica node_is_alive cluster_has_leader; do
        ! passes "$1" $service >&2 || echo $service
    done | xargs
}

has_passed()
{
    [ "$(passed "$1")" = "$2 node_is_alive cluster_has_leader" ]
}

# agree follower...: both programs must find the leader, and these followers.
agree()
{
    local node

    wait_for 'connection to the leader' leads_to "$leader"
    proxied pgbench --no-vacuum --client 4 --transactions 25
    wait_for 'OK for the leader' has_passed "$leader" 'node_is_primary node_is_leader'
    for node in "$@"; do
        wait_for "OK for the follower $node" has_passed "$node" node_is_replica
    done
}

set_up()
{
    pip_install "${version/ /==}"

    # Without a method and a path, HAProxy sends "OPTIONS /".
    write patroni.cfg <<'END'
defaults
    mode tcp
    timeout connect 4s
    timeout check 5s
    timeout client 30m
    timeout server 30m

listen postgres
    bind :5000
    option httpchk
    http-check expect status 200
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
    server a 10.0.0.1:5432 check port 8008
    server b 10.0.0.2:5432 check port 8008
    server c 10.0.0.3:5432 check port 8008
END
    start_haproxy '' patroni.cfg
    proxied pgbench --initialize --quiet
}

# shellcheck disable=SC2046
before_failover()
{
    local frozen

    agree $(all_but "$leader")
    switch_over
    agree $(all_but "$leader")

    signal_server STOP "${frozen:=$leader}"
    wait_for 'new leader' have_leader $(all_but "$frozen")
    ! passes "$frozen" node_is_alive || die 'a frozen server is alive'
    agree $(all_but "$leader" | grep -vx "$frozen")
    signal_server CONT "$frozen"
    agree $(all_but "$leader")
}

after_failover()
{
    expect 'what is OK on the dead server' '' "$(passed "$dead")"
    agree "$(all_but "$leader" | grep -vx "$dead")"
    expect transactions 500 "$(owner_sql 'SELECT count(*) FROM pgbench_history')"
}

after_restart()
{
    agree "$dead"
}

tear_down()
{
    stop_haproxy
}
