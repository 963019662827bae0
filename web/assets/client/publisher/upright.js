/**
 * Makes a publisher send upright pixels instead of a rotation, which many HLS players ignore and an MP4 file cannot change.
 *
 * Without the video orientation extension, libwebrtc asks the browser to turn the frames. Chromium drops them instead,
 * so there the page turns them. Only Chromium has MediaStreamTrackGenerator.
 * @module
 */

const dropsRotatedFrames = () => 'MediaStreamTrackGenerator' in globalThis;

/** Reports whether this browser can send a turned camera without the extension. */
export const canSendUpright = () => !dropsRotatedFrames() || 'rotation' in VideoFrame.prototype;

/** UprightVideo provides the track to send for a source. That is the source itself until one of its frames has a rotation. */
export class UprightVideo {
  /** @type {ReadableStreamDefaultReader<VideoFrame> | null} */
  #reader = null;
  /** @type {WritableStreamDefaultWriter<VideoFrame> | null} */
  #writer = null;
  /** @type {OffscreenCanvas | null} */
  #canvas = null;
  #onChange;
  source;
  track;

  /** @param {MediaStreamTrack} source @param {() => void} onChange called when track has changed */
  constructor(source, onChange) {
    this.source = source;
    this.track = source;
    this.#onChange = onChange;
    if (!dropsRotatedFrames() || source.readyState === 'ended') return;
    this.#reader = new MediaStreamTrackProcessor({ track: source }).readable.getReader();
    this.#run(this.#reader).catch(() => {}); // the source has ended
  }

  /** Stops reading the source, which keeps running. */
  close() {
    this.#reader?.cancel().catch(() => {});
    if (this.track !== this.source) this.track.stop();
  }

  /** @param {ReadableStreamDefaultReader<VideoFrame>} reader */
  async #run(reader) {
    for (;;) {
      const { value: frame } = await reader.read();
      if (!frame) return;
      await this.#forward(frame).catch(() => {}); // a canvas that has lost its context recovers
      frame.close();
    }
  }

  /** @param {VideoFrame} frame */
  async #forward(frame) {
    if (frame.rotation && !this.#writer) {
      const generator = new MediaStreamTrackGenerator({ kind: 'video' });
      generator.contentHint = this.source.contentHint;
      this.#writer = generator.writable.getWriter();
      this.track = generator;
      this.#onChange();
    }
    await this.#writer?.write(frame.rotation ? this.#turn(frame) : frame); // it closes the frame
  }

  /** @param {VideoFrame} frame */
  #turn(frame) {
    const { displayWidth: width, displayHeight: height, timestamp } = frame;
    if (this.#canvas?.width !== width || this.#canvas.height !== height) this.#canvas = new OffscreenCanvas(width, height);
    this.#canvas.getContext('2d', { alpha: false })?.drawImage(frame, 0, 0);
    return new VideoFrame(this.#canvas, { timestamp, alpha: 'discard' });
  }
}
