/**
 * Holds hlsplayers.js. The public client provides it from the start, because its methods do not wait. The pages load it
 * after their offer.
 * @module
 */
import { persist } from '../request.js';

/** @typedef {typeof import('./hlsplayers.js')} Parts */

/** @type {Parts | null} */
let parts = null;
/** @type {Promise<Parts> | null} */
let loading = null;

/** @param {Parts} module */
export function provideHLS(module) {
  parts = module;
}

/** @returns {Promise<Parts>} */
export async function loadHLS() {
  if (parts) return parts;
  loading ??= persist(() => import('./hlsplayers.js'));
  parts = await loading;
  return parts;
}

/** @returns {Parts} @throws {Error} before provideHLS or loadHLS */
export function loadedHLS() {
  if (!parts) throw new Error('sluice: the HLS player is not loaded');
  return parts;
}
