// What the filter box means, as a filter that the node takes: one of its own, in JSON, or words that must all stand
// somewhere in a document.
//
//   filterOf(text, place)     its JSON, or null for an empty box
//   passing(place, filter, ids, signal)     those of the documents that pass

import { ApiError } from "../../api.js";
import { fault } from "../../json.js";
import { literalOf } from "./ids.js";
import { pathsIn } from "./names.js";
import { documentOf, isBson, readRows } from "./store.js";

// So many conditions fit well into an address.
const CONDITIONS = 120;

export async function filterOf(text, place) {
  const typed = text.trim();
  if (typed[0] === "{") {
    const wrong = fault(typed);
    if (wrong) throw new ApiError("bad_request", `The filter is not valid JSON: at character ${wrong.at + 1}, ${wrong.message}.`);
    return typed;
  }
  const words = typed.split(/\s+/).filter(Boolean);
  if (words.length === 0) return null;
  const paths = [...new Set(["_id", ...await pathsIn(place)])].slice(0, Math.floor(CONDITIONS / words.length));
  return `{"$and":[${words.map((word) => `{"$or":[${paths.map((path) => conditions(path, word)).join(",")}]}`).join(",")}]}`;
}

// The word in a text, or the number that it is.
function conditions(path, word) {
  const name = JSON.stringify(path);
  const isNumber = /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(word);
  const found = `{${name}:{"$regex":${JSON.stringify(word.replace(/[\\^$.*+?()[\]{}|#&~-]/g, "\\$&"))},"$options":"i"}}`;
  return isNumber ? `${found},{${name}:${word}}` : found;
}

export async function passing(place, filter, ids, signal) {
  const literals = ids.map((id) => literalOf(id, isBson(place.db)));
  const query = { ...place, filter: `{"$and":[{"_id":{"$in":[${literals.join(",")}]}},${filter}]}`, fields: "_id", limit: ids.length };
  const { rows } = await readRows("GET", "/api/query", { query, signal });
  return new Set(rows.map((row) => documentOf(row, place.db).id));
}
