// What is said above every page: protected mode, and a node that does not answer.
//
//   protectedNotice(), connectionNotice()    elements that show and hide themselves

import { BASE_URL } from "./address.js";
import { api, session } from "./api.js";
import { button, failure, openDialog } from "./dialog.js";
import { copyButton, fill, h, say, setText } from "./dom.js";
import { duration } from "./format.js";
import { live } from "./live.js";

export function protectedNotice() {
  const notice = h("section", { class: "notice warn", "aria-label": "Protected mode", id: "protected" },
    h("p", null, h("strong", null, "Protected mode. "),
      "No admin password is set. The user who runs this node has full access from this machine; all other clients are rejected."),
    button("Set a password", setPassword));
  const turn = () => { notice.hidden = session.mode !== "protected"; };
  session.addEventListener("change", turn);
  turn();
  return notice;
}

function setPassword() {
  const field = (label, properties) => h("label", { class: "field" }, h("span", null, label), h("input", properties));
  const first = field("New password for admin", { type: "password", autocomplete: "new-password", id: "new-password" });
  const again = field("Confirm password", { type: "password", autocomplete: "new-password", id: "new-password-again" });
  const wrong = h("p", { class: "field-error", role: "alert" });
  const outcome = h("div");
  const curl = `curl -X POST ${BASE_URL}/api/change-password -d '{"newPassword":"…"}'`;
  const form = h("form", null, h("input", { type: "text", autocomplete: "username", value: "admin", hidden: true }),
    first, again, wrong, outcome,
    h("div", { class: "command" }, h("span", null, "Equivalent curl command, run on this machine"), h("pre", null, curl), copyButton(curl)));
  const dialog = openDialog({ title: "Set the admin password", content: form });
  const done = async () => {
    const [password, repeated] = [first, again].map((f) => f.querySelector("input").value);
    setText(wrong, new TextEncoder().encode(password).length < 8 ? "The password must be at least 8 bytes long." : password !== repeated ? "The passwords do not match." : "");
    if (wrong.textContent) return;
    save.disabled = true;
    try {
      await api.post("/api/change-password", { newPassword: password });
      await session.signIn("admin", password);
      dialog.close();
      say("the password is set; signed in as admin");
    } catch (error) {
      fill(outcome, failure(error));
      save.disabled = false;
    }
  };
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    done();
  });
  const save = button("Set password", done, "primary");
  fill(dialog.actions, button("Cancel", () => dialog.close(), "ghost"), save);
  first.querySelector("input").focus();
}

export function connectionNotice() {
  const title = h("strong");
  const text = h("span");
  const others = h("ul", { class: "row" });
  const notice = h("section", { class: "notice bad", "aria-label": "Connection", id: "lost", hidden: true },
    h("p", null, title, " ", text), others);
  const tell = () => {
    const silent = live.error?.isUnreachable !== false;
    setText(title, silent ? "This node is not responding." : "This node is not sending status updates.");
    const down = Date.now() - (live.downSince ?? Date.now());
    setText(text, `Disconnected ${down < 1000 ? "just now" : `for ${duration(down)}`}${silent ? "" : `: ${live.error.message}`}. ${
      live.cluster ? "Showing the last known state. " : ""}Reconnecting automatically.`);
  };
  let ticking = null;
  live.addEventListener("connection", () => {
    const was = !notice.hidden;
    notice.hidden = !live.isDown;
    if (live.isDown === was) return;
    clearInterval(ticking);
    if (!live.isDown) return say("reconnected to this node");
    tell();
    ticking = setInterval(tell, 1000);
    say("this node is not responding");
    const known = (live.cluster?.nodes ?? []).filter((n) => n.id !== live.cluster.nodeId);
    fill(others, known.length ? h("li", null, "Other nodes:") : null,
      known.map((n) => h("li", null, isLinkable(n.url) ? h("a", { href: n.url, rel: "noreferrer" }, n.id) : `${n.id} (${n.url})`)));
  });
  return notice;
}

// A member's URL becomes a link only if this page was opened at the URL that its own node advertises. Behind a tunnel or
// a mapped port, the link could lead to another cluster.
export function isLinkable(url, cluster = live.cluster) {
  const own = cluster?.nodes?.find((n) => n.id === cluster.nodeId);
  const origin = (text) => new URL(text).origin.replace("//localhost:", "//127.0.0.1:");
  const isWeb = (text) => /^https?:\/\//.test(text);
  return isWeb(url) && isWeb(own?.url) && origin(own.url) === origin(location.href);
}
