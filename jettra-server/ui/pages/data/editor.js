// Writing a document: its JSON is checked while it is typed, and nothing that someone else saved is overwritten unseen.
//
//   editor({ place, id, base, context, done })      id: null for a new one; base: { text, rev }, or null; done(id) when it is
//                                                   saved, done(null) when given up
//   draftOf(place, id)                              what was typed and not saved, kept as long as the tab

import { session } from "../../api.js";
import { button, confirm, failure } from "../../dialog.js";
import { fill, h, setText } from "../../dom.js";
import { placeOf } from "../query/language.js";
import { comparison } from "./compare.js";
import { fault, pretty, seen } from "../../json.js";
import { typeChanges, inlineAt } from "../../values.js";
import { create, isBson, jsonOf, nameOf, newAttempt, readDocument, replace } from "./store.js";

const NEW = "{\n  \n}";
const TYPES_HINT = "Write values as in mongosh or as Extended JSON. 5 is an Int32, and 5.0 is a Double.";
// Larger texts are checked when the typing pauses.
const [AT_ONCE, PAUSE_MS] = [100_000, 400];

const drafts = new Map();
const keyOf = (place, id) => JSON.stringify([place, id]);
export const draftOf = (place, id) => drafts.get(keyOf(place, id));
addEventListener("beforeunload", (event) => { if (drafts.size) event.preventDefault(); });
// Who comes back after a login that ended by itself finds what was typed; nobody else does.
let owner = session.user;
session.addEventListener("change", () => {
  const isAnother = session.mode === "signed-in" && owner !== null && session.user !== owner;
  if (isAnother || (session.mode === "signed-out" && session.hasLeft)) drafts.clear();
  if (session.mode === "signed-in") owner = session.user;
});

export function editor({ place, id, base, context, done }) {
  const key = keyOf(place, id);
  const begun = base ? pretty(base.text, Infinity, (text, from) => inlineAt(text, from, isBson(place.db))).text : NEW;
  const draft = drafts.get(key);
  let rev = draft ? draft.rev : base?.rev ?? null;
  let [wrong, checking] = [null, null];
  // Where nobody answered, the same text is the same attempt.
  let attempt = { text: null, name: null };

  const area = h("textarea", { id: "editor", spellcheck: "false", rows: Math.min(Math.max(12, begun.split("\n").length + 1), 30), "aria-label": "Document JSON", "aria-describedby": "json-state" });
  area.value = draft?.text ?? begun;
  const [verdict, outcome] = [h("span", { id: "json-state", role: "status" }), h("div")];
  const there = button("Go to error", () => {
    area.focus();
    area.setSelectionRange(wrong.at, wrong.at + 1);
  }, "small");
  const save = button("Save", () => write(rev), "primary");
  const form = h("div", { class: "stack" }, area, h("p", { class: "row" }, verdict, there), outcome, h("div", { class: "row" }, save, button("Cancel", () => finish(null), "ghost")));
  const element = h("div", null, form);

  // Only the node parses the mongosh text of a bson database, so its errors appear on saving.
  function check(found = isBson(place.db) ? null : fault(area.value)) {
    wrong = found;
    setText(verdict, wrong ? `Line ${wrong.line}, column ${wrong.column}: ${wrong.message}` : isBson(place.db) ? TYPES_HINT : "Valid JSON.");
    verdict.className = wrong ? "field-error" : "muted";
    area.setAttribute("aria-invalid", String(wrong !== null));
    there.hidden = wrong === null;
    save.disabled = wrong !== null;
  }

  area.addEventListener("input", () => {
    if (area.value === begun) drafts.delete(key);
    else drafts.set(key, { text: area.value, rev });
    clearTimeout(checking);
    checking = setTimeout(check, area.value.length > AT_ONCE ? PAUSE_MS : 0);
  });
  check();

  function finish(saved) {
    drafts.delete(key);
    done(saved);
  }

  // `over`: the revision to replace, null: there is none.
  async function write(over) {
    check();
    if (wrong) return;
    save.disabled = true;
    fill(outcome);
    if (attempt.text !== area.value || attempt.over !== over) attempt = { text: area.value, over, name: newAttempt() };
    const { text } = attempt;
    let json = null;
    try {
      // A retry must send the same `ObjectId()` and `new Date()`.
      json = attempt.json ??= await jsonOf(place.db, text, false, undefined, (warning) => { attempt.warning = warning; });
      if (!await confirmTypes(json)) return edit();
      const saved = id === null ? (await create(place, json, attempt.name)).id : (await replace(place, id, json, over, attempt.name), id);
      context.bar.tell(`Saved ${nameOf(saved, place.db)}.${attempt.warning ? ` Note: ${attempt.warning}.` : ""}`);
      finish(saved);
    } catch (error) {
      if (error.status >= 400 && error.status < 500) attempt = { text: null, name: null };
      if (error.code === "conflict" && id !== null) return conflict(json);
      if (json === null && error.details?.line && area.value === text) {
        check({ ...error.details, message: error.message, at: placeOf(text, "shell", error).from });
        return edit();
      }
      edit(failure(error));
    }
  }

  /** @type {(json: string) => boolean | Promise<boolean>} */
  function confirmTypes(json) {
    const changes = base && isBson(place.db) ? typeChanges(base.text, json) : [];
    return changes.length === 0 || confirm({ title: "Save with different types?", text: `This changes ${seen(changes.join(", "), 400)}.`, confirm: "Change types" });
  }

  function edit(said) {
    fill(element, form);
    fill(outcome, said);
    save.disabled = wrong !== null;
    area.focus();
  }

  async function conflict(json) {
    try {
      const theirs = await readDocument(place, id);
      const over = theirs?.rev ?? null;
      const edited = button("Edit", () => {
        rev = over;
        if (drafts.has(key)) drafts.set(key, { text: area.value, rev });
        edit();
      });
      fill(element, h("div", { class: "stack", id: "conflict" }, h("div", { class: "callout warn", role: "alert" }, `Another client has ${theirs ? "changed" : "deleted"} this document since you started editing. Your changes have not been saved.`),
        comparison(theirs?.text ?? "{}", json, [theirs ? `Theirs, revision ${over}` : "Theirs: deleted", "Yours"], isBson(place.db)),
        h("div", { class: "row" }, button("Keep mine", () => write(over), "primary"), button("Use theirs", () => finish(id)), edited)));
      edited.focus();
    } catch (error) {
      edit(failure(error));
    }
  }

  const focus = () => {
    area.setSelectionRange(0, 0);
    area.focus({ preventScroll: true });
  };
  return { element, focus, leave: () => clearTimeout(checking) };
}
