/**
 * The return from HLS to WebRTC. A session is tried out of sight, and takes over only when it has played steadily.
 * @module
 */
/** @import { HLSPlayer } from './hlsplayer.js' */
/** @import { Player } from './whep.js' */
import { Backoff } from '../backoff.js';
import { NO_VIDEO_CAUSES } from '../problem.js';
import { sleep } from '../signals.js';
import { takeOver } from './takeover.js';

const FIRST_WAIT_MS = 4000;
const MAX_WAIT_MS = 300000;
const PER_VIEWER_MS = 200; // so that an audience of any size makes about ten offers a second at most
const POLL_MS = 1000;
const MAX_POLLS = 20; // the length of a trial, which may have to wait for a transcoder and a keyframe
const STEADY_POLLS = 4; // consecutive polls with new media

/**
 * @typedef {object} Options
 * @property {HTMLVideoElement} video
 * @property {HLSPlayer} hls
 * @property {() => number} audience
 * @property {(video: HTMLVideoElement) => Player} createPlayer
 * @property {(player: Player) => void} onReady must stop HLS, and attach the player to the video element
 * @property {(player: Player) => void} onFailed
 */

/** Recovery tries WebRTC at growing intervals. They keep growing if the player falls back again soon after a return. */
export class Recovery {
  #options;
  #backoff = new Backoff({ firstMs: FIRST_WAIT_MS, maxMs: MAX_WAIT_MS });
  #stoppedAt = 0;
  /** @type {AbortController | null} */
  #running = null;
  /** @type {Player | null} the player that is being tried */
  trial = null;

  /** @param {Options} options */
  constructor(options) {
    this.#options = options;
  }

  /** Does nothing if it is running. @param {number} minWaitMs before each trial */
  async start(minWaitMs) {
    if (this.#running) return;
    this.#running = new AbortController();
    const { signal } = this.#running;
    const { audience, hls } = this.#options;
    if (performance.now() - this.#stoppedAt > MAX_WAIT_MS) this.#backoff.reset();
    try {
      while (!signal.aborted) {
        await pause(this.#backoff.next(minWaitMs), signal);
        await pause(Math.random() * audience() * PER_VIEWER_MS, signal);
        while (document.hidden || hls.state === 'waiting') await pause(POLL_MS, signal);
        await this.#try(signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  stop() {
    if (!this.#running) return;
    this.#running.abort();
    this.#running = null;
    this.#stoppedAt = performance.now();
    this.#endTrial();
  }

  /** @param {AbortSignal} signal */
  async #try(signal) {
    const { video, hls, createPlayer, onReady, onFailed } = this.#options;
    const trial = createPlayer(Object.assign(document.createElement('video'), { muted: true, autoplay: true, playsInline: true }));
    this.trial = trial;
    trial.layers.setElement(video);
    trial.addEventListener('state', () => { // a trial makes only one offer
      if (this.trial === trial && !['connecting', 'connected'].includes(trial.state)) this.#endTrial();
    });
    trial.start();
    if (await playsSteadily(trial, hls.soundOnly, signal)) {
      await takeOver(video, /** @type {MediaStream} */ (trial.stream), {
        rtpOffset: () => 0,
        oldGone: () => hls.soundOnly, // there is no frame to wait for
        paused: () => false,
        signal,
        onFrame: () => {},
        onSwap: () => {
          if (this.trial !== trial) return;
          this.trial = null;
          this.stop();
          onReady(trial);
        },
        onEnd: () => {},
      });
    }
    if (signal.aborted) return;
    this.#endTrial();
    onFailed(trial);
  }

  #endTrial() {
    const { trial } = this;
    this.trial = null;
    trial?.stop();
    trial?.detach();
  }
}

/**
 * Reports whether a player gets media for several seconds, in which the gateway finds no reason to fall back.
 * @param {Player} player @param {boolean} soundOnly @param {AbortSignal} signal
 */
async function playsSteadily(player, soundOnly, signal) {
  let before = 0;
  let steady = 0;
  for (let polls = 0; steady < STEADY_POLLS; polls++) {
    await pause(POLL_MS, signal);
    if (polls === MAX_POLLS || player.state === 'stopped') return false;
    const report = await player.pc?.getStats().catch(() => null);
    const inbound = [...report?.values() ?? []].find(({ type, kind }) => type === 'inbound-rtp' && kind === (soundOnly ? 'audio' : 'video'));
    const count = (soundOnly ? inbound?.packetsReceived : inbound?.framesDecoded) ?? 0;
    steady = count > before ? steady + 1 : 0;
    before = count;
  }
  await player.diagnose();
  return player.state === 'connected' && !player.layers.paused && !NO_VIDEO_CAUSES.includes(player.cause);
}

/** Sleeps, and throws if the signal aborts. @param {number} ms @param {AbortSignal} signal */
async function pause(ms, signal) {
  await sleep(ms, signal);
  if (signal.aborted) throw signal.reason;
}
