/**
 * Shows a moderator who is in the waiting room, and admits or denies them.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { Backoff } from '../client/backoff.js';
import { asProblem } from '../client/problem.js';
import { problemText } from '../shared/refusals.js';
import { attempt, dismiss, toast } from './toasts.js';
import { $, cloneTemplate, createElement, find, setText, show } from '../shared/ui.js';
import { KeyedList, onClick } from '../shared/widgets.js';

const POLL_TIMEOUT_MS = 20000; // the node holds a request for 8 s

/** @param {API.WaitingPerson} person */
const nameOf = ({ name, identity }) => name || identity;

/** WaitingList follows the list while the room has a waiting room and the user moderates it. */
export class WaitingList {
  #host;
  #panel;
  /** @type {API.WaitingPerson[]} */
  #people = [];
  /** @type {object | null} identifies the running loop */
  #loop = null;
  /** @type {KeyedList<API.WaitingPerson>} */
  #list = new KeyedList($('waiting-list'), (id) => this.#create(id), drawRow);

  /**
   * @param {import('./meeting.js').Meeting} meeting
   * @param {import('./host.js').Host} host @param {import('./panel.js').Panel} panel
   */
  constructor(meeting, host, panel) {
    this.#host = host;
    this.#panel = panel;
    meeting.on('draw', ({ info }) => this.#setFollowing(info.waitingRoom && host.can('moderate')));
    meeting.on('end', () => this.#setFollowing(false));
    // By ID, so that it does not admit a person whom the moderator has not seen.
    onClick($('admit-all'), () => this.#decide('admit', this.#people.map(({ id }) => id)));
  }

  /** @param {boolean} on */
  #setFollowing(on) {
    if (on === (this.#loop !== null)) return;
    this.#loop = on ? {} : null;
    if (on) this.#follow(this.#loop);
    else this.#draw([]);
  }

  /** @param {object | null} loop */
  async #follow(loop) {
    let version = '';
    let backoff = new Backoff();
    while (this.#loop === loop) {
      try {
        /** @type {{items: API.WaitingPerson[], version: string}} */
        const list = await this.#host.send('GET', `waiting?version=${version}`, undefined, { timeoutMs: POLL_TIMEOUT_MS });
        if (this.#loop === loop && list.version !== version) this.#draw(list.items);
        version = list.version;
        backoff = new Backoff();
      } catch (error) {
        const problem = asProblem(error);
        if (this.#loop === loop && [401, 403].includes(problem.status)) {
          this.#draw([]);
          toast('failure', `You can no longer see who is waiting. ${problemText(problem)}`, { stays: true });
          return;
        }
        await new Promise((resolve) => { setTimeout(resolve, backoff.next(problem.retryAfterMs)); });
      }
    }
  }

  /** @param {'admit' | 'deny'} decision @param {string[]} ids */
  #decide(decision, ids) {
    return attempt(() => this.#host.send('POST', `waiting/${decision}`, { ids }));
  }

  /** @param {string} id */
  #create(id) {
    const item = cloneTemplate('waiting-person');
    for (const decision of /** @type {const} */ (['admit', 'deny'])) onClick(find(item, `.${decision}`), () => this.#decide(decision, [id]));
    return item;
  }

  /** @param {API.WaitingPerson[]} people */
  #draw(people) {
    const known = new Set(this.#people.map(({ id }) => id));
    const hadFocus = $('waiting-section').contains(document.activeElement);
    this.#people = people;
    this.#list.update(people, ({ id }) => id);
    show($('waiting-section'), people.length > 0);
    show($('admit-all'), people.length > 1);
    setText($('waiting-count'), `Waiting (${people.length})`);
    $('open-people').dataset.waiting = String(people.length > 0);
    if (hadFocus && !(document.activeElement?.checkVisibility() && $('people').contains(document.activeElement))) $('tab-people').focus();
    if (people.length === 0) return dismiss('waiting');
    const view = createElement('button', 'secondary', 'View');
    view.addEventListener('click', () => this.#panel.show('people', $('open-people')));
    const admit = createElement('button', 'primary', 'Admit');
    onClick(admit, () => this.#decide('admit', [people[0].id]));
    const single = people.length === 1;
    return toast('waiting', single ? `${nameOf(people[0])} is waiting.` : `${people.length} people are waiting.`,
      { actions: single ? [admit, view] : [view], quiet: people.every(({ id }) => known.has(id)) });
  }
}

/** @param {HTMLElement} item @param {API.WaitingPerson} person */
function drawRow(item, person) {
  setText(find(item, '.person-name'), nameOf(person));
  setText(find(item, '.person-facts'), person.claimed ? 'guest, name not verified' : `signed in as ${person.identity}`);
  find(item, '.admit').ariaLabel = `Admit: ${nameOf(person)}`;
  find(item, '.deny').ariaLabel = `Deny: ${nameOf(person)}`;
}
