// @ts-check
/// <reference lib="dom" />
// Sends the sliders' values to the server, shows its answer, and steps through the picture.

/** @typedef {{summary: string, notes: string, command: string, picture: string, evidence: string}} Answer */

/**
 * @param {string} selector
 * @returns {HTMLElement}
 */
function element(selector) {
  const found = document.querySelector(selector);
  if (!(found instanceof HTMLElement)) throw new Error(`the page has no ${selector}`);
  return found;
}

const sliders = Array.from(element("#settings").querySelectorAll("input"));
const subject = /** @type {HTMLSelectElement} */ (element("#subject"));
const time = /** @type {HTMLInputElement} */ (element("#time"));
let isRunning = false;

/**
 * The value of a slider, as a scenario file writes it.
 * @param {HTMLInputElement} slider
 * @returns {string}
 */
function valueOf(slider) {
  return slider.dataset.names?.split(" ")[slider.valueAsNumber] ?? slider.value + slider.dataset.unit;
}

/** @returns {string} */
function settings() {
  return JSON.stringify(Object.fromEntries(sliders.map((slider) => [slider.id, valueOf(slider)])));
}

/**
 * Runs one simulation at a time, until the page shows the current values.
 * @returns {Promise<void>}
 */
async function update() {
  for (const slider of sliders) {
    slider.ariaValueText = valueOf(slider);
    slider.previousElementSibling?.replaceChildren(valueOf(slider));
  }
  if (isRunning) return;
  isRunning = true;
  element("main").ariaBusy = "true";
  let shown = "";
  while (shown !== settings()) {
    shown = settings();
    show(await simulate(shown));
  }
  element("main").ariaBusy = "false";
  isRunning = false;
}

/**
 * @param {string} body
 * @returns {Promise<Answer>}
 */
async function simulate(body) {
  const empty = { notes: "", command: "", picture: "", evidence: "" };
  try {
    const response = await fetch("run", { method: "POST", body });
    return response.ok ? await response.json() : { ...empty, summary: await response.text() };
  } catch {
    return { ...empty, summary: "The server does not answer. Start meridian lab serve again, and move a slider." };
  }
}

/**
 * @param {Answer} answer
 * @returns {void}
 */
function show(answer) {
  element("#summary").textContent = answer.summary;
  element("#notes").textContent = answer.notes;
  element("#command").textContent = answer.command;
  element("#picture").innerHTML = answer.picture;
  element("#evidence").innerHTML = answer.evidence;
  const names = Array.from(new Set(steps("").map((step) => step.dataset.subject))).sort();
  subject.replaceChildren(...names.map((name) => new Option(name)), new Option("all", ""));
  rewind();
}

/**
 * The events of the transaction with this name, or of all.
 * @param {string} name
 * @returns {HTMLLIElement[]}
 */
function steps(name) {
  const all = Array.from(element("#picture").querySelectorAll("li"));
  return all.filter((step) => name === "" || step.dataset.subject === name);
}

/**
 * Sets the time slider to its first position, which shows the whole picture.
 * @returns {void}
 */
function rewind() {
  time.max = String(steps(subject.value).length);
  time.value = "0";
  showStep();
}

/** @returns {void} */
function showStep() {
  const step = steps(subject.value)[time.valueAsNumber - 1];
  const text = step?.textContent ?? "Move this slider to follow the transaction, one event at a time.";
  element("#step").textContent = text;
  time.ariaValueText = text;
  document.querySelector(".future")?.setAttribute("x", step?.dataset.x ?? "101%");
}

element("#settings").addEventListener("input", update);
subject.addEventListener("input", rewind);
time.addEventListener("input", showStep);
await update();
