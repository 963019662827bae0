/**
 * The dialog of /admin that opens /wall for the chosen cameras, and makes one link to share them.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { admitsAnyone, sharedBase } from './links.js';
import { MAX_ROOMS, mapRooms } from './operatorapi.js';
import { onSubmit, showFormProblem, timeText } from './widgets.js';
import { $, $button, $input, copyOnClick, createElement, setText, show } from '../shared/ui.js';

const MAX_TILES = 64; // the limit of /wall
const YEAR_MS = 365 * 24 * 3600000;

/** @typedef {{room: API.Room, entries: string[], box: HTMLInputElement}} Choice a room, and its cameras as /wall names them */

const form = () => $('wall-form', HTMLFormElement);

/** @param {string} base @param {Choice[]} choices */
const wallURL = (base, choices) => `${base}wall?rooms=${choices.flatMap((choice) => choice.entries).join(',')}`;

/** WallDialog offers whole rooms, because an invite admits to all cameras of its room. */
export class WallDialog {
  #page;
  #dialog = $('wall-dialog', HTMLDialogElement);
  /** @type {Choice[]} */
  #choices = [];
  /** @type {WeakMap<API.Room, API.Invite & {secret: string}>} those made since the dialog opened */
  #invites = new WeakMap();

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    this.#page = page;
    $('wall-all').addEventListener('change', () => {
      for (const { box } of this.#choices) box.checked = $input('wall-all').checked;
    });
    form().addEventListener('change', () => this.#draw());
    onSubmit(form(), () => this.#share());
    copyOnClick($('wall-copy'), () => $input('wall-link').value);
    $('wall-open').addEventListener('click', (event) => { if ($('wall-open').ariaDisabled) event.preventDefault(); });
    $('wall-close').addEventListener('click', () => this.#dialog.close());
    this.#dialog.addEventListener('close', () => {
      if (!this.#dialog.open) this.#offer([]); // forgets the invites
    });
  }

  async open() {
    const { api } = this.#page;
    const rooms = await mapRooms((await api.rooms(MAX_ROOMS)).items, async (room) => {
      const names = (await api.remotes(room.name, 'sources')).map((source) => source.name);
      // A guest cannot list sources, so the link names them.
      const entries = names.join() === 'main' ? [room.name] : names.map((name) => `${room.name}/${name}`);
      return { room, entries, box: Object.assign(createElement('input'), { type: 'checkbox', checked: true }) };
    });
    this.#offer(rooms.filter(({ entries }) => entries.length > 0));
    this.#dialog.showModal();
  }

  get #chosen() {
    return this.#choices.filter(({ box }) => box.checked);
  }

  /** @param {Choice[]} choices */
  #offer(choices) {
    this.#choices = choices;
    $('wall-rooms').replaceChildren(...choices.map(({ room, entries, box }) => {
      const label = createElement('label', 'check', `${room.title || room.name}${entries.length > 1 ? ` (${entries.length} cameras)` : ''}`);
      label.prepend(box);
      return label;
    }));
    this.#draw();
  }

  #draw() {
    const chosen = this.#chosen;
    const tiles = chosen.flatMap((choice) => choice.entries).length;
    const possible = tiles > 0 && tiles <= MAX_TILES;
    $input('wall-all').checked = chosen.length === this.#choices.length;
    showFormProblem(form(), tiles > MAX_TILES ? `A wall shows at most ${MAX_TILES} cameras, and you have chosen ${tiles}.` : '');
    $('wall-open', HTMLAnchorElement).href = wallURL(this.#page.base, chosen);
    $('wall-open').ariaDisabled = possible ? null : 'true';
    $button('wall-share').disabled = !possible;
    $input('wall-link').value = '';
    show($('wall-result'), false);
  }

  /** Shows a link with a view-only invite for each private room. It never has the user's own token. */
  async #share() {
    const { api, base, me } = this.#page;
    const chosen = this.#chosen;
    const expires = new Date(Date.now() + YEAR_MS).toISOString();
    const secrets = await mapRooms(chosen.map(({ room }) => room).filter((room) => !admitsAnyone(room, me)), async (room) => {
      const invite = this.#invites.get(room) ?? await api.createInvite(room.name, { name: 'Camera wall', grants: ['subscribe'], expires });
      this.#invites.set(room, invite);
      return [`invite.${room.name}`, invite.secret];
    });
    if (wallURL(base, chosen) !== wallURL(base, this.#chosen)) return; // the choice has changed meanwhile
    const url = new URL(wallURL(sharedBase(base, chosen[0].room), chosen));
    url.hash = new URLSearchParams(secrets).toString();
    $input('wall-link').value = url.href;
    setText($('wall-note'), secrets.length
      ? `Shown only once. Anyone who has it can watch until ${timeText(expires)}, or until you revoke “Camera wall” under each room’s Invite.`
      : 'Anyone can open this link.');
    show($('wall-result'), true);
    $('wall-copy').focus();
  }
}
