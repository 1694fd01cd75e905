// The rules that the documents of a database are held to: what its collection _rules has, tried before it is kept.
//
//   editRules(db, context)

import { api, session } from "../../api.js";
import { button, failure, openDialog } from "../../dialog.js";
import { fill, h } from "../../dom.js";
import { counted } from "../../format.js";
import { fault, pretty } from "../../json.js";
import { create, href, nameOf, newAttempt, readDocument, readDocuments, replace } from "./store.js";

const EXAMPLE = `{
  "_id": "rules",
  "orders": [
    {"total": {"type": "min_value", "value": 0}},
    {"customer": {"type": "not_null"}}
  ]
}`;
const MOST = 100;
const LONG_MS = 10 * 60 * 1000;

export async function editRules(db, context) {
  const place = { db, col: "_rules" };
  const mayChange = session.mayChangeSchema(db);
  let docs;
  try {
    ({ docs } = await readDocuments({ ...place, limit: MOST }));
  } catch (error) {
    context.bar.fail(error);
    return;
  }
  let known = null;
  const show = async () => {
    try {
      known = choice.value ? await readDocument(place, choice.value) : null;
      area.value = known ? pretty(known.text).text : EXAMPLE;
      fill(outcome);
    } catch (error) {
      fill(outcome, failure(error));
    }
  };
  const choice = h("select", { id: "rules-document", onchange: show }, docs.map(({ id }) => h("option", { value: id }, nameOf(id))), mayChange || !docs.length ? h("option", { value: "" }, "New") : null);
  const area = h("textarea", { id: "rules-text", rows: 16, spellcheck: "false", readonly: !mayChange, "aria-label": "Rules as JSON" });
  const outcome = h("div", { "aria-live": "polite" });
  const dialog = openDialog({ title: `Validation rules for ${db}`, wide: true, content: h("div", { class: "stack" },
    h("p", { class: "muted" }, "For each collection, list its fields and their rules. Rule types: not_null, not_empty, min_value, max_value, range, regex, enum, unique, referenced, jsonschema."),
    h("label", { class: "row" }, h("span", { class: "muted" }, "Document"), choice), area, outcome) });

  async function ask(act) {
    const wrong = fault(area.value);
    if (wrong) {
      fill(outcome, h("p", { class: "callout bad" }, `Line ${wrong.line}, column ${wrong.column}: ${wrong.message}`));
      area.focus();
      return null;
    }
    fill(outcome, h("p", { class: "callout" }, h("span", { class: "spinner" }), " Checking the documents …"));
    try {
      return await act(area.value);
    } catch (error) {
      fill(outcome, failure(error));
      return null;
    }
  }

  async function check() {
    const found = await ask(async (body) => (await api.request("POST", "/api/rules/check", { query: { db, timeout: "600s" }, body, timeout: LONG_MS })).data);
    if (found === null) return;
    const { violations, more } = found;
    fill(outcome, violations.length === 0 ? h("p", { class: "callout good" }, "All existing documents satisfy the rules.")
      : h("div", { class: "callout bad" }, h("p", null, `${more ? "The first " : ""}${counted(violations.length, "violation")}:`),
        h("ul", { id: "rules-broken" }, violations.map(({ col, id, message }) => h("li", null, h("a", { href: href(db, col, id), onclick: () => dialog.close() }, `${col}/${nameOf(id)}`), ` ${message}`)))));
  }

  async function save() {
    // Nothing that somebody else has saved is overwritten unseen.
    const saved = await ask((text) => (known === null ? create(place, text, newAttempt()) : replace(place, known.id, text, known.rev)));
    if (saved === null) return;
    dialog.close();
    context.bar.tell(`Saved the rules. They apply to all future writes in ${db}.`);
    context.refresh();
  }

  fill(dialog.actions, button("Close", () => dialog.close(), "ghost"), button("Check", check), mayChange ? button("Save", save, "primary") : null);
  show();
  area.focus();
}
