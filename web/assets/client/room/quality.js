/**
 * Pure functions that grade a connection's quality.
 * @module
 */

/**
 * @typedef {object} Grade
 * @property {0 | 1 | 2 | 3} bars
 * @property {string} text a short label
 */

/** @type {Grade} */
export const UNKNOWN_GRADE = { bars: 3, text: 'Measuring' };
/** @type {Grade} */
export const LOST_GRADE = { bars: 0, text: 'Reconnecting' };
/** @type {Grade} */
export const POOR_GRADE = { bars: 1, text: 'Poor' };

/**
 * @param {import('../stats.js').Flow<{loss: number | null}> | null} flow
 * @param {boolean} connected
 * @returns {Grade}
 */
export function grade(flow, connected) {
  if (!connected) return LOST_GRADE;
  if (!flow || (!flow.video && !flow.audio)) return UNKNOWN_GRADE;
  const loss = Math.max(flow.video?.loss ?? 0, flow.audio?.loss ?? 0);
  const rtt = flow.rttMs ?? 0;
  if (loss >= 0.1 || rtt >= 800) return POOR_GRADE;
  if (loss >= 0.03 || rtt >= 350) return { bars: 2, text: 'Fair' };
  return { bars: 3, text: 'Good' };
}

/** @param {Grade[]} grades @returns {Grade} the worst grade, or UNKNOWN_GRADE for an empty list */
export function worst(grades) {
  return grades.length ? grades.reduce((a, b) => (b.bars < a.bars ? b : a)) : UNKNOWN_GRADE;
}
