// The autopilot's policy and its next steps.
//
//   autopilotPart()    { element, update() }

import { h, keyed, setText } from "../../dom.js";
import { counted, duration } from "../../format.js";
import { live } from "../../live.js";

/**
 * @typedef {{ id: string, priority: number, voter: boolean, spare: boolean }} Placement
 * @typedef {{ reason: string, dueInMs?: number }} Step
 * @typedef {{ tag: string, label: string, text: string }} Cell
 */

export function autopilotPart() {
  const state = h("span", { class: "chip" });
  const facts = h("dl", { class: "facts" });
  const steps = h("ul", { class: "cluster-steps small-text" });
  const idle = h("p", { class: "muted small-text" });
  const element = h("section", { class: "panel", id: "autopilot", "aria-labelledby": "autopilot-title", hidden: true },
    h("div", { class: "panel-head" }, h("h2", { id: "autopilot-title" }, "Autopilot"), state), facts, steps, idle);

  return {
    element,
    update() {
      const status = live.autopilot;
      element.hidden = !status || !live.cluster.nodes?.length;
      if (element.hidden) return;

      const settings = settingsOf(status);
      const isOn = settings.length > 0;
      setText(state, isOn ? "on" : "off");
      state.className = isOn ? "chip good" : "chip";
      const cells = settings.flatMap(([label, value]) => [{ tag: "dt", label, text: label }, { tag: "dd", label, text: value }]);
      keyed(facts, cells, (/** @type {Cell} */ cell) => cell.tag + cell.label, (/** @type {Cell} */ cell) => h(cell.tag),
        (/** @type {Element} */ item, /** @type {Cell} */ cell) => setText(item, cell.text));

      keyed(steps, [...status.steps.entries()], (/** @type {[number, Step]} */ [n]) => n, () => h("li", null, h("strong"), " ", h("span")),
        (/** @type {Element} */ item, /** @type {[number, Step]} */ [, step]) => updateStep(item, step));
      idle.hidden = status.steps.length > 0;
      if (!isOn) setText(idle, "No leader priority or replacement is set.");
      else setText(idle, status.leader ? "No steps are planned." : "The autopilot is waiting for a leader.");
    },
  };
}

// The settings that have an effect, as pairs of a label and a value.
/** @type {(status: { policy: Record<string, number>, members: Placement[] }) => string[][]} */
function settingsOf({ policy, members }) {
  const names = (/** @type {Placement[]} */ some) => some.map((member) => member.id).join(", ") || "none";
  const settings = [];

  const voters = members.filter((member) => member.voter);
  const highest = Math.max(0, ...voters.map((member) => member.priority));
  if (highest > 0) settings.push(["Preferred leader", names(voters.filter((member) => member.priority === highest))]);

  if (policy.voters > 0) {
    settings.push(["Keeps", counted(policy.voters, "voter")], ["Spares", names(members.filter((member) => member.spare))],
      ["Replace after", duration(policy.replaceAfterMs)], ["Remove after", duration(policy.removeAfterMs)]);
  }
  if (settings.length) settings.push(["Stable period", duration(policy.stableMs)]);
  return settings;
}

/** @type {(item: Element, step: Step) => void} */
function updateStep(item, { dueInMs, reason }) {
  const isPlanned = dueInMs !== undefined;
  const due = isPlanned && dueInMs < 1000 ? "Now:" : `In ${duration(dueInMs)}:`;
  item.className = isPlanned ? "callout" : "callout warn";
  setText(item.firstChild, isPlanned ? due : "No action:");
  setText(item.lastChild, reason);
}
