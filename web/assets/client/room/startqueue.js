/**
 * Orders the start of many connections.
 * @module
 */
/** @import { Connection } from '../connection.js' */

const MAX_AT_ONCE = 4;
const HEAD_START_MS = 1000;

/**
 * StartQueue gives one connection of each class a head start when many are added together. A browser interleaves their
 * setup, so that otherwise none shows video until nearly all are ready.
 */
export class StartQueue {
  /** @type {Connection[]} */
  #waiting = [];
  #timer = 0;

  /** Starts a connection soon, unless it is stopped first. @param {Connection} connection */
  add(connection) {
    this.#waiting.push(connection);
    queueMicrotask(() => { if (this.#timer === 0) this.#startFirst(); });
  }

  #startFirst() {
    const waiting = this.#waiting.filter(({ state }) => state === 'idle');
    if (waiting.length <= MAX_AT_ONCE) {
      this.#startAll();
      return;
    }
    const timer = window.setTimeout(() => this.#startAll(), HEAD_START_MS);
    this.#timer = timer;
    for (const connection of waiting.filter((one, i) => waiting.findIndex((other) => other.constructor === one.constructor) === i)) {
      connection.addEventListener('frame', () => { if (this.#timer === timer) this.#startAll(); }, { once: true });
      connection.start();
    }
  }

  #startAll() {
    clearTimeout(this.#timer);
    this.#timer = 0;
    for (const connection of this.#waiting.splice(0)) if (connection.state === 'idle') connection.start();
  }
}
