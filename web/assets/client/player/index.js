/**
 * The public player. web/types/sluice.d.ts documents its members.
 * @module
 */
/** @import * as Public from '../../../types/sluice.js' */
import { SOURCE, menuName } from '../layers.js';
import { checkName, checkTime, serverURL } from '../options.js';
import { OFFLINE, noticeForLostAudio } from '../problem.js';
import { TokenSource } from '../tokensource.js';
import { Captions } from './captions.js';
import { InfoReader } from './info.js';
import { LATENCIES } from './latency.js';
import { Monitor } from './monitor.js';
import { loadHLS } from './hlsparts.js';
import { Playback } from './playback.js';
import { Timeline } from './timeline.js';

/** The state of each phase that is not "connecting". @type {Record<string, Public.PlayerState>} */
const STATES = { playing: 'playing', stalled: 'stalled', paused: 'stalled', waiting: 'waiting', interrupted: 'reconnecting', retrying: 'reconnecting', refused: 'failed' };

/** Player plays a room in a video element, and follows that element's own controls. */
export class Player extends EventTarget {
  #video;
  #mode;
  #tokens;
  #playback;
  #monitor;
  #reader;
  #timeline;
  #captions;
  #paused;
  #closed = new AbortController();
  /** @type {Public.StreamInfo} */
  #info = { title: '', poster: '', audience: 0, captions: '' };
  #audioFault = '';
  #wasSilent = false;
  #autoplayBlocked = false;
  #resumeWhenVisible = false;
  #hasUntriedToken = false; // a token function was set during the current attempt

  /** @param {Public.PlayerOptions & {preview?: unknown}} options preview is for the admin page */
  constructor({ server, room, token = '', video, publication = '', mode = 'auto', region = '', latency, preview, fit = true, autoplay = true, from, to }) {
    super();
    const base = serverURL(server);
    checkName('room', room);
    if (video?.localName !== 'video') throw new TypeError('sluice: "video" must be a video element');
    if (!['auto', 'webrtc', 'hls'].includes(mode)) throw new TypeError(`sluice: "mode" must be auto, webrtc or hls, not "${mode}"`);
    if (latency && !LATENCIES.includes(latency)) throw new TypeError(`sluice: "latency" must be auto, lowest or smooth, not "${latency}"`);
    checkPublication(publication, mode);
    const clip = to ? checkClip(from, to) : from && { from: checkTime('from', from), to: Infinity };
    if (clip) checkAllowsHLS('from', publication, mode);
    video.playsInline = true;
    this.#video = video;
    this.#mode = mode;
    this.#paused = !autoplay;
    this.#tokens = new TokenSource(token, (renewed) => this.#playback.refresh(renewed), () => !this.#paused);
    const audience = () => this.#info.audience;
    this.#timeline = new Timeline(base, room, () => this.#tokens.current, audience);
    this.#playback = new Playback({
      base, room, publication, mode, region, latency: latency ?? '', preview: Boolean(preview), token: () => this.#tokens.get(), video, fit, audience, timeline: this.#timeline,
    });
    if (clip) {
      this.#playback.rewind(clip.from);
      this.#playback.past.clip = clip;
    }
    this.#captions = new Captions(video, this.#closed.signal);
    this.#reader = new InfoReader(base, room);
    this.#followPlayback();
    this.#followPast();
    this.#monitor = new Monitor(this.#playback, () => this.#onPhase(), () => this.#paused, this.#closed.signal);
    this.#followBrowser();
    queueMicrotask(() => this.#begin()); // after the caller has added its listeners
  }

  /** @returns {Public.PlayerState} */
  get state() {
    if (this.#closed.signal.aborted) return 'closed';
    if (this.#paused) return 'paused';
    if (this.#monitor.offline) return 'waiting';
    return this.#monitor.soundOnly ? 'audio-only' : STATES[this.#monitor.phase] ?? 'connecting';
  }

  get notice() {
    return this.#offlineNotice ?? this.#monitor.notice;
  }

  /** The notice that names the room, if its program is offline. */
  get #offlineNotice() {
    const { title } = this.#info;
    return this.#monitor.offline && title && !this.#playback.publication ? { ...OFFLINE, title: `${title} is offline.` } : null;
  }

  get autoplayBlocked() {
    return this.#autoplayBlocked;
  }

  get warning() {
    return this.#audioFault ? noticeForLostAudio(this.#audioFault) : null;
  }

  get error() {
    return this.#monitor.problem;
  }

  get protocol() {
    return this.#playback.hls ? 'hls' : 'webrtc';
  }

  get displayDelayMs() {
    return this.#playback.webrtc?.displayDelay.median() ?? null;
  }

  get info() {
    return this.#info;
  }

  /** @returns {Public.Layer[]} */
  get layers() {
    const { announced, current, chosen } = this.#playback.layers;
    const rid = current ? current.rid || SOURCE : '';
    const selected = chosen || (current?.auto === false ? rid : '');
    return announced.map((layer) => ({
      id: layer.rid,
      label: menuName(layer, announced),
      width: layer.width ?? 0,
      height: layer.height ?? 0,
      available: layer.active,
      playing: layer.rid === rid && !current?.paused,
      selected: layer.rid === selected,
    }));
  }

  /** @returns {Public.Span[]} */
  get spans() {
    const spans = this.#playback.publication ? [] : this.#timeline.spans; // only the program is stored
    return spans.map(({ from, to, open }) => ({ from: new Date(from), to: new Date(to), open }));
  }

  get position() {
    return new Date(this.behind ? this.#playback.past.position : this.#timeline.now);
  }

  get behind() {
    return this.#playback.behind;
  }

  get captions() {
    return this.#captions.enabled;
  }

  set captions(enabled) {
    if (Boolean(enabled) === this.captions || this.#closed.signal.aborted) return;
    checkAllowsHLS('captions', this.#playback.publication, this.#mode);
    this.#captions.set(Boolean(enabled));
    this.#playback.setCaptions(this.captions, !this.#paused);
    this.#fire('infochange');
  }

  get diagnostics() {
    return this.#playback;
  }

  play() {
    if (this.#closed.signal.aborted) return;
    const { clip } = this.#playback;
    const resumesPast = this.#paused && this.behind;
    if (clip && this.#playback.past.position >= clip.to) this.#playback.past.seek(clip.from);
    this.#unpause();
    this.#playback.start();
    if (this.#isConnected() && this.#video.paused) this.#playElement();
    if (resumesPast) this.#fire('statechange');
  }

  pause() {
    this.#resumeWhenVisible = false;
    if (this.#paused) return;
    this.#paused = true;
    if (!this.behind) this.#playback.stop(); // first, because a canceled takeover plays the element
    if (!this.#video.paused) this.#video.pause(); // after an interruption, WebKit resumes only if the page has not paused too
    if (this.behind) this.#fire('statechange');
  }

  /** @param {Date | string} date */
  seek(date) {
    const time = checkTime('date', date);
    if (this.#closed.signal.aborted) return;
    if (this.spans.length === 0) throw new RangeError('sluice: "spans" is empty; seek after "timelinechange"');
    const destination = this.#playback.past.destination(time, this.position.getTime());
    if (destination === null) {
      this.goLive();
      return;
    }
    this.#playback.rewind(destination);
    this.#playback.start();
    this.#fire('timelinechange');
  }

  goLive() {
    if (this.#closed.signal.aborted) return;
    if (!this.behind) {
      this.play();
      return;
    }
    this.#unpause();
    this.#playback.goLive();
  }

  /** @param {Date | string} from @param {Date | string} to */
  async clipURL(from, to) {
    const clip = checkClip(from, to);
    await this.#tokens.get();
    return this.#timeline.url('clip.mp4', clip.from, clip.to, this.#closed.signal);
  }

  /** @param {string} id */
  selectLayer(id) {
    if (id !== '' && !this.layers.some((layer) => layer.id === id)) throw new RangeError(`sluice: the stream has no layer "${id}"`);
    this.#playback.layers.choose(id);
  }

  /** @param {string} publication */
  selectPublication(publication) {
    checkPublication(publication, this.#mode);
    if (this.#closed.signal.aborted) return;
    if (publication !== this.#playback.publication || this.#playback.reason) { // there is a reason only after a fallback
      this.#unpause();
      this.#captions.set(false);
      this.#playback.playWebRTC(publication);
      this.#fire('timelinechange');
      this.#fire('infochange');
    } else if (this.#paused || this.state === 'failed') this.play();
  }

  /** @param {Public.Token} token */
  setToken(token) {
    const differs = this.#tokens.set(token);
    if (this.#paused) return;
    if (!differs && !this.#isConnected() && this.state !== 'failed') {
      this.#hasUntriedToken = typeof token === 'function';
      return;
    }
    if (this.#playback.state === 'connecting') this.#playback.stop(); // the old token may be about to fail
    if (this.#isConnected()) this.#tokens.renew();
    else this.play();
  }

  async getStats() {
    return await this.#playback.webrtc?.pc?.getStats().catch(() => null) ?? null;
  }

  close() {
    if (this.#closed.signal.aborted) return;
    this.#paused = true;
    this.#closed.abort();
    this.#playback.close();
    this.#timeline.stop();
    this.#reader.expire();
    this.dispatchEvent(new Event('statechange'));
  }

  #begin() {
    if (this.#closed.signal.aborted) return;
    if (!this.#paused) {
      this.play();
      return;
    }
    this.#playback.stop();
    this.#tokens.get().then((token) => this.#readInfo(token), () => {}); // play() will report the failure
  }

  #unpause() {
    // The media will arrive too late for the viewer's gesture, but WebKit remembers one for the element.
    if (this.#paused) this.#video.play().catch(() => {});
    this.#paused = this.#autoplayBlocked = this.#resumeWhenVisible = false;
  }

  #onPhase() {
    if (this.#hasUntriedToken && this.state === 'failed') {
      this.play();
      return;
    }
    if (['stalled', 'stopped', 'refused'].includes(this.#monitor.phase)) this.#setAudioFault(''); // the next stream may differ
    if (this.#monitor.offline !== this.#timeline.offline) {
      this.#timeline.offline = this.#monitor.offline;
      this.#timeline.hasten(); // a span may have begun or ended
    }
    this.#fire('statechange');
  }

  /** Keeps the info current for HLS, which has no events, and while the gateway may have a reason for missing audio. */
  #onProgress() {
    const { silent } = this.#monitor;
    if (silent !== this.#wasSilent && (silent || this.#audioFault)) this.#reader.hasten(this.#info.audience);
    this.#wasSilent = silent;
    if ((this.#playback.hls || silent || this.#audioFault) && this.#isConnected() && !document.hidden) this.#readInfo();
  }

  #isConnected() {
    return this.#playback.state === 'connected' || this.#playback.state === 'interrupted';
  }

  #followPlayback() {
    const playback = this.#playback;
    playback.addEventListener('media', () => this.#playElement());
    playback.addEventListener('layers', () => this.#fire('layerschange'));
    playback.addEventListener('viewers', (event) => this.#setInfo({ audience: /** @type {CustomEvent<number>} */ (event).detail }));
    playback.addEventListener('state', () => {
      const { state } = playback;
      if (state === 'stopped' || state === 'refused') this.#tokens.stop();
      if (state === 'connected' && this.#hasUntriedToken) this.#tokens.renew();
      if (state === 'connected' || state === 'connecting') this.#hasUntriedToken = false;
      if (!this.#isConnected()) this.#setInfo({ audience: 0 });
      if (state === 'connected') this.#reader.expire();
      if (state === 'connected' || state === 'waiting') this.#readInfo(); // the gateway has accepted the token
    });
  }

  #followPast() {
    const playback = this.#playback;
    this.#timeline.addEventListener('change', () => this.#fire('timelinechange'));
    playback.addEventListener('behind', () => this.#fire('timelinechange'));
    playback.addEventListener('finished', () => this.goLive());
    playback.addEventListener('clipend', () => this.pause());
    playback.addEventListener('media', () => { if (this.#paused && this.behind) this.#video.pause(); }); // the element may have autoplay
  }

  #followBrowser() {
    const [video, playback, listening] = [this.#video, this.#playback, { signal: this.#closed.signal }];
    video.addEventListener('play', () => { if (!video.paused && this.#paused) this.play(); }, listening);
    video.addEventListener('pause', () => {
      // The element also pauses when a session ends, and while a takeover waits for the new session.
      const live = video.srcObject ? /** @type {MediaStream} */ (video.srcObject).active : playback.hls && video.readyState > 0 && !video.ended;
      if (!this.#paused && video.paused && video.isConnected && live && playback.state === 'connected' && !playback.webrtc?.moving) {
        this.pause();
        this.#resumeWhenVisible = document.hidden && document.pictureInPictureElement !== video; // iOS pauses in the background
      }
    }, listening);
    document.addEventListener('visibilitychange', () => { if (!document.hidden && this.#resumeWhenVisible) this.play(); }, listening);
    video.addEventListener('timeupdate', () => this.#onProgress(), listening);
    // End the session with the page, and restart it if the page returns from the back/forward cache.
    window.addEventListener('pagehide', () => playback.stop(), listening);
    window.addEventListener('pageshow', (event) => { if (event.persisted && !this.#paused) this.play(); }, listening);
  }

  /** Plays the element, muted if the browser requires a user gesture for audio. Pauses if even that needs one. */
  async #playElement() {
    const video = this.#video;
    const { muted } = video;
    if (this.#paused || !await needsGesture(video) || this.#paused) return;
    if (!muted) {
      if (video.muted) return; // a concurrent call is trying that
      video.muted = true;
      this.#fire('audioblocked');
      if (!await needsGesture(video)) return;
      video.muted = false; // the gesture will allow sound too
    }
    if (this.#paused) return;
    this.#autoplayBlocked = true;
    this.pause();
    this.#readInfo();
  }

  async #readInfo(token = this.#tokens.current) {
    const { publication } = this.#playback;
    const info = await this.#reader.read(token, publication);
    if (!info) return;
    const { title, poster, audience, captions, faults, dvr, live } = info;
    if (!live) this.#monitor.explain(true); // a room that lets viewers wait connects them nonetheless
    // A WebRTC session has events with a newer count.
    this.#setInfo(this.#playback.hls && this.#isConnected() ? { title, poster, captions, audience } : { title, poster, captions });
    if (publication === this.#playback.publication && !this.#paused) this.#setAudioFault(faults.audio ?? '');
    const hasPast = dvr && this.#mode !== 'webrtc';
    if (hasPast) await loadHLS(); // once there are spans, seek() must work
    if (hasPast && !this.#closed.signal.aborted) this.#timeline.follow();
    else this.#timeline.stop();
  }

  /** @param {string} fault */
  #setAudioFault(fault) {
    if (fault === this.#audioFault) return;
    this.#audioFault = fault;
    this.#fire('infochange');
  }

  /** @param {Partial<Public.StreamInfo>} change */
  #setInfo(change) {
    const info = { ...this.#info, ...change };
    if (JSON.stringify(info) === JSON.stringify(this.#info)) return;
    const before = this.notice?.title;
    this.#info = info;
    this.#fire('infochange');
    if (this.notice?.title !== before) this.#fire('statechange');
  }

  /** @param {keyof Public.PlayerEvents} type */
  #fire(type) {
    if (!this.#closed.signal.aborted) this.dispatchEvent(new Event(type));
  }
}

/** Plays an element, and reports whether the browser has refused that without a user gesture. @param {HTMLVideoElement} video */
function needsGesture(video) {
  return video.play().then(() => false, (error) => error.name === 'NotAllowedError');
}

/** @param {string} feature @param {string} publication @param {string} mode @throws {TypeError} */
function checkAllowsHLS(feature, publication, mode) {
  if (publication || mode === 'webrtc') throw new TypeError(`sluice: "${feature}" needs HLS, which "publication" and the mode webrtc exclude`);
}

/** @param {unknown} from @param {unknown} to @throws {TypeError} */
function checkClip(from, to) {
  const clip = { from: checkTime('from', from), to: checkTime('to', to) };
  if (clip.to <= clip.from) throw new TypeError('sluice: "to" must be later than "from"');
  return clip;
}

/** @param {string} publication @param {string} mode */
function checkPublication(publication, mode) {
  if (typeof publication !== 'string') throw new TypeError('sluice: "publication" must be a string'); // the gateway checks the name
  if (publication && mode === 'hls') throw new TypeError('sluice: "publication" needs WebRTC, because HLS carries only the program');
}
