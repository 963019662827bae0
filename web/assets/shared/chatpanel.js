/**
 * The chat panel of the player and the publisher.
 * @module
 */
import { Chat } from './chat.js';
import { TabValue } from './credentials.js';
import { emptyRoom, marksGuests } from '../client/room/roster.js';
import { $, $input, setText, show } from './ui.js';

/** ChatPanel is hidden, with its button, until enable(). */
export class ChatPanel {
  #chat = new Chat((text) => this.#send(text));
  #post;
  #onOpen;
  #unnamed;
  #room = emptyRoom();
  #name = new TabValue('sluice.chat-name');
  /** @type {Set<string>} the user's messages; identities do not tell, because viewers may share a key or have none */
  #ownIds = new Set();
  #sending = false;
  #unread = 0;

  /** @param {(message: object) => Promise<Response>} post @param {() => void} onOpen @param {string} unnamed the name of a user who enters none */
  constructor(post, onOpen, unnamed = 'Viewer') {
    this.#unnamed = unnamed;
    this.#post = post;
    this.#onOpen = onOpen;
    $input('chat-name').value = this.#name.value;
    $('open-chat').addEventListener('click', () => this.#setOpen(Boolean($('chat').hidden)));
    $('chat-close').addEventListener('click', () => this.#setOpen(false));
    $('chat').addEventListener('keydown', (event) => { if (event.key === 'Escape') this.#setOpen(false); });
  }

  /** @param {boolean} named the token has a display name, which the user cannot change @param {boolean} open without taking the focus */
  enable(named, open = false) {
    show($('chat-name'), !named);
    show($('open-chat'), true);
    if (!open) return;
    show($('chat'), true);
    $('open-chat').ariaExpanded = 'true';
  }

  disable() {
    this.#room = emptyRoom();
    this.#unread = 0;
    this.#chat.clear();
    this.#setOpen(false);
    show($('chat-empty'), true);
    show($('open-chat'), false);
  }

  /** @param {import('../client/room/roster.js').Room} room @param {boolean} isHistory the new messages do not count as unread */
  update(room, isHistory) {
    this.#room = room;
    if (this.#sending) return; // the user's message may arrive before the response that has its id
    const added = this.#chat.append(room.messages, ({ data }) => this.#ownIds.has(data.id), marksGuests(room));
    if (!isHistory && $('chat').hidden) this.#unread += added;
    this.#drawUnread();
  }

  /** @param {string} text */
  async #send(text) {
    const name = $('chat-name').hidden ? '' : $input('chat-name').value.trim();
    this.#name.value = name;
    this.#sending = true;
    try {
      const response = await this.#post({ kind: 'chat', text, body: { name: name || this.#unnamed } });
      this.#ownIds.add((await response.json()).data.id);
    } finally {
      this.#sending = false;
      this.update(this.#room, false);
    }
  }

  /** @param {boolean} open */
  #setOpen(open) {
    if (!open && $('chat').contains(document.activeElement)) $('open-chat').focus();
    show($('chat'), open);
    $('open-chat').ariaExpanded = String(open);
    if (open) {
      this.#unread = 0;
      this.#chat.focus();
      this.#onOpen();
    }
    this.#drawUnread();
  }

  #drawUnread() {
    show($('unread'), this.#unread > 0);
    setText($('unread'), this.#unread > 99 ? '99+' : String(this.#unread));
    $('open-chat').ariaLabel = this.#unread > 0 ? `Chat, ${this.#unread} new` : 'Chat';
  }
}
