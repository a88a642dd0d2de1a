// @ts-check
/// <reference lib="dom" />
// Describes elements, and updates the document in place to match a description.
//
// Elements outlive a refresh, and so do their focus, selection and scroll position. All text
// reaches the document through this file, and is never parsed as markup.

/**
 * Attributes, and three special properties: `key` identifies an element among its siblings, `style`
 * maps CSS properties to values, and `onclick` or similar is an event handler.
 * @typedef {Record<string, unknown>} Properties
 */
/** @typedef {{tag: string, properties: Properties, children: Item[]}} Description */
/** @typedef {Description | string} Item */
/** @typedef {Item | number | false | null | undefined | Children} Child */
/** @typedef {Child[]} Children */

const SVG_TAGS = new Set(["svg", "path"]);
const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}\u200b\u2060\ufeff]/gu;
/** @type {Record<string, string>} */
const ESCAPES = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** @type {WeakMap<Node, Description>} */
const described = new WeakMap();
let draw = () => {};
let isDrawQueued = false;

/**
 * Describes an element.
 * @param {string} selector the tag and its classes, for example `td.number`
 * @param {Properties} properties
 * @param {Children} children
 * @returns {Description}
 */
export function h(selector, properties = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  if (properties.class) classes.push(String(properties.class));
  return { tag, properties: { ...properties, class: classes.join(" ") || null }, children: flatten(children) };
}

/**
 * Replaces control and bidirectional characters with escapes.
 * @param {string} text
 */
export function visible(text) {
  return text.replace(INVISIBLE, (c) => ESCAPES[c] ?? `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/**
 * Makes `view` the content of `root`, now and after each `redraw`.
 * @param {Element} root
 * @param {() => Child} view
 */
export function mount(root, view) {
  draw = () => updateChildren(root, flatten([view()]));
  draw();
}

/** Updates the document when the running code returns. */
export function redraw() {
  if (isDrawQueued) return;
  isDrawQueued = true;
  queueMicrotask(() => {
    isDrawQueued = false;
    draw();
  });
}

/**
 * @param {Children} children
 * @param {Item[]} items
 * @returns {Item[]}
 */
function flatten(children, items = []) {
  for (const child of children) {
    if (Array.isArray(child)) flatten(child, items);
    else if (typeof child === "number") items.push(String(child));
    else if (child) items.push(child);
  }
  return items;
}

/**
 * An item can reuse a node with the same identity.
 * @param {Item | undefined} item
 */
function identity(item) {
  return typeof item === "object" ? `${item.tag} ${item.properties.key ?? item.properties.class}` : "";
}

/**
 * @param {Element} parent
 * @param {Item[]} items
 */
function updateChildren(parent, items) {
  if (items.length === 0 && !parent.firstChild) return;
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (let node = parent.lastChild; node; node = node.previousSibling) {
    const name = identity(described.get(node));
    if (!unused.get(name)?.push(node)) unused.set(name, [node]);
  }
  const nodes = items.map((item) => unused.get(identity(item))?.pop() ?? create(item));
  for (const rest of unused.values()) rest.forEach((node) => node.remove());
  let next = parent.firstChild;
  nodes.forEach((node, index) => {
    // Moving a node resets its state. Nodes in use stay, even out of order, and their siblings move.
    if (node === next) next = node.nextSibling;
    else if (!node.parentNode || !isInUse(node)) parent.insertBefore(node, next);
    else if (next?.compareDocumentPosition(node) === Node.DOCUMENT_POSITION_FOLLOWING) next = node.nextSibling;
    update(node, items[index]);
  });
}

/** @param {Node} node */
function isInUse(node) {
  return node.contains(document.activeElement) || isSelected(node) || (node instanceof HTMLDetailsElement && node.open);
}

/** @param {Node} node */
function isSelected(node) {
  const selection = getSelection();
  if (!selection?.rangeCount) return false;
  const range = selection.getRangeAt(0);
  return !range.collapsed && range.intersectsNode(node);
}

/**
 * @param {Item} item
 * @returns {ChildNode}
 */
function create(item) {
  if (typeof item === "string") return document.createTextNode(visible(item));
  if (SVG_TAGS.has(item.tag)) return document.createElementNS("http://www.w3.org/2000/svg", item.tag);
  return document.createElement(item.tag);
}

/**
 * @param {Node} node
 * @param {Item} item
 */
function update(node, item) {
  if (typeof item === "string") {
    const text = visible(item);
    if (node.textContent !== text && !isSelected(node)) node.textContent = text;
    return;
  }
  const element = /** @type {HTMLElement} */ (node);
  const before = described.get(node);
  if (before === item) return;
  described.set(node, item);
  // Children come first, because the value of a `select` needs its options.
  updateChildren(element, item.children);
  for (const name in { ...before?.properties, ...item.properties }) {
    const value = item.properties[name];
    if (name === "value" || value !== before?.properties[name]) setProperty(element, name, value);
  }
}

/**
 * @param {HTMLElement} element
 * @param {string} name
 * @param {unknown} value
 */
function setProperty(element, name, value) {
  if (name === "key") return;
  if (name === "style") {
    for (const [property, text] of Object.entries(value ?? {})) element.style.setProperty(property, text);
  } else if (name.startsWith("on")) {
    element.addEventListener(name.slice(2), dispatch);
  } else if (name === "value") {
    if (element.tagName === "OPTION" || Reflect.get(element, name) !== value) Reflect.set(element, name, value);
  } else if (value === null || value === undefined || value === false) {
    element.removeAttribute(name);
  } else {
    element.setAttribute(name, value === true ? "" : visible(String(value)));
  }
}

/**
 * Calls the element's current handler, and shows what the handler has changed.
 * @param {Event} event
 */
function dispatch(event) {
  const handler = described.get(/** @type {Node} */ (event.currentTarget))?.properties[`on${event.type}`];
  if (typeof handler === "function") handler(event);
  redraw();
}
