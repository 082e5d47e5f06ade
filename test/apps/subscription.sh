# CREATE SUBSCRIPTION on a server without raft_pg, which is given all hosts.

. "$here/consumer.bash"
packages="postgresql-$major"

# The subscriber's table has no key, so that a repeated row would show.
create_consumer()
{
    create_server subscriber ''
    printf '%s\n' "shared_preload_libraries = ''" 'wal_retrieve_retry_interval = 500ms' \
        >>subscriber/postgresql.conf
    start_server subscriber
    admin_sql subscriber 'CREATE DATABASE app' postgres
    admin_sql subscriber 'CREATE TABLE event (id bigint, note text)'
    admin_sql subscriber "CREATE SUBSCRIPTION mirror
        CONNECTION 'host=$hosts port=$port dbname=app user=cdc password=$password' PUBLICATION everything"
}

stop_consumer()
{
    as_user pg_ctl -s -w -D subscriber -m immediate stop
}

start_consumer()
{
    start_server subscriber
}

received()
{
    admin_sql subscriber 'SELECT id FROM event'
}

has_no_slot()
{
    [ -z "$(admin_sql "$1" 'TABLE pg_replication_slots')" ]
}

after_restart()
{
    local node

    catch_up
    admin_sql subscriber 'DROP SUBSCRIPTION mirror'
    for node in "${nodes[@]}"; do
        wait_for "end of the slots on $node" has_no_slot "$node"
    done
}
