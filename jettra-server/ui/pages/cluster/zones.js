// The members' cards in one box for each zone.
//
//   byZone(nodes)    [{ name, nodes, … }], or [] if no member names a zone
//   makeZone(), updateZone(element, zone)    the caller fills element.cards

import { h, setText } from "../../dom.js";
import { counted } from "../../format.js";
import { live } from "../../live.js";

/**
 * @typedef {import("./card.js").Member} Member
 * @typedef {{ name: string, voters?: number, active?: number, lossEndsMajority?: boolean }} Zone
 */

/** @type {(nodes: Member[]) => (Zone & { nodes: Member[] })[]} */
export function byZone(nodes) {
  /** @type {Zone[]} */
  const zones = live.autopilot?.zones ?? [];
  if (zones.length === 0) return [];

  const zoneOf = (/** @type {Member} */ node) => zones.find((zone) => zone.name === live.placement(node.id).zone)?.name ?? "";
  const groups = [...zones, { name: "" }].map((zone) => ({ ...zone, nodes: nodes.filter((node) => zoneOf(node) === zone.name) }));
  return groups.filter((zone) => zone.nodes.length);
}

/** @type {(zone: Zone) => HTMLElement} */
export function makeZone({ name }) {
  const votes = h("span", { class: "muted small-text" });
  const risk = h("p", { class: "callout warn small-text" }, "Losing this zone would end the majority.");
  const cards = h("ul", { class: "cluster-zone-cards" });
  const element = h("li", { class: "cluster-zone", data: { zone: name } },
    h("div", { class: "row spread" }, h("h3", null, name || "No zone"), votes), cards, risk);
  return Object.assign(element, { cards, pieces: { votes, risk } });
}

/** @type {(element: { pieces: Record<string, HTMLElement> }, zone: Zone) => void} */
export function updateZone({ pieces }, zone) {
  setText(pieces.votes, zone.voters ? `${zone.active} of ${counted(zone.voters, "voter")} active` : "");
  pieces.risk.hidden = !zone.lossEndsMajority;
}
