# The examples of pgtestdb's README, and two more of its tests.  Each gets a copy of a template, which
# pgtestdb migrates once and marks with UPDATE pg_database.  Their source says that they are the superuser
# postgres at localhost:5433, so HAProxy listens there too.

. "$here/haproxy.bash"
packages=haproxy
version=v0.1.1
MODULE=github.com/peterldowns/pgtestdb
EXAMPLES='MyExample|AQuery|WithLibPqDriver|WithPgxStdlibDriver'

set_up()
{
    need_go
    ! (: </dev/tcp/localhost/5433) 2>/dev/null || die 'pgtestdb needs port 5433 of localhost, which is in use'
    go mod init example
    go get -t "$MODULE@$version"
    go test -c -vet=off -o tests "$MODULE"
    chmod a+rx tests
    admin psql -Xq -c "ALTER ROLE postgres PASSWORD 'password'"
    start_haproxy '0,/^ *bind /s/^ *bind .*/&,127.0.0.1:5433/'
}

# run_tests names: runs the tests that match, four at a time.
run_tests()
{
    as_user ./tests -test.v -test.parallel 4 -test.run "^Test($1)\$" | tee tests.out
    expect 'the result' PASS "$(tail -n 1 tests.out)"
    grep -q '^--- PASS: TestMyExample' tests.out
}

# A template that has lost its mark would be created again, with another id in its label.
templates()
{
    admin_sql "$leader" "SELECT datname, label FROM pg_database d JOIN pg_shseclabel ON objoid = d.oid
        WHERE provider = 'raft_pg_database' AND datistemplate AND datname ~ '^testdb_tpl_' ORDER BY 1"
}

before_failover()
{
    run_tests "$EXAMPLES|New|ForceTerminateConnectionsWorksCorrectly"
    templates | grep . >templates
}

after_failover()
{
    wait_for 'connection to the new leader' leads_to "$leader"
    expect 'templates on the new leader' "$(cat templates)" "$(templates)"
    run_tests "$EXAMPLES|New"
    expect 'templates after more tests' "$(cat templates)" "$(templates)"
}

tear_down()
{
    stop_haproxy
}
