/**
 * The frames that the page has presented by WebRTC, for support and tests: window.sluice.session.frames.
 * @module
 */

const MAX_FRAMES = 2000;

/**
 * Keeps the latest frames in facts.frames, each with the publisher's RTP timestamp, or -1 if the browser reports none.
 * @param {import('../client/connection.js').Diagnostics} facts
 */
export function logFrames(facts) {
  /** @type {{at: number, rtp: number, presented: number}[]} */
  const frames = [];
  Object.assign(facts, { frames });
  facts.onFrame = ({ rtpTimestamp, presentedFrames }, rtpOffset) => {
    const rtp = rtpTimestamp === undefined ? -1 : (rtpTimestamp - rtpOffset) >>> 0; // modulo 2^32
    if (rtp >= 0 && rtp === frames.at(-1)?.rtp) return; // already recorded from the other element
    frames.push({ at: Math.round(performance.now()), rtp, presented: presentedFrames });
    if (frames.length > MAX_FRAMES) frames.shift();
  };
}
