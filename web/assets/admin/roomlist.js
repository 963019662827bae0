/**
 * The searchable list of rooms on /admin.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { RoomHead, roomURL } from './roomhead.js';
import { kindOf, loadStatus } from './roomstatus.js';
import { drawLiveThumbnail } from './thumbnails.js';
import { VERDICTS } from './verdicts.js';
import { showText, unreachableText } from './widgets.js';
import { $, $input, createElement, find, parseLocation, setText, show, writeRows } from '../shared/ui.js';
import { KeyedList } from '../shared/widgets.js';

const STATUS_MS = 5000;
const IDLE_STATUS_MS = 30000; // for a room without media or a camera
const MS_PER_ROW = 20; // a longer list is refreshed less often
const MS_PER_ROOM = 2; // the node visits every room for the totals
const THUMBNAIL_MS = 30000; // each starts ffmpeg on the room's node
/** The list shows this many rooms at first, and this many more on request. */
const PAGE_SIZE = 100;
const MAX_TROUBLED = 10;

const currentSearch = () => parseLocation('').query.get('search') ?? '';

/**
 * @typedef {object} Row
 * @property {HTMLElement} element
 * @property {RoomHead} head
 * @property {API.Room} room
 * @property {number} statusAt when the status was last requested
 * @property {number} nextStatusAt
 * @property {number} nextThumbnailAt
 * @property {import('./roomstatus.js').RoomStatus} [status]
 * @property {string[]} [grants] until they are known, the row uses those that the token has in any room
 */

/** RoomList lists the rooms. The URL holds its search, so that it can be linked. */
export class RoomList {
  #page;
  #actionsFor;
  #shown = PAGE_SIZE;
  /** @type {Map<string, Row>} */
  #rows = new Map();
  #roomCount = 0;
  /** @type {KeyedList<{name: string, title: string}>} */
  #troubled = new KeyedList($('troubled-rooms'), (name) => {
    const link = Object.assign(createElement('a'), { href: roomURL(name), dir: 'auto' });
    link.dataset.navigate = '';
    return link;
  }, (link, room) => setText(link, room.title || room.name));
  #loading = false;
  #loadingThumbnails = false;

  /** @param {import('./admin.js').Page} page @param {(room: string) => import('./roomactions.js').Actions} actionsFor */
  constructor(page, actionsFor) {
    this.#page = page;
    this.#actionsFor = actionsFor;
    $('search').addEventListener('input', () => this.#search($input('search').value.trim()));
    $('more-rooms').addEventListener('click', () => {
      this.#shown += PAGE_SIZE;
      page.refresh();
    });
  }

  /** The time between two refreshes. */
  get intervalMs() {
    return Math.max(this.#rows.size * MS_PER_ROW, this.#roomCount * MS_PER_ROOM);
  }

  async refresh() {
    const search = currentSearch();
    if ($input('search').value.trim() !== search) $input('search').value = search;
    const { items: rooms, totals, ...list } = await this.#page.api.rooms(this.#shown, { search, totals: 'true' });
    if (search !== currentSearch()) return; // another refresh follows
    this.#drawRooms(rooms.slice(0, this.#shown));
    if (totals) this.#drawTotals(totals);
    setText($('rooms-title'), search ? 'Matching rooms' : 'All rooms');
    const none = search ? `No room has “${search}” in its name or title.` : 'There are no rooms. Start with a broadcast, a meeting or a camera.';
    showText($('empty'), rooms.length ? '' : none);
    showText($('rooms-unreachable'), unreachableText(list.unreachable, 'rooms and sessions'));
    show($('more-rooms'), list.more || rooms.length > this.#shown);
    requestAnimationFrame(() => this.#loadStatuses()); // by then the view is visible
  }

  clear() {
    this.#drawRooms([]);
  }

  /** @param {string} name */
  async reveal(name) {
    if (!this.#rows.has(name)) await this.#search(name); // it is beyond the shown rooms, or does not match
    this.#rows.get(name)?.element.scrollIntoView({ block: 'nearest' });
  }

  /** @param {string} text */
  #search(text) {
    const url = new URL(location.href);
    if (text) url.searchParams.set('search', text);
    else url.searchParams.delete('search');
    history.replaceState(null, '', url);
    this.#shown = PAGE_SIZE;
    return this.#page.refresh();
  }

  /** @param {API.Room[]} rooms */
  #drawRooms(rooms) {
    const names = new Set(rooms.map((room) => room.name));
    for (const [name, row] of this.#rows) {
      if (names.has(name)) continue;
      row.element.remove();
      this.#rows.delete(name);
    }
    const list = $('rooms');
    rooms.forEach((room, i) => {
      const row = this.#rows.get(room.name) ?? this.#addRow(room);
      if (JSON.stringify(row.room) !== JSON.stringify(room)) row.nextStatusAt = Math.min(row.nextStatusAt, row.statusAt + STATUS_MS);
      row.room = room;
      row.head.draw(room, row.status, row.grants ?? this.#page.me?.grants);
      if (list.children[i] !== row.element) list.insertBefore(row.element, list.children[i] ?? null);
    });
  }

  /** Also names the rooms with a problem above the list, which is sorted by name. @param {API.RoomTotals} totals */
  #drawTotals({ rooms, live, publications, audience, health }) {
    this.#roomCount = rooms;
    writeRows($('room-figures'), [['Rooms', `${rooms}`], ['On air', `${live}`], ['Publications', `${publications}`], ['Viewers', `${audience}`]]);
    const bad = Object.entries(health).filter(([verdict]) => VERDICTS[/** @type {keyof typeof VERDICTS} */ (verdict)].tone === 'bad').map(([, alike]) => alike);
    const troubled = bad.reduce((sum, alike) => sum + alike.rooms, 0);
    show($('troubled'), troubled > 0 && rooms > 1);
    setText($('troubled-count'), troubled === 1 ? '1 room has a problem:' : `${troubled} rooms have a problem:`);
    this.#troubled.update(bad.flatMap(({ first }) => first).slice(0, MAX_TROUBLED), (room) => room.name);
  }

  /** @param {API.Room} room @returns {Row} */
  #addRow(room) {
    const head = new RoomHead(this.#page, room.name, this.#actionsFor(room.name), 'row');
    const row = { element: createElement('li', 'admin-room'), head, room, statusAt: 0, nextStatusAt: 0, nextThumbnailAt: 0 };
    row.element.dataset.room = room.name;
    row.element.append(head.element);
    this.#rows.set(room.name, row);
    return row;
  }

  /** Updates the rows on or just below the screen, one at a time, because each takes several requests. */
  async #loadStatuses() {
    if (this.#loading) return;
    this.#loading = true;
    const { api } = this.#page;
    for (const [name, row] of this.#rows) {
      if (!isNearScreen(row.element) || performance.now() < row.nextStatusAt) continue;
      row.statusAt = performance.now();
      row.nextStatusAt = row.statusAt + STATUS_MS;
      try {
        [row.status, row.grants] = await Promise.all([loadStatus(api, name), api.grants(name)]);
      } catch {
        break; // the next refresh reports a room that has ended, a refused token or a node that is down
      }
      if (row.status.sessions.length + row.status.sources.length === 0) row.nextStatusAt = row.statusAt + IDLE_STATUS_MS;
      row.head.draw(row.room, row.status, row.grants);
      row.head.recordButton.refresh();
      if (row.status.sources.length > 0) show($('open-wall'), true);
    }
    this.#loading = false;
    this.#loadThumbnails();
  }

  /** Loads one at a time, for the same rows. A meeting has none, because its participants do not expect an unseen viewer. */
  async #loadThumbnails() {
    if (this.#loadingThumbnails) return;
    this.#loadingThumbnails = true;
    for (const [name, row] of this.#rows) {
      const { room, status } = row;
      const canvas = find(row.element, 'canvas', HTMLCanvasElement);
      const publication = room.on_air?.video ?? status?.sources.find((source) => source.state === 'live')?.name;
      if (!room.live || !publication || !status || kindOf(room, status) === 'meeting') {
        show(canvas, false);
        row.nextThumbnailAt = 0;
      } else if (isNearScreen(row.element) && performance.now() >= row.nextThumbnailAt) {
        await drawLiveThumbnail(canvas, this.#page.api.thumbnail(name, publication)).catch(() => {}); // the icon stays
        row.nextThumbnailAt = performance.now() + THUMBNAIL_MS;
      }
    }
    this.#loadingThumbnails = false;
  }
}

/** @param {HTMLElement} element */
function isNearScreen(element) {
  const { top, bottom } = element.getBoundingClientRect();
  return !document.hidden && bottom > 0 && top <= 1.5 * innerHeight;
}
