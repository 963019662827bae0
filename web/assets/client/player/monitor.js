/**
 * Finds out whether a player shows video, and why not.
 * @module
 */
/** @import { Notice, Problem } from '../problem.js' */
/** @import { TrackCounts } from '../stats.js' */
import { withRetry } from '../format.js';
import { PAUSED } from '../layers.js';
import { OFFLINE, STILL } from '../problem.js';
import { rejectedKinds } from '../sdp.js';
import { SOUND_ONLY, countDecoderFailures, noticeForMissingVideo, noticeForUndecodedVideo, receivedCounts } from '../stats.js';

const FIRST_FRAME_TIMEOUT_MS = 3000; // explain why there is no video this long after connecting
const EXPLAIN_MS = 2000;
const POLL_MS = 1000;
const STALL_POLLS = 2; // polls without a packet after which the stream counts as stalled
const DECODER_FAILURES = 3; // polls in which the decoder must fail before the viewer is told

const CONNECTING = { title: 'Connecting', detail: '', next: '' };
const LOADING = { title: 'Waiting for the picture', detail: '', next: '' };
const STALLED = {
  title: 'The picture has stopped.',
  detail: 'The publisher has stopped, or has lost its connection.',
  next: 'Playback resumes when the publisher is back.',
};
const TOO_SLOW = { title: 'The connection is too slow.', detail: '', next: 'The picture will come back by itself.' };
const BUFFERING = { title: STALLED.title, detail: 'The publisher has stopped, or your connection is too slow.', next: 'Playback resumes automatically.' };

/**
 * Monitor follows a Playback. The phase is one of idle, connecting, connected, playing, paused (the gateway sends only
 * audio), stalled, interrupted, waiting, retrying, refused and stopped.
 */
export class Monitor {
  #player;
  #onChange;
  #isPaused;
  #explainTimer = 0;
  /** The packet counts at the last poll, and the number of polls for which they have not changed. */
  #last = { packets: -1, videoPackets: -1 };
  #pollsWithoutMedia = 0;
  #pollsWithoutVideo = 0;
  #pollsWithoutAudio = 0;
  /** @type {TrackCounts | null} */
  #lastVideo = null;
  #decoderFailures = 0;
  #diagnosing = false;
  #reported = ''; // what onChange last reported, as JSON
  phase = 'idle';
  soundOnly = false;
  /** @type {Notice | null} */
  notice = null;
  /** @type {Problem | null} */
  problem = null;

  /**
   * @param {import('./playback.js').Playback} player @param {() => void} onChange
   * @param {() => boolean} isPaused the past stays connected during a pause @param {AbortSignal} signal ends the polling
   */
  constructor(player, onChange, isPaused, signal) {
    this.#player = player;
    this.#isPaused = isPaused;
    this.#onChange = onChange;
    player.addEventListener('state', (event) => this.#onState(/** @type {CustomEvent} */ (event).detail));
    player.addEventListener('frame', () => { if (player.state === 'connected') this.#onConnected(); });
    player.addEventListener('layers', () => {
      if (player.state === 'connected' && player.layers.paused !== (this.phase === 'paused')) this.#onConnected();
    });
    const timer = setInterval(() => this.#detectStall(), POLL_MS);
    signal.addEventListener('abort', () => clearInterval(timer));
  }

  /** Whether nothing is live. The session may be connected nonetheless. */
  get offline() {
    return this.notice?.title === OFFLINE.title;
  }

  /** Whether WebRTC delivers video, but no audio. */
  get silent() {
    return this.#pollsWithoutAudio >= STALL_POLLS;
  }

  /** Whether WebRTC has delivered video, and never any audio. */
  get #isVideoOnly() {
    return !this.#player.hls && this.#last.packets > 0 && this.#last.packets === this.#last.videoPackets;
  }

  /** @param {string} phase @param {Notice | null} [notice] @param {{soundOnly?: boolean, problem?: Problem | null}} [more] */
  #set(phase, notice = null, { soundOnly = false, problem = null } = {}) {
    const report = JSON.stringify([phase, notice, soundOnly, this.#player.hls !== null]);
    if (problem === this.problem && report === this.#reported) return;
    this.#reported = report;
    Object.assign(this, { phase, notice, soundOnly, problem });
    this.#player.facts.state = phase;
    this.#onChange();
  }

  /** @param {import('../connection.js').Change} change */
  #onState({ state, notice, problem, retryMs = 0 }) {
    clearTimeout(this.#explainTimer);
    if (state === 'connected') this.#onConnected();
    else if (state !== 'connecting') this.#set(state, notice && state === 'retrying' ? withRetry(notice, retryMs) : notice, { problem });
    else if (this.phase !== 'waiting' || this.#player.behind) this.#set(state, CONNECTING); // polling for a publisher must not flicker
  }

  #onConnected() {
    clearTimeout(this.#explainTimer);
    if (this.#player.layers.paused) this.#set('paused', this.#isVideoOnly ? TOO_SLOW : PAUSED, { soundOnly: !this.#isVideoOnly });
    else if (this.#player.hls?.soundOnly) this.#set('connected', SOUND_ONLY, { soundOnly: true });
    else if (this.#player.facts.firstFrameMs === null) {
      this.#set('connected', this.#player.hls ? LOADING : CONNECTING); // WebRTC also connects to a room that is offline
      this.#explainLater(FIRST_FRAME_TIMEOUT_MS);
    } else this.#set('playing');
  }

  /** @param {number} ms @param {boolean} [wasOffline] */
  #explainLater(ms, wasOffline) {
    clearTimeout(this.#explainTimer);
    this.#explainTimer = window.setTimeout(() => this.explain(wasOffline), ms);
  }

  /**
   * Shows why there is no video, and repeats until the first frame arrives.
   * @param {boolean} [wasOffline] by the room's info; the diagnosis of a new session says so only after some seconds
   */
  async explain(wasOffline) {
    const player = this.#player;
    const missing = () => !player.hls && player.state === 'connected' && player.facts.firstFrameMs === null && !player.layers.paused;
    if (!missing()) return;
    const flow = await this.#counts();
    const diagnosis = await player.diagnose(); // the gateway also sees the publisher's side
    if (flow && missing()) {
      const soundOnly = (flow.audio?.packets ?? 0) > 0 && (flow.video?.packets ?? 0) === 0;
      const offline = wasOffline && !flow.audio?.packets && !flow.video?.packets;
      const notice = offline ? OFFLINE : noticeForMissingVideo(flow, rejectedKinds(player.webrtc?.answer ?? ''));
      this.#set('connected', diagnosis ?? notice, { soundOnly });
    }
    this.#explainLater(EXPLAIN_MS, wasOffline);
  }

  async #counts() {
    const report = await this.#player.webrtc?.pc?.getStats().catch(() => null);
    return report && receivedCounts(report);
  }

  /** Reports whether the session is connected and has shown video. */
  #hasPlayed() {
    return this.#player.state === 'connected' && (this.phase === 'playing' || this.phase === 'stalled');
  }

  /**
   * Detects stalled media. The publisher may be gone while the session is healthy, and a frozen frame must not be
   * labelled live.
   */
  async #detectStall() {
    const phase = this.phase;
    if (!this.#hasPlayed() || this.#isPaused()) {
      this.#pollsWithoutMedia = this.#pollsWithoutVideo = this.#pollsWithoutAudio = 0;
      this.#lastVideo = null;
      return;
    }
    const { packets, videoPackets, video } = await this.#progress();
    const undecoded = this.#checkDecoding(video);
    this.#pollsWithoutVideo = videoPackets === this.#last.videoPackets ? this.#pollsWithoutVideo + 1 : 0;
    this.#pollsWithoutMedia = packets === this.#last.packets ? this.#pollsWithoutMedia + 1 : 0;
    const onlyVideo = !this.#player.hls && this.#pollsWithoutVideo === 0 && packets - videoPackets === this.#last.packets - this.#last.videoPackets;
    this.#pollsWithoutAudio = onlyVideo ? this.#pollsWithoutAudio + 1 : 0;
    this.#last = { packets, videoPackets };
    if (this.#player.state !== 'connected' || this.phase !== phase) return;
    const stalled = (this.#player.hls && BUFFERING) || (this.#isVideoOnly ? STILL : STALLED);
    if (this.#pollsWithoutMedia >= STALL_POLLS && phase === 'playing') this.#set('stalled', stalled);
    else if (this.#pollsWithoutVideo === 0 && undecoded) this.#set('stalled', undecoded);
    else if (this.#pollsWithoutVideo === 0 && phase === 'stalled') this.#set('playing');
    if (this.#pollsWithoutVideo >= STALL_POLLS && this.#pollsWithoutVideo % STALL_POLLS === 0) await this.#explainStall();
  }

  /** Returns a notice if the decoder keeps failing. @param {TrackCounts | null} [video] */
  #checkDecoding(video = null) {
    const before = this.#lastVideo;
    this.#lastVideo = document.hidden ? null : video; // a hidden tab may lose its decoder
    this.#decoderFailures = video && before ? countDecoderFailures(this.#decoderFailures, video, before) : 0;
    return video && this.#decoderFailures >= DECODER_FAILURES ? noticeForUndecodedVideo(video.codec) : null;
  }

  /** Returns counts that grow while media arrives. HLS has no packets, so the playback position stands in for them. */
  async #progress() {
    const position = this.#player.hls?.sample().video.currentTime;
    if (position !== undefined) return { packets: position, videoPackets: position };
    const flow = await this.#counts();
    const videoPackets = flow?.video?.packets ?? 0;
    return { packets: videoPackets + (flow?.audio?.packets ?? 0), videoPackets, video: flow?.video };
  }

  /** Shows the gateway's diagnosis of stalled video, even if audio continues. */
  async #explainStall() {
    if (this.#diagnosing) return;
    this.#diagnosing = true;
    let diagnosis = await this.#player.diagnose();
    if (this.#isVideoOnly && this.#player.webrtc?.cause === 'publisher-silent') diagnosis = STILL;
    const notice = diagnosis ?? (this.offline && this.#pollsWithoutMedia === 0 ? SOUND_ONLY : null); // the next stream may lack video
    this.#diagnosing = false;
    if (notice && this.#pollsWithoutVideo > 0 && this.#hasPlayed()) this.#set('stalled', notice, { soundOnly: this.#pollsWithoutMedia === 0 });
  }
}
