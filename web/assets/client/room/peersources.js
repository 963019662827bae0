/**
 * Swaps a tile's video element between a peer's stream and the gateway's, without a gap.
 * @module
 */
import { takeOver } from '../player/takeover.js';

const FRAME_WAIT_MS = 1500; // how long arriving audio waits for the first video frame, once the old source has stopped

/**
 * @typedef {object} Source a peer's media
 * @property {MediaStream} stream
 * @property {RTCPeerConnection | null} pc
 *
 * @typedef {object} Swap a pending change of source
 * @property {Source | null} source null for the gateway
 * @property {AbortController} abort
 * @property {(done: boolean) => void} resolve
 */

/** PeerSources knows which publications are shown from a peer, and which are about to change their source. */
export class PeerSources {
  #video;
  #onChange;
  /** @type {Map<string, Swap>} by publication */
  #swaps = new Map();
  /** @type {Map<string, Source>} the peers' media that is on screen, by publication */
  shown = new Map();

  /**
   * @param {(publication: string) => HTMLVideoElement} video
   * @param {() => void} onChange called at each swap, before its promise resolves
   */
  constructor(video, onChange) {
    this.#video = video;
    this.#onChange = onChange;
  }

  /** @param {string} name @returns {boolean} whether a peer's stream is shown or about to be */
  has(name) {
    return this.shown.has(name) || this.#swaps.has(name);
  }

  /** @param {string} name @returns {boolean} whether the gateway is or is about to be the source */
  usesGateway(name) {
    return !this.shown.has(name) || this.#swaps.get(name)?.source === null;
  }

  /**
   * Starts a swap. One to the gateway waits for a call of offer.
   * @param {string} name
   * @param {Source | null} source null for the gateway
   * @param {() => boolean} noVideo reports whether there is no frame to wait for
   * @returns {Promise<boolean>} true after the swap, false if another change came first
   */
  set(name, source, noVideo) {
    this.#end(name, false);
    if (this.shown.get(name)?.stream === source?.stream) return Promise.resolve(true);
    return new Promise((resolve) => {
      this.#swaps.set(name, { source, abort: new AbortController(), resolve });
      if (!source) return;
      this.#swap(name, source.stream, noVideo, (video, hasFrame) => {
        this.shown.set(name, source);
        if (hasFrame) video.srcObject = source.stream;
        else playAudioFirst(video, source.stream);
      });
    });
  }

  /**
   * Completes a swap to the gateway when the player has a frame.
   * @param {string} name @param {import('../player/whep.js').Player} player @param {() => boolean} noVideo
   */
  offer(name, player, noVideo) {
    if (this.#swaps.get(name)?.source !== null || !player.stream) return;
    this.#swap(name, player.stream, noVideo, (video) => {
      this.shown.delete(name);
      player.attach(video);
    });
  }

  /** Forgets a peer's stream at once. @param {string} name @returns {boolean} whether it was on screen */
  drop(name) {
    this.#end(name, false);
    return this.shown.delete(name);
  }

  clear() {
    for (const name of [...this.#swaps.keys(), ...this.shown.keys()]) this.drop(name);
  }

  /** @param {string} name @param {boolean} done */
  #end(name, done) {
    const swap = this.#swaps.get(name);
    this.#swaps.delete(name);
    swap?.abort.abort();
    swap?.resolve(done);
  }

  /**
   * @param {string} name
   * @param {MediaStream} stream
   * @param {() => boolean} noVideo
   * @param {(video: HTMLVideoElement, hasFrame: boolean) => void} show gives the stream to the element
   */
  #swap(name, stream, noVideo, show) {
    const signal = this.#swaps.get(name)?.abort.signal;
    if (!signal) return;
    const video = this.#video(name);
    let frameless = !video.srcObject;
    const onSwap = () => {
      show(video, !frameless);
      this.#end(name, true);
      this.#onChange();
    };
    if (frameless) {
      onSwap();
      return;
    }
    let audioAt = Infinity;
    let oldFrames = video.getVideoPlaybackQuality().totalVideoFrames;
    const paused = () => {
      const now = performance.now();
      const hasAudio = stream.getAudioTracks().some((track) => !track.muted);
      const { totalVideoFrames } = video.getVideoPlaybackQuality();
      if (hasAudio) audioAt = totalVideoFrames === oldFrames ? Math.min(audioAt, now) : now;
      oldFrames = totalVideoFrames;
      frameless = noVideo() || (hasAudio && video.videoWidth === 0) || now - audioAt > FRAME_WAIT_MS;
      return frameless;
    };
    // The timestamps of two connections are unrelated, so the swap does not wait for them to align.
    takeOver(video, stream, { rtpOffset: () => 0, oldGone: () => true, paused, signal, onSwap, onFrame() {}, onEnd() {} }).catch(() => {}); // it was canceled
  }
}

/**
 * Plays a stream whose video may not arrive. Browsers stay silent until the first frame if playback starts with a video
 * track, so that is added afterwards.
 * @param {HTMLVideoElement} video @param {MediaStream} stream
 */
function playAudioFirst(video, stream) {
  const audio = stream.getAudioTracks();
  const shown = audio.length > 0 ? new MediaStream(audio) : stream;
  video.addEventListener('loadeddata', () => { for (const track of stream.getVideoTracks()) shown.addTrack(track); }, { once: true });
  video.srcObject = shown;
}
