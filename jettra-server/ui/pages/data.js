// The Data page. A route: db, col, id; or db, col, "", "new" for a document to be made, db, col, "", "indexes" or "schema".
//
//   places       the tree;         collection, filter, feed               its documents, some of them, their changes
//   paging, columns, schema        the pages and columns of the table, and the Schema tab
//   files        in from a file, and out to one
//   document     one of them;      editor, history, compare, diff         writing it, what it was
//   json, show, store              documents as text, to look at, and the API

import { readParameters } from "../address.js";
import { session } from "../api.js";
import { button } from "../dialog.js";
import { fill, h, setText } from "../dom.js";
import { collectionView } from "./data/collection.js";
import { consistencyPart } from "./data/consistency.js";
import { documentView } from "./data/document.js";
import { feedOf } from "./data/feed.js";
import { indexesView } from "./data/indexes.js";
import { databaseView, placesPart } from "./data/places.js";
import { schemaView } from "./data/schema.js";
import { href, nameOf } from "./data/store.js";

const SAID_MS = 8000;
const TABS = new Map([["schema", schemaView], ["indexes", indexesView]]);

export function dataPage(main, { route }) {
  const bar = outcomeBar();
  const [trail, content] = [h("nav", { class: "data-trail", "aria-label": "Breadcrumb" }), h("div")];
  const consistency = consistencyPart(() => [list, doc, tab].forEach((view) => view?.load?.()));
  const context = { bar, consistency, known: null, refresh: () => places.refresh({}), turned };
  const places = placesPart(context);
  const element = h("div", { class: "data" }, places.element, h("div", { class: "stack" }, trail, consistency.element, content));
  fill(main, element, bar.element);
  let at = {};
  let [feed, list, doc, tab] = [null, null, null, null];

  function go([db, col, id, more]) {
    const tabName = col && !id && TABS.has(more) ? more : null;
    const isList = !id && !more;
    // A link back from a document or another tab has no parameters, and keeps the query.
    const hasOtherQuery = isList && list && !list.matchesAddress() && (!list.element.hidden || readParameters().size > 0);
    const isOther = db !== at.db || col !== at.col || hasOtherQuery;
    const before = at;
    at = { db, col, id: id || (more === "new" ? null : undefined), drawn: context.known?.join() };
    element.classList.toggle("inside", Boolean(col));
    doc?.leave();
    tab?.leave();
    [doc, tab] = [null, null];
    if (isOther) {
      leaveCollection();
      if (col) {
        feed = feedOf({ db, col });
        Object.assign(context, { feed, isReadOnly: db === "_system" || !session.can("write", db) });
        list = collectionView({ db, col }, context);
      }
    }
    if (col && at.id !== undefined) doc = documentView({ db, col }, at.id, context);
    if (tabName) tab = TABS.get(tabName)({ db, col }, context);
    if (list) list.element.hidden = doc !== null || tab !== null;
    if (isList && !isOther) list?.writeAddress(false);
    fill(content, list ? [doc ? null : tabs({ db, col }, tabName), list.element, doc?.element, tab?.element] : databaseView(db, context));
    const ways = ["Data", db, col, doc ? at.id ?? "new" : null].filter(Boolean);
    const way = (name, i) => (i < ways.length - 1 ? [h("a", { href: href(...ways.slice(1, i + 1)) }, name), " / "] : h("bdi", { "aria-current": "page" }, nameOf(name, db)));
    fill(trail, ways.map(way));
    if (!isOther && before.id && !doc) list.shown(before.id);
    else if (before.db !== undefined || db) content.querySelector("section:not([hidden]) h1")?.focus({ preventScroll: true });
    places.select({ db, col });
  }

  // The tree is new: what was shown without a collection may be another.
  function turned() {
    // The name of an id depends on the value model.
    if (at.id) setText(trail.lastChild, nameOf(at.id, at.db));
    if (at.col || at.drawn === context.known?.join()) return;
    at.drawn = context.known.join();
    fill(content, databaseView(at.db, context));
  }

  function leaveCollection() {
    feed?.turn(false);
    list?.leave();
    [feed, list] = [null, null];
  }

  go(route);
  const leave = () => {
    doc?.leave();
    tab?.leave();
    leaveCollection();
    places.leave();
  };
  return Object.assign(leave, { go });
}

// What there is of a collection.
function tabs({ db, col }, current) {
  const tab = (name, address, isCurrent) => h("li", null, h("a", { href: address, "aria-current": isCurrent ? "page" : null }, name));
  return h("nav", { class: "data-tabs", "aria-label": "Collection views" }, h("ul", null, tab("Documents", href(db, col), !current),
    tab("Schema", href(db, col, "", "schema"), current === "schema"),
    tab("Indexes", href(db, col, "", "indexes"), current === "indexes"), tab("Query", `#/query/${[db, col].map(encodeURIComponent).join("/")}`, false)));
}

// What came of the last act: one line at the lower edge, so that nothing above it moves. One thing can be done from it.
function outcomeBar() {
  const [text, act] = [h("p", { role: "status" }), h("span", { class: "row" })];
  let hiding = null;
  const element = h("div", { class: "data-bar", hidden: true, id: "data-bar" }, text, act);
  const hide = () => { element.hidden = true; };
  const put = (words, kind, action) => {
    clearTimeout(hiding);
    // What is only said goes by itself.
    if (!kind && !action) hiding = setTimeout(hide, SAID_MS);
    element.className = `data-bar ${kind}`;
    element.hidden = false;
    setText(text, words);
    const run = () => {
      hide();
      action.run();
    };
    fill(act, action ? button(action.name, run, "small") : null, button("Dismiss", hide, "small"));
  };
  return { element, tell: (words, action) => put(words, "", action), fail: (error) => put(error.message, "bad") };
}
