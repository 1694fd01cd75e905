"""A shop on Django: migrations, sessions, joins, aggregates, constraints and transactions."""
import datetime
import unittest
from decimal import Decimal

import cluster
import django
from django.conf import settings
from django.contrib.sessions.backends.db import SessionStore
from django.core.management import call_command
from django.db import IntegrityError, connection, models
from django.db.models import Count, Exists, F, OuterRef, Q, Sum
from django.db.models.functions import Power, Sqrt, TruncMonth, Upper
from django_mongodb_backend.transaction import atomic

check = unittest.TestCase()
settings.configure(
    DATABASES={"default": {"ENGINE": "django_mongodb_backend", "HOST": cluster.URI, "NAME": "app"}},
    DEFAULT_AUTO_FIELD="django_mongodb_backend.fields.ObjectIdAutoField",
    INSTALLED_APPS=["django.contrib.sessions", "__main__"],
    SECRET_KEY="test",
)
django.setup()


class Maker(models.Model):
    name = models.CharField(max_length=50, unique=True)


class Product(models.Model):
    maker = models.ForeignKey(Maker, models.CASCADE)
    name = models.CharField(max_length=50, db_index=True)
    price = models.DecimalField(max_digits=8, decimal_places=2)
    stock = models.IntegerField()
    added = models.DateField(default=datetime.date(2024, 5, 17))
    details = models.JSONField(default=dict)


def names(rows):
    return sorted(row.name for row in rows)


def query(maker, products):
    check.assertEqual(names(products.filter(Q(name__icontains="(OAK)") | Q(stock__lt=5))), ["Desk (oak)", "Lamp"])
    check.assertEqual(names(products.filter(details__watts__gt=40)), ["Lamp"])
    check.assertEqual(names(products.order_by("?")), ["Desk (oak)", "Lamp"])
    check.assertEqual(products.select_related("maker").first().maker.name, maker.name)
    check.assertEqual(products.aggregate(value=Sum(F("price") * F("stock"))), {"value": Decimal("1164.46")})
    computed = products.order_by("-price").values_list(Upper("name"), Sqrt("stock"), Power("stock", 2))
    check.assertEqual(list(computed), [("DESK (OAK)", 3, 81), ("LAMP", 2, 16)])
    months = products.values(month=TruncMonth("added")).annotate(count=Count("id"))
    check.assertEqual(list(months), [{"month": datetime.date(2024, 5, 1), "count": 2}])
    has_desks = Exists(Product.objects.filter(maker=OuterRef("pk"), name__startswith="Desk"))
    check.assertEqual(names(Maker.objects.filter(has_desks)), [maker.name])
    check.assertIn("IXSCAN", Product.objects.filter(name="Lamp").explain())


def trade(name):
    maker = Maker.objects.create(name=name)
    Product.objects.bulk_create([
        Product(maker=maker, name="Lamp", price=Decimal("19.99"), stock=4, details={"watts": 60}),
        Product(maker=maker, name="Desk (oak)", price=Decimal("120.50"), stock=9),
    ])
    query(maker, Product.objects.filter(maker__name=name))
    with atomic():
        maker.product_set.update(stock=F("stock") - 1)
        maker.product_set.filter(price__gt=100).delete()
    with check.assertRaises(IntegrityError), atomic():
        maker.product_set.update(stock=0)
        Maker.objects.create(name=name)


def rename_stock():
    renamed = models.IntegerField(db_index=True)
    renamed.set_attributes_from_name("quantity")
    renamed.model = Product
    with connection.schema_editor() as editor:
        editor.alter_field(Product, Product._meta.get_field("stock"), renamed)
        editor.alter_db_table(Product, Product._meta.db_table, "archive")
    check.assertEqual([row["quantity"] for row in connection.get_collection("archive").find()], [3])


def main():
    call_command("migrate", verbosity=0)
    with connection.schema_editor() as editor:
        editor.create_model(Maker)
        editor.create_model(Product)
    session = SessionStore()
    session["cart"] = ["Lamp"]
    session.create()
    trade("First")
    cluster.kill_leader()
    trade("Second")
    check.assertEqual(SessionStore(session.session_key)["cart"], ["Lamp"])
    stock = Maker.objects.annotate(stock=Sum("product__stock")).values_list("name", "stock")
    check.assertEqual(dict(stock), {"First": 3, "Second": 3})
    check.assertEqual(Maker.objects.get(name="First").delete()[0], 2)
    rename_stock()


main()
