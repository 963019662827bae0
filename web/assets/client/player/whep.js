/**
 * A WHEP player that renders to a video element.
 * @module
 */
import { Connection } from '../connection.js';
import { DisplayDelay, setBufferTarget } from './latency.js';
import { LayerChoice } from './layerchoice.js';
import { Reporter, readVideo } from './reports.js';
import { withStereo } from '../sdp.js';
import { takeOver } from './takeover.js';

const AUDIO_WAIT_MS = 500; // how long audio waits for the first video frame

/**
 * Player fires the events of Connection, "frame" at the first frame of each session, and "viewers" with the number of
 * viewers as detail.
 */
export class Player extends Connection {
  #video;
  /** @type {MediaStream | null} the current session's stream */
  #current = null;
  #streamChanged = false; // the element's stream changed since the last frame
  #counting;
  #frameBase = 0; // frames that the element presented before this session
  #callbackPending = false; // a frame callback is pending
  /** @type {WeakMap<RTCPeerConnection, MediaStream>} the stream of each session */
  #streams = new WeakMap();
  #rtpOffset = 0; // offset of the timestamps from the publisher's
  #restoreVideo = () => {}; // puts back the track that #showAudioFirst removed
  #covered = false; // the takeover cover is showing the video
  /** @type {Reporter | null} that of the latest session */
  reporter = null;
  /** That of the latest session. */
  latency = '';
  displayDelay = new DisplayDelay();
  /** Reports whether the publisher's picture may stand still, such as while its camera is off. */
  isStill = () => false;

  /**
   * @param {object} options
   * @param {string} options.url /whep/{room} or /whep/{room}/{publication}
   * @param {() => string | Promise<string>} options.token
   * @param {HTMLVideoElement} options.video
   * @param {() => RTCIceServer[]} [options.iceServers]
   * @param {boolean} [options.counting] maintain facts.presentedFrames. If false, only a session's first frame is detected,
   *     because a callback for every frame of many videos overloads the main thread.
   * @param {boolean} [options.fit] request no larger layer than the element needs
   */
  constructor({ url, token, video, iceServers, counting = true, fit = true }) {
    super({
      url,
      token,
      iceServers,
      role: 'viewer',
      offered: withStereo,
      prepare: (pc, first) => this.#prepare(pc, first),
    });
    this.#video = video;
    this.#counting = counting;
    // Without requestVideoFrameCallback, only the first frame is detected.
    if ('requestVideoFrameCallback' in HTMLVideoElement.prototype) this.#requestFrame();
    else video.addEventListener('playing', () => { if (video.srcObject) this.#firstFrame(); });
    this.layers = new LayerChoice(video, fit);
    this.layers.addEventListener('change', () => {
      this.playAudioIfNoVideo();
      this.reporter?.update();
    });
  }

  /** Whether audio has been asked for. Subclasses that can pause it override it. */
  get expectsAudio() {
    return true;
  }

  /** Whether video has been asked for. Subclasses that can pause it override it. */
  get expectsVideo() {
    return true;
  }

  /** Starts playback if it is waiting for a frame of paused video. Without audio, only a frame can start it. */
  playAudioIfNoVideo() {
    const stream = this.#current;
    const silent = this.#video.readyState < HTMLMediaElement.HAVE_CURRENT_DATA;
    const paused = this.layers.paused || !this.expectsVideo;
    if (paused && silent && stream?.getVideoTracks().length) this.#showAudioFirst(stream);
    else if (!paused && !this.expectsAudio) this.#restoreVideo();
  }

  /** The current session's stream, or null before the first attempt. */
  get stream() {
    return this.#current;
  }

  /** Moves playback to another element. @param {HTMLVideoElement} video */
  attach(video) {
    this.#moveTo(video);
    this.layers.setElement(video);
    const stream = this.#current;
    if (!stream?.getTracks().length) return;
    this.#show(stream);
    this.playAudioIfNoVideo();
  }

  /** Stops playback but keeps the session, until the next call of attach. */
  detach() {
    this.#moveTo(Object.assign(document.createElement('video'), { muted: true }));
    this.layers.setElement(null);
  }

  /** @param {HTMLVideoElement} video */
  #moveTo(video) {
    if (this.#video.srcObject === this.#current) this.#video.srcObject = null;
    this.#video = video;
    this.#callbackPending = false;
  }

  /** @param {RTCPeerConnection} pc @param {import('../session.js').Session} session */
  onAnswer(pc, { bufferMs }) {
    if (bufferMs !== null) setBufferTarget(pc, bufferMs);
  }

  /** @param {import('../session.js').Session} session @param {AbortSignal} signal */
  onSession(session, signal) {
    this.latency = session.latency;
    this.layers.follow(session, signal);
    if (!this.expectsVideo) this.playAudioIfNoVideo();
    this.#report(session, signal);
  }

  stop() {
    this.reporter?.end();
    super.stop();
  }

  /** @param {import('../session.js').Session} session @param {AbortSignal} signal */
  #report(session, signal) {
    const { pc, facts } = this;
    if (!session.reports || !pc || pc.signalingState === 'closed') return;
    const moving = () => this.expectsVideo && !this.layers.paused && !this.layers.inactive && !this.isStill();
    const reporter = new Reporter({
      url: () => session.reports,
      token: () => session.token,
      read: () => readVideo(pc),
      moving,
      playing: () => facts.firstFrameMs !== null && moving(),
      muted: async () => (await session.status())?.cause === 'muted',
    });
    this.reporter = reporter;
    this.addEventListener('frame', () => reporter.setFirstFrame(facts.firstFrameMs), { signal });
    signal.addEventListener('abort', () => reporter.end());
  }

  /** @param {string} type @param {object} data */
  onEvent(type, data) {
    if (type === 'viewercount' && 'viewercount' in data) this.dispatchEvent(new CustomEvent('viewers', { detail: Number(data.viewercount) }));
    this.layers.handleEvent(type, data);
  }

  /** @param {RTCPeerConnection} pc @param {boolean} first */
  #prepare(pc, first) {
    const stream = new MediaStream();
    this.#streams.set(pc, stream);
    if (first) this.#current = stream;
    pc.addTransceiver('audio', { direction: 'recvonly' });
    pc.addTransceiver('video', { direction: 'recvonly' });
    pc.addEventListener('track', ({ track }) => {
      stream.addTrack(track);
      if (track.kind === 'audio') track.addEventListener('unmute', () => setTimeout(() => this.#playAudioEarly(stream), AUDIO_WAIT_MS), { once: true });
      if (!first) return;
      // The old session's last frame stays visible until the new session has tracks.
      if (this.#video.srcObject !== stream) {
        this.#rtpOffset = 0;
        this.#show(stream);
      }
    });
  }

  /**
   * Plays audio when video does not arrive. If a stream has a video track when playback starts, browsers stay silent
   * until its first frame, so the track is removed until it receives media.
   * @param {MediaStream} stream
   */
  #playAudioEarly(stream) {
    const waiting = stream.getVideoTracks().filter((track) => track.muted && track.readyState === 'live');
    if (waiting.length === 0) return;
    for (const track of waiting) {
      stream.removeTrack(track);
      track.addEventListener('unmute', () => stream.addTrack(track), { once: true });
    }
    if (this.#video.srcObject === stream) this.#show(stream);
    const cover = this.#video.nextElementSibling; // see takeover.js
    if (cover instanceof HTMLVideoElement && cover.srcObject === stream) {
      cover.srcObject = stream;
      cover.play().catch(() => {});
    }
  }

  /**
   * Like #playAudioEarly, for paused video. The track may not be muted, because probe packets arrive without frames.
   * @param {MediaStream} stream
   */
  #showAudioFirst(stream) {
    const hasAudio = stream.getAudioTracks().length > 0;
    const tracks = hasAudio ? stream.getVideoTracks() : [];
    for (const track of tracks) stream.removeTrack(track);
    const restore = () => { for (const track of tracks) stream.addTrack(track); };
    this.#video.addEventListener('loadeddata', restore, { once: true });
    if (tracks.length > 0) this.#restoreVideo = restore;
    this.#show(stream);
  }

  /** @param {MediaStream} stream */
  #show(stream) {
    this.#video.srcObject = stream;
    this.#streamChanged = true;
    this.#requestFrame();
    this.dispatchEvent(new Event('media'));
  }

  /**
   * Switches from the old session to the new one when both have reached the same frame.
   * @param {import('../connection.js').Leg} old
   * @param {import('../connection.js').Leg} next
   * @param {{gone: () => boolean, signal: AbortSignal}} options
   */
  async takeOver(old, next, { gone, signal }) {
    await super.takeOver(old, next, { gone, signal });
    const stream = /** @type {MediaStream} */ (this.#streams.get(next.pc));
    let paused = false;
    // Poll the offsets: a node may skip frames while the new session catches up, and a publisher that moves at the same
    // time changes both offsets.
    const pollOffsets = () => Promise.all([next, ...(gone() ? [] : [old])].map(async (leg) => {
      const status = await leg.session.status();
      if (status) leg.rtpOffset = Number(status.rtp_offset) || 0;
      if (leg === next) paused = this.layers.paused || !this.expectsVideo || Boolean(status?.layer?.paused);
    }));
    const pollTimer = setInterval(pollOffsets, 300);
    try {
      await takeOver(this.#video, stream, {
        rtpOffset: () => old.rtpOffset - next.rtpOffset,
        oldGone: gone,
        paused: () => paused,
        signal,
        onFrame: (frame) => this.#record(frame),
        onSwap: (missed) => {
          next.missed = missed;
          this.#rtpOffset = next.rtpOffset;
          this.#covered = true;
          this.#current = stream;
          if (paused) this.#showAudioFirst(stream);
          else this.#show(stream);
        },
        onEnd: (frame) => {
          this.#covered = false;
          if (frame) this.#record(frame);
        },
      });
    } finally {
      clearInterval(pollTimer);
    }
  }

  /** @param {VideoFrameCallbackMetadata} frame */
  #record(frame) {
    if (!this.#counting) return;
    this.displayDelay.add(frame);
    this.facts.onFrame?.(frame, this.#rtpOffset);
  }

  #requestFrame() {
    if (this.#callbackPending || !('requestVideoFrameCallback' in HTMLVideoElement.prototype)) return;
    this.#callbackPending = true;
    const video = this.#video;
    video.requestVideoFrameCallback((_, frame) => {
      if (video !== this.#video) return;
      const { presentedFrames } = frame;
      this.#callbackPending = false;
      if (!this.#covered) this.#record(frame);
      if (this.#streamChanged) this.#frameBase = presentedFrames - 1;
      this.#streamChanged = false;
      const shown = this.#current !== null && this.#video.srcObject === this.#current;
      if (shown) {
        this.facts.presentedFrames = presentedFrames - this.#frameBase;
        this.#firstFrame();
      }
      if (this.#counting || !shown) this.#requestFrame();
    });
  }

  #firstFrame() {
    if (this.facts.firstFrameMs !== null) return;
    this.facts.firstFrameMs = Math.round(performance.now() - this.facts.t0);
    this.dispatchEvent(new Event('frame'));
  }
}
