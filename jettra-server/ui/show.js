// A document to look at: jsonView and treeView of its text, cell of an item of itemsOf. What is long is cut and says so.
// With `isBson`, wrapped values are shown as values.

import { button } from "./dialog.js";
import { h } from "./dom.js";
import { bytes, count, counted } from "./format.js";
import { itemsOf, plain, print, seen } from "./json.js";
import { inlineAt, typedAt, withConstructors } from "./values.js";

const SHOWN = 100_000;
const VALUE_SHOWN = 1000;
const CELL_SHOWN = 80;
const INLINE_SHOWN = 200;
// Enough for a vector of 8,192 dimensions. A longer value is truncated instead of folded.
const MAX_UNFOLDED = 250_000;
const BRANCHES = 100;

// Buttons of which one is pressed.
export function choices(names, first, choose) {
  const press = (name) => {
    for (const one of element.children) one.setAttribute("aria-pressed", String(one.textContent === name));
  };
  const element = h("div", { class: "row", role: "group", "aria-label": "Show as" }, names.map((name) => button(name, () => {
    press(name);
    choose(name);
  }, "small")));
  press(first);
  return element;
}

export const waiting = () => h("p", { class: "empty" }, h("span", { class: "spinner" }), " Loading …");
export const sizeOf = (text) => bytes(new Blob([text]).size);

export function saveFile(name, text, kind = "json") {
  const type = kind === "csv" ? "text/csv" : "application/json";
  saveBlob(`${name.replace(/[^\w.-]+/g, "_").slice(0, 80)}.${kind}`, new Blob([text], { type }));
}

// Puts bytes among the downloads.
export function saveBlob(name, blob) {
  const url = URL.createObjectURL(blob);
  h("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

// A long vector is folded, so that it does not push the later fields out of the view.
function folded(value) {
  if (!value || value.source.length <= INLINE_SHOWN || value.source.length > MAX_UNFOLDED) return value;

  const { literal, source } = value;
  const isArray = literal[0] === "[";
  const end = isArray ? source.lastIndexOf(" ", CELL_SHOWN) + 1 || 1 : CELL_SHOWN;
  const size = isArray ? counted(literal.split(",").length, "number") : sizeOf(source);
  return { literal, source: `${source.slice(0, end)}…${source.at(-1)}`, full: source, size };
}

function unfoldButton(element, { full, size }) {
  const unfold = button(`Show ${size}`, () => {
    element.textContent = seen(full);
    element.tabIndex = -1;
    element.focus();
    unfold.remove();
  }, "small show-unfold");
  return unfold;
}

export function jsonView(text, isBson, limit = SHOWN) {
  const box = h("pre", { class: "show-json" });
  let rest = "";
  const isWhole = print(text, (kind, part, value) => {
    if (kind) {
      const element = h("bdi", { class: `show-json-${kind}` }, seen(part));
      box.append(rest, element, value?.full ? unfoldButton(element, value) : "");
      rest = "";
    } else rest += part;
  }, limit, (all, from) => folded(inlineAt(all, from, isBson)));
  box.append(rest, isWhole ? "" : "…");
  return isWhole ? box : [box, h("p", { class: "muted small-text" }, `Truncated to the first ${count(limit)} characters of ${sizeOf(text)}.`)];
}

export function treeView(text, isBson, from = 0, list = h("ul", { class: "show-tree" })) {
  const { items } = itemsOf(text);
  list.append(...items.slice(from, from + BRANCHES).map((item, i) => branch(text.slice(item.from, item.to), item, item.name ?? String(from + i), isBson)));
  const rest = items.length - from - BRANCHES;
  if (rest > 0) {
    const more = h("li", null, button(`${count(rest)} more`, () => {
      more.remove();
      treeView(text, isBson, from + BRANCHES, list);
      list.children[from + BRANCHES].querySelector("summary")?.focus();
    }, "small ghost"));
    list.append(more);
  }
  return list;
}

function branch(text, { kind, name }, label, isBson) {
  const title = h("bdi", { class: name === undefined ? "muted" : "show-json-name" }, seen(label, 200));
  const typed = isBson ? typedAt(text) : null;
  if (typed || (kind !== "{" && kind !== "[")) {
    const value = h("bdi", { class: `show-json-${typed ? "typed" : kind}` }, seen(typed?.source ?? text, VALUE_SHOWN));
    return h("li", { class: "show-leaf" }, title, ": ", value);
  }
  const details = h("details", null, h("summary", null, title, " ", h("span", { class: "muted" }, text.length > 40 ? `${kind} ${sizeOf(text)} ${kind === "{" ? "}" : "]"}` : seen(isBson ? withConstructors(text) : text))));
  details.addEventListener("toggle", () => {
    if (details.open && details.children.length === 1) details.append(treeView(text, isBson));
  });
  return h("li", null, details);
}

export function cell(text, item, isBson) {
  if (!item) return h("span", { class: "muted" }, "–");
  const literal = text.slice(item.from, item.to);
  const typed = isBson ? typedAt(literal) : null;
  if (typed) return h("bdi", { class: "show-json-typed", "data-typed": typed.type, title: seen(typed.source, CELL_SHOWN) }, seen(typed.value, CELL_SHOWN));
  const shown = seen(item.kind === "string" && literal.length < 10_000 ? plain(literal) : isBson ? withConstructors(literal.slice(0, VALUE_SHOWN)) : literal, CELL_SHOWN);
  return h("bdi", { class: `show-json-${item.kind}`, title: shown }, shown);
}

/**
 * The hint for each column that has wrapped values: their type, or "mixed". Nulls do not count.
 * @type {(rows: string[]) => Map<string, string>}
 */
export function typeHints(rows) {
  const types = new Map();
  for (const row of rows) {
    for (const { name, from } of itemsOf(row).items) {
      const type = typedAt(row, from)?.type ?? "";
      if (row[from] !== "n") types.set(name, (types.get(name) ?? type) === type ? type : "mixed");
    }
  }
  return new Map([...types].filter(([, type]) => type));
}

/** @type {(name: string, hints: Map<string, string>) => unknown} */
export const columnTitle = (name, hints) => [h("bdi", null, seen(name, 40)), hints.has(name) ? [" ", h("span", { class: "show-type" }, hints.get(name))] : null];
