// The databases and collections: the tree, and making, renaming and dropping them. What is dropped has its name typed first.

import { BASE_URL } from "../../address.js";
import { api, session, effectOf } from "../../api.js";
import { button, failure, prompt } from "../../dialog.js";
import { copyButton, fill, h, keyed, setText } from "../../dom.js";
import { count as figure } from "../../format.js";
import { live } from "../../live.js";
import { undoDialog } from "../undo.js";
import { optionsIn } from "./options.js";
import { editRules } from "./rules.js";
import { collections, count, databases, href, isBson, isReserved, LOCAL } from "./store.js";

const EVERY_MS = 5000;
// Counts are asked for one by one, so not for more collections of a database than these.
const COUNTED = 100;
const SYSTEM = "_system";

const mayCreate = () => ["*", ...session.permissions.keys()].some((db) => session.can("createDatabase", db));
const mayUndo = (db) => ["changeSchema", "read", "insert"].every((permission) => session.can(permission, db));

export function placesPart(context) {
  const list = h("ul", { id: "places" });
  const outcome = h("div");
  const element = h("nav", { class: "panel data-places", "aria-label": "Databases and collections" },
    h("div", { class: "panel-head" }, h("h2", null, "Databases"), mayCreate() && button("New", () => newDatabase(context), "small")), list, outcome);
  const open = new Set();
  let place = {};
  let asked = 0;

  const makeDatabase = ({ name, model }) => {
    const toggle = h("button", { type: "button", class: "data-toggle", "aria-label": `Collections of ${name}`, onclick: () => {
      if (!open.delete(name)) open.add(name);
      refresh();
    } });
    return h("li", null, h("div", { class: "data-place" }, toggle, h("a", { href: href(name) }, name), model ? h("span", { class: "chip" }, model) : null), h("ul"));
  };
  const current = (item, is) => item.querySelector("a").setAttribute("aria-current", is ? "page" : "false");

  // An empty reserved collection is listed only while it is open.
  async function listed(db, here) {
    const all = await collections(db, here);
    const isListed = async (col) => !isReserved(db, col) || (db === place.db && col === place.col) || await count({ db, col }, here).catch(() => 1) > 0;
    const wanted = await Promise.all(all.map(isListed));
    return all.filter((_, n) => wanted[n]);
  }

  // `here`: LOCAL, or nothing after something was done, so that it shows.
  async function refresh(here = LOCAL) {
    const mine = ++asked;
    try {
      const found = await databases(here);
      const inside = new Map(await Promise.all(found.filter((db) => open.has(db.name)).map(async ({ name }) => [name, await listed(name, here)])));
      if (mine !== asked) return;
      context.known = found.map((db) => db.name);
      fill(outcome);
      keyed(list, found.sort((a, b) => (a.name === SYSTEM) - (b.name === SYSTEM)), (db) => `${db.name}/${db.model}`, makeDatabase, (item, db) => {
        item.querySelector("button").setAttribute("aria-expanded", String(open.has(db.name)));
        current(item, db.name === place.db && !place.col);
        const cols = (inside.get(db.name) ?? []).sort((a, b) => isReserved(db.name, a) - isReserved(db.name, b));
        keyed(item.lastChild, cols, (col) => col, (col) => h("li", { class: "data-place" }, h("a", { href: href(db.name, col), title: col }, col), h("span", { class: "muted" })),
          (row, col) => current(row, db.name === place.db && col === place.col));
      });
      context.turned();
      for (const [db, cols] of inside) {
        const rows = list.children[found.findIndex(({ name }) => name === db)].lastChild.children;
        const options = await optionsIn(db, LOCAL).catch(() => new Map());
        // Counting a view would run its pipeline at every refresh.
        for (const [i, col] of cols.slice(0, COUNTED).entries()) setText(rows[i].lastChild, options.get(col)?.viewOn ? "view" : figure(await count({ db, col }, LOCAL)));
      }
    } catch (error) {
      if (mine === asked && !live.isDown) fill(outcome, failure(error));
    }
  }

  const ticking = setInterval(() => {
    if (!document.hidden && !live.isDown) refresh();
  }, EVERY_MS);
  return {
    element,
    refresh,
    select(next) {
      if (next.db && next.db !== place.db) open.add(next.db);
      place = next;
      return refresh();
    },
    leave() {
      asked = -1;
      clearInterval(ticking);
    },
  };
}

export function databaseView(db, context) {
  const { known } = context;
  const panel = (actions, ...content) => h("section", { class: "panel" },
    h("div", { class: "panel-head" }, h("h1", { tabindex: "-1" }, db ?? "Data"), h("div", { class: "row" }, actions)), h("div", { class: "empty data-first" }, content));
  if (db) {
    return known && !known.includes(db) ? panel(null, "This database does not exist.") : panel(db === SYSTEM ? h("span", { class: "chip" }, "read-only") : [
      session.mayChangeSchema(db) && button("New collection", () => newCollection(db, context), "primary"),
      isBson(db) ? null : button("Rules", () => editRules(db, context)),
      session.may("admin") && button("Rename", () => rename(context, db, "/api/dbs/rename", {}, (name) => [name])),
      mayUndo(db) && button("Undo", () => undoDialog({ db }).then(() => context.refresh())),
      session.can("dropDatabase", db) && button("Drop", () => drop(context, db, "all its collections", "/api/dbs", { name: db }, []))], isBson(db) ? "Choose a collection. This is a bson database: its values have MongoDB's types." : "Choose a collection. This is a json database: it stores a driver's dates and ObjectIds as strings.");
  }
  if (!known || !mayCreate() || known.some((name) => name !== SYSTEM)) return panel(null, "Choose a database or a collection.");
  const curl = `curl ${BASE_URL}/api/dbs -d '{"name":"shop"}'`;
  return panel(null, h("p", { id: "no-databases" }, "There are no databases yet. Create one with curl or with the button below."),
    h("div", { class: "command" }, h("pre", null, curl), copyButton(curl)), button("Create a database", () => newDatabase(context), "primary"));
}

export const collectionActions = (place, context, isView) => (isReserved(place.db, place.col) || !session.mayChangeSchema(place.db) ? null : [
  isView ? null : button("Rename", () => rename(context, place.col, "/api/cols/rename", { database: place.db }, (name) => [place.db, name])),
  isView || !mayUndo(place.db) ? null : button("Undo", () => undoDialog(place).then(() => context.refresh())),
  button("Drop", () => drop(context, place.col, isView ? "its definition, but no documents" : "all its documents", "/api/cols", { database: place.db, collection: place.col }, [place.db]))]);

// `db` is the database of a collection. A bson database allows nearly every name, and the node checks the rest.
function badName(name, db) {
  if (isBson(db)) return name === "" || name.includes("$") ? "A name must not be empty or contain $." : "";
  if (!/^[\p{L}\p{N}-]/u.test(name)) return "A name must start with a letter, a digit or a hyphen.";
  if (name.endsWith(" ")) return "A name must not end with a space.";
  return /^[\p{L}\p{N}\p{M}_. -]{1,120}$/u.test(name) ? "" : "A name may have up to 120 characters: letters, digits, spaces and _ . -";
}

// Asks for a name, does it, goes to `to(name)` and says so.
async function ask(context, question, act, to, said) {
  const typed = await prompt({ label: "Name", check: (name) => badName(name.normalize("NFC"), question.db), ...question });
  if (typed === null) return;
  const name = typed.normalize("NFC");
  try {
    const response = await act(name);
    const [outcome, warning] = [effectOf(response, said(name)), response.data?.warning];
    context.bar.tell(warning ? `${outcome} Warning: ${warning}.` : outcome);
    location.hash = href(...to(name));
    await context.refresh();
  } catch (error) {
    context.bar.fail(error);
  }
}

const made = (name) => `Created ${name}.`;
function newDatabase(context) {
  const model = h("select", { id: "model" },
    h("option", { value: "json" }, "json: JSON values and string ids"), h("option", { value: "bson" }, "bson: MongoDB's types and ids"));
  const content = h("label", { class: "field" }, h("span", null, "Value model"), model);
  // The node checks the name of a bson database, which may have nearly any.
  const check = (name) => (name && model.value === "bson" ? "" : badName(name.normalize("NFC")));
  return ask(context, { title: "New database", confirm: "Create", content, check },
    (name) => api.request("POST", "/api/dbs", { body: { name, model: model.value } }), (name) => [name], made);
}
const newCollection = (database, context) => ask(context, { db: database, title: `New collection in ${database}`, confirm: "Create" },
  (collection) => api.request("POST", "/api/cols", { body: { database, collection } }), (name) => [database, name], made);
const rename = (context, oldName, path, body, to) => ask(context, { db: body.database, title: `Rename ${oldName}`, label: "New name", value: oldName, confirm: "Rename" },
  (newName) => api.request("POST", path, { body: { ...body, oldName, newName } }), to, (name) => `Renamed ${oldName} to ${name}.`);
const drop = (context, name, what, path, query, to) => ask(context, { title: `Drop ${name}`, text: `This deletes ${name} and ${what}. Undo can restore it only within the recovery window, which the Storage page shows.`,
  label: `Type ${name} to confirm`, confirm: "Drop", check: (typed) => (typed === name ? "" : `Type ${name} exactly.`) },
() => api.request("DELETE", path, { query }), () => to, () => `Dropped ${name}.`);
