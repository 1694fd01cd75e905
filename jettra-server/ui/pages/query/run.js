// Asks the node what the editor says.
//
//   run(asked, { signal, after, limit })   { rows: [text], next, isWhole } | { message, count } | { plan }, as text
//   explain(asked, { signal })             { plan }
//       asked: { text, kind, db, col, sort, fields, here }; the text goes as it is written, so that its numbers stay;
//       here: LOCAL to read what this node has, old as it may be; or { tx }: the transaction that it is within

import { api, ApiError } from "../../api.js";
import { jsonOf, readRows } from "../data/store.js";
import { explained } from "./language.js";
import { codeOf } from "./lexer.js";

// Characters of an answer that are kept; documents of one page.
const MOST = 32 << 20;
export const PAGE = 100;

// The JSON of a filter or pipeline. It is converted once, so that all pages have the same `new Date()`.
const converted = new WeakMap();
async function toJson(asked) {
  if (!asked.col) throw new ApiError("bad_request", "Select a collection first.");
  if (!converted.has(asked)) converted.set(asked, await jsonOf(asked.db, asked.text, true, asked.here?.consistency));
  return converted.get(asked);
}

function filterBody({ text, db, col, sort, fields }, more) {
  const given = Object.entries({ db, col, sort: sort || undefined, fields: fields || undefined, ...more }).filter(([, value]) => value !== undefined && value !== null);
  return `{"filter":${text.trim() || "{}"},${JSON.stringify(Object.fromEntries(given)).slice(1)}`;
}

export async function run(asked, { signal, after, limit = PAGE }) {
  const { kind, text, db, col, here } = asked;
  if (kind === "filter" || kind === "pipeline") {
    const json = await toJson(asked);
    if (kind === "filter") return readRows("POST", "/api/query", { query: here, body: filterBody({ ...asked, text: json }, { limit, after }), signal }, MOST);
    return readRows("POST", "/api/aggregate", { query: { db, col, ...here }, body: json, signal }, MOST);
  }
  const answer = await readRows("POST", "/api/command", { query: { db, ...here }, body: { command: text }, signal }, MOST);
  if (answer.rows) return answer;
  // One document, or none: everything else that is no array tells something.
  if (/\.\s*(?:findOne(?:And\w+)?|findAndModify)\s*\(/.test(codeOf(text))) return { rows: answer.text === "null" ? [] : [answer.text], isWhole: true, next: null, warning: answer.warning };
  const told = JSON.parse(answer.text);
  // The reply of a helper, such as db.stats().
  if (answer.text[0] === "{" && !told.plan && told.message === undefined) return { ...answer, rows: [answer.text] };
  return told?.plan ? { plan: answer.text, warning: answer.warning } : { message: told?.message ?? answer.text, count: told?.count, warning: answer.warning, effect: answer.effect };
}

export async function explain(asked, { signal }) {
  const { kind, text, db, here } = asked;
  if (kind === "filter" || kind === "pipeline") {
    const json = await toJson(asked);
    if (kind === "pipeline") return { plan: (await api.request("POST", "/api/aggregate", { query: { db, col: asked.col, explain: true, ...here }, body: json, signal })).text };
    return { plan: (await api.request("POST", "/api/query", { query: here, body: filterBody({ ...asked, text: json }, { limit: PAGE, explain: true }), signal })).text };
  }
  const command = explained(text, kind);
  if (!command) throw new ApiError("bad_request", "This statement cannot be explained. Use a filter, a pipeline, FIND, or a query, update or delete in SQL or mongosh syntax.");
  // FIND is explained as a SELECT that the user did not write, and so could not correct or confirm.
  const strict = kind === "jql" ? false : undefined;
  try {
    const answer = await api.request("POST", "/api/command", { query: { db, strict, ...here }, body: { command }, signal });
    return { plan: answer.text, warning: answer.warning };
  } catch (error) {
    // What explains it stands on a line of its own.
    if (error.details?.line > 1) error.details.line -= 1;
    throw error;
  }
}
