# Django with contrib.postgres: migrations that create extensions and build indexes concurrently.

packages='python3-django python3-psycopg2'

set_up()
{
    write settings.py <<'END'
SECRET_KEY = "test"
USE_TZ = True
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "app"}}
INSTALLED_APPS = ["django.contrib." + name for name in
                  ("auth", "contenttypes", "sessions", "sites", "flatpages", "postgres")] + ["hotel"]
END
    write hotel/models.py <<'END'
from django.contrib.postgres import constraints, fields, search
from django.db import models

class Booking(models.Model):
    guest = models.ForeignKey("auth.User", models.CASCADE)
    room = models.IntegerField()
    nights = fields.IntegerRangeField()
    wishes = fields.HStoreField(default=dict)
    tags = fields.ArrayField(models.TextField(), default=list)
    bill = models.JSONField(default=dict)
    note = models.TextField()
    words = search.SearchVectorField(null=True)

    class Meta:
        constraints = [constraints.ExclusionConstraint(
            name="one_guest", expressions=[("room", "="), ("nights", "&&")])]
END
    write hotel/migrations/__init__.py </dev/null
    write hotel/migrations/0001_extensions.py <<'END'
from django.contrib.postgres import operations as o
from django.db import migrations

class Migration(migrations.Migration):
    operations = [o.HStoreExtension(), o.TrigramExtension(), o.BtreeGistExtension(),
                  o.CITextExtension(), o.UnaccentExtension(), o.CryptoExtension()]
END
    manage makemigrations hotel --name booking
    write hotel/migrations/0003_index.py <<'END'
from django.contrib.postgres import indexes, operations
from django.db import migrations

class Migration(migrations.Migration):
    atomic = False
    dependencies = [("hotel", "0002_booking")]
    operations = [operations.AddIndexConcurrently(
        "booking", indexes.GinIndex(name="similar", fields=["note"], opclasses=["gin_trgm_ops"]))]
END
    manage migrate
}

# book name room
book()
{
    manage shell -c "
from django.contrib.auth.models import User
from django.contrib.postgres.search import SearchVector
from hotel.models import Booking
guest = User.objects.create_user('$1', password='secret')
Booking.objects.bulk_create(
    Booking(guest=guest, room=$2, nights=(n, n + 1), wishes={'floor': str(n)}, tags=['$1'],
            bill={'sum': n}, note='quiet rooms') for n in range(100))
guest.booking_set.update(words=SearchVector('note'))"
}

before_failover()
{
    book ann 1
    book bob 2
    manage shell -c "
from django.contrib.auth.models import User
User.objects.get(username='bob').delete()"
}

after_failover()
{
    manage migrate --check
    book cy 2
    manage shell -c "
from django.contrib.auth import authenticate
from django.db import IntegrityError
from hotel.models import Booking
from unittest import TestCase
ann = authenticate(username='ann', password='secret')
assert ann.booking_set.filter(words='room', note__trigram_similar='quiet room').count() == 100
assert ann.booking_set.get(wishes__floor='7').bill == {'sum': 7}
assert Booking.objects.count() == 200
with TestCase().assertRaisesRegex(IntegrityError, 'one_guest'):
    Booking.objects.create(guest=ann, room=1, nights=(3, 9))"
    manage migrate hotel 0002       # DROP INDEX CONCURRENTLY
    manage migrate
    manage inspectdb hotel_booking
}
