/**
 * The dialog that creates, lists and revokes a room's invites, or other links with a secret.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { asProblem } from '../client/problem.js';
import { embedCode, pageLink } from './links.js';
import { copyOnClick, createElement, setText, show } from './ui.js';
import { problemText } from './refusals.js';
import { onClick } from './widgets.js';

const HOUR_MS = 3600000;
const HOURS = { '1 hour': 1, '1 day': 24, '7 days': 168, '30 days': 720, '1 year': 8760 };
const DATE_FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

/** The pages that accept an invite. */
const PAGES = { meet: 'Meeting link', play: 'Player link', publish: 'Publishing link', embed: 'Embed code' };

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
 * @property {string} [roomTitle]
 * @property {(keyof typeof PAGES)[]} pages to show links for
 * @property {boolean} [isMeeting] guests should publish if the room allows it
 * @property {boolean} [viewOnly] create only invites that cannot publish
 * @property {boolean} [suggestsViewOnly] the user may change that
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

/** @typedef {{id: string, links: {name: string, label: string, value: string}[]}} NewSecret */
/** @typedef {{id: string, name?: string, allows: string, expires: string}} ListedSecret */

/**
 * @typedef {object} SecretOptions
 * @property {string} title
 * @property {string} noun such as "Invite"
 * @property {string} audience says who can use a new link
 * @property {string} revokeHint
 * @property {boolean} [lasting] suggest the longest validity
 * @property {HTMLElement[]} [controls] for the form
 * @property {(fields: {name?: string, expires: string}) => Promise<NewSecret>} create
 * @property {() => Promise<ListedSecret[]>} list
 * @property {(id: string) => Promise<unknown>} revoke
 */

/** A modal dialog. Closing it removes it, and with it the secret that it showed. */
export class SecretDialog {
  #options;
  #links = group('stack invite-links');
  #list = group('invite-list');
  #problem = Object.assign(createElement('p', 'bad-text small'), { role: 'alert', hidden: true });
  #done = button('Done');
  /** The id of the secret whose links are shown. */
  #shownId = '';

  /** @param {SecretOptions} options */
  constructor(options) {
    this.#options = options;
  }

  open() {
    const { title } = this.#options;
    const dialog = Object.assign(createElement('dialog', 'card invites'), { ariaLabel: title });
    this.#done.addEventListener('click', () => dialog.close());
    dialog.addEventListener('close', () => dialog.remove());
    dialog.append(group('stack', createElement('h2', '', title), this.#form(), this.#problem, this.#links, this.#list, group('row end', this.#done)));
    document.body.append(dialog);
    dialog.showModal();
    this.#update();
  }

  #form() {
    const name = Object.assign(createElement('input'), { name: 'label', maxLength: 40, placeholder: 'Optional', autocomplete: 'off' });
    const hours = createElement('select');
    hours.append(...Object.entries(HOURS).map(([text, value]) => new Option(text, String(value))));
    hours.value = String(HOURS[this.#options.lasting ? '1 year' : '7 days']);
    const { noun, controls = [] } = this.#options;
    const create = createElement('button', 'primary', `Create ${noun.toLowerCase()}`);
    onClick(create, () => this.#update(async () => {
      this.#drawLinks(await this.#options.create({
        name: name.value.trim() || undefined,
        expires: new Date(Date.now() + Number(hours.value) * HOUR_MS).toISOString(),
      }));
    }));
    const form = createElement('form', 'stack');
    form.addEventListener('submit', (event) => event.preventDefault()); // Enter clicks the button
    form.append(group('pair', labelled('Label', name), labelled('Valid for', hours)), ...controls, create);
    return form;
  }

  /** Applies a change, if there is one, and reloads the list. @param {() => Promise<void>} [change] */
  async #update(change) {
    /** @param {unknown} error */
    const showProblem = (error) => {
      setText(this.#problem, problemText(error));
      show(this.#problem, true);
    };
    show(this.#problem, false);
    await change?.().catch(showProblem); // it may have taken effect all the same
    try {
      const secrets = await this.#options.list();
      const heading = `${secrets.length ? 'Active' : 'No active'} ${this.#options.noun.toLowerCase()}s`;
      const hadFocus = this.#list.contains(document.activeElement);
      this.#list.replaceChildren(createElement('h3', 'muted small', heading), ...secrets.map((secret) => this.#row(secret)));
      if (hadFocus) this.#done.focus();
    } catch (error) {
      showProblem(error);
    }
  }

  /** @param {NewSecret} secret */
  #drawLinks({ id, links }) {
    const rows = links.map(({ name, label, value }) => {
      const field = Object.assign(createElement('input'), { name, readOnly: true, value });
      const copy = button('Copy', `Copy: ${label}`);
      copyOnClick(copy, () => field.value);
      return group('row copy-field', labelled(label, field), copy);
    });
    this.#shownId = id;
    this.#links.replaceChildren(...rows, createElement('p', 'muted small', `Copy it now: it is shown only once. ${this.#options.audience}`));
    this.#links.querySelector('button')?.focus();
  }

  /** @param {ListedSecret} secret */
  #row({ id, name, allows, expires }) {
    const label = name || this.#options.noun;
    const revoke = button('Revoke', `Revoke: ${label}`);
    revoke.title = this.#options.revokeHint;
    onClick(revoke, () => this.#update(async () => {
      await this.#options.revoke(id);
      if (id === this.#shownId) this.#links.replaceChildren();
    }));
    const summary = `${allows}, until ${DATE_FORMAT.format(new Date(expires))}`;
    return group('row', group('spring', createElement('strong', '', label), createElement('p', 'muted small', summary)), revoke);
  }
}

/** The dialog of a room's invites. */
export class InviteDialog extends SecretDialog {
  /** @param {Options} options */
  constructor(options) {
    const { api, room, lasting, viewOnly: fixed = false } = options;
    const viewOnly = Object.assign(createElement('input'), { type: 'checkbox', checked: fixed || Boolean(options.suggestsViewOnly), disabled: fixed });
    const check = createElement('label', 'check', 'View only');
    check.prepend(viewOnly);
    const remedy = createElement('p', 'guests-remedy small', 'This invite is view only, because the room’s guests or your own token cannot publish. '
      + 'To let guests speak, open the room’s Settings on the admin page, choose “Do both” under Guests, and create a new invite.');
    remedy.setAttribute('role', 'status');
    show(remedy, false);
    super({
      title: `Invite to ${options.roomTitle ?? room}`,
      noun: 'Invite',
      audience: 'Anyone who has it can enter unless the room is locked.',
      revokeHint: 'Also disconnects its guests',
      lasting,
      controls: [check, remedy],
      create: async (fields) => {
        /** @param {string[]} [grants] by default, all that the room and the token allow */
        const create = (grants) => api.createInvite(room, { ...fields, grants });
        const invite = viewOnly.checked ? await create(['subscribe']) : await createForMeeting(create, options);
        show(remedy, !viewOnly.checked && !invite.grants.includes('publish'));
        return withLinks(invite, options);
      },
      list: async () => (await api.invites(room)).map((invite) => ({ ...invite, allows: invite.grants.includes('publish') ? 'Can publish' : 'View only' })),
      revoke: (id) => api.revokeInvite(room, id),
    });
  }
}

/**
 * Asks for both grants in a meeting, because the guests of a room that the invite creates would otherwise only watch.
 * @template T @param {(grants?: string[]) => Promise<T>} create @param {Options} options @returns {Promise<T>}
 */
function createForMeeting(create, { isMeeting }) {
  if (!isMeeting) return create();
  return create(['publish', 'subscribe']).catch((error) => (asProblem(error).status === 400 ? create() : Promise.reject(error)));
}

/** @param {API.Invite & {secret: string}} invite @param {Options} options @returns {NewSecret} */
function withLinks({ id, grants, secret }, { base, room, pages, publication }) {
  // A player link goes to an audience, so it must not carry a secret that can publish.
  const suitable = grants.includes('publish') ? ['meet', 'publish'] : ['meet', 'play', 'embed'];
  const links = pages.filter((page) => suitable.includes(page)).map((page) => {
    const link = pageLink(base, page, room, { publication, invite: secret });
    return { name: page, label: PAGES[page], value: page === 'embed' ? embedCode(link) : link };
  });
  return { id, links };
}
