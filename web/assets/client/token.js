/**
 * Sends requests with a bearer token. A room token may be renewed while a request is under way, and a rejection of the
 * old one then says nothing about the user's access, so the request is repeated.
 * @module
 */

/**
 * @typedef {object} Holder renews a room token
 * @property {string} token the current one
 * @property {(send: (token: string) => Promise<Response>, signal?: AbortSignal | null) => Promise<Response>} authorize
 *     sends a request with the current token, and repeats it if a token that has since been renewed is rejected
 */

const MAX_TOKENS = 64;
/** @type {Map<string, Holder>} the page's latest room tokens, oldest first */
const holders = new Map();

/** Registers the holder's current token as one that it will renew. @param {Holder} holder */
export function trackToken(holder) {
  if (holder.token) holders.set(holder.token, holder);
  if (holders.size > MAX_TOKENS) holders.delete([...holders.keys()][0]);
}

/** @param {string} token @returns {string} its latest renewal, or else the token itself */
export const currentToken = (token) => holders.get(token)?.token ?? token;

/**
 * Replaces what a header cannot hold. The gateway then refuses the token, whereas fetch would fail as if it were down.
 * @param {string} token @returns {Record<string, string>}
 */
export const bearer = (token) => (token ? { Authorization: `Bearer ${token.replace(/[^ -~]/gu, '?')}` } : {});

/**
 * Calls fetch with the token or its latest renewal. A 401 or 403 is returned only if it concerns the current token.
 * @param {string | URL} url @param {string} token '' for none
 * @param {RequestInit & {headers?: Record<string, string>}} init
 * @returns {Promise<Response>}
 */
export async function fetchWithToken(url, token, init) {
  /** @param {string} current */
  const send = (current) => fetch(url, { ...init, headers: { ...init.headers, ...bearer(current) } });
  return holders.get(token)?.authorize(send, init.signal) ?? send(token);
}
