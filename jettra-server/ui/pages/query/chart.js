// A bar or line chart of one numeric column of a result.

import { fill, h, svg } from "../../dom.js";
import { count } from "../../format.js";
import { itemsOf, seen } from "../../json.js";
import { nice } from "../../plot.js";
import { cell, choices } from "../../show.js";

/**
 * @typedef {{text: string, number: number}} Cell `number` is NaN unless the value is a finite number.
 * @typedef {{label: Cell, value: Cell}} Point
 */

/** @type {Record<string, number>} */
const MAX_ROWS = { Bars: 100, Line: 1000 };
const HEIGHT = 280;
const MARGIN = { top: 12, right: 12, bottom: 26, left: 56 };
const MISSING = { text: "–", number: NaN };
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 6 });

/** @type {(rows: string[], isBson: boolean) => HTMLElement} */
export function chartView(rows, isBson) {
  const records = rows.slice(0, MAX_ROWS.Line).map((row) => cellsOf(row, isBson));
  const names = [...new Set(records.flatMap((record) => [...record.keys()]))];
  const numeric = names.filter((name) => records.some((record) => Number.isFinite(record.get(name)?.number)));
  if (numeric.length === 0) return h("p", { class: "empty" }, "A chart needs a column of numbers.");

  /** @type {(id: string, options: string[], value: string) => HTMLSelectElement} */
  const select = (id, options, value) => h("select", { id, onchange: draw },
    options.map((name) => h("option", { value: name, selected: name === value }, seen(name, 40))));
  const labels = select("chart-labels", names, names[0]);
  const values = select("chart-values", numeric, numeric.find((name) => name !== names[0]) ?? numeric[0]);
  const figure = h("figure", { id: "chart" });
  let kind = "Bars";
  let width = 0;

  function draw() {
    const points = records.slice(0, MAX_ROWS[kind])
      .map((record) => ({ label: record.get(labels.value) ?? MISSING, value: record.get(values.value) ?? MISSING }));
    fill(figure, kind === "Bars" ? bars(points) : line(points, width, `${values.value} by ${labels.value}`),
      rows.length > points.length && h("figcaption", { class: "muted" }, `The first ${count(points.length)} of ${count(rows.length)} rows`));
  }

  new ResizeObserver(([{ contentRect }]) => {
    if (contentRect.width === width) return;
    width = contentRect.width;
    // A change of the height inside the callback would be reported as an error.
    requestAnimationFrame(draw);
  }).observe(figure);

  const kinds = choices(Object.keys(MAX_ROWS), kind, (/** @type {string} */ name) => {
    kind = name;
    draw();
  });
  return h("div", { class: "stack" }, h("div", { class: "row" }, kinds,
    h("label", { class: "row" }, "of", values), h("label", { class: "row" }, "by", labels)), figure);
}

/** @type {(row: string, isBson: boolean) => Map<string, Cell>} */
function cellsOf(row, isBson) {
  const cells = new Map();
  for (const item of itemsOf(row).items) {
    const text = cell(row, item, isBson).textContent.replace(/^(\d{4}-\d\d-\d\d) 00:00:00$/, "$1");
    const isNumber = item.kind === "number" || (isBson && row.startsWith("{\"$number", item.from));
    cells.set(item.name, { text, number: isNumber && Number.isFinite(Number(text)) ? Number(text) : NaN });
  }
  return cells;
}

/**
 * The range of the values, which always includes zero.
 * @type {(points: Point[]) => {low: number, high: number}}
 */
function rangeOf(points) {
  const numbers = points.map(({ value }) => value.number).filter(Number.isFinite);
  const low = Math.min(0, ...numbers);
  return { low, high: Math.max(0, ...numbers) || (low < 0 ? 0 : 1) };
}

/** @type {(points: Point[]) => HTMLElement} */
function bars(points) {
  const { low, high } = rangeOf(points);
  const scale = 100 / (high - low);
  return h("div", { class: "query-bars" }, points.map(({ label, value }) => {
    const number = value.number || 0;
    const bar = svg("rect", { x: `${(Math.min(number, 0) - low) * scale}%`, width: `${Math.abs(number) * scale}%`, height: 18, rx: 2 });
    return [h("bdi", { title: label.text }, label.text), svg("svg", { "aria-hidden": "true" }, bar), h("bdi", { class: "number" }, value.text)];
  }));
}

/**
 * Numbers and dates keep their distances. Other labels are evenly spaced, in the order of the result.
 * @type {(points: Point[]) => (Point & {position: number})[]}
 */
function positioned(points) {
  const positions = points.map(({ label }) => (/^\d{4}-\d\d/.test(label.text) ? Date.parse(label.text) : label.number));
  const isContinuous = positions.every(Number.isFinite);
  return points.map((point, n) => ({ ...point, position: isContinuous ? positions[n] : n })).sort((a, b) => a.position - b.position);
}

/** @type {(unordered: Point[], width: number, title: string) => SVGElement} */
function line(unordered, width, title) {
  const points = positioned(unordered);
  const first = points[0];
  const last = points[points.length - 1];
  const { low, high } = rangeOf(points);
  const [, step] = nice(high - low);
  const bottom = Math.floor(low / step);
  const top = Math.ceil(high / step);
  const right = width - MARGIN.right;

  /** @type {(position: number) => number} */
  const x = (position) => MARGIN.left + (right - MARGIN.left) * (position - first.position) / (last.position - first.position || 1);
  /** @type {(value: number) => number} */
  const y = (value) => MARGIN.top + (HEIGHT - MARGIN.top - MARGIN.bottom) * (top - value / step) / (top - bottom);

  const grid = Array.from({ length: top - bottom + 1 }, (_, n) => (bottom + n) * step).map((tick) => [
    svg("line", { x1: MARGIN.left, x2: right, y1: y(tick), y2: y(tick), class: tick ? "plot-grid" : "plot-axis" }),
    svg("text", { x: MARGIN.left - 6, y: y(tick) + 4, class: "plot-tick end" }, compact.format(tick))]);

  // A row without a number leaves a gap.
  const isKnown = points.map(({ value }) => Number.isFinite(value.number));
  const path = points.map(({ position, value }, n) => (isKnown[n] ? `${isKnown[n - 1] ? "L" : "M"}${x(position)} ${y(value.number)}` : ""));
  const dots = points.filter((_, n) => isKnown[n]).map(({ position, label, value }) =>
    svg("circle", { cx: x(position), cy: y(value.number), r: points.length > 100 ? 1.5 : 3.5 }, svg("title", null, `${label.text}: ${value.text}`)));

  return svg("svg", { class: "plot query-line", height: HEIGHT, role: "img", "aria-label": title }, grid, svg("path", { d: path.join("") }), dots,
    svg("text", { x: MARGIN.left, y: HEIGHT - 6 }, seen(first.label.text, 20)),
    svg("text", { x: right, y: HEIGHT - 6, class: "plot-tick end" }, last !== first && seen(last.label.text, 20)));
}
