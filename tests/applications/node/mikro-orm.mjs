// A blog on MikroORM: schema creation, the unit of work, relations, search and transactions.
import assert from "node:assert/strict";
import { EntitySchema, MikroORM, UniqueConstraintViolationException } from "@mikro-orm/mongodb";
import { killLeader, uri } from "./cluster.mjs";

const key = () => ({ _id: { type: "ObjectId", primary: true } });
const Author = new EntitySchema({
  name: "Author",
  properties: {
    ...key(),
    name: { type: "string", unique: true },
    posts: { kind: "1:m", entity: () => Post, mappedBy: "author", orphanRemoval: true },
  },
});
const Post = new EntitySchema({
  name: "Post",
  properties: {
    ...key(),
    title: { type: "string" },
    views: { type: "number", index: true },
    author: { kind: "m:1", entity: () => Author },
  },
  indexes: [{ properties: ["title"], type: "fulltext" }],
});
const titles = (posts) => posts.map((post) => post.title);

async function publish(name) {
  const em = orm.em.fork();
  const author = await em.upsert(Author, { name });
  for (const [views, title] of ["Draft", "Planting trees", "Baking bread"].entries()) {
    em.create(Post, { author, title, views });
  }
  await em.flush();
  em.clear();

  const [page, count] = await em.findAndCount(Post, { author }, { orderBy: { views: "desc" }, offset: 1, limit: 1 });
  assert.deepEqual([titles(page), count], [["Planting trees"], 3]);
  assert.deepEqual(titles(await em.find(Post, { author, $fulltext: "tree" })), ["Planting trees"]);

  await orm.em.fork().transactional(async (transaction) => {
    const { posts } = await transaction.findOneOrFail(Author, { name }, { populate: ["posts"] });
    posts.remove((post) => post.title === "Draft");
    for (const post of posts) post.views += 10;
  });
  const duplicate = orm.em.fork().transactional(async (transaction) => {
    await transaction.nativeDelete(Post, {});
    transaction.create(Author, { name });
  });
  await assert.rejects(duplicate, UniqueConstraintViolationException);
}

const orm = await MikroORM.init({ clientUrl: uri, dbName: "app", entities: [Author, Post], implicitTransactions: true });
await orm.schema.create();
await publish("Ada");
await killLeader();
// MikroORM upserts with updateMany, which no driver retries. The driver retries this read.
assert.equal(await orm.em.fork().count(Post), 2);
await publish("Ben");
await orm.schema.update();

const authors = await orm.em.fork().findAll(Author, { populate: ["posts"] });
const views = authors.map(({ name, posts }) => [name, posts.map((post) => post.views).sort()]);
assert.deepEqual(Object.fromEntries(views), { Ada: [11, 12], Ben: [11, 12] });
await orm.close();
