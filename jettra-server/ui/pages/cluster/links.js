// The broken links: an arrow from each node to the member that it cannot call, and the same in words.
//
//   linksPart()    { element, update() }

import { fill, h, keyed, setText, svg } from "../../dom.js";
import { live } from "../../live.js";

/**
 * @typedef {{ kind: string, node: string, peer: string, message: string }} Fault only a link has a peer
 * @typedef {{ x: number, y: number }} Point
 */

// In units of the drawing. The nodes lie on an ellipse, so that no arrow crosses a third node.
const BOX = { width: 88, height: 28 };
const RADIUS = 125;
const MAX_NAME_LENGTH = 11;

export function linksPart() {
  const drawing = svg("svg", { "aria-hidden": "true" });
  const list = h("ul", { class: "small-text" });
  const element = h("div", { class: "cluster-links", id: "links", hidden: true },
    h("div", null, h("h3", null, "Broken links"), list), drawing);
  let drawn = "";

  return {
    element,
    update() {
      const links = live.faults.filter((/** @type {Fault} */ fault) => fault.kind === "link");
      const key = (/** @type {Fault} */ link) => `${link.node}/${link.peer}`;
      element.hidden = links.length === 0;
      keyed(list, links, key, () => h("li"), (/** @type {Element} */ item, /** @type {Fault} */ link) => setText(item, link.message));

      const wanted = links.map(key).join();
      if (wanted !== drawn && links.length) draw(drawing, links);
      drawn = wanted;
    },
  };
}

/** @type {(drawing: SVGElement, links: Fault[]) => void} */
function draw(drawing, links) {
  const ids = [...new Set(links.flatMap((link) => [link.node, link.peer]))].sort();
  const radiusX = Math.max(RADIUS, ids.length * 20);
  const radiusY = ids.length * ids.length * 2 + 30;
  const points = Object.fromEntries(ids.map((id, n) => {
    const angle = 2 * Math.PI * n / ids.length;
    return [id, { x: -radiusX * Math.cos(angle), y: -radiusY * Math.sin(angle) }];
  }));

  const halfWidth = radiusX + BOX.width / 2 + 2;
  const halfHeight = Math.max(...Object.values(points).map((point) => Math.abs(point.y))) + BOX.height / 2 + 2;
  drawing.setAttribute("viewBox", `${-halfWidth} ${-halfHeight} ${2 * halfWidth} ${2 * halfHeight}`);
  fill(drawing, links.map((link) => arrow(link, points[link.node], points[link.peer])), ids.map((id) => box(id, points[id])));
}

/** @type {(id: string, center: Point) => SVGElement} */
function box(id, { x, y }) {
  // Names usually differ at the end.
  const name = id.length > MAX_NAME_LENGTH ? `…${id.slice(1 - MAX_NAME_LENGTH)}` : id;
  return svg("g", { class: "cluster-link-node" }, svg("title", null, id),
    svg("rect", { x: x - BOX.width / 2, y: y - BOX.height / 2, ...BOX, rx: 6 }), svg("text", { x, y }, name));
}

/** @type {(link: Fault, from: Point, to: Point) => SVGElement} */
function arrow(link, from, to) {
  const angle = Math.atan2(to.y - from.y, to.x - from.x);
  const start = Math.min((BOX.width / 2 + 5) / Math.abs(Math.cos(angle)), (BOX.height / 2 + 7) / Math.abs(Math.sin(angle)));
  const end = Math.hypot(to.x - from.x, to.y - from.y) - start;

  // Each direction keeps to its right, so both arrows of a pair are visible.
  const transform = `translate(${from.x} ${from.y}) rotate(${angle * 180 / Math.PI}) translate(0 6)`;
  return svg("g", { class: "cluster-link", transform, data: { from: link.node, to: link.peer } },
    svg("path", { d: `M${start} 0H${end - 8}`, "stroke-dasharray": "5 4" }), svg("path", { d: `M${end} 0l-8 -4v8z` }));
}
