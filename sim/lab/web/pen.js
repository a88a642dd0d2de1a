// @ts-check
/// <reference lib="dom" />
// Draws on a canvas whose horizontal axis is time, in the colours of the page.

import { Tracing } from "./svg.js";

/** @import { Span } from "./run.js" */

const FONT = 12;

export class Pen {
  /** Left, right, top and bottom of all that no text may cover. @type {number[][]} */
  #taken = [];
  /** @type {Map<string, string>} */
  #colours = new Map();
  #current = "";

  /**
   * Clears the canvas. With `svg`, it draws there instead, at the same size.
   * @param {HTMLCanvasElement} canvas @param {Span} view @param {Element} [svg]
   */
  constructor(canvas, view, svg) {
    this.width = canvas.clientWidth;
    this.height = canvas.clientHeight;
    this.view = view;
    this.style = getComputedStyle(canvas);
    this.context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
    if (svg) {
      this.context = /** @type {CanvasRenderingContext2D} */ (/** @type {unknown} */ (new Tracing(svg, this.context)));
      return;
    }
    const ratio = Math.min(devicePixelRatio, 16_000 / this.height);
    [canvas.width, canvas.height] = [this.width * ratio, this.height * ratio];
    this.context.scale(ratio, ratio);
    this.context.font = `${FONT}px system-ui, sans-serif`;
    this.context.lineJoin = "round";
  }

  /** @param {number} time */
  x(time) {
    return (time - this.view[0]) / (this.view[1] - this.view[0]) * this.width;
  }

  /** @param {number} start @param {number} end */
  shows(start, end) {
    return start <= this.view[1] && end >= this.view[0];
  }

  /** @param {string} name a custom property of the style sheet */
  #colour(name) {
    if (!this.#colours.has(name)) this.#colours.set(name, this.style.getPropertyValue(`--${name}`));
    return this.#colours.get(name) ?? "";
  }

  /** @param {string} colour */
  use(colour, opacity = 1) {
    if (colour !== this.#current) this.context.fillStyle = this.context.strokeStyle = this.#colour(colour);
    this.#current = colour;
    this.context.globalAlpha = opacity;
    return this;
  }

  /** Returns the left end and the width. @param {number} start @param {number} end @param {number} top @param {number} height */
  box(start, end, top, height) {
    const left = Math.round(Math.max(this.x(start), -1));
    const width = Math.max(Math.round(Math.min(this.x(end), this.width + 1)) - left, 1);
    if (this.shows(start, end)) this.context.fillRect(left, top, width, height);
    return [left, width];
  }

  /** @param {number} x @param {number} y @param {number} toX @param {number} toY */
  line(x, y, toX, toY, hasHead = false) {
    const { context } = this;
    context.lineWidth = 1;
    context.beginPath();
    context.moveTo(x, y);
    context.lineTo(toX, toY);
    const angle = Math.atan2(toY - y, toX - x);
    for (const side of hasHead ? [-0.4, 0.4] : []) {
      context.moveTo(toX, toY);
      context.lineTo(toX - 7 * Math.cos(angle + side), toY - 7 * Math.sin(angle + side));
    }
    context.stroke();
  }

  /** @param {number} x @param {number} y */
  dot(x, y) {
    this.context.beginPath();
    this.context.arc(x, y, 3.5, 0, 2 * Math.PI);
    this.context.fill();
  }

  /** @param {number} x @param {number} y */
  cross(x, y) {
    for (const side of [-3, 3]) this.line(x - 3, y - side, x + 3, y + side);
  }

  /** @param {string} text */
  widthOf(text) {
    return this.context.measureText(text).width;
  }

  /** Keeps a place for the caller, if it is free. @param {number} left @param {number} right @param {number} top @param {number} bottom */
  take(left, right, top, bottom) {
    if (this.#taken.some((it) => it[0] < right + 3 && left < it[1] + 3 && it[2] < bottom && top < it[3])) return false;
    this.#taken.push([left, right, top, bottom]);
    return true;
  }

  /** Writes a text, unless it lacks room or would cover another. @param {string} text @param {number} x @param {number} y */
  text(text, x, y, room = Infinity, hasHalo = true) {
    if (room < 4 * text.length) return false;
    const { context } = this;
    const { width, actualBoundingBoxAscent: above, actualBoundingBoxDescent: below } = context.measureText(text);
    const left = Math.max(2, Math.min(x, this.width - width - 2));
    if (width > room || y < above || y + below > this.height || !this.take(left, left + width, y - above - 0.5, y + below + 0.5)) return false;
    if (hasHalo) {
      Object.assign(context, { strokeStyle: this.#colour("page"), lineWidth: 3 }).strokeText(text, left, y);
      context.strokeStyle = context.fillStyle;
    }
    context.fillText(text, left, y);
    return true;
  }

  /** Round times in the view, with their labels. */
  ticks() {
    const least = (this.view[1] - this.view[0]) * 90 / Math.max(this.width, 90);
    const power = 10 ** Math.floor(Math.log10(least));
    const step = Math.max(1, power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10));
    const ticks = [];
    for (let time = Math.ceil(this.view[0] / step) * step; time <= this.view[1]; time += step) {
      ticks.push({ time, label: step >= 1e5 ? `${time / 1e6} s` : `${time / 1e3} ms` });
    }
    return ticks;
  }
}
