/**
 * Measures the user's uplink, for the reports of a direct call.
 * @module
 */
import { bestOf, conditionsOf } from './rules.js';

const HISTORY = 5; // samples
const HEADER_BYTES = 28; // IPv4 and UDP

/**
 * @typedef {object} Totals the counters of a sending connection
 * @property {number} at milliseconds
 * @property {number} bytes
 * @property {number} packets
 * @property {number} lost
 * @property {number} estimate bit/s
 * @property {number} rtt milliseconds
 */

/** UplinkMeter measures the user's direct connections, and those that publish to the gateway. */
export class UplinkMeter {
  /** @type {WeakMap<RTCPeerConnection, Totals[]>} oldest first */
  #totals = new WeakMap();
  /** @type {import('./rules.js').Conditions[]} */
  #recent = [];
  /** @type {Map<string, number>} by peer; kept after a fallback, or the room would keep trying a path that is too long */
  #peerRTTs = new Map();
  /** The bit rate of what the user sends to one peer, including the feedback on that peer's media. */
  bitrate = 0;
  /** The number of peers that the user sends to. */
  copies = 0;

  /** @returns {import('./rules.js').Conditions} */
  get conditions() {
    const best = bestOf(this.#recent);
    return { ...best, rtt_ms: Math.min(60000, Math.round(Math.max(best.rtt_ms, ...this.#peerRTTs.values()))) };
  }

  /**
   * Takes a sample.
   * @param {{peer: string, pc: RTCPeerConnection, sends: boolean}[]} connections peer is '' for the gateway
   * @param {string[]} present the room's participants
   */
  async measure(connections, present) {
    const flows = (await Promise.all(connections.map(async ({ peer, pc, sends }) => {
      const totals = pc.connectionState === 'connected' ? await totalsOf(pc) : null;
      if (!totals) return [];
      const history = [...this.#totals.get(pc) ?? [], totals].slice(-HISTORY);
      this.#totals.set(pc, history);
      if (peer && history.length === HISTORY) this.#peerRTTs.set(peer, Math.min(...history.map((one) => one.rtt)));
      return history.length > 1 ? [{ peer, sends, ...flowBetween(history[0], totals) }] : [];
    }))).flat();
    for (const peer of this.#peerRTTs.keys()) if (!present.includes(peer)) this.#peerRTTs.delete(peer);
    if (flows.length > 0) this.#recent = [...this.#recent, conditionsOf(flows, this.conditions.uplink)].slice(-HISTORY);
    const direct = flows.filter((flow) => flow.peer);
    this.copies = new Set(direct.filter((flow) => flow.sends).map((flow) => flow.peer)).size;
    this.bitrate = Math.round((this.copies > 0 ? direct : flows).reduce((sum, flow) => sum + flow.bitrate, 0) / Math.max(1, this.copies));
  }
}

/** @param {RTCPeerConnection} pc @returns {Promise<Totals | null>} null if no path is selected */
async function totalsOf(pc) {
  const stats = [...(await pc.getStats().catch(() => new Map())).values()];
  const selected = stats.find((stat) => stat.type === 'transport')?.selectedCandidatePairId;
  const pair = stats.find((stat) => stat.type === 'candidate-pair' && (stat.id === selected || stat.selected)); // Firefox has the latter
  if (!pair) return null;
  /** @param {string} type @param {string} field */
  const sum = (type, field) => stats.reduce((total, stat) => total + (stat.type === type ? stat[field] ?? 0 : 0), 0);
  const packets = sum('outbound-rtp', 'packetsSent');
  return {
    at: pair.timestamp, bytes: (pair.bytesSent ?? 0) + HEADER_BYTES * (pair.packetsSent ?? packets), packets, lost: sum('remote-inbound-rtp', 'packetsLost'),
    estimate: pair.availableOutgoingBitrate ?? 0, rtt: (pair.currentRoundTripTime ?? 0) * 1000,
  };
}

/** @param {Totals} first @param {Totals} last @returns {import('./rules.js').Flow} */
function flowBetween(first, last) {
  return {
    bitrate: (Math.max(0, last.bytes - first.bytes) * 8000) / Math.max(1, last.at - first.at),
    loss: Math.max(0, last.lost - first.lost) / Math.max(1, last.packets - first.packets),
    estimate: last.estimate,
    rtt: last.rtt,
  };
}
