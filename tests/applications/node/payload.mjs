// A site on Payload: logins, drafts and versions, locales, joins, points, and the rollback of a failed hook.
import assert from "node:assert/strict";
import { mongooseAdapter } from "@payloadcms/db-mongodb";
import { buildConfig, getPayload, ValidationError } from "payload";
import { killLeader, uri } from "./cluster.mjs";

function rejectSpam({ doc }) {
  if (doc.title === "Spam") throw new Error("rejected by the hook");
}

const config = buildConfig({
  secret: "test",
  telemetry: false,
  typescript: { autoGenerate: false },
  logger: { options: { level: "error" } },
  db: mongooseAdapter({ url: uri, ensureIndexes: true }),
  localization: { locales: ["en", "de"], defaultLocale: "en" },
  globals: [{ slug: "banner", fields: [{ name: "text", type: "text" }] }],
  collections: [
    { slug: "users", auth: true, fields: [{ name: "pages", type: "join", collection: "pages", on: "author" }] },
    {
      slug: "pages",
      versions: { drafts: true },
      hooks: { afterChange: [rejectSpam] },
      fields: [
        { name: "path", type: "text", unique: true },
        { name: "title", type: "text", localized: true },
        { name: "author", type: "relationship", relationTo: "users" },
        { name: "location", type: "point" },
      ],
    },
  ],
});
const payload = await getPayload({ config });
const collection = "pages";
const credentials = (name) => ({ collection: "users", data: { email: `${name}@example.com`, password: "secret" } });

async function edit(name) {
  const { id: author } = await payload.create(credentials(name));
  const create = (title, location) =>
    payload.create({ collection, data: { path: `${name}/${title}`, title, author, location, _status: "published" } });
  async function titles(where, options) {
    const { docs } = await payload.find({ collection, where: { author: { equals: author }, ...where }, ...options });
    return docs.map((page) => page.title);
  }

  const { id } = await create("Vienna", [16.37, 48.21]);
  await create("Graz", [15.44, 47.07]);
  const lisbon = await create("Lisbon", [-9.14, 38.72]);
  await assert.rejects(create("Graz", [0, 0]), ValidationError);
  await assert.rejects(create("Spam", [0, 0]), /rejected by the hook/);
  assert.deepEqual(await titles({}, { sort: "title" }), ["Graz", "Lisbon", "Vienna"]);

  assert.deepEqual(await titles({ location: { near: [16, 48, 500_000] } }), ["Vienna", "Graz"]);
  const portugal = { type: "Polygon", coordinates: [[[-10, 37], [-6, 37], [-6, 42], [-10, 42], [-10, 37]]] };
  assert.deepEqual(await titles({ location: { within: portugal } }), ["Lisbon"]);
  assert.deepEqual(await titles({ location: { intersects: portugal } }), ["Lisbon"]);

  await payload.update({ collection, id, locale: "de", data: { title: "Wien" } });
  await payload.update({ collection, id, draft: true, data: { title: "Vienna by night" } });
  assert.deepEqual(await titles({ title: { contains: "IEN" } }, { locale: "de" }), ["Wien"]);
  assert.deepEqual(await titles({ title: { like: "night vienna" } }), []);
  assert.deepEqual(await titles({ title: { like: "night vienna" } }, { draft: true }), ["Vienna by night"]);
  assert.equal((await payload.findVersions({ collection, where: { parent: { equals: id } } })).totalDocs, 3);

  await payload.delete({ collection, id: lisbon.id });
  const { pages } = await payload.findByID({ collection: "users", id: author });
  assert.deepEqual(pages.docs.map((page) => page.title).sort(), ["Graz", "Vienna"]);
  await payload.updateGlobal({ slug: "banner", data: { text: name } });
}

await edit("ada");
await killLeader();
// Payload does not retry a transaction that a failover interrupts. The driver retries this read.
assert.equal((await payload.findGlobal({ slug: "banner" })).text, "ada");
await edit("ben");
assert.equal((await payload.login(credentials("ada"))).user.email, "ada@example.com");
assert.equal((await payload.count({ collection })).totalDocs, 4);
await payload.destroy();
process.exit();
