# A Django migration that creates roles in the same transaction as a table and its policy.

packages='python3-django python3-psycopg2'

set_up()
{
    admin psql -Xq -c 'ALTER ROLE app CREATEROLE'
    write settings.py <<'END'
SECRET_KEY = "test"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "app"}}
INSTALLED_APPS = ["reports"]
END
    write reports/migrations/__init__.py </dev/null
    write reports/migrations/0001_analyst.py <<END
from django.db import migrations

class Migration(migrations.Migration):
    operations = [migrations.RunSQL("""
        CREATE ROLE readers;
        CREATE ROLE analyst LOGIN PASSWORD '$password';
        GRANT readers TO analyst;
        ALTER ROLE analyst SET statement_timeout = '5min';
        CREATE TABLE report AS SELECT generate_series(1, 10) AS id;
        ALTER TABLE report ENABLE ROW LEVEL SECURITY;
        CREATE POLICY published ON report TO readers USING (id <= 3);
        GRANT SELECT ON report TO readers""",
        "DROP TABLE report; DROP ROLE analyst, readers")]
END
    manage migrate
}

before_failover()
{
    expect "what the migration's role sees" '3|5min' \
        "$(owner psql -XAt -U analyst -c "SELECT count(*), current_setting('statement_timeout') FROM report")"
}

after_failover()
{
    before_failover
    manage migrate reports zero
    holds "SELECT to_regrole('analyst') IS NULL"
    manage migrate
    before_failover
}
