# growth.sh
#     Runs the program in growth/, which starts servers of its own, and draws its chart.  Sourced by
#     propose.

# Draws a panel for each dimension, with a line for each operation on the leader and on a follower.
draw_growth()
{
    local titles

    titles=$(sed -n 's/^# //p' "$work/growth.data" | uniq | paste -sd ,)
    gnuplot >"$CHART" <<END
set terminal svg size 840,520 font "sans-serif,11" background "white" noenhanced
array titles = [$titles]
set multiplot layout 3,4 title "Processor time of each operation, divided by that on a primary and its standby"
set border 3
set logscale xy
set autoscale xfix
set offsets graph 0.04, graph 0.04, 0, 0
set xtics nomirror
set ytics nomirror (0.1, 1, 5, 100)
set grid ytics
unset key
do for [i=1:|titles|] {
    set title titles[i]
    plot [][0.02:2000] "$work/growth.data" index 2 * i - 1 using 1:2:xtic(1) with lines linecolor "#d55e00" dashtype 2, \
        "" index 2 * i - 2 with lines linecolor "#0072b2"
}
unset title; unset border; unset tics; unset grid; set key center
plot [1:2][1:2] NaN title "leader" linecolor "#0072b2", NaN title "follower" linecolor "#d55e00" dashtype 2
END
}

measure_growth()
{
    local options status=0

    install_packages python3-psutil python3-psycopg2 ${CHART:+gnuplot-nox}
    mapfile -t options < <(env | grep -E '^(GROWTH|SHRINK|WAL_LEVEL)=.')
    as_user env -C "$work" "${options[@]}" /usr/bin/python3 "$source/test/bench/growth/growth.py" || status=$?
    [[ -z ${CHART:-} || ! -e $work/growth.data ]] || draw_growth
    return $status
}
