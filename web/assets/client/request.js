/**
 * Requests to the gateway's API, with one way to fail and one way to try again.
 * @module
 */
/** @import { Problem } from './problem.js' */
import { Backoff } from './backoff.js';
import { asProblem, isTransient, problemOf, unanswered } from './problem.js';
import { childOf, sleep } from './signals.js';
import { fetchWithToken } from './token.js';

const TIMEOUT_MS = 8000;

/**
 * @typedef {object} RequestOptions
 * @property {string} [method]
 * @property {object} [body] sent as JSON
 * @property {Record<string, string>} [headers]
 * @property {number} [timeoutMs] until the whole response has arrived
 * @property {boolean} [keepalive] the request outlives the page
 * @property {AbortSignal} [signal]
 * @property {RequestCache} [cache]
 * @property {ReferrerPolicy} [referrerPolicy]
 */

/** Waits for the body of a response, so that reading it cannot fail later. @param {Response} head @returns {Promise<Response>} */
export async function received(head) {
  const content = await head.arrayBuffer();
  return new Response(content.byteLength > 0 ? content : null, head);
}

/**
 * Sends a request that bypasses the cache and has no cookies. The timeout also applies to reading the response.
 * @param {string | URL} url @param {string} token '' for none @param {number} timeoutMs
 * @param {Parameters<typeof fetchWithToken>[2]} [init]
 * @returns {Promise<Response>} of any status
 * @throws {Problem} with the status 0
 */
export function send(url, token, timeoutMs, { signal, ...init } = {}) {
  const limit = childOf(signal);
  setTimeout(() => limit.abort(), timeoutMs);
  return fetchWithToken(url, token, { cache: 'no-store', credentials: 'omit', referrerPolicy: 'no-referrer', ...init, signal: limit.signal }).catch(unanswered);
}

/**
 * Sends a request and receives the whole response.
 * @param {string | URL} url @param {string} token '' for none @param {RequestOptions} [options]
 * @returns {Promise<Response>} a successful one
 * @throws {Problem} with the status 0 if the response has not arrived in full
 */
export async function request(url, token, { body, headers, timeoutMs = TIMEOUT_MS, ...init } = {}) {
  const head = await send(url, token, timeoutMs, {
    ...init,
    headers: { ...(body && { 'Content-Type': 'application/json' }), ...headers },
    body: body && JSON.stringify(body),
  });
  const response = await received(head).catch(unanswered);
  if (!response.ok) throw await problemOf(response);
  return response;
}

/**
 * Repeats an attempt, at growing intervals, for as long as it fails for a reason that passes.
 * @template T
 * @param {() => Promise<T>} attempt @param {AbortSignal} [signal] prevents further attempts
 * @returns {Promise<T>}
 * @throws {Problem} a permanent refusal, or the last failure before the signal
 */
export async function persist(attempt, signal) {
  const backoff = new Backoff();
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const problem = asProblem(error);
      if (!isTransient(problem)) throw problem;
      await sleep(backoff.next(problem.retryAfterMs));
      if (signal?.aborted) throw problem;
    }
  }
}
