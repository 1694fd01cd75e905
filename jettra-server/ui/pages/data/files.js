// Documents of a collection in from a file of this machine, and out to one.
//
//   fileActions(place, context, filter, changed)      the buttons; filter() is what is shown now, or null; changed() reads it anew

import { api } from "../../api.js";
import { button, openDialog } from "../../dialog.js";
import { fill, h } from "../../dom.js";
import { readableWarning } from "../../format.js";
import { saveBlob } from "../../show.js";
import { importFile } from "./import.js";

// A file may take as long as it needs; it can be stopped.
const LONG_MS = 24 * 60 * 60 * 1000;
const FORMATS = [["ndjson", "Newline-delimited JSON (.ndjson)"], ["json", "JSON array (.json)"], ["csv", "CSV (.csv)"]];

const choice = (id, all) => h("select", { id }, all.map(([value, text]) => h("option", { value }, text)));
const field = (name, input) => h("label", { class: "field" }, h("span", null, name), input);

export const fileActions = (place, context, filter, changed) => [
  context.isReadOnly ? null : button("Import", () => importFile(place, context, changed)),
  button("Export", () => exportFile(place, context, filter()))];

async function exportFile(place, context, filter) {
  const format = choice("export-format", FORMATS);
  const some = filter ? h("input", { type: "checkbox", id: "export-some", checked: true }) : null;
  const [typed, raw] = ["export-typed", "export-raw"].map((id) => h("input", { type: "checkbox", id }));
  const csvOptions = h("div", { hidden: true },
    h("label", { class: "row" }, typed, "Put the types in the header, so that an import restores the same documents"),
    h("label", { class: "row" }, raw, "Do not escape text that a spreadsheet would run as a formula"));
  format.addEventListener("change", () => { csvOptions.hidden = format.value !== "csv"; });
  const dialog = openDialog({ title: `Export ${place.col}`, content: h("div", { class: "stack" }, field("Format", format), csvOptions,
    some ? h("label", { class: "row" }, some, "Only documents that match the filter") : null) });
  fill(dialog.actions, button("Cancel", () => dialog.close(null), "ghost"), button("Export", () => dialog.close(true), "primary"));
  if (!await dialog.closed) return;
  const query = { ...place, format: format.value, filter: some?.checked ? filter : null };
  if (format.value === "csv") Object.assign(query, { typed: typed.checked, raw: raw.checked });
  const name = `${place.col.replace(/[^\w.-]+/g, "_")}.${format.value}`;
  try {
    let warning = null;
    const read = async (response) => {
      warning = response.headers.get("x-jettra-warning");
      saveBlob(name, await response.blob());
    };
    await api.request("GET", "/api/export", { query, timeout: LONG_MS, read });
    context.bar.tell(`Downloaded ${name}.${warning ? ` Note: ${readableWarning(warning)}.` : ""}`);
  } catch (error) {
    context.bar.fail(error);
  }
}
