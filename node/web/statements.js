// @ts-check
/// <reference lib="dom" />
// The statements page: the slowest statements of the last hour, with their plans.

import { asFailure, call, Source } from "./api.js";
import { h, redraw } from "./dom.js";
import { duration, number } from "./format.js";
import { card, empty, lines, loaded, missingServers, notice } from "./widgets.js";

/**
 * @typedef {object} Statement
 * @property {string} database
 * @property {string} text
 * @property {boolean} is_truncated
 * @property {number} count
 * @property {number} failed
 * @property {number | null} mean_us
 * @property {number | null} total_us
 * @property {number | null} mean_rows
 */
/** @typedef {{statement: Statement, plan: import("./dom.js").Child}} OpenRow */

const HEADINGS = ["Mean", "Total", "Runs", "Failed", "Mean rows"];

/** @type {Source<{missing: string[], notes: string[], statements: Statement[]}>} */
const source = new Source("statements");
/** @type {Map<string, OpenRow>} */
const openRows = new Map();

/** @type {import("./widgets.js").Page} */
export const statements = {
  title: "Statements",
  purpose: "The slowest statements of the last hour. Open a row to see its plan.",
  sources: () => [source],
  view: () =>
    loaded(source, (data) => [
      missingServers(data.missing),
      data.notes.map((note) => notice("warning", note)),
      list(data.statements),
    ]),
};

/** @param {Statement} statement */
function keyOf({ database, text }) {
  return JSON.stringify([database, text]);
}

/** @param {Statement[]} listed */
function list(listed) {
  // An open row stays when its statement leaves the server's list.
  const keys = new Set(listed.map(keyOf));
  const all = [...listed, ...[...openRows].filter(([key]) => !keys.has(key)).map(([, open]) => open.statement)];
  const head = h("div.statement-head", { "aria-hidden": "true" },
    h("span", {}, "Statement"), HEADINGS.map((text) => h("span.number", {}, text)));
  return card("Slowest first", "at most 100",
    all.length > 0 ? [head, all.map(row)] : empty("No statements in the last hour", "Run one on the Query page."),
    h("p.footnote", {}, "Only statements that servers run appear here: those of the Cloud Spanner API and of this console. ",
      h("code", {}, "meridian sql"), " and Rust programs run statements in their own process."));
}

/** @param {Statement} statement */
function row(statement) {
  const { database, text, is_truncated, mean_us, total_us, count, failed, mean_rows } = statement;
  const key = keyOf(statement);
  const open = openRows.get(key);
  const values = [duration(mean_us), duration(total_us), number(count), number(failed), number(mean_rows)];
  const shownText = is_truncated ? `${text}…` : text;
  /** @param {Event} event */
  const ontoggle = (event) => {
    if (!/** @type {HTMLDetailsElement} */ (event.target).open) openRows.delete(key);
    else if (!openRows.has(key)) loadPlan(statement);
  };
  return h("details.statement", { key, open: open !== undefined, ontoggle },
    h("summary", {},
      h("span.sql", {}, h("code", {}, shownText.replace(/[ \t\r\n]+/g, " ")), h("span.muted", {}, database)),
      values.map((value, index) =>
        h("span.number", { "data-label": HEADINGS[index], class: HEADINGS[index] === "Failed" && failed > 0 && "error" }, value)
      )),
    open && h("div.opened", {}, h("h3", {}, "Statement"), h("pre.full", {}, lines(shownText)), h("h3", {}, "Plan"), open.plan));
}

/** @param {Statement} statement */
async function loadPlan(statement) {
  /** @type {OpenRow} */
  const open = { statement, plan: h("p.muted", {}, "Loading…") };
  openRows.set(keyOf(statement), open);
  if (statement.is_truncated) {
    open.plan = notice("note", "The server kept only the beginning of this statement, so it cannot be planned.");
    return;
  }
  try {
    /** @type {{lines: string[]}} */
    const plan = await call("plan", { database: statement.database, text: statement.text });
    open.plan = h("pre.plan", { tabindex: 0 }, lines(plan.lines.join("\n")));
  } catch (error) {
    open.plan = notice("note", "No plan: ", asFailure(error).message);
  }
  redraw();
}
