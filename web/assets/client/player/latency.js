/**
 * The player's side of the choice between low delay and smooth playback.
 * @module
 */

export const LATENCIES = /** @type {const} */ (['auto', 'lowest', 'smooth']);

const MAX_TARGET_MS = 4000; // browsers throw above this
const WINDOW_MS = 2000;

/**
 * Sets the jitter buffer target of all tracks. The gateway's playout delay covers only video, and the browser would take
 * many seconds to bring the audio in line with it.
 * @param {RTCPeerConnection} pc @param {number} ms
 */
export function setBufferTarget(pc, ms) {
  const target = Math.min(ms, MAX_TARGET_MS);
  for (const receiver of pc.getReceivers()) {
    // Chromium before 124 has only the hint.
    Object.assign(receiver, 'jitterBufferTarget' in receiver ? { jitterBufferTarget: target } : { playoutDelayHint: target / 1000 });
  }
}

/** DisplayDelay measures the time from a frame's last packet to its display. */
export class DisplayDelay {
  /** @type {{at: number, ms: number}[]} the frames of the last WINDOW_MS */
  #frames = [];

  /** @param {VideoFrameCallbackMetadata} frame */
  add({ receiveTime, presentationTime, expectedDisplayTime }) {
    if (receiveTime === undefined) return;
    const at = Math.max(presentationTime, expectedDisplayTime); // without a buffer, Chromium may expect a refresh that has passed
    this.#frames.push({ at, ms: at - receiveTime });
    while (this.#frames[0].at < at - WINDOW_MS) this.#frames.shift();
  }

  /** @returns {number | null} in milliseconds; null without recent frames */
  median(now = performance.now()) {
    const delays = this.#frames.filter(({ at }) => at >= now - WINDOW_MS).map(({ ms }) => ms).sort((a, b) => a - b);
    return delays[delays.length >> 1] ?? null;
  }
}
