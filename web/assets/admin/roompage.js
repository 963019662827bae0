/**
 * The page of one room, /admin?room=NAME: an overview for its owner and, with tab=details, the operator's details.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { DVRCard } from './dvrcard.js';
import { HealthCard } from './healthcard.js';
import { admitsAnyone, sharedBase } from './links.js';
import { Preview } from './preview.js';
import { RecordingList } from './recordinglist.js';
import { RoomDetails } from './roomdetails.js';
import { RoomHead, roomURL } from './roomhead.js';
import { RoomItems } from './roomitems.js';
import { kindOf, loadStatus } from './roomstatus.js';
import { showText } from './widgets.js';
import { pageLink } from '../shared/links.js';
import { cloneTemplate, copyOnClick, find, parseLocation, setText, show } from '../shared/ui.js';
import { problemText } from '../shared/refusals.js';

const RECORDINGS_MS = 2000;
const SHOWN_RECORDINGS = 5;

/** RoomPage draws what suits the room's kind. */
export class RoomPage {
  #page;
  #head;
  #items;
  #details;
  #preview;
  #health;
  #dvr;
  #recordings;
  #nextRecordingsAt = 0;
  #kind = '';
  #shareBase = '';

  /** @param {import('./admin.js').Page} page @param {string} name @param {import('./roomactions.js').Actions} actions */
  constructor(page, name, actions) {
    this.#page = page;
    this.name = name;
    this.title = name;
    this.element = cloneTemplate('room-page-template');
    this.element.dataset.room = name;
    this.#head = new RoomHead(page, name, actions, 'page');
    this.element.prepend(this.#head.element);
    this.#items = new RoomItems(this.element, actions);
    this.#details = new RoomDetails(page, this.element, actions);
    this.#preview = new Preview(page, this.#child('.picture'));
    this.#health = new HealthCard(page, this.#child('.room-health'));
    this.#dvr = new DVRCard(page, this.#child('.room-dvr'), actions);
    this.#recordings = new RecordingList(page.base, this.#child('.recording-list'));
    for (const [selector, href] of [
      ['.show-overview', roomURL(name)],
      ['.show-details', `${roomURL(name)}&tab=details`],
      ['.all-recordings', pageLink(page.base, 'recordings', name)],
      ['.use-browser', pageLink(page.base, 'publish', name)],
    ]) find(this.element, selector, HTMLAnchorElement).href = href;
    for (const row of this.element.querySelectorAll('.copy-field')) copyOnClick(find(row, 'button'), () => find(row, 'input', HTMLInputElement).value);
    this.#child('.share-invite').addEventListener('click', () => actions.invite(this.#shareBase, this.#kind !== 'meeting'));
  }

  /** It throws a Problem with the status 404 if the room does not exist. */
  async refresh() {
    const { api } = this.#page;
    const { room } = await api.room(this.name); // alone, because the node limits the requests with a wrong token
    const [status, grants] = await Promise.all([loadStatus(api, this.name), api.grants(this.name)]);
    const inDetails = parseLocation('').query.get('tab') === 'details';
    this.title = room.title || room.name;
    this.#kind = kindOf(room, status);
    this.#head.draw(room, status, grants);
    this.#head.recordButton.refresh();
    this.#child('.show-overview').ariaCurrent = inDetails ? null : 'true';
    this.#child('.show-details').ariaCurrent = inDetails ? 'true' : null;
    show(this.#child('.overview'), !inDetails);
    show(this.#child('.room-body'), inDetails);
    if (inDetails) {
      this.#preview.stop();
      await this.#details.refresh(room, status.sessions, grants);
      return;
    }
    this.#drawPreview(room, status, grants);
    this.#drawSharing(room);
    this.#items.draw(room, status, this.#kind);
    this.#health.refresh(room, this.#kind); // not awaited
    this.#dvr.refresh(room, this.#kind, grants); // not awaited
    const hasRecordings = !room.e2ee && (grants?.includes('record') ?? true);
    show(this.#child('.room-recordings'), hasRecordings);
    if (hasRecordings) this.#refreshRecordings(room); // not awaited: an object store may be slow
  }

  /** @param {string} selector */
  #child(selector) {
    return find(this.element, selector);
  }

  /**
   * A meeting shows names instead of a picture, because its participants do not expect an unseen viewer.
   * @param {API.Room} room @param {import('./roomstatus.js').RoomStatus} status @param {string[] | undefined} grants
   */
  #drawPreview(room, { sources, sessions }, grants) {
    const isMeeting = this.#kind === 'meeting';
    show(this.#child('.picture'), !isMeeting);
    show(this.#child('.attendance'), isMeeting);
    if (isMeeting) {
      const names = new Set(sessions.filter((s) => !s.preview).map((s) => s.name || s.identity || 'Guest'));
      setText(this.#child('.attendance p'), [...names].join(', ') || 'Nobody is in this meeting.');
      this.#preview.stop();
    } else if (room.live || sources.some((source) => source.on_demand)) {
      // A room has no program while its selected camera is not live.
      const camera = this.#kind === 'camera' ? room.on_air?.video ?? (sources.find((source) => source.state === 'live') ?? sources[0]).name : '';
      this.#preview.play(room, grants, camera);
    } else {
      this.#preview.stop(this.#kind === 'camera' ? 'The camera sends no picture.' : 'Off air. The picture appears here when you go live.');
    }
  }

  /** @param {API.Room} room */
  #drawSharing(room) {
    const isMeeting = this.#kind === 'meeting';
    const open = admitsAnyone(isMeeting ? { ...room, public: false } : room, this.#page.me);
    this.#shareBase = sharedBase(this.#page.base, room);
    setText(this.#child('.sharing .name'), isMeeting ? 'Meeting link' : 'Player link');
    find(this.element, '.sharing input', HTMLInputElement).value = pageLink(this.#shareBase, isMeeting ? 'meet' : 'play', room.name);
    for (const path of ['whip', 'whep']) find(this.element, `.endpoints .${path}`, HTMLInputElement).value = pageLink(this.#shareBase, path, room.name);
    find(this.element, '.endpoints .rtmp', HTMLInputElement).value = room.urls.rtmp ?? '';
    show(this.#child('.for-rtmp'), this.#kind === 'broadcast' && Boolean(room.urls.rtmp));
    show(this.#child('.for-whip'), this.#kind !== 'camera');
    const others = room.protected ? 'the room’s password or an invite link' : 'an invite link';
    setText(this.#child('.sharing .note'), open ? 'Anyone can open this link.' : `This link does not expire, and works in a browser where you chose “Stay signed in”. Other people need ${others}.`);
    show(this.#child('.share-invite'), !open);
  }

  /** @param {API.Room} room */
  async #refreshRecordings(room) {
    if (performance.now() < this.#nextRecordingsAt) return;
    this.#nextRecordingsAt = Infinity;
    const note = this.#child('.room-recordings .note');
    try {
      const { items } = await this.#page.api.recordings(room.name);
      this.#recordings.draw(items.slice(0, SHOWN_RECORDINGS).map((recording) => ({ room, recording })));
      const hint = room.record === 'auto' ? 'This room is recorded whenever it is live.' : 'Choose Record while the room is live.';
      showText(note, items.length ? '' : `${room.dvr ? 'There are no recordings besides the DVR video.' : 'There are no recordings.'} ${hint}`);
    } catch (error) {
      showText(note, problemText(error));
    }
    this.#nextRecordingsAt = performance.now() + RECORDINGS_MS;
  }
}
