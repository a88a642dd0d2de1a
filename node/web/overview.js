// @ts-check
// The overview page: the cluster's health, its key figures, and its replicas.

import { history, status } from "./cluster.js";
import { h } from "./dom.js";
import { bytes, duration, number, plural } from "./format.js";
import { replicaMap } from "./replica-map.js";
import { card, figures, loaded, sign, table, withCommands } from "./widgets.js";

/** @typedef {import("./cluster.js").Status} Status */

const SEVERITIES = ["critical", "warning", "note"];

/** @type {import("./widgets.js").Page} */
export const overview = {
  title: "Overview",
  purpose: "The health of the cluster, and where its replicas are.",
  sources: () => [status, history],
  view: () => loaded(status, (data) => [health(data), keyFigures(data), replicaMap(data), roundTrips(data)]),
};

/**
 * @param {Status} data
 * @returns {[import("./widgets.js").Tone, string]}
 */
function headline({ nodes, groups, warnings }) {
  if (status.failure) return ["neutral", "The health of the cluster is unknown"];
  const states = new Set([...groups.map((group) => group.state), ...warnings.map((warning) => warning.severity)]);
  if (states.has("unavailable")) return ["critical", "Some data is unavailable"];
  if (states.has("critical")) return ["critical", "The cluster needs attention now"];
  if (states.has("degraded") || nodes.some((node) => node.error !== null)) return ["warning", "The cluster is degraded"];
  if (states.has("warning")) return ["warning", "The cluster has warnings"];
  return ["good", "The cluster is healthy"];
}

/** @param {Status} data */
function health(data) {
  const [tone, text] = headline(data);
  const answering = data.nodes.filter((node) => node.error === null).length;
  const available = data.groups.filter((group) => group.state !== "unavailable").length;
  const summary = `${answering} of ${plural(data.nodes.length, "server")} up · ` +
    `${number(available)} of ${plural(data.groups.length, "group")} available`;
  const warnings = data.warnings.toSorted((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
  return h("section.card.health", { key: "health", class: tone },
    h("div.headline", {}, sign(tone),
      h("div", {}, h("h2", { "aria-live": "polite" }, text), h("p.muted", {}, summary)),
      h("p.cluster.muted", {}, "Cluster ", h("code", {}, data.cluster))),
    warnings.length > 0 && h("ul.warnings", {}, warnings.map(({ severity, message, hint }) =>
      h("li", {}, sign(severity), h("div", {}, h("p", {}, message), hint && h("p.muted", {}, withCommands(hint))))
    )));
}

/** @param {Status} data */
function keyFigures({ nodes, groups, replicas_wanted }) {
  const point = history.data?.points.at(-1);
  const epsilons = nodes.flatMap((node) => node.epsilon_us ?? []);
  const sizes = nodes.flatMap((node) => node.disk_bytes ?? []);
  const zones = new Set(nodes.map((node) => node.zone));
  return figures([
    ["Servers", number(nodes.length), `in ${plural(zones.size, "zone")}`],
    ["Groups", number(groups.length), `${plural(replicas_wanted, "replica")} wanted`],
    ["Commits/s", number(point?.commits), `${number(point?.reads)} reads/s`],
    ["Commit p99", duration(point?.commit_p99_us), `p50 ${duration(point?.commit_p50_us)}`],
    ["Clock bound ε", duration(epsilons.length > 0 ? Math.max(...epsilons) : null), "largest of all servers"],
    ["On disk", bytes(sizes.length > 0 ? sizes.reduce((a, b) => a + b) : null), "with all replicas"],
  ]);
}

/** @param {Status} data */
function roundTrips({ round_trips }) {
  const rows = round_trips.map(({ zones, us }) => ({ cells: [...zones, duration(us)] }));
  return rows.length > 0 && card("Distances", null,
    table("Round trips between zones", ["Zone", "Other zone", { number: "Round trip" }], rows));
}
