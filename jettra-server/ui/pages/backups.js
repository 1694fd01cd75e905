// The Backups page: what there is on which node, making one, checking it, and restoring a database out of it.
//
//   backupsPage(main)

import { api, session } from "../api.js";
import { button, confirm, failure, openDialog, prompt } from "../dialog.js";
import { fill, h, keyed, say, setText } from "../dom.js";
import { ago, bytes, count, counted, withZone } from "../format.js";
import { saveBlob } from "../show.js";
import { undoDialog } from "./undo.js";

const REFRESH_MS = 3000;
// A backup may take as long as it needs.
const LONG_MS = 24 * 60 * 60 * 1000;

const isAboutBucket = (warning) => warning.startsWith("bucket: ");
const bucketWarnings = (status) => (status.warnings ?? []).filter(isAboutBucket);

export function backupsPage(main) {
  const list = h("tbody");
  const [outcome, trouble] = [h("div", { "aria-live": "polite" }), h("div", { "aria-live": "polite" })];
  const plan = h("span", { id: "backup-plan" });
  const warnings = h("p");
  const reduced = h("div", { class: "callout warn", id: "backup-warnings", hidden: true },
    warnings, button("This is intended", acknowledge, "small"));
  const unused = h("p", { class: "callout warn", id: "bucket-warnings", hidden: true });
  const file = h("input", { type: "file", accept: ".zip", hidden: true, "aria-label": "Local backup file" });
  const head = (name, kind = "") => h("th", { scope: "col", class: kind }, name);
  const key = h("input", { type: "password", id: "backup-key", autocomplete: "off", placeholder: "AGE-SECRET-KEY-…" });
  // A pasted key file also has comments.
  const keys = () => key.value.match(/AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Z]{58}/g) ?? (key.value.trim() ? [encodeURIComponent(key.value.trim())] : []);
  const keyHeader = () => (keys().length ? { "X-Jettra-Identities": keys().join(",") } : {});
  const identities = () => keys().join("\n") || undefined;
  const fromArchive = h("button", { type: "button", hidden: true, onclick: restoreArchive }, "Restore from the archive");
  const mayUse = session.can("listBackups");
  const isAdmin = session.may("admin");
  const mayBackUp = session.can("backup");
  const mayRestore = session.can("restore");
  fill(main, h("section", { class: "panel stack", "aria-labelledby": "backups-title", id: "backups" },
    h("div", { class: "panel-head" }, h("h1", { id: "backups-title", tabindex: "-1" }, "Backups"),
      mayUse ? h("div", { class: "row" }, isAdmin && button("Undo", () => undoDialog()), mayRestore && button("Restore from a file", () => file.click()), mayBackUp && button("New backup", make, "primary"))
        : h("span", { class: "muted" }, "This page requires the admin, backup or restore role.")),
    h("p", { class: "muted" }, "A backup is a snapshot of one or all databases at a single revision. Store copies on another machine to survive a disk failure."),
    h("div", { class: "row" }, plan, isAdmin ? button("Schedule", schedule) : null, fromArchive),
    mayUse ? h("details", null, h("summary", null, "Private key for encrypted backups"),
      h("label", { class: "field" }, h("span", null, "Verify and Restore send this key to the node. It is not stored."), key)) : null,
    file, trouble, outcome, reduced, unused,
    mayUse ? h("div", { class: "table-wrap" }, h("table", { class: "cards" },
      h("thead", null, h("tr", null, head("File"), head("Node"), head("Size", "number"), head(""))), list)) : null));

  let [shown, waiting, left] = [null, null, false];

  async function refresh() {
    clearTimeout(waiting);
    try {
      const local = mayUse ? await api.get("/api/backups", { detail: true }) : [];
      const status = mayUse ? await api.get("/api/backup/schedule") : {};
      const remote = (status.copies ?? []).filter((name) => local.every((one) => one.file !== name));
      const all = [...remote.map((name) => ({ file: name, node: status.to, isRemote: true })), ...local];
      if (mayUse && !left) fill(plan, planned(status));
      fromArchive.hidden = !status.continuous || !mayRestore;
      const changes = (status.warnings ?? []).filter((warning) => !isAboutBucket(warning));
      reduced.hidden = changes.length === 0;
      setText(warnings, changes.length ? `The schedule has changed: ${changes.join("; ")}.` : "");
      unused.hidden = bucketWarnings(status).length === 0;
      setText(unused, bucketWarnings(status).join("; "));
      if (!left) fill(trouble);
      const told = JSON.stringify(all);
      if (told !== shown && !left) {
        shown = told;
        if (all.length === 0 || list.querySelector(".empty")) fill(list, all.length ? null : h("tr", null, h("td", { colspan: 4, class: "empty" }, "There are no backups yet.")));
        keyed(list, all.toReversed(), (one) => JSON.stringify(one), row);
      }
    } catch (error) {
      if (!left) fill(trouble, failure(error));
    }
    if (!left) waiting = setTimeout(refresh, REFRESH_MS);
  }

  function row({ file: name, node, bytes: size, records, isRemote }) {
    const action = (label, act) => h("button", { type: "button", class: "small", "aria-label": `${label} ${name}`, onclick: () => act(name) }, label);
    const isWritten = records === undefined;
    return h("tr", { data: { backup: name } }, h("th", { scope: "row" }, h("bdi", { class: "mono" }, name)),
      h("td", { "data-label": "Node" }, node),
      h("td", { "data-label": "Size", class: "number" }, isWritten ? bytes(size) : [h("span", { class: "spinner" }), ` ${counted(records, "record")}`]),
      h("td", { "data-label": "" }, isWritten ? h("div", { class: "row" }, action("Verify", verify), mayBackUp && action("Download", download),
        mayRestore && action("Restore", restore), isRemote || !isAdmin ? null : action("Delete", remove)) : null));
  }

  // Says what is being done, then what came of it: a sentence, and behind it what went wrong. What takes a signal can be stopped.
  async function doing(text, work) {
    const [stopping, far] = [new AbortController(), h("span")];
    const stop = work.length ? button("Stop", () => stopping.abort("stopped"), "small") : null;
    // What is still being done stays in sight.
    outcome.querySelectorAll(":scope > :not([aria-busy])").forEach((old) => old.remove());
    const box = h("div", { "aria-busy": "true" });
    outcome.prepend(box);
    fill(box, h("p", { class: "callout row" }, h("span", { class: "spinner" }), ` ${text} … `, far, stop));
    const looking = setInterval(async () => {
      const [one, other] = await api.get("/api/restore").catch(() => []);
      if (one && !other) setText(far, `${counted(one.documents, "document")} restored.`);
    }, REFRESH_MS);
    try {
      const done = await work(stopping.signal);
      const [said, ...wrong] = [done].flat();
      fill(box, wrong.length
        ? h("div", { class: "callout warn" }, h("p", null, said), h("ul", null, wrong.map((line) => h("li", null, line))))
        : h("p", { class: "callout good" }, said));
      say(said);
    } catch (error) {
      fill(box, stopping.signal.aborted ? h("p", { class: "callout" }, "Stopped. Existing data is unchanged.") : failure(error));
    } finally {
      clearInterval(looking);
      box.removeAttribute("aria-busy");
    }
    refresh();
  }

  const ask = async (method, path, options) => (await api.request(method, path, { timeout: LONG_MS, ...options })).data;

  async function make() {
    const names = (await api.get("/api/dbs").catch(() => [])).map(({ name }) => name).filter((name) => name !== "_system");
    const choice = h("select", { id: "backup-db" }, h("option", { value: "" }, "All databases, with settings and versions"), names.map((name) => h("option", { value: name }, name)));
    const dialog = openDialog({ title: "New backup", content: h("label", { class: "field" }, h("span", null, "Database"), choice) });
    fill(dialog.actions, button("Cancel", () => dialog.close(null), "ghost"), button("Create backup", () => dialog.close({ db: choice.value }), "primary"));
    const wanted = await dialog.closed;
    if (!wanted) return;
    setTimeout(refresh, 300);
    doing("Creating the backup", async (signal) => {
      const made = await ask("POST", "/api/backup", { query: { db: wanted.db || null }, signal });
      return `Created ${made.file}: ${counted(made.documents, "document")} at revision ${made.rev}.`;
    });
  }

  const archived = (time) => (time ? ` Changes were last archived ${ago(time)}.` : " Continuous backup is starting.");
  const planned = ({ every, keep, to, last, continuous, archivedTime }) => (every
    ? `All databases are backed up every ${every}${to === "dir" ? "" : ` and copied to ${to}`}, retaining ${counted(keep, "backup")}. ${last ? `The latest was created ${ago(last.time)} on ${last.node}.` : "The first backup is due now."}${continuous ? archived(archivedTime) : ""}`
    : "No backups are scheduled.");

  function acknowledge() {
    const body = { acknowledge: true };
    doing("Saving the schedule", async () => planned(await ask("PATCH", "/api/backup/schedule", { body })));
  }

  async function schedule() {
    const known = await api.get("/api/backup/schedule").catch((error) => {
      outcome.prepend(failure(error));
    });
    if (!known) return;
    const { every, keep, to } = known;
    const choice = h("select", { id: "backup-every" }, [["", "Never"], ["1h", "Every hour"], ["6h", "Every 6 hours"], ["1d", "Every day"], ["7d", "Every week"]].map(([value, text]) => h("option", { value }, text)));
    if (every && ![...choice.options].some(({ value }) => value === every)) choice.append(h("option", { value: every }, `Every ${every}`));
    choice.value = every ?? "";
    const kept = h("input", { id: "backup-keep", type: "number", min: 1, max: 1000, value: keep || 28 });
    const bucket = h("input", { id: "backup-to", type: "text", class: "mono", placeholder: "s3://bucket/folder", value: to === "dir" ? "" : to });
    const [continuous, removeUploaded] = [known.continuous, known.removeUploaded].map((checked) => h("input", { type: "checkbox", checked }));
    const dialog = openDialog({
      title: "Backup schedule",
      content: h("div", { class: "stack" },
        h("p", { class: "muted" }, "One node, preferably a follower, writes scheduled backups to its BackupDir. The cluster doctor reports failed backups."),
        h("label", { class: "field" }, h("span", null, "Back up all databases"), choice),
        h("label", { class: "field" }, h("span", null, "Number of backups to retain"), kept),
        h("label", { class: "field" }, h("span", null, "Copy to an S3 bucket (optional)"), bucket),
        h("label", { class: "row" }, continuous, "Archive all changes between backups"),
        h("label", { class: "row" }, removeUploaded, "Delete backups from the node once they are in the bucket")),
    });
    fill(dialog.actions, button("Cancel", () => dialog.close(null), "ghost"), button("Save", () => dialog.close({ every: choice.value || null, keep: Number(kept.value), to: bucket.value.trim() || "dir",
      continuous: continuous.checked && choice.value !== "", removeUploaded: removeUploaded.checked }), "primary"));
    const wanted = await dialog.closed;
    if (!wanted) return;
    doing("Saving the schedule", async () => {
      const saved = await ask("PUT", "/api/backup/schedule", { body: wanted });
      return [planned(saved), ...bucketWarnings(saved)];
    });
  }

  const verify = (name) => doing(`Verifying ${name}`, async (signal) => {
    const { documents, warning } = await ask("POST", "/api/backup/verify", { query: { file: name }, headers: keyHeader(), signal });
    if (warning) return [`${name} was verified only in part:`, warning];
    return `${name} is intact: ${counted(documents, "document")}.`;
  });

  const download = (name) => doing(`Downloading ${name}`, async (signal) => {
    await api.request("GET", "/api/backup/download", { query: { file: name }, timeout: LONG_MS, signal, read: async (answer) => saveBlob(name, await answer.blob()) });
    return `Downloaded ${name}.`;
  });

  // Asks for the database in the backup and the one that it is to be, and says what that means.
  const target = async (name, content) => {
    const named = await prompt({
      title: "Restore a database", label: "Database in the backup", also: "Restore under another name (optional)", confirm: "Restore", value: /^(.+)_\d{14}/.exec(name)?.[1].replace(/^(all|_scheduled_.*)$/, "") ?? "",
      text: `The database stays available during the restore and is then replaced atomically by its copy in ${name}. Restoring under a new name replaces nothing. Previous versions of documents are not restored.`,
      content,
      check: (text) => (text.trim() ? null : "Enter a database name."),
    });
    const [from, other] = (named ?? []).map((text) => text.trim());
    return from && { db: other || from, from };
  };

  const restored = (db, { documents, failed, errors = [], warning }) => [
    `Restored ${db}: ${counted(documents, "document")}.${failed ? ` ${counted(failed, "file")} could not be restored:` : ""}`,
    ...errors, ...failed > errors.length ? [`and ${count(failed - errors.length)} more`] : [],
    ...warning ? [`Warning: ${warning}.`] : []];

  async function restore(name) {
    const wanted = await target(name);
    if (wanted) doing(`Restoring ${wanted.db}`, async (signal) => restored(wanted.db, await ask("POST", "/api/restore", { body: { file: name, ...wanted, identities: identities() }, signal })));
  }

  async function restoreArchive() {
    const time = h("input", { type: "text", id: "archive-time", placeholder: "YYYY-MM-DD hh:mm:ss" });
    const wanted = await target("the archive", h("label", { class: "field" }, h("span", null, "Local time (by default, the latest change)"), time));
    if (!wanted) return;
    const body = { archive: true, ...wanted, at: withZone(time.value.trim()) || undefined, identities: identities() };
    doing(`Restoring ${wanted.db}`, async (signal) => restored(wanted.db, await ask("POST", "/api/restore", { body, signal })));
  }

  async function remove(name) {
    if (!await confirm({ title: `Delete ${name}?`, text: "Copies stored elsewhere are not affected.", confirm: "Delete", danger: true })) return;
    doing(`Deleting ${name}`, async () => {
      await api.delete("/api/backup", { file: name });
      return `Deleted ${name}.`;
    });
  }

  file.addEventListener("change", async () => {
    const [chosen] = file.files;
    file.value = "";
    const wanted = chosen && await target(chosen.name);
    if (wanted) doing(`Uploading and restoring ${chosen.name}`, async (signal) => restored(wanted.db, await ask("POST", "/api/restore/upload", { query: wanted, body: chosen, headers: keyHeader(), signal })));
  });

  refresh();
  return () => {
    left = true;
    clearTimeout(waiting);
  };
}
