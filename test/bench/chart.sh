# chart.sh
#     Draws the rate and the latency of single rows against the number of clients.  Sourced by
#     propose.

# draw_chart file variant...: from what compare has measured.
draw_chart()
{
    local file=$1 variant clients
    shift

    for variant in "$@"; do
        echo "\"${variant#*, }\"" | sed 's/quorum/quorum replication/'
        for clients in $CLIENTS; do
            echo "$clients $(median "$work/$variant.$clients" 1) $(median "$work/$variant.$clients" 4)"
        done
        printf '\n\n'
    done >"$work/chart.data"
    gnuplot >"$file" <<END
set terminal svg size 840,320 font "sans-serif,13" background "white" noenhanced
set multiplot layout 1,2
set for [i=1:3] linetype i linewidth 2 pointtype 3 + 2 * i pointsize 0.6 \
    linecolor rgb word("#0072b2 #d55e00 #009e73", i)
set border 3
set grid ytics
set logscale x 2
set xtics nomirror (${CLIENTS// /, })
set ytics nomirror
set xlabel "clients"
set key top left reverse Left
set title "Commits of one row, per second"
plot [][0:] for [i=0:$# - 1] "$work/chart.data" index i using 1:2 with linespoints title columnhead(1)
unset key
set logscale y
set title "Latency, 99th percentile, in ms"
plot for [i=0:$# - 1] "$work/chart.data" index i using 1:3 with linespoints title columnhead(1)
END
}
