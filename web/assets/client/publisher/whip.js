/**
 * A WHIP publisher that sends the tracks of a MediaStream.
 * @module
 */
/** @import { Outcome } from '../connection.js' */
import { Connection } from '../connection.js';
import { encodingsFor, withBitrate } from '../layers.js';
import { withStereo, withoutOrientation } from '../sdp.js';
import { REPLACED, noticeForPublisher } from './notices.js';
import { UprightVideo, canSendUpright } from './upright.js';

const LIVE_TIMEOUT_MS = 4000; // maximum wait for a new session to go live
const POLL_MS = 100;
const MAX_TAKEOVERS = 3; // stops two publishers from replacing each other forever

/**
 * @typedef {object} SendOptions the encoding settings
 * @property {string} codec "" for the browser's own choice, else such as "H264"
 * @property {string} [preferredCodec] without a codec, the one to offer first if the browser has it
 * @property {number} maxBitrate bit/s, of all layers together; 0 for the browser's own limit
 * @property {number} maxFramerate frames per second; 0 for that of the source
 * @property {boolean} simulcast send several layers if the video is large enough when a session starts
 * @property {boolean} stereo Opus with two channels
 * @property {boolean} [upright] turn the pixels of a turned camera
 */

/** Publisher sends at most one audio and one video track. */
export class Publisher extends Connection {
  /** @type {MediaStream} */
  #stream;
  /** @type {MediaStreamTrack[]} as they were last passed; the caller may have changed its stream since */
  #tracks;
  /** @type {SendOptions} */
  #sending;
  /** @type {{rid: string | null} | null} the highest layer that any viewer needs; null until the gateway reports it */
  demand = null;
  /** @type {RTCPeerConnection | null} the connection that is on standby */
  #paused = null;
  #pausing = Promise.resolve(); // serializes setParameters
  #sendsUpright;
  #munge;
  /** @type {UprightVideo | null} */
  #upright = null;

  /**
   * @param {object} options
   * @param {string} options.url /whip/{room} or /whip/{room}/{publication}
   * @param {() => string | Promise<string>} options.token
   * @param {MediaStream} options.stream
   * @param {SendOptions} options.sending
   * @param {() => RTCIceServer[]} [options.iceServers]
   */
  constructor({ url, token, stream, sending, iceServers }) {
    /** @param {string} sdp */
    const munge = (sdp) => (sending.stereo ? withStereo(sdp) : sdp);
    const sendsUpright = Boolean(sending.upright) && canSendUpright();
    super({ url, token, iceServers, role: 'publisher', offered: munge, prepare: (pc) => this.#prepare(pc) });
    this.#stream = stream;
    this.#tracks = stream.getTracks();
    this.#sending = sending;
    this.#sendsUpright = sendsUpright;
    this.#munge = munge;
    this.addEventListener('state', () => { if (this.state === 'stopped' || this.state === 'refused') this.#closeUpright(); });
  }

  /** @param {RTCPeerConnection} _pc @param {import('../session.js').Session} session */
  onAnswer(_pc, session) {
    session.answer = this.#munge(this.#sendsUpright ? withoutOrientation(session.answer) : session.answer);
  }

  /** @param {Outcome} outcome @param {number} takeovers @returns {Outcome} */
  review(outcome, takeovers) {
    if (takeovers > MAX_TAKEOVERS) return { refused: true, notice: REPLACED };
    const { problem } = outcome;
    if (!problem) return outcome;
    // A publisher that lost its network may briefly conflict with its own old session.
    const refused = problem.status === 409 ? !this.facts.history.some((entry) => entry.state === 'connected') : outcome.refused;
    return { refused, notice: noticeForPublisher(problem), problem };
  }

  /** The tracks that are sent. */
  get stream() {
    return this.#stream;
  }

  /** @returns {Readonly<SendOptions>} */
  get sending() {
    return this.#sending;
  }

  /** Whether the current session is on standby. */
  get standby() {
    return this.#paused !== null && this.#paused === this.pc;
  }

  /**
   * Stops or resumes encoding and sending, while the session stays connected. A later session starts by sending.
   * @param {boolean} standby
   */
  setStandby(standby) {
    const { pc } = this;
    if (!pc || standby === this.standby) return;
    this.#paused = standby ? pc : null;
    this.#pausing = this.#pausing.then(async () => {
      await Promise.all(pc.getSenders().map((sender) => {
        const parameters = sender.getParameters();
        for (const encoding of parameters.encodings) encoding.active = !standby;
        return sender.setParameters(parameters);
      }));
    }).catch(() => { if (!standby && pc === this.pc) this.#paused = pc; }); // the next call tries again
  }

  onSession() {
    this.demand = null;
  }

  /** @param {string} type @param {object} data */
  onEvent(type, data) {
    if (type === 'demand') this.demand = /** @type {{rid: string | null}} */ (data);
  }

  /** @param {RTCPeerConnection} pc */
  #prepare(pc) {
    const [audio] = this.#stream.getAudioTracks();
    const [video] = this.#stream.getVideoTracks();
    // Offer both kinds even without a track, so that adding one later needs no new session.
    // Such a section stays outside of the stream, which tells the gateway not to list it in HLS.
    /** @param {MediaStreamTrack | undefined} track @returns {RTCRtpTransceiverInit} */
    const init = (track) => ({ direction: 'sendonly', streams: track ? [this.#stream] : [] });
    // Browsers send redundant audio (RFC 2198) only if it comes first.
    offerFirst(pc.addTransceiver(audio ?? 'audio', init(audio)), RTCRtpReceiver.getCapabilities?.('audio'), 'audio/red');
    const sendEncodings = encodingsFor(video?.getSettings().width ?? 0, this.#sending);
    const transceiver = pc.addTransceiver(this.#trackToSend('video') ?? 'video', { ...init(video), sendEncodings });
    const { codec, preferredCodec } = this.#sending;
    if (codec) requireCodec(transceiver, codec);
    else if (preferredCodec) offerFirst(transceiver, RTCRtpSender.getCapabilities?.('video'), `video/${preferredCodec}`);
  }

  /**
   * Sends the same tracks on both sessions until the new one is live.
   * @param {import('../connection.js').Leg} old
   * @param {import('../connection.js').Leg} next
   * @param {{gone: () => boolean, signal: AbortSignal}} options
   */
  async takeOver(old, next, options) {
    await super.takeOver(old, next, options);
    await this.#waitUntilLive(next, options);
    if (options.signal.aborted) throw new Error('the new session was lost before it went live');
    for (const { sender, receiver } of next.pc.getTransceivers()) { // they may have changed meanwhile
      await sender.replaceTrack(this.#trackToSend(receiver.track.kind));
    }
  }

  /**
   * Waits until viewers receive the new session's media, which takes a keyframe. Until then they see the old session.
   * @param {import('../connection.js').Leg} leg
   * @param {{gone: () => boolean, signal: AbortSignal}} options
   */
  async #waitUntilLive(leg, { gone, signal }) {
    for (const start = performance.now(); performance.now() - start < LIVE_TIMEOUT_MS && !gone() && !signal.aborted;) {
      const status = await leg.session.status();
      if (!status || status.tracks?.length) return; // other servers have no status resource
      await new Promise((resolve) => { setTimeout(resolve, POLL_MS); });
    }
  }

  /**
   * Replaces the tracks without a new session.
   * @param {MediaStream} stream a kind that it lacks is no longer sent
   */
  async replaceTracks(stream) {
    const tracks = stream.getTracks();
    if (tracks.length === this.#tracks.length && tracks.every((track) => this.#tracks.includes(track))) return;
    this.#tracks = tracks;
    this.#stream = new MediaStream(tracks);
    if (this.pc?.signalingState === 'closed') return; // the next attempt uses them
    for (const kind of ['audio', 'video']) await this.#updateSender(kind);
  }

  /** @param {string} kind */
  async #updateSender(kind) {
    await this.#sender(kind)?.replaceTrack(this.#trackToSend(kind));
  }

  /** @param {string} kind @returns {MediaStreamTrack | null} */
  #trackToSend(kind) {
    const source = this.#stream.getTracks().find((track) => track.kind === kind) ?? null;
    if (kind !== 'video' || !this.#sendsUpright) return source;
    if (source !== this.#upright?.source) this.#closeUpright();
    if (!source) return null;
    this.#upright ??= new UprightVideo(source, () => this.#updateSender(kind).catch(() => {})); // a later session takes the new track
    return this.#upright.track;
  }

  #closeUpright() {
    this.#upright?.close();
    this.#upright = null;
  }

  /** @param {string} kind @returns {RTCRtpSender | undefined} */
  #sender(kind) {
    // The receiver's track identifies the kind even while nothing is sent.
    return this.pc?.getTransceivers().find((t) => t.receiver.track.kind === kind)?.sender;
  }

  /** Changes the limits of the video, also for later sessions. @param {Partial<Pick<SendOptions, 'maxBitrate' | 'maxFramerate'>>} limits */
  async setLimits({ maxBitrate = this.#sending.maxBitrate, maxFramerate = this.#sending.maxFramerate }) {
    if (maxBitrate === this.#sending.maxBitrate && maxFramerate === this.#sending.maxFramerate) return;
    Object.assign(this.#sending, { maxBitrate, maxFramerate });
    const sender = this.#sender('video');
    if (!sender || this.pc?.signalingState === 'closed') return;
    const parameters = sender.getParameters();
    if (parameters.encodings.length === 0) return;
    parameters.encodings = withBitrate(parameters.encodings, maxBitrate).map((encoding) => ({ ...encoding, maxFramerate: maxFramerate || undefined }));
    await sender.setParameters(parameters);
  }
}

/** @returns {string[]} video codecs this browser can send, such as "H264" */
export function sendableCodecs() {
  const codecs = globalThis.RTCRtpSender?.getCapabilities?.('video')?.codecs ?? [];
  const names = new Set(codecs.map((codec) => codec.mimeType.slice('video/'.length).toUpperCase()));
  return ['H264', 'VP8', 'VP9', 'AV1'].filter((name) => names.has(name));
}

/**
 * Moves a codec to the front of the offer, if the browser supports it.
 * @param {RTCRtpTransceiver} transceiver @param {RTCRtpCapabilities | null | undefined} capabilities @param {string} mimeType
 */
function offerFirst(transceiver, capabilities, mimeType) {
  const codecs = capabilities?.codecs ?? [];
  const first = codecs.filter((codec) => codec.mimeType.toLowerCase() === mimeType.toLowerCase());
  try {
    if (first.length > 0) transceiver.setCodecPreferences?.([...first, ...codecs.filter((codec) => !first.includes(codec))]);
  } catch {
    // A browser may refuse a list with a codec that it can send but not receive. Its own order works too.
  }
}

/**
 * Offers only the named codec, plus RTX and FEC, so that the answer cannot select another.
 * @param {RTCRtpTransceiver} transceiver
 * @param {string} name such as "H264"
 */
function requireCodec(transceiver, name) {
  const codecs = RTCRtpSender.getCapabilities('video')?.codecs ?? [];
  const matching = codecs.filter((codec) => codec.mimeType.toLowerCase() === `video/${name.toLowerCase()}`);
  if (matching.length === 0) throw new Error(`This browser cannot send ${name}.`);
  const auxiliary = codecs.filter((codec) => /\/(rtx|red|ulpfec|flexfec-03)$/i.test(codec.mimeType));
  transceiver.setCodecPreferences([...matching, ...auxiliary]);
}
