# delays.sh
#     Gives all servers the network and the disks of a data center.  Sourced by propose.
#
# Servers reach each other through slow_link.c, and get slow_disk.c preloaded.  Clients are not
# delayed.

round_trip_us=1000
fsync_us=2000

# The directory of the sockets at which servers reach each other, and their environment.
peer_sockets=
server_environment=()

# compile_preload name option...: builds a library for LD_PRELOAD.
compile_preload()
{
    as_user cc -O2 -Wall -Wextra "${@:2}" -shared -fPIC -o "$work/$1.so" "$source/test/bench/$1.c"
}

inject_delays()
{
    local node socket link

    compile_preload slow_disk -DDELAY_US=$fsync_us
    as_user cc -O2 -Wall -Wextra -DDELAY_US=$((round_trip_us / 2)) -pthread -o "$work/slow_link" \
        "$source/test/bench/slow_link.c"
    server_environment=("LD_PRELOAD=$work/slow_disk.so")
    peer_sockets=$work/far
    as_user mkdir -m 700 "$peer_sockets"
    for node in a b c p; do
        socket=.s.PGSQL.${port[$node]}
        # it ends with this script and its servers, which keep its input open
        exec {link}> >(as_user "$work/slow_link" "$peer_sockets/$socket" "$work/run/$socket")
    done
    echo "A round trip between servers takes $round_trip_us us, and an fsync at least $fsync_us us."
}
