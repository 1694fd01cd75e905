// The columns of the document table: the default ones, their values, and the dialog that chooses others.

import { api } from "../../api.js";
import { button, failure, openDialog } from "../../dialog.js";
import { fill, h } from "../../dom.js";
import { elementsOf, itemsOf, membersOf, seen } from "../../json.js";
import { LOCAL } from "./store.js";

const DEFAULT_COLUMNS = 6;

/**
 * The top-level fields of some documents, and those to show by default: frequent ones, preferably with scalar values.
 * @type {(documents: {text: string}[]) => {fields: string[], defaults: string[]}}
 */
export function columnsOf(documents) {
  /** @type {Map<string, number>} */
  const scores = new Map();
  for (const { text } of documents) {
    for (const { name, kind, from } of itemsOf(text).items) {
      const isNested = kind === "[" || (kind === "{" && text[from + 2] !== "$");
      if (name !== "_id") scores.set(name, (scores.get(name) ?? 0) + (isNested ? 1 : 2));
    }
  }

  const fields = [...scores.keys()];
  const best = new Map([...scores].sort((a, b) => b[1] - a[1]).slice(0, DEFAULT_COLUMNS));
  return { fields, defaults: fields.filter((name) => best.has(name)) };
}

/**
 * The JSON of an object that has a document's value for each path.
 * @type {(text: string, paths: string[]) => string}
 */
export function rowOf(text, paths) {
  const members = membersOf(text);
  const cells = paths.map((path) => [JSON.stringify(path), memberAt(members, path)]);
  return `{${cells.filter(([, value]) => value).map((cell) => cell.join(":")).join(",")}}`;
}

/** @type {(members: Record<string, string>, path: string) => string | null} */
function memberAt(members, path) {
  if (Object.hasOwn(members, path)) return members[path];

  const parent = Object.keys(members).find((name) => path.startsWith(`${name}.`));
  return parent === undefined ? null : valueAt(members[parent], path.slice(parent.length + 1));
}

/** @type {(text: string, path: string) => string | null} */
function valueAt(text, path) {
  if (text[0] === "{") return memberAt(membersOf(text), path);
  if (text[0] !== "[") return null;

  /** @type {string[]} */
  const elements = elementsOf(text);
  return `[${elements.map((element) => valueAt(element, path)).filter(Boolean).join(",")}]`;
}

/**
 * Resolves to the chosen paths, to none for the default, or to null if the user cancels.
 * @type {(place: {db: string, col: string}, shown: string[], known: string[]) => Promise<string[] | null>}
 */
export async function chooseColumns(place, shown, known) {
  const chosen = new Set(shown);
  const offered = new Set(["_id"]);
  const list = h("div", { class: "data-columns", id: "columns" });

  /** @param {string} path */
  const offer = (path) => {
    if (offered.has(path)) return;
    offered.add(path);

    const onchange = () => chosen.delete(path) || chosen.add(path);
    const box = h("input", { type: "checkbox", name: path, checked: chosen.has(path), onchange });
    list.append(h("label", null, box, h("bdi", null, seen(path, 80))));
  };
  [...shown, ...known].forEach(offer);
  api.get("/api/describe", { ...place, ...LOCAL }).then(
    (/** @type {{fields: {path: string}[]}} */ { fields }) => fields.forEach(({ path }) => offer(path)),
    (/** @type {Error} */ error) => list.after(failure(error)));

  const dialog = openDialog({ title: "Columns", content: list });
  fill(dialog.actions, button("Cancel", () => dialog.close(null), "ghost"), button("Reset", () => dialog.close([])),
    button("Apply", () => dialog.close(chosen.size ? [...chosen] : ["_id"]), "primary"));
  return dialog.closed;
}
