/**
 * The form that joins a call, and the waiting room as a guest sees it.
 * @module
 */
import { NOUN, noticeForJoin, noticeForWaiting } from './notices.js';
import { setStatus } from './status.js';
import { TabValue } from '../shared/credentials.js';
import { Room, identityFor, identityOf } from '../client/room/index.js';
import { Problem, asProblem } from '../client/problem.js';
import { $, $button, $input, NAME, setText, show, writeNotice } from '../shared/ui.js';

/** Entry joins the room with what the user entered, and shows refusals. */
export class Entry {
  #meeting;
  #lobby;
  #encryption;
  #onJoined;
  #identity;
  #previous;
  #hadBadInvite = false;

  /**
   * @param {import('./meeting.js').Meeting} meeting
   * @param {import('./lobby.js').Lobby} lobby
   * @param {import('./encryption.js').CallEncryption} encryption
   * @param {(call: Room) => void} onJoined
   */
  constructor(meeting, lobby, encryption, onJoined) {
    this.#meeting = meeting;
    this.#lobby = lobby;
    this.#encryption = encryption;
    this.#onJoined = onJoined;
    // A moderator's mute follows the identity, so a reload must not change it.
    this.#identity = new TabValue(`sluice.identity:${meeting.room}`);
    // With this room token, a user who reloads gets its publications back, and does not wait again.
    this.#previous = new TabValue(`sluice.token:admitted:${meeting.room}`);
    meeting.on('draw', ({ admission }) => { if (admission && admission !== this.#previous.value) this.#previous.value = admission; });
    $input('token').value = meeting.credentials.token;
    $('more', HTMLDetailsElement).open = meeting.credentials.token !== '';
    $('entry').addEventListener('submit', (event) => {
      event.preventDefault();
      this.join();
    });
  }

  /** @returns {Promise<string>} the identity in the link, or else that of a personal token, or else the tab's */
  async #chooseIdentity() {
    const { base, query, token } = this.#meeting;
    const given = query.get('identity') ?? '';
    if (NAME.test(given)) return given;
    return (token && await identityOf(base, token)) || this.#identity.value || identityFor('');
  }

  /** @returns {Promise<{grants?: string[], token?: string, name?: string}>} the grants that joining will give, a token with them and its display name, as far as known */
  async expectedAccess() {
    const { api, base, room, token, credentials } = this.#meeting;
    if (!credentials.invite) {
      const me = token ? await api.me(room) : null;
      const isPersonal = me?.name && await identityOf(base, token).catch(() => ''); // many users share a static key
      return { grants: me?.grants, token, name: isPersonal ? me.name : '' };
    }
    // The room sees a participant only once it connects.
    const probe = { identity: await this.#chooseIdentity(), invite: credentials.invite, previous: this.#previous.value || undefined };
    return api.send('POST', `v1/rooms/${encodeURIComponent(room)}/join`, probe);
  }

  async join() {
    if (!$input('name').reportValidity()) return;
    this.#meeting.name = this.#lobby.name;
    this.#lobby.saveName();
    this.#meeting.credentials.token = $input('token').value;
    showRefusal(null);
    $button('join').disabled = true;
    setText($('join'), 'Joining');
    const password = $input('password').value;
    this.#identity.value ||= identityFor(this.#lobby.name);
    const { base, room, name, token, credentials: { invite } } = this.#meeting;
    let waited = false;
    try {
      const identity = await this.#chooseIdentity();
      const call = new Room({ server: base, room, name, token, password, invite, identity, key: this.#encryption.key, admission: this.#previous.value });
      call.addEventListener('statechange', () => {
        if (call.state !== 'waiting') return;
        waited = true;
        showWaiting(call);
      });
      await call.join();
      this.#onJoined(call);
    } catch (error) {
      if (this.#encryption.explain(error) || (error instanceof DOMException && error.name === 'AbortError')) return;
      if (waited) showRefusal(noticeForWaiting(asProblem(error)));
      else this.showError(error, password);
    } finally {
      $button('join').disabled = false;
      setText($('join'), `Join the ${NOUN}`);
      if (waited && !this.#meeting.call) $('join').focus(); // back from the waiting room
    }
  }

  /** @param {unknown} error @param {string} password that was tried */
  showError(error, password) {
    const { credentials } = this.#meeting;
    const problem = error instanceof Problem ? error : new Problem({ status: 400, title: 'Joining failed.', detail: error instanceof Error ? error.message : '' });
    let notice = noticeForJoin(problem, password !== '', credentials.invite !== '', credentials.token !== '');
    if (problem.problem === 'join-refused') {
      if (this.#hadBadInvite && !password) notice = { ...notice, ...problem.advice, next: notice.next };
      this.#hadBadInvite ||= credentials.invite !== '';
      credentials.forgetInvite(); // the next attempt may use a password
    }
    showRefusal(notice);
    if (!notice.askPassword) return;
    show($('password-field'), true);
    $('password').focus();
    $input('password').select();
  }
}

/** Shows the waiting room in place of the form, until the call's state changes. @param {Room} call */
function showWaiting(call) {
  $('stop-waiting').onclick = () => call.close();
  show($('entry'), false);
  show($('waiting'), true);
  setStatus('Waiting', 'warn');
  $('waiting-title').focus();
  call.addEventListener('statechange', () => {
    show($('waiting'), false);
    show($('entry'), true);
    setStatus(`Not in the ${NOUN}`, 'quiet');
  }, { once: true });
}

/** @param {Partial<import('../client/problem.js').Notice> | null} notice */
function showRefusal(notice) {
  show($('refusal'), notice !== null);
  writeNotice('refusal', notice);
}
