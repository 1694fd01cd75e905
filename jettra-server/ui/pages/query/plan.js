// How a query is answered: what it takes, its steps as a tree with the costly one marked, each index with the reason why it
// was taken or not, and the index that would help.
//
//   planView(text, { advise })     an element; advise(paths) → a button that makes such an index, or null

import { h } from "../../dom.js";
import { count, counted, duration } from "../../format.js";
import { elementsOf, membersOf, seen } from "../../json.js";

// So many documents for each one that is found are a waste.
const WASTE = 8;

const REASONS = {
  no_condition: "the query has no condition on its fields",
  other_similarity: "it ranks vectors by another similarity",
  unsuitable_vector: "it does not accept the query vector",
  not_nearest_rows: "the query needs more than the nearest documents",
  hidden: "it is hidden",
  not_first_path: "the query has no condition on its first field",
  not_ready: "the index is still building, or its build failed",
  sparse_would_miss: "the sparse index omits possible matches",
  filter_not_implied: "the query does not imply the index's filter",
  higher_cost: "the index was tried and needed more work",
  fewer_equalities: "another index covers more conditions",
  does_not_sort: "the index does not provide the sort order",
  array_bounds: "array values prevent using both range bounds",
  other_collation: "the index has another collation than the query",
  hint_names_other: "the hint names another index",
};

export function planView(text, { advise }) {
  // As texts, so that numbers in filters stay as they were written.
  const all = membersOf(text);
  const { keysExamined: keys, documentsExamined: documents, returned, sortInMemory: sorts, ms, revision, candidates, advice } = JSON.parse(text);
  const { stage, cachedVectorsExamined: vectors = 0 } = JSON.parse(all.plan);
  const isRanked = stage === "vectorSearch";
  const isWasteful = Boolean(advice) || (!isRanked && Math.max(keys, documents) > WASTE * Math.max(returned, 1));
  // An index that leads to an eighth of the documents is left for reading all of them.
  const isLeft = !isRanked && keys > 0 && documents > keys;
  const costly = isWasteful ? (/"stage":"scan"/.test(all.plan) ? "scan" : "fetch") : sorts && !isRanked ? "sort" : null;
  const verdict = isRanked ? [advice ? "warn" : "", `Exact vector search: ${counted(vectors, "cached vector")} compared, ${counted(documents, "document")} read, ${count(returned)} returned.`]
    : costly === "scan" ? ["warn", `Full collection scan: ${counted(documents, "document")} read, ${count(returned)} returned.`]
    : costly === "fetch" && isLeft ? ["warn", `The index is not selective enough, so the collection was scanned: ${counted(documents, "document")} read, ${count(returned)} returned.`]
      : costly === "fetch" ? ["warn", `The index selects ${counted(documents, "document")}, of which ${count(returned)} ${returned === 1 ? "matches" : "match"}.`]
        : costly === "sort" ? ["", `${counted(returned, "document")} sorted in memory. An index in this order can avoid the sort, except after a group or in an SQL window.`]
          : ["good", `Efficient plan: ${counted(documents, "document")} read, ${count(returned)} returned.`];
  const figure = (name, value) => h("div", null, h("dt", null, name), h("dd", null, value));
  // A view, or a second reader of the collection, leaves the first scan without a place among the operators.
  const hasOwnScan = !all.operators || (stage !== "computed" && !all.operators.includes(all.plan));
  const paths = advice ? pathsOf(advice) : null;

  return h("div", { class: "stack", id: "plan" },
    h("div", { class: `callout ${verdict[0]}` }, h("p", null, h("strong", null, verdict[1])),
      advice ? h("div", { class: "row spread" }, h("p", { id: "advice" }, `${advice[0].toUpperCase()}${advice.slice(1)}.`), paths ? advise(paths) : null) : null),
    h("dl", { class: "query-figures" }, figure("Returned", count(returned)), figure("Documents read", count(documents)), figure("Index entries read", count(keys)),
      figure("Sorted in memory", sorts ? "yes" : "no"), figure("Duration", duration(ms)), figure("Revision", count(revision))),
    h("div", { class: "columns" },
      h("section", { "aria-labelledby": "steps-title" }, h("h3", { id: "steps-title" }, "Plan (last step first)"),
        all.operators && operatorTree(all.operators, { costly: all.scans ? null : costly, isRanked, hasCounts: false }),
        hasOwnScan && all.operators && h("h3", null, "The first scan"),
        hasOwnScan && tree(all.plan, { costly, sorts: sorts && !all.operators, documents, returned, keys, isLeft, isRanked, hasCounts: !all.operators })),
      h("section", { "aria-labelledby": "candidates-title" }, h("h3", { id: "candidates-title" }, "Candidate indexes"), candidatesTable(candidates))),
    outline(JSON.parse(text)));
}

// What an SQL statement did before its plan ran.
function outline({ subqueries = [], fields = [] }) {
  const lines = [
    ...subqueries.flatMap((one) => [`A subquery ran first and read ${counted(one.documentsExamined, "document")}`, ...one.steps.map((line) => `  ${line}`)]),
    ...fields.map(({ field, source }) => `${field} is a field of ${source}`),
  ];
  if (!lines.length) return null;
  return h("section", { "aria-labelledby": "outline-title" }, h("h3", { id: "outline-title" }, "Before the plan"),
    h("pre", { class: "query-asked" }, lines.map((line) => seen(line, 300)).join("\n")));
}

// Each operator reads the one below it. Its other inputs are indented. The counts of the report cover all collections.
function operatorTree(operators, facts) {
  return h("ul", { class: "query-plan" }, elementsOf(operators).reverse().map((raw) => {
    const { name, collection, plan, sortInMemory, limit, inputs = "[]" } = membersOf(raw);
    const about = [name.startsWith("\"$") && collection && `from ${JSON.parse(collection)}`, limit && `at most ${counted(Number(limit), "row")}`,
      plan && !name.startsWith("\"FROM") && "its first read is shown below"].filter(Boolean);
    const item = step("operator", h("bdi", null, seen(JSON.parse(name), 200)), about.length > 0 && h("p", { class: "muted small-text" }, about.join(", ")));
    if (plan) item.append(tree(plan, { ...facts, sorts: Boolean(sortInMemory) }));
    item.append(...elementsOf(inputs).map((input) => operatorTree(input, facts)));
    return item;
  }));
}

function step(kind, title, about, costly, inputs = []) {
  const card = h("div", { class: `query-step ${kind === costly ? "warn" : ""}` },
    h("div", { class: "row spread" }, h("strong", null, title), kind === costly ? h("span", { class: "chip warn" }, "most expensive step") : null), about);
  return h("li", null, card, inputs.length ? h("ul", { class: "query-plan" }, inputs) : null);
}

function tree(plan, { costly, sorts, documents, returned, keys, isLeft, isRanked, hasCounts }) {
  const text = (...parts) => hasCounts && h("p", { class: "muted small-text" }, parts);
  const draw = (raw) => {
    const { stage, index, direction, filter, input, inputs, range, ranges } = membersOf(raw);
    const way = direction === "\"backward\"" ? ", backwards" : "";
    const name = index && JSON.parse(index);
    switch (JSON.parse(stage)) {
      case "fetch": return step("fetch", "Fetch and filter documents", [h("code", { class: "query-condition" }, seen(filter, 1000)), isRanked ? null : text(`${count(returned)} of ${count(documents)} matched`)], costly, [draw(input)]);
      case "scan": return step("scan", "Scan the collection", isRanked ? null : text(`${counted(documents, "document")} by _id${way}`), costly);
      case "vectorSearch": return step("vector", ["Rank by the vector index ", h("bdi", { class: "mono" }, seen(name, 120))], null, costly, input ? [draw(input)] : []);
      case "computed": return step("other", "Compute rows without a collection", null, costly);
      case "union": return step("union", "Union, without duplicates", null, costly, elementsOf(inputs).map(draw));
      case "index": return step("index", ["Scan the index ", h("bdi", { class: "mono" }, seen(name, 120))], [
        range ? h("code", { class: "query-condition" }, shown(range)) : null,
        ranges ? Object.entries(membersOf(ranges)).map(([path, list]) => h("code", { class: "query-condition" }, `${seen(path, 60)}: ${elementsOf(list).map(shown).join(" ")}`)) : null,
        text(isLeft ? `abandoned after ${counted(keys, "entry", "entries")}` : keys ? `${counted(keys, "entry", "entries")} in total${way}` : `by _id${way}`)], costly);
      default: return step("other", seen(stage), h("code", { class: "query-condition" }, seen(raw, 500)), costly);
    }
  };
  const found = draw(plan);
  return h("ul", { class: "query-plan" }, sorts ? step("sort", "Sort in memory", text(counted(returned, "document")), costly, [found]) : found);
}

// ["(20900","∞)"]
const shown = (range) => seen(JSON.parse(range).join(" … "), 300);

function candidatesTable(candidates) {
  const head = (name) => h("th", { scope: "col" }, name);
  return h("table", { class: "query-candidates" }, h("thead", null, h("tr", null, head("Index"), head("Reason"))),
    h("tbody", null, [...candidates].sort((a, b) => b.taken - a.taken).map(({ index, taken, why }) => h("tr", null,
      h("th", { scope: "row" }, h("bdi", { class: "mono" }, seen(index, 80)), taken ? [" ", h("span", { class: "chip good" }, "used")] : null), h("td", null, REASONS[why] ?? why)))));
}

// 'an index on ("address.city", total) would …'
function pathsOf(advice) {
  const [, list] = /\bindex on \((.+)\) would/.exec(advice) ?? [];
  return list ? [...list.matchAll(/("(?:\\.|[^"\\])*")|[^\s,"][^,]*/g)].map(([all, quoted]) => (quoted ? JSON.parse(quoted) : all)) : null;
}
