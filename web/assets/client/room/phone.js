/**
 * A client for presence and ringing. It does not touch the DOM.
 * @module
 */
/** @import * as API from '../../../types/api.js' */
import { AdminAPI } from '../adminapi.js';
import { RoomEvents } from '../roomevents.js';
import { fetchWithToken } from '../token.js';

const MAX_CALLS = 200; // ended calls are remembered, to ignore their late events

/** @param {API.Call} call @returns {boolean} whether it is ringing or in progress for this user */
export const isOpen = ({ state }) => state === 'ringing' || state === 'accepted';

/** @param {string} id */
const callPath = (id) => `v1/calls/${encodeURIComponent(id)}`;

/**
 * Phone keeps the token's identity online, and follows its calls. It fires "call" with a Call as detail when one
 * changes, "presence" when another identity's presence does, "identity" with the user's as detail before each snapshot,
 * and "up", "down" and "refused" as RoomEvents does.
 */
export class Phone extends EventTarget {
  #base;
  #token;
  #api;
  /** @type {RoomEvents[]} the current stream last; older ones stay open until it is up, so that the user stays online */
  #streams = [];
  /** @type {Map<string, API.Call>} by ID */
  calls = new Map();
  /** @type {Map<string, boolean>} by watched identity */
  online = new Map();

  /** @param {string} base @param {() => string} token */
  constructor(base, token) {
    super();
    this.#base = base;
    this.#token = token;
    this.#api = new AdminAPI(base, token);
  }

  /** Goes online, or changes whose presence is watched. @param {string[]} watched */
  connect(watched) {
    const query = watched.length > 0 ? `?${new URLSearchParams({ watch: watched.join(',') })}` : '';
    const stream = new RoomEvents(`${this.#base}v1/me/events${query}`, this.#token, { socket: true });
    /** @param {string} type @param {(event: CustomEvent) => void} listener */
    const on = (type, listener) => stream.addEventListener(type, (event) => {
      if (type === 'event' || stream === this.#streams.at(-1)) listener(/** @type {CustomEvent} */ (event));
    });
    on('event', ({ detail }) => this.#onEvent(detail.type, detail.data));
    on('up', () => {
      for (const older of this.#streams.splice(0, this.#streams.length - 1)) older.stop();
      this.dispatchEvent(new Event('up'));
    });
    on('down', () => this.dispatchEvent(new Event('down')));
    on('refused', ({ detail }) => {
      // Being reachable matters more than seeing the contacts' presence.
      if (query && detail.status === 403) return this.connect([]);
      this.disconnect();
      return this.dispatchEvent(new CustomEvent('refused', { detail }));
    });
    this.#streams.push(stream);
    stream.start();
  }

  disconnect() {
    for (const stream of this.#streams.splice(0)) stream.stop();
    this.online.clear();
    this.calls.clear(); // no event would end them, and another user may sign in
  }

  /** @param {string} type @param {API.Call & API.Presence & {calls: API.Call[], presence: API.Presence[]}} data */
  #onEvent(type, data) {
    if (type.startsWith('call.')) this.#update(data);
    if (type === 'snapshot') {
      this.dispatchEvent(new CustomEvent('identity', { detail: data.identity }));
      const listed = new Set(data.calls.map(({ id }) => id));
      for (const call of this.calls.values()) if (isOpen(call) && !listed.has(call.id)) this.#refresh(call);
      for (const call of data.calls) this.#update(call);
    }
    if (type === 'snapshot' || type === 'presence.changed') {
      for (const { identity, online } of type === 'snapshot' ? data.presence : [data]) this.online.set(identity, online);
      this.dispatchEvent(new Event('presence'));
    }
  }

  /** Learns how a call ended while the stream was down. @param {API.Call} call */
  async #refresh(call) {
    /** @type {API.Call} */
    const ended = { ...call, state: 'ended', version: call.version + 1 };
    this.#update(/** @type {API.Call} */ (await this.#api.send('GET', callPath(call.id)).catch(() => ended)));
  }

  /** @param {API.Call} call @returns {API.Call} its latest version: a response can arrive after a later event */
  #update(call) {
    const known = this.calls.get(call.id);
    if (known && known.version >= call.version) return known;
    this.calls.set(call.id, call);
    const oldest = this.calls.size > MAX_CALLS && [...this.calls.values()].find((c) => !isOpen(c));
    if (oldest) this.calls.delete(oldest.id);
    this.dispatchEvent(new CustomEvent('call', { detail: call }));
    return call;
  }

  /** @param {{to: string[], direct?: string, data?: object}} request @returns {Promise<API.Call>} @throws {Problem} */
  async dial(request) {
    return this.#update(await this.#api.send('POST', 'v1/calls', request));
  }

  /** Gives the token access to the call's room. @param {string} id @param {'accept' | 'join'} how @throws {Problem} */
  async enter(id, how) {
    await this.#api.send('POST', `${callPath(id)}/${how}`);
  }

  /**
   * Cancels, declines or leaves a call. The request outlives the page.
   * @param {string} id @param {'hangup' | 'decline'} [how] "decline" has no effect once another device has answered
   */
  async hangUp(id, how = 'hangup') {
    try {
      const response = await fetchWithToken(`${this.#base}${callPath(id)}/${how}`, this.#token(), { method: 'POST', credentials: 'omit', keepalive: true });
      if (response.ok) this.#update(await response.json());
    } catch {
      // The call ends by its timeout, or when its room is empty.
    }
  }
}
