/**
 * The worker that encrypts and decrypts the frames of all senders and receivers of a call. A frame that it cannot
 * process is dropped.
 *
 * It receives one message, with the fields of a CallKey, and responds with "ready". It then posts "undecryptable" about
 * once a second while any receiver's frames fail.
 * @module
 */
/** @import { Bytes } from './sframe.js' */
import { CallKey } from './key.js';
import { decryptFrame, encryptFrame } from './frame.js';

const REPORT_MS = 1000;
const TOLERATED_FAILURES = 5; // consecutive, of one receiver

/** @typedef {{direction: 'send' | 'receive', kind: string}} TransformOptions */
/** @typedef {{options: TransformOptions, readable: ReadableStream, writable: WritableStream}} Transformer */

let reportedAt = -Infinity;

/** @param {CallKey} key @param {string} kind @returns {(frame: Bytes) => Promise<Bytes>} for one receiver */
function receiving(key, kind) {
  const decrypt = key.decryptor('media');
  let failures = 0;
  return async (frame) => {
    try {
      const plain = await decryptFrame(decrypt, kind, frame);
      failures = 0;
      return plain;
    } catch (error) {
      if (++failures > TOLERATED_FAILURES && performance.now() - reportedAt > REPORT_MS) {
        reportedAt = performance.now();
        postMessage('undecryptable');
      }
      throw error;
    }
  };
}

/** @param {Transformer} transformer @param {(frame: Bytes) => Promise<Bytes>} convert */
function pipe({ readable, writable }, convert) {
  /** @param {RTCEncodedAudioFrame | RTCEncodedVideoFrame} frame @param {TransformStreamDefaultController} output */
  const transform = async (frame, output) => {
    try {
      // Empty frames stand for silence or padding, and have nothing to protect.
      if (frame.data.byteLength > 0) frame.data = (await convert(new Uint8Array(frame.data))).buffer;
    } catch {
      return;
    }
    output.enqueue(frame);
  };
  readable.pipeThrough(new TransformStream({ transform })).pipeTo(writable).catch(() => {}); // the connection has closed
}

addEventListener('message', ({ data }) => {
  const key = new CallKey(data.secret, data.room);
  const encrypt = key.encryptor('media'); // one counter for every track, layer and connection
  addEventListener('rtctransform', (event) => {
    const { transformer } = /** @type {Event & {transformer: Transformer}} */ (event);
    const { direction, kind } = transformer.options;
    pipe(transformer, direction === 'send' ? (frame) => encryptFrame(encrypt, kind, frame) : receiving(key, kind));
  });
  postMessage('ready');
}, { once: true });
