// The Storage page: the recovery window, and the size and retention of each collection.

import { api, pause, session } from "../api.js";
import { confirm, failure } from "../dialog.js";
import { fill, h } from "../dom.js";
import { bytes, count, counted, dateOf, duration } from "../format.js";
import { chip, link, panel, update } from "../panel.js";
import { undoDialog } from "./undo.js";

/**
 * @typedef {{maxVersions?: number, maxAgeMs?: number}} Retention
 * @typedef {{db: string, col: string, documents: number, documentBytes: number, indexBytes: number, historyBytes: number,
 *   retention: Retention, droppedTime?: number, droppedRev?: number}} Usage
 * @typedef {{oldestRestorableTime: number, lengthMs: number, bytes: number, maxBytes: number}} RecoveryWindow
 * @typedef {{kind: string, node?: string, location: string, removal: string}} Copy
 * @typedef {{rev?: number, complete: boolean, members: {node: string, waitingFor?: string}[],
 *   remaining: (Copy & {untilTime?: number})[]}} Cleanup
 * @typedef {(usage: Usage) => Promise<unknown>} Action Resolves to the content that reports its result, or to null if cancelled.
 */

const REFRESH_MS = 3000;

/** @type {(usage: Usage) => number} */
const total = (usage) => usage.documentBytes + usage.indexBytes + usage.historyBytes;

/** @param {HTMLElement} main */
export function storagePage(main) {
  const left = new AbortController();
  const summary = h("div", { id: "recovery-window" });
  const outcome = h("div", { id: "storage-outcome", "aria-live": "polite" });
  const cleanup = session.may("admin") && h("div", { class: "row", id: "cleanup" },
    h("button", { type: "button", class: "small", onclick: async () => fill(outcome, await checkCleanup().catch(failure)) }, "Check the cleanup"));
  /** @type {(label: string, action: Action, usage: Usage) => HTMLElement} */
  const control = (label, action, usage) => h("button", {
    type: "button", class: "small", "aria-label": `${label} of ${usage.db}/${usage.col}`,
    async onclick() {
      fill(outcome, await action(listed.find((now) => key(now) === key(usage)) ?? usage).catch(failure));
      if (outcome.hasChildNodes()) outcome.scrollIntoView({ block: "nearest" });
      await refresh();
    },
  }, label);
  /** @type {(usage: Usage) => string} */
  const key = ({ db, col, droppedRev }) => JSON.stringify([db, col, droppedRev]);
  /** @type {Usage[]} */
  let listed = [];
  const sizes = panel("sizes", "Collections", [
    { name: "Collection", cell: ({ db, col, droppedTime }) => (droppedTime
      ? h("div", { class: "row" }, h("bdi", null, `${db}/${col}`), chip(`dropped ${dateOf(droppedTime)}`, "warn"))
      : link({ database: db, collection: col })) },
    { name: "Documents", class: "number", cell: (usage) => count(usage.documents) },
    { name: "Data", class: "number", cell: (usage) => bytes(usage.documentBytes) },
    { name: "Indexes", class: "number", cell: (usage) => bytes(usage.indexBytes) },
    { name: "History", class: "number", cell: (usage) => bytes(usage.historyBytes) },
    { name: "Retention", cell: (usage) => describe(usage.retention) },
    { name: "Actions", cell: (usage) => h("div", { class: "row activity-actions" },
      session.mayChangeSchema(usage.db) && !usage.droppedTime && control("Set retention", setRetention, usage),
      session.mayChangeSchema(usage.db) && Boolean(usage.droppedRev) && control("Undo drop", undoDrop, usage),
      session.may("admin") && control("Erase documents", erase, usage),
      session.may("admin") && control("Purge history", purge, usage)) },
  ], key);
  fill(main, h("div", { class: "stack activity-page" }, h("h1", { class: "visually-hidden" }, "Storage"), summary, cleanup, outcome, sizes.element));

  async function refresh() {
    try {
      const report = await api.get("/api/history");
      listed = report.collections;
      sizes.show(listed.sort((a, b) => total(b) - total(a)), "Largest first, before compression", "There are no collections.");
      update(summary, h("p", { class: "callout" }, describeWindow(report.window), report.purging && " This node is still removing purged data."));
    } catch (error) {
      update(summary, failure(error));
    }
  }

  (async () => {
    while (!left.signal.aborted) {
      if (!document.hidden) await refresh();
      await pause(REFRESH_MS);
    }
  })();
  return () => left.abort();
}

/** @param {RecoveryWindow} [recovery] */
function describeWindow(recovery) {
  if (!recovery) return "The recovery window has not begun yet.";
  return `The oldest restorable time is ${dateOf(recovery.oldestRestorableTime)}. The recovery window of ${duration(recovery.lengthMs)} ` +
    `holds ${bytes(recovery.bytes)} of at most ${bytes(recovery.maxBytes)}.`;
}

/** @param {Retention} retention */
function describe({ maxVersions, maxAgeMs }) {
  const limits = [maxVersions !== undefined && counted(maxVersions, "version"), maxAgeMs !== undefined && duration(maxAgeMs)];
  return limits.filter(Boolean).join(", ") || "default";
}

/** @type {Action} */
async function setRetention({ db, col, retention }) {
  /** @type {(id: string, value?: number) => HTMLInputElement} */
  const input = (id, value) => h("input", { id, type: "text", inputmode: "decimal", placeholder: "default", value: String(value ?? "") });
  const [versions, age] = [input("max-versions", retention.maxVersions), input("max-age", retention.maxAgeMs && retention.maxAgeMs / 1000)];
  const content = [h("label", { class: "field" }, h("span", null, "Previous versions per document"), versions),
    h("label", { class: "field" }, h("span", null, "Maximum age in seconds"), age)];
  const text = "An age, or fewer than 100 versions, overrides the recovery window. Versions beyond the limits are deleted for good.";
  if (!await confirm({ title: `Retention of ${db}/${col}`, text, content, confirm: "Save" })) return null;
  const [maxVersions, seconds] = [versions, age].map(({ value }) => {
    if (!/^\s*(\d{1,15}(\.\d+)?)?\s*$/.test(value)) throw new Error(`“${value}” is not a non-negative number. The retention is unchanged.`);
    return value.trim() ? Number(value) : undefined;
  });
  const body = { maxVersions, maxAgeMs: seconds && Math.round(seconds * 1000) };
  await api.put("/api/history/retention", body, { db, col });
  return h("p", { class: "callout good" }, `Retention of ${db}/${col}: ${describe(body)}.`);
}

/** @type {Action} */
async function erase({ db, col }) {
  const input = h("textarea", { id: "erased-ids", rows: "4", spellcheck: "false" });
  const content = [h("label", { class: "field" }, h("span", null, "Ids, one on each line"), input)];
  const text = "The documents are deleted with all their versions and changes, also from dropped collections of this name. No undo brings them back.";
  if (!await confirm({ title: `Erase documents of ${db}/${col}?`, text, content, confirm: "Erase", danger: true })) return null;
  const ids = input.value.split("\n").filter(Boolean);
  if (ids.length === 0) throw new Error("Enter at least one id. Nothing was erased.");
  /** @type {{rev: number, documents: number}} */
  const { rev, documents } = await api.post("/api/history/erase", { ids }, { db, col });
  return h("p", { class: "callout good" }, `Erased ${count(documents)} of ${counted(ids.length, "document")} at revision ${rev}. `,
    h("strong", null, "Check the cleanup"), " reports when the members' files are clean.");
}

async function checkCleanup() {
  /** @type {Cleanup} */
  const { rev, complete, members, remaining } = await api.get("/api/history/cleanup");
  if (rev === undefined) return h("p", { class: "callout" }, "No cleanup has been requested.");
  return h("div", { class: complete ? "callout good" : "callout" },
    h("p", null, `The cleanup of the members' files through revision ${rev} is ${complete ? "complete" : "pending"}.`),
    h("ul", null, members.map(({ node, waitingFor }) => h("li", null, `${node}: ${waitingFor ? `waiting for ${waitingFor}` : "done"}`))),
    remaining.length > 0 && [h("p", null, "Not cleaned:"), listCopies(remaining)]);
}

/** @param {Cleanup["remaining"]} copies */
function listCopies(copies) {
  return h("ul", null, copies.map(({ node, location, removal, untilTime }) => h("li", null,
    h("code", null, location), node && ` on ${node}`, `: ${removal}`, untilTime !== undefined && ` (by ${dateOf(untilTime)})`)));
}

/** @type {Action} */
async function purge({ db, col }) {
  const text = "Previous versions, deleted documents and dropped collections of this name are erased for good; current documents stay. " +
    "A change stream that has yet to read the erased changes ends; other streams continue.";
  const cleans = h("input", { type: "checkbox", id: "purge-cleans" });
  const content = [h("div", { class: "field" }, h("label", { class: "row" }, cleans, "Also remove the bytes from the files of every member"))];
  if (!await confirm({ title: `Purge the history of ${db}/${col}?`, text, content, confirm: "Purge", danger: true })) return null;
  /** @type {{copies: Copy[]}} */
  const { copies } = await api.post("/api/history/purge", undefined, { db, col, clean: cleans.checked || undefined });
  return h("div", { class: "callout good" }, h("p", null, `Purged the history of ${db}/${col}. Copies may remain in:`),
    listCopies(copies));
}

/** @type {Action} */
async function undoDrop({ db, col, droppedRev = 0 }) {
  await undoDialog({ db, col, at: String(droppedRev - 1) });
  return null;
}
