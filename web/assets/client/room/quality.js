/**
 * Pure functions that grade a connection's quality.
 * @module
 */

/** @typedef {import('../../../types/sluice.js').ConnectionQuality} Grade */

// The fraction of lost packets and the round-trip time at which each grade begins.
const FAIR_LOSS = 0.03;
const FAIR_RTT_MS = 350;
const POOR_LOSS = 0.1;
const POOR_RTT_MS = 800;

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
  if (loss >= POOR_LOSS || rtt >= POOR_RTT_MS) return 'poor';
  return loss >= FAIR_LOSS || rtt >= FAIR_RTT_MS ? 'fair' : 'good';
}

/** @param {Grade[]} grades @returns {Grade} the worst grade, or "measuring" for an empty list */
export const worst = (grades) => /** @type {const} */ (['lost', 'poor', 'fair', 'good']).find((one) => grades.includes(one)) ?? 'measuring';
