/**
 * The state that the modules of the /meet page share.
 * @module
 */
/** @import { Notice, Room, RoomEventMap } from '../../types/sluice.js' */
import { AdminAPI } from '../shared/adminapi.js';
import { Credentials } from '../shared/credentials.js';
import { InfoReader } from '../client/player/info.js';
import { NONE } from '../shared/capture.js';
import { Devices } from '../shared/devices.js';
import { loadChoice } from './choice.js';
import { $, parseLocation, setText, setTitle } from '../shared/ui.js';

/** @typedef {Notice & {problem?: string}} Ending why a call has ended, with the name of the room's error */

/**
 * @typedef {object} Events the detail of each event of a Meeting
 * @property {Room} start the call exists, and has not connected or published yet
 * @property {Room} draw the room or the user's media may have changed
 * @property {Ending} end
 */

/** Meeting is the page's room, credentials, devices and current call. A feature of the page takes it and listens to it. */
export class Meeting extends EventTarget {
  /** @type {InfoReader | null} */
  #info = null;
  /** @type {Room | null} */
  call = null;
  /** Whether the call has been connected, so that its participants are known. */
  known = false;
  /** The user's display name. */
  name = '';
  /** Whether the user may not publish. */
  viewOnly = false;
  /** Whether the room stores its past for rewinding. */
  stored = false;

  constructor() {
    super();
    /** Whether this is the /call page, where room and title change with each call. */
    this.dialing = document.body.classList.contains('dialing');
    const { base, room, query } = parseLocation(this.dialing ? '' : 'meet');
    this.base = base;
    this.room = room;
    this.title = room;
    this.query = query;
    this.size = { width: this.number('width', 640), height: this.number('height', 360), fps: this.number('fps', 24) };
    const scope = this.dialing ? 'call' : `meet:${room}`;
    const saved = loadChoice();
    const screenSize = query.has('width') ? this.size : { width: 2560, height: 1440 };
    this.devices = new Devices({
      camera: { ...this.size, id: query.get('video') === 'none' ? NONE : saved.camera },
      microphone: { id: query.get('audio') === '0' ? NONE : saved.microphone },
      screen: { ...screenSize, id: '', fps: Math.min(this.size.fps, 15), withSound: true },
    }, scope);
    this.credentials = new Credentials(scope);
    /** Calls the API with the user's own token. */
    this.api = new AdminAPI(base, () => this.token);
  }

  /** The user's own token, or '' for a guest. */
  get token() {
    return this.credentials.userToken;
  }

  /** Shows the room's title in place of its name, if it has one, and learns whether its past is stored. @param {string} token may publish or subscribe */
  async loadInfo(token) {
    if (this.dialing) return;
    this.#info ??= new InfoReader(this.base, this.room);
    this.#info.expire();
    const info = await this.#info.read(token);
    if (!info) return;
    this.stored = info.dvr;
    this.title = info.title || this.room;
    setText($('room'), this.title);
    setTitle(`Meet ${this.title}`);
    this.draw();
  }

  /** Returns a positive integer from the query. @param {string} name @param {number} fallback */
  number(name, fallback) {
    return Math.max(0, Math.round(Number(this.query.get(name)) || 0)) || fallback;
  }

  /** @template {keyof Events} Type @param {Type} type @param {(detail: Events[Type]) => void} listener */
  on(type, listener) {
    this.addEventListener(type, (event) => listener(/** @type {CustomEvent} */ (event).detail));
  }

  /**
   * Listens to an event of the current call, and of each later one.
   * @template {keyof RoomEventMap} Type
   * @param {Type} type @param {(event: RoomEventMap[Type], call: Room) => void} listener
   */
  onCall(type, listener) {
    this.on('start', (call) => call.addEventListener(type, (event) => { if (this.call === call) listener(event, call); }));
  }

  /** @param {Room} call has just joined */
  start(call) {
    this.call = call;
    this.known = false;
    call.addEventListener('statechange', () => { this.known ||= call.state === 'connected'; });
    this.dispatchEvent(new CustomEvent('start', { detail: call }));
  }

  /** Redraws the call, if there is one. */
  draw() {
    if (this.call && this.call.state !== 'closed') this.dispatchEvent(new CustomEvent('draw', { detail: this.call }));
  }

  /** Leaves the call and shows the end screen. @param {Ending} notice */
  end(notice) {
    this.call?.close();
    this.call = null;
    this.dispatchEvent(new CustomEvent('end', { detail: notice }));
  }
}
