# Prometheus with an SQL exporter for each node, and the files of doc/examples.  Only addresses and
# intervals are changed.  prometheus.yml has the cases for promtool, which makes up its own metrics.

packages='prometheus prometheus-sql-exporter'

# in_background name command...
in_background()
{
    as_user sh -c 'echo $$ >"$0.pid"; exec "$@"' "$@" >"$1.out" 2>&1 &
}

# Prints the value of each series of the expression, in one line.
values_of()
{
    promtool query instant "http://$network.9:$((port + 1))" "$1" |
        sed -n 's/.* => \([^ ]*\) @.*/\1/p' | xargs
}

is_true()
{
    [ -n "$(values_of "$1")" ]
}

set_up()
{
    local host targets=

    network=${hosts%%.1,*}
    promtool check rules "$top/doc/examples/alerts.yml"
    promtool test rules "$here/prometheus.yml"
    admin_sql "$leader" "CREATE ROLE monitor LOGIN PASSWORD '$password' IN ROLE pg_monitor"
    catch_up
    echo "*:*:*:monitor:$password" | write pgpass
    chmod 600 pgpass
    for host in ${hosts//,/ }; do
        sed -e "s/localhost:5432/$host:$port/; s/sslmode=require/sslmode=disable/" \
            -e 's/: 5s/: 1s/; s/: 1m/: 5s/' \
            "$top/doc/examples/sql_exporter.yml" | write "$host.yml"
        in_background "$host" env PGPASSFILE="$dir/pgpass" prometheus-sql-exporter \
            -config.file "$host.yml" -web.listen-address "$host:$((port + 1))"
        targets="$targets'$host:$((port + 1))', "
    done
    write alerts.yml <"$top/doc/examples/alerts.yml"
    write server.yml <<END
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [alerts.yml]
scrape_configs: [{job_name: raft, static_configs: [{targets: [$targets]}]}]
END
    in_background server prometheus --config.file server.yml --storage.tsdb.path series \
        --web.listen-address "$network.9:$((port + 1))"
}

before_failover()
{
    local series

    for series in $(grep -o 'sql_[a-z_]*{[^}]*}' alerts.yml | sort -u); do
        wait_for "$series of both databases on each node" is_true "count($series) == 6"
    done
    wait_for 'two successors' is_true 'sql_raft_successors{col="ready"} == 2'
    wait_for 'report of each node' is_true 'count(raft:reporting) == 6'
    wait_for 'end of all alerts' is_true 'absent(ALERTS)'

    admin_sql "$leader" 'CREATE UNLOGGED TABLE cache AS SELECT 1'
    admin_sql "$leader" "SELECT raft_alter_system('max_connections', '120')" postgres
    wait_for 'alert about a database' is_true 'ALERTS{datname="app", problem="unlogged rows"}'
    wait_for 'alert about the servers' is_true 'ALERTS{datname="", problem="pending restart"}'
    admin_sql "$leader" 'DROP TABLE cache'
    admin_sql "$leader" "SELECT raft_alter_system('max_connections', NULL)" postgres
    wait_for 'end of these alerts' is_true 'absent(ALERTS)'
}

after_failover()
{
    wait_for 'new leader' is_true "sql_raft_node{col=\"is_writable\", node=\"$leader\"} == 1"
    wait_for 'silence of the old one' is_true "absent(raft:reporting{node=\"$dead\"})"
    expect 'nodes that report' 2 "$(values_of 'count(raft:reporting{database="app"})')"
    wait_for alert is_true "ALERTS{alertname=\"RaftMemberCannotTakeOver\", node=\"$leader\"}"
}

tear_down()
{
    cat "$dir"/*.pid 2>/dev/null | xargs -r kill
}
