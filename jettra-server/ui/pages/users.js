// The Users page: who there is, what they may do, and in which databases.
//
//   usersPage(main)

import { api, session } from "../api.js";
import { button, confirm, failure, openDialog } from "../dialog.js";
import { fill, h, say } from "../dom.js";
import { dateOf } from "../format.js";
import { grantsOf, roleChanges, rolesEditor, rolesView } from "./users/roles.js";

const HOUR = 3_600_000;
// How long the old password stays valid after a change.
const RETENTIONS = [["", "Not at all"], [HOUR, "For 1 hour"], [24 * HOUR, "For 1 day"], [7 * 24 * HOUR, "For 7 days"], ["open", "Until it is discarded"]];

function retentionOptions(choice) {
  if (!choice) return {};
  return choice === "open" ? { retain_old_password: true } : { retain_for_ms: Number(choice) };
}

function retainedView({ expires, last_used: lastUsed }) {
  const until = expires ? `until ${dateOf(expires)}` : "until it is discarded";
  return h("p", { class: "muted" }, `The old password is valid ${until}. ${lastUsed ? `Last used ${dateOf(lastUsed)}.` : "Not used since the change."}`);
}

export function usersPage(main) {
  const list = h("tbody");
  const outcome = h("div", { "aria-live": "polite" });
  const head = (name) => h("th", { scope: "col" }, name);
  const mayUse = ["*", ...session.permissions.keys()].some((db) => session.can("manageUsers", db));
  fill(main, h("section", { class: "panel", "aria-labelledby": "users-title", id: "users" },
    h("div", { class: "panel-head" }, h("h1", { id: "users-title", tabindex: "-1" }, "Users"),
      mayUse ? button("New user", () => edit(null), "primary") : h("span", { class: "muted" }, "This page requires the admin or userAdmin role.")),
    outcome,
    mayUse ? h("div", { class: "table-wrap" }, h("table", { class: "cards" }, h("thead", null, h("tr", null, head("Name"), head("Roles"), head(""))), list)) : null));

  async function refresh() {
    try {
      const all = mayUse ? await api.get("/api/users") : [];
      fill(list, all.length ? all.map(row) : h("tr", null, h("td", { colspan: 3, class: "empty" }, "There are no users yet: set a password for admin first.")));
    } catch (error) {
      fill(outcome, failure(error));
    }
  }

  function row(user) {
    const action = (label, act) => h("button", { type: "button", class: "small", "aria-label": `${label} ${user.username}`, onclick: act }, label);
    return h("tr", { data: { user: user.username } }, h("th", { scope: "row" }, h("bdi", null, user.username)),
      h("td", { "data-label": "Roles" }, rolesView(user), user.retained_password ? retainedView(user.retained_password) : null),
      h("td", { "data-label": "" }, h("div", { class: "row" }, action("Edit", () => edit(user)),
        user.retained_password ? action("Discard old password", () => discard(user.username)) : null, action("Delete", () => remove(user.username)))));
  }

  async function edit(user) {
    const field = (label, control) => h("label", { class: "field" }, h("span", null, label), control);
    const input = (properties) => h("input", { type: "text", autocomplete: "off", spellcheck: "false", ...properties });
    const name = input({ id: "user-name", value: user?.username ?? "", disabled: user !== null });
    const roles = rolesEditor(user ? grantsOf(user) : [{ role: "reader", db: "*" }]);
    const keeps = h("input", { type: "checkbox", id: "user-keeps" });
    const retention = h("select", { id: "user-retention" }, RETENTIONS.map(([value, label]) => h("option", { value }, label)));
    const password = input({ id: "user-password", type: "password", autocomplete: "new-password" });
    // One's own is changed with the one before it only.
    const isOwn = user !== null && user.username === session.user;
    const before = input({ id: "user-old-password", type: "password", autocomplete: "current-password" });
    const wrong = h("div", { "aria-live": "polite" });
    const form = h("form", { novalidate: true }, field("Name", name), roles.element,
      isOwn ? field("Current password (required to change it)", before) : null,
      field(user ? "New password (leave empty to keep the current one)" : "Password (at least 8 characters)", password),
      user ? field("Keep the old password valid", retention) : null,
      user ? h("div", { class: "field" }, h("label", null, keeps, " Keep open connections after a password change")) : null, wrong);
    const dialog = openDialog({ title: user ? `Edit ${user.username}` : "New user", content: form });
    const done = async () => {
      try {
        const body = roleChanges(user, roles.value());
        const keepConnections = keeps.checked || undefined;
        const retains = retentionOptions(retention.value);
        if (password.value && !isOwn) Object.assign(body, { password: password.value, keep_connections: keepConnections }, retains);
        if (isOwn && password.value) {
          const passwords = { oldPassword: before.value, newPassword: password.value, keepConnections };
          await api.request("POST", "/api/change-password", { body: passwords, query: retains, keepsSession: true });
          before.value = password.value;
          await session.signIn(user.username, password.value);
          password.value = before.value = "";
        }
        if (!user) await api.post("/api/users", { ...body, username: name.value.trim() });
        else if (Object.keys(body).length) await api.put("/api/users", body, { id: user.username });
        dialog.close(true);
      } catch (error) {
        fill(wrong, failure(error));
      }
    };
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      done();
    });
    fill(dialog.actions, button("Cancel", () => dialog.close(null), "ghost"), button(user ? "Save" : "Create", done, "primary"));
    if (!user) name.focus();
    if (await dialog.closed) {
      say("saved");
      refresh();
    }
  }

  async function discard(name) {
    const text = "Clients that still use it, or that have logged in with it, are rejected.";
    if (!await confirm({ title: `Discard the old password of ${name}?`, text, confirm: "Discard", danger: true })) return;
    try {
      await api.put("/api/users", { discard_old_password: true }, { id: name });
      fill(outcome);
    } catch (error) {
      fill(outcome, failure(error));
    }
    refresh();
  }

  async function remove(name) {
    if (!await confirm({ title: `Delete ${name}?`, text: "The user's active sessions are revoked.", confirm: "Delete", danger: true })) return;
    try {
      await api.delete("/api/users", { id: name });
      fill(outcome);
    } catch (error) {
      fill(outcome, failure(error));
    }
    refresh();
  }

  refresh();
  return () => {};
}
