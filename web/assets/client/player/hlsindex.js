/**
 * A room's multivariant playlist, and the means by which this browser can play it.
 * @module
 */
/** @import { Loaded } from './hlslibrary.js' */
import { loadLibrary } from './hlslibrary.js';
import { indexURL } from '../options.js';
import { isAnonymous } from '../problem.js';
import { request } from '../request.js';

const TIMEOUT_MS = 25000; // the first request for a room waits until there is something to play

/**
 * @typedef {object} Index
 * @property {boolean} isPrivate its playlists need the token
 * @property {string[]} codecs the CODECS attribute of each variant
 * @property {boolean} hasVideo
 * @property {boolean} anonymous the viewer was admitted only because the room is public
 */

/** @param {string} text a multivariant playlist @returns {Omit<Index, 'anonymous'>} */
export function parseIndex(text) {
  return {
    isPrivate: text.includes('.m3u8?key='),
    codecs: [...text.matchAll(/^#EXT-X-STREAM-INF:.*\bCODECS="([^"]*)"/gm)].map((match) => match[1]),
    hasVideo: /^#EXT-X-STREAM-INF:.*\bRESOLUTION=/m.test(text),
  };
}

/**
 * @param {string} url @param {string} token '' for none @param {AbortSignal} signal
 * @returns {Promise<{text: string, anonymous: boolean}>}
 * @throws {import('../problem.js').Problem}
 */
export async function get(url, token, signal) {
  // Playlists may come from a CDN, so they are requested as the player of HLS requests them.
  const response = await request(url, token, { signal, timeoutMs: TIMEOUT_MS, cache: 'default', referrerPolicy: '' });
  return { text: await response.text(), anonymous: isAnonymous(response) };
}

/** @param {string} url @param {string} token @param {AbortSignal} signal @returns {Promise<Index>} */
export async function fetchIndex(url, token, signal) {
  const { text, anonymous } = await get(url, token, signal);
  return { ...parseIndex(text), anonymous };
}

/**
 * Returns the playlist's URL with a key in place of the token, for a player that cannot send headers.
 * @param {string} base @param {string} room @param {string} token @param {AbortSignal} signal
 */
export async function fetchKeyedURL(base, room, token, signal) {
  const { text } = await get(`${base}v1/rooms/${encodeURIComponent(room)}/hls`, token, signal);
  return indexURL(base, room) + new URL(JSON.parse(text).url).search; // a page connects only to its own address
}

/**
 * Chooses how to play a playlist. hls.js comes first, because it stays closer to live and can select a rendition.
 * @param {Pick<Index, 'codecs'>} index without codecs, any will do @param {HTMLVideoElement} video
 * @param {boolean} [urgent] prefer the browser's own player to waiting while the gateway fetches hls.js
 * @returns {Promise<{engine: typeof import('hls.js').default | 'native' | null, failure?: Loaded['failure']}>} engine is
 *     null if the browser cannot play it; failure is set if hls.js was wanted and is missing
 */
export async function engineFor({ codecs }, video, urgent) {
  // Browsers differ in which spelling of Opus they know.
  const lists = codecs.flatMap((list) => ['opus', 'Opus'].map((name) => list.replace(/\bopus\b/i, name)));
  /** @param {(type: string) => unknown} supports */
  const decodes = (supports) => lists.length === 0 || lists.some((list) => supports(`video/mp4; codecs="${list}"`));
  const isNative = Boolean(video.canPlayType('application/vnd.apple.mpegurl')) && decodes((type) => video.canPlayType(type));
  const { library: Hls, failure } = 'MediaSource' in window || 'ManagedMediaSource' in window ? await loadLibrary(urgent && isNative) : {};
  if (Hls?.isMSESupported() && decodes((type) => Hls.getMediaSource()?.isTypeSupported(type))) return { engine: Hls };
  return { engine: isNative ? 'native' : null, failure };
}
