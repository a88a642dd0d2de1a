// @ts-check
// Formats numbers with their units. An unknown value is a dash.

/** @typedef {number | null | undefined} Value */

const UNKNOWN = "–";
const WHOLE = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const ROUNDED = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });

/** Orders g2 before g10. */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

/** @param {Value} value */
export function number(value) {
  if (typeof value !== "number") return UNKNOWN;
  return (Math.abs(value) >= 100 ? WHOLE : ROUNDED).format(value);
}

/**
 * @param {number} count
 * @param {string} noun a noun whose plural ends in s
 */
export function plural(count, noun) {
  return `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** @param {Value} us */
export function duration(us) {
  if (typeof us !== "number") return UNKNOWN;
  if (Math.abs(us) < 999.5) return `${number(Math.round(us) || 0)} µs`;
  return Math.abs(us) < 999_500 ? `${number(us / 1e3)} ms` : `${number(us / 1e6)} s`;
}

/** @param {Value} us */
export function signedDuration(us) {
  if (typeof us !== "number") return UNKNOWN;
  return us === 0 ? "0" : `${us < 0 ? "−" : "+"}${duration(Math.abs(us))}`;
}

/** @param {Value} ms */
export function age(ms) {
  if (typeof ms !== "number") return UNKNOWN;
  if (ms < 10_000) return duration(ms * 1000);
  const seconds = Math.floor(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (minutes === 0) return `${seconds} s`;
  if (hours === 0) return `${minutes} min`;
  return hours < 24 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** @param {Value} count */
export function bytes(count) {
  if (typeof count !== "number") return UNKNOWN;
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(count, 1)) / 10), units.length - 1);
  return `${number(count / 1024 ** power)} ${units[power]}`;
}

/**
 * The local time of day, with seconds.
 * @param {number} unixMs
 */
export function timeOfDay(unixMs) {
  return new Date(unixMs).toTimeString().slice(0, 8);
}

/** @param {number} fraction */
export function percent(fraction) {
  return `${(fraction * 100).toFixed(2)}%`;
}

/**
 * The smallest step of an axis (1, 2 or 5 times a power of ten) that is at least `least`.
 * @param {number} least
 */
export function roundStep(least) {
  const power = 10 ** Math.floor(Math.log10(least));
  return power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
}
