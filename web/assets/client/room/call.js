/**
 * A call: publishes the user's media, plays the other publications in the room and follows the room's events. It does
 * not touch the DOM, apart from the media elements that it is given.
 * @module
 */
/** @import { Problem } from '../problem.js' */
import { request } from '../request.js';
import { LocalParticipant } from './participant.js';
import { Receiver } from './receiver.js';
import { emptyRoom, keyOf, reduce, withoutMix } from './roster.js';
import { Publisher } from '../publisher/whip.js';
import { ownPublications } from './membership.js';
import { NOTICES, noticeForEnd, noticeForRejection } from './notices.js';

const RECENT_RENEWAL_MS = 10000; // a rejection this soon after a renewal is not retried
const CROWDED = 200; // sessions and participants
const BATCH_MS = 100;

/**
 * @typedef {object} Events the detail of each event of a Call
 * @property {undefined} room
 * @property {import('./roster.js').RoomEvent} event
 * @property {{from: string, kind: string, body: unknown}} signal
 * @property {undefined} up
 * @property {undefined} down
 * @property {{which: 'camera' | 'screen', change: import('../connection.js').Change}} publishing
 * @property {import('../problem.js').Notice} ended
 */

/**
 * Call fires "event" for each of the room's events, "signal" for a message to this participant alone,
 * "room" after changes to the room, "up" and "down" when the event stream connects and disconnects,
 * "publishing" with {which, change} when one of the user's publications changes state, and finally "ended" with a
 * Notice as detail.
 */
export class Call extends EventTarget {
  #membership;
  #self;
  #own;
  #stopped = false;
  #batchTimer = 0;
  #renewedAt = -Infinity;
  #state = { microphone: true, camera: true };
  /** @type {import('./roster.js').Room} */
  room = emptyRoom();
  /** @type {Publisher | null} */
  camera = null;
  /** @type {Publisher | null} */
  screen = null;

  /**
   * @param {object} options
   * @param {import('./membership.js').Membership} options.membership must have joined already
   * @param {string} options.name the user's display name
   * @param {import('./receiver.js').Elements} options.elements
   * @param {import('../peerconnection.js').Encrypting} options.encrypting
   */
  constructor({ membership, name, elements, encrypting }) {
    super();
    this.#membership = membership;
    this.name = name;
    this.encrypting = encrypting;
    this.#own = ownPublications(membership.whip, membership.identity);
    this.receiver = new Receiver({ membership, own: [this.#own.camera.name, this.#own.screen.name], elements, encrypting, isVideoOff: (publication) => this.isVideoOff(publication) });
    this.#self = new LocalParticipant(membership);
    this.setState({ name, publication: this.#own.camera.name, ...this.#state });
    this.#listen();
  }

  /** @returns {string} the user's key in people() */
  get key() {
    const mine = this.room.publications.find((p) => p.publication === this.#own.camera.name);
    return mine && !mine.identity ? mine.publication : keyOf(this.room, this.#membership.identity, this.#ownEntry()?.claimed);
  }

  /** This tab's id in room.participants, or ''. */
  get participant() {
    return this.#self.id;
  }

  /** Returns this tab's participant, or else one of its sessions. */
  #ownEntry() {
    const listed = this.room.participants.find((p) => p.participant === this.participant);
    if (listed) return listed;
    const connections = [this.camera, this.screen, ...this.receiver.connections];
    return this.room.sessions.find((s) => s.identity === this.#membership.identity && connections.some((c) => c?.hasSession(s.session)));
  }

  /**
   * Reports whether the sender is the user. A guest can claim an identity that another participant has proved.
   * @param {{identity?: string, claimed?: boolean}} sender
   */
  #isUser({ identity, claimed }) {
    if (identity !== this.#membership.identity) return false;
    const own = this.#ownEntry();
    return !own || Boolean(own.claimed) === Boolean(claimed);
  }

  /** The current room token. */
  get token() {
    return this.#membership.token;
  }

  /** @param {'publish' | 'subscribe'} grant @returns {boolean} whether the room token has it; a renewal may change that */
  can(grant) {
    return this.#membership.grants.includes(grant);
  }

  /** The public ID of the session that publishes the user's camera, or ''. */
  get session() {
    return this.room.publications.find((p) => p.publication === this.#own.camera.name)?.session ?? '';
  }

  /** @param {string} publication @returns {boolean} whether the user publishes it */
  isOwn(publication) {
    return publication === this.#own.camera.name || publication === this.#own.screen.name;
  }

  /** @param {string} publication @returns {boolean} whether its publisher or a moderator has turned its video off */
  isVideoOff(publication) {
    return this.room.publications.some((p) => p.publication === publication && p.muted.video)
      || this.room.participants.some(({ state }) => state?.publication === publication && state.camera === false);
  }

  /** @param {import('./roster.js').Message} message @returns {boolean} whether the user sent it */
  isMine({ data }) {
    return data.identity ? this.#isUser(data) : data.body?.publication === this.#own.camera.name;
  }

  /** @template {keyof Events} Type @param {Type} type @param {(detail: Events[Type]) => void} listener */
  on(type, listener) {
    this.addEventListener(type, (event) => listener(/** @type {CustomEvent} */ (event).detail));
  }

  start() {
    this.#self.events.start();
  }

  #listen() {
    const { events } = this.#self;
    events.addEventListener('event', (event) => this.#onEvent(/** @type {CustomEvent} */ (event).detail));
    for (const type of ['up', 'down']) events.addEventListener(type, () => this.dispatchEvent(new Event(type)));
    events.addEventListener('refused', (event) => this.#onRefused(/** @type {CustomEvent} */ (event).detail, () => events.start()));
    this.receiver.addEventListener('change', () => this.#onChange());
    this.receiver.addEventListener('refused', (event) => {
      const { problem, retry } = /** @type {CustomEvent} */ (event).detail;
      this.#onRefused(problem, retry);
    });
    this.#membership.addEventListener('renewed', () => this.#onRenewed());
    this.#membership.addEventListener('lost', (event) => this.end(noticeForRejection(/** @type {CustomEvent} */ (event).detail)));
  }

  /** @param {import('./roster.js').RoomEvent} event */
  #onEvent(event) {
    if (this.#stopped) return;
    const notice = this.#endNotice(event);
    const before = this.room;
    this.room = withoutMix(reduce(before, event));
    if (notice) this.#endUnlessNarrowed(notice);
    if (this.#stopped) return undefined;
    if (this.room !== before) this.#syncPlayers();
    this.dispatchEvent(new CustomEvent('event', { detail: event }));
    if (event.type === 'message' && event.data.to) {
      const { from, kind, body } = event.data;
      this.dispatchEvent(new CustomEvent('signal', { detail: { from, kind, body } }));
    }
    if (this.room !== before) this.#onChange(!before.known);
    return undefined;
  }

  /**
   * Fires "room" at once, or in a crowded room, where events come in bursts, once for all changes within BATCH_MS.
   * @param {boolean} [first] it is the first snapshot, for which the first video waits
   */
  #onChange(first = false) {
    const fire = () => {
      this.#batchTimer = 0;
      if (!this.#stopped) this.dispatchEvent(new Event('room'));
    };
    if (this.#batchTimer !== 0) return;
    if (first || this.room.sessions.length + this.room.participants.length < CROWDED) fire();
    else this.#batchTimer = window.setTimeout(fire, BATCH_MS);
  }

  /** @param {import('./roster.js').RoomEvent} event @returns {import('../problem.js').Notice | null} the reason if the event ends the call, else null */
  #endNotice({ type, data }) {
    if (type === 'room.ended') return NOTICES.ended;
    if (type === 'participant.left') return data.participant === this.participant && data.cause === 'kicked' ? noticeForEnd(data.cause) : null;
    if (type !== 'session.left') return null;
    const mine = data.identity ? this.#isUser(data) : data.role === 'publisher' && this.isOwn(data.publication ?? '');
    return mine ? noticeForEnd(data.cause) : null;
  }

  // ---- playing --------------------------------------------------------------------

  /** The players of the publications that come from the gateway, by publication. */
  get players() {
    return this.receiver.players;
  }

  #syncPlayers() {
    this.receiver.update(this.can('subscribe') ? this.room.publications : []);
  }

  // ---- publishing ------------------------------------------------------------------

  /** @param {'camera' | 'screen'} which @returns {string} the name of that publication of the user */
  nameOf(which) {
    return this.#own[which].name;
  }

  /** @returns {Map<string, Publisher>} by publication */
  get publishers() {
    return new Map(/** @type {const} */ (['camera', 'screen']).flatMap((which) => (this[which] ? [[this.nameOf(which), this[which]]] : [])));
  }

  /**
   * Publishes the user's camera or screen. If it is already published, replaces the tracks without a new session.
   * @param {'camera' | 'screen'} which
   * @param {MediaStream} stream
   * @param {{maxFramerate?: number, maxBitrate?: number}} [sending]
   */
  async publish(which, stream, { maxFramerate = 0, maxBitrate = 0 } = {}) {
    if (this.#stopped || !this.can('publish')) return;
    const running = this[which];
    if (running && running.state !== 'refused') {
      await running.replaceTracks(stream);
      return;
    }
    const publisher = new Publisher({
      url: this.#own[which].url,
      token: () => this.#membership.token,
      iceServers: () => this.#membership.iceServers,
      stream,
      sending: { codec: '', maxBitrate, maxFramerate, simulcast: which === 'camera', stereo: which === 'screen' },
    });
    publisher.encrypting = this.encrypting;
    this[which] = publisher;
    publisher.addEventListener('state', (event) => {
      const change = /** @type {CustomEvent} */ (event).detail;
      if (this[which] !== publisher || this.#stopped) return;
      // A kick also revokes the token, so the room event that reports it does not arrive.
      const notice = change.state === 'retrying' ? noticeForEnd(publisher.cause) : null;
      if (notice) return this.#endUnlessNarrowed(notice);
      if (change.state === 'refused' && change.problem) this.#onRefused(change.problem, () => this[which]?.start());
      this.dispatchEvent(new CustomEvent('publishing', { detail: { which, change } }));
      return undefined;
    });
    publisher.start();
  }

  /** @param {'camera' | 'screen'} which */
  unpublish(which) {
    const publisher = this[which];
    this[which] = null;
    publisher?.stop();
  }

  // ---- messages ---------------------------------------------------------------------

  /** Sends a chat message. @param {string} text @throws {Problem} */
  sendChat(text) {
    // The name is a fallback for rooms in which the gateway has no display name.
    return this.#post({ kind: 'chat', text, body: { name: this.name, publication: this.#own.camera.name } });
  }

  /** Whether the user's microphone and camera are on. */
  get enabled() {
    return { audio: this.#state.microphone, video: this.#state.camera };
  }

  /**
   * Switches the camera's tracks, and sends their state to the others if it has changed.
   * @param {{audio?: boolean, video?: boolean}} enabled
   */
  setEnabled(enabled) {
    const [microphone, camera] = /** @type {const} */ (['audio', 'video']).map((kind) => {
      const track = this.camera?.stream.getTracks().find((one) => one.kind === kind && one.readyState === 'live');
      if (track) track.enabled = enabled[kind] ?? track.enabled;
      return track?.enabled ?? false;
    });
    if (microphone === this.#state.microphone && camera === this.#state.camera) return;
    this.#state = { microphone, camera };
    this.setState(this.#state);
  }

  /** Changes keys of this participant's state. @param {Record<string, unknown>} patch null removes a key */
  setState(patch) {
    this.#self.setState(patch);
  }

  /** Sends a message to one participant, or to all. @param {string | undefined} to @param {string} kind @param {unknown} body @throws {Problem} */
  signal(to, kind, body) {
    return this.#self.signal(to, kind, body);
  }

  /** @param {string} participant @throws {Problem} */
  lowerHand(participant) {
    return this.#self.lowerHand(participant);
  }

  /** @param {string} url @returns {string} the URL with the proof that this participant calls it */
  participantURL(url) {
    return this.#self.url(url);
  }

  /** @param {object} message @throws {Problem} */
  async #post(message) {
    await request(this.#membership.messages, this.#membership.token, { method: 'POST', body: message });
  }

  // ---- tokens and leaving ---------------------------------------------------------------

  /**
   * Handles a rejection of the current token by renewing it once and calling retry.
   * @param {Problem} problem @param {() => void} retry
   */
  async #onRefused(problem, retry) {
    if (this.#stopped || ![401, 403].includes(problem.status)) return undefined;
    const recent = performance.now() - this.#renewedAt < RECENT_RENEWAL_MS;
    // A token that lacks one grant is still valid for the rest of the call.
    if (recent) return problem.problem === 'insufficient-scope' ? undefined : this.end(noticeForRejection(problem));
    await this.#membership.renew();
    if (!this.#stopped) retry();
    return undefined;
  }

  /** Ends the call, unless a session was revoked only because the token has lost one of its grants. @param {import('../problem.js').Notice} notice */
  async #endUnlessNarrowed(notice) {
    if (notice !== NOTICES.revoked || !await this.#membership.narrow()) this.end(notice);
  }

  #onRenewed() {
    this.#syncPlayers();
    this.#renewedAt = performance.now();
    for (const connection of [this.camera, this.screen, ...this.receiver.connections]) connection?.refresh(this.#membership.token);
  }

  /** Stops, and fires "ended". @param {import('../problem.js').Notice} notice */
  end(notice) {
    if (this.#stopped) return;
    this.stop();
    this.dispatchEvent(new CustomEvent('ended', { detail: notice }));
  }

  /**
   * Leaves the call. It is safe in a pagehide listener, because the DELETE requests outlive the page.
   *
   * The order matters, as a closing page has little time. The event stream is closed first, to free one of the
   * browser's few connections to the host. The requests come next, before the slower closing of peer connections.
   */
  stop() {
    this.#stopped = true;
    this.#membership.stop();
    this.#self.leave();
    for (const connection of [this.camera, this.screen, ...this.receiver.connections]) connection?.closeSessions();
    for (const which of /** @type {const} */ (['camera', 'screen'])) this.unpublish(which);
    this.receiver.stop();
  }
}
