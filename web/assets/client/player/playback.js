/**
 * Plays a room by WebRTC, and falls back to HLS for as long as that fails. It also plays the room's stored past.
 * @module
 */
/** @import { Change } from '../connection.js' */
import { note } from '../connection.js';
import { PictureHold } from './picturehold.js';
import { FORMAT_CAUSES, NO_VIDEO_CAUSES, OFFLINE, UNPLAYABLE, asProblem } from '../problem.js';
import { rejectedKinds } from '../sdp.js';
import { endpoint, indexURL } from '../options.js';
import { Player } from './whep.js';
import { HLSPlayer, PastPlayer, Recovery, engineFor, fetchIndex, loadHLS } from './hlsparts.js';

const CONNECT_MS = 4000; // from the answer; enough to try the direct paths and then TURN
const RECHECK_MS = 30000; // how long to remember that HLS is no alternative
const RETRY_WEBRTC_MS = 30000; // the shortest wait on HLS, unless the gateway may be about to repair the video
/** These 503 responses end by themselves within seconds, and would affect HLS too. */
const BRIEF_OUTAGES = ['starting', 'stopping', 'node-unreachable', 'registry-unavailable', 'auth-unavailable'];

/**
 * Returns why a change of the WebRTC player's state calls for HLS, or '' if it does not.
 * @param {Change} change @param {boolean} neverConnected the gateway answered, but no connection followed
 */
export function fallbackReason({ state, problem }, neverConnected) {
  if (state === 'refused' && !problem) return 'no WebRTC';
  if (state === 'refused' && problem?.status === 422) return 'no common codec';
  if (state !== 'retrying') return '';
  if (problem) return problem.status === 503 && !BRIEF_OUTAGES.includes(problem.problem) ? 'no capacity' : '';
  return neverConnected ? 'no connection' : '';
}

/**
 * Playback passes on the events "state", "media", "frame" and "viewers" of the player in use. It also fires "layers" when
 * that player's layers change, "behind" when it leaves the live stream or returns to it, and the past's "finished" and
 * "clipend". HLS and the past need loadHLS() first, except for the fallback.
 */
export class Playback extends EventTarget {
  #video;
  #token;
  #indexURL;
  #whepURL;
  #webrtc;
  #createParts;
  /** @type {{hls: HLSPlayer, past: PastPlayer, recovery: Recovery} | null} null until one is needed */
  #created = null;
  /** @type {Player | HLSPlayer} */
  #active;
  #mode;
  #publication;
  #connectTimer = 0;
  /** @type {AbortController | null} the check for HLS that is under way */
  #check = null;
  #nextCheckAt = 0;
  /** @type {import('../problem.js').Problem | undefined} that of the latest change of state */
  #problem;
  /** Why HLS is playing, or '' if it is not or was asked for. */
  reason = '';

  /**
   * @param {object} options
   * @param {string} options.base
   * @param {string} options.room
   * @param {string} options.publication '' for the program, which is all that HLS carries
   * @param {string} options.mode "webrtc" or "hls" allows only that one
   * @param {string} options.region the region to play from by WebRTC; '' leaves that to the gateway
   * @param {string} options.latency for WebRTC; '' for the room's
   * @param {boolean} options.preview an administrator's session, which the gateway does not count as a viewer
   * @param {() => string | Promise<string>} options.token
   * @param {HTMLVideoElement} options.video
   * @param {boolean} options.fit
   * @param {() => number} options.audience
   * @param {import('./timeline.js').Timeline} options.timeline
   */
  constructor({ base, room, publication, mode, region, latency, preview, token, video, fit, audience, timeline }) {
    super();
    this.#video = video;
    this.#token = token;
    this.#mode = mode;
    this.#publication = publication;
    this.#indexURL = indexURL(base, room);
    const query = String(new URLSearchParams({ ...(region && { region }), ...(latency && { latency }), ...(preview && { preview: 'true' }) }));
    this.#whepURL = () => endpoint(base, 'whep', room, this.#publication) + (query && `?${query}`);
    const createPlayer = (/** @type {HTMLVideoElement} */ element) => new Player({ url: this.#whepURL(), token, video: element, fit });
    this.#webrtc = createPlayer(video);
    this.facts = this.#webrtc.facts;
    this.timeline = timeline;
    this.picture = new PictureHold(video);
    this.#follow(this.#webrtc);
    this.addEventListener('frame', () => this.picture.release());
    this.#createParts = () => {
      const options = { base, room, token, video, fit, facts: this.facts };
      const hls = new HLSPlayer(options);
      const past = new PastPlayer(options, timeline, this.picture);
      this.#follow(hls);
      this.#follow(past);
      for (const type of ['finished', 'clipend']) past.addEventListener(type, () => this.#fire(type));
      const recovery = new Recovery({
        video,
        hls,
        audience,
        createPlayer,
        onReady: (player) => this.#returnTo(player),
        onFailed: (player) => note(this.facts, 'staying on hls', player.cause),
      });
      return { hls, past, recovery };
    };
    this.#active = mode === 'hls' ? this.#parts.hls : this.#webrtc;
  }

  get #parts() {
    this.#created ??= this.#createParts();
    return this.#created;
  }

  get past() {
    return this.#parts.past;
  }

  /** The range of the past that plays, or null. */
  get clip() {
    return this.#created?.past.clip ?? null;
  }

  /** @param {Player | HLSPlayer} player */
  #follow(player) {
    for (const type of ['media', 'frame', 'viewers']) player.addEventListener(type, (event) => this.#fire(type, /** @type {CustomEvent} */ (event).detail));
    player.layers.addEventListener('change', () => this.#fire('layers'));
    player.addEventListener('state', (event) => { if (player === this.#active) this.#onState(/** @type {CustomEvent} */ (event).detail); });
  }

  /** The HLS player in use, which may be that of the past, or else null. */
  get hls() {
    return this.#active === this.#webrtc ? null : /** @type {HLSPlayer} */ (this.#active);
  }

  /** Whether it plays the past. */
  get behind() {
    return this.#active === this.#created?.past;
  }

  /** The WebRTC player while it is in use, or else null. */
  get webrtc() {
    return this.#active === this.#webrtc ? this.#webrtc : null;
  }

  /** The endpoint in use. */
  get url() {
    return this.hls ? this.#indexURL : this.#whepURL();
  }

  /** '' for the program. */
  get publication() {
    return this.#publication;
  }

  get state() {
    return this.#active.state;
  }

  get layers() {
    return this.#active.layers;
  }

  get anonymous() {
    return this.#active.anonymous;
  }

  start() {
    this.#active.start();
  }

  stop() {
    this.#active.stop();
  }

  /** Stops, and releases the video element. */
  close() {
    this.stop();
    this.#webrtc.detach();
    this.picture.release();
  }

  /** @param {string} token a renewed one */
  refresh(token) {
    this.#created?.recovery.trial?.refresh(token);
    return this.#active.refresh(token);
  }

  /** Plays a publication, or with '' the program, by WebRTC. It falls back again if it must. @param {string} publication */
  playWebRTC(publication) {
    this.#publication = publication;
    this.#nextCheckAt = 0;
    if (this.#created) this.#created.hls.captions = false;
    if (this.behind) this.#cross(this.#webrtc);
    else if (this.hls) this.#use(this.#webrtc, '');
    this.#webrtc.switchTo(this.#whepURL());
  }

  /** Moves to a stored time, from which start() plays. @param {number} time in milliseconds since 1970 */
  rewind(time) {
    this.past.seek(time);
    if (!this.behind) this.#cross(this.past);
  }

  /** Leaves the past, and starts the live stream. */
  goLive() {
    this.#cross(this.#livePlayer);
    this.start();
  }

  /** Changes to HLS for its captions, or back. @param {boolean} enabled @param {boolean} playing */
  setCaptions(enabled, playing) {
    this.#parts.hls.captions = enabled;
    if (this.behind || this.webrtc === this.#livePlayer) return;
    this.#cross(this.#livePlayer);
    if (playing) this.start();
  }

  /** The player with which the live stream starts. */
  get #livePlayer() {
    return this.#mode === 'hls' || this.#parts.hls.captions ? this.#parts.hls : this.#webrtc;
  }

  /** Changes the player at the viewer's wish. The picture stays, and no "stopped" is reported. @param {Player | HLSPlayer} player */
  #cross(player) {
    const previous = this.#active;
    clearTimeout(this.#connectTimer);
    this.#cancelCheck();
    this.#created?.recovery.stop();
    this.picture.hold();
    this.#active = player;
    this.reason = '';
    this.#nextCheckAt = 0;
    if (previous !== player) previous.stop();
    else if (this.hls?.running) this.hls.restart();
    this.#video.srcObject = null; // an ended stream would show black in place of the poster
    if (!this.behind) this.past.clip = null;
    note(this.facts, 'mode', this.behind ? 'past' : 'live');
    this.#fire('layers');
    if (this.behind || previous === this.past) this.#fire('behind');
  }

  /** @returns {Promise<import('../problem.js').Notice | null>} the gateway's explanation of missing video */
  async diagnose() {
    const notice = await this.webrtc?.diagnose() ?? null;
    this.picture.release(); // no frame is about to replace it
    if (this.webrtc?.cause === 'not-live') return OFFLINE;
    if (this.webrtc?.state === 'connected' && NO_VIDEO_CAUSES.includes(this.webrtc.cause)) this.#fallBack(this.webrtc.cause.replaceAll('-', ' '));
    return notice && FORMAT_CAUSES.includes(this.#webrtc.cause) ? { ...notice, title: UNPLAYABLE, detail: notice.title } : notice;
  }

  /** @param {Change} change */
  #onState(change) {
    const { state, problem } = change;
    const { answerMs, connectedMs } = this.facts;
    if (state === 'waiting' || state === 'refused') this.picture.release();
    if (this.behind) {
      this.#fire('state', change);
      return;
    }
    this.#problem = problem;
    clearTimeout(this.#connectTimer);
    if (['connected', 'waiting', 'stopped'].includes(state)) this.#cancelCheck();
    if (state === 'stopped' || state === 'refused') this.#created?.recovery.stop();
    else if (this.reason && this.reason !== 'no WebRTC') this.#parts.recovery.start(FORMAT_CAUSES.includes(this.#webrtc.cause) ? 0 : RETRY_WEBRTC_MS);
    const hlsGone = problem?.problem === 'hls-off' || (problem?.problem === 'hls-unavailable' && this.reason !== 'no WebRTC');
    if (this.hls && this.#mode !== 'hls' && hlsGone) {
      this.playWebRTC(this.#publication);
      return;
    }
    const reason = this.webrtc ? fallbackReason(change, answerMs !== null && connectedMs === null) : '';
    // A refusal is final, so it is shown only once HLS has been ruled out.
    if (reason && state === 'refused' && this.#fallBack(reason, () => this.#fire('state', change))) return;
    if (reason) this.#fallBack(reason);
    else if (this.webrtc && state === 'connecting') this.#awaitConnection(CONNECT_MS);
    else if (state === 'connected' && rejectedKinds(this.webrtc?.answer ?? '').includes('video')) this.#fallBack('no common codec');
    this.#fire('state', change);
  }

  /** Falls back if the gateway's answer is CONNECT_MS old. A gateway that does not answer cannot serve HLS either. @param {number} ms */
  #awaitConnection(ms) {
    this.#connectTimer = window.setTimeout(() => {
      const { t0, answerMs } = this.facts;
      const left = answerMs === null ? CONNECT_MS : t0 + answerMs + CONNECT_MS - performance.now();
      if (left > 0) this.#awaitConnection(left);
      else this.#fallBack('no connection');
    }, ms);
  }

  /**
   * Switches to HLS if the room has it and the browser can play it. WebRTC keeps trying until that is known.
   * @param {string} reason @param {() => void} [otherwise] called if WebRTC stays in use
   * @returns {boolean} false if HLS is ruled out already; otherwise is then not called
   */
  #fallBack(reason, otherwise) {
    if (this.#mode === 'webrtc' || this.#publication || !this.#mayHaveHLS() || performance.now() < this.#nextCheckAt) return false;
    if (this.#check && !otherwise) return true;
    this.#cancelCheck();
    const check = new AbortController();
    this.#check = check;
    this.#isHLSUsable(check.signal, reason === 'no WebRTC').then((usable) => {
      if (check.signal.aborted) return;
      this.#check = null;
      if (!usable) return otherwise?.();
      this.#use(this.#parts.hls, reason);
      return this.#parts.hls.start();
    });
    return true;
  }

  /** Only the gateway's own response to an offer reports whether the room has HLS. After a proxy's error, or without an offer, that is unknown. */
  #mayHaveHLS() {
    if (this.#problem) return this.#problem.offersHLS || !this.#problem.problem;
    return this.#webrtc.offersHLS || this.facts.answerMs === null;
  }

  /** @param {AbortSignal} signal @param {boolean} noWebRTC HLS should also wait for the stream, retry and ask for a token */
  async #isHLSUsable(signal, noWebRTC) {
    await loadHLS();
    let index = { codecs: /** @type {string[]} */ ([]) };
    try {
      index = await fetchIndex(this.#indexURL, await this.#token(), signal);
    } catch (error) {
      const { problem, status } = asProblem(error);
      if (status === 404 || problem === 'hls-unavailable') this.#nextCheckAt = performance.now() + RECHECK_MS;
      if (problem === 'hls-off' || (!noWebRTC && problem !== 'not-live')) return false;
    }
    const { engine, failure } = await engineFor(index, this.#video);
    if (failure) note(this.facts, 'hls.js', failure.detail);
    // Without WebRTC, the HLS player has the true reason why nothing plays.
    const usable = engine !== null || (noWebRTC && failure !== undefined);
    if (!usable) this.#nextCheckAt = performance.now() + RECHECK_MS;
    return usable;
  }

  #cancelCheck() {
    this.#check?.abort();
    this.#check = null;
  }

  /** @param {Player | HLSPlayer} player @param {string} reason */
  #use(player, reason) {
    this.#active.stop();
    this.#active = player;
    this.reason = reason;
    note(this.facts, 'mode', this.hls ? `hls: ${reason}` : 'webrtc');
    this.#fire('layers');
  }

  /** Replaces HLS without a change of state. @param {Player} player one that plays already */
  #returnTo(player) {
    const { t0, answerMs, connectedMs } = player.facts;
    // A browser need not present frames in an element outside the document.
    const firstFrameMs = this.#parts.hls.soundOnly ? null : player.facts.firstFrameMs ?? connectedMs;
    Object.assign(player.facts, { firstFrameMs, history: this.facts.history }); // its current session keeps using these
    player.facts = Object.assign(this.facts, { attempts: this.facts.attempts + 1, t0, answerMs, connectedMs, firstFrameMs });
    this.#webrtc.detach();
    this.#active = this.#webrtc = player;
    this.reason = '';
    this.#parts.hls.stop();
    this.#follow(player);
    player.attach(this.#video);
    note(this.facts, 'mode', 'webrtc');
    this.#onState({ state: 'connected' });
    this.#fire('layers');
  }

  /** @param {string} type @param {unknown} [detail] */
  #fire(type, detail) {
    this.dispatchEvent(new CustomEvent(type, { detail }));
  }
}
