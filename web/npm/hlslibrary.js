/**
 * Replaces player/hlslibrary.js in the npm package, where hls.js is an optional peer dependency.
 * @module
 */

/** @returns {Promise<import('../assets/client/player/hlslibrary.js').Loaded>} */
export async function loadLibrary() {
  try {
    const { default: library } = await import('hls.js'); // bundlers tolerate a missing package only inside try
    if (typeof library === 'function') return { library };
  } catch {
    // It is not installed, or the network has failed.
  }
  return { failure: { title: 'The HLS player is not available.', detail: 'This site lacks hls.js, or it could not be loaded.', next: '', transient: true } };
}
