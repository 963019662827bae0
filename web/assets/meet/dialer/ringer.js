/**
 * The sound of a ringing call, and its notification while the tab is in the background.
 * @module
 */

const PERIOD_MS = 3000;
/** The notes of one ring: frequency in Hz, then start and length in seconds. */
const NOTES = {
  incoming: [[659, 0, 0.3], [523, 0.35, 0.3], [659, 0.7, 0.3], [784, 1.05, 0.5]],
  outgoing: [[425, 0, 1]],
};
const VOLUME = 0.15;
const GESTURES = ['click', 'keydown', 'touchend'];

/**
 * Ringer plays one of two tones until it is told otherwise. WebKit starts an AudioContext only during a user's gesture,
 * and calls arrive at other times, so it starts one at the first gesture and keeps it.
 */
export class Ringer {
  /** @type {AudioContext | null} */
  #audio = null;
  /** @type {GainNode | null} carries the notes of the current ring */
  #output = null;
  /** @type {'incoming' | 'outgoing' | ''} */
  #tone = '';
  #timer = 0;
  /** @type {Notification | null} */
  #notification = null;

  constructor() {
    // Every gesture counts, because the system may suspend the context again, as iOS does for a phone call.
    for (const type of GESTURES) document.addEventListener(type, () => this.#start(), { capture: true, passive: true });
  }

  #start() {
    this.#audio ??= new AudioContext();
    this.#audio.resume().catch(() => {}); // the next gesture tries again
    return this.#audio;
  }

  /** @param {'incoming' | 'outgoing' | ''} tone @param {string} [text] of the notification of an incoming call */
  set(tone, text = '') {
    if (tone === this.#tone) return;
    this.#tone = tone;
    clearTimeout(this.#timer);
    this.#output?.disconnect();
    this.#notification?.close();
    this.#notification = null;
    if (!tone) return;
    this.#timer = window.setTimeout(() => this.#ring(tone)); // opening the audio device must not delay the dialog
    if (tone === 'incoming' && !document.hasFocus()) this.#notify(text);
  }

  /** @param {'incoming' | 'outgoing'} tone */
  #ring(tone) {
    this.#timer = window.setTimeout(() => this.#ring(tone), PERIOD_MS);
    if (navigator.userActivation?.hasBeenActive === false) return; // the browser would not play it
    const audio = this.#start();
    this.#output?.disconnect(); // a suspended context would play all of its rings at once
    this.#output = new GainNode(audio);
    this.#output.connect(audio.destination);
    for (const [frequency, offset, length] of NOTES[tone]) {
      const start = audio.currentTime + offset;
      const oscillator = new OscillatorNode(audio, { frequency });
      const envelope = new GainNode(audio, { gain: 0 });
      envelope.gain.setValueCurveAtTime([0, VOLUME, VOLUME, VOLUME, VOLUME, 0], start, length);
      oscillator.connect(envelope).connect(this.#output);
      oscillator.start(start);
      oscillator.stop(start + length);
    }
  }

  /** @param {string} text */
  #notify(text) {
    try {
      if (Notification.permission !== 'granted') return;
      this.#notification = new Notification(text, { tag: 'sluice-call', requireInteraction: true });
      this.#notification.addEventListener('click', () => window.focus());
    } catch {
      // Mobile browsers show notifications only for a service worker.
    }
  }
}
