# A Java program that keeps documents in large objects.  The driver finds the leader by itself.

packages=libpostgresql-jdbc-java

documents()
{
    as_user java -cp "/usr/share/java/postgresql.jar:$dir" Documents \
        "jdbc:postgresql://${hosts//,/:$port,}:$port/app?targetServerType=primary&user=app&password=$password" "$@"
}

set_up()
{
    need_java
    write Documents.java <<'END'
import java.io.ByteArrayInputStream;
import java.sql.*;
import java.util.*;

public class Documents {
    static Connection db;

    static byte[] content(int id) {
        byte[] bytes = new byte[100_000 * id];
        new Random(id).nextBytes(bytes);
        return bytes;
    }

    static Blob body(int id) throws SQLException {
        ResultSet row = db.createStatement().executeQuery("SELECT body FROM document WHERE id = " + id);
        row.next();
        return row.getBlob(1);
    }

    /* Stores too much and a wrong beginning, and corrects both in a second transaction. */
    static void store(int id) throws SQLException {
        byte[] right = content(id), draft = Arrays.copyOf(right, right.length + 5000);
        Arrays.fill(draft, 0, 3000, (byte) 0);
        PreparedStatement insert = db.prepareStatement("INSERT INTO document VALUES (?, ?)");
        insert.setInt(1, id);
        insert.setBlob(2, new ByteArrayInputStream(draft));
        insert.execute();
        db.commit();
        body(id).setBytes(1, Arrays.copyOf(right, 3000));
        body(id).truncate(right.length);
    }

    static void check(int id) throws SQLException {
        Blob body = body(id);
        if (!Arrays.equals(body.getBytes(1, (int) body.length()), content(id)))
            throw new AssertionError("document " + id);
    }

    static void remove(int id) throws SQLException {
        db.createStatement().execute("DELETE FROM document WHERE id = " + id + " RETURNING lo_unlink(body)");
    }

    public static void main(String[] args) throws Exception {
        db = DriverManager.getConnection(args[0]);
        db.setAutoCommit(false);
        for (int i = 2; i < args.length; i++) {
            Documents.class.getDeclaredMethod(args[1], int.class).invoke(null, Integer.parseInt(args[i]));
            db.commit();
        }
    }
}
END
    as_user javac Documents.java
    owner_sql 'CREATE TABLE document (id int PRIMARY KEY, body oid)'
}

before_failover()
{
    documents store 1 2 3 4 50
    documents remove 2
}

after_failover()
{
    documents store 5 6 7
    documents remove 3
    documents check 1 4 5 6 7 50
    expect 'large objects' 6 "$(owner_sql 'SELECT count(*) FROM pg_largeobject_metadata')"
}
