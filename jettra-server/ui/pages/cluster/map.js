// The nodes as cards, grouped by zone. Without zones the leader is above the others, joined to each by a line that is
// dashed if the member is unreachable or the link is broken.
//
//   mapPart()    { element, update(), leave() }

import { fill, h, keyed, svg } from "../../dom.js";
import { live } from "../../live.js";
import { makeCard, updateCard } from "./card.js";
import { linksPart } from "./links.js";
import { byZone, makeZone, updateZone } from "./zones.js";

const cannotCall = (from, to) => live.faults.some((fault) => fault.kind === "link" && fault.node === from && fault.peer === to);
const isLinkBroken = (a, b) => cannotCall(a, b) || cannotCall(b, a);

export function mapPart() {
  const lines = svg("svg", { class: "cluster-map-lines", "aria-hidden": "true" });
  const top = h("ul", { class: "cluster-map-top" });
  const rest = h("ul", { class: "cluster-map-rest" });
  const nobody = h("p", { class: "cluster-map-nobody", hidden: true }, "no leader");
  const zones = h("ul", { class: "cluster-zones" });
  const links = linksPart();
  const map = h("div", { class: "cluster-map" }, lines, nobody, top, rest, zones);
  const element = h("section", { class: "panel", "aria-labelledby": "map-title" },
    h("div", { class: "panel-head" }, h("h2", { id: "map-title" }, "Nodes")), map, links.element);
  let drawn = "";
  const draw = () => {
    const frame = map.getBoundingClientRect();
    const head = (top.firstElementChild ?? nobody).getBoundingClientRect();
    if (frame.width === 0) return;
    const paths = [...rest.children].map((card) => {
      const to = card.getBoundingClientRect();
      const alone = to.width > frame.width * .6;
      // Beside each other: a bus between the two rows. Below each other: a rail on the left.
      const bus = head.bottom - frame.top + 11;
      const [x, y] = [to.left - frame.left + to.width / 2, to.top - frame.top];
      const d = alone
        ? `M6 ${head.bottom - frame.top - 14}V${y + to.height / 2}H${to.left - frame.left}`
        : `M${head.left - frame.left + head.width / 2} ${head.bottom - frame.top}V${bus}H${x}V${y}`;
      return { d, silent: card.classList.contains("bad") || isLinkBroken(card.dataset.node, live.cluster.leaderId) };
    });
    const wanted = JSON.stringify([paths, frame.width, frame.height]);
    if (wanted === drawn) return;
    drawn = wanted;
    lines.setAttribute("viewBox", `0 0 ${frame.width} ${frame.height}`);
    fill(lines, paths.map((p) => svg("path", { d: p.d, class: `cluster-map-line ${p.silent ? "silent" : ""}` })));
  };
  const observer = new ResizeObserver(draw);
  observer.observe(map);
  const cards = new Map();
  const card = (node) => {
    if (!cards.has(node.id)) cards.set(node.id, makeCard());
    return cards.get(node.id);
  };

  return {
    element,
    update() {
      const nodes = live.cluster.nodes ?? [];
      const leads = (n) => n.id === live.cluster.leaderId;
      const groups = byZone(nodes);
      const ungrouped = groups.length ? [] : nodes;
      nobody.hidden = nodes.some(leads);

      // A card stays the same element when it moves to another list.
      const place = (list, some) => keyed(list, some, (n) => n.id, card, updateCard);
      place(rest, ungrouped.filter((n) => !leads(n)));
      place(top, ungrouped.filter(leads));
      keyed(zones, groups, (zone) => zone.name, makeZone, (box, zone) => {
        updateZone(box, zone);
        place(box.cards, zone.nodes);
      });
      for (const id of cards.keys()) if (!nodes.some((n) => n.id === id)) cards.delete(id);

      links.update();
      draw();
    },
    leave: () => observer.disconnect(),
  };
}
