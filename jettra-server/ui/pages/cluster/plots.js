// The plots: the cluster's writes, and each member's reads, connections and replication lag.
//
//   plotsPart()    { element, update() }

import { h, setClass } from "../../dom.js";
import { live } from "../../live.js";
import { Plot } from "../../plot.js";

const COLOURS = ["--series-1", "--series-2", "--series-3", "--series-4", "--series-5", "--series-6"];

export function plotsPart() {
  const commits = new Plot({
    label: "Writes per second and commit latency over the last 15 minutes",
    lanes: [
      { name: "Writes", unit: "per second", height: 86, floor: 10, series: [{ name: "writes", colour: "--series-1", fill: true }] },
      { name: "Commit latency", unit: "ms", height: 86, floor: 1, series: [{ name: "median", colour: "--series-3" }, { name: "p99", colour: "--series-2", dashed: true }] },
    ],
  });
  const lag = new Plot({
    label: "Replication lag of each peer over the last 15 minutes",
    lanes: [{ name: "Lag", unit: "entries", height: 110, floor: 10, series: [] }],
  });
  const reads = new Plot({
    label: "Reads per second and read latency of each node over the last 15 minutes",
    lanes: [
      { name: "Reads", unit: "per second", height: 86, floor: 10, series: [] },
      { name: "Read latency (median, and p99 dashed)", unit: "ms", height: 86, floor: 1, series: [], hasLegend: false },
    ],
  });
  const connections = new Plot({
    label: "Client connections of each node over the last 15 minutes",
    lanes: [{ name: "Clients", unit: "connections", height: 110, floor: 10, series: [] }],
  });
  const panel = (id, title, plot) => h("section", { class: "panel", "aria-labelledby": id }, h("div", { class: "panel-head" }, h("h2", { id }, title)), plot.element);
  // A name keeps its colour while the page is open, whoever comes and goes.
  const colours = new Map();
  const colour = (name) => {
    if (!colours.has(name)) colours.set(name, COLOURS[colours.size % COLOURS.length]);
    return colours.get(name);
  };
  const lagPanel = panel("lag-title", "Replication lag", lag);
  const lower = h("div", { class: "columns" }, lagPanel, panel("connections-title", "Connections", connections));
  const element = h("div", { class: "stack" }, h("div", { class: "columns" }, panel("writes-title", "Writes", commits), panel("reads-title", "Reads", reads)), lower);
  return {
    element,
    update() {
      lagPanel.hidden = !live.cluster?.enabled;
      setClass(lower, "alone", lagPanel.hidden);
      const { samples } = live;
      const times = samples.map((s) => s.time);
      commits.draw(times, [[samples.map((s) => s.writesPerSecond)],
        [samples.map((s) => s.commitMs?.p50 ?? null), samples.map((s) => s.commitMs?.p99 ?? null)]]);
      const members = (live.cluster?.nodes ?? []).map((n) => n.id);
      members.forEach(colour);
      const peers = [...new Set([...members, ...samples.flatMap((s) => Object.keys(s.lag))])].filter((name) => samples.some((s) => name in s.lag)).sort();
      lag.setSeries(0, peers.map((name) => ({ name, colour: colour(name) })));
      lag.draw(times, [peers.map((name) => samples.map((s) => s.lag[name] ?? null))]);

      const nodes = [...new Set(samples.flatMap((s) => Object.keys(s.nodes ?? {})))].sort();
      const series = (suffix, dashed = false) => nodes.map((name) => ({ name: name + suffix, colour: colour(name), dashed }));
      const lines = (value) => nodes.map((name) => samples.map((s) => value(s.nodes?.[name] ?? {}) ?? null));
      reads.setSeries(0, series(""));
      reads.setSeries(1, [...series(" median"), ...series(" p99", true)]);
      reads.draw(times, [lines((node) => node.readsPerSecond), [...lines((node) => node.readMs?.p50), ...lines((node) => node.readMs?.p99)]]);
      connections.setSeries(0, series(""));
      connections.draw(times, [lines((node) => node.connections)]);
    },
  };
}
