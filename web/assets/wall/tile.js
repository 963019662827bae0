/**
 * One tile of the wall.
 * @module
 */
/** @import { Notice, Problem } from '../client/problem.js' */
import { Player } from '../client/player/index.js';
import { noticeFor } from '../client/problem.js';
import { NAME, cloneTemplate, find, setText, show } from '../shared/ui.js';

const SETTLE_MS = 200; // a tile that only scrolls past opens no session, and starts no camera

const CONNECTING = { title: 'Connecting', next: '' };
const PAUSED = { title: 'Paused', next: 'Select this tile to play.' };
const OFFLINE = { title: 'Offline', next: 'The picture appears when the camera is live.' };
const INVALID = { title: 'This name is not valid.', next: 'Check the link.' };
const UNKNOWN = { title: 'There is no such room.', next: 'Check the link.' };
const REFUSED = { title: 'You have no access to this room.', next: 'It is private, it does not exist, or the link has expired.' };

/** Tile plays a publication while it is active and its room allows that. It fires "warning" when that may have changed. */
export class Tile extends EventTarget {
  element = cloneTemplate('tile');
  button = find(this.element, 'button');
  video = find(this.element, 'video', HTMLVideoElement);
  /** @type {Player | null} */
  #player = null;
  #token = ''; // the player's
  #valid;
  #wanted = false;
  #active = false;
  #settleTimer = 0;

  /** @param {import('./room.js').WallRoom} room @param {string} publication '' for the program */
  constructor(room, publication) {
    super();
    this.room = room;
    this.publication = publication;
    this.#valid = NAME.test(room.name) && (publication === '' || NAME.test(publication));
    this.video.muted = true;
    this.button.addEventListener('click', () => { if (this.video.paused) this.#player?.play(); }); // the browser may need a gesture
  }

  get active() {
    return this.#active;
  }

  /** Why there is no sound, or ''. */
  get warning() {
    const warning = this.#player?.warning;
    return warning ? `${warning.title} ${warning.detail}` : '';
  }

  /** @param {boolean} wanted false ends the session at once */
  setActive(wanted) {
    if (wanted === this.#wanted || !this.#valid) return;
    this.#wanted = wanted;
    clearTimeout(this.#settleTimer);
    if (wanted) {
      this.#settleTimer = window.setTimeout(() => this.#activate(), SETTLE_MS);
      return;
    }
    this.#active = false;
    this.#followAccess();
  }

  /** Applies a change of the room. @param {boolean} named the label includes the publication's name */
  update(named) {
    const title = this.room.title || this.room.name;
    this.button.title = named ? `${title} · ${this.publication}` : title;
    setText(find(this.element, '.tile-label'), this.button.title);
    this.#followAccess();
  }

  retry() {
    if (this.#player?.state === 'failed') this.#player.play();
  }

  #activate() {
    this.#active = true;
    if (this.room.token === null) this.room.refresh();
    this.#followAccess();
  }

  #followAccess() {
    const { token } = this.room;
    if (!this.#active || token === null) {
      this.#player?.close();
      this.#player = null;
    } else if (!this.#player) {
      this.#player = this.#openPlayer(token);
    } else if (token !== this.#token) {
      this.#player.setToken(token);
    }
    this.#token = token ?? '';
    this.#draw();
  }

  /** @param {string} token */
  #openPlayer(token) {
    const { room, publication, video } = this;
    // Each HLS player would keep one of the browser's six connections waiting for a playlist.
    const player = new Player({ server: room.base, room: room.name, publication, token, video, mode: 'webrtc' });
    player.addEventListener('infochange', () => this.dispatchEvent(new Event('warning')));
    player.addEventListener('statechange', () => {
      this.#draw();
      if (player.state === 'failed') room.refresh(); // another credential may work
    });
    return player;
  }

  #draw() {
    const notice = this.#notice();
    show(find(this.element, '.pill'), notice === null);
    show(find(this.element, '.tile-notice'), notice !== null);
    setText(find(this.element, '.tile-notice strong'), notice?.title ?? '');
    setText(find(this.element, '.tile-notice span'), notice?.next ?? '');
  }

  /** @returns {Pick<Notice, 'title' | 'next'> | null} null while the picture is live */
  #notice() {
    const player = this.#player;
    if (!this.#valid) return INVALID;
    if (!player) return this.room.problem ? noticeForProblem(this.room.problem) : CONNECTING;
    if (player.state === 'playing') return null;
    if (player.state === 'paused') return PAUSED;
    if (player.state === 'waiting' || player.diagnostics.webrtc?.cause === 'not-live') return OFFLINE;
    return player.error ? noticeForProblem(player.error) : player.notice ?? CONNECTING;
  }
}

/** @param {Problem} problem */
function noticeForProblem(problem) {
  if (problem.status === 404) return UNKNOWN;
  const notice = noticeFor(problem);
  return notice.askToken ? REFUSED : notice;
}
