# The test suite of pgx, Go's driver, which speaks the protocol by itself: pipelines, COPY, cancel requests,
# notifications, large objects, and each way to log in.  Its roles and pg_hba.conf are those of its sources.

. "$here/go_suite.bash"
module=github.com/jackc/pgx/v5
version=v5.14.1
at_least=2500
settings="raft_pg.relay_roles = 'app'"

# Both certificates sign themselves.
create_certificates()
{
    as_user openssl req -x509 -noenc -newkey rsa:2048 -subj /CN=localhost -keyout server.key -out server.crt
    as_user openssl genrsa -traditional -aes256 -passout pass:certpw -out client.key 2048
    as_user openssl req -x509 -key client.key -passin pass:certpw -subj /CN=pgx_sslcert -out client.crt
}

configure_server()
{
    [ -e server.crt ] || create_certificates
    as_user cp server.key server.crt "$1"
    as_user cp client.crt "$1/root.crt"
    cat suite/testsetup/postgresql_ssl.conf >>"$1/postgresql.conf"
    cat suite/testsetup/pg_hba.conf "$1/pg_hba.conf" >hba
    cat hba >"$1/pg_hba.conf"
}

# Superusers are relayed only if they are members of a relayed role.
prepare_database()
{
    as_user psql -Xq -v ON_ERROR_STOP=1 -h "$dir/$1" -p $port -U postgres app -f suite/testsetup/postgresql_setup.sql \
        -c 'GRANT app TO pgx_ssl, pgx_sslcert, pgx_md5, pgx_pw, pgx_scram'
}

environment()
{
    local tcp="host=$2 port=$port dbname=app password=secret"

    cat <<END
PGX_TEST_DATABASE=$tcp user=pgx_md5 sslmode=disable
PGX_TEST_UNIX_SOCKET_CONN_STRING=host=$dir/$1 port=$port dbname=app user=pgx_md5
PGX_TEST_TCP_CONN_STRING=$tcp user=pgx_md5
PGX_TEST_MD5_PASSWORD_CONN_STRING=$tcp user=pgx_md5
PGX_TEST_PLAIN_PASSWORD_CONN_STRING=$tcp user=pgx_pw
PGX_TEST_SCRAM_PASSWORD_CONN_STRING=$tcp user=pgx_scram
PGX_TEST_SCRAM_PLUS_CONN_STRING=$tcp user=pgx_ssl sslmode=require channel_binding=require
PGX_TEST_TLS_CONN_STRING=$tcp user=pgx_ssl sslmode=require channel_binding=disable
PGX_TEST_TLS_CLIENT_CONN_STRING=$tcp user=pgx_sslcert sslmode=require sslcert=$dir/client.crt sslkey=$dir/client.key
PGX_SSL_PASSWORD=certpw
END
}
