/**
 * Loads hls.js from the gateway, which embeds it, fetches it or has none. The npm package replaces this
 * module with web/npm/hlslibrary.js.
 * @module
 */
/** @import { Notice } from '../problem.js' */
/**
 * @typedef {object} Loaded either the library or the reason why there is none
 * @property {typeof import('hls.js').default} [library]
 * @property {Notice & {transient: boolean}} [failure]
 */
import { served } from '../options.js';

const TIMEOUT_MS = 5000; // the gateway's source may never respond
const URGENT_TIMEOUT_MS = 1000;
const TITLE = 'The HLS player is not available.';

/** @type {Promise<Loaded> | null} the attempt that is under way or has succeeded */
let loading = null;
let failures = 0;

/** @param {boolean} [urgent] wait only briefly while the gateway fetches it @returns {Promise<Loaded>} a later call tries again after a failure */
export function loadLibrary(urgent) {
  const source = served.hlsjs;
  if (source === 'off') {
    const next = 'Ask its operator to set “--hlsjs-url”, or use a browser that plays HLS by itself.';
    return Promise.resolve({ failure: { title: TITLE, detail: 'The gateway does not provide hls.js.', next, transient: false } });
  }
  const embedded = source === 'embedded';
  const url = new URL('../../hls.min.js', import.meta.url);
  if (failures) url.hash = `try-${failures}`; // browsers remember that an import has failed
  const failure = {
    title: TITLE,
    detail: `hls.js could not be loaded from ${url.host}.`,
    next: embedded ? '' : 'The gateway may be unable to fetch it. Ask its operator to check the log.',
    transient: true,
  };
  loading ??= new Promise((resolve) => {
    // A slow request continues, and serves the next call.
    const timer = embedded ? 0 : setTimeout(resolve, TIMEOUT_MS, { failure });
    import(url.href).then((module) => {
      loading = Promise.resolve({ library: module.default ?? window.Hls }); // hls.min.js of the npm package exports nothing
      resolve(loading);
    }, () => {
      loading = null;
      failures++;
      resolve({ failure });
    }).finally(() => clearTimeout(timer));
  });
  if (embedded || !urgent) return loading;
  return Promise.race([loading, new Promise((resolve) => { setTimeout(resolve, URGENT_TIMEOUT_MS, { failure }); })]);
}
