// The rows of an answer, 100 at a time: as a table, as JSON, as trees, as a chart; and as a file.
//
//   resultView({ answer, took, more, name, link, empty, isBson })    an element
//       answer  { rows, next, isWhole } of run();   more(after, limit)  the same from there on
//       name    of the file;   link(literal)  the address of the document with this _id, or null;   empty  what is said of no rows

import { button, failure } from "../../dialog.js";
import { fill, h, say, setText } from "../../dom.js";
import { bytes, count } from "../../format.js";
import { itemsOf, plain, seen } from "../../json.js";
import { cell, choices, columnTitle, jsonView, saveFile, treeView, typeHints } from "../../show.js";
import { typedAt, withConstructors } from "../../values.js";
import { chartView } from "./chart.js";
import { csvOf } from "./csv.js";
import { PAGE } from "./run.js";

const [COLUMNS, JSON_SHOWN] = [40, 3000];
// What is read for a file: characters, and documents at a time.
const [FILE, STEP] = [64 << 20, 5000];
const chosen = { look: "Table" };

export function resultView({ answer, took, more, name, link, empty, isBson }) {
  let { rows, next, isWhole } = answer;
  let [shown, frame] = [0, null];
  const noun = (n) => `${count(n)} ${n === 1 ? "row" : "rows"}`;
  const figures = h("h2", { id: "result-title", tabindex: "-1" });
  const outcome = h("div");
  const content = h("div", { class: "query-rows" });
  const further = button("", () => reveal(), "");
  const looks = choices(["Table", "JSON", "Tree", "Chart"], chosen.look, (look) => {
    chosen.look = look;
    frame = null;
    draw(0);
  });
  const files = ["JSON", "CSV", "raw CSV"].map((kind) => h("button", { type: "button", class: "small", "aria-label": `Save as ${kind}`, onclick: () => save(kind) }, kind));
  const tools = h("div", { class: "row" }, looks, h("span", { class: "row" }, h("span", { class: "muted" }, "Save"), files));
  const element = h("div", null, h("div", { class: "panel-head" }, figures, tools), outcome, content, h("div", { class: "query-more" }, further));

  const unseen = () => (chosen.look === "Chart" ? 0 : rows.length - shown);

  function tell() {
    const isAll = next === null && isWhole;
    fill(figures, isAll ? noun(rows.length) : `First ${noun(rows.length)}`, h("span", { class: "muted query-took" }, ` in ${took}`));
    further.hidden = unseen() === 0 && !next;
    setText(further, unseen() > 0 ? `Show ${count(Math.min(PAGE, unseen()))} more` : "Load more");
    tools.hidden = rows.length === 0;
    if (!isWhole) fill(outcome, h("p", { class: "callout warn" }, `The result is too large for the web UI and was truncated to ${noun(rows.length)}. Add a LIMIT or select fewer fields.`));
  }

  // Two that read on at once would both have the same rows.
  const reading = (is) => {
    for (const one of [further, ...files]) one.disabled = is;
  };

  async function reveal() {
    if (unseen() === 0) {
      reading(true);
      try {
        const page = await more(next, PAGE);
        rows = [...rows, ...page.rows];
        ({ next, isWhole } = page);
        fill(outcome);
      } catch (error) {
        return fill(outcome, failure(error));
      } finally {
        reading(false);
      }
    }
    draw(shown);
    say(`${noun(rows.length - unseen())} shown`);
  }

  function draw(from) {
    if (chosen.look === "Chart" && rows.length > 0) {
      fill(content, chartView(rows.filter((row) => isObject(row, isBson)), isBson));
      return tell();
    }
    const to = Math.min(rows.length, from === 0 && shown ? shown : from + PAGE);
    const objects = rows.slice(0, to).filter((row) => isObject(row, isBson));
    const hints = typeHints(isBson ? objects : []);
    const columns = chosen.look === "Table" ? columnsOf(objects) : null;
    const kind = JSON.stringify([chosen.look, columns, [...hints]]);
    if (frame?.kind !== kind) {
      frame = { kind, ...(columns ? table(columns, link, rows[0] ?? "", hints, isBson) : blocks(chosen.look, link, isBson)) };
      fill(content, rows.length ? frame.element : h("p", { class: "empty" }, empty));
      from = 0;
    }
    frame.list.append(...rows.slice(from, to).map(frame.make));
    shown = to;
    tell();
  }

  // The whole result, not only what is shown.
  async function save(kind) {
    reading(true);
    try {
      let size = rows.reduce((sum, row) => sum + row.length, 0);
      while (next && size < FILE) {
        say(`${noun(rows.length)} read`);
        const page = await more(next, STEP);
        rows = [...rows, ...page.rows];
        size += page.rows.reduce((sum, row) => sum + row.length, 0);
        ({ next, isWhole } = page);
        tell();
      }
      fill(outcome, next || !isWhole ? h("p", { class: "callout warn" }, `The file was truncated to ${noun(rows.length)} because the web UI saves at most ${bytes(FILE)}. Use GET /api/query with limit=0 for the full result.`) : null);
      if (kind === "JSON") saveFile(name, `[${rows.join(",\n")}]\n`, "json");
      else saveFile(name, csvOf(rows, kind === "raw CSV"), "csv");
      say(`${noun(rows.length)} saved`);
    } catch (error) {
      fill(outcome, failure(error));
    } finally {
      reading(false);
    }
  }

  draw(0);
  return element;
}

// All names, in the order in which they are met; rows that are no objects have none.
function columnsOf(rows) {
  const found = new Set();
  for (const row of rows) {
    for (const { name } of itemsOf(row).items) if (name !== undefined) found.add(name);
    if (found.size >= COLUMNS) break;
  }
  return [...found].slice(0, COLUMNS);
}

const isObject = (row, isBson) => row[0] === "{" && !(isBson && typedAt(row));
const idOf = (row) => {
  const item = itemsOf(row).items.find(({ name }) => name === "_id");
  return item ? row.slice(item.from, item.to) : null;
};

function table(columns, link, first, hints, isBson) {
  const isNumber = (row, item) => item && (item.kind === "number" || (isBson && row.startsWith("{\"$number", item.from)));
  const list = h("tbody");
  const numbers = new Set(itemsOf(first).items.filter((item) => isNumber(first, item)).map(({ name }) => name));
  const head = (name) => h("th", { scope: "col", class: numbers.has(name) ? "number" : "" }, columnTitle(name, hints));
  const value = (row) => cell(row, { from: 0, to: row.length, kind: row[0] === "\"" ? "string" : /[-\d]/.test(row[0]) ? "number" : row[0] === "[" ? "[" : "word" }, isBson);
  const make = (row) => {
    if (!isObject(row, isBson)) return h("tr", null, h("td", { class: "query-cell", "data-label": "value", colspan: columns.length || null }, value(row)));
    const { items } = itemsOf(row);
    return h("tr", null, columns.map((name) => {
      const item = items.findLast((one) => one.name === name);
      const shown = cell(row, item, isBson);
      const address = name === "_id" && item ? link(row.slice(item.from, item.to)) : null;
      return h("td", { class: `query-cell ${isNumber(row, item) ? "number" : ""}`, "data-label": seen(name, 40) }, address ? h("a", { href: address }, shown) : shown);
    }));
  };
  return { list, make, element: h("div", { class: "table-wrap query-table", tabindex: "0", role: "group", "aria-label": "Rows" },
    h("table", { class: "cards" }, h("thead", null, h("tr", null, columns.length ? columns.map(head) : head("value"))), list)) };
}

function blocks(look, link, isBson) {
  const list = h("ul", { class: "query-blocks" });
  return { list, element: list, make: (row) => {
    const id = isObject(row, isBson) ? idOf(row) : null;
    const address = id === null ? null : link(id);
    return h("li", null, address ? h("a", { href: address, class: "mono" }, h("bdi", null, seen(plain(isBson ? withConstructors(id) : id), 200))) : null,
      look === "JSON" || !(row[0] === "[" || isObject(row, isBson)) ? jsonView(row, isBson, JSON_SHOWN) : treeView(row, isBson));
  } };
}
