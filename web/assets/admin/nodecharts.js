/**
 * The graphs of a node's load and traffic in the last minutes.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { Chart } from './chart.js';
import { show } from '../shared/ui.js';

/** @typedef {{load: number, received: number, sent: number}} Second */

const SECOND_MS = 1000;
const NUMBER_FORMAT = new Intl.NumberFormat(undefined, { maximumFractionDigits: 1 });

/** @type {import('./chart.js').Spec<Second>[]} */
const CHARTS = [
  { title: 'Load', unit: 5, series: [{ name: 'Load', value: (s) => 100 * s.load, text: (n) => `${NUMBER_FORMAT.format(n)} %`, mark: 'area' }] },
  {
    title: 'Media, Mbit/s',
    unit: 0.1,
    series: [
      { name: 'To viewers', value: (s) => s.sent / 1e6, text: NUMBER_FORMAT.format, mark: 'area' },
      { name: 'Received', value: (s) => s.received / 1e6, text: NUMBER_FORMAT.format, mark: 'line' },
    ],
  },
];

export class NodeCharts {
  #element;
  #charts = CHARTS.map((spec) => new Chart(spec, () => {}));
  /** @type {API.Node['history']} */
  #drawn;

  /** @param {HTMLElement} element */
  constructor(element) {
    this.#element = element;
    for (const { element: chart } of this.#charts) chart.classList.remove('card');
    element.append(...this.#charts.map((chart) => chart.element));
  }

  /** @param {API.Node['history']} history undefined for a node that is down */
  draw(history) {
    show(this.#element, history !== undefined);
    if (!history || history === this.#drawn) return;
    this.#drawn = history;
    const from = Date.parse(history.end) - history.load.length * SECOND_MS;
    const intervals = history.load.map((load, i) => ({ start: from + i * SECOND_MS, item: { load, received: history.received[i], sent: history.sent[i] } }));
    for (const chart of this.#charts) chart.draw(intervals, SECOND_MS);
  }
}
