# adopt.sh
#     A filled database on a becomes a group of three while pgbench runs, and then a is lost.
#     See run.

bench()
{
    local servers="host=$work/run,$work/run,$work/run port=${port[a]},${port[b]},${port[c]}"

    as_user pgbench "$@" \
        "$servers user=bank dbname=app target_session_attrs=read-write connect_timeout=10"
}

# Runs pgbench's transaction, a second at a time, on whichever server can be written.  Each gets a
# number, which is noted once its COMMIT has returned.  Runs that end with an error are noted, too.
bank()
{
    while [ ! -e "$work/closed" ]; do
        bench -n -c 4 -R 200 -T 1 -s "$scale" -f "$work/run/transfer.sql" >"$work/pgbench" 2>&1 ||
            { cat "$work/pgbench" >>"$work/failures"; sleep 0.05; }
    done
}

scale=${SCALE:-5}
copy_patience=$((300 + 5 * scale))
step 'Only a has data: an ordinary database, with four clients of pgbench'
start_server a
sql a 'CREATE ROLE bank LOGIN' postgres
sql a 'CREATE DATABASE app OWNER bank' postgres
bench -i -q -s $scale >"$work/pgbench" 2>&1 || fails "pgbench -i failed: $(cat "$work/pgbench")"
sql a 'ALTER TABLE pgbench_history ADD number bigserial'
as_user touch "$work/acknowledged"
as_user tee "$work/run/transfer.sql" >/dev/null <<END
\\set aid random(1, 100000 * :scale)
\\set bid random(1, :scale)
\\set tid random(1, 10 * :scale)
\\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = :bid;
INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, :bid, :aid, :delta, now())
    RETURNING number \\gset
COMMIT;
\\shell echo :number >> $work/acknowledged
END
bank &
client=$!
wait_for_more 200
size=$(sql a "SELECT pg_size_pretty(pg_database_size('app'))")
holds "$size, and $(count_acknowledged) transactions so far"

step 'Give all three the same settings, each with its own name; restart a, and adopt its data'
set_up_members b c
begin=$(milliseconds)
as_user pg_ctl -s -w -D "$work/a" stop
start_server a
show_sql a 'CREATE EXTENSION IF NOT EXISTS raft_pg' postgres
show_sql a 'SELECT node FROM raft_start()' postgres
wait_for_more 1
rm -f "$work/failures"
holds "the clients write again $(seconds_since "$begin") after the shutdown began"

step 'The empty servers b and c join by themselves, while the clients continue'
begin=$(milliseconds)
PATIENCE=$copy_patience wait_for 'three voters' have_voters
joined=$(seconds_since "$begin")
wait_for_more 200
show_states
[ ! -e "$work/failures" ] || fails "a client has failed: $(cat "$work/failures")"
holds "both have all data and vote after $joined; no transaction has failed"

step 'Kill the original server with SIGKILL, in the middle'
leader=a
begin=$(milliseconds)
kill_leader
wait_for 'new leader' have_leader b c
wait_for_more 1
holds "the clients have found $leader, and write again after $(seconds_since "$begin")"
wait_for_more 200

if [ -n "${REPLACE:-}" ]; then
    step 'Its disk is lost, too: an empty server with the same settings takes its place'
    wait_dead a
    rm -rf "$work/a" "$work/failures"
    create_server a || fails 'initdb failed'
    set_up_member a "$work/a"
    begin=$(milliseconds)
    start_server a
    PATIENCE=$copy_patience wait_for 'three voters' have_voters
    [ ! -e "$work/failures" ] || fails "a client has failed: $(cat "$work/failures")"
    holds "a has all data and votes after $(seconds_since "$begin"); no transaction has failed"
fi

step "Count what b and c have$([ -n "${REPLACE:-}" ] && echo ', and the new a' || echo ', without a')"
touch "$work/closed"
wait $client || true
rm "$work/closed"
sort "$work/acknowledged" >"$work/expected"
[ -z "$(uniq -d "$work/expected")" ] || fails 'a number was given out twice'
for node in b c ${REPLACE:+a}; do
    sql $node 'SELECT raft_barrier()' >/dev/null
    sql $node 'SELECT number FROM pgbench_history' | sort >"$work/found"
    [ -z "$(comm -23 "$work/expected" "$work/found")" ] || fails "transactions are missing on $node"
    IFS='|' read -r accounts balanced < <(sql $node 'SELECT count(*),
        sum(abalance) = ALL (SELECT sum(delta) FROM pgbench_history UNION ALL
            SELECT sum(tbalance) FROM pgbench_tellers UNION ALL
            SELECT sum(bbalance) FROM pgbench_branches) FROM pgbench_accounts')
    [ "$accounts $balanced" = "${scale}00000 t" ] || fails "the books of $node do not balance"
    note "$node: $accounts accounts, $(wc -l <"$work/found") transactions, and the books balance"
done
holds "each of the $(count_acknowledged) that were acknowledged is there"
[ -n "${REPLACE:-}" ] || start_server a
wait_for 'common leader' have_leader a b c
holds 'a is back, as a follower'
