# The steps for the test suite of a Go module.  After the failover, it runs through a follower, and meanwhile on a
# plain server.  Each test must have the plain server's result, except those in the file "differences".
#
# Its file sets "module", "version", and "at_least", the number of tests that must pass.  It defines
#     configure_server node       changes the files in that data directory
#     prepare_database node       creates what the suite needs, as a superuser
#     environment node address    prints the variables that lead the suite there, one in each line;
#                                 the first one is a connection string

packages=openssl

# Builds a program for each package whose tests take a server from the environment.  They run in a copy
# of the sources, for their files.  With -trimpath, Go's cache also serves a copy in another directory.
build_suite()
{
    local package

    need_go
    go mod init example
    go mod download "$module@$version"
    cp -r --no-preserve=mode "$(go list -m -f '{{.Dir}}' "$module@$version")" suite
    for package in $(grep -rl --include='*_test.go' 'Getenv("PG[A-Z]*_TEST_' suite | xargs dirname | sort -u); do
        go -C "$package" test -c -vet=off -trimpath -o tests
    done
    [ -z "$server_user" ] || chown -R "$server_user" suite
}

variables_for()
{
    environment "$1" "$(admin_sql "$1" 'SHOW listen_addresses')"
}

# run_suite node name: writes the result of each test, and of each package's program, to name.results.
run_suite()
{
    local variables program package

    mapfile -t variables < <(variables_for "$1")
    for program in $(find suite -type f -name tests | sort); do
        package=$(dirname "${program#suite/}")
        (cd "suite/$package" && as_user TMPDIR="$dir" "${variables[@]}" ./tests -test.v -test.parallel 1 -test.timeout 10m) \
            >"$2.package" 2>&1 || true
        cat "$2.package" >>"$2.out"
        sed -nE "s#^ *--- (PASS|FAIL|SKIP): (\S+) .*#$package:\2 \1#p" "$2.package"
        grep -qxE 'PASS|FAIL' "$2.package" || echo "$package:unfinished FAIL"
    done | sed -E "s#$dir/[A-Za-z]+[0-9]+/#TEMPORARY/#" | sort >"$2.results"
}

# Prints "test plain relayed" for each test whose results differ.
differences()
{
    join -a 1 -a 2 -e none -o 0,1.2,2.2 <(sort -k1,1 plain.results) <(sort -k1,1 relayed.results) | awk '$2 != $3' | sort
}

set_up()
{
    local node

    build_suite
    create_server plain "$network.8"
    echo "shared_preload_libraries = ''" >>plain/postgresql.conf
    start_server plain
    for node in plain "${nodes[@]}"; do
        configure_server "$node"
        as_user pg_ctl -s -D "$node" reload
    done
    admin_sql plain "CREATE ROLE app LOGIN PASSWORD '$password'" postgres
    admin_sql plain 'CREATE DATABASE app OWNER app' postgres
    prepare_database plain
    prepare_database "$leader"
    catch_up
}

# Sets "follower" to a running one, and checks that it relays the suite's sessions.
choose_follower()
{
    local first

    follower=$(all_but "$leader" | grep -vx "${dead:-}" | sed -n 1p)
    first=$(variables_for "$follower" | sed -n '1s/^[^=]*=//p')
    expect "the server behind $follower" "$leader" "$(as_user psql -XAt "$first" -c 'SHOW cluster_name')"
}

before_failover()
{
    choose_follower
}

after_failover()
{
    local plain

    choose_follower
    run_suite plain plain &
    plain=$!
    run_suite "$follower" relayed
    wait "$plain"
    as_user pg_ctl -s -w -D plain stop
    expect 'tests that fail on a plain server' '' "$(grep 'FAIL$' plain.results)"
    [ "$(grep -c 'PASS$' plain.results)" -ge "$at_least" ] || die 'too many tests were skipped'
    diff <(awk -v app="$app" '$1 == app { print $2, $3, $4 }' "$here/differences" | sort) <(differences) ||
        die "the differences from the plain server are not the stored ones: see $dir/relayed.out"
    printf '%d passed, %d differ as stored … ' "$(grep -c 'PASS$' relayed.results)" "$(differences | wc -l)" >&3
}
