# adopt.sh
#     A filled database on a becomes a group of three while pgbench runs, and then a is lost.
#     See run.

bench()
{
    local servers="host=$work/run,$work/run,$work/run port=${port[a]},${port[b]},${port[c]}"

    as_user pgbench "$@" \
        "$servers user=postgres dbname=postgres target_session_attrs=read-write connect_timeout=10"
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

have_voters()
{
    [ "$(sql a "SELECT count(*) FROM raft.members WHERE kind = 'voter' AND change IS NULL")" = 3 ]
}

scale=${SCALE:-5}
step 'Only a has data: an ordinary database, with four clients of pgbench'
for node in b c; do
    sql $node "ALTER SYSTEM SET raft_pg.databases = 'postgres'"
    sql $node 'SELECT pg_reload_conf()' >/dev/null
done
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
size=$(sql a "SELECT pg_size_pretty(pg_database_size('postgres'))")
holds "$size, and $(count_acknowledged) transactions so far"

step 'Make it a group of one, while the clients continue'
show_sql a 'CREATE EXTENSION raft_pg'
show_sql a "SELECT node FROM raft_start('a')"
sql a 'SELECT raft_barrier()' >/dev/null
wait_for_more 200
holds 'each transaction now commits through the log'

step 'Let the empty servers b and c join'
begin=$(milliseconds)
for node in b c; do
    sql $node 'CREATE EXTENSION raft_pg'
    sql $node "SELECT raft_join('$node', '$(conninfo a)')" >/dev/null ||
        fails 'raft_join() failed'
    note "${dim}$node=#${plain} CREATE EXTENSION raft_pg;" \
        "SELECT raft_join('$node', 'host=… port=${port[a]} …')"
done
PATIENCE=300 wait_for 'three voters' have_voters
wait_for_more 200
show_states
[ ! -e "$work/failures" ] || fails "a client has failed: $(cat "$work/failures")"
holds "both have all data and vote after $(seconds_since "$begin"); no transaction has failed"

step 'Kill the original server with SIGKILL, in the middle'
leader=a
kill_leader
wait_for 'new leader' have_leader b c
wait_for_more 200
holds "the clients have found $leader, and continue: $(count_acknowledged) transactions"

step 'Count what b and c have, without a'
touch "$work/closed"
wait $client || true
rm "$work/closed"
sort "$work/acknowledged" >"$work/expected"
[ -z "$(uniq -d "$work/expected")" ] || fails 'a number was given out twice'
for node in b c; do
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
start_server a
wait_for 'common leader' have_leader a b c
holds 'a is back, as a follower'
