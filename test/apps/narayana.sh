# Narayana, the transaction manager of WildFly and Quarkus, moves money between two databases, and so two
# groups.  Its prepares are so slow that each change of leader falls between the two phases of some transfers.
# Only its recovery manager finishes these, and only if the errors that it has got let it try again.

. "$here/maven.bash"
version=7.3.4.Final
settings='max_prepared_transactions = 40'

set_up()
{
    local database

    fetch_jars org.jboss.narayana.jta:narayana-jta:$version $DRIVER org.jboss.logging:jboss-logging:3.6.3.Final \
        jakarta.transaction:jakarta.transaction-api:2.0.1 org.jboss:jboss-transaction-spi:8.0.0.Final
    admin createdb -O app bank
    catch_up
    for database in app bank; do
        owner psql -Xq -d $database -c '
            CREATE TABLE account (id int PRIMARY KEY, balance int);
            CREATE TABLE transfer (id text PRIMARY KEY, account int, delay interval);
            INSERT INTO account SELECT generate_series(0, 499), 0'
    done
    owner psql -Xq -d bank -c "
        CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN PERFORM pg_sleep_for(NEW.delay); RETURN NULL; END';
        CREATE CONSTRAINT TRIGGER delay AFTER INSERT ON transfer INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION delay()"
    write Transfers.java <<'END'
import com.arjuna.ats.arjuna.common.*;
import com.arjuna.ats.arjuna.recovery.RecoveryManager;
import com.arjuna.ats.internal.jta.recovery.arjunacore.XARecoveryModule;
import com.arjuna.ats.jta.common.jtaPropertyManager;
import com.arjuna.ats.jta.recovery.XAResourceRecoveryHelper;
import jakarta.transaction.*;
import java.io.File;
import java.lang.reflect.Proxy;
import java.sql.*;
import javax.transaction.xa.*;
import org.postgresql.core.BaseConnection;
import org.postgresql.xa.PGXAConnection;

public class Transfers {
    /* The connection to one database, for a thread or for the recovery manager.  It reports the latter's decisions. */
    static class Link implements XAResourceRecoveryHelper {
        final String url;
        Connection connection;
        XAResource resource;

        Link(String url) { this.url = url; }

        XAResource open(boolean reports) throws SQLException {
            if (connection != null && connection.isValid(1))
                return resource;
            connection = DriverManager.getConnection(url);
            return resource = new PGXAConnection(connection.unwrap(BaseConnection.class)) {
                public void commit(Xid xid, boolean onePhase) throws XAException {
                    super.commit(xid, onePhase);
                    if (reports) System.out.println("recovered by commit");
                }

                public void rollback(Xid xid) throws XAException {
                    super.rollback(xid);
                    if (reports) System.out.println("recovered by rollback");
                }
            };
        }

        public boolean initialise(String unused) { return true; }
        public XAResource[] getXAResources() throws SQLException { return new XAResource[] {open(true)}; }
    }

    /* Returns a third participant, which has changed nothing, and takes so long to say that. */
    static XAResource bystander(int thread, int seconds) {
        return (XAResource) Proxy.newProxyInstance(Link.class.getClassLoader(), new Class<?>[] {XAResource.class},
            (self, method, args) -> switch (method.getName()) {
                case "prepare" -> {
                    System.out.println("prepared " + thread);
                    Thread.sleep(1000L * seconds);
                    yield XAResource.XA_RDONLY;
                }
                case "equals", "isSameRM" -> self == args[0];
                case "hashCode" -> thread;
                case "setTransactionTimeout" -> false;
                default -> null;
            });
    }

    /* Each thread has its own accounts.  The delays are those of the bank's PREPARE TRANSACTION, and of the bystander. */
    static void work(int thread, int bankDelay, int bystanderDelay, String[] urls) throws Exception {
        TransactionManager manager = com.arjuna.ats.jta.TransactionManager.transactionManager();
        Link[] links = {new Link(urls[0]), new Link(urls[1])};

        for (int n = 0; !new File("stop").exists(); n++, Thread.sleep(50)) {
            String id = thread + "." + n;
            int account = 100 * thread + n % 100, amount = -1;

            manager.begin();
            try {
                for (Link link : links) {
                    if (!manager.getTransaction().enlistResource(link.open(false)))
                        throw new SQLException("could not enlist");
                    link.connection.createStatement().execute(
                        "UPDATE account SET balance = balance + %d WHERE id = %d; INSERT INTO transfer VALUES ('%s', %d, '%d s')"
                            .formatted(amount, account, id, account, bankDelay));
                    amount = -amount;
                }
                manager.getTransaction().enlistResource(bystander(thread, bystanderDelay));
            } catch (SQLException e) {
                manager.setRollbackOnly();
            }
            try {
                manager.commit();
                System.out.println("committed " + id);
            } catch (RollbackException e) {
                System.out.println("aborted " + id);
            } catch (HeuristicMixedException | HeuristicRollbackException e) {
                System.out.println("heuristic " + id);
            }
        }
        System.out.println("stopped " + thread);
    }

    public static void main(String[] urls) {
        int[][] delays = {{0, 0}, {0, 1}, {0, 8}, {1, 0}, {8, 0}};      /* around raft_pg.drain_timeout */

        recoveryPropertyManager.getRecoveryEnvironmentBean().setPeriodicRecoveryPeriod(1);
        recoveryPropertyManager.getRecoveryEnvironmentBean().setRecoveryBackoffPeriod(1);
        jtaPropertyManager.getJTAEnvironmentBean().setOrphanSafetyInterval(2000);
        RecoveryManager.manager();
        for (String url : urls)
            XARecoveryModule.getRegisteredXARecoveryModule().addXAResourceRecoveryHelper(new Link(url));
        for (int i = 0; i < delays.length; i++) {
            int thread = i;

            new Thread(() -> {
                try {
                    work(thread, delays[thread][0], delays[thread][1], urls);
                } catch (Exception e) {
                    e.printStackTrace();
                    System.exit(1);
                }
            }).start();
        }
    }
}
END
    start_java manager Transfers "$(jdbc_url app)" "$(jdbc_url bank)"
}

# Waits until each thread has made a further transfer, and one has just prepared both branches for 8 s.
work()
{
    local thread before=()

    for thread in 0 1 2 3 4; do
        before+=("$(lines manager "committed $thread")")
    done
    for thread in 0 1 2 3 4; do
        wait_for "transfer of thread $thread" has_printed manager "committed $thread" $((before[thread] + 1))
    done
    expect 'heuristic outcomes' '' "$(grep ^heuristic manager.out)"
    await_lines manager 'prepared 2' 1
}

before_failover()
{
    for _ in 1 2 3; do
        work
        step switchover switch_over
    done
}

after_repair()
{
    work
}

after_failover()
{
    work
}

# has_nothing_prepared database
has_nothing_prepared()
{
    [ "$(admin_sql "$leader" 'SELECT count(*) FROM pg_prepared_xacts' "$1")" = 0 ]
}

# faults_in database: prints where it disagrees with the outcomes that the manager has reported.
faults_in()
{
    sed -n 's/^committed //p' manager.out | sort >committed
    admin_sql "$leader" 'SELECT id FROM transfer' "$1" | sort >stored
    comm -23 committed stored | sed 's/^/missing /'
    comm -13 committed stored | sed 's/^/unexpected /'
    admin_sql "$leader" "SELECT 'unbalanced ' || id FROM account a
        WHERE abs(balance) <> (SELECT count(*) FROM transfer WHERE account = a.id)" "$1" 2>&1
}

after_restart()
{
    local database decision

    catch_up
    await_lines manager 'prepared 2' 1
    step 'kill -9' kill_leader
    start_server "$dead"
    work
    touch stop
    wait_for 'end of the transfers' has_printed manager stopped 5
    expect 'heuristic outcomes' '' "$(grep ^heuristic manager.out)"
    for database in app bank; do
        wait_for "recovery of $database" has_nothing_prepared $database
        expect "faults in $database" '' "$(faults_in $database)"
    done
    admin_sql "$leader" "DELETE FROM transfer WHERE id = (SELECT min(id) FROM transfer);
        INSERT INTO transfer VALUES ('planted')" bank
    expect 'faults that were planted' 'missing unbalanced unexpected' "$(faults_in bank | cut -d ' ' -f 1 | sort | xargs)"
    for decision in commit rollback; do
        has_printed manager "recovered by $decision" 1 || die "the recovery manager has made no $decision"
    done
    printf '%d transfers, %d branches recovered … ' "$(lines manager committed)" "$(lines manager recovered)" >&3
}
