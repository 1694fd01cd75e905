// Finds the pages of a query. A page continues after a position if one is known, so that concurrent writes cause no
// repeats, and otherwise at an offset.

import { literalOf } from "./ids.js";
import { count, isBson, readDocuments } from "./store.js";

/**
 * @typedef {{after: string, before: number}} Start The position before a page, and the number of earlier documents.
 * @typedef {{db: string, col: string, filter: string | null, sort: string, size: number, isById: boolean,
 *   signal: AbortSignal, consistency?: string}} Query With `isById`, the order is that of ascending ids, and an id is a position.
 */

/** @type {Start} */
export const FIRST = { after: "", before: 0 };

/**
 * @param {Query} query
 * @param {Start} start
 */
export function readPage({ db, col, consistency, filter, sort, size, signal }, { after, before }) {
  const start = after ? { after } : { offset: before };
  return readDocuments({ db, col, consistency, filter, sort: sortParameter(sort), limit: size, ...start }, signal);
}

/**
 * Converts `path:asc` or `path:desc` to JSON, in which a path may contain commas and colons.
 * @type {(sort: string) => string | null}
 */
function sortParameter(sort) {
  return sort ? JSON.stringify({ [sort.replace(/:(asc|desc)$/, "")]: sort.endsWith(":desc") ? -1 : 1 }) : null;
}

/** @type {(query: Query) => Promise<Start>} */
export async function lastStart(query) {
  const { db, col, consistency, filter, size } = query;
  const total = await count({ db, col, consistency, filter });
  const before = Math.floor((total - 1) / size) * size;
  return stepBack(query, total - before, before);
}

/** @type {(query: Query, start: Start) => Promise<Start>} */
export async function previousStart(query, { after, before }) {
  const { db, filter, size, isById } = query;
  if (!isById || !after) return { after: "", before: Math.max(0, before - size) };

  const earlier = `{"$and":[{"_id":{"$lte":${literalOf(after, isBson(db))}}},${filter ?? "{}"}]}`;
  return stepBack({ ...query, filter: earlier }, size, before - size);
}

/**
 * Reads ids backwards, which avoids an offset that grows with the collection.
 * @type {(query: Query, skipped: number, before: number) => Promise<Start>}
 */
async function stepBack({ db, col, consistency, filter, isById, signal }, skipped, before) {
  if (before <= 0) return FIRST;
  if (!isById) return { after: "", before };

  const query = { db, col, consistency, filter, sort: "_id:desc", fields: "_id", limit: skipped + 1 };
  const { docs } = await readDocuments(query, signal);
  // A comparison matches only ids of one type, so the page may begin beyond its results.
  return { after: docs[skipped]?.id ?? "", before };
}
