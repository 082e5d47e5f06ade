# pg_cron: jobs run on the leader only.  Only a superuser can create the extension.

packages="postgresql-$major-cron"
libraries=pg_cron
settings="cron.database_name = 'app'
cron.host = ''"

set_up()
{
    admin_sql "$leader" 'CREATE EXTENSION pg_cron; GRANT USAGE ON SCHEMA cron TO app'
    owner_sql 'CREATE TABLE tick (job text, node text DEFAULT current_setting($$cluster_name$$))'
}

# schedule job
schedule()
{
    owner_sql "SELECT cron.schedule('$1', '* * * * *', \$\$INSERT INTO tick VALUES ('$1')\$\$)"
}

# await_jobs job...: waits until these have run on the leader, and no others.
await_jobs()
{
    wait_for "run of $* on $leader" holds "
        SELECT string_agg(DISTINCT job, ' ') = '$*'
               AND NOT EXISTS (SELECT FROM cron.job_run_details WHERE end_time IS NULL AND status <> 'failed')
        FROM tick WHERE node = '$leader'"
}

before_failover()
{
    schedule first
    schedule second
    await_jobs first second
    owner_sql "SELECT cron.unschedule('second')"
    expect 'servers that have started jobs' "$leader.log" "$(grep -l 'cron job' ?.log)"
}

after_failover()
{
    schedule third
    await_jobs first third
    expect 'servers that have started jobs' 2 "$(grep -l 'cron job' ?.log | wc -l)"
    expect 'runs on the former leader' 'first second' \
        "$(owner_sql "SELECT string_agg(DISTINCT job, ' ') FROM tick WHERE node = '$dead'")"

    # the nodes can only be compared while nothing changes
    owner_sql 'SELECT cron.unschedule(jobid) FROM cron.job'
}
