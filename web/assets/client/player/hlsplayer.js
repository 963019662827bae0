/**
 * A low-latency HLS player that reconnects, with the states and events of the WHEP player.
 * @module
 */
/** @import Hls from 'hls.js' */
/** @import { Change, Diagnostics, Outcome, State } from '../connection.js' */
import { Backoff } from '../backoff.js';
import { classifyProblem, note } from '../connection.js';
import { storedControllers } from './hlscontrollers.js';
import { engineFor, fetchIndex, fetchKeyedURL } from './hlsindex.js';
import { indexURL } from '../options.js';
import { LevelChoice } from './hlslevels.js';
import { onRotation } from './hlsrotation.js';
import { Reporter, elementReader } from './reports.js';
import { asProblem, noticeFor } from '../problem.js';

const TICK_MS = 500;
const CATCH_UP_S = 1.5; // further behind its target than this, the player seeks instead of playing faster
const START_CATCH_UP_S = 0.25; // the same during the first START_MS of playback, when a seek disturbs nobody
const START_MS = 2000;
const SEEK_PAUSE_MS = 2000; // between such seeks; it doubles, or a slow device would do nothing else
const STUCK_MS = 12000; // without progress for this long, start again
const STABLE_MS = 10000; // after this long playing, the backoff is reset
const CALM_MS = 30000; // after this long without a stall, give up the delay that stalls have added; it doubles each time
/** After these responses, a playlist will not come back: the token has expired, or the stream has ended or restarted. */
const GONE = [401, 403, 404, 409, 410];

const LOST = { title: 'The stream was interrupted.', detail: '', next: 'Joining again.' };
const ENDED = { title: 'Waiting for the stream.', detail: 'Playback starts automatically.', next: '' };
const UNPLAYABLE = { title: 'This browser cannot play this stream as HLS.', detail: 'The browser does not support HLS or the stream’s codec.', next: 'Try another browser.' };
const NO_REWIND = { title: 'Rewinding is not available.', detail: 'This browser cannot seek in HLS by itself.', next: UNPLAYABLE.next };

/**
 * HLSPlayer fires "state", "media" when the element has a new source, and "frame" at its first frame. The subclass in
 * pastplayer.js plays stored playlists.
 */
export class HLSPlayer extends EventTarget {
  #url;
  #keyedURL;
  #token;
  #bearer = ''; // the token that playlist requests carry
  #video;
  #facts;
  #fit;
  /** @type {AbortController | null} null unless it is running */
  #running = null;
  #wake = () => {};
  /** @type {import('./hlsindex.js').Index | null} */
  #index = null;
  /** @type {Hls | null} */
  #hls = null;
  /** @type {string | null} why hls.js is missing */
  #libraryFailure = null;
  #stalls = 0;
  #movedAt = 0; // when playback last made progress
  #rotatedAt = ''; // the URL of the last segment whose rotation ended an attempt
  #reportURL;
  /** @type {AbortController | null} ends the reports; null until something plays */
  #reporting = null;
  /** @type {number | null} when the attempts to play a live stream began, including failed ones; NaN in a hidden tab */
  #loadingSince = null;
  /** @type {State} */
  state = 'idle';
  layers = new LevelChoice();
  /** Whether the next attempt is for showing captions. */
  captions = false;

  /**
   * @param {object} options
   * @param {string} options.base
   * @param {string} options.room
   * @param {() => string | Promise<string>} options.token called for each attempt
   * @param {HTMLVideoElement} options.video
   * @param {Diagnostics} options.facts
   * @param {boolean} options.fit select no larger rendition than the element needs
   */
  constructor({ base, room, token, video, facts, fit }) {
    super();
    this.#url = indexURL(base, room);
    this.#keyedURL = (/** @type {AbortSignal} */ signal) => fetchKeyedURL(base, room, this.#bearer, signal);
    this.#reportURL = `${base}v1/rooms/${encodeURIComponent(room)}/hls/stats`;
    this.#token = token;
    this.#video = video;
    this.#facts = facts;
    this.#fit = fit;
  }

  /** Whether the viewer was admitted only because the room is public. */
  get anonymous() {
    return this.#index?.anonymous ?? false;
  }

  /** Whether the stream has no video. */
  get soundOnly() {
    return this.#index?.hasVideo === false;
  }

  /** Whether it plays the live stream, and so catches up and reports to the analytics. Subclasses override it. */
  get live() {
    return true;
  }

  /** The element's time, in seconds, at which hls.js puts the start of a stored playlist. Subclasses override it. */
  get timelineOffset() {
    return 0;
  }

  get running() {
    return this.#running !== null;
  }

  /** Hook for subclasses, which returns the URL that an attempt plays. @param {AbortSignal} _signal @throws {Problem} */
  async locate(_signal) {
    return this.#url;
  }

  /** Hook for subclasses, which returns the URL for the browser's own player. @param {AbortSignal} signal @param {boolean} isPrivate @throws {Problem} */
  async locateNative(signal, isPrivate) {
    return isPrivate ? this.#keyedURL(signal) : this.#url;
  }

  /**
   * Hook for subclasses, called when a playlist begins to load.
   * @param {AbortSignal} _signal aborts just before the element loses the playlist
   * @param {(cause: string) => void} _end ends the attempt
   */
  onAttach(_signal, _end) {}

  /** Hook for subclasses, called when hls.js has its first media playlist. @param {Hls} _hls @param {import('hls.js').LevelDetails} _details */
  onPlaylist(_hls, _details) {}

  /** @param {import('../problem.js').Problem} problem */
  noticeFor(problem) {
    return noticeFor(problem);
  }

  /** Plays until stop(). If already running, it skips the current backoff delay. */
  start() {
    if (this.#running) {
      this.#wake();
      return;
    }
    this.#running = new AbortController();
    window.addEventListener('online', () => this.#wake(), { signal: this.#running.signal });
    this.#run(this.#running.signal);
  }

  stop() {
    const running = this.#running;
    this.#running = null;
    this.#setState('stopped'); // first, so that the page can still copy the picture
    running?.abort();
    this.#wake();
  }

  /** Ends the current attempt, and begins the next at once. */
  restart() {
    this.#running?.abort();
    this.#running = null;
    this.#wake();
    this.start();
  }

  /** Continues with a renewed token. The browser's own player needs a new URL, which interrupts it briefly. @param {string} token */
  async refresh(token) {
    const index = this.#index;
    this.#bearer = token;
    const isNative = () => this.state === 'connected' && this.#index === index && !this.#hls;
    if (!this.#running || !index?.isPrivate || !isNative()) return;
    const url = await this.#keyedURL(this.#running.signal).catch(() => ''); // playback then restarts when the key expires
    if (url && isNative()) this.#video.src = url;
  }

  /** Returns what statistics are made from. hls is null with the browser's own player. */
  sample() {
    return { hls: this.#hls, video: this.#video, index: this.#index, failure: this.#libraryFailure, stalls: this.#stalls };
  }

  /** @param {AbortSignal} signal */
  async #run(signal) {
    const lost = new Backoff();
    const idle = new Backoff({ firstMs: 1000, maxMs: 4000, factor: 1.5 });
    while (!signal.aborted) {
      this.#setState('connecting');
      const start = performance.now();
      const { refused, waiting, notice, problem } = await this.#attempt(signal).catch((error) => this.#classify(error));
      if (signal.aborted) return;
      if (refused) {
        this.#running?.abort();
        this.#running = null;
        this.#setState('refused', { notice, problem });
        return;
      }
      // An attempt also ends when the program gains a track or changes its rotation, and the next can start at once.
      if (notice === ENDED && (this.#facts.firstFrameMs !== null || !this.live)) continue;
      if (performance.now() - start > STABLE_MS) lost.reset();
      if (!waiting) idle.reset();
      const retryMs = (waiting ? idle : lost).next(problem?.retryAfterMs);
      this.#setState(waiting ? 'waiting' : 'retrying', { notice, problem, retryMs });
      if (signal.aborted) return;
      await new Promise((resolve) => {
        this.#wake = () => resolve(undefined);
        setTimeout(resolve, retryMs);
      });
    }
  }

  /** @param {unknown} error @returns {Outcome} */
  #classify(error) {
    const problem = asProblem(error);
    return classifyProblem(this.#facts, problem, this.noticeFor(problem));
  }

  /** Plays one generation of the stream, until it ends or fails. @param {AbortSignal} signal @returns {Promise<Outcome>} */
  async #attempt(signal) {
    const [facts, video] = [this.#facts, this.#video];
    Object.assign(facts, { attempts: facts.attempts + 1, t0: performance.now(), answerMs: null, connectedMs: null, firstFrameMs: null, presentedFrames: 0 });
    this.#loadingSince ??= document.hidden ? NaN : facts.t0;
    this.#bearer = await this.#token();
    const located = await this.locate(signal);
    const index = await fetchIndex(located, this.live ? this.#bearer : '', signal); // a stored playlist's URL has the key
    const { engine, failure } = await engineFor(index, video, !this.live);
    this.#libraryFailure = failure?.detail ?? null;
    if (failure) note(facts, 'hls.js', failure.detail);
    const url = engine === 'native' ? await this.locateNative(signal, index.isPrivate) : located;
    if (!engine || signal.aborted) {
      const notice = failure ?? UNPLAYABLE;
      return { refused: !failure?.transient, notice: this.live ? notice : { ...notice, title: NO_REWIND.title } };
    }
    this.#index = index;
    this.#stalls = 0;
    facts.answerMs = facts.connectedMs = Math.round(performance.now() - facts.t0);
    return new Promise((resolve) => {
      const playing = new AbortController();
      const listening = { signal: playing.signal };
      /** @param {string} cause */
      const end = (cause) => {
        if (playing.signal.aborted) return;
        note(facts, 'lost', cause);
        playing.abort();
        this.#detach();
        if (cause === 'unseekable') resolve({ refused: true, notice: NO_REWIND });
        else resolve(cause === 'ended' || cause === 'rotated' ? { notice: ENDED, waiting: true } : { notice: LOST });
      };
      signal.addEventListener('abort', () => end('stopped'), listening);
      video.addEventListener('ended', () => end('ended'), listening);
      video.addEventListener('error', () => end(`media error ${video.error?.message}`), listening);
      if (!this.live) video.addEventListener('canplay', () => this.#firstFrame(), listening); // it may be paused
      video.addEventListener('playing', () => {
        this.#firstFrame();
        if (this.live) this.#reporting ??= this.#report();
        this.#loadingSince = null;
      }, listening);
      video.srcObject = null; // it would take precedence
      if (engine === 'native') video.src = url;
      else this.#attach(engine, url, index.isPrivate, end);
      this.onAttach(playing.signal, end);
      this.#monitor(end, playing.signal);
      this.#setState('connected');
      video.addEventListener('loadedmetadata', () => this.dispatchEvent(new Event('media')), listening);
    });
  }

  /** @param {typeof Hls} Library @param {string} source @param {boolean} isPrivate @param {(cause: string) => void} end */
  #attach(Library, source, isPrivate, end) {
    const hls = new Library({
      enableWorker: false, // the Content-Security-Policy allows no worker from a blob
      // WebKitGTK unmutes the element when its rate changes, and then pauses it. All ports of WebKit name this vendor.
      maxLiveSyncPlaybackRate: navigator.vendor.startsWith('Apple') ? 1 : 1.1,
      liveSyncOnStallIncrease: 0.25,
      // hls.js orders the captions of B-frames only within what it loads at once, so parts would garble them. The usual
      // three segments from the end may lie in the gaps with which a new stream begins.
      ...(this.captions && { lowLatencyMode: false, liveSyncDurationCount: 1 }),
      // The controller of interstitials would return to the start of the playlist after the subclass has chosen a position.
      ...(!this.live && { maxLiveSyncPlaybackRate: 1, interstitialsController: undefined, timelineOffset: this.timelineOffset }),
      ...(!this.live && storedControllers(Library)),
      // No backBufferLength: if hls.js 1.7 trims while it loads parts, it forgets the earlier parts of that
      // segment, and can stall at its end. The browser evicts played media when it needs the space.
      capLevelToPlayerSize: this.#fit,
      xhrSetup: (xhr, url) => {
        const isPlaylist = new URL(url).pathname.endsWith('.m3u8');
        // Only the source has the start of a show, and on a slow link one of its segments can take longer than STUCK_MS.
        if (!this.live && !isPlaylist) xhr.addEventListener('progress', () => { this.#movedAt = performance.now(); });
        // A CDN may not share the response to a request that has a token, and media needs none.
        if (!isPrivate || !this.#bearer || !isPlaylist) return;
        xhr.open('GET', url);
        xhr.setRequestHeader('Authorization', `Bearer ${this.#bearer}`);
      },
    });
    this.#hls = hls;
    /** hls.js must not be destroyed while it dispatches an event. @param {string} cause */
    const endSoon = (cause) => queueMicrotask(() => end(cause));
    hls.on(Library.Events.ERROR, (_, { fatal, details, response }) => {
      note(this.#facts, 'hls', `${details} ${response?.code ?? ''}`.trim());
      const playlist = details === Library.ErrorDetails.LEVEL_LOAD_ERROR || details === Library.ErrorDetails.AUDIO_TRACK_LOAD_ERROR;
      if (fatal || (playlist && GONE.includes(response?.code ?? 0))) endSoon(details);
    });
    onRotation(hls, Library.Events, ({ url }) => {
      if (this.#video.paused && url === this.#rotatedAt) return; // at the edge of a segment, each attempt could load its neighbour first
      this.#rotatedAt = url;
      endSoon('rotated');
    });
    if (this.live) this.#followGeneration(hls, Library, endSoon);
    // Only this event has the playlist before hls.js requests media. Any later, startLoad would abort the request for the
    // init segment, whose failure then aborts the next request, and so on.
    else hls.once(Library.Events.LEVEL_UPDATED, (_, { details }) => this.onPlaylist(hls, details));
    this.layers.follow(hls, Library.Events, this.live);
    hls.loadSource(source);
    hls.attachMedia(this.#video);
  }

  /** Ends the attempt when the live stream ends or changes. @param {Hls} hls @param {typeof Hls} Library @param {(cause: string) => void} endSoon */
  #followGeneration(hls, Library, endSoon) {
    // A cache may still name a stream that has ended, which would play from its beginning.
    hls.once(Library.Events.LEVEL_LOADED, (_, { details }) => { if (!details.live) endSoon('ended'); });
    // The gateway redirects some requests for a generation that is gone to the new one, which has another timeline.
    const generationOf = (/** @type {string} */ url) => new URL('.', url).pathname;
    hls.on(Library.Events.LEVEL_LOADED, async (_, { details, levelInfo }) => {
      if (generationOf(details.url) !== generationOf(levelInfo.uri)) endSoon('restarted');
      // When the stream gains audio or video, the playlists report its rendition, which the index lists a little later.
      const [index, signal] = [this.#index, this.#running?.signal];
      const isNew = (/** @type {Record<string, string>} */ { URI }) => this.soundOnly || (hls.allAudioTracks.length === 0 && URI?.startsWith('audio.'));
      if (!signal || !details.renditionReports?.some(isNew)) return;
      const next = await fetchIndex(this.#url, this.#bearer, signal).catch(() => index);
      if (next?.codecs[0] !== index?.codecs[0]) endSoon('ended');
    });
  }

  #detach() {
    this.#hls?.destroy();
    this.#hls = null;
    this.#video.removeAttribute('src');
    this.#video.load();
  }

  /** Keeps playback close to live, and ends it if it is stuck. @param {(cause: string) => void} end @param {AbortSignal} signal */
  #monitor(end, signal) {
    const video = this.#video;
    let position = -1;
    this.#movedAt = performance.now();
    let stalledAt = 0;
    let calmMs = CALM_MS;
    let seekedAt = -Infinity;
    let seekPauseMs = SEEK_PAUSE_MS / 2;
    video.addEventListener('waiting', () => {
      stalledAt = performance.now();
      if (this.#facts.firstFrameMs !== null && !video.seeking) this.#stalls++;
    }, { signal });
    const timer = setInterval(() => {
      const [hls, now] = [this.#hls, performance.now()];
      // The element is paused only while it waits for the user's gesture. Browsers suspend silent video in hidden tabs.
      if (video.currentTime !== position || document.hidden || (video.paused && video.readyState > 0)) this.#movedAt = now;
      position = video.currentTime;
      if (now - this.#movedAt > STUCK_MS) end('stuck');
      else if (this.live && hls?.liveSyncPosition && video.played.length > 0 && !video.paused && !video.seeking) {
        const holdBack = hls.latestLevelDetails?.partHoldBack;
        if (now - stalledAt > calmMs) {
          seekPauseMs = SEEK_PAUSE_MS / 2;
          if (holdBack && (hls.targetLatency ?? 0) > holdBack) [hls.targetLatency, calmMs] = [holdBack, 2 * calmMs];
        }
        const { t0, firstFrameMs } = this.#facts;
        const starting = firstFrameMs !== null && now - t0 - firstFrameMs < START_MS;
        if (hls.liveSyncPosition - position < (starting ? START_CATCH_UP_S : CATCH_UP_S) || now - seekedAt < seekPauseMs) return;
        note(this.#facts, 'catching up', `${(hls.liveSyncPosition - position).toFixed(1)} s`);
        [seekedAt, seekPauseMs] = [now, 2 * seekPauseMs];
        video.currentTime = hls.liveSyncPosition;
      }
    }, TICK_MS);
    signal.addEventListener('abort', () => clearInterval(timer));
  }

  #firstFrame() {
    if (this.#facts.firstFrameMs !== null || this.soundOnly) return;
    this.#facts.firstFrameMs = Math.round(performance.now() - this.#facts.t0);
    this.dispatchEvent(new Event('frame'));
  }

  /** Starts a session for analytics. It continues across the generations of a stream. */
  #report() {
    const reporting = new AbortController();
    const read = elementReader(this.#video, reporting.signal);
    const reporter = new Reporter({ url: () => this.#reportURL, token: () => this.#bearer, read, standalone: true });
    if (!this.soundOnly) reporter.setFirstFrame(Math.round(performance.now() - (this.#loadingSince ?? NaN)) || null);
    reporting.signal.addEventListener('abort', () => reporter.end());
    return reporting;
  }

  /** @param {State} state @param {Partial<Change>} [more] */
  #setState(state, more = {}) {
    this.state = state;
    if (state !== 'connecting' && state !== 'connected') {
      this.#reporting?.abort();
      this.#reporting = null;
      if (state !== 'retrying') this.#loadingSince = null;
    }
    note(this.#facts, state, more.notice?.title);
    this.dispatchEvent(new CustomEvent('state', { detail: { state, ...more } }));
  }
}
