"""The shapes. Each builds the commands of one call; a list that ends with `COMMIT` is a transaction."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .commands import (
    COMMIT,
    Command,
    aggregate,
    count,
    delete,
    distinct,
    expr,
    find,
    find_and_update,
    find_one,
    group,
    insert,
    keys,
    large,
    lookup,
    match,
    top,
    update,
)
from .data import Document, Parameters, money
from .large_values import LARGE_VALUES
from .search import GEO, TEXT

Shape = Callable[[Parameters], Command | list[Command]]

NEWEST = "-createdAt"
OPEN = {"$in": ["new", "paid"]}
ONE, REVENUE = {"$sum": 1}, {"$sum": "$total"}
COLUMNS = {"$project": keys("_id number tenant user status createdAt updatedAt total")}
CUSTOMER = lookup("users", "user", "_id", "customer")
ITEMS = {"$unwind": "$items"}
ITEM_REVENUE = {"$sum": {"$multiply": ["$items.price", "$items.qty"]}}


def prisma(field: str, operator: str, value: Any) -> Document:
    """Prisma filters with expressions, and excludes a missing field in each comparison."""
    return {"$and": [{operator: [f"${field}", {"$literal": value}]}, {"$ne": [f"${field}", "$$REMOVE"]}]}


def django_join(collection: str, local: str, foreign: str) -> list[Document]:
    condition = expr({"$and": [{"$eq": ["$$parent__field__0", f"${foreign}"]}]})
    join = {"from": collection, "let": {"parent__field__0": f"${local}"}, "pipeline": [condition], "as": collection}
    return [{"$lookup": join}, {"$unwind": f"${collection}"}]


def bulk_upsert(p: Parameters) -> Command:
    ids = p.rng.sample(range(max(1000, 2 * p.data.users)), 1000)
    updates = [{"q": {"_id": n}, "u": {"$set": {"count": n % 97, "syncedAt": p.now}}, "upsert": True} for n in ids]
    effect = find({"_id": {"$in": ids}}, on="stock")
    return Command({"update": "stock", "updates": updates}, effect=effect, is_retryable=True)


MONGOOSE: dict[str, Shape] = {
    "find-by-id": lambda p: find_one({"_id": p.id}),
    "find-by-email": lambda p: find_one({"email": p.email}, on="users"),
    "exists": lambda p: find_one({"user": p.user, "status": "done"}, projection=keys("_id")),
    "populate": lambda p: find({"_id": {"$in": p.users(20)}}, on="users"),
    "populate-virtual": lambda p: find({"user": {"$in": p.users(10)}}),
    "history": lambda p: find({"user": p.frequent_user, "deletedAt": None}, NEWEST, 20),
    "page-with-count": lambda p: [
        find({"user": p.frequent_user}, NEWEST, 10, skip=10), count({"user": p.frequent_user})
    ],
    "page-by-offset": lambda p: find({}, "-createdAt -_id", 20, skip=p.rng.randrange(900, 1100)),
    "page-by-id": lambda p: find({"_id": {"$lt": p.id}}, "-_id", 20),
    "page-by-keyset": lambda p: find(
        {"$or": [{"createdAt": {"$lt": p.created}}, {"createdAt": p.created, "_id": {"$lt": p.id}}]},
        "-createdAt -_id", 20,
    ),
    "catalog": lambda p: find({"category": p.category, "price": {"$lte": money(15_000)}}, "-price", 24, "products"),
    "search": lambda p: find({"name": {"$regex": f"{p.name} a", "$options": "i"}}, "name", 20, "users"),
    "estimated-count": lambda p: Command({"count": "orders"}),
}

PRISMA: dict[str, Shape] = {
    "find-unique": lambda p: aggregate(expr(prisma("_id", "$eq", p.id)), {"$limit": 1}, COLUMNS),
    "find-many": lambda p: aggregate(
        expr(prisma("user", "$eq", p.user), prisma("status", "$eq", "done")), *top(NEWEST, 20), COLUMNS
    ),
    "page": lambda p: aggregate(
        expr(prisma("createdAt", "$gte", p.time)), {"$sort": keys("createdAt")}, {"$skip": 40}, {"$limit": 20}, COLUMNS
    ),
    "include": lambda p: aggregate(
        expr({"$in": ["$_id", [{"$literal": user} for user in p.users(20)]]}, {"$ne": ["$_id", "$$REMOVE"]}),
        {"$project": keys("_id email name")}, on="users",
    ),
    "count": lambda p: aggregate(
        expr(prisma("tenant", "$eq", p.tenant), prisma("status", "$eq", "new")), group(None, count_all=ONE)
    ),
    "group-by": lambda p: aggregate(
        expr(prisma("user", "$eq", p.frequent_user)), group({"status": "$status"}, sum_total=REVENUE)
    ),
}

DJANGO: dict[str, Shape] = {
    "get": lambda p: aggregate(expr({"$eq": ["$email", p.email]}), {"$limit": 21}, on="users"),
    "admin-list": lambda p: aggregate(match(status="paid", tenant=p.tenant), *top("-_id", 100)),
    "select-related": lambda p: aggregate(
        *django_join("users", "user", "_id"), expr({"$eq": ["$user", p.user]}), *top(NEWEST, 20)
    ),
    "reverse-relation": lambda p: aggregate(
        *django_join("orders", "_id", "user"), match(email=p.email), group("$_id", orders=ONE), on="users"
    ),
    "range": lambda p: aggregate(expr(*({name: ["$createdAt", bound]} for name, bound in p.days(1).items())), COLUMNS),
    "exclude": lambda p: aggregate(
        expr({"$eq": ["$user", p.frequent_user]}, {"$not": [{"$eq": ["$status", "done"]}]}), *top(NEWEST, 20)
    ),
}

INDEX_CHOICE: dict[str, Shape] = {
    "selective-user": lambda p: find({"tenant": p.tenant, "status": "done", "user": p.user}),
    "selective-sku": lambda p: find({"tenant": p.tenant, "status": "done", "items.sku": p.sku}),
    "selective-range": lambda p: find({"status": "done", "createdAt": p.days(1)}),
    "newest-done": lambda p: find({"status": "done"}, NEWEST, 20),
    "newest-cancelled": lambda p: find({"status": "cancelled"}, NEWEST, 20),
    "newest-of-sku": lambda p: find({"items.sku": p.sku}, NEWEST, 20),
    "newest-of-tag": lambda p: find({"tags": p.tag}, NEWEST, 20),
    "hint": lambda p: find({"tenant": p.tenant, "status": "done", "user": p.user}, hint=keys("user createdAt")),
    "hint-by-name": lambda p: count({"tenant": p.tenant, "createdAt": p.days(2)}, hint="createdAt_1__id_1"),
}

INDEX_ORDER: dict[str, Shape] = {
    "prefix": lambda p: find({"createdAt": {"$gte": p.time}}, "createdAt", 100),
    "prefix-reversed": lambda p: find({"createdAt": {"$lt": p.time}}, NEWEST, 100),
    "prefix-many-ties": lambda p: find({"tenant": p.tenant}, "status", 20),
    "equality-sort-range": lambda p: find({"tenant": p.tenant, "status": "done", "createdAt": p.days(90)}, NEWEST, 20),
    "merge-in": lambda p: find({"tenant": p.tenant, "status": {"$in": ["done", "shipped"]}}, NEWEST, 20),
    "merge-feed": lambda p: find({"user": {"$in": p.users(30)}}, NEWEST, 20),
    "merge-or": lambda p: find({"$or": [{"user": p.user}, {"tenant": p.tenant, "status": "new"}]}, NEWEST, 20),
}

BOUNDS: dict[str, Shape] = {
    "expr": lambda p: find({"$expr": {"$eq": ["$number", p.number]}}),
    "expr-let": lambda p: find({"$expr": {"$eq": ["$user", "$$user"]}}, let={"user": p.user}),
    "ne": lambda p: count({"status": {"$ne": "done"}}),
    "nin": lambda p: find({"tenant": p.tenant, "status": {"$nin": ["done", "shipped", "paid", "new"]}}),
    "not": lambda p: find({"createdAt": {"$not": {"$lt": p.time}}}, "createdAt _id", 20),
    "null": lambda p: find({"user": None}),
    "missing": lambda p: find({"number": {"$exists": False}}),
    "regex-prefix": lambda p: find({"number": {"$regex": f"^{p.number[:-1]}"}}, "number", 10),
    "or": lambda p: find({"status": "done", "$or": [{"number": p.number}, {"user": p.user}]}),
    "elem-match": lambda p: find({"items": {"$elemMatch": {"sku": p.sku, "qty": {"$gte": 3}}}}),
    "all": lambda p: find({"tags": {"$all": ["tag0", p.tag]}}),
    "skipped-field": lambda p: count({"tenant": p.tenant, "createdAt": p.days(7)}),
}

# Pipelines whose stages MongoDB reorders or combines.
REWRITES: dict[str, Shape] = {
    "lookup-match": lambda p: aggregate(CUSTOMER, match(number=p.number)),
    "lookup-sort-limit": lambda p: aggregate(match(user=p.frequent_user), CUSTOMER, *top(NEWEST, 10)),
    "lookup-unwind-match": lambda p: aggregate(
        CUSTOMER, {"$unwind": "$customer"}, {"$match": {"createdAt": p.days(1), "customer.plan": "pro"}}
    ),
    "set-match": lambda p: aggregate({"$set": {"lines": {"$size": "$items"}}}, match(user=p.user, lines={"$gt": 1})),
    "rename-match": lambda p: aggregate({"$project": {"buyer": "$user", "total": 1}}, match(buyer=p.user)),
    "unwind-match": lambda p: aggregate(ITEMS, match(user=p.user)),
    "sort-match": lambda p: aggregate({"$sort": keys("-total")}, match(status="done"), match(user=p.user)),
    "group-match": lambda p: aggregate(group("$user", revenue=REVENUE), match(_id=p.user)),
    "sort-project-limit": lambda p: aggregate({"$sort": keys(NEWEST)}, COLUMNS, {"$skip": p.call % 50}, {"$limit": 20}),
}

INDEX_ONLY: dict[str, Shape] = {
    "distinct": lambda p: distinct("status"),
    "distinct-filtered": lambda p: distinct("status", tenant=p.tenant),
    "count": lambda p: count({"tenant": p.tenant, "status": "done"}),
    "count-in": lambda p: count({"tenant": p.tenant, "status": OPEN}),
    "count-range": lambda p: Command({"count": "orders", "query": {"createdAt": p.days(30)}}),
    "count-multikey": lambda p: count({"tags": p.tag}),
    "projection": lambda p: find({"user": p.frequent_user}, projection={"_id": 0, "createdAt": 1}),
    "group-keys": lambda p: aggregate(group("$tenant")),
    "group-first": lambda p: aggregate(
        match(tenant=p.tenant), {"$sort": keys("-status -createdAt")}, group("$status", last={"$first": "$createdAt"})
    ),
}

SAMPLES: dict[str, Shape] = {
    "collection": lambda p: aggregate({"$sample": {"size": 100}}),
    "filtered": lambda p: aggregate(match(category=p.category), {"$sample": {"size": 3}}, on="products"),
}

JOINS: dict[str, Shape] = {
    "page": lambda p: aggregate(match(tenant=p.tenant, status="paid"), *top(NEWEST, 20), CUSTOMER),
    "latest-per-user": lambda p: aggregate(
        match(_id={"$in": p.users(20)}),
        lookup("orders", "_id", "user", "latest", pipeline=[*top("-createdAt -_id", 3), COLUMNS]), on="users",
    ),
    "products": lambda p: aggregate(match(_id=p.id), ITEMS, lookup("products", "items.sku", "sku", "product")),
    "revenue-by-plan": lambda p: aggregate(
        match(createdAt=p.days(7)), CUSTOMER, {"$unwind": "$customer"}, group("$customer.plan", revenue=REVENUE)
    ),
}

DASHBOARDS: dict[str, Shape] = {
    "by-status": lambda p: aggregate(match(tenant=p.tenant), group("$status", n=ONE)),
    "daily-revenue": lambda p: aggregate(
        match(tenant=p.tenant, status="done", createdAt=p.days(30)),
        group({"$dateToString": {"format": "%Y-%m-%d", "date": "$createdAt"}}, revenue=REVENUE), {"$sort": keys("_id")},
    ),
    "top-users": lambda p: aggregate(match(createdAt=p.days(30)), group("$user", sum=REVENUE), *top("-sum _id", 10)),
    "by-country": lambda p: aggregate(
        match(createdAt=p.days(30)), group("$shipping.address.country", n=ONE, weight={"$avg": "$shipping.weight"})
    ),
    "histogram": lambda p: aggregate(
        match(createdAt=p.days(7)), {"$bucket": {"groupBy": "$total", "boundaries": [0, 100, 500], "default": "more"}}
    ),
    "facet": lambda p: aggregate(
        match(tenant=p.tenant, status="new"), {"$facet": {"rows": top("-createdAt -_id", 20), "all": [{"$count": "n"}]}}
    ),
}

SCANS: dict[str, Shape] = {
    "vectors": lambda p: large(
        find({"_id": {"$gte": p.rng.randrange(p.data.embeddings - 99)}}, "_id", 100, "embeddings")
    ),
    "filter": lambda p: find({"shipping.address.city": p.city, "payment.method": "card"}),
    "count-all": lambda p: count({}),
    "top": lambda p: find({}, "-total", 20),
    "unwind-decimals": lambda p: aggregate(ITEMS, group("$items.sku", sum=ITEM_REVENUE), *top("-sum _id", 100)),
    "read-all": lambda p: large(find({})),
    "sort-all": lambda p: large(find({}, "total _id")),
    "group-push": lambda p: large(aggregate(group("$number", ids={"$push": "$_id"}))),
}

WRITES: dict[str, Shape] = {
    "save": lambda p: update({"_id": p.id}, {"$set": {"shipping.gift": True, "updatedAt": p.now}, "$inc": {"__v": 1}}),
    "add-to-set": lambda p: find_and_update({"number": p.number}, {"$addToSet": {"tags": "reviewed"}}),
    "array-filters": lambda p: update(
        {"_id": p.id}, {"$inc": {"items.$[item].qty": 1}}, arrayFilters=[{"item.qty": {"$lt": 5}}]
    ),
    "pipeline": lambda p: update({"_id": {"$in": [p.id]}}, [{"$set": {"updatedAt": {"$literal": p.now}}}], multi=True),
    "update-by-expr": lambda p: update({"$expr": {"$eq": ["$number", p.number]}}, {"$inc": {"__v": 1}}, multi=True),
    "update-many": lambda p: update(
        {"tenant": p.tenant, "status": "done", "user": p.user}, {"$set": {"deletedAt": p.now}}, multi=True
    ),
    "claim-job": lambda p: find_and_update(
        {"tenant": p.tenant, "status": "new"}, {"$set": {"status": "paid"}}, "createdAt _id"
    ),
    "upsert-counter": lambda p: update({"_id": -1 - p.call % 50}, {"$inc": {"count": 1}}, "stock", upsert=True),
    "insert": lambda p: insert(p.new_order()),
    "checkout-transaction": lambda p: [
        find_one({"_id": p.user}, on="users"),
        insert(p.new_order()),
        update({"_id": p.user}, {"$inc": {"credit": money(-500)}}, "users"),
        COMMIT,
    ],
    "query-transaction": lambda p: [
        count({"tenant": p.tenant, "status": "done", "user": p.user}),
        update({"_id": p.user}, {"$inc": {"credit": money(100)}}, "users"),
        COMMIT,
    ],
    "delete": lambda p: delete({"_id": p.id}, limit=1),
    "delete-many": lambda p: delete({"tenant": p.tenant, "status": "done", "user": p.user}),
    "insert-many": lambda p: insert(*(p.new_order() for _ in range(50))),
    "bulk-upsert": bulk_upsert,
}

# Writes come last, so that the reads see the same data in every run.
GROUPS = {
    "mongoose": MONGOOSE, "prisma": PRISMA, "django": DJANGO, "choice": INDEX_CHOICE, "order": INDEX_ORDER,
    "bounds": BOUNDS, "rewrite": REWRITES, "covered": INDEX_ONLY, "sample": SAMPLES, "join": JOINS,
    "dashboard": DASHBOARDS, "scan": SCANS, "text": TEXT, "geo": GEO, "write": WRITES, "large": LARGE_VALUES,
}
SHAPES = {f"{prefix}/{name}": shape for prefix, shapes in GROUPS.items() for name, shape in shapes.items()}


def is_write(name: str) -> bool:
    return name.startswith(("write/", "large/write-"))
