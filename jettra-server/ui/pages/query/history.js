// What was asked before, newest first: kept in this browser, for each user apart.
//
//   remember({ text, kind, db, col, sort, fields })
//   historyList(choose)     an element; choose(one of them)

import { storageKey } from "../../address.js";
import { session } from "../../api.js";
import { button } from "../../dialog.js";
import { fill, h } from "../../dom.js";
import { ago } from "../../format.js";
import { seen } from "../../json.js";

const [KEPT, LONGEST, SHOWN] = [50, 20_000, 300];
const HAS_PASSWORD = /\b(?:pwd|createUser|updateUser|changeUserPassword)\b|\.\s*auth\s*\(/;
const key = () => storageKey(`jettra-queries/${session.user ?? ""}`);

function read() {
  try {
    const kept = JSON.parse(localStorage.getItem(key()));
    return Array.isArray(kept) ? kept.filter((one) => typeof one?.text === "string") : [];
  } catch {
    return [];
  }
}

const same = (a, b) => ["text", "db", "col", "sort", "fields"].every((name) => a[name] === b[name]);

export function remember(asked) {
  if (!asked.text.trim() || asked.text.length > LONGEST || HAS_PASSWORD.test(asked.text)) return;
  const { text, kind, db, col, sort, fields } = asked;
  // A command says the rest itself.
  const one = { text, db, ...(kind === "filter" ? { col, sort, fields } : kind === "pipeline" ? { col } : null), time: Date.now() };
  write([one, ...read().filter((other) => !same(one, other))].slice(0, KEPT));
}

function write(all) {
  try {
    localStorage.setItem(key(), JSON.stringify(all));
  } catch { /* storage is full, or closed to this page: then it is not kept */ }
}

export function historyList(choose) {
  const list = h("ul", { class: "query-history", id: "query-history" });
  const element = h("div", null);
  const draw = () => {
    const all = read();
    fill(list, all.map((one) => h("li", null, h("button", { type: "button", class: "query-past", onclick: () => choose(one) },
      h("code", null, one.text.slice(0, SHOWN).split("\n").map((line) => seen(line)).join("\n")), h("span", { class: "muted small-text" }, [one.db, one.col, one.sort && `sorted by ${one.sort}`, ago(one.time)].filter(Boolean).join(" · "))))));
    fill(element, h("div", { class: "panel-head" }, h("h2", null, "History"), all.length ? button("Clear history", () => {
      write([]);
      draw();
    }, "small ghost") : null), all.length ? list : h("p", { class: "muted" }, "Queries that you run appear here. They are stored in this browser only."));
  };
  draw();
  return element;
}
