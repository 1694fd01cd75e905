// The Undo dialog: restores a collection or database from the recovery window, under a new name.

import { api } from "../api.js";
import { button, failure, openDialog } from "../dialog.js";
import { fill, h, setText } from "../dom.js";
import { counted } from "../format.js";
import { link } from "../panel.js";

const PROGRESS_MS = 500;
const TIMEOUT_MS = 24 * 60 * 60 * 1000;

/** @type {(name: string, value?: string) => HTMLInputElement} */
const input = (name, value = "") => h("input", { id: `undo-${name}`, type: "text", value, autocomplete: "off", spellcheck: "false" });
/** @type {(label: string, control: HTMLElement) => HTMLElement} */
const field = (label, control) => h("label", { class: "field" }, h("span", null, label), control);

/**
 * Opens the dialog. Closing it cancels a running undo.
 * @param {{db?: string, col?: string, at?: string}} source
 * @returns {Promise<void>} Settles when the dialog is closed.
 */
export async function undoDialog(source = {}) {
  const [db, col, at, name] = [input("db", source.db), input("col", source.col), input("at", source.at), input("as", source.db && `${source.col ?? source.db}_restored`)];
  const skip = input("skip");
  const ttl = h("input", { type: "checkbox", checked: true });
  const [oldest, outcome] = [h("span"), h("div", { id: "undo-outcome", "aria-live": "polite" })];
  const dialog = openDialog({
    title: "Undo",
    content: h("div", { class: "stack" },
      h("p", { class: "muted" }, "Restores an earlier state under a new name, even after a drop. Existing data is unchanged. ", oldest),
      field("Database", db), field("Collection (empty for the whole database)", col),
      field("As of: an age such as 10m, a time such as 2026-12-17T21:44:00Z, or a revision", at), field("New name", name),
      field("Collections to restore empty, separated by commas (optional)", skip),
      h("label", { class: "row" }, ttl, "Restore TTL indexes, which delete overdue documents"), outcome),
  });
  const closed = new AbortController();
  addEventListener("hashchange", () => dialog.close(), { signal: closed.signal });
  const close = button("Close", () => dialog.close(), "ghost");
  const start = button("Restore", async () => {
    start.disabled = true;
    setText(close, "Stop");
    const skipped = skip.value.split(",").map((one) => one.trim()).filter(Boolean);
    const body = { db: db.value.trim(), col: col.value || undefined, at: at.value.trim(), as: name.value.trim(), ttl: ttl.checked, skip: skipped };
    fill(outcome, await run(body, outcome, closed.signal).catch(failure));
    start.disabled = false;
    setText(close, "Close");
  }, "primary");
  fill(dialog.actions, close, start);
  const status = await api.get("/api/cluster").catch(() => null);
  if (status?.recoveryWindow) setText(oldest, `The oldest restorable time is ${new Date(status.recoveryWindow.oldestRestorableTime).toISOString()}.`);
  await dialog.closed;
  closed.abort();
}

/**
 * Runs an undo, shows its progress in `outcome`, and returns its result.
 * @param {{db: string, col?: string, as: string}} body
 * @param {HTMLElement} outcome
 * @param {AbortSignal} signal
 * @returns {Promise<HTMLElement>}
 */
async function run(body, outcome, signal) {
  const progress = h("span");
  fill(outcome, h("p", { class: "callout row" }, h("span", { class: "spinner" }), " Restoring … ", progress));
  const timer = setInterval(async () => {
    const running = await api.get("/api/restore").catch(() => []);
    if (running.length > 0) setText(progress, counted(running[0].documents, "document"));
  }, PROGRESS_MS);
  try {
    /** @type {{data: {documents: number, errors?: string[], warning?: string}}} */
    const { data: { documents, errors = [], warning } } = await api.request("POST", "/api/undo", { body, signal, timeout: TIMEOUT_MS });
    return h("div", { class: `callout ${errors.length || warning ? "warn" : "good"}` },
      h("p", null, `Restored ${counted(documents, "document")} as `, link(body.col ? { database: body.db, collection: body.as } : { database: body.as, collection: "" }), "."),
      warning ? h("p", null, `Warning: ${warning}.`) : null,
      errors.map((error) => h("p", null, `Skipped ${error}`)));
  } finally {
    clearInterval(timer);
  }
}
