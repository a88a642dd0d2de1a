// @ts-check
/// <reference lib="dom" />
// The laboratory's page: the lessons, the editor, and the buttons that add faults.

import { readAddress, writeAddress } from "./address.js";
import { button, embedded, h } from "./dom.js";
import { inWorker, onServer } from "./simulator.js";
import { Timeline } from "./timeline.js";

/** @import { Settings } from "./address.js" */
/** @import { Lane, Run } from "./run.js" */
/** @import { Place } from "./timeline.js" */
/**
 * @typedef {{key: string, label: string, values: string[]}} Knob
 * @typedef {{name: string, question: string, task: string, text: string, knobs: Knob[], opens_at?: string, messages?: string[]}} Lesson
 * @typedef {{text: string, command: string, solution: string | null, verdicts: string, numbers: string, run: Run,
 *   defences: string, values: Record<string, string | null>}} Answer
 */

const TYPING_MS = 500;
/** The time after a new fault that is in view. */
const EFFECT_US = 1_600_000;
/** Browsers limit how often an address may change. */
const ADDRESS_MS = 350;

const setup = embedded(document.body);
const simulate = setup.simulator ? inWorker(setup.simulator) : onServer;
/** @type {Lesson[]} */
const lessons = [{
  name: "",
  question: "Free play (or choose a lesson)",
  task: "Click a time, and then crash a server, cut a link or move a clock. The address holds the whole run: share it.",
  ...setup.playground,
}, ...setup.lessons];
const main = document.getElementsByTagName("main")[0];

let lesson = lessons[0];
/** Counts the changes of the address, so that only the newest takes effect. */
let addresses = 0;
/** The moves of sliders that the text still lacks. @type {Map<string, string>} */
let choices = new Map();
/** The values that the text gives the sliders. @type {Answer["values"]} */
let written = {};
/** Events that the text still lacks. @type {string[][]} */
let clicked = [];
/** @type {Timeline | undefined} */
let timeline;
/** @type {AbortController | undefined} */
let running;
/** @type {{typing?: ReturnType<typeof setTimeout>, address?: ReturnType<typeof setTimeout>}} */
const timers = {};

/** @param {string} id */
function field(id) {
  return /** @type {HTMLInputElement} */ (document.getElementById(id));
}

/** @returns {Settings} */
function settings() {
  const [text, seed, length, jump] = ["text", "seed", "length", "jump"].map((id) => field(id).value);
  return { text, seed, set: [...choices], length, jump };
}

/** @param {string} name @param {Settings} [given] */
function openLesson(name, given) {
  lesson = lessons.find((it) => it.name === name) ?? lessons[0];
  const { set, ...fields } = given ?? { text: lesson.text, seed: "0", set: [] };
  for (const [id, value] of Object.entries({ ...fields, lesson: name })) field(id).value = value;
  [choices, clicked, written] = [new Map(set), [], {}];
  field("task").replaceChildren(h("strong", {}, name && `${lesson.question} `), lesson.task);
  field("knobs").replaceChildren(...lesson.knobs.map(({ key, label, values }) => {
    const slider = h("input", { type: "range", id: `knob-${key}`, name: key, max: String(values.length - 1) });
    slider.oninput = () => {
      choices.set(key, values[slider.valueAsNumber]);
      showKnobs();
      play();
    };
    return h("label", {}, label, slider, h("span", { ariaHidden: "true" }));
  }));
}

/** A slider is pale if it has no stop for the value in the text. */
function showKnobs() {
  for (const { key, values } of lesson.knobs) {
    const [slider, value] = [field(`knob-${key}`), choices.get(key) ?? written[key] ?? "as below"];
    if (values.includes(value)) slider.valueAsNumber = values.indexOf(value);
    slider.style.opacity = values.includes(value) ? "" : "0.4";
    slider.nextElementSibling?.replaceChildren(slider.ariaValueText = value);
  }
}

/** @param {string} status @param {string} error @param {AbortController} [next] the run that begins */
function setStatus(status, error, next) {
  clearTimeout(timers.typing);
  running?.abort();
  running = next;
  main.ariaBusy = String(Boolean(next));
  field("run").textContent = next ? "Cancel" : "Run";
  field("status").textContent = status;
  field("error").textContent = error;
}

/** Runs the scenario. Without a place, the timeline opens at its most telling moment. @param {Place} [place] */
async function play(place) {
  const [controller, began] = [new AbortController(), performance.now()];
  setStatus("running", "", controller);
  const staysValid = clicked.length > 0 && !main.classList.contains("outdated");
  main.classList.add("outdated");
  let problem = "";
  try {
    await remember();
    controller.signal.throwIfAborted();
    const request = JSON.stringify({ lesson: lesson.name, ...settings(), set: [], write: [...choices], add: clicked });
    const answer = JSON.parse(await simulate(request, controller.signal));
    if (controller.signal.aborted) return;
    if (answer.error) throw new Error(answer.error);
    show(answer, place);
  } catch (error) {
    if (controller.signal.aborted) return;
    [problem, field("solution").textContent] = [/** @type {Error} */ (error).message, ""];
    main.classList.toggle("outdated", !staysValid);
  }
  [choices, clicked] = [new Map(), []];
  showKnobs();
  await remember();
  if (running === controller) setStatus(problem ? "" : `${Math.round(performance.now() - began)} ms`, problem);
}

/** @param {Answer} answer @param {Place} [place] */
function show({ text, command, solution, verdicts, numbers, run, defences, values }, place) {
  if (clicked.length > 0) {
    history.pushState(null, ""); // the Back button takes the fault away
    Object.assign(field("text"), { value: text, scrollTop: 1e9 });
  } else if (choices.size > 0) field("text").value = text;
  [written, field("defences").textContent] = [values, defences];
  // The program has escaped the user's text in these two.
  [field("verdicts").innerHTML, field("numbers").innerHTML] = [verdicts, numbers];
  field("command").textContent = command;
  field("solution").textContent = solution ? `Solved. The answer: ${solution}` : lesson.name && "Not solved yet. Change only the slider’s setting.";
  field("solution").className = solution ? "" : "neutral";
  const [focused, scrolled] = [document.activeElement?.id ?? "", main.querySelector(".machines")?.scrollTop ?? 0];
  const wasPlaying = timeline?.isPlaying;
  timeline?.close();
  const messages = run.messages.filter((it) => !lesson.messages?.length || lesson.messages.includes(it[5]));
  timeline = new Timeline(field("timeline"), { ...run, messages }, { tools, moved: () => timers.address ??= setTimeout(remember, ADDRESS_MS) });
  if (place) timeline.place = place;
  else timeline.visit(Math.max(0, run.moments.findIndex((it) => it.title === lesson.opens_at)));
  if (place && wasPlaying) timeline.toggle();
  main.querySelector(".machines")?.scrollTo(0, scrolled);
  document.getElementById(focused)?.focus();
  main.classList.remove("outdated");
}

async function remember() {
  clearTimeout(timers.address);
  timers.address = undefined;
  const place = main.classList.contains("outdated") ? undefined : timeline?.place;
  const own = ++addresses;
  const address = await writeAddress(lesson.name, settings(), place);
  if (own === addresses) history.replaceState(null, "", address);
}

/** The buttons of a machine. @param {Lane} lane */
function tools({ name, role }) {
  const crash = button("crash", `Crash ${name}`, () => addEvent(`crash = "${name}"`));
  const clock = button("clock", `Move the clock of ${name}`, () => addEvent(`clock = "${name}"`, `by = ${JSON.stringify(field("jump").value)}`));
  const cut = button("cut", `Cut a link of ${name}: press this at both ends, or twice for all its links`, () => {
    const first = /** @type {HTMLButtonElement | null} */ (main.querySelector("[aria-pressed=true]"));
    (first ?? cut).ariaPressed = String(!first);
    (first ?? cut).textContent = first ? "cut" : "cut to…";
    if (first) addEvent(first === cut ? `partition = "${name}"` : `cut = ["${first.value}", "${name}"]`);
  });
  cut.onkeydown = ({ key }) => {
    if (key === "Escape") [cut.ariaPressed, cut.textContent] = ["false", "cut"];
  };
  const buttons = { server: [cut, clock, crash], client: [cut, clock] }[role] ?? [];
  return buttons.map((it) => Object.assign(it, { id: `${it.textContent}-${name}`, value: name }));
}

/** @param {string[]} lines */
function addEvent(...lines) {
  if (!timeline) return;
  const [{ view, cursor }, length] = [timeline.place, field("length").value];
  clicked.push([`at = "${Math.min(cursor, timeline.run.duration) / 1e3}ms"`, ...lines, ...length ? [`for = "${length}"`] : []]);
  // The view widens to show what follows. The cursor stays, for a second fault at the same moment.
  const [start, end] = view[1] - cursor < EFFECT_US ? [cursor - EFFECT_US / 8, cursor + EFFECT_US] : view;
  play({ view: [start, end], cursor, chosen: [] });
}

async function followAddress() {
  addresses++;
  clearTimeout(timers.address);
  timeline?.close();
  try {
    const found = await readAddress(location.hash, lessons.map((it) => it.name));
    openLesson(found.lesson, found.settings);
    play(found.place);
  } catch (error) {
    main.classList.add("outdated");
    setStatus("", /** @type {Error} */ (error).message);
  }
}

field("lesson").append(...lessons.map(({ name, question }, at) => new Option(at ? `${at}. ${question}` : question, name)));
field("lesson").onchange = field("reset").onclick = () => {
  // The Back button returns to the scenario that this replaces.
  history.pushState(null, "");
  openLesson(field("lesson").value);
  play();
};
field("text").oninput = field("seed").oninput = () => {
  [choices, clicked] = [new Map(), []];
  setStatus("", "");
  main.ariaBusy = "true";
  main.classList.add("outdated");
  showKnobs();
  timers.typing = setTimeout(() => play(), TYPING_MS);
};
field("length").onchange = field("jump").onchange = remember;
field("run").onclick = () => {
  clicked = [];
  if (running) setStatus("cancelled", "");
  else play();
};
field("talk").onclick = () => {
  const isHidden = document.body.classList.toggle("talk");
  Object.assign(field("talk"), { ariaExpanded: String(!isHidden), textContent: `${isHidden ? "Show" : "Hide"} the editor` });
};
field("save").onclick = () => h("a", { download: "scenario.toml", href: `data:application/toml,${encodeURIComponent(field("text").value)}` }).click();
addEventListener("hashchange", followAddress);
openLesson("");
followAddress();
