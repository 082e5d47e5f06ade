# lost.sh
#     A row that everybody has seen is lost by PostgreSQL's synchronous replication, but not by
#     raft_pg.  See run.
#
# Both go through the same: a session waits in COMMIT because the other two servers are cut off, and
# is canceled.  Others read the table.  Then the first server fails, too, and one of the others
# takes over.

start_quorum()
{
    local standby

    for node in p s1 s2; do
        port[$node]=$(free_port)
        port[http_$node]=$(free_port)
    done
    create_server p
    start_server p
    sql p 'CREATE DATABASE app' postgres
    for standby in s1 s2; do
        as_user pg_basebackup -D "$work/$standby" -c fast -R \
            -d "$(conninfo p) application_name=$standby"
        printf '%s\n' "port = ${port[$standby]}" "raft_pg.http_listen = '127.0.0.1:${port[http_$standby]}'" |
            as_user tee -a "$work/$standby/postgresql.conf" >/dev/null
        start_server $standby
    done
    sql p "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (s1, s2)'"
    sql p 'SELECT pg_reload_conf()' >/dev/null
}

have_quorum()
{
    [ "$(sql p "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'")" = 2 ]
}

# Prints the processes of a server, the postmaster first.
processes_of()
{
    postmaster "$1"
    grep -ls "^PPid:[[:space:]]*$(postmaster "$1")\$" /proc/[0-9]*/status | cut -d / -f 3
}

# Succeeds if a session was waiting in COMMIT, and cancels it.
cancel_commit()
{
    [ "$(sql "$1" "SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity
        WHERE state = 'active' AND query = 'COMMIT;'
            AND wait_event_type IN ('IPC', 'Extension')")" = 1 ]
}

seats()
{
    sql "$1" "SELECT string_agg(number, ', ' ORDER BY number) FROM seat"
}

# book_and_fail first other other: sets "seen", the seats that others have seen.  In the end only
# the other two run.
book_and_fail()
{
    local first=$1 node processes session
    shift

    show_sql "$first" "INSERT INTO seat VALUES ('12A', 'Ann')"
    processes=$(for node in "$@"; do processes_of "$node"; done | xargs)
    as_user psql "$(conninfo "$first")" -XAt -v VERBOSITY=verbose >"$work/session" 2>&1 <<END &
BEGIN;
INSERT INTO seat VALUES ('14C', 'Bob');
\! kill -STOP $processes
COMMIT;
END
    session=$!
    wait_for 'COMMIT that waits' cancel_commit "$first"
    wait $session || true
    note "${dim}$first=#${plain} BEGIN; INSERT INTO seat VALUES ('14C', 'Bob')"
    note "$1 and $2 are cut off"
    note "${dim}$first=#${plain} COMMIT  ${dim}canceled while it waits →${plain}"
    grep -E '^(WARNING|ERROR|COMMIT)' "$work/session" | sed 's/^/      /'
    seen=$(seats "$first")
    note "others see on $first: $seen"

    for node in "$@"; do
        kill_server "$node"
    done
    # shellcheck disable=SC2086
    kill -KILL $processes 2>/dev/null || true
    kill_server "$first"
    note "kill -9: $first is gone, $1 and $2 are back"
    for node in "$@"; do
        start_server "$node"
    done
}

step "PostgreSQL's own replication: p commits what s1 or s2 has, synchronous_standby_names = 'ANY 1 (s1, s2)'"
start_quorum
wait_for 'quorum' have_quorum
sql p 'CREATE TABLE seat (number text PRIMARY KEY, name text)'
book_and_fail p s1 s2
as_user pg_ctl -s -w -D "$work/s1" promote >/dev/null || fails 's1 cannot be promoted'
left=$(seats s1)
note "s1 is promoted, and has: $left"
[ "$seen" = '12A, 14C' ] && [ "$left" = 12A ] || fails 'this should have lost a row'
note "${red}✗${plain} 14C is lost, although others have seen it"

step 'raft_pg: the same'
show_sql "$leader" 'CREATE TABLE seat (number text PRIMARY KEY, name text)'
first=$leader
# shellcheck disable=SC2046
set -- $(printf '%s\n' a b c | grep -v "$first")
book_and_fail "$first" "$@"
wait_for 'new leader' have_leader "$@"
left=$(seats "$leader")
note "$leader leads, and has: $left"
[ "$seen" = 12A ] || fails 'others have seen what only one server had'
[[ $left == 12A* ]] || fails 'what others have seen is lost'
holds 'no session has seen 14C before a majority had it, and what was seen is there'
start_server "$first"
wait_for 'common leader' have_leader a b c
last_index=$(sql "$leader" 'SELECT raft_barrier()')
wait_for 'agreement' all_applied a b c
for node in a b c; do
    [ "$(seats $node)" = "$left" ] || fails "$node differs"
done
holds "$first is back, with nothing to rewind: all three have the same"
