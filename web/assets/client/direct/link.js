/**
 * The two ends of a direct connection. Like a WHEP session, it carries one publication to one receiver, which makes the
 * offer. So offers never collide, and each direction can fail by itself.
 * @module
 */
import { createPeerConnection } from '../peerconnection.js';
import { withStereo } from '../sdp.js';

const MAX_CANDIDATES = 50; // from the other end

/**
 * @typedef {object} LinkOptions
 * @property {string} id chosen by the receiver
 * @property {string} peer the participant at the other end
 * @property {string} publication
 * @property {RTCIceServer[]} iceServers
 * @property {import('../peerconnection.js').Encrypting} encrypting
 * @property {(to: string, kind: string, body: object) => Promise<unknown>} signal sends an addressed message
 */

/** Link is what both ends have in common. */
class Link {
  #signal;
  #candidates = 0;
  /** @type {Promise<void>} the steps of the negotiation, in order */
  #steps = Promise.resolve();
  /** Whether the connection has been closed, or cannot be negotiated. */
  closed = false;

  /** @param {LinkOptions} options */
  constructor({ id, peer, publication, iceServers, encrypting, signal }) {
    this.id = id;
    this.peer = peer;
    this.publication = publication;
    this.#signal = signal;
    this.pc = createPeerConnection({ bundlePolicy: 'max-bundle', iceServers }, encrypting);
    this.pc.addEventListener('icecandidate', ({ candidate }) => {
      if (candidate?.candidate) this.step(() => this.send('candidate', { candidate: candidate.toJSON() }));
    });
  }

  /** Runs an action after the earlier ones. If it fails, the link closes. @param {() => unknown} action */
  step(action) {
    this.#steps = this.#steps.then(async () => { if (!this.closed) await action(); }).catch(() => this.close());
  }

  /** Sends a message to the other end. The receiver's timeout covers a lost one. @param {string} kind @param {object} [body] */
  send(kind, body = {}) {
    this.#signal(this.peer, `direct.${kind}`, { id: this.id, ...body }).catch(() => {});
  }

  /** @param {RTCIceCandidateInit} candidate */
  addCandidate(candidate) {
    if (++this.#candidates <= MAX_CANDIDATES) this.step(() => this.pc.addIceCandidate(candidate).catch(() => {})); // another may work
  }

  /** @param {boolean} [notify] whether to tell the other end */
  close(notify = true) {
    if (this.closed) return;
    this.closed = true;
    if (notify) this.send('close');
    this.pc.close();
  }
}

/** IncomingLink receives a peer's publication. */
export class IncomingLink extends Link {
  sends = false;
  /** The tracks that the peer sends. It is complete before any media arrives. */
  stream = new MediaStream();

  /** @param {LinkOptions} options @param {boolean} stereo */
  constructor(options, stereo) {
    super(options);
    this.pc.addEventListener('track', ({ track }) => this.stream.addTrack(track));
    this.step(async () => {
      for (const kind of ['audio', 'video']) this.pc.addTransceiver(kind, { direction: 'recvonly' });
      const { sdp: offer = '' } = await this.pc.createOffer();
      const sdp = stereo ? withStereo(offer) : offer;
      await this.pc.setLocalDescription({ type: 'offer', sdp });
      this.send('offer', { publication: this.publication, sdp });
    });
  }

  /** @param {string} sdp */
  accept(sdp) {
    this.step(() => this.pc.setRemoteDescription({ type: 'answer', sdp }));
  }

  /** @returns {Promise<import('./rules.js').Counters>} */
  async counters() {
    const counters = { audio: 0, video: 0, received: 0, lost: 0 };
    for (const stat of (await this.pc.getStats().catch(() => new Map())).values()) {
      if (stat.type !== 'inbound-rtp') continue;
      if (stat.kind === 'audio') counters.audio += stat.packetsReceived ?? 0;
      else counters.video += stat.framesDecoded ?? 0;
      counters.received += stat.packetsReceived ?? 0;
      counters.lost += stat.packetsLost ?? 0;
    }
    return counters;
  }
}

/** OutgoingLink sends one of the user's publications to a peer. */
export class OutgoingLink extends Link {
  sends = true;
  /** @type {Map<string, RTCRtpSender>} by kind */
  #senders = new Map();

  /** @param {LinkOptions} options @param {string} offer @param {import('../publisher/whip.js').Publisher} publisher has the tracks */
  constructor(options, offer, publisher) {
    super(options);
    this.publisher = publisher;
    this.step(async () => {
      await this.pc.setRemoteDescription({ type: 'offer', sdp: offer });
      // The peer's own media needs a connection that the plan allows.
      for (const transceiver of this.pc.getTransceivers()) transceiver.direction = 'inactive';
      const { stream } = publisher;
      for (const track of stream.getTracks()) this.#senders.set(track.kind, this.pc.addTrack(track, stream));
      await this.pc.setLocalDescription(await this.pc.createAnswer());
      this.send('answer', { sdp: this.pc.localDescription?.sdp });
      await this.#limitVideo(publisher.sending);
    });
  }

  /** @param {import('../publisher/whip.js').SendOptions} sending */
  async #limitVideo({ maxBitrate, maxFramerate }) {
    const sender = this.#senders.get('video');
    const parameters = sender?.getParameters();
    if (!sender || !parameters?.encodings.length) return;
    Object.assign(parameters.encodings[0], maxBitrate > 0 && { maxBitrate }, maxFramerate > 0 && { maxFramerate });
    await sender.setParameters(parameters);
  }

  /**
   * Follows the publisher's tracks, without those that a moderator has muted. If a kind of track comes or goes, the link
   * closes, and the peer opens another.
   * @param {{audio: boolean, video: boolean}} muted
   */
  syncTracks(muted) {
    this.step(async () => {
      const tracks = this.publisher.stream.getTracks();
      if (tracks.length !== this.#senders.size || tracks.some((track) => !this.#senders.has(track.kind))) this.close();
      for (const track of this.closed ? [] : tracks) {
        const wanted = muted[/** @type {'audio' | 'video'} */ (track.kind)] ? null : track;
        const sender = this.#senders.get(track.kind);
        if (sender?.track !== wanted) await sender?.replaceTrack(wanted);
      }
    });
  }
}
