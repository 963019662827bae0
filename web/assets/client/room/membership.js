/**
 * Joins a room and renews the room token for the duration of the call.
 * @module
 */
/** @import * as API from '../../../types/api.js' */
import { Backoff } from '../backoff.js';
import { Problem, asProblem, isTransient, problemOf } from '../problem.js';
import { received, request } from '../request.js';
import { screenOf } from './roster.js';
import { bearer, trackToken } from '../token.js';
import { ask } from '../tokensource.js';

const JOIN_TIMEOUT_MS = 10000;
const WAIT_TIMEOUT_MS = 20000; // the node holds a request for 8 s
const MAX_TIMER_MS = 2 ** 31 - 1;

/**
 * Derives an identity, which also names the user's publications, from a display name: a URL-safe slug and a random
 * number that makes it unique in the room.
 * @param {string} name the display name
 * @param {() => number} [random] 0 to 1
 * @returns {string}
 */
export function identityFor(name, random = Math.random) {
  const plain = name.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase();
  const slug = plain.replace(/[^a-z0-9]+/g, '-').replace(/^-+|-+$/g, '').slice(0, 30).replace(/-+$/, '');
  return `${slug || 'guest'}-${String(Math.floor(random() * 1e6)).padStart(6, '0')}`;
}

/**
 * Rewrites a URL from the gateway to the origin at which the client reaches it. A gateway behind a proxy that does not know its public URL
 * returns the wrong origin, but the right path. Join never returns the URL of another node.
 * @param {string} url absolute, or relative to the base
 * @param {string} base of the gateway
 * @returns {string}
 */
export function sameOriginURL(url, base) {
  const given = new URL(url, base);
  if (given.origin === new URL(base).origin) return given.href;
  const path = /\/(whip|whep|v1)\/.*$/.exec(given.pathname)?.[0] ?? given.pathname;
  return new URL(path.slice(1) + given.search, base).href;
}

/**
 * Returns the names and URLs of the user's camera and screen publications. The WHIP URL from join names the room, and
 * also the publication if the gateway chose one.
 * @param {string} whip
 * @param {string} identity
 * @returns {{camera: {name: string, url: string}, screen: {name: string, url: string}}}
 */
export function ownPublications(whip, identity) {
  const url = new URL(whip);
  const [before, after] = url.pathname.split('/whip/');
  const [room, given] = after.split('/');
  /** @param {string} name */
  const publicationAt = (name) => ({ name, url: new URL(`${before}/whip/${room}/${name}`, url).href });
  const name = given ? decodeURIComponent(given) : identity;
  return { camera: publicationAt(name), screen: publicationAt(screenOf(name)) };
}

/**
 * Returns the delay before renewing a token. It is well before expiry, even if the page's clock is wrong.
 * @param {number} lifeMs remaining lifetime
 * @returns {number} milliseconds from now
 */
export const renewalDelay = (lifeMs) => Math.min(Math.max(lifeMs * 0.75, 1000), MAX_TIMER_MS);

/** @param {string} url @param {string} token @param {object | undefined} body @param {AbortSignal} signal @throws {Problem} */
async function post(url, token, body, signal) {
  try {
    const response = await fetch(url, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json', ...bearer(token) },
      body: body && JSON.stringify(body),
      signal, cache: 'no-store', credentials: 'omit', referrerPolicy: 'no-referrer',
    });
    return await received(response);
  } catch {
    throw new Problem({ status: 0 });
  }
}

/**
 * Returns the user that a token names, or ''. Join would let a moderator take any other identity, and would give all
 * users of a static key the same one.
 * @param {string} base @param {string} token @returns {Promise<string>} @throws {Problem}
 */
export async function identityOf(base, token) {
  const response = await request(`${base}v1/me`, token, { timeoutMs: JOIN_TIMEOUT_MS }).catch((problem) => {
    if (isTransient(problem)) throw problem; // join explains a rejection
  });
  const { identity = '' } = await response?.json() ?? {};
  return /^key-[0-9a-f]{16}$/.test(identity) ? '' : identity;
}

/**
 * Membership fires "renewed" when there is a new token, and "lost" with a Problem as detail when the room no longer
 * accepts the user.
 */
export class Membership extends EventTarget {
  #base;
  #url;
  #body;
  #proof;
  #userToken;
  #previous;
  #timer = 0;
  #stopped = false;
  /** @type {Promise<void> | null} the renewal that is under way */
  renewing = null;
  /** @type {API.Joined | null} the latest answer of join */
  joined = null;
  /** @type {{url: string, ticket: string} | null} set while the user has to wait */
  waiting = null;
  token = '';
  identity = '';
  /** @type {string[]} */
  grants = [];
  whip = '';
  events = '';
  /** @type {RTCIceServer[]} */
  iceServers = [];

  /**
   * @param {object} options
   * @param {string} options.base
   * @param {string} options.room
   * @param {string} [options.name]
   * @param {string} options.identity '' for the token's, or else a random one
   * @param {string} [options.password]
   * @param {string} [options.invite] the invite's secret
   * @param {import('../../../types/sluice.js').Token} [options.token] the user's own token
   * @param {string} [options.previous] an earlier room token of the user, whose publications and admission the next one keeps
   */
  constructor({ base, room, name, identity, password, invite, token = '', previous = '' }) {
    super();
    this.#base = base;
    this.#url = `${base}v1/rooms/${encodeURIComponent(room)}/join`;
    this.#body = { identity, name };
    this.#proof = { password: password || undefined, invite: invite || undefined };
    this.#userToken = token;
    this.#previous = previous;
  }

  /** The URL to post messages to. */
  get messages() {
    return new URL('messages', this.events).href;
  }

  /** Whether the room is end-to-end encrypted. */
  get e2ee() {
    return Boolean(this.joined?.e2ee);
  }

  /**
   * Joins the room, or sets waiting if a moderator has to admit the user first.
   * @param {string} [token] the room token to renew; without it, the original credentials are sent
   * @throws {Problem}
   */
  async join(token = '') {
    const sent = token || await ask(this.#userToken);
    this.#body.identity ||= (sent && await identityOf(this.#base, sent)) || identityFor(this.#body.name ?? '');
    // Renewal uses only the room token, which bypasses a room lock and is cheaper to check than a password.
    const body = token ? this.#body : { ...this.#body, ...this.#proof, previous: this.#previous || undefined };
    const query = !token && sent ? '?pass_lock=true' : ''; // has an effect only for a moderator
    const response = await post(this.#url + query, sent, body, AbortSignal.timeout(JOIN_TIMEOUT_MS));
    if (response.status !== 202) return this.#accept(response);
    const { wait, ticket, grants } = await response.json();
    this.waiting = { url: sameOriginURL(wait, this.#base), ticket };
    this.grants = grants;
    return undefined;
  }

  /**
   * Stays in the waiting room, through network failures, until the user is admitted.
   * @param {AbortSignal} signal leaves the waiting room
   * @throws {Problem} if the user is turned away, or the signal's reason
   */
  async wait(signal) {
    let backoff = new Backoff({ firstMs: 500, maxMs: 5000 });
    while (this.waiting) {
      try {
        const response = await post(this.waiting.url, this.waiting.ticket, undefined, AbortSignal.any([signal, AbortSignal.timeout(WAIT_TIMEOUT_MS)]));
        if (response.status !== 204) await this.#accept(response);
        backoff = new Backoff({ firstMs: 500, maxMs: 5000 });
      } catch (error) {
        signal.throwIfAborted();
        const problem = asProblem(error);
        if (problem.status >= 400 && problem.status < 500) throw problem;
        await new Promise((resolve) => { setTimeout(resolve, backoff.next(problem.retryAfterMs)); });
      }
    }
  }

  /** @param {Response} response @throws {Problem} unless it has a room token */
  async #accept(response) {
    if (response.status !== 201) throw await problemOf(response);
    /** @type {API.Joined} */
    const joined = await response.json();
    this.joined = joined;
    this.waiting = null;
    this.#previous = joined.token;
    this.token = joined.token ?? '';
    trackToken(this);
    this.identity = joined.identity ?? this.#body.identity;
    this.grants = joined.grants;
    this.whip = sameOriginURL(joined.whip, this.#base);
    this.events = sameOriginURL(joined.events, this.#base);
    this.iceServers = Array.isArray(joined.ice_servers) ? joined.ice_servers : [];
    const lifeMs = Date.parse(joined.expires) - (Date.parse(response.headers.get('Date') ?? '') || Date.now());
    this.#scheduleRenewal(Number.isFinite(lifeMs) && lifeMs > 0 ? renewalDelay(lifeMs) : MAX_TIMER_MS);
  }

  /** @param {number} ms */
  #scheduleRenewal(ms) {
    clearTimeout(this.#timer);
    this.#timer = this.#stopped ? 0 : window.setTimeout(() => this.renew(), ms);
  }

  /** Renews the token after one of its sessions was revoked. @returns {Promise<boolean>} whether it has only lost a grant */
  async narrow() {
    const isValid = await this.join(this.token).then(() => !this.waiting, () => false);
    if (isValid && !this.#stopped) this.dispatchEvent(new Event('renewed'));
    return isValid;
  }

  /** Renews the token now. Concurrent calls share one attempt. */
  renew() {
    this.renewing ??= this.#renew().finally(() => { this.renewing = null; });
    return this.renewing;
  }

  /**
   * Sends a request with the current token. A 401 or 403 is returned only if that token has not been renewed since.
   * @param {(token: string) => Promise<Response>} send @param {AbortSignal | null} [signal]
   */
  async authorize(send, signal) {
    for (;;) {
      const sent = this.token;
      const response = await send(sent);
      if (response.status !== 401 && response.status !== 403) return response;
      await response.clone().arrayBuffer(); // or a renewal could finish while the caller reads the body
      await renewalOf(this, signal);
      if (this.token === sent) return response;
    }
  }

  async #renew() {
    const backoff = new Backoff({ firstMs: 1000, maxMs: 15000 });
    let { token } = this;
    while (!this.#stopped) {
      try {
        await this.join(token);
        // The waiting room was switched on while the user was disconnected.
        const event = this.waiting ? new CustomEvent('lost', { detail: new Problem({ status: 403, name: 'not-admitted' }) }) : new Event('renewed');
        if (!this.#stopped) this.dispatchEvent(event);
        return;
      } catch (error) {
        const problem = asProblem(error);
        if ([400, 401, 403, 404, 410].includes(problem.status)) {
          // The token may have expired while the device slept, or be one that cannot be renewed.
          if (token && problem.status !== 404) {
            token = '';
            continue;
          }
          if (!this.#stopped) this.dispatchEvent(new CustomEvent('lost', { detail: problem }));
          return;
        }
        await new Promise((resolve) => { setTimeout(resolve, backoff.next(problem.retryAfterMs)); });
      }
    }
  }

  stop() {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }
}

/**
 * Waits for the renewal that is under way, if any. Without a network that may take long.
 * @param {Membership} membership @param {AbortSignal | null} [signal] @throws the signal's reason
 */
function renewalOf({ renewing }, signal) {
  return renewing && new Promise((resolve, reject) => {
    const abort = () => reject(signal?.reason);
    if (signal?.aborted) abort();
    signal?.addEventListener('abort', abort);
    renewing.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort));
  });
}
