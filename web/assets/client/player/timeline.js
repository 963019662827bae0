/**
 * The stored past of a room, and the node's clock. Times are milliseconds since 1970.
 * @module
 */
/** @import * as API from '../../../types/api.js' */
import { asProblem, unanswered } from '../problem.js';
import { request } from '../request.js';

const INTERVAL_MS = 15000;
const SOON_MS = 3000;
const TIMEOUT_MS = 25000; // a store or another node may be slow
/** An open span that ends earlier than this is waiting for its publisher to return. */
export const MAX_LAG_MS = 25000;
const PER_VIEWER_MS = 50; // an audience of any size reads at most 20 times a second

/** @typedef {{from: number, to: number, open: boolean}} Span an unbroken stretch; an open one may still grow */

/** Timeline reads the spans that the viewer may see, and fires "change". */
export class Timeline extends EventTarget {
  #base;
  #room;
  #token;
  #audience;
  /** @type {Span[]} oldest first */
  #spans = [];
  #clockOffset = 0; // of the node from this device
  #growing = false; // whether the last span was, at the latest read
  /** @type {AbortController | null} null unless it is following */
  #following = null;
  #timer = 0;
  /** Whether the stream is offline, so that an open span does not grow. */
  offline = false;
  /** How long the room keeps its video, or 0 if that is unknown. */
  keepMs = 0;

  /** @param {string} base @param {string} room @param {() => string} token returns the current one @param {() => number} audience */
  constructor(base, room, token, audience) {
    super();
    this.#base = base;
    this.#room = encodeURIComponent(room);
    this.#token = token;
    this.#audience = audience;
  }

  /** The node's time. */
  get now() {
    return Date.now() + this.#clockOffset;
  }

  /** @returns {Span[]} oldest first; one that is growing ends now */
  get spans() {
    return this.#spans.map((span) => (span.open && this.#growing && !this.offline ? { ...span, to: Math.max(span.to, this.now) } : span));
  }

  /** The end of what was stored at the latest read. */
  get storedUntil() {
    return this.#spans.at(-1)?.to ?? this.now;
  }

  /** Keeps the spans current until stop(). Does nothing if it is following. */
  follow() {
    if (this.#following) return;
    this.#following = new AbortController();
    this.#poll(this.#following.signal);
  }

  /** Reads soon, at a time that differs between the viewers. */
  hasten() {
    if (this.#following) this.#schedule(Math.random() * this.#audience() * PER_VIEWER_MS, this.#following.signal);
  }

  /** Stops following, and forgets the spans. */
  stop() {
    this.#following?.abort();
    this.#following = null;
    clearTimeout(this.#timer);
    this.#setSpans([]);
  }

  /** @param {number} ms @param {AbortSignal} signal */
  #schedule(ms, signal) {
    clearTimeout(this.#timer);
    this.#timer = window.setTimeout(() => (document.hidden ? this.#schedule(SOON_MS, signal) : this.#poll(signal)), ms);
  }

  /** @param {AbortSignal} signal */
  async #poll(signal) {
    const status = await this.read(signal).then(() => 200, (error) => asProblem(error).status);
    if (signal.aborted) return;
    if (status === 404) this.stop();
    else if (status === 401 || status === 403) this.#following = null; // the gateway limits failed requests
    else this.#schedule((status !== 200 || (this.offline && this.#growing) ? SOON_MS : INTERVAL_MS) + this.#audience() * PER_VIEWER_MS, signal);
  }

  /** Reads the spans now. @param {AbortSignal} signal @throws {import('../problem.js').Problem} */
  async read(signal) {
    /** @type {Span[]} */
    const spans = [];
    let cursor = '';
    do {
      /** @type {API.Timeline} */
      const { items, next, now, keep = 0 } = await this.#get(`dvr${cursor && `?${new URLSearchParams({ cursor })}`}`, signal);
      spans.push(...items.map(({ from, to, open }) => ({ from: Date.parse(from), to: Date.parse(to), open })));
      this.#clockOffset = Date.parse(now) - Date.now();
      this.keepMs = 1000 * keep;
      cursor = next ?? '';
    } while (cursor);
    this.#setSpans(spans);
  }

  /**
   * Returns the URL of a stored range, which has a key for all that the viewer may see.
   * @param {'index.m3u8' | 'clip.mp4'} file @param {number} from @param {number} to @param {AbortSignal} signal
   * @throws {import('../problem.js').Problem}
   */
  async url(file, from, to, signal) {
    const { dvr_url: index = '' } = await this.#get('hls?record=true', signal);
    const url = new URL(`dvr/${this.#room}/${file}`, this.#base); // a page connects only to its own address
    url.search = new URL(index, url).search;
    url.searchParams.set('from', new Date(from).toISOString());
    url.searchParams.set('to', new Date(to).toISOString());
    return url.href;
  }

  /** @param {string} path below the room's URL @param {AbortSignal} signal */
  async #get(path, signal) {
    const response = await request(`${this.#base}v1/rooms/${this.#room}/${path}`, this.#token(), { timeoutMs: TIMEOUT_MS, signal });
    const result = await response.json();
    if (signal.aborted) unanswered();
    return result;
  }

  /** @param {Span[]} spans */
  #setSpans(spans) {
    this.#growing = spans.some(({ open, to }) => open && this.now - to < MAX_LAG_MS);
    if (JSON.stringify(spans) === JSON.stringify(this.#spans)) return;
    this.#spans = spans;
    this.dispatchEvent(new Event('change'));
  }
}
