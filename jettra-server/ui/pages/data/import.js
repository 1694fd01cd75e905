// The import dialog. Choosing a file or changing a setting runs a dry run and shows its result as a preview.

import { api } from "../../api.js";
import { button, failure, openDialog } from "../../dialog.js";
import { fill, h, say } from "../../dom.js";
import { preview, problems, summary } from "./import-preview.js";

/** @typedef {import("./import-preview.js").Report} Report */

const TIMEOUT_MS = 24 * 60 * 60 * 1000;
/** @type {Record<string, string | undefined>} */
const COMPRESSIONS = { gz: "gzip", zst: "zstd" };
/** Workbooks are sent as CSV, so that the node explains how to convert them. */
const TABLES = ["csv", "tsv", "tab", "txt", "xlsx", "xls", "ods"];
const ENCODINGS = ["utf-8", "utf-16le", "utf-16be", "windows-1252", "windows-1250", "windows-1251", "iso-8859-15", "macintosh",
  "shift_jis", "gb18030", "big5", "euc-kr"];
const DETECT = ["", "Detect"];

/** @type {(id: string, options: string[][]) => HTMLSelectElement} */
const choice = (id, options) => h("select", { id }, options.map(([value, text]) => h("option", { value }, text)));
/** @type {(name: string, input: HTMLElement) => HTMLElement} */
const field = (name, input) => h("label", { class: "field" }, h("span", null, name), input);

/**
 * The format and compression that the extensions of a file name indicate.
 * @param {string} name
 * @returns {{ compression: string | undefined, format: string }}
 */
function kindOf(name) {
  const extensions = name.toLowerCase().split(".").slice(1);
  const compression = COMPRESSIONS[extensions.at(-1) ?? ""];
  const extension = extensions.at(compression ? -2 : -1) ?? "";
  if (TABLES.includes(extension)) return { compression, format: "csv" };
  if (extension === "geojson") return { compression, format: "geojson" };
  return { compression, format: ["ndjson", "jsonl"].includes(extension) ? "ndjson" : "json" };
}

/** The controls that override detection. */
class Settings {
  format = choice("import-format", [["json", "JSON"], ["ndjson", "NDJSON"], ["csv", "CSV"], ["geojson", "GeoJSON"]]);
  encoding = choice("import-encoding", [DETECT, ...ENCODINGS.map((name) => [name, name])]);
  /** @type {Record<string, HTMLSelectElement | HTMLInputElement>} */
  csv = {
    delimiter: choice("import-delimiter", [DETECT, ["comma", "Comma"], ["semicolon", "Semicolon"], ["tab", "Tab"], ["pipe", "Pipe"]]),
    decimal: choice("import-decimal", [DETECT, ["point", "Point (1.5)"], ["comma", "Comma (1,5)"]]),
    header: h("input", { type: "text", id: "import-header", placeholder: "Detect, a line or none" }),
    key: h("input", { type: "text", id: "import-key", placeholder: "Detect, a name or none" }),
    arrays: choice("import-arrays", [DETECT, ["true", "Array elements"], ["false", "Field names"]]),
    null: h("input", { type: "text", id: "import-null", placeholder: "Such as NA, or a list" }),
  };
  /** @type {Record<string, HTMLSelectElement | HTMLInputElement>} */
  json = {
    records: h("input", { type: "text", id: "import-records", placeholder: "The path of an array, if an object wraps them" }),
    key: choice("import-ids", [["", "The field _id or id"], ["none", "None: generate missing _id values"]]),
  };
  /** @type {HTMLElement} */
  documents = h("div", { class: "data-import-settings", hidden: true }, field("Records", this.json.records),
    field("Key", this.json.key));
  /** @type {Map<string, string>} */
  types = new Map();
  /** @type {HTMLElement} */
  general = h("div", { class: "data-import-settings", hidden: true }, field("Format", this.format), field("Encoding", this.encoding));
  /** @type {HTMLElement} */
  table = h("div", { class: "data-import-settings", hidden: true }, field("Delimiter", this.csv.delimiter),
    field("Decimal separator", this.csv.decimal), field("Header", this.csv.header), field("Key column", this.csv.key),
    field("Numbered columns", this.csv.arrays), field("Missing values", this.csv.null));

  /**
   * Discards the settings of the previous file.
   * @param {string} format
   * @returns {void}
   */
  reset(format) {
    for (const input of [this.encoding, ...Object.values(this.csv), ...Object.values(this.json)]) input.value = "";
    this.types.clear();
    this.format.value = format;
  }

  /** @returns {void} */
  show() {
    this.general.hidden = false;
    this.table.hidden = this.format.value !== "csv";
    this.documents.hidden = !this.table.hidden;
  }

  /** @returns {Record<string, string>} the query parameters of the settings that are not left to detection */
  parameters() {
    const all = [["format", this.format.value], ["encoding", this.encoding.value]];
    if (this.format.value === "csv") {
      all.push(...Object.entries(this.csv).map(([name, input]) => [name, input.value.trim()]));
      all.push(["types", [...this.types].map(([name, type]) => `${name}:${type}`).join(",")]);
    } else {
      all.push(...Object.entries(this.json).map(([name, input]) => [name, input.value]));
    }
    return Object.fromEntries(all.filter(([, value]) => value));
  }
}

/**
 * Opens the dialog, and resolves when it is closed.
 * @param {{ db: string, col: string }} place
 * @param {{ refresh: () => void }} context
 * @param {() => void} changed called after documents were written
 * @returns {Promise<void>}
 */
export async function importFile(place, context, changed) {
  /** @type {HTMLInputElement} */
  const file = h("input", { type: "file", id: "import-file", accept: ".json,.ndjson,.jsonl,.geojson,.csv,.tsv,.txt,.gz,.zst" });
  const mode = choice("import-mode", [["upsert", "Replace it"], ["merge", "Merge the file's fields into it"], ["insert", "Report an error"]]);
  /** @type {HTMLInputElement} */
  const skips = h("input", { type: "checkbox", id: "import-skips" });
  const settings = new Settings();
  settings.general.append(field("If a document exists", mode));
  const outcome = h("div", { class: "stack", "aria-live": "polite" });
  /** @type {HTMLElement} */
  const form = h("div", null, h("p", { class: "muted" }, "JSON, NDJSON, GeoJSON or CSV, optionally compressed (.gz, .zst). Choose a file, or drop it here."),
    field("File", file), settings.general, settings.table, settings.documents,
    h("div", { class: "field" }, h("label", { class: "row" }, skips, "Skip invalid rows and continue")));
  const dialog = openDialog({ title: `Import into ${place.col}`, wide: true, content: [form, outcome] });
  let request = new AbortController();

  /** @type {(isWriting: boolean) => void} */
  const lock = (isWriting) => {
    form.inert = start.disabled = check.disabled = isWriting;
  };

  /** @type {(column: string, type: string) => void} */
  const setType = (column, type) => {
    settings.types.set(column, type);
    send(true);
  };

  /** @type {(report: Report) => void} */
  const finish = (report) => {
    form.hidden = true;
    fill(outcome, h("p", { class: "callout good" }, summary(report)), problems(report));
    say(summary(report));
    fill(dialog.actions, button("Close", () => dialog.close(), "primary"));
  };

  /** @type {(isDryRun: boolean) => Promise<void>} */
  const send = async (isDryRun) => {
    const chosen = file.files?.[0];
    if (!chosen) return file.focus();
    request.abort();
    request = new AbortController();
    const { signal } = request;
    const { compression } = kindOf(chosen.name);
    const query = { ...place, ...settings.parameters(), mode: mode.value, on_error: skips.checked ? "skip" : "stop", dry_run: isDryRun };
    settings.show();
    lock(!isDryRun);
    fill(outcome, h("p", { class: "callout" }, h("span", { class: "spinner" }), ` Reading ${chosen.name} …`));
    try {
      const headers = compression ? { "Content-Encoding": compression } : {};
      const { data, text } = await api.request("POST", "/api/import", { query, body: chosen, headers, timeout: TIMEOUT_MS, signal });
      if (signal.aborted) return;
      if (isDryRun) fill(outcome, preview(data, text, mode.value, setType));
      else finish(data);
    } catch (error) {
      if (signal.aborted) return;
      lock(false);
      fill(outcome, failure(error));
    }
    // An import that failed may have written the documents before the error.
    if (!isDryRun) {
      context.refresh();
      changed();
    }
  };

  const [check, start] = [button("Preview", () => send(true)), button("Import", () => send(false), "primary")];
  fill(dialog.actions, button("Cancel", () => dialog.close(), "ghost"), check, start);

  /** @type {(control: EventTarget | null) => void} */
  const update = (control) => {
    if (control === skips) return;
    if (control === file) settings.reset(kindOf(file.files?.[0]?.name ?? "").format);
    // These settings change the column names, to which the chosen types refer.
    if ([settings.encoding, settings.csv.delimiter, settings.csv.header].some((input) => input === control)) settings.types.clear();
    send(true);
  };
  form.addEventListener("change", (event) => update(event.target));
  dialog.element.addEventListener("dragover", (/** @type {DragEvent} */ event) => event.preventDefault());
  dialog.element.addEventListener("drop", (/** @type {DragEvent} */ event) => {
    event.preventDefault();
    if (event.dataTransfer?.files.length !== 1 || start.disabled) return;
    file.files = event.dataTransfer.files;
    update(file);
  });
  await dialog.closed;
  // Documents that were written until now stay.
  request.abort();
}
