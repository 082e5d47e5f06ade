# pgbench through Pgpool-II, with the files of doc/examples, and without the relay.  Only addresses,
# paths and the number of processes are changed.

packages=pgpool2
settings="raft_pg.replication_roles = 'monitor'
raft_pg.max_apply_delay = -1"

pooled_sql()
{
    proxied psql -XAtq -c "$1"
}

# reads_go_to node...: succeeds if exactly these nodes answer, in 30 new sessions.
reads_go_to()
{
    [ "$(printf "SELECT current_setting('cluster_name');\n\\\\connect\n%.0s" {1..30} |
        proxied psql -XAtq -v ON_ERROR_STOP=1 | sort -u | xargs)" = "$*" ]
}

# Succeeds if Pgpool-II has the leader as its primary, and so many standbys that stream without delay.
has_standbys()
{
    pooled_sql 'SHOW pool_nodes' >pool_nodes &&
        grep -q '|up|up|.*|primary|primary|' pool_nodes &&
        [ "$(grep -c '|up|up|.*|standby|standby|.*|0|streaming|' pool_nodes)" = "$1" ]
}

# works_with node...: all of these must get reads, and no write may fail.
works_with()
{
    wait_for 'primary with its standbys' has_standbys $(($# - 1))
    wait_for "reads on $*" reads_go_to "$@"
    proxied pgbench --no-vacuum --client 4 --transactions 25
}

set_up()
{
    create_monitor
    write pgpool.conf <<END
$(sed "s/10\.0\.0/$network/; s/'\*'/'$network.9'/; s/= \(5432\|9999\)/= $port/" "$top/doc/examples/pgpool.conf")
$(printf "%s = '$dir'\n" socket_dir pcp_socket_dir logdir)
pid_file_name = '$dir/pgpool.pid'
pcp_listen_addresses = '$network.9'
num_init_children = 8
END
    printf "%s:TEXT$password\n" app monitor | write pool_passwd
    echo 'host all all 127.0.0.0/8 scram-sha-256' | write pool_hba.conf
    echo "admin:$(as_user pg_md5 "$password")" | write pcp.conf
    echo "*:*:admin:$password" | write pcppass
    chmod 600 pcppass
    write follow <"$top/doc/examples/pgpool_follow_leader"
    in_background pgpool pgpool -n -f "$dir/pgpool.conf" -F "$dir/pcp.conf" -a "$dir/pool_hba.conf"
    in_background follow env PCPPASSFILE=pcppass sh follow -h "$network.9" -U admin
    wait_for 'primary with its standbys' has_standbys 2
    proxied pgbench --initialize --quiet
}

# shellcheck disable=SC2046
before_failover()
{
    works_with "${nodes[@]}"

    hold_follower 110
    wait_for 'end of reads on the delayed follower' reads_go_to $(all_but "$held")
    release_follower
    works_with "${nodes[@]}"

    switch_over
    works_with "${nodes[@]}"

    # as if a node were elected before Pgpool-II has taken it back
    as_user PCPPASSFILE=pcppass pcp_detach_node -w -h "$network.9" -U admin \
        -n "$(grep '|primary|' pool_nodes | cut -d '|' -f 1)"
    wait_for 'attachment of the leader' grep -q 'pcp_attach_node.*Successful' follow.out
    works_with "${nodes[@]}"
}

# shellcheck disable=SC2046
after_failover()
{
    works_with $(all_but "$dead")
}

after_restart()
{
    works_with "${nodes[@]}"
    expect transactions 600 "$(owner_sql 'SELECT count(*) FROM pgbench_history')"
}
