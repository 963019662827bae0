/**
 * Widgets for the pages that poll and redraw lists from the control API.
 * @module
 */
import { $, find, setText } from './ui.js';

/** @param {number} n @param {string} word */
export const count = (n, word) => `${n} ${word}${n === 1 ? '' : 's'}`;

/** @param {HTMLElement} pill @param {string} tone @param {string} text */
export function drawPill(pill, tone, text) {
  if (pill.dataset.tone !== tone) pill.dataset.tone = tone;
  setText(find(pill, '.text'), text);
}

/**
 * Ignores the second click of a double-click, which would hit whatever the first one has put in its place.
 * @param {HTMLElement} button @param {() => unknown} action
 */
export function onSingleClick(button, action) {
  button.addEventListener('click', (event) => { if (event.detail <= 1) action(); });
}

/**
 * Runs an action on click, ignoring further clicks until it finishes.
 * @param {HTMLElement} button @param {() => Promise<void>} action
 */
export function onClick(button, action) {
  onSingleClick(button, async () => {
    if (button.ariaDisabled === 'true') return;
    button.ariaDisabled = 'true'; // the disabled attribute would drop the focus
    try {
      await action();
    } finally {
      button.ariaDisabled = null;
    }
  });
}

/**
 * KeyedList keeps one element per item, in order, so that focus and selection survive updates.
 * @template T
 */
export class KeyedList {
  /** @type {Map<string, HTMLElement & {item: T}>} */
  #rows = new Map();
  #list;
  #create;
  #draw;

  /**
   * @param {HTMLElement} list
   * @param {(key: string, item: () => T) => HTMLElement} create creates an element; its listeners call item for the current
   *     value
   * @param {(row: HTMLElement, item: T) => void} draw
   */
  constructor(list, create, draw) {
    this.#list = list;
    this.#create = create;
    this.#draw = draw;
  }

  /** @param {T[]} items @param {(item: T) => string} keyOf */
  update(items, keyOf) {
    const keys = new Set(items.map(keyOf));
    for (const [key, row] of this.#rows) {
      if (keys.has(key)) continue;
      row.remove();
      this.#rows.delete(key);
    }
    items.forEach((item, i) => {
      const key = keyOf(item);
      /** @type {HTMLElement & {item: T}} */
      const row = this.#rows.get(key) ?? Object.assign(this.#create(key, () => row.item), { item });
      this.#rows.set(key, row);
      row.item = item;
      this.#draw(row, item);
      if (this.#list.children[i] !== row) this.#list.insertBefore(row, this.#list.children[i] ?? null);
    });
  }
}

/**
 * Shows the confirmation dialog and resolves to whether the user confirmed.
 * @param {string} title @param {string} detail @param {string} confirmLabel @returns {Promise<boolean>}
 */
export function confirmDialog(title, detail, confirmLabel) {
  const dialog = $('sure', HTMLDialogElement);
  if (dialog.open) return Promise.resolve(false); // one click must not answer two questions
  setText($('sure-title'), title);
  setText($('sure-detail'), detail);
  setText($('sure-yes'), confirmLabel);
  dialog.returnValue = 'no';
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => resolve(dialog.returnValue === 'yes'), { once: true });
  });
}
