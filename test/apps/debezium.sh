# Debezium's embedded engine, from Maven Central, with the manual's settings.  It takes one host, which is
# HAProxy.  It may repeat events, but must miss none, and nobody restarts it after a change of leader.

. "$here/consumer.bash"
. "$here/haproxy.bash"
. "$here/maven.bash"
packages+=' haproxy'
version=3.8.0.Final
rate=50
STOCK=1000                      # rows of the table that gets incremental snapshots

start_consumer()
{
    in_background consumer java -XX:TieredStopAtLevel=1 -cp "$dir/jars/*:$dir" Consumer
}

# events table: prints the id of each event.
events()
{
    awk -v table="$1" '$1 == table { print $2 }' events
}

received()
{
    events event | sort -u
}

# Debezium needs slf4j-api 2.0, but Maven would choose the 1.7 of another dependency.
create_consumer()
{
    fetch_jars org.slf4j:slf4j-{api,simple}:2.0.20 io.debezium:debezium-{embedded,connector-postgres}:$version
    start_haproxy '/on-marked-down/d; /tcp-request/d'
    owner_sql "CREATE TABLE stock AS SELECT generate_series(1, $STOCK) AS id; ALTER TABLE stock ADD PRIMARY KEY (id);
        CREATE TABLE signals (id text PRIMARY KEY, type text NOT NULL, data text);
        GRANT INSERT ON signals TO cdc"
    write debezium.properties <<END
name=app
connector.class=io.debezium.connector.postgresql.PostgresConnector
topic.prefix=app
offset.storage=org.apache.kafka.connect.storage.FileOffsetBackingStore
offset.storage.file.filename=offsets
offset.flush.interval.ms=500
database.hostname=$network.9
database.port=$port
database.user=cdc
database.password=$password
database.dbname=app
plugin.name=pgoutput
publication.name=everything
publication.autocreate.mode=disabled
schema.exclude.list=raft
errors.max.retries=-1
heartbeat.interval.ms=10000
signal.data.collection=public.signals
incremental.snapshot.chunk.size=20
END
    write Consumer.java <<'END'
import io.debezium.embedded.Connect;
import io.debezium.engine.DebeziumEngine;
import java.io.*;
import java.util.Properties;
import org.apache.kafka.connect.data.Struct;

public class Consumer {
    public static void main(String[] args) throws Exception {
        Properties properties = new Properties();
        PrintStream events = new PrintStream(new FileOutputStream("events", true), true);

        properties.load(new FileReader("debezium.properties"));
        DebeziumEngine.create(Connect.class).using(properties).notifying(event -> {
            String[] topic = event.destination().split("\\.");

            if (topic.length == 3 && event.value().key() instanceof Struct key)
                events.println(topic[2] + " " + key.get("id"));
        }).build().run();
    }
}
END
    as_user javac -proc:none -cp 'jars/*' Consumer.java
    start_consumer
}

request_snapshot()
{
    known=$(events stock | wc -l)
    owner_sql "INSERT INTO signals VALUES (gen_random_uuid(), 'execute-snapshot', '{\"data-collections\": [\"public.stock\"]}')"
}

# has_stock n: succeeds if so many different rows have come since request_snapshot.
has_stock()
{
    [ "$(events stock | tail -n +$((known + 1)) | sort -u | wc -l)" -ge "$1" ]
}

# A change of leader can abandon an incremental snapshot, so the manual has it requested again.
after_restart()
{
    start_writers
    catch_up
    request_snapshot
    wait_for 'beginning of the snapshot' has_stock 1
    step 'switchover within an incremental snapshot' switch_over
    await_consumer
    request_snapshot
    wait_for 'end of the snapshot' has_stock $STOCK
    after_failover
    stop_consumer
}

tear_down()
{
    rm -f writing
    stop_haproxy
}
