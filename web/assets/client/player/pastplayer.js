/**
 * Plays the stored past of a room by date. Times are milliseconds since 1970.
 * @module
 */
/** @import Hls from 'hls.js' */
/** @import { Segment } from './hlssegments.js' */
import { sleep } from '../signals.js';
import { HLSPlayer } from './hlsplayer.js';
import { fetchSegments } from './hlssegments.js';
import { Problem } from '../problem.js';
import { MAX_LAG_MS } from './timeline.js';

const HOUR_MS = 3600000;
const PLAYLIST_MS = 12 * HOUR_MS; // the most that the node serves
const END_MARGIN_MS = 2000; // how far the dates of the media may differ from those of a span
const TICK_MS = 1000;
const GROWTH_POLL_MS = 3000;
const MIN_RANGE_MS = 500; // less is not worth a playlist of its own
const HAVE_FUTURE_DATA = 3; // a readyState
const HOLD_BACK = 3; // target durations from the end of a growing playlist (RFC 8216 section 6.3.3)
const START_GAP_S = 1.2; // Chromium skips a gap of up to 1 s at the start of the media
const ROUNDING_S = 0.001; // of the element's time

const NOT_STORED = { title: 'This part of the stream is not available.', detail: 'It has expired, or you do not have access to it.', next: 'Choose another time.' };
const UNREACHABLE = { ...NOT_STORED, detail: 'The server that stores it does not respond.' };

/** @typedef {{from: number, to: number}} Range */

/**
 * PastPlayer plays one playlist in each attempt, and continues with the next span. It also fires "finished" after the last
 * span, and "clipend" at the end of its clip.
 *
 * Chromium's own player cannot seek in a playlist that grows. A native player therefore gets a finite range, from the
 * target to the end of what is stored, and the next range when that has ended.
 */
export class PastPlayer extends HLSPlayer {
  #video;
  #timeline;
  #picture;
  /** The time at which the next attempt starts. */
  #target = 0;
  /** @type {Range} what the latest attempt asked for */
  #playlist = { from: 0, to: 0 };
  #reachedEnd = false; // of that playlist's span
  /** @type {(() => Segment[]) | null} null unless the element has a playlist */
  #segments = null;
  /** @type {Segment[] | null} those of the latest attempt's finite range; null with hls.js */
  #nativeSegments = null;
  #targetDurationMs = 6000;
  /** @type {Range | null} the only range to play; its end may be Infinity */
  clip = null;

  /**
   * @param {ConstructorParameters<typeof HLSPlayer>[0]} options
   * @param {import('./timeline.js').Timeline} timeline @param {import('./picturehold.js').PictureHold} picture
   */
  constructor(options, timeline, picture) {
    super(options);
    this.#video = options.video;
    this.#timeline = timeline;
    this.#picture = picture;
  }

  get live() {
    return false;
  }

  /** If there is media at time 0, Chromium may show its first frame before it seeks to the target. A gap prevents that. */
  get timelineOffset() {
    return this.#target - this.#playlist.from > 1000 * START_GAP_S ? START_GAP_S : 0;
  }

  /** The time of the picture, or of the one that is loading. */
  get position() {
    const { currentTime, readyState } = this.#video;
    const segment = readyState > 0 ? this.#segments?.().findLast(({ start }) => start <= currentTime) : null;
    return segment?.programDateTime ? Math.round(segment.programDateTime + 1000 * (currentTime - segment.start)) : this.#target;
  }

  /** The end of the element's playlist, or NaN without one. */
  get #end() {
    const last = this.#video.readyState > 0 ? this.#segments?.().at(-1) : null;
    return last?.programDateTime ? last.programDateTime + 1000 * last.duration : NaN;
  }

  /** Reports whether playback waits at the end of a span that stays open for its publisher to return. */
  #hasRunOut() {
    const { paused, readyState } = this.#video;
    const [end, last] = [this.#end, this.#timeline.spans.at(-1)];
    const waitsAtEnd = !paused && readyState < HAVE_FUTURE_DATA && end - this.position < TICK_MS;
    const mayGrow = !this.#nativeSegments && last?.open && last.from < end && end < this.#playlist.to - END_MARGIN_MS;
    return waitsAtEnd && mayGrow && this.#timeline.now - end > MAX_LAG_MS;
  }

  /**
   * Returns the stored time to which a seek leads, or null if it leads to live.
   * @param {number} time @param {number} position from which the viewer seeks
   */
  destination(time, position) {
    const span = this.#timeline.spans.find(({ to }) => to > time);
    if (!span) return null;
    const nearest = span.open ? Math.max(span.from, span.to - HOLD_BACK * this.#targetDurationMs) : Infinity;
    return time > nearest && time > position ? null : Math.min(Math.max(time, span.from), nearest);
  }

  /** Moves to a time. If the player is stopped, it starts there the next time. @param {number} time */
  seek(time) {
    this.#target = time;
    this.#reachedEnd = false;
    if (this.clip && (time < this.clip.from || time > this.clip.to)) this.clip = null;
    if (time >= this.#playlist.from && time < this.#end) {
      this.#video.currentTime = this.#mediaTime(time);
    } else if (this.running) {
      this.#picture.hold();
      this.#segments = null;
      this.restart();
    }
  }

  /** @param {number} time @returns {number} the element's time for it, in seconds */
  #mediaTime(time) {
    const segments = this.#segments?.() ?? [];
    const segment = segments.findLast(({ programDateTime }) => (programDateTime ?? Infinity) <= time);
    // A native player would skip to the next keyframe, or wait for it forever.
    if (segment?.dependent) return segments.findLast(({ start, dependent }) => start < segment.start && !dependent)?.start ?? 0;
    return segment?.programDateTime ? segment.start + (time - segment.programDateTime) / 1000 : segments[0]?.start ?? 0;
  }

  /** @returns {Range | undefined} the span that has the target, or else the next one */
  #findSpan() {
    const spans = this.#timeline.spans.filter(({ from }) => from < (this.clip?.to ?? Infinity));
    if (!this.#reachedEnd) return spans.find(({ to }) => to > this.#target);
    return spans.find(({ from }) => from > Math.max(this.#playlist.from, this.#target - END_MARGIN_MS));
  }

  /** Waits after a finite range until its span has more, or has stopped growing. @param {AbortSignal} signal */
  async #awaitNextRange(signal) {
    const timeline = this.#timeline;
    const next = this.#target + MIN_RANGE_MS;
    const continues = () => timeline.spans.some(({ from, to }) => from < this.#target && next < to);
    while (continues() && timeline.storedUntil <= next) {
      await sleep(GROWTH_POLL_MS);
      signal.throwIfAborted();
      await timeline.read(signal);
    }
    this.#reachedEnd = !continues();
  }

  /** @param {AbortSignal} signal */
  async locate(signal) {
    const timeline = this.#timeline;
    if (this.#reachedEnd || timeline.spans.length === 0) await timeline.read(signal); // the next span may be new
    if (this.#reachedEnd && this.#nativeSegments) await this.#awaitNextRange(signal);
    signal.throwIfAborted();
    const span = this.#findSpan();
    if (!span && this.#reachedEnd) this.#finish();
    signal.throwIfAborted();
    if (!span) throw new Problem({ status: 404, name: 'not-found' });
    this.#reachedEnd = false;
    this.#nativeSegments = null;
    this.#target = Math.max(this.#target, span.from);
    // Caches share the playlists of whole hours. An earlier span of the same hour must not be selected.
    const hour = this.#target - (this.#target % HOUR_MS);
    this.#playlist = { from: Math.max(hour, span.from), to: hour + PLAYLIST_MS };
    return timeline.url('index.m3u8', this.#playlist.from, this.#playlist.to, signal);
  }

  /** @param {AbortSignal} signal */
  async locateNative(signal) {
    const timeline = this.#timeline;
    await timeline.read(signal);
    const to = Math.min(this.#playlist.to, timeline.storedUntil);
    const from = Math.min(this.#target, to - MIN_RANGE_MS);
    const url = await timeline.url('index.m3u8', from, to, signal);
    const segments = await fetchSegments(url, signal);
    signal.throwIfAborted();
    this.#nativeSegments = segments;
    this.#target = Math.min(this.#target, to - MIN_RANGE_MS);
    this.#playlist.from = from;
    return url;
  }

  /** Reports that nothing more can be played. A clip returns to its start. */
  #finish() {
    if (this.clip && this.clip.to < Infinity) {
      this.seek(this.clip.from);
      this.dispatchEvent(new Event('clipend'));
    } else this.dispatchEvent(new Event('finished'));
  }

  /** @param {Problem} problem */
  noticeFor(problem) {
    if (['not-found', 'dvr-off'].includes(problem.problem)) return NOT_STORED;
    return ['node-unreachable', 'store-unavailable'].includes(problem.problem) ? UNREACHABLE : super.noticeFor(problem);
  }

  /** @param {Hls} hls @param {import('hls.js').LevelDetails} details */
  onPlaylist(hls, details) {
    this.#segments = () => (hls.latestLevelDetails ?? details).fragments;
    this.#targetDurationMs = 1000 * details.targetduration;
    const [start, offset] = [this.#mediaTime(this.#target), hls.config.timelineOffset ?? 0];
    this.#video.currentTime = start;
    // hls.js adds the offset to this position, and ignores a position that is less than the offset.
    hls.startLoad(Math.max(start - offset, offset));
  }

  /** @param {AbortSignal} signal @param {(cause: string) => void} end */
  onAttach(signal, end) {
    const video = this.#video;
    video.addEventListener('loadedmetadata', () => {
      const native = this.#nativeSegments;
      if (native) {
        // The browser has loaded the playlist by itself. If a segment expired meanwhile, or it takes the range for live,
        // the dates do not apply.
        const length = native.reduce((sum, { duration }) => sum + duration, 0);
        if (!(Math.abs(video.duration - length) < 1)) {
          end(Number.isFinite(video.duration) ? 'playlist changed' : 'unseekable');
          return;
        }
        this.#segments = () => native;
        if (this.#mediaTime(this.#target) > 1) hideUntilSeeked(video, signal);
      }
      video.currentTime = this.#mediaTime(this.#target); // hls.js would do so later, and leave the position wrong until then
    }, { signal });
    const offset = this.timelineOffset;
    video.addEventListener('seeking', () => { // the browser's own controls can seek into the gap, where nothing plays
      const start = this.#segments?.()[0]?.start ?? 0;
      if (video.currentTime < Math.min(start, offset) - ROUNDING_S) video.currentTime = start;
    }, { signal });
    video.addEventListener('timeupdate', () => {
      if (this.clip && !video.paused && this.position >= this.clip.to) this.dispatchEvent(new Event('clipend'));
    }, { signal });
    const timer = setInterval(() => { if (this.#hasRunOut()) this.#finish(); }, TICK_MS);
    signal.addEventListener('abort', () => {
      clearInterval(timer);
      if (!this.#segments) return; // a seek has chosen the next target
      const spanContinues = video.ended && this.position > this.#playlist.to - END_MARGIN_MS;
      this.#target = spanContinues ? this.#playlist.to : this.position;
      this.#reachedEnd = video.ended && !spanContinues;
      this.#segments = null;
      if (this.running) this.#picture.hold();
    });
  }
}

/**
 * Hides the first frame of a playlist, which Chromium's own player may show before it seeks. An animation leaves the
 * application's styles alone.
 * @param {HTMLVideoElement} video @param {AbortSignal} signal
 */
function hideUntilSeeked(video, signal) {
  const hiding = video.animate({ filter: 'brightness(0)' }, { fill: 'forwards' });
  video.addEventListener('seeked', () => hiding.cancel(), { signal });
  signal.addEventListener('abort', () => hiding.cancel());
}
