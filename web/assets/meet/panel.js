/**
 * The side panel of a call, with the chat and the participant list.
 * @module
 */
import { Chat } from '../shared/chat.js';
import { $, find, setText, show } from '../shared/ui.js';

const TABS = /** @type {const} */ (['chat', 'people']);

/** The panel with its two tabs. */
export class Panel {
  /** @type {'chat' | 'people' | ''} '' while it is closed */
  open = '';
  #unread = 0;
  #chat;
  #onShow;
  /** @type {HTMLElement | null} */
  #opener = null;

  /** @param {(text: string) => Promise<unknown>} sendChat sends a message @param {() => void} onShow called when a tab opens */
  constructor(sendChat, onShow) {
    this.#onShow = onShow;
    this.#chat = new Chat(sendChat);
    for (const tab of TABS) {
      $(`open-${tab}`).addEventListener('click', () => (this.open === tab ? this.close() : this.show(tab, $(`open-${tab}`))));
      $(`tab-${tab}`).addEventListener('click', () => this.show(tab));
      $(`tab-${tab}`).addEventListener('keydown', (event) => this.#onTabKey(event, tab));
    }
    $('panel-close').addEventListener('click', () => this.close());
    $('panel').addEventListener('keydown', (event) => { if (event.key === 'Escape') this.close(); });
  }

  /** @param {'chat' | 'people'} tab @param {HTMLElement} [opener] receives the focus when the panel closes */
  show(tab, opener) {
    if (opener) this.#opener = opener;
    this.open = tab;
    if (tab === 'chat') this.#unread = 0;
    this.#draw();
    this.#onShow();
    if (tab === 'chat') this.#chat.focus();
    else $('tab-people').focus();
  }

  close() {
    const inside = $('panel').contains(document.activeElement);
    this.open = '';
    this.#draw();
    if (inside) this.#opener?.focus();
  }

  #draw() {
    show($('panel'), this.open !== '');
    for (const tab of TABS) {
      const chosen = this.open === tab;
      show($(tab), chosen);
      $(`tab-${tab}`).setAttribute('aria-selected', String(chosen));
      $(`tab-${tab}`).tabIndex = chosen ? 0 : -1;
      $(`open-${tab}`).setAttribute('aria-expanded', String(chosen));
    }
    document.body.dataset.panel = this.open;
    show($('unread'), this.#unread > 0);
    setText($('unread'), this.#unread > 99 ? '99+' : String(this.#unread));
    setText(find($('open-chat'), '.label'), this.#unread > 0 ? `Chat, ${this.#unread} new` : 'Chat');
  }

  /** @param {KeyboardEvent} event @param {'chat' | 'people'} tab */
  #onTabKey(event, tab) {
    if (!['ArrowLeft', 'ArrowRight', 'Home', 'End'].includes(event.key)) return;
    event.preventDefault();
    const other = tab === 'chat' ? 'people' : 'chat';
    const to = event.key === 'Home' ? 'chat' : event.key === 'End' ? 'people' : other;
    this.show(to);
    $(`tab-${to}`).focus();
  }

  // ---- chat -------------------------------------------------------------------------

  /** Appends a message, and counts it if it is unread. @param {import('../../types/sluice.js').ChatMessage} message */
  addMessage(message) {
    const added = this.#chat.add([message]);
    if (this.open !== 'chat' && !message.history) this.#unread += added;
    this.#draw();
  }

  // ---- people ------------------------------------------------------------------------

  /** Shows the number of participants. @param {number} count */
  people(count) {
    setText($('count'), String(count));
    setText($('tab-people'), `People (${count})`);
  }

  /** Clears the panel for a new call. */
  reset() {
    this.#chat.clear();
    this.#unread = 0;
    this.open = '';
    this.#draw();
  }
}
