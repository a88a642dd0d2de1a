// @ts-check
// The activity page: sessions, lock waits, hot ranges, and schema jobs.

import { call, Source } from "./api.js";
import { h } from "./dom.js";
import { age, bytes, number } from "./format.js";
import { badge, bar, card, empty, loaded, notice, table } from "./widgets.js";

/** @typedef {{database: string, key: string, mode: string, transaction: string, age_ms: number | null, blocked_by: string[]}} Wait */
/** @typedef {{id: number, user: string | null, database: string, interface: string, state: string, age_ms: number | null, blocked_by: number[], statement: string}} Session */
/** @typedef {{group: string, name: string, rate: number, bytes: number | null}} HotRange */
/**
 * @typedef {object} Job
 * @property {string} database
 * @property {string} job
 * @property {string} element
 * @property {number} rows
 * @property {number | null} rows_total an estimate
 * @property {number | null} age_ms
 * @property {string | null} error
 */

/** @type {Source<{sessions: Session[], waits: Wait[], hot: HotRange[], jobs: Job[], notes: string[]}>} */
const source = new Source("activity");
/** Why the last session was not ended. */
let refusal = "";

/** @type {import("./widgets.js").Page} */
export const activity = {
  title: "Activity",
  purpose: "What the cluster is doing now.",
  sources: () => [source],
  view: () =>
    loaded(source, ({ sessions, waits, hot, jobs, notes }) => [
      notes.map((note) => notice("warning", note)),
      refusal && notice("warning", refusal),
      card("Sessions", "oldest transaction first", sessionList(sessions)),
      card("Lock waits", "oldest first", lockWaits(waits)),
      card("Hot ranges", "busiest first", hotRanges(hot)),
      card("Schema jobs", null, schemaJobs(jobs)),
    ]),
};

/** @param {Session} session */
async function end({ id }) {
  if (!confirm(`Roll back and disconnect session ${id}?`)) return;
  refusal = await call("end-session", { session: id }).then(() => "", (failure) => failure.message);
}

/** @param {Session[]} sessions */
function sessionList(sessions) {
  if (sessions.length === 0) return empty("No sessions", "Connections and open transactions appear here.");
  const rows = sessions.map((session) => ({
    key: String(session.id),
    cells: [
      h("code", {}, String(session.id)), session.user ?? "", session.database, session.interface, session.state,
      session.blocked_by.join(", "), h("code.wrap", {}, session.statement), age(session.age_ms),
      h("button.small", { type: "button", "aria-label": `End session ${session.id}`, onclick: () => end(session) }, "End"),
    ],
  }));
  const columns = ["Id", "User", "Database", "Interface", "State", "Waits for", "Statement", { number: "Transaction" }, "Action"];
  return table("Sessions", columns, rows);
}

/** @param {Wait[]} waits */
function lockWaits(waits) {
  if (waits.length === 0) {
    return empty("No transaction is waiting", "A transaction appears here while it waits for the lock of another one.");
  }
  const waiting = new Set(waits.map((wait) => wait.transaction));
  /** @param {string} id */
  const blocker = (id) => h("div", {}, h("code", {}, id), waiting.has(id) && h("span.muted", {}, " also waits"));
  const rows = waits.toSorted((a, b) => (b.age_ms ?? 0) - (a.age_ms ?? 0)).map((wait) => ({
    key: `${wait.transaction} ${wait.key}`,
    cells: [
      h("code", {}, wait.transaction), wait.blocked_by.map(blocker), h("code.wrap", {}, wait.key),
      wait.mode, wait.database, age(wait.age_ms),
    ],
  }));
  return table("Lock waits", ["Transaction", "Waits for", "Key", "Mode", "Database", { number: "Age" }], rows);
}

/** @param {HotRange[]} ranges */
function hotRanges(ranges) {
  if (ranges.length === 0) return empty("No busy ranges", "A range appears here while it receives requests.");
  const busiest = Math.max(...ranges.map((range) => range.rate));
  const rows = ranges.toSorted((a, b) => b.rate - a.rate).map((range) => ({
    key: `${range.group} ${range.name}`,
    cells: [
      h("div.wrap", {}, range.name), h("a", { href: `#groups/${encodeURIComponent(range.group)}` }, range.group),
      [number(range.rate), bar(range.rate / busiest)], bytes(range.bytes),
    ],
  }));
  return table("Hot ranges", ["Range", "Group", { number: "Requests/s" }, { number: "Size" }], rows);
}

/** @param {Job[]} jobs */
function schemaJobs(jobs) {
  if (jobs.length === 0) {
    return empty("No jobs are running", "A schema change such as CREATE INDEX starts a job that processes the stored rows.");
  }
  const rows = jobs.map((job) => ({
    key: `${job.database} ${job.job} ${job.element}`,
    cells: [
      h("div.wrap", {}, job.element), job.job, job.database,
      job.error === null ? badge("note", "running") : h("div.wrap.error", {}, job.error),
      job.rows_total ? [`${number(job.rows)} of about ${number(job.rows_total)}`, bar(job.rows / job.rows_total)] : number(job.rows),
      age(job.age_ms),
    ],
  }));
  return table("Schema jobs", ["Element", "Job", "Database", "State", { number: "Rows" }, { number: "Age" }], rows);
}
