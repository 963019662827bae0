/**
 * Pure functions for time ranges and chart axes. Times are milliseconds since the epoch.
 * @module
 */

/** @typedef {{from: number, to: number}} Range from is inclusive and to exclusive; to is Infinity for "until now" */
/** @typedef {keyof typeof STEPS} Step */

export const STEPS = { minute: 60e3, hour: 3600e3, day: 86400e3 };

const TICK_MINUTES = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720];
const CLOCK_FORMAT = new Intl.DateTimeFormat(undefined, { timeStyle: 'short' });
const SECOND_FORMAT = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });
const DAY_FORMAT = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric' });
const UTC_DAY_FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeZone: 'UTC' });
const RANGE_FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

/** Returns the finest step that gives a chart at most 480 intervals. @param {number} length @returns {Step} */
export const stepFor = (length) => (length <= 480 * STEPS.minute ? 'minute' : length <= 480 * STEPS.hour ? 'hour' : 'day');

/** Returns a range that ends now and begins with a whole interval. @param {number} length @param {number} now @returns {Range} */
export function lastRange(length, now) {
  const step = STEPS[stepFor(length)];
  return { from: Math.floor((now - length) / step) * step, to: Infinity };
}

/** Returns the starts of the intervals that overlap a range. @param {Range} range @param {number} step */
export function intervalsOf({ from, to }, step) {
  const first = Math.floor(from / step);
  return Array.from({ length: Math.ceil(to / step) - first }, (_, i) => (first + i) * step);
}

/** Returns the last run of intervals without a gap. @param {number[]} starts ascending @param {number} step */
export const lastRun = (starts, step) => starts.slice(Math.max(0, starts.findLastIndex((start, i) => start - starts[i - 1] > step)));

/** @param {Range} range */
export const rangeText = ({ from, to }) => RANGE_FORMAT.formatRange(from, to);

/** Names an interval. The node's days are UTC days. @param {number} start @param {number} step */
export function intervalText(start, step) {
  if (step === STEPS.day) return `${UTC_DAY_FORMAT.format(start)} (UTC)`;
  return (step < STEPS.minute ? SECOND_FORMAT : RANGE_FORMAT).format(start);
}

/** Formats a time for an input of type datetime-local. @param {number} time */
export const inputTime = (time) => new Date(time - new Date(time).getTimezoneOffset() * STEPS.minute).toISOString().slice(0, 16);

/**
 * Returns about `most` ticks or fewer, at round local times. A tick at midnight shows the date.
 * @param {Range} range @param {number} most @returns {{time: number, label: string}[]}
 */
export function timeTicks({ from, to }, most) {
  const least = (to - from) / most / STEPS.minute;
  const minutes = TICK_MINUTES.find((m) => m >= least) ?? Math.ceil(least / 1440) * 1440;
  const first = new Date(from);
  /** @type {Map<number, string>} the hour that summer time skips would repeat the next one */
  const labels = new Map();
  for (let offset = 0; ; offset += minutes) {
    const date = new Date(first.getFullYear(), first.getMonth(), first.getDate(), 0, offset);
    if (!(+date <= to)) return [...labels].map(([time, label]) => ({ time, label }));
    if (+date >= from) labels.set(+date, (offset % 1440 ? CLOCK_FORMAT : DAY_FORMAT).format(date));
  }
}

/**
 * Returns up to five round values from zero to at least max.
 * @param {number} max @param {number} least the smallest distance between two
 */
export function valueTicks(max, least) {
  const rough = Math.max(max / 4, least);
  const unit = 10 ** Math.floor(Math.log10(rough));
  const step = unit * ([1, 2, 5].find((n) => n * unit >= rough) ?? 10);
  return Array.from({ length: Math.max(1, Math.ceil(max / step)) + 1 }, (_, i) => i * step);
}
