# outage.sh
#     Runs the programs in outage/, which start servers of their own.  Sourced by propose.

# run_outage program: passes it those options that the user has set.
run_outage()
{
    local options

    install_packages python3-psutil python3-psycopg2
    mapfile -t options < <(env | grep -E '^(OUTAGE|FAULTS|BUSY|GB|DIR|ROWS|DURATION|ROUNDS|PORT)=.')
    as_user env -C "$work" "${options[@]}" /usr/bin/python3 "$source/test/bench/outage/$1"
}

measure_outage()
{
    [ "$OUTAGE" = raft_pg ] || install_packages patroni python3-etcd etcd-server
    run_outage beside_patroni.py
}

measure_busy()
{
    if [ -n "${DIR:-}" ]; then
        [ -d "$DIR" ] || install -d ${server_user:+-o "$server_user"} "$DIR"
        DIR=$(realpath "$DIR")
    fi
    compile_preload slow_reads
    run_outage busy.py
}
