/**
 * The sending side of a direct call: answers the peers that the plan allows, and pauses the publications that the
 * gateway does not need.
 * @module
 */
import { OutgoingLink } from './link.js';
import { allows, isPlainOffer } from './rules.js';

const RELEASE_MS = 12000; // how long a receiver may keep a connection that the plan no longer allows
const OFFER_MS = 1000; // between a peer's offers for one publication, because a page can create only so many connections

/** DirectSender holds at most one connection for each publication and receiver. */
export class DirectSender {
  #call;
  #linkOptions;
  /** @type {Map<OutgoingLink, number>} each connection, and when the plan last allowed it */
  #links = new Map();
  /** @type {Map<string, number>} when recent offers were answered, by peer and publication */
  #answered = new Map();

  /**
   * @param {import('../room/call.js').Call} call
   * @param {() => Pick<import('./link.js').LinkOptions, 'iceServers' | 'encrypting' | 'signal'>} linkOptions
   */
  constructor(call, linkOptions) {
    this.#call = call;
    this.#linkOptions = linkOptions;
  }

  /** @returns {OutgoingLink[]} */
  get links() {
    return [...this.#links.keys()].filter((link) => !link.closed);
  }

  /** @returns {Map<string, import('../publisher/whip.js').Publisher>} the user's publishers that are live at the gateway, by publication */
  get publishers() {
    const { camera, screen, room } = this.#call;
    return new Map(room.publications.flatMap(({ publication, session }) => {
      const publisher = this.#call.isOwn(publication) && [camera, screen].find((p) => p?.hasSession(session));
      return publisher ? [[publication, publisher]] : [];
    }));
  }

  /** @param {string} peer @param {string} id @returns {OutgoingLink | undefined} */
  find(peer, id) {
    return this.links.find((link) => link.peer === peer && link.id === id);
  }

  /**
   * Answers an offer if the plan allows it. Otherwise no peer connection is created, so the peer learns no address.
   * @param {import('./rules.js').Plan} plan
   * @param {string} peer
   * @param {{id: string, publication: string, sdp: string}} offer
   */
  answer(plan, peer, { id, publication, sdp }) {
    const publisher = this.publishers.get(publication);
    if (!publisher || !allows(plan, publication, this.#call.participant, peer) || !isPlainOffer(sdp)) return;
    const [key, now] = [`${peer} ${publication}`, performance.now()];
    for (const [each, at] of this.#answered) if (now - at >= OFFER_MS) this.#answered.delete(each);
    if (this.#answered.has(key)) return;
    this.#answered.set(key, now);
    for (const link of this.links) if (link.peer === peer && link.publication === publication) link.close(false);
    this.#links.set(new OutgoingLink({ ...this.#linkOptions(), id, peer, publication }, sdp, publisher), now);
  }

  /** Applies the plan and the state of the room. @param {import('./rules.js').Plan} plan */
  update(plan) {
    const { camera, screen, room, participant } = this.#call;
    const { publishers } = this;
    const paused = plan.standby.map((publication) => publishers.get(publication));
    for (const publisher of [camera, screen]) publisher?.setStandby(paused.includes(publisher));
    const now = performance.now();
    for (const [link, allowedAt] of this.#links) {
      const publication = room.publications.find((p) => p.publication === link.publication);
      const present = room.participants.some((p) => p.participant === link.peer);
      const revoked = plan.peers.some((peer) => peer.participant === link.peer && !peer.subscribe);
      if (!publication || !present || revoked || ![camera, screen].includes(link.publisher)) link.close(present);
      else if (allows(plan, link.publication, participant, link.peer)) this.#links.set(link, now);
      else if (now - allowedAt > RELEASE_MS) link.close();
      if (link.closed || !publication) this.#links.delete(link);
      else link.syncTracks(publication.muted);
    }
  }

  /** Closes all connections. The receivers learn of it when the user leaves the room. */
  stop() {
    for (const link of this.#links.keys()) link.close(false);
    this.#links.clear();
  }
}
