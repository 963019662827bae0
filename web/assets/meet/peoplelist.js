/**
 * The list of a call's participants, with a moderator's actions on each.
 * @module
 */
import { raisedHands } from './hands.js';
import { Problem } from '../client/problem.js';
import { noteOf } from './tiles/tiles.js';
import { attempt } from './toasts.js';
import { $, cloneTemplate, find, setText, show } from '../shared/ui.js';
import { KeyedList, confirmDialog, onClick } from '../shared/widgets.js';

/**
 * @typedef {import('../../types/sluice.js').Participant} Person
 * @typedef {{key: string, name: string, own: boolean, views: import('./tiles/tiles.js').View[], note: string}} Entry
 * @typedef {Entry & {person?: Person, hand: number, unlisted: number}} Row hand is the place among the listed hands, or 0
 */

/** @param {Person} [person] */
const publicationsOf = (person) => [person?.camera, person?.screen].filter((p) => p !== null && p !== undefined);

/** @param {Person} [person] */
const isSilenced = (person) => publicationsOf(person).some((p) => p.muted.audio);

/** Waits for a request whose target may have left meanwhile. @param {Promise<unknown>} request */
async function unlessGone(request) {
  try {
    await request;
  } catch (error) {
    if (!(error instanceof Problem && error.status === 404)) throw error;
  }
}

/** PeopleList shows raised hands first, in their order, and then the others in joining order. */
export class PeopleList {
  #meeting;
  #host;
  /** @type {KeyedList<Row>} */
  #list = new KeyedList($('people-list'), (_, row) => this.#create(row), (item, row) => this.#drawRow(item, row));

  /** @param {import('./meeting.js').Meeting} meeting @param {import('./host.js').Host} host */
  constructor(meeting, host) {
    this.#meeting = meeting;
    this.#host = host;
  }

  /** @param {readonly Person[]} everyone @param {Entry[]} entries @param {number} unlisted how many others are hidden from the user */
  draw(everyone, entries, unlisted) {
    show($('unlisted'), unlisted > 0);
    setText($('unlisted'), `${unlisted.toLocaleString()} more ${unlisted === 1 ? 'person is' : 'people are'} watching.`);
    const byKey = new Map(everyone.map((person) => [person.id, person]));
    const hands = new Map(raisedHands(everyone).map(({ id }, i) => [id, i + 1]));
    const rows = entries.map((entry) => ({ ...entry, person: byKey.get(entry.key), hand: hands.get(entry.key) ?? 0, unlisted }));
    const focused = $('people').contains(document.activeElement) ? /** @type {HTMLElement} */ (document.activeElement) : null;
    this.#list.update(rows.sort((a, b) => (a.hand || hands.size + 1) - (b.hand || hands.size + 1)), ({ key }) => key);
    // A button loses the focus when its row moves or goes, or when it is hidden.
    if (focused) (focused.checkVisibility() ? focused : $('tab-people')).focus({ preventScroll: true });
  }

  /** @param {() => Row} row */
  #create(row) {
    const item = cloneTemplate('person');
    const meeting = this.#meeting;
    /** @param {string} selector @param {(person: Person) => Promise<unknown>} action */
    const on = (selector, action) => onClick(find(item, selector), () => attempt(async () => {
      const { person } = row();
      if (person) await action(person);
    }));
    on('.mute', (person) => Promise.all(publicationsOf(person).map((p) => unlessGone(meeting.api.mute(meeting.room, p.id, { audio: !isSilenced(person) })))));
    on('.lower', (person) => Promise.all(person.connections.map((id) => unlessGone(this.#host.send('DELETE', `participants/${id}/hand`)))));
    on('.remove', async (person) => {
      if (!await confirmDialog(`Remove ${person.name}?`, 'To keep them from joining again, lock the room or turn the waiting room on.', 'Remove')) return;
      for (const id of person.connections) await unlessGone(this.#host.send('DELETE', `participants/${id}`));
      // An encoder is no participant, and a static key outlives a removal.
      await Promise.all(person.sessions.map((session) => unlessGone(meeting.api.kick(meeting.room, session))));
    });
    return item;
  }

  /** @param {HTMLElement} item @param {Row} row */
  #drawRow(item, { name, own, views, note, person, hand, unlisted }) {
    const camera = views.find((view) => view.kind === 'camera');
    const sends = camera !== undefined && (own || Boolean(person?.camera));
    const details = [
      hand && (unlisted > 0 ? 'hand raised' : `hand raised (${hand})`),
      !sends && 'sends nothing',
      sends && !camera.microphone && 'microphone off',
      sends && !camera.videoOn && 'camera off',
      sends && noteOf(camera),
      views.some((view) => view.kind === 'screen') && 'shares a screen',
      sends && camera.grade && `connection: ${camera.grade.text.toLowerCase()}`,
      note,
    ];
    item.dataset.hand = String(hand > 0);
    setText(find(item, '.person-name'), own ? `${name} (you)` : name);
    setText(find(item, '.person-facts'), details.filter(Boolean).join(', '));
    /** @param {string} selector @param {boolean} visible @param {string} label */
    const button = (selector, visible, label) => {
      const element = find(item, selector);
      show(element, visible && this.#host.can('moderate'));
      setText(element, label);
      element.ariaLabel = `${label}: ${name}`;
    };
    const silenced = isSilenced(person);
    button('.mute', silenced || (!own && publicationsOf(person).length > 0), silenced ? 'Allow to speak' : 'Mute');
    button('.lower', !own && hand > 0, 'Lower hand');
    button('.remove', !own, 'Remove');
  }
}
