/**
 * A moderator's controls of the whole call: the lock, the waiting room, muting all and ending it.
 * @module
 */
import { NOUN } from './notices.js';
import { attempt } from './toasts.js';
import { $, show } from '../shared/ui.js';
import { confirmDialog, onClick } from '../shared/widgets.js';

/**
 * Host knows what the user may do beyond taking part. The room token allows none of it, so
 * these requests carry the user's own token.
 */
export class Host {
  #meeting;
  /** @type {string[]} of the user's own token; all of them on a node without authentication */
  grants = [];
  /** Whether the node has authentication, without which nobody has a proved identity. */
  authenticated = false;

  /** @param {import('./meeting.js').Meeting} meeting */
  constructor(meeting) {
    this.#meeting = meeting;
    const { api } = meeting;
    meeting.on('start', () => { this.grants = []; });
    meeting.onCall('statechange', async (_, call) => {
      if (call.state !== 'connected') return;
      const me = meeting.credentials.invite || this.grants.length > 0 ? null : await api.awaitMe(meeting.room);
      if (!me || meeting.call !== call) return;
      this.grants = me.grants;
      this.authenticated = me.authentication;
      meeting.draw();
    });
    meeting.on('draw', (call) => this.#draw(call));
    onClick($('lock'), () => attempt(() => api.change(meeting.room, { locked: !meeting.call?.info.locked })));
    onClick($('switch-waiting'), () => attempt(() => api.change(meeting.room, { waiting_room: !meeting.call?.info.waitingRoom })));
    onClick($('mute-all'), () => attempt(() => this.send('POST', 'mute', { audio: true, except: [meeting.call?.identity] })));
    onClick($('unmute-all'), () => attempt(() => this.send('POST', 'mute', { audio: false })));
    onClick($('end-call'), async () => {
      if (await confirmDialog(`End the ${NOUN} for everyone?`, 'All participants are disconnected, and a recording stops. The room keeps its settings and invites.', `End the ${NOUN}`)) {
        await attempt(() => this.send('POST', 'end'));
      }
    });
  }

  /** @param {...string} anyOf grants */
  can(...anyOf) {
    return anyOf.some((grant) => this.grants.includes(grant));
  }

  /**
   * Calls a route below the room's URL.
   * @template [T=unknown]
   * @param {string} method @param {string} path @param {object} [body] @param {import('../shared/adminapi.js').RequestOptions} [options]
   * @returns {Promise<T>}
   */
  send(method, path, body, options) {
    return this.#meeting.api.send(method, `v1/rooms/${encodeURIComponent(this.#meeting.room)}/${path}`, body, options);
  }

  /** @param {import('../../types/sluice.js').Room} call */
  #draw({ info, publications }) {
    show($('host-menu'), this.can('moderate', 'admin') && !this.#meeting.dialing); // the room of a placed call manages itself
    show($('host-people'), this.can('moderate'));
    show($('unmute-all'), publications.some((p) => p.muted.audio));
    $('lock').ariaChecked = String(info.locked);
    $('switch-waiting').ariaChecked = String(info.waitingRoom);
  }
}
