/**
 * The receiving side of a direct call: moves each publication between the gateway and its sender. The old path plays
 * until the new one has a frame.
 * @module
 */
import { IncomingLink } from './link.js';
import { Health, allows, senderOf } from './rules.js';
import { Reporter, readVideo } from '../player/reports.js';
import { isScreen } from '../room/roster.js';

const ANSWER_MS = 8000; // an offer may be lost, or overtake the plan that allows it; doubled each time, for a slow sender
const CONNECT_MS = 30000; // from the offer until the stream is on screen; the gateway's media plays meanwhile
const RELEASE_MS = 10000; // how long a connection waits for the gateway to replace it
const RETRY_MS = 60000; // after a failure; doubled each time
const FIRST_STALL_RETRY_MS = 5000; // one stall may be a pause of the sender's camera, and says little about the path
const REOPEN_MS = 2000; // after the sender closed the connection; doubled each time

/**
 * @typedef {object} Route the way of one publication to the user
 * @property {string} sender participant
 * @property {string} session of the publication at the gateway
 * @property {'gateway' | 'connecting' | 'swapping' | 'direct' | 'releasing'} state
 * @property {number} since when the link was opened, or its release began
 * @property {IncomingLink | null} link null in the state "gateway"
 * @property {Health} health
 * @property {import('./rules.js').Cause | null} cause of the last fallback
 * @property {number} failures
 * @property {number} retryAt
 * @property {Reporter} [reporter] runs in the state "direct", in which the publication has no session at the gateway
 */

/** @param {import('./rules.js').Cause} cause @param {number} failures before this one @returns {number} milliseconds */
function retryDelay(cause, failures) {
  if (cause === 'stalled') return failures === 0 ? FIRST_STALL_RETRY_MS : RETRY_MS * 2 ** (failures - 1);
  return (cause === 'closed' ? REOPEN_MS : RETRY_MS) * 2 ** failures;
}

/** DirectReceiver fires "change" when the path of a publication has changed. */
export class DirectReceiver extends EventTarget {
  #call;
  #linkOptions;
  #reportTo;
  /** @type {Map<string, Route>} by publication */
  #routes = new Map();

  /**
   * @param {import('../room/call.js').Call} call
   * @param {() => Pick<import('./link.js').LinkOptions, 'iceServers' | 'encrypting' | 'signal'>} linkOptions
   * @param {Pick<import('../player/reports.js').Source, 'url' | 'token'>} reportTo
   */
  constructor(call, linkOptions, reportTo) {
    super();
    this.#call = call;
    this.#linkOptions = linkOptions;
    this.#reportTo = reportTo;
  }

  /** Whether a connection is open or may be opened later. */
  get active() {
    return this.#routes.size > 0;
  }

  /** @returns {{publication: string, path: string, cause: string}[]} the paths for a report */
  get paths() {
    return [...this.#routes].flatMap(([publication, { state, cause }]) => {
      if (state === 'direct') return [{ publication, path: 'direct', cause: 'connected' }];
      return cause ? [{ publication, path: 'gateway', cause }] : [];
    });
  }

  /** @returns {IncomingLink[]} */
  get links() {
    return [...this.#routes.values()].flatMap(({ link }) => link ?? []);
  }

  /** @param {string} peer @param {string} id @returns {IncomingLink | undefined} */
  find(peer, id) {
    return this.links.find((link) => link.peer === peer && link.id === id);
  }

  /** Opens the connections that the plan allows, and releases the others. @param {import('./rules.js').Plan} plan */
  update(plan) {
    const { room, participant, receiver } = this.#call;
    // With many publications, the speaker sessions carry all audio, so a direct connection would play it twice.
    /** @param {string} name @param {string} sender */
    const allowed = (name, sender) => !receiver.large && allows(plan, name, sender, participant);
    const now = performance.now();
    for (const [name, route] of this.#routes) {
      const publication = room.publications.find((p) => p.publication === name);
      if (!publication || !this.#call.can('subscribe') || !room.participants.some((p) => p.participant === route.sender)) {
        this.#remove(name, route);
        continue;
      }
      route.reporter?.update();
      // A moderator's mute must not depend on the sender's page.
      for (const track of route.link?.stream.getTracks() ?? []) track.enabled = !publication.muted[/** @type {'audio' | 'video'} */ (track.kind)];
      if (route.session !== publication.session || !allowed(name, route.sender)) {
        if (route.link) this.#fallBack(name, route, 'mode');
        else if (route.session !== publication.session || now >= route.retryAt) this.#routes.delete(name);
      } else if (route.link?.closed) this.#fallBack(name, route, 'closed');
      if (route.state === 'releasing' && now - route.since > RELEASE_MS) this.#close(name, route);
    }
    for (const { publication: name, session } of room.publications) {
      const sender = senderOf(plan, name);
      if (!allowed(name, sender) || !this.#call.can('subscribe') || this.#call.isOwn(name)) continue;
      const route = this.#routes.get(name);
      if (!route || (!route.link && now >= route.retryAt)) this.#connect(name, { sender, session, cause: route?.cause ?? null, failures: route?.failures ?? 0 });
    }
  }

  /** @param {string} name @param {Pick<Route, 'sender' | 'session' | 'cause' | 'failures'>} route */
  #connect(name, route) {
    const id = crypto.getRandomValues(new Uint32Array(2)).join('-');
    const link = new IncomingLink({ ...this.#linkOptions(), id, peer: route.sender, publication: name }, isScreen(name));
    this.#routes.set(name, { ...route, state: 'connecting', since: performance.now(), link, health: new Health(isScreen(name)), retryAt: 0 });
  }

  /** Reads the statistics of each connection, to find those that have come up or failed. */
  async check() {
    await Promise.all([...this.#routes].map(async ([name, route]) => {
      const { link } = route;
      if (!link || link.closed || route.state === 'releasing') return;
      const counters = await link.counters();
      if (route.link !== link || link.closed) return;
      const now = performance.now();
      const has = { audio: link.stream.getAudioTracks().length > 0, video: link.stream.getVideoTracks().length > 0 };
      if (route.state === 'direct') {
        const cameraOff = this.#call.room.participants.find((p) => p.participant === route.sender)?.state?.camera === false;
        const cause = route.health.check(counters, isScreen(name) ? { audio: false, video: has.video } : { ...has, video: has.video && !cameraOff }, now);
        if (cause) this.#fail(name, route, cause);
      } else if (!link.pc.remoteDescription && now - route.since > ANSWER_MS * 2 ** route.failures) this.#fallBack(name, route, 'closed');
      else if (now - route.since > CONNECT_MS) this.#fallBack(name, route, 'unreachable');
      else if (route.state === 'connecting' && counters[has.video ? 'video' : 'audio'] > 0) this.#show(name, route, link);
    }));
  }

  /** @param {string} name @param {Route} route @param {IncomingLink} link */
  async #show(name, route, link) {
    route.state = 'swapping';
    if (!await this.#call.receiver.setSource(name, link.stream, link.pc) || route.state !== 'swapping') return;
    route.state = 'direct';
    const moving = () => !isScreen(name) && !this.#call.isVideoOff(name);
    route.reporter = new Reporter({ ...this.#reportTo, read: () => readVideo(link.pc), moving, standalone: true, publication: name });
    this.dispatchEvent(new Event('change'));
  }

  /**
   * Falls back from a connection that has failed. The sender's screen follows its camera, because it takes the same
   * path and would notice the failure later.
   * @param {string} name @param {Route} route @param {import('./rules.js').Cause} cause
   */
  #fail(name, route, cause) {
    for (const [other, each] of this.#routes) if (other === name || (each.sender === route.sender && isScreen(other))) this.#fallBack(other, each, cause);
  }

  /** @param {string} name @param {Route} route @param {import('./rules.js').Cause} cause */
  async #fallBack(name, route, cause) {
    const { link } = route;
    if (!link || route.state === 'releasing') return;
    const now = performance.now();
    const delay = cause === 'mode' ? 0 : retryDelay(cause, route.failures++);
    route.reporter?.end();
    Object.assign(route, { state: 'releasing', since: now, cause, retryAt: now + delay });
    this.dispatchEvent(new Event('change')); // the report ends the sender's standby while the new session connects
    await this.#call.receiver.setSource(name, null);
    if (route.link === link) this.#close(name, route);
  }

  /** @param {string} name @param {Route} route */
  #close(name, route) {
    const { link } = route;
    route.reporter?.end();
    Object.assign(route, { state: 'gateway', link: null });
    if (link) this.#call.receiver.dropSource(name);
    link?.close();
  }

  /** @param {string} name @param {Route} route */
  #remove(name, route) {
    this.#routes.delete(name);
    this.#close(name, route);
    this.dispatchEvent(new Event('change'));
  }

  /** Closes all connections. The senders learn of it when the user leaves the room. */
  stop() {
    for (const { link, reporter } of this.#routes.values()) {
      reporter?.end();
      link?.close(false);
    }
    this.#routes.clear();
  }
}
