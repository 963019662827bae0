/**
 * Measures played time and freezes from periodic readings of a player. It has no timers, and does not touch the DOM.
 * @module
 */

const LONG_FREEZE_MS = 2000; // a freeze this long is counted while it lasts; browsers count one only at its end

/**
 * @typedef {object} Reading
 * @property {number} progress grows while the picture moves, such as the number of decoded frames
 * @property {number} [freezes] finished freezes, if the browser counts them
 * @property {number} [frozenMs] their duration
 */

/** @param {number} frameMs the mean time between frames @returns {number} the shortest freeze, as W3C's webrtc-stats defines it */
const shortestFreeze = (frameMs) => Math.max(3 * frameMs, frameMs + 150);

/** PlayMeter keeps the counters of one session. */
export class PlayMeter {
  /** @type {Reading | null} the latest reading that showed progress */
  #last = null;
  #movedAt = 0; // when that was
  #stillMs = 0; // how long the picture is known to have stood still since then
  #countedMs = 0; // the part of that which frozenMs includes
  #frameMs = 0; // moving average of the time between frames
  #excused = true; // the current gap between frames is no freeze
  /** @type {number | null} up to when playedMs is counted; null while nothing plays */
  #playedUntil = null;
  playedMs = 0;
  freezes = 0;
  frozenMs = 0;

  /** Counts the time since the last call. @param {number} now @param {boolean} playing whether the time from now on counts */
  advance(now, playing) {
    this.playedMs += now - (this.#playedUntil ?? now);
    this.#playedUntil = playing ? now : null;
  }

  /** Declares that the gap until the next frame is intended. */
  excuse() {
    this.#last = null; // the next reading may still show frames from before the gap
  }

  /** @param {number} now @param {Reading} reading @returns {boolean} whether add would begin to count a freeze that still lasts */
  beginsLongFreeze(now, reading) {
    return reading.progress === this.#last?.progress && !this.#excused && this.#countedMs === 0
      && now - this.#movedAt >= Math.max(LONG_FREEZE_MS, shortestFreeze(this.#frameMs));
  }

  /** @param {number} now @param {Reading} reading */
  add(now, reading) {
    const last = this.#last;
    if (reading.progress === last?.progress) {
      this.#stillMs = now - this.#movedAt;
      if (this.beginsLongFreeze(now, reading) || (this.#countedMs > 0 && !this.#excused)) this.#count(1, this.#stillMs);
      return;
    }
    if (last && !this.#excused) this.#countFinished(last, reading, now - this.#movedAt);
    if (last && reading.progress > last.progress) {
      const frameMs = (now - this.#movedAt) / (reading.progress - last.progress);
      // A single long gap must not raise the average so far that it hides the next freeze.
      this.#frameMs += this.#frameMs ? (Math.min(frameMs, 3 * this.#frameMs) - this.#frameMs) / 4 : frameMs;
    }
    [this.#last, this.#movedAt, this.#stillMs, this.#countedMs, this.#excused] = [reading, now, 0, 0, last === null];
  }

  /** Counts the freezes between two readings. @param {Reading} last @param {Reading} reading @param {number} elapsedMs */
  #countFinished(last, { freezes, frozenMs }, elapsedMs) {
    if (freezes === undefined || frozenMs === undefined) {
      if (this.#stillMs >= shortestFreeze(this.#frameMs)) this.#count(1, this.#stillMs);
      return;
    }
    const ms = frozenMs - (last.frozenMs ?? 0);
    // A browser counts a gap when it shows the next frame, which may be one reading after it has decoded that frame.
    if (ms < elapsedMs + LONG_FREEZE_MS) this.#count(freezes - (last.freezes ?? 0), ms);
  }

  /** Adds what has not been counted yet of the freezes since the last progress. @param {number} freezes @param {number} ms */
  #count(freezes, ms) {
    this.freezes += Math.max(0, freezes - (this.#countedMs > 0 ? 1 : 0));
    this.frozenMs += Math.max(0, ms - this.#countedMs);
    this.#countedMs = ms;
  }
}
