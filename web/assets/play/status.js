/**
 * The player's status: the pill, the viewer count, and the notice that explains why there is no video.
 * @module
 */
/** @import { Notice } from '../client/problem.js' */
import { PAUSED } from '../client/layers.js';
import { rejectedKinds } from '../client/sdp.js';
import { SOUND_ONLY, noticeForMissingVideo } from '../client/stats.js';
import { secondsText } from '../client/format.js';
import { $, setText, show } from '../shared/ui.js';

const FIRST_FRAME_TIMEOUT_MS = 3000; // explain why there is no video this long after connecting
const EXPLAIN_MS = 2000;
const POLL_MS = 1000;
const STALL_POLLS = 2; // polls without a packet after which the stream counts as stalled

/** @type {Record<string, string>} */
const TONES = { playing: 'live', stalled: 'warn', paused: 'warn', refused: 'bad', retrying: 'warn', interrupted: 'warn' };
const STALLED = {
  title: 'The picture has stopped.',
  detail: 'The publisher has stopped, or has lost its connection.',
  next: 'Playback resumes when the publisher is back.',
};
const BUFFERING = { title: STALLED.title, detail: 'The publisher has stopped, or your connection is too slow.', next: 'Playback resumes automatically.' };

/**
 * PlayerStatus follows a player's events. The phase, which style.css uses, is one of start, connecting, connected,
 * playing, paused (the gateway sends only audio), stalled, interrupted, waiting, retrying, refused and stopped (by the user).
 */
export class PlayerStatus {
  #player;
  #stats;
  #phase = 'start';
  #label = 'Starting';
  /** @type {Partial<Notice> | null} */
  #notice = null;
  /** @type {Partial<Notice> | null} */
  #offer = null;
  #explainTimer = 0;
  /** The packet counts at the last poll, and the number of polls for which they have not changed. */
  #last = { packets: -1, videoPackets: -1 };
  #pollsWithoutMedia = 0;
  #pollsWithoutVideo = 0;
  #diagnosing = false;

  /** @param {import('../client/player/playback.js').Playback} player @param {import('./stats.js').PlayerStats} stats */
  constructor(player, stats) {
    this.#player = player;
    this.#stats = stats;
    player.addEventListener('state', (event) => this.#onState(/** @type {CustomEvent} */ (event).detail));
    player.addEventListener('viewers', (event) => drawViewers(/** @type {CustomEvent<number>} */ (event).detail));
    player.addEventListener('frame', () => { if (player.state === 'connected') this.#onConnected(); });
    player.addEventListener('layers', () => {
      if (player.state === 'connected' && player.layers.paused !== (this.#phase === 'paused')) this.#onConnected();
    });
    setInterval(() => this.#detectStall(), POLL_MS);
  }

  /** Shows that the gateway has refused every credential. @param {Partial<Notice>} notice */
  showRefusal(notice) {
    this.#set('refused', 'Not playing', notice);
    if (notice.askToken) $('token').focus();
  }

  /**
   * Sets the notice that offers other publications. It replaces the usual one while the player waits for media.
   * @param {Partial<Notice> | null} notice
   */
  offer(notice) {
    this.#offer = notice;
    if (this.#phase !== 'start') this.#draw();
  }

  /** @param {string} phase @param {string} label of the pill @param {Partial<Notice> | null} notice null hides the notice */
  #set(phase, label, notice) {
    [this.#phase, this.#label, this.#notice] = [phase, label, notice];
    this.#draw();
  }

  #draw() {
    const phase = this.#phase;
    const offer = ['waiting', 'connected', 'stalled'].includes(phase) ? this.#offer : null;
    const notice = offer ?? this.#notice;
    if (!['stopped', 'connecting', 'connected'].includes(phase)) show($('still'), false);
    document.body.dataset.phase = phase;
    document.body.dataset.picture = String(['playing', 'interrupted', 'stopped'].includes(phase) || !$('still').hidden);
    this.#player.facts.state = phase;
    $('pill').dataset.tone = TONES[phase] ?? 'quiet';
    setText($('state'), this.#label);
    show($('hint'), phase === 'interrupted');
    show($('notice'), notice !== null);
    show($('choices'), offer !== null);
    show($('again'), phase === 'retrying' || (phase === 'refused' && !notice?.askToken));
    show($('token-form'), phase === 'refused' && Boolean(notice?.askToken));
    show($('pulse'), phase !== 'refused' && !offer);
    if (notice) {
      setText($('notice-title'), notice.title ?? '');
      setText($('notice-detail'), notice.detail ?? '');
      setText($('notice-next'), notice.next ?? '');
    }
    setText($('announce'), notice ? [notice.title, notice.detail, notice.next].filter(Boolean).join(' ') : this.#label);
  }

  /** @param {import('../client/connection.js').Change} change */
  #onState({ state, notice, retryMs = 0 }) {
    clearTimeout(this.#explainTimer);
    if (state !== 'connected' && state !== 'interrupted') drawViewers(0);
    switch (state) {
      case 'connecting':
        // Keep the notice while polling for a publisher, so that it does not flicker.
        if (this.#phase !== 'waiting') this.#set('connecting', 'Connecting', { title: 'Connecting' });
        break;
      case 'connected':
        this.#onConnected();
        break;
      case 'interrupted':
        this.#set('interrupted', 'Interrupted', null);
        break;
      case 'waiting':
        this.#set('waiting', 'Waiting', notice ?? {});
        break;
      case 'retrying':
        this.#set('retrying', 'Reconnecting', { ...notice, next: `${notice?.next ?? ''} Next attempt in ${secondsText(retryMs)}.`.trim() });
        break;
      case 'stopped':
        if (this.#phase === 'playing') keepFrame();
        this.#set('stopped', 'Paused', null);
        break;
      default:
        break;
    }
  }

  #onConnected() {
    clearTimeout(this.#explainTimer);
    if (this.#player.layers.paused) this.#set('paused', 'Sound only', PAUSED);
    else if (this.#player.hls?.soundOnly) this.#set('connected', 'Sound only', SOUND_ONLY);
    else if (this.#player.facts.firstFrameMs === null) {
      this.#set('connected', 'Connected', { title: 'Waiting for the picture' });
      this.#explainTimer = window.setTimeout(() => this.#explainMissingVideo(), FIRST_FRAME_TIMEOUT_MS);
    } else this.#set('playing', 'Live', null);
  }

  /** Shows why there is no video, and repeats until the first frame arrives. */
  async #explainMissingVideo() {
    const player = this.#player;
    const missing = () => player.state === 'connected' && player.facts.firstFrameMs === null && !player.layers.paused;
    if (!missing() || player.hls) return;
    const flow = await this.#stats.measure();
    const diagnosis = await player.diagnose(); // the gateway also sees the publisher's side
    if (flow && missing() && !player.hls) {
      const audioOnly = (flow.audio?.packets ?? 0) > 0 && (flow.video?.packets ?? 0) === 0;
      this.#set('connected', audioOnly ? 'Sound only' : 'Connected', diagnosis ?? noticeForMissingVideo(flow, rejectedKinds(player.webrtc?.answer ?? '')));
    }
    this.#explainTimer = window.setTimeout(() => this.#explainMissingVideo(), EXPLAIN_MS);
  }

  /** Reports whether the session is connected and has shown video. */
  #hasPlayed() {
    return this.#player.state === 'connected' && (this.#phase === 'playing' || this.#phase === 'stalled');
  }

  /**
   * Detects stalled media. The publisher may be gone while the session is healthy, and a frozen frame must not be
   * labelled live.
   */
  async #detectStall() {
    const phase = this.#phase;
    if (!this.#hasPlayed()) {
      this.#pollsWithoutMedia = this.#pollsWithoutVideo = 0;
      return;
    }
    const { packets, videoPackets } = await this.#progress();
    this.#pollsWithoutVideo = videoPackets === this.#last.videoPackets ? this.#pollsWithoutVideo + 1 : 0;
    this.#pollsWithoutMedia = packets === this.#last.packets ? this.#pollsWithoutMedia + 1 : 0;
    this.#last = { packets, videoPackets };
    if (this.#player.state !== 'connected' || this.#phase !== phase) return;
    if (this.#pollsWithoutMedia >= STALL_POLLS && phase === 'playing') this.#set('stalled', 'Waiting', this.#player.hls ? BUFFERING : STALLED);
    else if (this.#pollsWithoutVideo === 0 && phase === 'stalled') this.#set('playing', 'Live', null);
    if (this.#pollsWithoutVideo >= STALL_POLLS && this.#pollsWithoutVideo % STALL_POLLS === 0) await this.#explainStall();
  }

  /** Returns counts that grow while media arrives. HLS has no packets, so the playback position stands in for them. */
  async #progress() {
    const position = this.#player.hls?.figures().position;
    if (position !== undefined) return { packets: position, videoPackets: position };
    const flow = await this.#stats.measure();
    const videoPackets = flow?.video?.packets ?? 0;
    return { packets: videoPackets + (flow?.audio?.packets ?? 0), videoPackets };
  }

  /** Shows the gateway's diagnosis of stalled video, even if audio continues. */
  async #explainStall() {
    if (this.#diagnosing) return;
    this.#diagnosing = true;
    const notice = await this.#player.diagnose();
    this.#diagnosing = false;
    if (notice && this.#pollsWithoutVideo > 0 && this.#hasPlayed()) this.#set('stalled', this.#pollsWithoutMedia > 0 ? 'Waiting' : 'Sound only', notice);
  }
}

/** Copies the current frame, because browsers may blank a video whose tracks have ended. */
function keepFrame() {
  const video = $('video', HTMLVideoElement);
  const still = Object.assign($('still', HTMLCanvasElement), { width: video.videoWidth, height: video.videoHeight });
  still.getContext('2d')?.drawImage(video, 0, 0);
  show(still, true);
}

/** @param {number} count 0 hides the count */
function drawViewers(count) {
  show($('viewers'), count > 0);
  setText($('viewer-count'), count.toLocaleString());
}
