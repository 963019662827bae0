/**
 * The dialog of /admin that creates a room or changes who may enter one.
 * @module
 */
/** @import * as API from '../types/api.js' */
import { embedCode, pageLink } from './links.js';
import { Problem } from './problem.js';
import { $, $input, copyOnClick, setText, show } from './ui.js';
import { problemText } from './widgets.js';

const readForm = () => ({
  public: $input('room-public').checked,
  viewOnly: $input('room-view-only').checked,
  members: $('room-members', HTMLTextAreaElement).value.split('\n').map((line) => line.trim()).filter(Boolean),
});

/**
 * RoomForm sends only the fields that the user changed, because a cluster that is being upgraded rejects the newer
 * ones.
 */
export class RoomForm {
  #api;
  #base;
  #dialog = $('room-dialog', HTMLDialogElement);
  #before = readForm();
  #authentication = false;
  /** @type {API.Room | null} */
  #room = null;

  /** @param {import('./adminapi.js').AdminAPI} api @param {string} base @param {() => void} onSaved */
  constructor(api, base, onSaved) {
    this.#api = api;
    this.#base = base;
    $('room-cancel').addEventListener('click', () => this.#dialog.close());
    $('room-public').addEventListener('change', () => this.#drawEmbed());
    copyOnClick($('copy-embed'), () => $input('embed-code').value);
    $('room-form').addEventListener('submit', async (event) => {
      event.preventDefault();
      try {
        await this.#save();
        this.#dialog.close();
        onSaved();
      } catch (error) {
        setText($('room-problem'), problemText(error));
        show($('room-problem'), true);
      }
    });
  }

  /** @param {API.Room | null} room null for a new one @param {boolean} authentication whether the node requires tokens */
  open(room, authentication) {
    this.#room = room;
    this.#authentication = authentication;
    $('room-form', HTMLFormElement).reset();
    setText($('room-title'), room ? `Access to ${room.name}` : 'New room');
    setText($('room-save'), room ? 'Save' : 'Create');
    show($('room-new'), !room);
    show($('room-problem'), false);
    show($('room-proof-field'), authentication && room?.member_proof === 'name' && room.members.length > 0);
    $input('room-public').checked = Boolean(room?.public);
    $input('room-view-only').checked = room?.guests?.includes('publish') === false;
    $('room-members', HTMLTextAreaElement).value = room?.members.join('\n') ?? '';
    setText($('room-members-help'), authentication ? 'Once you change this list, members must present a token with their identity.' : 'Members join by their identity, without the password.');
    this.#before = readForm();
    this.#drawEmbed();
    this.#dialog.showModal();
  }

  #drawEmbed() {
    const room = this.#room;
    show($('room-embed'), room !== null);
    if (!room) return;
    const open = !this.#authentication && !room.protected;
    const offered = open || readForm().public;
    const note = offered ? 'The code works once you save.' : 'To embed the player, make the room public or create a view-only invite.';
    show($('embed-field'), offered);
    $input('embed-code').value = embedCode(pageLink(this.#base, 'embed', room.name));
    setText($('embed-note'), offered && (open || room.public) ? '' : note);
  }

  async #save() {
    const [before, now] = [this.#before, readForm()];
    /** @type {API.RoomChange} */
    const change = {};
    if (now.public !== before.public) change.public = now.public;
    if (now.viewOnly !== before.viewOnly) change.guests = now.viewOnly ? ['subscribe'] : ['publish', 'subscribe'];
    if (now.members.join('\n') !== before.members.join('\n')) change.members = now.members;
    if (this.#authentication && (change.members || $input('room-proof').checked)) change.member_proof = 'token';
    if (!this.#room) {
      const name = $input('room-name').value.trim() || undefined;
      await this.#api.create({ ...change, name, password: $input('room-password').value || undefined, wait: $input('room-wait').checked });
    } else if (Object.keys(change).length > 0) {
      const saved = await this.#api.change(this.#room.name, change);
      if (change.public === false && saved.public) {
        this.open(saved, this.#authentication);
        throw new Problem({ status: 409, title: 'The room stays public because its name matches --public-rooms.' });
      }
    }
  }
}
