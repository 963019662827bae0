/**
 * Detects that the video of an HLS stream changes its rotation.
 * @module
 */
/** @import { default as Hls, Fragment } from 'hls.js' */

const HEAD_BYTES = 512; // of an initialization section, which include the tkhd box
const MATRIX_OFFSET = 44; // from the type of that box (ISO/IEC 14496-12 section 8.3.2)
const MATRIX_BYTES = 36;

/** @param {Fragment} segment @returns {string} the bytes of its track's matrix, or '' if they are not known */
function matrixOf({ initSegment }) {
  const head = String.fromCharCode(...initSegment?.data?.subarray(0, HEAD_BYTES) ?? []);
  const start = head.indexOf('tkhd') + MATRIX_OFFSET;
  return head.slice(start, start + MATRIX_BYTES);
}

/**
 * Calls back when playback reaches a segment with another rotation than the first that was loaded. Browsers keep that
 * one for as long as the element has its source.
 * @param {Hls} hls @param {typeof Hls.Events} events @param {(segment: Fragment) => void} callback
 */
export function onRotation(hls, events, callback) {
  let first = '';
  hls.on(events.BUFFER_APPENDING, (_, { type, frag }) => { if (type === 'video') first ||= matrixOf(frag); });
  hls.on(events.FRAG_CHANGED, (_, { frag }) => {
    const matrix = matrixOf(frag);
    if (first && matrix && matrix !== first) callback(frag);
  });
}
