/**
 * The choice of a publication: the player's menu, and the buttons that it offers when it has nothing to play.
 * @module
 */
import { isScreen, labelOf } from '../client/room/roster.js';
import { $, $select, createElement, show } from '../shared/ui.js';

/** @typedef {{publication: string, name?: string}} Choice a live publication and its publisher's display name */

/** @param {Choice} choice @returns {string} */
export function choiceLabel({ publication, name }) {
  const generated = /-\d{6}(-screen)?$/.test(publication); // by the call page
  if (generated) return (name || labelOf(publication)) + (isScreen(publication) ? ' (screen)' : '');
  return name && name !== publication ? `${publication} · ${name}` : publication;
}

/** PublicationChoice fires "change" when the user selects a publication. */
export class PublicationChoice extends EventTarget {
  #status;
  #programOnly;
  /** @type {Choice[]} */
  #live = [];
  #program = '';
  #drawn = ''; // the labels on the page
  /** The publication to play, or '' for the room's program. */
  selected;

  /** @param {string} selected @param {import('./status.js').PlayerStatus} status @param {boolean} programOnly offer no choice */
  constructor(selected, status, programOnly) {
    super();
    this.#programOnly = programOnly;
    this.selected = selected;
    this.#status = status;
    $('publications').addEventListener('change', () => this.#select($select('publications').value));
  }

  /** @param {Choice[]} live @param {string} program '' if the room has none */
  update(live, program) {
    if (this.#programOnly) return;
    this.#live = live.toSorted((a, b) => choiceLabel(a).localeCompare(choiceLabel(b), undefined, { numeric: true }));
    this.#program = program;
    this.#draw();
  }

  /** @param {string} publication */
  #select(publication) {
    this.selected = publication;
    const offered = $('choices').contains(document.activeElement);
    this.#draw();
    this.dispatchEvent(new Event('change'));
    if (offered) $('pause').focus(); // the button has disappeared
  }

  #draw() {
    const { selected } = this;
    const live = this.#live;
    const playable = live.some(({ publication }) => publication === (selected || this.#program));
    const options = [['Program', ''], ...live.map((choice) => [choiceLabel(choice), choice.publication])];
    if (selected && !playable) options.push([`${choiceLabel({ publication: selected })} (not live)`, selected]);
    if (this.#drawn !== JSON.stringify(options)) { // replacing the elements closes the menu and drops the focus
      this.#drawn = JSON.stringify(options);
      $('publications').replaceChildren(...options.map(([label, value]) => new Option(label, value)));
      $('choices').replaceChildren(...live.map((choice) => this.#button(choice)));
    }
    $select('publications').value = selected;
    show($('publications'), options.length > 2);
    if (playable || live.length < (selected ? 1 : 2)) this.#status.offer(null); // a single publication is usually about to be the program
    else if (selected) this.#status.offer({ title: 'This publication is not live.', detail: 'Playback starts automatically when it goes live. You can also watch another one:' });
    else this.#status.offer({ title: 'Choose what to watch.', detail: 'The program feed is off air, but other publications are live.' });
  }

  /** @param {Choice} choice */
  #button(choice) {
    const button = Object.assign(createElement('button', 'secondary'), { type: 'button', value: choice.publication });
    button.append(createElement('span', 'dot'), createElement('span', 'label', choiceLabel(choice)));
    button.addEventListener('click', () => this.#select(choice.publication));
    return button;
  }
}
