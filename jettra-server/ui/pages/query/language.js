// What a text in the editor is, and where in it an error lies.
//
//   kindOf(text)               "filter" | "pipeline" | "shell" | "sql" | "jql"; an empty text is a filter that all pass
//   NAMES[kind]                what people call it
//   collectionsOf(text)        Map: the names by which a command calls collections, to the collections
//   placeOf(text, kind, error) { from, to, line, column } of an ApiError's `line` and `column` or `at`, or null
//   explained(text, kind)      the command that explains this one, its lines one further down; null where there is none

import { fault, rangeAt } from "../../json.js";
import { codeOf } from "./lexer.js";

export const NAMES = { filter: "Mongo filter", pipeline: "Pipeline", shell: "Mongo shell", sql: "SQL", jql: "JQL" };

export function kindOf(text) {
  const start = codeOf(text).trimStart();
  if (text.trim() === "" || start[0] === "{") return "filter";
  if (start[0] === "[") return "pipeline";
  if (/^(?:db|rs)\s*[.[]/i.test(start) || /^db?$/i.test(start)) return "shell";
  return /^(?:FIND|AGGREGATE)\b|^INSERT\s+INTO\s+\S+\s+DOC\b/i.test(start) ? "jql" : "sql";
}

// What stands before the name of a collection, and what stands behind one that has no other name.
export const BEFORE = String.raw`\b(?:FROM|JOIN|INTO|UPDATE|(?:FIND|AGGREGATE)\s+IN|INDEX\s+(?:\w+\s+)?ON)\s+`;
const CLAUSE = /^(?:ON|JOIN|INNER|LEFT|RIGHT|FULL|CROSS|USING|UNION|INTERSECT|EXCEPT|SELECT|WHERE|GROUP|HAVING|WINDOW|QUALIFY|ORDER|LIMIT|OFFSET|SET|VALUES|DOC|PIPELINE)$/i;

export function collectionsOf(text) {
  const code = codeOf(text, true);
  // A method of the database, such as db.stats().
  if (/^\s*db\s*\.\s*(?!getCollection\b)\w+\s*\(/i.test(code)) return new Map();
  const called = (/^\s*db\s*(?:\[|\.\s*getCollection\s*\()\s*["']([^"']+)/i.exec(code)
    ?? /^\s*db\s*\.\s*([\p{L}\p{N}_.-]+?)\s*\.\s*\w+\s*\(/iu.exec(code) ?? /^\s*db\s*\.\s*([\p{L}\p{N}_-]+)/iu.exec(code))?.[1];
  if (called) return new Map([[called, called]]);
  const found = new Map();
  // FROM in a function call or after DISTINCT introduces no collection.
  const clauses = code.replace(/\b(?:EXTRACT|SUBSTRING|TRIM)\s*\([^()]*?\bFROM\b|\([^()]*\)|\bDISTINCT\s+FROM\b|[[{][^]*/gi, " ? ");
  // Neither a function nor a name that WITH defines is a collection.
  const defined = code.matchAll(/(?:["`]([^"`]+)["`]|([\p{L}\p{N}_]+))\s*(?:\([^()]*\)\s*)?\bAS\s*(?:NOT\s+)?(?:MATERIALIZED\s*)?\(/giu);
  const computed = new Set(["unnest", "generate_series", "lateral", ...[...defined].map(([, quoted, plain]) => (quoted ?? plain).toLowerCase())]);
  for (const [, quoted, plain, alias] of clauses.matchAll(new RegExp(`${BEFORE}(?:["\`]([^"\`]+)["\`]|([\\p{L}_][\\p{L}\\p{N}_-]*))(?=\\s+(?:AS\\s+)?(\\w+)|)`, "giu"))) {
    const name = quoted ?? plain;
    if (computed.has(name.toLowerCase())) continue;
    found.set(alias && !CLAUSE.test(alias) ? alias : name, name);
  }
  return found;
}

export function placeOf(text, kind, { details = {} }) {
  let from = null;
  if (details.line > 0) {
    const lines = text.split("\n");
    const before = lines.slice(0, details.line - 1).reduce((sum, line) => sum + line.length + 1, 0);
    from = before + [...(lines[details.line - 1] ?? "")].slice(0, details.column - 1).join("").length;
    // Where the operator itself is known, it is nearer than the argument that has it.
    const inside = typeof details.at === "string" ? text.indexOf(details.at.split(".").at(-1), from) : -1;
    if (inside >= 0) from = inside;
  } else if (typeof details.at === "string") {
    from = (kind === "filter" || kind === "pipeline") && !fault(text, true) ? rangeAt(text, details.at)?.from ?? null : null;
    if (from === null) from = text.indexOf(details.at.split(".").at(-1));
    if (from < 0) return null;
  }
  if (from === null) return null;
  return rangeOf(text, from);
}

// The word at a place; the last one where the text ends there.
export function rangeOf(text, at) {
  const from = at < text.length ? at : text.search(/\S\s*$/);
  const [word] = /^(?:["'`][^"'`\n]*["'`]?|[\p{L}\p{N}_$.-]+|[^]?)/u.exec(text.slice(Math.max(from, 0)));
  const before = text.slice(0, at).split("\n");
  return { from: Math.max(from, 0), to: Math.max(from, 0) + word.length, line: before.length, column: [...before.at(-1)].length + 1 };
}

export function explained(text, kind) {
  const code = codeOf(text).replace(/[\s;]+$/, "");
  // SQL keeps its comments, which may be confirmations.
  if (kind === "sql") {
    if (/^\s*EXPLAIN\b/i.test(code)) return `\n${text}`;
    return /^[\s(]*(?:SELECT|WITH|VALUES|UPDATE|DELETE|INSERT\b[^]*\bSELECT)\b/i.test(code) ? `EXPLAIN\n${text}` : null;
  }
  // Without comments: one at the end would swallow .explain(), and the command would run.
  const start = code.length - code.trimStart().length;
  const plain = code.slice(0, start) + text.slice(start, code.length);
  if (/\.\s*explain\s*\(\s*\)$/.test(code)) return `\n${plain}`;
  if (kind === "shell") return /\.\s*(?:find|count|distinct|aggregate|update|replace|delete)\w*\s*\(/.test(code) ? `\n${plain}.explain()` : null;
  // FIND has the expressions of SELECT.
  return /^\s*FIND\s+IN\b/i.test(plain) ? `EXPLAIN SELECT * FROM\n${plain.replace(/^\s*FIND\s+IN/i, (words) => words.replace(/\S/g, " "))}` : null;
}
