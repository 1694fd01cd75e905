// A titled table that is refreshed in place.

import { fill, h, keyed, setText } from "./dom.js";
import { count } from "./format.js";

/**
 * @template T
 * @typedef {{name: string, cell: (item: T) => unknown, class?: string}} Column
 */

const MAX_ROWS = 200;
const MAX_CODE_LENGTH = 180;

/**
 * Replaces content only if its text has changed, so that a refresh keeps the focus and the selection.
 * @param {Element} element
 * @param {unknown} content
 */
export function update(element, content) {
  const next = h("div", null, content);
  if (next.textContent !== element.textContent) fill(element, [...next.childNodes]);
}

/**
 * @template T
 * @param {string} id
 * @param {string} title
 * @param {Column<T>[]} columns
 * @param {(item: T) => string} key
 */
export function panel(id, title, columns, key) {
  const [rows, note, footer] = [h("tbody"), h("span", { class: "muted small-text" }), h("p", { class: "empty" }, "Loading …")];
  const head = columns.map((column) => h("th", { scope: "col", class: column.class }, column.name));
  const table = h("div", { class: "table-wrap", hidden: true }, h("table", { class: "cards" }, h("thead", null, h("tr", null, head)), rows));
  const emptyRow = () => h("tr", null, columns.map((column, n) => h("td", { class: column.class, "data-label": n ? column.name : null })));
  /** @type {(row: HTMLElement, item: T) => void} */
  const fillRow = (row, item) => columns.forEach((column, n) => update(row.children[n], column.cell(item)));
  return {
    element: h("section", { class: "panel", id, "aria-label": title }, h("div", { class: "panel-head" }, h("h2", null, title), note), table, footer),
    /** @type {(items: T[], about: string, ifEmpty: string) => void} */
    show(items, about, ifEmpty) {
      keyed(rows, items.slice(0, MAX_ROWS), key, emptyRow, fillRow);
      setText(note, about);
      setText(footer, items.length ? `Showing the first ${MAX_ROWS} of ${count(items.length)}.` : ifEmpty);
      table.hidden = items.length === 0;
      footer.hidden = items.length > 0 && items.length <= MAX_ROWS;
    },
  };
}

/** @type {(text: string, kind?: string) => HTMLElement} */
export const chip = (text, kind = "") => h("span", { class: `chip ${kind}` }, text);

/**
 * Long text is collapsed, so that it does not push the other rows off the screen.
 * @type {(text: string) => HTMLElement}
 */
export function codeView(text) {
  const whole = h("code", null, text);
  if (text.length <= MAX_CODE_LENGTH) return whole;
  return h("details", null, h("summary", null, h("code", null, `${text.slice(0, MAX_CODE_LENGTH / 2)}…`)), whole);
}

/** @param {{database: string, collection: string}} namespace */
export function link({ database, collection }) {
  const parts = [database, collection].filter(Boolean);
  return h("a", { href: `#/data/${parts.map(encodeURIComponent).join("/")}` }, h("bdi", null, parts.join("/")));
}
