/**
 * Keeps a duplicated tab and its original from taking one publication from each other, again and again.
 * @module
 */

/** SoleTab tells a page when another tab of this browser has taken its publication. */
export class SoleTab {
  #channel = new BroadcastChannel('sluice.publications');
  #held = '';

  /** @param {() => void} onTaken */
  constructor(onTaken) {
    this.#channel.addEventListener('message', ({ data }) => {
      if (data !== this.#held) return;
      this.#held = '';
      onTaken();
    });
  }

  /** Announces that this tab is on air now. @param {string} room @param {string} publication */
  hold(room, publication) {
    this.#held = `${room}/${publication}`;
    this.#channel.postMessage(this.#held);
  }
}
