/**
 * A client for the control API's rooms, invites, recordings and analytics.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { Problem, asProblem } from '../client/problem.js';
import { persist, request } from '../client/request.js';

/** A summary waits for its turn, and for the slowest node. */
const SUMMARY_OPTIONS = { timeoutMs: 30000 };
/** List calls stop fetching pages after this many items. */
const MAX_ITEMS = 1000;

/** @typedef {{headers?: Record<string, string>, timeoutMs?: number}} RequestOptions */

/** AdminAPI calls the control API with the current token. */
export class AdminAPI {
  #base;
  #token;

  /** @param {string} base base URL, with a trailing slash @param {() => string} token returns '' for none */
  constructor(base, token) {
    this.#base = base;
    this.#token = token;
  }

  /**
   * Returns the caller's grants in a room or, without a room, the grants that it has in at least one.
   * @param {string} [room] @returns {Promise<API.Me | null>} null if the token is rejected, or the node is down or too old
   */
  me(room) {
    return this.#me(room).catch(() => null);
  }

  /** Like me, but waits until the node responds. @param {string} [room] @returns {Promise<API.Me | null>} */
  awaitMe(room) {
    return persist(() => this.#me(room)).catch(() => null);
  }

  /** @param {string} [room] @returns {Promise<API.Me>} */
  #me(room) {
    return this.send('GET', room ? `v1/me?room=${encodeURIComponent(room)}` : 'v1/me');
  }

  /** @param {string} room @returns {Promise<API.Invite[]>} */
  invites(room) {
    return this.#list(`${roomPath(room)}/invites`);
  }

  /** @param {string} room @param {Partial<Omit<API.Invite, 'id'>>} invite @returns {Promise<API.Invite & {secret: string}>} */
  createInvite(room, invite) {
    return this.send('POST', `${roomPath(room)}/invites`, invite);
  }

  /** @param {string} room @param {string} id */
  revokeInvite(room, id) {
    return this.send('DELETE', `${roomPath(room)}/invites/${encodeURIComponent(id)}`);
  }

  /**
   * @param {number} wanted fetch this many @param {{search?: string, live?: string, totals?: string}} [query]
   * @returns {Promise<API.Listing<API.Room> & {totals?: API.RoomTotals}>} sorted by name
   */
  rooms(wanted, query) {
    return this.pages(`v1/rooms?${new URLSearchParams({ ...query, limit: String(Math.min(wanted, MAX_ITEMS)) })}`, wanted);
  }

  /** @param {string} name @returns {Promise<{room: API.Room, etag: string}>} */
  async room(name) {
    const response = await this.#request('GET', roomPath(name));
    // A proxy that compresses responses makes their tags weak, and If-Match never accepts a weak one.
    return { room: await response.json(), etag: response.headers.get('ETag')?.replace(/^W\//, '') ?? '' };
  }

  /** @param {string} room @returns {Promise<API.Publication[]>} */
  publications(room) {
    return this.#list(`${roomPath(room)}/publications`);
  }

  /** @param {string} room @param {string} publication @returns {Promise<Blob>} a JPEG image */
  async thumbnail(room, publication) {
    const path = `${roomPath(room)}/publications/${encodeURIComponent(publication)}/thumbnail`;
    return (await this.#request('GET', path, undefined, { headers: { Accept: 'image/jpeg, application/json' } })).blob();
  }

  /** @param {string} room @returns {Promise<API.MixStatus>} */
  mix(room) {
    return this.send('GET', `${roomPath(room)}/mix`);
  }

  /** @param {string} room @returns {Promise<API.Session[]>} */
  sessions(room) {
    return this.#list(`${roomPath(room)}/sessions`);
  }

  /** @param {API.RoomChange} room @param {string} [key] makes it safe to repeat the request @returns {Promise<API.Room>} */
  create(room, key) {
    return this.send('POST', 'v1/rooms', room, { headers: key ? { 'Idempotency-Key': key } : {} });
  }

  /**
   * @param {string} room @param {API.RoomChange} change
   * @param {string} [etag] makes the request fail with "room-changed" if the settings have changed since
   * @returns {Promise<API.Room>}
   */
  change(room, change, etag) {
    return this.send('PATCH', roomPath(room), change, { headers: etag ? { 'If-Match': etag } : {} });
  }

  /** Disconnects everyone, and keeps the room. @param {string} room */
  end(room) {
    return this.send('POST', `${roomPath(room)}/end`);
  }

  /** @param {string} room */
  deleteRoom(room) {
    return this.send('DELETE', roomPath(room));
  }

  /** @param {string} room @param {string} publication @param {{audio?: boolean, video?: boolean}} muted */
  mute(room, publication, muted) {
    return this.send('PATCH', `${roomPath(room)}/publications/${encodeURIComponent(publication)}`, { muted });
  }

  /** @param {string} room @param {string} session its id */
  kick(room, session) {
    return this.send('DELETE', `${roomPath(room)}/sessions/${encodeURIComponent(session)}`);
  }

  /**
   * Returns all recordings of a room. It fetches every page, because the newest are on the last one.
   * @param {string} room @returns {Promise<{items: API.Recording[], unreachable: string[]}>} newest first
   */
  async recordings(room) {
    /** @type {{items: API.Recording[], unreachable: string[]}} */
    const { items, unreachable } = await this.pages(`${roomPath(room)}/recordings`, Infinity);
    return { items: items.reverse(), unreachable };
  }

  /** @param {string} id @returns {Promise<API.Recording>} including the hashes that the list omits */
  recording(id) {
    return this.send('GET', recordingPath(id));
  }

  /**
   * @param {string} room @param {string} [compose] the layout of a composed video, if any
   * @param {boolean} [share] with those who take part; by default the node decides
   * @returns {Promise<API.Recording>}
   */
  startRecording(room, compose, share) {
    return this.send('POST', `${roomPath(room)}/recordings`, { compose: compose || undefined, share });
  }

  /** @param {string} id @returns {Promise<import('../../types/sluice.js').SharedRecordingFiles>} */
  sharedRecording(id) {
    return this.send('GET', `v1/me/recordings/${encodeURIComponent(id)}`);
  }

  /** @param {string} id @param {string} layout */
  composeRecording(id, layout) {
    return this.send('POST', `${recordingPath(id)}/composite`, { layout });
  }

  /** @param {string} id */
  stopRecording(id) {
    return this.send('POST', `${recordingPath(id)}/stop`);
  }

  /** @param {string} id */
  deleteRecording(id) {
    return this.send('DELETE', recordingPath(id));
  }

  /** @param {Record<string, string>} query @returns {Promise<import('../../types/analytics.js').Summary>} */
  summary(query) {
    return this.send('GET', summaryPath(query), undefined, SUMMARY_OPTIONS);
  }

  /** @param {Record<string, string>} query @returns {Promise<Blob>} */
  async summaryCSV(query) {
    return (await this.#request('GET', summaryPath({ ...query, format: 'csv' }), undefined, SUMMARY_OPTIONS)).blob();
  }

  /** @template T @param {string} path @returns {Promise<T[]>} */
  async #list(path) {
    return (await this.pages(path, MAX_ITEMS)).items;
  }

  /**
   * Fetches the beginning of a list. Any other fields are those of its last page.
   * @template T
   * @template [Fields=object]
   * @param {string} path @param {number} limit stop fetching pages after this many items @param {RequestOptions} [options]
   * @returns {Promise<API.Listing<T> & Fields>}
   */
  async pages(path, limit, options) {
    const unreachable = new Set();
    /** @type {T[]} */
    const items = [];
    let next = '';
    /** @type {API.List<T> & Fields} */
    let page;
    do {
      page = await this.send('GET', next ? `${path}${path.includes('?') ? '&' : '?'}cursor=${encodeURIComponent(next)}` : path, undefined, options);
      items.push(...(Array.isArray(page?.items) ? page.items : []));
      for (const node of page?.unreachable ?? []) unreachable.add(node);
      next = typeof page?.next === 'string' ? page.next : '';
    } while (next && items.length < limit);
    return { ...page, items, more: next !== '', unreachable: [...unreachable] };
  }

  /**
   * @template [T=unknown]
   * @param {string} method @param {string} path @param {object} [body] @param {RequestOptions} [options]
   * @returns {Promise<T>} null without a body
   */
  async send(method, path, body, options) {
    const response = await this.#request(method, path, body, options);
    return response.status === 204 ? /** @type {T} */ (null) : response.json();
  }

  /** @param {string} method @param {string} path @param {object} [body] @param {RequestOptions} [options] */
  async #request(method, path, body, { headers, timeoutMs } = {}) {
    try {
      return await request(new URL(path, this.#base), this.#token(), { method, body, headers: { Accept: 'application/json', ...headers }, timeoutMs });
    } catch (error) {
      const { status, problem } = asProblem(error);
      const isUnanswered = status === 0 || (problem === '' && [502, 504].includes(status)); // the latter by a proxy
      throw method !== 'GET' && isUnanswered ? new Problem({ status: 0, name: 'unconfirmed' }) : error;
    }
  }
}

/** @param {string} room */
const roomPath = (room) => `v1/rooms/${encodeURIComponent(room)}`;

/** @param {Record<string, string>} query */
const summaryPath = (query) => `v1/analytics/summary?${new URLSearchParams(query)}`;

/** @param {string} id */
const recordingPath = (id) => `v1/recordings/${encodeURIComponent(id)}`;
