# A transaction manager in Java, which moves money between two databases, and so two groups, with the
# XA interface of the JDBC driver.  It runs all the time, and recovers after each error.

packages=libpostgresql-jdbc-java
settings='max_prepared_transactions = 20'

set_up()
{
    need_java
    local database

    admin createdb -O app bank
    catch_up
    for database in app bank; do
        owner psql -Xq -d $database -c '
            CREATE TABLE account (id int PRIMARY KEY, balance int);
            CREATE TABLE transfer (id text PRIMARY KEY, account int);
            INSERT INTO account SELECT generate_series(0, 299), 0'
    done
    write Manager.java <<'END'
import java.io.File;
import java.sql.*;
import java.util.*;
import javax.sql.XAConnection;
import javax.transaction.xa.*;
import org.postgresql.xa.PGXADataSource;

/* Each thread has its own format id and accounts, and prints the transfers that it decides to commit. */
public class Manager extends Thread {
    record Branch(int getFormatId, String id, int side) implements Xid {
        public byte[] getGlobalTransactionId() { return id.getBytes(); }
        public byte[] getBranchQualifier() { return new byte[] {(byte) side}; }
    }

    static String[] urls;
    final XAConnection[] links = new XAConnection[2];
    final Set<String> decided = new HashSet<>();
    int me, count;

    Xid branch(String id, int side) {
        return new Branch(me, id, side);
    }

    /* A real manager gives up after any other error than XAER_RMFAIL, and reports a heuristic outcome. */
    void finish(int side, Xid xid) throws SQLException, XAException {
        try {
            if (decided.contains(new String(xid.getGlobalTransactionId())))
                links[side].getXAResource().commit(xid, false);
            else
                links[side].getXAResource().rollback(xid);
        } catch (XAException e) {
            if (e.errorCode != XAException.XAER_RMFAIL)
                System.out.println("heuristic " + e.errorCode + " " + e.getCause());
            throw e;
        }
    }

    void recover(int side) throws SQLException, XAException {
        PGXADataSource source = new PGXADataSource();
        source.setUrl(urls[side]);
        if (links[side] != null)
            links[side].close();
        links[side] = source.getXAConnection();
        for (Xid xid : links[side].getXAResource().recover(XAResource.TMSTARTRSCAN))
            if (xid.getFormatId() == me) {
                finish(side, xid);
                System.out.println("recovered " + me);
            }
    }

    /* Lets one thread wait here while the file "hold" exists. */
    void hold(int thread) throws InterruptedException {
        if (me == thread && new File("hold").exists())
            System.out.println("holding " + me);
        while (me == thread && new File("hold").exists())
            sleep(50);
    }

    void transfer() throws Exception {
        String id = me + "." + ++count;
        int account = 100 * me + count % 100;
        for (int side = 0; side < 2; side++) {
            Statement statement = links[side].getConnection().createStatement();
            links[side].getXAResource().start(branch(id, side), XAResource.TMNOFLAGS);
            statement.execute("UPDATE account SET balance = balance + " + (2 * side - 1) + " WHERE id = " + account);
            statement.execute("INSERT INTO transfer VALUES ('" + id + "', " + account + ")");
            links[side].getXAResource().end(branch(id, side), XAResource.TMSUCCESS);
        }
        links[0].getXAResource().prepare(branch(id, 0));
        hold(0);
        links[1].getXAResource().prepare(branch(id, 1));
        decided.add(id);
        System.out.println("decided " + id);
        finish(0, branch(id, 0));
        hold(1);
        finish(1, branch(id, 1));
    }

    public void run() {
        for (;;)
            try {
                sleep(200);
                recover(0);
                recover(1);
                for (; !new File("stop").exists(); sleep(30))
                    transfer();
                System.out.println("stopped " + me);
                return;
            } catch (Exception e) {
                System.out.println("error " + e + " " + e.getCause());
            }
    }

    public static void main(String[] args) {
        urls = args;
        for (int i = 0; i < 3; i++) {
            Manager thread = new Manager();
            thread.me = i;
            thread.start();
        }
    }
}
END
    as_user javac -cp /usr/share/java/postgresql.jar Manager.java
    in_background manager java -cp "/usr/share/java/postgresql.jar:$dir" Manager \
        "jdbc:postgresql://${hosts//,/:$port,}:$port/"{app,bank}"?targetServerType=primary&user=app&password=$password"
}

# lines word: prints how many of the manager's lines begin with it.
lines()
{
    grep -c "^$1" manager.out || true
}

# has_printed word n
has_printed()
{
    [ "$(lines "$1")" -ge "$2" ]
}

# Waits until each thread has made further transfers.
work()
{
    local thread

    for thread in 0 1 2; do
        wait_for transfers has_printed "decided $thread" $(($(lines "decided $thread") + 10))
    done
}

# Leaves one transfer half prepared and one half committed, through the repair and the kill.
before_failover()
{
    wait_for transfers has_printed decided 1
    for _ in 1 2 3; do
        switch_over
        work
    done
    touch hold
    wait_for 'held transfers' has_printed holding 2
}

after_failover()
{
    local rollbacks commits

    rollbacks=$(lines 'recovered 0')
    commits=$(lines 'recovered 1')
    rm hold
    wait_for 'recovered rollback' has_printed 'recovered 0' $((rollbacks + 1))
    wait_for 'recovered commit' has_printed 'recovered 1' $((commits + 1))
    work
}

after_restart()
{
    local database

    for _ in 1 2; do
        catch_up
        kill_leader
        work
        start_server "$dead"
    done
    touch stop
    wait_for 'end of the manager' has_printed stopped 3
    rm background               # nothing is left to kill
    expect 'heuristic outcomes' '' "$(grep ^heuristic manager.out)"
    for database in app bank; do
        diff <(sed -n 's/^decided //p' manager.out | sort) \
            <(admin_sql "$leader" 'SELECT id FROM transfer' $database | sort)
        expect "wrong balances in $database" '' "$(admin_sql "$leader" 'SELECT id FROM account a
            WHERE abs(balance) <> (SELECT count(*) FROM transfer WHERE account = a.id)' $database 2>&1)"
        expect "prepared in $database" 0 "$(admin_sql "$leader" 'SELECT count(*) FROM pg_prepared_xacts' $database)"
    done
}
