# tables.sh
#     Measures many small tables: their creation, until all three servers have them, beside
#     PostgreSQL's own quorum replication; and the repair of a follower, beside pg_dump | psql.
#     Sourced by propose, after bulk.sh and snapshot.sh.

# for_tables count statement: prints the statement for each table, whose number replaces "&".
for_tables()
{
    seq "$1" | sed "s/.*/$2;/"
}

# time_creation variant count: each in a transaction of its own.  Prints the milliseconds.
time_creation()
{
    choose_servers "$1"
    bulk_run "$1" "SET client_min_messages = warning; CREATE SCHEMA IF NOT EXISTS many;
        $(for_tables "$2" 'DROP TABLE IF EXISTS many.t&')" >/dev/null
    tidy_up "$1"
    bulk_run "$1" "$(for_tables "$2" \
        'CREATE TABLE many.t& (id serial PRIMARY KEY, number int, what text)')" | cut -d' ' -f1
}

# Copies these tables from the leader to an empty database of another server.  Prints the
# milliseconds.
dump_tables()
{
    local begin

    sql alone postgres 'DROP DATABASE IF EXISTS copy'
    sql alone postgres 'CREATE DATABASE copy'
    sql alone postgres CHECKPOINT
    begin=$(milliseconds)
    as_user pg_dump -n many -h "$work/run" -p "${port[$writer]}" -U postgres $database |
        as_user psql -Xq -o /dev/null -h "$work/run" -p "${port[alone]}" -U postgres -d copy \
            -v ON_ERROR_STOP=1 || die 'pg_dump | psql has failed'
    echo $(($(milliseconds) - begin))
}

# Repairs a follower from the leader.  Prints the milliseconds.
repair_tables()
{
    local begin

    sql "${others[0]}" $database CHECKPOINT
    begin=$(milliseconds)
    sql "${others[0]}" $database "SELECT raft_repair('$writer')" >/dev/null
    echo $(($(milliseconds) - begin))
}

# print_tables_row work yardstick file: the file has the yardstick's time and ours in each line.
print_tables_row()
{
    awk '{ print $2 / $1 }' "$3" >"$work/ratio"
    printf '%-24s %-20s %8.0f %10.0f %5.2f x\n' "$1" "$2" "$(median "$3" 1)" "$(median "$3" 2)" \
        "$(median "$work/ratio" 1)"
}

measure_tables()
{
    local count=$1 round writer others database theirs ours

    start_bulk
    create_server alone
    start_server alone
    for round in $(seq "$ROUNDS"); do
        theirs=$(time_creation quorum "$count")
        ours=$(time_creation raft_pg "$count")
        echo "$theirs $ours" >>"$work/created"
        choose_servers raft_pg
        theirs=$(dump_tables)
        ours=$(repair_tables)
        echo "$theirs $ours" >>"$work/repaired"
    done
    printf '\n%-24s %-20s %8s %10s %7s\n' work beside ms 'raft_pg ms' ratio
    print_tables_row "creating $count tables" 'quorum replication' "$work/created"
    print_tables_row 'a repair of them' 'pg_dump | psql' "$work/repaired"
}
