// The documents of a collection, page by page: as a table, as JSON, as trees; filtered; followed as they change.
// A page begins after an _id, so each document is met once, however many come and go meanwhile. The ways back are remembered.

import { button, failure } from "../../dialog.js";
import { fill, h, keyed, setText } from "../../dom.js";
import { count as figure } from "../../format.js";
import { fileActions } from "./files.js";
import { filterOf, passing } from "./filter.js";
import { compareIds } from "./ids.js";
import { itemsOf, seen } from "../../json.js";
import { typedAt } from "../../values.js";
import { optionsIn, optionsView } from "./options.js";
import { collectionActions } from "./places.js";
import { cell, choices, columnTitle, jsonView, sizeOf, treeView, typeHints, waiting } from "../../show.js";
import { count, href, isBson, LOCAL, nameOf, readDocument, readDocuments, undo } from "./store.js";

const [COLUMNS, JSON_SHOWN] = [5, 1500];
// So long a first page waits for the feed.
const FEED_WAIT_MS = 400;
// So long after a page was read it is read anew, where something changed meanwhile.
const MISSED_MS = 1000;
// From then on a search says that it goes on, and can be stopped.
const SLOW_MS = 500;
// For all collections.
const chosen = { size: 50, look: "Table", isLive: true };

export function collectionView(place, context) {
  const { feed, isReadOnly } = context;
  const leaving = new AbortController();
  const on = (target, event, then) => target.addEventListener(event, then, { signal: leaving.signal });
  // JSON, or null for all.
  let filter = null;
  // Where the pages begin that were gone through, and what lies before them; a page that is shown keeps its own.
  let starts = [{ after: "", before: 0 }];
  const isInInsertionOrder = () => options.capped || options.insertionOrder;
  let page = { docs: [], way: starts, isLast: false, filter: null };
  let [columns, total, asking, frame, counting] = [[], null, null, null, null];
  // Words are looked for in the fields that are known; and changes came while a page was read.
  let [byWords, hasMissed, again] = [false, false, null];
  // The options of the collection. The rows of a view need not have ids, and it has no change stream.
  let options = {};
  // All fields of the page, of which the table shows `columns`.
  let fields = [];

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
  const box = h("input", { type: "search", id: "filter", placeholder: "Words, or {\"total\": {\"$gt\": 10}}", "aria-label": "Filter" });
  const form = h("form", { class: "row data-filter", role: "search", onsubmit: async (event) => {
    event.preventDefault();
    try {
      form.last = event;
      const found = await filterOf(box.value, place);
      if (form.last !== event) return;
      filter = found;
      byWords = filter !== null && !box.value.trim().startsWith("{");
      starts.length = 1;
      load();
    } catch (error) {
      fill(outcome, failure(error));
    }
  } }, box, h("button", { type: "submit" }, "Find"));
  const searching = h("p", { class: "row", hidden: true, id: "searching" }, h("span", { class: "spinner" }), "Searching …", button("Stop", () => asking.abort("stopped"), "small"));
  const outcome = h("div", { class: "data-outcome" });
  const content = h("div", { class: "data-documents", id: "documents" }, waiting());
  const [first, back, next] = [["First", -Infinity], ["Previous", -1], ["Next", 1]].map(([name, step]) => button(name, () => turn(step)));
  const range = h("span", { class: "muted", id: "range", "aria-live": "polite" });
  const omitted = h("p", { class: "muted small-text" });
  const [actions, about] = [h("div", { class: "row" }), h("div")];
  const liveControls = h("div", { class: "row" }, h("label", { class: "row" }, following, "Live"), heard);
  const drawActions = (isView) => fill(actions, isReadOnly || isView ? h("span", { class: "chip" }, isView ? "view" : "read-only")
    : button("New document", () => { location.hash = href(place.db, place.col, "", "new"); }, "primary"),
  fileActions(place, isView ? { ...context, isReadOnly: true } : context, () => page.filter, () => load()), isReadOnly ? null : collectionActions(place, context, isView));
  drawActions(false);
  const element = h("section", { class: "panel", "aria-labelledby": "col-title" },
    h("div", { class: "panel-head" }, h("div", { class: "row" }, h("h1", { id: "col-title", tabindex: "-1" }, place.col), totalText),
      actions), about,
    h("div", { class: "row spread" }, form, h("div", { class: "row" }, looks, liveControls)),
    searching, outcome, content, omitted,
    h("div", { class: "row spread data-pager" }, h("div", { class: "row" }, first, back, next), range, h("label", { class: "row" }, "Rows", sizes)));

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
    const way = [...starts];
    const asked = filter;
    const begun = Date.now();
    const showing = setTimeout(() => { searching.hidden = false; }, SLOW_MS);
    try {
      await described;
      const start = options.viewOn || isInInsertionOrder() ? { offset: way.at(-1).before } : { after: way.at(-1).after };
      const found = await readDocuments(place, { ...start, filter: asked, limit: chosen.size + 1, signal: mine.signal });
      if (mine !== asking) return;
      const docs = found.docs.slice(0, chosen.size).map((doc) => ({ mark: "", turn: 0, ...doc }));
      if (page.filter !== asked) total = null;
      page = { docs, way, filter: asked, isLast: found.isLast && docs.length === found.docs.length };
      [columns, fields] = columnsOf(docs);
      // Rows are reused by id, which here does not identify their content.
      if (options.viewOn || isInInsertionOrder()) frame = null;
      if (options.viewOn) docs.forEach((doc, n) => { doc.turn = n; });
      draw();
      recount();
    } catch (error) {
      if (mine !== asking || leaving.signal.aborted) return;
      fill(outcome, mine.signal.aborted ? h("p", { class: "callout" }, "Search stopped. Showing the previous results.") : [failure(error), error.code === "bad_request" ? null : button("Try again", load)]);
      // What is shown is still of the one before.
      if (mine.signal.aborted || error.code === "bad_request") [filter, starts] = [page.filter, [...page.way]];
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

  async function turn(step) {
    // Behind what is shown, also where another page is being read.
    if (step > 0) starts = [...page.way, { after: page.docs.at(-1).id, before: page.way.at(-1).before + alive() }];
    else starts.length = Math.max(1, starts.length + step);
    await load();
    element.scrollIntoView({ block: "nearest" });
  }

  // --- showing
  const alive = () => page.docs.filter((doc) => doc.mark !== "deleted").length;
  const shown = (id) => [...content.querySelectorAll("[data-doc]")].find((item) => item.dataset.doc === id)?.querySelector("a")?.focus();

  function draw() {
    if (page.docs.length === 0) {
      frame = null;
      fill(content, outcome.firstChild ? null : empty());
    } else {
      const hints = typeHints(isBson(place.db) ? page.docs.map((doc) => doc.text) : []);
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
    setText(omitted, others.length ? `The JSON and Tree views also show: ${seen(others.join(", "), 200)}` : "");
    first.disabled = back.disabled = starts.length === 1;
    next.disabled = page.isLast || page.docs.length === 0;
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
    const head = (name) => h("th", { scope: "col" }, columnTitle(name, hints));
    const make = (doc) => {
      const { items } = itemsOf(doc.text);
      return h("tr", { data: { doc: doc.id }, class: `data-item ${doc.mark}` }, h("th", { scope: "row" }, h("div", { class: "row" }, link(doc), state(doc))),
        columns.map((name) => h("td", { class: "show-cell", "data-label": seen(name, 40) }, cell(doc.text, items.findLast((item) => item.name === name), isBson(place.db)))));
    };
    return { list, make, element: h("div", { class: "table-wrap", tabindex: "0", role: "group", "aria-label": "Documents" },
      h("table", { class: "cards" }, h("thead", null, h("tr", null, head("_id"), columns.map(head))), list)) };
  }

  function blocks(view) {
    const list = h("ul", { class: "data-blocks" });
    return { list, element: list, make: (doc) => h("li", { data: { doc: doc.id }, class: `data-item ${doc.mark}` },
      h("div", { class: "row spread" }, link(doc), h("span", { class: "row muted small-text" }, state(doc), sizeOf(doc.text))), view(doc.text)) };
  }

  const empty = () => h("p", { class: "empty" }, page.filter && byWords ? "No matches. A word search covers only the fields found in the first and last documents of the collection." : page.filter || starts.length > 1 ? "No documents match." : "This collection is empty.");

  // --- following
  const compare = (a, b) => compareIds(a, b, isBson(place.db));

  function take({ id, text, isGone, passes }) {
    const { docs } = page;
    const at = docs.findIndex((doc) => doc.id === id);
    const known = docs[at];
    if (isGone) {
      if (known) known.mark = "deleted";
    } else if (known) {
      if (known.text !== text || known.mark === "deleted") docs[at] = { id, text, mark: "changed", turn: known.turn + 1 };
    } else if (passes && belongs(id)) {
      const after = docs.findIndex((doc) => compare(doc.id, id) > 0);
      docs.splice(after < 0 ? docs.length : after, 0, { id, text, mark: "new", turn: 0 });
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
    // In insertion order, an id does not tell where a change belongs.
    if (found === null || isInInsertionOrder()) {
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
    if (columns.length === 0) [columns, fields] = columnsOf(page.docs);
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
    shown,
    leave() {
      leaving.abort();
      asking?.abort();
      clearTimeout(counting);
      clearTimeout(again);
      clearTimeout(waited);
    },
  };
}

// The names that most documents have, in the order in which they are met, and all names.
function columnsOf(docs) {
  const found = new Map();
  for (const { text } of docs) {
    for (const { name } of itemsOf(text).items) if (name !== "_id") found.set(name, (found.get(name) ?? 0) + 1);
  }
  const most = [...found].sort((a, b) => b[1] - a[1]).slice(0, COLUMNS).map(([name]) => name);
  return [[...found.keys()].filter((name) => most.includes(name)), [...found.keys()]];
}
