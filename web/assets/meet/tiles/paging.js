/**
 * Divides the tiles of a call into pages. It does not touch the DOM.
 * @module
 */
/** @import { View } from './tiles.js' */

const GRID_SIZES = [12, 9, 6]; // tiles on a page, largest first
const TILE_AREA = 40000; // square pixels that a tile should have
const STRIP_SIZE = 6; // tiles beside the stage
const MAX_REMOTE = 11; // bounds the bit rate and the number of decoders, whatever the window's size

/**
 * @typedef {object} Page
 * @property {View[]} views in the order of the layout
 * @property {number} index from 0
 * @property {number} count number of pages, at least 1
 */

/**
 * Returns how many tiles fit in an area.
 * @param {number} width @param {number} height @param {boolean} staged whether one of them is on the stage
 */
export function pageSize(width, height, staged) {
  if (staged) return STRIP_SIZE + 1;
  return GRID_SIZES.find((size) => size * TILE_AREA <= width * height) ?? GRID_SIZES[GRID_SIZES.length - 1];
}

/** Returns a tile's claim to the first page. @param {View} view */
function rankOf(view) {
  if (view.kind === 'screen') return 2;
  return view.placeholder ? 0 : 1;
}

/**
 * Paging keeps the order of the tiles. A tile gets onto the first page by changing places with one other tile, so that
 * the rest stay where they are.
 */
export class Paging {
  /** @type {string[]} the slots of the other participants' tiles */
  #order = [];
  /** @type {Map<string, number>} by slot; a higher number has spoken more recently */
  #spoke = new Map();
  #updates = 0;
  /** The index of the page to show. The next update limits it to the pages that exist. */
  index = 0;

  /**
   * Returns the current page. The user's own tiles and the stage are on every page.
   * @param {View[]} views all tiles
   * @param {string} stageId '' for none
   * @param {number} size tiles on a page
   * @returns {Page}
   */
  update(views, stageId, size) {
    const fixed = views.filter((view) => view.own || view.id === stageId);
    const perPage = Math.max(1, Math.min(size - fixed.length, MAX_REMOTE - fixed.filter((view) => !view.own).length));
    const bySlot = new Map(views.filter((view) => !view.own).map((view) => [view.slot, view]));
    this.#syncOrder(bySlot, perPage);
    const list = this.#order.flatMap((slot) => bySlot.get(slot) ?? []).filter((view) => view.id !== stageId);
    const count = Math.max(1, Math.ceil(list.length / perPage));
    this.index = Math.max(0, Math.min(this.index, count - 1));
    // On a later page, a swap would take a tile away just when its participant starts to speak.
    if (this.index === 0) this.#promote(list, perPage);
    return { views: [...fixed, ...list.slice(this.index * perPage, (this.index + 1) * perPage)], index: this.index, count };
  }

  /** Adds and removes slots, and notes who speaks. @param {Map<string, View>} bySlot @param {number} perPage */
  #syncOrder(bySlot, perPage) {
    const order = this.#order;
    for (let i = order.length - 1; i >= 0; i--) {
      if (bySlot.has(order[i])) continue;
      this.#spoke.delete(order[i]);
      // With several pages, the last tile fills the gap, or else every later tile would move.
      if (order.length > perPage && i < order.length - 1) order[i] = order.pop() ?? '';
      else order.splice(i, 1);
    }
    const known = new Set(order);
    this.#updates++;
    for (const [slot, view] of bySlot) {
      if (!known.has(slot)) order.push(slot);
      if (view.speaking) this.#spoke.set(slot, this.#updates);
    }
  }

  /**
   * Swaps the speaker, shared screens and participants with media onto the first page.
   * @param {View[]} list the paged tiles, which it reorders
   * @param {number} perPage
   */
  #promote(list, perPage) {
    if (list.length <= perPage) return;
    let weakest = this.#weakest(list, perPage);
    for (let i = perPage; i < list.length && weakest >= 0; i++) {
      const [entering, leaving] = [list[i], list[weakest]];
      if (!entering.speaking && rankOf(entering) <= rankOf(leaving)) continue;
      [list[weakest], list[i]] = [entering, leaving];
      const [a, b] = [this.#order.indexOf(entering.slot), this.#order.indexOf(leaving.slot)];
      [this.#order[a], this.#order[b]] = [leaving.slot, entering.slot];
      weakest = this.#weakest(list, perPage);
    }
  }

  /** @param {View[]} list @param {number} perPage @returns {number} the index of the tile that leaves the first page next, or -1 */
  #weakest(list, perPage) {
    /** @param {View} view */
    const spoke = (view) => this.#spoke.get(view.slot) ?? 0;
    const [weakest] = list.slice(0, perPage).filter((view) => !view.speaking).reverse()
      .sort((a, b) => rankOf(a) - rankOf(b) || spoke(a) - spoke(b) || Number(a.videoOn) - Number(b.videoOn));
    return list.indexOf(weakest);
  }
}
