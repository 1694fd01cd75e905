// The documents of a collection, page by page: as a table, as JSON, as trees; filtered; followed as they change.
// The filter, order, columns and page are kept in the address.

import { hasParameters, readParameters, writeParameters } from "../../address.js";
import { button } from "../../dialog.js";
import { fill, h, keyed, setText } from "../../dom.js";
import { count as figure } from "../../format.js";
import { chooseColumns, columnsOf, rowOf } from "./columns.js";
import { fileActions } from "./files.js";
import { filterOf, isWordSearch, passing } from "./filter.js";
import { compareIds } from "./ids.js";
import { itemsOf, seen } from "../../json.js";
import { typedAt } from "../../values.js";
import { optionsIn, optionsView } from "./options.js";
import { FIRST, lastStart, previousStart, readPage } from "./paging.js";
import { collectionActions } from "./places.js";
import { cell, choices, columnTitle, jsonView, sizeOf, treeView, typeHints, waiting } from "../../show.js";
import { count, href, isBson, loadModel, LOCAL, nameOf, readDocument, undo, versions } from "./store.js";

const JSON_SHOWN = 1500;
// So long a first page waits for the feed.
const FEED_WAIT_MS = 400;
// So long after a page was read it is read anew, where something changed meanwhile.
const MISSED_MS = 1000;
// From then on a search says that it goes on, and can be stopped.
const SLOW_MS = 500;
// Deleted rows are checked for an erasure this long after the last delete. A large erasure takes several seconds.
const ERASURE_CHECKS_MS = [2000, 20_000];
// For all collections.
const chosen = { size: 50, look: "Table", isLive: true };

export function collectionView(place, context) {
  const { feed, isReadOnly, consistency } = context;
  const leaving = new AbortController();
  const on = (target, event, then) => target.addEventListener(event, then, { signal: leaving.signal });
  const parameters = readParameters();
  const skip = Math.max(0, Number.parseInt(parameters.get("skip"), 10) || 0);
  // The query that is shown. `typed` is the text of the filter box, and `filter` its JSON once that is known, or null for all.
  // `way` has the starts of the pages that led here.
  let page = { docs: [], isLast: false, typed: parameters.get("filter") ?? "", filter: undefined, sort: parameters.get("sort") ?? "",
    way: [{ after: parameters.get("after") ?? "", before: skip }] };
  // The changes to that query which have not been loaded yet.
  let wanted = {};
  // No columns stand for the default ones.
  let ownColumns = parameters.getAll("column");
  let [columns, total, asking, frame, counting] = [[], null, null, null, null];
  // Whether changes came while a page was read.
  let [hasMissed, again] = [false, null];
  // The options of the collection. The rows of a view need not have ids, and it has no change stream.
  let options = {};
  // All fields of the page, of which the table shows `columns`.
  let fields = [];
  // Numbers the versions of rows.
  let turns = 0;

  const totalText = h("span", { class: "muted", id: "doc-total" });
  const looks = choices(["Table", "JSON", "Tree"], chosen.look, (name) => {
    chosen.look = name;
    draw();
  });
  const following = h("input", { type: "checkbox", id: "live", onchange: () => {
    chosen.isLive = following.checked;
    feed.turn(following.checked);
  } });
  const heard = h("span", { id: "live-state" });
  const sizes = h("select", { id: "page-size", class: "small", onchange: () => {
    chosen.size = Number(sizes.value);
    load();
  } }, [20, 50, 100, 200].map((n) => h("option", { value: n }, n)));
  sizes.value = chosen.size;
  const box = h("input", { type: "search", id: "filter", value: page.typed, placeholder: "Words, total > 10, or JSON", "aria-label": "Filter" });
  const form = h("form", { class: "row data-filter", role: "search", onsubmit: (event) => {
    event.preventDefault();
    change({ typed: box.value.trim(), filter: undefined });
  } }, box, h("button", { type: "submit" }, "Find"));
  const searching = h("p", { class: "row", hidden: true, id: "searching" }, h("span", { class: "spinner" }), "Searching …", button("Stop", () => asking.abort("stopped"), "small"));
  const outcome = h("div", { class: "data-outcome" });
  const content = h("div", { class: "data-documents", id: "documents" }, waiting());
  const first = button("First", () => turn(() => [FIRST]));
  const back = button("Previous", () => turn(async (query) => (page.way.length > 1 ? page.way.slice(0, -1) : [await previousStart(query, page.way[0])])));
  const next = button("Next", () => turn(({ isById }) => [...page.way, { after: (isById ? page.docs.at(-1).id : page.next) ?? "", before: page.way.at(-1).before + alive() }]));
  const last = button("Last", () => turn(async (query) => [await lastStart(query)]));
  const order = h("select", { id: "sort", class: "small", onchange: () => change({ sort: order.value }) });
  const columnsButton = button("Columns", async () => {
    ownColumns = await chooseColumns(place, columns, fields) ?? ownColumns;
    findColumns();
    draw();
    writeAddress(true);
  });
  const range = h("span", { class: "muted", id: "range", "aria-live": "polite" });
  const omitted = h("p", { class: "muted small-text" });
  const [actions, about] = [h("div", { class: "row" }), h("div")];
  const liveControls = h("div", { class: "row" }, h("label", { class: "row" }, following, "Live"), heard);
  const drawActions = (isView) => fill(actions, isReadOnly || isView ? h("span", { class: "chip" }, isView ? "view" : "read-only")
    : button("New document", () => { location.hash = href(place.db, place.col, "", "new"); }, "primary"),
  fileActions(place, isView ? { ...context, isReadOnly: true } : context, () => page.filter, () => load()), collectionActions(place, context, isView));
  drawActions(false);
  const element = h("section", { class: "panel", "aria-labelledby": "col-title" },
    h("div", { class: "panel-head" }, h("div", { class: "row" }, h("h1", { id: "col-title", tabindex: "-1" }, place.col), totalText),
      actions), about,
    h("div", { class: "row spread" }, form, h("div", { class: "row" }, looks, liveControls)),
    h("div", { class: "row data-order" }, h("label", { class: "row" }, "Sort by", order), columnsButton),
    searching, outcome, content, omitted,
    h("div", { class: "row spread data-pager" }, h("div", { class: "row" }, first, back, next, last), range, h("label", { class: "row" }, "Rows", sizes)));

  // --- reading
  async function load() {
    clearTimeout(waited);
    clearTimeout(again);
    again = null;
    asking?.abort();
    const mine = new AbortController();
    asking = mine;
    content.setAttribute("aria-busy", "true");
    fill(outcome);
    const begun = Date.now();
    const showing = setTimeout(() => { searching.hidden = false; }, SLOW_MS);
    try {
      await Promise.all([described, loadModel(place.db)]);
      const { typed, sort, filter = await filterOf(typed, place), findWay } = { ...page, ...wanted };
      const query = { ...place, consistency: consistency.level, filter, sort, size: chosen.size, isById: isById(sort), signal: mine.signal };
      const way = await findWay?.(query) ?? page.way;
      const found = await readPage(query, way.at(-1));
      if (mine !== asking) return;

      // A row is reused only if its content is unchanged. The ids of a view need not be unique.
      const known = new Map(options.viewOn ? [] : page.docs.map((doc) => [doc.id, doc]));
      const docs = found.docs.map((doc) => ({ ...doc, mark: "", turn: known.get(doc.id)?.text === doc.text ? known.get(doc.id).turn : ++turns }));
      if (page.filter !== filter) total = null;
      page = { ...found, docs, typed, filter, sort, way };
      wanted = {};
      findColumns();
      draw();
      if (findWay) writeAddress(true);
      recount();
    } catch (error) {
      if (mine !== asking || leaving.signal.aborted) return;
      fill(outcome, mine.signal.aborted ? h("p", { class: "callout" }, "Search stopped. Showing the previous results.") : consistency.failure(error, load));
      // What is shown is still of the one before.
      if (mine.signal.aborted || error.code === "bad_request") wanted = {};
      draw();
    } finally {
      clearTimeout(showing);
      if (mine === asking) {
        asking = null;
        searching.hidden = true;
        content.removeAttribute("aria-busy");
        // What takes the node long is not asked for all the time.
        if (hasMissed && !mine.signal.aborted) again = setTimeout(load, Math.max(MISSED_MS, 4 * (Date.now() - begun)));
        hasMissed = false;
      }
    }
  }

  async function recount() {
    try {
      const asked = page.filter;
      const all = await count(place, LOCAL);
      setText(totalText, `${figure(all)} ${all === 1 ? "document" : "documents"}`);
      const found = asked ? await count({ ...place, filter: asked }, LOCAL) : all;
      if (asked === page.filter) total = found;
      drawRange();
    } catch { /* what is wrong is said when the page is read */ }
  }

  const isById = (sort) => !(sort || options.viewOn || options.collation || options.capped || options.insertionOrder);

  const address = () => [["filter", page.typed], ["sort", page.sort], ...ownColumns.map((path) => ["column", path]),
    ["skip", String(page.way.at(-1).before || "")], ["after", isById(page.sort) ? page.way.at(-1).after : ""]];

  function writeAddress(isStep) {
    if (!element.hidden && !leaving.signal.aborted) writeParameters(address(), isStep);
  }

  function change(query) {
    wanted = { ...wanted, ...query, findWay: () => [FIRST] };
    load();
  }

  // Moves from the page that is shown, even if another one is being read.
  async function turn(findWay) {
    wanted = { findWay };
    await load();
    element.scrollIntoView({ block: "nearest" });
  }

  // --- showing
  const alive = () => page.docs.filter((doc) => doc.mark !== "deleted").length;
  const shown = (id) => [...content.querySelectorAll("[data-doc]")].find((item) => item.dataset.doc === id)?.querySelector("a")?.focus();

  function findColumns() {
    const found = columnsOf(page.docs);
    // The sorted column stays visible on a page whose documents lack it.
    const sorted = page.sort ? [page.sort.replace(/:(asc|desc)$/, "")] : [];
    fields = found.fields;
    columns = [...new Set(ownColumns.length ? ownColumns : [...found.defaults, ...sorted])].filter((path) => path !== "_id");
  }

  function drawOrder() {
    const sorts = new Set(["", ...["_id", ...columns, ...fields].flatMap((path) => [`${path}:asc`, `${path}:desc`]), page.sort]);
    keyed(order, sorts, String, (value) => h("option", { value }, seen(value.replace(/:(asc|desc)$/, ", $1ending")) || "default order"));
    order.value = page.sort;
    for (const head of content.querySelectorAll("[data-column]")) {
      const direction = ["asc", "desc"].find((name) => page.sort === `${head.dataset.column}:${name}`);
      head.ariaSort = direction ? `${direction}ending` : null;
    }
  }

  // The default order is usually that of ascending ids, so that column starts with descending.
  function toggleSort(path) {
    const cycle = path === "_id" && isById("") ? ["_id:desc", ""] : [`${path}:asc`, `${path}:desc`, ""];
    change({ sort: cycle[(cycle.indexOf(page.sort) + 1) % cycle.length] });
  }

  function draw() {
    if (page.docs.length === 0) {
      frame = null;
      fill(content, outcome.firstChild ? null : empty());
    } else {
      const hints = typeHints(isBson(place.db) ? page.docs.map((doc) => rowOf(doc.text, ["_id", ...columns])) : []);
      const kind = JSON.stringify([chosen.look, columns, [...hints]]);
      if (frame?.kind !== kind) {
        frame = { kind, ...(chosen.look === "Table" ? table(hints) : blocks((text) => (chosen.look === "JSON" ? jsonView(text, isBson(place.db), JSON_SHOWN) : treeView(text, isBson(place.db))))) };
        fill(content, frame.element);
      }
      const held = document.activeElement.closest("[data-doc]");
      keyed(frame.list, page.docs, (doc) => `${doc.turn}/${doc.mark}/${doc.id}`, frame.make);
      if (held && !held.isConnected) shown(held.dataset.doc);
    }
    const others = chosen.look === "Table" ? fields.filter((name) => !columns.includes(name)) : [];
    setText(omitted, others.length ? `Fields without a column: ${seen(others.join(", "), 200)}` : "");
    first.disabled = back.disabled = page.way.at(-1).before === 0 && !page.way.at(-1).after;
    next.disabled = last.disabled = page.isLast || page.docs.length === 0;
    columnsButton.hidden = chosen.look !== "Table";
    drawOrder();
    drawRange();
  }

  function drawRange() {
    const [n, { before }] = [alive(), page.way.at(-1)];
    const from = n === 0 ? "" : `${figure(before + 1)}–${figure(before + n)}`;
    setText(range, from && total !== null ? `${from} of ${figure(Math.max(total, before + n))}${page.filter ? " matching" : ""}` : from);
  }

  const link = ({ id }) => {
    const name = nameOf(id, place.db, Infinity);
    const label = h("bdi", { class: "mono", title: name }, seen((isBson(place.db) && typedAt(id)?.value) || name || "–"));
    return options.viewOn ? label : h("a", { href: href(place.db, place.col, id) }, label);
  };
  const KINDS = { deleted: "bad", changed: "accent", new: "good" };
  const state = (doc) => (doc.mark ? [h("span", { class: `chip ${KINDS[doc.mark]}` }, doc.mark),
    doc.mark === "deleted" && !isReadOnly ? button("Undo", () => undo(place, doc.id, context), "small") : null] : null);

  function table(hints) {
    const list = h("tbody");
    const head = (name) => h("th", { scope: "col", data: { column: name } }, button(columnTitle(name, hints), () => toggleSort(name), "data-sort"));
    const make = (doc) => {
      const row = rowOf(doc.text, columns);
      const { items } = itemsOf(row);
      return h("tr", { data: { doc: doc.id }, class: `data-item ${doc.mark}` }, h("th", { scope: "row" }, h("div", { class: "row" }, link(doc), state(doc))),
        columns.map((name) => h("td", { class: "show-cell", "data-label": seen(name, 40) }, cell(row, items.findLast((item) => item.name === name), isBson(place.db)))));
    };
    return { list, make, element: h("div", { class: "table-wrap", tabindex: "0", role: "group", "aria-label": "Documents" },
      h("table", { class: "cards" }, h("thead", null, h("tr", null, head("_id"), columns.map(head))), list)) };
  }

  function blocks(view) {
    const list = h("ul", { class: "data-blocks" });
    return { list, element: list, make: (doc) => h("li", { data: { doc: doc.id }, class: `data-item ${doc.mark}` },
      h("div", { class: "row spread" }, link(doc), h("span", { class: "row muted small-text" }, state(doc), sizeOf(doc.text))), view(doc.text)) };
  }

  const empty = () => h("p", { class: "empty" }, page.filter && isWordSearch(page.typed) ? "No matches. A word search covers only the fields found in the first and last documents of the collection." : page.filter || page.way.at(-1).before > 0 ? "No documents match." : "This collection is empty.");

  // --- following
  const compare = (a, b) => compareIds(a, b, isBson(place.db));

  // A deleted row stays for Undo, unless no version of it is left.
  let erasureChecks = [];
  async function removeErased() {
    for (const doc of page.docs.filter(({ mark }) => mark === "deleted").slice(0, chosen.size)) {
      if (leaving.signal.aborted) return;
      const retained = await versions(place, doc.id).catch(() => null);
      const at = page.docs.indexOf(doc);
      if (retained?.length !== 0 || at < 0) continue;

      page.docs.splice(at, 1);
      if (!asking) draw();
    }
  }

  function take({ id, text, isGone, passes }) {
    const { docs } = page;
    const at = docs.findIndex((doc) => doc.id === id);
    const known = docs[at];
    if (isGone) {
      if (!known) return;
      known.mark = "deleted";
      erasureChecks.forEach(clearTimeout);
      erasureChecks = ERASURE_CHECKS_MS.map((delay) => setTimeout(removeErased, delay));
    } else if (known) {
      if (known.text !== text || known.mark === "deleted") docs[at] = { id, text, mark: "changed", turn: ++turns };
    } else if (passes && belongs(id)) {
      const after = docs.findIndex((doc) => compare(doc.id, id) > 0);
      docs.splice(after < 0 ? docs.length : after, 0, { id, text, mark: "new", turn: ++turns });
      while (alive() > chosen.size) {
        docs.pop();
        page.isLast = false;
      }
    }
  }

  function belongs(id) {
    const end = page.docs.at(-1)?.id;
    return compare(id, page.way.at(-1).after) > 0 && (page.isLast || (end !== undefined && compare(id, end) < 0));
  }

  // One after the other: an earlier change must not come behind a later one.
  let followed = Promise.resolve();
  on(feed, "changes", ({ detail }) => { followed = followed.then(() => follow(detail)).catch(() => {}); });

  async function follow(detail) {
    // Which of them belong here, the node knows; or where they are too many, the page is read anew.
    const ids = detail.filter(({ isGone }) => !isGone).map(({ id }) => id);
    const found = page.filter && ids.length ? await passing(place, page.filter, ids, leaving.signal).catch(() => null) : new Set(ids);
    if (leaving.signal.aborted) return;
    // In another order or at an offset, an id does not tell where a change belongs.
    const { after, before } = page.way.at(-1);
    if (found === null || !isById(page.sort) || (before > 0 && !after)) {
      if (asking) hasMissed = true;
      else again ??= setTimeout(load, MISSED_MS);
      return;
    }
    for (const change of detail) {
      change.passes = found.has(change.id);
      if (!change.isGone && change.text === undefined) Object.assign(change, await readDocument(place, change.id).catch(() => null) ?? { isGone: true });
      if (asking) hasMissed = true;
      else take(change);
    }
    if (columns.length === 0) findColumns();
    if (!asking) draw();
    clearTimeout(counting);
    counting = setTimeout(recount, 250);
  }
  on(feed, "missed", load);
  const tell = () => {
    following.checked = feed.isOn;
    setText(heard, feed.isOn ? (feed.isHeard ? "connected" : "connecting …") : "off");
    heard.className = `chip ${feed.isHeard ? "good" : ""}`;
    // What came before it is read.
    if (feed.isHeard) load();
  };
  on(feed, "state", tell);
  let waited = null;
  // Reading the page reports a failure of the node.
  const described = optionsIn(place.db, LOCAL).catch(() => new Map()).then((all) => {
    if (leaving.signal.aborted) return;
    options = all.get(place.col) ?? {};
    fill(about, optionsView(place.db, options));
    if (options.viewOn) {
      drawActions(true);
      liveControls.remove();
    } else feed.turn(chosen.isLive);
    tell();
    waited = setTimeout(() => asking ?? load(), feed.isOn ? FEED_WAIT_MS : 0);
  });

  return {
    element,
    load,
    shown,
    writeAddress,
    matchesAddress: () => hasParameters(address()),
    leave() {
      leaving.abort();
      asking?.abort();
      clearTimeout(counting);
      clearTimeout(again);
      clearTimeout(waited);
      erasureChecks.forEach(clearTimeout);
    },
  };
}
