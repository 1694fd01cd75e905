// What can be done to a cluster. Each action shows first what it costs (its dry run), asks, reports, and shows the
// same thing as a line for jettra-shell and for curl.
//
//   ACTIONS                what can be done to a member: { name, label, fits(node), permission }; by default, it needs manageCluster
//   actOn(action, id)      the dialog for one
//   addNode()              the dialog for a new node

import { BASE_URL } from "../../address.js";
import { api, session } from "../../api.js";
import { button, failure, openDialog } from "../../dialog.js";
import { fill, h, say, setText, withCommand } from "../../dom.js";
import { count, counted } from "../../format.js";
import { live } from "../../live.js";
import { commandView, quoted, shellWord } from "../../terminal.js";

export const ACTIONS = [
  { name: "pause", label: "Pause", fits: (n) => n.status !== "PAUSED" && n.voter,
    about: "The node still votes but cannot be elected, and the autopilot does not replace it. If it is the leader, it transfers leadership first.", done: (id) => `${id} is paused.` },
  // The status of a node that is down does not show whether it is paused.
  { name: "resume", label: "Resume", fits: (n) => n.status === "PAUSED" || (n.status === "INACTIVE" && n.voter), about: "The node can be elected leader again.", done: (id) => `${id} can be elected again.` },
  { name: "transfer", label: "Make leader", fits: (n) => n.role !== "LEADER" && n.voter && n.status === "ACTIVE",
    about: "Leadership is transferred to this node. Writes pause briefly.", done: (id) => `${id} is now the leader.` },
  { name: "promote", label: "Promote", fits: (n) => n.role === "REPLICA" && n.status !== "INACTIVE",
    about: "The node becomes a voter and can be elected leader.", done: (id) => `${id} is now a voter.` },
  { name: "demote", label: "Demote", fits: (n) => n.voter,
    about: "The node becomes a read replica. If it is the leader, it transfers leadership first.", done: (id) => `${id} is now a read replica.` },
  { name: "stop", label: "Stop", fits: () => true, danger: true, permission: "stopNodes",
    about: "The node finishes its in-flight requests and exits, but remains a member, and the autopilot does not replace it. It must be restarted on its own machine.",
    done: (id) => (live.cluster.nodes.some((n) => n.id === id && n.status === "INACTIVE") ? `${id} is marked as stopped.` : `${id} is shutting down.`) },
  { name: "deregister", label: "Remove", fits: () => true, danger: true,
    about: "The node is removed from the cluster. To use it again, delete its data directory and add it as a new node.", done: (id) => `${id} was removed from the cluster.` },
];

const busy = (what) => h("p", null, h("span", { class: "spinner" }), ` ${what} …`);

export function actOn(action, id) {
  const verdict = h("div", { class: "cluster-plan", "aria-live": "polite" }, busy("Checking the effect on the quorum"));
  const outcome = h("div", { class: "cluster-outcome", role: "status" });
  const dialog = openDialog({
    title: `${action.label} ${id}`,
    content: [h("p", null, action.about), verdict, outcome, commands(`cluster ${action.name}`, [id], action.name, { node: id })],
  });
  const cancel = button("Cancel", () => dialog.close(), "ghost");
  const go = button(`${action.label} ${id}`, run, action.danger ? "danger" : "primary");
  go.disabled = true;
  fill(dialog.actions, cancel, go);
  cancel.focus();
  check();

  async function check() {
    try {
      const plan = await api.post(`/api/cluster/${action.name}`, { node: id }, { dry_run: true });
      fill(verdict, planned(plan));
      go.disabled = !plan.allowed;
    } catch (error) {
      fill(verdict, failure(error));
    }
  }

  async function run() {
    go.disabled = true;
    fill(outcome, busy("In progress"));
    const success = action.done(id);
    try {
      await api.post(`/api/cluster/${action.name}`, { node: id });
      succeed(dialog, outcome, success);
    } catch (error) {
      fill(outcome, failure(error));
      // What was known before may not hold any more.
      if (dialog.element.isConnected) check();
    }
  }
}

export function addNode() {
  const url = h("input", { type: "url", id: "add-url", placeholder: "http://node4:8080", autocomplete: "off", spellcheck: "false" });
  const description = h("input", { type: "text", id: "add-description", maxlength: 200, autocomplete: "off" });
  const replica = h("input", { type: "checkbox", id: "add-replica" });
  const verdict = h("div", { class: "cluster-plan", "aria-live": "polite" });
  const outcome = h("div", { class: "cluster-outcome", role: "status" });
  const lines = h("div");
  const form = h("form", { novalidate: true },
    h("label", { class: "field" }, h("span", null, "URL of the new node"), url),
    h("label", { class: "field" }, h("span", null, "Description (optional)"), description),
    h("label", { class: "row cluster-choice" }, replica, h("span", null, "Read replica (non-voting)")));
  const dialog = openDialog({
    title: "Add a node",
    content: [h("p", null, "Start the new node with ", h("code", null, "\"distributed\": true"), " and a unique NodeID. It copies the cluster's data before it joins."), form, verdict, outcome, lines],
  });
  const body = () => ({ url: url.value.trim(), description: description.value.trim() || undefined, voter: replica.checked ? false : undefined });
  const show = () => {
    const b = body();
    const words = [b.url, b.description, replica.checked && "--replica"].filter(Boolean);
    fill(lines, b.url ? commands("cluster register", words, "register", b) : null);
  };
  let checked = null;
  const cancel = button("Cancel", () => dialog.close(), "ghost");
  const go = button("Check", () => step(), "primary");
  fill(dialog.actions, cancel, go);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    if (!go.disabled) step();
  });
  form.addEventListener("input", () => {
    checked = null;
    setText(go, "Check");
    fill(verdict);
    fill(outcome);
    show();
  });
  url.focus();

  const asked = () => JSON.stringify(body());
  const step = () => (checked === asked() ? run() : check());

  async function check() {
    if (!url.value.trim()) return url.focus();
    go.disabled = true;
    fill(verdict, busy("Checking the effect on the quorum"));
    const about = asked();
    try {
      const plan = await api.post("/api/cluster/register", body(), { dry_run: true });
      // Something else was typed meanwhile.
      if (about !== asked()) return fill(verdict);
      fill(verdict, planned(plan));
      if (plan.allowed) {
        checked = about;
        setText(go, "Add node");
      }
    } catch (error) {
      fill(verdict, failure(error));
    } finally {
      go.disabled = false;
    }
  }

  async function run() {
    go.disabled = url.disabled = description.disabled = replica.disabled = true;
    const words = h("p", null, h("span", { class: "spinner" }), " ");
    const text = h("span", null, "joining …");
    words.append(text);
    fill(outcome, words);
    const wanted = body().url.replace(/\/+$/, "");
    const isIn = (n) => n?.voter || n?.role === "REPLICA";
    const find = () => (live.cluster?.nodes ?? []).find((n) => n.url === wanted || n.id === node);
    let node = null;
    const listening = new AbortController();
    const progress = () => {
      const found = find();
      if (found?.joining) setText(text, `joining: ${count(found.joining.entries)} of ${counted(found.joining.of, "entry", "entries")}`);
      if (isIn(found) && node !== null) finish(found.id);
    };
    const finish = (id) => {
      listening.abort();
      const { length } = live.cluster.nodes.filter((n) => n.voter);
      succeed(dialog, outcome, replica.checked ? `${id} is now a read replica.` : `${id} is now a voter. The cluster has ${counted(length, "voter")}.`);
    };
    live.addEventListener("cluster", progress, { signal: listening.signal });
    dialog.closed.then(() => listening.abort());
    try {
      const answer = await api.post("/api/cluster/register", body());
      node = answer.node?.id ?? wanted;
      // `joining`: it goes on in the background, and the stream tells how far it is.
      if (answer.status === "registered") await seen(() => isIn(find()), listening.signal);
      progress();
    } catch (error) {
      listening.abort();
      fill(outcome, failure(error));
      checked = null;
      setText(go, "Check");
      go.disabled = url.disabled = description.disabled = replica.disabled = false;
    }
  }
}

// Waits until the stream shows it too, some seconds at most.
function seen(condition, signal) {
  return new Promise((resolve) => {
    if (condition()) return resolve();
    const timer = setTimeout(resolve, 5000);
    const look = () => {
      if (!condition()) return;
      clearTimeout(timer);
      resolve();
    };
    live.addEventListener("cluster", look, { signal });
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

function succeed(dialog, outcome, text) {
  fill(outcome, h("div", { class: "callout good" }, h("p", null, text)));
  say(text);
  const close = button("Close", () => dialog.close(), "primary");
  fill(dialog.actions, close);
  close.focus();
}

// A dry run as a table: what there is, and what there would be.
function planned({ allowed, before, after, reason, next }) {
  const rows = [["Voters", "voters"], ["Active voters", "active"], ["Majority", "majority"], ["Failure tolerance", "failureTolerance"]];
  return [
    before && after ? h("table", { class: "cluster-plan-table" },
      h("thead", null, h("tr", null, h("td"), h("th", { scope: "col", class: "number" }, "Before"), h("th", { scope: "col", class: "number" }, "After"))),
      h("tbody", null, rows.map(([label, key]) => h("tr", null, h("th", { scope: "row" }, label), h("td", { class: "number" }, before[key]),
        h("td", { class: `number ${after[key] === before[key] ? "" : "cluster-plan-changed"}` }, after[key]))))) : null,
    h("div", { class: `callout ${allowed ? (after && before && after.failureTolerance < before.failureTolerance ? "warn" : "good") : "bad"}` },
      h("p", null, h("strong", null, allowed ? "Allowed: " : "Rejected: "), reason),
      next ? h("p", null, h("strong", null, "Next step: "), withCommand(next)) : null),
  ];
}

// The same as lines for a terminal.
function commands(command, words, call, body) {
  const user = session.mode === "signed-in" ? ` -u ${quoted(session.user ?? "admin")}` : "";
  const shell = `jettra-shell${BASE_URL === "http://localhost:8080" ? "" : ` ${BASE_URL}`}${user} -c ${quoted([command, ...words.map(shellWord)].join(" "), true)}`;
  const curl = `curl -X POST ${BASE_URL}/api/cluster/${call}${user} -d ${quoted(JSON.stringify(body), true)}`;
  return h("div", { class: "cluster-commands" }, commandView("Equivalent shell command", shell), commandView("Equivalent curl command", curl));
}
