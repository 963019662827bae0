/**
 * Sends a player's reports for analytics (docs/clients.md#player-reports). No failure here affects playback.
 * @module
 */
/** @import { Reading } from './meter.js' */
import { PlayMeter } from './meter.js';
import { send } from '../request.js';

const SAMPLE_MS = 1000;
const FINE_SAMPLE_MS = 250; // if the browser does not count freezes
const FIRST_INTERVAL_MS = 5000; // until the gateway has named one
const QUIET_MS = 20000; // the longest time between reports
const TIMEOUT_MS = 10000;
const MAX_FIRST_FRAME_MS = 300000; // the gateway refuses a report with more

let running = 0; // reporters of this page

/**
 * @typedef {object} Source what a Reporter asks its player
 * @property {() => string} url
 * @property {() => string} token
 * @property {() => Promise<Reading & {width?: number, height?: number} | null>} read null if there is no video yet
 * @property {() => boolean} [playing] whether time counts as played; by default it does
 * @property {() => boolean} [moving] whether the picture should be moving; by default it should
 * @property {() => Promise<boolean>} [muted] asked once in a long freeze, if the player does not learn of mutes by itself
 * @property {boolean} [standalone] the session exists only through its reports
 * @property {string} [publication] of such a session
 */

/** Reporter measures one session and reports until end(). */
export class Reporter {
  #source;
  #meter = new PlayMeter();
  #ended = new AbortController();
  #player; // names a standalone session
  #timer = 0;
  #interval = FIRST_INTERVAL_MS;
  #sentAt = -Infinity;
  #accepted = { any: false, playedMs: 0, frozenMs: 0 };
  #delayed = false; // something other than loading has delayed the first frame
  /** @type {{first_frame_ms?: number, width?: number, height?: number}} */
  #picture = {};

  /** @param {Source} source */
  constructor(source) {
    this.#source = source;
    if (source.standalone) this.#player = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0')).join('');
    running++;
    const options = { signal: this.#ended.signal };
    // A phone may discard a hidden page without another event.
    document.addEventListener('visibilitychange', () => { if (!this.update() && document.hidden && this.#hasNews()) this.#send(); }, options);
    window.addEventListener('pagehide', () => this.end(), options);
    this.update();
    this.#timer = window.setTimeout(() => this.#tick(), FINE_SAMPLE_MS);
  }

  /** Notes a change of the source's state. @returns {boolean} whether missing frames are now a freeze */
  update() {
    const { playing = () => true, moving = () => true } = this.#source;
    this.#meter.advance(performance.now(), playing());
    const expected = moving() && !document.hidden;
    if (!expected) this.interrupt();
    return expected;
  }

  /** Declares that the gap until the next frame is intended. */
  interrupt() {
    this.#meter.excuse();
    this.#delayed = true;
  }

  /** @param {number | null} ms the time to the first frame */
  setFirstFrame(ms) {
    this.update();
    if (ms !== null && ms <= MAX_FIRST_FRAME_MS && !this.#delayed) this.#picture.first_frame_ms ??= ms;
  }

  /** Sends the final report. It is idempotent, and safe in a pagehide listener. */
  end() {
    if (this.#ended.signal.aborted) return;
    this.update();
    this.#stop();
    if (this.#hasNews()) this.#send(true);
  }

  #stop() {
    if (!this.#ended.signal.aborted) running--;
    this.#ended.abort();
    clearTimeout(this.#timer);
  }

  #hasNews() {
    return Boolean(this.#player) || this.#meter.playedMs > this.#accepted.playedMs || (!this.#accepted.any && 'first_frame_ms' in this.#picture);
  }

  async #tick() {
    const meter = this.#meter;
    const reading = this.update() ? await this.#source.read().catch(() => null) : null;
    if (reading) {
      const now = performance.now();
      if (meter.beginsLongFreeze(now, reading) && await this.#source.muted?.()) meter.excuse();
      meter.add(now, reading);
      if (reading.width && reading.height) Object.assign(this.#picture, { width: reading.width, height: reading.height });
    }
    if (this.#ended.signal.aborted) return;
    this.#timer = window.setTimeout(() => this.#tick(), reading && reading.freezes === undefined ? FINE_SAMPLE_MS : SAMPLE_MS);
    this.update();
    // The players of a call share the page's rate of reports, except for those with a new freeze.
    const urgent = meter.frozenMs > this.#accepted.frozenMs;
    const wait = urgent ? this.#interval : Math.max(this.#interval, Math.min(running * this.#interval, QUIET_MS));
    if (this.#hasNews() && performance.now() - this.#sentAt >= wait) this.#send();
  }

  /** A lost report is not repeated, because the next one includes it. @param {boolean} [final] */
  async #send(final) {
    const { playedMs, freezes, frozenMs } = this.#meter;
    const { url, token, publication } = this.#source;
    this.#sentAt = performance.now();
    const report = {
      ...this.#picture, played_ms: Math.round(playedMs), freezes, freeze_ms: Math.round(Math.min(frozenMs, playedMs)), device: deviceClass(),
      ...(this.#player && { player: this.#player, publication, continued: this.#accepted.any, final }),
    };
    try {
      // Without a Content-Type or a token, a request to another origin needs no preflight.
      const response = await send(url(), token(), TIMEOUT_MS, { method: 'POST', body: JSON.stringify(report), keepalive: true });
      if (response.status === 404) this.#stop(); // the session has ended
      const { interval_ms: interval } = await response.json();
      if (!response.ok) this.#interval = QUIET_MS;
      else if (interval > 0) [this.#interval, this.#accepted] = [interval, { any: true, playedMs, frozenMs }];
      else this.#stop();
    } catch {
      // The network has failed, or a proxy has responded.
    }
  }
}

/**
 * Reads a connection's video statistics. Browsers count a gap of more than 5 seconds as a pause, not as a freeze.
 * @param {RTCPeerConnection} pc
 * @returns {ReturnType<Source['read']>}
 */
export async function readVideo(pc) {
  const stat = [...(await pc.getStats()).values()].find((s) => s.type === 'inbound-rtp' && s.kind === 'video' && s.framesDecoded > 0);
  if (!stat) return null;
  const reading = { progress: stat.framesDecoded, width: stat.frameWidth, height: stat.frameHeight };
  if (stat.freezeCount === undefined || stat.totalFreezesDuration === undefined) return reading;
  return { ...reading, freezes: stat.freezeCount + (stat.pauseCount ?? 0), frozenMs: 1000 * (stat.totalFreezesDuration + (stat.totalPausesDuration ?? 0)) };
}

/**
 * Returns a function that reads an element which plays from a buffer. A freeze is a wait for data, except after a seek.
 * @param {HTMLVideoElement} video @param {AbortSignal} signal ends the observation
 * @returns {Source['read']}
 */
export function elementReader(video, signal) {
  let [freezes, frozenMs, waitingAt] = [0, 0, 0];
  video.addEventListener('waiting', () => { if (!video.seeking) waitingAt ||= performance.now(); }, { signal });
  video.addEventListener('playing', () => {
    if (waitingAt) [freezes, frozenMs, waitingAt] = [freezes + 1, frozenMs + performance.now() - waitingAt, 0];
  }, { signal });
  let progress = 0;
  return async () => {
    if (!waitingAt) progress = video.currentTime * 1000; // a seek during a wait does not end it
    return { progress, freezes, frozenMs, width: video.videoWidth, height: video.videoHeight };
  };
}

/** @returns {'desktop' | 'phone' | 'tablet' | 'tv'} */
function deviceClass() {
  const agent = navigator.userAgent;
  if (/\b(Smart-?TV|TV|HbbTV|Web0S|CrKey|AFT[A-Z]+|Xbox|PlayStation)\b/i.test(agent)) return 'tv';
  if (/iPad/.test(agent) || (/Macintosh/.test(agent) && navigator.maxTouchPoints > 1)) return 'tablet'; // iPadOS claims to be macOS
  if (/Mobi/.test(agent)) return 'phone';
  return /Android/.test(agent) ? 'tablet' : 'desktop';
}
