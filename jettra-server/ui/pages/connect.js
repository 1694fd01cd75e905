// The Connect page: a program for each kind of client, with this cluster's addresses.

import { BASE_URL } from "../address.js";
import { api, session } from "../api.js";
import { failure } from "../dialog.js";
import { fill, h } from "../dom.js";
import { isLinkable } from "../notices.js";
import { waiting } from "../show.js";
import { commandView } from "../terminal.js";
import * as snippets from "./connect/snippets.js";
import { databases, LOCAL } from "./data/store.js";

/** @typedef {{nodes?: {url: string}[], drivers: snippets.Drivers}} Cluster */

/** @param {HTMLElement} main */
export function connectPage(main) {
  /** @type {Cluster | undefined} */
  let cluster;
  const db = h("select", { id: "connect-db", onchange: draw });
  const ca = h("input", { type: "text", id: "connect-ca", placeholder: "Only for a private authority", oninput: draw });
  const sections = h("div", { class: "stack" }, waiting());
  const advice = session.user
    ? "Each program lists a database's collections. Put the password in the environment variable JETTRA_PASSWORD."
    : "Each program lists a database's collections. Until a password is set, run it on the node's machine, as the node's user.";

  fill(main, h("div", { class: "stack" },
    h("section", { class: "panel" }, h("h1", { tabindex: "-1" }, "Connect"), h("p", { class: "muted" }, advice),
      h("div", { class: "row" }, h("label", { class: "field" }, h("span", null, "Database"), db),
        location.protocol === "https:" && h("label", { class: "field" }, h("span", null, "CA file"), ca))),
    sections));

  function draw() {
    if (!cluster) return;
    // A standalone node lists no members.
    const { nodes = [], drivers } = cluster;
    const isDirect = nodes.some(({ url }) => isLinkable(url, cluster));
    const isIndirect = nodes.length > 0 && !isDirect;
    const urls = isDirect ? nodes.map(({ url }) => url) : [BASE_URL];
    const target = { urls, isIndirect, db: db.value, user: session.user, ca: ca.value.trim() };

    /** @type {(id: string, title: string, ...content: unknown[]) => HTMLElement} */
    const section = (id, title, ...content) => h("section", { class: "panel stack code-blocks", id: `connect-${id}` }, h("h2", null, title), content);
    fill(sections,
      section("shell", "Shell", commandView("Omit -c and its argument for a prompt", snippets.shell(target))),
      section("curl", "HTTP", commandView("Any node accepts any request", snippets.curl(target))),
      section("rust", "Rust", commandView("Needs jettra-client, and tokio with macros and rt-multi-thread", snippets.rust(target))),
      section("driver", "MongoDB drivers", drivers.hosts.length === 0
        ? h("p", null, "No node accepts drivers. Start the nodes with ", h("code", null, "--mongo-port 27017"), ".")
        : [commandView("Python, with pymongo", snippets.python(target, drivers)),
          commandView("The connection string for any driver", snippets.connectionString(target, drivers)),
          isIndirect && h("p", { class: "callout warn" }, "These are the nodes' own addresses. You opened this page at another one, so a driver may not reach them from here.")]));
  }

  const requests = [api.get("/api/cluster"), api.get("/api/federated/config", { drivers: true }), databases(LOCAL)];
  Promise.all(requests).then(([status, { drivers }, all]) => {
    const names = all.map((/** @type {{name: string}} */ { name }) => name).sort(
      (/** @type {string} */ a, /** @type {string} */ b) => Number(a === "_system") - Number(b === "_system"));
    if (names.length === 0) return fill(sections, h("p", { class: "empty" }, "You have no access to any database."));
    fill(db, names.map((/** @type {string} */ name) => h("option", { value: name }, name)));
    cluster = { ...status, drivers };
    draw();
  }, (error) => fill(sections, failure(error)));
}
