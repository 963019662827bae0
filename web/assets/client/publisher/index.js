/**
 * The public publisher. web/types/sluice.d.ts documents its members.
 * @module
 */
/** @import * as Public from '../../../types/sluice.js' */
/** @import { Notice, Problem } from '../problem.js' */
import { withRetry } from '../format.js';
import { checkName, endpoint, serverURL } from '../options.js';
import { TokenSource } from '../tokensource.js';
import { Publisher as WHIPPublisher } from './whip.js';

const HEALTH_MS = 2000;
const INTERRUPTED = { title: 'The connection is interrupted.', detail: 'Reconnecting.', next: '' };
/** The states of the connection that are not "connecting". @type {Record<string, Public.PublisherState>} */
const STATES = { connected: 'live', interrupted: 'reconnecting', retrying: 'reconnecting', refused: 'failed', stopped: 'closed' };

/** Publisher sends a stream to a room, and reports what the gateway finds wrong with it. */
export class Publisher extends EventTarget {
  #tokens;
  #connection;
  #healthTimer;
  #hasUntriedToken = false;
  #onPageHide = () => this.close();
  /** @type {Notice | null} */
  #notice = null;
  /** @type {Problem | null} */
  #error = null;

  /** @param {Public.PublisherOptions} options */
  constructor({ server, room, token = '', stream, publication = '', codec, maxBitrate = 0, maxFramerate = 0, simulcast = false, stereo = false, upright = false }) {
    super();
    checkName('room', room);
    if (publication !== '') checkName('publication', publication);
    checkStream(stream);
    checkLimit('maxBitrate', maxBitrate);
    checkLimit('maxFramerate', maxFramerate);
    this.#tokens = new TokenSource(token, (renewed) => this.#connection.refresh(renewed), () => this.state !== 'closed');
    this.#connection = new WHIPPublisher({
      url: endpoint(serverURL(server), 'whip', room, publication),
      token: () => this.#tokens.get(),
      stream,
      // HLS carries H264 without transcoding.
      sending: { codec: codec?.toUpperCase() ?? '', preferredCodec: 'H264', maxBitrate, maxFramerate, simulcast, stereo, upright },
    });
    this.#connection.addEventListener('state', (event) => this.#onState(/** @type {CustomEvent} */ (event).detail));
    this.#healthTimer = setInterval(() => this.#checkHealth(), HEALTH_MS);
    window.addEventListener('pagehide', this.#onPageHide);
    queueMicrotask(() => { if (this.state !== 'closed') this.#connection.start(); }); // after the caller has added its listeners
  }

  /** @returns {Public.PublisherState} */
  get state() {
    return STATES[this.#connection.state] ?? 'connecting';
  }

  get notice() {
    return this.#notice;
  }

  get error() {
    return this.#error;
  }

  get diagnostics() {
    return this.#connection;
  }

  /** @param {MediaStream} stream */
  async setStream(stream) {
    checkStream(stream);
    await this.#connection.replaceTracks(stream);
  }

  /** @param {number} maxBitrate */
  async setMaxBitrate(maxBitrate) {
    checkLimit('maxBitrate', maxBitrate);
    await this.#connection.setLimits({ maxBitrate });
  }

  /** @param {number} maxFramerate */
  async setMaxFramerate(maxFramerate) {
    checkLimit('maxFramerate', maxFramerate);
    await this.#connection.setLimits({ maxFramerate });
  }

  /** @param {Public.Token} token */
  setToken(token) {
    const differs = this.#tokens.set(token);
    if (!differs && typeof token === 'string' && this.state !== 'failed') return;
    this.#hasUntriedToken = true;
    if (this.state === 'failed') this.#connection.start();
    else this.#tokens.renew();
  }

  async getStats() {
    return await this.#connection.pc?.getStats().catch(() => null) ?? null;
  }

  close() {
    if (this.state === 'closed') return;
    clearInterval(this.#healthTimer);
    window.removeEventListener('pagehide', this.#onPageHide);
    this.#connection.stop();
  }

  /** @param {import('../connection.js').Change} change */
  #onState({ state, notice, problem, retryMs }) {
    if (state === 'refused' || state === 'stopped') this.#tokens.stop();
    if (state === 'connecting') this.#hasUntriedToken = false;
    if (state === 'refused' && problem && this.#hasUntriedToken) {
      this.#connection.start();
      return;
    }
    this.#error = problem ?? null;
    if (state === 'interrupted') this.#report(INTERRUPTED);
    else this.#report(notice && retryMs ? withRetry(notice, retryMs) : notice ?? null);
  }

  async #checkHealth() {
    if (document.hidden || this.state !== 'live') return;
    const found = await this.#connection.diagnose() ?? this.#connection.warning;
    const notice = found ? { detail: '', ...found } : null;
    if (this.state === 'live' && JSON.stringify(notice) !== JSON.stringify(this.#notice)) this.#report(notice);
  }

  /** @param {Notice | null} notice */
  #report(notice) {
    this.#notice = notice;
    this.dispatchEvent(new Event('statechange'));
  }
}

/** @param {MediaStream} stream */
function checkStream(stream) {
  if (typeof stream?.getTracks !== 'function') throw new TypeError('sluice: "stream" must be a MediaStream');
}

/** @param {string} option @param {number} value */
function checkLimit(option, value) {
  if (!Number.isFinite(value) || value < 0) throw new TypeError(`sluice: "${option}" must be a positive number or 0, not "${value}"`);
}
