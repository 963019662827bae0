/**
 * This tab as a participant of a room: its event stream, its state, and its messages to other participants.
 * @module
 */
/** @import { RoomEvent } from './roster.js' */
/** @import { Problem } from '../problem.js' */
import { asProblem } from '../problem.js';
import { request } from '../request.js';
import { RoomEvents } from '../roomevents.js';

const STATE_RETRY_MS = 1000;
const MAX_STATE_IN_URL = 1000; // characters

/** LocalParticipant is listed in the room from events.start() until leave(). */
export class LocalParticipant {
  #membership;
  #key = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0')).join('');
  /** @type {Record<string, unknown>} as the gateway last reported it */
  #state = {};
  /** @type {Record<string, unknown>} the changes that the gateway has not confirmed */
  #unsent = {};
  #sendingState = false;
  #stateTimer = 0;
  /** @type {Promise<unknown>} settles when the next request can no longer overtake an earlier one */
  #previous = Promise.resolve();
  /** The public ID, or '' before the stream has opened and after leave(). */
  id = '';

  /** @param {{events: string, token: string, grants: readonly string[]}} membership read again for each request */
  constructor(membership) {
    this.#membership = membership;
    this.events = new RoomEvents(() => this.#streamURL(), () => membership.token, { socket: true, grants: () => membership.grants });
    this.events.addEventListener('event', (event) => this.#onEvent(/** @type {CustomEvent} */ (event).detail));
  }

  /** @param {string} url absolute, or relative to the room's events @returns {string} the URL with the proof that this participant calls it */
  url(url) {
    const result = new URL(url, this.#membership.events);
    result.searchParams.set('participant_key', this.#key);
    return result.href;
  }

  /** The URL carries the state, in case the room does not know this participant yet, or no longer. */
  #streamURL() {
    const state = { ...this.#state, ...this.#unsent };
    const query = `&state=${encodeURIComponent(JSON.stringify(state))}`;
    if (query.length <= MAX_STATE_IN_URL) return this.url(this.#membership.events) + query;
    this.#unsent = state;
    return this.url(this.#membership.events);
  }

  /** @param {RoomEvent} event */
  #onEvent({ type, data }) {
    if (type === 'participant.self') {
      this.id = data.participant;
      this.#sendState();
    } else if (type === 'snapshot') {
      this.#state = data.participants?.find((p) => p.participant === this.id)?.state ?? this.#state;
    } else if ((type === 'participant.joined' || type === 'participant.changed') && data.participant === this.id) {
      this.#state = data.state;
    }
  }

  /** Changes keys of the state, as soon as the room can be reached. @param {Record<string, unknown>} patch null removes a key */
  setState(patch) {
    Object.assign(this.#unsent, patch);
    this.#sendState();
  }

  async #sendState() {
    if (this.#sendingState || !this.id || Object.keys(this.#unsent).length === 0) return;
    clearTimeout(this.#stateTimer);
    const state = this.#unsent;
    this.#unsent = {};
    this.#sendingState = true;
    const problem = await this.#send('state', 'PATCH', 'me', { state }).then(() => null, asProblem);
    this.#sendingState = false;
    if (problem && problem.status !== 422) {
      this.#unsent = { ...state, ...this.#unsent };
      this.#stateTimer = window.setTimeout(() => this.#sendState(), STATE_RETRY_MS);
    } else this.#sendState();
  }

  /** Sends a message to one participant, or to all. @param {string | undefined} to @param {string} kind @param {unknown} body @throws {Problem} */
  signal(to, kind, body) {
    return this.#send('message', 'POST', 'messages', { to, kind, body });
  }

  /** Lowers another participant's hand. It needs the grant moderate. @param {string} id @throws {Problem} */
  lowerHand(id) {
    return this.#fetch('DELETE', new URL(`participants/${encodeURIComponent(id)}/hand`, this.#membership.events).href);
  }

  /**
   * Sends a request over the WebSocket, or else over HTTP. Requests arrive in the order of the calls.
   * @param {string} type @param {string} method @param {string} path @param {object} fields @throws {Problem}
   */
  async #send(type, method, path, fields) {
    const sent = this.#previous.then(async () => {
      if (this.events.hasSocket) return { reply: this.events.request({ type, ...fields }) };
      return { reply: await this.#fetch(method, this.url(path), fields) };
    });
    this.#previous = sent.catch(() => {}); // the caller gets the error
    await (await sent).reply?.catch((problem) => {
      if (problem.status !== 401) throw problem;
      return this.#fetch(method, this.url(path), fields); // a WebSocket keeps the token that opened it
    });
  }

  /** @param {string} method @param {string} url @param {object} [body] @throws {Problem} */
  async #fetch(method, url, body) {
    await request(url, this.#membership.token, { method, body, keepalive: !body });
  }

  /** Leaves the room. It is safe in a pagehide listener. */
  leave() {
    const needsRequest = this.id && !this.events.hasSocket; // closing a WebSocket tells the gateway
    this.id = '';
    clearTimeout(this.#stateTimer);
    this.events.stop();
    if (needsRequest) this.#fetch('DELETE', this.url('me')).catch(() => {}); // otherwise the gateway notices within seconds
  }
}
