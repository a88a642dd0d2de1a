// @ts-check
/// <reference lib="dom" />
// The map of zones, their servers, and one cell for each replica.

import { isInTrouble } from "./cluster.js";
import { h } from "./dom.js";
import { age, bytes, compareNames, duration, number, plural } from "./format.js";
import { badge, card, empty } from "./widgets.js";

/** @typedef {import("./cluster.js").Group} Group */
/** @typedef {import("./cluster.js").Server} Server */
/** @typedef {{group: Group, role: string, cell?: import("./dom.js").Child}} Replica */

/** With more replicas than this on a server, cells are small, and groups in trouble come first. */
const NAMED_MAX = 48;
/** A server shows at most this many cells. */
const CELLS_MAX = 1200;

/** The group under the pointer or with the focus. */
let highlighted = "";
/**
 * The replicas of each status, with their cells. A move of the pointer then describes only a few cells.
 * @type {WeakMap<Group[], Map<string, Replica[]>>}
 */
const cache = new WeakMap();

/** @param {import("./cluster.js").Status} data */
export function replicaMap({ nodes, groups }) {
  if (nodes.length === 0) return empty("No servers", "The cluster's map does not list a server yet.");
  const replicas = cache.get(groups) ?? replicasByServer(groups);
  cache.set(groups, replicas);
  const isDense = [...replicas.values()].some((list) => list.length > NAMED_MAX);
  const zones = [...new Set(nodes.map((node) => node.zone))].sort(compareNames).map((zone) => {
    const servers = nodes.filter((node) => node.zone === zone);
    return h("section.zone", { key: zone },
      h("h3", {}, zone ? `Zone ${zone}` : "No zone", h("span.muted", {}, plural(servers.length, "server"))),
      h("div.servers", {}, servers.map((server) => serverCard(server, replicas.get(server.name) ?? [], isDense))));
  });
  const legend = [["leader", "Leader"], ["follower", "Follower"], ["learner", "Learner"], ["witness", "Witness"],
    ["trouble", "Group in trouble"], ["down", "Unreachable"]];
  return card("Replicas",
    h("ul.legend", {}, legend.map(([kind, text]) => h("li", {}, h(`span.cell.${kind}`), text))),
    h("div.zones", { class: isDense && "dense" }, zones),
    h("p.caption", {}, describe(groups.find((group) => group.name === highlighted))));
}

/** @param {Group[]} groups */
function replicasByServer(groups) {
  /** @type {Map<string, Replica[]>} */
  const replicas = new Map();
  for (const group of groups.toSorted((a, b) => compareNames(a.name, b.name))) {
    for (const name of new Set([...group.voters, ...group.witnesses, ...group.learners])) {
      const replica = { group, role: roleOf(name, group) };
      if (!replicas.get(name)?.push(replica)) replicas.set(name, [replica]);
    }
  }
  return replicas;
}

/**
 * @param {string} server
 * @param {Group} group
 */
function roleOf(server, group) {
  if (group.leader === server) return "leader";
  if (group.witnesses.includes(server)) return "witness";
  return group.voters.includes(server) ? "follower" : "learner";
}

/** @param {Group | undefined} group */
function describe(group) {
  if (!group) return "Point at a replica to find the others of its group. With the keyboard, use Tab and the arrow keys.";
  const members = Object.entries({ voters: group.voters, witnesses: group.witnesses, learners: group.learners })
    .filter(([, names]) => names.length > 0)
    .map(([role, names]) => `${role} ${names.join(", ")}`);
  const facts = [group.state, group.leader ? `leader ${group.leader}` : "no leader", ...members, `lag ${number(group.lag)}`];
  return [h("strong", {}, group.name === "g0" ? "g0 (root group)" : group.name), ` · ${facts.join(" · ")}`];
}

/**
 * @param {Server} server
 * @param {Replica[]} replicas
 * @param {boolean} isDense
 */
function serverCard(server, replicas, isDense) {
  const isDown = server.error !== null;
  const facts = [
    ["Replicas", number(server.replicas)], ["Leads", number(server.leads)], ["ε", duration(server.epsilon_us)],
    ["On disk", bytes(server.disk_bytes)], ["Disk free", bytes(server.disk_free_bytes)], ["Memory", bytes(server.memory_bytes)],
  ];
  const about = isDown ? [server.address] : [server.address, server.version, `up ${age(server.up_ms)}`];
  return h("article.server", { key: server.name, class: isDown && "down" },
    h("header", {}, h("h4", {}, server.name),
      server.state !== "active" && badge("warning", server.state),
      isDown ? badge("critical", "does not answer") : badge("good", "up")),
    h("p.muted", {}, about.filter(Boolean).join(" · ")),
    isDown
      ? h("p.error", {}, server.error)
      : h("dl.facts", {}, facts.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value)))),
    cells(server, replicas, isDense));
}

/**
 * The replicas of a server. Together they are one stop of the Tab key.
 * @param {Server} server
 * @param {Replica[]} replicas
 * @param {boolean} isDense
 */
function cells(server, replicas, isDense) {
  if (replicas.length === 0) return h("p.muted", {}, "No replicas");
  const hidden = replicas.length - CELLS_MAX;
  const shown = isDense
    ? replicas.toSorted((a, b) => Number(isInTrouble(b.group)) - Number(isInTrouble(a.group))).slice(0, CELLS_MAX)
    : replicas;
  const stop = Math.max(shown.findIndex(({ group }) => group.name === highlighted), 0);
  const links = shown.map((replica, index) =>
    index === stop ? cell(server, replica, isDense, true) : replica.cell ??= cell(server, replica, isDense, false)
  );
  const events = { onpointerover: highlight, onfocusin: highlight, onpointerleave: clear, onfocusout: clear, onkeydown: move };
  return [
    h("div.cells", { role: "group", "aria-label": `Replicas of ${server.name}`, ...events }, links),
    hidden > 0 && h("a", { href: `#groups/${encodeURIComponent(server.name)}` }, `${number(hidden)} more`),
  ];
}

/**
 * @param {Server} server
 * @param {Replica} replica
 * @param {boolean} isDense
 * @param {boolean} isTabStop true for the highlighted replica, or else for the first
 */
function cell(server, { group, role }, isDense, isTabStop) {
  return h(`a.cell.replica.${role}`, {
    key: group.name,
    class: server.error !== null ? "down" : isInTrouble(group) && "trouble",
    href: `#groups/${encodeURIComponent(group.name)}`,
    tabindex: isTabStop ? 0 : -1,
    "data-group": group.name,
    "data-highlighted": group.name === highlighted,
    "aria-label": `${group.name}, ${role}, ${group.state}`,
  }, !isDense && group.name);
}

/** @param {Event} event */
function highlight(event) {
  highlighted = /** @type {HTMLElement} */ (event.target).dataset.group ?? highlighted;
}

function clear() {
  highlighted = "";
}

/** @param {KeyboardEvent} event */
function move(event) {
  const grid = /** @type {HTMLElement} */ (event.currentTarget);
  const all = Array.from(grid.querySelectorAll("a"));
  const row = getComputedStyle(grid).gridTemplateColumns.split(" ").length;
  const step = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -row, ArrowDown: row }[event.key];
  if (step === undefined || event.altKey || event.metaKey) return;
  event.preventDefault();
  all[all.findIndex((link) => link === event.target) + step]?.focus();
}
