// A travel guide on Parse Server's REST API: users, access control, relations, search, points, files and transactions.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { ParseServer } from "parse-server";
import { killLeader, uri } from "./cluster.mjs";

const USERNAME_TAKEN = 202;
const MASTER = { "X-Parse-Master-Key": "master" };

const listener = createServer().listen(0, "127.0.0.1");
await once(listener, "listening");
const serverURL = `http://127.0.0.1:${listener.address().port}`;
const server = new ParseServer({
  databaseURI: uri,
  serverURL,
  appId: "guide",
  masterKey: "master",
  maintenanceKey: "maintenance",
  allowClientClassCreation: true,
  logsFolder: null,
  logLevel: "error",
});
await server.start();
listener.on("request", server.app);

async function call(method, path, body, headers) {
  const response = await fetch(serverURL + path, {
    method,
    body: JSON.stringify(body),
    headers: { "X-Parse-Application-Id": "guide", "Content-Type": "application/json", ...headers },
  });
  const result = await response.json();
  if (!response.ok) throw Object.assign(new Error(`${method} ${path}: ${JSON.stringify(result)}`), { code: result.code });
  return result;
}

const pointer = (className, { objectId }) => ({ __type: "Pointer", className, objectId });
const point = (latitude, longitude) => ({ __type: "GeoPoint", latitude, longitude });

async function travel(username) {
  const user = await call("POST", "/users", { username, password: "secret" });
  const sameName = call("POST", "/users", { username: username.toUpperCase(), password: "secret" });
  await assert.rejects(sameName, { code: USERNAME_TAKEN });

  // Access control hides the places of the other user from every query.
  const session = { "X-Parse-Session-Token": user.sessionToken };
  const ACL = { [user.objectId]: { read: true, write: true } };
  const create = (name, location) => call("POST", "/classes/Place", { name, location, visits: 0, ACL }, session);
  async function names(where, options) {
    const query = new URLSearchParams({ where: JSON.stringify(where), ...options });
    const { results } = await call("GET", `/classes/Place?${query}`, undefined, session);
    return results.map((place) => place.name);
  }

  const church = await create("St. Olav", point(59.92, 10.74));
  const gardens = await create("Stone gardens", point(59.95, 10.8));
  await create("Harbour", point(60.39, 5.32));
  assert.deepEqual(await names({}, { order: "name" }), ["Harbour", "St. Olav", "Stone gardens"]);
  assert.deepEqual(await names({ name: { $regex: "^\\QSt.\\E" } }), ["St. Olav"]);
  const search = { name: { $text: { $search: { $term: "garden" } } } };
  assert.deepEqual(await names(search, { order: "$score", keys: "$score,name" }), ["Stone gardens"]);
  const near = { $nearSphere: point(60, 10.8), $maxDistanceInKilometers: 50 };
  assert.deepEqual(await names({ location: near }), ["Stone gardens", "St. Olav"]);
  assert.deepEqual(await names({ location: { $within: { $box: [point(60, 5), point(61, 6)] } } }), ["Harbour"]);

  const stops = { __op: "AddRelation", objects: [pointer("Place", church)] };
  const tour = await call("POST", "/classes/Tour", { stops }, session);
  assert.deepEqual(await names({ $relatedTo: { object: pointer("Tour", tour), key: "stops" } }), ["St. Olav"]);

  await call("PUT", `/classes/Place/${gardens.objectId}`, { visits: { __op: "Increment", amount: 1 } }, session);
  const requests = [{ method: "POST", path: "/classes/Place", body: { name: "Hotel", ACL } }];
  await call("POST", "/batch", { requests, transaction: true }, session);
  await call("DELETE", `/classes/Place/${church.objectId}`, {}, session);
  return call("POST", "/files/diary.txt", username, { ...session, "Content-Type": "text/plain" });
}

const diary = await travel("ada");
await killLeader();
await travel("ben");

assert.equal((await call("POST", "/login", { username: "ada", password: "secret" })).username, "ada");
assert.equal(await call("GET", `/files/guide/${diary.name}`), "ada");
const pipeline = JSON.stringify([{ $group: { _id: null, places: { $sum: 1 }, visits: { $sum: "$visits" } } }]);
const { results } = await call("GET", `/aggregate/Place?${new URLSearchParams({ pipeline })}`, undefined, MASTER);
assert.deepEqual(results, [{ objectId: null, places: 6, visits: 2 }]);
process.exit();
