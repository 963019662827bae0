/**
 * The people of the user's recent calls. They are kept in the browser, for each identity.
 * @module
 */
/** @import * as API from '../../../types/api.js' */
import { $, cloneTemplate, find, setText, show } from '../../shared/ui.js';

const MAX_CONTACTS = 30;

/** @typedef {{identity: string, note: string, time: number}} Contact */

/** @type {Record<string, string>} by the callee's state */
const OUTGOING = { ringing: 'Calling', accepted: 'In a call', unavailable: 'Was offline', declined: 'Declined', cancelled: 'Cancelled', missed: 'No answer', ended: 'Outgoing call' };
/** @type {Record<string, string>} by the user's state */
const INCOMING = { ringing: 'Ringing', accepted: 'In a call', declined: 'You declined', cancelled: 'Missed call', missed: 'Missed call', ended: 'Incoming call' };

/** Contacts lists the other parties of recent calls, the latest first, with their presence. */
export class Contacts {
  #identity;
  #onCall;
  /** @type {Contact[]} */
  #list = [];
  /** @type {Map<string, HTMLElement>} by identity */
  #rows = new Map();

  /** @param {string} identity the user's @param {(identity: string) => void} onCall */
  constructor(identity, onCall) {
    this.#identity = identity;
    this.#onCall = onCall;
    $('contacts').replaceChildren();
    try {
      /** @type {Contact[]} */
      const stored = JSON.parse(localStorage.getItem(this.#key) ?? '[]');
      this.#list = stored.filter((c) => typeof c.identity === 'string' && Number.isFinite(c.time)).slice(0, MAX_CONTACTS);
    } catch {
      // Storage may be blocked or hold invalid data.
    }
  }

  get #key() {
    return `sluice.contacts:${this.#identity}`;
  }

  /** The identities whose presence can be watched, sorted. */
  get identities() {
    return this.#list.map(({ identity }) => identity).filter((identity) => !identity.includes(',')).sort();
  }

  /** Notes the state of a call for its parties. @param {API.Call} call */
  note(call) {
    const time = Date.parse(call.created);
    // An identity that has never been online may be a mistake.
    const isKnown = (/** @type {{identity: string, state: string}} */ { identity, state }) => state !== 'unavailable' || this.identities.includes(identity);
    this.#add(call.from === this.#identity
      ? call.parties.slice(1).filter(isKnown).map(({ identity, state }) => ({ identity, time, note: OUTGOING[state] ?? '' }))
      : [{ identity: call.from, time, note: INCOMING[call.state] ?? '' }]);
  }

  /** Notes the calls that the user has missed, also while offline. @param {readonly import('../../../types/sluice.js').MissedCall[]} calls */
  noteMissed(calls) {
    this.#add(calls.map(({ from, created }) => ({ identity: from, time: Date.parse(created), note: INCOMING.missed })));
  }

  /** @param {Contact[]} others */
  #add(others) {
    const latest = [...others, ...this.#list].sort((a, b) => b.time - a.time);
    this.#list = latest.filter((c, i) => latest.findIndex(({ identity }) => identity === c.identity) === i).slice(0, MAX_CONTACTS);
    try {
      localStorage.setItem(this.#key, JSON.stringify(this.#list));
    } catch {
      // Without storage, the list lasts as long as the page.
    }
  }

  /** @param {Map<string, boolean>} online */
  draw(online) {
    const rows = new Map(this.#list.map(({ identity, note, time }) => {
      const row = this.#rows.get(identity) ?? this.#newRow(identity);
      const pill = find(row, '.pill');
      show(pill, online.has(identity));
      pill.dataset.tone = online.get(identity) ? 'live' : 'quiet';
      setText(find(pill, '.contact-presence'), online.get(identity) ? 'Online' : 'Offline');
      setText(find(row, '.contact-note'), `${note}, ${new Date(time).toLocaleString([], { dateStyle: 'short', timeStyle: 'short' })}`);
      return [identity, row];
    }));
    this.#rows = rows;
    const list = $('contacts');
    const wanted = [...rows.values()];
    // Moving a row takes the focus from its button.
    if (wanted.length !== list.children.length || wanted.some((row, i) => row !== list.children[i])) list.replaceChildren(...wanted);
    show($('recent'), wanted.length > 0);
  }

  /** @param {string} identity */
  #newRow(identity) {
    const row = cloneTemplate('contact');
    setText(find(row, '.contact-name'), identity);
    const button = find(row, 'button');
    button.setAttribute('aria-label', `Call ${identity}`);
    button.addEventListener('click', () => this.#onCall(identity));
    return row;
  }
}
