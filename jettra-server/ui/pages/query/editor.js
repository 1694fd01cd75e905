// A text field for queries: coloured, with a list of what may follow, and a mark where an error lies.
//
//   queryEditor({ value, known, oninput, onrun })    { element, area, mark(range | null), put(text), focus() }
//       known(text)  what complete() wants to know of the text;   onrun  Ctrl + Enter
//
// The field's own letters are not seen: the same text lies under it in colours, in the same places, and gives the field
// its height.

import { fill, h, say } from "../../dom.js";
import { counted } from "../../format.js";
import { complete, WORDS } from "./complete.js";
import { kindOf } from "./language.js";

// Beyond, colours would slow the typing down.
const COLOURED = 20_000;
const TOKEN = /("(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?)(\s*:)?|(\$\w+|[\p{L}_][\p{L}\p{N}_]*)(\s*:)?|(-?\d[\d.]*(?:[eE][+-]?\d+)?)|[^"'$\p{L}_\d-]+|[^]/gu;

function coloured(text) {
  if (text.length > COLOURED) return text;
  const isData = !["sql", "jql"].includes(kindOf(text));
  return [...text.matchAll(TOKEN)].map(([all, quote, colon, word, after, number]) => {
    const part = quote ?? word ?? number;
    const kind = quote ? (colon && isData ? (quote[1] === "$" ? "operator" : "name") : "string") : number ? "number"
      : !word ? null : word[0] === "$" ? "operator" : after && isData ? "name"
      : (isData ? ["true", "false", "null"].includes(word) : WORDS.has(word.toUpperCase())) ? "word" : null;
    return kind ? [h("span", { class: `query-${kind}` }, part), all.slice(part.length)] : all;
  });
}

export function queryEditor({ value, known, oninput, onrun }) {
  const ink = h("pre", { class: "query-ink", "aria-hidden": "true" });
  // Has what must be measured or marked at a place of the text, and no letters to see.
  const places = h("pre", { class: "query-places", "aria-hidden": "true" });
  const area = h("textarea", { id: "query", class: "query-text", rows: 1, spellcheck: "false", autocapitalize: "off", autocomplete: "off", value,
    "aria-label": "Query", "aria-autocomplete": "list", "aria-haspopup": "listbox", "aria-controls": "query-list", "aria-describedby": "query-keys" });
  const list = h("ul", { id: "query-list", class: "query-list", role: "listbox", "aria-label": "Suggestions", hidden: true });
  const frame = h("div", { class: "query-frame" }, h("div", { class: "query-sheet" }, places, ink, area));
  const element = h("div", { class: "query-editor" }, frame, list);
  let [found, chosen] = [null, 0];

  // A last line that is empty has a height only with something in it.
  const draw = () => fill(ink, coloured(area.value), "\u200b");

  function close() {
    found = null;
    list.hidden = true;
    area.removeAttribute("aria-activedescendant");
  }

  function choose(at) {
    chosen = (at + found.items.length) % found.items.length;
    [...list.children].forEach((item, i) => item.setAttribute("aria-selected", String(i === chosen)));
    const item = list.children[chosen];
    // Only the list moves, never the page.
    list.scrollTop = Math.min(Math.max(list.scrollTop, item.offsetTop + item.offsetHeight - list.clientHeight), item.offsetTop);
    area.setAttribute("aria-activedescendant", item.id);
  }

  function suggest() {
    const caret = area.selectionStart;
    found = caret === area.selectionEnd ? complete(area.value, caret, known(area.value)) : null;
    if (!found) return close();
    fill(list, found.items.map((item, i) => h("li", { id: `query-item-${i}`, role: "option", onmousedown: (event) => {
      event.preventDefault();
      take(i);
    } }, h("bdi", null, item.label), h("span", { class: "muted" }, item.kind))));
    const anchor = h("span", null, "\u200b");
    fill(places, area.value.slice(0, found.from), anchor, area.value.slice(found.from));
    list.hidden = false;
    list.style.top = `${anchor.offsetTop + anchor.offsetHeight - frame.scrollTop + 2}px`;
    list.style.left = `${Math.max(0, Math.min(anchor.offsetLeft, element.clientWidth - list.offsetWidth - 8))}px`;
    choose(0);
    say(counted(found.items.length, "suggestion"));
  }

  function take(at) {
    const { from, to, items } = found;
    area.setRangeText(items[at].text, from, to, "end");
    close();
    changed();
    // Behind a collection's name or a bracket there is more to choose from.
    if (/[.(]$/.test(items[at].text)) suggest();
  }

  function changed() {
    fill(places);
    draw();
    oninput(area.value);
  }

  area.addEventListener("input", (event) => {
    changed();
    const last = area.value.slice(0, area.selectionStart).at(-1) ?? " ";
    if (event.inputType?.startsWith("insert") && /[\p{L}\p{N}_$."']/u.test(last)) suggest();
    else if (found && event.inputType?.startsWith("delete") && /\S/.test(last)) suggest();
    else close();
  });
  area.addEventListener("keydown", (event) => {
    const { key } = event;
    const isCommand = event.ctrlKey || event.metaKey;
    if (isCommand && key === "Enter") {
      close();
      onrun();
    } else if (isCommand && key === " ") suggest();
    else if (!found || isCommand || event.isComposing) return;
    else if (key === "ArrowDown" || key === "ArrowUp") choose(chosen + (key === "ArrowDown" ? 1 : -1));
    else if (key === "Enter" && found.items[chosen].text.trimEnd().toLowerCase() === found.typed.toLowerCase()) return close(); // a new line
    else if (key === "Enter" || (key === "Tab" && !event.shiftKey)) take(chosen);
    else if (key === "Escape") close();
    else return;
    event.preventDefault();
  });
  for (const event of ["blur", "pointerdown"]) area.addEventListener(event, close);
  draw();

  return {
    element,
    area,
    put(text) {
      area.value = text;
      close();
      changed();
    },
    // Shows where an error lies and puts the caret there.
    mark(range) {
      fill(places, range ? [area.value.slice(0, range.from), h("mark", null, area.value.slice(range.from, range.to) || " "), area.value.slice(range.to)] : null);
    },
    focus: (at = area.value.length) => {
      area.focus();
      area.setSelectionRange(at, at);
    },
  };
}
