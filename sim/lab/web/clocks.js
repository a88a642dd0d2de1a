// @ts-check
// Draws the lane of the clocks: each error as a line, and each ε as a band around true time.

import { lengthText } from "./run.js";

/** @import { Pen } from "./pen.js" */
/** @import { Lane, Run } from "./run.js" */

const COLOURS = ["series-0", "series-2", "series-3", "series-4", "series-5", "series-6"];

/** A clock's intervals in the view, at most one for each pixel. @param {Pen} pen @param {Lane} lane @param {number} last */
export function piecesInView(pen, { clock }, last) {
  return clock.map(([start, ends], at) => ({ start, end: clock[at + 1]?.[0] ?? last, ends }))
    .filter(({ start, end }) => pen.shows(start, end) && Math.round(pen.x(start)) < Math.round(pen.x(end)));
}

/** Clocks that are alike in the view share a line. @param {Pen} pen @param {Run} run @param {string[]} roles */
function distinctClocks(pen, run, roles) {
  const lanes = roles.flatMap((role) => run.lanes.filter((lane) => lane.role === role));
  const all = lanes.map((lane) => ({ name: lane.name, pieces: piecesInView(pen, lane, run.end) }));
  const alike = Map.groupBy(all, ({ pieces }) => pieces.map((it) => it.ends).join(" "));
  return [...alike.values()].map((same, at) => {
    const names = same.map((it) => it.name);
    return { name: names.length > 5 ? `${names.length} clocks` : names.join(" "), pieces: same[0].pieces, colour: COLOURS[at % COLOURS.length] };
  });
}

/** All clocks have one scale, which fits the view. @param {Pen} pen @param {Run} run */
export function drawClocks(pen, run) {
  const clocks = distinctClocks(pen, run, ["server", "client"]);
  const liars = distinctClocks(pen, run, ["master"]).filter(({ pieces }) => pieces.some(({ ends }) => ends && (ends[0] > 0 || ends[1] < 0)));
  let [least, most] = [-50, 50];
  for (const [low, high] of [...clocks, ...liars].flatMap((it) => it.pieces).map((it) => it.ends ?? [0, 0])) {
    [least, most] = [Math.min(least, (low - Math.abs(high)) / 2), Math.max(most, (high + Math.abs(low)) / 2)];
  }
  /** @param {number} error */
  const y = (error) => 20 + (most - error) / (most - least) * (pen.height - 24);
  pen.use("soft").box(...pen.view, y(0), 1);
  const worst = { miss: 0, name: "" };
  for (const { name, pieces, colour } of clocks.toReversed()) {
    let before = NaN;
    for (const { start, end, ends } of pieces) {
      const [error, epsilon] = ends ? [(ends[0] + ends[1]) / 2, (ends[1] - ends[0]) / 2] : [NaN, NaN];
      const [edge, miss] = [y(Math.sign(error) * epsilon), run.hasBounds ? Math.abs(error) - epsilon : 0];
      pen.use(colour, colour === COLOURS[0] ? 0.16 : 0.02).box(start, end, y(epsilon), y(-epsilon) - y(epsilon));
      for (const side of [1, -1]) pen.use(colour, 0.4).box(start, end, y(side * epsilon), 1);
      if (miss > 0) pen.use("fails", 0.22).box(start, end, edge, y(error) - edge);
      if (miss > worst.miss) Object.assign(worst, { miss, name });
      pen.use(colour).box(start, end, y(error) - 1, 2);
      pen.box(start, start, before, y(error) - before);
      before = y(error);
    }
  }
  for (const { name, pieces } of liars) {
    const errors = pieces.flatMap(({ start, end, ends }) => ends ? [{ start, end, top: y((ends[0] + ends[1]) / 2) }] : []);
    for (const { start, end, top } of errors) pen.use("series-1").box(start, end, top - 1, 3);
    const { start, top } = errors[Math.floor(errors.length * 0.8)];
    pen.text(`${name}: lying`, pen.x(start) - pen.widthOf(`${name}: lying`) - 8, top - 6);
  }
  if (worst.miss > 0) pen.use("fails").text(`✗ ${worst.name} beyond ε by ${lengthText(worst.miss)}`, pen.width, 13);
  clocks.reduce((x, { name, colour }) => x + (pen.use(colour).text(`━ ${name}`, x, 13) ? pen.widthOf(`━ ${name}`) + 12 : 0), 4);
  pen.use("ink").text(`+${lengthText(most)}`, pen.width, y(most) + 9);
  pen.text(`−${lengthText(-least)}`, pen.width, y(least));
  pen.text("0", pen.width, y(0) + 4);
}
