// @ts-check
// Draws the latency of every transaction at its end, on a logarithmic axis.

import { lengthText } from "./run.js";

/** @import { Pen } from "./pen.js" */
/** @import { Run } from "./run.js" */

/** @param {Pen} pen @param {Run} run */
export function drawLatency(pen, run) {
  const bottom = pen.height - 14;
  const powers = run.transactions.map((it) => Math.log10(Math.max(it.latency, 10)));
  const low = Math.floor(powers.reduce((least, power) => Math.min(least, power), powers[0] ?? 3));
  const high = Math.ceil(powers.reduce((most, power) => Math.max(most, power), low + 1));
  /** @param {number} power */
  const y = (power) => Math.round(bottom - 5 - (power - low) / (high - low) * (bottom - 12));
  for (const { start, end } of run.faults) pen.use("series-1", 0.16).box(start, end, 0, bottom);
  for (let power = low; power <= high; power++) pen.use("line").box(0, run.end, y(power), 1);
  const drawn = new Set();
  for (const isHarmed of [false, true]) {
    drawn.clear();
    run.transactions.forEach(({ end, reads, failure, anomaly }, position) => {
      const [left, top] = [Math.round(pen.x(end)), y(powers[position])];
      if (Boolean(failure || anomaly) !== isHarmed || drawn.has(left * 1e3 + top)) return;
      drawn.add(left * 1e3 + top);
      pen.use(isHarmed ? "fails" : reads ? "series-2" : "series-0");
      if (failure) pen.cross(left, top);
      else pen.context.fillRect(left - 1, top - 1, 3, 3);
    });
  }
  for (let power = high; power >= low; power--) pen.use("soft").text(lengthText(10 ** power), 0, y(power) + 4);
  for (const [start, end, cause] of run.outages) {
    const [left, width] = pen.use("fails").box(start, end, bottom - 3, 3);
    [`outage: ${cause}`, "outage"].some((text) => pen.text(text, left + 2, bottom - 6, width));
  }
  for (const { start, label } of run.faults) pen.use("series-1").text(label, pen.x(start) + 3, 11);
  for (const { time, label } of pen.ticks()) {
    pen.use("soft").box(time, time, bottom, 5);
    pen.text(label, pen.x(time) + 3, pen.height - 3);
  }
}
