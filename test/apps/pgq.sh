# PgQ, which finds the events of a batch by comparing their transaction ids with two snapshots.  Its
# daemon pgqd takes those.  Only a superuser can create the extension.

packages="postgresql-$major-pgq3 pgqd"

set_up()
{
    admin_sql "$leader" "CREATE EXTENSION pgq; GRANT pgq_admin TO app"
    owner_sql <<'END'
SELECT pgq.create_queue('orders'), pgq.register_consumer('orders', 'shipping');
SELECT pgq.set_queue_config('orders', 'ticker_max_lag', '0.2 seconds');
CREATE TABLE shipped (n int);
CREATE TABLE attempt (n int PRIMARY KEY);

-- takes all batches that are ready
CREATE FUNCTION consume() RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    batch bigint;
BEGIN
    LOOP
        batch := pgq.next_batch('orders', 'shipping');
        EXIT WHEN batch IS NULL;
        INSERT INTO shipped SELECT ev_data::int FROM pgq.get_batch_events(batch);
        PERFORM pgq.finish_batch(batch);
    END LOOP;
    RETURN (SELECT count(*) FROM shipped);
END $$;
END
    write pgqd.ini <<END
[pgqd]
database_list = app
logfile = $dir/pgqd.log
pidfile = $dir/pgqd.pid
ticker_period = 0.2
END
    owner /usr/bin/pgqd -d pgqd.ini
}

# produce first last: one transaction for each event, after work that takes many transaction ids.
produce()
{
    owner_sql <<END
DO \$\$ BEGIN
    FOR i IN 1..10000 LOOP
        BEGIN INSERT INTO attempt VALUES (i % 10); EXCEPTION WHEN unique_violation THEN NULL; END;
    END LOOP;
END \$\$;
SELECT format('SELECT pgq.insert_event(''orders'', ''order'', %L)', n)
    FROM generate_series($1, $2) n \gexec
END
}

# delivered n: waits for the events up to n, each of which must come once.
delivered()
{
    wait_for "delivery of $1 events" holds "SELECT consume() >= $1"
    expect events "$1|$1" "$(owner_sql 'SELECT count(*), count(DISTINCT n) FROM shipped')"
}

before_failover()
{
    produce 1 100
    delivered 100
    produce 101 200
}

after_failover()
{
    produce 201 400
    delivered 400
}

tear_down()
{
    [ ! -e "$dir/pgqd.pid" ] || kill "$(cat "$dir/pgqd.pid")"
}
