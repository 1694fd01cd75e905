// The Backups page: what there is on which node, making one, checking it, and restoring a database out of it.
//
//   backupsPage(main)

import { api, session } from "../api.js";
import { button, confirm, failure, openDialog, prompt } from "../dialog.js";
import { fill, h, keyed, say, setText } from "../dom.js";
import { ago, bytes, count } from "../format.js";
import { saveBlob } from "../show.js";

const REFRESH_MS = 3000;
// A backup may take as long as it needs.
const LONG_MS = 24 * 60 * 60 * 1000;

export function backupsPage(main) {
  const list = h("tbody");
  const [outcome, trouble] = [h("div", { "aria-live": "polite" }), h("div", { "aria-live": "polite" })];
  const plan = h("span", { id: "backup-plan" });
  const file = h("input", { type: "file", accept: ".zip", hidden: true, "aria-label": "A backup on this machine" });
  const head = (name, kind = "") => h("th", { scope: "col", class: kind }, name);
  const mayUse = session.may("admin");
  fill(main, h("section", { class: "panel stack", "aria-labelledby": "backups-title", id: "backups" },
    h("div", { class: "panel-head" }, h("h1", { id: "backups-title", tabindex: "-1" }, "Backups"),
      mayUse ? h("div", { class: "row" }, button("Restore from a file", () => file.click()), button("New backup", make, "primary")) : h("span", { class: "muted" }, "These are for administrators.")),
    h("p", { class: "muted" }, "Each holds a database, or all of them, as it was at one revision. Keep copies elsewhere: a backup on a lost disk is lost too."),
    h("div", { class: "row" }, plan, mayUse ? button("Schedule", schedule) : null),
    file, trouble, outcome,
    mayUse ? h("div", { class: "table-wrap" }, h("table", { class: "cards" },
      h("thead", null, h("tr", null, head("File"), head("Node"), head("Size", "number"), head(""))), list)) : null));

  let [shown, waiting, left] = [null, null, false];

  async function refresh() {
    clearTimeout(waiting);
    try {
      const all = mayUse ? await api.get("/api/backups", { detail: true }) : [];
      if (mayUse && !left) fill(plan, planned(await api.get("/api/backup/schedule")));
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

  function row({ file: name, node, bytes: size, records }) {
    const action = (label, act) => h("button", { type: "button", class: "small", "aria-label": `${label} ${name}`, onclick: () => act(name) }, label);
    const isWritten = records === undefined;
    return h("tr", { data: { backup: name } }, h("th", { scope: "row" }, h("bdi", { class: "mono" }, name)),
      h("td", { "data-label": "Node" }, node),
      h("td", { "data-label": "Size", class: "number" }, isWritten ? bytes(size) : [h("span", { class: "spinner" }), ` ${count(records)} records`]),
      h("td", { "data-label": "" }, isWritten ? h("div", { class: "row" }, action("Check", verify), action("Download", download), action("Restore", restore), action("Remove", remove)) : null));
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
      if (one && !other) setText(far, `${count(one.documents)} documents are in.`);
    }, REFRESH_MS);
    try {
      const done = await work(stopping.signal);
      const [said, ...wrong] = [done].flat();
      fill(box, wrong.length
        ? h("div", { class: "callout warn" }, h("p", null, said), h("ul", null, wrong.map((line) => h("li", null, line))))
        : h("p", { class: "callout good" }, said));
      say(said);
    } catch (error) {
      fill(box, stopping.signal.aborted ? h("p", { class: "callout" }, "Stopped: what was there is as it was.") : failure(error));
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
    const dialog = openDialog({ title: "New backup", content: h("label", { class: "field" }, h("span", null, "Of what"), choice) });
    fill(dialog.actions, button("Cancel", () => dialog.close(null), "ghost"), button("Write it", () => dialog.close({ db: choice.value }), "primary"));
    const wanted = await dialog.closed;
    if (!wanted) return;
    setTimeout(refresh, 300);
    doing("The backup is being written", async (signal) => {
      const made = await ask("POST", "/api/backup", { query: { db: wanted.db || null }, signal });
      return `${made.file} is written: ${count(made.documents)} documents as they were at revision ${made.rev}.`;
    });
  }

  const planned = ({ every, keep, to, last }) => (every
    ? `A backup of all is made every ${every}${to === "dir" ? "" : `, copied to ${to}`}, and the newest ${count(keep)} are kept. ${last ? `The last one was made ${ago(last.time)} on ${last.node}.` : "The first is due now."}`
    : "No backups are made by themselves.");

  async function schedule() {
    const known = await api.get("/api/backup/schedule").catch((error) => {
      outcome.prepend(failure(error));
    });
    if (!known) return;
    const { every, keep, to } = known;
    const choice = h("select", { id: "backup-every" }, [["", "Never"], ["1h", "Every hour"], ["6h", "Every 6 hours"], ["1day", "Every day"], ["7days", "Every week"]].map(([value, text]) => h("option", { value }, text)));
    if (every && ![...choice.options].some(({ value }) => value === every)) choice.append(h("option", { value: every }, `Every ${every}`));
    choice.value = every ?? "";
    const kept = h("input", { id: "backup-keep", type: "number", min: 1, max: 1000, value: keep || 28 });
    const bucket = h("input", { id: "backup-to", type: "text", class: "mono", placeholder: "s3://bucket/folder", value: to === "dir" ? "" : to });
    const dialog = openDialog({
      title: "Backups by themselves",
      content: h("div", { class: "stack" },
        h("p", { class: "muted" }, "One node that does not lead writes them into its BackupDir. Where one fails, the doctor says so."),
        h("label", { class: "field" }, h("span", null, "Of all databases"), choice),
        h("label", { class: "field" }, h("span", null, "How many are kept"), kept),
        h("label", { class: "field" }, h("span", null, "Copied to a bucket, if one is named"), bucket)),
    });
    fill(dialog.actions, button("Cancel", () => dialog.close(null), "ghost"), button("Keep to it", () => dialog.close({ every: choice.value || null, keep: Number(kept.value), to: bucket.value.trim() || "dir" }), "primary"));
    const wanted = await dialog.closed;
    if (wanted) doing("The schedule is being changed", async () => planned(await ask("PUT", "/api/backup/schedule", { body: wanted })));
  }

  const verify = (name) => doing(`${name} is being read`, async (signal) => {
    const { documents } = await ask("POST", "/api/backup/verify", { query: { file: name }, signal });
    return `${name} is whole: ${count(documents)} documents.`;
  });

  const download = (name) => doing(`${name} is being fetched`, async (signal) => {
    await api.request("GET", "/api/backup/download", { query: { file: name }, timeout: LONG_MS, signal, read: async (answer) => saveBlob(name, await answer.blob()) });
    return `${name} is with your downloads.`;
  });

  // Asks for the database in the backup and the one that it is to be, and says what that means.
  const target = async (name) => {
    const named = await prompt({
      title: "Restore a database", label: "Database in the backup", also: "Another name for it here", confirm: "Restore it", value: /^(.+)_\d{14}/.exec(name)?.[1].replace(/^(all|_scheduled_.*)$/, "") ?? "",
      text: `What is in it now is replaced by what ${name} holds, in one step at the end; until then it serves. Under a name that is new, nothing is replaced. Earlier versions of documents are left out.`,
      check: (text) => (text.trim() ? null : "Name the database."),
    });
    const [from, other] = (named ?? []).map((text) => text.trim());
    return from && { db: other || from, from };
  };

  const restored = (db, { documents, failed, errors = [] }) => [
    `${db} is restored: ${count(documents)} documents.${failed ? ` ${count(failed)} of its files did not come over:` : ""}`,
    ...errors, ...failed > errors.length ? [`and ${count(failed - errors.length)} more`] : []];

  async function restore(name) {
    const wanted = await target(name);
    if (wanted) doing(`${wanted.db} is being restored`, async (signal) => restored(wanted.db, await ask("POST", "/api/restore", { body: { file: name, ...wanted }, signal })));
  }

  async function remove(name) {
    if (!await confirm({ title: `Remove ${name}?`, text: "Copies elsewhere stay.", confirm: "Remove it", danger: true })) return;
    doing(`${name} is being removed`, async () => {
      await api.delete("/api/backup", { file: name });
      return `${name} is gone.`;
    });
  }

  file.addEventListener("change", async () => {
    const [chosen] = file.files;
    file.value = "";
    const wanted = chosen && await target(chosen.name);
    if (wanted) doing(`${chosen.name} is being sent and restored`, async (signal) => restored(wanted.db, await ask("POST", "/api/restore/upload", { query: wanted, body: chosen, signal })));
  });

  refresh();
  return () => {
    left = true;
    clearTimeout(waiting);
  };
}
