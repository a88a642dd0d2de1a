// @ts-check
// The clocks page: the servers' intervals on one axis, and the cost of commit wait.

import { Source } from "./api.js";
import { h } from "./dom.js";
import { duration, number, percent, roundStep, signedDuration } from "./format.js";
import { card, empty, figures, loaded, notice, table } from "./widgets.js";

/**
 * @typedef {object} Clock
 * @property {string} name
 * @property {string} zone
 * @property {string | null} clock
 * @property {string | null} error
 * @property {number | null} epsilon_us
 * @property {number | null} offset_us the middle of the interval, relative to that of this server
 * @property {number | null} trip_us the uncertainty of the offset
 */
/** @typedef {{commits: number, commit_mean_us: number | null, wait_mean_us: number | null, wait_p99_us: number | null}} Cost */
/** @typedef {{name: string, middle: number, epsilon: number, reach: number}} Interval */
/** @typedef {{keepers: number[], answering: number[], ahead_us: number | null, round_trip_us: number | null}} Time */

/** @type {Source<{nodes: Clock[], time: Time | null, last_minute: Cost}>} */
const source = new Source("clocks");

/** @type {import("./widgets.js").Page} */
export const clocks = {
  title: "Clocks",
  purpose: "Each clock gives an interval that must contain the universe's time. The bound ε is half of its width.",
  sources: () => [source],
  view: () =>
    loaded(source, ({ nodes, time, last_minute }) => [time && keepers(time), intervals(nodes), cost(nodes, last_minute), details(nodes)]),
};

/** @param {Time} time */
function keepers({ keepers, answering, ahead_us, round_trip_us }) {
  const names = keepers.map((node) => `n${node}${answering.includes(node) ? "" : " (silent)"}`);
  return card("Cluster time", null,
    figures([
      ["Keepers that answer", `${answering.length} of ${keepers.length}`, names.join(", ")],
      ["Round trip", duration(round_trip_us), "to the nearest majority"],
      ["Distance from UTC", signedDuration(ahead_us), "by the keepers' wall clocks"],
    ]),
    h("p.footnote", {}, "A majority of the keepers defines the time. ε does not cover its distance from UTC."));
}

/**
 * @param {Clock} clock
 * @returns {Interval | null}
 */
function intervalOf({ name, offset_us, epsilon_us, trip_us }) {
  if (offset_us === null || epsilon_us === null) return null;
  return { name, middle: offset_us, epsilon: epsilon_us, reach: epsilon_us + (trip_us ?? 0) };
}

/** @param {Clock[]} nodes */
function intervals(nodes) {
  const known = nodes.flatMap((node) => intervalOf(node) ?? []);
  if (known.length === 0) return card("Intervals", null, empty("No clock readings", "No server has reported an interval."));
  const step = roundStep(Math.max(2, ...known.map(({ middle, reach }) => Math.abs(middle) + reach)) / 2);
  /** @param {number} us */
  const x = (us) => percent(0.5 + us / (4 * step));
  /** @type {(selector: string, from: number, to: number) => import("./dom.js").Child} */
  const span = (selector, from, to) => h(selector, { style: { left: x(from), width: percent((to - from) / (4 * step)) } });
  const earliest = Math.max(...known.map(({ middle, reach }) => middle - reach));
  const latest = Math.min(...known.map(({ middle, reach }) => middle + reach));
  const rows = nodes.map((node) => {
    const interval = intervalOf(node);
    const name = h("strong", {}, node.name);
    if (!interval) return h("div.track", { key: node.name }, name, h("span.muted", {}, "no reading"));
    const { middle, epsilon, reach } = interval;
    const label = `${node.name}: offset ${signedDuration(middle)}, ε ${duration(epsilon)}`;
    return h("div.track", { key: node.name, role: "img", "aria-label": label, title: label }, name,
      span("div.whisker", middle - reach, middle + reach),
      span("div.interval", middle - epsilon, middle + epsilon));
  });
  const ticks = [-2, -1, 0, 1, 2].map((index) =>
    h("div.rule", { style: { left: x(index * step) } }, h("span.tick", {}, signedDuration(index * step)))
  );
  const legend = [["bound", "Offset ± ε"], ["trip", "Error of the measurement"], ["common", "The time is here"]];
  return [
    earliest > latest && notice("critical", "The intervals do not overlap. The overview names the clocks, and what helps."),
    card("Intervals", h("ul.legend", {}, legend.map(([kind, text]) => h("li", {}, h(`span.swatch.${kind}`), text))),
      h("div.intervals", {}, earliest <= latest && span("div.overlap", earliest, latest), ticks, rows),
      h("p.footnote", {}, "Zero is the middle of the interval of the server that serves this console.")),
  ];
}

/**
 * @param {Clock[]} nodes
 * @param {Cost} lastMinute
 */
function cost(nodes, { commits, commit_mean_us, wait_mean_us, wait_p99_us }) {
  const epsilons = nodes.flatMap((node) => node.epsilon_us ?? []);
  const share = commit_mean_us && wait_mean_us !== null
    ? `${Math.round(100 * wait_mean_us / commit_mean_us)}% of a mean commit`
    : "per commit";
  return card("What commit wait costs", "last minute",
    commits
      ? figures([
        ["Mean cost", duration(wait_mean_us), share],
        ["p99 cost", duration(wait_p99_us), "per commit"],
        ["Mean commit", duration(commit_mean_us), `of ${number(commits)} in total`],
        ["2ε", duration(epsilons.length > 0 ? 2 * Math.max(...epsilons) : null), "of the widest clock"],
      ])
      : empty("No commits in the last minute", "Write a row to measure the cost."),
    h("p.footnote", {}, "A commit waits about 2ε, until its timestamp has certainly passed. " +
      "Replication runs at the same time. The cost is the part of the wait that remains after replication."));
}

/** @param {Clock[]} nodes */
function details(nodes) {
  const columns = ["Server", "Zone", { number: "ε" }, { number: "Offset" }, { number: "Measured within" }, "Clock"];
  const rows = nodes.map((node) => ({
    key: node.name,
    cells: [
      h("strong", {}, node.name), node.zone, duration(node.epsilon_us), signedDuration(node.offset_us), duration(node.trip_us),
      node.error === null ? h("div.wrap", {}, node.clock) : h("div.wrap.error", {}, node.error),
    ],
  }));
  return card("Servers", null, table("Clocks", columns, rows));
}
