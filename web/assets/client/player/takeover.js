/**
 * Switches a video element from an old session's stream to a new one's within one animation frame, without dropping a
 * frame. A second element, the cover, hides the switch. The original element stays in place, with all the state that
 * the page, the user and the browser have attached to it.
 * @module
 */

const MAX_OFFSET = 10 * 90000; // RTP ticks; a larger difference means different publishers
const ALIGN_TIMEOUT_MS = 1000; // how long to wait for the two streams to align
const DEFAULT_FRAME_TICKS = 3000; // RTP ticks per frame, until measured
const PRESENT_MS = 200; // a visible element presents a received frame within this time

/**
 * Decides whether to switch, given the frames that the two streams show.
 * @param {number | undefined} oldTimestamp the publisher's timestamp of the old stream's frame
 * @param {number | undefined} newTimestamp the publisher's timestamp of the new stream's frame
 * @param {number} frame RTP ticks per frame
 * @param {number} waitedMs time since the new stream's first frame
 * @returns {'swap' | 'wait' | 'hold'} hold: freeze the old stream until the new one catches up
 */
export function decide(oldTimestamp, newTimestamp, frame, waitedMs) {
  if (oldTimestamp === undefined || newTimestamp === undefined) return 'swap';
  const lead = (newTimestamp - oldTimestamp) | 0; // modulo 2^32
  if (Math.abs(lead) > MAX_OFFSET) return 'swap';
  if (lead >= 0) return lead <= 1.5 * frame || waitedMs > ALIGN_TIMEOUT_MS ? 'swap' : 'wait';
  return waitedMs > ALIGN_TIMEOUT_MS ? 'hold' : 'wait';
}

/**
 * Inserts the cover without moving anything else. A style sheet that already stacks the two is left to do so.
 * @param {HTMLVideoElement} video @param {HTMLVideoElement} cover
 */
export function placeOver(video, cover) {
  const box = (/** @type {HTMLElement} */ element) => JSON.stringify(element.getBoundingClientRect());
  video.after(cover);
  if (box(cover) === box(video)) return;
  cover.style.position = 'absolute';
  const { position, width, height, boxSizing, padding, border, borderRadius, objectFit, transform, zIndex } = getComputedStyle(video);
  Object.assign(cover.style, {
    position: position === 'fixed' ? position : 'absolute', inset: '0 auto auto 0', margin: '0', pointerEvents: 'none',
    width, height, boxSizing, padding, border, borderRadius, objectFit, transform, zIndex,
  });
  const [want, got] = [video.getBoundingClientRect(), cover.getBoundingClientRect()];
  Object.assign(cover.style, { left: `${want.left - got.left}px`, top: `${want.top - got.top}px` });
}

/**
 * @param {HTMLVideoElement} video shows the old session
 * @param {MediaStream} stream of the new session
 * @param {object} options
 * @param {() => number} options.rtpOffset offset of the old session's timestamps from the new one's
 * @param {() => boolean} options.oldGone the old session is gone, so switch at the first video frame or audio
 * @param {() => boolean} options.paused video is paused for lack of bandwidth, so there is no frame to wait for
 * @param {AbortSignal} options.signal cancels the takeover until the switch
 * @param {(frame: VideoFrameCallbackMetadata) => void} options.onFrame called for each frame that the cover shows
 * @param {(missed: number) => void} options.onSwap called at the switch with the number of skipped frames; it must give the
 *     stream to the video element
 * @param {(frame?: VideoFrameCallbackMetadata) => void} options.onEnd called when the video element shows the new stream
 *     itself
 * @returns {Promise<void>} resolves after onSwap; rejects if canceled
 */
export function takeOver(video, stream, { rtpOffset, oldGone, paused, signal, onFrame, onSwap, onEnd }) {
  const cover = /** @type {HTMLVideoElement} */ (video.cloneNode(false));
  for (const name of ['id', 'aria-label', 'autoplay', 'controls', 'poster', 'src']) cover.removeAttribute(name);
  cover.setAttribute('aria-hidden', 'true');
  cover.classList.add('cover');
  cover.style.setProperty('opacity', '0', 'important');
  cover.style.transition = 'none';
  cover.muted = true;
  cover.volume = video.volume;
  cover.srcObject = stream;
  placeOver(video, cover);
  const remove = () => {
    cover.srcObject = null;
    cover.remove();
  };
  const hasFrameCallback = 'requestVideoFrameCallback' in HTMLVideoElement.prototype;

  return new Promise((resolve, reject) => {
    let state = /** @type {'waiting' | 'swapped' | 'over'} */ ('waiting');
    let firstFrameAt = 0;
    let progressAt = performance.now(); // when either element last made progress
    let frame = DEFAULT_FRAME_TICKS;
    /** @type {number | undefined} */
    let oldTimestamp;
    /** @type {number | undefined} */
    let newTimestamp;
    /** @type {VideoFrameCallbackMetadata | undefined} the cover's latest frame */
    let newest;

    function swap() {
      state = 'swapped';
      cover.style.removeProperty('opacity');
      cover.muted = video.muted;
      clearInterval(pollTimer);
      signal.removeEventListener('abort', cancel);
      const lead = oldTimestamp === undefined || newTimestamp === undefined ? 0 : (newTimestamp - oldTimestamp + rtpOffset()) | 0; // modulo 2^32
      onSwap(Math.abs(lead) > MAX_OFFSET ? 0 : Math.max(0, Math.round(lead / frame) - 1));
      if (newest) onFrame(newest);
      // Both elements then play the same audio, so mute the cover.
      video.addEventListener('playing', () => { cover.muted = true; }, { once: true });
      if (!hasFrameCallback) video.addEventListener('playing', () => setTimeout(() => finish(), 100), { once: true });
      setTimeout(() => finish(), 2000); // a hidden video element gets no frame callbacks
      resolve();
    }

    /** @param {VideoFrameCallbackMetadata} [metadata] */
    function finish(metadata) {
      if (state === 'over') return;
      state = 'over';
      remove();
      onEnd(metadata);
    }

    function cancel() {
      if (state !== 'waiting') return;
      state = 'over';
      clearInterval(pollTimer);
      remove();
      if (video.paused) video.play().catch(() => {}); // it was paused by 'hold'
      reject(new Error('given up'));
    }

    /** Reports whether to switch without frames: background pages and audio-only streams present none. */
    function readyWithoutFrames() {
      /** @param {HTMLVideoElement} element */
      const canPlay = (element) => element.readyState >= HTMLMediaElement.HAVE_CURRENT_DATA;
      if (performance.now() - progressAt <= (oldGone() ? PRESENT_MS : ALIGN_TIMEOUT_MS)) return false;
      return canPlay(cover) || !canPlay(video); // if neither plays, switching loses nothing
    }

    function check() {
      if (state !== 'waiting') return;
      if (paused() || readyWithoutFrames()) {
        swap();
        return;
      }
      if (firstFrameAt === 0) return;
      const old = oldTimestamp === undefined ? undefined : oldTimestamp - rtpOffset();
      const decision = oldGone() ? 'swap' : decide(old, newTimestamp, frame, performance.now() - firstFrameAt);
      if (decision === 'swap') swap();
      else if (decision === 'hold' && !video.paused) {
        video.pause();
        cover.muted = video.muted;
      }
    }

    /** @param {number} _ @param {VideoFrameCallbackMetadata} metadata */
    function onOldFrame(_, metadata) {
      const { rtpTimestamp } = metadata;
      if (state === 'over') return;
      progressAt = performance.now();
      if (state === 'swapped') { // the element has the new session now
        if (newTimestamp === undefined || rtpTimestamp === undefined || ((rtpTimestamp - newTimestamp) | 0) >= 0) finish(metadata);
        else video.requestVideoFrameCallback(onOldFrame);
        return;
      }
      const step = oldTimestamp === undefined || rtpTimestamp === undefined ? 0 : rtpTimestamp - oldTimestamp;
      if (step > 0 && step < 90000) frame = step;
      oldTimestamp = rtpTimestamp;
      check();
      video.requestVideoFrameCallback(onOldFrame);
    }

    /** @param {number} _ @param {VideoFrameCallbackMetadata} metadata */
    function onNewFrame(_, metadata) {
      if (state === 'over') return;
      progressAt = performance.now();
      firstFrameAt ||= progressAt;
      newTimestamp = metadata.rtpTimestamp;
      newest = metadata;
      check();
      if (state === 'swapped') onFrame(metadata);
      cover.requestVideoFrameCallback(onNewFrame);
    }

    const pollTimer = setInterval(check, 100); // the old session may be gone by now
    cover.addEventListener('loadeddata', () => { progressAt = performance.now(); });
    signal.addEventListener('abort', cancel);
    if (signal.aborted) return cancel();
    if (hasFrameCallback) {
      video.requestVideoFrameCallback(onOldFrame);
      cover.requestVideoFrameCallback(onNewFrame);
    } else {
      cover.addEventListener('playing', () => {
        firstFrameAt ||= performance.now();
        check();
      });
    }
    cover.play().catch(() => {}); // muted video plays without a user gesture
    return undefined;
  });
}
