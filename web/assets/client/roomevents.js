/**
 * Reads a room's events from a WebSocket or as server-sent events, and resumes the stream after a break. It uses fetch,
 * because EventSource cannot send a token. The first event is a snapshot, and no later event with a seq is lost.
 * @module
 */
import { Backoff } from './backoff.js';
import { Problem, asProblem, problemOf } from './problem.js';
import { fetchWithToken } from './token.js';

const IDLE_TIMEOUT_MS = 45000; // longer than the gateway's heartbeat interval
const OPEN_TIMEOUT_MS = 10000;
const NORMAL_CLOSURE = 1000; // tells the gateway that the client will not reconnect
const PING_MS = 20000; // a page does not see a WebSocket's heartbeat, so it sends its own

/**
 * Reports whether the page uses HTTP/2 or HTTP/3. Over HTTP/1.1, browsers open at most six connections per host for all
 * tabs together, and each event stream occupies one. WebSockets do not count.
 */
export const isMultiplexed = () => /^h[23]/.test(/** @type {PerformanceNavigationTiming | undefined} */ (performance.getEntriesByType('navigation')[0])?.nextHopProtocol ?? '');

/** @typedef {{type: string, seq?: number, data?: {life?: string} | null, ref?: string, problem?: {type: string, status: number}}} SocketMessage an event or a reply */

/** StreamParser splits a text/event-stream into events (HTML standard, section 9.2.6). */
export class StreamParser {
  #rest = '';
  #data = /** @type {string[]} */ ([]);
  #event = '';
  /** The ID of the latest event, for Last-Event-ID. */
  id = '';
  /** The reconnection delay that the gateway requested, in milliseconds, or 0. */
  retryMs = 0;

  /** @param {string} text @returns {{event: string, data: string, id: string}[]} the events that text completes */
  feed(text) {
    const events = [];
    // A line may end with CR, LF or CRLF. Hold back a trailing CR, which may be the first half of a CRLF.
    const all = this.#rest + text;
    const held = all.endsWith('\r') ? 1 : 0;
    const lines = all.slice(0, all.length - held).split(/\r\n|\n|\r/);
    this.#rest = (lines.pop() ?? '') + all.slice(all.length - held);
    for (const line of lines) {
      if (line !== '') this.#field(line);
      else if (this.#data.length) {
        events.push({ event: this.#event || 'message', data: this.#data.join('\n'), id: this.id });
        this.#reset();
      } else this.#reset();
    }
    return events;
  }

  #reset() {
    this.#data = [];
    this.#event = '';
  }

  /** @param {string} line */
  #field(line) {
    const colon = line.indexOf(':');
    if (colon === 0) return; // a comment
    const name = colon < 0 ? line : line.slice(0, colon);
    const value = colon < 0 ? '' : line.slice(colon + 1).replace(/^ /, '');
    if (name === 'data') this.#data.push(value);
    else if (name === 'event') this.#event = value;
    else if (name === 'id' && !value.includes('\0')) this.id = value;
    else if (name === 'retry' && /^\d+$/.test(value)) this.retryMs = Number(value);
  }
}

/**
 * @param {{event?: string, data: string}} raw
 * @returns {import('./room/roster.js').RoomEvent | null} null if the data is not a room event
 */
export function roomEvent({ data }) {
  try {
    const event = JSON.parse(data);
    return typeof event?.type === 'string' ? event : null;
  } catch {
    return null;
  }
}

/**
 * RoomEvents fires "event" with a RoomEvent as detail, "up" when the stream opens and "down" when it breaks. If the
 * gateway rejects the request, it fires "refused" with a Problem as detail and stops.
 */
export class RoomEvents extends EventTarget {
  #url;
  #token;
  #triesSocket;
  #grants;
  #lastGrants = ''; // those of the previous attempt
  /** @type {WebSocket | null} set while it is open */
  #socket = null;
  /** @type {Map<string, (problem: Problem | null) => void>} the requests that wait for a reply, by ref */
  #requests = new Map();
  #refs = 0;
  #stop = new AbortController();
  #parser = new StreamParser();
  #wake = () => {};

  /**
   * @param {string | (() => string)} url @param {() => string} token called for each attempt
   * @param {{socket?: boolean, grants?: () => readonly string[]}} [options] socket: try a WebSocket first; grants: those of the token
   */
  constructor(url, token, { socket = false, grants = () => [] } = {}) {
    super();
    this.#grants = grants;
    this.#triesSocket = socket;
    this.#url = typeof url === 'string' ? () => url : url;
    this.#token = token;
  }

  /** Whether a WebSocket is open, which request() needs. */
  get hasSocket() {
    return this.#socket?.readyState === WebSocket.OPEN;
  }

  /** Sends a request over the WebSocket. @param {object} command @returns {Promise<void>} rejects with a Problem */
  request(command) {
    return new Promise((resolve, reject) => {
      if (!this.hasSocket) throw new Problem({ status: 0 });
      const ref = String(++this.#refs);
      this.#requests.set(ref, (problem) => (problem ? reject(problem) : resolve()));
      this.#socket?.send(JSON.stringify({ ...command, ref }));
    });
  }

  start() {
    this.#stop.abort();
    this.#stop = new AbortController();
    this.#run(this.#stop.signal);
  }

  /** Closes the stream. After another start(), the first event is a snapshot again. */
  stop() {
    this.#socket?.close(NORMAL_CLOSURE);
    this.#stop.abort();
    this.#parser = new StreamParser();
    this.#wake();
  }

  /** @param {AbortSignal} signal */
  async #run(signal) {
    const backoff = new Backoff({ firstMs: 300, maxMs: 8000 });
    while (!signal.aborted) {
      // The grants decide who is listed, so other grants need a new snapshot.
      const grants = this.#grants().join();
      if (grants !== this.#lastGrants) this.#parser = new StreamParser();
      this.#lastGrants = grants;
      let minDelayMs = this.#parser.retryMs;
      try {
        // A WebSocket does not tell why it failed to open. The stream does, and passes proxies that refuse upgrades.
        const opened = this.#triesSocket && await this.#readSocket(signal, () => backoff.reset());
        if (!opened && !signal.aborted) await this.#read(signal, () => backoff.reset());
      } catch (error) {
        const problem = asProblem(error);
        if (signal.aborted) return;
        const permanent = [401, 403, 404, 410].includes(problem.status);
        if (permanent) {
          this.dispatchEvent(new CustomEvent('refused', { detail: problem }));
          return;
        }
        minDelayMs = Math.max(minDelayMs, problem.retryAfterMs);
      }
      if (signal.aborted) return;
      this.dispatchEvent(new Event('down'));
      await this.#sleep(backoff.next(minDelayMs));
    }
  }

  /** @param {AbortSignal} signal @param {() => void} onOpen */
  async #read(signal, onOpen) {
    const attempt = new AbortController();
    const abort = () => attempt.abort();
    let timer = setTimeout(abort, OPEN_TIMEOUT_MS);
    signal.addEventListener('abort', abort);
    window.addEventListener('offline', abort);
    try {
      const last = this.#parser.id;
      const response = await fetchWithToken(this.#url(), this.#token(), {
        headers: { Accept: 'text/event-stream', ...(last ? { 'Last-Event-ID': last } : {}) },
        signal: attempt.signal, cache: 'no-store', credentials: 'omit', referrerPolicy: 'no-referrer',
      });
      if (!response.ok || !response.body) throw await problemOf(response);
      // Discard a partial event; the gateway sends it again.
      this.#parser = Object.assign(new StreamParser(), { id: last });
      onOpen();
      this.dispatchEvent(new Event('up'));
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      for (;;) {
        clearTimeout(timer);
        timer = setTimeout(abort, IDLE_TIMEOUT_MS);
        const { done, value } = await reader.read();
        if (done || signal.aborted) return;
        this.#dispatch(value);
      }
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
      window.removeEventListener('offline', abort);
      attempt.abort();
    }
  }

  /** @param {AbortSignal} signal @param {() => void} onOpen @returns {Promise<boolean>} whether the socket opened */
  async #readSocket(signal, onOpen) {
    const token = this.#token();
    if (!/^[\w.~+-]*$/.test(token)) return false; // not valid in a subprotocol
    const url = new URL(this.#url());
    if (this.#parser.id) url.searchParams.set('last_event_id', this.#parser.id);
    const socket = new WebSocket(url.href.replace(/^http/, 'ws'), ['sluice.events', ...(token ? [`bearer.${token}`] : [])]);
    const done = new AbortController();
    const end = () => done.abort();
    const listening = { signal: done.signal };
    let opened = false;
    let timer = setTimeout(end, OPEN_TIMEOUT_MS);
    const ping = () => socket.send('{"type":"ping"}');
    const pinger = setInterval(ping, PING_MS);
    socket.addEventListener('open', ping, listening); // a resumed stream may have no events to send
    socket.addEventListener('message', (message) => {
      clearTimeout(timer);
      timer = setTimeout(end, IDLE_TIMEOUT_MS);
      if (!opened) {
        opened = true;
        this.#socket = socket;
        onOpen();
        this.dispatchEvent(new Event('up'));
      }
      this.#onSocketMessage(/** @type {SocketMessage | null} */ (roomEvent(message)));
    }, listening);
    socket.addEventListener('close', end, listening);
    signal.addEventListener('abort', end, listening);
    window.addEventListener('offline', end, listening);
    await new Promise((resolve) => { done.signal.addEventListener('abort', resolve); });
    clearTimeout(timer);
    clearInterval(pinger);
    socket.close();
    if (this.#socket === socket) this.#socket = null;
    for (const settle of this.#requests.values()) settle(new Problem({ status: 0 }));
    this.#requests.clear();
    return opened;
  }

  /** @param {SocketMessage | null} message */
  #onSocketMessage(message) {
    if (message?.ref) {
      const { ref, problem } = message;
      this.#requests.get(ref)?.(problem ? new Problem({ ...problem, name: problem.type.split('/').pop() }) : null);
      this.#requests.delete(ref);
    }
    if (message?.data === undefined) return;
    const life = message.type === 'snapshot' ? message.data?.life : this.#parser.id.split('-')[0];
    if (life && message.seq !== undefined) this.#parser.id = `${life}-${message.seq}`;
    this.dispatchEvent(new CustomEvent('event', { detail: message }));
  }

  /** @param {string} text */
  #dispatch(text) {
    for (const raw of this.#parser.feed(text)) {
      const event = roomEvent(raw);
      if (event) this.dispatchEvent(new CustomEvent('event', { detail: event }));
    }
  }

  /** @param {number} ms */
  #sleep(ms) {
    return new Promise((resolve) => {
      const done = () => {
        clearTimeout(timer);
        window.removeEventListener('online', done);
        resolve(undefined);
      };
      const timer = setTimeout(done, ms);
      window.addEventListener('online', done);
      this.#wake = done;
    });
  }
}

/**
 * Reads the first event of a stream and closes the stream.
 * @param {string} url @param {() => string} token
 * @returns {Promise<import('./room/roster.js').Snapshot | null>} the snapshot's data, or null if none arrived
 */
export function snapshotOf(url, token) {
  const events = new RoomEvents(url, token);
  return new Promise((resolve) => {
    for (const type of ['event', 'down', 'refused']) {
      events.addEventListener(type, (event) => {
        const { detail } = /** @type {CustomEvent<import('./room/roster.js').RoomEvent | undefined>} */ (event);
        events.stop();
        resolve(detail?.type === 'snapshot' ? detail.data : null);
      });
    }
    events.start();
  });
}
