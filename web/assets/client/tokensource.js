/**
 * The "token" option of the player and the publisher.
 * @module
 */
/** @import { Token } from '../../types/sluice.js' */
import { Problem } from './problem.js';

const TIMEOUT_MS = 20000;
const REUSE_MS = 60000; // a player that waits for a stream connects every few seconds
const MIN_RENEW_MS = 1000;
const MAX_RENEW_MS = 86400000;

/** @param {string} token @returns {number} the milliseconds that a new JWT has left, or 0 for any other token */
export function lifetimeOf(token, now = Date.now()) {
  try {
    const { exp, iat } = JSON.parse(atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/')));
    const estimates = [exp * 1000 - now, (exp - iat) * 1000].filter((ms) => ms > 0); // this device's clock may be wrong
    return estimates.length > 0 ? Math.min(...estimates) : 0;
  } catch {
    return 0;
  }
}

/** TokenSource asks the application for tokens, and for the next one halfway through a JWT's lifetime. */
export class TokenSource {
  /** @type {Token} */
  #source = '';
  #onRenewed;
  #inUse;
  #generation = 0;
  #asked = 0; // numbers the requests to the source
  #answered = 0; // the number of the request that gave the current token
  #timer = 0;
  #expiresAt = 0;
  #reuseUntil = 0;
  #issued = false; // whether a session may hold a token
  /** The latest token. */
  current = '';

  /** @param {Token} source @param {(token: string) => void} onRenewed passes a token to the open sessions @param {() => boolean} inUse */
  constructor(source, onRenewed, inUse) {
    this.#inUse = inUse;
    this.#onRenewed = onRenewed;
    this.set(source);
  }

  /** @param {Token} source @returns {boolean} false if it is the same string, or a function in place of a function */
  set(source) {
    if (typeof source !== 'string' && typeof source !== 'function') throw new TypeError('sluice: "token" must be a string or a function');
    const differs = typeof source === 'string' ? source !== this.#source : typeof this.#source === 'string';
    if (differs) this.stop();
    this.#source = source;
    this.#reuseUntil = 0;
    return differs;
  }

  /** @returns {Promise<string>} the token for a new session; the open ones get it too @throws {Problem} */
  async get() {
    if (Date.now() < this.#reuseUntil) return this.current;
    const generation = this.#generation;
    const request = ++this.#asked;
    const token = await ask(this.#source);
    const replaces = this.#issued && token !== this.current;
    this.#issued = true;
    if (generation !== this.#generation || request < this.#answered) return token;
    this.#answered = request;
    const now = Date.now();
    if (token !== this.current) [this.current, this.#expiresAt] = [token, now + lifetimeOf(token)];
    this.#reuseUntil = now + Math.min(REUSE_MS, (this.#expiresAt - now) / 2);
    this.#schedule();
    if (replaces && this.#inUse()) this.#onRenewed(token);
    return token;
  }

  /** Asks for a token, and passes it on if it is new. */
  async renew() {
    if (!this.#inUse()) return;
    this.#reuseUntil = 0;
    this.#schedule(); // in case this attempt fails
    await this.get().catch(() => {});
  }

  /** Stops renewing until the next get(), which asks again. */
  stop() {
    this.#generation++;
    this.#reuseUntil = 0;
    clearTimeout(this.#timer);
  }

  #schedule() {
    clearTimeout(this.#timer);
    const ms = Math.min((this.#expiresAt - Date.now()) / 2, MAX_RENEW_MS);
    if (typeof this.#source === 'function' && ms >= MIN_RENEW_MS) this.#timer = window.setTimeout(() => this.renew(), ms);
  }
}

/** @param {Token} source @returns {Promise<string>} @throws {Problem} a failure of the application's function is temporary */
export async function ask(source) {
  if (typeof source === 'string') return source;
  let timer = 0;
  try {
    const token = await Promise.race([source(), new Promise((_, reject) => { timer = window.setTimeout(reject, TIMEOUT_MS, 'timeout'); })]);
    if (typeof token !== 'string') throw new TypeError(`got ${typeof token}, want a string`);
    return token;
  } catch (error) {
    const detail = `The token function failed: ${error}`;
    const advice = { title: 'This page could not get a token.', detail };
    throw error instanceof Problem ? error : new Problem({ status: 0, name: 'token-unavailable', detail, advice });
  } finally {
    clearTimeout(timer);
  }
}
