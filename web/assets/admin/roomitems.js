/**
 * The sources, destinations and stream keys of one room on the /admin page.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { showText, timeText } from './widgets.js';
import { asProblem } from '../client/problem.js';
import { cloneTemplate, find, setText, show } from '../shared/ui.js';
import { KeyedList, drawPill, problemText } from '../shared/widgets.js';

const REFRESH_MS = 3000;
/** @type {Record<string, string>} */
const STATE_TEXT = { idle: 'Idle', connecting: 'Connecting', live: 'Live', retrying: 'Retrying' };

/** @template T ItemList shows one list of a room, and hides its section while it is empty. */
class ItemList {
  #section;
  #kind;
  #keyOf;
  #list;
  #busy = false;

  /** @param {HTMLElement} room @param {string} kind @param {(item: T) => string} keyOf @param {(row: HTMLElement, item: T) => void} draw */
  constructor(room, kind, keyOf, draw) {
    this.#section = find(room, `[data-items=${kind}]`);
    this.#kind = kind;
    this.#keyOf = keyOf;
    this.#list = new KeyedList(find(this.#section, 'ul'), () => cloneTemplate('item-template'), draw);
  }

  /** Does nothing if the list was read recently. @param {import('../client/adminapi.js').AdminAPI} api @param {string} room */
  async refresh(api, room) {
    if (this.#busy) return;
    this.#busy = true;
    /** @type {T[]} */
    let items = [];
    let problem = '';
    try {
      items = /** @type {T[]} */ ((await api.pages(`v1/rooms/${encodeURIComponent(room)}/${this.#kind}`, Infinity)).items);
    } catch (error) {
      if (asProblem(error).status !== 404) problem = problemText(error); // 404: the room is not permanent, or the node is older
    }
    this.#list.update(items, this.#keyOf);
    showText(find(this.#section, '.items-problem'), problem);
    show(this.#section, items.length > 0 || problem !== '');
    setTimeout(() => { this.#busy = false; }, REFRESH_MS);
  }
}

/** @param {HTMLElement} room the element of a room @param {(identity: string) => boolean} hasSession */
export const createItemLists = (room, hasSession) => [
  new ItemList(room, 'sources', (source) => source.name, drawRemote),
  new ItemList(room, 'destinations', (destination) => destination.name, drawRemote),
  new ItemList(room, 'keys', (/** @type {API.StreamKey} */ key) => key.id, (row, key) => drawKey(row, key, hasSession(key.identity))),
];

/** @param {HTMLElement} row @param {API.Remote} remote */
function drawRemote(row, { name, target, publication, on_demand: onDemand, enabled, state, cause, node }) {
  setText(find(row, '.name'), name);
  setText(find(row, '.identity'), target);
  const tone = cause ? 'bad' : { live: 'live', connecting: 'warn', retrying: 'warn' }[state] ?? '';
  const text = enabled === false ? 'Disabled' : STATE_TEXT[state] ?? state;
  drawPill(find(row, '.pill'), tone, cause ? `${text}: ${cause}` : text);
  const details = [onDemand && 'on demand', enabled !== undefined && `sends ${publication || 'the program'}`, node && `on node ${node}`];
  setText(find(row, '.what'), details.filter(Boolean).join(' · '));
}

/** @param {HTMLElement} row @param {API.StreamKey} key @param {boolean} inUse */
function drawKey(row, key, inUse) {
  setText(find(row, '.name'), key.name || 'Unnamed key');
  setText(find(row, '.identity'), key.id);
  drawPill(find(row, '.pill'), inUse ? 'live' : '', inUse ? 'In use' : 'Idle');
  setText(find(row, '.what'), `created ${timeText(key.created)}${key.creator ? ` by ${key.creator}` : ''}`);
}
