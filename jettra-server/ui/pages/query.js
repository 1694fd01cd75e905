// The Query page. A route: db, col, to begin with.
//
//   language     what a text is, where an error lies in it;     run        asks the node
//   editor       the field;    complete                         what may follow at the caret
//   result, csv  the rows;     plan                             how they are found
//   history      what was asked before;                         steps      an update of any size

import { api, session } from "../api.js";
import { button, confirm, failure } from "../dialog.js";
import { fill, h, say, setText } from "../dom.js";
import { counted, duration, readableWarning } from "../format.js";
import { newIndex } from "./data/index-form.js";
import { namesOf } from "./data/names.js";
import { idOf } from "./data/ids.js";
import { databases, href, isBson, isReserved, LOCAL } from "./data/store.js";
import { queryEditor } from "./query/editor.js";
import { historyList, remember } from "./query/history.js";
import { collectionsOf, kindOf, NAMES, placeOf, rangeOf } from "./query/language.js";
import { codeOf } from "./query/lexer.js";
import { missingNotices } from "./query/missing.js";
import { planView } from "./query/plan.js";
import { resultView } from "./query/result.js";
import { explain, run } from "./query/run.js";
import { runInSteps, unfinished, unfinishedView } from "./query/steps.js";

const EXAMPLES = [
  ["{\"total\": {\"$gte\": 10}, \"customer\": \"ann\"}", "find documents in the selected collection"],
  ["SELECT customer, SUM(total) AS sum FROM orders GROUP BY customer ORDER BY sum DESC", "aggregate, join and sort"],
  ["db.orders.find({total: {$gt: 10}}).sort({total: -1}).limit(5)", "mongosh syntax"],
  ["FIND IN orders WHERE total > 10", "JettraDBVM syntax"],
  ["[{\"$group\": {\"_id\": \"$customer\", \"n\": {\"$sum\": 1}}}]", "aggregate the selected collection"],
];
// Never one press of a key away.
const DESTROYS = /^\s*(?:DELETE|DROP)\b|\.\s*(?:drop\w*|deleteMany|deleteOne|findOneAndDelete|remove)\s*\(|\{\s*["']?delete(?:One|Many)["']?\s*:|Command\s*\(\s*\{?\s*["']?(?:drop|delete)/i;
const isCommand = ({ kind }) => kind !== "filter" && kind !== "pipeline";
const UPDATES = /^\s*(?:UPDATE|REPLACE|INSERT\s+OR\s+REPLACE)\b|\.\s*(?:updateMany|updateOne|replaceOne|findOneAndUpdate|findOneAndReplace|findAndModify)\s*\(|\{\s*["']?(?:updateMany|updateOne|replaceOne)["']?\s*:/i;
const WRITES = /^\s*(?:INSERT|REPLACE|UPDATE|DELETE|DROP|CREATE)\b|\.\s*(?:insert|update|replace|delete|drop|create|remove|save|findOneAnd|findAndModify|bulkWrite|runCommand|adminCommand|ensureIndex|convertToCapped|changeUser|grant|revoke)\w*\s*\(/i;
// While the tab is open.
const NOTHING = { text: "", db: null, col: null, sort: "", fields: "", tx: null };
const kept = { ...NOTHING };
session.addEventListener("change", () => { if (session.mode === "signed-out" && session.hasLeft) Object.assign(kept, NOTHING); });

export function queryPage(main, { route }) {
  let [running, known] = [null, []];
  // The latest "Run anyway": its button, and the text that was rejected.
  let anyway = null;
  const names = namesOf(() => offer());
  const select = (label, id, onchange) => {
    const field = h("select", { id, onchange });
    return { field, element: h("label", { class: "row query-place" }, h("span", { class: "muted" }, label), field) };
  };
  const db = select("Database", "query-db", () => go([db.field.value]));
  const col = select("Collection", "query-col", () => { kept.col = col.field.value; });
  const kind = h("span", { class: "chip", id: "query-kind" });
  const editor = queryEditor({ value: kept.text, onrun: () => start(false), known: (text) => ({
    kind: kindOf(text), collections: names.collections(kept.db), fields: (name) => names.fields(kept.db, name ?? kept.col) }),
  oninput: (text) => {
    kept.text = text;
    turned();
  } });
  const option = (label, name, placeholder) => {
    const input = h("input", { type: "text", id: `query-${name}`, value: kept[name], placeholder, spellcheck: "false", autocomplete: "off", oninput: () => { kept[name] = input.value.trim(); } });
    return h("label", { class: "row query-option" }, h("span", { class: "muted" }, label), input);
  };
  const options = h("div", { class: "query-options" }, option("Sort", "sort", "total:desc, name"), option("Fields", "fields", "all, or name, total"));
  const [begin, explaining] = [h("button", { type: "submit", class: "primary" }, "Run"), button("Explain", () => start(true))];
  const stop = button("Stop", () => running?.abort("stopped"), "danger");
  const past = button("History", () => before(), "ghost");
  const inSteps = h("input", { type: "checkbox", id: "query-steps" });
  const stepsOption = h("label", { class: "row", title: "Run an update or a delete of any size. It is not atomic." }, inSteps, "In steps");
  const transaction = h("span", { class: "row", id: "query-transaction" });
  const form = h("form", { onsubmit: (event) => {
    event.preventDefault();
    start(false);
  } }, editor.element, options, h("div", { class: "row query-actions" }, begin, explaining, stop, past, stepsOption, transaction,
    h("span", { class: "muted small-text", id: "query-keys" }, "Ctrl + Enter to run, Ctrl + Space for suggestions")));
  const result = h("section", { class: "panel query-result", id: "result", "aria-label": "Result" });
  fill(main, h("div", { class: "stack query" }, h("section", { class: "panel", "aria-labelledby": "query-title" },
    h("div", { class: "panel-head" }, h("div", { class: "row" }, h("h1", { id: "query-title" }, "Query"), kind), h("div", { class: "row" }, db.element, col.element)), form), result));

  // --- where
  const choice = (name) => h("option", { value: name }, name);
  function offer() {
    const cols = names.collections(kept.db);
    if (!cols.includes(kept.col)) kept.col = cols.find((name) => !isReserved(kept.db, name)) ?? cols[0] ?? kept.col;
    fill(col.field, cols.length ? cols.map(choice) : h("option", { value: "" }, "none"));
    col.field.value = kept.col ?? "";
    col.field.disabled = cols.length === 0;
    if (kept.col) names.fields(kept.db, kept.col);
  }

  async function look() {
    try {
      known = (await databases(LOCAL)).map(({ name }) => name).sort((a, b) => (a === "_system") - (b === "_system"));
    } catch (error) {
      return fill(result, failure(error), button("Try again", look));
    }
    if (!known.includes(kept.db)) kept.db = known[0] ?? null;
    fill(db.field, known.map(choice));
    db.field.value = kept.db ?? "";
    offer();
    if (!result.firstChild) {
      before();
      offerToContinue();
    }
  }

  function go([database, collection]) {
    if (database) Object.assign(kept, { db: database, col: collection ?? null });
    db.field.value = kept.db ?? "";
    offer();
  }

  function turned() {
    const now = kindOf(kept.text);
    setText(kind, NAMES[now]);
    // A command names its collections itself.
    col.element.hidden = now !== "filter" && now !== "pipeline";
    options.hidden = now !== "filter";
    const code = codeOf(kept.text);
    stepsOption.hidden = !isCommand({ kind: now }) || !(UPDATES.test(code) || DESTROYS.test(code));
    // The button rewrites the editor, so it must not discard a correction.
    if (anyway) anyway.button.disabled = kept.text !== anyway.text;
  }

  // --- what is run between begin and commit is seen by nobody else until then
  function drawTransaction() {
    const turn = (path, label, kind) => button(label, () => turnTransaction(path), kind);
    fill(transaction, kept.tx ? [h("span", { class: "chip accent" }, "in a transaction"), turn("commit", "Commit", "small primary"), turn("rollback", "Roll back", "small")]
      : turn("begin", "Begin a transaction", "ghost"));
  }

  async function turnTransaction(path) {
    if (running) return;
    try {
      const { txID = null, rev } = await api.post(`/api/tx/${path}`, undefined, kept.tx ? { txID: kept.tx } : undefined);
      kept.tx = txID;
      const said = { begin: "Transaction started. Other clients cannot see its writes until you commit.", commit: `Transaction committed at revision ${rev}.`, rollback: "Transaction rolled back. Nothing was written." }[path];
      fill(result, h("div", { class: "callout good", role: "status" }, h("p", null, said)));
      names.forget();
      offer();
    } catch (error) {
      // Where nobody knows what became of it, it can be committed again.
      if (!["busy", "no_leader", "timeout", "unavailable", "unreachable"].includes(error.code)) kept.tx = null;
      fill(result, failure(error));
    }
    drawTransaction();
  }

  // --- asking
  const inTransaction = () => (kept.tx ? { tx: kept.tx } : {});

  async function start(isExplained, here = inTransaction()) {
    if (running) return;
    const asked = { ...kept, kind: kindOf(kept.text), here, inSteps: inSteps.checked && !stepsOption.hidden };
    const code = codeOf(asked.text);
    const warning = DESTROYS.test(code) ? "This statement deletes data." : UPDATES.test(code) ? "This statement modifies the documents that it matches." : null;
    if (!isExplained && isCommand(asked) && warning
      && !await confirm({ title: "Run this statement?", text: warning + stepsWarning(asked), content: h("pre", { class: "query-asked" }, asked.text.trim()), confirm: "Run", danger: true })) return;
    await send(asked, isExplained);
  }

  function stepsWarning(asked) {
    if (!asked.inSteps) return "";
    const earlier = unfinished() ? " An earlier run is unfinished: this one starts from the first document, and that one can then no longer be continued." : "";
    return ` It runs in steps, and is not atomic.${earlier}`;
  }

  function offerToContinue() {
    const view = unfinishedView((run) => send({ ...run, kind: kindOf(run.text), here: inTransaction(), inSteps: true }, false));
    if (view) result.prepend(view);
  }

  function offerSteps(asked) {
    const stepped = { ...asked, inSteps: true };
    result.append(h("p", { class: "row" }, button("Run in steps", () => send(stepped, false), "danger"), h("span", { class: "muted" }, stepsWarning(stepped))));
  }

  async function send(asked, isExplained) {
    if (running) return;
    const { here } = asked;
    const mine = new AbortController();
    running = mine;
    busy(true);
    editor.mark(null);
    remember(asked);
    const began = performance.now();
    const waiting = h("span");
    let done = "";
    const onProgress = ({ count }) => { done = `, ${counted(count, "document")} done`; };
    const tell = () => setText(waiting, ` Running: ${duration(performance.now() - began)}${done}`);
    const ticking = setInterval(tell, 100);
    // What is quick does not flicker.
    const showing = setTimeout(() => fill(result, h("p", { class: "empty" }, h("span", { class: "spinner" }), waiting)), 150);
    try {
      const answer = await (isExplained ? explain : asked.inSteps ? runInSteps : run)(asked, { signal: mine.signal, onProgress });
      clearTimeout(showing);
      show(asked, answer, performance.now() - began);
      if (answer.warning) result.prepend(h("p", { id: "query-warning", class: "callout warn", role: "status" }, readableWarning(answer.warning)));
      if (answer.effect?.note) result.prepend(h("p", { id: "query-effect", class: "callout", role: "status" }, `Note: ${answer.effect.note}.`));
      noteMissing(asked);
    } catch (error) {
      clearTimeout(showing);
      if (mine.signal.aborted) fill(result, h("p", { class: "callout" }, "Stopped."));
      else if (error.details?.warnings) showFindings(asked, isExplained, error.details);
      else refused(asked, error, () => start(isExplained, LOCAL));
      if (error.details?.steps) offerSteps(asked);
      if (!asked.inSteps && (mine.signal.aborted || error.isUnreachable) && isCommand(asked) && !isExplained && WRITES.test(codeOf(asked.text))) result.append(h("p", { class: "callout" }, "The statement may still have been applied. Check the data before you run it again."));
      if (here.tx && error.code === "not_found" && error.details.txID !== undefined) {
        kept.tx = null;
        drawTransaction();
      }
    } finally {
      clearInterval(ticking);
      running = null;
      busy(false);
      offerToContinue();
    }
  }

  function showFindings(asked, isExplained, { warnings, confirm: comments = [] }) {
    const sendConfirmed = () => {
      if (running) return;
      const text = `${asked.text.trimEnd()}\n${comments.join(" ")}`;
      editor.put(text);
      send({ ...asked, text }, isExplained);
    };
    anyway = comments.length ? { text: asked.text, button: button(isExplained ? "Explain anyway" : "Run anyway", sendConfirmed, "danger") } : null;
    fill(result, h("div", { id: "query-findings", role: "alert" }, warnings.map((text) => h("p", { class: "callout bad" }, text)),
      h("p", { class: "row" }, "The statement was not run.", anyway?.button ?? null)));
    turned();
  }

  function busy(is) {
    const hadFocus = [begin, explaining, stop].includes(document.activeElement);
    begin.hidden = explaining.hidden = is;
    stop.hidden = !is;
    if (hadFocus) (is ? stop : begin).focus();
  }

  const calledBy = (asked) => (asked.kind === "filter" || asked.kind === "pipeline" ? [asked.col] : [...new Set(collectionsOf(asked.text).values())]);

  async function noteMissing(asked) {
    if (/^\s*INSERT\b|\.\s*(?:drop|insert\w*)\s*\(/i.test(codeOf(asked.text))) return;
    const shown = result.firstChild;
    // A collection that a transaction creates is not listed before the commit.
    const notices = await missingNotices(asked.db, calledBy(asked), !asked.here.tx);
    if (result.firstChild === shown) result.prepend(...notices.map((notice) => h("p", { class: "callout warn", role: "status" }, notice)));
  }

  function show(asked, answer, took) {
    if (answer.plan) {
      fill(result, planView(answer.plan, { advise: (paths) => advise(asked, paths) }));
      return say("showing the query plan");
    }
    if (answer.rows === undefined || answer.rows === null) {
      names.forget();
      offer();
      fill(result, h("div", { class: "callout good", role: "status" }, h("p", null, answer.message)));
      return;
    }
    const { db: database } = asked;
    const called = calledBy(asked);
    // Only documents as they are stored have an address.
    const isDocuments = asked.kind === "filter" || (called.length === 1 && /^\s*(?:db\s*\.\s*[\w-]+\s*\.\s*find|FIND\s+IN|SELECT\s+\*(?!\s*FROM\s*\())/i.test(asked.text));
    fill(result, resultView({
      answer,
      more: (after, limit) => run(asked, { after, limit }),
      name: called[0] ?? "result",
      link: (literal) => (isDocuments && (literal[0] === "\"" || isBson(database)) ? href(database, called[0], idOf(literal, isBson(database))) : null),
      isBson: isBson(database),
      took: duration(took),
      empty: asked.kind === "filter" && !/\w/.test(asked.text) ? "This collection is empty." : "No results.",
    }));
    say(counted(answer.rows.length, "row"));
  }

  function refused(asked, error, again) {
    const place = error.code === "bad_request" ? (error.details?.from === undefined && error.details?.line > 0 && error.details.at >= 0
      ? rangeOf(asked.text, error.details.at) : placeOf(asked.text, asked.kind, error)) : null;
    // It may have been changed meanwhile.
    const isThere = place && kept.text === asked.text;
    if (isThere) editor.mark(place);
    fill(result, failure(error), isThere ? h("p", { class: "row", id: "query-wrong" }, `Line ${place.line}, column ${place.column}`,
      button("Go to error", () => editor.focus(place.from), "small")) : null,
    error.code === "no_leader" && asked.here !== LOCAL && !asked.here.tx ? h("p", { class: "row" }, button("Read from this node", again), h("span", { class: "muted" }, "Its data may be stale.")) : null);
  }

  // --- what would help
  function advise(asked, paths) {
    const [name = asked.col] = asked.kind === "filter" ? [] : collectionsOf(asked.text).values();
    if (isReserved(asked.db, name)) return null;
    if (!session.mayChangeSchema(asked.db)) return h("span", { class: "muted" }, "Creating an index requires the owner role.");
    return button("Create this index", async () => {
      const made = await newIndex({ db: asked.db, col: name }, { paths, fields: names.fields(asked.db, name) });
      if (made) start(true);
    }, "primary");
  }

  function before() {
    const choose = (one) => {
      Object.assign(kept, { sort: "", fields: "" }, Object.fromEntries(Object.entries(one).filter(([name, value]) => name in kept && value !== undefined)));
      if (!known.includes(kept.db)) kept.db = known[0] ?? null;
      for (const name of ["sort", "fields"]) document.getElementById(`query-${name}`).value = kept[name];
      editor.put(kept.text);
      go([]);
      editor.focus();
    };
    fill(result, h("div", { class: "columns" }, historyList(choose), h("div", null, h("div", { class: "panel-head" }, h("h2", null, "Examples")),
      h("ul", { class: "query-history" }, EXAMPLES.map(([text, about]) => h("li", null, h("button", { type: "button", class: "query-past", onclick: () => choose({ text }) },
        h("code", null, text), h("span", { class: "muted small-text" }, `${NAMES[kindOf(text)]}: ${about}`))))))));
  }

  busy(false);
  drawTransaction();
  turned();
  go(route);
  look();
  editor.focus();
  return Object.assign(() => running?.abort("left"), { go });
}
