/**
 * The dialog that creates, lists and revokes a room's invites.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { embedCode, pageLink } from './links.js';
import { copyOnClick, createElement, setText, show } from './ui.js';
import { onClick, problemText } from './widgets.js';

const HOUR_MS = 3600000;
const HOURS = { '1 hour': 1, '1 day': 24, '7 days': 168, '30 days': 720, '1 year': 8760 };
const DATE_FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

/** The pages that accept an invite. */
const PAGES = { meet: 'Call link', play: 'Player link', publish: 'Publishing link', embed: 'Embed code' };

/**
 * Reports whether the grants allow creating invites. A moderator can pass on only grants that it has itself.
 * @param {string[]} grants
 */
export const canInvite = (grants) => grants.includes('admin') || (grants.includes('moderate') && grants.includes('subscribe'));

/**
 * @typedef {object} Options
 * @property {import('./adminapi.js').AdminAPI} api
 * @property {string} base
 * @property {string} room
 * @property {(keyof typeof PAGES)[]} pages to show links for
 * @property {boolean} [viewOnly] create only invites that cannot publish
 * @property {boolean} [lasting] suggest the longest validity
 * @property {string} [publication] the publication that the links refer to
 */

/** @param {string} className @param {...Node} children */
function group(className, ...children) {
  const element = createElement('div', className);
  element.append(...children);
  return element;
}

/** @param {string} text @param {HTMLElement} control */
function labelled(text, control) {
  const label = createElement('label', '', text);
  label.append(control);
  return label;
}

/** @param {string} text @param {string} [ariaLabel] */
const button = (text, ariaLabel = text) => Object.assign(createElement('button', 'secondary', text), { type: 'button', ariaLabel });

/** A modal dialog. Closing it removes it, and with it the secret that it showed. */
export class InviteDialog {
  #options;
  #links = group('stack invite-links');
  #list = group('invite-list');
  #problem = Object.assign(createElement('p', 'bad-text small'), { role: 'alert', hidden: true });
  /** The id of the invite whose links are shown. */
  #shownId = '';

  /** @param {Options} options */
  constructor(options) {
    this.#options = options;
  }

  open() {
    const title = `Invite to ${this.#options.room}`;
    const dialog = Object.assign(createElement('dialog', 'card invites'), { ariaLabel: title });
    const done = button('Done');
    done.addEventListener('click', () => dialog.close());
    dialog.addEventListener('close', () => dialog.remove());
    dialog.append(group('stack', createElement('h2', '', title), this.#form(), this.#problem, this.#links, this.#list, group('row end', done)));
    document.body.append(dialog);
    dialog.showModal();
    this.#update();
  }

  #form() {
    const name = Object.assign(createElement('input'), { name: 'label', maxLength: 40, placeholder: 'Optional', autocomplete: 'off' });
    const hours = createElement('select');
    hours.append(...Object.entries(HOURS).map(([text, value]) => new Option(text, String(value))));
    hours.value = String(HOURS[this.#options.lasting ? '1 year' : '7 days']);
    const fixed = Boolean(this.#options.viewOnly);
    const viewOnly = Object.assign(createElement('input'), { type: 'checkbox', checked: fixed, disabled: fixed });
    const check = createElement('label', 'check', 'View only');
    check.prepend(viewOnly);
    const create = createElement('button', 'primary', 'Create invite');
    onClick(create, () => this.#update(async () => {
      this.#drawLinks(await this.#options.api.createInvite(this.#options.room, {
        name: name.value.trim() || undefined,
        expires: new Date(Date.now() + Number(hours.value) * HOUR_MS).toISOString(),
        grants: viewOnly.checked ? ['subscribe'] : undefined,
      }));
    }));
    const form = createElement('form', 'stack');
    form.addEventListener('submit', (event) => event.preventDefault()); // Enter clicks the button
    form.append(group('pair', labelled('Label', name), labelled('Valid for', hours)), check, create);
    return form;
  }

  /** Applies a change, if there is one, and reloads the list. @param {() => Promise<void>} [change] */
  async #update(change) {
    show(this.#problem, false);
    try {
      await change?.();
      const invites = await this.#options.api.invites(this.#options.room);
      this.#list.replaceChildren(createElement('h3', 'muted small', invites.length ? 'Active invites' : 'No active invites'), ...invites.map((invite) => this.#row(invite)));
    } catch (error) {
      setText(this.#problem, problemText(error));
      show(this.#problem, true);
    }
  }

  /** @param {API.Invite & {secret: string}} invite */
  #drawLinks({ id, grants, secret }) {
    const { base, room, pages, publication } = this.#options;
    // A player link goes to an audience, so it must not carry a secret that can publish.
    const suitable = grants.includes('publish') ? ['meet', 'publish'] : ['meet', 'play', 'embed'];
    const rows = pages.filter((page) => suitable.includes(page)).map((page) => {
      const link = pageLink(base, page, room, { publication, invite: secret });
      const field = Object.assign(createElement('input'), { name: page, readOnly: true, value: page === 'embed' ? embedCode(link) : link });
      const copy = button('Copy', `Copy: ${PAGES[page]}`);
      copyOnClick(copy, () => field.value);
      return group('row copy-field', labelled(PAGES[page], field), copy);
    });
    this.#shownId = id;
    this.#links.replaceChildren(...rows, createElement('p', 'muted small', 'Copy it now: it is shown only once. Anyone who has it can enter unless the room is locked.'));
    this.#links.querySelector('button')?.focus();
  }

  /** @param {API.Invite} invite */
  #row({ id, name, grants, expires }) {
    const label = name || 'Invite';
    const revoke = button('Revoke', `Revoke: ${label}`);
    revoke.title = 'Also disconnects its guests';
    onClick(revoke, () => this.#update(async () => {
      await this.#options.api.revokeInvite(this.#options.room, id);
      if (id === this.#shownId) this.#links.replaceChildren();
    }));
    const summary = `${grants.includes('publish') ? 'Can publish' : 'View only'}, until ${DATE_FORMAT.format(new Date(expires))}`;
    return group('row', group('spring', createElement('strong', '', label), createElement('p', 'muted small', summary)), revoke);
  }
}
