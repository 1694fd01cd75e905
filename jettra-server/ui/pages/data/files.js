// Documents of a collection in from a file of this machine, and out to one.
//
//   fileActions(place, context, filter, changed)      the buttons; filter() is what is shown now, or null; changed() reads it anew

import { api } from "../../api.js";
import { button, failure, openDialog } from "../../dialog.js";
import { fill, h, say } from "../../dom.js";
import { count as figure } from "../../format.js";
import { elementsOf, membersOf, pretty } from "../../json.js";
import { saveBlob } from "../../show.js";

// A file may take as long as it needs; it can be stopped.
const LONG_MS = 24 * 60 * 60 * 1000;
const FORMATS = [["ndjson", "Lines of JSON (.ndjson)"], ["json", "One JSON array (.json)"], ["csv", "A table (.csv)"]];
const PACKED = { gz: "gzip", zst: "zstd" };

const choice = (id, all) => h("select", { id }, all.map(([value, text]) => h("option", { value }, text)));
const field = (name, input) => h("label", { class: "field" }, h("span", null, name), input);

export const fileActions = (place, context, filter, changed) => [
  context.isReadOnly ? null : button("Import", () => importFile(place, context, changed)),
  button("Export", () => exportFile(place, context, filter()))];

// How a file is written, by the endings of its name.
function kindOf(name) {
  const endings = name.toLowerCase().split(".").slice(1);
  const packed = PACKED[endings.at(-1)];
  const ending = packed ? endings.at(-2) : endings.at(-1);
  return { packed, format: { csv: "csv", ndjson: "ndjson", jsonl: "ndjson" }[ending] ?? "json" };
}

async function importFile(place, context, changed) {
  const file = h("input", { type: "file", id: "import-file", accept: ".json,.ndjson,.jsonl,.csv,.gz,.zst" });
  const mode = choice("import-mode", [["upsert", "It is replaced"], ["merge", "It gets the fields that the file has"], ["insert", "That is an error"]]);
  const skips = h("input", { type: "checkbox", id: "import-skips" });
  const outcome = h("div", { "aria-live": "polite" });
  const dialog = openDialog({ title: `Import into ${place.col}`, content: h("div", { class: "stack" },
    h("p", { class: "muted" }, "JSON, lines of JSON, or a table whose first line names the fields, also packed (.gz, .zst). Choose a file, or drop it here."),
    field("The file", file), field("Where a document is there already", mode),
    h("label", { class: "row" }, skips, "Leave out what is wrong, and go on"), outcome) });
  dialog.element.addEventListener("dragover", (event) => event.preventDefault());
  dialog.element.addEventListener("drop", (event) => {
    event.preventDefault();
    if (event.dataTransfer.files.length !== 1 || go.disabled) return;
    file.files = event.dataTransfer.files;
    send(true);
  });
  const stopping = new AbortController();
  const send = async (isTrial) => {
    const [chosen] = file.files;
    if (!chosen) {
      file.focus();
      return;
    }
    const { packed, format } = kindOf(chosen.name);
    go.disabled = trying.disabled = true;
    fill(outcome, h("p", { class: "callout" }, h("span", { class: "spinner" }), ` ${chosen.name} is being read …`));
    try {
      const query = { ...place, format, mode: mode.value, on_error: skips.checked ? "skip" : "stop" };
      const headers = packed ? { "Content-Encoding": packed } : {};
      if (isTrial) query.dry_run = true;
      const { data, text } = await api.request("POST", "/api/import", { query, body: chosen, headers, timeout: LONG_MS, signal: stopping.signal });
      if (isTrial) {
        fill(outcome, tried(data, text, mode.value), data.failed ? wrong(data, "would be") : null);
        go.disabled = trying.disabled = false;
        return;
      }
      const said = `${figure(data.count)} ${data.count === 1 ? "document is" : "documents are"} in.`;
      fill(outcome, h("p", { class: "callout good" }, said), data.failed ? wrong(data, data.failed === 1 ? "was" : "were") : null);
      say(said);
      fill(dialog.actions, button("Close", () => dialog.close(), "primary"));
      context.refresh();
      changed();
    } catch (error) {
      go.disabled = trying.disabled = false;
      if (!stopping.signal.aborted) fill(outcome, failure(error));
    }
  };
  const [trying, go] = [button("What would happen?", () => send(true)), button("Import it", () => send(false), "primary")];
  fill(dialog.actions, button("Cancel", () => dialog.close(), "ghost"), trying, go);
  await dialog.closed;
  // What was written until then stays.
  stopping.abort();
}

const wrong = ({ failed, errors }, is) => h("div", { class: "callout bad" }, h("p", null, `${figure(failed)} ${is} left out:`),
  h("ul", null, errors.map(({ line, message, text }) => h("li", null, `line ${figure(line)}: ${message}`, text ? [h("br"), h("code", null, text)] : null))));

const THERE = { upsert: "there already, and would be replaced", merge: "there already, and would get its fields" };
const tried = ({ count, existing }, text, mode) => h("div", { class: "callout", id: "import-tried" },
  h("p", null, `Nothing is written yet. ${figure(count)} ${count === 1 ? "document" : "documents"} would be${existing ? `; ${figure(existing)} of them ${existing === 1 ? "is" : "are"} ${THERE[mode]}` : ""}.`),
  elementsOf(membersOf(text).sample).map((one) => h("pre", { class: "query-asked" }, pretty(one, 2000).text)));

async function exportFile(place, context, filter) {
  const format = choice("export-format", FORMATS);
  const some = filter ? h("input", { type: "checkbox", id: "export-some", checked: true }) : null;
  const dialog = openDialog({ title: `Export ${place.col}`, content: h("div", { class: "stack" }, field("Written as", format),
    some ? h("label", { class: "row" }, some, "Only those that the filter finds") : null) });
  fill(dialog.actions, button("Cancel", () => dialog.close(null), "ghost"), button("Export it", () => dialog.close(true), "primary"));
  if (!await dialog.closed) return;
  const query = { ...place, format: format.value, filter: some?.checked ? filter : null };
  const name = `${place.col.replace(/[^\w.-]+/g, "_")}.${format.value}`;
  try {
    await api.request("GET", "/api/export", { query, timeout: LONG_MS, read: async (answer) => saveBlob(name, await answer.blob()) });
    context.bar.tell(`${name} is with your downloads.`);
  } catch (error) {
    context.bar.fail(error);
  }
}
