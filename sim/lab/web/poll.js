// @ts-check
// Draws one poll of the time masters. Its horizontal axis is the distance from true time.

import { instantText, lengthText } from "./run.js";

/** @import { Pen } from "./pen.js" */
/** @import { Poll, Run, Span } from "./run.js" */

/** The colour and the words for each verdict of a daemon. @type {Record<string, [string, string]>} */
export const VERDICTS = {
  Accepted: ["series-0", "accepted"],
  Rejected: ["fails", "✗ rejected"],
  NoMajority: ["series-1", "no majority"],
  Unsynchronized: ["soft", "has no time"],
  Silent: ["soft", "silent"],
};
const HEAD = 18;

/** The last poll up to a time, or else the first. @param {Run} run @param {number} time */
export function pollAt(run, time) {
  return run.polls.findLast((poll) => poll.at <= time) ?? run.polls[0];
}

/** The height that the answers need. @param {Run} run */
export function pollHeight(run) {
  return 2 * HEAD + Math.min(15 * run.polls[0].answers.length, 135);
}

/** The distances that a poll needs, with room for its labels. @param {Poll} poll @returns {Span} */
export function pollView({ answers }) {
  const ends = [-50, 50, ...answers.flatMap(([ends]) => ends ?? [])];
  const [low, high] = [Math.min(...ends), Math.max(...ends)];
  return [low - (high - low) / 8, high + (high - low) / 5];
}

/** @param {Pen} pen @param {Run} run @param {Poll} poll */
export function drawPoll(pen, run, { at, lane, answers, agreed, hasMajority }) {
  const [bottom, first] = [pen.height - HEAD, run.lanes.length - answers.length];
  const misses = agreed && (agreed[0] > 1 || agreed[1] < -1);
  const result = !agreed ? "no majority, so ε grows" : hasMajority ? "the shaded span wins the vote" : "no majority, so the bound spans all camps";
  const miss = agreed && misses ? `, and misses true time by ${lengthText(Math.max(agreed[0], -agreed[1]))}` : "";
  pen.use(misses ? "fails" : "ink").text(`${run.lanes[lane].name} at ${instantText(at)}: ${result}${miss}`, 4, 12);
  if (agreed) pen.use(misses ? "fails" : "series-2", 0.22).box(...agreed, HEAD, bottom - HEAD);
  pen.use("ink").box(0, 0, HEAD, bottom - HEAD + 4);
  pen.text("true time", pen.x(0) - 24, pen.height - 3);
  for (const { time, label } of pen.ticks().filter((it) => it.time !== 0)) {
    pen.use("soft").box(time, time, bottom, 4);
    pen.text(time > 0 ? `+${label}` : label, pen.x(time) - 16, pen.height - 3);
  }
  answers.forEach(([ends, verdict], master) => {
    const [y, [colour, words]] = [HEAD + (master + 0.5) * (bottom - HEAD) / answers.length, VERDICTS[verdict]];
    pen.use(colour).text(run.lanes[first + master].name, 4, y + 4);
    if (ends) pen.box(...ends, y - 1, 3);
    for (const end of ends ?? []) pen.box(end, end, y - 5, 11);
    pen.text(words, pen.x(ends?.[1] ?? 0) + 8, y + 4);
  });
}
