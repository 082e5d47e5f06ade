# commit.sh
#     An ordinary client inserts rows into an ordinary table, while the leader is lost to kill -9.
#     See run.

# Inserts numbered payments, one after the other, on whichever node can be written, and notes each
# that was acknowledged.
pay()
{
    local number=0

    while [ ! -e "$work/closed" ]; do
        # a server that dies leaves open what became of the last payment: it is not retried
        number=$(($(tail -n 1 "$work/acknowledged" || echo 0) + 2))
        write_payments "$number" | as_user psql "$any_server" -XAtq -v ON_ERROR_STOP=1 \
            >>"$work/acknowledged" 2>/dev/null || true
        sleep 0.02
    done
}

write_payments()
{
    local number=$1

    while [ ! -e "$work/closed" ]; do
        echo "INSERT INTO bank.payment (number) VALUES ($number) RETURNING number;"
        number=$((number + 1))
    done
}

step 'An ordinary COMMIT: it returns once a majority has the transaction on disk'
show_sql $leader "CREATE SCHEMA bank"
transaction=('BEGIN;'
    'CREATE TABLE bank.payment (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), number int);'
    'INSERT INTO bank.payment (number) VALUES (1);'
    'COMMIT;')
sql $leader "${transaction[*]}" || fails 'COMMIT failed'
for statement in "${transaction[@]}"; do
    note "${dim}$leader=#${plain} $statement"
done
for node in a b c; do
    sql $node 'SELECT raft_barrier()' >/dev/null
    [ "$(sql $node 'SELECT number FROM bank.payment')" = 1 ] || fails "$node does not have the payment"
done
holds 'a, b and c have the table and the row'

step 'A client that knows nothing of Raft inserts payments'
any_server="host=$work/run,$work/run,$work/run port=${port[a]},${port[b]},${port[c]}"
any_server+=" user=postgres dbname=app target_session_attrs=read-write connect_timeout=10"
note "${dim}\$${plain} psql 'host=…,…,… port=${port[a]},${port[b]},${port[c]} target_session_attrs=read-write connect_timeout=10'"
note "${dim}=#${plain} INSERT INTO bank.payment (number) VALUES (…) RETURNING number"
echo 1 >"$work/acknowledged"
pay &
client=$!
wait_for_more 500
holds "it has found $leader, and $(count_acknowledged) payments are acknowledged"

step 'Kill that server with SIGKILL, in the middle'
kill_leader
# shellcheck disable=SC2086
wait_for 'new leader' have_leader $survivors
wait_for_more 500
holds "the client has found $leader, and continues: $(count_acknowledged) payments"

step "Start $dead again, and count"
start_server "$dead"
wait_for 'common leader' have_leader a b c
touch "$work/closed"
wait $client || true
rm "$work/closed"
last_index=$(sql "$leader" 'SELECT raft_barrier()')
wait_for 'agreement' all_applied a b c
sort "$work/acknowledged" >"$work/expected"
for node in a b c; do
    sql $node 'SELECT number FROM bank.payment' | sort >"$work/found.$node"
    [ -z "$(uniq -d "$work/found.$node")" ] || fails "$node has a payment twice"
    [ -z "$(comm -23 "$work/expected" "$work/found.$node")" ] ||
        fails "payments are missing on $node"
    cmp -s "$work/found.a" "$work/found.$node" || fails "a and $node differ"
    note "$node: $(wc -l <"$work/found.$node") payments"
done
holds "each of the $(count_acknowledged) that were acknowledged is on every server, exactly once"
