/**
 * The parts of /play that /embed does not load: sharing, chat and the live list of publications.
 * @module
 */
import { AdminAPI } from '../shared/adminapi.js';
import { persist, request } from '../client/request.js';
import { canInvite } from '../shared/invites.js';
import { ChatPanel } from '../shared/chatpanel.js';
import { ShareDialog } from './share.js';
import { RoomEvents, isMultiplexed } from '../client/roomevents.js';
import { emptyRoom, reduce } from '../client/room/roster.js';

// Event streams are limited per address and per room. With more viewers than this, a page reads the events only once
// its user has opened the chat.
const SMALL_AUDIENCE = 50;

/** PlayerRoom finds out what the viewer's token allows in the room, and follows the room's events if it may. */
export class PlayerRoom {
  #url;
  #name;
  #api;
  #choice;
  #events;
  #chat;
  #share;
  #room = emptyRoom();
  #token = '';
  /** @type {string | null} the token whose rights are known or being checked */
  #checked = null;
  #allowed = false; // the token may read the events
  #inUse = false; // the room is known to exist
  #largeAudience = false;
  #chatOpened = false;
  #following = false;

  /** @param {string} base @param {string} room @param {import('./choice.js').PublicationChoice} choice @param {import('../client/player.js').Player} player */
  constructor(base, room, choice, player) {
    this.#url = `${base}v1/rooms/${encodeURIComponent(room)}`;
    this.#name = room;
    this.#choice = choice;
    this.#api = new AdminAPI(base, () => this.#token);
    this.#share = new ShareDialog({ api: this.#api, base, room, publication: () => choice.selected, player });
    this.#chat = new ChatPanel((body) => request(`${this.#url}/messages`, this.#token, { method: 'POST', body }), () => {
      this.#chatOpened = true;
      this.#follow();
    });
    this.#events = new RoomEvents(`${this.#url}/events`, () => this.#token, { socket: !isMultiplexed() });
    this.#events.addEventListener('event', (event) => this.#onEvent(/** @type {CustomEvent} */ (event).detail));
    this.#events.addEventListener('refused', () => this.leave());
  }

  /** Whether the list of publications comes from the room's events. */
  get known() {
    return this.#room.known;
  }

  /**
   * Takes the token that the gateway has accepted for playing.
   * @param {string} token '' for none
   * @param {boolean} inUse the room is known to exist. Listening to one that does not would make the gateway keep a log for it.
   */
  async enter(token, inUse) {
    this.#token = token;
    this.#inUse ||= inUse;
    this.#follow();
    if (token === this.#checked) return;
    this.#checked = token;
    const [allowed, me] = await Promise.all([this.#mayReadEvents(), token ? this.#api.awaitMe(this.#name) : null]);
    if (token !== this.#checked) return;
    this.#allowed = allowed;
    if (!this.#allowed) this.leave();
    this.#checked = token;
    this.#share.setAccess(token !== '', Boolean(me?.authentication && canInvite(me.grants)));
    if (this.#allowed) this.#chat.enable(Boolean(me?.name));
    this.#follow();
  }

  /** Takes the viewer count of the player's session. @param {number} count */
  setViewers(count) {
    this.#inUse = true;
    this.#largeAudience ||= count > SMALL_AUDIENCE;
    this.#follow();
  }

  /** HLS has no viewer count, and its audience may be of any size. */
  assumeLargeAudience() {
    this.setViewers(Infinity);
  }

  /** Sends no request, because it would fail and count towards the limit on failed requests. */
  enterAnonymously() {
    this.leave();
    this.#share.setAccess(false, false);
  }

  /** Removes everything that needed the token. */
  leave() {
    this.#checked = null;
    this.#allowed = this.#chatOpened = false;
    this.#unfollow();
    this.#chat.disable();
    this.#share.setAccess(true, false);
  }

  #mayReadEvents() {
    return persist(() => request(`${this.#url}/events`, this.#token, { method: 'HEAD' })).then(() => true, () => false);
  }

  /** Keeps the events open while they are both allowed and wanted. */
  #follow() {
    const wanted = this.#allowed && (this.#chatOpened || (this.#inUse && !this.#largeAudience));
    if (wanted === this.#following) return;
    this.#following = wanted;
    if (wanted) this.#events.start();
    else this.#unfollow();
  }

  #unfollow() {
    this.#events.stop();
    this.#following = false;
    this.#room = emptyRoom();
    this.#choice.update([], '');
  }

  /** @param {import('../client/room/roster.js').RoomEvent} event */
  #onEvent(event) {
    const before = this.#room;
    const room = reduce(before, event);
    this.#room = room;
    if (room.publications !== before.publications || room.program !== before.program) this.#choice.update(room.publications, room.program);
    if (room.messages !== before.messages) this.#chat.update(room, !before.known);
    if (!room.ended) return;
    this.#inUse = this.#largeAudience = false;
    this.leave();
  }
}
