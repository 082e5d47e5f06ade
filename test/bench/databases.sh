# databases.sh
#     Measures CREATE DATABASE, and compares a server that has only the database postgres with one
#     that has $DATABASES more: a failover, and the cost of being idle.  Sourced by propose.
#
# A failover lasts from the fault until every database has committed a row on the same server.  Each
# survivor has a session in each database, which tries that every 20 ms until it succeeds.

database_rounds=${ROUNDS:-5}
database_faults=${FAULTS:-kill stop fast}
databases=postgres

start_whole_servers()
{
    local node members= host=${peer_sockets:-$work/run}

    for node in a b c; do
        members+=", $node=${host//\//%2F}:${port[$node]}"
    done
    for node in a b c; do
        create_server $node
        printf '%s\n' "shared_preload_libraries = 'raft_pg'" "raft_pg.databases = '*'" \
            "raft_pg.node = $node" "raft_pg.members = '${members#, }'" \
            "raft_pg.max_groups = $((DATABASES + 1))" 'max_connections = 100' \
            'max_worker_processes = 8' | as_user tee -a "$work/$node/postgresql.conf" >/dev/null
        start_server $node
    done
}

has_successors()
{
    sql "$(raft_leader postgres)" "$1" \
        'SELECT count(*) = 2 FROM pg_stat_raft_replication WHERE can_take_over'
}

# Waits until both followers could take over each database.
await_databases()
{
    local database

    for database in $databases; do
        wait_for "successors in $database" has_successors "$database"
    done
}

# fail_databases fault: prints the milliseconds that a failover of all databases takes.
fail_databases()
{
    local leader node database begin probes=

    await_databases
    leader=$(raft_leader postgres)
    postmaster=$(head -n 1 "$work/$leader/postmaster.pid")
    children=$(children_of "$leader" | xargs)
    rm -f "$work"/probe.*
    for node in a b c; do
        [ $node != "$leader" ] || continue
        for database in $databases; do
            as_user psql -XAtq -h "$work/run" -p "${port[$node]}" -U postgres -d "$database" \
                -f "$work/row.sql" >"$work/probe.$node.$database" 2>/dev/null </dev/null &
            probes+=" $!"
        done
    done
    sleep "2.$((RANDOM % 900 + 100))"
    begin=$EPOCHREALTIME
    strike "$1"
    sleep 5                     # looking meanwhile would take time from the servers
    node=$(basename "$(grep -l . "$work"/probe.*.postgres)" | cut -d. -f2)
    for database in $databases; do
        wait_for "row in $database" awk '{ print "t" }' "$work/probe.$node.$database"
    done
    sort -n "$work/probe.$node".* | awk -v begin="$begin" 'END { print ($1 - begin) * 1000 }'
    for node in a b c; do
        [ $node = "$leader" ] || sql $node postgres "SELECT pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE application_name = 'psql' AND pid <> pg_backend_pid()" >/dev/null
    done
    # shellcheck disable=SC2086
    wait $probes || true
    fix "$1" "$leader"
}

# Prints the CPU time in ns, the proportional memory in kB and the processes of all three servers.
# The time includes threads and children that have ended, such as those of the health probes.
usage_of_servers()
{
    # A process's clock has the number that clock_getcpuclockid() computes on Linux.
    { head -qn 1 "$work"/[abc]/postmaster.pid; children_of a; children_of b; children_of c; } |
        perl -MTime::HiRes=clock_gettime -MPOSIX -nle '
            open(my $stat, "<", "/proc/$_/stat") && open(my $maps, "<", "/proc/$_/smaps_rollup") or next;
            my ($own, @fields) = (clock_gettime(-8 * $_ - 6), split " ", <$stat>);
            next if $own < 0;
            $seconds += $own + ($fields[15] + $fields[16]) / sysconf(_SC_CLK_TCK);
            $kb += (join("", <$maps>) =~ /^Pss: *(\d+)/m)[0];
            $n++;
            END { printf "%.0f %d %d\n", $seconds * 1e9, $kb, $n }'
}

# Prints what one server takes during ten seconds: % of a core, MB of memory, and processes.
idle_usage()
{
    { echo "$EPOCHREALTIME"; usage_of_servers; sleep 10; echo "$EPOCHREALTIME"; usage_of_servers; } |
        xargs | awk '{ print ($6 - $2) / ($5 - $1) / 3e7, $7 / 3072, $8 / 3 }'
}

# measure_server name: writes the figures for the present databases into files with this suffix.
measure_server()
{
    local round fault

    for round in $(seq "$database_rounds"); do
        for fault in $database_faults; do
            fail_databases "$fault" >>"$work/$fault.$1"
        done
    done
    await_databases
    sleep 3
    idle_usage >"$work/idle.$1"
}

# database_row label file column
database_row()
{
    awk -v label="$1" -v one="$(median "$work/$2.one" "$3")" -v all="$(median "$work/$2.all" "$3")" \
        'BEGIN { printf "%-48s %9.1f %9.1f %7.2f x\n", label, one, all, all / one }'
}

measure_databases()
{
    local n leader begin fault once='INSERT INTO probe VALUES (1) RETURNING 1 AS done \gset
\if :{?done}
SELECT extract(epoch FROM clock_timestamp()) \g \q
\endif
SELECT pg_sleep(0.02) \gset'

    yes "$once" | head -n 20000 | as_user tee "$work/row.sql" >/dev/null
    start_whole_servers
    await_databases
    sql "$(raft_leader postgres)" postgres 'CREATE TABLE probe (id int)'
    measure_server one

    leader=$(raft_leader postgres)
    for n in $(seq "$DATABASES"); do
        begin=${EPOCHREALTIME/./}
        sql "$leader" postgres "CREATE DATABASE db$n"
        echo $(((${EPOCHREALTIME/./} - begin) / 1000)) >>"$work/create"
        sql "$leader" "db$n" 'CREATE TABLE probe (id int)'
        databases+=" db$n"
        await_databases
    done
    measure_server all

    printf '\nCREATE DATABASE: %.0f ms, the median of %s\n' "$(median "$work/create" 1)" \
        "$(xargs <"$work/create")"
    printf '\n%-48s %9s %9s\n' "medians of $database_rounds" postgres "$DATABASES more"
    for fault in $database_faults; do
        database_row "failover, ms: leader $(describe_fault "$fault")" "$fault" 1
    done
    database_row 'an idle server: % of a core' idle 1
    database_row 'an idle server: memory, MB' idle 2
    database_row 'an idle server: processes' idle 3
}

# start_idle_servers directory programs: three servers with $DATABASES empty databases.
start_idle_servers()
{
    local work=$1 bin=$2 databases=postgres n

    as_user mkdir -p -m 700 "$work/run"
    start_whole_servers
    await_databases
    for n in $(seq "$DATABASES"); do
        sql "$(raft_leader postgres)" postgres "CREATE DATABASE db$n"
        databases=db$n await_databases
    done
    for n in a b c; do
        sql $n postgres CHECKPOINT
    done
    sql a postgres "SELECT pg_database_size('db1') / 1048576.0" >"$work/size"
}

# Measures idle servers of this build and of the one in $BESIDE, during the same seconds.
compare_idle_databases()
{
    local round other=$work/other

    start_idle_servers "$work" "$bin"
    start_idle_servers "$other" "$BESIDE"
    mv "$work/size" "$work/size.all"
    mv "$other/size" "$work/size.one"
    for round in $(seq "$database_rounds"); do
        work=$other idle_usage >>"$other/idle" &
        idle_usage >>"$work/idle.all"
        wait $!
    done
    mv "$other/idle" "$work/idle.one"

    printf '\n%-48s %9s %9s\n' "$DATABASES databases, medians of $database_rounds" other this
    database_row 'an idle server: % of a core' idle 1
    database_row 'an idle server: memory, MB' idle 2
    database_row 'an empty database: disk, MB' size 1
}
