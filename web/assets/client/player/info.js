/**
 * A room's title, poster and audience, and the faults of its stream.
 * @module
 */
/** @import { Faults } from '../../../types/api.js' */
/** @import { StreamInfo } from '../../../types/sluice.js' */
import { persist, request } from '../request.js';

const INTERVAL_MS = 15000;
const PER_VIEWER_MS = 50; // there may be no CDN, so an audience of any size repeats at most 20 a second

/** InfoReader reads a room's description, at a limited rate. */
export class InfoReader {
  #url;
  #nextAt = 0;
  #reading = new AbortController();

  /** @param {string} base @param {string} room */
  constructor(base, room) {
    this.#url = `${base}v1/rooms/${encodeURIComponent(room)}/info`;
  }

  /** Allows the next read at once, and gives up one that keeps failing. */
  expire() {
    this.#reading.abort();
    this.#nextAt = 0;
  }

  /** Allows the next read soon, at a time that differs between the viewers. @param {number} audience */
  hasten(audience) {
    if (this.#nextAt < Infinity) this.#nextAt = Math.min(this.#nextAt, performance.now() + Math.random() * audience * PER_VIEWER_MS);
  }

  /**
   * @param {string} token
   * @param {string} [publication] whose faults to return; by default the program's
   * @returns {Promise<(StreamInfo & {faults: Faults, dvr: boolean, live: boolean}) | null>} null if it is too early, or after a refusal.
   *     It tries again after any other failure.
   */
  async read(token, publication = '') {
    if (performance.now() < this.#nextAt) return null;
    this.#nextAt = Infinity; // also after a refusal, because the gateway limits failed requests
    this.#reading = new AbortController();
    const { signal } = this.#reading;
    const url = this.#url + (publication && `?${new URLSearchParams({ publication })}`);
    try {
      const response = await persist(() => request(url, token), signal);
      const info = { title: '', poster: '', audience: 0, faults: {}, captions: '', ...await response.json() };
      if (!signal.aborted) this.#nextAt = performance.now() + INTERVAL_MS + info.audience * PER_VIEWER_MS;
      return info;
    } catch {
      return null;
    }
  }
}
