// Lets the Data page read this node's own copy while the cluster has no majority.

import { button, failure } from "../../dialog.js";
import { h } from "../../dom.js";

/**
 * @typedef {object} Consistency
 * @property {string} [level] The parameter `consistency` for reads.
 * @property {HTMLElement} element The warning that is shown during local reads.
 * @property {(error: any, retry: () => void) => unknown[]} failure Shows a failed read with its remedies.
 */

/**
 * @param {() => void} reload Reads again whatever the page shows.
 * @returns {Consistency}
 */
export function consistencyPart(reload) {
  /** @type {(isLocal: boolean) => void} */
  const choose = (isLocal) => {
    part.level = isLocal ? "local" : undefined;
    part.element.hidden = !isLocal;
    reload();
  };

  /** @type {Consistency} */
  const part = {
    element: h("div", { class: "callout warn row spread", id: "stale-reads", role: "status", hidden: true },
      "This is this node's own copy, which may be stale.", button("Read the latest data", () => choose(false), "small")),
    failure: (error, retry) => [failure(error), error.code !== "bad_request" && h("p", { class: "row" }, button("Try again", retry),
      ["no_leader", "timeout"].includes(error.code) && !part.level && button("Read from this node", () => choose(true)))],
  };
  return part;
}
