// @ts-check
/// <reference lib="dom" />
// Parts that several pages use.

import { h } from "./dom.js";
import { number, percent } from "./format.js";

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {"good" | "note" | "warning" | "critical" | "neutral"} Tone */
/**
 * @typedef {object} Page
 * @property {string} title
 * @property {string} purpose
 * @property {() => import("./api.js").Source<unknown>[]} sources what is polled while the page shows
 * @property {() => Child} view
 */

/** Each tone has a sign, so that it does not depend on colour. */
const SIGNS = { good: "✓", note: "i", warning: "!", critical: "✕", neutral: "·" };

/** @param {Tone} tone */
export function sign(tone) {
  return h(`span.sign.${tone}`, { role: "img", "aria-label": tone, "data-sign": SIGNS[tone] });
}

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return h(`span.badge.${tone}`, {}, text);
}

/**
 * @param {Tone} tone
 * @param {Child[]} content
 */
export function notice(tone, ...content) {
  return h(`div.notice.${tone}`, {}, sign(tone), h("div", {}, content));
}

/**
 * @param {string} title
 * @param {Child} aside
 * @param {Child[]} content
 */
export function card(title, aside, ...content) {
  const header = h("header", {}, h("h2", {}, title), h("div.aside", {}, aside));
  return h("section.card", { key: title }, header, content);
}

/**
 * @param {string} title
 * @param {Child} advice
 */
export function empty(title, advice) {
  return h("div.empty", {}, h("strong", {}, title), h("p", {}, advice));
}

/**
 * The view of a source's data, or the reason why there is none.
 * @template T
 * @param {import("./api.js").Source<T>} source
 * @param {(data: T) => Child} view
 * @returns {Child}
 */
export function loaded(source, view) {
  if (source.data !== null) return view(source.data);
  if (source.failure?.status === 403) return notice("note", withCommands(source.failure.message));
  if (source.failure) return empty("No data yet", "The console keeps trying.");
  return h("p.loading", {}, "Loading…");
}

/** @param {string[]} names */
export function missingServers(names) {
  return names.length > 0 && notice("warning", `No answer from ${names.join(", ")}. This page may be incomplete.`);
}

/** @param {[label: string, value: string, detail: string][]} items */
export function figures(items) {
  return h("dl.figures", {}, items.map(([label, value, detail]) =>
    h("div", {}, h("dt", {}, label), h("dd.value", {}, value), h("dd.muted", {}, detail))
  ));
}

/**
 * A table that scrolls inside its card. Columns of numbers are aligned to the right.
 * @param {string} label
 * @param {(string | {number: string})[]} columns
 * @param {{key?: string, cells: Child[]}[]} rows
 */
export function table(label, columns, rows) {
  const classes = columns.map((column) => typeof column === "string" ? null : "number");
  const head = columns.map((column, index) =>
    h("th", { scope: "col", class: classes[index] }, typeof column === "string" ? column : column.number)
  );
  const body = rows.map(({ key, cells }) =>
    h("tr", { key }, cells.map((cell, index) => h("td", { class: classes[index] }, cell)))
  );
  return h("div.scroll", { tabindex: 0, role: "region", "aria-label": label },
    h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body)));
}

/**
 * A bar beside a number that says the same.
 * @param {number} fraction
 */
export function bar(fraction) {
  const width = percent(Math.min(Math.max(fraction || 0, 0), 1));
  return h("span.bar", { "aria-hidden": "true" }, h("span", { style: { width } }));
}

/**
 * Text whose line breaks and indentation are shown as such.
 * @param {string} text
 */
export function lines(text) {
  return text.split(/\r?\n/).map((line) => h("span.text-line", {}, line.replaceAll("\t", "    ")));
}

/**
 * Text in which each part in backticks is a command with a copy button.
 * @param {string} text
 */
export function withCommands(text) {
  return text.split(/`([^`]+)`/).map((part, index) =>
    index % 2 === 0 ? part : h("span.command", {},
      h("code", {}, part),
      h("button.small", { type: "button", "aria-label": `Copy ${part}`, onclick: copy }, "Copy"))
  );
}

/** @param {Event} event */
async function copy(event) {
  const button = /** @type {HTMLElement} */ (event.currentTarget);
  const code = /** @type {HTMLElement} */ (button.previousElementSibling);
  try {
    await navigator.clipboard.writeText(code.textContent ?? "");
    button.dataset.done = "";
    setTimeout(() => delete button.dataset.done, 1500);
  } catch {
    // Without HTTPS, the clipboard is available only on the local host.
    getSelection()?.selectAllChildren(code);
  }
}

/**
 * The value of the control that caused an event.
 * @param {Event} event
 */
export function valueOf(event) {
  return /** @type {HTMLInputElement} */ (event.target).value;
}

/** The filter and the position of a long list. */
export class Listing {
  filter = "";
  page = 0;
  size = 50;

  /** @param {string} label */
  filterBox(label) {
    /** @param {Event} event */
    const oninput = (event) => {
      this.filter = valueOf(event);
      this.page = 0;
    };
    return h("input", { type: "search", placeholder: label, "aria-label": label, value: this.filter, oninput });
  }

  /**
   * The matching items on the current page, and the buttons that lead to the other pages.
   * @template T
   * @param {T[]} items
   * @param {(item: T, word: string) => boolean} matches receives each word of the filter, in lower case
   */
  select(items, matches) {
    const words = this.filter.toLowerCase().split(/\s+/).filter(Boolean);
    const found = items.filter((item) => words.every((word) => matches(item, word)));
    const last = Math.max(Math.ceil(found.length / this.size) - 1, 0);
    const page = Math.min(this.page, last);
    const first = page * this.size;
    const shown = found.slice(first, first + this.size);
    /** @type {(text: string, target: number) => Child} */
    const button = (text, target) => {
      const isPossible = target >= 0 && target <= last;
      const onclick = () => this.page = isPossible ? target : page;
      return h("button", { type: "button", "aria-disabled": String(!isPossible), onclick }, text);
    };
    const range = `${number(first + 1)}–${number(first + shown.length)} of ${number(found.length)}`;
    const pager = last > 0 &&
      h("div.pager", {}, h("span.muted", {}, range), button("Previous", page - 1), button("Next", page + 1));
    return { shown, pager };
  }
}
