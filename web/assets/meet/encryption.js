/**
 * End-to-end encryption on the /meet page: the key of its link, the badge with the key's code, and the notices.
 * @module
 */
/** @import { Message } from '../client/room/roster.js' */
/** @import { Notice } from '../client/problem.js' */
import { CallKey, generateKey, isKey } from '../client/encryption/key.js';
import { announce, writeNotice } from './status.js';
import { canEncrypt, startEncryption } from '../client/encryption/encryption.js';
import { keyInLink } from '../client/links.js';
import { $, $button, setText, show } from '../shared/ui.js';

const MISMATCH_MS = 3000; // how long the notice outlasts the last dropped frame

/** @satisfies {Record<string, Notice>} */
const NOTICES = {
  missing: {
    title: 'This call is end-to-end encrypted, and your link has no key.',
    detail: 'Ask a participant for the complete link.',
    next: 'If you are the one who starts the call, create a key, and invite the others from inside the call.',
  },
  malformed: { title: 'The key in this link is damaged.', detail: 'The link may have been cut off.', next: 'Ask a participant for the complete link.' },
  unsupported: { title: 'This browser cannot join an end-to-end encrypted call.', detail: '', next: 'Use a current version of Chrome, Edge or Firefox, and an https link.' },
  failed: { title: 'The encryption could not be started.', detail: 'Nothing was sent.', next: 'Reload the page.' },
  turnedOn: { title: 'This room is now end-to-end encrypted.', detail: '', next: 'Ask its host for a link with the key.' },
};

/** CallEncryption encrypts the call whenever the link has a key, whatever the gateway says about the room. */
export class CallEncryption {
  #meeting;
  /** @type {CallKey | null} set once all new connections are encrypted */
  #key = null;
  /** @type {WeakMap<Message, Promise<Message>>} */
  #decrypted = new WeakMap();
  #mismatchTimer = 0;

  /** @param {import('./meeting.js').Meeting} meeting */
  constructor(meeting) {
    this.#meeting = meeting;
    $('encrypted').addEventListener('click', () => $('encryption-dialog', HTMLDialogElement).showModal());
    $('create-key').addEventListener('click', () => this.#createKey());
    meeting.on('start', () => {
      const { membership } = meeting;
      membership?.addEventListener('renewed', () => { if (membership.joined?.e2ee && !this.#key) meeting.end(NOTICES.turnedOn); });
    });
  }

  /** Starts to encrypt if the link has a key. If that fails, it shows why, and admits() refuses. */
  async start() {
    const text = keyInLink();
    // Browsers do not reload for a link that differs from the open page only in its fragment.
    window.onhashchange = () => { if (keyInLink() !== text) location.reload(); };
    if (text === null) return;
    if (!isKey(text)) return showObstacle(NOTICES.malformed);
    if (!canEncrypt()) return showObstacle(NOTICES.unsupported);
    $button('join').disabled = true;
    try {
      const key = await CallKey.parse(text, this.#meeting.room);
      const code = await key.code();
      await startEncryption(key, () => this.#showMismatch());
      this.#key = key;
      for (const element of document.querySelectorAll('.key-code')) setText(/** @type {HTMLElement} */ (element), code);
    } catch {
      return showObstacle(NOTICES.failed);
    }
    $button('join').disabled = false;
    show($('encrypted'), true);
    return showObstacle(null);
  }

  /**
   * Reports whether the call may start. If not, it gives up the membership, and the lobby says why.
   * @param {import('../client/room/membership.js').Membership} membership
   */
  admits(membership) {
    const hasKey = keyInLink() !== null;
    if (this.#key || (!hasKey && !membership.joined?.e2ee)) return true;
    membership.stop();
    if (!hasKey) showObstacle(canEncrypt() ? NOTICES.missing : NOTICES.unsupported);
    return false;
  }

  /** @param {string} text @returns {Promise<string>} what to send as a chat message */
  async encrypt(text) {
    return this.#key ? this.#key.encryptText(text) : text;
  }

  /** @param {Message[]} messages @returns {Promise<Message[]>} them with the text to show */
  async decrypt(messages) {
    const key = this.#key;
    if (!key) return messages;
    return Promise.all(messages.map((message) => {
      const plain = this.#decrypted.get(message) ?? key.decryptText(message.data.text ?? '').then((text) => ({ ...message, data: { ...message.data, text } }));
      this.#decrypted.set(message, plain);
      return plain;
    }));
  }

  async #createKey() {
    if (keyInLink() !== null) return; // a double click
    const fragment = new URLSearchParams(location.hash.slice(1));
    fragment.set('key', generateKey());
    history.replaceState(history.state, '', `#${fragment}`);
    await this.start();
    if (this.#key) $('entry', HTMLFormElement).requestSubmit();
  }

  #showMismatch() {
    const notice = $('key-mismatch');
    if (notice.hidden) announce([notice.textContent]);
    show(notice, true);
    clearTimeout(this.#mismatchTimer);
    this.#mismatchTimer = window.setTimeout(() => show(notice, false), MISMATCH_MS);
  }
}

/** Shows, in place of the Join button, why the user cannot join. @param {Notice | null} notice */
function showObstacle(notice) {
  show($('no-key'), notice !== null);
  writeNotice('no-key', notice);
  show($('create-key'), notice === NOTICES.missing);
}
