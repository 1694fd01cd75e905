// The Schema tab: the fields of a sample of documents, with a bar for the frequency of each type.

import { api } from "../../api.js";
import { button } from "../../dialog.js";
import { fill, h, svg } from "../../dom.js";
import { bytes, counted } from "../../format.js";
import { membersOf, seen } from "../../json.js";
import { chip } from "../../panel.js";
import { jsonView, waiting } from "../../show.js";
import { href } from "./store.js";

/**
 * @typedef {import("./consistency.js").Consistency} Consistency
 * @typedef {{db: string, col: string}} Place
 * @typedef {{type: string, count: number}} Frequency
 * @typedef {{path: string, name: string, count: number, types: Frequency[], elementTypes?: Frequency[]}} Field
 * @typedef {{model: string, sampled: number, complete: boolean, fields: Field[], fieldsTruncated: boolean,
 *   size?: {documents: number, dataBytes: number, indexBytes: number}, indexes: {keys: [string, number][]}[]}} Schema
 */

/** @type {Record<string, number | undefined>} */
const SERIES = {
  string: 3, number: 2, int: 2, long: 6, double: 5, decimal: 4, bool: 6, date: 4, objectId: 5, array: 4,
};

/** @type {(type: string) => string} */
const colour = (type) => (type === "null" ? "var(--control)" : `var(--series-${SERIES[type] ?? 1})`);

/**
 * @param {Place} place
 * @param {{consistency: Consistency}} context
 */
export function schemaView(place, { consistency }) {
  const left = new AbortController();
  const content = h("div", { class: "stack" });
  const element = h("section", { class: "panel", id: "schema", "aria-labelledby": "schema-title" },
    h("div", { class: "panel-head" }, h("h1", { id: "schema-title", tabindex: "-1" }, `Schema of ${place.col}`),
      button("Refresh", load)), content);

  async function load() {
    fill(content, waiting());
    try {
      const query = { ...place, consistency: consistency.level };
      const { data, text } = await api.request("GET", "/api/describe", { query, signal: left.signal });
      const { validator } = membersOf(text);
      fill(content, summary(data), data.fields.length > 0 && table(place, data),
        validator && h("div", null, h("h2", null, "Validator"), jsonView(validator, data.model === "bson")));
    } catch (error) {
      fill(content, consistency.failure(error, load));
    }
  }

  load();
  return { element, load, leave: () => left.abort() };
}

/** @type {(schema: Schema) => HTMLElement} */
function summary({ size, indexes, sampled, complete, fieldsTruncated }) {
  const sentences = [
    size && `${counted(size.documents, "document")} (${bytes(size.dataBytes)}) and`,
    size && `${counted(indexes.length, "secondary index", "secondary indexes")} (${bytes(size.indexBytes)}).`,
    sampled === 0 ? "There are no fields yet."
      : `The fields are those of ${complete ? "all documents" : `a sample of ${counted(sampled, "document")}`}.`,
    fieldsTruncated && "There are too many to show all.",
  ];
  return h("p", { class: "muted" }, sentences.filter(Boolean).join(" "));
}

/**
 * A percentage that is never rounded to none or to all.
 * @type {(count: number, total: number) => string}
 */
function percentage(count, total) {
  const value = 100 * count / total;
  if (value < 1) return "<1 %";
  return value > 99 && value < 100 ? ">99 %" : `${Math.round(value)} %`;
}

/** @type {(place: Place, schema: Schema) => HTMLElement} */
function table({ db, col }, { fields, sampled, indexes, size }) {
  const indexed = new Set(indexes.flatMap(({ keys }) => keys.map(([path]) => path)));
  if (size) indexed.add("_id");

  /** @type {(field: Field, frequency: Frequency) => HTMLElement} */
  const typeLink = ({ path, types, elementTypes }, { type, count }) => {
    const filter = JSON.stringify({ [path]: { $type: type } });
    const address = `${href(db, col)}?${new URLSearchParams({ filter })}`;
    const elements = type === "array" && elementTypes && ` of ${elementTypes.map((one) => one.type).join(", ")}`;
    const dot = svg("circle", { cx: 5, cy: 5, r: 5, fill: colour(type) });
    return h("span", null, svg("svg", { width: 15, height: 10, "aria-hidden": "true" }, dot),
      h("a", { href: address, title: "Show these documents" }, type), elements,
      types.length > 1 && h("span", { class: "muted" }, ` ${percentage(count, sampled)}`));
  };

  /** @param {Field} field */
  const row = (field) => {
    const parent = h("span", { class: "muted" }, seen(field.path.slice(0, field.path.length - field.name.length)));
    return h("tr", { data: { field: field.path } },
      h("td", null, h("bdi", { class: "mono" }, parent, seen(field.name)), " ",
        indexed.has(field.path) && chip("indexed")),
      h("td", { class: "number", "data-label": "Present in" }, percentage(field.count, sampled)),
      h("td", null, bar(field, sampled)),
      h("td", null, h("div", { class: "row" }, field.types.map((type) => typeLink(field, type)))));
  };

  const heads = ["Field", "Present in", "Frequency", "Types"]
    .map((name, n) => h("th", { scope: "col", class: n === 1 && "number" }, name));
  return h("table", { class: "cards" }, h("thead", null, h("tr", null, heads)), h("tbody", null, fields.map(row)));
}

/** @type {(field: Field, sampled: number) => SVGElement} */
function bar({ count, types }, sampled) {
  // Through an array, a document can count for several types.
  const scale = 100 * count / sampled / types.reduce((sum, type) => sum + type.count, 0);
  const element = svg("svg", { class: "data-frequency", "aria-hidden": "true" });

  let start = 0;
  for (const frequency of types) {
    const width = frequency.count * scale;
    element.append(svg("rect", { x: `${start}%`, width: `${width}%`, height: "100%", fill: colour(frequency.type) }));
    start += width;
  }
  return element;
}
