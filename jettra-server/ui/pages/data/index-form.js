// Making an index: a dialog that asks for its paths and properties, sends them, and says how the building goes.
//
//   newIndex(place, { paths, fields })    → the index's name once it is made, or is being built; null: none was
//       paths: what the form begins with;   fields: names to choose from

import { api } from "../../api.js";
import { button, failure, openDialog } from "../../dialog.js";
import { fill, h, say, setText } from "../../dom.js";
import { jsonOf } from "./store.js";

// The name that the server gives to an index without one.
const defaultName = (keys) => (keys.some(([, type]) => typeof type === "string") ? keys.flat().join("_") : keys.map(([path]) => path).join(","));

export async function newIndex({ db, col }, { paths = [""], fields = [] } = {}) {
  const list = h("ul", { class: "index-keys" });
  const known = h("datalist", { id: "index-fields" }, fields.map((path) => h("option", { value: path })));
  const addKey = (path = "") => {
    const input = h("input", { type: "text", value: path, list: known.id, "aria-label": "Field", placeholder: "customer or address.city", autocomplete: "off", spellcheck: "false" });
    const order = h("select", { "aria-label": "Order" }, h("option", { value: 1 }, "ascending"), h("option", { value: -1 }, "descending"),
      ["text", "2dsphere", "2d", "hashed", "vector"].map((type) => h("option", { value: type }, type)));
    const row = h("li", null, input, order, h("button", { type: "button", class: "small ghost", "aria-label": "Remove this field", onclick: () => {
      row.remove();
      list.dispatchEvent(new Event("change"));
      if (!list.children.length) addKey();
      list.querySelector("input").focus();
    } }, "Remove"));
    list.append(row);
    return input;
  };
  paths.forEach(addKey);

  const box = (label, about) => {
    const input = h("input", { type: "checkbox" });
    return Object.assign(h("label", { class: "index-choice" }, input, h("span", null, label, h("span", { class: "muted small-text" }, about))), { input });
  };
  const field = (label, properties) => {
    const input = h("input", { type: "text", autocomplete: "off", spellcheck: "false", ...properties });
    return Object.assign(h("label", { class: "field" }, h("span", null, label), input), { input });
  };
  const unique = box("Unique", "Reject documents with duplicate values in the indexed fields.");
  const sparse = box("Sparse", "Skip documents that have none of the indexed fields.");
  const filter = field("Partial index: include only documents that match this filter", { placeholder: "{\"paid\": true}", class: "mono" });
  const expires = field("TTL: delete documents this many seconds after the time in the field", { inputmode: "numeric", placeholder: "never" });
  const name = field("Name", { placeholder: "defaults to the field names" });
  const dimensions = field("Dimensions", { inputmode: "numeric", id: "index-dimensions", placeholder: "the length of each vector, such as 384" });
  const similarity = h("select", null, ["cosine", "dotProduct", "euclidean"].map((value) => h("option", { value }, value)));
  const vector = h("div");
  const isVector = () => [...list.querySelectorAll("select")].some((select) => select.value === "vector");
  list.addEventListener("change", () => {
    fill(vector, isVector() ? [dimensions, h("label", { class: "field" }, h("span", null, "Similarity"), similarity)] : []);
    for (const option of [unique, sparse, filter, expires]) option.hidden = isVector();
  });
  const more = h("details", null, h("summary", null, "More options"), filter, expires, name);
  const outcome = h("div", { "aria-live": "polite" });
  const form = h("form", { novalidate: true, id: "index-form" }, known, list, button("Add a field", () => addKey().focus(), "small ghost"), vector, unique, sparse, more, outcome);
  const dialog = openDialog({ title: `New index on ${col}`, content: form });
  const cancel = button("Cancel", () => dialog.close(), "ghost");

  // What the form says, as the body of the call; its filter goes as it is written.
  async function body() {
    const keys = [...list.children].map((row) => [row.querySelector("input").value.trim(), Number(row.querySelector("select").value) || row.querySelector("select").value]).filter(([path]) => path);
    if (keys.length === 0) throw new Error("Enter at least one field.");
    const given = { database: db, collection: col, keys };
    if (name.input.value.trim()) given.name = name.input.value.trim();
    const called = given.name ?? defaultName(keys);
    if (isVector()) {
      if (!/^[1-9]\d*$/.test(dimensions.input.value.trim())) throw new Error("Enter the number of dimensions.");
      return [JSON.stringify({ ...given, numDimensions: Number(dimensions.input.value), similarity: similarity.value }), called];
    }

    Object.assign(given, { unique: unique.input.checked, sparse: sparse.input.checked });
    const seconds = expires.input.value.trim();
    if (seconds && !/^\d{1,12}$/.test(seconds)) throw new Error("The TTL must be a whole number of seconds.");
    if (seconds) given.expireAfterSeconds = Number(seconds);
    const condition = await jsonOf(db, filter.input.value.trim(), true);
    return [JSON.stringify(given).replace(/}$/, () => (condition ? `,"filter":${condition}}` : "}")), called];
  }

  async function make() {
    let [text, called] = [null, null];
    try {
      [text, called] = await body();
    } catch (error) {
      return fill(outcome, h("p", { class: "field-error" }, error.message));
    }
    create.disabled = true;
    fill(outcome, h("p", { class: "callout" }, h("span", { class: "spinner" }), " Building the index. The build continues if you close this dialog."));
    setText(cancel, "Close");
    cancel.onclick = () => dialog.close(called);
    try {
      const { effect } = await api.request("POST", "/api/index", { body: text });
      say(effect?.note ?? `created the index ${called}`);
      dialog.close(called);
    } catch (error) {
      fill(outcome, failure(error));
      create.disabled = false;
      setText(cancel, "Cancel");
    }
  }

  const create = button("Create", make, "primary");
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    make();
  });
  fill(dialog.actions, cancel, create);
  list.querySelector("input").focus();
  return dialog.closed;
}
