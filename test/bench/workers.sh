# workers.sh
#     Measures the memory of the workers, and the cost of an idle group.  Sourced by propose.
#
# Processes are found by their titles, because PostgreSQL's views do not show the flusher and the
# launcher, which are not connected to a database.

# children_of node: prints the pids of a server's child processes.
children_of()
{
    local file

    grep -ls "^PPid:[[:space:]]*$(head -n 1 "$work/$1/postmaster.pid")\$" /proc/[0-9]*/status |
        while IFS=/ read -r _ _ file _; do echo "$file"; done
}

# Prints node, kind, database and pid of all processes that belong to a group, one per line.
processes()
{
    local node pid title

    for node in a b c; do
        for pid in $(children_of $node); do
            title=$(tr '\0' ' ' <"/proc/$pid/cmdline" 2>/dev/null) || continue
            if [[ $title =~ raft_pg\ (node|applier|flusher):\ ([a-z]+) ]]; then
                echo "$node ${BASH_REMATCH[1]} ${BASH_REMATCH[2]} $pid"
            elif [[ $title =~ :\ postgres\ ([a-z]+)\ .*Raft\ stream\ of ]]; then
                echo "$node stream ${BASH_REMATCH[1]} $pid"
            elif [[ $title =~ raft_pg\ launcher ]]; then
                echo "$node launcher - $pid"
            fi
        done
    done | sort
}

# private_memory pid: prints the process's private memory in kB.  Pages that it still shares with
# the postmaster or others after the fork count in proportion.  Shared memory does not count,
# because its size is fixed at server start.
private_memory()
{
    # some kernels always say that Pss_Anon is 0
    { awk '/^Pss_Anon:/ && $2 > 0 { print $2 }' "/proc/$1/smaps_rollup" 2>/dev/null;
        awk '/^RssAnon:/ { print $2 }' "/proc/$1/status"; } |
        head -n 1
}

workers() { processes | grep -vE ' (stream|launcher) '; }

show_memory()
{
    local node kind database pid

    printf '\nPrivate memory of the workers, %s:\n' "$1"
    workers | while read -r node kind database pid; do
        printf '    %-2s %-8s %-10s %7d kB\n' "$node" "$database" "$kind" "$(private_memory "$pid")"
    done
}

memory_total()
{
    local pid

    workers | while read -r _ _ _ pid; do private_memory "$pid"; done |
        awk '{ sum += $1 } END { print sum }'
}

watch_memory()
{
    local spelled=$1 seconds begin first last

    seconds=${spelled%%[a-z]*}
    case $spelled in
        *min) seconds=$((seconds * 60)) ;;
        *h) seconds=$((seconds * 3600)) ;;
    esac

    load raft+upsert 16 20
    load raft 16 10
    first=$(memory_total)
    show_memory 'after the first 30 s under load'
    begin=$SECONDS
    printf '\n%10s %12s %14s\n' 'second' 'writes/s' 'all workers kB'
    while [ $((SECONDS - begin)) -lt "$seconds" ]; do
        load raft+upsert 16 $((seconds < 60 ? seconds : 30))
        last=$(memory_total)
        printf '%10d %12s %14d\n' $((SECONDS - begin)) "$(figures | cut -d' ' -f1)" "$last"
    done
    show_memory 'at the end'
    printf '\nGrowth of all of them together: %d kB\n' $((last - first))
    [ $((last - first)) -lt 4096 ] || die 'the memory of the workers grows'
}

# Prints each process with its CPU time in ns, its number of voluntary context switches and its
# memory.
usage()
{
    local node kind database pid

    processes | while read -r node kind database pid; do
        echo "$node $kind $pid $(cut -d' ' -f1 "/proc/$pid/schedstat")" \
            "$(awk '/^voluntary_ctxt_switches:/ { print $2 }' \
            "/proc/$pid/status") $(private_memory "$pid")"
    done
}

messages_sent()
{
    sql "$1" plain 'SELECT sum(sent_messages) FROM pg_stat_raft_replication'
}

# Measures the cost of the group in database "plain" while nobody proposes.
watch_idle()
{
    local seconds=$1 leader messages node

    for node in a b c; do
        drop_database $node upsert
    done
    leader=$(raft_leader plain)
    sleep 3
    usage >"$work/usage.before"
    messages=$(messages_sent "$leader")
    sleep "$seconds"
    messages=$(($(messages_sent "$leader") - messages))
    usage >"$work/usage.after"
    awk -v leader="$leader" -v seconds="$seconds" -v messages="$messages" '
        NR == FNR { ns[$3] = $4; sleeps[$3] = $5; next }
        FNR == 1 { printf "\n%-4s %-9s %-9s %12s %12s %12s\n",
            "node", "role", "process", "% of a core", "wake-ups/s", "private kB" }
        $3 in ns {
            cpu = ($4 - ns[$3]) / 1e7 / seconds
            sum += cpu
            memory += $6
            printf "%-4s %-9s %-9s %12.3f %12.1f %12d\n", $1,
                $1 == leader ? "leader" : "follower", $2, cpu,
                ($5 - sleeps[$3]) / seconds, $6 }
        END {
            printf "\nIdle for %d s: all processes of raft_pg on the three servers use %.2f %% of a core and %d kB,\n",
                seconds, sum, memory
            printf "the leader sends %.1f messages a second to each peer\n",
                messages / seconds / 2 }' \
        "$work/usage.before" "$work/usage.after"
}
