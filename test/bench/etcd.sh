# etcd.sh
#     Runs three members of etcd on this machine, and measures reads and writes.  Sourced by propose.
#
# h2load sends the same gRPC request again and again, and waits for each answer, as pgbench does.
# The request is KV/Range for one key, whose value has 100 bytes: what an etcd client sends for a
# "get"; or KV/Put for it.  So the figures contain no gateway and no client library.  All clients
# share one connection, as they do with etcd's own library; with a connection for each, etcd answered
# up to 40 % less.

etcd_members='e1 e2 e3'
declare -A etcd_client=() etcd_peer=() etcd_job=()

# Prints what is missing.  These packages are not installed by themselves: etcd-server starts a
# service.
missing_for_etcd()
{
    command -v etcd >/dev/null || echo etcd-server
    command -v etcdctl >/dev/null || echo etcd-client
    command -v h2load >/dev/null || echo nghttp2-client
}

choose_ports()
{
    local member ports

    ports=$(perl -MIO::Socket::INET -e '
        my @sockets = map {
            IO::Socket::INET->new(Listen => 1, LocalAddr => "127.0.0.1") or die $!
        } 1 .. 6;
        print join(" ", map { $_->sockport } @sockets)')
    # shellcheck disable=SC2086
    set -- $ports
    for member in $etcd_members; do
        etcd_client[$member]=127.0.0.1:$1
        etcd_peer[$member]=http://127.0.0.1:$2
        shift 2
    done
}

ask_etcd()
{
    as_user env ETCDCTL_API=3 etcdctl --endpoints "$(IFS=,; echo "${etcd_client[*]}")" "$@"
}

has_stored_key()
{
    ask_etcd put key "$(printf '%0100d' 42)" >/dev/null && echo t
}

start_etcd()
{
    local member cluster=

    choose_ports
    for member in $etcd_members; do
        cluster=$cluster,$member=${etcd_peer[$member]}
    done
    for member in $etcd_members; do
        # shellcheck disable=SC2016
        as_user sh -c 'echo $$ >"$0.pid"; exec etcd "$@" >"$0.log" 2>&1' "$work/$member" \
            --name "$member" --data-dir "$work/$member" --initial-cluster "${cluster#,}" \
            --listen-peer-urls "${etcd_peer[$member]}" \
            --initial-advertise-peer-urls "${etcd_peer[$member]}" \
            --listen-client-urls "http://${etcd_client[$member]}" \
            --advertise-client-urls "http://${etcd_client[$member]}" \
            </dev/null 2>/dev/null &
        etcd_job[$member]=$!
    done
    wait_for 'leader of etcd' has_stored_key

    # A message of gRPC has a prefix of five bytes.  Field 1 is the key, field 7 "serializable".
    printf '\0\0\0\0\005\012\003key' | as_user tee "$work/etcd.linearizable" >/dev/null
    printf '\0\0\0\0\007\012\003key\070\001' | as_user tee "$work/etcd.serializable" >/dev/null
    printf '\0\0\0\0\153\012\003key\022\144%0100d' 42 | as_user tee "$work/etcd.put" >/dev/null
}

stop_etcd()
{
    local member pid

    for member in $etcd_members; do
        pid=$(cat "$work/$member.pid" 2>/dev/null) || continue
        kill -KILL "$pid" 2>/dev/null || true
        wait "${etcd_job[$member]}" 2>/dev/null || true
    done
}

# etcd_endpoint true|false: a member that leads, or one that does not.
etcd_endpoint()
{
    ask_etcd endpoint status | awk -F', ' -v leads="$1" '$5 == leads { print $1; exit }'
}

# etcd_load endpoint linearizable|serializable|put clients seconds: prints the figures.
etcd_load()
{
    local call=Range answer_bytes=100

    [ "$2" != put ] || call=Put answer_bytes=10
    as_user rm -f "$work/h2load.log"
    as_user h2load -c 1 -m "$3" -D "$4" -d "$work/etcd.$2" --log-file="$work/h2load.log" \
        -H 'content-type: application/grpc' -H 'te: trailers' "http://$1/etcdserverpb.KV/$call" \
        >"$work/h2load.out" 2>&1

    # gRPC reports errors with status 200, but without data
    awk -v least=$answer_bytes '
        /^requests:/ { n = $8 } /^traffic:/ { gsub(/.*\(|\).*/, ""); bytes = $0 + 0 }
        END { exit !(n > 0 && bytes >= least * n) }' \
        "$work/h2load.out" || { cat "$work/h2load.out" >&2; die 'etcd does not answer'; }
    cut -f3 "$work/h2load.log" |
        summary "$(sed -n 's/^finished in .*, \([0-9.]*\) req.*/\1/p' "$work/h2load.out")"
}
