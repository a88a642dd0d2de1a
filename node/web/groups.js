// @ts-check
// The groups page: every group with its members, those in trouble first.

import { status } from "./cluster.js";
import { h } from "./dom.js";
import { compareNames, number } from "./format.js";
import { badge, card, empty, Listing, loaded, table } from "./widgets.js";

/** @typedef {import("./cluster.js").Group} Group */

/** @type {Record<Group["state"], {rank: number, tone: import("./widgets.js").Tone}>} */
const STATES = {
  unavailable: { rank: 0, tone: "critical" },
  degraded: { rank: 1, tone: "warning" },
  changing: { rank: 2, tone: "note" },
  // Groups fall asleep and wake up often. With the same rank, they keep their rows.
  healthy: { rank: 3, tone: "good" },
  asleep: { rank: 3, tone: "neutral" },
};

const listing = new Listing();

/** @type {import("./widgets.js").Page} */
export const groups = {
  title: "Groups",
  purpose: "A group is a set of replicas that agree on one log. A group without work is asleep.",
  sources: () => [status],
  view: () => loaded(status, view),
};

/** @param {string} filter */
export function filterGroups(filter) {
  listing.filter = filter;
  listing.page = 0;
}

/** @param {import("./cluster.js").Status} data */
function view(data) {
  const sorted = data.groups.toSorted((a, b) => STATES[a.state].rank - STATES[b.state].rank || compareNames(a.name, b.name));
  const { shown, pager } = listing.select(sorted, matches);
  const down = new Set(data.nodes.filter((node) => node.error !== null).map((node) => node.name));
  const counts = Object.entries(STATES).map(([state, { tone }]) => {
    const count = sorted.filter((group) => group.state === state).length;
    return count > 0 && badge(tone, `${number(count)} ${state}`);
  });
  const columns = ["Group", "State", "Leader", "Voters", "Witnesses", "Learners", { number: "Lag (entries)" }];
  return card("All groups", [counts, listing.filterBox("Group, server or state")],
    shown.length > 0
      ? table("Groups", columns, shown.map((group) => row(group, down)))
      : empty("No group matches", "Filter by a group (g1), a server (n2) or a state (degraded)."),
    pager);
}

/**
 * A name with a number must match exactly, so that g1 does not find g10.
 * @param {Group} group
 * @param {string} word
 */
function matches(group, word) {
  const names = [group.name, group.state, ...group.voters, ...group.witnesses, ...group.learners];
  return names.some((name) => /\d/.test(word) ? name === word || name.slice(1) === word : name.startsWith(word));
}

/**
 * @param {Group} group
 * @param {Set<string>} down
 */
function row(group, down) {
  /** @param {string[]} names */
  const members = (names) =>
    names.length === 0
      ? h("span.muted", {}, "–")
      : names.map((name) => [down.has(name) ? badge("critical", `${name} down`) : h("span.member", {}, name), " "]);
  const cells = [
    [h("strong", {}, group.name), group.name === "g0" && h("span.muted", {}, " root")],
    badge(STATES[group.state].tone, group.state),
    group.leader ?? h("span.muted", {}, "none"),
    members(group.voters),
    members(group.witnesses),
    members(group.learners),
    number(group.lag),
  ];
  return { key: group.name, cells };
}
