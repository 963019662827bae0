/**
 * One room on the /admin page: its summary row and, when expanded, its publications and sessions.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { InputManager } from './inputs.js';
import { attachMenu } from './menu.js';
import { createItemLists } from './roomitems.js';
import { restrict } from './widgets.js';
import { layerLine } from '../client/layers.js';
import { pageLink } from '../shared/links.js';
import { bitrateText, msText, percentText } from '../client/format.js';
import { find, setText, show, cloneTemplate } from '../shared/ui.js';
import { KeyedList, count, drawPill, onClick } from '../shared/widgets.js';

/**
 * @typedef {object} Actions the operator's actions on a room; each promise resolves when the action is done or canceled
 * @property {() => Promise<void>} end
 * @property {() => Promise<void>} delete
 * @property {(change: API.RoomChange) => Promise<void>} change
 * @property {(publication: string) => Promise<Blob>} thumbnail
 * @property {(publication: string, muted: {audio: boolean, video: boolean}) => Promise<void>} mute
 * @property {(session: string, label: string) => Promise<void>} kick
 * @property {() => void} onExpand called when the room is expanded
 * @property {() => void} invite
 * @property {(room: API.Room) => void} links
 * @property {() => Promise<void>} edit
 * @property {() => Promise<void>} newKey
 * @property {(kind: string, id: string) => Promise<void>} deleteItem
 */

/** RoomView renders one room. */
export class RoomView {
  #actions;
  #room = /** @type {API.Room | null} */ (null);
  #base;
  /** @type {string[] | undefined} */
  #grants;
  #inputs;
  /** @type {KeyedList<API.Session>} */
  #sessions;
  /** @type {Set<string | undefined>} the proved identities that have a session */
  #identities = new Set();

  /** @param {string} name @param {string} base @param {Actions} actions */
  constructor(name, base, actions) {
    this.#base = base;
    this.#actions = actions;
    this.element = cloneTemplate('room-template');
    this.element.dataset.room = name;
    /** @param {string} selector */
    const child = (selector) => find(this.element, selector);
    attachMenu(find(this.element, '.more-actions', HTMLButtonElement), child('.room-menu'));
    for (const [selector, label] of [['.watch', 'Watch'], ['.meet', 'Meet in'], ['.recordings', 'Recordings of'], ['.report', 'Report of'], ['.invite', 'Invite to'], ['.links', 'Links for'], ['.access', 'Settings of'], ['.more-actions', 'More actions for'], ['.end-room', 'End'], ['.delete-room', 'Delete']]) {
      child(selector).setAttribute('aria-label', `${label} ${name}`);
    }
    find(this.element, '.report', HTMLAnchorElement).href = `?view=analytics&room=${encodeURIComponent(name)}`;
    for (const link of this.element.querySelectorAll('a')) {
      link.addEventListener('click', (event) => { if (link.ariaDisabled) event.preventDefault(); });
    }
    child('.fold').addEventListener('click', () => this.setCollapsed(this.expanded));
    child('.invite').addEventListener('click', actions.invite);
    child('.links').addEventListener('click', () => { if (this.#room) actions.links(this.#room); });
    onClick(child('.access'), actions.edit);
    onClick(child('.new-key'), actions.newKey);
    onClick(child('.lock'), () => actions.change({ locked: !this.#room?.locked }));
    onClick(child('.end-room'), () => actions.end());
    onClick(child('.delete-room'), () => actions.delete());
    this.#inputs = new InputManager(this.element, base, actions);
    this.#sessions = new KeyedList(child('.sessions'), (key, item) => this.#createSessionRow(key, item), drawSession);
    this.itemLists = createItemLists(this.element, (identity) => this.#identities.has(identity), actions.deleteItem);
  }

  get expanded() {
    return find(this.element, '.fold').getAttribute('aria-expanded') === 'true';
  }

  /** @param {boolean} collapsed */
  setCollapsed(collapsed) {
    find(this.element, '.fold').setAttribute('aria-expanded', String(!collapsed));
    show(find(this.element, '.room-body'), !collapsed);
    if (collapsed) this.drawRecordings([]); // the badge is not updated while collapsed
    else this.#actions.onExpand();
  }

  /** @param {API.Room} room @param {string[]} [grants] the token's grants in this room; if unknown, nothing is disabled */
  drawRoom(room, grants) {
    this.#grants = grants;
    this.#room = room;
    /** @param {string} selector */
    const child = (selector) => find(this.element, selector);
    drawPill(child('.pill.live'), room.live ? 'live' : '', room.live ? 'Live' : 'Off air');
    setText(child('.fold .name'), room.title || room.name);
    const details = [count(room.publications ?? 0, 'publication'), count(room.audience ?? room.viewers, 'viewer')];
    if (room.title) details.unshift(room.name);
    if (room.program) details.push(`program: ${room.program}`);
    setText(child('.facts'), details.join(', '));
    setText(child('.lock'), room.locked ? 'Unlock' : 'Lock');
    for (const setting of /** @type {const} */ (['public', 'listed', 'hls', 'locked'])) show(child(`.pill.${setting}`), Boolean(room[setting]));
    setText(child('.warnings'), room.warnings?.join('\n') ?? '');
    show(child('.warnings'), Boolean(room.warnings?.length));
    this.#drawGrants(room);
  }

  /** @param {string} grant @returns {string} the grant if the token lacks it, else '' */
  #missing(grant) {
    return this.#grants?.includes(grant) === false ? grant : '';
  }

  /** Disables the links that the token cannot use, and names the grants that it lacks. @param {API.Room} room */
  #drawGrants(room) {
    const needs = [];
    for (const [selector, page, missing] of [
      ['.watch', 'play', room.public ? '' : this.#missing('subscribe')],
      ['.meet', 'meet', this.#missing('publish') && this.#missing('subscribe')],
      ['.recordings', 'recordings', this.#missing('record')],
    ]) {
      const link = find(this.element, selector, HTMLAnchorElement);
      link.href = pageLink(this.#base, page, room.name);
      restrict(link, missing);
      if (missing) needs.push(`${link.textContent} needs “${missing}”`);
    }
    if (this.#missing('moderate')) needs.push('Mute and Kick need “moderate”');
    const note = find(this.element, '.missing-grants');
    setText(note, `This token lacks grants: ${needs.join(', ')}.`);
    show(note, needs.length > 0);
  }

  /** @param {API.Room} room @param {API.Publication[]} publications @param {API.Session[]} sessions @param {API.MixStatus | null} mix */
  drawBody(room, publications, sessions, mix) {
    this.#inputs.draw(room, publications, sessions, mix);
    this.#inputs.restrict((grant) => this.#missing(grant));
    this.#sessions.update(sessions, (s) => s.id);
    this.#identities = new Set(sessions.filter((s) => !s.claimed).map((s) => s.identity));
    show(find(this.element, '.none-there'), sessions.length === 0);
    for (const button of this.element.querySelectorAll('button')) {
      if (button.matches('.kick')) restrict(button, this.#missing('moderate'));
    }
    const problemCount = sessions.filter((s) => s.cause).length;
    show(find(this.element, '.trouble'), problemCount > 0);
    setText(find(this.element, '.trouble .text'), `${problemCount} with problems`);
  }

  /** @param {{recording: string}[]} recordings the recordings in progress */
  drawRecordings(recordings) {
    show(find(this.element, '.recorded'), this.expanded && recordings.length > 0);
  }

  /** @param {string} id @param {() => API.Session} item */
  #createSessionRow(id, item) {
    const row = cloneTemplate('session-template');
    row.dataset.session = id;
    onClick(find(row, '.kick'), () => this.#actions.kick(id, sessionLabel(item())));
    return row;
  }
}

/** @param {API.Session} s */
const sessionLabel = (s) => s.name || s.identity || (s.role === 'publisher' ? `publisher of ${s.publication || 'main'}` : `viewer ${String(s.id).slice(-6)}`);

/** @param {string} text */
const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {HTMLElement} row @param {API.Session} s */
function drawSession(row, s) {
  setText(find(row, '.who .name'), sessionLabel(s));
  setText(find(row, '.identity'), [s.role === 'publisher' ? `publishes ${s.publication || 'main'}` : `watches ${s.publication || 'the program'}`, s.claimed && 'unverified', s.name && s.identity].filter(Boolean).join(', '));
  find(row, '.kick').setAttribute('aria-label', `Kick ${sessionLabel(s)}`);
  const tone = s.cause ? 'bad' : { live: 'live', connecting: 'warn' }[s.state] ?? '';
  drawPill(find(row, '.pill.state'), tone, capitalize(s.cause ? s.cause.replaceAll('-', ' ') : s.state));
  setText(find(row, '.what'), statsText(s));
  show(find(row, '.layer'), Boolean(s.layer));
  if (s.layer) setText(find(row, '.layer'), layerLine(s.layer));
  show(find(row, '.why'), Boolean(s.cause));
  if (!s.cause) return;
  setText(find(row, '.cause'), s.advice?.title ?? '');
  setText(find(row, '.next'), s.advice?.next ?? '');
  find(row, '.more', HTMLAnchorElement).href = `problems/${encodeURIComponent(s.cause)}`;
}

/** @param {API.Session} s */
function statsText(s) {
  const stats = s.stats ?? {};
  const protocol = !s.protocol || s.protocol === 'webrtc' ? 'WebRTC' : s.protocol.toUpperCase();
  const details = [protocol, stats.rtt_ms ? `${msText(stats.rtt_ms)} round trip` : '', `${percentText(stats.loss)} lost`];
  if (s.role === 'publisher') details.push(bitrateText(stats.bitrate));
  else details.push(`${msText(stats.jitter_ms)} jitter`);
  details.push(s.transport?.toUpperCase() ?? '', `since ${new Date(s.since).toLocaleTimeString()}`);
  return details.filter(Boolean).join(' · ');
}
