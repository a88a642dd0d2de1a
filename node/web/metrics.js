// @ts-check
// The metrics page: throughput and latencies of the last hour.

import { lineChart } from "./chart.js";
import { history } from "./cluster.js";
import { h } from "./dom.js";
import { age, duration, number } from "./format.js";
import { empty, loaded, missingServers } from "./widgets.js";

/** @typedef {import("./chart.js").Chart} Chart */

const MINUTE_MS = 60_000;

/** @type {Chart[]} */
const CHARTS = [
  {
    title: "Throughput",
    unit: "per second, all servers",
    format: number,
    series: [["commits", "Commits"], ["aborts", "Aborts"], ["reads", "Reads"], ["statements", "Statements"]],
  },
  latency("Commit latency", "commit", "time per commit"),
  latency("Read latency", "read", "time per read"),
  latency("Statement latency", "statement", "statements that servers run"),
  latency("Commit wait", "commit_wait", "waiting for the timestamp to pass"),
  latency("Lock wait", "lock_wait", "waiting for other transactions"),
  latency("Disk sync", "sync", "time per sync"),
];

let spanMs = 10 * MINUTE_MS;

/** @type {import("./widgets.js").Page} */
export const metrics = {
  title: "Metrics",
  purpose: "Throughput and latency of all servers. Point at a chart to read its values.",
  sources: () => [history],
  view: () => loaded(history, view),
};

/**
 * @param {string} title
 * @param {string} prefix
 * @param {string} unit
 * @returns {Chart}
 */
function latency(title, prefix, unit) {
  return { title, unit, format: duration, series: [[`${prefix}_p50_us`, "p50"], [`${prefix}_p99_us`, "p99"]] };
}

/** @param {import("./cluster.js").History} data */
function view({ step_ms, missing, points: all }) {
  const endMs = all.at(-1)?.at_ms;
  if (endMs === undefined) {
    return [missingServers(missing), empty("No measurements yet", `Servers record a point every ${age(step_ms)}.`)];
  }
  const points = all.filter((point) => point.at_ms >= endMs - spanMs);
  const period = { points, startMs: Math.min(points[0].at_ms, endMs - MINUTE_MS), endMs, stepMs: step_ms };
  return [
    missingServers(missing),
    h("div.toolbar", {},
      h("div.switch", { role: "group", "aria-label": "Period" }, spanButton("10 min", 10), spanButton("1 h", 60)),
      h("span.muted", {}, `One point every ${age(step_ms)}, in local time`)),
    h("div.charts", {}, CHARTS.map((chart) => lineChart(chart, period))),
  ];
}

/**
 * @param {string} text
 * @param {number} minutes
 */
function spanButton(text, minutes) {
  const ms = minutes * MINUTE_MS;
  return h("button", { type: "button", "aria-pressed": String(spanMs === ms), onclick: () => spanMs = ms }, text);
}
