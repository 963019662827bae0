/**
 * A room's title, state and buttons: a row of the list, and the top of the room's page.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { attachMenu } from './menu.js';
import { RecordButton } from './recordbutton.js';
import { capitalize } from './remotestate.js';
import { faultsOf, kindOf } from './roomstatus.js';
import { VERDICTS } from './verdicts.js';
import { missingGrant, restrict, showText } from './widgets.js';
import { pageLink } from '../shared/links.js';
import { cloneTemplate, find, setText, show } from '../shared/ui.js';
import { count, drawPill, onClick } from '../shared/widgets.js';

/** Returns the relative URL of a room's page. @param {string} name */
export const roomURL = (name) => `?room=${encodeURIComponent(name)}`;

export class RoomHead {
  #base;
  #isRow;
  #room = /** @type {API.Room | null} */ (null);

  /**
   * @param {import('./admin.js').Page} page @param {string} name @param {import('./roomactions.js').Actions} actions
   * @param {'row' | 'page'} place a row has more of its buttons in the menu
   */
  constructor(page, name, actions, place) {
    this.#base = page.base;
    this.#isRow = place === 'row';
    this.element = cloneTemplate('room-head-template');
    this.recordButton = new RecordButton(page, name, this.element);
    /** @param {string} selector */
    const child = (selector) => find(this.element, selector);
    attachMenu(find(this.element, '.more-actions', HTMLButtonElement), child('.room-menu'));
    for (const [selector, label] of [['.watch', 'Watch'], ['.join', 'Join'], ['.meet', 'Meet in'], ['.recordings', 'Recordings of'], ['.report', 'Report of'], ['.invite', 'Invite to'], ['.links', 'Links for'], ['.access', 'Settings of'], ['.more-actions', 'More actions for'], ['.end-room', 'End'], ['.delete-room', 'Delete']]) {
      child(selector).setAttribute('aria-label', `${label} ${name}`);
    }
    find(this.element, '.report', HTMLAnchorElement).href = `?view=analytics&room=${encodeURIComponent(name)}`;
    for (const link of this.element.querySelectorAll('a')) {
      link.addEventListener('click', (event) => { if (link.ariaDisabled) event.preventDefault(); });
    }
    if (this.#isRow) {
      find(this.element, '.open-room', HTMLAnchorElement).href = roomURL(name);
      child('.room-menu').prepend(child('.links'), child('.invite'), child('.access'));
    }
    child('.invite').addEventListener('click', () => actions.invite(page.base));
    child('.links').addEventListener('click', () => { if (this.#room) actions.links(this.#room); });
    onClick(child('.access'), actions.edit);
    onClick(child('.new-key'), actions.newKey);
    onClick(child('.lock'), () => actions.change({ locked: !this.#room?.locked }));
    onClick(child('.end-room'), () => actions.end());
    onClick(child('.delete-room'), () => actions.delete());
    onClick(child('.add-camera'), actions.addCamera);
    onClick(child('.restream'), actions.restream);
  }

  /**
   * @param {API.Room} room @param {import('./roomstatus.js').RoomStatus} [status] undefined until it is loaded
   * @param {string[]} [grants] the token's grants in this room; if unknown, nothing is disabled
   */
  draw(room, status, grants) {
    this.#room = room;
    /** @param {string} selector */
    const child = (selector) => find(this.element, selector);
    const kind = status ? kindOf(room, status) : '';
    this.element.dataset.kind = kind;
    drawPill(child('.pill.live'), room.live ? 'live' : '', room.live ? 'Live' : 'Off air');
    setText(child('.open-room'), room.title || room.name);
    setText(child('.facts'), [
      capitalize(kind),
      room.title && room.name,
      room.publications > 1 && count(room.publications, 'publication'),
      count(room.audience ?? room.viewers, 'viewer'),
      room.program && room.program !== 'main' && `program feed: ${room.program}`,
    ].filter(Boolean).join(' · '));
    setText(child('.lock'), room.locked ? 'Unlock' : 'Lock');
    for (const setting of /** @type {const} */ (['public', 'listed', 'locked'])) show(child(`.pill.${setting}`), Boolean(room[setting]));
    showText(child('.pill.protected'), room.protected ? `Password${room.public ? ' for guests' : ''}` : '');
    show(child('.watch'), kind !== 'meeting');
    show(child('.join'), kind === 'meeting');
    show(child('.meet'), kind === 'broadcast');
    show(child('.new-key'), kind !== 'camera' && !room.e2ee);
    show(child('.restream'), !room.e2ee);
    show(child('.add-camera'), !room.e2ee && !this.#isRow);
    const problemCount = status?.sessions.filter((s) => s.cause && s.cause !== 'not-live').length ?? 0; // a viewer may wait for the publisher
    // A meeting has no encoder, and a room's page has its own card for a healthy stream.
    const hasVerdict = kind === 'meeting' ? room.health === 'node' : this.#isRow || room.health !== 'good';
    const verdict = room.live && room.health && hasVerdict ? VERDICTS[room.health] : null;
    show(child('.pill.health'), verdict !== null);
    if (verdict) drawPill(child('.pill.health'), verdict.tone, verdict.label);
    show(child('.trouble'), problemCount > 0 && (verdict === null || room.health === 'viewers'));
    setText(child('.trouble .text'), `${problemCount} with problems`);
    showText(child('.faults'), status && this.#isRow ? faultsOf(room, status).join('\n') : '');
    showText(child('.warnings'), room.warnings?.join('\n') ?? '');
    this.recordButton.draw(room, missingGrant(grants, 'record'));
    this.#drawGrants(room, grants);
  }

  /** Disables the links that the token cannot use, and names the grants that it lacks. @param {API.Room} room @param {string[]} [grants] */
  #drawGrants(room, grants) {
    const missingForCall = missingGrant(grants, 'publish') && missingGrant(grants, 'subscribe');
    const needs = [];
    for (const [selector, page, missing] of [
      ['.watch', 'play', room.public ? '' : missingGrant(grants, 'subscribe')],
      ['.meet', 'meet', missingForCall],
      ['.join', 'meet', missingForCall],
      ['.recordings', 'recordings', missingGrant(grants, 'record')],
    ]) {
      const link = find(this.element, selector, HTMLAnchorElement);
      link.href = pageLink(this.#base, page, room.name);
      restrict(link, missing);
      if (missing && !link.hidden) needs.push(`${link.textContent} needs “${missing}”`);
    }
    if (missingGrant(grants, 'moderate')) needs.push('Mute and Kick need “moderate”');
    const note = find(this.element, '.missing-grants');
    setText(note, `This token lacks grants: ${needs.join(', ')}.`);
    show(note, needs.length > 0 && !this.#isRow);
  }
}
