// The names of collections, and of the fields that some documents of each have.
//
//   namesOf(onchange)       { collections(db), fields(db, col), forget() }: what is known now; what is not is asked for, then
//                           onchange()
//   pathsIn({ db, col })    the paths that documents from either end of a collection have

import { collections, LOCAL, readRows } from "./store.js";

// Documents that are looked at from either end, and how deep.
const [SAMPLE, DEEPEST, MOST] = [25, 5, 300];

export function namesOf(onchange) {
  const known = new Map();
  const ask = (key, read) => {
    if (!known.has(key)) {
      known.set(key, []);
      // Without names there is only less to choose from.
      read().then((names) => {
        known.set(key, names);
        onchange();
      }, () => known.delete(key));
    }
    return known.get(key);
  };
  return {
    collections: (db) => (db ? ask(db, () => collections(db, LOCAL)) : []),
    fields: (db, col) => (db && col ? ask(JSON.stringify([db, col]), () => pathsIn({ db, col })) : []),
    forget: () => known.clear(),
  };
}

export async function pathsIn({ db, col }) {
  const ends = await Promise.all(["_id:asc", "_id:desc"].map((sort) => readRows("GET", "/api/query", { query: { db, col, sort, limit: SAMPLE, ...LOCAL } }, 1 << 20)));
  const paths = new Set();
  const look = (value, path, depth) => {
    if (Array.isArray(value)) return value.slice(0, 5).forEach((item) => look(item, path, depth + 1));
    if (value === null || typeof value !== "object" || depth > DEEPEST) return;
    for (const [name, inner] of Object.entries(value)) {
      // A name with a dot in it cannot be addressed, and one with $ in front is the wrapper of a BSON value.
      if (name.includes(".") || name.startsWith("$") || paths.size >= MOST) continue;
      paths.add(path + name);
      look(inner, `${path}${name}.`, depth + 1);
    }
  };
  ends.flatMap(({ rows }) => rows).forEach((row) => look(JSON.parse(row), "", 0));
  return [...paths];
}
