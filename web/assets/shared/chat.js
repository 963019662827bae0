/**
 * The message list and the message form of a call and of the player.
 * @module
 */
/** @import { Message } from '../client/room/roster.js' */
import { authorOf } from '../client/room/roster.js';
import { problemText } from './refusals.js';
import { $, $input, createElement, find, setText, show } from './ui.js';

/** @typedef {Omit<import('../../types/sluice.js').ChatMessage, 'history'>} Row */

/** Chat draws messages and sends what the user writes. */
export class Chat {
  /** @type {Set<string>} ids of the messages on the page */
  #shownIds = new Set();
  #sendChat;

  /** @param {(text: string) => Promise<unknown>} sendChat sends a message */
  constructor(sendChat) {
    this.#sendChat = sendChat;
    $('write').addEventListener('submit', (event) => {
      event.preventDefault();
      this.#send();
    });
  }

  async #send() {
    const text = $input('text').value.trim();
    const button = find($('write'), 'button');
    if (!text || button.ariaDisabled) return;
    button.ariaDisabled = 'true'; // the disabled attribute would drop the focus
    show($('write-problem'), false);
    $input('text').value = ''; // the user may type on
    try {
      await this.#sendChat(text);
    } catch (error) {
      $input('text').value = [text, $input('text').value].filter(Boolean).join(' ');
      setText($('write-problem'), `Not sent: ${problemText(error)}`);
      show($('write-problem'), true);
    } finally {
      button.ariaDisabled = null;
    }
  }

  /** Like add, for a room's events. @param {Message[]} messages @param {(message: Message) => boolean} isOwn @param {boolean} markGuests */
  append(messages, isOwn, markGuests) {
    return this.add(messages.map((m) => ({ id: m.data.id, time: m.time, text: m.data.text ?? '', name: authorOf(m, markGuests), local: isOwn(m) })));
  }

  /**
   * Appends new messages. The snapshot after a reconnect may repeat messages, which are skipped.
   * @param {Row[]} messages
   * @returns {number} how many of the new messages are from others
   */
  add(messages) {
    const list = $('messages');
    const atEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 40;
    let added = 0;
    for (const message of messages) {
      if (this.#shownIds.has(message.id)) continue;
      this.#shownIds.add(message.id);
      list.append(createMessageRow(message));
      if (!message.local) added++;
    }
    while (list.children.length > 300) list.firstElementChild?.remove();
    if (this.#shownIds.size > 1000) this.#shownIds = new Set([...this.#shownIds].slice(-500));
    show($('chat-empty'), list.children.length === 0);
    if (atEnd) scrollDown();
    return added;
  }

  /** Shows the latest message and puts the cursor into the form. */
  focus() {
    scrollDown();
    $('text').focus({ preventScroll: true });
  }

  clear() {
    this.#shownIds.clear();
    $('messages').replaceChildren();
    show($('chat-empty'), true);
  }
}

function scrollDown() {
  $('messages').scrollTop = $('messages').scrollHeight;
}

/** @param {Row} message */
function createMessageRow(message) {
  const item = createElement('li', message.local ? 'message own' : 'message');
  const head = createElement('p', 'message-head');
  const when = new Date(message.time);
  const time = createElement('time', 'muted', Number.isNaN(when.getTime()) ? '' : when.toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' }));
  time.setAttribute('datetime', message.time);
  head.append(createElement('strong', '', message.local ? 'You' : message.name), time);
  const text = createElement('p', 'message-text');
  text.append(...withLinks(message.text));
  item.append(head, text);
  return item;
}

/**
 * Splits a text into strings and links. A link shows its own address, which ends before any character that is invisible
 * or changes the direction. An address with a user name stays text, because that can pose as the host.
 * @param {string} text @returns {(string | HTMLAnchorElement)[]}
 */
export function withLinks(text) {
  return text.split(/\b(https?:\/\/[^\s<>"\p{C}]+)/iu).flatMap((part, i) => {
    if (i % 2 === 0) return [part];
    let end = part.length;
    let unmatched = part.split(')').length - part.split('(').length;
    while (/[.,;:!?'\]”’]/.test(part[end - 1]) || (part[end - 1] === ')' && unmatched-- > 0)) end--; // the sentence's punctuation
    const href = part.slice(0, end);
    const link = Object.assign(createElement('a', '', href), { href, target: '_blank', rel: 'noopener noreferrer', dir: 'ltr' });
    return link.host && !link.username && !link.password ? [link, part.slice(end)] : [part];
  });
}
