# Django with two databases: a router keeps the sessions apart from the users.

packages='python3-django python3-psycopg2'

set_up()
{
    admin psql -Xq -v ON_ERROR_STOP=1 <<'END'
CREATE DATABASE sessions;
GRANT ALL PRIVILEGES ON DATABASE sessions TO app;
ALTER DATABASE sessions OWNER TO app;
ALTER ROLE app IN DATABASE sessions SET timezone = 'UTC';
END
    write settings.py <<'END'
SECRET_KEY = "test"
DATABASES = {alias: {"ENGINE": "django.db.backends.postgresql", "NAME": name}
             for alias, name in (("default", "app"), ("sessions", "sessions"))}
INSTALLED_APPS = ["django.contrib." + name for name in ("auth", "contenttypes", "sessions")]

class Router:
    def db_for_read(self, model, **hints):
        return "sessions" if model._meta.app_label == "sessions" else "default"
    db_for_write = db_for_read

    def allow_migrate(self, db, app_label, **hints):
        return (db == "sessions") == (app_label == "sessions")

DATABASE_ROUTERS = [Router()]
END
    manage migrate
    manage migrate --database sessions
}

# log_in name: creates a user with a session, and prints the users of all sessions.
log_in()
{
    manage shell -c "
from django.contrib.auth.models import User
from django.contrib.sessions.models import Session
from django.test import Client
Client().force_login(User.objects.create(username='$1'))
for session in Session.objects.order_by('expire_date'):
    print(User.objects.get(id=session.get_decoded()['_auth_user_id']))" | xargs
}

before_failover()
{
    expect 'users with a session' ann "$(log_in ann)"
}

after_failover()
{
    expect 'users with a session' 'ann bob' "$(log_in bob)"
}
