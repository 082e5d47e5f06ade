# sources.sh
#     Functions that fetch PostgreSQL's sources from a Debian mirror, for tests that need them.  apt keeps
#     its state in a directory of the test, so that the system's is not changed.
#
# This file is sourced by bash scripts, after server.sh.

# apt_in directory command...: runs apt-get or apt-cache there.
apt_in()
{
    local dir=$1 command=$2
    shift 2

    (cd "$dir" && "$command" -q -o "Dir::State=$dir/state" -o "Dir::Cache=$dir/cache" -o "Dir::Etc::sourcelist=$dir/sources.list" \
        -o Dir::Etc::sourceparts=/dev/null "$@")
}

# apt_begin directory line...: reads the lists of these package sources.  Some may be missing.
apt_begin()
{
    local dir=$1
    shift

    mkdir -p "$dir/state/lists/partial" "$dir/cache/archives/partial"
    printf '%s\n' "$@" >"$dir/sources.list"
    apt_in "$dir" apt-get update >"$dir/apt.log" 2>&1
}

# fetch_source directory package: unpacks the newest source package that the mirror has, unless that
# has been done, and prints its directory.
fetch_source()
{
    local dir=$1 package=$2 tree=$1/$2 version

    [ ! -x "$tree/configure" ] || { echo "$tree"; return; }
    for version in $(apt_in "$dir" apt-cache showsrc "$package" 2>>"$dir/apt.log" | sed -n 's/^Version: //p' | sort -rVu); do
        rm -f "$tree"_*.orig.tar.*
        apt_in "$dir" apt-get source --download-only "$package=$version" >>"$dir/apt.log" 2>&1 && break
    done
    mkdir -p "$tree"
    tar -xf "$tree"_*.orig.tar.* -C "$tree" --strip-components=1 2>>"$dir/apt.log" ||
        die "could not fetch the source of $package: see $dir/apt.log"
    echo "$tree"
}
