# failover.sh
#     Measures how long no command is acknowledged when the leader's server fails or is stopped.
#     Sourced by propose.
#
# On each of the two other servers, psql proposes commands every 5 ms, which go to whichever node
# leads.  The result is the longest time between two acknowledgements, on either of them.
#
# With the fault "readers", a reader on each follower holds up an ALTER TABLE when the leader is
# killed.  The probes are INSERTs then, and the time counts from the kill.

FAULTS=${FAULTS:-kill stop fast readers}

# write_probe name statement: the statement returns a column "index".
write_probe()
{
    local once="$2"' \gset
\if :{?index}
SELECT extract(epoch FROM clock_timestamp());
\unset index
\endif
SELECT pg_sleep(0.005) \gset'

    { echo "SELECT 'ready';"; yes "$once" | head -n 60000; } | as_user tee "$work/$1.sql" >/dev/null
}

# begin_probe node name: starts that probe on this node.
begin_probe()
{
    as_user psql -XAtq -h "$work/run" -p "${port[$1]}" -U postgres -d plain -f "$work/$2.sql" \
        >"$work/probe.$1" 2>/dev/null </dev/null &
}

# block_followers leader: leaves both appliers waiting for a reader.
block_followers()
{
    local node

    for node in a b c; do
        [ $node != "$1" ] || continue
        sql $node plain 'BEGIN; SELECT FROM app.report; SELECT pg_sleep(600)' >/dev/null 2>&1 &
        wait_for 'reader' sql $node plain "SELECT count(*) > 0 FROM pg_locks
            WHERE relation = 'app.report'::regclass"
    done
    sql "$1" plain "ALTER TABLE app.report ADD note_$RANDOM$RANDOM text"
    sleep $((RANDOM % 3))       # so that they count as lagging in some rounds
}

# psql exits when it has lost its session.
end_probe()
{
    sql "$1" plain "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity
        WHERE application_name = 'psql' AND pid <> pg_backend_pid()" >/dev/null
}

# Succeeds if all three follow one leader over open streams, and have applied everything.
settled()
{
    local node

    for node in a b c; do
        sql $node plain "SELECT leader, applied_index = last_index, has_quorum OR role <> 'leader',
            (SELECT bool_and(link = 'streaming' AND incoming) FROM pg_stat_raft_replication)
                FROM raft_state()" || return 1
    done | sort -u | awk -F '|' '{ ok = $1 != "" && $2 == "t" && $3 == "t" && $4 == "t" }
        END { print NR == 1 && ok ? "t" : "f" }'
}

ended()
{
    local pid

    for pid in "$@"; do
        ! grep -qs '^State:.[^ZX]' "/proc/$pid/status" || { echo f; return; }
    done
    echo t
}

describe_fault()
{
    case $1 in
        kill) echo 'is killed (kill -9)' ;;
        stop) echo 'stands still (SIGSTOP)' ;;
        fast) echo 'is stopped (fast shutdown)' ;;
        readers) echo 'is killed, readers block DDL' ;;
    esac
}

strike()
{
    case $1 in
        kill | readers) kill -KILL "$postmaster" ;;
        stop) kill -STOP "$postmaster" $children ;;
        fast) kill -INT "$postmaster" ;;
        *) die "unknown fault \"$1\"" ;;
    esac
}

fix()
{
    case $1 in
        kill | readers)
            wait_for 'end of the server' ended "$postmaster" $children
            rm -f "$work/$2/postmaster.pid"
            wait_crashed "$postmaster" "$work/$2" "$work/run/.s.PGSQL.${port[$2]}"
            start_server "$2"
            ;;
        stop) kill -CONT $children "$postmaster" ;;
        fast)
            wait_for 'end of the server' ended "$postmaster" $children
            start_server "$2"
            ;;
    esac
}

# one_failover fault [command...]: appends the milliseconds without an acknowledgement to a file.
# The command starts a load beforehand; the probes are INSERTs then.
one_failover()
{
    local fault=$1 leader node others= begin probe=command

    wait_for 'settled group' settled
    leader=$(raft_leader plain)
    postmaster=$(head -n 1 "$work/$leader/postmaster.pid")
    if [ "$fault" = readers ]; then
        probe=sale
        block_followers "$leader"
    elif [ $# -gt 1 ]; then
        probe=sale
        "${@:2}"
    fi
    for node in a b c; do
        [ $node != "$leader" ] || continue
        begin_probe $node $probe
        others="$others $work/probe.$node"
    done
    # shellcheck disable=SC2086
    wait_for 'probes' sh -c "grep -l ready $others | awk 'END { print NR == 2 ? \"t\" : \"f\" }'"
    sleep "0.$((RANDOM % 900 + 100))"
    children=$(children_of "$leader" | xargs)
    begin=$EPOCHREALTIME
    strike "$fault"
    sleep 1.5                   # looking at the files meanwhile would take time from the servers
    wait_for 'acknowledgement' sh -c "cat $others |
        awk '/^[0-9]/ && \$1 > $begin + 1.5 { ok = 1 } END { print ok ? \"t\" : \"f\" }'"
    cat $others | sed -n '/^[0-9]/p' | sort -n |
        awk -v begin="$begin" -v last="$begin" \
            '$1 > begin && $1 - last > most { most = $1 - last } { last = $1 }
            END { printf "%.0f\n", most * 1000 }' >>"$work/failover.$fault"
    for node in a b c; do
        [ $node = "$leader" ] || end_probe $node
    done
    fix "$fault" "$leader"
}

prepare_probes()
{
    write_probe command "SELECT raft_propose('probe'::text, '10s') AS index"
    write_probe sale 'INSERT INTO app.sale VALUES (1) RETURNING 1 AS index'
    sql "$(raft_leader plain)" plain "CREATE SCHEMA app;
        CREATE TABLE app.report (id int); CREATE TABLE app.sale (id int)" >/dev/null
}

measure_failover()
{
    local rounds=$1 round fault

    for node in a b c; do
        drop_database $node upsert
    done
    prepare_probes
    for round in $(seq "$rounds"); do
        for fault in $FAULTS; do
            one_failover "$fault"
        done
    done
    printf '\nLongest time without an acknowledgement, in ms, default settings, %d rounds each:\n' \
        "$rounds"
    printf '%-28s %8s %8s %8s %8s\n' 'the leader'\''s server' least median p95 most
    for fault in $FAULTS; do
        sort -n "$work/failover.$fault" | awk -v fault="$(describe_fault "$fault")" '
            { v[NR] = $1 }
            function at(share) { i = int(NR * share + 0.5); return v[i < 1 ? 1 : i] }
            END { printf "%-28s %8d %8d %8d %8d\n", fault, v[1], at(0.50), at(0.95), v[NR] }'
    done
    for fault in $FAULTS; do
        echo "$fault: $(sort -n "$work/failover.$fault" | xargs)"
    done
}
