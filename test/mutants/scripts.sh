# scripts.sh
#     The stage "mutants" of test/run, which sources this file.  It gives each mutant of the servers to the script
#     that its patch names.

# patch_field name field: prints a field of the header of an old bug of the servers.
patch_field()
{
    sed -n "/^\$/q; s/^$2: //p" "$source/test/mutants/server/$1.patch"
}

# mutant_script name: prints the name of the script that must find this bug.
mutant_script()
{
    basename "$(echo "$source/test/t/$(patch_field "$1" Script)"_*.pl)" .pl
}

# patch_servers name [option...]: patches the sources of the build with injection points.
patch_servers()
{
    as_user patch -s -d "$work/stop-source" -p1 --force --fuzz=0 --no-backup-if-mismatch "${@:2}" \
        <"$source/test/mutants/server/$1.patch"
}

# why_not_found name script: prints nothing if the run of this script has found the bug.
why_not_found()
{
    local run=$work/tap/$2.$1 assertion

    assertion=$(patch_field "$1" Fails)
    if [ -z "$assertion" ]; then
        assertion=$(patch_field "$1" Asserted)
        grep -aqsF "raft_pg assertion \"$assertion" "$run"/tmp_check/log/*.log ||
            echo "this raft_assert() did not fail: $assertion"
    elif ! sed -n 's/^not ok [0-9]* - //p' "$run.log" | grep -qxF "$assertion"; then
        echo "this assertion did not fail: $assertion"
    elif [ -z "$(patch_field "$1" Crash)" ]; then
        crashes "$2.$1"
    fi
}

# find_mutant name: installs the library with an old bug, and reports whether its script finds it.
find_mutant()
{
    local mutant=$1 begin=$SECONDS script log why=

    script=$(mutant_script "$mutant")
    log=$work/tap/$script.$mutant.log
    patch_servers "$mutant" || die "$mutant.patch no longer applies; see test/mutants/README.md"
    # without -Werror, since a patch may leave a variable or a function unused
    if build_injection_points >"$log" 2>&1; then
        prove_script "$script" "$mutant"
        why=$(why_not_found "$mutant" "$script")
    else
        why="the patched sources do not compile"
    fi
    patch_servers "$mutant" --reverse || die "could not revert $mutant.patch"

    if [ -z "$why" ]; then
        result "$mutant: found by ${script%%_*}" 1 0 $((SECONDS - begin))
        # a script that fails keeps its servers' data, which would add up to 60 GB
        [ -n "${KEEP:-}" ] || rm -rf "$work/tap/$script.$mutant"
    else
        echo "$why" >>"$log"
        result "$mutant: NOT FOUND by ${script%%_*}" 0 1 $((SECONDS - begin)) "$log"
    fi
}

# applicable_mutants name...: prints those that can show with this version of PostgreSQL.
applicable_mutants()
{
    local mutant since major

    major=$("$pg_config" --version | grep -oE '[0-9]+' | head -n 1)
    for mutant in "$@"; do
        [ -e "$source/test/mutants/server/$mutant.patch" ] ||
            die "no mutant of the servers is called \"$mutant\""
        since=$(patch_field "$mutant" Since)
        if [ "$major" -ge "${since:-0}" ]; then
            echo "$mutant"
        else
            echo "   $mutant needs PostgreSQL $since" >&2
        fi
    done
}

# Puts back each old bug of test/mutants/server, or those that MUTANT names.  Sets EXTRA so that the
# servers have their complete catalogs.
mutants()
{
    local names mutant script before=$failed EXTRA=1

    names=${MUTANT:-$(basename -s .patch "$source"/test/mutants/server/*.patch)}
    names=$(applicable_mutants $names) || exit 1
    prepare_scripts
    if ! prepare_injection_points "$copt"; then
        failed=$((failed + 1))
        show "$work/build.log" 60
        return
    fi
    # run the scripts without the bugs first: a test that fails anyway proves nothing
    for script in $(for mutant in $names; do mutant_script "$mutant"; done | sort -u); do
        run_script "$script"
        report_scripts
    done
    [ "$failed" = "$before" ] || return
    for mutant in $names; do
        find_mutant "$mutant"
    done
}
