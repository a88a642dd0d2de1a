// @ts-check
/// <reference lib="dom" />
// Calls the server, and keeps the latest answers of the calls that are polled.

import { redraw } from "./dom.js";

// Cookies are shared by all ports of a host. This secret is not, because localStorage is per port.
const SECRET = "meridian-session";
const POLL_TIMEOUT_MS = 20_000;

/** Dispatches `ended` when the server rejects the session. */
export const session = new EventTarget();

/** A failed call. The status is 0 if no answer arrived. */
export class Failure extends Error {
  /**
   * @param {number} status
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/**
 * @param {unknown} error
 * @returns {Failure}
 */
export function asFailure(error) {
  return error instanceof Failure ? error : new Failure(0, "the server does not answer");
}

export function hasSecret() {
  return localStorage.getItem(SECRET) !== null;
}

/** @param {string | null} secret */
export function storeSecret(secret) {
  if (secret === null) localStorage.removeItem(SECRET);
  else localStorage.setItem(SECRET, secret);
}

/**
 * @template T
 * @param {string} name
 * @param {object} body
 * @param {AbortSignal} signal
 * @returns {Promise<T>}
 */
export async function call(name, body = {}, signal = AbortSignal.timeout(POLL_TIMEOUT_MS)) {
  const needsSecret = name !== "hello" && name !== "sign-in";
  const secret = needsSecret ? localStorage.getItem(SECRET) : null;
  const headers = { "content-type": "application/json", ...(secret ? { "x-meridian-session": secret } : {}) };
  const response = await fetch(`/api/${name}`, { method: "POST", headers, body: JSON.stringify(body), signal });
  if (response.ok) return await response.json();
  const answer = await response.json().catch(() => null);
  // A late answer to an earlier session must not end the current one.
  if (response.status === 401 && needsSecret && secret === localStorage.getItem(SECRET)) {
    storeSecret(null);
    session.dispatchEvent(new Event("ended"));
  }
  throw new Failure(response.status, answer?.error ?? `the server answered with status ${response.status}`);
}

/**
 * The latest answer to a call. After a failure, the data stays, unless access was denied.
 * @template T
 */
export class Source {
  /** @type {T | null} */
  data = null;
  /** @type {Failure | null} */
  failure = null;
  /** The Unix time of the data, in milliseconds. */
  receivedMs = 0;
  #dueMs = 0;

  /**
   * @param {string} name
   * @param {object} body
   * @param {number} intervalMs
   */
  constructor(name, body = {}, intervalMs = 2000) {
    this.name = name;
    this.body = body;
    this.intervalMs = intervalMs;
  }

  get isPending() {
    return this.data === null && this.failure === null;
  }

  /** Repeats the call if the previous one has ended and the interval has passed. */
  async poll() {
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = Infinity;
    try {
      this.data = await call(this.name, this.body);
      this.failure = null;
      this.receivedMs = Date.now();
    } catch (error) {
      const failure = asFailure(error);
      this.failure = failure.status === 401 ? null : failure;
      if (failure.status === 401 || failure.status === 403) this.data = null;
    }
    this.#dueMs = performance.now() + this.intervalMs;
    redraw();
  }
}
