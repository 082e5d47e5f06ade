# Prometheus with an SQL exporter for each node, and the files of doc/examples.  Only addresses and
# intervals are changed.  prometheus.yml has the cases for promtool, which makes up its own metrics.
# Debian has no Grafana, so we send the dashboard's queries to Prometheus ourselves.

packages='prometheus prometheus-sql-exporter jq'
settings='raft_pg.max_apply_delay = -1'
dashboard=$top/doc/examples/grafana.json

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

# from_dashboard filter: prints what jq selects, with values for the variables as from Grafana.
from_dashboard()
{
    jq -r "$1" "$dashboard" | sed 's/$job/raft/g; s/$database/(app)/g; s/$__rate_interval/10s/g'
}

# panel title [node]: prints its query, or one for only the series of this node.
panel()
{
    local query

    query=$(from_dashboard ".panels[] | select(.title == \"$1\") | .targets[].expr")
    echo "(($query)${2:+ and on (node) sql_raft_node{node=\"$2\"\}})"
}

# shows title comparison [node]: waits until the panel has such a value.
shows()
{
    wait_for "value $2 in the panel \"$1\"" is_true "$(panel "$1" "${3:-}") $2"
    echo "$1" >>tested_panels
}

# choices variable: prints the values that Grafana would offer for it.
choices()
{
    [[ $(from_dashboard ".templating.list[] | select(.name == \"$1\") | .query") =~ \
        ^label_values\((.*),\ (.*)\)$ ]]
    promtool query labels --match "${BASH_REMATCH[1]}" "http://$network.9:$((port + 1))" \
        "${BASH_REMATCH[2]}" | xargs
}

dashboard_shows_health()
{
    shows Leader '== 1' "$leader"
    shows 'Running nodes' '== 3'
    shows 'Could take over' '== 2'
    wait_for 'end of all lag' is_true "sum($(panel 'Replay lag')) + sum($(panel 'Entries to apply')) == 0"
    wait_for 'end of all findings' is_true "absent($(panel Findings))"
}

dashboard_shows_lag()
{
    local log_use

    log_use=$(values_of "$(panel 'Log in use' "$leader")")
    shows Commits '== 0' "$leader"
    hold_follower 20
    shows Commits '> 0' "$leader"
    shows 'Log in use' "> $log_use" "$leader"
    shows 'Replay lag' '> 2' "$held"
    shows 'Entries to apply' '>= 20' "$held"
    release_follower
}

# The exporter of the dead server still says that it leads.
dashboard_shows_failover()
{
    shows Leader '== 1' "$leader"
    expect leaders 1 "$(values_of "count($(panel Leader))")"
    shows Term "> $first_term" "$leader"
    shows Elections '>= 1' "$leader"
    shows 'Could take over' '== 0'
    shows 'Running nodes' '== 2'
    expect 'tested panels' "$(from_dashboard '.panels[].title' | sort)" "$(sort -u tested_panels)"
}

set_up()
{
    local host targets=

    promtool check rules "$top/doc/examples/alerts.yml"
    promtool test rules "$here/prometheus.yml"
    create_monitor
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

    expect jobs raft "$(choices job)"
    expect databases 'app postgres' "$(choices database)"
    dashboard_shows_health
    shows Elections '== 0'
    first_term=$(values_of "$(panel Term)")
    dashboard_shows_lag

    admin_sql "$leader" 'CREATE UNLOGGED TABLE cache AS SELECT 1'
    admin_sql "$leader" "SELECT raft_alter_system('max_connections', '120')" postgres
    wait_for 'alert about a database' is_true 'ALERTS{datname="app", problem="unlogged rows"}'
    wait_for 'alert about the servers' is_true 'ALERTS{datname="", problem="pending restart"}'
    shows Findings 'and on (datname, problem) ALERTS{problem="unlogged rows"}'
    admin_sql "$leader" 'DROP TABLE cache'
    admin_sql "$leader" "SELECT raft_alter_system('max_connections', NULL)" postgres
    wait_for 'end of these alerts' is_true 'absent(ALERTS)'
    dashboard_shows_health
}

after_failover()
{
    wait_for 'new leader' is_true "sql_raft_node{col=\"is_writable\", node=\"$leader\"} == 1"
    dashboard_shows_failover
    wait_for 'silence of the old one' is_true "absent(raft:reporting{node=\"$dead\"})"
    expect 'nodes that report' 2 "$(values_of 'count(raft:reporting{database="app"})')"
    wait_for alert is_true "ALERTS{alertname=\"RaftMemberCannotTakeOver\", node=\"$leader\"}"
}
