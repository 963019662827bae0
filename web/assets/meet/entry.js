/**
 * The form that joins a call, and the waiting room as a guest sees it.
 * @module
 */
import { noticeForJoin, noticeForWaiting } from '../client/room/notices.js';
import { setStatus, writeNotice } from './status.js';
import { TabValue } from '../shared/credentials.js';
import { saveChoice } from '../client/publisher/media.js';
import { Membership, identityFor } from '../client/room/membership.js';
import { Problem, asProblem } from '../client/problem.js';
import { $, $button, $input, NAME, setText, show } from '../shared/ui.js';

/** Entry joins the room with what the user entered, and shows refusals. */
export class Entry {
  #meeting;
  #lobby;
  #onJoined;
  #identity;
  #previous;

  /**
   * @param {import('./meeting.js').Meeting} meeting
   * @param {import('./lobby.js').Lobby} lobby
   * @param {(membership: Membership) => void} onJoined
   */
  constructor(meeting, lobby, onJoined) {
    this.#meeting = meeting;
    this.#lobby = lobby;
    this.#onJoined = onJoined;
    // A moderator's mute follows the identity, so a reload must not change it.
    this.#identity = new TabValue(`sluice.identity:${meeting.room}`);
    // With this room token, a user who was admitted does not wait again after a reload.
    this.#previous = new TabValue(`sluice.token:admitted:${meeting.room}`);
    meeting.onCall('event', ({ type }, { room }) => {
      const { membership } = meeting;
      if (['snapshot', 'room.changed'].includes(type) && room.waitingRoom && !membership?.joined?.waiting_room) membership?.keepAdmission();
    });
    $input('token').value = meeting.credentials.token;
    $('more', HTMLDetailsElement).open = meeting.credentials.token !== '';
    $('entry').addEventListener('submit', (event) => {
      event.preventDefault();
      this.join();
    });
  }

  /** @param {string} name @param {string} password */
  #membership(name, password) {
    const { base, room, query, token, credentials } = this.#meeting;
    const given = query.get('identity') ?? '';
    const identity = NAME.test(given) ? given : this.#identity.value || identityFor('');
    return new Membership({ base, room, name, identity, password, token, invite: credentials.invite, previous: this.#previous.value });
  }

  /** @returns {Promise<string[] | undefined>} the grants that joining will give, if a token or invite reveals them */
  async expectedGrants() {
    const { api, room, token, credentials } = this.#meeting;
    if (!credentials.invite) return token ? (await api.me(room))?.grants : undefined;
    const probe = this.#membership('', ''); // the room sees a participant only once it connects
    probe.stop();
    await probe.join();
    return probe.grants;
  }

  async join() {
    if (!$input('name').value.trim()) {
      $input('name').reportValidity();
      return;
    }
    const { choice } = this.#lobby;
    this.#meeting.name = choice.name;
    saveChoice(choice);
    this.#meeting.credentials.token = $input('token').value;
    showRefusal(null);
    $button('join').disabled = true;
    setText($('join'), 'Joining');
    const password = $input('password').value;
    this.#identity.value ||= identityFor(choice.name);
    const membership = this.#membership(choice.name, password);
    try {
      await membership.join();
      if (membership.waiting && !await wait(membership)) return;
      const remember = () => { if (membership.joined?.waiting_room) this.#previous.value = membership.token; };
      membership.addEventListener('renewed', remember);
      remember();
      this.#onJoined(membership);
    } catch (error) {
      this.showError(error, password);
    } finally {
      $button('join').disabled = false;
      setText($('join'), 'Join the call');
      if (membership.waiting) $('join').focus(); // back from the waiting room
    }
  }

  /** @param {unknown} error @param {string} password that was tried */
  showError(error, password) {
    const { credentials } = this.#meeting;
    const problem = error instanceof Problem ? error : new Problem({ status: 400, title: 'Joining failed.', detail: String(error) });
    const notice = noticeForJoin(problem, password !== '', credentials.invite !== '');
    if (problem.problem === 'join-refused') credentials.forgetInvite(); // the next attempt may use a password
    showRefusal(notice);
    if (!notice.askPassword) return;
    show($('password-field'), true);
    $('password').focus();
    $input('password').select();
  }
}

/** Shows the waiting room in place of the form. @param {Membership} membership @returns {Promise<boolean>} whether the user was admitted */
async function wait(membership) {
  const leaving = new AbortController();
  $('stop-waiting').addEventListener('click', () => leaving.abort(), { signal: leaving.signal });
  show($('entry'), false);
  show($('waiting'), true);
  setStatus('Waiting', 'warn');
  $('waiting-title').focus();
  try {
    await membership.wait(leaving.signal);
    return true;
  } catch (error) {
    if (!leaving.signal.aborted) showRefusal(noticeForWaiting(asProblem(error)));
    return false;
  } finally {
    leaving.abort();
    show($('waiting'), false);
    show($('entry'), true);
    setStatus('Not in the call', 'quiet');
  }
}

/** @param {Partial<import('../client/problem.js').Notice> | null} notice */
function showRefusal(notice) {
  show($('refusal'), notice !== null);
  writeNotice('refusal', notice);
}
