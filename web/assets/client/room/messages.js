/**
 * The HTTP request that sends a chat message.
 * @module
 */
import { Problem, problemOf } from '../problem.js';
import { fetchWithToken } from '../token.js';

const MESSAGE_TIMEOUT_MS = 8000;

/**
 * Posts a message to a room.
 * @param {string} url @param {string} token @param {object} message
 * @returns {Promise<Response>} @throws {Problem}
 */
export async function postMessage(url, token, message) {
  const response = await fetchWithToken(url, token, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(message),
    signal: AbortSignal.timeout(MESSAGE_TIMEOUT_MS), cache: 'no-store', credentials: 'omit', referrerPolicy: 'no-referrer',
  }).catch(() => { throw new Problem({ status: 0 }); });
  if (!response.ok) throw await problemOf(response);
  return response;
}
