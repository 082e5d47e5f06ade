# The steps for a consumer of logical decoding, set up as in doc/tasks/logical-decoding.md.  Clients
# write to the table "event" all the time.  The consumer creates its slot once, and must get each row once.
#
# Its file defines create_consumer, which also begins the initial copy, and either "consume" or the three
# functions that rely on that.  If it knows only one node, it sets "only_node", which is then not killed.
# It may set the "rate" of transactions, and the most "rows" in one.

settings="wal_level = logical
raft_pg.replication_roles = 'cdc'"

cdc_sql()
{
    owner PGUSER=cdc psql -XAtq -c "$1"
}

# pgbench exits when it has lost its connections.
start_writers()
{
    write event.sql <<SQL
\set rows random(1, ${rows:-3})
INSERT INTO event (note) SELECT md5(n::text) FROM generate_series(1, :rows) n;
SQL
    touch writing
    while [ -e writing ]; do
        owner pgbench -n -f event.sql -c 4 -R "${rate:-100}" -T 2 || sleep 0.1
    done >writers.out 2>&1 &
    writers=$!
}

await_writes()
{
    wait_for writes holds "SELECT count(*) > $(owner_sql 'SELECT count(*) + 100 FROM event') FROM event"
}

# has_received id
has_received()
{
    received | grep -qx "$1"
}

# Waits until the consumer has got a row that is written now.
await_consumer()
{
    wait_for 'row at the consumer' has_received "$(owner_sql 'INSERT INTO event DEFAULT VALUES RETURNING id')"
}

# has_confirmed position
has_confirmed()
{
    [ "$(cdc_sql "SELECT confirmed_flush_lsn > '$1' FROM pg_replication_slots")" = t ]
}

# These three are for a program that runs as the function "consume".  It appends a line to the file "rows"
# for each transaction, with the position and the ids, and resumes at the position in the last one.
start_consumer()
{
    consume "$(tail -n 1 rows | cut -d' ' -f1)"
}

stop_consumer()
{
    stop_background
    rm background
}

# Prints the id of each row that the consumer has got.
received()
{
    cut -s -d' ' -f2- rows | xargs -r printf '%s\n'
}

set_up()
{
    owner_sql 'CREATE TABLE event (id bigserial PRIMARY KEY, note text)'
    admin_sql "$leader" "CREATE ROLE cdc LOGIN REPLICATION PASSWORD '$password' IN ROLE pg_read_all_data;
        CREATE PUBLICATION everything FOR ALL TABLES"
    catch_up
    start_writers
    await_writes
    create_consumer
    await_consumer
}

# In the second switchover, the new leader must deliver rows that it has applied as a follower.
before_failover()
{
    step switchover switch_over
    await_consumer
    stop_consumer
    await_writes
    step 'switchover with a backlog' switch_over
    start_consumer
    await_consumer
}

# A repaired node does not have the earlier changes, so the leader must live until these are confirmed.
after_repair()
{
    await_writes
    wait_for confirmation has_confirmed "$(cdc_sql 'SELECT pg_current_wal_lsn()')"
    [ "$leader" != "${only_node:-}" ] || switch_over
    await_consumer
}

after_failover()
{
    await_writes
    rm writing
    wait "$writers"
    await_consumer
    diff <(owner_sql 'SELECT id FROM event ORDER BY id') <(received | sort -n)
    printf '%d rows … ' "$(received | wc -l)" >&3
}

tear_down()
{
    rm -f writing
}
