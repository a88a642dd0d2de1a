// @ts-check
/// <reference lib="dom" />
// Shows the page that the URL's fragment names, and polls its data.

import { activity } from "./activity.js";
import { clocks } from "./clocks.js";
import { h, mount, redraw } from "./dom.js";
import { timeOfDay } from "./format.js";
import { filterGroups, groups } from "./groups.js";
import { metrics } from "./metrics.js";
import { overview } from "./overview.js";
import { query } from "./query.js";
import { connect, me, signInView, signOut } from "./sign-in.js";
import { statements } from "./statements.js";
import { tables } from "./tables.js";
import { notice } from "./widgets.js";

/** @typedef {import("./api.js").Source<unknown>} Source */

/** @type {Record<string, import("./widgets.js").Page>} */
const PAGES = { overview, groups, metrics, clocks, statements, activity, tables, query };
/** How often the sources are asked whether a call is due. */
const TICK_MS = 250;

function pageName() {
  const [name] = location.hash.slice(1).split("/");
  if (Object.hasOwn(PAGES, name)) return name;
  return me?.sees_status ? "overview" : "tables";
}

/** Follows the fragment, and returns its key. The key does not stay in the address bar. */
function readFragment() {
  const key = /^#key=(.*)$/.exec(location.hash)?.[1] ?? null;
  if (key !== null) history.replaceState(null, "", location.pathname);
  const filter = /^#groups\/(\w+)$/.exec(location.hash)?.[1];
  if (filter) filterGroups(filter);
  return key;
}

function poll() {
  if (me && !document.hidden) PAGES[pageName()].sources().forEach((source) => source.poll());
}

function focusMain() {
  document.querySelector("main")?.focus({ preventScroll: true });
}

function view() {
  if (!me) {
    document.title = "Meridian console";
    return signInView();
  }
  const name = pageName();
  const page = PAGES[name];
  const sources = page.sources();
  const failed = sources.find(({ failure }) => failure && failure.status !== 403);
  document.title = `${page.title} · Meridian ${me.node}`;
  const properties = {
    key: name,
    tabindex: -1,
    "data-page": name,
    "data-stale": Boolean(failed?.data) && sources.every(({ failure }) => failure),
    "aria-busy": String(sources.some((source) => source.isPending)),
  };
  return h("div.frame", {}, sidebar(me, name),
    h("main", properties,
      h("header.title", {}, h("h1", {}, page.title), h("p.muted", {}, page.purpose)),
      failed && banner(failed),
      h("div.content", {}, page.view())));
}

/** @param {Source} source */
function banner({ name, failure, data, receivedMs }) {
  return h("div.banner", { role: "alert" }, notice("warning",
    h("strong", {}, `Cannot refresh ${name}: ${failure?.message}`),
    h("p", {}, data !== null && `The data is stale: it is from ${timeOfDay(receivedMs)}. `, "The console keeps trying.")));
}

/**
 * @param {import("./sign-in.js").Me} identity
 * @param {string} current
 */
function sidebar({ user, node, kind, version }, current) {
  const links = Object.entries(PAGES).map(([name, { title }]) =>
    h("a", { href: `#${name}`, "aria-current": name === current && "page" }, title)
  );
  return h("header.sidebar", {},
    h("button.skip", { type: "button", onclick: focusMain }, "Skip to content"),
    h("div.brand", {}, h("img", { src: "icon.svg", alt: "" }), "Meridian"),
    h("nav", { "aria-label": "Pages" }, links),
    h("div.account", {},
      h("div", {}, user !== null && h("strong", {}, user),
        h("p.muted", {}, `${kind === "emulator" ? "Emulator" : `Server ${node}`} · ${version}`)),
      h("button.small", { type: "button", onclick: signOut }, "Sign out")));
}

addEventListener("hashchange", () => {
  const key = readFragment();
  if (key !== null) connect(key);
  redraw();
  poll();
  scrollTo(0, 0);
  // This runs after the redraw, which has removed the focused element if it was on the old page.
  queueMicrotask(() => document.activeElement === document.body && focusMain());
});
connect(readFragment()).then(poll);
mount(/** @type {HTMLElement} */ (document.getElementById("console")), view);
setInterval(poll, TICK_MS);
