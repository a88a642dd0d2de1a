// @ts-check
/// <reference lib="dom" />
// Collects what a pen draws as SVG.

/** @param {string} tag @param {Record<string, string | number>} attributes @param {(Node | string)[]} children */
export function svgElement(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

/** The part of a canvas's context that a pen uses. */
export class Tracing {
  fillStyle = "";
  strokeStyle = "";
  globalAlpha = 1;
  lineWidth = 1;
  #path = "";
  #measurer;

  /** @param {Element} root gets the shapes @param {CanvasRenderingContext2D} measurer has the font */
  constructor(root, measurer) {
    this.root = root;
    this.#measurer = measurer;
  }

  /** @param {string} tag @param {Record<string, string | number>} attributes @param {string[]} text */
  #add(tag, attributes, ...text) {
    this.root.append(svgElement(tag, { ...attributes, opacity: this.globalAlpha }, ...text));
  }

  /** @param {number} x @param {number} y @param {number} width @param {number} height */
  fillRect(x, y, width, height) {
    const box = { x, y: Math.min(y, y + height), width, height: Math.abs(height) };
    if (Number.isFinite(y + height)) this.#add("rect", { ...box, fill: this.fillStyle });
  }

  beginPath() {
    this.#path = "";
  }

  /** @param {number} x @param {number} y */
  moveTo(x, y) {
    this.#path += `M${x.toFixed(1)} ${y.toFixed(1)}`;
  }

  /** @param {number} x @param {number} y */
  lineTo(x, y) {
    this.#path += `L${x.toFixed(1)} ${y.toFixed(1)}`;
  }

  /** A whole circle. @param {number} x @param {number} y @param {number} radius */
  arc(x, y, radius) {
    this.moveTo(x - radius, y);
    this.#path += [2, -2].map((side) => `a${radius} ${radius} 0 1 0 ${side * radius} 0`).join("");
  }

  stroke() {
    this.#add("path", { d: this.#path, fill: "none", stroke: this.strokeStyle, "stroke-width": this.lineWidth });
  }

  fill() {
    this.#add("path", { d: this.#path, fill: this.fillStyle });
  }

  /** @param {string} text */
  measureText(text) {
    return this.#measurer.measureText(text);
  }

  /** @param {string} text @param {number} x @param {number} y */
  strokeText(text, x, y) {
    this.#add("text", { x, y, stroke: this.strokeStyle, "stroke-width": this.lineWidth, "stroke-linejoin": "round" }, text);
  }

  /** @param {string} text @param {number} x @param {number} y */
  fillText(text, x, y) {
    this.#add("text", { x, y, fill: this.fillStyle }, text);
  }
}
