/**
 * The /call page, which places and answers calls. It is the page of /meet with this module in place of the lobby, so
 * that a call starts without a page load and the user stays online during it.
 *
 * Query: ?to= fills in the callees, and the media parameters of meet.js apply. Fragment: #token=….
 * @module
 */
/** @import * as API from '../../../types/api.js' */
import { NOTICES } from '../notices.js';
import { setPhase, setStatus } from '../status.js';
import { Contacts } from './contacts.js';
import { Phone, isOpen } from '../../client/room/index.js';
import { asProblem, isTransient } from '../../client/problem.js';
import { noticeForAction } from '../../shared/refusals.js';
import { RecordingList } from './recordings.js';
import { Ringer } from './ringer.js';
import { $, $input, setText, setTitle, show, writeNotice } from '../../shared/ui.js';

/** @typedef {'accept' | 'join' | 'continue'} Entrance as a callee, as the caller, or from another device or page load */

/** @type {Record<string, string>} by the call's final state */
const OUTCOMES = {
  declined: 'The call was declined.', missed: 'Nobody answered.',
  cancelled: 'The call was cancelled.', ended: 'The call has ended.',
};

/** @param {Partial<import('../../client/problem.js').Notice> | null} notice @param {string} [tone] */
function showNote(notice, tone = 'quiet') {
  show($('dial-note'), notice !== null);
  $('dial-note').dataset.tone = tone;
  writeNotice('dial-note', notice);
}

/** @param {unknown} error */
const showError = (error) => showNote(noticeForAction(error), 'bad');

/** Opens or closes a modal dialog. @param {string} id @param {boolean} open */
function showDialog(id, open) {
  const dialog = $(id, HTMLDialogElement);
  if (open && !dialog.open) dialog.showModal();
  else if (!open) dialog.close();
}

/** Dialer connects the user's calls to the page. */
export class Dialer {
  #meeting;
  #page;
  /** @type {Phone | null} null until the user has a token */
  #phone = null;
  #ringer = new Ringer();
  #recordings;
  /** @type {Contacts | null} null until the user is signed in */
  #contacts = null;
  #identity = '';
  #watched = '';
  /**
   * The call that this tab placed or answered. Its ID is '' at first. While shared is set, another device may be in it,
   * so this tab must not hang up.
   * @type {{id: string, entered: boolean, shared?: boolean} | null}
   */
  #own = null;
  /** @type {Set<string>} incoming calls that the user has answered or declined here */
  #handled = new Set();

  /**
   * @param {import('../meeting.js').Meeting} meeting
   * @param {object} page
   * @param {() => Promise<void>} page.openDevices
   * @param {(call: import('../../../types/sluice.js').Room) => void} page.startCall
   * @param {string} [page.key]
   * @param {import('../watch.js').WatchDialog} page.watchDialog
   */
  constructor(meeting, page) {
    this.#meeting = meeting;
    this.#page = page;
    this.#recordings = new RecordingList(page.watchDialog);
    this.#listenToUser();
    meeting.on('end', (notice) => {
      if (this.#own && notice.problem === 'call-moved') this.#own.shared = true;
      this.#release();
      $input('text').value = ''; // the next call has other readers
      $input('record-share').checked = false;
      setPhase('dial');
      // The end of the call also ends its room and revokes its tokens, and either may be noticed first.
      showNote(['room-ended', 'token-revoked'].includes(notice.problem ?? '') ? { title: OUTCOMES.ended } : notice);
      this.#draw();
      $('dial-to').focus();
    });
    $input('dial-to').value = meeting.query.get('to') ?? '';
    setPhase('dial');
    this.#signIn();
  }

  /** @param {string[]} watch */
  #connect(watch) {
    this.#phone?.close();
    const phone = new Phone({ server: this.#meeting.base, token: this.#meeting.credentials.token, watch });
    this.#phone = phone;
    this.#recordings.follow(phone);
    phone.addEventListener('call', (event) => {
      this.#contacts?.note(/** @type {CustomEvent} */ (event).detail);
      this.#follow();
    });
    phone.addEventListener('presence', () => this.#draw());
    phone.addEventListener('statechange', () => {
      if (phone.state === 'connected' && phone.identity !== this.#identity) this.#setUser(phone.identity); // the request in signIn has failed
      if (phone.state === 'connected') this.#contacts?.noteMissed(phone.missed);
      if (phone.state === 'connected' && $('dial-note').dataset.tone === 'bad') showNote(null); // it was about the lost connection
      if (phone.error) {
        this.#contacts = null;
        if (!this.#meeting.call) this.#release();
        showError(phone.error);
      }
      this.#draw();
    });
  }

  #listenToUser() {
    /** @param {string} id @param {string} type @param {() => void} action */
    const on = (id, type, action) => $(id).addEventListener(type, (event) => {
      event.preventDefault();
      action();
    });
    on('sign-in', 'submit', () => {
      this.#meeting.credentials.token = $input('dial-token').value;
      $('sign-in', HTMLFormElement).reset();
      this.#signIn();
    });
    on('sign-out', 'click', () => {
      this.#meeting.credentials.token = '';
      location.reload();
    });
    on('dial-form', 'submit', () => this.#dial($input('dial-to').value.split(',').map((to) => to.trim()).filter(Boolean)));
    on('dial-notify', 'click', () => Notification.requestPermission().then(() => this.#draw()));
    on('dial-return', 'click', () => {
      const call = this.#elsewhere;
      this.#answer(call, 'continue', $input('dial-video').checked && call?.data?.video !== false);
    });
    on('ring-accept', 'click', () => this.#answer(this.#incoming, 'accept', true));
    on('ring-accept-audio', 'click', () => this.#answer(this.#incoming, 'accept', false));
    for (const [id, type] of [['ring-decline', 'click'], ['ring-in', 'cancel']]) on(id, type, () => this.#decline());
    for (const [id, type] of [['ring-cancel', 'click'], ['ring-out', 'cancel']]) on(id, type, () => this.#giveUp());
    // A call in progress is kept, so that the user can return to it after a reload.
    window.addEventListener('pagehide', () => { if (!this.#meeting.call) this.#release(); });
  }

  /** @param {string} identity @param {string} [name] @returns {Contacts} */
  #setUser(identity, name) {
    this.#identity = identity;
    this.#meeting.name = name || identity;
    this.#contacts = new Contacts(identity, (other) => this.#dial([other]));
    return this.#contacts;
  }

  async #signIn() {
    const meeting = this.#meeting;
    showNote(null);
    const me = await meeting.api.me();
    if (me?.authentication === false) {
      showNote({ title: 'This gateway cannot ring people.', detail: 'It has no authentication, so nobody has an identity.' }, 'bad');
    } else if (meeting.credentials.token) { // if it is unusable, the stream is refused with the reason
      const { identities } = this.#setUser(me?.identity ?? '', me?.name);
      this.#watched = identities.join();
      this.#connect(identities);
    }
    this.#draw();
    $(this.#contacts ? 'dial-to' : 'dial-token').focus();
  }

  /** The oldest call that rings for the user. */
  get #incoming() {
    return [...this.#phone?.calls.values() ?? []].find(({ id, state, from }) => state === 'ringing' && from !== this.#identity && !this.#handled.has(id));
  }

  /** A call that the user takes part in, but not in this tab. */
  get #elsewhere() {
    return [...this.#phone?.calls.values() ?? []].find(({ id, state }) => state === 'accepted' && id !== this.#own?.id);
  }

  /** @param {boolean} video @param {boolean} [continues] a call after a reload, which keeps what the user has switched off */
  #openDevices(video, continues = false) {
    const { devices } = this.#meeting;
    if (!continues) devices.setPaused('microphone', false);
    devices.setPaused('camera', !video || (continues && devices.isPaused('camera')));
    this.#page.openDevices();
  }

  /** @param {string[]} to */
  async #dial(to) {
    if (this.#own || !this.#phone) return;
    if (to.length === 0 || to.includes(this.#identity)) {
      showNote({ title: to.length > 0 ? 'You cannot call yourself.' : 'Whom do you want to call?', next: 'Enter the identity of somebody else.' }, 'bad');
      return;
    }
    const own = { id: '', entered: false };
    this.#own = own;
    showNote(null);
    const video = $input('dial-video').checked;
    try {
      const call = await this.#phone.dial(to, { data: { video }, ...($input('dial-direct').checked && { direct: 'auto' }) });
      own.id = call.id;
      if (this.#own === own && isOpen(call)) this.#openDevices(video);
      // The user has answered a call meanwhile. If the two crossed, the response is that very call.
      if (this.#own !== own && call.from === this.#identity) this.#phone.hangUp(call.id);
    } catch (error) {
      if (this.#own === own) this.#own = null;
      showError(error);
    }
    this.#follow();
  }

  /** @param {API.Call | undefined} call @param {Entrance} how @param {boolean} video */
  #answer(call, how, video) {
    if (!call) return;
    this.#handled.add(call.id);
    showDialog('watch-dialog', false);
    if (this.#meeting.call) this.#meeting.end(NOTICES.left);
    this.#release();
    showNote(null);
    this.#own = { id: call.id, entered: false, shared: how === 'continue' };
    this.#openDevices(video, how === 'continue');
    this.#enter(call, how);
    this.#draw();
  }

  #decline() {
    const call = this.#incoming;
    if (!call) return;
    this.#handled.add(call.id);
    this.#phone?.decline(call.id);
    this.#draw();
  }

  /** Acts on the state of this tab's call. */
  #follow() {
    const call = this.#phone?.calls.get(this.#own?.id ?? '');
    if (call?.state === 'accepted' && !this.#own?.entered) this.#enter(call, 'join');
    if (call && !isOpen(call)) {
      const notice = { title: OUTCOMES[call.state] ?? OUTCOMES.ended, detail: '', next: '' };
      if (this.#meeting.call) this.#meeting.end(notice);
      this.#release();
      if (call.state === 'unavailable') this.#explainUnavailable(call.to);
      else showNote(notice);
    }
    this.#draw();
  }

  /** Nothing tells an offline user from a mistyped identity, unless somebody with a similar one is online. @param {readonly string[]} to */
  async #explainUnavailable(to) {
    const notice = { title: 'Nobody that you called is online.', detail: `If “${to.join('”, “')}” is spelled right, they see your call when they return.`, next: to.some((one) => one.includes(' ')) ? 'Separate identities by commas.' : '' };
    showNote(notice);
    const known = this.#contacts?.identities ?? [];
    const similar = to.flatMap((identity) => [identity.toLowerCase(), ...known.filter((other) => other.toLowerCase() === identity.toLowerCase())]);
    const identities = [...new Set(similar)].filter((other) => !to.includes(other) && other !== this.#identity);
    if (identities.length === 0) return;
    /** @type {Promise<API.Listing<API.Presence>>} */
    const lookup = this.#meeting.api.pages(`v1/presence?${new URLSearchParams({ identities: identities.join() })}`, identities.length);
    const online = (await lookup.catch(() => null))?.items.find((other) => other.online)?.identity;
    if (!online || this.#own) return;
    showNote({ title: `Did you mean “${online}”, who is online?`, detail: 'Upper and lower case matter.' });
    $input('dial-to').value = to.map((identity) => (identity.toLowerCase() === online.toLowerCase() ? online : identity)).join(', ');
  }

  /** @param {API.Call} call @param {Entrance} how */
  async #enter(call, how) {
    const own = this.#own;
    if (!own || !this.#phone) return;
    own.entered = true;
    const meeting = this.#meeting;
    let room;
    try {
      room = await this.#phone[how === 'accept' ? how : 'join'](call.id, { name: meeting.name, key: this.#page.key });
    } catch (error) {
      if (this.#own !== own) return;
      const mayAnswerAgain = how === 'accept' && isTransient(asProblem(error));
      if (mayAnswerAgain) this.#handled.delete(call.id);
      if (mayAnswerAgain || asProblem(error).problem === 'call-answered') own.shared = true;
      this.#giveUp();
      showError(error);
      return;
    }
    if (this.#own !== own) {
      room.close();
      return;
    }
    own.shared = false;
    meeting.room = call.room;
    this.#page.startCall(room);
    this.#draw();
  }

  /** Hangs up this tab's call, and closes the devices. */
  #release() {
    const call = this.#own?.shared ? undefined : this.#phone?.calls.get(this.#own?.id ?? '');
    this.#own = null;
    this.#meeting.devices.close();
    delete document.body.dataset.role;
    if (!call || !isOpen(call)) return;
    this.#handled.add(call.id);
    this.#phone?.hangUp(call.id);
  }

  #giveUp() {
    this.#release();
    this.#draw();
  }

  /** @param {API.Call} call @returns {string} the identities of the other parties */
  #others(call) {
    return [call.from, ...call.to].filter((identity) => identity !== this.#identity).join(', ');
  }

  #draw() {
    const own = this.#phone?.calls.get(this.#own?.id ?? '');
    this.#drawRinging(own);
    this.#meeting.title = own ? this.#others(own) : 'Call';
    setText($('room'), this.#meeting.title);
    if (this.#meeting.call) return;
    setTitle(this.#incoming ? `${this.#incoming.from} is calling` : 'Call');
    const contacts = this.#contacts;
    show($('sign-in'), !contacts);
    show($('dial-board'), contacts !== null);
    if (!contacts) return setStatus('Offline', 'quiet');
    const connected = this.#phone?.state === 'connected';
    setStatus(connected ? 'Online' : 'Connecting', connected ? 'live' : 'warn');
    setText($('dial-identity'), this.#identity);
    show($('dial-notify'), globalThis.Notification?.permission === 'default');
    const elsewhere = this.#elsewhere;
    show($('dial-elsewhere'), elsewhere !== undefined && !this.#own);
    if (elsewhere) setText($('dial-elsewhere-text'), `You are in a call with ${this.#others(elsewhere)}.`);
    contacts.draw(this.#phone?.online ?? new Map());
    if (!this.#own && !this.#incoming && this.#watched !== contacts.identities.join()) {
      this.#watched = contacts.identities.join();
      this.#phone?.watch(contacts.identities);
    }
    return undefined;
  }

  /** @param {API.Call | undefined} own */
  #drawRinging(own) {
    const incoming = this.#incoming;
    const waiting = own !== undefined && !this.#meeting.call;
    showDialog('ring-out', waiting);
    if (own) setText($('ring-out-title'), `${this.#own?.entered ? 'Connecting to' : 'Calling'} ${this.#others(own)}`);
    showDialog('ring-in', incoming !== undefined);
    if (!incoming) return this.#ringer.set(waiting && !this.#own?.entered ? 'outgoing' : '');
    // Only the identity is proved, so it is always shown.
    const title = `${incoming.name && incoming.name !== incoming.from ? `${incoming.name} (${incoming.from})` : incoming.from} is calling`;
    const also = incoming.to.filter((identity) => identity !== this.#identity);
    setText($('ring-in-title'), title);
    setText($('ring-in-detail'), [
      also.length > 0 && `Also called: ${also.join(', ')}.`,
      incoming.data?.video === false && 'The caller’s camera is off.',
      incoming.direct === 'auto' && 'The call may connect peer-to-peer, which shows your IP address to the others.',
      this.#own && 'Answering ends your current call.',
    ].filter(Boolean).join(' '));
    return this.#ringer.set('incoming', title);
  }
}
