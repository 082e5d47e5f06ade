# A service that is never restarted, written with psycopg and its pool.  Each of its processes
# listens for jobs, and the one that has an advisory lock also runs the schedule.  They reconnect
# after an error, as they must with one server, and know nothing else about failovers.

packages='python3-psycopg-pool python3-psycopg'

# start_process name
start_process()
{
    owner /usr/bin/python3 service.py "$1" &
    wait_for "process $1" test -s "$dir/$1.pid"
}

set_up()
{
    owner_sql 'CREATE TABLE tick (id serial, process text); CREATE TABLE heard (job text, process text)'
    write service.py <<'END'
import os, sys, threading, time
import psycopg, psycopg_pool

name = sys.argv[1]
pool = psycopg_pool.ConnectionPool("", min_size=2)

def write(statement, *values):
    with pool.connection() as connection:
        connection.execute(statement, values)

def schedule(connection):
    connection.execute("SELECT pg_advisory_lock(7)")
    while True:
        connection.execute("SELECT")            # the lock lasts as long as the session
        write("INSERT INTO tick (process) VALUES (%s)", name)
        time.sleep(0.05)

def listen(connection):
    connection.execute("LISTEN jobs")
    for job in connection.notifies():
        write("INSERT INTO heard VALUES (%s, %s)", job.payload, name)

def forever(work):
    while True:
        try:
            with psycopg.connect("", autocommit=True) as connection:
                work(connection)
        except psycopg.Error as error:
            print(name, work.__name__, error, flush=True)
            time.sleep(0.1)

with open(name + ".pid", "w") as file:
    print(os.getpid(), file=file)
threading.Thread(target=forever, args=[listen]).start()
forever(schedule)
END
    start_process first
}

# Eight threads run transactions through a pool while the leader transfers the leadership.  The pool learns of a
# closed connection when it uses it, so a BEGIN may fail, but nothing after it.
switch_over_under_load()
{
    local load

    owner_sql 'CREATE TABLE sale (id serial, at timestamptz DEFAULT clock_timestamp())'
    write sales.py <<'END'
import os, time, concurrent.futures
import psycopg, psycopg_pool

pool = psycopg_pool.ConnectionPool("", min_size=4)

def sell(_):
    sold = 0
    while not os.path.exists("enough"):
        has_begun = False
        try:
            with pool.connection() as connection, connection.transaction():
                has_begun = True
                connection.execute("SELECT max(id) FROM sale")
                time.sleep(0.02)
                connection.execute("INSERT INTO sale DEFAULT VALUES")
            sold += 1
        except psycopg.OperationalError:
            if has_begun:
                raise
    return sold

print(sum(concurrent.futures.ThreadPoolExecutor(8).map(sell, range(8))))
END
    owner /usr/bin/python3 sales.py >sold &
    load=$!
    wait_for sales holds 'SELECT count(*) > 100 FROM sale'
    admin_sql "$leader" 'SELECT raft_transfer_leadership()'
    wait_for 'new leader' have_leader "${nodes[@]}"
    wait_for 'more sales' holds "SELECT count(*) > $(owner_sql 'SELECT count(*) + 100 FROM sale') FROM sale"
    touch enough
    wait $load
    expect sales "$(cat sold)" "$(owner_sql 'SELECT count(*) FROM sale')"
    show_pause sale
}

# is_heard job processes
is_heard()
{
    owner_sql "NOTIFY jobs, '$1'"
    holds "SELECT count(DISTINCT process) = $2 FROM heard WHERE job = '$1'"
}

# check_service job processes: all of them listen and write, and only one runs the schedule.
check_service()
{
    local last

    wait_for "answer of $2 processes" is_heard "$1" "$2"
    last=$(owner_sql 'SELECT coalesce(max(id), 0) FROM tick')
    wait_for schedule holds "SELECT count(*) >= 40 FROM tick WHERE id > $last"
    expect 'processes that run the schedule' 1 \
        "$(owner_sql "SELECT count(DISTINCT process) FROM tick WHERE id > $last + 20")"
}

# A leader that transfers the leadership keeps running, so it has to close the connections itself.
before_failover()
{
    local former=$leader

    check_service start 1
    switch_over_under_load
    start_process second
    check_service switchover 2
    expect 'advisory locks on the former leader' 0 \
        "$(admin_sql "$former" "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")"
}

after_failover()
{
    start_process third
    check_service failover 3
    tear_down
}

tear_down()
{
    local file

    for file in "$dir"/*.pid; do
        [ ! -e "$file" ] || { kill "$(cat "$file")" || true; rm "$file"; }
    done
}
