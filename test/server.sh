# server.sh
#     Functions shared by the test runner, the demo and the benchmark: install packages, copy
#     the PostgreSQL installation, build the extension into the copy, and drop root privileges.
#
# This file is sourced by bash scripts.  They must set "work", an empty directory of their own,
# before they call prepare_server, which sets:
#     pg_config    pg_config of the private installation below $work/server
#     pg_major     its major version
#     bin          its program directory
#     source       the copy of the sources in which the extension was built

top=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# The compiler's options for the tests.  Builds that use the same ones share ccache's objects.  With
# -MD the compiler lists the headers of each file, so that ccache need not preprocess it first
# (CCACHE_DEPEND); reuse_objects reads these lists too.
copt="COPT=-Werror -g1 -MD ${COPT:-}"

# Where the servers' user finds programs.  It may be unable to read what is in the caller's PATH.
system_path=/usr/local/bin:/usr/bin:/bin

die()
{
    printf '%s: %s\n' "${0##*/}" "$*" >&2
    exit 1
}

# block task step [number]: prints that block of code of the manual's step, by default the first.
block()
{
    awk -v task="## $1" -v step="$2." -v wanted="${3:-1}" '/^## / { heading = $0 }
        /^[0-9]\. / { current = $1 }
        heading == task && current == step && /^ *```/ { inside = !inside; n += inside; next }
        inside && n == wanted { print substr($0, 4) }' "$top"/doc/tasks/*.md | grep .
}

# The major version that the distribution's "postgresql" package depends on.
distribution_version()
{
    apt-cache show postgresql 2>/dev/null |
        sed -n 's/^Depends:.*postgresql-\([0-9][0-9]*\).*/\1/p' | head -n 1
}

# Prints the major version of the server that PG_CONFIG belongs to.
major_version()
{
    "$PG_CONFIG" --version | sed 's/[^0-9]*\([0-9]*\).*/\1/'
}

# Succeeds if this pg_config belongs to a server with its headers and test programs.
complete_server()
{
    local pgxs

    pgxs=$("$1" --pgxs 2>/dev/null) && [ -f "$pgxs" ] &&
        [ -x "$("$1" --bindir)/postgres" ] && [ -x "$("$1" --bindir)/psql" ] &&
        [ -f "$("$1" --includedir-server)/postgres.h" ] &&
        [ -f "$("$1" --includedir)/libpq-fe.h" ] &&
        [ -x "${pgxs%/makefiles/pgxs.mk}/test/regress/pg_regress" ]
}

# Sets PG_CONFIG to a usable one: the caller's, or the newest below /usr/lib/postgresql.
find_server()
{
    local candidate

    PG_CONFIG=${PG_CONFIG:-pg_config}
    complete_server "$PG_CONFIG" && return 0
    [ "$PG_CONFIG" = pg_config ] || return 1
    for candidate in $(ls -d /usr/lib/postgresql/*/bin/pg_config 2>/dev/null | sort -t/ -k5,5nr); do
        if complete_server "$candidate"; then
            PG_CONFIG=$candidate
            return 0
        fi
    done
    return 1
}

# has_header file macro: succeeds if the compiler finds this header of a library, or if the server was
# built without the library.  The server's pg_config.h defines the macro if it was built with it.
has_header()
{
    # shellcheck disable=SC2046
    ! grep -q "^#define $2 " "$("$PG_CONFIG" --includedir-server)/pg_config.h" ||
        gcc $("$PG_CONFIG" --cppflags) -E -x c - <<<"#include <$1>" >/dev/null 2>&1
}

# Reads names, and prints the newest clang-tidy-N among them.  Those before 19 know too little of C23.
newest_clang_tidy()
{
    grep -xE 'clang-tidy-(19|[2-9][0-9])' | sort | tail -n 1 | grep .
}

# Prints the name of the clang-tidy to use; fails if none is installed.
find_clang_tidy()
{
    PATH=$system_path compgen -c clang-tidy- | newest_clang_tidy ||
        { PATH=$system_path clang-tidy --version 2>/dev/null | grep -qE 'version (19|[2-9][0-9])' &&
            echo clang-tidy; }
}

# missing_packages [tests [analyzers]]: prints a line for each thing that is missing, with Debian's
# packages for it, a colon, and what it is.
missing_packages()
{
    local version

    command -v make >/dev/null || echo 'make: GNU make'
    command -v gcc >/dev/null || echo 'gcc: the compiler gcc'
    [ -e /usr/include/stdio.h ] || echo "libc6-dev: the C library's headers"
    [ -e /usr/include/microhttpd.h ] || echo "libmicrohttpd-dev: libmicrohttpd's headers"
    if find_server; then
        has_header openssl/ssl.h USE_OPENSSL || echo "libssl-dev: OpenSSL's headers"
        has_header unicode/ucol.h USE_ICU || echo "libicu-dev: ICU's headers"
    else
        # Until apt has fetched its lists, we don't know the version.
        version=$(distribution_version)
        echo "postgresql${version:+-$version}: PostgreSQL 15 or later (or set PG_CONFIG to its pg_config)"
        echo "postgresql-server-dev-${version:-all}: its server headers, PGXS and pg_regress"
        echo "libpq-dev: the headers of libpq and OpenSSL"
        echo "libicu-dev: ICU's headers, if PostgreSQL uses ICU"
    fi
    if [ "${1:-}" = tests ]; then
        perl -MIPC::Run -MTest::More -e 1 2>/dev/null || echo "libipc-run-perl: Perl, with IPC::Run and Test::More"
        perl -MJSON::XS -e 1 2>/dev/null || echo "libjson-xs-perl: Perl's JSON::XS"
        command -v ccache >/dev/null || echo 'ccache: the program ccache'
        command -v patch >/dev/null || echo 'patch: the program patch'
        [ ! -e "$top/.git" ] || command -v git >/dev/null || echo 'git: the program git'
        command -v openssl >/dev/null || echo 'openssl: the program openssl'
        command -v pgbackrest >/dev/null || echo 'pgbackrest: pgBackRest'
        command -v barman >/dev/null || echo 'barman: Barman'
        PATH=$system_path python3 -c 'import psycopg' 2>/dev/null ||
            echo 'python3-psycopg: Python 3, with psycopg 3'
    fi
    if [ "${2:-}" = analyzers ]; then
        version=$(find_clang_tidy) || {
            version=$(apt-cache pkgnames clang-tidy- 2>/dev/null | newest_clang_tidy)
            echo "${version:-clang-tidy-19}: clang-tidy 19 or later"
        }
        PATH=$system_path command -v shellcheck >/dev/null || echo 'shellcheck: ShellCheck'
        PATH=$system_path command -v perlcritic >/dev/null || echo 'libperl-critic-perl: perlcritic'
        PATH=$system_path python3 -c 'import ensurepip' 2>/dev/null ||
            echo "python3-venv: Python's module venv, to install ruff and mypy"
        command -v npm >/dev/null || echo 'npm: npm, to install Biome'
    fi
    if [ "$(id -u)" = 0 ]; then
        command -v setpriv >/dev/null || echo 'util-linux: the program setpriv'
    fi
}

# Prints the names of the packages in this output of missing_packages, on one line.
package_names()
{
    cut -d : -f 1 <<<"$1" | xargs
}

# Ends the script unless we can install what is missing, which is given as missing_packages prints it.
require_apt()
{
    command -v apt-get >/dev/null || die "install the following, and try again:
$(sed 's/^\([^:]*\): \(.*\)/    \2; Debian has it in \1/' <<<"$1")"
    [ "$(id -u)" = 0 ] || die "packages are missing.  Run this as root, or install them:
    sudo apt-get update
    sudo apt-get install --no-install-recommends $(package_names "$1")"
}

# need_packages [tests [analyzers]]: installs missing packages if that is possible.
need_packages()
{
    local missing conf=/etc/postgresql-common/createcluster.d/raft_pg-no-cluster.conf

    # A server that was specified by its path cannot be installed from a package.
    [ "${PG_CONFIG:-pg_config}" = pg_config ] || complete_server "$PG_CONFIG" ||
        die "$PG_CONFIG does not lead to a server with its headers and test programs"

    missing=$(missing_packages "$@")
    if [ -z "$missing" ]; then
        find_server
        return
    fi
    require_apt "$missing"

    # Ask again after the update, which may be the first to tell the distribution's version.
    apt-get update -q >"$work/apt.log" 2>&1 || true
    missing=$(package_names "$(missing_packages "$@")")
    echo "installing packages: $missing"

    # Install only the programs, without creating and starting a cluster.
    mkdir -p "${conf%/*}"
    echo 'create_main_cluster = false' >"$conf"
    # shellcheck disable=SC2086
    if ! DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends \
        $missing >>"$work/apt.log" 2>&1 </dev/null; then
        rm -f "$conf"
        tail -n 20 "$work/apt.log" >&2
        die "could not install: $missing"
    fi
    rm -f "$conf"

    missing=$(package_names "$(missing_packages "$@")")
    [ -z "$missing" ] || die "still missing after the installation: $missing"
    find_server
}

# install_packages name...: installs those that are missing.  Starts no service, unless the system
# has a policy of its own for that.
install_packages()
{
    local package missing= policy=/usr/sbin/policy-rc.d

    for package in "$@"; do
        [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] ||
            missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    require_apt "${missing# }: the tools of this goal"

    echo "installing packages:$missing"
    apt-get update -q >"$work/apt.log" 2>&1
    (
        if [ ! -e $policy ]; then
            trap 'rm -f $policy' EXIT
            printf '#!/bin/sh\nexit 101\n' >$policy && chmod +x $policy
        fi
        # shellcheck disable=SC2086
        DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends $missing
    ) >>"$work/apt.log" 2>&1 </dev/null || { tail -n 20 "$work/apt.log" >&2; die "could not install:$missing"; }
}

# make_venv directory: makes an empty environment for libraries from PyPI, with the Python of .python-version.
make_venv()
{
    local python=python$(<"$top/.python-version")

    command -v "$python" >/dev/null || die "this needs $python in PATH; see https://www.python.org/downloads/"
    "$python" -m venv --clear "$1"
}

# Installs the analyzers that come from PyPI and npm, unless an earlier run has left these versions.
# Sets "analyzers_bin" to their programs.  This needs no privileges, but the caller's configuration
# of pip and npm.
install_analyzers()
{
    local pins=$top/test/analyzers store root

    store=${TMPDIR:-/tmp}/raft_pg-analyzers.$(id -un)
    root=$store/$(cat "$pins/requirements.txt" "$pins/package.json" | cksum | cut -d ' ' -f 1)
    analyzers_bin=$root/bin
    mkdir -m 755 "$store" 2>/dev/null
    if [ "$(stat -c '%u %a %F' "$store")" != "$(id -u) 755 directory" ]; then
        echo "$store is not safe from other users: remove it"
        return 1
    fi
    (
        umask 022
        flock 9
        # The link is made last, so it shows that the installation is complete.
        [ ! -x "$root/bin/biome" ] || exit 0
        PATH=$system_path python3 -m venv --clear "$root" &&
            "$root/bin/pip" install --quiet --no-cache-dir --disable-pip-version-check \
                --only-binary :all: --requirement "$pins/requirements.txt" &&
            cp "$pins/package.json" "$root" &&
            npm install --prefix "$root" --cache "$work/npm" --include=dev --ignore-scripts \
                --no-audit --no-fund --no-update-notifier &&
            ln -s "$root"/node_modules/@biomejs/cli-linux-*64/biome "$root/bin/biome"
    ) 9<"$store" </dev/null
}

# PostgreSQL refuses to run as root.  In that case run it as postgres, or as nobody if there is no
# such user.
choose_user()
{
    server_user=
    [ "$(id -u)" = 0 ] || return 0
    server_user=nobody
    id postgres >/dev/null 2>&1 && server_user=postgres
    chmod 755 "$work"
    chown "$server_user" "$work"
}

# as_user command...: runs a command without root privileges and without the caller's environment.
as_user()
{
    local drop=() path=${bin:-}:$system_path:/usr/sbin:/sbin cache=()

    if [ -n "$server_user" ]; then
        drop=(setpriv "--reuid=$server_user" "--regid=$(id -g "$server_user")" --clear-groups)
    fi
    # Each run has another directory and fresh copies; neither must count as a change.
    if [ -n "${object_cache:-}" ]; then
        path=/usr/lib/ccache:$path
        cache=(CCACHE_DIR="$object_cache" CCACHE_MAXSIZE=1G CCACHE_BASEDIR="$work"
            CCACHE_NOHASHDIR=1 CCACHE_SLOPPINESS=include_file_ctime,include_file_mtime)
    fi
    "${drop[@]}" env -i PATH="${path#:}" HOME="$work" LANG=C.UTF-8 LC_ALL=C.UTF-8 TZ=UTC \
        ${COVERAGE:+RAFT_COVERAGE=1} ${WITHOUT_LTO:+WITHOUT_LTO=1} "${cache[@]}" "$@"
}

# Lets ccache keep objects between runs, in a directory that only the server's user can write.
use_object_cache()
{
    local user=${server_user:-$(id -un)} directory

    directory=${TMPDIR:-/tmp}/raft_pg-objects.$user
    as_user mkdir -m 700 "$directory" 2>/dev/null || true
    if [ "$(stat -c '%U %a %F' "$directory" 2>/dev/null)" = "$user 700 directory" ]; then
        object_cache=$directory
    fi
}

# Copies the server's installation.  The copy finds its files relative to its programs, so the
# extension can be installed there without writing to system directories.
copy_server()
{
    local root=$work/server directory entry

    for directory in --bindir --sharedir --pkglibdir --includedir-server; do
        directory=$("$PG_CONFIG" "$directory")
        [ -e "$root$directory" ] && continue
        mkdir -p "$root$(dirname "$directory")"
        cp -a "$directory" "$root$directory"
    done
    for directory in --includedir --libdir --pkgincludedir; do
        directory=$("$PG_CONFIG" "$directory")
        if [ ! -e "$root$directory" ]; then
            mkdir -p "$root$(dirname "$directory")"
            ln -s "$directory" "$root$directory"
        elif [ ! -L "$root$directory" ]; then
            for entry in "$directory"/*; do
                [ -e "$root$entry" ] || ln -s "$entry" "$root$entry" 2>/dev/null || true
            done
        fi
    done

    bin=$root$("$PG_CONFIG" --bindir)
    pg_config=$bin/pg_config
    pg_major=$(major_version)
    for directory in --bindir --pkglibdir --sharedir; do
        [ "$("$pg_config" "$directory")" = "$root$("$PG_CONFIG" "$directory")" ] ||
            die "the copied pg_config in $bin does not report its own directory for $directory"
    done
}

# copy_sources directory: copies the sources without build products.
copy_sources()
{
    mkdir "$1"
    (cd "$top" && tar -c --exclude=./.git --exclude='*.o' --exclude='*.so' --exclude='*.bc' --exclude='*.inc' \
        --exclude=./build --exclude=./tmp_check --exclude=./raft_pg--1.0.sql . ) | tar -x -C "$1" --no-same-owner
    [ -z "$server_user" ] || chown -R "$server_user" "$1"
}

# prepare_server [make variable=value...]: copies the server and the sources, and builds and
# installs the extension.
prepare_server()
{
    choose_user
    use_object_cache
    copy_server
    source=$work/source
    copy_sources "$source"
    [ -z "$server_user" ] || chown -R "$server_user" "$work/server"
    as_user CCACHE_DEPEND=1 make -s -C "$source" -j "$(nproc)" PG_CONFIG="$pg_config" "$@" all \
        >"$work/build.log" 2>&1 </dev/null || return 1
    as_user make -s -C "$source" PG_CONFIG="$pg_config" "$@" install \
        >>"$work/build.log" 2>&1 </dev/null
}

# Prints the files of src whose code depends on the macros that INJECTION_POINTS=1 and
# PROTOCOL_TRIAL=1 change.  A comment does not count, nor does a block that only defines one of them.
files_with_test_macros()
{
    find src -name '*.[ch]' -exec perl -0777 -ne '
        my $macro = qr/RAFT_(?:INJECTION_POINTS|MAX_RUNS|PROTOCOL_TRIAL|PROTOCOL_MAX)\b/;
        s,/\*.*?\*/,,gs;
        s/^#ifndef $macro\n(?:#define $macro.*\n|#else\n)+#endif//mg;
        print "$ARGV\n" if /$macro/' {} +
}

# reuse_objects directory: copies objects from the ordinary build in $source to this source tree, so
# that the build with injection points need not compile them again.  Leaves out each object whose
# dependency file (.d) names one of files_with_test_macros.
reuse_objects()
(
    cd "$source" && grep -rLF "$(files_with_test_macros)" src --include='*.d' | sed 's/d$/o/' |
        as_user xargs -r cp --parents -t "$1"
)

# prepare_injection_points [make variable=value...]: builds and installs the extension with
# injection points (src/util/injection_point.h) in a second copy of the server; sets "stop_bin" to
# its program directory.  This build also speaks one protocol version more, so that servers can be
# updated to it.
prepare_injection_points()
{
    local root=$work/stop

    cp -al "$work/server" "$root"
    copy_sources "$work/stop-source"
    reuse_objects "$work/stop-source"
    stop_bin=$root${bin#"$work/server"}
    build_injection_points "$@" >>"$work/build.log" 2>&1
}

# build_injection_points [make variable=value...]: compiles what has changed there, and installs it.
# It uses the first copy's headers, with which the objects of reuse_objects were compiled.
build_injection_points()
{
    local make=(as_user CCACHE_DEPEND=1 make -s -C "$work/stop-source" INJECTION_POINTS=1
        PROTOCOL_TRIAL=1 "$@")

    "${make[@]}" -j "$(nproc)" PG_CONFIG="$pg_config" all </dev/null &&
        "${make[@]}" PG_CONFIG="$stop_bin/pg_config" install </dev/null
}

# prepare_trial [make variable=value...]: builds and installs the trial version (test/trial) in
# $work/trial, from a copy of the build with injection points; sets "next_bin" to its programs.
prepare_trial()
{
    local tree=$work/trial-source

    next_bin=$work/trial${stop_bin#"$work/stop"}
    rm -rf "$work/trial" "$tree"
    cp -al "$work/stop" "$work/trial"
    cp -a "$work/stop-source" "$tree"
    install -m 644 "$tree/test/trial/update.sql" \
        "$("$next_bin/pg_config" --sharedir)/extension/raft_pg--1.1--1.2.sql"
    as_user patch -s -d "$tree" -p1 --force --fuzz=0 -i test/trial/library.patch &&
        stop_bin=$next_bin build_injection_points -C "$tree" "$@"
}

# has_commit commit: succeeds if the sources come with a history, and that has this commit.
has_commit()
{
    [ -e "$top/.git" ] && git -C "$top" cat-file -e "$1^{commit}" 2>/dev/null
}

# prepare_commit commit name [make variable=value...]: builds a commit of the history, and installs
# it in $work/name, a copy of the server that prepare_server has made.  Sets "commit_bin" to the
# copy's programs.
prepare_commit()
{
    local commit=$1 root=$work/$2 tree=$work/$2-source
    shift 2

    commit_bin=$root${bin#"$work/server"}
    rm -rf "$root" "$tree"
    cp -al "$work/server" "$root" &&
        rm "$("$commit_bin/pg_config" --sharedir)"/extension/raft_pg[.-]* &&
        as_user mkdir "$tree" &&
        git -C "$top" archive "$commit" -- ':!doc' ':!test' | as_user tar -x -C "$tree" &&
        as_user CCACHE_DEPEND=1 make -s -C "$tree" -j "$(nproc)" PG_CONFIG="$pg_config" "$@" all \
            </dev/null &&
        as_user make -s -C "$tree" PG_CONFIG="$commit_bin/pg_config" "$@" install </dev/null
}

# prepare_release name: builds and installs the commit that test/released/name has, if the history has
# it; then sets "released_bin" to its programs.  It runs only for seconds, so it is not worth optimizing.
# Several scripts may call this at once; the first one builds, and the others wait for that.
prepare_release()
{
    local commit commit_bin COVERAGE= WITHOUT_LTO=1 record=$work/release-$1.bin
    local flags='-O0 -g1 -MD'

    # That commit is compiled as C11, but the headers of PostgreSQL 19 may use this keyword of C23.
    [ "$1" != format_0 ] || flags+=' -Dtypeof_unqual=__typeof__'
    commit=$(<"$top/test/released/$1")
    has_commit "$commit" || return 0
    (
        flock 6
        [ -s "$record" ] ||
            { prepare_commit "$commit" "release-$1" "COPT=$flags" &&
                echo "$commit_bin" >"$record"; }
    ) 6>"$work/release-$1.lock" && released_bin=$(<"$record")
}

# prepare_old_server [make variable=value...]: does the same as prepare_server for OLD_PG_CONFIG, in
# $work/old; sets "old_bin" to its program directory.
prepare_old_server()
{
    mkdir "$work/old"
    old_bin=$(
        work=$work/old PG_CONFIG=$OLD_PG_CONFIG
        prepare_server "$@" && echo "$bin"
    )
}

# print_coverage directory...: prints what gcov says of the objects below, a line of JSON for each.
print_coverage()
{
    find "$@" -name '*.gcda' -exec gcov --json-format --stdout {} +
}

# Adds a file to the directory $COVERAGE, with what was executed in the ordinary build, in that
# with injection points, and in the trial version.  See test/coverage/counters.c.
save_coverage()
{
    local programs trial=

    [ ! -d "$work/trial" ] || trial=$work/trial${bin#"$work/server"}
    for programs in "$bin" ${stop_bin:+"$stop_bin"} ${trial:+"$trial"}; do
        as_user RAFT_WRITE_COVERAGE=1 LD_PRELOAD="$("$programs/pg_config" --pkglibdir)/raft_pg.so" \
            "$programs/postgres" --version >/dev/null || return
    done
    mkdir -p "$COVERAGE"
    print_coverage "$source/src" ${stop_bin:+"$work/stop-source/src"} \
        ${trial:+"$work/trial-source/src"} >"$COVERAGE/${work##*.}.json"
}

# Prints a TCP port that is neither in use nor in the array "port".  It is below those that Linux
# gives to outgoing connections, which could take it while its server is down.
free_port()
{
    local candidate

    while :; do
        candidate=$((20000 + RANDOM % 12000))
        [[ " ${port[*]} " != *" $candidate "* ]] || continue
        (: </dev/tcp/127.0.0.1/$candidate) 2>/dev/null || break
    done
    echo $candidate
}

# member_settings node: prints the settings of README.md for one of the servers in the array "nodes",
# whose ports are in the array "port".
member_settings()
{
    local node members=

    for node in "${nodes[@]}"; do
        members+=", $node=127.0.0.1:${port[$node]}"
    done
    printf '%s\n' "shared_preload_libraries = 'raft_pg'" "raft_pg.databases = '*'" \
        "raft_pg.node = '$1'" "raft_pg.members = '${members#, }'"
}

# set_up_member node data-directory: configures a server as README.md says.  Over TCP it admits only
# the role raft, with a random password.
set_up_member()
{
    if [ ! -e "$work/.pgpass" ]; then
        as_user install -m 600 /dev/null "$work/.pgpass"
        echo "*:*:*:raft:$(head -c 18 /dev/urandom | base64)" >>"$work/.pgpass"
    fi
    printf '%s\n' 'local all all trust' 'host all raft 127.0.0.1/32 scram-sha-256' >"$2/pg_hba.conf"
    { echo "listen_addresses = '127.0.0.1'"; member_settings "$1"; } >>"$2/postgresql.conf"
}

# repairs log...: prints the warnings of nodes that have repaired themselves; fails if there are none.
repairs()
{
    grep -ah -A 1 'is stuck at entry [0-9]* and takes a snapshot' "$@"
}

# wait_crashed pid data-directory socket: waits until a postmaster killed with SIGKILL is gone.  If
# it remains as a zombie, because nobody reaps orphans, removes the lock files that it would keep
# valid.
wait_crashed()
{
    local tries=0

    while [ -e "/proc/$1" ] && [ $((tries += 1)) -lt 200 ]; do sleep 0.01; done
    ! grep -q '^State:.Z' "/proc/$1/status" 2>/dev/null || rm -f "$2/postmaster.pid" "$3.lock"
}

# Stops all servers whose data directories are below $work.
stop_servers()
{
    local file pid pids= tries=0

    [ -d "${work:-}" ] || return 0
    while read -r file; do
        pid=$(head -n 1 "$file" 2>/dev/null) || continue
        [ "$(readlink "/proc/$pid/cwd" 2>/dev/null)" = "$(dirname "$file")" ] || continue
        kill -QUIT "$pid" 2>/dev/null && kill -CONT "$pid" 2>/dev/null
        pids="$pids $pid"
    done < <(find "$work" -name postmaster.pid 2>/dev/null)

    # An immediate shutdown kills stubborn child processes after five seconds.
    for pid in $pids; do
        while kill -0 "$pid" 2>/dev/null && [ $((tries += 1)) -lt 200 ]; do sleep 0.05; done
        kill -KILL "$pid" 2>/dev/null || true
    done
}
