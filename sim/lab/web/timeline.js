// @ts-check
/// <reference lib="dom" />
// The timeline of a run: latency over the whole run, lanes that zoom, and a cursor that plays.

import { drawClocks } from "./clocks.js";
import { button, h } from "./dom.js";
import { KINDS, Lanes } from "./lanes.js";
import { drawLatency } from "./latency.js";
import { Pen } from "./pen.js";
import { drawPoll, pollAt, pollHeight, pollView } from "./poll.js";
import { instantText, lengthText, nextEvents, stateText, transactionText } from "./run.js";
import { svgElement } from "./svg.js";
import { listenForZoom } from "./zoom.js";

/** @import { Lane, Run, Span } from "./run.js" */
/** @typedef {{view: Span, cursor: number, chosen: [number, string][]}} Place */

const VIEW_MIN = 100;
/** The width of the names in a saved picture. */
const NAMES_WIDTH = 120;
/** The cursor crosses the view in this time. */
const CROSSING_MS = 6_000;
const KEYS = "Space plays, ← → step, + − zoom, Shift ← → move, Home shows all, Esc chooses none";

export class Timeline {
  /** @type {Span} */
  view = [0, 1];
  cursor = 0;
  #caption = "";
  /** Whether the last moment was that of the clocks. */
  #isOfClocks = false;
  /** When the last frame was played. @type {number | null} */
  #playedAt = null;
  #frame = 0;
  #canvas = h("canvas", { className: "lanes", tabIndex: 0, role: "application", ariaLabel: `Timeline. ${KEYS}` });
  #axis = h("canvas", { className: "axis" });
  #latency = h("canvas", { className: "latency", role: "img", ariaLabel: "Latency over the whole run" });
  #clocks = h("canvas", { className: "clocks", role: "img", ariaLabel: "The error of each clock, and its ε" });
  #poll = h("canvas", { className: "poll", role: "img", ariaLabel: "The answers of the time masters in the poll at the cursor" });
  #machines = h("div", { className: "row machines" });
  #window = h("div", { className: "window" });
  #hint = h("span", { className: "hint" });
  #story = h("div", { className: "story", role: "status", tabIndex: 0 });
  #play = h("button", { type: "button", className: "play", onclick: () => this.toggle() });
  #moments = h("select", { ariaLabel: "Go to", onchange: () => this.visit(Number(this.#moments.value)) });
  #resizes = new ResizeObserver(() => this.#drawAll());
  #listeners = new AbortController();

  /**
   * @param {Element} root @param {Run} run
   * @param {{tools: (lane: Lane) => Node[], moved: () => void}} [page] the laboratory's page, unless this is a report
   */
  constructor(root, run, page) {
    this.root = root;
    this.run = run;
    this.page = page;
    this.lanes = new Lanes(run);
    /** The whole run, with room for the labels of the latency. @type {Span} */
    this.whole = [-0.06 * run.end, 1.01 * run.end];
    this.states = run.lanes.map(() => h("small", {}));
    this.names = this.#names();
    this.#machines.append(h("small", { className: "axis" }, "True time"), this.#axis, h("div", {}, ...this.names), this.#canvas);
    root.replaceChildren(
      this.#toolbar(),
      h("div", { className: "row" }, h("small", {}, "Latency in the whole run. Blue: writes. Green: reads. Red: anomalies. ×: failed."), h("div", {}, this.#latency, this.#window)),
      this.#machines,
      h("div", { className: "row errors" }, h("small", {}, h("strong", {}, "Clocks"), " Line: the error. Band: ±ε. Up is ahead."), this.#clocks),
      ...run.polls.length > 0 ? [h("div", { className: "row" }, h("small", {}, h("strong", {}, "The poll at ▼"), " Each answer, with its round trip. Right is ahead."), this.#poll)] : [],
      legend(),
      this.#story,
    );
    if (run.polls.length > 0) this.#poll.style.height = `${pollHeight(run)}px`;
    this.#fit();
    this.#listen();
    this.visit(0);
  }

  #toolbar() {
    const titles = [...this.run.moments.map((moment) => moment.title), "The whole run"];
    this.#moments.append(...titles.map((title, at) => new Option(title, String(at))), h("option", { value: "", hidden: true }, "Go to…"));
    return h(
      "div",
      { className: "toolbar" },
      this.#play,
      button("‹ Step", "Step back", () => this.step(-1)),
      button("Step ›", "Step forward", () => this.step(1)),
      button("−", "Zoom out", () => this.zoom(2)),
      button("+", "Zoom in", () => this.zoom(0.5)),
      this.#moments,
      button("SVG", "Save the view as SVG", () => this.save()),
      this.#hint,
    );
  }

  #names() {
    return this.run.lanes.map((lane, at) => {
      const name = h("div", { title: `${lane.role} ${lane.name} ${lane.region}` }, h("strong", {}, lane.name), ` ${lane.region} `, this.states[at]);
      return h("div", { className: "machine" }, name, h("span", {}, ...this.page?.tools(lane) ?? []));
    });
  }

  /** The clocks get the height while their moment is in view. Closer up, the lanes need it. */
  #wantsSlimLanes() {
    return this.#isOfClocks && this.view[1] - this.view[0] > this.run.end / 4;
  }

  #fit() {
    this.root.classList.toggle("of-clocks", this.lanes.isSlim = this.#wantsSlimLanes());
    this.lanes.fit(this.#machines.clientHeight - this.#axis.clientHeight - 1);
    this.#canvas.style.height = `${this.lanes.height}px`;
    this.names.forEach((element, lane) => element.style.height = `${this.lanes.places[lane].height}px`);
  }

  #listen() {
    listenForZoom(this.#canvas, {
      ownsWheel: () => this.page !== undefined || document.activeElement === this.#canvas,
      zoom: (factor, at) => this.zoom(factor, at),
      pan: (by) => this.pan(by),
      scroll: (pixels) => this.#canvas.parentElement?.scrollBy(0, pixels),
      click: (x, y) => this.#choose(x, y),
    });
    this.#latency.onpointerdown = this.#latency.onpointermove = ({ buttons, offsetX }) => {
      if (buttons !== 1) return;
      this.#point(between(this.whole, offsetX / this.#latency.clientWidth), []);
      this.pan(this.#part() - 0.5);
    };
    this.#canvas.onkeydown = (event) => this.#press(event);
    this.#resizes.observe(this.#machines);
    for (const query of ["(prefers-color-scheme: dark)", "print"]) {
      matchMedia(query).addEventListener("change", () => this.#drawAll(), { signal: this.#listeners.signal });
    }
  }

  /** @param {KeyboardEvent} event */
  #press(event) {
    /** @param {number} direction */
    const move = (direction) => event.shiftKey ? this.pan(direction / 4) : this.step(direction);
    const action = {
      " ": () => this.toggle(),
      "ArrowLeft": () => move(-1),
      "ArrowRight": () => move(1),
      "+": () => this.zoom(0.5),
      "=": () => this.zoom(0.5),
      "-": () => this.zoom(2),
      "Home": () => this.visit(this.run.moments.length),
      "Escape": () => this.#point(this.cursor, []),
    }[event.key];
    if (!action || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    action();
  }

  close() {
    cancelAnimationFrame(this.#frame);
    this.#resizes.disconnect();
    this.#listeners.abort();
  }

  /** @returns {Place} */
  get place() {
    return { view: this.view, cursor: Math.round(this.cursor), chosen: [...this.lanes.chosen] };
  }

  set place({ view, cursor, chosen }) {
    this.#show(...view);
    this.#point(cursor, chosen.filter(([position]) => position < this.run.transactions.length));
    const moments = this.run.moments.filter((it) => String(it.subjects) === String(chosen));
    const moment = moments.find((it) => chosen.length > 0 || (it.cursor ?? Math.max(0, it.start)) === cursor);
    [this.#caption, this.#isOfClocks] = [moment?.caption ?? "", moment?.isOfClocks ?? false];
  }

  get isPlaying() {
    return this.#playedAt !== null;
  }

  /** Shows a moment, or the whole run if there is no such moment. @param {number} position */
  visit(position) {
    const whole = { start: 0, end: this.run.end, subjects: [], caption: this.run.caption, cursor: null, isOfClocks: false };
    const { start, end, subjects, caption, cursor, isOfClocks } = this.run.moments[position] ?? whole;
    this.place = { view: [start, end + (end - start) / 14], cursor: cursor ?? start, chosen: subjects };
    [this.#caption, this.#moments.selectedIndex, this.#isOfClocks] = [caption, position, isOfClocks];
  }

  /** @param {number} factor @param {number} at the part of the width that stays; by default the cursor */
  zoom(factor, at = this.#part() > 0.01 && this.#part() < 1 ? this.#part() : 0.5) {
    const [fixed, length] = [between(this.view, at), this.#limited((this.view[1] - this.view[0]) * factor)];
    this.#show(fixed - at * length, fixed + (1 - at) * length);
  }

  /** @param {number} by */
  pan(by) {
    this.#show(between(this.view, by), between(this.view, 1 + by));
  }

  /** @param {number} direction */
  step(direction) {
    this.#playedAt = null;
    const own = nextEvents(this.run, this.cursor, direction, this.lanes.chosen);
    const next = own ?? nextEvents(this.run, this.cursor, direction, new Map());
    this.#point(next?.time ?? this.cursor, own ? [...this.lanes.chosen] : []);
    this.#caption = next ? `At ${instantText(next.time)}: ${next.text}.` : "There is no further event.";
    if (this.#part() < 0 || this.#part() > 1) this.pan(this.#part() - 0.5);
  }

  toggle() {
    this.#playedAt = this.isPlaying ? null : performance.now();
    const isLost = this.cursor >= this.run.end || this.#part() < 0 || this.#part() > 1;
    this.#point(this.isPlaying && isLost ? this.view[0] : this.cursor, []);
  }

  /** The position of the cursor in the view. */
  #part() {
    return (this.cursor - this.view[0]) / (this.view[1] - this.view[0]);
  }

  /** @param {number} length */
  #limited(length) {
    return Math.max(VIEW_MIN, Math.min(length, 2.5 * this.run.end));
  }

  /** @param {number} start @param {number} end */
  #show(start, end) {
    const length = this.#limited(end - start);
    const from = Math.max(-length / 3, Math.min(start, this.run.end - length / 3));
    [this.view, this.#moments.value] = [[Math.round(from), Math.round(from + length)], ""];
    this.#redraw();
  }

  /** @param {number} time @param {[number, string][]} chosen */
  #point(time, chosen) {
    [this.cursor, this.lanes.chosen, this.#caption] = [Math.max(0, Math.min(time, this.run.end)), new Map(chosen), ""];
    this.#redraw();
  }

  /** @param {number} x @param {number} y */
  #choose(x, y) {
    const hit = this.lanes.targets.findLast(([left, right, top]) => left - 3 <= x && x <= right + 3 && Math.abs(top + 6 - y) < 9);
    this.#point(between(this.view, x / this.#canvas.clientWidth), hit ? [[hit[3], ""]] : []);
  }

  #redraw() {
    this.#frame ||= requestAnimationFrame(() => {
      this.#frame = 0;
      this.#advance();
      this.#draw();
      this.page?.moved();
    });
  }

  #advance() {
    if (this.#playedAt === null) return;
    const now = performance.now();
    this.#point(this.cursor + (this.view[1] - this.view[0]) * Math.min(now - this.#playedAt, 200) / CROSSING_MS, []);
    if (this.#part() > 0.8 && this.view[1] < this.run.end) this.pan(this.#part() - 0.8);
    this.#playedAt = this.cursor < this.run.end ? now : null;
  }

  #drawAll() {
    this.#fit();
    drawLatency(new Pen(this.#latency, this.whole), this.run);
    this.#draw();
  }

  #draw() {
    if (this.lanes.isSlim !== this.#wantsSlimLanes()) this.#fit();
    const isComplete = this.#paint((canvas, view) => new Pen(canvas, view));
    const [left, right] = this.view.map((time) => 100 * (time - this.whole[0]) / (this.whole[1] - this.whole[0]));
    Object.assign(this.#window.style, { left: `${left}%`, width: `${right - left}%` });
    this.#tell(isComplete);
  }

  /** Returns whether all messages in view are drawn. @param {(canvas: HTMLCanvasElement, view: Span) => Pen} penOf */
  #paint(penOf) {
    const [axis, pen] = [penOf(this.#axis, this.view), penOf(this.#canvas, this.view)];
    const isComplete = this.lanes.draw(pen);
    drawClocks(penOf(this.#clocks, this.view), this.run);
    const poll = pollAt(this.run, this.cursor);
    if (poll) drawPoll(penOf(this.#poll, pollView(poll)), this.run, poll);
    if (this.isPlaying) pen.use("page", 0.8).box(this.cursor, Infinity, 0, pen.height);
    pen.use("ink").box(this.cursor, this.cursor, 0, pen.height);
    if (axis.shows(this.cursor, this.cursor)) axis.use("ink").text(`▼ ${instantText(this.cursor)}`, axis.x(this.cursor) - 4, 14);
    for (const { time, label } of axis.ticks()) axis.use("soft").text(label, axis.x(time), 14, axis.width - axis.x(time));
    return isComplete;
  }

  /** Downloads the charts and the lanes as they are in view, with their names and the legend. */
  save() {
    const colour = getComputedStyle(this.root).getPropertyValue.bind(getComputedStyle(this.root));
    const picture = svgElement("svg", { "font-family": "system-ui, sans-serif", "font-size": 12, fill: colour("--ink") });
    picture.append(svgElement("rect", { width: "100%", height: "100%", fill: colour("--page") }));
    const names = new Map([[this.#latency, "latency"], [this.#axis, "true time"], [this.#clocks, "clocks: error, ±ε"], [this.#poll, "the poll at ▼"]]);
    let y = 8;
    /** @param {HTMLCanvasElement} canvas @param {Span} view */
    const penOf = (canvas, view) => {
      const part = svgElement("svg", { x: NAMES_WIDTH, y, width: canvas.clientWidth, height: canvas.clientHeight });
      const lanes = this.run.lanes.map(({ name, region }, at) => ({ text: `${name} ${region}`, line: this.lanes.places[at].line }));
      const labels = canvas === this.#canvas ? lanes : [{ text: names.get(canvas) ?? "", line: 10 }];
      picture.append(...labels.map(({ text, line }) => svgElement("text", { x: 8, y: y + line + 4 }, text)), part);
      y += canvas.clientHeight + 4;
      return new Pen(canvas, view, part);
    };
    drawLatency(penOf(this.#latency, this.whole), this.run);
    this.#paint(penOf);
    Object.entries(KINDS).forEach(([name, kind], at) => {
      const x = NAMES_WIDTH + 96 * at;
      picture.append(svgElement("rect", { x, y: y + 4, width: 12, height: 10, fill: colour(`--${kind}`) }), svgElement("text", { x: x + 16, y: y + 13 }, name));
    });
    picture.setAttribute("viewBox", `0 0 ${NAMES_WIDTH + Math.max(this.#canvas.clientWidth, 780) + 8} ${y + 24}`);
    const file = new Blob([new XMLSerializer().serializeToString(picture)], { type: "image/svg+xml" });
    h("a", { download: "timeline.svg", href: URL.createObjectURL(file) }).click();
  }

  /** @param {boolean} isComplete whether all messages in view are drawn */
  #tell(isComplete) {
    /** A screen reader repeats each change. @param {Element} element @param {string} text */
    const set = (element, text) => element.textContent === text || element.replaceChildren(text);
    const { run, lanes } = this;
    const chosen = [...lanes.chosen].map(([position, alias]) => `${alias} ${transactionText(run, position)}`.trim());
    set(this.#story, [this.#caption, ...chosen].filter(Boolean).join("\n") || `Click a transaction; drag to move, scroll to zoom. ${KEYS}.`);
    set(this.#play, this.isPlaying ? "Pause" : "Play");
    const kept = run.detailed && `Messages and phases are kept from ${run.detailed.map(lengthText).join(" to ")}.`;
    set(this.#hint, `${lengthText(this.view[1] - this.view[0])} in view. ${kept ?? (isComplete ? "" : "Zoom in for messages.")}`);
    this.states.forEach((element, lane) => set(element, stateText(run, lanes.roles, lane, this.cursor)));
  }
}

/** @param {Span} span @param {number} part */
function between([start, end], part) {
  return start + part * (end - start);
}

function legend() {
  const entries = Object.entries(KINDS).map(([name, colour]) => {
    const swatch = h("i", {});
    swatch.style.background = `var(--${colour})`;
    return h("li", {}, swatch, name);
  });
  return h("ul", { className: "legend" }, ...entries, h("li", {}, "▲ timestamp"), h("li", {}, "├●┤ [earliest, latest] in ms, read at true time ●"));
}
