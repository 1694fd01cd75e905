// The Activity page: running operations, background jobs, writers, slow queries, contention and index usage of all nodes.

import { api, pause, session } from "../api.js";
import { confirm, failure } from "../dialog.js";
import { fill, h } from "../dom.js";
import { ago, bytes, count, dateOf, duration, percent } from "../format.js";
import { chip, codeView, link, panel, update } from "../panel.js";

/**
 * @typedef {{database: string, collection: string, kind: string, shape: string}} Shape
 * @typedef {{collection: string, keys: [string, number][], collation?: {locale: string}}} Suggestion
 * @typedef {{id: string, node: string, query: Shape, state: string, elapsedMs: number, keysExamined: number, documentsExamined: number,
 *   inTransaction: boolean, mayKill: boolean, user?: string}} Operation
 * @typedef {{query: Shape, count: number, killed: number, timedOut: number, failed: number, totalMs: number, maxMs: number,
 *   keysExamined: number, documentsExamined: number, returned: number, lastSeen: number, suggestedIndexes: Suggestion[]}} SlowQuery
 * @typedef {{query: Shape, conflicts: number, waits: number, waitedMs: number, maxWaitedMs: number,
 *   lastSeen: number}} ContendedQuery
 * @typedef {{database: string, user: string | null, writes: number, bytes: number, applyMs: number, periodMs: number,
 *   waits: number, waitedMs: number, maxWaitedMs: number, timeouts: number}} WriteUsage
 * @typedef {{database: string, collection: string, name: string, uses: number, since: number, bytes: number,
 *   unique: boolean, ttl: boolean}} IndexUsage
 * @typedef {{node: string, kind: string, subject: string, done: number, total?: number, unit: string,
 *   elapsedMs: number, workedMs: number, position: number}} Job
 * @typedef {(pending: string, work: () => Promise<string>) => Promise<void>} Perform Runs an action and shows its result.
 */
/**
 * @template T
 * @typedef {import("../panel.js").Column<T>} Column
 */

const REFRESH_MS = 2000;

/** @type {Column<ContendedQuery | WriteUsage>[]} */
const WAIT_COLUMNS = [
  { name: "Waits", class: "number", cell: ({ waits }) => count(waits) },
  { name: "Total wait", class: "number", cell: ({ waitedMs }) => duration(waitedMs) },
  { name: "Longest wait", class: "number", cell: ({ maxWaitedMs }) => duration(maxWaitedMs) },
];

/** @param {HTMLElement} main */
export function activityPage(main) {
  const left = new AbortController();
  const problem = h("div");
  const outcome = h("div", { class: "activity-outcome", id: "activity-outcome", "aria-live": "polite" });
  /** @type {Perform} */
  const perform = async (pending, work) => {
    fill(outcome, h("p", { class: "callout" }, h("span", { class: "spinner" }), ` ${pending} …`));
    fill(outcome, await work().then((text) => h("p", { class: "callout good" }, text), failure));
    await refresh();
  };
  const running = panel("operations", "Running operations", operationColumns(perform), (operation) => operation.id);
  const seesJobs = session.can("monitor");
  const jobs = panel("jobs", "Background jobs", jobColumns(), ({ position }) => String(position));
  const capacity = panel("writers", "Write capacity", writerColumns(), ({ database, user }) => JSON.stringify([database, user]));
  const slow = panel("slow-queries", "Slow queries", slowColumns(perform), ({ query }) => JSON.stringify(query));
  const contention = panel("contention", "Contention", contentionColumns(), ({ query }) => JSON.stringify(query));
  const usage = panel("index-usage", "Index usage", usageColumns(), (index) => `${index.database}/${index.collection}/${index.name}`);
  fill(main, h("div", { class: "stack activity-page" }, h("h1", { class: "visually-hidden" }, "Activity"),
    problem, outcome, running.element, seesJobs && jobs.element, capacity.element, slow.element, contention.element, usage.element));

  async function refresh() {
    try {
      const paths = ["operations", "slow-queries", "contention?writers=true", "index/usage", ...(seesJobs ? ["jobs"] : [])];
      const lists = await Promise.all(paths.map((path) => api.get(`/api/${path}`)));
      const [{ operations }, { queries, thresholdMs }, { queries: contended, writers = [] }, { indexes }, background] = lists;
      /** @type {Omit<Job, "position">[]} */
      const listed = background?.jobs ?? [];
      jobs.show(listed.map((job, position) => ({ ...job, position })), "On all nodes, oldest first", "No job is running.");
      running.show(operations, "On all nodes, oldest first", "No operation is running.");
      capacity.show(writers, "In the last 30 to 60 s, largest share first", "There are no recent writes.");
      slow.show(queries, `Took at least ${duration(thresholdMs)}, timed out or were killed`, "No slow query has been recorded.");
      contention.show(contended, "Conflicts and waits of concurrent writers", "No write has conflicted or waited.");
      usage.show(indexes, "Summed over all nodes, least used first", "There are no secondary indexes.");
      const missing = [...new Set(lists.flatMap((list) => list.missingNodes))].join(", ");
      update(problem, missing && h("p", { class: "callout warn" }, `These lists are incomplete: there is no data from ${missing}.`));
    } catch (error) {
      update(problem, failure(error));
    }
  }

  (async () => {
    while (!left.signal.aborted) {
      if (!document.hidden) await refresh();
      await pause(REFRESH_MS);
    }
  })();
  return () => left.abort();
}

/** @type {(query: Shape, ...chips: unknown[]) => unknown} */
const queryCell = (query, ...chips) => [h("div", { class: "row" }, link(query), chips), codeView(`${query.kind} ${query.shape}`)];

/** @type {(perform: Perform) => Column<Operation>[]} */
function operationColumns(perform) {
  /** @param {Operation} operation */
  async function kill({ id, query }) {
    const text = "Its client receives an error. Writes that it has already committed remain.";
    const content = h("p", null, h("code", null, `${query.kind} ${query.shape}`));
    if (!await confirm({ title: `Kill operation ${id}?`, text, content, confirm: "Kill", danger: true })) return;
    await perform(`Killing ${id}`, async () => {
      const { status } = await api.delete("/api/operations", { id });
      return status === "killing" ? `Operation ${id} was told to stop.` : `Operation ${id} had already ended.`;
    });
  }
  return [
    { name: "Query", class: "activity-query", cell: ({ query, inTransaction }) => queryCell(query, inTransaction && chip("in a transaction")) },
    { name: "Node", cell: ({ node }) => node },
    { name: "User", cell: ({ user }) => h("bdi", null, user ?? "another user") },
    { name: "State", cell: ({ state }) => chip(state, state === "running" ? "good" : "warn") },
    { name: "Time", class: "number", cell: ({ elapsedMs }) => duration(elapsedMs) },
    { name: "Examined", class: "number", cell: ({ keysExamined, documentsExamined }) => count(Math.max(keysExamined, documentsExamined)) },
    { name: "Action", class: "number", cell: (operation) => operation.mayKill &&
      h("button", { type: "button", class: "small", "aria-label": `Kill ${operation.id}`, onclick: () => kill(operation) }, "Kill") },
  ];
}

/**
 * A name for the index if its default name is taken, as by an index on the same paths in other directions.
 * @type {(db: string, suggestion: Suggestion) => Promise<string | undefined>}
 */
async function freeName(db, { collection, keys }) {
  /** @type {{name: string}[]} */
  const indexes = await api.get("/api/index", { db, col: collection });
  return indexes.some(({ name }) => name === keys.map(([path]) => path).join(",")) ? keys.flat().join("_") : undefined;
}

/** @type {(query: Shape, suggestion: Suggestion, perform: Perform) => HTMLElement} */
function suggestion({ database }, { collection, keys, collation }, perform) {
  const paths = keys.map(([path, direction]) => (direction < 0 ? `${path} desc` : path)).join(", ");
  const name = `${collection} (${paths})${collation ? ` with collation ${collation.locale}` : ""}`;
  async function create() {
    const text = "The collection stays available during the build. Each index takes disk space and adds work to writes.";
    if (!await confirm({ title: `Create an index on ${name}?`, text, confirm: "Create" })) return;
    await perform(`Building the index on ${name}`, async () => {
      const index = { database, collection, keys, collation, name: await freeName(database, { collection, keys }) };
      const { status } = await api.post("/api/index", index);
      return status === "building" ? `The index on ${name} is being built; the Data page shows its progress.` : `Created the index on ${name}.`;
    });
  }
  return h("div", { class: "row spread activity-suggestion" }, h("code", null, name), session.mayChangeSchema(database) &&
    h("button", { type: "button", class: "small", "aria-label": `Create index on ${name}`, onclick: create }, "Create index"));
}

/** @type {(perform: Perform) => Column<SlowQuery>[]} */
function slowColumns(perform) {
  /** @type {(runs: number, ending: string) => unknown} */
  const ended = (runs, ending) => runs > 0 && chip(`${count(runs)} ${ending}`, "bad");
  return [
    { name: "Query", class: "activity-query", cell: ({ query, killed, timedOut, failed }) =>
      queryCell(query, ended(killed, "killed"), ended(timedOut, "timed out"), ended(failed, "failed")) },
    { name: "Runs", class: "number", cell: (slow) => count(slow.count) },
    { name: "Total", class: "number", cell: ({ totalMs }) => duration(totalMs) },
    { name: "Longest", class: "number", cell: ({ maxMs }) => duration(maxMs) },
    { name: "Examined", class: "number", cell: ({ keysExamined, documentsExamined }) => count(Math.max(keysExamined, documentsExamined)) },
    { name: "Returned", class: "number", cell: ({ returned }) => count(returned) },
    { name: "Last run", class: "number", cell: ({ lastSeen }) => ago(lastSeen) },
    { name: "Suggested index", cell: ({ query, suggestedIndexes }) => (suggestedIndexes.length
      ? h("div", null, suggestedIndexes.map((index) => suggestion(query, index, perform)))
      : h("span", { class: "muted" }, "none")) },
  ];
}

/** @returns {Column<Job>[]} */
function jobColumns() {
  /** @param {Job} job */
  function progress({ done, total, unit }) {
    const format = unit === "bytes" ? bytes : count;
    return `${format(done)}${total ? ` of about ${format(total)}` : ""}${unit === "bytes" ? "" : ` ${unit}`}`;
  }
  return [
    { name: "Job", cell: ({ kind, subject }) =>
      h("div", { class: "row" }, kind.replaceAll("_", " "), subject && h("code", null, subject)) },
    { name: "Node", cell: ({ node }) => node },
    { name: "Progress", class: "number", cell: progress },
    { name: "Time", class: "number", cell: ({ elapsedMs }) => duration(elapsedMs) },
    { name: "Worked", class: "number", cell: ({ workedMs }) => duration(workedMs) },
  ];
}

/** @returns {Column<WriteUsage>[]} */
function writerColumns() {
  /** @param {WriteUsage} usage */
  function share({ applyMs, periodMs }) {
    const value = Math.min(100, 100 * applyMs / Math.max(1, periodMs));
    return h("div", { class: "row activity-share" },
      h("progress", { value, max: 100, "aria-hidden": "true" }), value < 1 ? "< 1 %" : percent(value));
  }
  return [
    { name: "Database", cell: ({ database, timeouts }) => h("div", { class: "row" },
      link({ database, collection: "" }), timeouts > 0 && chip(`${count(timeouts)} timed out`, "bad")) },
    { name: "User", cell: ({ user }) => h("bdi", null, user ?? "other users") },
    { name: "Share", cell: share },
    { name: "Writes", class: "number", cell: ({ writes }) => count(writes) },
    { name: "Size", class: "number", cell: (usage) => bytes(usage.bytes) },
    ...WAIT_COLUMNS,
  ];
}

/** @returns {Column<ContendedQuery>[]} */
function contentionColumns() {
  return [
    { name: "Query", class: "activity-query", cell: ({ query }) => queryCell(query) },
    { name: "Conflicts", class: "number", cell: ({ conflicts }) => count(conflicts) },
    ...WAIT_COLUMNS,
    { name: "Last seen", class: "number", cell: ({ lastSeen }) => ago(lastSeen) },
  ];
}

/** @returns {Column<IndexUsage>[]} */
function usageColumns() {
  return [
    { name: "Index", cell: ({ name, uses, unique, ttl }) => h("div", { class: "row" }, h("code", null, name),
      unique && chip("unique"), ttl && chip("TTL"), uses === 0 && !unique && !ttl && chip("unused", "warn")) },
    { name: "Collection", cell: link },
    { name: "Uses", class: "number", cell: ({ uses }) => count(uses) },
    { name: "Size", class: "number", cell: (index) => bytes(index.bytes) },
    { name: "Counted since", class: "number", cell: ({ since }) => dateOf(since) },
  ];
}
