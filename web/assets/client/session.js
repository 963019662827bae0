/**
 * The HTTP requests of a WHIP or WHEP session.
 * @module
 */
/** @import * as API from '../../types/api.js' */
/** @import { Problem } from './problem.js' */
import { encryptedRoom, isAnonymous, offersHLS, problemOf, unanswered } from './problem.js';
import { send } from './request.js';

const POST_TIMEOUT_MS = 15000;
const PATCH_TIMEOUT_MS = 5000;
const ALIVE_TIMEOUT_MS = 700;
const STATUS_TIMEOUT_MS = 1500; // the status only explains a problem, so do not wait long

/** A session on the gateway, known by its unguessable URL. */
export class Session {
  #token;
  #closed = false;
  /** The SDP answer. */
  answer = '';
  /** The URL of the session's event stream, or '' if the gateway has none. */
  events = '';
  /** The URL for layer selection, or '' if the gateway has none. */
  layer = '';
  /** The URL for the player's reports, or '' if the gateway wants none. */
  reports = '';
  /** Whether the viewer was admitted only because the room is public. */
  anonymous = false;
  /** Whether the room had HLS when the session began. */
  offersHLS = false;
  /** A viewer's latency: its own choice, or else the room's. */
  latency = 'auto';
  /** @type {number | null} the jitter buffer target for that latency; null leaves it to the browser */
  bufferMs = null;

  /**
   * @param {string} url absolute
   * @param {RTCIceServer[]} iceServers
   * @param {string} token '' for none
   */
  constructor(url, iceServers, token) {
    this.url = url;
    this.iceServers = iceServers;
    this.#token = token;
  }

  /** The session's current token, or ''. */
  get token() {
    return this.#token;
  }

  /**
   * Requests an ICE restart (RFC 9725 section 4.3.3).
   * @param {string} fragment new credentials, application/trickle-ice-sdpfrag
   * @returns {Promise<string>} the gateway's fragment
   * @throws {Problem}
   */
  async restart(fragment) {
    const response = await send(this.url, this.#token, PATCH_TIMEOUT_MS, {
      method: 'PATCH',
      // Use "*" instead of the ETag: a restart applies to whichever ICE session is current.
      headers: { 'Content-Type': 'application/trickle-ice-sdpfrag', 'If-Match': '*' },
      body: fragment,
    });
    if (response.status !== 200) throw await problemOf(response);
    return response.text().catch(unanswered);
  }

  /**
   * Fetches the session's status, which stays available for a minute after the session ends.
   * @returns {Promise<API.Status | null>} null on any failure
   */
  async status() {
    try {
      const response = await send(`${this.url}/status`, this.#token, STATUS_TIMEOUT_MS);
      return response.ok ? await response.json() : null;
    } catch {
      return null;
    }
  }

  /**
   * Reports whether the gateway still has the session.
   * @returns {Promise<boolean>} false also if there is no response
   */
  async alive() {
    try {
      const response = await send(`${this.url}/status`, this.#token, ALIVE_TIMEOUT_MS);
      if (response.ok) return (await response.json()).state !== 'ended';
      return response.status < 500 && response.status !== 404 && response.status !== 410;
    } catch {
      return false;
    }
  }

  /**
   * Replaces the session's token, so that the session outlives the old one. Media is not affected.
   * @param {string} token
   */
  async refresh(token) {
    if (this.#closed) return;
    this.#token = token;
    // After a failure, the session ends when the old token expires.
    await send(`${this.url}/refresh`, token, PATCH_TIMEOUT_MS, { method: 'POST' }).catch(() => {});
  }

  /**
   * Selects a layer, or limits the gateway's selection. A call also selects the publication, priority and paused kinds.
   * @param {object | null} selection null restores automatic selection
   * @returns {Promise<Response | null>} null without a response
   */
  select(selection) {
    const init = selection
      ? { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(selection) }
      : { method: 'DELETE' };
    return send(this.layer, this.#token, PATCH_TIMEOUT_MS, init).catch(() => null);
  }

  /** Marks the session as ended by the gateway, so that close() sends nothing. */
  ended() {
    this.#closed = true;
  }

  /**
   * Ends the session. It is idempotent, and safe during page unload because the request outlives the page. A failure is
   * ignored, as the gateway times the session out.
   */
  close() {
    if (this.#closed) return;
    this.#closed = true;
    send(this.url, this.#token, POST_TIMEOUT_MS, { method: 'DELETE', keepalive: true }).catch(() => {});
  }
}

/**
 * Opens a session.
 * @param {string} url endpoint, /whip/… or /whep/…
 * @param {string} offer SDP
 * @param {object} options
 * @param {string} options.token '' for none
 * @param {AbortSignal} options.signal cancels the request
 * @param {boolean} [options.encrypting] the connection encrypts its frames; if not, an encrypted room is an error
 * @returns {Promise<Session>}
 * @throws {Problem} also when the network fails
 */
export async function openSession(url, offer, { token, signal, encrypting = false }) {
  const response = await send(url, token, POST_TIMEOUT_MS, {
    method: 'POST',
    headers: { 'Content-Type': 'application/sdp' },
    body: offer,
    signal,
  });
  const needsKey = response.headers.has('Sluice-Encryption') && !encrypting;
  if (response.status !== 201) throw needsKey ? encryptedRoom() : await problemOf(response);
  const location = resolveSessionURL(response.headers.get('Location') ?? '', response.url);
  const links = response.headers.get('Link') ?? '';
  const session = new Session(location, parseIceServers(links), token);
  if (needsKey) {
    session.close();
    throw encryptedRoom();
  }
  session.anonymous = isAnonymous(response);
  session.offersHLS = offersHLS(response);
  const latency = /^(\w+);buffer=(\d+)/.exec(response.headers.get('Sluice-Latency') ?? '');
  if (latency) [session.latency, session.bufferMs] = [latency[1], Number(latency[2])];
  try {
    session.answer = await response.text();
  } catch { // the network failed or changed while the body was being read
    session.close();
    unanswered();
  }
  /** @param {string[]} rels */
  const linked = (...rels) => {
    const link = parseLinks(links).find(({ params }) => rels.includes(params.rel));
    return link ? resolveSessionURL(link.target, response.url) : '';
  };
  session.events = linked(...EVENTS_RELS);
  session.layer = linked(LAYER_REL);
  session.reports = linked(REPORTS_REL);
  return session;
}

/**
 * Resolves the URL of a session or of one of its resources. The gateway returns its public URL, which the content
 * security policy blocks on a page that was opened under another address. Every node serves every session, so such a
 * page keeps to its own origin.
 * @param {string} given
 * @param {string} endpoint the URL that responded to the offer, after redirects
 * @returns {string}
 */
export function resolveSessionURL(given, endpoint) {
  const url = new URL(given, endpoint);
  const own = new URL(endpoint);
  const path = /\/s\/[^/]+(\/.*)?$/.exec(url.pathname)?.[0];
  const prefix = /^(.*?)\/wh[ie]p\//.exec(own.pathname)?.[1];
  if (url.origin === own.origin || own.origin !== window.location.origin || !path || prefix === undefined) return url.href;
  return own.origin + prefix + path + url.search;
}

/** The link relations of the event stream, for viewers and for publishers. */
const EVENTS_RELS = ['urn:ietf:params:whep:ext:core:server-sent-events', 'https://github.com/sluicemedia/sluice#session-events'];
const LAYER_REL = 'urn:ietf:params:whep:ext:core:layer';
const REPORTS_REL = 'https://github.com/sluicemedia/sluice#player-reports';

/**
 * @param {string} header every Link of the response, joined by commas
 * @returns {{target: string, params: Record<string, string>}[]}
 */
function parseLinks(header) {
  const found = [];
  const links = /<([^>]*)>((?:\s*;\s*[\w-]+(?:\s*=\s*(?:"(?:[^"\\]|\\.)*"|[^",;\s]*))?)*)/g;
  for (const [, target, rest] of header.matchAll(links)) {
    /** @type {Record<string, string>} */
    const params = {};
    for (const [, key, quoted, plain] of rest.matchAll(/;\s*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^",;\s]*))/g)) {
      params[key.toLowerCase()] ??= quoted !== undefined ? quoted.replace(/\\(.)/g, '$1') : plain;
    }
    found.push({ target, params });
  }
  return found;
}

/**
 * Reads the STUN and TURN servers of a 201 (RFC 9725 section 4.6).
 * @param {string} header every Link of the response, joined by commas
 * @returns {RTCIceServer[]}
 */
export function parseIceServers(header) {
  const servers = [];
  for (const { target, params } of parseLinks(header)) {
    if (!(params.rel ?? '').split(/\s+/).includes('ice-server')) continue;
    if (!/^(stun|turns?):/i.test(target)) continue;
    /** @type {RTCIceServer} */
    const server = { urls: target };
    if (params.username !== undefined) server.username = params.username;
    if (params.credential !== undefined) server.credential = params.credential;
    servers.push(server);
  }
  return servers;
}
