/**
 * Exponential backoff with jitter, so that pages that lost the same gateway do not all reconnect at once.
 * @module
 */

/** Backoff computes the delays between attempts. */
export class Backoff {
  #firstMs;
  #maxMs;
  #factor;
  #random;
  #nextMs;

  /**
   * @param {object} [options]
   * @param {number} [options.firstMs] the first delay, in milliseconds
   * @param {number} [options.maxMs] the maximum delay before jitter
   * @param {number} [options.factor] growth factor between delays
   * @param {() => number} [options.random] returns 0 to 1; replaced in tests
   */
  constructor({ firstMs = 500, maxMs = 15000, factor = 2, random = Math.random } = {}) {
    this.#firstMs = firstMs;
    this.#maxMs = maxMs;
    this.#factor = factor;
    this.#random = random;
    this.#nextMs = firstMs;
  }

  /**
   * @param {number} [atLeastMs] minimum delay, from Retry-After
   * @returns {number} milliseconds to wait
   */
  next(atLeastMs = 0) {
    const spread = 0.5 + this.#random(); // 0.5 to 1.5
    const wait = this.#nextMs * spread;
    this.#nextMs = Math.min(this.#nextMs * this.#factor, this.#maxMs);
    // Add jitter on top of Retry-After, because all clients receive the same value.
    return Math.round(Math.max(wait, atLeastMs + (atLeastMs > 0 ? wait * 0.3 : 0)));
  }

  /** Resets the delay after a successful attempt. */
  reset() {
    this.#nextMs = this.#firstMs;
  }
}
