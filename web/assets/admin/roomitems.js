/**
 * The sources, destinations and stream keys on a room's page.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { destinationLabel } from './platforms.js';
import { faultDetail, faultText, remoteState } from './remotestate.js';
import { refusalText, sourceLabel } from './roomstatus.js';
import { showText, timeText } from './widgets.js';
import { cloneTemplate, find, setText, show } from '../shared/ui.js';
import { KeyedList, drawPill, onClick } from '../shared/widgets.js';

/** @typedef {API.Remote & {label: string}} RemoteItem */
/** @typedef {API.StreamKey & {inUse: boolean}} KeyItem */

/** RoomItems draws the three lists. It hides an empty one that does not suit the room's kind. */
export class RoomItems {
  #element;
  #actions;
  /** @type {KeyedList<RemoteItem>} */
  #sources;
  /** @type {KeyedList<RemoteItem>} */
  #destinations;
  /** @type {KeyedList<KeyItem>} */
  #keys;

  /** @param {HTMLElement} element the room's page @param {import('./roomactions.js').Actions} actions */
  constructor(element, actions) {
    this.#element = element;
    this.#actions = actions;
    this.#sources = new KeyedList(find(this.#section('sources'), 'ul'), (_, item) => this.#createRemoteRow('sources', item), drawRemote);
    this.#destinations = new KeyedList(find(this.#section('destinations'), 'ul'), (_, item) => this.#createRemoteRow('destinations', item), drawRemote);
    this.#keys = new KeyedList(find(this.#section('keys'), 'ul'), (id, item) => {
      const row = cloneTemplate('key-template');
      onClick(find(row, '.delete-item'), () => actions.deleteItem('keys', id, keyLabel(item()), keyUse(item())));
      return row;
    }, drawKey);
    onClick(find(this.#section('sources'), '.add'), actions.addCamera);
    onClick(find(this.#section('sources'), '.open-wall'), actions.wall);
    onClick(find(this.#section('destinations'), '.add'), actions.restream);
    onClick(find(this.#section('keys'), '.add'), actions.newKey);
  }

  /** @param {API.Room} room @param {import('./roomstatus.js').RoomStatus} status @param {string} kind */
  draw(room, { sources, destinations, keys, refusal, sessions }, kind) {
    this.#sources.update(sources.map((s) => ({ ...s, label: sourceLabel(room, s) })), (s) => s.name);
    this.#destinations.update(destinations.map((d) => ({ ...d, label: destinationLabel(d) })), (d) => d.name);
    this.#keys.update(keys.map((key) => ({ ...key, inUse: sessions.some((s) => !s.claimed && s.identity === key.identity) })), (key) => key.id);
    show(this.#section('sources'), sources.length > 0);
    show(this.#section('destinations'), destinations.length > 0 || kind !== 'meeting');
    show(this.#section('keys'), keys.length > 0 || kind === 'broadcast' || Boolean(refusal));
    showText(find(this.#element, '.refusal'), refusal ? `An encoder was refused on ${timeText(refusal.time)} (${refusal.protocol.toUpperCase()}). ${refusalText(refusal)}` : '');
  }

  /** @param {string} name */
  #section(name) {
    return find(this.#element, `[data-items=${name}]`);
  }

  /** @param {API.RemoteKind} kind @param {() => RemoteItem} item */
  #createRemoteRow(kind, item) {
    const row = cloneTemplate('remote-template');
    show(find(row, '.toggle'), kind === 'destinations');
    onClick(find(row, '.toggle'), () => this.#actions.toggle(item()));
    onClick(find(row, '.trust'), () => this.#actions.trust(kind, item()));
    onClick(find(row, '.edit-item'), () => (kind === 'sources' ? this.#actions.editCamera(item()) : this.#actions.restream(item())));
    onClick(find(row, '.delete-item'), () => this.#actions.deleteItem(kind, item().name, item().label));
    return row;
  }
}

/** @param {HTMLElement} row @param {RemoteItem} remote */
function drawRemote(row, remote) {
  const { label, target, publication, on_demand: onDemand, enabled, node } = remote;
  setText(find(row, '.name'), label);
  const about = [target, onDemand && 'on demand', enabled !== undefined && publication && `sends ${publication}`].filter(Boolean).join(' · ');
  setText(find(row, '.about'), about);
  const { tone, text } = remoteState(remote);
  drawPill(find(row, '.pill'), tone, text);
  find(row, '.pill').title = node ? `On node ${node}` : '';
  showText(find(row, '.fault'), faultText(remote));
  showText(find(row, '.fault-detail'), faultDetail(remote));
  show(find(row, '.trust'), Boolean(remote.seen_fingerprint));
  find(row, '.toggle').ariaChecked = String(Boolean(enabled));
  find(row, '.toggle').ariaLabel = `Send to ${label}`;
  find(row, '.edit-item').ariaLabel = `Edit ${label}`;
  find(row, '.delete-item').ariaLabel = `Delete ${label}`;
}

/** @param {API.StreamKey} key */
const keyLabel = (key) => key.name || 'Unnamed key';

/** @param {KeyItem} key */
const keyUse = ({ inUse, created }) => `This key was created on ${timeText(created)}. ${inUse ? 'It is on air now, and that stream ends at once.' : 'No encoder uses it at the moment.'}`;

/** @param {HTMLElement} row @param {KeyItem} key */
function drawKey(row, key) {
  setText(find(row, '.name'), keyLabel(key));
  setText(find(row, '.about'), `Created ${timeText(key.created)}`);
  find(row, '.about').title = `ID ${key.id}${key.creator ? `, created by ${key.creator}` : ''}`;
  drawPill(find(row, '.pill'), key.inUse ? 'good' : '', key.inUse ? 'In use' : 'Idle');
  find(row, '.delete-item').ariaLabel = `Delete ${keyLabel(key)}`;
}
