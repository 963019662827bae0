/**
 * The player of /play. Times are milliseconds since 1970.
 * @module
 */
import { engineFor } from '../client/player/hlsparts.js';
import { Player } from '../client/player/index.js';
import { hlsFigures } from './stats.js';

const MIN_PAUSE_MS = 5000; // the video of a shorter pause is not stored yet

/** ResumingPlayer continues a live stream where it was paused, if the viewer may rewind. */
export class ResumingPlayer extends Player {
  #video;
  /** @type {{position: Date, at: number} | null} the pause of a live stream, and when it began */
  #pause = null;
  #canRewind = true; // as far as the browser is concerned

  /** @param {import('../../types/sluice.js').PlayerOptions} options */
  constructor(options) {
    super(options);
    this.#video = options.video;
    this.addEventListener('statechange', () => { if (this.state !== 'paused' || this.behind) this.#pause = null; });
  }

  /** The time of the picture, also while a live stream is paused or delayed by HLS. */
  get position() {
    if (this.behind) return super.position;
    const { hls } = this.diagnostics;
    const figures = hls && hlsFigures(hls);
    return this.#pause?.position ?? new Date(super.position.getTime() - (figures?.delayMs ?? figures?.bufferMs ?? 0));
  }

  pause() {
    if (!this.behind && !this.autoplayBlocked && ['playing', 'audio-only'].includes(this.state)) {
      this.#pause = { position: this.position, at: Date.now() };
      if (this.spans.length > 0) engineFor({ codecs: [] }, this.#video).then(({ engine }) => { this.#canRewind = engine !== null; });
    }
    super.pause();
  }

  play() {
    const pause = this.#pause;
    const isStored = pause && Date.now() - pause.at >= MIN_PAUSE_MS && this.spans.some(({ to }) => to > pause.position);
    if (isStored && this.#canRewind) this.seek(pause.position);
    this.#pause = null;
    super.play();
  }

  goLive() {
    this.#pause = null;
    super.goLive();
  }
}
