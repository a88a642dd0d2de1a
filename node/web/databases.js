// @ts-check
// The choice of a database, which the tables page and the query page share.

import { Source } from "./api.js";
import { h } from "./dom.js";
import { valueOf } from "./widgets.js";

/** @type {Source<{databases: string[]}>} */
export const databases = new Source("databases");

/** @type {string | null} */
let chosen = null;

/**
 * The chosen database, or null if there is none to choose.
 *
 * The choice stays when the database is dropped or another is created, so that a statement never
 * runs in an unexpected database.
 */
export function currentDatabase() {
  const names = databases.data?.databases ?? [];
  chosen ??= names.includes("main") ? "main" : names[0] ?? null;
  return chosen;
}

export function databaseChooser() {
  const value = currentDatabase();
  const names = new Set([...databases.data?.databases ?? [], ...value === null ? [] : [value]]);
  /** @param {Event} event */
  const onchange = (event) => chosen = valueOf(event);
  return h("label.chooser", {}, "Database",
    h("select", { value, onchange }, [...names].map((name) => h("option", { key: name, value: name }, name))));
}
