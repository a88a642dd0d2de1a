// @ts-check
/// <reference lib="dom" />
// The query page: runs an SQL script and shows its results.
//
// A script may contain a password, so it is kept only in memory: not in storage, not in the URL.

import { asFailure, call } from "./api.js";
import { currentDatabase, databaseChooser, databases } from "./databases.js";
import { h, redraw } from "./dom.js";
import { duration, number } from "./format.js";
import { empty, lines, loaded, notice, table, valueOf } from "./widgets.js";

/** @typedef {{summary: string, columns: string[], rows: (string | null)[][], is_truncated: boolean, took_us: number | null}} Result */
/** @typedef {{message: string, hint: string | null, line: number | null, column: number | null}} SqlError */

const UNKNOWN_OUTCOME = "Statements that had already committed remain in effect.";

let script = "";
/** @type {AbortController | null} */
let running = null;
/**
 * The same description is drawn each time, so typing does not compare thousands of cells.
 * @type {import("./dom.js").Child}
 */
let outcome = empty("No results yet", "Separate statements with semicolons. To list the tables, run SHOW TABLES.");

/** @type {import("./widgets.js").Page} */
export const query = {
  title: "Query",
  purpose: "Each run uses a new session. A transaction that is left open is rolled back.",
  sources: () => [databases],
  view: () => loaded(databases, () => [editor(), outcome]),
};

/**
 * Shows the query page with a script that is ready to run.
 * @param {string} sql
 */
export function openQuery(sql) {
  script = sql;
  location.hash = "query";
}

function editor() {
  /** @param {Event} event */
  const oninput = (event) => script = valueOf(event);
  /** @param {KeyboardEvent} event */
  const onkeydown = (event) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    run();
  };
  return h("section.card.editor", { onkeydown },
    h("textarea", {
      id: "sql", "aria-label": "SQL", placeholder: "SELECT 1", rows: 6, value: script, oninput,
      autocomplete: "off", autocapitalize: "off", spellcheck: "false",
    }),
    h("div.toolbar", {}, databaseChooser(),
      h("span.shortcut.muted", {}, "Ctrl+Enter or ⌘+Enter runs the script"),
      running && h("button", { type: "button", onclick: () => running?.abort() }, "Cancel"),
      h("button.primary", { id: "run", type: "button", "aria-disabled": String(!canRun()), onclick: run }, "Run")));
}

function canRun() {
  return running === null && script.trim() !== "" && currentDatabase() !== null;
}

async function run() {
  if (!canRun()) return;
  const sql = script;
  const controller = running = new AbortController();
  outcome = h("p.loading", { role: "status" }, "Running…");
  try {
    /** @type {{results: Result[], error: SqlError | null}} */
    const { results, error } = await call("query", { database: currentDatabase(), sql }, controller.signal);
    outcome = results.length > 0 || error
      ? [results.map(resultCard), error && errorNotice(error, sql)]
      : empty("No results", "The script contains no statement.");
  } catch (error) {
    const { status, message } = asFailure(error);
    outcome = controller.signal.aborted
      ? notice("note", `Cancelled. ${UNKNOWN_OUTCOME}`)
      : notice("critical", h("p", { role: "alert" }, message), status === 0 && h("p.muted", {}, UNKNOWN_OUTCOME));
  }
  running = null;
  redraw();
}

/** @param {Result} result */
function resultCard({ summary, columns, rows, is_truncated, took_us }) {
  /** @param {string | null} value */
  const cell = (value) => value === null ? h("span.null", {}, "NULL") : lines(value);
  const headings = columns.map((name, index) => isNumeric(rows.map((row) => row[index])) ? { number: name } : name);
  return h("section.card.result", {},
    h("header", {}, h("h2", { role: "status" }, summary), h("div.aside", {}, duration(took_us))),
    columns.length > 0 && table("Result", headings, rows.map((row) => ({ cells: row.map(cell) }))),
    is_truncated && h("p.footnote", {}, `Only the first ${number(rows.length)} rows are shown.`));
}

/** @param {(string | null)[]} values */
function isNumeric(values) {
  return values.some((value) => value !== null) && values.every((value) => value === null || /^-?\d+(\.\d+)?$/.test(value));
}

/**
 * @param {SqlError} error
 * @param {string} sql
 */
function errorNotice({ message, hint, line, column }, sql) {
  const characters = line ? Array.from(sql.split("\n")[line - 1]?.replaceAll("\t", " ") ?? "") : [];
  const at = (column ?? 1) - 1;
  const excerpt = column
    ? [characters.slice(0, at).join(""), h("mark", {}, characters[at] ?? " "), characters.slice(at + 1).join("")]
    : characters.join("");
  return notice("critical",
    h("p", { role: "alert" }, h("strong", {}, lines(message))),
    hint && h("p", {}, lines(hint)),
    line !== null && h("p.muted", {}, column ? `Line ${line}, column ${column}` : `Line ${line}`),
    characters.length > 0 && h("pre.full", {}, excerpt));
}
