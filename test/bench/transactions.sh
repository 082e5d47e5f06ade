# transactions.sh
#     Measures replicated transactions, beside PostgreSQL's own quorum replication
#     and a server without any.  Sourced by propose.
#
#     insert     one row of about 100 bytes, in autocommit mode
#     TPC-B      pgbench's built-in script, on its four tables
#
# All servers have the same tables, with a key for pgbench_history, and the same rows: 64 branches,
# so that clients rarely wait for each other, but 100,000 accounts in all.

branches=64
accounts=100000

write_transactions()
{
    as_user tee "$work/insert.sql" >/dev/null <<'END'
\set number random(1, 1000000000)
INSERT INTO item (what) VALUES (lpad(:number::text, 80, '0'));
END
    { printf '\\set scale %d\n' $branches; as_user pgbench --show-script=tpcb-like 2>&1 |
        sed "s/100000 \* :scale/$accounts/"; } |
        as_user tee "$work/TPC-B.sql" >/dev/null
    [ -n "${PREPARED:-}" ] || return 0
    as_user sed -i 's/^INSERT.*/BEGIN;\n&\nEND;/' "$work/insert.sql"
    as_user sed -i "s/^END;/\\\\set gid random(1, 1000000000000000)\\
PREPARE TRANSACTION ':gid';\\
COMMIT PREPARED ':gid';/" "$work/insert.sql" "$work/TPC-B.sql"
}

# transactions_target variant: as target.
transactions_target()
{
    local script=${1%,*}

    case $1 in
        *quorum) echo "p postgres $script" ;;
        *raft_pg) echo "$(raft_leader plain) plain $script" ;;
        *alone) echo "alone postgres $script" ;;
    esac
}

create_tables()
{
    as_user pgbench -i -I dtp -h "$work/run" -p "${port[$1]}" -U postgres "$2" \
        >"$work/pgbench.out" 2>&1 ||
        { cat "$work/pgbench.out" >&2; die 'pgbench -i failed'; }
    sql "$1" "$2" 'ALTER TABLE pgbench_history ADD id uuid PRIMARY KEY DEFAULT gen_random_uuid()'
    sql "$1" "$2" 'CREATE TABLE item (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), what text)'
}

# In steps that are small enough for an entry of the log.
fill_tables()
{
    sql "$1" "$2" "INSERT INTO pgbench_branches SELECT i, 0 FROM generate_series(1, $branches) i"
    sql "$1" "$2" "INSERT INTO pgbench_tellers SELECT i, (i - 1) / 10 + 1, 0
        FROM generate_series(1, 10 * $branches) i"
    sql "$1" "$2" "DO 'BEGIN
        FOR start IN 1 .. $accounts BY 1000 LOOP
            INSERT INTO pgbench_accounts SELECT i, i % $branches + 1, 0, ''''
                FROM generate_series(start, start + 999) i;
            COMMIT;
        END LOOP;
    END'"
    sql "$1" "$2" 'VACUUM ANALYZE'
}

measure_transactions()
{
    local node leader

    [ -z "${CHART:-}" ] || [ -z "${DELAYS:-}" ] || die 'the delays would not apply to etcd'
    for node in a b c; do
        drop_database $node upsert
    done
    leader=$(raft_leader plain)
    create_tables "$leader" plain
    fill_tables "$leader" plain

    start_quorum
    create_server alone
    start_server alone
    for node in p alone; do
        create_tables $node postgres
        fill_tables $node postgres
    done

    write_transactions
    if [ -n "${CHART:-}" ]; then
        install_packages etcd-server etcd-client nghttp2-client gnuplot-nox
        start_etcd
        compare 'insert, quorum' 'insert, raft_pg' 'put, etcd'
        draw_chart "$CHART" 'insert, raft_pg' 'insert, quorum' 'put, etcd'
        return
    fi
    compare 'insert, quorum' 'insert, raft_pg' 'insert, alone'
    compare 'TPC-B, quorum' 'TPC-B, raft_pg' 'TPC-B, alone'
}
