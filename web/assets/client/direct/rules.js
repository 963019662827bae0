/**
 * Pure functions for direct calls: who may send to whom, when a connection has failed, and what to report.
 * @module
 */

const AUDIO_STALL_MS = 1000;
const CAMERA_STALL_MS = 1500;
const SCREEN_STALL_MS = 5000; // a screen that does not change sends few frames
const STALL_SAMPLES = 3; // a busy page takes samples late, so time alone proves nothing
const LOSS_WINDOW_MS = 4000;
const MAX_LOSS = 0.15;
const MIN_LOSS_PACKETS = 100;
const SATURATED = 0.75; // the share of its estimate from which a connection counts as limited by the network

/**
 * @typedef {object} Plan the data of the event "direct.changed"
 * @property {'direct' | 'gateway'} mode
 * @property {string | null} reason
 * @property {number} limit
 * @property {{participant: string, subscribe: boolean, publications: string[]}[]} peers
 * @property {string[]} standby
 * @property {number} report_interval_ms
 *
 * @typedef {'mode' | 'unreachable' | 'stalled' | 'loss' | 'closed'} Cause why a publication comes from the gateway
 *
 * @typedef {object} Counters of a receiving connection
 * @property {number} audio packets received
 * @property {number} video frames decoded
 * @property {number} received packets
 * @property {number} lost packets
 */

/** @type {Plan} */
export const OFF = { mode: 'gateway', reason: 'off', limit: 2, peers: [], standby: [], report_interval_ms: 0 };

/** @param {Plan} plan @param {string} publication @returns {string} the participant that may send it directly, or '' */
export const senderOf = (plan, publication) => plan.peers.find((peer) => peer.publications.includes(publication))?.participant ?? '';

/**
 * Reports whether the plan lets a publication go directly from one participant to another.
 * @param {Plan} plan @param {string} publication @param {string} from @param {string} to
 */
export function allows(plan, publication, from, to) {
  return plan.mode === 'direct' && from !== to && from !== '' && senderOf(plan, publication) === from
    && plan.peers.some((peer) => peer.participant === to && peer.subscribe);
}

/** @param {string} sdp from a peer @returns {boolean} whether it asks for no more than one audio and one video track */
export function isPlainOffer(sdp) {
  const kinds = [...sdp.match(/^m=\S*/gm) ?? []];
  return kinds.every((kind, i) => ['m=audio', 'm=video'].includes(kind) && kinds.indexOf(kind) === i);
}

/**
 * Returns the STUN servers among a room's ICE servers. A TURN server answers STUN too. Nothing is relayed: where a
 * direct connection is impossible, the gateway does that better.
 * @param {RTCIceServer[]} servers
 * @returns {RTCIceServer[]}
 */
export function stunServers(servers) {
  const urls = servers.flatMap((server) => server.urls).flatMap((url) => {
    const address = /^(?:stun|turn):([^?]+)(?:\?transport=udp)?$/i.exec(url)?.[1];
    return address ? [`stun:${address}`] : [];
  });
  return [...new Set(urls)].slice(0, 3).map((url) => ({ urls: url }));
}

/** Health decides from a connection's counters whether its media still arrives. */
export class Health {
  #videoStallMs;
  #progress = { audio: { count: 0, at: 0, samples: 0 }, video: { count: 0, at: 0, samples: 0 } };
  /** @type {(Counters & {at: number}) | null} */
  #windowStart = null;

  /** @param {boolean} screen whether the video is a shared screen */
  constructor(screen) {
    this.#videoStallMs = screen ? SCREEN_STALL_MS : CAMERA_STALL_MS;
  }

  /**
   * @param {Counters} counters
   * @param {{audio: boolean, video: boolean}} expected the kinds that should be arriving steadily
   * @param {number} now milliseconds
   * @returns {'stalled' | 'loss' | null}
   */
  check(counters, expected, now) {
    for (const kind of /** @type {const} */ (['audio', 'video'])) {
      const last = this.#progress[kind];
      if (!expected[kind] || counters[kind] !== last.count) this.#progress[kind] = { count: counters[kind], at: now, samples: 0 };
      else if (++last.samples >= STALL_SAMPLES && now - last.at >= (kind === 'audio' ? AUDIO_STALL_MS : this.#videoStallMs)) return 'stalled';
    }
    const start = this.#windowStart;
    if (start && now - start.at < LOSS_WINDOW_MS) return null;
    this.#windowStart = { ...counters, at: now };
    if (!start) return null;
    const lost = counters.lost - start.lost;
    const sent = lost + counters.received - start.received;
    return sent >= MIN_LOSS_PACKETS && lost / sent > MAX_LOSS ? 'loss' : null;
  }
}

/**
 * @typedef {object} Flow the measurements of one sending connection
 * @property {number} bitrate bit/s, with the IP and UDP headers
 * @property {number} estimate available bit/s; 0 if the browser does not report it
 * @property {number} rtt milliseconds
 * @property {number} loss 0 to 1
 *
 * @typedef {{uplink: number, rtt_ms: number, loss: number}} Conditions
 */

/**
 * Combines the connections that share the user's uplink. Each estimates as if it were alone, so the estimates do not add
 * up. The capacity is at least the largest of them, and at least what all are sending.
 *
 * An estimate grows only a little beyond what is sent, so with a quiet camera it never recovers from a dip. The known
 * capacity therefore holds until a connection uses up its estimate.
 * @param {Flow[]} flows
 * @param {number} [known] bit/s
 * @returns {Conditions}
 */
export function conditionsOf(flows, known = 0) {
  const saturated = flows.some((flow) => flow.estimate > 0 && flow.bitrate >= SATURATED * flow.estimate);
  const estimates = flows.map((flow) => flow.estimate).filter((estimate) => estimate > 0);
  const kept = estimates.length > 0 && !saturated ? known : 0;
  return {
    uplink: Math.round(Math.max(flows.reduce((sum, flow) => sum + flow.bitrate, 0), ...estimates, kept)),
    rtt_ms: Math.min(60000, Math.round(Math.max(0, ...flows.map((flow) => flow.rtt)))),
    loss: Math.min(1, Math.max(0, ...flows.map((flow) => flow.loss))),
  };
}

/**
 * Returns the best value of each measurement, so that only lasting problems count.
 * @param {Conditions[]} recent
 * @returns {Conditions}
 */
export function bestOf(recent) {
  if (recent.length === 0) return { uplink: 0, rtt_ms: 0, loss: 0 };
  return {
    uplink: Math.max(...recent.map((one) => one.uplink)),
    rtt_ms: Math.min(...recent.map((one) => one.rtt_ms)),
    loss: Math.min(...recent.map((one) => one.loss)),
  };
}
