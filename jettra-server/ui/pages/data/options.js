// The options of collections: views, capped collections, validators and collations.

import { api } from "../../api.js";
import { h } from "../../dom.js";
import { bytes, counted } from "../../format.js";
import { elementsOf, membersOf } from "../../json.js";
import { jsonView } from "../../show.js";
import { href, isBson } from "./store.js";

/** @typedef {{text: string, viewOn?: string, insertionOrder?: boolean, capped?: boolean, size?: number, max?: number, validator?: object, collation?: {locale: string}}} Options */

/**
 * The options of each collection of a database. `text` is their JSON.
 * @type {(db: string, consistency?: object) => Promise<Map<string, Options>>}
 */
export async function optionsIn(db, consistency) {
  const { text } = await api.request("GET", "/api/cols/options", { query: { db, ...consistency } });
  /** @type {Record<string, string>[]} */
  const collections = elementsOf(text).map(membersOf);
  return new Map(collections.map(({ name, options }) => [JSON.parse(name), { ...JSON.parse(options), text: options }]));
}

/**
 * A summary of the options that expands to their definition.
 * @type {(db: string, options: Options) => HTMLElement | null}
 */
export function optionsView(db, { text, viewOn, insertionOrder, capped, size, max, validator, collation }) {
  const facts = [
    viewOn && `A read-only view of ${viewOn}.`,
    insertionOrder && "Keeps insertion order.",
    capped && `Capped at ${bytes(size)}${max ? ` or ${counted(max, "document")}` : ""}: inserts remove the oldest documents.`,
    validator && Object.keys(validator).length > 0 && "Has a validator.",
    collation && `Compares text with the collation ${collation.locale}.`,
  ].filter(Boolean);
  return facts.length === 0 ? null : h("details", { class: "data-options" }, h("summary", { class: "muted" }, facts.join(" ")),
    jsonView(text, isBson(db)), viewOn ? h("a", { href: href(db, viewOn) }, `Open ${viewOn}`) : null);
}
