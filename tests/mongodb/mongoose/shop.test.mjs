// A small shop on mongoose. tests/mongodb/run starts the cluster and sets the connection strings.
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import mongoose from "mongoose";

const { Schema, Types } = mongoose;
const options = { dbName: "mongoose_shop", socketTimeoutMS: 30_000 };

const Customer = mongoose.model("Customer", new Schema(
  { name: String, email: { type: String, unique: true }, credit: { type: Number, default: 0 }, tags: [String] },
  { timestamps: true },
));
const Order = mongoose.model("Order", new Schema({
  customer: { type: Schema.Types.ObjectId, ref: "Customer" },
  placed: Date,
  lines: [{ sku: String, count: Number, price: Schema.Types.Decimal128 }],
  receipt: Buffer,
}).index({ customer: 1, placed: -1 }));

const customer = (name, fields) => ({ name, email: `${name}@example.com`, ...fields });
const credits = async () => (await Customer.find().sort("name")).map(({ credit }) => credit);

before(async () => {
  await mongoose.connect(process.env.MONGODB_URI, options);
  await Promise.all([Customer.init(), Order.init()]);
});
beforeEach(() => Promise.all([Customer.deleteMany(), Order.deleteMany()]));
after(() => mongoose.connection.dropDatabase().finally(() => mongoose.disconnect()));

test("the indexes of the schemas exist", async () => {
  assert.deepEqual((await Order.listIndexes()).map(({ name }) => name), ["_id_", "customer_1_placed_-1"]);
  assert.deepEqual(await Customer.diffIndexes(), { toDrop: [], toCreate: [] });
});

test("a document is created, changed and deleted", async () => {
  const ada = await Customer.create(customer("ada", { tags: ["new", "vip"] }));
  ada.credit = 2.5;
  ada.tags.pull("new");
  await ada.save();
  assert.deepEqual(await Customer.findById(ada.id).lean(), ada.toObject());
  assert.equal(await Customer.countDocuments({ tags: "vip", createdAt: { $lte: new Date() } }), 1);
  await ada.deleteOne();
  assert.equal(await Customer.exists({ _id: ada.id }), null);
});

test("a duplicate key names its field", async () => {
  await Customer.create(customer("ada"));
  await assert.rejects(Customer.create(customer("ada")), { code: 11000, keyValue: { email: "ada@example.com" } });
});

test("subdocuments are added, changed and removed", async () => {
  const order = await Order.create({ lines: [{ sku: "a", count: 1 }, { sku: "b" }], receipt: Buffer.from([0, 255]) });
  const [a, b] = order.lines;
  order.lines.push({ sku: "c", price: "1.50" });
  await order.save();
  order.lines.id(b._id).deleteOne();
  await order.save();
  await Order.updateOne({ "lines._id": a._id }, { $inc: { "lines.$.count": 2 } });
  const stored = await Order.findById(order.id);
  const lines = stored.lines.map(({ sku, count, price }) => [sku, count, price?.toString()]);
  assert.deepEqual(lines, [["a", 3, undefined], ["c", undefined, "1.50"]]);
  assert.deepEqual([...stored.receipt], [0, 255]);
});

test("saving a stale array fails", async () => {
  const ada = await Customer.create(customer("ada", { tags: ["a", "b"] }));
  const stale = await Customer.findById(ada.id);
  ada.tags.splice(0, 1);
  await ada.save();
  stale.set("tags.1", "c");
  await assert.rejects(stale.save(), { name: "VersionError" });
});

test("references are populated and aggregated", async () => {
  const [ada, bob] = await Customer.insertMany([customer("ada"), customer("bob")]);
  await Order.insertMany([
    { customer: bob, placed: "2024-01-05", lines: [{ count: 2, price: "0.10" }, { count: 1, price: "3" }] },
    { customer: ada, placed: "2024-02-05", lines: [{ count: 1, price: "9.99" }] },
  ]);
  const orders = await Order.find().sort("-placed").populate("customer", "name");
  assert.deepEqual(orders.map((order) => order.customer.name), ["ada", "bob"]);
  const months = await Order.aggregate()
    .unwind("lines")
    .group({ _id: { $month: "$placed" }, total: { $sum: { $multiply: ["$lines.count", "$lines.price"] } } })
    .sort("_id");
  assert.deepEqual(months, ["3.20", "9.99"].map((sum, n) => ({ _id: n + 1, total: new Types.Decimal128(sum) })));
});

test("findOneAndUpdate upserts with the schema's defaults", async () => {
  const tag = (name) => Customer.findOneAndUpdate(
    { email: "ada@example.com" }, { $addToSet: { tags: name } }, { upsert: true, returnDocument: "after" },
  ).lean();
  const [first, second] = [await tag("a"), await tag("b")];
  assert.deepEqual([second._id, second.createdAt, second.credit, second.tags], [first._id, first.createdAt, 0, ["a", "b"]]);
});

test("a cursor reads the result of a bulk write in batches", async () => {
  const result = await Customer.bulkWrite([
    ...Array.from({ length: 120 }, (_, credit) => ({ insertOne: { document: customer(`c${credit}`, { credit }) } })),
    { deleteMany: { filter: { credit: { $gte: 110 } } } },
    { updateMany: { filter: {}, update: { $inc: { credit: 1 } } } },
  ]);
  assert.deepEqual([result.insertedCount, result.deletedCount, result.modifiedCount], [120, 10, 110]);
  const seen = [];
  for await (const { credit } of Customer.find().sort("credit").cursor({ batchSize: 25 })) seen.push(credit);
  assert.deepEqual(seen, Array.from({ length: 110 }, (_, n) => n + 1));
});

test("a transaction is retried after a conflict", async () => {
  await Customer.create(customer("ada", { credit: 10 }));
  let attempts = 0;
  await mongoose.connection.transaction(async (session) => {
    const ada = await Customer.findOne().session(session);
    if (++attempts === 1) await Customer.updateOne({}, { credit: 20 });
    ada.credit -= 3;
    await ada.save();
    await Order.create([{ customer: ada }], { session });
  });
  assert.deepEqual([attempts, await credits(), await Order.countDocuments()], [2, [17], 1]);
});

test("an exception rolls a transaction back", async () => {
  await assert.rejects(mongoose.connection.transaction(async (session) => {
    await Customer.create([customer("ada")], { session });
    throw new Error("out of stock");
  }), /out of stock/);
  assert.deepEqual(await credits(), []);
});

test("a change stream resumes on another node", { timeout: 30_000 }, async (context) => {
  const [first, second] = await Promise.all(process.env.MONGODB_NODE_URIS.split(" ").slice(1).map(async (uri) => {
    const connection = await mongoose.createConnection(uri, options).asPromise();
    context.after(() => connection.close());
    return connection.getClient().db(options.dbName).collection("customers");
  }));
  const stream = first.watch([], { maxAwaitTimeMS: 50 });
  assert.equal(await stream.tryNext(), null);
  const ada = await Customer.create(customer("ada"));
  const inserted = await stream.next();
  await stream.close();
  assert.deepEqual(inserted.fullDocument, ada.toObject());

  await Customer.updateOne({}, { credit: 5 });
  const resumed = second.watch([], { resumeAfter: inserted._id });
  const updated = await resumed.next();
  await resumed.close();
  assert.deepEqual([updated.documentKey._id, updated.updateDescription.updatedFields.credit], [ada._id, 5]);
});
