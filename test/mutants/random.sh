# random.sh
#     The stage "random" of test/run, which sources this file.  It gives each mutant of found_by_hand, or
#     those that MUTANT names, to the torture or the fuzzer, for up to MINUTES (default 10).  JOBS of them
#     run side by side.

# random_finder mutant: prints which of the two found_by_hand names for this bug; "-" = neither can find it.
random_finder()
{
    awk -v name="$1" '$1 == name { print $2 }' "$source/test/mutants/found_by_hand"
}

# random_finding mutant: prints the first check that has failed with this bug, if any.  A script that dies
# or hangs has found nothing.  Nor do the fuzzer's scenarios count, which were written by hand.
random_finding()
{
    {
        sed -n 's/^not ok [0-9]* - /the torture: /p' "$work/tap/261_stress_torture.$1.log"
        sed -n '/scenario/d; /seed/s/^not ok [0-9]* - /the fuzzer: /p' "$work/tap/305_follower_differential.$1.log"
        grep -aho 'raft_pg assertion .*' "$work"/tap/*."$1"/tmp_check/log/*.log
    } 2>/dev/null | head -n 1
}

# end_script pid: ends the script that prove_script runs in this subshell, by way of its "timeout".
end_script()
{
    local child

    for child in $(cat "/proc/$1/task/$1/children" 2>/dev/null); do
        if [ "$(cat "/proc/$child/comm")" = timeout ]; then kill "$child"; else end_script "$child"; fi
    done 2>/dev/null
}

# run_at_random mutant: runs the script for this bug, or else both, until a check fails or the time is up.
# Sets "finding", and "ended" to the number of scripts that have ended by themselves.
run_at_random()
{
    local deadline=$((SECONDS + 60 * ${MINUTES:-10})) script run pid pids=
    local LONG=1 MINUTES=1000 ROUNDS= TRANSACTIONS=100000

    for script in 261_stress_torture 305_follower_differential; do
        case $(random_finder "$1"):$script in fuzzer:261* | torture:305*) continue ;; esac
        # one run of the torture is to have all features; the fuzzer has many seeds
        FEATURES=${FEATURES:-$([[ $script != *torture ]] || echo all)} prove_script "$script" "$1" &
        pids+=" $!"
    done
    finding=
    while [ -z "$finding" ] && [ "$SECONDS" -lt "$deadline" ] && [ -n "$(jobs -r)" ]; do
        sleep 2
        finding=$(random_finding "$1")
    done
    ended=0
    for pid in $pids; do
        [ -e "/proc/$pid" ] || ended=$((ended + 1))
        end_script "$pid"
    done
    wait
    for run in "$work"/tap/*."$1"; do
        work=$run stop_servers
        rm -rf "$run"/tmp_check/t_*_data
    done
}

# install_mutant name: installs the library with this bug in a copy of the server, $work/name.
install_mutant()
{
    cp -al "$work/stop" "$work/$1"
    patch_servers "$1" || die "$1.patch no longer applies; see test/mutants/README.md"
    stop_bin=$work/$1${stop_bin#"$work/stop"} build_injection_points >>"$work/build.log" 2>&1 ||
        die "$1.patch does not compile"
    patch_servers "$1" --reverse || die "could not revert $1.patch"
}

# try_mutant name: runs the random tests on that copy, and prints a line with the outcome.
try_mutant()
{
    local begin=$SECONDS finding ended

    stop_bin=$work/$1${stop_bin#"$work/stop"} run_at_random "$1"
    [ -n "$finding" ] || [ "$ended" = 0 ] || finding="NOT FOUND, but a script has died"
    printf '   %-32s %4d s  %s\n' "$1" $((SECONDS - begin)) "${finding:-NOT FOUND}" | tee -a "$work/outcomes"
}

# Tests that the random tests find nothing without a bug, since otherwise their findings prove nothing.
try_without_bug()
{
    local begin=$SECONDS finding ended

    run_at_random none
    if [ -n "$finding" ] || [ "$ended" != 0 ]; then
        result "without a bug, SEED=$SEED: ${finding:-a script has died}" 0 1 $((SECONDS - begin))
    else
        result "without a bug, SEED=$SEED finds nothing" 1 0 $((SECONDS - begin))
    fi
}

# A mutant that is not found is no failure, since the figure is the result.
random_mutants()
{
    local names mutant SEED=${SEED:-$(date +%s)} EXTRA=1

    names=${MUTANT:-$(awk '/^[A-Z]/ { print $1 }' "$source/test/mutants/found_by_hand")}
    names=$(applicable_mutants $names) || exit 1
    prepare_scripts
    prepare_injection_points "$copt" || { show "$work/build.log" 60; die "the build has failed"; }
    : >"$work/outcomes"
    for mutant in $names; do
        if [ -z "${MUTANT:-}" ] && [ "$(random_finder "$mutant")" = - ]; then
            printf '   %-32s         NOT FOUND: nothing leads there\n' "$mutant"
            continue
        fi
        while [ "$(jobs -rp | wc -l)" -ge "$JOBS" ]; do wait -n; done
        install_mutant "$mutant"
        try_mutant "$mutant" &
    done
    wait
    echo "   the random tests have found $(grep -cv 'NOT FOUND' "$work/outcomes") of $(wc -w <<<"$names")"
    try_without_bug
}
