/**
 * Tests the ringer under WebKit's rule that audio starts only during a gesture. An end-to-end test imports this file in
 * Chromium.
 * @module
 */
import { Ringer } from '../assets/meet/dialer/ringer.js';

/** @returns {Promise<string[]>} the failures */
export async function run() {
  let inGesture = false;
  /** @type {Set<BaseAudioContext>} */
  const allowed = new Set();
  /** @type {(context: BaseAudioContext) => void} */
  let onNote = () => {};
  Object.defineProperty(navigator, 'userActivation', { value: { hasBeenActive: true } });
  window.AudioContext = class extends AudioContext {
    resume() {
      if (inGesture) allowed.add(this);
      return super.resume();
    }

    close() {
      allowed.delete(this);
      return super.close();
    }
  };
  window.OscillatorNode = class extends OscillatorNode {
    /** @param {number} [when] */
    start(when) {
      onNote(this.context);
      super.start(when);
    }
  };
  const failures = [];
  for (const type of ['click', 'keydown', 'touchend']) {
    const ringer = new Ringer();
    inGesture = true;
    document.body.dispatchEvent(new Event(type));
    inGesture = false;
    for (const tone of /** @type {const} */ (['incoming', 'outgoing', 'incoming'])) {
      const context = await new Promise((resolve) => {
        onNote = resolve;
        ringer.set(tone);
      });
      if (!allowed.has(context)) failures.push(`after ${type}, the ${tone} tone uses a context that no gesture has started`);
      ringer.set('');
    }
  }
  return failures;
}
