# pg_partman, which creates, fills and drops partitions from functions and procedures.  Only a
# superuser can create the extension; the privileges are those that its manual lists.

packages="postgresql-$major-partman"

set_up()
{
    admin_sql "$leader" "CREATE SCHEMA partman; CREATE EXTENSION pg_partman SCHEMA partman;
        GRANT ALL ON SCHEMA partman TO app;
        GRANT ALL ON ALL TABLES IN SCHEMA partman TO app;
        GRANT EXECUTE ON ALL ROUTINES IN SCHEMA partman TO app"
    owner_sql <<'END'
CREATE TABLE event (id bigint NOT NULL, what text) PARTITION BY RANGE (id);
CREATE INDEX ON event (id);
SELECT partman.create_parent('public.event', 'id', 'native', '100');
UPDATE partman.part_config SET retention = '1000', retention_keep_table = false;
END
}

# add first last: most rows land in the default partition, and are moved from there.
add()
{
    owner_sql <<END
INSERT INTO event SELECT n, 'event ' || n FROM generate_series($1, $2) n;
CALL partman.partition_data_proc('public.event', p_wait => 0);
CALL partman.run_maintenance_proc();
END
}

events()
{
    owner_sql 'SELECT min(id), max(id), count(*), (SELECT count(*) FROM event_default) FROM event'
}

before_failover()
{
    add 1 950
}

after_failover()
{
    expect events '1|950|950|0' "$(events)"
    add 951 1950
    expect 'events that are retained' '900|1950|1051|0' "$(events)"
}
