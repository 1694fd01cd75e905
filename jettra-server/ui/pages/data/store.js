// What the Data page asks the API for. A place is { db, col }; a document { id, text }: its JSON as the node wrote it;
// `rev` what a write replaces, null: nothing.

import { api, ApiError } from "../../api.js";
import { fault, itemsOf, seen } from "../../json.js";
import { withConstructors } from "../../values.js";
import { idOf } from "./ids.js";

// Characters of a page after which it is cut: a page of large documents would fill the memory.
const PAGE = 6 << 20;

export const href = (...parts) => `#/${["data", ...parts].map(encodeURIComponent).join("/")}`;
export const nameOf = (id, db, most = 60) => seen(isBson(db) && id[0] === "{" ? withConstructors(id) : id, most);
export const LOCAL = { consistency: "local" };

// The value model of each database, as last listed.
let models = new Map();
export const isBson = (db) => models.get(db) === "bson";

export async function databases(here) {
  const found = await api.get("/api/dbs", here);
  models = new Map(found.map(({ name, model = "json" }) => [name, model]));
  return found;
}

export const loadModel = async (db) => models.has(db) || databases(LOCAL);
export const collections = (db, here) => api.get(`/api/dbs/${encodeURIComponent(db)}/cols`, here);
export const count = async (place, here) => (await api.get("/api/count", { ...place, ...here })).count;

export function documentOf(text, db) {
  const id = itemsOf(text).items.find((item) => item.name === "_id");
  return { id: id ? idOf(text.slice(id.from, id.to), isBson(db)) : "", text };
}

// The rows of an answer that is an array, each as its text; of a long answer those in front. `rows` is null where it is no
// array: then `text` is the answer.
export async function readRows(method, path, options, most = PAGE) {
  let found = null;
  const read = async (answer) => {
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    const chunks = [];
    let [size, enough] = [0, most];
    for (;;) {
      const { value, done } = await reader.read();
      if (!done) {
        chunks.push(value);
        size += value.length;
        if (size < enough) continue;
      }
      const text = chunks.join("");
      const { items, isWhole } = itemsOf(text);
      if (done && !isWhole) throw new ApiError("unreachable", "the node's response was truncated");
      if (done || items.length > 0) {
        found = { rows: text[0] === "[" ? items.map(({ from, to }) => text.slice(from, to)) : null, text, isWhole };
        if (!done) await reader.cancel();
        return "";
      }
      enough *= 2;
    }
  };
  const { next, warning } = await api.request(method, path, { ...options, read });
  // Behind what was cut off nothing is known to begin.
  return { ...found, warning, next: found.isWhole ? next : null };
}

export async function readDocuments(query, signal) {
  const { rows, isWhole, next } = await readRows("GET", "/api/query", { query, signal });
  return { docs: rows.map((row) => documentOf(row, query.db)), isLast: isWhole && !next, next };
}

export async function readDocument(place, id) {
  await loadModel(place.db);
  try {
    const { text, etag } = await api.request("GET", "/api/doc", { query: { ...place, id } });
    return { id, text, rev: etag };
  } catch (error) {
    if (error.code === "not_found") return null;
    throw error;
  }
}

const condition = (rev) => (rev === null ? { "If-None-Match": "*" } : { "If-Match": `"${rev}"` });

async function write(method, path, query, body, rev, more = {}) {
  return (await api.request(method, path, { query, body, headers: { ...condition(rev), ...more } })).data;
}

// `attempt` names what is tried: tried again under the same name, it is done once.
export const create = (place, text, attempt) => write("POST", "/api/doc", place, text, null, { "Idempotency-Key": attempt });
export const newAttempt = () => [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => byte.toString(16).padStart(2, "0")).join("");
export const replace = (place, id, text, rev, attempt) => write("PUT", "/api/doc", { ...place, id }, text, rev, { "Idempotency-Key": attempt });
export const remove = (place, id, rev) => write("DELETE", "/api/doc", { ...place, id }, undefined, rev);
export const restore = (place, id, version, rev) => write("POST", "/api/restore-version", {}, { ...place, id, version }, rev);
export const versions = (place, id) => api.get("/api/versions", { ...place, id });
export const readVersion = async (place, id, version) => (await api.request("GET", "/api/version", { query: { ...place, id, version } })).text;

export async function undo(place, id, { bar }) {
  try {
    const [newest] = await versions(place, id);
    if (!newest) throw new Error(`No version of ${nameOf(id, place.db)} is retained.`);
    await restore(place, id, newest, null);
    bar.tell(`Restored ${nameOf(id, place.db)}.`);
  } catch (error) {
    bar.fail(error);
  }
}

/**
 * Whether a collection belongs to the system instead of an application.
 * @param {string} db
 * @param {string} col
 * @returns {boolean}
 */
export const isReserved = (db, col) => db === "_system" || ["_engine", "_info", "_rules"].includes(col);

/**
 * Converts mongosh text, such as `{_id: ObjectId("…")}`, to JSON. Only text that is not JSON goes to the node.
 * @type {(db: string, text: string, isQuery: boolean, consistency?: string, warn?: (warning: string) => void) => Promise<string>}
 */
export async function jsonOf(db, text, isQuery, consistency, warn) {
  if (!text.trim() || !fault(text, true)) return text;
  const parsed = await api.request("POST", "/api/parse", { query: { db, consistency }, body: { text, query: isQuery } });
  if (parsed.warning) warn?.(parsed.warning);
  return parsed.text;
}
