/**
 * The card of a room's page that says whether its stream is healthy, with graphs of the last minutes.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { Chart } from './chart.js';
import { bitrateText } from '../client/format.js';
import { REPAIRED, VERDICTS } from './verdicts.js';
import { showText } from './widgets.js';
import { find, setText, show, writeRows } from '../shared/ui.js';
import { problemText } from '../shared/refusals.js';

/** @typedef {{bitrate: number, fps: number, gap_ms: number, loss: number, audience: number} | null} Second null before the history begins */

const SECOND_MS = 1000;
/** The graphs span at least this many seconds, so that a new stream does not stretch them. */
const MIN_SECONDS = 120;
const LOSS_SECONDS = 10;
const NUMBER_FORMAT = new Intl.NumberFormat(undefined, { maximumFractionDigits: 1 });

/** @param {number} n */
const numberText = (n) => NUMBER_FORMAT.format(n);
/** @param {number} ms */
const secondsText = (ms) => `${numberText(ms / SECOND_MS)} s`;

/** @type {import('./chart.js').Spec<Second>[]} */
const CHARTS = [
  {
    title: 'Bitrate, kbit/s',
    unit: 10,
    series: [
      { name: 'Bitrate, kbit/s', value: (s) => s && Math.round(s.bitrate / 1e3), text: numberText, mark: 'area' },
      { name: 'Lost packets', value: (s) => s && 100 * s.loss, text: (n) => `${numberText(n)} %` },
    ],
  },
  { title: 'Frames per second', series: [{ name: 'Frames per second', value: (s) => s?.fps ?? null, text: numberText, mark: 'line' }] },
  { title: 'Pauses', unit: SECOND_MS, series: [{ name: 'Pauses', value: (s) => s?.gap_ms ?? null, text: secondsText, mark: 'bars' }] },
  { title: 'Viewers', series: [{ name: 'Viewers', value: (s) => s?.audience ?? null, text: numberText, mark: 'area' }] },
];

/** HealthCard loads on its own, because the room's node may be slow. */
export class HealthCard {
  #page;
  #element;
  #charts = CHARTS.map((spec) => new Chart(spec, () => {}));
  #loading = false;

  /** @param {import('./admin.js').Page} page @param {HTMLElement} element */
  constructor(page, element) {
    this.#page = page;
    this.#element = element;
    for (const { element: chart } of this.#charts) chart.classList.remove('card');
    find(element, '.small-charts').append(...this.#charts.map((chart) => chart.element));
  }

  /** A meeting has no main stream. @param {API.Room} room @param {string} kind */
  async refresh(room, kind) {
    if (kind === 'meeting') show(this.#element, false);
    if (kind === 'meeting' || this.#loading) return;
    this.#loading = true;
    try {
      this.#draw(await this.#page.api.health(room.name));
    } catch (error) {
      this.#drawVerdict('', 'Unknown', `The room’s health could not be loaded. ${problemText(error)}`, '');
    }
    this.#loading = false;
  }

  /** @param {API.Health} health */
  #draw({ verdict, evidence, remedy = '', cause, repaired, encoder, history }) {
    show(this.#element, Boolean(history.end || encoder || cause));
    const { tone, label } = repaired ? REPAIRED : VERDICTS[verdict];
    this.#drawVerdict(tone, label, evidence, remedy);
    writeRows(find(this.#element, '.format'), encoder ? [...formatRows(encoder), ...lossRows(history.loss)] : []);
    show(find(this.#element, '.small-charts'), Boolean(history.end));
    const intervals = intervalsOf(history);
    for (const chart of this.#charts) chart.draw(intervals, SECOND_MS);
  }

  /** @param {string} tone @param {string} label @param {string} evidence @param {string} remedy */
  #drawVerdict(tone, label, evidence, remedy) {
    find(this.#element, '.pill').dataset.tone = tone;
    setText(find(this.#element, '.verdict'), label);
    setText(find(this.#element, '.evidence'), evidence);
    showText(find(this.#element, '.remedy'), remedy);
  }
}

/** @param {NonNullable<API.Health['encoder']>} encoder @returns {[string, string][]} */
function formatRows({ video, audio }) {
  /** @type {[string, string][]} */
  const rows = [];
  if (video) {
    const size = video.width ? `${video.width}×${video.height}` : '';
    rows.push(['Video', [video.codec, size, `${Math.round(video.fps)} fps`, bitrateText(video.bitrate)].filter(Boolean).join(' · ')]);
    if (video.keyframe_interval_ms) rows.push(['Keyframes', `Every ${secondsText(video.keyframe_interval_ms)}`]);
  }
  if (audio) rows.push(['Audio', `${audio.codec} · ${bitrateText(audio.bitrate)}`]);
  return rows;
}

/** @param {number[]} loss by second @returns {[string, string][]} */
function lossRows(loss) {
  const recent = loss.slice(-LOSS_SECONDS);
  const sum = recent.reduce((total, share) => total + share, 0);
  return sum > 0 ? [['Encoder’s packet loss', `${numberText((100 * sum) / recent.length)} %, before repair`]] : [];
}

/** @param {API.Health['history']} history @returns {{start: number, item: Second}[]} */
function intervalsOf({ end, bitrate, fps, gap_ms: gaps, loss, audience }) {
  const length = Math.max(bitrate.length, MIN_SECONDS);
  const from = (end ? Date.parse(end) : Date.now()) - length * SECOND_MS;
  return Array.from({ length }, (_, n) => {
    const i = n - (length - bitrate.length);
    const item = i < 0 ? null : { bitrate: bitrate[i], fps: fps[i], gap_ms: gaps[i], loss: loss[i], audience: audience[i] };
    return { start: from + n * SECOND_MS, item };
  });
}
