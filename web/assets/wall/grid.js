/**
 * The wall's grid, and the controls of an enlarged tile.
 * @module
 */
/** @import { WallRoom } from './room.js' */
import { $, setText, show } from '../shared/ui.js';
import { Tile } from './tile.js';

/** @typedef {{room: WallRoom, publication: string}} Camera */

/** Grid keeps only the tiles in view active. It fires "change" when a tile is enlarged or put back. */
export class Grid extends EventTarget {
  /** @type {Map<string, Tile>} */
  #tiles = new Map();
  /** @type {WeakMap<Element, boolean>} */
  #inView = new WeakMap();
  #observer = new IntersectionObserver((entries) => {
    for (const { target, isIntersecting } of entries) this.#inView.set(target, isIntersecting);
    this.#draw();
  });
  #scrollY = 0; // before a tile was enlarged
  /** @type {Tile | null} */
  enlarged = null;

  constructor() {
    super();
    document.addEventListener('visibilitychange', () => this.#draw());
    document.addEventListener('keydown', (event) => { if (event.key === 'Escape') this.#showAll(); });
    $('back').addEventListener('click', () => this.#showAll());
    $('sound').addEventListener('click', () => {
      if (this.enlarged) this.enlarged.video.muted = !this.enlarged.video.muted;
    });
  }

  /** The rooms that have an active tile. */
  get activeRooms() {
    return new Set([...this.#tiles.values()].filter((tile) => tile.active).map((tile) => tile.room));
  }

  /** Restarts the players that were refused although their rooms allow playing. */
  retryFailed() {
    for (const tile of this.#tiles.values()) tile.retry();
  }

  /** Adds and removes tiles. The others keep their places and their sessions. @param {Map<string, Camera>} cameras by ROOM/NAME */
  update(cameras) {
    for (const [key, tile] of this.#tiles) {
      if (!cameras.has(key)) this.#remove(key, tile);
    }
    const rooms = [...cameras.values()].map(({ room }) => room);
    /** @type {Tile | undefined} */
    let previous;
    for (const [key, camera] of cameras) {
      const tile = this.#tiles.get(key) ?? this.#add(key, camera, previous);
      const several = rooms.filter((room) => room === camera.room).length > 1;
      tile.update(camera.publication === 'main' ? several : camera.publication !== '');
      previous = tile;
    }
    $('tiles').style.setProperty('--columns', String(Math.ceil(Math.sqrt(cameras.size))));
    this.#draw();
  }

  /** @param {string} key @param {Camera} camera @param {Tile | undefined} previous */
  #add(key, { room, publication }, previous) {
    const tile = new Tile(room, publication);
    tile.element.dataset.camera = key;
    tile.button.addEventListener('click', () => (this.enlarged ? this.#showAll() : this.#enlarge(tile)));
    tile.video.addEventListener('volumechange', () => this.#drawControls());
    tile.addEventListener('warning', () => this.#drawControls());
    if (previous) previous.element.after(tile.element);
    else $('tiles').prepend(tile.element);
    this.#tiles.set(key, tile);
    this.#observer.observe(tile.element);
    return tile;
  }

  /** @param {string} key @param {Tile} tile */
  #remove(key, tile) {
    if (tile === this.enlarged) this.#showAll();
    this.#tiles.delete(key);
    this.#observer.unobserve(tile.element);
    tile.setActive(false);
    tile.element.remove();
  }

  /** @param {Tile} tile */
  #enlarge(tile) {
    this.#scrollY = window.scrollY;
    this.#setEnlarged(tile);
  }

  #showAll() {
    const tile = this.enlarged;
    if (!tile) return;
    tile.video.muted = true;
    this.#setEnlarged(null);
    window.scrollTo(0, this.#scrollY);
    tile.button.focus();
  }

  /** @param {Tile | null} tile */
  #setEnlarged(tile) {
    this.enlarged = tile;
    this.#draw();
    this.dispatchEvent(new Event('change'));
  }

  #draw() {
    for (const tile of this.#tiles.values()) {
      const shown = this.enlarged === null || tile === this.enlarged;
      show(tile.element, shown);
      tile.button.setAttribute('aria-expanded', String(tile === this.enlarged));
      tile.setActive(shown && !document.hidden && this.#inView.get(tile.element) === true);
    }
    $('tiles').classList.toggle('enlarged', this.enlarged !== null);
    this.#drawControls();
  }

  #drawControls() {
    show($('controls'), this.enlarged !== null);
    if (!this.enlarged) return;
    setText($('sound'), this.enlarged.video.muted ? 'Turn sound on' : 'Turn sound off');
    setText($('warning'), this.enlarged.warning);
  }
}
