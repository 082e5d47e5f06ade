# pglogical, with the group as the provider and a plain server as the subscriber.  Its nodes and
# replication sets are rows, and survive the failover.  A replication slot does not, so the
# subscriber subscribes again.

packages="postgresql-$major-pglogical"
libraries=pglogical
settings='wal_level = logical'
allow_plugin pglogical_output

table='CREATE TABLE item (id int PRIMARY KEY, note text)'

# The subscriber finds the leader by itself.
set_up()
{
    provider="host=$dir/a,$dir/b,$dir/c port=$port dbname=app user=postgres target_session_attrs=read-write"
    owner_sql "$table"
    admin_sql "$leader" "CREATE EXTENSION pglogical;
        SELECT pglogical.create_node('provider', '$provider');
        SELECT pglogical.replication_set_add_table('default', 'item')"

    create_server subscriber ''
    echo "shared_preload_libraries = 'pglogical'" >>"$dir/subscriber/postgresql.conf"
    start_server subscriber
    as_user createdb -h "$dir/subscriber" -p $port -U postgres app
    admin_sql subscriber "$table; CREATE EXTENSION pglogical;
        SELECT pglogical.create_node('subscriber', 'host=$dir/subscriber port=$port dbname=app user=postgres')"
}

subscriber_is_equal()
{
    local query='SELECT count(*), md5(string_agg(item::text, $$$$ ORDER BY id)) FROM item'

    [ "$(admin_sql subscriber "$query")" = "$(owner_sql "$query")" ]
}

# follow name first last: subscribes, copies the table, and receives these rows and some DDL.
follow()
{
    owner_sql "INSERT INTO item (id, note) VALUES (-$2, 'to be copied')"
    admin_sql subscriber "SELECT pglogical.create_subscription('$1', '$provider')"
    wait_for 'copy of the table' subscriber_is_equal
    admin_sql "$leader" "SELECT pglogical.replicate_ddl_command('ALTER TABLE public.item ADD $1 int')"
    owner_sql "INSERT INTO item (id, note, $1) SELECT n, md5(n::text), n FROM generate_series($2, $3) n;
        UPDATE item SET note = 'changed' WHERE id % 7 = 0; DELETE FROM item WHERE id % 11 = 0"
    wait_for changes subscriber_is_equal
}

before_failover()
{
    follow earlier 1 100
}

after_failover()
{
    admin_sql subscriber "SELECT pglogical.drop_subscription('earlier')"
    admin_sql subscriber 'TRUNCATE item'
    follow later 101 200
}
