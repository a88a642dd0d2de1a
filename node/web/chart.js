// @ts-check
/// <reference lib="dom" />
// A line chart over time.
//
// The lines stretch with the card. The labels are HTML, so they keep their size at every width.

import { h } from "./dom.js";
import { percent, roundStep, timeOfDay } from "./format.js";
import { card } from "./widgets.js";

/** @typedef {import("./cluster.js").Point} Point */
/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {string} unit what the values are
 * @property {(value: number | null | undefined) => string} format
 * @property {[field: string, label: string][]} series
 */
/** @typedef {{points: Point[], startMs: number, endMs: number, stepMs: number}} Period */

const SIZE = 1000;
const TIME_STEPS_S = [10, 30, 60, 120, 300, 600, 900];

/**
 * The time under the pointer, which all charts share.
 * @type {number | null}
 */
let cursorMs = null;

/**
 * @param {Chart} chart
 * @param {Period} period with at least one point
 */
export function lineChart({ title, unit, format, series }, period) {
  const { points, startMs, endMs } = period;
  const values = points.flatMap((point) => series.flatMap(([field]) => point[field] ?? []));
  const largest = Math.max(0, ...values) || 4;
  const step = roundStep(largest / 4);
  const steps = Math.ceil(largest / step);
  /** @param {number} ms */
  const x = (ms) => (ms - startMs) / (endMs - startMs);
  /** @param {number} value */
  const y = (value) => 1 - value / (step * steps);
  const current = points[cursorIndex(points)];
  const grid = Array.from({ length: steps + 1 }, (_, index) =>
    h("div.level", { style: { top: percent(y(index * step)) } },
      h("span", {}, index === 0 ? "0" : values.length > 0 && format(index * step))));
  const paths = series.map(([field], index) => {
    const runs = unbrokenRuns(period, field, x, y);
    const line = runs.filter((run) => run.length > 1).map((run) => `M${run.join("L")}`).join("");
    const dots = runs.filter((run) => run.length === 1).map(([place]) => `M${place}h0.01`).join("");
    return [line && h(`path.line.series-${index}`, { d: line }), dots && h(`path.line.dot.series-${index}`, { d: dots })];
  });
  const plot = h("div.plot", { tabindex: 0, role: "img", "aria-label": `${title}, ${unit}`, ...cursorEvents(period) },
    grid,
    timeTicks(period).map(([ms, text]) => h("span.tick", { style: { left: percent(x(ms)) } }, text)),
    h("svg", { viewBox: `0 0 ${SIZE} ${SIZE}`, preserveAspectRatio: "none" }, paths),
    values.length === 0 && h("p.idle", {}, "None in this period"),
    cursorMs !== null && h("div.cursor", { style: { left: percent(x(current.at_ms)) } }, series.map(([field], index) => {
      const value = current[field];
      return typeof value === "number" && h(`span.series-${index}`, { style: { top: percent(y(value)) } });
    })));
  const legend = h("ul.legend.readings", {},
    series.map(([field, label], index) =>
      h("li", {}, h(`span.swatch.series-${index}`), label, " ", h("strong", {}, format(current[field])))
    ),
    h("li.time", {}, `at ${timeOfDay(current.at_ms)}`));
  return card(title, unit, plot, legend);
}

/**
 * The coordinates of a series, split at its gaps.
 * @param {Period} period
 * @param {string} field
 * @param {(ms: number) => number} x
 * @param {(value: number) => number} y
 */
function unbrokenRuns({ points, stepMs }, field, x, y) {
  /** @type {string[][]} */
  const runs = [];
  let previousMs = -Infinity;
  for (const { at_ms, [field]: value } of points) {
    if (typeof value !== "number") continue;
    const place = `${(x(at_ms) * SIZE).toFixed(1)} ${(y(value) * SIZE).toFixed(1)}`;
    if (at_ms - previousMs > stepMs * 1.5) runs.push([]);
    runs[runs.length - 1].push(place);
    previousMs = at_ms;
  }
  return runs;
}

/**
 * @param {Period} period
 * @returns {[number, string][]}
 */
function timeTicks({ startMs, endMs }) {
  // Labels with seconds are wider, so fewer of them fit.
  const stepMs = 1000 * (TIME_STEPS_S.find((seconds) => seconds * 1000 * (seconds < 60 ? 4 : 5) >= endMs - startMs) ?? 1800);
  /** @type {[number, string][]} */
  const ticks = [];
  for (let ms = Math.ceil(startMs / stepMs) * stepMs; ms <= endMs; ms += stepMs) {
    ticks.push([ms, timeOfDay(ms).slice(0, stepMs < 60_000 ? 8 : 5)]);
  }
  return ticks;
}

/**
 * The index of the point nearest to the cursor, or of the last point.
 * @param {Point[]} points
 */
function cursorIndex(points) {
  const ms = cursorMs;
  if (ms === null) return points.length - 1;
  const distances = points.map((point) => Math.abs(point.at_ms - ms));
  return distances.indexOf(Math.min(...distances));
}

/** @param {Period} period */
function cursorEvents({ points, startMs, endMs }) {
  /** @param {PointerEvent} event */
  const follow = (event) => {
    const box = /** @type {HTMLElement} */ (event.currentTarget).getBoundingClientRect();
    cursorMs = startMs + (endMs - startMs) * (event.clientX - box.left) / box.width;
  };
  /** @param {PointerEvent} event */
  const onpointerleave = (event) => {
    if (event.pointerType !== "touch") cursorMs = null;
  };
  /** @param {KeyboardEvent} event */
  const onkeydown = (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (step === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    cursorMs = points[cursorIndex(points) + step]?.at_ms ?? cursorMs;
  };
  return { onpointermove: follow, onpointerdown: follow, onpointerleave, onkeydown, onblur: () => cursorMs = null };
}
