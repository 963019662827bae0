/**
 * The sources, destinations and stream keys of one room on the /admin page.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { showText, timeText } from './widgets.js';
import { asProblem } from '../client/problem.js';
import { cloneTemplate, find, setText, show } from '../shared/ui.js';
import { KeyedList, drawPill, onClick, problemText } from '../shared/widgets.js';

const REFRESH_MS = 3000;
/** @type {Record<string, string>} */
const STATE_TEXT = { idle: 'Idle', connecting: 'Connecting', live: 'Live', retrying: 'Retrying' };

/** @typedef {import('./room.js').Actions['deleteItem']} DeleteItem */

/** @template T ItemList shows one list of a room, and hides its section while it is empty. */
class ItemList {
  #section;
  #kind;
  #keyOf;
  #list;
  #busy = false;

  /**
   * @param {HTMLElement} room @param {DeleteItem} deleteItem @param {string} kind
   * @param {(item: T) => string} keyOf @param {(row: HTMLElement, item: T) => void} draw
   */
  constructor(room, deleteItem, kind, keyOf, draw) {
    this.#section = find(room, `[data-items=${kind}]`);
    this.#kind = kind;
    this.#keyOf = keyOf;
    this.#list = new KeyedList(find(this.#section, 'ul'), (id) => {
      const row = cloneTemplate('item-template');
      const button = find(row, '.delete-item');
      button.ariaLabel = `Delete ${id}`;
      onClick(button, () => deleteItem(kind, id));
      return row;
    }, draw);
  }

  /** Does nothing if the list was read recently. @param {import('../shared/adminapi.js').AdminAPI} api @param {string} room */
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

/** @param {HTMLElement} room the element of a room @param {(identity: string) => boolean} hasSession @param {DeleteItem} deleteItem */
export const createItemLists = (room, hasSession, deleteItem) => [
  new ItemList(room, deleteItem, 'sources', (source) => source.name, drawRemote),
  new ItemList(room, deleteItem, 'destinations', (destination) => destination.name, drawRemote),
  new ItemList(room, deleteItem, 'keys', (/** @type {API.StreamKey} */ key) => key.id, (row, key) => drawKey(row, key, hasSession(key.identity))),
];

/** Returns the pill of a source or destination. @param {API.Remote} remote */
export function remoteState({ enabled, state, cause }) {
  const text = enabled === false ? 'Disabled' : STATE_TEXT[state] ?? state;
  return cause ? { tone: 'bad', text: `${text}: ${cause}` } : { tone: { live: 'live', connecting: 'warn', retrying: 'warn' }[state] ?? '', text };
}

/** @param {HTMLElement} row @param {API.Remote} remote */
function drawRemote(row, remote) {
  const { name, target, publication, on_demand: onDemand, enabled, node, detail, warning } = remote;
  setText(find(row, '.name'), name);
  setText(find(row, '.identity'), target);
  const { tone, text } = remoteState(remote);
  drawPill(find(row, '.pill'), tone, text);
  const details = [onDemand && 'on demand', enabled !== undefined && `sends ${publication || 'the program'}`, node && `on node ${node}`, detail, warning];
  setText(find(row, '.what'), details.filter(Boolean).join(' · '));
}

/** @param {HTMLElement} row @param {API.StreamKey} key @param {boolean} inUse */
function drawKey(row, key, inUse) {
  setText(find(row, '.name'), key.name || 'Unnamed key');
  setText(find(row, '.identity'), key.id);
  drawPill(find(row, '.pill'), inUse ? 'live' : '', inUse ? 'In use' : 'Idle');
  setText(find(row, '.what'), `created ${timeText(key.created)}${key.creator ? ` by ${key.creator}` : ''}`);
}
