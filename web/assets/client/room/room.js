/**
 * The public Room, which takes a user through joining and owns the parts of the call. sluice.d.ts documents it.
 * @module
 */
/** @import * as Public from '../../../types/sluice.js' */
import { Call } from './call.js';
import { followChat } from './chat.js';
import { Direct } from '../direct/direct.js';
import { checkSupport, parseKey, startEncryption } from '../encryption/encryption.js';
import { generateKey } from '../encryption/key.js';
import { Membership } from './membership.js';
import { modelOf } from './model.js';
import { CallMonitor } from './monitor.js';
import { NOTICES, problemFor } from './notices.js';
import { checkName, serverURL } from '../options.js';
import { Problem, asProblem } from '../problem.js';
import { emptyRoom } from './roster.js';
import { Videos } from './videos.js';

/** The keys of a participant's state that the client itself sets. */
const RESERVED = ['name', 'publication', 'microphone', 'camera', 'entered'];
const MAX_ATTRIBUTES = 1536; // bytes of JSON; the rest of the node's 2 KiB is for the reserved keys

/** @type {(room: Room) => Call | null} returns a room's internals, for Phone, tests and support */
export let callOf;

/** @param {string} source @throws {TypeError} */
function checkSource(source) {
  if (source !== 'camera' && source !== 'screen') throw new TypeError(`sluice: "source" must be "camera" or "screen", not "${source}"`);
}

/** Compares JSON values, whatever the order of their keys. @param {unknown} a @param {unknown} b */
function isSameJSON(a, b) {
  /** @param {string} _key @param {unknown} value */
  const sorted = (_key, value) => (value?.constructor === Object ? Object.fromEntries(Object.entries(value).sort(([x], [y]) => (x < y ? -1 : 1))) : value);
  return JSON.stringify(a, sorted) === JSON.stringify(b, sorted);
}

export class Room extends EventTarget {
  #options;
  #membership;
  #closed = new AbortController();
  #videos = new Videos(this);
  #monitor = new CallMonitor();
  /** @type {Public.RoomState} */
  #state = 'idle';
  /** @type {Problem | null} */
  #error = null;
  /** @type {Public.Notice | null} */
  #notice = null;
  /** @type {Call | null} set between join and close */
  #call = null;
  /** @type {Direct | null} */
  #direct = null;
  /** @type {import('../encryption/key.js').CallKey | null} */
  #key = null;
  /** @type {import('./model.js').Model | null} built on demand */
  #model = null;
  /** @type {Record<string, unknown>} */
  #attributes = {};
  /** @type {{audio?: boolean, video?: boolean}} the choices of setEnabled; without one, a track keeps its own state */
  #enabled = {};

  static {
    callOf = (room) => room.#call;
  }

  /** @param {Public.RoomOptions} options */
  constructor({ server, room, token, password, invite, name = '', identity = '', key, admission }) {
    super();
    checkName('room', room);
    this.#options = { room, name, key };
    this.#membership = new Membership({ base: serverURL(server), room, name, identity, password, invite, token, previous: admission });
  }

  static generateKey() {
    return generateKey();
  }

  /** @param {string} key @param {string} room */
  static async keyCode(key, room) {
    return (await parseKey(key, room)).code();
  }

  get state() { return this.#state; }
  get error() { return this.#error; }
  get notice() { return this.#notice; }
  get identity() { return this.#membership.identity; }
  get grants() { return this.#membership.grants; }
  get admission() { return this.#membership.token; }
  get participants() { return this.#current().participants; }
  get publications() { return this.#current().publications; }
  get direct() { return this.#direct?.summary ?? null; }

  get info() {
    const { locked, waitingRoom, unlisted, recordings } = this.#call?.room ?? emptyRoom();
    const sharedRecordings = recordings.filter(({ share }) => share).map(({ recording }) => recording);
    return { locked, waitingRoom, unlisted, e2ee: this.#membership.e2ee, recordings: recordings.map(({ recording }) => recording), sharedRecordings };
  }

  #current() {
    this.#model ??= this.#call ? modelOf(this.#call, this.#monitor) : { participants: [], publications: [] };
    return this.#model;
  }

  async join() {
    this.#closed.signal.throwIfAborted();
    if (this.#state !== 'idle') throw new DOMException('sluice: a Room joins once; create another', 'InvalidStateError');
    const [membership, { signal }, { key, room }] = [this.#membership, this.#closed, this.#options];
    window.addEventListener('pagehide', () => this.close(), { signal });
    this.#setState('connecting');
    try {
      // An empty key is an error, or a link that has lost its key would start a plain call.
      if (key !== undefined) this.#key = await parseKey(key, room);
      const encrypting = this.#key && await startEncryption(this.#key, () => this.#emit('keymismatch'), signal);
      await membership.join();
      if (membership.waiting) {
        this.#setState('waiting');
        await membership.wait(signal);
        this.#setState('connecting');
      }
      signal.throwIfAborted();
      if (membership.e2ee && !encrypting) {
        checkSupport();
        throw new Problem({ status: 0, name: 'room-encrypted', title: 'This room is end-to-end encrypted, and needs a key.' });
      }
      this.#start(new Call({ membership, name: this.#options.name, elements: this.#videos, encrypting }));
    } catch (error) {
      signal.throwIfAborted();
      this.#error = asProblem(error);
      this.close();
      throw error;
    }
  }

  /** @param {Call} call */
  #start(call) {
    const [membership, { signal }] = [this.#membership, this.#closed];
    this.#call = call;
    this.#model = null;
    this.#direct = new Direct(call, membership);
    this.#direct.addEventListener('change', () => queueMicrotask(() => this.#onChange())); // not while it changes the receiver
    membership.addEventListener('renewed', () => (membership.e2ee && !this.#key ? call.end(NOTICES.encrypted) : this.#onChange()));
    call.on('room', () => this.#onChange());
    call.on('up', () => { if (call.room.known) this.#setState('connected'); });
    call.on('down', () => this.#setState('reconnecting'));
    call.on('event', (event) => {
      this.#model = null; // in a crowded room, "change" comes later
      if (event.type === 'snapshot') this.#setState('connected');
      // The new token records that the user was in the call when the waiting room was switched on.
      const lacksAdmission = call.room.waitingRoom && !membership.joined?.waiting_room;
      if (['snapshot', 'room.changed'].includes(event.type) && lacksAdmission) membership.renew();
      this.#emit('event', event);
    });
    call.on('publishing', ({ which, change: { state, problem = null, notice = null, retryMs = 0 } }) => {
      this.#emit('publishing', { source: which, state, error: problem, notice, retryMs });
    });
    call.on('ended', (notice) => {
      this.#notice = notice;
      this.#error = problemFor(notice);
      this.close();
    });
    followChat(call, this.#key, (message) => this.#emit('message', message));
    this.#videos.start(call, signal);
    this.#monitor.start(call, () => this.#onChange(), signal);
    call.start();
  }

  /** @param {MediaStream} stream @param {Parameters<Public.Room['publish']>[1]} [options] */
  async publish(stream, { source = 'camera', maxBitrate, maxFramerate } = {}) {
    checkSource(source);
    if (typeof stream?.getTracks !== 'function') throw new TypeError('sluice: publish needs a MediaStream');
    const call = this.#joined();
    if (!call.can('publish')) throw new Problem({ status: 403, name: 'insufficient-scope', title: 'Publishing needs the grant "publish".' });
    const [track] = stream.getVideoTracks();
    const stopSharing = () => { if (call.screen?.stream.getTracks().includes(track)) this.unpublish('screen'); };
    if (source === 'screen') track?.addEventListener('ended', stopSharing, { signal: this.#closed.signal }); // the browser's own button
    const published = call.publish(source, stream, { maxBitrate, maxFramerate });
    this.setEnabled(source === 'camera' ? this.#enabled : {});
    await published;
  }

  /** @param {Public.RoomSource} [source] */
  unpublish(source = 'camera') {
    checkSource(source);
    this.#call?.unpublish(source);
    this.setEnabled({});
  }

  /** @param {{audio?: boolean, video?: boolean}} enabled */
  setEnabled({ audio, video }) {
    this.#enabled = { audio: audio ?? this.#enabled.audio, video: video ?? this.#enabled.video };
    this.#call?.setEnabled({ audio, video });
    if (this.#call && isSameJSON(this.#model, modelOf(this.#call, this.#monitor))) this.#videos.update(); // the preview may have a new track
    else this.#onChange();
  }

  /** @param {Record<string, unknown>} patch */
  setAttributes(patch) {
    const reserved = RESERVED.find((name) => name in patch);
    if (reserved) throw new TypeError(`sluice: the attribute "${reserved}" is reserved`);
    const all = Object.fromEntries(Object.entries({ ...this.#attributes, ...patch }).filter(([, value]) => value !== null));
    if (new Blob([JSON.stringify(all)]).size > MAX_ATTRIBUTES) throw new RangeError(`sluice: the attributes exceed ${MAX_ATTRIBUTES} bytes`);
    // Both must agree: a change may be under way, and a moderator can lower a hand.
    const known = [this.#attributes, this.participants[0]?.attributes ?? {}];
    const changes = Object.entries(patch).filter(([name, value]) => known.some((attributes) => !isSameJSON(attributes[name] ?? null, value)));
    this.#joined().setState(Object.fromEntries(changes));
    this.#attributes = all;
  }

  /** @param {string} text */
  async send(text) {
    await this.#joined().sendChat(this.#key ? await this.#key.encryptText(text) : text);
  }

  /** @param {string} kind @param {unknown} body @param {string} [to] */
  async sendData(kind, body, to) {
    await this.#joined().signal(to, kind, body);
  }

  /** @param {Parameters<Public.Room['show']>[0]} publications */
  show(publications) {
    this.#videos.show(publications);
  }

  /** @param {string} deviceId */
  setOutputDevice(deviceId) {
    this.#videos.setOutputDevice(deviceId);
  }

  startAudio() {
    this.#videos.play();
  }

  close() {
    this.#membership.stop();
    this.#call?.stop();
    this.#direct?.stop();
    this.#call = this.#direct = this.#model = null;
    this.#closed.abort();
    this.#setState('closed');
  }

  #joined() {
    if (!this.#call) throw new DOMException(`sluice: the room is ${this.#state === 'closed' ? 'closed' : 'not joined yet'}`, 'InvalidStateError');
    return this.#call;
  }

  #onChange() {
    this.#model = null;
    this.#emit('change');
    this.#videos.update(); // after the listeners, so that a new session knows the size of its element
  }

  /** @param {Public.RoomState} state */
  #setState(state) {
    if (this.#state === state || this.#state === 'closed') return;
    this.#state = state;
    this.dispatchEvent(new Event('statechange'));
  }

  /** @param {keyof Public.RoomEventMap} type @param {object} [detail] */
  #emit(type, detail) {
    if (this.#call) this.dispatchEvent(new CustomEvent(type, { detail }));
  }
}
