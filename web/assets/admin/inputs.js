/**
 * The input manager of /admin: a room's publications as tiles with thumbnails, and the choice of what is on air.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { completeMix } from './settings.js';
import { drawLiveThumbnail } from './thumbnails.js';
import { restrict, showText } from './widgets.js';
import { pageLink } from '../shared/links.js';
import { asProblem } from '../client/problem.js';
import { bitrateText } from '../client/format.js';
import { cloneTemplate, find, setText, show } from '../shared/ui.js';
import { KeyedList, drawPill, onClick } from '../shared/widgets.js';

const THUMBNAIL_RETRY_MS = 10000; // after the node has said that it cannot make thumbnails
const MAX_MIX_SOURCES = 9;
/** @type {Record<string, string>} */
const STATES = { idle: 'idle until someone needs it', starting: 'starting', running: 'running', unavailable: 'unavailable' };

/** @param {HTMLElement} button @param {boolean} on @param {string} text */
function drawToggle(button, on, text) {
  button.dataset.on = String(on); // no aria-pressed: the label changes
  setText(button, text);
}

/** @param {API.JobStatus} status of a transcoder or a mix @returns {string} such as "running on n2" */
export function jobText({ state, reason, detail, node }) {
  const why = detail || reason?.replaceAll('-', ' ');
  return `${STATES[state] ?? state}${node ? ` on ${node}` : ''}${why ? `: ${why}` : ''}`;
}

/**
 * Returns the publications that a mix shows, in order.
 * @param {API.Mix} mix @param {string[]} live oldest first
 */
const sourcesOf = (mix, live) => (mix.sources?.length ? mix.sources : live.filter((name) => name !== mix.name).slice(0, MAX_MIX_SOURCES));

/** @param {API.Track} t */
function trackText(t) {
  const layers = (t.layers ?? []).map((l) => {
    const size = l.width ? `${l.width}×${l.height}` : '';
    const rate = l.width && l.fps ? `${Math.round(l.fps)}/s` : '';
    return [l.rid, size, rate, bitrateText(l.bitrate), l.active ? '' : '(off)'].filter(Boolean).join(' ');
  });
  return [t.codec, layers.join(', ')].filter(Boolean).join(' ');
}

/**
 * Fills a menu of publications. It leaves an unchanged menu alone, because that may be open.
 * @param {HTMLSelectElement} menu its first option means none @param {string[]} live @param {string} selected
 */
function drawMenu(menu, live, selected) {
  const options = live.map((name) => [name, name]);
  if (selected && !live.includes(selected)) options.push([`${selected} (not live)`, selected]);
  const drawn = JSON.stringify([options, selected]);
  if (menu.dataset.drawn === drawn) return;
  menu.dataset.drawn = drawn;
  menu.replaceChildren(menu.options[0], ...options.map(([label, value]) => new Option(label, value)));
  menu.value = selected;
}

/** InputManager draws the inputs of one room. */
export class InputManager {
  #element;
  #base;
  #actions;
  #room = /** @type {API.Room | null} */ (null);
  /** @type {string[]} the publications, in the order of their tiles */
  #names = [];
  /** @type {string[]} the same, oldest first */
  #byAge = [];
  /** @type {Map<string, string | undefined>} display names by session */
  #publishers = new Map();
  /** @type {KeyedList<API.Publication>} */
  #tiles;
  #loading = false;
  /** @type {WeakMap<Element, number>} when a tile's thumbnail may be requested again */
  #retryAt = new WeakMap();

  /** @param {HTMLElement} element the room's @param {string} base @param {import('./roomactions.js').Actions} actions */
  constructor(element, base, actions) {
    this.#element = element;
    this.#base = base;
    this.#actions = actions;
    this.#tiles = new KeyedList(find(element, '.publications'), (name, item) => this.#createTile(name, item), (tile, p) => this.#drawTile(tile, p));
    this.#onSelect('.choose-audio', (name) => ({ program_audio: name || null }));
    this.#onSelect('.choose-backup', (name) => ({ backup: name || null }));
    this.#onSelect('.choose-mix', (layout) => ({ mix: layout ? completeMix({ ...this.#room?.mix, layout }) : null }));
    onClick(find(element, '.automatic'), () => actions.change({ program: null }));
    element.addEventListener('keydown', (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey || event.repeat || event.target instanceof HTMLSelectElement) return;
      const name = /^[1-9]$/.test(event.key) && !find(element, '.room-body').hidden && this.#names[Number(event.key) - 1];
      if (name) actions.change({ program: name });
    });
  }

  /**
   * @param {API.Room} room @param {API.Publication[]} publications @param {API.Session[]} sessions @param {API.MixStatus | null} mix
   */
  draw(room, publications, sessions, mix) {
    this.#room = room;
    this.#names = publications.map((p) => p.name);
    this.#byAge = publications.toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since)).map((p) => p.name);
    this.#publishers = new Map(sessions.map((s) => [s.id, s.name]));
    this.#tiles.update(publications, (p) => p.name);
    /** @param {string} selector */
    const child = (selector) => find(this.#element, selector);
    show(child('.none-published'), publications.length === 0);
    const isOffAir = Boolean(room.program) && room.on_air?.video === null;
    show(child('.switcher'), publications.length > 1 || isOffAir || Boolean(room.backup || room.program_audio || room.mix));
    drawMenu(this.#menu('.choose-audio'), this.#names, room.program_audio ?? '');
    drawMenu(this.#menu('.choose-backup'), this.#names, room.backup ?? '');
    const layouts = this.#menu('.choose-mix');
    const layout = room.mix?.layout ?? '';
    if (layouts.dataset.drawn !== layout) layouts.dataset.drawn = layouts.value = layout;
    showText(child('.failover'), room.on_air?.backup ? `The backup ${room.on_air.video} is on air, because the program feed sends nothing.` : '');
    const faults = (mix?.sources ?? []).flatMap((source) => /** @type {const} */ (['video', 'audio'])
      .flatMap((kind) => (source[kind]?.state === 'unavailable' ? [`The ${kind} of ${source.name} is ${jobText(source[kind])}`] : [])));
    showText(child('.mix-state'), mix && room.mix ? [`The mix “${room.mix.name}” is ${jobText(mix)}`, ...faults].join('\n') : '');
    child('.mix-state').classList.toggle('bad-text', mix?.state === 'unavailable');
    this.#loadThumbnails(); // not awaited: a thumbnail may take longer than a refresh
  }

  /** @param {string} selector */
  #menu(selector) {
    return find(this.#element, selector, HTMLSelectElement);
  }

  /** @param {string} selector @param {(value: string) => API.RoomChange} changeFor */
  #onSelect(selector, changeFor) {
    const menu = this.#menu(selector);
    menu.addEventListener('change', async () => {
      await this.#actions.change(changeFor(menu.value));
      delete menu.dataset.drawn; // if the change was refused, the next refresh restores the room's value
    });
  }

  /** @param {string} name @param {() => API.Publication} item */
  #createTile(name, item) {
    const tile = cloneTemplate('publication-template');
    tile.dataset.publication = name;
    setText(find(tile, '.name'), name);
    setText(find(tile, '.program .visually-hidden'), `Put ${name} on air`);
    find(tile, '.preview-link').ariaLabel = `Watch ${name}`;
    onClick(find(tile, '.program'), () => this.#actions.change({ program: name }));
    onClick(find(tile, '.in-mix'), async () => {
      const mix = this.#room?.mix;
      if (!mix) return;
      const before = sourcesOf(mix, this.#byAge);
      const sources = before.includes(name) ? before.filter((source) => source !== name) : [...before, name];
      await this.#actions.change({ mix: { ...mix, sources } });
    });
    for (const kind of /** @type {const} */ (['audio', 'video'])) {
      onClick(find(tile, `.${kind}`), () => {
        const muted = { audio: Boolean(item().muted?.audio), video: Boolean(item().muted?.video) };
        return this.#actions.mute(name, { ...muted, [kind]: !muted[kind] });
      });
    }
    return tile;
  }

  /** @param {HTMLElement} tile @param {API.Publication} p */
  #drawTile(tile, p) {
    const room = this.#room;
    if (!room) return;
    const onAir = room.on_air;
    const number = this.#names.indexOf(p.name) + 1;
    setText(find(tile, '.identity'), this.#publishers.get(p.session) || p.identity || '');
    drawPill(find(tile, '.pill.live'), p.live ? 'good' : 'warn', p.live ? 'Live' : 'Silent');
    setText(find(tile, '.what'), (p.tracks ?? []).map(trackText).join('\n'));
    find(tile, '.preview-link', HTMLAnchorElement).href = pageLink(this.#base, 'play', room.name, { publication: p.name });
    find(tile, '.program').ariaPressed = String(onAir.video === p.name);
    find(tile, '.program').ariaKeyShortcuts = number <= 9 ? String(number) : null;
    showText(find(tile, '.key'), number <= 9 && this.#names.length > 1 ? String(number) : '');
    const split = onAir.audio !== onAir.video && onAir.audio !== null;
    showText(find(tile, '.on-air'), (onAir.video === p.name && (split ? 'Picture on air' : 'On air')) || (onAir.audio === p.name ? 'Sound on air' : ''));
    show(find(tile, '.is-backup'), room.backup === p.name);
    const transcoding = find(tile, '.transcoding');
    showText(transcoding, p.transcode && p.transcode.state !== 'off' ? `Transcoding is ${jobText(p.transcode)}` : '');
    transcoding.classList.toggle('bad-text', p.transcode?.state === 'unavailable');
    const sources = room.mix ? sourcesOf(room.mix, this.#byAge) : [];
    const place = sources.indexOf(p.name) + 1;
    const inMix = find(tile, '.in-mix', HTMLButtonElement);
    drawToggle(inMix, place > 0, place > 0 ? `In mix (${place})` : 'Add to mix');
    show(inMix, Boolean(room.mix) && room.mix?.name !== p.name);
    inMix.disabled = sources.length === (place > 0 ? 1 : MAX_MIX_SOURCES); // an empty list would mean all
    drawToggle(find(tile, '.audio'), Boolean(p.muted?.audio), p.muted?.audio ? 'Unmute sound' : 'Mute sound');
    drawToggle(find(tile, '.video'), Boolean(p.muted?.video), p.muted?.video ? 'Unmute picture' : 'Mute picture');
    const [video] = (p.tracks ?? []).flatMap((t) => (t.layers ?? []).filter((l) => l.width).map((l) => `${t.codec} ${l.width}×${l.height}`));
    setText(find(tile, '.format'), video ?? 'No video');
  }

  /** Disables what the token cannot use. @param {(grant: string) => string} missing returns the grant if the token lacks it */
  restrict(missing) {
    for (const tile of this.#element.querySelectorAll('.input')) {
      for (const selector of ['.audio', '.video']) restrict(find(tile, selector), missing('moderate'));
      show(find(tile, '.preview-link'), Boolean(this.#room?.public) || !missing('subscribe'));
    }
  }

  /** Updates the tiles that are on the screen, one at a time, which leaves connections for the page's other requests. */
  async #loadThumbnails() {
    if (this.#loading) return;
    this.#loading = true;
    for (const tile of /** @type {NodeListOf<HTMLElement>} */ (this.#element.querySelectorAll('.input'))) {
      const { top, bottom } = tile.getBoundingClientRect();
      if (document.hidden || bottom <= 0 || top >= innerHeight || performance.now() < (this.#retryAt.get(tile) ?? 0)) continue;
      await this.#loadThumbnail(tile);
    }
    this.#loading = false;
  }

  /** @param {HTMLElement} tile */
  async #loadThumbnail(tile) {
    const canvas = find(tile, 'canvas', HTMLCanvasElement);
    try {
      await drawLiveThumbnail(canvas, this.#actions.thumbnail(tile.dataset.publication ?? ''));
    } catch (error) {
      const { status, detail } = asProblem(error);
      if (status !== 409) this.#retryAt.set(tile, performance.now() + THUMBNAIL_RETRY_MS);
      setText(find(tile, '.no-picture'), detail || 'No thumbnail.');
    }
    show(find(tile, '.substitute'), Boolean(canvas.hidden));
  }
}
