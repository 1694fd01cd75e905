// Vectors, and the values that a bson database wraps in Extended JSON, in forms that people can read.

import { plain, walk } from "./json.js";

/**
 * @typedef {object} Typed
 * @property {string} type The name of its type.
 * @property {string} value The value alone, for a table.
 * @property {string} source The value as mongosh text.
 * @property {string} literal Its Extended JSON.
 */

const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
const KEY = String.raw`"\$(?:oid|date|number\w+|binary|timestamp|regularExpression|symbol|code|minKey|maxKey)"`;
const WRAPPED = new RegExp(String.raw`\{${KEY}:(?:${STRING}|1|\{(?:${STRING}|[\d:,])*\})\}`, "y");
/** @type {Record<string, string | undefined>} */
const CONSTRUCTORS = { $oid: "ObjectId", $numberLong: "Long", $numberDouble: "Double", $numberDecimal: "Decimal128", $symbol: "BSONSymbol", $code: "Code" };

/** @type {(name: string, ...values: unknown[]) => string} */
const call = (name, ...values) => `${name}(${values.map((value) => JSON.stringify(value)).join(", ")})`;

/** @param {string | {$numberLong: string}} operand */
function date(operand) {
  const ms = typeof operand === "string" ? Date.parse(operand) : operand.$numberLong;
  const iso = new Date(Number(ms)).toJSON();
  return iso ? ["Date (UTC)", iso.replace("T", " ").replace(/(?:\.000)?Z$/, ""), call("ISODate", iso)] : ["Date (UTC)", `${ms} ms`, `ISODate(${ms})`];
}

/** @param {{base64: string, subType: string}} operand */
function binary({ base64, subType }) {
  if (subType !== "04" || !/^.{22}==$/.test(base64)) return ["Binary", base64, call("BinData", parseInt(subType, 16), base64)];
  const hex = [...atob(base64)].map((byte) => byte.charCodeAt(0).toString(16).padStart(2, "0")).join("");
  const uuid = hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  return ["UUID", uuid, call("UUID", uuid)];
}

/** @type {(literal: string) => string[] | null} */
function describe(literal) {
  const [[key, operand]] = Object.entries(JSON.parse(literal));
  const name = CONSTRUCTORS[key];
  if (name) return [name, String(operand), call(name, operand)];
  switch (key) {
    case "$date": return date(operand);
    case "$binary": return binary(operand);
    case "$timestamp": return ["Timestamp", `${operand.t}, ${operand.i}`, call("Timestamp", operand.t, operand.i)];
    case "$regularExpression": return ["RegExp", `/${operand.pattern}/${operand.options}`, call("BSONRegExp", operand.pattern, operand.options)];
    case "$minKey": return ["MinKey", "MinKey", "MinKey()"];
    case "$maxKey": return ["MaxKey", "MaxKey", "MaxKey()"];
    default: return null;
  }
}

/**
 * The wrapped value at an offset of compact JSON, if there is one.
 * @type {(text: string, from?: number) => Typed | null}
 */
export function typedAt(text, from = 0) {
  WRAPPED.lastIndex = from;
  const literal = WRAPPED.exec(text)?.[0];
  if (!literal) return null;
  try {
    const parts = describe(literal);
    return parts && { type: parts[0], value: parts[1], source: parts[2], literal };
  } catch {
    // An id in the address bar can be malformed.
    return null;
  }
}

const NUMBERS = /\[[-+\d.eE,]+\]/y;

/**
 * The value at an offset of compact JSON, if it belongs on one line: an array of numbers, or a wrapped value.
 * @type {(text: string, from: number, isBson: boolean) => {literal: string, source: string} | null}
 */
export function inlineAt(text, from, isBson) {
  NUMBERS.lastIndex = from;
  const literal = NUMBERS.exec(text)?.[0];
  if (literal) return { literal, source: literal.replaceAll(",", ", ") };

  return isBson ? typedAt(text, from) : null;
}

const STRING_OR_WRAPPED = new RegExp(`${WRAPPED.source}|${STRING}`, "g");

/** Compact JSON with constructors in place of its wrappers. @type {(text: string) => string} */
export const withConstructors = (text) => text.replace(STRING_OR_WRAPPED, (part) => typedAt(part)?.source ?? part);

/** The type of each scalar of a document, by path. @type {(text: string) => Map<string, string>} */
function typesOf(text) {
  const types = new Map();
  /** @type {(string | number)[]} */
  const path = [];
  let skipped = 0;
  walk(text, (/** @type {string} */ kind, /** @type {number} */ from, /** @type {number} */ to) => {
    if (from < skipped) return;
    const [part, last, typed] = [text.slice(from, to), path.at(-1), typedAt(text, from)];
    if (kind === "}" || kind === "]") return void path.pop();
    if (kind === "name") return void path.splice(-1, 1, plain(part));
    if (typeof last === "number") path.splice(-1, 1, last + 1);
    if (typed) {
      skipped = from + typed.literal.length;
      types.set(path.join("."), typed.type);
    } else if (kind === "{" || kind === "[") path.push(kind === "[" ? -1 : "");
    else if (kind === "string") types.set(path.join("."), "String");
    else if (kind === "number") types.set(path.join("."), /[.e]/i.test(part) ? "Double" : (Number(part) | 0) === Number(part) ? "Int32" : "Long");
  });
  return types;
}

/**
 * The fields whose type differs between two versions of a document, as when `5.0` was edited to `6`.
 * @type {(before: string, after: string) => string[]}
 */
export function typeChanges(before, after) {
  const old = typesOf(before);
  return [...typesOf(after)].filter(([path, type]) => (old.get(path) ?? type) !== type).map(([path, type]) => `${path} from ${old.get(path)} to ${type}`);
}
