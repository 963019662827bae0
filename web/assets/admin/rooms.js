/**
 * The Rooms view of /admin: the searchable list of rooms, and the operator's actions on them.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { LinksDialog } from './links.js';
import { ReadyDialog } from './ready.js';
import { RoomView } from './room.js';
import { TaskDialog } from './tasks.js';
import { notify, showText, unreachableText } from './widgets.js';
import { InviteDialog } from '../shared/invites.js';
import { asProblem } from '../client/problem.js';
import { snapshotOf } from '../client/roomevents.js';
import { RoomForm } from './roomform.js';
import { $, $input, NAME, parseLocation, setText, show, writeRows } from '../shared/ui.js';
import { confirmDialog } from '../shared/widgets.js';

const SNAPSHOT_MS = 3000;
/** Each refresh looks up the token's grants in at most this many rooms. */
const GRANT_LOOKUPS = 10;
/** The first this many rooms start expanded. */
const AUTO_EXPANDED = 3;
/** The list shows this many rooms at first, and this many more on request. */
const PAGE_SIZE = 100;
/** @type {API.Listing<API.Room>} */
const NO_ROOMS = { items: [], more: false, unreachable: [] };

const currentSearch = () => parseLocation('').query.get('search') ?? '';

/** RoomsView lists the rooms. The URL holds its search, so that it can be linked. */
export class RoomsView {
  #page;
  #form;
  #links;
  #ready;
  #tasks;
  #shown = PAGE_SIZE;
  /** @type {Map<string, RoomView>} */
  #views = new Map();
  /** @type {WeakMap<RoomView, {me: API.Me, grants: string[]}>} the grants in each room, and the caller that has them */
  #grants = new WeakMap();
  /** @type {WeakSet<RoomView>} rooms whose snapshot is being read or was read recently */
  #recentSnapshots = new WeakSet();

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    this.#page = page;
    this.#form = new RoomForm(page, (room, created) => this.#reportSaved(room, created));
    this.#links = new LinksDialog(page, (room, base) => this.#invite(room, base));
    this.#ready = new ReadyDialog(page);
    this.#tasks = new TaskDialog(page, (setup) => {
      this.#ready.open(setup);
      this.#reveal(setup.room.name);
    });
    $('new-room').addEventListener('click', () => this.#form.open(null));
    $('search').addEventListener('input', () => this.#search($input('search').value.trim()));
    $('more-rooms').addEventListener('click', () => {
      this.#shown += PAGE_SIZE;
      page.refresh();
    });
  }

  async refresh() {
    const search = currentSearch();
    if ($input('search').value.trim() !== search) $input('search').value = search;
    // Text that no name can contain needs no request. Unlike a name, a part of one may begin with a dot.
    const possible = search === '' || NAME.test(search.replace(/^\./, '_'));
    const list = possible ? await this.#page.api.rooms(search, this.#shown) : NO_ROOMS;
    if (search !== currentSearch()) return; // another refresh follows
    await this.#loadGrants();
    // An older node of the cluster ignores the search.
    const rooms = list.items.filter((room) => room.name.toLowerCase().includes(search.toLowerCase()));
    this.#drawRooms(rooms.slice(0, this.#shown));
    drawFigures(rooms, list.more);
    setText($('rooms-title'), search ? 'Matching rooms' : 'All rooms');
    const none = search ? `No room has “${search}” in its name.` : 'There are no rooms. Start with a broadcast, a meeting or a camera.';
    showText($('empty'), rooms.length ? '' : none);
    showText($('rooms-unreachable'), unreachableText(list.unreachable, 'rooms and sessions'));
    show($('more-rooms'), list.more || rooms.length > this.#shown);
    this.#tasks.openFromURL(); // the user has signed in by now
    await Promise.all([this.#ready.refresh(), ...rooms.map((room) => this.#drawBody(room))]);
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

  /** @param {API.Room} room @param {boolean} created */
  #reportSaved({ name }, created) {
    notify('good', `${created ? 'Created' : 'Saved'} ${name}.`);
    this.#reveal(name);
  }

  /** @param {string} name */
  async #reveal(name) {
    await this.#page.refresh();
    if (!this.#views.has(name)) await this.#search(name); // it is beyond the shown rooms, or does not match
    this.#views.get(name)?.element.scrollIntoView({ block: 'nearest' });
  }

  /** @param {string} room @param {string} base */
  #invite(room, base) {
    new InviteDialog({ api: this.#page.api, base, room, pages: ['meet', 'play', 'publish', 'embed'] }).open();
  }

  /** @param {string} room @returns {import('./room.js').Actions} */
  #actionsFor(room) {
    const { api, base, refresh, run } = this.#page;
    return {
      change: (change) => run(() => api.change(room, change)),
      end: async () => {
        const effect = 'Everyone is disconnected, and a recording stops. The room keeps its settings and invites.';
        if (await confirmDialog(`End ${room}?`, effect, 'End for everyone')) await run(() => api.end(room), `Ended ${room}.`);
      },
      delete: async () => {
        const effect = 'Everyone is disconnected, and the room’s settings, invites, stream keys, sources and destinations are deleted. This cannot be undone.';
        if (await confirmDialog(`Delete ${room}?`, effect, 'Delete the room')) await run(() => api.deleteRoom(room), `Deleted ${room}.`);
      },
      thumbnail: (publication) => api.thumbnail(room, publication),
      mute: (publication, muted) => run(() => api.mute(room, publication, muted)),
      kick: async (session, label) => {
        if (await confirmDialog(`Kick ${label}?`, 'The session ends at once. A room token that it used cannot be used to rejoin.', 'Kick')) await run(() => api.kick(room, session));
      },
      invite: () => this.#invite(room, base),
      links: (settings) => this.#links.open(settings),
      edit: () => run(async () => this.#form.open(await api.room(room))),
      // The empty change makes the room permanent, which a key requires.
      newKey: () => run(async () => this.#ready.open({ task: 'broadcast', room: await api.change(room, {}), key: (await api.createStreamKey(room)).secret })),
      deleteItem: async (kind, id) => {
        const effect = 'A stream that uses it ends at once. This cannot be undone.';
        if (await confirmDialog(`Delete ${id} from the ${kind} of ${room}?`, effect, 'Delete')) await run(() => api.deleteItem(room, kind, id), `Deleted ${id}.`);
      },
      onExpand: refresh,
    };
  }

  /** @param {API.Room[]} rooms */
  #drawRooms(rooms) {
    const names = new Set(rooms.map((room) => room.name));
    for (const [name, view] of this.#views) {
      if (names.has(name)) continue;
      view.element.remove();
      this.#views.delete(name);
    }
    const list = $('rooms');
    rooms.forEach((room, i) => {
      let view = this.#views.get(room.name);
      if (!view) {
        view = new RoomView(room.name, this.#page.base, this.#actionsFor(room.name));
        this.#views.set(room.name, view);
        if (this.#views.size <= AUTO_EXPANDED) view.setCollapsed(false);
      }
      view.drawRoom(room, this.#knownGrants(view) ?? this.#page.me?.grants);
      if (list.children[i] !== view.element) list.insertBefore(view.element, list.children[i] ?? null);
    });
  }

  /** @param {API.Room} room */
  async #drawBody(room) {
    const [{ name }, { api }, view] = [room, this.#page, this.#views.get(room.name)];
    if (!view?.expanded) return;
    try {
      // A mix without a status must not hide the publications.
      const [publications, sessions, mix] = await Promise.all([api.publications(name), api.sessions(name), room.mix ? api.mix(name).catch(() => null) : null]);
      view.drawBody(room, publications, sessions, mix);
      for (const list of view.itemLists) list.refresh(api, name);
      this.#drawRecordings(name, view); // not awaited: a proxy may buffer event streams
    } catch (error) {
      if (asProblem(error).status !== 404) throw error; // 404: the room ended during the request
    }
  }

  /**
   * Shows a room's recording badge. It reads the event snapshot, which unlike the list of recordings does not need the
   * "record" grant. The stream is closed afterwards, because over HTTP/1.1 six open streams would use all of the
   * browser's connections.
   * @param {string} name @param {RoomView} view
   */
  async #drawRecordings(name, view) {
    if (this.#recentSnapshots.has(view)) return;
    this.#recentSnapshots.add(view);
    const { base, credentials } = this.#page;
    const snapshot = await snapshotOf(`${base}v1/rooms/${encodeURIComponent(name)}/events`, () => credentials.token);
    if (snapshot) view.drawRecordings(snapshot.recordings ?? []);
    setTimeout(() => this.#recentSnapshots.delete(view), SNAPSHOT_MS);
  }

  /** @param {RoomView} view */
  #knownGrants(view) {
    const known = this.#grants.get(view);
    return known?.me === this.#page.me ? known.grants : undefined;
  }

  /**
   * Loads the token's grants for each room, because they can differ. Until a room's grants are known, it uses those that
   * the token has in any room.
   */
  async #loadGrants() {
    const { api, me } = this.#page;
    if (!me?.authentication) return;
    await Promise.all([...this.#views].filter(([, view]) => !this.#knownGrants(view)).slice(0, GRANT_LOOKUPS).map(async ([name, view]) => {
      const inRoom = await api.me(name);
      if (inRoom) this.#grants.set(view, { me, grants: inRoom.grants });
    }));
  }
}

/** @param {API.Room[]} rooms @param {boolean} more whether there are further rooms, which the totals lack */
function drawFigures(rooms, more) {
  /** @param {(room: API.Room) => number} of */
  const sum = (of) => `${rooms.reduce((n, room) => n + of(room), 0)}${more ? '+' : ''}`;
  writeRows($('room-figures'), [
    ['Rooms', sum(() => 1)],
    ['On air', sum((room) => Number(room.live))],
    ['Publications', sum((room) => room.publications)],
    ['Viewers', sum((room) => room.audience ?? room.viewers)],
  ]);
}
