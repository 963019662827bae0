/**
 * The Rooms view of /admin: the list of rooms or the page of one, and the dialogs that both open.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { CameraDialog } from './cameradialog.js';
import { EraseDialog } from './erasedialog.js';
import { KeyDialog } from './keydialog.js';
import { LinksDialog, admitsAnyone } from './links.js';
import { ReadyDialog } from './ready.js';
import { RestreamDialog } from './restreamdialog.js';
import { roomActions } from './roomactions.js';
import { RoomForm } from './roomform.js';
import { roomURL } from './roomhead.js';
import { RoomList } from './roomlist.js';
import { RoomPage } from './roompage.js';
import { TaskDialog } from './tasks.js';
import { WallDialog } from './walldialog.js';
import { notify, showText } from './widgets.js';
import { asProblem } from '../client/problem.js';
import { $, NAME, parseLocation, show } from '../shared/ui.js';
import { onClick } from '../shared/widgets.js';

/** @typedef {{form: RoomForm, links: LinksDialog, ready: ReadyDialog, camera: CameraDialog, restream: RestreamDialog, wall: WallDialog, erase: EraseDialog, key: KeyDialog}} Dialogs */

const currentRoom = () => parseLocation('').query.get('room') ?? '';

/** RoomsView shows the room that the URL names, or else the list. */
export class RoomsView {
  #page;
  /** @type {Dialogs} */
  #dialogs;
  #list;
  /** @type {RoomPage | null} */
  #roomPage = null;

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    /** @param {string} room */
    const visit = (room) => page.navigate(roomURL(room));
    this.#page = page;
    this.#dialogs = {
      form: new RoomForm(page, (room, created) => this.#reportSaved(room, created)),
      links: new LinksDialog(page, (room, base) => this.#actionsFor(room).invite(base)),
      ready: new ReadyDialog(page, visit),
      camera: new CameraDialog(page, visit),
      restream: new RestreamDialog(page, visit),
      wall: new WallDialog(page),
      erase: new EraseDialog(page),
      key: new KeyDialog(page, (setup) => this.#dialogs.ready.open(setup)),
    };
    this.#list = new RoomList(page, (room) => this.#actionsFor(room));
    const tasks = new TaskDialog(page, (setup) => this.#dialogs.ready.open(setup));
    $('new-broadcast').addEventListener('click', () => tasks.open('broadcast'));
    $('new-meeting').addEventListener('click', () => tasks.open('meeting'));
    $('new-room').addEventListener('click', () => this.#dialogs.form.open(null));
    onClick($('new-camera'), () => page.run(() => this.#dialogs.camera.add()));
    onClick($('open-wall'), () => page.run(() => this.#dialogs.wall.open()));
  }

  /** The title of the room on display, if there is one. */
  get title() {
    return this.#roomPage?.title;
  }

  /** The time between two refreshes. */
  get intervalMs() {
    return currentRoom() || document.querySelector('dialog[open]') ? 0 : this.#list.intervalMs;
  }

  async refresh() {
    const name = currentRoom();
    if (this.#roomPage?.name !== name) this.leave();
    if (name) {
      await this.#refreshRoom(name);
      this.#list.clear();
    } else {
      await this.#list.refresh();
    }
    show($('room-list'), name === '');
    show($('room-view'), name !== '');
    openTaskFromURL(); // the user has signed in by now
    await Promise.all([this.#dialogs.ready.refresh(), this.#dialogs.camera.refresh()]);
  }

  /** Removes the room's page, which ends its preview. */
  leave() {
    this.#roomPage?.element.remove();
    this.#roomPage = null;
  }

  /** @param {string} name */
  async #refreshRoom(name) {
    let exists = NAME.test(name);
    if (exists) {
      const roomPage = this.#roomPage ?? new RoomPage(this.#page, name, this.#actionsFor(name));
      try {
        await roomPage.refresh();
        this.#roomPage = roomPage;
        if (!roomPage.element.isConnected) $('room-view').append(roomPage.element);
      } catch (error) {
        if (asProblem(error).status !== 404) throw error;
        exists = false;
        this.leave();
      }
    }
    showText($('no-room'), exists ? '' : `There is no room “${name}”. It may have ended or been deleted.`);
  }

  /** @param {string} room */
  #actionsFor(room) {
    return roomActions(this.#page, this.#dialogs, room);
  }

  /** @param {API.Room} room @param {boolean} created */
  async #reportSaved(room, created) {
    const { name } = room;
    const limited = room.protected ? 'Viewers need the password, an invite or a token.' : 'Viewers need an invite or a token.';
    notify('good', `${created ? 'Created' : 'Saved'} ${name}. ${admitsAnyone(room, this.#page.me) ? 'Anyone can watch.' : limited}`);
    await this.#page.refresh();
    if (!currentRoom()) await this.#list.reveal(name);
  }
}

/** Opens the task that the URL's parameter "new" names, once. */
function openTaskFromURL() {
  const url = new URL(location.href);
  const task = url.searchParams.get('new') ?? '';
  if (!['broadcast', 'meeting', 'camera'].includes(task)) return;
  url.searchParams.delete('new');
  history.replaceState(null, '', url);
  $(`new-${task}`).click();
}
