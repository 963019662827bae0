/**
 * A chart of values over time, in SVG. The pointer, a touch or the arrow keys select an interval and show its values.
 * Assistive technology sees a slider over the intervals.
 * @module
 */
import { intervalText, timeTicks, valueTicks } from './timerange.js';
import { cloneTemplate, createElement, find, setText, show, writeRows } from '../shared/ui.js';

/**
 * @template T
 * @typedef {object} Series
 * @property {string} name
 * @property {(item: T) => number | null} value null leaves a gap
 * @property {(value: number) => string} text
 * @property {'area' | 'line' | 'bars'} [mark] without one, the series appears only among the selected values
 */

/**
 * @template T
 * @typedef {object} Spec
 * @property {string} title
 * @property {Series<T>[]} series the first one labels the axis
 * @property {number} [unit] the smallest distance between grid lines; 1 by default
 * @property {string} [none] the caption if there are only gaps
 */

const MARGIN = { top: 8, right: 4, bottom: 22, left: 50 };
const TICK_WIDTH = 76;
const TICK_HEIGHT = 22;
/** A line with at most this many intervals marks each value with a dot. */
const MAX_DOTS = 32;

/** @param {string} tag @param {Record<string, string | number>} attributes @param {string} [text] */
function svgElement(tag, attributes, text = '') {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.textContent = text;
  return element;
}

/**
 * Returns the path data of a series' shapes, by class name.
 * @param {'area' | 'line' | 'bars'} mark @param {([number, number] | null)[]} points null for a gap
 * @param {number} zero the y of the value 0 @param {number} width of an interval
 * @returns {Record<string, string>}
 */
export function pathsOf(mark, points, zero, width) {
  if (mark === 'bars') {
    const bar = Math.min(Math.max(width * 0.7, 1.5), 36);
    return { bars: points.map((p) => (p && p[1] < zero ? `M${p[0] - bar / 2},${zero}V${Math.min(p[1], zero - 1)}h${bar}V${zero}z` : '')).join('') };
  }
  const paths = { area: '', line: '', dots: '' };
  points.forEach((p, i) => {
    if (!p) return;
    const [first, last] = [!points[i - 1], !points[i + 1]];
    paths.line += `${first ? 'M' : 'L'}${p}`;
    if (mark === 'area') paths.area += `${first ? `M${p[0]},${zero}` : ''}L${p}${last ? `V${zero}z` : ''}`;
    if ((first && last) || (points.length <= MAX_DOTS && p[1] < zero)) paths.dots += `M${p}h0`;
  });
  return paths;
}

/** @template T */
export class Chart {
  element = cloneTemplate('chart-template');
  #plot = find(this.element, '.plot');
  #spec;
  /** @type {{start: number, item: T}[]} */
  #intervals = [];
  #step = 0;
  /** The index of the selected interval, or -1. */
  #selected = -1;
  /** The index at which a drag began, or -1. */
  #anchor = -1;

  /** @param {Spec<T>} spec @param {(range: import('./timerange.js').Range) => void} onZoom called when a range was dragged over */
  constructor(spec, onZoom) {
    this.#spec = spec;
    const plot = this.#plot;
    setText(find(this.element, 'h3'), spec.title);
    const drawn = spec.series.filter((series) => series.mark);
    if (drawn[0].name !== spec.title) find(this.element, '.legend').append(...drawn.map(({ name }, i) => createElement('span', `series-${i}`, name)));
    new ResizeObserver(() => this.#render()).observe(plot);
    plot.addEventListener('pointerdown', (event) => {
      if (event.pointerType === 'mouse' && event.button === 0) {
        this.#anchor = this.#indexAt(event);
        plot.setPointerCapture(event.pointerId);
      }
      this.#select(this.#indexAt(event));
    });
    plot.addEventListener('pointermove', (event) => this.#select(this.#indexAt(event)));
    plot.addEventListener('pointerup', () => {
      const [first, last] = this.#span;
      this.#anchor = -1;
      if (first < last) onZoom({ from: this.#intervals[first].start, to: this.#intervals[last].start + this.#step });
    });
    // Lifting a finger keeps the values, until the focus leaves.
    plot.addEventListener('pointerleave', (event) => { if (event.pointerType === 'mouse') this.#select(-1); });
    plot.addEventListener('pointercancel', () => this.#select(-1));
    plot.addEventListener('blur', () => this.#select(-1));
    plot.addEventListener('focus', () => { if (this.#selected < 0) this.#select(this.#intervals.length - 1); });
    plot.addEventListener('keydown', (event) => this.#onKey(event));
  }

  /** @param {{start: number, item: T}[]} intervals consecutive @param {number} step their length */
  draw(intervals, step) {
    this.#intervals = intervals;
    this.#step = step;
    const { title, series: [series], none = 'None' } = this.#spec;
    const values = intervals.map(({ item }) => series.value(item) ?? -1);
    const max = Math.max(-1, ...values);
    const caption = max > 0 ? `Highest: ${series.text(max)}, ${intervalText(intervals[values.indexOf(max)].start, step)}` : max < 0 ? none : 'None';
    setText(find(this.element, '.caption'), caption);
    this.#plot.ariaLabel = `${title} over time. ${caption}`;
    this.#plot.ariaValueMax = String(intervals.length - 1);
    this.#render();
  }

  get #intervalWidth() {
    return (this.#plot.clientWidth - MARGIN.left - MARGIN.right) / this.#intervals.length;
  }

  /** The first and last selected index. */
  get #span() {
    const other = this.#anchor < 0 ? this.#selected : Math.min(this.#anchor, this.#intervals.length - 1);
    return [Math.min(other, this.#selected), Math.max(other, this.#selected)];
  }

  /** @param {PointerEvent} event */
  #indexAt(event) {
    return Math.max(0, Math.floor((event.clientX - this.#plot.getBoundingClientRect().left - MARGIN.left) / this.#intervalWidth));
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    const move = { ArrowLeft: -1, ArrowRight: 1, PageDown: -10, PageUp: 10, Home: -Infinity, End: Infinity }[event.key];
    if (event.key === 'Escape') this.#select(-1);
    if (!move || event.altKey || event.metaKey) return;
    event.preventDefault();
    this.#select(Math.max(0, this.#selected + move));
  }

  #render() {
    const { clientWidth: width, clientHeight: height } = this.#plot;
    if (!width || !this.#intervals.length) return;
    const drawn = this.#spec.series.flatMap(({ mark, value }) => (mark ? { mark, values: this.#intervals.map(({ item }) => value(item)) } : []));
    const ticks = valueTicks(Math.max(...drawn.flatMap(({ values }) => values.map(Number))), this.#spec.unit ?? 1);
    const [from, zero, each] = [this.#intervals[0].start, height - MARGIN.bottom, this.#intervalWidth];
    const x = (/** @type {number} */ index) => MARGIN.left + index * each;
    const y = (/** @type {number} */ value) => zero - (value / Math.max(...ticks)) * (zero - MARGIN.top);
    const stride = Math.ceil(TICK_HEIGHT / (zero - y(ticks[1])));
    const shapes = ticks.filter((_, i) => i % stride === 0).flatMap((value) => [
      svgElement('path', { class: 'grid', d: `M${MARGIN.left},${Math.round(y(value)) + 0.5}H${width - MARGIN.right}` }),
      svgElement('text', { x: MARGIN.left - 8, y: y(value) + 4, 'text-anchor': 'end' }, value ? this.#spec.series[0].text(value) : '0'),
    ]);
    for (const { time, label } of timeTicks({ from, to: from + this.#intervals.length * this.#step }, Math.max(1, (width - MARGIN.left) / TICK_WIDTH))) {
      const at = x((time - from) / this.#step);
      shapes.push(svgElement('path', { class: 'grid', d: `M${Math.round(at) + 0.5},${zero}v5` }));
      if (at < width - 18) shapes.push(svgElement('text', { x: at, y: height - 3, 'text-anchor': 'middle' }, label));
    }
    drawn.forEach(({ mark, values }, series) => {
      const paths = pathsOf(mark, values.map((value, i) => (value === null ? null : [x(i + 0.5), y(value)])), zero, each);
      for (const [shape, d] of Object.entries(paths)) if (d) shapes.push(svgElement('path', { class: `${shape} series-${series}`, d }));
    });
    this.#plot.querySelector('svg')?.replaceChildren(...shapes);
    this.#select(this.#selected);
  }

  /** Shows the values of an interval. @param {number} index -1 for none */
  #select(index) {
    this.#selected = Math.min(index, this.#intervals.length - 1);
    const [tip, cursor, interval] = [find(this.#plot, '.tip'), find(this.#plot, '.cursor'), this.#intervals[this.#selected]];
    show(tip, Boolean(interval));
    show(cursor, Boolean(interval));
    if (!interval) return;
    const time = intervalText(interval.start, this.#step);
    /** @type {[string, string][]} */
    const rows = this.#spec.series.map(({ name, value, text }) => {
      const number = value(interval.item);
      return [name, number === null ? 'No data' : text(number)];
    });
    setText(find(tip, 'strong'), time);
    writeRows(find(tip, 'dl'), rows);
    this.#plot.ariaValueNow = String(this.#selected);
    this.#plot.ariaValueText = [time, ...rows.map((row) => row.join(': '))].join('. ');
    const [first, last] = this.#span;
    const [left, right] = [first, last + 1].map((i) => MARGIN.left + i * this.#intervalWidth);
    Object.assign(cursor.style, { left: `${left}px`, width: `${right - left}px` });
    const fitsRight = right + 8 + tip.offsetWidth <= this.#plot.clientWidth;
    tip.style.left = `${fitsRight ? right + 8 : Math.max(0, left - 8 - tip.offsetWidth)}px`;
  }
}
