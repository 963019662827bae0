/**
 * Renders analytics summaries on /admin: the headline figures, charts, causes and table.
 * @module
 */
/** @import { Metrics, Summary } from '../../types/analytics.js' */
/** @import { Range, Step } from './timerange.js' */
import { showText } from './widgets.js';
import { Chart } from './chart.js';
import { CAUSES as LAYER_CAUSES } from '../client/layers.js';
import { bytesText } from '../shared/recordingformat.js';
import { STEPS, intervalsOf } from './timerange.js';
import { plainText } from '../client/format.js';
import { $, NAME, cloneTemplate, createElement, find, setText, show } from '../shared/ui.js';
import { KeyedList } from '../shared/widgets.js';

const MAX_CAUSES = 5;
/** A running session is counted for a minute at most this long after the minute began. */
const COUNTED_AFTER_MS = 72000;
const NO_REPORTS = 'No player has reported this';
const NUMBER_FORMAT = new Intl.NumberFormat(undefined, { maximumFractionDigits: 1 });
const COMPACT_FORMAT = new Intl.NumberFormat(undefined, { notation: 'compact', maximumSignificantDigits: 3 });
const SHORT_FORMAT = new Intl.NumberFormat(undefined, { maximumFractionDigits: 2 });
const COUNTRIES = new Intl.DisplayNames('en', { type: 'region' });

/** @param {number} n */
const numberText = (n) => (n < 1e5 ? NUMBER_FORMAT : COMPACT_FORMAT).format(n);
/** @param {number} minutes */
const minutesText = (minutes) => (minutes < 60 ? `${numberText(minutes)} min` : `${numberText(minutes < 6000 ? minutes / 60 : Math.round(minutes / 60))} h`);
/** @param {number | null} ms */
const delayText = (ms) => plainText(ms === null ? null : ms < 1000 ? `${Math.round(ms)} ms` : `${SHORT_FORMAT.format(ms / 1000)} s`);
/** @param {number | null} ratio */
const ratioText = (ratio) => plainText(ratio === null ? null : `${SHORT_FORMAT.format(ratio * 100)} %`);
/** @param {string} text */
const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** Each has a name, a value and a note. @type {[string, (m: Metrics) => string, (m: Metrics) => string][]} */
const FIGURES = [
  ['Viewer sessions', (m) => numberText(m.viewer_sessions), (m) => `Publisher sessions: ${numberText(m.publisher_sessions)}`],
  ['Peak viewers', (m) => numberText(m.peak_viewers), () => 'At the same time'],
  ['Watch time', (m) => minutesText(m.minutes_watched), (m) => `Published: ${minutesText(m.minutes_published)}`],
  ['Data sent', (m) => bytesText(m.bytes_sent), (m) => `Received: ${bytesText(m.bytes_received)}`],
  ['Median start', (m) => delayText(m.start_ms.p50), (m) => (m.start_ms.count ? `95 % within ${delayText(m.start_ms.p95)}` : 'No player reports')],
  ['Freeze ratio', (m) => ratioText(m.freeze_ratio), (m) => (m.freeze_ratio === null ? 'No player reports' : `Freezes: ${numberText(m.freezes)}`)],
  ['Layer changes', (m) => numberText(m.layer_changes), (m) => (m.viewer_sessions ? `${SHORT_FORMAT.format(m.layer_changes / m.viewer_sessions)} per viewer session` : '')],
  ['Drops', (m) => numberText(m.drops), () => 'Sessions ended by a fault'],
];

/** @type {typeof FIGURES} */
const COLUMNS = [...FIGURES, ['Publisher sessions', (m) => numberText(m.publisher_sessions), () => '']];

/**
 * The metrics of an interval. It is undefined without activity: the counts are zero, and the measurements are gaps.
 * It is null if the audience is not known yet.
 * @typedef {Metrics | undefined | null} Item
 */

/** @param {string} name @param {'minutes_watched' | 'peak_viewers' | 'viewer_sessions' | 'freezes' | 'layer_changes' | 'drops'} field */
const counter = (name, field) => ({ name, value: (/** @type {Item} */ m) => (m === null ? null : m?.[field] ?? 0), text: numberText });

/** @type {import('./chart.js').Spec<Item>[]} */
const CHARTS = [
  {
    title: 'Audience',
    series: [
      { ...counter('Peak viewers', 'peak_viewers'), mark: 'area' },
      counter('New viewer sessions', 'viewer_sessions'),
      { ...counter('Watch time', 'minutes_watched'), text: minutesText },
    ],
  },
  {
    title: 'Start time',
    none: NO_REPORTS,
    unit: 50,
    series: [
      { name: '95th percentile', value: (m) => m?.start_ms.p95 ?? null, text: delayText, mark: 'line' },
      { name: 'Median', value: (m) => m?.start_ms.p50 ?? null, text: delayText, mark: 'line' },
      { name: 'Starts', value: (m) => m?.start_ms.count ?? 0, text: numberText },
    ],
  },
  { title: 'Freeze ratio', none: NO_REPORTS, unit: 0.001, series: [{ name: 'Time frozen', value: (m) => m?.freeze_ratio ?? null, text: ratioText, mark: 'area' }] },
  { title: 'Freezes', series: [{ ...counter('Freezes', 'freezes'), mark: 'bars' }] },
  { title: 'Layer changes', series: [{ ...counter('Layer changes', 'layer_changes'), mark: 'bars' }] },
  { title: 'Drops', series: [{ ...counter('Drops', 'drops'), mark: 'bars' }] },
];

/** @typedef {{name: string, n: number, share: number, title: string, steps: string, explained: boolean}} Cause */

/** Report fills the body of the Analytics view. */
export class Report {
  #charts;
  #causes = /** @type {const} */ (['trouble_causes', 'drop_causes', 'layer_causes']).map((field) => ({
    field,
    list: new KeyedList(find($('causes'), `[data-field=${field}]`), () => cloneTemplate('cause-template'), drawCause),
  }));
  /** @type {KeyedList<Metrics & {key: string, label: string, href: string}>} */
  #rows = new KeyedList($('breakdown-rows'), createRow, (row, item) => {
    const link = find(row, 'a', HTMLAnchorElement);
    setText(link, item.label);
    if (item.href) link.href = item.href;
    row.querySelectorAll('td').forEach((cell, i) => { setText(cell, COLUMNS[i][1](item)); });
  });

  /** @param {(range: Range) => void} onZoom */
  constructor(onZoom) {
    this.#charts = CHARTS.map((spec) => new Chart(spec, onZoom));
    $('charts').append(...this.#charts.map((chart) => chart.element));
    for (const [name] of FIGURES) {
      const figure = createElement('div');
      figure.append(createElement('dt', '', name), createElement('dd'), createElement('dd', 'note'));
      $('analytics-figures').append(figure);
    }
    $('breakdown-head').append(...COLUMNS.map(([name]) => Object.assign(createElement('th', '', name), { scope: 'col' })));
  }

  /**
   * @param {Summary} table a summary by room or another property @param {Summary} series the same range by time
   * @param {(room: string) => string} linkTo returns the URL of a room's report
   */
  draw(table, series, linkTo) {
    FIGURES.forEach(([, value, note], i) => {
      const figure = $('analytics-figures').children[i];
      setText(find(figure, 'dd'), value(table.totals));
      setText(find(figure, '.note'), note(table.totals));
    });
    if (table.peak_is_bound) setText(find($('analytics-figures').children[1], '.note'), 'An upper bound');

    const step = STEPS[/** @type {Step} */ (series.by)];
    const items = new Map(series.items.map((item) => [Date.parse(item.key), item]));
    const intervals = intervalsOf({ from: Date.parse(series.from), to: Date.parse(series.to) }, step).map((start) => ({ start, item: items.get(start) }));
    this.#charts.forEach((chart, i) => { chart.draw(i === 0 ? withoutUncounted(intervals, Date.now()) : intervals, step); });

    for (const { field, list } of this.#causes) list.update(causesOf(table, field), (cause) => cause.name);

    setText(find($('breakdown-head'), 'th'), sentence(table.by));
    const rows = table.items.map((item) => ({ ...item, label: keyText(table.by, item.key), href: table.by === 'room' && NAME.test(item.key) ? linkTo(item.key) : '' }));
    this.#rows.update(rows, (row) => `${table.by}/${row.key}`);
    showText($('breakdown-more'), table.truncated ? `These are the ${rows.length} rows with the most watch time. The CSV file has up to 12,000.` : '');
  }
}

/**
 * Turns the newest intervals into gaps if they lack viewers that may not be counted yet. Otherwise the audience of every
 * live stream would seem to have just left.
 * @param {{start: number, item: Item}[]} intervals @param {number} now
 */
export function withoutUncounted(intervals, now) {
  const counted = intervals.findLastIndex(({ start }) => start + COUNTED_AFTER_MS <= now);
  const peak = intervals[counted]?.item?.peak_viewers ?? 0;
  return intervals.map(({ start, item }, i) => ({ start, item: i > counted && (item?.peak_viewers ?? 0) < peak ? null : item }));
}

function createRow() {
  const row = cloneTemplate('breakdown-template');
  row.append(...COLUMNS.map(() => createElement('td')));
  return row;
}

/** @param {string} by @param {string} key */
const keyText = (by, key) => (by === 'country' && /^[A-Z]{2}$/.test(key) ? COUNTRIES.of(key) : key) || 'Unknown';

/** Returns the most frequent causes. @param {Summary} summary @param {'trouble_causes' | 'drop_causes' | 'layer_causes'} field @returns {Cause[]} */
function causesOf(summary, field) {
  const counts = Object.entries(summary.totals[field]).sort(([, a], [, b]) => b - a);
  const total = counts.reduce((sum, [, n]) => sum + n, 0);
  return counts.slice(0, MAX_CAUSES).map(([name, n]) => {
    const advice = field === 'layer_causes' ? undefined : summary.advice?.[name];
    const { viewer, publisher } = advice ?? {};
    const steps = viewer === publisher ? [viewer] : [viewer && `Viewers: ${viewer}`, publisher && `Publishers: ${publisher}`];
    const title = advice?.title ?? sentence(LAYER_CAUSES[name] ?? name.replaceAll('-', ' '));
    return { name, n, share: n / total, title, steps: steps.filter(Boolean).join('\n'), explained: Boolean(advice) };
  });
}

/** @param {HTMLElement} row @param {Cause} cause */
function drawCause(row, { name, n, share, title, steps, explained }) {
  // The advice starts expanded for a cause that makes up most of its list.
  if (!find(row, '.name').textContent) find(row, 'details', HTMLDetailsElement).open = share > 0.5;
  setText(find(row, '.name'), title);
  setText(find(row, '.count'), numberText(n));
  find(row, '.fraction').style.setProperty('--share', `${share * 100}%`);
  show(find(row, 'details'), explained);
  setText(find(row, '.next'), steps);
  setText(find(row, '.more'), name);
  find(row, '.more', HTMLAnchorElement).href = `problems/${encodeURIComponent(name)}`;
}
