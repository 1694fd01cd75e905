// The notice that a query names a collection that does not exist. Such a query succeeds, as if the collection were empty.

import { collections, isReserved, LOCAL } from "../data/store.js";

/**
 * One sentence for each of `names` that is not a collection of `db`, with the nearest name.
 * @param {string} db
 * @param {string[]} names
 * @param {boolean} isCertain Whether an unlisted collection is certain not to exist; if not, only near misses are reported.
 * @returns {Promise<string[]>}
 */
export async function missingNotices(db, names, isCertain) {
  /** @type {(existing: string[]) => string[]} */
  const absent = (existing) => names.filter((name) => name && !isReserved(db, name) && !existing.includes(name));
  try {
    // The local list needs no leader, but may lack a new collection.
    if (absent([]).length === 0 || absent(await collections(db, LOCAL)).length === 0) return [];
    /** @type {string[]} */
    const existing = await collections(db);
    return absent(existing).filter((name) => isCertain || nearest(name, existing)).map((name) => {
      const near = nearest(name, existing);
      return `Collection ${name} does not exist in ${db}.${near ? ` Did you mean ${near}?` : ""}`;
    });
  } catch {
    // The result is shown without a notice.
    return [];
  }
}

/**
 * The nearest of `known`, ignoring case, if it differs by at most one edit in three characters.
 * @param {string} name
 * @param {string[]} known
 * @returns {string | undefined}
 */
function nearest(name, known) {
  const near = known.map((other) => ({ other, distance: edits(name.toLowerCase(), other.toLowerCase()) }));
  return near.filter(({ other, distance }) => distance * 3 <= other.length + 1).sort((a, b) => a.distance - b.distance)[0]?.other;
}

/**
 * The number of insertions, deletions, replacements and swaps of neighbours (optimal string alignment).
 * @param {string} from
 * @param {string} to
 * @returns {number}
 */
function edits(from, to) {
  const rows = [Array.from({ length: to.length + 1 }, (_, j) => j)];
  for (let i = 0; i < from.length; i++) {
    const row = [i + 1];
    for (let j = 0; j < to.length; j++) {
      const swapped = i > 0 && j > 0 && from[i] === to[j - 1] && from[i - 1] === to[j] ? rows[i - 1][j - 1] + 1 : Infinity;
      row.push(Math.min(rows[i][j] + Number(from[i] !== to[j]), rows[i][j + 1] + 1, row[j] + 1, swapped));
    }
    rows.push(row);
  }
  return rows[from.length][to.length];
}
