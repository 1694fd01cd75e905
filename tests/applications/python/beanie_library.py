"""A library catalog on Beanie: text search, links, a view, revisions, bulk writes and transactions."""
import asyncio
import unittest
from typing import Annotated

import cluster
from beanie import BulkWriter, Document, Indexed, Link, View, WriteRules, init_beanie
from beanie.exceptions import RevisionIdWasChanged
from beanie.operators import Inc, Text
from pymongo import TEXT, AsyncMongoClient, IndexModel
from pymongo.errors import DuplicateKeyError

check = unittest.TestCase()


class Author(Document):
    name: Annotated[str, Indexed(unique=True)]


class Book(Document):
    shelf: str
    title: str
    summary: str
    author: Link[Author]
    copies: int = 2

    class Settings:
        use_revision = True
        indexes = [IndexModel([("title", TEXT), ("summary", TEXT)], weights={"title": 10})]


class Stock(View):
    shelf: str
    copies: int

    class Settings:
        source = Book
        pipeline = [{"$group": {"_id": "$shelf", "copies": {"$sum": "$copies"}}}, {"$set": {"shelf": "$_id"}}]


async def search(shelf, words):
    ranked = Book.find(Text(words), Book.shelf == shelf).aggregate([{"$sort": {"score": {"$meta": "textScore"}}}])
    return [book["title"] for book in await ranked.to_list()]


async def fill_shelf(client, shelf):
    author = Author(name=f"Author of {shelf}")
    common = {"shelf": shelf, "author": author}
    tides = await Book(title="Tides", summary="She sailed the cold sea", **common).insert(link_rule=WriteRules.WRITE)
    await Book.insert_many(Book(title=title, summary="A handbook", **common) for title in ["Sailing", "Baking"])
    with check.assertRaises(DuplicateKeyError):
        await Author(name=author.name).insert()
    check.assertEqual(await Book.find(Book.author.name == author.name, fetch_links=True).count(), 3)

    check.assertEqual(await search(shelf, "sails"), ["Sailing", "Tides"])
    check.assertEqual(await search(shelf, "sails -sea"), ["Sailing"])
    check.assertEqual(await search(shelf, '"cold sea"'), ["Tides"])

    stale = await Book.get(tides.id)
    await tides.set({Book.summary: "The moon moves the water"})
    with check.assertRaises(RevisionIdWasChanged):
        await stale.replace()
    async with BulkWriter() as writer:
        await Book.find_one(Book.title == "Baking").delete(bulk_writer=writer)
    check.assertEqual(await search(shelf, "sails bake"), ["Sailing"])

    async def lend(session):
        await Book.find(Book.shelf == shelf).update(Inc({Book.copies: -1}), session=session)

    async with client.start_session() as session:
        await session.with_transaction(lend)
        await session.start_transaction()
        await lend(session)
        await session.abort_transaction()


async def main():
    async with AsyncMongoClient(cluster.URI) as client:
        models = [Author, Book, Stock]
        await init_beanie(client.get_database(), document_models=models)
        await fill_shelf(client, "first")
        cluster.kill_leader()
        await fill_shelf(client, "second")
        # A second start compares the declared indexes with the stored ones.
        await init_beanie(client.get_database(), document_models=models, allow_index_dropping=True, recreate_views=True)
        check.assertEqual(await search("first", "moons"), ["Tides"])
        check.assertEqual({stock.shelf: stock.copies async for stock in Stock.find_all()}, {"first": 2, "second": 2})


asyncio.run(main())
