// @ts-check
// Draws the lanes. A bracket is the interval that a machine has read, at the true time of its dot.

import { piecesInView } from "./clocks.js";
import { VERDICTS } from "./poll.js";
import { bracketText } from "./run.js";

/** @import { Pen } from "./pen.js" */
/** @import { Bar, Bracket, Message, Run, Span } from "./run.js" */

/** The colour of each kind of bar. @type {Record<string, string>} */
export const KINDS = {
  "leader": "series-5",
  "lease": "lease",
  "election": "series-1",
  "lock wait": "series-4",
  "prepare": "series-3",
  "prepared": "series-6",
  "commit": "series-0",
  "commit wait": "series-2",
};
/** These lie at the foot of a lane, in a row for their group. Later ones cover earlier ones. */
const ROLES = ["lease", "leader", "election"];
const ROW = 13;
const ROWS_MAX = 6;
/** The least height of a lane, without the rows of its groups. */
const LANE_MIN = 40;
/** The height of a master, and of any lane beside the clocks. */
const LANE_SLIM = 18;
/** With more intervals in view, only those of chosen transactions and of leases are drawn. */
const BRACKETS_MAX = 16;
/** With more messages in view, only those of chosen transactions and of elections are drawn. */
const MESSAGES_MAX = 400;
const LABELS_MAX = 90;

export class Lanes {
  /** @type {Map<number, string>} */
  chosen = new Map();
  /** Whether the lanes leave the height to the clocks, and show only transactions and leaders. */
  isSlim = false;
  /** What a click can choose: left, right, top and transaction. @type {number[][]} */
  targets = [];
  /** Texts are drawn last, the important ones first. @type {(() => void)[]} */
  #labels = [];
  /** How far each row has been filled with each colour. @type {Map<string, number[]>} */
  #filled = new Map();

  /** @param {Run} run */
  constructor(run) {
    this.run = run;
    this.roles = ROLES.flatMap((role) => run.bars.filter((bar) => bar[4] === role));
    this.phases = run.bars.filter((bar) => !ROLES.includes(bar[4]));
    this.height = 0;
    this.places = run.lanes.map((_, lane) => {
      const groups = [...new Set(this.roles.filter((bar) => bar[3] === lane).map((bar) => bar[5]))].sort();
      return { top: 0, height: 0, line: 0, groups, foot: (ROW + 2) * Math.min(groups.length, ROWS_MAX) };
    });
  }

  /** Shares a height among the lanes. Leaders and clients get most of it. @param {number} available */
  fit(available) {
    const roles = this.run.lanes.map((lane) => lane.role);
    const isSlim = roles.map((role) => this.isSlim || role === "master");
    const least = this.places.map(({ foot }, lane) => isSlim[lane] ? LANE_SLIM + foot : LANE_MIN + (foot > 0 ? foot + ROW : 0));
    const weights = this.places.map(({ foot }, lane) => isSlim[lane] ? 0 : foot > 0 ? 3 : roles[lane] === "client" ? 2 : 1);
    const [needed, weight] = [least, weights].map((all) => all.reduce((sum, one) => sum + one, 0));
    this.height = 0;
    this.places.forEach((place, lane) => {
      const height = Math.floor(least[lane] + Math.max(0, available - needed) * weights[lane] / (weight || 1));
      Object.assign(place, { top: this.height, height, line: this.height + Math.round((height - place.foot) / 2) });
      this.height += height;
    });
  }

  /** Returns whether all messages in view are drawn. @param {Pen} pen */
  draw(pen) {
    [this.targets, this.#labels, this.#filled] = [[], [], new Map()];
    for (const { time } of pen.ticks()) pen.use("line", 0.5).box(time, time, 0, this.height);
    this.#faults(pen);
    this.#lines(pen);
    const background = this.#labels.splice(0);
    this.roles.forEach((bar) => this.#role(pen, bar));
    for (const [start, end, of, lane, kind] of this.phases.filter((bar) => !this.isSlim && pen.shows(bar[0], bar[1]))) {
      this.#bar(pen, [start, end], this.places[lane].line + (kind === "commit wait" ? 1 : -ROW), KINDS[kind], of, kind);
    }
    this.#transactions(pen);
    this.#polls(pen);
    if (!this.isSlim) this.#brackets(pen);
    this.#labels.push(...background);
    const isComplete = !this.isSlim && this.#messages(pen);
    this.#labels.forEach((write) => write());
    return isComplete;
  }

  /** @param {number | null} of */
  #isDim(of) {
    return this.chosen.size > 0 && of !== null && !this.chosen.has(of);
  }

  /** @param {Message} message */
  #isElectoral([, , of, from, to]) {
    return of === null && [from, to].every((lane) => this.run.lanes[lane].role === "server");
  }

  /** @param {Pen} pen */
  #faults(pen) {
    for (const { start, end, lanes, label } of this.run.faults.filter((it) => pen.shows(it.start, it.end))) {
      const places = lanes.length > 0 ? lanes.map((lane) => this.places[lane]) : [{ top: 0, height: this.height }];
      for (const { top, height } of places) {
        const [left] = pen.use("series-1", 0.16).box(start, end, top, height);
        this.#labels.push(() => [12, 25, 38].some((y) => pen.use("series-1").text(label, left + 4, top + y)));
      }
    }
  }

  /** A lane's line is red while its clock has no bound. @param {Pen} pen */
  #lines(pen) {
    this.places.forEach(({ line, top }, lane) => {
      pen.use("line").box(...pen.view, top, 1);
      pen.use("soft", 0.6).box(...pen.view, line, 1);
      for (const { start, end } of piecesInView(pen, this.run.lanes[lane], this.run.end).filter((it) => !it.ends)) {
        const [left, width] = pen.use("fails").box(start, end, line - 1, 3);
        this.#labels.push(() => [15, -4].some((y) => pen.use("fails").text("no bound", left + 4, line + y, width)));
      }
    });
  }

  /** Each poll marks the lanes of its machine and of the masters. @param {Pen} pen */
  #polls(pen) {
    for (const { at, lane, answers } of this.run.polls.filter((poll) => pen.shows(poll.at, poll.at))) {
      pen.use("ink").box(at, at, this.places[lane].line - 4, 9);
      answers.forEach(([, verdict], master) => {
        const { line } = this.places[this.places.length - answers.length + master];
        pen.use(VERDICTS[verdict][0]);
        if (verdict === "Rejected") pen.cross(pen.x(at), line);
        else pen.context.fillRect(pen.x(at) - 1, line - 3, 2, 7);
      });
    }
  }

  /** @param {Pen} pen */
  #brackets(pen) {
    const shown = this.run.brackets.filter(([at, , of]) => pen.shows(at, at) && !this.#isDim(of));
    shown.filter((it) => shown.length <= BRACKETS_MAX || it[2] === null).slice(0, BRACKETS_MAX).forEach((it) => this.#bracket(pen, it));
  }

  /** The end that decides is thicker. @param {Pen} pen @param {Bracket} bracket */
  #bracket(pen, bracket) {
    const [at, ends, , lane, byLatest] = bracket;
    const [{ line }, isClient] = [this.places[lane], this.run.lanes[lane].role === "client"];
    const [[left, right], x, side] = [ends.map((time) => pen.x(time)), pen.x(at), byLatest && !isClient ? -1 : 1];
    const y = line + side * (isClient ? ROW + 2 : ROW + 8);
    const colour = this.run.hasBounds && (at < ends[0] - 1 || at > ends[1] + 1) ? "fails" : "ink";
    if (!pen.take(left + 4, right - 9, y - 2, y + 2)) return;
    pen.use(colour).box(...ends, y - 1, 2);
    [left, right].forEach((end, which) => pen.context.fillRect(end - 1, y - 5, which === Number(byLatest) ? 4 : 2, 10));
    pen.line(x, line, x, y);
    pen.dot(x, y);
    const text = bracketText(bracket);
    const places = [[left + 6, y + 4 + side * 11], [Math.max(right, x) + 8, y + 4], [Math.min(left, x) - pen.widthOf(text) - 8, y + 4]];
    this.#labels.push(() => places.some(([x, y]) => pen.use(colour).text(text, x, y)));
  }

  /** @param {Pen} pen @param {Bar} bar */
  #role(pen, [start, end, , lane, kind, group]) {
    if (!pen.shows(start, end)) return;
    const place = this.places[lane];
    const top = place.top + place.height - place.foot + (ROW + 2) * (place.groups.indexOf(group) % ROWS_MAX);
    // A leader is a stripe on its lease, so that each shows when it outlasts the other.
    const [left, width] = pen.use(KINDS[kind]).box(start, end, top + (kind === "leader" ? ROW - 1 : 0), kind === "leader" ? 3 : ROW);
    if (kind === "election") {
      pen.context.fillRect(left - 2, top, 4, ROW);
      this.#labels.unshift(() => pen.use(KINDS[kind]).text(`election g${group}`, left - 76, top + 10));
    } else if (kind === "leader") {
      this.#labels.unshift(() => pen.use("ink").text(`leads g${group}`, left + 6, top + 9, width - 6, false));
    } else if (end < Math.min(pen.view[1], this.run.end)) {
      this.#labels.push(() => pen.use("ink").text("lease ends", left + width - 72, top + 9, width, false));
    }
  }

  /**
   * @param {Pen} pen @param {Span} span @param {number} top @param {string} colour
   * @param {number | null} of @param {string} label
   */
  #bar(pen, [start, end], top, colour, of, label) {
    const filled = this.#filled.get(colour) ?? [];
    const right = Math.round(pen.x(end));
    if (filled[top] === right && right - pen.x(start) < 3) return;
    filled[top] = right;
    this.#filled.set(colour, filled);
    const [left, width] = pen.use(colour, this.#isDim(of) ? 0.35 : 1).box(start, end, top, ROW);
    if (of !== null) this.targets.push([left, left + width, top, of]);
    if (width < 24) return;
    const write = () => pen.use(this.#isDim(of) ? "ink" : "page").text(label, left + 3, top + 10, width - 4, false);
    this.#labels[this.#isDim(of) ? "push" : "unshift"](write);
  }

  /** @param {Pen} pen */
  #transactions(pen) {
    const all = this.run.transactions;
    const shown = [...all.keys()].filter((at) => pen.shows(all[at].start, all[at].end));
    for (const position of shown) {
      const { start, end, lane, name, rows, stamp, failure, anomaly } = all[position];
      const { line } = this.places[lane];
      const [colour, alias] = [failure || anomaly ? "fails" : "soft", this.chosen.get(position)];
      if (this.#isDim(position) && shown.length <= LABELS_MAX) pen.use("page").box(start, end, line, 1);
      this.#bar(pen, [start, end], line - (ROW - 1) / 2, colour, position, name);
      if (alias === undefined && (shown.length > 12 || this.chosen.size > 0)) continue;
      const text = [alias, rows, failure && "✗ failed", anomaly && `✗ ${anomaly}`].filter(Boolean).join(" ");
      this.#labels.unshift(() => pen.use(colour === "soft" ? "ink" : colour).text(text, pen.x(start), line - 10));
      if (stamp === null || alias === undefined && !pen.shows(stamp, stamp)) continue;
      const mark = stamp < pen.view[0] ? "◀" : stamp > pen.view[1] ? "▶" : "▲";
      if (alias !== undefined) pen.use(colour, 0.5).box(stamp, stamp, 0, this.height);
      this.#labels.unshift(() => pen.use(colour).text(`${mark} ${alias || "timestamp"}`, pen.x(stamp) - 4, line + 19));
    }
  }

  /** @param {Pen} pen */
  #messages(pen) {
    const shown = this.run.messages.filter((message) => pen.shows(message[0], message[1]));
    const isComplete = shown.length <= MESSAGES_MAX;
    const drawn = isComplete ? shown : shown.filter((it) => this.#isElectoral(it) || this.chosen.has(it[2] ?? -1)).slice(0, MESSAGES_MAX);
    const hasLabels = isComplete && drawn.filter((message) => !this.#isDim(message[2])).length <= LABELS_MAX;
    drawn.forEach((message) => this.#message(pen, message, hasLabels && !this.#isDim(message[2])));
    return isComplete;
  }

  /** @param {Pen} pen @param {Message} message @param {boolean} hasLabel */
  #message(pen, message, hasLabel) {
    const [[start, end, , from, to, label], isElectoral] = [message, this.#isElectoral(message)];
    const [x, y, toY] = [pen.x(start), this.places[from].line, this.places[to].line];
    const colour = start === end ? "fails" : isElectoral ? "series-1" : "series-0";
    const near = y + Math.sign(toY - y) * this.places[from].height * 0.4;
    pen.use(colour, hasLabel || isElectoral ? 0.9 : 0.25);
    if (start === end) {
      pen.line(x, y, x + 6, near);
      pen.cross(x + 6, near);
    } else pen.line(x, y, pen.x(end), toY, hasLabel);
    const left = x + (pen.x(end) - x) * (near - y) / (toY - y) + (start === end ? 12 : 4);
    if (hasLabel && left > 0 && left < pen.width) this.#labels.push(() => pen.use(colour).text(label, left, near + 4));
  }
}
