// Shows and edits a user's roles, each on one database or on all.

import { button } from "../../dialog.js";
import { h } from "../../dom.js";
import { seen } from "../../json.js";

/**
 * @typedef {{role: string, db: string}} Grant
 * @typedef {{role: string, allowed_dbs: string[], roles?: Grant[]}} User
 */

/** @type {Record<string, string | undefined>} */
const OWN_ROLES = {
  reader: "reads documents",
  writereader: "reads and writes documents",
  owner: "also changes collections and indexes",
  admin: "has full access",
};
const DATABASE_ROLES = ["read", "readWrite", "dbAdmin", "dbOwner", "userAdmin", "enableSharding"];
const CLUSTER_ROLES = ["backup", "restore", "clusterMonitor", "clusterManager", "clusterAdmin", "hostManager", "root",
  "readAnyDatabase", "readWriteAnyDatabase", "dbAdminAnyDatabase", "userAdminAnyDatabase"];
const GROUPS = { JettraDB: Object.keys(OWN_ROLES), "MongoDB, on a database": DATABASE_ROLES, Cluster: CLUSTER_ROLES };

/** @type {(role: string) => boolean} */
const isClusterWide = (role) => role === "admin" || CLUSTER_ROLES.includes(role);

/** @type {(user: User) => Grant[]} */
export function grantsOf({ role, allowed_dbs: databases, roles }) {
  return roles ?? (role === "admin" ? ["*"] : databases).map((db) => ({ role, db }));
}

/** @type {(user: User) => HTMLElement} */
export function rolesView(user) {
  const grants = grantsOf(user);
  const items = [...new Set(grants.map(({ role }) => role))].map((role) => {
    const names = grants.filter((grant) => grant.role === role).map(({ db }) => (db === "*" ? "all databases" : db));
    return h("li", null, h("span", { class: "chip", title: OWN_ROLES[role] }, role),
      !isClusterWide(role) && [" on ", h("bdi", null, seen(names.join(", ")))]);
  });
  return items.length ? h("ul", null, items) : h("span", { class: "muted" }, "none");
}

/**
 * The fields of a request that changes the roles of `user`, or of a new user, to `wanted`.
 * @type {(user: User | null, wanted: Grant[]) => object}
 */
export function roleChanges(user, wanted) {
  /** @type {(all: Grant[], others: Grant[]) => Grant[]} */
  const without = (all, others) => all.filter((a) => !others.some((b) => a.role === b.role && a.db === b.db));
  const before = user ? grantsOf(user) : [];
  const grant = without(wanted, before);
  const revoke = without(before, wanted);
  if (user && grant.length + revoke.length === 0) return {};

  // Sending only the difference preserves the concurrent changes of another administrator.
  return user ? { grant, revoke } : { roles: wanted };
}

/**
 * A list with a row for each grant. `value` throws if a row is incomplete.
 * @type {(grants: Grant[]) => {element: HTMLElement, value: () => Grant[]}}
 */
export function rolesEditor(grants) {
  /** @type {Set<{role: HTMLSelectElement, db: HTMLInputElement}>} */
  const rows = new Set();
  const list = h("ul", { class: "dialog-rows", id: "user-roles" });

  /** @type {(grant: Grant) => HTMLElement} */
  const add = (grant) => {
    const role = roleSelect(grant.role);
    const db = h("input", { type: "text", value: grant.db, "aria-label": "Database", placeholder: "Database" });
    role.onchange = () => { db.disabled = isClusterWide(role.value); };
    db.disabled = isClusterWide(grant.role);

    const row = { role, db };
    const remove = () => rows.delete(row) && item.remove();
    /** @type {HTMLElement} */
    const item = h("li", null, role, db, button("Remove", remove, "small ghost"));
    rows.add(row);
    list.append(item);
    return role;
  };
  grants.forEach(add);

  return {
    element: h("div", { class: "field", role: "group", "aria-label": "Roles" },
      h("span", null, "Roles, each on one database (* for all)"), list,
      h("div", null, button("Add a role", () => add({ role: "reader", db: "" }).focus(), "small"))),
    value: () => [...rows].map(({ role, db }) => {
      if (!db.disabled && !db.value.trim()) throw new Error(`Enter a database for the role ${role.value}.`);
      return { role: role.value, db: db.disabled ? "*" : db.value.trim() };
    }),
  };
}

/** @type {(chosen: string) => HTMLSelectElement} */
function roleSelect(chosen) {
  /** @param {string} value */
  const option = (value) =>
    h("option", { value, selected: value === chosen }, OWN_ROLES[value] ? `${value}: ${OWN_ROLES[value]}` : value);
  const groups = Object.entries(GROUPS).map(([label, roles]) => h("optgroup", { label }, roles.map(option)));
  const isKnown = Object.values(GROUPS).flat().includes(chosen);
  return h("select", { "aria-label": "Role" }, groups, !isKnown && option(chosen));
}
