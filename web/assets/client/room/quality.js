/**
 * Pure functions that grade a connection's quality.
 * @module
 */

/** @typedef {import('../../../types/sluice.js').ConnectionQuality} Grade */

/**
 * @param {import('../stats.js').Flow<{loss: number | null}> | null} flow
 * @param {boolean} connected
 * @returns {Grade}
 */
export function grade(flow, connected) {
  if (!connected) return 'lost';
  if (!flow || (!flow.video && !flow.audio)) return 'measuring';
  const loss = Math.max(flow.video?.loss ?? 0, flow.audio?.loss ?? 0);
  const rtt = flow.rttMs ?? 0;
  if (loss >= 0.1 || rtt >= 800) return 'poor';
  return loss >= 0.03 || rtt >= 350 ? 'fair' : 'good';
}

/** @param {Grade[]} grades @returns {Grade} the worst grade, or "measuring" for an empty list */
export const worst = (grades) => /** @type {const} */ (['lost', 'poor', 'fair', 'good']).find((one) => grades.includes(one)) ?? 'measuring';
