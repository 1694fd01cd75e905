// The Audit page: the audit log, newest first. Its filters and its page are kept in the address.

import { readParameters, writeParameters } from "../address.js";
import { api, session } from "../api.js";
import { button, failure } from "../dialog.js";
import { fill, h } from "../dom.js";
import { count, dateOf, withZone } from "../format.js";
import { seen } from "../json.js";
import { chip, codeView, panel } from "../panel.js";

/**
 * @typedef {{field: string, from?: string, to?: string}} Change
 * @typedef {{id: string, time: number, user: string, address?: string, node: string, action: string, target: string,
 *   outcome: string, count: number, lastTime?: number, protocol?: string, reason?: string, changes?: Change[]}} Entry
 * @typedef {import("../panel.js").Column<Entry>} Column
 */

const PAGE_SIZE = 50;
const KINDS = { "": "All", change: "Changes", denial: "Denials", login: "Logins", export: "Exports and backups" };
const OUTCOMES = { "": "All", ok: "Succeeded", failed: "Failed" };

/** @param {HTMLElement} main */
export function auditPage(main) {
  const title = h("h1", { tabindex: "-1" }, "Audit log");
  if (!session.may("admin")) {
    fill(main, h("section", { class: "panel" }, title,
      h("p", { class: "muted" }, "This page requires the admin role.")));
    return () => {};
  }

  const controls = filterControls();
  const problem = h("div");
  const entries = panel("audit", "Entries", columns(), (entry) => entry.id);
  let request = new AbortController();
  let next = "";

  /** @param {string} after */
  const show = (after) => {
    writeParameters([...controls.map(({ name, value }) => [name, value.trim()]), ["after", after]], true);
    load();
  };
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    show("");
  };
  const newest = button("Newest", () => show(""));
  const older = button("Older", () => show(next));

  const fields = controls.map((control) => h("label", { class: "field" }, h("span", null, control.name), control));
  const form = h("form", { class: "activity-filters", role: "search", onsubmit, onchange: onsubmit }, fields,
    h("button", { type: "submit" }, "Search"));
  fill(main, h("div", { class: "stack activity-page" }, h("section", { class: "panel" }, title, form), problem,
    entries.element, h("div", { class: "row", id: "audit-pager" }, newest, older)));

  async function load() {
    request.abort();
    request = new AbortController();
    const { signal } = request;

    const parameters = readParameters();
    for (const control of controls) control.value = parameters.get(control.name) ?? "";
    const filters = Object.fromEntries(controls.map(({ name, value }) => [name, value]));
    const times = { since: withZone(filters.since), until: withZone(filters.until) };
    const query = { ...filters, ...times, after: parameters.get("after"), limit: PAGE_SIZE };
    newest.disabled = !query.after;
    older.disabled = true;

    try {
      const { data } = await api.request("GET", "/api/audit", { query, signal });
      entries.show(data.entries, "Newest first, in local time", "No entry matches.");
      next = data.next;
      older.disabled = !next;
      fill(problem);
      scrollTo(0, 0);
    } catch (error) {
      if (signal.aborted) return;
      entries.show([], "", "The entries could not be loaded.");
      fill(problem, failure(error));
    }
  }

  load();
  return Object.assign(() => request.abort(), { go: load });
}

/** @returns {(HTMLInputElement | HTMLSelectElement)[]} */
function filterControls() {
  /** @type {(name: string, options: Record<string, string>) => HTMLSelectElement} */
  const select = (name, options) =>
    h("select", { name }, Object.entries(options).map(([value, label]) => h("option", { value }, label)));
  /** @type {(name: string, placeholder: string) => HTMLInputElement} */
  const input = (name, placeholder) => h("input", { type: "text", name, placeholder, spellcheck: "false" });

  return [select("kind", KINDS), input("user", "Any"), input("action", "Any"), input("target", "Contains"),
    select("outcome", OUTCOMES), input("since", "2h, or a date"), input("until", "Now")];
}

/** @returns {Column[]} */
function columns() {
  /** @type {(text: string) => HTMLElement} */
  const note = (text) => h("div", { class: "muted small-text" }, seen(text));
  /** @type {(text?: string) => HTMLElement} */
  const value = (text) => (text === undefined ? h("span", { class: "muted" }, "none") : codeView(seen(text)));
  /** @type {(change: Change) => HTMLElement} */
  const change = ({ field, from, to }) => h("div", null, `${seen(field)}: `, value(from), " → ", value(to));
  const users = new Map([["", "(no credentials)"], ["*", "(several)"]]);
  const tones = new Map([["ok", "good"], ["started", ""]]);

  return [
    { name: "Time", class: "activity-short", cell: (entry) =>
      [dateOf(entry.time), entry.count > 1 && note(`${count(entry.count)} times, until ${dateOf(entry.lastTime)}`)] },
    { name: "User", class: "activity-user", cell: ({ user, address, protocol, node }) => h("div", null,
      h("bdi", null, users.get(user) ?? seen(user)), note([address, protocol, node].filter(Boolean).join(" · "))) },
    { name: "Action", class: "activity-short", cell: ({ action }) => h("code", null, seen(action)) },
    { name: "Target", class: "activity-user", cell: ({ target }) => value(target) },
    { name: "Outcome", cell: ({ outcome }) => chip(outcome, tones.get(outcome) ?? "bad") },
    { name: "Details", class: "activity-query", cell: ({ changes = [], reason }) =>
      h("div", { class: "small-text" }, changes.map(change), reason && seen(reason)) },
  ];
}
