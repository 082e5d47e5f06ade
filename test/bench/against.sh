# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # it shares variables with propose
# against.sh
#     Compares the working tree with an earlier commit, and both with quorum replication, on the
#     transactions of transactions.sh.  Sourced by propose.
#
# Each of these three "sides" has three servers, and a pgbench that we stop between its turns.  So
# connecting and filling the sessions' caches are not measured, and the turns can be short enough for
# a slow phase of the machine to hit all sides alike.

sides=(quorum earlier current)
warm_up_commits=60 # for each client

# Ends the script unless AGAINST names a commit; sets "earlier_commit" to its id.
resolve_against()
{
    [ -z "${DELAYS:-}${PREPARED:-}" ] || die 'AGAINST does not work with DELAYS or PREPARED'
    command -v git >/dev/null || install_packages git
    earlier_commit=$(git -C "$top" rev-parse --quiet --verify --short --end-of-options \
        "$AGAINST^{commit}") || die "AGAINST=$AGAINST names no commit of this repository.
A shallow clone gets the older ones with: git fetch --unshallow"
}

# on side command...: runs the command with the directory, the programs, the servers and the database
# of that side.  The first of "servers" takes the writes, once start_side has run.
on()
{
    local work=$work bin=$bin side=$1 database=plain servers

    case $side in
        quorum) database=postgres ;;
        earlier) work=$work/earlier bin=$commit_bin ;;
    esac
    read -ra servers <<<"${servers_of[$side]}"
    "${@:2}"
}
declare -A servers_of=([quorum]='p s1 s2' [earlier]='a b c' [current]='a b c')

start_side()
{
    local branches=1024 # so that even 256 clients rarely wait for each other's rows
    local leader=p

    as_user install -d -m 700 "$work/run"
    if [ "$side" = quorum ]; then
        start_quorum
    else
        start_groups plain
        leader=$(raft_leader plain)
        servers_of[$side]="$leader ${servers_of[$side]/$leader/}"
    fi
    create_tables "$leader" "$database"
    sql "$leader" "$database" 'ALTER TABLE pgbench_branches SET (fillfactor = 10)'
    fill_tables "$leader" "$database"
    write_transactions
}

# --- one side's load ------------------------------------------------------------------

# Prints the number of commits of the running load, each of which has inserted one row.
count_commits()
{
    sql "${servers[0]}" "$database" "SELECT count(*) FROM $table"
}

# has_rows server number
has_rows()
{
    sql "$1" "$database" "SELECT count(*) >= $2 FROM $table"
}

# Waits until all servers have the commits of the stopped pgbench, and stores their number.
settle()
{
    local server

    sleep 0.1
    count_commits >"$work/$side.commits"
    for server in "${servers[@]:1}"; do
        wait_for "end of the backlog on $side" has_rows "$server" "$(<"$work/$side.commits")"
    done
}

# start_load script clients: starts pgbench, lets its sessions warm up, and stops it.  Lists the
# processes of the leader and of the two followers, which stay the same from then on.
start_load()
{
    sql "${servers[0]}" "$database" "TRUNCATE $table"
    sql "${servers[0]}" "$database" VACUUM
    start_pgbench "$work/$side.pid" "${servers[0]}" "$database" "$1" "$2"
    wait_for "warm-up on $side" has_rows "${servers[0]}" $((warm_up_commits * $2))
    kill -STOP "$(<"$work/$side.pid")"
    settle
    sleep 0.2 # until the backends of our own queries have ended
    children_of "${servers[0]}" >"$work/$side.leader"
    { children_of "${servers[1]}"; children_of "${servers[2]}"; } >"$work/$side.followers"
}

stop_load()
{
    stop_pgbench "$work/$side.pid"
    # The server has no room for the next load's sessions beside these.
    wait_for 'end of the sessions' sql "${servers[0]}" "$database" \
        "SELECT count(*) = 0 FROM pg_stat_activity WHERE application_name = 'pgbench'"
}

# Lets pgbench run for one turn; prints its length in microseconds.
run_turn()
{
    local start=${EPOCHREALTIME//[.,]/}

    kill -CONT "$(<"$work/$side.pid")" || die "pgbench has failed: $(<"$work/$side.pid.log")"
    sleep "$DURATION"
    kill -STOP "$(<"$work/$side.pid")"
    echo $((${EPOCHREALTIME//[.,]/} - start))
}

# Prints how many nanoseconds of processor time the leader has used so far, the same for the mean
# follower, and the context switches of all three.
counters()
{
    awk 'FNR == 1 { role++ }
        {
            file = "/proc/" $1 "/schedstat"
            if ((getline <file) > 0) time[role] += $1
            close(file)
            sub(/schedstat/, "status", file)
            while ((getline <file) > 0) if (/ctxt_switches/) switches += $2
            close(file)
        }
        END { printf "%.0f %.0f %.0f\n", time[1], time[2] / 2, switches }' \
        "$work/$side.leader" "$work/$side.followers"
}

# Prints the commits per second of one turn, and each of the counters for one commit.  These include
# the backlog that the followers apply after the turn.
timed_turn()
{
    local commits before length

    commits=$(<"$work/$side.commits")
    before=$(counters)
    length=$(run_turn)
    settle
    commits=$(($(<"$work/$side.commits") - commits))
    [ "$commits" -gt 0 ] || die "nothing was committed on $side within a turn"
    echo "$before $(counters)" | awk -v n="$commits" -v us="$length" \
        '{ print n * 1e6 / us, ($4 - $1) / n / 1000, ($5 - $2) / n / 1000, ($6 - $3) / n }'
}

# Prints the system calls of all three servers for one commit.  The tracepoint slows each call down,
# so this takes a turn of its own.  perf starts its command only when it is counting.
counted_turn()
{
    local commits

    commits=$(<"$work/$side.commits")
    (
        ulimit -n "$(ulimit -H -n)" # perf opens a counter for each process
        # shellcheck disable=SC2016
        perf stat -x ' ' -o "$work/perf.out" -e raw_syscalls:sys_enter \
            -p "$(cat "$work/$side.leader" "$work/$side.followers" | paste -sd ,)" -- \
            sh -c 'kill -CONT $0; sleep $1; kill -STOP $0; sleep 0.2' \
            "$(<"$work/$side.pid")" "$DURATION"
    )
    settle
    awk -v n=$(($(<"$work/$side.commits") - commits)) \
        '/raw_syscalls/ { printf "%.1f\n", $1 / n }' "$work/perf.out"
}

# --- the comparison -------------------------------------------------------------------

# Succeeds if we may count system calls, and otherwise says why not.  strace would need no privileges,
# but it stops a process at each call, which changes the batches and so the number of calls.
can_count_calls()
{
    [ "$(id -u)" != 0 ] || command -v perf >/dev/null || install_packages linux-perf
    perf stat -e raw_syscalls:sys_enter true >/dev/null 2>&1 && return
    echo 'System calls are not counted.  That takes perf (package linux-perf), and access to the'
    echo "kernel's tracepoints, which by default only root outside a container has."
    return 1
}

# ratio side other-side: prints the median and the quartiles of their rates' ratios within a round.
ratio()
{
    [ "$1" != "$2" ] || return 0
    paste -d ' ' "$work/$1.turns" "$work/$2.turns" | awk '{ print $1 / $5 }' |
        sort -n >"$work/ratio"
    awk -v median="$(median "$work/ratio" 1)" '{ v[NR] = $1 }
        END { q = int(NR / 4); printf "%.2f (%.2f-%.2f)", median, v[1 + q], v[NR - q] }' "$work/ratio"
}

# compare_sides script table clients: prints a line for each side.  Each commit of the script inserts
# one row into the table.
compare_sides()
{
    local table=$2 side round i calls=- turns
    local -A name=([quorum]=quorum [earlier]=$earlier_commit [current]='working tree')

    for side in "${sides[@]}"; do
        on "$side" start_load "$1" "$3"
        : >"$work/$side.turns"
    done
    for ((round = 0; round < ROUNDS; round++)); do
        # Reverse the order each time, so that no side always follows the same other one.
        for i in 0 1 2; do
            side=${sides[round % 2 ? 2 - i : i]}
            on "$side" timed_turn >>"$work/$side.turns"
        done
    done
    printf '\n%-20s %9s  %-17s %-17s %7s %9s %9s %9s\n' "$1, $3 clients" commits/s 'beside quorum' \
        "beside $earlier_commit" leader follower switches syscalls
    for side in "${sides[@]}"; do
        [ -z "$counts_calls" ] || calls=$(on "$side" counted_turn)
        on "$side" stop_load
        turns=$work/$side.turns
        printf '  %-18s %9.0f  %-17s %-17s %7.1f %9.1f %9.2f %9s\n' "${name[$side]}" \
            "$(median "$turns" 1)" "$(ratio "$side" quorum)" "$(ratio "$side" earlier)" \
            "$(median "$turns" 2)" "$(median "$turns" 3)" "$(median "$turns" 4)" "$calls"
    done
}

measure_against()
{
    local side clients counts_calls=

    # Today's compiler may warn about older code.
    prepare_commit "$earlier_commit" earlier-build ${COPT:+"$copt -Wno-error"} \
        >"$work/build.log" 2>&1 ||
        { tail -n 30 "$work/build.log" >&2; die "commit $earlier_commit does not build"; }
    ! can_count_calls || counts_calls=1
    for side in "${sides[@]}"; do
        on "$side" start_side
    done
    echo "Medians of $ROUNDS turns of $DURATION s, and in brackets the quartiles.  For one commit: the"
    echo 'processor time in us of the leader and of each follower, and the context switches and system'
    echo 'calls of all three servers.'
    for clients in $CLIENTS; do
        compare_sides insert item "$clients"
        compare_sides TPC-B pgbench_history "$clients"
    done
}
