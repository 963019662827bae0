/**
 * The live picture on a room's page and in the camera dialog. The node does not count it as a viewer.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { persist } from '../client/request.js';
import { createElement, setText, show } from '../shared/ui.js';

const hasWebRTC = () => typeof RTCPeerConnection === 'function';

/** Preview shows either a muted player or a message. It stops when its element leaves the document. */
export class Preview {
  #page;
  #element;
  #message = createElement('p');
  #player = document.createElement('sluice-player');

  /** @param {import('./admin.js').Page} page @param {HTMLElement} element */
  constructor(page, element) {
    this.#page = page;
    this.#element = element;
    for (const [name, value] of Object.entries({ server: page.base, muted: '', preview: 'true' })) this.#player.setAttribute(name, value);
    element.append(this.#message);
  }

  /** @param {API.Room} room @param {string[] | undefined} grants the token's, in that room @param {string} [publication] */
  play(room, grants, publication = '') {
    const canSubscribe = grants?.includes('subscribe') ?? true;
    if (!canSubscribe && !room.public) {
      this.stop('The picture needs a token with the “subscribe” grant.');
      return;
    }
    const isProgram = publication === '' || publication === (room.on_air?.video ?? room.program ?? 'main');
    if (!hasWebRTC() && !(room.hls && isProgram)) {
      this.stop(`This browser has no WebRTC. ${room.hls ? 'HLS carries only the room’s program feed.' : 'To see the picture here, turn on HLS in Settings.'}`);
      return;
    }
    this.#player.setAttribute('mode', hasWebRTC() ? 'webrtc' : 'hls');
    this.#player.setAttribute('publication', hasWebRTC() ? publication : '');
    if (this.#player.parentNode) return;
    this.#player.setAttribute('room', room.name);
    Object.assign(this.#player, { token: this.#page.credentials.token });
    show(this.#message, false);
    this.#element.append(this.#player);
    persist(() => import('../client/player.js'));
  }

  stop(message = '') {
    this.#player.remove();
    setText(this.#message, message);
    show(this.#message, true);
  }
}
