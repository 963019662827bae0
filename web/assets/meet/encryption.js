/**
 * End-to-end encryption on the /meet page: the key of its link, the badge with the key's code, and the notices.
 * @module
 */
/** @import { Notice } from '../client/problem.js' */
import { NOUN } from './notices.js';
import { Room } from '../client/room/index.js';
import { announce } from './status.js';
import { asProblem } from '../client/problem.js';
import { keyInLink } from '../shared/links.js';
import { $, setText, show, writeNotice } from '../shared/ui.js';

const MISMATCH_MS = 3000; // how long the notice outlasts the last dropped frame

/** @type {Record<string, Notice>} by problem */
const NOTICES = {
  'room-encrypted': {
    title: `This ${NOUN} is end-to-end encrypted, and your link has no key.`,
    detail: 'Ask a participant for the complete link.',
    next: `If you are the one who starts the ${NOUN}, create a key, and invite the others from inside the ${NOUN}.`,
  },
  'key-invalid': { title: 'The key in this link is damaged.', detail: 'The link may have been cut off.', next: 'Ask a participant for the complete link.' },
  'encryption-unsupported': { title: `This browser cannot join an end-to-end encrypted ${NOUN}.`, detail: '', next: 'Use a current version of Chrome, Edge or Firefox, and an https link.' },
  'encryption-failed': { title: 'The encryption could not be started.', detail: 'Nothing was sent.', next: 'Reload the page.' },
};

/** CallEncryption provides the key of the link, and shows what the call does with it. */
export class CallEncryption {
  #meeting;
  #mismatchTimer = 0;

  /** @param {import('./meeting.js').Meeting} meeting */
  constructor(meeting) {
    this.#meeting = meeting;
    $('encrypted').addEventListener('click', () => $('encryption-dialog', HTMLDialogElement).showModal());
    $('create-key').addEventListener('click', () => this.#createKey());
    meeting.onCall('keymismatch', () => this.#showMismatch());
  }

  /** The key for a Room, which refuses a malformed one. */
  get key() {
    return keyInLink() ?? undefined;
  }

  /** Shows the code of the link's key, or why that cannot be used. */
  async start() {
    const { key } = this;
    // Browsers do not reload for a link that differs from the open page only in its fragment.
    window.onhashchange = () => { if (this.key !== key) location.reload(); };
    if (key === undefined) return;
    try {
      const code = await Room.keyCode(key, this.#meeting.room);
      for (const element of document.querySelectorAll('.key-code')) setText(/** @type {HTMLElement} */ (element), code);
      show($('encrypted'), true);
      showObstacle(null);
    } catch (error) {
      if (!this.explain(error)) showObstacle(NOTICES['encryption-failed']);
    }
  }

  /** Shows an error if it concerns encryption. @param {unknown} error @returns {boolean} whether it does */
  explain(error) {
    const notice = NOTICES[asProblem(error).problem];
    if (!notice) return false;
    show($('encrypted'), false);
    showObstacle(notice);
    return true;
  }

  async #createKey() {
    if (keyInLink() !== null) return; // a double click
    const fragment = new URLSearchParams(location.hash.slice(1));
    fragment.set('key', Room.generateKey());
    history.replaceState(history.state, '', `#${fragment}`);
    await this.start();
    $('entry', HTMLFormElement).requestSubmit();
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
  show($('create-key'), notice === NOTICES['room-encrypted']);
}
