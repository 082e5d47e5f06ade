# packaging.sh
#     The stages "packaging" and "optimized" of test/run, which sources this file.  They build, install and load
#     the library in the ways that packagers and users do.

# vpath_make target...: runs make in $work/vpath, as Debian's pg_buildext does.
vpath_make()
{
    as_user make -s -C "$work/vpath" -f "$work/readonly/Makefile" VPATH="$work/readonly" \
        PG_CONFIG="$pg_config" "$@" </dev/null
}

# Prints one object file of each folder of src.
sample_objects()
{
    (cd "$source" && find src -name '*.o') | sort | awk -F '/[^/]*$' '!seen[$1]++'
}

# Builds in an empty directory, from read-only sources.  To save time, it compiles only one file of
# each folder, and takes the other objects from the first build; "make deb" compiles them all.
vpath_build()
{
    local log=$work/vpath.log begin=$SECONDS good=0 bad=0 file staged=$work/staged

    copy_sources "$work/readonly"
    as_user chmod -R a-w "$work/readonly"
    as_user mkdir "$work/vpath" "$staged"
    # shellcheck disable=SC2046
    { vpath_make -j "$(nproc)" COPT="-Werror -O0 -g0" $(sample_objects) &&
        (cd "$source" && find src -name '*.o' | as_user xargs cp -u --parents -t "$work/vpath") &&
        vpath_make COPT="-Werror -O0 -g0" &&
        vpath_make install DESTDIR="$staged"; } >"$log" 2>&1 || bad=1
    for file in "$("$pg_config" --pkglibdir)"/{,plugins/}raft_pg.so \
        "$("$pg_config" --sharedir)"/extension/raft_pg{.control,--1.0.sql,--1.0--1.1.sql}; do
        if [ -s "$staged$file" ]; then
            good=$((good + 1))
        else
            bad=$((bad + 1))
            echo "not installed: $file" >>"$log"
        fi
    done
    result "VPATH build from read-only sources" "$good" "$bad" $((SECONDS - begin)) "$log"
}

# The names that PostgreSQL looks up in the library, from the SQL script and the registrations of
# workers.
names_looked_up()
{
    printf '%s\n' Pg_magic_func _PG_init _PG_output_plugin_init
    sed -n "s/.*'MODULE_PATHNAME', '\([a-z0-9_]*\)'.*/\1\npg_finfo_\1/p" "$source"/raft_pg--*.sql
    grep -rhoE '"raft_[a-z_]+_main"' "$source/src" --include=*.c | tr -d '"'
}

# No other name may be exported: if another library defines it as well, the function of whichever
# library is loaded first would be called.  Like a lint, this counts as one test.
exported_names()
{
    local log=$work/exported.log begin=$SECONDS good=1 bad=0

    names_looked_up | sort -u >"$work/looked_up"
    nm -D --defined-only "$work/vpath/raft_pg.so" | awk '{ print $NF }' | sort -u >"$work/exported"
    diff "$work/looked_up" "$work/exported" |
        sed -n 's/^</not exported:/p; s/^>/exported, and nobody looks it up:/p' >"$log"
    [ ! -s "$log" ] || good=0 bad=1
    result "the library exports what PostgreSQL looks up" "$good" "$bad" $((SECONDS - begin)) "$log"
}

# stranger file: builds a library that defines all our function names, except those that PostgreSQL
# looks up in every library.  Calling one of its functions aborts.
stranger()
{
    local name

    {
        printf '%s\n' '#include "postgres.h"' '#include "fmgr.h"' 'PG_MODULE_MAGIC;'
        nm -g --defined-only $(find "$work/vpath/src" -name '*.o') | awk '$2 == "T" { print $3 }' |
            sort -u |
            while read -r name; do
                [ "$name" = Pg_magic_func ] || [ "$name" = _PG_init ] ||
                    echo "void $name(void); void $name(void) { abort(); }"
            done
    } | as_user gcc -shared -fPIC -I"$("$pg_config" --includedir-server)" -x c -o "$1" -
}

# Runs "make installcheck" in a server with Debian's default settings, which has loaded the
# stranger before raft_pg.
installcheck()
{
    local log=$work/installcheck.log data=$work/installcheck begin=$SECONDS good bad status

    {
        as_user initdb -D "$data" -A peer --no-sync --no-locale -E UTF8 &&
            stranger "$data/stranger.so" &&
            printf '%s\n' "cluster_name = '15/main'" \
                "shared_preload_libraries = '$data/stranger, raft_pg'" "listen_addresses = ''" \
                "unix_socket_directories = '$work'" "port = 54317" "fsync = off" |
            as_user tee -a "$data/postgresql.conf" &&
            as_user pg_ctl -D "$data" -l "$data/server.log" -w start &&
            vpath_make PGHOST="$work" PGPORT=54317 installcheck
    } >"$log" 2>&1 </dev/null
    status=$?
    regress_result "make installcheck in a cluster like Debian's" "$status" $((SECONDS - begin)) \
        "$log"
    [ "$bad" = 0 ] || { show "$work/vpath/regression.diffs" +80;
        show "$work/vpath/output_iso/regression.diffs" +80; show "$data/server.log"; }
    as_user pg_ctl -D "$data" -m fast -w stop >>"$log" 2>&1
}

# Links the library again without libmicrohttpd.  A server must then start, and say why it has no HTTP.
without_http()
{
    local log=$work/without_http.log begin=$SECONDS good=1 bad=0

    rm "$work/vpath/src/http/setting.o" "$work/vpath/raft_pg.so"
    {
        vpath_make COPT="-Werror -O0 -g0" WITHOUT_HTTP=1 &&
            ! readelf -d "$work/vpath/raft_pg.so" | grep microhttpd &&
            as_user postgres --single -D "$work/installcheck" -c shared_preload_libraries="$work/vpath/raft_pg" \
                -c raft_pg.http_listen=localhost:8008 postgres </dev/null
    } >"$log" 2>&1 && grep -q '"raft_pg.http_listen" is not supported by this build' "$log" || good=0 bad=1
    result "it builds without libmicrohttpd, and says so" "$good" "$bad" $((SECONDS - begin)) "$log"
}

# Builds the library with the Makefile's own options, in another copy of the server, and runs the SQL and
# the isolation tests there.
optimized()
{
    local work=$work/optimized WITHOUT_LTO= COVERAGE= begin=$SECONDS good=1 bad=0 source bin pg_config

    mkdir "$work"
    ln -s ../failures "$work/failures"
    prepare_server "$copt" || good=0 bad=1
    if readelf -rW "$source/raft_pg.so" | grep 'JUMP_SLOT.* palloc' >>"$work/build.log" ||
        ! readelf -SW "$source/src/init.o" | grep -q gnu.lto; then
        good=0 bad=1
    fi
    result "it is built with -flto and -fno-plt" "$good" "$bad" $((SECONDS - begin)) "$work/build.log"
    regress "pg_regress" ISOLATION regress .
    regress "isolation" REGRESS isolation output_iso
}
