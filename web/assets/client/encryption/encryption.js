/**
 * Encrypts the media of all peer connections of a page, with encoded transforms that run in worker.js.
 * @module
 */
import { encryptPeerConnections } from '../peerconnection.js';

/**
 * The codecs whose frames survive encryption. The packetizers of H264 and AV1 parse the frame, and the gateway unpacks
 * redundant audio.
 */
const CODECS = /^(audio\/opus|video\/(vp8|rtx))$/i;

/** @returns {boolean} whether this browser can encrypt a call. WebCrypto is missing without HTTPS. */
export const canEncrypt = () => 'RTCRtpScriptTransform' in window && Boolean(crypto.subtle);

/**
 * Makes every later peer connection encrypt what it sends, and drop what it cannot decrypt. It rejects if the worker
 * does not start.
 * @param {import('./key.js').CallKey} key
 * @param {() => void} onUndecryptable called about once a second while frames are dropped
 */
export async function startEncryption({ secret, room }, onUndecryptable) {
  const worker = new Worker(workerURL(), { type: 'module' });
  worker.postMessage({ secret, room });
  await new Promise((resolve, reject) => {
    worker.addEventListener('message', ({ data }) => (data === 'ready' ? resolve(undefined) : onUndecryptable()));
    worker.addEventListener('error', () => reject(new Error('the encryption worker did not start')));
  });
  const Encrypting = encryptingClass(worker);
  encryptPeerConnections((configuration) => new Encrypting(configuration));
}

/** Returns the worker's URL in the form that the page's Trusted Types policy requires. */
function workerURL() {
  const url = new URL('worker.js', import.meta.url).href;
  return window.trustedTypes?.createPolicy('encryption-worker', { createScriptURL: () => url }).createScriptURL('') ?? url;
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
