// @ts-check
/// <reference lib="dom" />
// Starts and ends the session, with the key of the printed link or with a password.

import { asFailure, call, hasSecret, session, storeSecret } from "./api.js";
import { h, redraw } from "./dom.js";
import { notice } from "./widgets.js";

/** @typedef {{user: string | null, node: string, kind: "server" | "emulator", version: string, sees_status: boolean}} Me */

const RETRY_MS = 2000;

/**
 * The signed-in user, or null.
 * @type {Me | null}
 */
export let me = null;
/** Whether the console is waiting for the server to start a session. */
export let isConnecting = true;

/** @type {Me | null} */
let previous = null;
/** @type {boolean | null} */
let hasUsers = null;
let problem = "";

session.addEventListener("ended", showSignIn);

function showSignIn() {
  if (me) problem = "Your session has ended.";
  me = null;
  redraw();
}

/**
 * Signs in with the key, if there is one, or resumes the stored session.
 * Repeats until the server answers.
 * @param {string | null} key
 */
export async function connect(key) {
  isConnecting = true;
  try {
    /** @type {{users: boolean}} */
    const hello = await call("hello");
    hasUsers = hello.users;
    problem = "";
    if (key !== null && !hasUsers) await signIn({ key });
    if (hasSecret()) await identify();
  } catch (error) {
    const { status, message } = asFailure(error);
    if (status !== 401) problem = message;
    if (status === 0 || status >= 500) setTimeout(() => connect(key), RETRY_MS);
  }
  isConnecting = false;
  redraw();
}

/**
 * Stores the secret of a new session, or notes why the server refused.
 * @param {object} credentials
 */
async function signIn(credentials) {
  try {
    /** @type {{secret: string}} */
    const { secret } = await call("sign-in", credentials);
    storeSecret(secret);
  } catch (error) {
    const { status, message } = asFailure(error);
    if (status === 0 || status >= 500) throw error;
    problem = message;
  }
}

async function identify() {
  /** @type {Me} */
  const answer = await call("me");
  // A reload drops the data and the script of the previous user.
  if (previous && previous.user !== answer.user) location.reload();
  else me = previous = answer;
}

export async function signOut() {
  // The form must not appear before the reload, which would discard its input.
  session.removeEventListener("ended", showSignIn);
  // Without the secret, the session is unusable even if the server did not hear of its end.
  await call("sign-out").catch(() => {});
  storeSecret(null);
  location.reload();
}

/** @param {SubmitEvent} event */
async function submit(event) {
  event.preventDefault();
  if (isConnecting) return;
  const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
  isConnecting = true;
  problem = "";
  try {
    await signIn({ user: fields.get("user"), password: fields.get("password") });
    if (!problem) await identify();
  } catch (error) {
    problem = asFailure(error).message;
  }
  isConnecting = false;
  redraw();
}

export function signInView() {
  return h("main.sign-in", { "aria-busy": String(isConnecting) },
    h("div.card", {},
      h("h1.brand", {}, h("img", { src: "icon.svg", alt: "" }), "Meridian console"),
      problem && notice("warning", h("p", { role: "alert" }, problem)),
      hasUsers ? passwordForm() : hasUsers === null || isConnecting ? h("p.muted", {}, "Connecting…") : linkAdvice()));
}

function passwordForm() {
  return h("form", { onsubmit: submit },
    h("label", {}, "User", h("input", { name: "user", autocomplete: "username", autocapitalize: "off", required: true })),
    h("label", {}, "Password", h("input", { name: "password", type: "password", autocomplete: "current-password" })),
    h("button.primary", { type: "submit", "aria-disabled": String(isConnecting) }, "Sign in"));
}

function linkAdvice() {
  return [
    h("h2", {}, "Open the link that the server printed"),
    h("p", {}, "This server has no passwords. When it started, it printed a link with a key:"),
    h("pre.full", {}, `${location.origin}/#key=…`),
  ];
}
