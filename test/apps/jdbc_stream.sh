# The replication API of the JDBC driver, with pgoutput.  Its only host is at first a follower.  Before it
# resumes, the program checks and advances its slot in the ways that Debezium does.

. "$here/consumer.bash"
packages=libpostgresql-jdbc-java

# consume [position]
consume()
{
    in_background consumer java -cp "/usr/share/java/postgresql.jar:$dir" Consumer \
        "jdbc:postgresql://$address:$port/app?user=cdc&password=$password" "$@"
}

create_consumer()
{
    need_java
    write Consumer.java <<'END'
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.sql.*;
import java.util.concurrent.TimeUnit;
import org.postgresql.PGConnection;
import org.postgresql.replication.*;

public class Consumer {
    static final String REPLICATION = "&replication=database&preferQueryMode=simple&assumeMinServerVersion=10";
    static final String SLOT = "SELECT * FROM pg_replication_slots" +
        " WHERE slot_name = 'jdbc' AND database = 'app' AND plugin = 'pgoutput'";
    static LogSequenceNumber position;

    static String value(Connection db, String query, String column) throws SQLException {
        ResultSet row = db.createStatement().executeQuery(query);
        if (!row.next())
            throw new AssertionError("no row from " + query);
        return row.getString(column);
    }

    static long aheadOfUs(Connection db, String query, String column) throws SQLException {
        return LogSequenceNumber.valueOf(value(db, query, column)).asLong() - position.asLong();
    }

    static void store(LogSequenceNumber lsn, String ids) throws Exception {
        position = lsn;
        Files.writeString(Path.of("rows"), lsn.asString() + ids + "\n",
                          StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }

    static void copy(Connection plain, PGReplicationConnection api) throws Exception {
        ReplicationSlotInfo slot =
            api.createReplicationSlot().logical().withSlotName("jdbc").withOutputPlugin("pgoutput").make();
        plain.setAutoCommit(false);
        plain.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
        plain.createStatement().execute("SET TRANSACTION SNAPSHOT '" + slot.getSnapshotName() + "'");
        value(plain, "SELECT pg_current_xact_id() AS xid", "xid");
        store(slot.getConsistentPoint(), value(plain, "SELECT string_agg(' ' || id, '') AS ids FROM event", "ids"));
        plain.setAutoCommit(true);
    }

    static void seek(Connection plain, Connection replication) throws SQLException {
        if (aheadOfUs(plain, SLOT, "restart_lsn") > 0 || aheadOfUs(replication, "IDENTIFY_SYSTEM", "xlogpos") < 0)
            throw new AssertionError("our position is not between the slot's and the server's");
        if (aheadOfUs(plain, SLOT, "confirmed_flush_lsn") < 0)
            replication.createStatement().execute(
                "SELECT pg_replication_slot_advance('jdbc', '" + position.asString() + "')");
    }

    static void read(PGReplicationConnection api) throws Exception {
        PGReplicationStream stream = api.replicationStream().logical().withSlotName("jdbc")
            .withStartPosition(position).withStatusInterval(1, TimeUnit.SECONDS)
            .withSlotOption("proto_version", 1).withSlotOption("publication_names", "everything").start();
        String ids = "";
        for (ByteBuffer message; (message = stream.read()) != null;) {
            if (message.get(0) == 'I') {
                byte[] id = new byte[message.position(9).getInt()];     // the first column
                message.get(id);
                ids += " " + new String(id);
            } else if (message.get(0) == 'C') {
                store(stream.getLastReceiveLSN(), ids);
                stream.setFlushedLSN(position);
                ids = "";
            }
        }
    }

    public static void main(String[] args) throws Exception {
        if (args.length > 1)
            position = LogSequenceNumber.valueOf(args[1]);
        for (;; Thread.sleep(200)) {
            try (Connection plain = DriverManager.getConnection(args[0]);
                 Connection replication = DriverManager.getConnection(args[0] + REPLICATION)) {
                PGReplicationConnection api = replication.unwrap(PGConnection.class).getReplicationAPI();
                if (position == null)
                    copy(plain, api);
                seek(plain, replication);
                read(api);
            } catch (SQLException error) {
                System.out.println(error);
            }
        }
    }
}
END
    as_user javac -cp /usr/share/java/postgresql.jar Consumer.java
    only_node=$(all_but "$leader" | head -n 1)
    address=$(admin_sql "$only_node" 'SHOW listen_addresses')
    consume
}
