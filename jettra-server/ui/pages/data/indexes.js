// The indexes of a collection: what they are, how far they are, why one has failed; making and dropping them.
//
//   indexesView(place, context)     { element, leave() }

import { api, session, effectOf } from "../../api.js";
import { button, confirm, failure } from "../../dialog.js";
import { fill, h, keyed } from "../../dom.js";
import { count as figure, duration, percent } from "../../format.js";
import { elementsOf, membersOf, seen } from "../../json.js";
import { live } from "../../live.js";
import { withConstructors } from "../../values.js";
import { newIndex } from "./index-form.js";
import { pathsIn } from "./names.js";
import { optionsIn } from "./options.js";
import { count, href, isBson, isReserved, LOCAL } from "./store.js";

// While one is being built, and else.
const [SOON_MS, LATER_MS] = [700, 5000];
const KINDS = { ready: "good", building: "accent", failed: "bad" };
const NEEDED_BY = { vector: "$vectorSearch", text: "$text", "2dsphere": "$near or $geoNear", "2d": "$near or $geoNear" };
const ID = { name: "_id", keys: [["_id", 1]], state: "ready", unique: true };

// An index with its filter as text, whose numbers stay as they were written.
const indexOf = (text) => ({ ...JSON.parse(text), filter: membersOf(text).filter });

const isVector = ({ types = {} }) => Object.values(types).includes("vector");

export function indexesView(place, context) {
  const mayChange = session.mayChangeSchema(place.db) && !isReserved(place.db, place.col);
  const list = h("tbody");
  const outcome = h("div");
  const head = (name, kind = "") => h("th", { scope: "col", class: kind }, name);
  const element = h("section", { class: "panel", "aria-labelledby": "indexes-title", id: "indexes" },
    h("div", { class: "panel-head" }, h("h1", { id: "indexes-title", tabindex: "-1" }, `Indexes on ${place.col}`),
      mayChange ? button("New index", make, "primary") : h("span", { class: "muted" }, place.db === "_system" ? "System indexes are read-only." : "Creating or dropping indexes requires the owner role.")),
    outcome, h("div", { class: "table-wrap" }, h("table", { class: "cards" },
      h("thead", null, h("tr", null, head("Name"), head("Keys"), head("Properties"), head("Entries", "number"), head("State"), mayChange ? head("") : null)), list)));
  let [asked, waiting, left] = [0, null, false];
  let isCounted = false;
  let vectorCounts = new Map();

  // Counting can read every document, so it is not repeated with each refresh.
  async function countVectors() {
    isCounted = true;
    try {
      const found = await api.post("/api/command", { command: `db[${JSON.stringify(place.col)}].getSearchIndexes()` }, { db: place.db });
      vectorCounts = new Map(found.map(({ name, vectors }) => [name, vectors]));
      refresh();
    } catch (error) {
      if (!left) context.bar.fail(error);
    }
  }

  // `here`: LOCAL, or nothing after something was done, so that it shows.
  async function refresh(here = LOCAL) {
    if (left) return;
    const mine = ++asked;
    clearTimeout(waiting);
    let isBuilding = false;
    try {
      const source = (await optionsIn(place.db, here).catch(() => null))?.get(place.col)?.viewOn;
      if (source) return fill(element, h("h1", { id: "indexes-title" }, `Indexes on ${place.col}`),
        h("p", { class: "empty" }, "A view has no indexes of its own. It uses those of ", h("a", { href: href(place.db, source, "", "indexes") }, source), "."));
      const [{ text }, documents] = await Promise.all([api.request("GET", "/api/index", { query: { ...place, ...here } }), count(place, here)]);
      if (mine !== asked) return;
      const all = [{ ...ID, entries: documents }, ...elementsOf(text).map(indexOf)].map((index) => ({ ...index, vectors: vectorCounts.get(index.name) }));
      if (!isCounted && all.some(isVector)) countVectors();
      isBuilding = all.some(({ state }) => state === "building");
      fill(outcome);
      keyed(list, all, ({ name }) => name, row, update);
    } catch (error) {
      if (mine === asked && !live.isDown) fill(outcome, failure(error));
    }
    if (mine === asked) waiting = setTimeout(refresh, isBuilding ? SOON_MS : LATER_MS);
  }

  function row(index) {
    const { name } = index;
    const cell = (label, kind = "") => h("td", { "data-label": label, class: kind });
    const parts = [h("th", { scope: "row", class: "index-name" }, h("bdi", { class: "mono" }, seen(name, 100))), cell("Keys"), cell("Properties"), cell("Entries", "number"), cell("State")];
    return h("tr", { data: { index: name } }, parts, mayChange ? h("td", { "data-label": "" }, name === ID.name ? null
      : h("button", { type: "button", class: "small", "aria-label": `Drop ${seen(name, 100)}`, onclick: () => drop(index) }, "Drop")) : null);
  }

  function update(element, index) {
    const { keys, types = {}, state, progress, error, entries } = index;
    const told = JSON.stringify(index);
    if (element.told === told) return;
    element.told = told;
    const [, ways, properties, figures, standing] = element.children;
    fill(ways, h("span", { class: "index-list" }, keys.map(([path, order]) => h("span", { class: "chip" }, h("bdi", { class: "mono" }, seen(path, 80)),
      Object.hasOwn(types, path) ? h("span", null, `(${types[path]})`) : h("span", { title: order < 0 ? "descending" : "ascending" }, order < 0 ? "↓" : "↑")))));
    fill(properties, h("span", { class: "index-list" }, propertiesOf(index, place.db)));
    fill(figures, isVector(index) ? index.vectors?.map(vectorCount) ?? "–" : figure(entries));
    fill(standing, h("span", { class: "index-state" }, h("span", { class: `chip ${KINDS[state] ?? ""}` }, state),
      state === "building" ? [h("progress", { value: progress ?? 0, max: 1, "aria-label": `${seen(index.name, 100)} is being built` }), h("span", { class: "muted" }, percent((progress ?? 0) * 100))] : null,
      error ? h("span", { class: "index-error" }, seen(error, 500)) : null));
  }

  async function make() {
    const made = await newIndex(place, { fields: await pathsIn(place).catch(() => []) });
    isCounted = false;
    await refresh({});
    if (made) list.querySelector(`[data-index="${CSS.escape(made)}"] button`)?.focus();
  }

  async function drop({ name, types = {} }) {
    const operator = Object.values(types).map((type) => NEEDED_BY[type]).find(Boolean);
    const effect = operator ? `Queries with ${operator} fail without such an index.` : "Queries that use the index still work, but may be slower.";
    if (!await confirm({ title: `Drop the index ${seen(name, 60)}?`, text: `${effect} You can recreate it later.`, confirm: "Drop", danger: true })) return;
    try {
      const response = await api.request("DELETE", "/api/index", { query: { ...place, name } });
      context.bar.tell(effectOf(response, `Dropped the index ${seen(name, 60)}.`));
    } catch (error) {
      context.bar.fail(error);
    }
    refresh({});
  }

  refresh();
  return {
    element,
    leave() {
      [asked, left] = [-1, true];
      clearTimeout(waiting);
    },
  };
}

function vectorCount({ path, indexedDocuments, skippedDocuments, uncountedDocuments }) {
  const title = `${seen(path, 80)} is missing or is not a valid vector of this length`;
  return h("div", null, figure(indexedDocuments),
    skippedDocuments ? [" ", h("span", { class: "chip warn", title }, `${figure(skippedDocuments)} skipped`)] : null,
    uncountedDocuments ? [" ", h("span", { class: "chip" }, `${figure(uncountedDocuments)} not counted`)] : null);
}

function propertiesOf({ unique, sparse, filter, expireAfterSeconds, options }, db) {
  const chip = (text) => h("span", { class: "chip" }, text);
  const all = [unique ? chip("unique") : null, sparse ? chip("sparse") : null, options?.hidden ? chip("hidden") : null,
    options?.collation ? chip(`collation ${options.collation.locale}, strength ${options.collation.strength ?? 3}`) : null,
    options?.default_language ? chip(`language ${options.default_language}`) : null,
    ...(options?.fields ?? []).map(({ numDimensions, similarity }) => (similarity ? chip(`${numDimensions} dimensions, ${similarity}`) : null)),
    ...Object.entries(options?.weights ?? {}).map(([path, weight]) => (weight === 1 ? null : chip(`${seen(path, 40)} has weight ${weight}`))),
    options?.wildcardProjection ? h("code", null, seen(JSON.stringify(options.wildcardProjection), 300)) : null,
    expireAfterSeconds === undefined ? null : chip(`documents expire after ${duration(expireAfterSeconds * 1000)}`),
    filter ? h("span", null, h("span", { class: "muted" }, "where "), h("code", null, seen(isBson(db) ? withConstructors(filter) : filter, 300))) : null].filter(Boolean);
  return all.length ? all : h("span", { class: "muted" }, "–");
}
