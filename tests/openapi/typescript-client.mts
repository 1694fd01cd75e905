// Uses openapi-fetch with the types that openapi-typescript generates. Arguments: a node's URL and the administrator's
// password.

import assert from "node:assert/strict";
import createClient from "openapi-fetch";
import type { paths } from "./jettra.js";

const [baseUrl, password] = process.argv.slice(2);
const session = await createClient<paths>({ baseUrl }).POST("/api/login", { body: { username: "admin", password } });
assert.ok(session.data, session.error?.error.message);
const client = createClient<paths>({ baseUrl, headers: { Authorization: session.data.token } });

async function checkCrud(): Promise<void> {
  const users = { db: "shop", col: "users" };
  const ada = { query: { ...users, id: "ada" } };
  const saved = await client.POST("/api/doc", { params: { query: users }, body: { _id: "ada", city: "London" } });
  assert.equal(saved.data?.id, "ada");

  const conditional = { params: { ...ada, header: { "If-Match": `"${saved.data.rev}"` } }, body: { city: "Paris" } };
  assert.equal((await client.PUT("/api/doc", conditional)).data?.status, "ok");
  assert.equal((await client.PUT("/api/doc", conditional)).error?.error.code, "conflict");

  await client.PATCH("/api/doc", { params: ada, body: { born: 1815 } });
  assert.deepEqual((await client.GET("/api/doc", { params: ada })).data, { _id: "ada", city: "Paris", born: 1815 });

  await client.DELETE("/api/doc", { params: ada });
  assert.equal((await client.GET("/api/doc", { params: ada })).error?.error.code, "not_found");

  // @ts-expect-error The types require `id`.
  const incomplete = await client.GET("/api/doc", { params: { query: users } });
  assert.equal(incomplete.error?.error.code, "bad_request");
}

async function checkQuery(): Promise<void> {
  const stock = { db: "shop", col: "stock" };
  const items = [0, 1, 2, 3, 4].map((left) => ({ _id: `i${left}`, left }));
  assert.equal((await client.POST("/api/docs", { params: { query: stock }, body: items })).data?.count, 5);

  const query = { ...stock, filter: { left: { $gte: 2 } }, sort: { left: -1 }, limit: 2 };
  const first = await client.POST("/api/query", { body: query });
  assert.deepEqual(first.data, [items[4], items[3]]);
  const after = first.response.headers.get("X-Jettra-Next") ?? undefined;
  assert.deepEqual((await client.POST("/api/query", { body: { ...query, after } })).data, [items[2]]);
}

async function checkFederatedNodes(): Promise<void> {
  const { data } = await client.GET("/api/federated");
  assert.deepEqual(data?.nodes.map((node) => [node.id, node.status, node.role]), [["node1", "ACTIVE", "LEADER"]]);
}

await checkCrud();
await checkQuery();
await checkFederatedNodes();
console.log("the TypeScript client passed");
