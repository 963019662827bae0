/**
 * The buttons that turn the pages of a call's tiles.
 * @module
 */
import { $, $button, setText, show } from '../../shared/ui.js';

/** The height in pixels that the tiles leave free for the pager. */
export const PAGER_HEIGHT = 52;

/** Pager shows the page number and, on a later page, who speaks. */
export class Pager {
  #index = 0;
  #count = 1;

  /** @param {(index: number) => void} turnTo */
  constructor(turnTo) {
    /** @param {number} index */
    const turn = (index) => { if (index >= 0 && index < this.#count && index !== this.#index) turnTo(index); };
    $('page-previous').addEventListener('click', () => turn(this.#index - 1));
    $('page-next').addEventListener('click', () => turn(this.#index + 1));
    $('page-first').addEventListener('click', () => turn(0));
    $('pager').addEventListener('keydown', (event) => {
      const index = { ArrowLeft: this.#index - 1, ArrowRight: this.#index + 1, Home: 0, End: this.#count - 1 }[event.key];
      if (index === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      turn(index);
    });
  }

  /** @param {import('./paging.js').Page} page @param {string} speaker the name of a speaker who is not on the page, or '' */
  draw({ index, count }, speaker) {
    this.#index = index;
    this.#count = count;
    show($('pager'), count > 1);
    setText($('page-number'), `Page ${index + 1} of ${count}`);
    // A button with the disabled attribute would lose the focus.
    $button('page-previous').setAttribute('aria-disabled', String(index === 0));
    $button('page-next').setAttribute('aria-disabled', String(index === count - 1));
    if (index === 0 && document.activeElement === $('page-first')) this.focus();
    show($('page-first'), index > 0);
    setText($('page-speaker'), index > 0 && speaker ? `${speaker} is speaking` : '');
  }

  focus() {
    $('page-next').focus({ preventScroll: true });
  }
}
