// What the filter box means, as a filter that the node takes: one of its own, in JSON or mongosh text, comparisons, or words that must all
// stand somewhere in a document.
//
//   filterOf(text, place)     its JSON, or null for an empty box
//   passing(place, filter, ids, signal)     those of the documents that pass

import { parseComparisons } from "./conditions.js";
import { literalOf } from "./ids.js";
import { pathsIn } from "./names.js";
import { documentOf, isBson, jsonOf, LOCAL, readRows } from "./store.js";

// So many conditions fit well into an address.
const CONDITIONS = 120;

export const isWordSearch = (typed) => typed[0] !== "{" && !parseComparisons(typed);

export async function filterOf(text, place) {
  const typed = text.trim();
  const source = typed[0] === "{" ? typed : parseComparisons(typed);
  if (source) return jsonOf(place.db, source, true, LOCAL.consistency);
  const value = isBson(place.db) ? typedValue(typed) : null;
  const words = value ? [typed] : typed.split(/\s+/).filter(Boolean);
  if (words.length === 0) return null;
  const paths = [...new Set(["_id", ...await pathsIn(place)])].slice(0, Math.floor(CONDITIONS / words.length));
  const literal = value && await jsonOf(place.db, value, true, LOCAL.consistency);
  return `{"$and":[${words.map((word) => `{"$or":[${paths.map((path) => conditions(path, word, literal)).join(",")}]}`).join(",")}]}`;
}

/**
 * The mongosh text of an id or a time that was copied from a table or a document.
 * @type {(text: string) => string | null}
 */
function typedValue(text) {
  if (/^[\da-f]{24}$/i.test(text)) return `ObjectId("${text}")`;
  if (/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)) return `UUID("${text}")`;
  if (/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d{3})?$/.test(text)) return `ISODate("${text.replace(" ", "T")}Z")`;
  return /^(?:ObjectId|UUID|ISODate|Long|Decimal128)\(.+\)$/.test(text) ? text : null;
}

// The word in a text, or the number that it is.
function conditions(path, word, literal) {
  const name = JSON.stringify(path);
  const isNumber = /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(word);
  const found = `{${name}:{"$regex":${JSON.stringify(word.replace(/[\\^$.*+?()[\]{}|#&~-]/g, "\\$&"))},"$options":"i"}}`;
  if (literal) return `${found},{${name}:${literal}}`;
  return isNumber ? `${found},{${name}:${word}}` : found;
}

export async function passing(place, filter, ids, signal) {
  const literals = ids.map((id) => literalOf(id, isBson(place.db)));
  const query = { ...place, filter: `{"$and":[{"_id":{"$in":[${literals.join(",")}]}},${filter}]}`, fields: "_id", limit: ids.length };
  const { rows } = await readRows("GET", "/api/query", { query, signal });
  return new Set(rows.map((row) => documentOf(row, place.db).id));
}
