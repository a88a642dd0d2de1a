// @ts-check
// A run as src/timeline.rs writes it, and its events in words. Times are microseconds.

/**
 * @typedef {[start: number, end: number]} Span
 * @typedef {{name: string, role: string, region: string, clock: [number, Span | null][]}} Lane
 * @typedef {{name: string, lane: number, start: number, end: number, latency: number, reads: boolean,
 *   stamp: number | null, rows: string, failure?: string, anomaly?: string}} Transaction
 * @typedef {[start: number, end: number, of: number | null, lane: number, kind: string, group: number]} Bar
 * @typedef {[start: number, end: number, of: number | null, from: number, to: number, label: string]} Message
 * @typedef {[at: number, ends: Span, of: number | null, lane: number, byLatest: boolean, label: string]} Bracket
 * @typedef {{label: string, start: number, end: number, lanes: number[]}} Fault
 * @typedef {{title: string, caption: string, start: number, end: number, subjects: [number, string][],
 *   cursor: number | null, isOfClocks: boolean}} Moment
 * @typedef {{at: number, lane: number, answers: [Span | null, string][], agreed: Span | null, hasMajority: boolean}} Poll
 * @typedef {{end: number, duration: number, hasBounds: boolean, lanes: Lane[], transactions: Transaction[], bars: Bar[],
 *   messages: Message[], faults: Fault[], outages: [number, number, string][], polls: Poll[], moments: Moment[], detailed: Span | null,
 *   brackets: Bracket[], caption: string}} Run
 */

/** Events that are at most this far apart make one step, in which messages come before their effects. */
const ROUNDING = 2;

/** A length of time, with three digits. @param {number} time */
export function lengthText(time) {
  const [unit, size] = Math.abs(time) < 1e3 ? ["µs", 1] : Math.abs(time) < 1e6 ? ["ms", 1e3] : ["s", 1e6];
  return `${Number((time / size).toPrecision(3))} ${unit}`;
}

/** @param {number} time */
export function instantText(time) {
  return `${Math.round(time) / 1e3} ms`;
}

/** @param {Bracket} bracket */
export function bracketText([, ends, , , , label]) {
  const digits = ends[1] - ends[0] < 2e3 ? 2 : 1;
  return `[${ends.map((time) => Number((time / 1e3).toFixed(digits))).join(", ")}] ${label}`;
}

/** @param {Run} run @param {number} position */
export function transactionText(run, position) {
  const { name, lane, latency, stamp, rows, failure, anomaly } = run.transactions[position];
  const facts = [
    `“${name}” of ${run.lanes[lane].name} waits ${lengthText(latency)} for the database`,
    rows,
    stamp !== null && `timestamp ${instantText(stamp)}`,
    failure && `✗ failed: ${failure}`,
    anomaly && `✗ ${anomaly}`,
  ];
  return facts.filter(Boolean).join(" · ");
}

/** The groups that a lane leads, and its faults. @param {Run} run @param {Bar[]} roles @param {number} lane @param {number} time */
export function stateText(run, roles, lane, time) {
  const led = roles.filter((bar) => bar[3] === lane && bar[4] === "leader" && bar[0] <= time && time < bar[1]);
  const faults = run.faults.filter((it) => it.lanes.includes(lane) && it.start <= time && time < it.end);
  const leads = led.length > 0 ? [`leads ${led.map((bar) => `g${bar[5]}`).sort().join(" ")}`] : [];
  return [...leads, ...faults.map((fault) => fault.label)].join(", ");
}

/**
 * The events that come next after a time, or before it. If transactions are chosen, only theirs count.
 * @param {Run} run @param {number} from @param {number} direction @param {Map<number, string>} chosen
 */
export function nextEvents(run, from, direction, chosen) {
  let time = direction * Infinity;
  /** @type {{at: number, text: () => string}[]} */
  let found = [];
  /** @param {number} at @param {number | null} of @param {() => string} text */
  const offer = (at, of, text) => {
    if (at >= run.end || (at - from) * direction <= 0 || (at - time) * direction > ROUNDING) return;
    if (chosen.size > 0 && !chosen.has(of ?? -1)) return;
    if ((at - time) * direction < 0) time = at;
    found = [...found.filter((event) => Math.abs(event.at - time) <= ROUNDING), { at, text }];
  };
  const names = run.lanes.map((lane) => lane.name);
  for (const { start, end, label } of run.faults) {
    offer(start, null, () => label);
    offer(end, null, () => `“${label}” ends`);
  }
  for (const [start, end, of, from, to, label] of run.messages) {
    offer(end, of, () => `${names[to]} ${start < end ? "receives" : "will never get"} “${label}” from ${names[from]}`);
  }
  for (const [start, end, of, lane, kind, group] of run.bars) {
    offer(start, of, () => `“${kind}” begins at ${names[lane]} in g${group}`);
    offer(end, of, () => `“${kind}” ends at ${names[lane]} in g${group}`);
  }
  for (const it of run.brackets) offer(it[0], it[2], () => `the clock of ${names[it[3]]} says ${bracketText(it)}`);
  for (const { at, lane } of run.polls) offer(at, null, () => `a poll of ${names[lane]} ends`);
  run.transactions.forEach(({ start, end, lane, name }, position) => {
    offer(Math.max(start, 1), position, () => `${names[lane]} begins “${name}”`);
    offer(end, position, () => transactionText(run, position));
  });
  time = direction * Math.max(...found.map((event) => direction * event.at));
  return found.length > 0 ? { time, text: found.map((event) => event.text()).join("; ") } : null;
}
