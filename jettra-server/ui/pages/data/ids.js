// Document ids as the API writes them. In a json database an id is the string itself. In a bson database it is the JSON of _id,
// except that a string has no quotes unless it would be JSON without them. A literal is the JSON text of an _id.

import { fault, plain } from "../../json.js";

/** @param {string} text */
const isJson = (text) => text[0] === "{" || !fault(text, true);

/** @param {string} literal @param {boolean} isBson */
export function idOf(literal, isBson) {
  const text = plain(literal);
  return isBson && (text === "" || isJson(text)) ? literal : text;
}

/** @param {string} id @param {boolean} isBson */
export const literalOf = (id, isBson) => (isBson && isJson(id) ? id : JSON.stringify(id));

/** @param {string} a @param {string} b */
function compareText(a, b) {
  const [x, y] = [[...a], [...b]];
  const i = x.findIndex((c, at) => c !== y[at]);
  return i < 0 ? x.length - y.length : (x[i].codePointAt(0) ?? 0) - (y[i]?.codePointAt(0) ?? -1);
}

// BSON's order of types, by the start of a literal. Other objects come after strings.
const TYPES = [/^\{"\$minKey"/, /^null/, /^(?:[-\d]|\{"\$number)/, /^"/, /^\{(?!"\$)/, /^\{"\$binary"/, /^\{"\$oid"/, /^[ft]/, /^\{"\$date"/, /^/];
const NUMBER = 2;

// The order in which live changes are placed on a page; "" precedes every id. It is approximate for objects and binary data.
/** @param {string} a @param {string} b @param {boolean} isBson */
export function compareIds(a, b, isBson) {
  if (!isBson || a === "" || b === "") return compareText(a, b);
  const literals = [a, b].map((id) => literalOf(id, true));
  const [first, second] = literals.map((literal) => TYPES.findIndex((type) => type.test(literal)));
  if (first !== second) return first - second;
  const [x, y] = first === NUMBER ? literals.map((literal) => Number(literal.split("\"")[3] ?? literal)) : [0, 0];
  return x - y || compareText(plain(literals[0]), plain(literals[1]));
}
