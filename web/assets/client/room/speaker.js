/**
 * Active speaker detection from audio levels. The caller supplies the time.
 * @module
 */

const THRESHOLD = 0.05; // linear, 1 is full scale; quieter sounds are background noise
const TAKEOVER_FACTOR = 1.4; // how much louder than the current speaker another must be to take over
const HOLD_MS = 800; // minimum time between changes of speaker
const QUIET_MS = 2500; // silence after which there is no speaker
const RISE = 0.5; // smoothing weight of a rising level
const FALL = 0.2; // smoothing weight of a falling level; lower, to bridge pauses between words

/** SpeakerDetector selects the active speaker. */
export class SpeakerDetector {
  /** @type {Map<string, number>} smoothed levels */
  #levels = new Map();
  #changedAt = -Infinity;
  #lastLoudAt = -Infinity; // when the current speaker was last above the threshold
  /** @type {string | null} */
  current = null;

  /**
   * @param {Map<string, number>} levels the level of every participant: 0 to 1, linear
   * @param {number} now milliseconds
   * @returns {string | null} the key of the active speaker
   */
  update(levels, now) {
    for (const key of this.#levels.keys()) if (!levels.has(key)) this.#levels.delete(key);
    for (const [key, level] of levels) {
      const before = this.#levels.get(key) ?? 0;
      this.#levels.set(key, before + (level - before) * (level > before ? RISE : FALL));
    }
    if (this.current !== null && !levels.has(this.current)) this.#change(null, -Infinity);
    const [loudest, level] = this.#loudest();
    const currentLevel = this.#levels.get(this.current ?? '') ?? 0;
    if (currentLevel > THRESHOLD) this.#lastLoudAt = now;
    if (level > THRESHOLD && loudest !== this.current && now - this.#changedAt >= HOLD_MS && level > currentLevel * TAKEOVER_FACTOR) {
      this.#change(loudest, now);
      this.#lastLoudAt = now;
    } else if (this.current !== null && now - this.#lastLoudAt > QUIET_MS) {
      this.#change(null, now);
    }
    return this.current;
  }

  /** @returns {[string | null, number]} */
  #loudest() {
    /** @type {[string | null, number]} */
    let best = [null, 0];
    for (const [key, level] of this.#levels) if (level > best[1]) best = [key, level];
    return best;
  }

  /** @param {string | null} key @param {number} now */
  #change(key, now) {
    this.current = key;
    this.#changedAt = now;
  }
}
