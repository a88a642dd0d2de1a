// @ts-check
// The cluster's status and history, which several pages show.

import { Source } from "./api.js";

/**
 * @typedef {object} Server
 * @property {string} name
 * @property {string} zone
 * @property {string} address
 * @property {"active" | "draining" | "decommissioning"} state
 * @property {string | null} error why the server does not answer; the following fields are then null
 * @property {string | null} version
 * @property {number | null} up_ms
 * @property {number | null} replicas
 * @property {number | null} leads
 * @property {number | null} disk_bytes
 * @property {number | null} disk_free_bytes
 * @property {number | null} memory_bytes
 * @property {number | null} epsilon_us
 */
/**
 * @typedef {object} Group
 * @property {string} name
 * @property {string | null} leader
 * @property {string[]} voters
 * @property {string[]} witnesses
 * @property {string[]} learners
 * @property {number | null} lag
 * @property {"healthy" | "asleep" | "changing" | "degraded" | "unavailable"} state
 */
/** @typedef {{severity: "critical" | "warning" | "note", message: string, hint: string | null}} Warning */
/**
 * @typedef {object} Status
 * @property {string} cluster
 * @property {number} replicas_wanted
 * @property {{zones: string[], us: number}[]} round_trips
 * @property {Warning[]} warnings
 * @property {Server[]} nodes
 * @property {Group[]} groups
 */
/** @typedef {{at_ms: number} & Record<string, number | null>} Point */
/** @typedef {{step_ms: number, missing: string[], points: Point[]}} History */

/** @type {Source<Status>} */
export const status = new Source("status");

/** @type {Source<History>} */
export const history = new Source("history", {}, 5000);

/** @param {Group} group */
export function isInTrouble(group) {
  return group.state === "degraded" || group.state === "unavailable";
}
