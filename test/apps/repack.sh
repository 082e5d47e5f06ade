# pg_repack, which copies a table while it is written, and then swaps the files of the two in
# pg_class.  It runs as a superuser.

packages="postgresql-$major-repack"

set_up()
{
    admin_sql "$leader" 'CREATE EXTENSION pg_repack'
    owner_sql 'CREATE TABLE item (id int PRIMARY KEY, note text, detail text); CREATE INDEX ON item (note)'
}

# shrink first last: adds these rows, deletes nine in ten, and gets their room back on every node
# that runs.  Some values are long enough for the TOAST table.
shrink()
{
    local repack=(as_user pg_repack -h "$dir/$leader" -p $port -U postgres -d app -t item)

    owner_sql <<END
INSERT INTO item SELECT n, md5(n::text), CASE WHEN n % 1000 = 0 THEN repeat(md5(n::text), 20000) END
    FROM generate_series($1, $2) n;
DELETE FROM item WHERE id % 10 <> 0;
END
    "${repack[@]}"
    "${repack[@]}" --only-indexes
    for node in "${nodes[@]}"; do
        [ "$node" != "${dead:-}" ] || continue
        admin_sql "$node" 'SELECT raft_barrier()'
        expect "rows, indexes and room on $node" "$(($2 / 10))|2|t" "$(admin_sql "$node" "
            SELECT count(*), (SELECT count(*) FROM pg_index WHERE indrelid = 'item'::regclass),
                   pg_relation_size('item') < 100 * count(*) FROM item")"
    done
}

before_failover()
{
    shrink 1 20000
}

after_failover()
{
    expect 'a long value, by the index' 640000 \
        "$(owner_sql "SELECT length(detail) FROM item WHERE note = md5('7000')")"
    shrink 20001 40000
}
