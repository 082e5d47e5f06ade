# The test suite of pglogrepl, on which Go's consumers of logical decoding are built: the commands of the
# replication protocol, logical and physical streams, and base backups.

. "$here/go_suite.bash"
module=github.com/jackc/pglogrepl
version=v0.0.0-20251213150135-2e8d0df862c1
at_least=50
settings="wal_level = logical
raft_pg.replication_roles = 'cdc'
raft_pg.relay_roles = 'cdc'"

configure_server()
{
    echo 'host replication cdc 127.0.0.0/8 scram-sha-256' >>"$1/pg_hba.conf"
    [ "$major" -lt 17 ] || echo 'summarize_wal = on' >>"$1/postgresql.conf"
}

# A base backup warns of the socket in our data directories, and the tests fail at any warning.  So only the
# log gets warnings, and after_restart looks for others there.
prepare_database()
{
    admin_sql "$1" "CREATE ROLE cdc LOGIN REPLICATION PASSWORD '$password'; GRANT ALL ON SCHEMA public TO cdc;
        ALTER ROLE cdc SET client_min_messages = error"
}

environment()
{
    echo "PGLOGREPL_TEST_CONN_STRING=host=$2 port=$port dbname=app user=cdc password=$password replication=database"
}

after_restart()
{
    expect warnings '' "$(grep -hF '[walsender] WARNING' ./?.log | grep -v 'skipping special file')"
}
