# Django's test runner, which creates a database of its own, migrates it, and drops it.  With --parallel,
# it makes a copy of that for each process.

packages='python3-django python3-psycopg2'

set_up()
{
    admin psql -Xq -c 'ALTER ROLE app CREATEDB'
    write settings.py <<'END'
SECRET_KEY = "test"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "app"}}
INSTALLED_APPS = ["django.contrib.auth", "django.contrib.contenttypes"]
END
    write cases.py <<'END'
from django.contrib.auth.models import User
from django.test import TestCase, TransactionTestCase

class Users:
    def test_begins_empty(self):
        User.objects.create(username="ann")
        self.assertEqual(User.objects.count(), 1)

class RolledBack(Users, TestCase): pass
class Committed(Users, TransactionTestCase): pass
END
}

before_failover()
{
    manage test cases --noinput
    manage test cases --noinput --parallel 2
    manage test cases --noinput --parallel 2 --keepdb
    expect databases 'app postgres test_app test_app_1 test_app_2' "$(databases "$leader" | xargs)"
}

after_failover()
{
    expect 'users in a kept copy' 0 "$(admin_sql "$leader" 'SELECT count(*) FROM auth_user' test_app_2)"
    manage test cases --noinput --parallel 2 --keepdb
    manage test cases --noinput --parallel 2        # drops the kept databases first
    expect databases 'app postgres' "$(databases "$leader" | xargs)"
}
