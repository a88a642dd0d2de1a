// @ts-check
// The tables page: the tables of a database, with their columns and indexes.

import { Source } from "./api.js";
import { currentDatabase, databaseChooser, databases } from "./databases.js";
import { h, visible } from "./dom.js";
import { bytes, plural } from "./format.js";
import { openQuery } from "./query.js";
import { badge, empty, Listing, loaded, table } from "./widgets.js";

/** @typedef {{name: string, type: string, is_nullable: boolean, is_key: boolean}} Column */
/** @typedef {{name: string, parent: string | null, bytes: number | null, columns: Column[], indexes: string[]}} Table */

/** @type {Map<string, Source<{tables: Table[]}>>} */
const sources = new Map();
const listing = new Listing();

/** @type {import("./widgets.js").Page} */
export const tables = {
  title: "Tables",
  purpose: "The tables of a database, with their columns and indexes.",
  sources: () => {
    const database = currentDatabase();
    return database === null ? [databases] : [databases, sourceOf(database)];
  },
  view: () => loaded(databases, view),
};

/** @param {string} database */
function sourceOf(database) {
  const source = sources.get(database) ?? new Source("tables", { database });
  sources.set(database, source);
  return source;
}

function view() {
  const database = currentDatabase();
  if (database === null) return empty("No databases", "You do not have access to any database.");
  return [
    h("div.toolbar", {}, databaseChooser(), listing.filterBox("Table or column")),
    loaded(sourceOf(database), (data) => list(data.tables)),
  ];
}

/** @param {Table[]} all */
function list(all) {
  if (all.length === 0) {
    const example = "CREATE TABLE account (\n  id STRING(16),\n  units INT64\n) PRIMARY KEY (id)";
    const button = h("button", { type: "button", onclick: () => openQuery(example) }, "Start with an example");
    return empty("This database has no tables", button);
  }
  const { shown, pager } = listing.select(all, (item, word) =>
    [item, ...item.columns].some(({ name }) => name.toLowerCase().includes(word)));
  if (shown.length === 0) return empty("No table matches", "Filter by a part of the name of a table or a column.");
  return [h("div.tables", {}, shown.map(tableCard)), pager];
}

/** @param {Table} item */
function tableCard({ name, parent, bytes: size, columns, indexes }) {
  const facts = [plural(columns.length, "column"), size !== null && bytes(size), parent !== null && `interleaved in ${parent}`];
  const rows = columns.map((column) => ({
    key: column.name,
    cells: [
      [column.name, column.is_key && [" ", badge("note", "key")]],
      h("code", {}, column.type),
      h("span.muted", {}, column.is_nullable ? "nullable" : "NOT NULL"),
    ],
  }));
  const onclick = () => openQuery(`SELECT * FROM ${quoted(name)} LIMIT 100`);
  return h("section.card", { key: name },
    h("header", {},
      h("div.name", {}, h("h2", {}, name), h("p.muted", {}, facts.filter(Boolean).join(" · "))),
      h("button", { type: "button", "aria-label": `Query rows of ${name}`, onclick }, "Query rows")),
    table(`Columns of ${name}`, ["Column", "Type", "Null"], rows),
    h("p.footnote", {}, indexes.length > 0 ? `Indexes: ${indexes.join(", ")}` : "No indexes"));
}

/**
 * A name as a quoted identifier, whose invisible characters are SQL escapes.
 * @param {string} name
 */
function quoted(name) {
  return `\`${visible(name.replace(/[\\`]/g, "\\$&"))}\``;
}
