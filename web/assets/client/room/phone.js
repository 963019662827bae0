/**
 * The public Phone, a client for presence and ringing. sluice.d.ts documents it.
 * @module
 */
/** @import * as API from '../../../types/api.js' */
/** @import * as Public from '../../../types/sluice.js' */
/** @import { Problem } from '../problem.js' */
import { Backoff } from '../backoff.js';
import { NOTICES } from './notices.js';
import { serverURL } from '../options.js';
import { request } from '../request.js';
import { Room, callOf } from './room.js';
import { RoomEvents } from '../roomevents.js';
import { ask } from '../tokensource.js';

const MAX_CALLS = 200; // ended calls are remembered, to ignore their late events
/** The most shared recordings that a snapshot has. */
export const LISTED_RECORDINGS = 20;

/** @param {Public.PhoneCall} call @returns {boolean} whether it is ringing or in progress for this user */
export const isOpen = ({ state }) => state === 'ringing' || state === 'accepted';

/** @param {string} id */
const callPath = (id) => `v1/calls/${encodeURIComponent(id)}`;

/** @param {string} option @param {readonly string[]} value @throws {TypeError} */
function checkIdentities(option, value) {
  if (!Array.isArray(value)) throw new TypeError(`sluice: "${option}" must be a list of identities`);
}

export class Phone extends EventTarget {
  #base;
  #source;
  #token = ''; // the latest from #source, because a closing page cannot wait for another
  #retryTimer = 0;
  #identity = '';
  /** @type {readonly string[]} */
  #watched = [];
  #requested = ''; // the last argument of watch, sorted, as JSON
  /** @type {Public.PhoneState} */
  #state = 'connecting';
  /** @type {Problem | null} */
  #error = null;
  /** @type {RoomEvents[]} the current stream last; older ones stay open until it is up, so that the user stays online */
  #streams = [];
  /** @type {Map<string, API.Call>} by ID */
  #calls = new Map();
  /** @type {Map<string, Room>} the open rooms, by call */
  #rooms = new Map();
  /** @type {Map<AbortController, string>} the call of each pending accept or join */
  #entering = new Map();
  /** @type {Map<string, boolean>} by watched identity */
  #online = new Map();
  /** @type {readonly Public.SharedRecording[]} newest first */
  #recordings = [];
  /** @type {readonly Public.MissedCall[]} */
  #missed = [];

  /** @param {Public.PhoneOptions} options */
  constructor({ server, token, watch = [] }) {
    super();
    this.#base = serverURL(server);
    if (typeof token !== 'string' && typeof token !== 'function') throw new TypeError('sluice: "token" must be a string or a function');
    this.#source = token;
    this.watch(watch);
  }

  get state() { return this.#state; }
  get error() { return this.#error; }
  get identity() { return this.#identity; }
  get calls() { return this.#calls; }
  get online() { return this.#online; }
  get missed() { return this.#missed; }
  get recordings() { return this.#recordings; }

  /** @param {readonly string[]} identities */
  watch(identities) {
    checkIdentities('watch', identities);
    const requested = JSON.stringify([...new Set(identities)].sort());
    if (requested === this.#requested) return;
    this.#requested = requested;
    this.#follow([...identities]);
  }

  /** @param {string[]} identities */
  #follow(identities) {
    this.#watched = identities;
    this.#connect();
  }

  close() {
    clearTimeout(this.#retryTimer);
    for (const stream of this.#streams.splice(0)) stream.stop();
    this.#online.clear();
    this.#calls.clear(); // no event would end them
    this.#recordings = [];
    this.#setState('closed');
  }

  /** @param {Public.PhoneState} state */
  #setState(state) {
    if (this.#state === state || this.#state === 'closed') return;
    this.#state = state;
    this.dispatchEvent(new Event('statechange'));
  }

  async #renewToken() {
    this.#token = await ask(this.#source);
  }

  /** Opens a stream with a new token. The application's backend may be down for a while. */
  async #connect(backoff = new Backoff()) {
    const renewed = await this.#renewToken().then(() => true, () => false);
    clearTimeout(this.#retryTimer);
    if (this.#state === 'closed') return;
    if (renewed) this.#open();
    else this.#retryTimer = window.setTimeout(() => this.#connect(backoff), backoff.next());
  }

  #open() {
    const query = this.#watched.length > 0 ? `?${new URLSearchParams({ watch: this.#watched.join(',') })}` : '';
    const stream = new RoomEvents(`${this.#base}v1/me/events${query}`, () => this.#token, { socket: true });
    let fresh = true; // the token cannot have expired since it was fetched
    /** @param {string} type @param {(event: CustomEvent) => void} listener */
    const on = (type, listener) => stream.addEventListener(type, (event) => {
      if (type === 'event' || stream === this.#streams.at(-1)) listener(/** @type {CustomEvent} */ (event));
    });
    on('event', ({ detail }) => this.#onEvent(detail.type, detail.data));
    on('up', () => { for (const older of this.#streams.splice(0, this.#streams.length - 1)) older.stop(); });
    on('down', () => {
      fresh = false;
      this.#setState('reconnecting');
    });
    on('refused', ({ detail }) => {
      // Being reachable matters more than seeing the contacts' presence.
      if (query && detail.status === 403) return this.#follow([]);
      if (detail.status === 401 && !fresh && typeof this.#source === 'function') return this.#connect();
      this.#error = detail;
      return this.close();
    });
    for (const pending of this.#streams.splice(1)) pending.stop();
    this.#streams.push(stream);
    stream.start();
  }

  /** @param {string} type @param {API.Call & API.Presence & Public.SharedRecording & API.PhoneSnapshot} data */
  #onEvent(type, data) {
    if (type.startsWith('call.')) this.#update(data);
    if (type === 'recording.available') this.#setRecordings([data, ...this.#recordings.filter(({ recording }) => recording !== data.recording)]);
    if (type === 'snapshot') {
      this.#identity = data.identity;
      this.#missed = data.missed ?? [];
      this.#online.clear();
      this.#setState('connected');
      const listed = new Set(data.calls.map(({ id }) => id));
      for (const call of this.#calls.values()) if (isOpen(call) && !listed.has(call.id)) this.#refresh(call);
      for (const call of data.calls) this.#update(call);
      this.#setRecordings(data.recordings);
    }
    if (type === 'snapshot' || type === 'presence.changed') {
      for (const { identity, online } of type === 'snapshot' ? data.presence : [data]) this.#online.set(identity, online);
      this.dispatchEvent(new Event('presence'));
    }
  }

  /** Replaces the list, and reports the new recordings, oldest first. @param {Public.SharedRecording[]} recordings */
  #setRecordings(recordings) {
    if (this.#state === 'closed') return;
    const known = new Set(this.#recordings.map(({ recording }) => recording));
    this.#recordings = recordings.slice(0, LISTED_RECORDINGS);
    for (const detail of this.#recordings.toReversed()) {
      if (!known.has(detail.recording)) this.dispatchEvent(new CustomEvent('recording.available', { detail }));
    }
  }

  async listRecordings() {
    await this.#renewToken();
    /** @type {Public.SharedRecording[]} */
    const all = [];
    let cursor = '';
    do {
      /** @type {API.List<Public.SharedRecording>} */
      const page = await this.#send('GET', `v1/me/recordings${cursor && `?${new URLSearchParams({ cursor })}`}`);
      all.push(...page.items ?? []);
      cursor = page.next ?? '';
    } while (cursor);
    return all;
  }

  /** @param {string} id @returns {Promise<Public.SharedRecordingFiles>} */
  async getRecording(id) {
    await this.#renewToken();
    return this.#send('GET', `v1/me/recordings/${encodeURIComponent(id)}`);
  }

  /** Learns how a call ended while the stream was down. @param {API.Call} call */
  async #refresh(call) {
    /** @type {API.Call} */
    const ended = { ...call, state: 'ended', version: call.version + 1 };
    this.#update(await this.#send('GET', callPath(call.id)).catch(() => ended));
  }

  /** @param {API.Call} call @returns {API.Call} its latest version: a response can arrive after a later event */
  #update(call) {
    const known = this.#calls.get(call.id);
    if (this.#state === 'closed') return call;
    if (known && known.version >= call.version) return known;
    this.#calls.set(call.id, call);
    const oldest = this.#calls.size > MAX_CALLS && [...this.#calls.values()].find((c) => !isOpen(c));
    if (oldest) this.#calls.delete(oldest.id);
    this.dispatchEvent(new CustomEvent('call', { detail: call }));
    if (!isOpen(call)) this.#closeRoom(call.id);
    return call;
  }

  /** @param {readonly string[]} to @param {Parameters<Public.Phone['dial']>[1]} [options] */
  async dial(to, { data, direct, timeoutMs } = {}) {
    checkIdentities('to', to);
    await this.#renewToken();
    return this.#update(await this.#send('POST', 'v1/calls', { to, data, direct, timeout_ms: timeoutMs }));
  }

  /** @param {string} id @param {Parameters<Public.Phone['accept']>[1]} [options] */
  accept(id, { direct, ...options } = {}) {
    return this.#enter(id, 'accept', options, direct && { direct });
  }

  /** @param {string} id @param {Parameters<Public.Phone['join']>[1]} [options] */
  join(id, options = {}) {
    return this.#enter(id, 'join', options);
  }

  /** @param {string} id @param {'accept' | 'join'} how @param {{name?: string, key?: string}} options @param {object} [body] */
  async #enter(id, how, { name, key }, body) {
    const attempt = new AbortController();
    const { signal } = attempt;
    this.#entering.set(attempt, id);
    let answered = false;
    try {
      await this.#renewToken();
      /** @type {API.Call} */
      const call = this.#calls.get(id) ?? await this.#send('GET', callPath(id));
      if (key !== undefined) await Room.keyCode(key, call.room); // an unusable key must not answer the call
      signal.throwIfAborted();
      await this.#send('POST', `${callPath(id)}/${how}`, body); // gives the token access to the room
      answered = how === 'accept'; // a failed join must not end the call on the user's other device
      signal.throwIfAborted();
      const room = new Room({ server: this.#base, room: call.room, token: this.#source, identity: this.#identity, name, key });
      signal.addEventListener('abort', () => room.close());
      await room.join();
      signal.throwIfAborted();
      return this.#keep(id, room);
    } catch (error) {
      if (answered) this.#leave(id, 'hangup');
      signal.throwIfAborted();
      throw error;
    } finally {
      this.#entering.delete(attempt);
    }
  }

  /** Closes a call's room, even one that is not joined yet. @param {string} id */
  #closeRoom(id) {
    for (const [attempt, call] of this.#entering) if (call === id) attempt.abort();
    this.#rooms.get(id)?.close();
  }

  /** Makes a room the call's only one. @param {string} id @param {Room} room */
  #keep(id, room) {
    this.#rooms.get(id)?.close();
    this.#rooms.set(id, room);
    room.addEventListener('statechange', () => { if (room.state === 'closed') this.#rooms.delete(id); });
    leaveWhenMoved(room);
    return room;
  }

  /** @param {string} id */
  decline(id) {
    return this.#leave(id, 'decline');
  }

  /** @param {string} id */
  hangUp(id) {
    this.#closeRoom(id);
    return this.#leave(id, 'hangup');
  }

  /** @param {string} id @param {'hangup' | 'decline'} how */
  async #leave(id, how) {
    const send = () => this.#send('POST', `${callPath(id)}/${how}`);
    try {
      this.#update(await send().catch(async (error) => {
        if (error.status !== 401 || typeof this.#source !== 'function') throw error;
        await this.#renewToken();
        return send();
      }));
    } catch {
      // The call ends by its timeout, or when its room is empty.
    }
  }

  /**
   * A request without a body outlives the page.
   * @template [T=API.Call]
   * @param {string} method @param {string} path @param {object} [body] @returns {Promise<T>} @throws {Problem}
   */
  async #send(method, path, body) {
    const response = await request(this.#base + path, this.#token, { method, body, keepalive: !body });
    return response.json();
  }
}

/**
 * Leaves the call to a device of the user that has entered it later, because both publish under one name. Each tab
 * states when it entered, by the gateway's clock: the order of the participants changes when one reconnects.
 * @param {Room} room
 */
function leaveWhenMoved(room) {
  const call = callOf(room);
  let entered = 0;
  call?.on('event', (event) => {
    if (!entered && event.type === 'snapshot') {
      entered = Date.parse(/** @type {{time?: string}} */ (event).time ?? '');
      call.setState({ entered });
    }
    if (entered > 0 && call.room.participants.some((p) => p.identity === room.identity && !p.claimed && Number(p.state.entered) > entered)) call.end(NOTICES.moved);
  });
}
