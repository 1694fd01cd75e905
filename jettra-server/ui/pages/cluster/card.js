// The card of one member.
//
//   makeCard(), updateCard(element, node)
//   contact(node)    the time since the last contact, as a phrase

import { h, keyed, setClass, setText, svg } from "../../dom.js";
import { bytes, count, counted, duration, percent, short, UNKNOWN } from "../../format.js";
import { live } from "../../live.js";
import { faultLabel, standing } from "./words.js";

/**
 * @typedef {import("./links.js").Fault} Fault
 * @typedef {{ id: string, status: string, description?: string, lagEntries?: number, lastContactMs?: number,
 *   joining?: { entries: number, of: number }, metrics?: Record<string, number> }} Member
 */

const METERS = [["cpu", "CPU"], ["ram", "Memory"], ["disk", "Disk"]];
const MAX_SAMPLE_AGE_MS = 10_000;

export function makeCard() {
  /** @type {Record<string, any>} */
  const part = { name: h("span", { class: "cluster-card-name" }), chip: h("span", { class: "chip" }), faults: h("ul", { class: "cluster-card-faults" }),
    about: h("p", { class: "cluster-card-about muted small-text" }), lag: h("dd"), contact: h("dd"), meters: {} };
  const meters = METERS.map(([key, label]) => {
    const bar = svg("rect", { height: 6, class: "cluster-meter-bar" });
    const value = h("span", { class: "cluster-meter-value" });
    part.meters[key] = { bar, value };
    return h("div", { class: "cluster-meter" }, h("span", null, label),
      svg("svg", { viewBox: "0 0 100 6", preserveAspectRatio: "none", "aria-hidden": "true" }, svg("rect", { width: 100, height: 6, class: "cluster-meter-track" }), bar), value);
  });
  const element = h("li", { class: "cluster-card" }, h("div", { class: "row spread cluster-card-head" }, part.name, part.chip), part.about, part.faults,
    h("dl", { class: "cluster-card-facts" }, h("dt", null, "Lag"), part.lag, h("dt", null, "Last contact"), part.contact), meters);
  element.pieces = part;
  return element;
}

/** @type {(element: HTMLElement & { pieces: Record<string, any> }, node: Member) => void} */
export function updateCard(element, node) {
  const { pieces: part } = element;
  const { word, kind, text } = standing(node);
  element.dataset.node = node.id;
  /** @type {Fault[]} */
  const faults = live.faults.filter((/** @type {Fault} */ fault) => fault.node === node.id);
  element.className = `cluster-card ${kind}${faults.some((fault) => fault.kind !== "link") ? " faulty" : ""}`;
  keyed(part.faults, faults, faultLabel, (/** @type {Fault} */ fault) => h("li", null, faultLabel(fault)),
    (/** @type {HTMLElement} */ item, /** @type {Fault} */ fault) => { item.title = fault.message; });

  setText(part.name, node.id);
  part.name.title = node.id;
  setText(part.chip, word);
  part.chip.className = `chip ${kind}`;
  part.chip.title = text;
  setText(part.about, about(node) || "\u00a0");
  part.about.title = about(node);
  setText(part.lag, node.joining ? `${count(node.joining.entries)} of ${count(node.joining.of)}` : node.lagEntries === undefined ? UNKNOWN : counted(node.lagEntries, "entry", "entries"));
  setText(part.contact, contact(node));
  const m = node.status === "INACTIVE" ? undefined : node.metrics;
  // The metrics of a member describe its whole machine. The samples describe its process.
  const own = m && Date.now() - live.sampledAt < MAX_SAMPLE_AGE_MS ? live.samples.at(-1)?.nodes?.[node.id]?.process : undefined;
  /** @type {Record<string, [number | undefined, string | undefined]>} */
  const figures = {
    cpu: [own && Math.min(100, 100 * own.usedCores / own.cores), own && `${short(own.usedCores)} of ${counted(own.cores, "core")}`],
    ram: [own && Math.min(100, 100 * own.usedBytes / own.totalBytes), own && `${bytes(own.usedBytes)} of the node's total of ${bytes(own.totalBytes)}`],
    disk: [m?.diskUsage, m && `${bytes(m.diskUsed)} of ${bytes(m.diskTotal)}`],
  };
  for (const [key, [used, title]] of Object.entries(figures)) {
    const { bar, value } = part.meters[key];
    bar.setAttribute("width", Math.min(used ?? 0, 100));
    setClass(bar, "high", (used ?? 0) > 90);
    setText(value, percent(used));
    value.title = title || "";
  }
}

/** @type {(node: Member) => string} */
function about(node) {
  const { priority, spare, stopped, replaced } = live.placement(node.id);
  const isHere = node.id === live.cluster.nodeId;
  return [isHere && "this node", priority && `priority ${priority}`, spare && "spare", stopped && "stopped", replaced && "replaced", node.description]
    .filter(Boolean).join(" · ");
}

/** @type {(node: Member) => string} */
export function contact(node) {
  if (node.lastContactMs === undefined) return UNKNOWN;
  // Below a second it is as it should be: heartbeats would only make it flicker.
  return node.lastContactMs < 1000 ? "< 1 s ago" : `${duration(node.lastContactMs)} ago`;
}
