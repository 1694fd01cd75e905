// Commands for a POSIX shell, as the UI shows them.

import { copyButton, h } from "./dom.js";

/**
 * Uses double quotes if nothing in the text is special inside them.
 * @type {(text: string, always?: boolean) => string}
 */
export function quoted(text, always = false) {
  if (!always && /^[\w.@%+=:,/-]+$/.test(text)) return text;
  if (!/["$`\\!]/.test(text)) return `"${text}"`;
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * One argument of a command of jettra-shell.
 * @type {(text: string) => string}
 */
export function shellWord(text) {
  return /^[^\s;'"{[#]+$/.test(text) ? text : `"${text.replaceAll("\\", "\\\\").replaceAll("\"", "\\\"")}"`;
}

/** @type {(title: string, text: string) => HTMLElement} */
export const commandView = (title, text) => h("div", { class: "command" }, h("span", null, title), h("pre", null, text), copyButton(text));
