// Runs an update or a delete of any size, with one request for each step.
//
//   runInSteps(asked, { signal, onProgress })   { message, count, warning }; `asked.token` continues a run
//   unfinished()                                { text, db, token, count } of the run that has not ended, or null
//   unfinishedView(onContinue)                  says how much of that run is done, and offers to continue it

import { storageKey } from "../../address.js";
import { api, session } from "../../api.js";
import { button } from "../../dialog.js";
import { h } from "../../dom.js";
import { counted } from "../../format.js";

/**
 * @typedef {{ text: string, db: string, token: string, count: number }} Run
 * @typedef {{ text: string, db: string, token?: string, count?: number, here?: { tx?: string } }} Asked
 * @typedef {Error & { code: string, details?: { resumable?: boolean } }} Failure
 */

// The token is stored before each step, so a run can also continue after a reload.
const UNFINISHED = storageKey("jettra-steps");
const TRANSIENT = ["busy", "no_leader", "timeout", "unavailable", "unreachable"];
const MAX_ATTEMPTS = 5;
const RETRY_DELAY_MS = 1000;

/**
 * A token works only for its user, and another one can sign in after a login has ended.
 * @returns {Map<string | null, Run>}
 */
const runsByUser = () => new Map(JSON.parse(sessionStorage.getItem(UNFINISHED) ?? "[]"));

/**
 * @param {string | null} user
 * @param {Run | null} run null forgets the user's run
 */
function store(user, run) {
  const runs = runsByUser();
  if (run) runs.set(user, run);
  else runs.delete(user);
  sessionStorage.setItem(UNFINISHED, JSON.stringify([...runs]));
}

/** @returns {Run | null} */
export const unfinished = () => runsByUser().get(session.user) ?? null;

session.addEventListener("change", () => {
  if (session.mode === "signed-out" && session.hasLeft) sessionStorage.removeItem(UNFINISHED);
});

/**
 * A token's step is applied once, however often it is sent.
 * @param {Asked} asked
 * @param {string} steps "start", or the token of the step
 * @param {AbortSignal} signal
 */
async function send({ text, db, here }, steps, signal) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await api.request("POST", "/api/command", { query: { db, tx: here?.tx, timeout: "60s", steps }, body: { command: text }, signal });
    } catch (thrown) {
      const error = /** @type {Failure} */ (thrown);
      if (signal.aborted || attempt === MAX_ATTEMPTS || !TRANSIENT.includes(error.code)) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
    }
  }
}

/**
 * @param {Asked} asked
 * @param {{ signal: AbortSignal, onProgress: (run: Run) => void }} options
 */
export async function runInSteps(asked, { signal, onProgress }) {
  const { user } = session;
  /** @type {{ next?: string, count: number, message?: string }} */
  let totals = { next: asked.token, count: asked.count ?? 0 };
  let warning = null;
  if (!asked.token) ({ data: totals, warning } = await send(asked, "start", signal));

  while (totals.next) {
    const run = { text: asked.text, db: asked.db, token: totals.next, count: totals.count };
    store(user, run);
    onProgress(run);
    try {
      totals = (await send(asked, run.token, signal)).data;
    } catch (thrown) {
      const error = /** @type {Failure} */ (thrown);
      if (error.details?.resumable === false) {
        store(user, null);
        error.message += ` (${counted(run.count, "document")} done)`;
      }
      throw error;
    }
  }

  store(user, null);
  return { message: totals.message, count: totals.count, warning };
}

/** @param {(run: Run) => void} onContinue */
export function unfinishedView(onContinue) {
  const run = unfinished();
  if (!run) return null;

  const discard = () => {
    store(session.user, null);
    view.remove();
  };
  const view = h("div", { class: "callout warn", id: "query-unfinished", role: "status" },
    h("p", null, `This statement in ${run.db} is unfinished: ${counted(run.count, "document")} done, and one further step may have been applied. Continue changes no document twice.`),
    h("pre", { class: "query-asked" }, run.text.trim()),
    h("p", { class: "row" }, button("Continue", () => onContinue(run), "primary"), button("Leave it unfinished", discard)));
  return view;
}
