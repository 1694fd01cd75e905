// Rows as CSV (RFC 4180): members of objects under dotted names, arrays as JSON, what is missing as an empty cell.
// Unless `isRaw`, text that a spreadsheet would run as a formula gets a leading apostrophe, as in an export.

import { itemsOf, plain } from "../../json.js";

const DEEPEST = 20;
const quoted = (text) => (/[",\r\n]|^\s|\s$/.test(text) || text === "" ? `"${text.replaceAll("\"", "\"\"")}"` : text);
const FORMULA = /^(?![+-]+$)'*[=+\-@\t\r\n]/;

export function csvOf(rows, isRaw = false) {
  const textCell = (text) => quoted(!isRaw && FORMULA.test(text) ? `'${text}` : text);
  const columns = new Map();
  const lines = rows.map((row) => {
    const cells = [];
    const put = (name, literal) => {
      if (!columns.has(name)) columns.set(name, columns.size);
      cells[columns.get(name)] = literal[0] === "\"" ? textCell(plain(literal)) : quoted(literal);
    };
    const look = (text, path, depth) => {
      const { items } = itemsOf(text);
      for (const { name, kind, from, to } of items) {
        const literal = text.slice(from, to);
        if (kind === "{" && depth < DEEPEST && /\w|"/.test(literal)) look(literal, `${path}${name}.`, depth + 1);
        else put(path + name, literal);
      }
    };
    if (row[0] === "{") look(row, "", 0);
    else put("value", row);
    return cells;
  });
  const width = columns.size;
  return [[...columns.keys()].map(textCell), ...lines].map((cells) => Array.from({ length: width }, (_, i) => cells[i] ?? "").join(",")).join("\r\n") + "\r\n";
}
