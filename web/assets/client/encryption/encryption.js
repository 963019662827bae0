/**
 * Encrypts the media of all peer connections of a call, with encoded transforms that run in worker.js.
 * @module
 */
import { CallKey, isKey } from './key.js';
import { Problem } from '../problem.js';

/**
 * The codecs whose frames survive encryption. The packetizers of H264 and AV1 parse the frame, and the gateway unpacks
 * redundant audio.
 */
const CODECS = /^(audio\/opus|video\/(vp8|rtx))$/i;

/** @throws {Problem} unless this browser can encrypt a call. WebCrypto is missing without HTTPS. */
export function checkSupport() {
  if ('RTCRtpScriptTransform' in window && crypto.subtle) return;
  throw new Problem({ status: 0, name: 'encryption-unsupported', title: 'Encryption needs HTTPS and a browser with RTCRtpScriptTransform.' });
}

/** @param {string} text @param {string} room @returns {Promise<CallKey>} @throws {Problem} */
export async function parseKey(text, room) {
  if (!isKey(text)) throw new Problem({ status: 0, name: 'key-invalid', title: 'The key is not 32 bytes in base64url.' });
  checkSupport();
  return CallKey.parse(text, room);
}

/**
 * Returns a function that creates peer connections which encrypt what they send, and drop what they cannot decrypt.
 * @param {CallKey} key
 * @param {() => void} onUndecryptable called about once a second while frames are dropped
 * @param {AbortSignal} signal ends the worker
 * @returns {Promise<import('../peerconnection.js').Encrypting>} @throws {Problem} if the worker does not start
 */
export async function startEncryption({ secret, room }, onUndecryptable, signal) {
  try {
    signal.throwIfAborted();
    const worker = createWorker(signal);
    signal.addEventListener('abort', () => worker.terminate());
    worker.postMessage({ secret, room });
    await new Promise((resolve, reject) => {
      worker.addEventListener('message', ({ data }) => (data === 'ready' ? resolve(undefined) : onUndecryptable()));
      worker.addEventListener('error', reject);
      signal.addEventListener('abort', reject);
    });
    const Encrypting = encryptingClass(worker);
    return (configuration) => new Encrypting(configuration);
  } catch (error) {
    const detail = error instanceof Error ? error.message : 'Its script is missing, or the Content-Security-Policy of the page forbids it.';
    throw new Problem({ status: 0, name: 'encryption-failed', title: 'The encryption worker did not start.', detail });
  }
}

/**
 * Starts the worker from where this module came from. A bundle never takes it from the node, which would get the key.
 * @param {AbortSignal} signal
 */
function createWorker(signal) {
  const folder = /^(https?:.*\/encryption\/)encryption\.js$/.exec(import.meta.url)?.[1];
  if (!folder) return new Worker(new URL('./worker.js', import.meta.url), { type: 'module' }); // bundlers look for this very expression
  let url = `${folder}worker.js`;
  if (new URL(url).origin !== window.origin) {
    // A worker's script must have the page's origin, but may import from another.
    url = URL.createObjectURL(new Blob([`import ${JSON.stringify(url)};`], { type: 'text/javascript' }));
    signal.addEventListener('abort', () => URL.revokeObjectURL(url));
  }
  return new Worker(window.trustedTypes?.createPolicy('encryption-worker', { createScriptURL: () => url }).createScriptURL('') ?? url, { type: 'module' });
}

/**
 * Removes the attributes of payload types that their media section does not list. Firefox leaves them behind for the
 * codecs that setCodecPreferences excludes, and Chromium then rejects the description.
 * @param {string} sdp
 */
export function withoutStrayAttributes(sdp) {
  /** @type {string[]} */
  let listed = [];
  return sdp.split('\n').filter((line) => {
    if (line.startsWith('m=')) listed = line.trim().split(' ').slice(3);
    const payloadType = /^a=(?:rtcp-fb|fmtp):(\d+) /.exec(line)?.[1];
    return payloadType === undefined || listed.includes(payloadType);
  }).join('\n');
}

/**
 * Returns a class that covers every way to get a sender or receiver. Browsers guarantee that a transform sees the
 * first frame only if it is set in the task that created them.
 * @param {Worker} worker
 */
function encryptingClass(worker) {
  /** @param {RTCPeerConnection} pc */
  const attachTransforms = (pc) => {
    for (const { sender, receiver } of pc.getTransceivers()) {
      const { kind } = receiver.track;
      sender.transform ??= new RTCRtpScriptTransform(worker, { direction: 'send', kind });
      receiver.transform ??= new RTCRtpScriptTransform(worker, { direction: 'receive', kind });
    }
  };
  /** @param {RTCPeerConnection} pc */
  const limitCodecs = (pc) => {
    for (const transceiver of pc.getTransceivers().filter(({ direction }) => direction !== 'stopped')) {
      const codecs = RTCRtpReceiver.getCapabilities(transceiver.receiver.track.kind)?.codecs ?? [];
      transceiver.setCodecPreferences(codecs.filter(({ mimeType }) => CODECS.test(mimeType)));
    }
  };
  return class extends RTCPeerConnection {
    /** @param {RTCConfiguration} configuration */
    constructor(configuration) {
      super(configuration);
      this.addEventListener('track', () => attachTransforms(this));
    }

    /** @param {Parameters<RTCPeerConnection['addTransceiver']>} args */
    addTransceiver(...args) {
      const transceiver = super.addTransceiver(...args);
      attachTransforms(this);
      return transceiver;
    }

    /** @param {Parameters<RTCPeerConnection['addTrack']>} args */
    addTrack(...args) {
      const sender = super.addTrack(...args);
      attachTransforms(this);
      return sender;
    }

    /** @param {RTCSessionDescriptionInit} description */
    async setRemoteDescription({ type, sdp }) {
      await super.setRemoteDescription({ type, sdp: sdp && withoutStrayAttributes(sdp) });
      attachTransforms(this);
    }

    /** @param {any} [options] @returns {Promise<any>} untyped, because the DOM's types include a legacy form with callbacks */
    createOffer(options) {
      limitCodecs(this);
      return super.createOffer(options);
    }

    /** @returns {Promise<any>} see createOffer */
    createAnswer() {
      limitCodecs(this);
      return super.createAnswer();
    }

    /** @param {RTCLocalSessionDescriptionInit} [description] without one, the browser creates the offer or answer */
    setLocalDescription(description) {
      if (!description?.sdp) limitCodecs(this);
      return super.setLocalDescription(description);
    }
  };
}
