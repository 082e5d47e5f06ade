# A service with node-postgres and its pool.  The driver takes one host, and is given a follower.

packages=ca-certificates
version=8.23.1
settings="raft_pg.relay_roles = 'app'"

set_up()
{
    need_version node 26 --version
    npm install --prefix "$dir" --ignore-scripts --no-audit --no-fund "pg@$version"
    write service.js <<'END'
const fs = require('fs');
const pg = require('pg');

const pool = new pg.Pool({ max: 4 });
const note = (file, line) => fs.appendFileSync(file, line + '\n');

/* Places orders, and notes those whose COMMIT has returned, and where the others have failed. */
async function work(worker) {
    for (let n = 0; !fs.existsSync('closed'); n++) {
        let client, stage = 'connect', failure;
        try {
            client = await pool.connect();
            stage = 'begin';
            await client.query('BEGIN');
            stage = 'transaction';
            await client.query('INSERT INTO orders VALUES ($1)', [`${worker}.${n}`]);
            await client.query('NOTIFY orders');
            await client.query('COMMIT');
            note('acknowledged', `${worker}.${n}`);
        } catch (error) {
            note('failures', `${stage}: ${failure = error}`);
        }
        client?.release(failure);
        await new Promise(resolve => setTimeout(resolve, 10));
    }
}

/* Notes the server on which it has got a notification, and listens again when its session ends. */
async function listen() {
    const client = new pg.Client();
    client.on('error', () => {}).on('end', listen);
    await client.connect();
    const server = (await client.query('SHOW cluster_name')).rows[0].cluster_name;
    client.once('notification', () => note('notified', server));
    await client.query('LISTEN orders');
}

pool.on('error', () => {}).on('connect', client => client.on('error', () => {}));
listen();
Promise.all([1, 2, 3, 4].map(work)).then(() => process.exit());
END
    as_user touch acknowledged failures notified
    owner_sql 'CREATE TABLE orders (id text PRIMARY KEY)'
}

have_acknowledged()
{
    [ "$(wc -l <acknowledged)" -ge "$1" ]
}

# Waits until the service writes and listens on the present leader.
wait_for_service()
{
    wait_for orders have_acknowledged $(($(wc -l <acknowledged) + 100))
    wait_for notification grep -q "$leader" notified
    : >notified
}

# The service's only host is neither the leader nor the successor, so it is not killed.
before_failover()
{
    local others=(${nodes[*]/$leader}) address

    address=$(admin_sql "${others[0]}" 'SHOW listen_addresses')
    as_user PGHOST="$address" PGPORT=$port PGDATABASE=app PGUSER=app PGPASSWORD="$password" \
        node service.js &
    service=$!
    wait_for_service
    admin_sql "$leader" "SELECT raft_transfer_leadership('${others[1]}')"
    wait_for 'new leader' have_leader "${others[1]}"
    wait_for_service
    expect 'failures of the switchover, except of BEGIN' '' "$(grep -v '^begin' failures)"
}

after_failover()
{
    wait_for_service
    tear_down
    wait $service
    cat failures
    expect 'connections that have failed' '' "$(grep '^connect' failures)"
    expect 'orders that were acknowledged and are missing' '' \
        "$(comm -23 <(sort acknowledged) <(owner_sql 'SELECT id FROM orders' | sort))"
}

tear_down()
{
    touch "$dir/closed"
}
