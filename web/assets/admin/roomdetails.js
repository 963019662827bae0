/**
 * The operator's details of a room: its publications and sessions.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { InputManager } from './inputs.js';
import { capitalize } from './remotestate.js';
import { missingGrant, restrict } from './widgets.js';
import { layerLine } from '../client/layers.js';
import { bitrateText, msText, percentText } from '../client/format.js';
import { find, setText, show, cloneTemplate } from '../shared/ui.js';
import { KeyedList, count, drawPill, onClick } from '../shared/widgets.js';

export class RoomDetails {
  #api;
  #element;
  #actions;
  #inputs;
  /** @type {KeyedList<API.Session>} */
  #sessions;

  /** @param {import('./admin.js').Page} page @param {HTMLElement} element the room's page @param {import('./roomactions.js').Actions} actions */
  constructor(page, element, actions) {
    this.#api = page.api;
    this.#element = element;
    this.#actions = actions;
    this.#inputs = new InputManager(element, page.base, actions);
    this.#sessions = new KeyedList(find(element, '.sessions'), (key, item) => this.#createSessionRow(key, item), drawSession);
  }

  /** @param {API.Room} room @param {API.Session[]} sessions @param {string[] | undefined} grants */
  async refresh(room, sessions, grants) {
    // A mix without a status must not hide the publications.
    const [publications, mix] = await Promise.all([this.#api.publications(room.name), room.mix ? this.#api.mix(room.name).catch(() => null) : null]);
    this.#inputs.draw(room, publications, sessions, mix);
    this.#inputs.restrict((grant) => missingGrant(grants, grant));
    this.#sessions.update(sessions, (s) => s.id);
    const byHLS = (room.audience ?? room.viewers) - room.viewers;
    show(find(this.#element, '.hls-viewers'), byHLS > 0);
    setText(find(this.#element, '.hls-viewers .name'), `${count(byHLS, 'viewer')} by HLS`);
    show(find(this.#element, '.rewound'), Boolean(room.dvr?.viewers));
    show(find(this.#element, '.none-there'), sessions.length === 0 && byHLS === 0);
    for (const button of this.#element.querySelectorAll('button')) {
      if (button.matches('.kick')) restrict(button, missingGrant(grants, 'moderate'));
    }
  }

  /** @param {string} id @param {() => API.Session} item */
  #createSessionRow(id, item) {
    const row = cloneTemplate('session-template');
    row.dataset.session = id;
    onClick(find(row, '.kick'), () => this.#actions.kick(item(), sessionLabel(item())));
    onClick(find(row, '.revoke'), () => this.#actions.revoke(item(), sessionLabel(item())));
    return row;
  }
}

/** @param {API.Session} s */
const sessionLabel = (s) => s.name || s.identity || (s.role === 'publisher' ? `publisher of ${s.publication || 'main'}` : `viewer ${String(s.id).slice(-6)}`);

/** @param {HTMLElement} row @param {API.Session} s */
function drawSession(row, s) {
  setText(find(row, '.who .name'), sessionLabel(s));
  setText(find(row, '.identity'), [s.role === 'publisher' ? `publishes ${s.publication || 'main'}` : `watches ${s.publication || 'the program feed'}`, s.preview && 'preview', s.claimed && 'unverified', s.name && s.identity && `identity ${s.identity}`].filter(Boolean).join(', '));
  find(row, '.kick').setAttribute('aria-label', `Kick ${sessionLabel(s)}`);
  show(find(row, '.revoke'), Boolean(s.identity));
  find(row, '.revoke').setAttribute('aria-label', `Revoke the access of ${sessionLabel(s)}`);
  const tone = s.cause ? 'bad' : { live: 'good', connecting: 'warn' }[s.state] ?? '';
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
  if (stats.freezes !== undefined) details.push(stats.freezes ? count(stats.freezes, 'freeze') : 'no freezes');
  details.push(s.transport?.toUpperCase() ?? '', `since ${new Date(s.since).toLocaleTimeString()}`);
  return details.filter(Boolean).join(' · ');
}
