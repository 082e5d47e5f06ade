# A service with a pool of HikariCP, which has the timeouts of doc/tasks/applications.md and otherwise its
# defaults.  It runs through a switchover, a frozen leader and a killed one, and nobody restarts it.

. "$here/maven.bash"
version=7.1.0
WORKERS=12                      # more than the pool's 10 connections, so that each of these is used

set_up()
{
    fetch_jars org.slf4j:slf4j-{api,simple}:2.0.20 com.zaxxer:HikariCP:$version $DRIVER
    owner_sql 'CREATE TABLE orders (id text PRIMARY KEY, at timestamptz DEFAULT clock_timestamp());
        CREATE TABLE item (id text PRIMARY KEY REFERENCES orders)'
    write Service.java <<'END'
import com.zaxxer.hikari.HikariDataSource;
import java.io.File;
import java.sql.*;

public class Service {
    static final HikariDataSource pool = new HikariDataSource();

    /* Places an order, and prints how far that has come.  The driver sends BEGIN with the first statement. */
    static void order(String id) {
        String stage = "connect";

        try (Connection db = pool.getConnection()) {
            db.setAutoCommit(false);
            stage = "begin";
            db.createStatement().execute("INSERT INTO orders VALUES ('" + id + "')");
            stage = "transaction";
            db.createStatement().execute("SELECT pg_sleep(0.1); INSERT INTO item VALUES ('" + id + "')");
            stage = "commit";
            db.commit();
            stage = "release";
            System.out.println("order " + id + " acknowledged");
        } catch (SQLException e) {
            System.out.println("order " + id + " failed in " + stage + " with " + e.getSQLState());
        }
    }

    public static void main(String[] args) {
        pool.setJdbcUrl(args[0]);
        pool.setValidationTimeout(1000);
        for (int i = 0; i < Integer.parseInt(args[1]); i++) {
            int worker = i;

            new Thread(() -> {
                for (int n = 0; !new File("stop").exists(); n++)
                    order(worker + "." + n);
                System.out.println("stopped " + worker);
            }).start();
        }
    }
}
END
    start_java service Service "$(jdbc_url app)" $WORKERS
}

# Succeeds if the last 300 orders have succeeded, and come from all workers.  Then the pool has no connection
# that is broken, read-only or hanging.
is_well()
{
    local last

    last=$(grep ^order service.out | tail -n 300)
    [ "$(grep -c acknowledged <<<"$last")" = 300 ] && [ "$(cut -d. -f1 <<<"$last" | sort -u | wc -l)" = $WORKERS ]
}

# Waits for the service, and tells the user the longest time without an order since the last call.
await_service()
{
    await_lines service order 300
    wait_for 'healthy pool' is_well
    [ -z "${since:-}" ] || printf '(writes paused for %s ms) … ' "$(admin_sql "$leader" "
        SELECT round(1000 * extract(epoch FROM max(pause)))
            FROM (SELECT at, at - lag(at) OVER (ORDER BY at) AS pause FROM orders) s WHERE at > '$since'")" >&3
    since=$(admin_sql "$leader" 'SELECT now()')
}

# Makes the first of the hosts the leader, so that each login tries it before the others.
lead_on_first()
{
    [ "$leader" = a ] || admin_sql "$leader" "SELECT raft_transfer_leadership('a')" postgres
    wait_for 'new leader' have_leader a
}

# Stops all processes of the leader's server.  Its kernel still accepts connections and data.
freeze_leader()
{
    frozen=$(head -n 1 "$leader/postmaster.pid")
    kill -STOP "$frozen"
    frozen+=" $(cat "/proc/$frozen/task/$frozen/children")"
    # shellcheck disable=SC2086
    kill -STOP $frozen
    # shellcheck disable=SC2046
    wait_for 'new leader' have_leader $(all_but "$leader")
}

thaw()
{
    # shellcheck disable=SC2086
    [ -z "${frozen:-}" ] || kill -CONT $frozen
    frozen=
}

# switch_under_load command: no transaction that has begun may fail.
switch_under_load()
{
    local known

    known=$(wc -l <service.out)
    step switchover "$1"
    await_service
    expect 'failures of the switchover, except of BEGIN' '' \
        "$(tail -n +$((known + 1)) service.out | grep '^order .* failed' | grep -v 'in begin')"
}

before_failover()
{
    await_service
    switch_under_load switch_over
    for _ in 1 2; do
        step freeze freeze_leader
        await_service
        step thaw thaw
        catch_up
        await_service
        switch_under_load lead_on_first
    done
}

after_repair()
{
    await_service
}

after_failover()
{
    await_service
}

# outcomes pattern: prints the ids of the orders whose lines match.
outcomes()
{
    awk "/^order .* ($1)/ { print \$2 }" service.out | sort
}

# Prints the orders that do not have their item, or that disagree with what the service was told.
faults()
{
    owner_sql 'SELECT id FROM orders' | sort >stored
    owner_sql 'SELECT id FROM item' | sort | comm -3 stored - | sed 's/^/incomplete /'
    outcomes acknowledged | comm -23 - stored | sed 's/^/missing /'
    outcomes 'acknowledged|failed in commit' | comm -13 - stored | sed 's/^/unexpected /'
}

after_restart()
{
    catch_up
    switch_under_load switch_over
    touch stop
    wait_for 'end of the service' has_printed service stopped $WORKERS
    rm background               # nothing is left to kill
    expect faults '' "$(faults)"
    owner_sql "DELETE FROM item WHERE id = '0.0'; UPDATE orders SET id = 'planted' WHERE id = '0.0'"
    expect 'faults that were planted' 'incomplete missing unexpected' "$(faults | cut -d ' ' -f 1 | sort | xargs)"
    expect 'orders that were sent to a follower' '' "$(outcomes 'with 25006')"
}

tear_down()
{
    thaw
}
