// Converts comparisons in the filter box, such as `status = 'paid' AND total > 10`, to a filter.

import { ApiError } from "../../api.js";

/** @type {Record<string, string>} */
const OPERATORS = { "=": "$eq", "==": "$eq", "!=": "$ne", "<>": "$ne", "<": "$lt", "<=": "$lte", ">": "$gt", ">=": "$gte" };
const FIELD = String.raw`[\p{L}_][\p{L}\p{N}_.]*`;
const OPERATOR = "[<>=!]=|<>|[<>=]";
const VALUE = String.raw`'(?:[^']|'')*'|"[^"]*"|(?:ObjectId|UUID|ISODate|Long|Decimal128)\([^()]*\)|[^\s'"()]+`;
const COMPARISON = new RegExp(String.raw`(${FIELD})\s*(${OPERATOR})\s*(${VALUE})(?:\s+(AND|OR)\s+(?=\S)|$)`, "giuy");
// Text such as `id=7` can be a part of a URL, and stays a word.
const START = new RegExp(String.raw`^${FIELD}(?:\s+(?:${OPERATOR})|(?:${OPERATOR})[\s'"]|[<>!]=?[-\d])`, "u");

/**
 * The filter as mongosh text, or null if the text does not begin with a comparison.
 * @type {(text: string) => string | null}
 */
export function parseComparisons(text) {
  if (!START.test(text)) return null;

  /** @type {string[][]} */
  const alternatives = [[]];
  let length = 0;
  for (const [all, field, operator, value, link] of text.matchAll(COMPARISON)) {
    alternatives[0].push(`{"${field}":{"${OPERATORS[operator]}":${literalOf(value)}}}`);
    if (link?.toUpperCase() === "OR") alternatives.unshift([]);
    length += all.length;
  }
  if (length < text.length) {
    throw new ApiError("bad_request", "This box takes comparisons such as status = 'paid', joined by AND or OR. For other conditions, write a JSON filter or use the Query page.");
  }
  return `{"$or":[${alternatives.map((all) => `{"$and":[${all}]}`)}]}`;
}

/** @type {(value: string) => string} */
function literalOf(value) {
  if (value[0] === "'") return JSON.stringify(value.slice(1, -1).replaceAll("''", "'"));
  if (value[0] === "\"") return JSON.stringify(value.slice(1, -1));
  if (/^(?:true|false|null)$/i.test(value)) return value.toLowerCase();
  // Digits with a leading zero, such as a postal code, are text.
  const isNumber = /^[-+]?(?:(?:0|[1-9]\d*)(?:\.\d+)?|\.\d+)(?:e[-+]?\d+)?$/i.test(value);
  if (isNumber) return value.replace(/^\+/, "").replace(/(?<!\d)\./, "0.");
  return value.endsWith(")") ? value : JSON.stringify(value);
}
