/**
 * Pure functions that format numbers for display.
 * @module
 */

const UNKNOWN = '–';

/** @param {number | null | undefined} bits per second */
export function bitrateText(bits) {
  if (bits === null || bits === undefined) return UNKNOWN;
  if (bits >= 1e6) return `${(bits / 1e6).toFixed(bits >= 1e7 ? 0 : 1)} Mbit/s`;
  return `${Math.round(bits / 1000)} kbit/s`;
}

/** @param {number | null | undefined} ms */
export function msText(ms) {
  if (ms === null || ms === undefined) return UNKNOWN;
  return ms >= 10000 ? `${(ms / 1000).toFixed(1)} s` : `${Math.round(ms)} ms`;
}

/** @param {number | null | undefined} part 0 to 1 */
export function percentText(part) {
  if (part === null || part === undefined) return UNKNOWN;
  return `${(part * 100).toFixed(part > 0 && part < 0.1 ? 1 : 0)} %`;
}

/** @param {{width?: number | null, height?: number | null} | null | undefined} video @returns {string} "1280 × 720" */
export function sizeText(video) {
  return video?.width ? `${video.width} × ${video.height}` : UNKNOWN;
}

/** @param {unknown} value */
export function plainText(value) {
  return value === null || value === undefined || value === '' ? UNKNOWN : String(value);
}

/** @param {number} ms until the next attempt @returns {string} */
export function secondsText(ms) {
  const seconds = Math.max(1, Math.round(ms / 1000));
  return `${seconds} second${seconds === 1 ? '' : 's'}`;
}

/** Adds the time of the next attempt to a notice. @param {import('./problem.js').Notice} notice @param {number} ms */
export const withRetry = (notice, ms) => ({ ...notice, next: `${notice.next} Next attempt in ${secondsText(ms)}.`.trim() });
