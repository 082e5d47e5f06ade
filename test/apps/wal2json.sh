# wal2json, read by psycopg2, which is given all hosts.  It resumes at the LSN in the plugin's own output.

. "$here/consumer.bash"
packages="postgresql-$major-wal2json python3-psycopg2"
allow_plugin wal2json

# consume [position]
consume()
{
    in_background consumer /usr/bin/python3 consumer.py \
        "host=$hosts port=$port dbname=app user=cdc password=$password" "$@"
}

create_consumer()
{
    write consumer.py <<'END'
import json, sys, time
from contextlib import closing
import psycopg2, psycopg2.extras

def connect():
    return closing(psycopg2.connect(sys.argv[1], psycopg2.extras.LogicalReplicationConnection))

def store(lsn, ids):
    global position
    position = lsn
    with open('rows', 'a') as rows:
        rows.write(' '.join([lsn, *map(str, ids)]) + '\n')

def copy():
    with connect() as replication, closing(psycopg2.connect(sys.argv[1])) as plain:
        slot, table = replication.cursor(), plain.cursor()
        slot.create_replication_slot('json', output_plugin='wal2json')
        _, lsn, snapshot, _ = slot.fetchone()
        plain.isolation_level = 'REPEATABLE READ'
        table.execute('SET TRANSACTION SNAPSHOT %s; SELECT id FROM event', [snapshot])
        store(lsn, [row[0] for row in table])

def take(message):
    transaction = json.loads(message.payload)
    store(transaction['nextlsn'], [change['columnvalues'][0] for change in transaction['change']])
    message.cursor.send_feedback(flush_lsn=message.data_start)

if len(sys.argv) > 2:
    position = sys.argv[2]
else:
    copy()
while True:
    try:
        with connect() as replication:
            stream = replication.cursor()
            stream.start_replication('json', start_lsn=position, status_interval=1, options={'include-lsn': '1'})
            stream.consume_stream(take)
    except psycopg2.Error as error:
        print(error, flush=True)
        time.sleep(0.2)
END
    consume
}
