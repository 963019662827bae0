/**
 * Video that keeps a publication alive while its device gives no frames.
 * @module
 */

const BLACK_FRAME_MS = 200;
const REPEAT_MS = 500;
/** Browsers themselves repeat most still screens once a second. */
const STILL_MS = 1500;

/** BlackVideo is a disabled track that needs no camera. */
export class BlackVideo {
  #timer;

  constructor(width = 640, height = 360) {
    const canvas = Object.assign(document.createElement('canvas'), { width, height });
    const context = canvas.getContext('2d', { alpha: false });
    const draw = () => context?.fillRect(0, 0, 1, 1); // a canvas sends a frame for each change
    this.track = canvas.captureStream().getVideoTracks()[0];
    this.track.enabled = false;
    this.#timer = setInterval(draw, BLACK_FRAME_MS);
    draw();
  }

  stop() {
    clearInterval(this.#timer);
    this.track.stop();
  }
}

/**
 * RepeatedVideo provides the track to send for a screen. That is the source itself until it pauses, as a minimized window
 * does. From then on it is a copy that repeats the last frame. Only Chromium can do that in a page.
 */
export class RepeatedVideo {
  /** @type {ReadableStreamDefaultReader<VideoFrame> | null} */
  #reader = null;
  /** @type {WritableStreamDefaultWriter<VideoFrame> | null} */
  #writer = null;
  /** @type {VideoFrame | null} */
  #last = null;
  #lastAt = 0;
  #timer = 0;
  #onChange;

  /** @param {MediaStreamTrack} source @param {() => void} onChange called when track has changed */
  constructor(source, onChange) {
    this.source = source;
    this.track = source;
    this.#onChange = onChange;
    if (!('MediaStreamTrackGenerator' in globalThis)) return;
    this.#reader = new MediaStreamTrackProcessor({ track: source }).readable.getReader();
    this.#timer = window.setInterval(() => this.#repeat(), REPEAT_MS);
    this.#read(this.#reader).catch(() => {}); // the source has ended
  }

  /** Stops reading the source, which keeps running. */
  stop() {
    clearInterval(this.#timer);
    this.#reader?.cancel().catch(() => {});
    this.#last?.close();
    if (this.track !== this.source) this.track.stop();
  }

  /** @param {ReadableStreamDefaultReader<VideoFrame>} reader */
  async #read(reader) {
    for (;;) {
      const { value: frame } = await reader.read();
      if (!frame) return;
      this.#last?.close();
      this.#last = frame;
      this.#lastAt = performance.now();
      this.#write();
    }
  }

  #repeat() {
    if (!this.#last || performance.now() - this.#lastAt < (this.#writer ? REPEAT_MS : STILL_MS)) return;
    if (!this.#writer) {
      const generator = new MediaStreamTrackGenerator({ kind: 'video' });
      generator.contentHint = this.source.contentHint;
      this.#writer = generator.writable.getWriter();
      this.track = generator;
      this.#onChange();
    }
    this.#write();
  }

  #write() {
    if (!this.#last || !this.#writer) return;
    const frame = new VideoFrame(this.#last, { timestamp: Math.round(1000 * performance.now()) });
    this.#writer.write(frame).catch(() => frame.close());
  }
}
