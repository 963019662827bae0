/**
 * The format of an encrypted VP8 or Opus frame: a clear prefix, then the SFrame ciphertext of the whole frame with the
 * prefix as its metadata.
 *
 * The prefix tells the gateway whether a frame is a keyframe, and of what size. It is also invalid on purpose: both
 * codecs decode almost any bytes, so a player without the key would otherwise show and play noise.
 * @module
 */
/** @import { Bytes } from './sframe.js' */
import { concat } from './sframe.js';

// A packet of zero frames (RFC 6716 section 3.4, R5).
const OPUS = [0xfb, 0x00];
// Frame tags whose first partition, of 512 KiB, exceeds the frame (RFC 6386 section 9.1).
const VP8_DELTA = [0xf1, 0xff, 0xff];
const VP8_KEY = [0xf0, 0xff, 0xff];
const VP8_START_CODE = [0x9d, 0x01, 0x2a];
const VP8_KEY_HEADER_LENGTH = 10; // the tag, the start code, the width and the height

/** @param {string} kind @param {Bytes} frame plain or encrypted; both have the same prefix @returns {Bytes} */
function prefixOf(kind, frame) {
  if (kind === 'audio') return concat(OPUS);
  const isKeyframe = (frame[0] & 1) === 0 && VP8_START_CODE.every((byte, i) => frame[VP8_KEY.length + i] === byte);
  return isKeyframe ? concat(VP8_KEY, frame.subarray(VP8_KEY.length, VP8_KEY_HEADER_LENGTH)) : concat(VP8_DELTA);
}

/** @typedef {(metadata: Bytes, data: Bytes) => Promise<Bytes>} Cipher from CallKey */

/** @param {Cipher} encrypt @param {string} kind "audio" or "video" @param {Bytes} frame @returns {Promise<Bytes>} */
export async function encryptFrame(encrypt, kind, frame) {
  const prefix = prefixOf(kind, frame);
  return concat(prefix, await encrypt(prefix, frame));
}

/**
 * Returns the plain frame. It rejects for a frame that was changed, has another key or is not encrypted.
 * @param {Cipher} decrypt @param {string} kind @param {Bytes} frame @returns {Promise<Bytes>}
 */
export async function decryptFrame(decrypt, kind, frame) {
  const prefix = prefixOf(kind, frame);
  if (prefix.some((byte, i) => frame[i] !== byte)) throw new Error('the frame is not encrypted');
  return decrypt(prefix, frame.subarray(prefix.length));
}
