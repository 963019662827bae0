/**
 * Requests to the gateway's API, with one way to fail and one way to try again.
 * @module
 */
import { Backoff } from './backoff.js';
import { Problem, asProblem, isTransient, problemOf } from './problem.js';
import { fetchWithToken } from './token.js';

const TIMEOUT_MS = 8000;

/**
 * @typedef {object} RequestOptions
 * @property {string} [method]
 * @property {object} [body] sent as JSON
 * @property {Record<string, string>} [headers]
 * @property {number} [timeoutMs] until the whole response has arrived
 * @property {boolean} [keepalive] the request outlives the page
 */

/** Waits for the body of a response, so that reading it cannot fail later. @param {Response} head @returns {Promise<Response>} */
export async function received(head) {
  const content = await head.arrayBuffer();
  return new Response(content.byteLength > 0 ? content : null, head);
}

/**
 * Sends a request and receives the whole response.
 * @param {string | URL} url @param {string} token '' for none @param {RequestOptions} [options]
 * @returns {Promise<Response>} a successful one
 * @throws {Problem} with the status 0 if the response has not arrived in full
 */
export async function request(url, token, { method, body, headers, timeoutMs = TIMEOUT_MS, keepalive } = {}) {
  /** @type {Response} */
  let response;
  try {
    const head = await fetchWithToken(url, token, {
      method,
      headers: { ...(body && { 'Content-Type': 'application/json' }), ...headers },
      body: body && JSON.stringify(body),
      keepalive, signal: AbortSignal.timeout?.(timeoutMs), cache: 'no-store', credentials: 'omit', referrerPolicy: 'no-referrer',
    });
    response = await received(head);
  } catch {
    throw new Problem({ status: 0 });
  }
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
      await new Promise((resolve) => { setTimeout(resolve, backoff.next(problem.retryAfterMs)); });
      if (signal?.aborted) throw problem;
    }
  }
}
